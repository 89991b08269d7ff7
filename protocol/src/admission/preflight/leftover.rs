//! what the DROP of a leftover candidate would damage, and what would stop its move once that holds the record.

use super::rights::{DatabaseScope, Grantee};
use super::usage::{Usage, shown};
use super::{Definition, ENTRY_FORMAT_MIN, MemberFacts, PreflightAnswer, PreflightAsk, Subject};
use super::{dependents, grants, hidden, old_entries, unread};
use crate::admission::leftover::kept;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::Names;

/// The table is asked about as the target too, because paths below it and definitions are read for a target. Each member
/// adds the paths of its own table.
pub(crate) fn ask(names: &Names, zookeeper_path: &str) -> PreflightAsk {
    let path = zookeeper_path.to_owned();
    let replaced = (!path.is_empty()).then(|| path.clone());
    PreflightAsk { target: names.candidate.clone(), ..PreflightAsk::of(names, path, replaced) }
}

pub(crate) fn check(names: &Names, subject: &Subject, answer: &PreflightAnswer) -> Result<(), Finding> {
    let databases = [DatabaseScope::Name(names.database.clone())];
    let to = Grantee { user: None, databases: &databases, facade: &answer.facade };
    let mut findings = unread(&subject.inventory, answer, &to);
    for facts in &answer.members {
        let member = subject.inventory.name_of_server(&facts.server_uuid);
        findings.extend(hidden::findings(&[(member.clone(), facts)]));
        findings.extend(obstacle(names, facts).map(|why| kept(format!("on {member} {why}"))));
        findings.extend(grants::missing(names, subject, &to, facts, &member));
        if facts.limits.entry_format.is_some_and(|version| version < ENTRY_FORMAT_MIN) {
            findings.push(old_entries(&member));
        }
    }
    findings.into_iter().next().map_or(Ok(()), Err)
}

fn obstacle(names: &Names, facts: &MemberFacts) -> Option<String> {
    let table = TableName { database: names.database.clone(), table: names.candidate.clone() };
    if let Some(other) = facts.same_path.iter().chain(&facts.below_target).find(|other| **other != table) {
        return Some(format!("{} has its Keeper path, or one below it", shown(other)));
    }
    let uses = |definition: &&Definition| {
        dependents::can_use_tables(&definition.engine)
            && Usage::of(definition).is_none_or(|usage| usage.reads(&table) || usage.writes(&table))
    };
    let own = facts.tables.iter().find(|own| own.name == names.candidate);
    let users = facts.definitions.iter().filter(uses).map(|definition| &definition.name);
    let users = users.chain(own.iter().flat_map(|own| &own.loading_dependents)).map(shown);
    let configured = facts.configured.iter().filter(|it| it.table() == Some(&shown(&table)));
    if let Some(user) = users.chain(configured.map(|it| it.name.clone())).next() {
        return Some(format!("{user} may use it; drop that first"));
    }
    let (bytes, limit) = (own?.bytes, facts.limits.drop_bytes_max);
    (limit > 0 && bytes > limit).then(|| {
        format!("it is above max_table_size_to_drop ({limit}); raise the limit, or drop it yourself")
    })
}
