//! Report: the new status of a PublicationCluster, built from the old one and from what a reconcile found.

use super::guard::InUse;
use crate::api::{
    ClusterError, ClusterReplicaStatus, ConditionType, PublicationCluster, PublicationClusterStatus, Reason,
    Word,
};
use crate::cluster_access::status::stage;
use crate::environment::kube_now;
use crate::kubernetes::conditions::{Conditions, cut};
use crate::kubernetes::room::{Room, fitted};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::driver::bootstrap::{LossOutcome, Progress, Readiness, Stage};
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;

/// What the probe found. What it did not find stays as it is in the status.
#[derive(Debug, Clone, Default)]
pub(crate) struct Observed {
    pub(crate) replicas: Vec<ClusterReplicaStatus>,
    pub(crate) inventory_digest: Option<String>,
    /// Shown as the message of `Ready` while that is true.
    pub(crate) warning: Option<Finding>,
}

/// What a reconcile found, whether or not it got to the end.
#[derive(Debug, Default)]
pub(crate) struct Examined {
    pub(crate) observed: Observed,
    pub(crate) progress: Progress,
    pub(crate) in_use: InUse,
    pub(crate) upkeep: crate::controller::agenda::Told,
}

/// The whole new status, in at most 32 KiB. `finding` says why the cluster is not ready.
pub(crate) fn project(
    cluster: &PublicationCluster,
    examined: &Examined,
    finding: Option<&Finding>,
) -> PublicationClusterStatus {
    let now = kube_now();
    fitted(|room| within(room, cluster, examined, finding, &now))
}

fn within(
    room: Room,
    cluster: &PublicationCluster,
    Examined { observed, progress, in_use, upkeep }: &Examined,
    finding: Option<&Finding>,
    now: &Time,
) -> PublicationClusterStatus {
    let old = cluster.status.clone().unwrap_or_default();
    let generation = cluster.metadata.generation;
    let mut conditions = Conditions::new(&old.conditions, generation, now.clone()).within(room.condition);
    set_ready(&mut conditions, finding, observed.warning.as_ref(), room);
    set_control_table_ready(&mut conditions, stage(&old), progress, finding);
    in_use.show(&mut conditions, observed.inventory_digest.as_deref());
    upkeep.show(&mut conditions);
    if let Some(why) = observed.warning.as_ref().filter(|it| it.is_about(Rule::W1)) {
        conditions.raise(ConditionType::RequestsBlocked.as_str(), why);
    }
    if cluster.spec.suspend {
        let message = "spec.suspend is true, so the operator sends no new statements";
        conditions.set(ConditionType::Suspended, true, Word::SpecSuspend, message);
    }
    let mut replicas = if observed.replicas.is_empty() { old.replicas } else { observed.replicas.clone() };
    for replica in &mut replicas {
        replica.host = cut(&replica.host, room.host);
    }
    PublicationClusterStatus {
        observed_generation: generation,
        control_table_root: progress.root.map(|root| root.to_string()).or(old.control_table_root),
        replicas,
        inventory_digest: observed.inventory_digest.clone().or(old.inventory_digest),
        error: finding.map(|finding| ClusterError {
            code: finding.code.as_str().to_owned(),
            rule: finding.rule.to_owned(),
            message: cut(&finding.message, room.condition),
        }),
        conditions: conditions.finish(),
    }
}

/// Sets `Ready`. While it is false, `Reconciling` says that the problem may pass and `Stalled` that somebody must act.
fn set_ready(
    conditions: &mut Conditions<'_>,
    finding: Option<&Finding>,
    warning: Option<&Finding>,
    room: Room,
) {
    let Some(finding) = finding else {
        let message = warning.map(|it| format!("warning: {} ({})", it.message, it.rule)).unwrap_or_default();
        return conditions.set(ConditionType::Ready, true, Word::Admitted, &message);
    };
    let rule = format!(" ({})", finding.rule);
    let message = format!("{}{rule}", cut(&finding.message, room.condition - rule.len()));
    let kind = match finding.severity {
        Severity::Block => ConditionType::Stalled,
        Severity::Wait | Severity::Warn => ConditionType::Reconciling,
    };
    conditions.set(ConditionType::Ready, false, finding.code, &message);
    conditions.set(kind, true, finding.code, &message);
}

/// Sets `FacadeReady`. Its reason stores the stage of the bootstrap, and [`stage`] reads it back.
fn set_control_table_ready(
    conditions: &mut Conditions<'_>,
    before: Stage,
    progress: &Progress,
    finding: Option<&Finding>,
) {
    const KIND: ConditionType = ConditionType::FacadeReady;
    const AGREED: &str = "the control table is identical on every replica";
    match progress.readiness(before, finding) {
        Readiness::Unchanged => conditions.keep(KIND),
        Readiness::Ready => {
            let (reason, message) = match &progress.loss {
                None => (Word::Agreed, AGREED.to_owned()),
                Some(LossOutcome::Pending(why)) => {
                    (Word::LossNotHonoured, format!("{AGREED}. {}", why.message))
                }
                Some(LossOutcome::Accepted(count)) => (
                    Word::LossAccepted,
                    format!("{AGREED}. The loss was accepted. Publications marked Failed: {count}"),
                ),
            };
            conditions.set(KIND, true, reason, &message);
        }
        Readiness::NotReady(stage) => {
            let reason: Reason = match stage {
                Stage::Creating => Word::Bootstrapping.into(),
                Stage::Bound => Word::Unproven.into(),
                Stage::Proven => finding.map_or(Word::Admitted.into(), |finding| finding.code.into()),
            };
            conditions.set(KIND, false, reason, finding.map_or("", |finding| &finding.message));
        }
    }
}

#[cfg(test)]
#[path = "status_tests.rs"]
mod tests;
