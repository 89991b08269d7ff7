//! V-1: from a TablePlacement to what the protocol asks for.

use super::root;
use crate::api::{PublicationCluster, TablePlacement};
use kube::ResourceExt;
use publication_protocol::driver::placement::Request;
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::placement::{Goal, Selection};
use publication_protocol::record::Owner;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::RootId;
use publication_protocol::types::rule::Rule;

/// What the object asks for now. One that is being deleted only asks to end its transition.
pub(crate) fn request(
    object: &TablePlacement,
    cluster: &PublicationCluster,
    kube_uid: &str,
) -> Result<Request, Finding> {
    let goal = match object.metadata.deletion_timestamp {
        Some(_) => Goal::End,
        None => Goal::Place { selection: selection(object)?, reclaim: object.reclaims() },
    };
    let stored = RecordName {
        root: usable_root(cluster)?,
        cluster: cluster.spec.cluster_name.clone(),
        database: object.spec.database.clone(),
        target: object.spec.table.clone(),
        declared_internal_replication: cluster.spec.declare.internal_replication,
    };
    let owner = Owner {
        kube_uid: kube_uid.to_owned(),
        namespace: object.namespace().unwrap_or_default(),
        name: object.name_any(),
        uid: object.uid().unwrap_or_default(),
        created_ms: 0,
    };
    Ok(Request::new(stored, owner, goal))
}

fn selection(object: &TablePlacement) -> Result<Selection, Finding> {
    match (object.spec.replication, &object.spec.replicas) {
        (Some(copies), None) => Ok(Selection::Copies(u32::try_from(copies).unwrap_or(0))),
        (None, Some(replicas)) => Ok(Selection::Replicas(replicas.clone())),
        _ => Err(Rule::V1.blocks(ErrorCode::SpecInvalid, "spec: set exactly one of replication and members")),
    }
}

/// V-2: a cluster is not ready while a replica is down, and moving a table away from that replica must still be possible.
fn usable_root(cluster: &PublicationCluster) -> Result<RootId, Finding> {
    root(cluster).or_else(|finding| {
        let status =
            cluster.status.as_ref().filter(|it| it.observed_generation == cluster.metadata.generation);
        let shown = status.and_then(|status| RootId::try_from(status.control_table_root.clone()?).ok());
        let is_down = finding.severity == Severity::Wait && finding.code == ErrorCode::EndpointUnavailable;
        shown.filter(|_| is_down).ok_or(finding)
    })
}
