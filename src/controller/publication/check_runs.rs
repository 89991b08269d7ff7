//! runs the queries of checks in the background, so that no reconcile waits for them, and keeps their results.
//!
//! Results live in memory. After a restart the checks run again, and an approval still holds if they find the same.

use crate::api::ClusterPublication;
use crate::cluster_access::checks::{Runner, concurrent_max};
use crate::controller::shared::Shared;
use crate::environment::now;
use kube::ResourceExt;
use parking_lot::Mutex;
use publication_protocol::admission::checks::{Audit, Job, Measured};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

/// A check that could not run is tried again after this long, or after [`RETRY_FACTOR`] times as long as the attempt took.
const RETRY_MS_MIN: u64 = 5_000;
const RETRY_FACTOR: u64 = 10;

/// What makes a check that has a result run again.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Triggers {
    /// The `requestedAt` annotation: every check that did not pass.
    requested_at: Option<String>,
    /// The cluster's limits or `checkUser` may have changed: every check that could not run.
    cluster_generation: Option<i64>,
}

/// The checks of one publication, for one content version.
#[derive(Debug)]
struct Run {
    measured: Measured,
    /// results of one user say nothing of what another sees.
    sql_user: Option<String>,
    triggers: Triggers,
    /// By name of the check, monotonic.
    retry_at_ms: BTreeMap<String, u64>,
    task: Option<JoinHandle<()>>,
}

impl Drop for Run {
    /// Closes the connections, and ClickHouse then cancels their queries.
    fn drop(&mut self) {
        self.task.iter().for_each(JoinHandle::abort);
    }
}

impl Run {
    fn is_due(&self, check: &str, not_run: bool, triggers: &Triggers, now_ms: u64) -> bool {
        let Some(retry_at_ms) = self.retry_at_ms.get(check) else { return true };
        let requested = triggers.requested_at != self.triggers.requested_at;
        requested || (not_run && (*triggers != self.triggers || now_ms >= *retry_at_ms))
    }
}

type Runs = Mutex<HashMap<String, Run>>;

/// The runs of all publications.
#[derive(Debug, Default)]
pub(crate) struct CheckRuns {
    /// By UID of the publication.
    runs: Arc<Runs>,
    /// By owner and limit, while a run uses it. The owner is a PublicationCluster, or a namespace on one.
    turns: Mutex<HashMap<(String, usize), Weak<Semaphore>>>,
}

impl CheckRuns {
    /// For the next pass. A run as another `checkUser` is forgotten.
    pub(super) fn measured(&self, uid: &str, sql_user: Option<&str>) -> Option<Measured> {
        let mut runs = self.runs.lock();
        if runs.get(uid)?.sql_user.as_deref() != sql_user {
            runs.remove(uid);
        }
        runs.get(uid).map(|run| run.measured.clone())
    }

    /// Also cancels what is running.
    pub(super) fn forget(&self, uid: &str) {
        self.runs.lock().remove(uid);
    }

    /// Starts the jobs that are due, unless some are running for this content. The object is reconciled when they have ended.
    pub(super) fn start(
        &self,
        (object, requested_at): (&Arc<ClusterPublication>, Option<String>),
        audit: &Audit,
        runner: Runner,
        shared: &Arc<Shared>,
    ) {
        let uid = object.uid().unwrap_or_default();
        let triggers = Triggers { requested_at, cluster_generation: runner.cluster.metadata.generation };
        let mut runs = self.runs.lock();
        let fresh = || Run {
            measured: Measured::new(audit.binding()),
            sql_user: runner.sql_user.clone(),
            triggers: Triggers::default(),
            retry_at_ms: BTreeMap::new(),
            task: None,
        };
        let run = runs.entry(uid.clone()).or_insert_with(fresh);
        if run.measured.binding != audit.binding() {
            *run = fresh();
        }
        if run.task.is_some() {
            return;
        }
        let due = |job: &&Job| {
            run.is_due(&job.name, audit.not_run.contains_key(&job.name), &triggers, now().boot_ms)
        };
        let jobs: Vec<Job> = audit.jobs.iter().filter(due).cloned().collect();
        run.triggers = triggers;
        if jobs.is_empty() {
            return;
        }
        let (cluster, max) = (runner.cluster.uid().unwrap_or_default(), concurrent_max(&runner.cluster));
        // One namespace's slow checks must leave turns for the others.
        let share =
            self.turns(format!("{cluster}/{}", object.namespace().unwrap_or_default()), (max / 2).max(1));
        let (turns, binding) = (self.turns(cluster, max), audit.binding());
        let (all, object, shared) = (Arc::clone(&self.runs), Arc::clone(object), Arc::clone(shared));
        run.task = Some(tokio::spawn(async move {
            let last = jobs.len() - 1;
            let mut pauses_ms = Vec::new();
            for (at, job) in jobs.into_iter().enumerate() {
                let _turn = (share.acquire().await, turns.acquire().await);
                let begun_ms = now().boot_ms;
                let measurement = runner.measure(&job).await;
                let ended_ms = now().boot_ms;
                let took_ms = ended_ms.saturating_sub(begun_ms);
                shared.metrics.checks.ran(job.kind, took_ms);
                let mut all = all.lock();
                // An abort takes effect only at the next await.
                let Some(run) = all.get_mut(&uid).filter(|run| run.measured.binding == binding) else {
                    return;
                };
                pauses_ms.push((job.name.clone(), RETRY_MS_MIN.max(took_ms * RETRY_FACTOR)));
                run.measured.by_check.insert(job.name, measurement);
                if at == last {
                    run.retry_at_ms.extend(pauses_ms.drain(..).map(|(name, pause)| (name, ended_ms + pause)));
                    run.task = None;
                }
            }
            shared.wake.publication(&object);
        }));
    }

    /// A turn lasts for one check, so a publication with many checks does not keep the others waiting for all of them.
    fn turns(&self, owner: String, max: usize) -> Arc<Semaphore> {
        let mut all = self.turns.lock();
        all.retain(|_, turns| turns.strong_count() > 0);
        let known = all.entry((owner, max)).or_default();
        let turns = known.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(max)));
        *known = Arc::downgrade(&turns);
        turns
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::types::canonical::Digest;

    // proves: R-1
    #[test]
    fn a_check_with_a_result_runs_again_only_for_a_reason() {
        let same = Triggers { requested_at: None, cluster_generation: Some(1) };
        let run = Run {
            measured: Measured::new(Digest::of_bytes(b"content")),
            sql_user: None,
            triggers: same.clone(),
            retry_at_ms: BTreeMap::from([("key".to_owned(), 100)]),
            task: None,
        };
        let edited = Triggers { cluster_generation: Some(2), ..same.clone() };
        let requested = Triggers { requested_at: Some("now".into()), ..same.clone() };
        assert!(run.is_due("new", false, &same, 0));
        let due = |not_run| {
            [(&same, 99), (&same, 100), (&edited, 0), (&requested, 0)]
                .map(|(t, at)| run.is_due("key", not_run, t, at))
        };
        assert_eq!(due(false), [false, false, false, true], "it failed or warned");
        assert_eq!(due(true), [false, true, true, true], "it could not run");
    }
}
