//! A statement that `grants` or `init` prints carries the reason for each right that it gives.

use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::rule::Rule;
use serde::Serialize;

pub(super) const NO_PREFIXES: &str = "ClickHouse 24.8 does not support grants on a prefix. On 24.8, run this statement for each database by name.";
const TABLE_ENGINE: &str = "TABLE ENGINE";

/// A right, and what it is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reason {
    /// As ClickHouse spells it.
    pub right: &'static str,
    /// The rule that needs it.
    pub rule: &'static str,
    pub why: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Statement {
    /// Its text, without a semicolon.
    pub sql: String,
    /// What it gives.
    pub rights: Vec<Reason>,
    /// Where it does not run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<&'static str>,
}

pub(super) fn reason(right: &'static str, rule: Rule, why: &'static str) -> Reason {
    Reason { right, rule: rule.id(), why }
}

/// Grants the rights on one object. A user that is not known is shown as `<user>`.
pub(super) fn grant(rights: &[Reason], on: &str, user: Option<&str>) -> Statement {
    let granted = Vec::from_iter(rights.iter().map(|reason| reason.right)).join(", ");
    Statement { sql: to(&format!("{granted} ON {on}"), user), rights: rights.to_vec(), note: None }
}

/// Gives one statement with these rights for each database.
pub(super) fn on_each(databases: &[DatabaseScope], user: Option<&str>, rights: &[Reason]) -> Vec<Statement> {
    let on = |(object, is_prefix): (String, bool)| Statement {
        note: is_prefix.then_some(NO_PREFIXES),
        ..grant(rights, &object, user)
    };
    databases.iter().map(DatabaseScope::as_object).map(on).collect()
}

/// Grants the use of these table engines.
pub(super) fn on_engines(engines: &[String], user: Option<&str>, rule: Rule, why: &'static str) -> Statement {
    let granted = Vec::from_iter(engines.iter().map(|engine| format!("{TABLE_ENGINE} ON {engine}")));
    Statement {
        sql: to(&granted.join(", "), user),
        rights: vec![reason(TABLE_ENGINE, rule, why)],
        note: None,
    }
}

/// Several features need the same engine.
pub(super) fn drop_repeated_engines(statements: &mut Vec<Statement>) {
    let mut seen = std::collections::BTreeSet::new();
    statements.retain(|statement| {
        statement.rights.iter().all(|reason| reason.right != TABLE_ENGINE)
            || seen.insert(statement.sql.clone())
    });
}

fn to(granted: &str, user: Option<&str>) -> String {
    format!("GRANT {granted} TO {}", user.map_or("<user>".to_owned(), identifier))
}
