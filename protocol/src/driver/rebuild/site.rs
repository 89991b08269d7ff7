//! The port of a rebuild. Each method that takes a list works on its servers side by side, and answers in the same order.

use super::View;
use crate::admission::activity::{ActivityAnswer, RunningQuery};
use crate::authority::local::{LocalOutcome, SyncAsk};
use crate::driver::ports::{ControlTable, Environment};
use crate::observation::rebuild::{Look, LookAsk};
use crate::rebuild::ledger::{Ranges, Scope};
use crate::rebuild::method::{Method, Structure};
use crate::rebuild::writers::Writer;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use std::collections::{BTreeMap, BTreeSet};

/// How the query ids of a rebuild's statements begin.
pub const QUERY_PREFIX: &str = "chpub1-rebuild-";
/// A copy fails with this code plus the column's place in [`Method::columns`] if a value does not fit its new type.
pub const MISFIT: u32 = 20_000;

/// The servers, and the process around the rebuild.
pub trait Site: Environment + Sync {
    fn control(&self) -> &(impl ControlTable + Sync);
    fn look(&self, ask: &LookAsk) -> impl Future<Output = Look> + Send;
    fn activity(&self) -> impl Future<Output = ActivityAnswer> + Send;
    fn sync(&self, asks: &[SyncAsk]) -> impl Future<Output = Vec<LocalOutcome>> + Send;
    fn describe(&self, names: &Names) -> impl Future<Output = Result<Description, Finding>> + Send;
    /// `SYSTEM FLUSH LOGS` on every server, with the name of each.
    fn flush_logs(&self) -> impl Future<Output = Vec<(String, LocalOutcome)>> + Send;
    /// Y-3: the logged statements since this time that drop or detach a part and mention the target, each with its number of log rows.
    fn dropped_parts(
        &self,
        names: &Names,
        since_seconds: u64,
    ) -> impl Future<Output = Result<Vec<(RunningQuery, u64)>, Finding>> + Send;
    /// Y-9: recent inserts that name one of the tables. None if a server has no query log.
    fn writers(
        &self,
        tables: &[TableName],
    ) -> impl Future<Output = Result<Option<Vec<Writer>>, Finding>> + Send;
    /// Y-4: whether the DDL queue has an unfinished entry.
    fn has_backlog(&self) -> impl Future<Output = Result<bool, Finding>> + Send;
    /// Y-4: the servers on which a Buffer table is flushing, which no process list shows.
    fn flushing(&self) -> impl Future<Output = Result<BTreeSet<ServerUuid>, Finding>> + Send;
    /// Y-2: the lowest uncommitted block of each partition below these Keeper paths.
    fn uncommitted(
        &self,
        paths: &[(ServerUuid, String)],
    ) -> impl Future<Output = Result<Vec<BTreeMap<String, u64>>, Finding>> + Send;
    /// Y-5: the differences, or the code of the server's error. It is 0 if there was no answer.
    fn compare(
        &self,
        method: &Method,
        asks: &[Comparison],
    ) -> impl Future<Output = Vec<Result<Vec<Difference>, u32>>> + Send;
    /// Y-8: the rows that a SELECT sees, or an error code as above.
    fn count(&self, server: &ServerUuid, table: &TableName) -> impl Future<Output = Result<u64, u32>> + Send;
    /// Sends each statement once.
    fn send(&self, orders: &[Order]) -> impl Future<Output = Vec<LocalOutcome>> + Send;
    fn sleep(&self, ms: u64) -> impl Future<Output = ()> + Send;
    /// The rebuild has made progress, or its record has changed.
    fn announce(&self, view: &View);
    /// The process is stopping or the object has changed, so no pause begins or lasts.
    fn is_interrupted(&self) -> bool;
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Description {
    /// Of the target and the candidate.
    pub structures: [Structure; 2],
    /// For each server: its name, the bytes that the two tables have on disk, and the free bytes on the candidate's disks.
    pub space: Vec<(String, [u64; 2], u64)>,
    /// A row policy hides rows of the target from the user that copies them.
    pub hides_rows: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comparison {
    pub server: ServerUuid,
    pub scope: Scope,
    /// Rows that expire before this time are left out.
    pub alive_at_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// Of the target. Empty unless [`Method::located`].
    pub partition: String,
    /// Of the target and the candidate.
    pub rows: [u64; 2],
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

/// A copy or a wipe has no effect if it starts after `until_seconds`, by its server's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// Sets the mark's setting to a value, or resets it.
    Set {
        table: TableName,
        mark: Mark,
        value: Option<String>,
    },
    Copy {
        method: Box<Method>,
        ranges: Ranges,
        bytes_per_second: Option<u64>,
        until_seconds: u64,
    },
    /// Deletes the candidate's rows of these partitions of the target, or all rows.
    Wipe {
        method: Box<Method>,
        partitions: Option<BTreeSet<String>>,
        until_seconds: u64,
    },
    /// Stops the statement with this query id.
    Kill(String),
}
