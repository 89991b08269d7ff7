//! A name without a slot: whether it is anything at all, or was mistyped.

use crate::presentation::label::Label;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::inventory::row_name;
use publication_protocol::observation::members::{MemberAnswer, MembersAnswer};
use serde::Serialize;
use std::collections::BTreeMap;

/// A name that nothing was ever published to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WithoutSlot {
    /// No member has a table, or anything else, of this name.
    pub unknown: bool,
    /// No member has the database.
    pub no_database: bool,
    /// What the name is, by member.
    pub tables: BTreeMap<String, String>,
    /// Endpoints that did not say.
    pub silent: Vec<String>,
}

/// What the members say of the name.
pub(super) fn bearers(target: &str, answer: &MembersAnswer) -> WithoutSlot {
    let name = |member: &MemberAnswer| {
        let own = member.view.iter().find(|row| row.is_local);
        own.map_or_else(|| member.server_uuid.to_string(), |row| row_name(&member.view, row))
    };
    let what = |member: &MemberAnswer| match member.tables.get(target) {
        _ if member.database_engine.is_none() => "no such database".to_owned(),
        None => Label::NotReported.into(),
        Some(TableFact::Absent) => "absent".to_owned(),
        Some(TableFact::Generation { identity, .. }) if !identity.is_replicated() => {
            format!("a table without replication ({})", identity.uuid)
        }
        Some(TableFact::Generation { identity, .. }) => format!("a replicated table ({})", identity.uuid),
        Some(TableFact::Other(NotAGeneration::Engine(engine))) => format!("a {engine}"),
        Some(TableFact::Other(_)) => Label::NotReplicated.into(),
    };
    let absent = |member: &MemberAnswer| {
        member.database_engine.is_none() || member.tables.get(target) == Some(&TableFact::Absent)
    };
    WithoutSlot {
        unknown: answer.members.iter().all(absent),
        no_database: answer.members.iter().all(|member| member.database_engine.is_none()),
        tables: answer.members.iter().map(|member| (name(member), what(member))).collect(),
        silent: answer.failures.iter().map(|(endpoint, _)| endpoint.clone()).collect(),
    }
}
