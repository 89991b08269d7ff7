//! A ClusterPublication as one reconcile sees it. The object is read here, once.

use super::status::stages;
use crate::api::{
    ClusterPublication, ClusterPublicationStatus, ConditionType, Outcome, Phase, PublicationCluster,
    REQUESTED_AT_ANNOTATION, is_true,
};
use crate::cluster_access::{created_ms, deadline_ms, deadline_passed};
use crate::controller::shared::Shared;
use crate::kubernetes::finalizer::has_finalizer;
use crate::kubernetes::writes::Version;
use crate::kubernetes::written::Written;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::{AcceptedRetry, ObjectState, RetryStatus, WaitedFor};
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::code::ErrorCode;
use std::sync::Arc;

/// The longest `requestedAt` that the status repeats. It shows the digest of a longer one.
const REQUESTED_AT_BYTES_MAX: usize = 256;

/// How long after its creation an object waits for a change of the cluster.
const EXPECTS_CHANGES_MS: u64 = 15 * 60_000;

/// What a reconcile has to do with the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Lifecycle {
    /// It needs our finalizer before anything is done for it.
    New,
    /// The driver decides.
    Active,
    /// It has its final outcome, and causes no query.
    Finished,
    /// It was deleted and has no finalizer of ours, so nothing is done for it.
    Leaving,
}

/// The input of one reconcile.
pub(super) struct Input {
    pub(super) object: Arc<ClusterPublication>,
    pub(super) uid: String,
    pub(super) cluster: ObjectRef<PublicationCluster>,
    /// The status before this reconcile.
    pub(super) status: ClusterPublicationStatus,
    pub(super) lifecycle: Lifecycle,
    /// What the driver gets of the object.
    pub(super) state: ObjectState,
    /// The status shows a record that is prepared and not dispatched.
    pub(super) prepared: bool,
    /// The deadline ended the object earlier, and its record is not known to be released.
    pub(super) release_pending: bool,
    /// When the reconcile began, by the wall clock. A deadline that passes later is left to the next reconcile.
    pub(super) begun_ms: u64,
    /// When the deadline passes, if it has not passed yet.
    pub(super) deadline_ms: Option<u64>,
    /// The version of the object that every write of this reconcile goes over.
    pub(super) version: Version,
}

impl Input {
    pub(super) fn new(object: Arc<ClusterPublication>, written: &Arc<Written>, now_ms: u64) -> Self {
        let status = object.status.clone().unwrap_or_default();
        let state = state(&object, &status, now_ms);
        let lifecycle = match (object.is_finished(), has_finalizer(object.as_ref()), object.is_deleted()) {
            (true, _, _) => Lifecycle::Finished,
            (false, true, _) => Lifecycle::Active,
            (false, false, true) => Lifecycle::Leaving,
            (false, false, false) => Lifecycle::New,
        };
        Self {
            uid: object.uid().unwrap_or_default(),
            cluster: object.cluster_ref(),
            lifecycle,
            state,
            prepared: status.is_in(Phase::Prepared),
            release_pending: object.is_release_pending(),
            begun_ms: now_ms,
            deadline_ms: deadline_ms(&object).filter(|at| now_ms <= *at),
            version: Version::of(object.as_ref(), written),
            status,
            object,
        }
    }

    /// Whether the status before this reconcile says so.
    pub(super) fn is_blocked(&self) -> bool {
        self.status.outcome == Some(Outcome::Blocked)
    }

    /// Notes whether the object waits for a change of its cluster instead of being blocked by it.
    pub(super) fn among(mut self, shared: &Shared) -> Self {
        let Some(cluster) = shared.caches.clusters.get(&self.cluster) else { return self };
        let is_young = self.begun_ms < created_ms(&self.object) + EXPECTS_CHANGES_MS;
        self.state.expects_changes = is_young && cluster.follows_membership();
        self.state.has_new_server = shared.has_new_server.get(&cluster.uid().unwrap_or_default());
        self
    }

    /// A digest of what a person can change to have a failed DROP retried, apart from `requestedAt` (G-4). The status stores
    /// it, so every release must compute it in the same way.
    pub(super) fn digest(&self, cluster: &PublicationCluster) -> String {
        let mut annotations = self.object.annotations().clone();
        annotations.remove(REQUESTED_AT_ANNOTATION);
        let all = format!("{annotations:?}/{:?}/{:?}", self.object.labels(), cluster.metadata.generation);
        Canonical::new("inputs/v1").text(&all).digest().to_string()
    }
}

fn state(object: &ClusterPublication, status: &ClusterPublicationStatus, now_ms: u64) -> ObjectState {
    let error = status.error.as_ref();
    let code =
        error.and_then(|error| ErrorCode::ALL.iter().copied().find(|code| code.as_str() == error.code));
    let rule = error.and_then(|error| error.rule.as_ref()?.parse().ok());
    let ready = status.conditions.iter().find(|c| c.type_ == ConditionType::Ready.as_str());

    let mut state = ObjectState {
        deleted: object.is_called_off(),
        deadline_passed: deadline_passed(object, now_ms),
        holds_record: status.holds_record(),
        shares_operation: object.spec.invocation_id.is_some(),
        converged: is_true(&status.conditions, ConditionType::CandidateConverged),
        waits_for_record: stages::waits_converged(status),
        blocked_by: code.filter(|_| status.outcome == Some(Outcome::Blocked)).map(|code| (code, rule)),
        ..ObjectState::default()
    };
    if code == Some(ErrorCode::AdmissionDeadline) {
        state.deadline_message = ready.map(|ready| ready.message.clone());
    } else {
        let waits =
            ready.filter(|ready| error.is_some() || stages::HELD.iter().any(|w| w.as_str() == ready.reason));
        state.waits_for = waits.map(|ready| WaitedFor { code, message: ready.message.clone() });
    }
    state.requested_at = requested_at(object);
    state.retry = RetryStatus {
        inputs_digest: status.inputs_digest.clone(),
        last_handled: status.last_handled_requested_at.clone(),
        accepted: status.accepted_retry.as_ref().and_then(|accepted| {
            let epoch = u64::try_from(accepted.dispatch_epoch).ok()?;
            Some(AcceptedRetry { requested_at: accepted.requested_at.clone(), epoch })
        }),
    };
    state
}

fn requested_at(object: &ClusterPublication) -> Option<String> {
    let value = object.annotations().get(REQUESTED_AT_ANNOTATION).filter(|value| !value.is_empty())?;
    Some(match value.len() {
        ..=REQUESTED_AT_BYTES_MAX => value.clone(),
        _ => Canonical::new("requested-at/v1").text(value).digest().to_string(),
    })
}

#[cfg(test)]
#[path = "input_tests.rs"]
mod tests;
