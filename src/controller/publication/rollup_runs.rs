//! Z-2: runs the jobs that compute rollups in the background, and keeps their results for the passes that follow.
//!
//! Results live in memory. After a restart the rollups are computed again, unless their set has committed.

use crate::api::{ClusterPublication, PublicationCluster, RollupStatus};
use crate::cluster_access::credentials::{Asker, connect};
use crate::cluster_access::rollups;
use crate::controller::shared::Shared;
use crate::environment::now;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use publication_protocol::admission::rollups::{
    Computation, Computed, Content, Filled, Job, RollupTerms, computing, setback,
};
use publication_protocol::driver::Following;
use publication_protocol::driver::rebuild::rollups::compute;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::Names;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::OwnedMutexGuard;
use tokio::task::JoinHandle;

/// How often the servers are asked how far a job's queries have come.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);
/// While a job runs, the next pass shows its progress after a tenth of its time so far, within these limits.
const SHOW_MS: (u64, u64) = (2_000, 30_000);

type Turn = tokio::sync::Mutex<()>;

/// What makes a refused job run again at once: the `requestedAt` annotation, and the cluster's generation.
type Triggers = (Option<String>, Option<i64>);

/// The jobs of one object.
#[derive(Debug, Default)]
struct Run {
    state: State,
    begun_ms: u64,
    outdated: u32,
    /// Why the last job was refused. The status shows that until another has a result.
    refusal: Option<Finding>,
    triggers: Triggers,
    task: Option<JoinHandle<()>>,
    /// Other publications of these rollups wait for as long as this has them.
    turns: Vec<OwnedMutexGuard<()>>,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    Running {
        step: String,
        percent: Option<u64>,
    },
    Done(Arc<Computed>),
    /// The next job may start at this time of the monotonic clock.
    Resting(Finding, u64),
}

impl Drop for Run {
    fn drop(&mut self) {
        self.task.iter().for_each(JoinHandle::abort);
    }
}

impl Run {
    fn fail(&mut self, why: Finding) {
        let now_ms = now().boot_ms;
        let (why, pause_ms) = setback(why, &mut self.outdated, now_ms.saturating_sub(self.begun_ms));
        self.refusal = Some(why.clone()).filter(|why| why.severity == Severity::Block);
        self.state = State::Resting(why, now_ms + pause_ms);
        self.turns.clear();
    }
}

/// Who asks for a job, and on which cluster.
pub(super) struct Requester {
    pub(super) object: Arc<ClusterPublication>,
    pub(super) requested_at: Option<String>,
    pub(super) cluster: Arc<PublicationCluster>,
}

#[derive(Debug, Default)]
pub(crate) struct RollupRuns {
    /// By UID of the publication, or of a set's first table.
    runs: Arc<Mutex<HashMap<String, Run>>>,
    /// By UID of the cluster and rollup, while a run uses it.
    turns: Mutex<HashMap<(String, TableName), Weak<Turn>>>,
}

impl RollupRuns {
    /// Tells the next pass how far the object's job is.
    pub(super) fn inform(&self, uid: &str, triggers: &Triggers, terms: &mut RollupTerms) {
        let runs = self.runs.lock();
        let Some(run) = runs.get(uid) else { return };
        terms.outdated = run.outdated;
        terms.computation = match &run.state {
            State::Resting(why, until_ms) if now().boot_ms < *until_ms && run.triggers == *triggers => {
                Computation::Awaited(why.clone())
            }
            State::Idle | State::Resting(..) => Computation::Due(run.refusal.clone()),
            State::Running { step, percent } => {
                let progress =
                    format!("{step}{}", percent.map(|percent| format!(", {percent}%")).unwrap_or_default());
                Computation::Awaited(run.refusal.clone().unwrap_or_else(|| computing(&progress)))
            }
            State::Done(computed) => Computation::Done(Arc::clone(computed)),
        };
    }

    /// Takes what a pass has found. Gives the milliseconds after which the next one is due at the latest.
    pub(super) fn after_pass(&self, uid: &str, following: &Following) -> Option<u64> {
        let mut runs = self.runs.lock();
        let (run, now_ms) = (runs.get_mut(uid)?, now().boot_ms);
        match (&run.state, following.outdated.clone()) {
            (State::Done(_), Some(why)) => run.fail(why),
            (State::Done(_), None) if following.has_result && !following.is_in_use => run.turns.clear(),
            _ => {}
        }
        match run.state {
            State::Running { .. } => {
                Some((now_ms.saturating_sub(run.begun_ms) / 10).clamp(SHOW_MS.0, SHOW_MS.1))
            }
            State::Resting(_, until_ms) => until_ms.checked_sub(now_ms),
            State::Idle | State::Done(_) => None,
        }
    }

