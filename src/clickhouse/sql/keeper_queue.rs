//! N-8: SQL that reads the DDL queue's nodes through `system.zookeeper`.
//!
//! Other people's statements and the hosts' error messages never leave the server.

use super::{SERVER, Sql, literal, literals};
use publication_protocol::types::identity::TOKEN_PREFIX;
use std::ops::Range;

/// Where the server's queue may be: its own setting, which only newer versions show, and the Altinity operator's path.
///
/// Once the queue is found, statements are sent without a wait. So this read fails if the user's profile forbids that.
pub(in crate::clickhouse) fn queue_paths() -> Sql {
    Sql(format!(
        "SELECT {SERVER}, '/clickhouse/task_queue/ddl' AS name \
         UNION ALL SELECT {SERVER}, value AS name FROM (SELECT value FROM system.server_settings \
         WHERE name = 'distributed_ddl.path') \
         UNION ALL SELECT {SERVER}, concat('/clickhouse/', substitution, '/task_queue/ddl') AS name \
         FROM system.macros WHERE macro = 'installation' SETTINGS distributed_ddl_task_timeout = 0"
    ))
}

/// Every entry, without its text or results. It costs one Keeper request for each.
pub(in crate::clickhouse) fn queue_listing(queue: &str) -> Sql {
    Sql(format!("{} UNION ALL {}", nodes("0", &format!("path = {}", literal(queue))), changes_first(queue)))
}

/// The entries of these decades (numbers divided by ten) with their results, and the text of those with these tokens.
pub(in crate::clickhouse) fn queue_window(queue: &str, decades: &[u64], tokens: &[&str]) -> Sql {
    let each =
        decades.iter().map(|decade| below(queue, &format!("{decade:09}"), decade * 10..decade * 10 + 10));
    entries(each, tokens, changes_first(queue))
}

/// The same of single entries. The queue's changes are read beside them, which is cheaper. An entry that is created meanwhile
/// can only make the read look incomplete.
pub(in crate::clickhouse) fn queue_entries(queue: &str, numbers: &[u64], tokens: &[&str]) -> Sql {
    let changes = format!("({} {})", changes("pzxid", "cversion"), from_queue_node(queue));
    entries(numbers.iter().map(|number| below_entry(queue, *number)), tokens, changes)
}

fn entries(conditions: impl Iterator<Item = String>, tokens: &[&str], changes: String) -> Sql {
    let wanted = format!("has([{}], token)", literals(tokens.iter().copied()));
    let branches = conditions.map(|which| nodes(&wanted, &which)).chain([changes]);
    Sql(branches.collect::<Vec<_>>().join(" UNION ALL "))
}

fn below_entry(queue: &str, number: u64) -> String {
    below(queue, &format!("{number:010}"), number..number + 1)
}

/// The condition for the entries whose numbers begin with these digits.
///
/// Only LIKE makes a server fetch some children of a node, and it needs the setting. A server that recognises no condition on
/// `path` would walk all of Keeper under that setting, so IN names the paths as well.
fn below(queue: &str, digits: &str, numbers: Range<u64>) -> String {
    let prefix = format!("{queue}/query-{digits}");
    let pattern = prefix.replace('\\', r"\\").replace('_', r"\_").replace('%', r"\%") + "%";
    let results = numbers.map(|number| format!("{queue}/query-{number:010}/finished"));
    let paths: Vec<String> = [prefix].into_iter().chain(results).collect();
    format!(
        "path LIKE {} AND path IN ({}) SETTINGS allow_unrestricted_reads_from_keeper = 1",
        literal(&pattern),
        literals(paths.iter().map(String::as_str))
    )
}

/// A scalar subquery, so the server reads it before the nodes.
fn changes_first(queue: &str) -> String {
    let row = changes("ifNull(queue.1, 0)", "ifNull(queue.2, 0)");
    format!("(WITH (SELECT (max(pzxid), max(cversion)) {}) AS queue {row})", from_queue_node(queue))
}

/// The row without a path: the transaction of the queue's last change, and the number of its changes.
fn changes(last: &str, count: &str) -> String {
    format!(
        "SELECT {SERVER}, '' AS no_path, '' AS no_name, {last}, 0 AS no_time, {count}, 0 AS no_bytes, '' AS token, '' AS text"
    )
}

fn from_queue_node(queue: &str) -> String {
    let (parent, name) = queue.rsplit_once('/').unwrap_or_default();
    let parent = if parent.is_empty() { "/" } else { parent };
    format!("FROM system.zookeeper WHERE path = {} AND name = {}", literal(parent), literal(name))
}

fn nodes(wanted: &str, which: &str) -> String {
    // An entry's statement is escaped, so only its real settings start a line with that word.
    let token = format!(r"\nsettings: (?:[^\n]*, )?log_comment = '({TOKEN_PREFIX}:[^'\n]*)'");
    format!(
        "(SELECT {SERVER}, path, name, czxid AS created, toUInt32(ctime) AS created_s, numChildren AS children, \
         dataLength AS bytes, extract(value, {}) AS token, if({wanted}, value, extract(value, {})) AS text \
         FROM system.zookeeper WHERE {which})",
        literal(&token),
        literal(r"^(\d+)\n"),
    )
}
