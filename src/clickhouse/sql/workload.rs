//! Y-17: the SQL for the workload in which writers wait.

use super::{Inner, Sql, literal};

/// From 26.11 a server also lists a root without a name, which no statement can use.
const WORKLOADS: &str = "SELECT name, parent, create_query FROM system.workloads WHERE name != ''";
const QUERY_RESOURCE: &str = "SELECT name FROM system.resources WHERE unit = 'QuerySlot'";

/// The workloads, the resource for queries, a row if the server refuses an unknown workload, and the group of each right.
pub(in crate::clickhouse) fn scheduler() -> [Inner; 4] {
    let refuses = "SELECT name FROM system.server_settings WHERE name = 'throw_on_unknown_workload' AND value IN ('1', 'true')";
    let groups = "SELECT toString(privilege) AS name, ifNull(toString(parent_group), '') FROM system.privileges WHERE match(name, 'WORKLOAD|FLUSH')";
    [WORKLOADS, QUERY_RESOURCE, refuses, groups].map(|read| Inner::new(read.to_owned()))
}

/// The workload of the session.
pub(in crate::clickhouse) fn own() -> Inner {
    Inner::new("SELECT value FROM system.settings WHERE name = 'workload'".to_owned())
}

/// Without a cluster secret, the remote part of a query has the settings of the user in `remote_servers`.
pub(in crate::clickhouse) fn own_on_all(cluster: &str) -> Inner {
    Inner::new(format!("SELECT value FROM ({})", own().everywhere(cluster).0))
}

/// The workload's definition, the state of its two limits, and its running queries. From 26.11 the scheduler has other names
/// for the nodes of those limits, and counts the queries in `allocations`.
pub(in crate::clickhouse) fn traffic(name: &str) -> [Inner; 3] {
    let node = |paths: [&str; 2]| {
        paths.map(|path| format!("endsWith(path, {})", literal(&format!("/{name}/{path}")))).join(" OR ")
    };
    let name = literal(name);
    [
        format!("{WORKLOADS} AND name = {name}"),
        format!(
            "SELECT toBool(countIf(({}) AND ifNull(tokens < 0, 0))), \
             toBool(countIf(({}) AND ifNull(coalesce(COLUMNS('^(inflight_requests|allocations)$')) = 0, 0))) \
             FROM system.scheduler WHERE resource IN ({QUERY_RESOURCE})",
            node(["throttler", "rate_limit"]),
            node(["throttler/semaphore", "rate_limit/limit"]),
        ),
        format!(
            "SELECT toValidUTF8(query_id), toValidUTF8(user), toUInt64(elapsed * 1000), toBool(query_kind IN ('Insert', 'AsyncInsertFlush') \
             AND hasAny([Settings['distributed_foreground_insert'], Settings['insert_distributed_sync']], ['1', 'true'])) \
             FROM system.processes WHERE Settings['workload'] = {name}"
        ),
    ]
    .map(Inner::new)
}

pub(in crate::clickhouse) fn replace(definition: &str) -> Sql {
    Sql(format!("CREATE OR REPLACE WORKLOAD {definition}"))
}

pub(in crate::clickhouse) fn flush_inserts() -> Sql {
    Sql("SYSTEM FLUSH ASYNC INSERT QUEUE".to_owned())
}
