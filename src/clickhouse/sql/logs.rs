//! which logs a server has, and which tables need them.

use super::{Inner, OWN_DATABASES};
use publication_protocol::sql::quoting::literal;

/// Those of these system tables that exist.
pub(in crate::clickhouse) fn present(logs: &[&str]) -> Inner {
    let logs = Vec::from_iter(logs.iter().map(|log| literal(log))).join(", ");
    Inner::new(format!("SELECT name FROM system.tables WHERE database = 'system' AND name IN ({logs})"))
}

/// A view's inner table is never a target.
pub(in crate::clickhouse) fn plain_tables() -> Inner {
    Inner::new(format!(
        "SELECT database, name FROM system.tables WHERE {OWN_DATABASES} AND database != 'system' \
         AND endsWith(engine, 'MergeTree') AND NOT startsWith(engine, 'Replicated') AND NOT startsWith(name, '.')"
    ))
}
