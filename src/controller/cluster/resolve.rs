//! Resolve: converts the object and the caches, once, into the typed input of a reconcile.

use super::guard::InUse;
use super::observe::Replicas;
use crate::api::{ClusterPublication, PublicationCluster};
use crate::cluster_access::examination::control_table_facts;
use crate::cluster_access::status::stage;
use crate::controller::shared::Caches;
use crate::kubernetes::finalizer::has_finalizer;
use crate::kubernetes::writes::Version;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::bootstrap::{Stage, Task};
use publication_protocol::types::identity::RootId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A PublicationCluster at the start of a reconcile.
pub(super) struct Resolved<'a> {
    pub(super) object: &'a PublicationCluster,
    pub(super) uid: String,
    /// Every write of this reconcile fails if somebody else has changed the object.
    pub(super) version: Version,
    /// The cache has lacked our last write for a while, so the status that it shows may be an older one of ours.
    pub(super) cache_is_behind: bool,
    pub(super) deleted: bool,
    pub(super) has_finalizer: bool,
    /// The cluster's publications. They are read once, so that the whole reconcile sees the same ones.
    pub(super) publications: Vec<Arc<ClusterPublication>>,
    pub(super) in_use: InUse,
    /// The roots that publications of this cluster have shown (B-6).
    published_under: BTreeSet<RootId>,
    root: Option<RootId>,
    stage: Stage,
}

impl<'a> Resolved<'a> {
    /// `None` while the caches cannot be trusted. B-6 asks whether a publication has ever shown a root, and an empty cache
    /// would say no.
    pub(super) fn of(object: &'a PublicationCluster, caches: &Caches) -> Option<Self> {
        if !caches.ready.is_ready() || caches.written.is_ahead_of(object) {
            return None;
        }
        let mut publications = caches.tables();
        publications.retain(|publication| publication.is_of(object));
        let mut undecodable = caches.undecodable.witnesses();
        undecodable.extend(caches.sets.undecodable.witnesses());
        undecodable.retain(|witness| witness.cluster == ObjectRef::from_obj(object));
        let roots = publications.iter().filter_map(|publication| publication.witnessed_root());
        let status = object.status.as_ref();
        Some(Self {
            object,
            uid: object.uid().unwrap_or_default(),
            cache_is_behind: caches.written.is_newer_than(object),
            version: Version::of(object, &caches.written),
            deleted: object.metadata.deletion_timestamp.is_some(),
            has_finalizer: has_finalizer(object),
            in_use: InUse::of(object, &publications).with_undecodable(&undecodable),
            published_under: roots.chain(undecodable.iter().map(|witness| witness.root)).collect(),
            publications,
            root: status.and_then(|status| RootId::try_from(status.control_table_root.clone()?).ok()),
            stage: status.map(stage).unwrap_or_default(),
        })
    }

    /// The input of the state machine.
    pub(super) fn task(&self, replicas: &Replicas) -> Task {
        let spec = &self.object.spec;
        let servers = replicas.servers.iter().map(|server| server.server_uuid.clone());
        Task {
            control_database: spec.control_database.clone(),
            accept_loss: spec.accept_authority_loss.clone(),
            generation: self.object.metadata.generation,
            root: self.root,
            stage: self.stage,
            published_under: self.published_under.clone(),
            in_use: !self.in_use.is_free(),
            inventory: replicas.inventory.clone(),
            tables: servers.zip(control_table_facts(&spec.control_database, &replicas.servers)).collect(),
            started: replicas.started.clone(),
        }
    }
}
