//! What the operator's user needs for placement, beyond the rights that publishing takes.

use crate::admission::preflight::rights::{Grantee, Object, shown};
use crate::sql::quoting::identifier;
use crate::types::rule::Rule;

/// A guard's engine, and those of the tables that can be placed.
const ENGINES: [&str; 8] = [
    "Null",
    "ReplicatedMergeTree",
    "ReplicatedReplacingMergeTree",
    "ReplicatedSummingMergeTree",
    "ReplicatedAggregatingMergeTree",
    "ReplicatedCollapsingMergeTree",
    "ReplicatedVersionedCollapsingMergeTree",
    "ReplicatedGraphiteMergeTree",
];

/// One statement for the platform to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    /// Its text, without a semicolon.
    pub sql: String,
    /// Each right as ClickHouse spells it, its rule, and what it is for.
    pub rights: Vec<(&'static str, Rule, &'static str)>,
    /// Its object is a prefix, which 24.8 does not know.
    pub prefix: bool,
}

/// The statements for the databases of this grantee.
pub fn grants(to: &Grantee<'_>) -> Vec<Grant> {
    let user = to.user.map_or_else(|| "<user>".to_owned(), identifier);
    let on_tables = |(object, prefix)| Grant {
        sql: format!("GRANT SYSTEM SYNC REPLICA, SYSTEM DROP REPLICA ON {object} TO {user}"),
        rights: vec![
            ("SYSTEM SYNC REPLICA", Rule::V2, "the operator waits until a new replica has fetched the data"),
            ("SYSTEM DROP REPLICA", Rule::V2, "the operator takes a lost or rebuilt replica out of Keeper"),
        ],
        prefix,
    };
    let engines = ENGINES.map(|engine| format!("TABLE ENGINE ON {}", identifier(engine))).join(", ");
    let why =
        "the operator creates replicas and guard tables; needed where table_engines_require_grant is on";
    let on_engines = Grant {
        sql: format!("GRANT {engines} TO {user}"),
        rights: vec![("TABLE ENGINE", Rule::V2, why)],
        prefix: false,
    };
    shown(Object::Published, to).into_iter().map(on_tables).chain([on_engines]).collect()
}
