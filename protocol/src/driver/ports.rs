//! The small ports behind which every effect lives. Nothing here retries; what is not surely known is `Unknown`.

use crate::admission::activity::ActivityAnswer;
use crate::admission::age::Creations;
use crate::admission::checks::{ContentAnswer, ContentAsk};
use crate::admission::deletions::{Deletions, DeletionsAsk};
use crate::admission::distribution::{LayoutAnswer, LayoutAsk, Scan, ScanAnswer};
use crate::admission::lost_inserts::{LostInserts, LostInsertsAsk};
use crate::admission::preflight::{PreflightAnswer, PreflightAsk, RetainedSizes};
use crate::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use crate::authority::read::AuthorityRead;
use crate::authority::refusal::Refusal;
use crate::authority::{DispatchPermit, Mutation, MutationAnswer, Now};
use crate::observation::backlog::Backlog;
use crate::observation::database::{DatabaseAnswer, DatabaseAsk};
use crate::observation::failure::ReadFailure;
use crate::observation::partitions::{PartitionAnswer, PartitionAsk};
use crate::observation::queue::QueueRow;
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use crate::observation::replication_queue::QueueError;
use crate::placement::{CopiesAnswer, CopiesAsk};
use crate::record::{Owner, VersionedRow};
use crate::sql::parse::{Statement, TableName};
use crate::types::identity::{CorrelationToken, Random, RootId, ServerUuid};

/// Further reads to make in the same call as a read of the tables.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExtraReads {
    /// The running writes, which are read before the tables (N-2).
    pub activity: bool,
    /// A later step will need the creations of both tables. A catalog may leave them out.
    pub creations: bool,
    /// The same for the preflight. A catalog that answers it may make all reads in any order.
    pub preflight: Option<PreflightAsk>,
    /// A rebuild fills the candidate, so such a count must not read its rows.
    pub stored_rows: bool,
    /// The key of a Keeper record to read at the same time. Only a CAS can prove that it has not changed since.
    pub record: Option<String>,
}

/// The tables, and the answers to the [`ExtraReads`].
#[derive(Debug, Default)]
pub struct FirstReads {
    pub replicas: ReplicasAnswer,
    pub activity: Option<ActivityAnswer>,
    pub creations: Option<Creations>,
    pub preflight: Option<PreflightAnswer>,
}

/// One statement to send, once.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Order {
    pub statement: Statement,
}

/// What became of a dispatch. Never proof of anything but "not sent".
#[derive(Debug)]
pub enum SendOutcome {
    /// An answer arrived, good or bad: the queue tells (D-3).
    Answered,
    /// No answer: the queue tells (D-3).
    Unknown,
    /// No byte was written, or the permit was too old: it comes back (C-12).
    NotSent(DispatchPermit),
    /// C-4 was broken by the transport.
    OneShotViolation,
}

/// C: the KeeperMap table.
pub trait ControlTable {
    /// The row at every replica, each at its own endpoint.
    fn read_all(&self, key: &str) -> impl Future<Output = AuthorityRead> + Send;
    /// The row at exactly this server, whose UUID is in the answer.
    fn read_exact(
        &self,
        server: &ServerUuid,
        key: &str,
    ) -> impl Future<Output = Option<(ServerUuid, Option<VersionedRow>)>> + Send;
    /// C-4: one shot.
    fn mutate(&self, server: &ServerUuid, mutation: &Mutation)
    -> impl Future<Output = MutationAnswer> + Send;
}

