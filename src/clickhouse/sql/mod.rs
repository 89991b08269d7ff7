//! Every SQL text that the operator sends, rendered in one place.
//!
//! Names are identifiers in backticks or string literals, never spliced bare and never split on dots. What
//! servers say is compared in Rust, on rows that carry the identity of the server that gave them; SQL aggregates only what is one
//! replica's own.

use publication_protocol::authority::Mutation;
use publication_protocol::authority::control_table::{BINDING_KEY, CONTROL_TABLE_NAME};
use publication_protocol::observation::database::LAZY_TABLES;
use publication_protocol::sql::parse::{Ddl, Statement, TableName};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::types::identity::{REPAIR_INFIX, RETIRED_INFIX, RootId};
use std::collections::BTreeSet;
use std::fmt;

pub(super) mod activity;
pub(super) mod aftermath;
pub(super) mod checks;
mod copies;
pub(super) mod creations;
pub(super) mod database;
pub(super) mod deletions;
mod distribution;
mod entries;
pub(super) mod holdings;
mod inner;
mod keeper_queue;
pub(super) mod leftovers;
pub(crate) mod local;
pub(super) mod logs;
mod orphans;
pub(super) mod partitions;
mod preflight;
pub(super) mod presence;
pub(super) mod rebuild;
mod records;
pub(crate) mod remains;
pub(super) mod replication_queue;
pub(crate) mod requests;
mod scratch;
pub(super) mod server_settings;
pub(super) mod survey;
pub(super) mod workload;

pub(super) use copies::copies;
pub(crate) use distribution::belongs_to_shard;
pub(super) use distribution::{layout, misplaced_rows};
pub(super) use keeper_queue::{queue_entries, queue_listing, queue_paths, queue_window};
pub(super) use preflight::{
    all_paths, definitions_in, empty_definitions, filtered_system_tables, grants_in, grants_of,
    policies_and_filters, server_limits, session_limits, show_grants, uses_and_definitions,
};
pub(super) use records::{record_keys, records, target_replication, target_tables};

use inner::NAMES;
pub(super) use inner::{OF_THE_SERVER, stacked, stacked_in_few_rows};

pub use entries::{all_ours, bootstraps, queue};
pub use inner::Inner;
pub use scratch::{Scratch, ScratchStep};

pub use preflight::{backlog, definitions, row_policies};
pub(crate) use preflight::{
    configured_dictionaries, own_grants, replica_sets, system_column, system_column_type,
};

/// A rendered statement. Its text goes to the transport and nowhere else.
#[derive(Clone, PartialEq, Eq)]
pub struct Sql(String);

impl Sql {
    /// For the transport and for snapshots.
    pub fn text(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Sql {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sql({} bytes)", self.0.len())
    }
}

pub(crate) fn table(name: &TableName) -> String {
    format!("{}.{}", identifier(&name.database), identifier(&name.table))
}

fn control_table(control_database: &str) -> String {
    format!("{}.{CONTROL_TABLE_NAME}", identifier(control_database))
}

fn literals<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    names.into_iter().map(literal).collect::<Vec<_>>().join(", ")
}

/// An argument for a hash function. A NULL would make its whole row's hash NULL, and some types have no hash. Text works for all
/// of them, but is slower.
fn hashable(value: &str, data_type: &str) -> String {
    const PLAIN: [&str; 8] =
        ["Int", "UInt", "Float", "Date", "String", "FixedString", "UUID", "LowCardinality(String)"];
    if PLAIN.iter().any(|plain| data_type.starts_with(plain)) {
        value.to_owned()
    } else {
        format!("toString(tuple({value}))")
    }
}

/// Every row says which server gave it, as text so that no byte order can go wrong. If the read has arrived without its
/// settings, it says [`SETTINGS_DROPPED`] instead (B-11).
const SERVER: &str =
    "if(getSetting('handshake_timeout_ms') = 999, toString(serverUUID()), 'no settings') AS server";
pub(super) const SETTINGS_DROPPED: &str = "no settings";

/// This is 0, or else it fails a write that has arrived without its settings.
const UNLESS_STRICT: &str =
    "throwIf(getSetting('handshake_timeout_ms') != 999 OR NOT getSetting('keeper_map_strict_mode'))";

// ---------------------------------------------------------------------------------------------------- statements

/// P-6: a statement for a `Replicated` database has no cluster.
fn on_cluster(cluster: &str) -> String {
    if cluster.is_empty() { String::new() } else { format!(" ON CLUSTER {}", identifier(cluster)) }
}

