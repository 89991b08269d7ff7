//! SQL of preflight (see `catalog/preflight`): catalogs of one server, asked at its own endpoint.

use super::{Inner, NAMES, OWN_DATABASES, SERVER, Sql, has_engine, literal, literals};
use publication_protocol::admission::preflight::server_settings::{SESSION_ZONE, of_profiles};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass::{
    self, Buffer, Dictionary, Distributed, Merge, Proxy,
};
use std::collections::BTreeSet;

/// The server's own views are in these databases, and read only system tables.
const IS_BUILT_IN: &str = "database IN ('information_schema', 'INFORMATION_SCHEMA')";

/// [`table_uses`], and the definitions, whose columns N-5 compares.
pub(in crate::clickhouse) fn uses_and_definitions(database: &str, names: &[&str]) -> Inner {
    table_uses(database, names).beside(&format!("{SERVER}, database, name, engine, create_table_query"))
}

/// [`row_policies`], and each filter as a definition, from which the server takes the literals.
pub(in crate::clickhouse) fn policies_and_filters(database: &str, names: &[&str]) -> Inner {
    let filter = "normalizeQueryKeepNames(ifNull(select_filter, ''))";
    row_policies(database, names).beside(&format!("{SERVER}, database, short_name, 'RowPolicy', {filter}"))
}

/// Views, dictionaries and forwarding tables, of any database, whose text may name or match the target, or is not shown. The
/// condition only spares the answer texts that cannot; whether a text refers to a name is told by its tokens. And every
/// control table, which a probe of the cluster may not have been allowed to see (B-5), and the `rollups` (N-10).
pub fn definitions(target: &str, rollups: &[TableName]) -> Inner {
    let is_rollup = |name: &TableName| {
        format!(" OR (database = {} AND name = {})", literal(&name.database), literal(&name.table))
    };
    let whatever_the_target = format!(
        "create_table_query = '' OR match(create_table_query, '(?i)[^a-z]merge[(]') OR engine = 'KeeperMap'{}",
        String::from_iter(rollups.iter().map(is_rollup))
    );
    Inner::new(format!(
        "SELECT {SERVER}, database, name, engine, create_table_query FROM system.tables \
         WHERE {OWN_DATABASES} AND (({} AND if(create_table_query = '', NOT {IS_BUILT_IN}, \
         multiSearchAny(create_table_query, [{NAMES}]) OR match(create_table_query, '(?i)[^a-z]merge[(]'))) \
         OR (engine = 'KeeperMap' AND name = {}){})",
        uses_tables(),
        literal(CONTROL_TABLE_NAME),
        String::from_iter(rollups.iter().map(is_rollup))
    ))
    .about_each(
        &format!("position(create_table_query, wanted) OR {whatever_the_target}"),
        &[plain_part(target)],
    )
}

/// The views, dictionaries and forwarding tables whose definition is hidden, and whether each is the server's own.
pub(in crate::clickhouse) fn empty_definitions() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name), toUInt8({IS_BUILT_IN}) FROM system.tables \
         WHERE {OWN_DATABASES} AND ({} OR {}) AND create_table_query = ''",
        uses_tables(),
        has_engine(&EngineClass::FORWARDING)
    ))
}

/// The condition for the engines that can read or write another table.
pub(super) fn uses_tables() -> String {
    let others = has_engine(&[Dictionary, Distributed, Buffer, Merge, Proxy]);
    format!("(engine LIKE '%View' OR {others})")
}

/// The system tables in which a missing row would pass a check, and which a row policy filters for the user.
pub(in crate::clickhouse) fn filtered_system_tables() -> Inner {
    filtered(
        "'asynchronous_inserts', 'dictionaries', 'mutations', 'parts', 'processes', 'replicas', 'tables', 'zookeeper'",
    )
}

/// Which of these system tables a row policy filters. A user sees the rows that any permissive policy and all restrictive ones allow.
pub(super) fn filtered(tables: &str) -> Inner {
    let own = "arrayPushBack(enabledRoles(), currentUser())";
    Inner::new(format!(
        "SELECT watched FROM system.row_policies ARRAY JOIN [{tables}] AS watched \
         WHERE database = 'system' AND (table = watched OR table = '') AND select_filter IS NOT NULL \
         AND if(apply_to_all, NOT hasAny(apply_to_except, {own}), hasAny(apply_to_list, {own})) GROUP BY watched \
         HAVING countIf(is_restrictive AND select_filter != '1') > 0 \
         OR (countIf(NOT is_restrictive) > 0 AND countIf(NOT is_restrictive AND select_filter = '1') = 0)"
    ))
}

/// Every table of one database.
pub(in crate::clickhouse) fn definitions_in(database: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, name, engine, create_table_query FROM system.tables WHERE database = {}",
        literal(database)
    ))
}

/// The longest part of a name that every way of quoting leaves as it is.
fn plain_part(name: &str) -> &str {
    name.split(|c: char| !c.is_alphanumeric() && c != '_').max_by_key(|part| part.len()).unwrap_or_default()
}

/// Dictionaries that have no CREATE.
pub(crate) fn configured_dictionaries() -> Inner {
    Inner::new(format!("SELECT {SERVER}, name, source FROM system.dictionaries WHERE database = ''"))
}

/// Size, detached parts, and what the server itself counts as dependent.
///
/// The subquery is named in the WHERE clause, because a stack splits each read at its first FROM.
pub(crate) fn table_uses(database: &str, names: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name, ifNull(total_bytes, 0) AS bytes, has(with_detached_parts, name) AS detached, \
         loading_dependent_database AS dependent_databases, loading_dependent_table AS dependent_tables \
         FROM system.tables WHERE database = {0} AND name IN ({NAMES}) AND NOT ignore(\
         (SELECT groupUniqArray(table) FROM system.detached_parts WHERE database = {0} AND table IN ({NAMES}) AND reason = '') AS with_detached_parts)",
        literal(database)
    ))
    .about("name", names)
}

