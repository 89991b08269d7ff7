//! P-4: a Distributed table follows its local table's name and keeps its own columns. Reading one that is gone fails.

use super::columns::{Column, columns_of};
use super::{DependentKind, MemberFacts};
use crate::sql::distributed::{Distributed, ENGINE};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const REMEDY: &str = "Drop the column from the Distributed table on every replica first, or add it to the candidate. To publish anyway, add View to `accept.dependents` of the PublicationCluster.";

/// One finding for each Distributed table that readers could no longer read in full, naming every member that has it.
pub(super) fn findings(
    names: &Names,
    accepted: &BTreeSet<DependentKind>,
    members: &[(String, &MemberFacts)],
) -> Vec<Finding> {
    let mut found: BTreeMap<(&TableName, Vec<String>), Vec<&str>> = BTreeMap::new();
    for (member, facts) in members {
        for broken in broken(names, facts) {
            found.entry(broken).or_default().push(member);
        }
    }
    let finding = |((table, lost), members): ((&TableName, Vec<String>), Vec<&str>)| {
        let more = if lost.len() > 1 { format!(" and {} more", lost.len() - 1) } else { String::new() };
        let message = format!(
            "dependents: Distributed table {}.{} reads {}, and the candidate lacks its column {}{more} on {}",
            table.database,
            table.table,
            names.target,
            lost[0],
            members.join(", ")
        );
        let rule = if accepted.contains(&DependentKind::View) { Rule::warns } else { Rule::blocks };
        rule(Rule::P4, ErrorCode::DependentsPresent, message).remedied(REMEDY)
    };
    found.into_iter().map(finding).collect()
}

/// The Distributed tables over the target, each with the columns that it would lose. A column that the target lacks too
/// cannot be read today either.
fn broken<'a>(names: &Names, facts: &'a MemberFacts) -> Vec<(&'a TableName, Vec<String>)> {
    let name = |table: &String| TableName { database: names.database.clone(), table: table.clone() };
    let columns =
        |table: &String| columns_of(&facts.definitions.iter().find(|d| d.name == name(table))?.create_query);
    let (Some(target), Some(candidate)) = (columns(&names.target), columns(&names.candidate)) else {
        return Vec::new();
    };
    let has = |columns: &[Column], name: &String| columns.iter().any(|c| c.name == *name && c.is_readable());
    let mut broken = Vec::new();
    for definition in facts.definitions.iter().filter(|definition| definition.engine == ENGINE) {
        if Distributed::of_create(&definition.create_query)
            .is_none_or(|over| over.local != name(&names.target))
        {
            continue;
        }
        let own = columns_of(&definition.create_query)
            .unwrap_or_default()
            .into_iter()
            .filter(|column| column.stored);
        let lost: Vec<String> = own
            .map(|column| column.name)
            .filter(|name| has(&target, name) && !has(&candidate, name))
            .collect();
        if !lost.is_empty() {
            broken.push((&definition.name, lost));
        }
    }
    broken
}
