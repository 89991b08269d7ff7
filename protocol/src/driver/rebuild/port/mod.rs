//! The traits through which a rebuild reaches the servers: one for system tables, the query log, rows, workloads and statements. A
//! step takes only those that it uses as bounds. A call that gets a list asks its servers at the same time, and answers in that order.

mod queries;
mod rollups;
mod statements;

pub use queries::*;
pub use rollups::*;
pub use statements::*;

use super::view::View;
use crate::admission::activity::RunningQuery;
use crate::admission::preflight::Grant;
use crate::admission::preflight::server_settings::Settings;
use crate::authority::local::LocalOutcome;
use crate::driver::ports::{Catalog, ControlTable, Environment};
use crate::observation::mutation::Mutation;
use crate::observation::parts::{Ends, Part};
use crate::observation::rebuild::{Both, SnapshotRequest, TableSnapshot};
use crate::rebuild::candidate::redesign::clue::Clue;
use crate::rebuild::chunks::threads::Allowance;
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::side::Structure;
use crate::rebuild::variants::replicate::readers::Configuration;
use crate::rebuild::writers::Profile;
use crate::rebuild::writers::query_log::{RefusedInserts, Seen, Writer};
use crate::rebuild::writers::refresh::Refresh;
use crate::rebuild::writers::workload::{Scheduler, Traffic};
use crate::record::VersionedRow;
use crate::sql::parse::TableName;
use crate::sql::table::column::Column;
use crate::types::identity::{Names, ServerUuid};
use crate::types::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};

/// How the query ids of a rebuild's statements begin.
pub const QUERY_PREFIX: &str = "chpub1-rebuild-";

/// All that a survey needs. It sends no statement.
pub trait ReadPorts: Tables + QueryLog + Rows + Workloads {}
impl<P: Tables + QueryLog + Rows + Workloads> ReadPorts for P {}

pub trait RebuildPorts: ReadPorts + Statements + RollupRows {}
impl<P: ReadPorts + Statements + RollupRows> RebuildPorts for P {}

/// The operator's process around the rebuild.
pub trait Process: Environment + Sync {
    fn sleep(&self, ms: u64) -> impl Future<Output = ()> + Send;
    /// Sleeps until the publication has written its record, or for about a second.
    fn wait_for_the_publication(&self) -> impl Future<Output = ()> + Send;
    /// The rebuild has made progress, or its record has changed.
    fn announce(&self, view: &View);
    /// Whether people can see the announced pause yet.
    fn shows_the_pause(&self) -> bool;
    /// The process is stopping or the object has changed, so no pause begins or lasts.
    fn is_interrupted(&self) -> bool;
}

/// What the system tables show now.
pub trait Tables: Process {
    fn catalog(&self) -> &(impl Catalog + Sync);
    fn snapshot(&self, ask: &SnapshotRequest) -> impl Future<Output = TableSnapshot> + Send {
        self.catalog().snapshot(ask)
    }
    fn describe(&self, names: &Names, others: &[TableName]) -> impl Reply<Description>;
    /// The disks of every server (Y-19).
    fn storage(&self, names: &Names) -> impl Reply<BTreeMap<ServerUuid, Storage>>;
    /// The state of a dictionary, if the server has it (Y-1).
    fn dictionary(&self, server: &ServerUuid, name: &TableName) -> impl Reply<Option<Dictionary>>;
    /// Whether every server knows this setting of MergeTree tables.
    fn has_table_setting(&self, name: &str) -> impl Future<Output = bool> + Send;
    /// Each server's place in its clusters, its macros, and its deduplication of plain tables (Y-21).
    fn configurations(&self) -> impl Reply<BTreeMap<ServerUuid, Configuration>>;
    /// One of these tables of which a row policy now hides rows from the `rebuildUser`, on any server (Y-12).
    fn filtered(&self, tables: &[TableName]) -> impl Reply<Option<TableName>>;
    /// The parts with these names, also those that a merge has replaced lately (Y-12).
    fn parts(&self, server: &ServerUuid, table: &TableName, names: &[&str]) -> impl Reply<Vec<Part>>;
    /// How many parts each partition will lose through the merges that are running (Y-2).
    fn merging_parts(&self, server: &ServerUuid, table: &TableName) -> impl Reply<BTreeMap<String, usize>>;
    /// Those of these columns that some part of the table does not store (Y-1).
    fn unstored_columns(
        &self,
        server: &ServerUuid,
        table: &TableName,
        columns: &[&str],
    ) -> impl Reply<Vec<String>>;
    /// The mutations of a table that have finished on this server (Y-3).
    fn finished_mutations(&self, server: &ServerUuid, table: &TableName) -> impl Reply<Vec<Mutation>>;
    /// The lowest uncommitted block of each partition below these Keeper paths (Y-2).
    fn uncommitted(&self, paths: &[(ServerUuid, String)]) -> impl Reply<Vec<Ends>>;
    /// The tables that have the mark of a pause, in every database of every server (Y-6).
    fn paused_tables(&self) -> impl Reply<BTreeSet<TableName>>;
    /// Whether the DDL queue has an unfinished entry (Y-4).
    fn has_backlog(&self) -> impl Reply<bool>;
    /// The state of these refreshable views on every server that has them (Y-9).
    fn refreshes(&self, views: &[TableName]) -> impl Reply<Vec<Refresh>>;
    /// The grants of this user and of its default roles on one server, or else those of the operator's user (Y-22).
    fn grants(&self, server: &ServerUuid, user: Option<&str>) -> impl Reply<Vec<Grant>>;
    /// The views, dictionaries, row policies and grants that name one of these tables on any server, each worded for a message (Y-23).
    fn mentions(&self, tables: &[TableName]) -> impl Reply<Vec<String>>;
    /// The running and the queued merges of these tables, on any server (Y-2).
    fn merges(&self, tables: &[TableName]) -> impl Reply<Merges>;
}

