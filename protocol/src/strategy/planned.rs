//! The statements that a publication sends when nothing fails, in order. `plan` shows them.

use super::{exchange, partitions};
use crate::admission::Terms;
use crate::admission::preflight::versions::line;
use crate::record::effect::Effect;
use crate::sql::local::Local;
use crate::sql::parse::Statement;
use crate::types::identity::{Action, Names};

/// What the statements depend on beside the spec.
#[derive(Debug, Clone, Copy, Default)]
pub struct Situation<'a> {
    /// A table has the target's name.
    pub target_exists: bool,
    /// The database is `Replicated`, so no statement has `ON CLUSTER` (P-6).
    pub replicated_database: bool,
    /// The cluster has several shards. It counts only if some server passes a REPLACE on to them (T-3).
    pub sharded: bool,
    /// The publication runs as a set, which keeps the old partitions until it has ended (S-4).
    pub in_set: bool,
    /// The name that a rollback's table has now, if that is not the candidate's.
    pub retained_as: Option<&'a str>,
}

/// How a statement reaches the replicas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Planned {
    /// Through the DDL queue or the database's log.
    Queued(Statement),
    /// It is sent to single replicas.
    Local(Local),
}

/// Whether a server of this version writes REPLACE PARTITION into the log of a `Replicated` database, so that every shard runs it.
/// A version that cannot be read counts as such an older one (T-3).
pub fn passes_replace_on(version: &str) -> bool {
    line(version) < Some(partitions::REPLACES_LOCALLY)
}

/// Each statement with the name of its step. Names that are drawn later end in a word in angle brackets.
pub fn statements(names: &Names, terms: &Terms, situation: Situation<'_>) -> Vec<(&'static str, Planned)> {
    let is_partial = terms.partitions.apply();
    if is_partial && !situation.target_exists {
        return Vec::new();
    }
    let queued = |statement: Statement| {
        Planned::Queued(if situation.replicated_database { statement.without_cluster() } else { statement })
    };
    let mut all = Vec::new();
    if let Some(from) = situation.retained_as {
        let rename = exchange::statements::of(names, true, &Effect::Retire { from, to: &names.candidate });
        all.push(("restore", queued(rename)));
    }
    let retains = terms.retention.seconds.is_some();
    for (action, statement) in exchange::statements::plan(names, situation.target_exists) {
        match action {
            Action::Publish if is_partial => {
                let twin = retains || situation.in_set || terms.watches_writes();
                let at_once = situation.replicated_database && situation.sharded;
                let local = partitions::plan(names, &terms.partitions.list, twin, at_once);
                all.extend(local.into_iter().map(|(step, statement)| (step, Planned::Local(statement))));
            }
            // Of partitions the twin is retained, and the candidate is dropped.
            Action::Drop if retains && !is_partial => {}
            _ => all.push((action.as_str(), queued(statement))),
        }
    }
    all
}
