//! Resolve and observe: from a request to its cluster, and to the candidates that are there now.

use super::mentions;
use crate::api::{PublicationCluster, PublicationPrune};
use crate::clickhouse::catalog::leftovers;
use crate::clickhouse::{Authority, ReplicaCatalog};
use crate::cluster_access::credentials::{connect, deadlines};
use crate::cluster_access::{ensure_access, no_cluster, root};
use crate::controller::shared::Shared;
use crate::controller::upkeep::owner;
use crate::environment::System;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::admission::leftover::{Leftover, Mention};
use publication_protocol::driver::prune::Pruner;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use std::sync::Arc;

/// One look at a database that the request's namespace may publish to.
pub(super) struct Site {
    pub(super) cluster: Arc<PublicationCluster>,
    pub(super) tables: Vec<Leftover>,
    pub(super) mentions: Vec<Mention>,
    root: RootId,
    control: Authority,
    catalog: ReplicaCatalog,
}

impl Site {
    pub(super) async fn read(shared: &Shared, request: &PublicationPrune) -> Result<Self, Finding> {
        let (spec, own) = (&request.spec, request.namespace().unwrap_or_default());
        let (namespace, name) = (spec.cluster_ref.namespace_or(&own), &spec.cluster_ref.name);
        shared.scope.covers(namespace, name)?;
        let cluster = shared.caches.clusters.get(&ObjectRef::new(name).within(namespace));
        let cluster = cluster.ok_or_else(|| no_cluster(namespace, name))?;
        ensure_access(&shared.client, &cluster, &own, &spec.database).await?;
        let root = root(&cluster)?;
        let connection = Arc::new(connect(&shared.client, &cluster).await?);
        let mut tables = leftovers::list(&connection, &cluster.spec.cluster_name, &spec.database).await?;
        tables.retain(|table| spec.target.as_ref().is_none_or(|target| *target == table.names.target));
        let mentions = mentions::read(shared, (&cluster, &connection), &spec.database).await?;
        let (control, catalog) = (Authority::new(Arc::clone(&connection)), ReplicaCatalog::new(connection));
        Ok(Self { cluster, tables, mentions, root, control, catalog })
    }

    pub(super) fn pruner(
        &self,
        shared: &Shared,
        request: &PublicationPrune,
    ) -> Pruner<'_, Authority, ReplicaCatalog, System> {
        Pruner {
            control: &self.control,
            catalog: &self.catalog,
            environment: &System,
            root: self.root,
            declared_internal_replication: self.cluster.spec.declare.internal_replication,
            owner: owner(shared, &self.cluster),
            deadlines: deadlines(&self.cluster),
            min_age_seconds: u64::try_from(request.spec.min_age_seconds).unwrap_or(u64::MAX),
        }
    }
}