/// B, F: facts about replicas.
pub trait Catalog {
    /// Reads; several queries, no snapshot.
    fn replicas(&self, ask: &ReplicasAsk) -> impl Future<Output = ReplicasAnswer> + Send;
    /// F, N-4: [`Self::replicas`] without the database's engine and the mutations, on which no replica's state depends.
    fn states(&self, ask: &ReplicasAsk) -> impl Future<Output = ReplicasAnswer> + Send;
    /// [`Self::replicas`] with further reads, in fewer requests.
    fn first_reads(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> impl Future<Output = FirstReads> + Send;
    /// What an admitted operation would run into later (B-4, B-7, B-9), each replica at its own endpoint.
    fn preflight(&self, ask: &PreflightAsk) -> impl Future<Output = PreflightAnswer> + Send;
    /// N-2, N-3: the writes in flight, each replica at its own endpoint.
    fn activity(&self) -> impl Future<Output = ActivityAnswer> + Send;
    /// [`Self::activity`] for a caller that waits for the writes under way. It may lack `holding` and `just_written`.
    fn running_writes(&self) -> impl Future<Output = ActivityAnswer> + Send {
        self.activity()
    }
    /// P-5: where the candidate's rows belong, on each replica.
    fn layouts(&self, ask: &LayoutAsk) -> impl Future<Output = LayoutAnswer> + Send;
    /// P-5: runs each scan on its server.
    fn misplaced_rows(&self, scans: &[Scan]) -> impl Future<Output = ScanAnswer> + Send;
    /// P-6: a `Replicated` database and its log.
    fn database(&self, ask: &DatabaseAsk) -> impl Future<Output = DatabaseAnswer> + Send;
    /// the content version of a table, each replica at its own endpoint.
    fn contents(&self, ask: &ContentAsk) -> impl Future<Output = ContentAnswer> + Send;
    /// V-1: a table's copies and their parts, each replica at its own endpoint.
    fn copies(&self, ask: &CopiesAsk) -> impl Future<Output = CopiesAnswer> + Send;
    /// T: the partitions of the tables, each replica at its own endpoint.
    fn partitions(&self, ask: &PartitionAsk) -> impl Future<Output = PartitionAnswer> + Send;
    /// G-3: the sizes and drop limits of what a target may retain.
    fn retained_sizes(&self, database: &str, target: &str) -> impl Future<Output = RetainedSizes> + Send;
    /// when these tables were created, each replica at its own endpoint.
    fn creations(&self, database: &str, tables: &[&str]) -> impl Future<Output = Creations> + Send;
    /// flushes and reads the part log of each replica.
    fn deletions(&self, ask: &DeletionsAsk) -> impl Future<Output = Deletions> + Send;
    /// G-7: the queued inserts that a swap has made each replica fail.
    fn lost_inserts(&self, ask: &LostInsertsAsk) -> impl Future<Output = LostInserts> + Send;
    /// Why the table's replication queue keeps failing, on the replicas that answer. It explains a wait, and decides nothing.
    fn queue_errors(&self, table: &TableName) -> impl Future<Output = Vec<QueueError>> + Send;
    /// Y: the tables of a rebuild, each replica at its own endpoint.
    fn snapshot(&self, ask: &SnapshotRequest) -> impl Future<Output = TableSnapshot> + Send;

    /// Syncs each replica, side by side, and answers in the same order. Only `Done` proves anything.
    fn sync(&self, asks: &[SyncAsk]) -> impl Future<Output = Vec<LocalOutcome>> + Send;
}

/// D: the distributed DDL.
pub trait Ddl {
    /// D-2: one shot, by value. The refusal is there if the initiator has refused the statement (N-6).
    fn send(
        &self,
        permit: DispatchPermit,
        order: &Order,
    ) -> impl Future<Output = (SendOutcome, Option<Refusal>)> + Send;
    /// D-3: rows of the entries with these tokens, from one scan.
    fn scan(
        &self,
        cluster: &str,
        tokens: &[CorrelationToken],
    ) -> impl Future<Output = Result<Vec<QueueRow>, ReadFailure>> + Send;
    /// What the cluster's hosts have not finished, of any token: one more scan, made only for a diagnosis.
    fn backlog(&self, cluster: &str) -> impl Future<Output = Result<Vec<Backlog>, ReadFailure>> + Send;
    /// N-6: like [`Self::scan`], on exactly this server.
    fn scan_on(
        &self,
        server: &ServerUuid,
        cluster: &str,
        tokens: &[CorrelationToken],
    ) -> impl Future<Output = Result<Vec<QueueRow>, ReadFailure>> + Send;
    /// C-6: sends each statement to its server, once, and answers in the same order. One server's statements go one after the
    /// other, and stop at the first that is not `Done`.
    fn send_local(&self, permits: Vec<LocalPermit>) -> impl Future<Output = Vec<LocalOutcome>> + Send;
}

/// What the protocol asks of Kubernetes.
pub trait Owners {
    /// C-14: shows root and version in the object's status; true = the write was acknowledged.
    fn witness(&self, root: RootId, version: u64) -> impl Future<Output = bool> + Send;
    /// C-11: whether a live GET shows that the owner's UID is gone; none = could not tell.
    fn owner_gone(&self, owner: &Owner) -> impl Future<Output = Option<bool>> + Send;
}

/// J-3: what replicas run right now.
pub trait Processes {
    /// Whether any replica runs a query with one of these ids; none = not every replica could say.
    fn running(&self, query_ids: &[String]) -> impl Future<Output = Option<bool>> + Send;
}

/// Time and randomness.
pub trait Environment {
    /// Both clocks.
    fn now(&self) -> Now;
    /// From the operating system's generator.
    fn random(&self) -> Random;
}
