//! Y-7: ends the rebuilds whose object is gone, so that no table stays paused.

use crate::api::{PublicationCluster, TableRebuild};
use crate::clickhouse::Authority;
use crate::clickhouse::rebuild::Servers;
use crate::cluster_access::credentials::connect;
use crate::cluster_access::rebuild::{from_record, last_root, stored};
use crate::controller::shared::Shared;
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt};
use publication_protocol::driver::rebuild::{Memory, Report, Request, Wish, pass, turn_key};
use publication_protocol::record::Owner;
use publication_protocol::record::rebuild::Rebuild;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use std::time::Duration;

const AGAIN: Duration = Duration::from_secs(2);

/// Whether an uncached GET shows that the rebuild's object is gone. That of another Kubernetes cluster cannot be seen.
pub(super) async fn is_gone(shared: &Shared, owner: &Owner) -> Option<bool> {
    if owner.kube_uid != shared.kube_uid || !shared.scope.holds(&owner.namespace) {
        return None;
    }
    let api: Api<TableRebuild> = Api::namespaced(shared.client.clone(), &owner.namespace);
    let found = api.get_opt(&owner.name).await.ok()?;
    Some(found.is_none_or(|object| object.uid().as_ref() != Some(&owner.uid)))
}

/// The report of a rebuild whose target is held by one of another Kubernetes cluster. A lost cluster looks like a slow one, so
/// only a person ends that rebuild. Its restored copy waits for that, and any other fails as it would beside a local one.
pub(super) fn held_elsewhere(request: &Request, other: &Rebuild) -> Report {
    let (Owner { namespace, name, .. }, own, names) = (&other.owner, &request.owner, &request.names);
    let message = format!(
        "target: TableRebuild {namespace}/{name} of another Kubernetes cluster holds it; if that cluster is lost, run `publication-operator rebuild {}.{} -n {} --abandon`",
        names.database, names.target, own.namespace
    );
    let why = Rule::Y7.blocks(ErrorCode::AuthorityConflict, message);
    if (namespace, name) == (&own.namespace, &own.name) || !other.has_begun() {
        Report::Again(AGAIN.as_secs() * 1_000, Some(why))
    } else {
        Report::Refused(why)
    }
}

/// Returns when the rebuild that has paused this cluster's tables last has an object, or has lifted its pause.
pub(super) async fn adopt(shared: &Shared, cluster: ObjectRef<PublicationCluster>) {
    let mut memory = Memory::default();
    while let Some(cluster) = shared.caches.clusters.get(&cluster).filter(|_| !shared.stop.is_set()) {
        if lift(shared, &cluster, &mut memory).await == Ok(true) {
            return;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

/// The record of the rebuild that has paused this cluster's tables last.
pub(crate) async fn last_paused(control: &Authority) -> Result<Option<Rebuild>, Finding> {
    let Some(turn) = stored(control, &turn_key()).await? else { return Ok(None) };
    stored(control, &turn.payload).await?.map(|row| Rebuild::decode(&row)).transpose()
}

async fn lift(shared: &Shared, cluster: &PublicationCluster, memory: &mut Memory) -> Result<bool, Finding> {
    let connection = Arc::new(connect(&shared.client, cluster).await?);
    let record = last_paused(&Authority::new(Arc::clone(&connection))).await?;
    let Some(record) = record.filter(|record| record.stage.may_pause()) else { return Ok(true) };
    let wish = match is_gone(shared, &record.owner).await {
        Some(false) => return Ok(true),
        Some(true) => Wish::Cancel,
        // If the object exists, its operator loses one attempt.
        None => Wish::Lift,
    };
    let Owner { namespace, name, .. } = &record.owner;
    tracing::warn!(namespace, object = name, "lifting the pause of a rebuild whose object is gone");
    if pass(&Servers::new(connection), &from_record(&record, last_root(cluster)?, wish), memory).await
        == Report::Halted
    {
        shared.halt();
    }
    Ok(false)
}