/// Policies on the names and on the whole database (whose table is empty), each with a hash of what it does to whom: a
/// filter may quote values of rows.
pub fn row_policies(database: &str, names: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, short_name, table, lower(hex(SHA256(toString((select_filter, is_restrictive, apply_to_all, \
         arraySort(apply_to_list), arraySort(apply_to_except)))))) AS effect FROM system.row_policies WHERE database = {} AND table IN ({NAMES})",
        literal(database)
    ))
    .about("table", &[names, &[""]].concat())
}

/// Whether a system table has a column.
pub(crate) fn system_column(table: &str, column: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.columns WHERE database = 'system' AND table = {} AND name = {}",
        literal(table),
        literal(column)
    ))
}

/// B-4: of which type it is.
pub(crate) fn system_column_type(table: &str, column: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, type AS kind FROM system.columns WHERE database = 'system' AND table = {} AND name = {}",
        literal(table),
        literal(column)
    ))
}

/// The user's own grants and its roles', and everybody's revokes and grants on columns in this database. It works whether or not the
/// server has the column `is_wildcard`.
pub(in crate::clickhouse) fn grants_in(database: &str) -> Inner {
    let others = format!(
        " OR (database = {} AND isValidUTF8(table) AND (column IS NOT NULL OR is_partial_revoke))",
        literal(database)
    );
    grants_where(IS_OWN_GRANT, ANY_WILDCARD, &others)
}

/// The grants of a user and of these roles, or else the same of the user that asks.
pub(in crate::clickhouse) fn grants_of(user: Option<&str>, roles: &BTreeSet<String>) -> Inner {
    let roles = literals(roles.iter().map(String::as_str).chain([""]));
    let own = user
        .map(|user| format!("ifNull(user_name = {}, 0) OR ifNull(role_name IN ({roles}), 0)", literal(user)));
    grants_where(own.as_deref().unwrap_or(IS_OWN_GRANT), ANY_WILDCARD, "")
}

/// The user's own grants and its roles'.
pub(crate) fn own_grants(wildcards: bool) -> Inner {
    grants_where(IS_OWN_GRANT, wildcard(wildcards), "")
}

pub(in crate::clickhouse) fn show_grants(grantees: &BTreeSet<&str>) -> Sql {
    Sql(format!("SHOW GRANTS FOR {}", literals(grantees.iter().copied())))
}

fn wildcard(known: bool) -> &'static str {
    if known { "toUInt8(is_wildcard)" } else { "toUInt8(0)" }
}

const ANY_WILDCARD: &str = "greatest(0, 0, COLUMNS('^is_wildcard$'))";
/// Whether a row of `system.grants` is the user's or one of its roles'.
const IS_OWN_GRANT: &str =
    "ifNull(user_name = currentUser(), 0) OR has(enabledRoles(), ifNull(role_name, ''))";

/// `REVOKE GRANT OPTION FOR` shows as a partial revoke too, but leaves the right itself.
fn grants_where(is_own: &str, wildcard: &str, others: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, ifNull(user_name, ifNull(role_name, '')) AS grantee, toUInt8({is_own}) AS own, \
         toString(access_type) AS access, database AS on_database, table AS on_table, column AS on_column, \
         is_partial_revoke, {wildcard} AS wildcard FROM system.grants \
         WHERE (own{others}) AND NOT (is_partial_revoke AND grant_option)"
    ))
}

/// P-1: where every table of the server replicates. A stranger's name that is not text must not fail an admission.
pub(in crate::clickhouse) fn all_paths() -> Inner {
    Inner::new(
        "SELECT toValidUTF8(database), toValidUTF8(table), toValidUTF8(zookeeper_path) FROM system.replicas"
            .to_owned(),
    )
}

/// The replicas that Keeper knows.
pub(crate) fn replica_sets(database: &str, names: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, table, replica_name, total_replicas, \
         mapKeys(replica_is_active) AS replicas FROM system.replicas WHERE database = {} AND table IN ({NAMES})",
        literal(database)
    ))
    .about("table", names)
}

/// B-9: what makes this session refuse a RENAME or a DROP, and the settings of the profile that decide what a definition means.
pub(in crate::clickhouse) fn session_limits() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, 0 AS of_server, name, if(name = '{SESSION_ZONE}', timezone(), value) AS value, \
         changed FROM system.settings \
         WHERE name IN ('max_table_size_to_drop', 'check_table_dependencies', 'check_referential_table_dependencies', \
         'distributed_ddl_entry_format_version', {})",
        literals(of_profiles().chain([SESSION_ZONE]))
    ))
}

pub(in crate::clickhouse) fn server_limits() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, 1 AS of_server, name, value, changed \
         FROM system.server_settings WHERE name = 'max_table_size_to_drop'"
    ))
}

/// What hosts have not finished, of any cluster, behind a row that says who answers. One scan of the queue.
pub fn backlog(cluster: &str) -> Sql {
    Sql(format!(
        "SELECT {SERVER}, '' AS entry, '' AS host, toUInt16(0) AS port, '' AS status, toUInt64(0) AS age_s \
         UNION ALL SELECT {SERVER}, entry, ifNull(host, '') AS host, ifNull(port, 0) AS port, \
         ifNull(toString(status), '') AS status, \
         toUInt64(greatest(0, dateDiff('second', query_create_time, now()))) AS age_s \
         FROM system.distributed_ddl_queue WHERE ifNull(toString(status), '') != 'Finished' \
         AND (host, port) IN (SELECT host_name, port FROM system.clusters WHERE cluster = {})",
        literal(cluster)
    ))
}
