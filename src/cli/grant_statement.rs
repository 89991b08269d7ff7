//! A statement that `grants` or `init` prints carries the reason for each right that it gives.

use serde::Serialize;

pub(super) const NO_PREFIXES: &str = "ClickHouse 24.8 does not support grants on a prefix. On 24.8, run this statement for each database by name.";

/// A right, and what it is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Reason {
    /// As ClickHouse spells it.
    pub right: &'static str,
    /// The rule that needs it.
    pub rule: &'static str,
    /// What it is for.
    pub why: &'static str,
}

/// One statement.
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