    /// What the status lists after this pass. It never lists a result again that another operator's job has replaced there (Z-7).
    pub(super) fn listed(
        &self,
        uid: &str,
        following: &Following,
        before: Vec<RollupStatus>,
    ) -> Vec<RollupStatus> {
        if let Some(job) = &following.job {
            return job.rollups.iter().map(named).collect();
        }
        let is_listed =
            |filled: &Filled| before.iter().any(|rollup| rollup.candidate == filled.names.candidate);
        match self.runs.lock().get(uid).map(|run| &run.state) {
            Some(State::Done(computed)) if following.has_result && computed.rollups.iter().all(is_listed) => {
                computed.rollups.iter().map(described).collect()
            }
            _ => before,
        }
    }

    /// Also stops what is running.
    pub(super) fn forget(&self, uid: &str) {
        self.runs.lock().remove(uid);
    }

    /// The object is reconciled when the job has ended.
    pub(super) fn start(&self, job: Job, requester: Requester, shared: &Arc<Shared>) {
        let (uid, cluster) = (requester.object.uid().unwrap_or_default(), &requester.cluster);
        let rollups = BTreeSet::from_iter(job.rollups.iter().map(Names::target_name));
        let turns = Vec::from_iter(rollups.into_iter().map(|name| (name.clone(), self.turn(cluster, name))));
        let mut runs = self.runs.lock();
        let run = runs.entry(uid.clone()).or_default();
        run.triggers = (requester.requested_at.clone(), cluster.metadata.generation);
        run.state = State::Running { step: "starting to compute them".to_owned(), percent: None };
        run.turns.clear();
        let (all, shared) = (Arc::clone(&self.runs), Arc::clone(shared));
        let task = tokio::spawn(async move {
            let update = |change: &dyn Fn(&mut Run)| all.lock().get_mut(&uid).map(change);
            let tell = |step: String| {
                _ = update(&|run| run.state = State::Running { step: step.clone(), percent: None });
            };
            let mut guards = Vec::new();
            for (TableName { database, table }, turn) in turns {
                tell(format!("waiting for another publication that {database}.{table} follows"));
                guards.push(turn.lock_owned().await);
            }
            tell("reading the views".to_owned());
            update(&|run| run.begun_ms = now().boot_ms);
            let show = |read: Option<u64>| {
                update(&|run| {
                    if let State::Running { percent, .. } = &mut run.state {
                        *percent = read;
                    }
                });
            };
            let result = run_job(&job, &requester, &shared, tell, show).await;
            if let Some(run) = all.lock().get_mut(&uid) {
                match result {
                    Ok(computed) => {
                        (run.state, run.refusal, run.turns) = (State::Done(Arc::new(computed)), None, guards);
                    }
                    Err(why) => run.fail(why),
                }
            }
            shared.wake.publication(&requester.object);
        });
        run.begun_ms = now().boot_ms;
        run.task.replace(task).iter().for_each(JoinHandle::abort);
    }

    fn turn(&self, cluster: &PublicationCluster, rollup: TableName) -> Arc<Turn> {
        let mut all = self.turns.lock();
        all.retain(|_, turn| turn.strong_count() > 0);
        let known = all.entry((cluster.uid().unwrap_or_default(), rollup)).or_default();
        let turn = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&turn);
        turn
    }
}

async fn run_job(
    job: &Job,
    Requester { cluster, .. }: &Requester,
    shared: &Shared,
    tell: impl Fn(String) + Sync,
    show: impl Fn(Option<u64>),
) -> Result<Computed, Finding> {
    let is_interrupted = || {
        let now = shared.caches.clusters.get(&ObjectRef::from_obj(cluster.as_ref()));
        shared.stop.is_set() || now.is_none_or(|now| now.spec.suspend)
    };
    let connection = Arc::new(connect(&shared.client, cluster).await?.for_a_pass());
    let mut servers = rollups::servers((&shared.client, Asker::Operator), cluster, connection, job).await?;
    servers.is_interrupted = &is_interrupted;
    let progress = async {
        loop {
            tokio::time::sleep(PROGRESS_EVERY).await;
            show(servers.percent_read().await);
        }
    };
    tokio::select! {
        result = compute(&servers, job, &tell) => result,
        never = progress => never,
    }
}

fn named(names: &Names) -> RollupStatus {
    let Names { database, target, candidate, .. } = names.clone();
    RollupStatus { database, table: target, candidate, ..RollupStatus::default() }
}

fn described(Filled { names, partitions, content }: &Filled) -> RollupStatus {
    RollupStatus {
        content: Some(<&str>::from(content).to_owned()),
        partition_count: i64::try_from(partitions.len()).ok().filter(|count| *count > 0),
        rows: if let Content::Computed(rows) = content { i64::try_from(*rows).ok() } else { None },
        ..named(names)
    }
}
