//! The port through which a rebuild reaches the servers. Each method that takes a list works on its servers side by side, and answers in the same order.

use super::view::View;
use crate::admission::activity::RunningQuery;
use crate::admission::preflight::server_settings::Settings;
use crate::authority::local::LocalOutcome;
use crate::driver::ports::{Catalog, ControlTable, Environment};
use crate::observation::mutation::Mutation;
use crate::observation::parts::{Ends, Part};
use crate::observation::rebuild::{Both, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::candidate::redesign::clue::Clue;
use crate::rebuild::chunks::chunk::{Across, ByShard, Chunk, Ranges};
use crate::rebuild::chunks::threads::Allowance;
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::Method;
use crate::rebuild::method::lookup::Lookup;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::column::Column;
use crate::rebuild::table::side::Structure;
use crate::rebuild::variants::backfill::losses::Past;
use crate::rebuild::variants::replicate::readers::Configuration;
use crate::rebuild::variants::replicate::shared::Probe;
use crate::rebuild::writers::Profile;
use crate::rebuild::writers::query_log::{Seen, Writer};
use crate::rebuild::writers::refresh::Refresh;
use crate::rebuild::writers::workload::{Scheduler, Traffic};
use crate::record::VersionedRow;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How the query ids of a rebuild's statements begin.
pub const QUERY_PREFIX: &str = "chpub1-rebuild-";

/// A call of the port that can fail.
pub trait Reply<T, E = Finding>: Future<Output = Result<T, E>> + Send {}
impl<T, E, F: Future<Output = Result<T, E>> + Send> Reply<T, E> for F {}

/// The servers, and the process around the rebuild.
pub trait RebuildPort: Environment + Sync {
    fn control(&self) -> &(impl ControlTable + Sync);
    fn catalog(&self) -> &(impl Catalog + Sync);
    fn snapshot(&self, ask: &SnapshotRequest) -> impl Future<Output = TableSnapshot> + Send {
        self.catalog().snapshot(ask)
    }
    /// Reads a row of the control table on the first server, and gives up soon if that hangs.
    fn read_on_first(
        &self,
        key: &str,
    ) -> impl Future<Output = Option<(ServerUuid, Option<VersionedRow>)>> + Send;
    fn describe(&self, names: &Names, others: &[TableName]) -> impl Reply<Description>;
    /// Y-19: the disks of every server.
    fn storage(&self, names: &Names) -> impl Reply<BTreeMap<ServerUuid, Storage>>;
    /// Y-1: the state of a dictionary, if the server has it.
    fn dictionary(&self, server: &ServerUuid, name: &TableName) -> impl Reply<Option<Dictionary>>;
    /// Y-12: the columns of a query's result, as the `rebuildUser`.
    fn output(&self, server: &ServerUuid, query: &str) -> impl Reply<Vec<Column>, QueryError>;
    /// Whether every server knows this setting of MergeTree tables.
    fn has_table_setting(&self, name: &str) -> impl Future<Output = bool> + Send;
    /// Y-21: each server's place in its clusters, its macros, and its deduplication of plain tables.
    fn configurations(&self) -> impl Reply<BTreeMap<ServerUuid, Configuration>>;
    /// Y-21: the users whose logged queries since this time have `clusterAllReplicas` and the target's name.
    fn readers_of_all_replicas(&self, names: &Names, since_ms: u64) -> impl Reply<BTreeSet<String>>;
    /// Flushes the query log on every server, with the name of each.
    fn flush_logs(&self) -> impl Future<Output = Vec<(String, LocalOutcome)>> + Send;
    /// Whether every server has a query log that is not filtered, and has a row from this time on.
    fn logs_queries(&self, since_ms: u64) -> impl Reply<bool>;
    /// Y-8: the logged statements since this time that kill a mutation, or that mention the target and move parts, remove or hide
    /// rows, or end its numbering.
    fn hidden_changes(&self, names: &Names, since_ms: u64) -> impl Reply<Vec<Logged>>;
    /// Y-12: one of these tables of which a row policy now hides rows from the `rebuildUser`, on any server.
    fn filtered(&self, tables: &[TableName]) -> impl Reply<Option<TableName>>;
    /// Y-12: whether a statement that was logged since this time may have changed which row policies apply to these tables.
    fn policies_changed(&self, tables: &[TableName], since_ms: u64) -> impl Reply<bool>;
    /// Y-12: the parts with these names, also those that a merge has replaced lately.
    fn parts(&self, server: &ServerUuid, table: &TableName, names: &[&str]) -> impl Reply<Vec<Part>>;
    /// Y-2: how many parts each partition will lose through the merges that are running.
    fn merging_parts(&self, server: &ServerUuid, table: &TableName) -> impl Reply<BTreeMap<String, usize>>;
    /// Y-1: those of these columns that some part of the table does not store.
    fn unstored_columns(
        &self,
        server: &ServerUuid,
        table: &TableName,
        columns: &[&str],
    ) -> impl Reply<Vec<String>>;
    /// Y-9: the state of these refreshable views on every server that has them.
    fn refreshes(&self, views: &[TableName]) -> impl Reply<Vec<Refresh>>;
    /// Y-16: what the last error of the `rebuildUser` has pointed to.
    fn clue(&self) -> Option<Clue>;
    /// Y-14: the query that people run for the keys that a scan across shards finds.
    fn listing(&self, method: &Method, scan: &Scan) -> Option<String>;
    /// Y-13: when the query log shows the creation of a table, or 0.
    fn logged_creation(&self, server: &ServerUuid, table: &TableName) -> impl Reply<u64>;
    /// Y-3: the mutations of a table that have finished on this server.
    fn finished_mutations(&self, server: &ServerUuid, table: &TableName) -> impl Reply<Vec<Mutation>>;
    /// Y-13: what one server still shows of the past of a view, of its source and of the target.
    fn past(&self, server: &ServerUuid, view: &TableName, source: &Table, target: &Table)
    -> impl Reply<Past>;
    /// Y-6: the tables that have the mark of a pause, in every database of every server.
    fn paused_tables(&self) -> impl Reply<BTreeSet<TableName>>;
    /// Y-9: the inserts of this time that name one of the tables, each kind with the times of its first and its last.
    /// Y-17: also those into other tables that a wait in their workload would lose.
    fn writers(
        &self,
        tables: &[TableName],
        from_seconds: u64,
        until_seconds: Option<u64>,
    ) -> impl Reply<Vec<(Writer, Seen)>>;
    /// Y-4: whether the DDL queue has an unfinished entry.
    fn has_backlog(&self) -> impl Reply<bool>;
    /// Y-4: the writes of this kind that are running on any server.
    fn background_writes(&self, of: &Background) -> impl Reply<Writes>;
    /// Y-9: the logged inserts since this time that a pause, a switch or the wait in this workload has refused, each kind with its number.
    fn refused_inserts(&self, since_ms: u64, workload: Option<&str>) -> impl Reply<Vec<(RunningQuery, u64)>>;
    /// Y-17: the workloads of every server, and what the operator may do with them.
    fn schedulers(&self) -> impl Reply<Vec<Scheduler>>;
    /// Y-17: the state of one workload, and its running queries.
    fn traffic(&self, server: &ServerUuid, workload: &str) -> impl Reply<Traffic>;
    /// Y-17: runs a query without any effect in this workload. It may wait until the workload is opened.
    fn enter_workload(
        &self,
        server: &ServerUuid,
        workload: &str,
    ) -> impl Future<Output = LocalOutcome> + Send;
    /// Y-17: stores the asynchronous inserts that the server has queued.
    fn flush_inserts(&self, server: &ServerUuid) -> impl Future<Output = LocalOutcome> + Send;
    /// Y-2: the lowest uncommitted block of each partition below these Keeper paths.
    fn uncommitted(&self, paths: &[(ServerUuid, String)]) -> impl Reply<Vec<Ends>>;
    /// Reads rows as the `rebuildUser`.
    fn ask(
        &self,
        method: &Method,
        server: &ServerUuid,
        question: Question,
        effort: Effort,
    ) -> impl Reply<Vec<Tally>, QueryError>;
    /// Y-15: runs one query of the comparison as the `rebuildUser`.
    fn compare(
        &self,
        method: &Method,
        server: &ServerUuid,
        query: Comparison,
        effort: Effort,
    ) -> impl Reply<Vec<Reading>, QueryError>;
    /// Sends each statement once.
    fn send(&self, orders: &[Order]) -> impl Future<Output = Vec<LocalOutcome>> + Send;
    fn sleep(&self, ms: u64) -> impl Future<Output = ()> + Send;
    /// The rebuild has made progress, or its record has changed.
    fn announce(&self, view: &View);
    /// Whether people can see the announced pause yet.
    fn shows_the_pause(&self) -> bool;
    /// The process is stopping or the object has changed, so no pause begins or lasts.
    fn is_interrupted(&self) -> bool;
}

/// Running writes, each with its server and a text that stays the same until it has ended.
pub type Writes = BTreeSet<(ServerUuid, String)>;

/// The writers that no process list shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Background {
    pub has_buffer: bool,
    /// Kafka tables.
    pub consumers: Vec<TableName>,
    /// The running and the queued merges of these tables.
    pub merging: Vec<TableName>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Description {
    pub profiles: Vec<Profile>,
    pub structures: Both<Structure>,
    /// The structures of the other tables, in the order in which they were named.
    pub others: Vec<Structure>,
    /// The aggregate functions in lower case, if there are other tables.
    pub aggregates: BTreeSet<String>,
    pub allowances: Vec<Allowance>,
    /// The tables of which a row policy hides rows from the user that copies them.
    pub filtered: BTreeSet<TableName>,
    /// Of the pinned settings that not every version knows, those that each server has.
    pub newer_settings: BTreeMap<ServerUuid, BTreeSet<String>>,
    /// Each server's values of the settings that decide what a definition means.
    pub settings: BTreeMap<ServerUuid, Settings>,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[non_exhaustive]
pub struct Dictionary {
    /// It is empty until the dictionary is loaded.
    pub layout: String,
    /// This number changes with each reload.
    pub load: u64,
}

/// Statements in a query log that differ only in their values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Logged {
    pub query: RunningQuery,
    /// In upper case, such as `DROP PART`.
    pub verb: String,
    /// The ids of the partitions whose parts they name.
    pub partitions: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// Y-16: this statement as the server prints it, in place of a partition. It is parsed, and not run.
    Formatted(String),
    /// Y-5: the checksum of these rows of the target, as the candidate would store them.
    Source(Chunk),
    /// Y-5: the checksum of these blocks of the candidate. A row on the wrong shard adds nothing to its hash.
    Landed(Ranges),
    /// Y-15: `Source` for a view. Further rows have the ledger's sums of the chunk, with their hour and their part in place of a partition.
    /// For a source that is not compared, they have the name of a part there, and count the stored rows that the query sees of it.
    Fed { chunk: Chunk, started_seconds: u64 },
    /// Y-15: the same for `Landed`.
    Results { ranges: Ranges, started_seconds: u64 },
    /// Y-5: `Source` for each column alone, with its name in place of a partition.
    SourceByColumn(Chunk),
    /// Y-5: the same for `Landed`.
    LandedByColumn(Ranges),
    /// Y-15: a row for each part of the target that has rows which the TTLs of both tables delete by this time.
    /// It has the part's name in place of a partition, and their first deadline in the target in place of a hash.
    Expired { by_seconds: u64 },
    /// Y-3: a row for each partition of the target of which the candidate has rows that the target's TTL may have deleted.
    Outlived { now_seconds: u64 },
    /// Y-16: the storage policy that this table uses, in place of a partition.
    StoragePolicy(TableName),
    /// Y-3: a row if the candidate has any of these.
    Undeleted(Deletion),
    /// Y-11: a row if the scan finds a fault, in these ranges of the target or between them and its other rows below `ends`.
    Scan { scan: Scan, ranges: Ranges, ends: ByShard, keys: Keys },
    /// Y-11: a row unless the lookup clears the rows in these ranges. The candidate has the rows below `copied`.
    Lookup { lookup: Lookup, ranges: Ranges, copied: Ends },
    /// Y-11: these elements of the sorting key for one in `step` rows of the target, in their order and in place of a partition.
    Borders { elements: Vec<String>, partitions: Option<BTreeSet<String>>, step: u64 },
    /// Y-12: a row if a merge would wrap a sum of the candidate, for a key that is in these blocks.
    Wrapping(Ranges),
    /// Y-14: a row for each partition in which a key of this shard has rows on another one, from these blocks on. In place of a hash,
    /// it has the first block of this shard's parts with such a key.
    Waiting { moved: ByShard },
    /// Y-1: fails unless the expression has a value for each of these rows.
    Values { expression: String, chunk: Chunk },
    /// Y-1: fails unless this is a deterministic expression over a row of the target.
    Trial(String),
    /// Y-12: fails if this function is not deterministic.
    Call(String),
    /// Y-13: a row for each partition of the target that would lose history, by its keys whose parts end within these ranges.
    /// With `across`, the rows of those keys are read on all shards.
    Lost { ranges: Ranges, keys: Keys, now_seconds: u64, across: Option<Across> },
    /// Y-1: a row if `system.functions` has one of these names, in lower case, and does not call it deterministic.
    Unsteady(BTreeSet<String>),
    /// Y-12: the time zone of the `rebuildUser`, in place of a partition.
    OwnZone,
    /// Y-12: a checksum of all that a view stores for these rows, if their writer has this `session_timezone`.
    InZone { chunk: Chunk, zone: String },
    /// Y-2: a row if two of these rows may have the same identity.
    Repeating(Chunk),
    /// Y-1: a checksum of the columns and the contents of this dictionary.
    Dictionary(TableName),
    /// Y-18: a row if the filter matches any of these.
    Matching(Chunk),
    /// Y-18: the number of the target's rows that it does not match.
    LeftBehind,
    /// Y-18: the date, in place of a partition.
    Today,
    /// Y-19: the number of new partitions in one of `step` granules of the target. In place of a hash, it has how many of a thousand rows are copied.
    Partitions { step: u64 },
    /// Y-18: the rows of such a sample, with the name of their [`RowFate`] in place of a partition.
    Losses { step: u64, now_seconds: u64 },
    /// Y-19: each new partition with rows of these old ones in such a sample, with the number of its other rows.
    Successors { of: BTreeSet<String>, step: u64 },
    /// Y-19: the number of rows that this DELETE would write again, because they share a part with deleted ones.
    Rewritten(Deletion),
    /// Y-14: fails unless every shard answers.
    Shards,
    /// Y-21: the sampled rows of each copy, with its `_shard_num` in place of a hash. In place of a partition stands `mirrored` if
    /// another copy of the shard has them equally often, `shared` if it has them at all, and otherwise `own`.
    Shared(Probe),
}

/// Y-18: what a rebuild does with a row of the target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[non_exhaustive]
pub enum RowFate {
    Kept,
    /// The filter is false for it.
    Unmatched,
    /// The filter is NULL for it.
    Null,
    /// It is past the candidate's TTL, and not past the target's.
    Expired,
}

/// Y-15: a query of the comparison. Its answer also says how many stored rows it has seen of each part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comparison {
    /// The sums of these parts, or of a slice of one, by partition of the target and by hour of expiry.
    Parts { of_candidate: bool, names: Vec<String>, offsets: Option<Range<u64>>, started_seconds: u64 },
    /// The same sums for the rows of these parts that a lightweight DELETE hides.
    Masked { of_candidate: bool, names: Vec<String>, started_seconds: u64 },
    /// A reading for each partition of the target. Its hash is 0 if the merged rows of both tables are equal.
    Merged(Merging),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Merging {
    /// It is `None` for the whole table.
    pub partitions: Option<BTreeSet<String>>,
    /// The watermarks of each shard that the query reads. The keys of later rows are left out.
    pub copied: ByShard,
    /// In a union, the query reads the candidate only on the servers with these values of `_shard_num`.
    pub owners: Vec<u64>,
    /// The query groups the rows of these keys. Without them it reads all rows with FINAL.
    pub keys: Option<Keys>,
    /// The rows that have expired by this time are left out.
    pub alive_at_seconds: u64,
}

/// A row of the answer to a [`Comparison`]. It either has `stored`, or the fields after that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reading {
    pub table: String,
    pub shard: u64,
    pub part: String,
    /// The rows that the query can see of the part, also those that a lightweight DELETE hides.
    /// A query for a range of keys, or with a filter, counts only the part's first row.
    pub stored: u64,
    /// It is empty if the rows of the candidate do not show their partition in the target.
    pub partition: String,
    pub hour: u64,
    pub rows: u64,
    pub left_out: u64,
    /// These are left out because of a TTL.
    pub expiring: u64,
    pub hash: u64,
}

