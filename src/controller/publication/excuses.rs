//! the verdicts that let a rollback start without the replicas that do not respond.

use crate::api::{Decision, PublicationCluster, PublicationVerdict};
use crate::controller::shared::Shared;
use crate::kubernetes::result::is_restored;
use kube::ResourceExt;
use publication_protocol::admission::absence::Excuse;
use publication_protocol::driver::intent::Intent;
use publication_protocol::types::canonical::Digest;

/// Only a verdict in the namespace of the PublicationCluster counts, because authors cannot create one there.
pub(super) fn of(intent: &Intent, cluster: &PublicationCluster, shared: &Shared) -> Vec<Excuse> {
    let names_it = |verdict: &PublicationVerdict| {
        let spec = &verdict.spec;
        verdict.spec.decision == Decision::AllowUnreachable
            && verdict.metadata.deletion_timestamp.is_none()
            && !is_restored(verdict)
            && (verdict.namespace(), &spec.cluster_ref.name) == (cluster.namespace(), &cluster.name_any())
            && spec.database.as_ref() == Some(&intent.names.database)
            && spec.target.as_ref() == Some(&intent.names.target)
            && spec.operation_id == Some(intent.operation.to_string())
    };
    let excuse = |verdict: &PublicationVerdict| {
        Some(Excuse::new(verdict.uid()?, Digest::try_from(verdict.spec.evidence_digest.clone()).ok()?))
    };
    shared.caches.verdicts.state().iter().filter(|it| names_it(it)).filter_map(|it| excuse(it)).collect()
}