/// A distributed statement (D-2). None for the control table's CREATE, which needs its root: [`create_control_table`].
pub fn statement(statement: &Statement) -> Option<Sql> {
    let on = on_cluster(&statement.cluster);
    let text = match &statement.ddl {
        Ddl::Exchange { target, candidate } => {
            format!("EXCHANGE TABLES {} AND {}{on}", table(target), table(candidate))
        }
        Ddl::Rename { from, to } => format!("RENAME TABLE {} TO {}{on}", table(from), table(to)),
        Ddl::DropIfExists { table: dropped } => format!("DROP TABLE IF EXISTS {}{on}", table(dropped)),
        Ddl::CreateIfNotExists { .. } => return None,
    };
    Some(Sql(text))
}

/// Keeper root of a control table (B-5), below the servers' `keeper_map_path_prefix`.
pub(crate) fn control_table_root(root: RootId) -> String {
    format!("/publication/{root}")
}

const CONTROL_TABLE_DEFINITION: &str = "(target_key String, operation_id String, fence_token String, phase String, \
     dispatch_epoch UInt64, payload String, payload_sha256 FixedString(64))";

/// B-6. `cluster` is empty if the database is `Replicated`.
pub fn create_control_table(control_database: &str, cluster: &str, root: RootId) -> Sql {
    Sql(format!(
        "CREATE TABLE IF NOT EXISTS {}{} {CONTROL_TABLE_DEFINITION} ENGINE = KeeperMap({}) PRIMARY KEY target_key",
        control_table(control_database),
        on_cluster(cluster),
        literal(&control_table_root(root)),
    ))
}

/// What [`create_control_table`] describes, without cluster, as a server would be asked to create it by itself: the text
/// that a found control table is compared with.
pub fn control_table_text(control_database: &str, root: RootId) -> Sql {
    Sql(format!(
        "CREATE TABLE {} {CONTROL_TABLE_DEFINITION} ENGINE = KeeperMap({}) PRIMARY KEY target_key",
        control_table(control_database),
        literal(&control_table_root(root)),
    ))
}

pub fn mutation(control_database: &str, mutation: &Mutation) -> Sql {
    mutation_of(&control_table(control_database), mutation)
}

/// The same of another table of that form, already quoted.
fn mutation_of(control_table: &str, mutation: &Mutation) -> Sql {
    Sql(match mutation {
        Mutation::Insert(row) => {
            let texts = [&row.target_key, &row.operation_id, &row.fence_token, &row.phase];
            format!(
                "INSERT INTO {control_table} (target_key, operation_id, fence_token, phase, dispatch_epoch, payload, \
                 payload_sha256) VALUES ({}, {} + {UNLESS_STRICT}, {}, {})",
                literals(texts.map(String::as_str)),
                row.dispatch_epoch,
                literal(&row.payload),
                literal(&row.payload_sha256),
            )
        }
        Mutation::Update { row, expected } => format!(
            "ALTER TABLE {control_table} UPDATE operation_id = {}, fence_token = {}, phase = {}, dispatch_epoch = {}, \
             payload = {}, payload_sha256 = {} WHERE target_key = {} AND _version = {} AND operation_id = {} \
             AND fence_token = {} AND phase = {} AND NOT {UNLESS_STRICT}",
            literal(&row.operation_id),
            literal(&row.fence_token),
            literal(&row.phase),
            row.dispatch_epoch,
            literal(&row.payload),
            literal(&row.payload_sha256),
            literal(&row.target_key),
            expected.version,
            literal(&expected.operation_id),
            literal(&expected.fence_token),
            literal(&expected.phase),
        ),
    })
}

// --------------------------------------------------------------------------------------------------------- reads

/// Who answers.
pub fn identity() -> Inner {
    Inner::new(format!("SELECT {SERVER}, version() AS version"))
}

/// The server's own view of the cluster (B-1).
///
/// P-7: a `Replicated` database has a cluster of its own name, which never shows `internal_replication`. If `remote_servers` has
/// that name too, the server lists both and uses the configured one.
pub(crate) fn cluster_rows(cluster: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, shard_num, replica_num, host_name, port, is_local, \
         toUInt8(internal_replication OR database_replica_name != '') AS internal_replication \
         FROM system.clusters WHERE cluster = {} ORDER BY database_replica_name != '' LIMIT 1 WITH TIES",
        literal(cluster)
    ))
}

