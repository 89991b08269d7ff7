//! What a server reports about writes in flight. The SQL fragments in here are parsed and never shown, not even by `Debug`.

use crate::observation::failure::ReadFailure;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::table::graph::destination;
use crate::sql::table::view::inner_names;
use crate::types::identity::ServerUuid;
use std::fmt;

/// What all replicas answered, each at its own endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct ActivityAnswer {
    /// Every answer.
    pub replicas: Vec<ReplicaActivity>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// What one replica answered, about all its tables and all users.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReplicaActivity {
    /// Who answered.
    pub server_uuid: ServerUuid,
    /// Running statements of the kinds that can add rows.
    pub queries: Vec<RunningQuery>,
    /// Asynchronous inserts that are not flushed yet.
    pub queued: Vec<QueuedInsert>,
    /// Distributed and Buffer tables that hold rows which they have not passed on.
    pub holding: Vec<TableName>,
    /// Tables that pass inserted rows on.
    pub forwarders: Vec<Forwarder>,
    /// Those of them whose definition the server does not show, so that nobody can tell where their rows go.
    pub hidden: Vec<TableName>,
    /// Pairs of a table and a materialized view that an insert into it triggers.
    pub triggers: Vec<(TableName, TableName)>,
    /// Tables with such a view that got an insert in the last seconds. Short inserts are rarely seen running.
    pub just_written: Vec<TableName>,
    /// The writes that no process list shows.
    pub background: Vec<BackgroundWrite>,
    /// Name and value of the [`super::DDL_SETTINGS`] in the operator's session.
    pub settings: Vec<(String, String)>,
}

impl ReplicaActivity {
    /// A server on which nothing is being written.
    pub fn idle(server_uuid: ServerUuid) -> Self {
        Self {
            server_uuid,
            queries: Vec::new(),
            queued: Vec::new(),
            holding: Vec::new(),
            forwarders: Vec::new(),
            hidden: Vec::new(),
            triggers: Vec::new(),
            just_written: Vec::new(),
            background: Vec::new(),
            settings: Vec::new(),
        }
    }
}

/// A row of `system.processes`.
#[derive(Clone, PartialEq, Eq, Hash, Default, serde::Deserialize)]
pub struct RunningQuery {
    /// `query_id`.
    pub id: String,
    /// Empty for the server's own work, such as a distributed DDL entry or the refresh of a view.
    pub user: String,
    /// The database of unqualified names.
    pub database: String,
    /// The start of the statement, without comments and literals.
    pub head: String,
    /// The `remote(…)` or `cluster(…)` call of an `INSERT INTO FUNCTION`, else empty.
    pub function: String,
    /// A row of the query log has none.
    #[serde(skip)]
    pub progress: QueryProgress,
}

/// What a running query has done so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct QueryProgress {
    pub elapsed_ms: u64,
    /// For how long the read itself had run on the server when it measured that.
    pub read_ms: u64,
    /// It writes a batch of asynchronous inserts.
    pub is_flush: bool,
    /// It has queued an asynchronous insert, and writes nothing itself.
    pub awaits_flush: bool,
    /// For how long tables have delayed it. A sleep counts in full from its start.
    pub sleep_ms: u64,
    /// It has a `parts_to_delay_insert` of its own, which overrides that of a table.
    pub ignores_delay: bool,
}

/// The flush of a Buffer table, or the cycle of a Kafka table.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BackgroundWrite {
    pub table: TableName,
    pub is_kafka: bool,
    /// It stays the same until the write has ended.
    pub id: String,
}

impl fmt::Debug for RunningQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RunningQuery").field("id", &self.id).finish_non_exhaustive()
    }
}

/// A row of `system.asynchronous_inserts`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct QueuedInsert {
    /// Where the rows go.
    pub table: TableName,
    /// The first `query_id` of the batch.
    pub id: String,
}

/// A Distributed, Buffer or Alias table, a table made `AS remote(…)`, or a materialized view.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Forwarder {
    pub name: TableName,
    /// Its engine clause or table function; for a view, its CREATE up to the column list.
    pub clause: String,
}

impl Forwarder {
    /// A materialized view without TO gets that clause with its inner table.
    pub fn new(name: TableName, mut clause: String, uuid: &str) -> Self {
        if clause.starts_with("CREATE MATERIALIZED VIEW") && destination(&clause).is_none() {
            let [by_uuid, by_name] = inner_names(&name.table, uuid);
            // Only an `Ordinary` database has no UUIDs.
            let inner = if uuid.bytes().all(|digit| b"0-".contains(&digit)) { by_name } else { by_uuid };
            clause += &format!(" TO {}.{}", identifier(&name.database), identifier(&inner));
        }
        Self { name, clause }
    }
}

impl fmt::Debug for Forwarder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Forwarder").field("name", &self.name).finish_non_exhaustive()
    }
}
