//! A name without a record: whether it is anything at all, or was mistyped.

use crate::presentation::label::Label;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::inventory::row_name;
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use serde::Serialize;
use std::collections::BTreeMap;

/// A name that nothing was ever published to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WithoutRecord {
    /// No replica has a table, or anything else, of this name.
    pub unknown: bool,
    /// No replica has the database.
    pub no_database: bool,
    /// What the name is, by replica.
    pub tables: BTreeMap<String, String>,
    /// Endpoints that did not say.
    pub silent: Vec<String>,
}

/// What the replicas say of the name.
pub(super) fn bearers(target: &str, answer: &ReplicasAnswer) -> WithoutRecord {
    let name = |replica: &ReplicaAnswer| {
        let own = replica.view.iter().find(|row| row.is_local);
        own.map_or_else(|| replica.server_uuid.to_string(), |row| row_name(&replica.view, row))
    };
    let what = |replica: &ReplicaAnswer| match replica.tables.get(target) {
        _ if replica.database_engine.is_none() => "no such database".to_owned(),
        None => Label::NotReported.into(),
        Some(TableFact::Absent) => "absent".to_owned(),
        Some(TableFact::Generation { identity, .. }) if !identity.is_replicated() => {
            format!("a table without replication ({})", identity.uuid)
        }
        Some(TableFact::Generation { identity, .. }) => format!("a replicated table ({})", identity.uuid),
        Some(TableFact::Other(NotAGeneration::Engine(engine))) => format!("a {engine}"),
        Some(TableFact::Other(_)) => Label::NotReplicated.into(),
    };
    let absent = |replica: &ReplicaAnswer| {
        replica.database_engine.is_none() || replica.tables.get(target) == Some(&TableFact::Absent)
    };
    WithoutRecord {
        unknown: answer.replicas.iter().all(absent),
        no_database: answer.replicas.iter().all(|replica| replica.database_engine.is_none()),
        tables: answer.replicas.iter().map(|replica| (name(replica), what(replica))).collect(),
        silent: answer.failures.iter().map(|(endpoint, _)| endpoint.clone()).collect(),
    }
}