/// J-3: how many queries with one of these ids run on the server, as asked or on behalf of one.
pub fn running(query_ids: &[String]) -> Inner {
    let ids = literals(query_ids.iter().map(String::as_str));
    // A scalar subquery is Nullable, whatever it counts.
    Inner::new(format!(
        "SELECT {SERVER}, assumeNotNull(toUInt64((SELECT count() FROM system.processes \
         WHERE query_id IN ({ids}) OR initial_query_id IN ({ids})))) AS running"
    ))
}

pub fn database_engine(database: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, concat(engine, if(match(engine_full, 'lazy_load_tables = .?[1tT]'), {}, '')) AS engine \
         FROM system.databases WHERE name = {}",
        literal(LAZY_TABLES),
        literal(database)
    ))
}

/// What the names are.
pub fn tables(database: &str, names: &[&str]) -> Inner {
    tables_where(&format!("database = {} AND name IN ({NAMES})", literal(database))).about("name", names)
}

fn tables_where(condition: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, name, toString(uuid) AS uuid, engine, engine_full, create_table_query, sorting_key, \
         primary_key, partition_key, sampling_key FROM system.tables WHERE {condition}"
    ))
}

/// B-6: which of these names are borne, and which retired names of these targets.
pub fn borne(database: &str, names: &[&str], targets: &[&str]) -> Inner {
    let retired: Vec<String> = targets
        .iter()
        .flat_map(|target| [RETIRED_INFIX, REPAIR_INFIX].map(|infix| format!("{target}{infix}")))
        .map(|prefix| format!(" OR startsWith(name, {})", literal(&prefix)))
        .collect();
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.tables WHERE database = {} AND (name IN ({}){})",
        literal(database),
        literals(names.iter().copied()),
        retired.concat()
    ))
}

/// Where the names replicate. Only columns that cost no Keeper request.
pub fn replication(database: &str, names: &[&str]) -> Inner {
    replication_where(&format!("database = {} AND table IN ({NAMES})", literal(database)))
        .about("table", names)
}

fn replication_where(condition: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, table, zookeeper_name, zookeeper_path, replica_name FROM system.replicas WHERE {condition}"
    ))
}

/// All that is read of a server's tables, as one row: for a read of every replica through one.
pub fn look(cluster: &str, database: &str, names: &[&str], health_of: &str) -> Inner {
    joined([
        ("views", cluster_rows(cluster)),
        ("databases", database_engine(database)),
        ("tables", tables(database, names)),
        ("replication", replication(database, names)),
        ("health", health(database, health_of)),
        ("mutations", unfinished_mutations(database, health_of)),
    ])
}

/// Several reads in one statement: each part is an array of the rows that its own read gives.
/// Parts are joined, not scalar subqueries: a distributed query would compute those where it begins.
fn joined<const N: usize>(parts: [(&str, Inner); N]) -> Inner {
    let names = parts.each_ref().map(|(name, _)| *name).join(", ");
    let parts = parts
        .map(|(name, read)| {
            format!("(SELECT groupArray(tuple(*)) AS {name} FROM ({})) AS of_{name}", read.text())
        })
        .join(" CROSS JOIN ");
    Inner::new(format!("SELECT {SERVER}, version() AS version, {names} FROM {parts}"))
}

/// Whether a name is there, with an access check: `system.tables` merely hides what the user may not see, and a hidden
/// table must not pass for an absent one.
pub fn exists(database: &str, name: &str) -> Sql {
    Sql(format!("EXISTS TABLE {}.{}", identifier(database), identifier(name)))
}

/// B-8. Exception texts are reduced on the server to whether there is one. `last_queue_update_exception` is not asked for: a
/// server keeps it after it has recovered, and a queue that cannot be read leaves `log_pointer` behind.
///
/// N-1: merges are subtracted, so every other type of queue entry counts, including types that later servers add.
pub fn health(database: &str, name: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, is_readonly, is_session_expired, toUInt64(queue_size - merges_in_queue) AS queue_size, \
         toUInt64(lost_part_count) AS lost_part_count, toUInt64(parts_to_check) AS parts_to_check, \
         toUInt64(active_replicas) AS active_replicas, toUInt64(total_replicas) AS total_replicas, \
         toUInt64(log_max_index) AS log_max_index, toUInt64(log_pointer) AS log_pointer, \
         toUInt8(zookeeper_exception != '') AS keeper_exception \
         FROM system.replicas WHERE database = {} AND table = {}",
        literal(database),
        literal(name)
    ))
}

