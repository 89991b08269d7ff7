//! The async shell. It performs the calls of [`Bootstrap`] over ports and decides nothing.

use super::{
    Bootstrap, Call, CreateOutcome, Input, Memory, Progress, Publication, Report, TableSearch, TablesFound,
    Task,
};
use crate::authority::control_table::ControlTableFact;
use crate::driver::Tick;
use crate::driver::ports::{ControlTable, Environment};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::QueueRow;
use crate::types::finding::Finding;
use crate::types::identity::{CorrelationToken, RootId, ServerUuid};

/// One PublicationCluster: its replicas, its status and its publications. No method retries a write.
pub trait ClusterPort {
    /// Looks for tables on every replica. A name counts as absent only if the user may see it.
    fn find_tables(&self, search: &TableSearch) -> impl Future<Output = TablesFound> + Send;
    /// The control tables of every replica that answers.
    fn probe_control_tables(&self) -> impl Future<Output = Vec<ControlTableFact>> + Send;
    /// Writes the status, unless the object has changed since the pass read it. True if the write was acknowledged.
    fn save_root(&self, progress: &Progress, finding: &Finding) -> impl Future<Output = bool> + Send;
    /// Sends `CREATE TABLE IF NOT EXISTS … ON CLUSTER` for the control table to this server, once.
    fn create(
        &self,
        server: &ServerUuid,
        root: RootId,
        token: &CorrelationToken,
    ) -> impl Future<Output = CreateOutcome> + Send;
    /// The DDL queue entries that create a control table.
    fn scan_creates(&self) -> impl Future<Output = Result<Vec<QueueRow>, ReadFailure>> + Send;
    /// The DDL queue entries with this token.
    fn scan_entry(
        &self,
        token: &CorrelationToken,
    ) -> impl Future<Output = Result<Vec<QueueRow>, ReadFailure>> + Send;
    /// The entries that any operator sent, in the DDL queue and in the logs of the listed publications' databases.
    fn scan_all(&self) -> impl Future<Output = Result<Vec<QueueRow>, ReadFailure>> + Send;
    /// Waits this many milliseconds.
    fn pause(&self, ms: u64) -> impl Future<Output = ()> + Send;
    /// The publications as the API server has them now, not as a cache has them. `None` if the list is incomplete.
    fn list_publications(&self) -> impl Future<Output = Option<Vec<Publication>>> + Send;
    /// Marks a listed publication Failed, unless it has changed since. True if the write was acknowledged.
    fn fail_publication(&self, uid: &str, finding: Finding) -> impl Future<Output = bool> + Send;
}

/// Runs one pass to its report. Once `stopping` is true, the pass sends no CREATE and upgrades no binding row.
///
/// Dropping the future is as safe as a crash.
pub async fn pass(
    task: Task,
    memory: Memory,
    cluster: &impl ClusterPort,
    control: &impl ControlTable,
    environment: &impl Environment,
    stopping: impl Fn() -> bool,
) -> Report {
    let mut bootstrap = Bootstrap::new(task, memory);
    let mut input = Input::Begin;
    loop {
        let tick = Tick { now: environment.now(), random: environment.random(), stopping: stopping() };
        input = match bootstrap.next(input, &tick) {
            Call::FindTables(search) => Input::Tables(cluster.find_tables(&search).await),
            Call::ProbeControlTables => Input::ControlTables(cluster.probe_control_tables().await),
            Call::SaveRoot(progress, finding) => {
                Input::StatusWritten(cluster.save_root(&progress, &finding).await)
            }
            Call::Create(server, root, token) => Input::Sent(cluster.create(&server, root, &token).await),
            Call::ScanCreates => Input::Queue(cluster.scan_creates().await),
            Call::ScanEntry(token) => Input::Queue(cluster.scan_entry(&token).await),
            Call::ScanAll => Input::Queue(cluster.scan_all().await),
            Call::Pause(ms) => {
                cluster.pause(ms).await;
                Input::Paused
            }
            Call::ListPublications => Input::Publications(cluster.list_publications().await),
            Call::FailPublication(uid, finding) => {
                Input::StatusWritten(cluster.fail_publication(&uid, finding).await)
            }
            Call::ReadRow(key) => Input::Row(control.read_all(&key).await),
            Call::Mutate(server, mutation) => Input::Mutated(control.mutate(&server, &mutation).await),
            Call::ReadExact(server, key) => Input::Exact(control.read_exact(&server, &key).await),
            Call::Finish(report) => return *report,
        };
    }
}