/// A row of an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    pub partition: String,
    pub rows: u64,
    pub hash: u64,
}

impl Tally {
    /// The hour and the hash, if this is a row for the ledger.
    pub(super) fn of_hour(&self) -> Option<(u64, u64)> {
        Some((self.partition.split(' ').next()?.parse().ok()?, self.hash))
    }

    /// The name of the part, if this is a row for the ledger.
    pub(super) fn part(&self) -> Option<&str> {
        self.partition.split(' ').nth(1)
    }
}

/// What a statement may use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Effort {
    /// How often its threads and blocks are halved.
    pub halvings: u32,
    pub bytes_per_second: Option<u64>,
    /// The server reports its progress this often, so that no proxy takes the connection for idle.
    pub heartbeat_ms: Option<u64>,
}

/// The rows of the candidate that any of these select.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deletion {
    pub blocks: Ranges,
    /// The rows that came from these partitions of the target.
    pub partitions: BTreeSet<String>,
    /// The rows in `tail_blocks` that came from these partitions of the target.
    pub tails: BTreeSet<String>,
    pub tail_blocks: Ranges,
    pub condition: Option<String>,
}

/// What a statement does to the rows of the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Copy {
        chunk: Chunk,
        effort: Effort,
    },
    Delete(Deletion),
    /// A lightweight DELETE, which rewrites no column.
    Mask(Deletion),
}

