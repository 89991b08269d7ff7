//! a cleanup that keeps the old table. It ends when the table has the same name on every replica that has it.

use super::cleanup::CleanupStep;
use super::replica::ReplicaState;
use crate::record::{Destination, Record};
use crate::strategy::decision::Evidence;
use crate::types::identity::Action;

/// The next RENAME, or the end. `absorbed` has every receipt that the DDL queue shows.
///
/// The final name is never the source of a RENAME of this operation, so no late statement can move the table again.
pub(super) fn next(
    absorbed: &Record,
    aside: &str,
    evidence: &Evidence,
    destination: &Destination,
) -> CleanupStep {
    let in_use: Vec<&str> = (evidence.states.values())
        .filter_map(|state| match state {
            ReplicaState::Committed => Some(aside),
            ReplicaState::Retired(name) => Some(name.as_str()),
            _ => None,
        })
        .collect();
    let home = match destination {
        Destination::Candidate(name) => Some(name.as_str()),
        // G-3: a name counts only after the RENAME that gave it has finished on every replica.
        _ => (absorbed.last_dispatch())
            .filter(|last| last.action == Action::Retire && last.is_accounted())
            .and_then(|last| last.to.as_deref())
            .filter(|name| in_use.contains(name)),
    };
    match (in_use.into_iter().find(|name| Some(*name) != home), home) {
        (None, _) => CleanupStep::Complete,
        (Some(stray), Some(home)) => CleanupStep::Gather { from: stray.to_owned(), to: home.to_owned() },
        (Some(stray), None) => CleanupStep::Retire(stray.to_owned()),
    }
}
