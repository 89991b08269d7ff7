//! N-8: SQL that reads the DDL queue's nodes through `system.zookeeper`.
//!
//! Other people's statements and the hosts' error messages never leave the server.

use super::{SERVER, Sql, literal, literals};
use publication_protocol::identity::TOKEN_PREFIX;

/// Where the server's queue may be: its own setting, which only newer versions show, and the Altinity operator's path.
pub(in crate::clickhouse) fn queue_paths() -> Sql {
    Sql(format!(
        "SELECT {SERVER}, '/clickhouse/task_queue/ddl' AS name \
         UNION ALL SELECT {SERVER}, value AS name FROM (SELECT value FROM system.server_settings \
         WHERE name = 'distributed_ddl.path') \
         UNION ALL SELECT {SERVER}, concat('/clickhouse/', substitution, '/task_queue/ddl') AS name \
         FROM system.macros WHERE macro = 'installation'"
    ))
}

/// Every entry, without its text or results. It costs one Keeper request for each.
pub(in crate::clickhouse) fn queue_listing(queue: &str) -> Sql {
    Sql(nodes(&changed(queue), "0", &format!("path = {}", literal(queue))))
}

/// The entries of these decades (numbers divided by ten) with their results, and the text of those with these tokens: one row
/// for each decade, and only the first says when the queue changed.
///
/// Only LIKE makes a server fetch some children of a node, and it needs the setting. A server that recognises no condition on
/// `path` would walk all of Keeper under that setting, so IN names the paths as well.
pub(in crate::clickhouse) fn queue_window(queue: &str, decades: &[u64], tokens: &[&str]) -> Sql {
    let wanted = format!("{} IN ({})", token(), literals(tokens.iter().copied()));
    let branches = decades.iter().enumerate().map(|(at, decade)| {
        let prefix = format!("{queue}/query-{decade:09}");
        let results = (0..10).map(|digit| format!("{prefix}{digit}/finished"));
        let paths: Vec<String> = [prefix.clone()].into_iter().chain(results).collect();
        let pattern = prefix.replace('\\', r"\\").replace('_', r"\_").replace('%', r"\%") + "%";
        let which = format!(
            "path LIKE {} AND path IN ({})",
            literal(&pattern),
            literals(paths.iter().map(String::as_str))
        );
        let changed = if at == 0 { changed(queue) } else { "0".to_owned() };
        format!("({} SETTINGS allow_unrestricted_reads_from_keeper = 1)", nodes(&changed, &wanted, &which))
    });
    Sql(branches.collect::<Vec<_>>().join(" UNION ALL "))
}

/// An entry's statement is escaped, so only its real settings start a line with that word.
fn token() -> String {
    let setting = format!(r"\nsettings: (?:[^\n]*, )?log_comment = '({TOKEN_PREFIX}:[^'\n]*)'");
    format!("extract(value, {})", literal(&setting))
}

/// A scalar subquery, so the server reads it before the nodes.
fn changed(queue: &str) -> String {
    let (parent, name) = queue.rsplit_once('/').unwrap_or_default();
    format!(
        "ifNull((SELECT max(pzxid) FROM system.zookeeper WHERE path = {} AND name = {}), 0)",
        literal(if parent.is_empty() { "/" } else { parent }),
        literal(name),
    )
}

fn nodes(changed: &str, wanted: &str, which: &str) -> String {
    format!(
        "SELECT {SERVER}, toInt64({changed}) AS changed, \
         groupArrayIf((name, toInt64(czxid), toUInt32(ctime), toInt64(numChildren), {}, if({wanted}, value, '')), \
         NOT endsWith(path, '/finished')) AS entries, \
         groupArrayIf((splitByChar('/', path)[-2], name, extract(value, {}), toUInt8(position(value, {}) < length(value))), \
         endsWith(path, '/finished')) AS results FROM system.zookeeper WHERE {which}",
        token(),
        literal(r"^(\d+)\n"),
        literal("\n"),
    )
}
