//! P-6: SQL that reads a `Replicated` database: its definition on one server, and its nodes in Keeper.
//!
//! `system.zookeeper` lists the children of each `path`, and gives no rows for a path that does not exist.

use super::{Inner, SERVER, literal, literals};
use publication_protocol::types::identity::{CorrelationToken, TOKEN_PREFIX};

/// Exactly one row, with empty texts if there is no such database.
pub(in crate::clickhouse) fn definition(database: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, found.1 AS uuid, found.2 AS engine_full, macros \
         FROM (SELECT groupArray((toString(uuid), if(engine = 'Replicated', engine_full, '')))[1] AS found \
         FROM system.databases WHERE name = {}) AS of_database \
         CROSS JOIN (SELECT groupArray((macro, substitution)) AS macros FROM system.macros) AS of_macros",
        literal(database)
    ))
}

/// Each replica's node, and the two children of it that tell its progress.
pub(in crate::clickhouse) fn replicas(path: &str) -> Inner {
    let replicas = literal(&format!("{path}/replicas"));
    Inner::new(format!(
        "SELECT {SERVER}, path, name, value FROM system.zookeeper WHERE path IN (SELECT {replicas} UNION ALL \
         SELECT concat(path, '/', name) FROM system.zookeeper WHERE path = {replicas}) \
         AND (path = {replicas} OR name IN ('log_ptr', 'active'))"
    ))
}

/// The entries with one of these tokens.
pub(in crate::clickhouse) fn entries_with(path: &str, tokens: &[CorrelationToken]) -> Inner {
    own_entries(path, &format!("token IN ({})", literals(tokens.iter().map(CorrelationToken::as_str))))
}

/// The entries with any token of the operator.
pub(in crate::clickhouse) fn all_own_entries(path: &str) -> Inner {
    own_entries(path, "token != ''")
}

/// The entries after this one, without their statements. A replica that joins adds an entry with no statement, and no pointer
/// ever moves for that.
pub(in crate::clickhouse) fn entries_after(path: &str, number: u64) -> Inner {
    let after = literal(&format!("query-{number:010}"));
    entries(path, "'' AS token, '' AS query", &format!("name > {after} AND {} != ''", query()))
}

/// An entry is lines of `key: value`. Its statement is escaped, so that cannot imitate a line.
fn query() -> String {
    format!("extract(value, {})", literal("\\nquery: ([^\\n]*)"))
}

fn own_entries(path: &str, which: &str) -> Inner {
    let token = format!("\\nsettings: (?:[^\\n]*, )?log_comment = '({TOKEN_PREFIX}:[[:alnum:]:]*)'");
    entries(path, &format!("extract(value, {}) AS token, {} AS query", literal(&token), query()), which)
}

fn entries(path: &str, texts: &str, which: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name, {texts}, toUInt64(greatest(0, dateDiff('second', ctime, now()))) AS age_s, \
         toUInt64(numChildren) AS child_count FROM system.zookeeper WHERE path = {} AND {which}",
        literal(&format!("{path}/log"))
    ))
}

/// The children of these entries, and those of their `active`.
pub(in crate::clickhouse) fn children(path: &str, entries: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, path, name, '' AS value FROM system.zookeeper \
         WHERE path IN (SELECT concat({}, arrayJoin([{}]), arrayJoin(['', '/active'])))",
        literal(&format!("{path}/log/")),
        literals(entries.iter().copied())
    ))
}

/// The server's `Replicated` databases.
pub(in crate::clickhouse) fn names() -> Inner {
    Inner::new(format!("SELECT {SERVER}, name FROM system.databases WHERE engine = 'Replicated'"))
}
