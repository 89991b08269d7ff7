//! The state of the ClusterPublication controller.

use super::check_runs::CheckRuns;
use super::delay_rounds::DelayRounds;
use super::rollup_runs::RollupRuns;
use super::scheduling::concurrency::ConcurrencyLimiter;
use super::scheduling::pending_releases::PendingReleases;
use super::scheduling::turns::JustEnded;
use super::status::phase_time::Entered;
use crate::api::ClusterPublication;
use crate::controller::per_object::PerObject;
use crate::controller::shared::Shared;
use kube::runtime::events::{Recorder, Reporter};
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::Tracker;
use publication_protocol::driver::set::SetTracker;
use std::sync::Arc;

/// What every reconcile of a ClusterPublication gets.
pub(crate) struct Context {
    pub(crate) shared: Arc<Shared>,
    pub(super) recorder: Recorder,
    /// What one reconcile of a publication leaves to the next.
    pub(super) trackers: PerObject<Tracker>,
    /// When each publication's present phase began, for the metrics.
    pub(super) entered: PerObject<Option<Entered>>,
    /// What one reconcile of a set leaves to the next, by the UID of its first table.
    pub(super) set_trackers: PerObject<SetTracker>,
    /// G-4: a verdict took effect, and no reconcile has begun since.
    pub(super) new_verdict: PerObject<bool>,
    pub(super) pending_releases: Arc<PendingReleases>,
    pub(super) just_ended: JustEnded,
    pub(super) limiter: ConcurrencyLimiter,
    pub(super) check_runs: CheckRuns,
    pub(super) rollup_runs: RollupRuns,
    pub(super) delay_rounds: DelayRounds,
    /// When the limiter last put off the object's reconcile, by the wall clock.
    pub(super) put_off_ms: PerObject<u64>,
}

impl Context {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            recorder: Recorder::new(shared.client.clone(), Reporter::from("publication-operator")),
            trackers: PerObject::default(),
            entered: PerObject::default(),
            set_trackers: PerObject::default(),
            new_verdict: PerObject::default(),
            pending_releases: Arc::new(PendingReleases::new(shared.wake.clone())),
            just_ended: JustEnded::default(),
            limiter: ConcurrencyLimiter::default(),
            check_runs: CheckRuns::default(),
            rollup_runs: RollupRuns::default(),
            delay_rounds: DelayRounds::default(),
            put_off_ms: PerObject::default(),
            shared,
        }
    }

    /// G-4: a verdict that concerns this object took effect.
    pub(crate) fn verdict_took_effect(&self, object: &ObjectRef<ClusterPublication>) {
        object.extra.uid.iter().for_each(|uid| self.verdict_concerns(uid));
    }

    /// The same by UID.
    pub(crate) fn verdict_concerns(&self, uid: &str) {
        self.new_verdict.set(uid, true);
    }

    pub(super) fn status_is_unwritable(&self, object: &ClusterPublication) -> bool {
        let uid = object.metadata.uid.as_deref();
        uid.is_some_and(|uid| self.trackers.is(uid, Tracker::status_is_unwritable))
    }

    pub(super) fn forget(&self, uid: &str) {
        self.trackers.remove(uid);
        self.entered.remove(uid);
        self.new_verdict.remove(uid);
        self.put_off_ms.remove(uid);
        self.check_runs.forget(uid);
        self.rollup_runs.forget(uid);
        self.shared.claims.give_back(uid);
    }
}
