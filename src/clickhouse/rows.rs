//! The rows of each read, decoded strictly: names and types must be those that the SQL promises.

use clickhouse::Row;
use publication_protocol::observation::generation::{Replication, TableRow};
use serde::Deserialize;

/// A row of one read.
pub trait Read {
    /// What is read, for people.
    const OF: &'static str;
    /// The answer to a long query has a head with heartbeats, and a few rows or an exception that quotes the query.
    const LONG_ANSWER_BYTES_MAX: u64 = 1 << 20;
}

/// A row that says which server gave it.
pub(crate) trait Attributed {
    /// `serverUUID()`, as text.
    fn server(&self) -> &str;
}

/// A row that another one can hold: ClickHouse's tuples are read as tuples and as nothing else.
pub trait Held {
    type Columns;
}

/// Declares rows whose first column is the server that gave them.
macro_rules! rows {
    ($($(#[$doc:meta])* $vis:vis $name:ident of $of:literal { $($field:ident: $kind:ty),* $(,)? })*) => {
        $(
            $(#[$doc])*
            #[derive(Debug, Clone, PartialEq, Eq, ::clickhouse::Row, ::serde::Deserialize)]
            $vis struct $name {
                /// Who gave it.
                $vis server: String,
                $(
                    $vis $field: $kind,
                )*
            }

            impl $crate::clickhouse::rows::Read for $name {
                const OF: &'static str = $of;
            }

            impl $crate::clickhouse::rows::Held for $name {
                type Columns = (String, $($kind,)*);
            }

            impl From<(String, $($kind,)*)> for $name {
                fn from((server, $($field,)*): (String, $($kind,)*)) -> Self {
                    Self { server, $($field,)* }
                }
            }

            impl $crate::clickhouse::rows::Attributed for $name {
                fn server(&self) -> &str {
                    &self.server
                }
            }
        )*
    };
}
pub(super) use rows;

rows! {
    /// [`super::sql::identity`]
    pub IdentityRow of "version()" { version: String }
    /// [`super::sql::cluster_rows`]
    pub ClusterViewRow of "system.clusters" {
        shard_num: u32,
        replica_num: u32,
        host_name: String,
        port: u16,
        is_local: u8,
        internal_replication: u8,
    }
    /// Every cluster that a server knows, for `init`.
    pub KnownClusterRow of "system.clusters" {
        cluster: String,
        shard_num: u32,
        replica_num: u32,
        host_name: String,
        port: u16,
        is_local: u8,
        internal_replication: u8,
        of_database: u8,
    }
    /// [`super::sql::running`]
    pub RunningRow of "system.processes" { running: u64 }
    /// [`super::sql::database_engine`]
    pub DatabaseRow of "system.databases" { engine: String }
    /// [`super::sql::tables`]
    pub CatalogRow of "system.tables" {
        database: String,
        name: String,
        uuid: String,
        engine: String,
        engine_full: String,
        create_table_query: String,
        sorting_key: String,
        primary_key: String,
        partition_key: String,
        sampling_key: String,
    }
    /// [`super::sql::borne`]
    pub NameRow of "system.tables" { name: String }
    /// [`super::sql::replication`]
    pub ReplicationRow of "system.replicas" {
        database: String,
        table: String,
        zookeeper_name: String,
        zookeeper_path: String,
        replica_name: String,
    }
    /// [`super::sql::health`]
    pub HealthRow of "system.replicas" {
        is_readonly: u8,
        is_session_expired: u8,
        queue_size: u64,
        lost_part_count: u64,
        parts_to_check: u64,
        active_replicas: u64,
        total_replicas: u64,
        log_max_index: u64,
        log_pointer: u64,
        keeper_exception: u8,
    }
    /// [`super::sql::unfinished_mutations`]
    pub MutationRow of "system.mutations" { mutation_id: String }
    /// [`super::sql::count`]
    pub CountRow of "the candidate's row count" { rows: u64 }
    /// [`super::sql::record`]; `found` tells who answers (0), a row of the control table (1), and its definition, as `payload` (2).
    pub StoredRow of "the control table" {
        found: u8,
        target_key: String,
        operation_id: String,
        fence_token: String,
        phase: String,
        dispatch_epoch: u64,
        payload: String,
        payload_sha256: String,
        version: i64,
    }
    /// `sql::record_keys`
    pub RecordKeyRow of "the control table" { target_key: String, version: i64, retains: u8, open: u8 }
    /// [`super::sql::Scratch::row`]
    pub ScratchRow of "the scratch table" { found: u8, phase: String, version: i64 }
    /// [`super::sql::queue`]
    pub DdlQueueRow of "system.distributed_ddl_queue" {
        entry: String,
        token: String,
        cluster: String,
        query: String,
        host: Option<String>,
        port: Option<u16>,
        status: Option<String>,
        exception_code: Option<i64>,
        exception_text: u8,
    }
    /// [`super::sql::server`]
    pub ServerRow of "hostName() and version()" { host_name: String, tcp_port: u16, version: String, uptime_s: u64 }
    /// [`super::sql::definitions`]
    pub DefinitionRow of "system.tables" { database: String, name: String, engine: String, create_table_query: String }
    /// [`super::sql::configured_dictionaries`]
    pub ConfiguredRow of "system.dictionaries" { name: String, source: String }
    /// `table_uses` in `sql/preflight.rs`
    pub UseRow of "system.tables" { name: String, bytes: u64, detached: u8, dependent_databases: Vec<String>, dependent_tables: Vec<String> }
    /// [`super::sql::row_policies`]
    pub PolicyRow of "system.row_policies" { short_name: String, table: String, effect: String }
    /// [`super::sql::system_column`]
    pub ColumnRow of "system.columns" { name: String }
    /// [`super::sql::system_column_type`]
    pub ColumnTypeRow of "system.columns" { kind: String }
    /// [`super::sql::own_grants`]
    pub GrantRow of "system.grants" {
        grantee: String,
        own: u8,
        access: String,
        on_database: Option<String>,
        on_table: Option<String>,
        on_column: Option<String>,
        is_partial_revoke: u8,
        wildcard: u8,
    }
    /// [`super::sql::replica_sets`]
    pub ReplicaSetRow of "system.replicas" { table: String, replica_name: String, total_replicas: u64, replicas: Vec<String> }
    /// `sql::session_limits` and `sql::server_limits`
    pub LimitRow of "system.settings" { of_server: u8, name: String, value: String, changed: u8 }
    /// [`super::sql::backlog`]
    pub BacklogRow of "system.distributed_ddl_queue" { entry: String, host: String, port: u16, status: String, age_s: u64 }
    /// `sql::database::definition`
    pub DatabaseDefinitionRow of "system.databases or system.macros" { uuid: String, engine_full: String, macros: Vec<(String, String)> }
    /// `sql::database::replicas` and `children`
    pub KeeperNodeRow of "system.zookeeper" { path: String, name: String, value: String }
    /// `sql::database::entries_with` and its siblings
    pub LogEntryRow of "system.zookeeper" { name: String, token: String, query: String, age_s: u64, child_count: u64 }
    /// [`super::sql::settings`]
    pub SettingRow of "system.settings" { name: String, value: String }
}

impl CatalogRow {
    /// This table, with its row of `system.replicas` if it is replicated.
    pub(super) fn with(&self, replication: Option<&ReplicationRow>) -> TableRow {
        let keys = [&self.sorting_key, &self.primary_key, &self.partition_key, &self.sampling_key];
        TableRow {
            uuid: self.uuid.clone(),
            engine: self.engine.clone(),
            engine_full: self.engine_full.clone(),
            create_query: self.create_table_query.clone(),
            keys: keys.map(Clone::clone),
            replication: replication.map(|found| Replication {
                zookeeper_name: found.zookeeper_name.clone(),
                zookeeper_path: found.zookeeper_path.clone(),
                replica_name: found.replica_name.clone(),
            }),
        }
    }
}

type Part<T> = Vec<<T as Held>::Columns>;

/// [`super::sql::look`]
#[derive(Debug, Clone, PartialEq, Eq, Row, Deserialize)]
pub(crate) struct LookRow {
    /// Who gave it.
    pub server: String,
    pub version: String,
    /// [`ClusterViewRow`]
    pub views: Part<ClusterViewRow>,
    /// [`DatabaseRow`]
    pub databases: Part<DatabaseRow>,
    /// [`CatalogRow`]
    pub tables: Part<CatalogRow>,
    /// [`ReplicationRow`]
    pub replication: Part<ReplicationRow>,
    /// [`HealthRow`]
    pub health: Part<HealthRow>,
    /// [`MutationRow`]
    pub mutations: Part<MutationRow>,
}

impl Read for LookRow {
    const OF: &'static str = "the system tables";
}

impl Attributed for LookRow {
    fn server(&self) -> &str {
        &self.server
    }
}

/// [`super::sql::stacked`]
#[derive(Row, Deserialize)]
pub(super) struct StackedRow {
    pub of_read: u8,
    pub about: String,
    pub as_json: String,
}

impl Read for StackedRow {
    const OF: &'static str = "the system tables";
}

/// [`super::sql::exists`]
#[derive(Debug, Clone, PartialEq, Eq, Row, Deserialize)]
pub(crate) struct ExistsRow {
    /// 0 or 1.
    pub result: u8,
}

impl Read for ExistsRow {
    const OF: &'static str = "EXISTS";
}