/// What `system.query_log` shows of the past.
pub trait QueryLog: Process {
    /// Flushes the query log on every server, with the name of each.
    fn flush_logs(&self) -> impl Future<Output = Vec<(String, LocalOutcome)>> + Send;
    /// Whether every server has a query log that is not filtered, and has a row from this time on.
    fn logs_queries(&self, since_ms: u64) -> impl Reply<bool>;
    /// The inserts of this time that name one of the tables, each kind with the times of its first and its last (Y-9).
    /// Also those into other tables that a wait in their workload would lose (Y-17).
    fn writers(
        &self,
        tables: &[TableName],
        from_seconds: u64,
        until_seconds: Option<u64>,
    ) -> impl Reply<Vec<(Writer, Seen)>>;
    /// The logged inserts since this time that a pause, a switch or the wait in this workload has refused, each kind with its number (Y-9).
    fn refused_inserts(&self, since_ms: u64, workload: Option<&str>) -> impl Reply<Vec<RefusedInserts>>;
    /// The logged statements since this time that kill a mutation, or that mention the target and move parts, remove or hide rows, or end
    /// its numbering (Y-8).
    fn hidden_changes(&self, names: &Names, since_ms: u64) -> impl Reply<Vec<Logged>>;
    /// Whether a statement that was logged since this time may have changed which row policies apply to these tables (Y-12).
    fn policies_changed(&self, tables: &[TableName], since_ms: u64) -> impl Reply<bool>;
    /// When the first server created this table without rows, in milliseconds. It is `None` unless every server's log shows that (Y-13).
    fn logged_creation(&self, table: &TableName) -> impl Reply<Option<u64>>;
    /// Whether a statement that was logged since this time, and is no insert, may have changed the rows of the target or of a source,
    /// or the views that write to the target (Y-13).
    fn rollup_altered(
        &self,
        target: &TableName,
        sources: &[TableName],
        views: &[TableName],
        since_ms: u64,
    ) -> impl Reply<bool>;
    /// The users whose logged queries since this time have `clusterAllReplicas` and the target's name (Y-21).
    fn readers_of_all_replicas(&self, names: &Names, since_ms: u64) -> impl Reply<BTreeSet<String>>;
}

/// The reads of the `rebuildUser`, which see rows or evaluate an author's expressions.
pub trait Rows: Process {
    fn queries<'a>(&'a self, method: &'a Method, server: &'a ServerUuid, effort: Effort)
    -> impl Queries + 'a;
    /// The columns of a query's result, as the `rebuildUser` (Y-12).
    fn output(&self, server: &ServerUuid, query: &str) -> impl Reply<Vec<Column>, QueryError>;
    /// What the last error of the `rebuildUser` has pointed to (Y-16).
    fn clue(&self) -> Option<Clue>;
    /// The query that people run for the keys that a scan across shards finds (Y-14).
    fn listing(&self, method: &Method, scan: &Scan) -> Option<String>;
}

/// The workloads in which inserts wait during the switch (Y-17).
pub trait Workloads: Process {
    /// The workloads of every server, and what the operator may do with them (Y-17).
    fn schedulers(&self) -> impl Reply<Vec<Scheduler>>;
    /// The state of one workload, and its running queries (Y-17).
    fn traffic(&self, server: &ServerUuid, workload: &str) -> impl Reply<Traffic>;
    /// Runs a query without any effect in this workload. It may wait until the workload is opened (Y-17).
    fn enter_workload(
        &self,
        server: &ServerUuid,
        workload: &str,
    ) -> impl Future<Output = LocalOutcome> + Send;
    /// Stores the asynchronous inserts that the server has queued (Y-17).
    fn flush_inserts(&self, server: &ServerUuid) -> impl Future<Output = LocalOutcome> + Send;
}

/// The record in the control table, and the statements that a write of it allows.
pub trait Statements: Tables {
    fn control(&self) -> &(impl ControlTable + Sync);
    /// Reads a row of the control table on the first server, and gives up soon if that hangs.
    fn read_on_first(
        &self,
        key: &str,
    ) -> impl Future<Output = Option<(ServerUuid, Option<VersionedRow>)>> + Send;
    /// Sends each statement once.
    fn send(&self, orders: &[Order]) -> impl Future<Output = Vec<LocalOutcome>> + Send;
}

/// Merges, each with its server and a text that stays the same until it has ended.
pub type Merges = BTreeSet<(ServerUuid, String)>;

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