/// [`replication`] and [`health`] of each name, in one read of a stack, whose numbers need no conversion.
pub(super) fn replication_and_health(database: &str, names: &[&str]) -> Inner {
    replication(database, names).beside(&format!(
        "{SERVER}, is_readonly, is_session_expired, queue_size - merges_in_queue, lost_part_count, parts_to_check, \
         active_replicas, total_replicas, log_max_index, log_pointer, notEmpty(zookeeper_exception)"
    ))
}

/// B-8: one row for each mutation that is not done.
pub fn unfinished_mutations(database: &str, name: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, mutation_id FROM system.mutations WHERE database = {} AND table IN ({NAMES}) AND NOT is_done",
        literal(database)
    ))
    .about("table", &[name])
}

/// B-8: it runs on the replica, inside the view.
pub fn count(database: &str, name: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toUInt64(count()) AS rows FROM {}.{}",
        identifier(database),
        identifier(name)
    ))
}

/// The same without reading a row. It also counts those that a lightweight DELETE hides.
pub(super) fn count_of_stored_rows(database: &str, name: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toUInt64(ifNull(total_rows, 0)) AS rows FROM system.tables WHERE database = {} AND name = {}",
        literal(database),
        literal(name)
    ))
}

/// The name and [`count_of_stored_rows`] of each of these tables. In a stack it shares the read of [`tables`].
pub(super) fn stored_rows(database: &str, names: &[&str]) -> Inner {
    tables(database, names).with_columns("name, ifNull(total_rows, 0)")
}

/// The record, behind a row that is always there and says who answers: an absent key must be told from no answer. Beside
/// it, in the same answer, what shows whose control table it is: its binding row and its definition (B-5).
pub fn record(control_database: &str, key: &str) -> Sql {
    Sql(format!("{} UNION ALL {}", no_record(0, "''"), records_and_control_table(control_database, &[key]).0))
}

/// [`record`] for several keys, without its first row.
pub(super) fn records_and_control_table(control_database: &str, keys: &[&str]) -> Sql {
    Sql(format!(
        "{} UNION ALL {} FROM system.tables WHERE database = {} AND name = {}",
        records_and_binding(control_database, keys).0,
        no_record(2, "create_table_query"),
        literal(control_database),
        literal(CONTROL_TABLE_NAME),
    ))
}

/// The rows of [`record`] that are in Keeper.
pub(super) fn records_and_binding(control_database: &str, keys: &[&str]) -> Sql {
    records(control_database, &Vec::from_iter(BTreeSet::from_iter([keys, &[BINDING_KEY]].concat()))).here()
}

fn no_record(found: u8, payload: &str) -> String {
    format!(
        "SELECT {SERVER}, toUInt8({found}) AS found, '' AS target_key, '' AS operation_id, '' AS fence_token, '' AS phase, \
         toUInt64(0) AS dispatch_epoch, {payload} AS payload, '' AS payload_sha256, toInt64(0) AS version"
    )
}

// --------------------------------------------------------------------------------------------------------- probe

/// B-4: what one server is.
pub fn server() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, hostName() AS host_name, toUInt16(tcpPort()) AS tcp_port, version() AS version, \
         toUInt64(uptime()) AS uptime_s"
    ))
}

/// For reads over all databases: those whose tables are the server's own. The tables of any other one are asked of another
/// server (MySQL, PostgreSQL, a catalog), and the whole read fails or hangs while that is away.
pub(crate) const OWN_DATABASES: &str = "database IN (SELECT name FROM system.databases \
     WHERE engine IN ('Atomic', 'Lazy', 'Memory', 'Ordinary', 'Overlay', 'Replicated', 'Shared'))";

/// The condition for the tables with an engine of these classes. In a database with `lazy_load_tables`, 26.3 shows a table as a
/// `TableProxy` until it is used.
fn has_engine(classes: &[EngineClass]) -> String {
    let engines = EngineClass::names(classes);
    format!(
        "(engine IN ({}, 'TableProxy') AND (engine != 'TableProxy' OR match(engine_full, '^({})[(]')))",
        literals(engines.iter().copied()),
        engines.join("|")
    )
}

/// B-5: every control table, over all databases.
pub fn control_tables() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, name, engine, create_table_query FROM system.tables \
         WHERE {OWN_DATABASES} AND engine = 'KeeperMap' AND name = {}",
        literal(CONTROL_TABLE_NAME)
    ))
}

/// B-4: settings of this session, by name.
pub fn settings(names: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name, value FROM system.settings WHERE name IN ({})",
        literals(names.iter().copied())
    ))
}

#[cfg(test)]
mod tests;
