//! Some servers (25.8) have grants on a prefix, and `system.grants` shows them as grants on that very name. Only
//! `SHOW GRANTS` tells the two apart.

use crate::clickhouse::rows::Read;
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::preflight::{Grant, PreflightAsk};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::{Token, fingerprint, tokenize};
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::identity::RETIRED_INFIX;
use std::collections::BTreeSet;

impl Read for String {
    const OF: &'static str = "SHOW GRANTS";
}

/// Whether it would cover more of this publication as a prefix than as a name. Otherwise the query is saved.
pub(super) fn matters(grant: &Grant, ask: &PreflightAsk, control_database: &str) -> bool {
    let begins =
        |prefix: &str, names: &[&str]| names.iter().any(|it| *it != prefix && it.starts_with(prefix));
    let retired = format!("{}{RETIRED_INFIX}0", ask.target);
    match (&grant.database, &grant.table) {
        (_, Some(table)) => begins(table, &[&ask.candidate, &retired, CONTROL_TABLE_NAME]),
        (Some(database), None) => begins(database, &[&ask.database, control_database]),
        (None, None) => false,
    }
}

/// Sets `wildcard` on those of the user's grants, and of anybody's revokes, that are on a prefix, if any grant `matters`.
pub(super) async fn mark(
    connection: &Connection,
    endpoint: &Endpoint,
    grants: &mut [Grant],
    matters: impl Fn(&Grant) -> bool,
) -> Result<(), ReadFailure> {
    let in_doubt = grants
        .iter()
        .filter(|it| (it.own || it.revoked) && !it.wildcard && it.database.is_some() && matters(it));
    let grantees: BTreeSet<&str> = in_doubt.map(|grant| grant.grantee.as_str()).collect();
    if grantees.is_empty() {
        return Ok(());
    }
    let shown: Vec<String> = connection.read_any(endpoint, &sql::show_grants(&grantees)).await?;
    let shown: Vec<Vec<Token>> = shown.iter().filter_map(|line| tokenize(line)).collect();
    for grant in grants {
        grant.wildcard |= shown.iter().any(|statement| gives_on_prefix(statement, grant));
    }
    Ok(())
}

/// Whether the statement is `GRANT …, access, … ON name* TO grantee`, or such a REVOKE.
fn gives_on_prefix(statement: &[Token], grant: &Grant) -> bool {
    let object = match (&grant.database, &grant.table) {
        (Some(database), Some(table)) => format!("{}.{}*", identifier(database), identifier(table)),
        (Some(database), None) => format!("{}*.*", identifier(database)),
        (None, _) => return false,
    };
    let printed = |text: &str| fingerprint(&tokenize(text).unwrap_or_default());
    let to = if grant.revoked { "FROM" } else { "TO" };
    let Some(on) = statement.iter().position(|token| *token == Token::Word("ON".into())) else {
        return false;
    };
    let mut rights = statement.get(1..on).unwrap_or_default().split(|token| *token == Token::Symbol(','));
    fingerprint(&statement[on..])
        .starts_with(&printed(&format!("ON {object} {to} {}", identifier(&grant.grantee))))
        && rights.any(|right| fingerprint(right) == printed(&grant.access))
}
