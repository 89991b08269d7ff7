//! B-4: what a server leaves out of its system tables without an error. A check that read them would find nothing in the way.

use super::ReplicaFacts;
use super::dependents::can_use_tables;
use super::grants::granted;
use super::usage::shown;
use super::versions::line;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// The engine under which [`ReplicaFacts::definitions`] has a system table that a row policy filters for the operator's user.
pub const FILTERED_SYSTEM_TABLE: &str = "FilteredSystemTable";

/// These views and forwarding tables have an empty definition. Newer servers show one only to a user who may see its columns.
pub fn hidden_definitions<'a>(tables: impl IntoIterator<Item = &'a TableName>) -> Option<Finding> {
    let tables = BTreeSet::from_iter(tables);
    let first = shown(tables.first()?);
    let more = if tables.len() > 1 { format!(" and {} more", tables.len() - 1) } else { String::new() };
    Some(denied(format!(
        "grants: ClickHouse hides the definition of {first}{more}, so the operator cannot tell what reads or writes a table; run on every replica: GRANT SHOW COLUMNS ON *.* TO <user>"
    )))
}

/// All that these replicas hide from the operator's user.
pub(super) fn findings(replicas: &[(String, &ReplicaFacts)]) -> Vec<Finding> {
    let definitions = replicas.iter().flat_map(|(_, facts)| &facts.definitions);
    let empty = definitions.filter(|it| can_use_tables(&it.engine) && it.create_query.is_empty());
    let mut findings = Vec::from_iter(hidden_definitions(empty.map(|it| &it.name)));
    for (replica, facts) in replicas {
        findings.extend(queued_inserts(replica, facts));
        findings.extend(filtered_rows(replica, facts));
    }
    findings
}

/// N-2: from 25.8.20 and 25.12, `system.asynchronous_inserts` shows other users' inserts only to a user with `SHOW USERS`.
fn queued_inserts(replica: &str, facts: &ReplicaFacts) -> Option<Finding> {
    const GIVEN_BY: [&str; 4] = ["SHOW USERS", "SHOW ACCESS", "ACCESS MANAGEMENT", "ALL"];
    let patch = facts.server_version.split('.').nth(2).and_then(|it| it.parse::<u32>().ok());
    let line = line(&facts.server_version)?;
    let hides = line >= (25, 12) || (line == (25, 8) && patch >= Some(20));
    (hides && !granted(&facts.grants, |access| GIVEN_BY.contains(&access), None)).then(|| {
        denied(format!(
            "grants: {replica} hides other users' asynchronous inserts, so the operator cannot wait for them; run there: GRANT SHOW USERS ON *.* TO <user>"
        ))
    })
}

fn filtered_rows(replica: &str, facts: &ReplicaFacts) -> Option<Finding> {
    let filtered = facts.definitions.iter().filter(|it| it.engine == FILTERED_SYSTEM_TABLE);
    let tables = Vec::from_iter(BTreeSet::from_iter(filtered.map(|it| shown(&it.name))));
    (!tables.is_empty()).then(|| {
        denied(format!(
            "profile: on {replica} a row policy hides rows of {} from the operator's user, so it could miss a writer or a dependent; exempt that user, or give it a policy USING 1",
            tables.join(", ")
        ))
    })
}

fn denied(message: String) -> Finding {
    Rule::B4.blocks(ErrorCode::AccessDenied, message)
}