/// One statement, which a verified write of the rebuild's record has allowed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Order {
    pub server: ServerUuid,
    pub query_id: String,
    pub statement: Statement,
    /// No byte of it may leave after this time, by the monotonic clock.
    pub by_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// Sets the mark's setting to a value, or resets it.
    Set {
        table: TableName,
        mark: Mark,
        value: Option<String>,
    },
    /// It has no effect if it starts after `until_seconds`, by its server's clock.
    Rows {
        method: Box<Method>,
        change: Change,
        until_seconds: u64,
    },
    /// Y-19: it acts on one replica.
    Move {
        table: TableName,
        partition: String,
        volume: String,
    },
    /// Y-2: has a replicated table choose a merge now. On 24.8 it does so even while merges are held.
    Merge(TableName),
    /// Sends what this Distributed table has queued.
    Flush(TableName),
    /// Y-17: replaces a workload. The text is what follows `CREATE WORKLOAD`.
    Workload(String),
    /// Stops the statement with this query id.
    Kill(String),
    /// Y-16: does nothing if the table exists.
    Create(NewTable),
    Drop(TableName),
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NewTable {
    pub name: TableName,
    /// A Replicated database chooses it.
    pub uuid: Option<String>,
    /// What follows the name.
    pub definition: String,
    /// A column without a time zone gets the one that this table has.
    pub target: TableName,
    pub flattens_nested: bool,
    /// Experimental types and indexes are then allowed only if the user's profile says so.
    pub has_new_elements: bool,
    /// The same holds for a TTL that the server calls suspicious.
    pub has_new_ttl: bool,
}
