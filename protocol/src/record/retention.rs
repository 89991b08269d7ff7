//! Defines what a record says about replaced generations that are kept.
//!
//! A retained generation changes its name, or is dropped, only in a *move*. That is an operation of its own, which takes the
//! record in phase COMMITTED and publishes nothing. Its old table is the generation, and its candidate name is the name that the
//! generation has. The cleanup of section G does the rest.

use super::repair::is_fresh_name;
use super::{Ending, Extension, Keeping, LateWrites, Record, RecordError, Retained};
use crate::observation::generation::GenerationIdentity;
use crate::types::canonical::Digest;
use crate::types::identity::{Action, Names, RETIRED_INFIX};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// What one operation does about retained generations. An empty one is that of a publication which drops the old table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Retention {
    /// How long the old table is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<u64>,
    /// Nobody has asked for that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_default: bool,
    /// The candidate is the generation that this operation replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restores: Option<Digest>,
    /// The operation is a move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves: Option<Move>,
}

/// Which generation a move is about, and where it takes it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Move {
    /// The operation that replaced the generation.
    pub generation: Digest,
    /// Where it goes.
    pub to: Destination,
}

/// Where the cleanup takes the old table.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Destination {
    Dropped,
    /// It stays under a fresh retired name.
    Retired,
    /// It gets the candidate name of a rollback.
    Candidate(String),
}

impl Retention {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Where this operation's cleanup takes the old table.
    pub fn destination(&self) -> Destination {
        match (&self.moves, self.seconds) {
            (Some(moved), _) => moved.to.clone(),
            (None, Some(_)) => Destination::Retired,
            (None, None) => Destination::Dropped,
        }
    }
}

impl Extension {
    /// Whether the target retains a generation, or may when this operation has ended.
    pub fn retains(&self) -> bool {
        !self.retained.is_empty()
            || !self.retention.is_default()
            || self.partial.as_ref().is_some_and(|partial| partial.twin.is_some())
    }
}

impl Retained {
    /// Whether `found` is this generation, on a replica that had `recorded`. The printed definition may have changed since.
    ///
    /// A replica that joined later has no recorded identity, or after a Rebound another replica's. Its table counts if it is a
    /// replica of the generation, or an installer's copy with its UUID.
    pub(crate) fn is(&self, recorded: Option<&GenerationIdentity>, found: &GenerationIdentity) -> bool {
        let replicates = |other: &GenerationIdentity| other.replicates_with(found);
        recorded.is_some_and(|recorded| recorded.same_table(found) || replicates(recorded))
            || (recorded.is_none()
                && self.identities.iter().flatten().any(|it| replicates(it) || it.uuid == found.uuid))
    }

    /// A rollback has given it a candidate name, and has not published it.
    pub(crate) fn is_staged(&self, target: &str) -> bool {
        !is_retired_name(target, &self.name)
    }
}

impl Record {
    /// Whether the operation publishes nothing: it expires or renames a retained generation, or is a transition (V-2).
    pub fn is_move(&self) -> bool {
        match self.payload.dispatches.first() {
            Some(first) => first.action != Action::Publish,
            None => self.phase.is_cleanup() || matches!(self.phase, Phase::Completed | Phase::Abandoned),
        }
    }

    /// A move that began while the target was missing binds the moved generation in its place, and asks nothing of the target.
    pub(crate) fn ignores_target(&self) -> bool {
        self.is_move() && self.payload.predecessor.as_ref() == Some(&self.payload.desired)
    }

    /// The name under which this completed operation left its old table.
    pub fn kept_as(&self) -> Option<&str> {
        let by_verdict = self.payload.verdicts.iter().any(|note| note.decision == "Committed");
        let keeps = self.extension.retention.destination() != Destination::Dropped;
        self.last_dispatch()
            .filter(|last| {
                self.phase == Phase::Completed && keeps && !by_verdict && last.action == Action::Retire
            })
            .and_then(|last| last.to.as_deref())
    }

    /// How later operations remember this one. A move counts only if it took a rollback's candidate name away, which spends it.
    pub(super) fn ending(&self) -> Option<Ending> {
        let names = &self.payload.names;
        match self.phase {
            _ if self.is_move() => {
                (!is_retired_name(&names.target, &names.candidate)).then_some(Ending::Abandoned)
            }
            _ if self.is_guest() => None,
            _ if self.is_reverted_unsent() => Some(Ending::Abandoned),
            Phase::Completed => Some(Ending::Completed),
            Phase::Abandoned => Some(Ending::Abandoned),
            _ => Some(Ending::Released),
        }
    }
}

pub(super) fn is_retired_name(target: &str, name: &str) -> bool {
    name.strip_prefix(target).is_some_and(|rest| rest.starts_with(RETIRED_INFIX))
}

pub(super) fn is_candidate_name(names: &Names, name: &str) -> bool {
    Names::of_either(&names.cluster, &names.database, &names.target, name).is_ok()
}

/// Whether a retained generation of this target can have the name.
pub(super) fn is_generation_name(names: &Names, name: &str) -> bool {
    is_retired_name(&names.target, name)
        || is_candidate_name(names, name)
        || is_fresh_name(&names.target, name)
}

impl Record {
    /// The generations that the target retains, oldest first: those that this operation inherited, and its own once it has
    /// ended. Its own can be the fifth. The next operation is then the expiry of the first.
    pub fn generations(&self) -> Vec<Retained> {
        let Retention { seconds, restores, moves, .. } = &self.extension.retention;
        let mut all = self.extension.retained.clone();
        let name = self.kept_as().map(str::to_owned);
        if let Some(moved) = moves.as_ref().filter(|_| self.phase.is_final()) {
            all.retain(|kept| kept.operation != moved.generation || name.is_some());
            if let Some((kept, name)) = all.iter_mut().find(|k| k.operation == moved.generation).zip(name) {
                kept.name = name;
            }
        } else if self.phase == Phase::Completed {
            let rows_moved = self.extension.rebuild.as_ref().is_some_and(|it| it.rows_moved)
                || (restores.is_some() && all.iter().any(|kept| kept.rows_moved));
            all.retain(|kept| Some(kept.operation) != *restores);
            let has_succeeded = self.extension.late_writes.is_none() && !self.is_move() && !self.is_guest();
            for kept in all.iter_mut().filter(|kept| has_succeeded && kept.keeping.by_default) {
                kept.until_ms = kept.until_ms.min(self.payload.updated_ms);
            }
            if self.keeping().views_changed {
                all.iter_mut().for_each(|kept| kept.keeping.views_changed = true);
            }
            let retired_ms = self.last_dispatch().map_or(0, |last| last.at_ms);
            all.extend(name.zip(*seconds).map(|(name, seconds)| {
                Retained {
                    operation: self.operation,
                    name,
                    until_ms: retired_ms.saturating_add(seconds.saturating_mul(1_000)),
                    identities: (self.tables().iter())
                        .map(|own| own.predecessor.clone().filter(|_| !own.keeps_target()))
                        .collect(),
                    partitions: Vec::new(),
                    placed: !self.extension.others.is_empty(),
                    rebuilt: self.extension.rebuild.is_some(),
                    rows_moved,
                    keeping: self.keeping(),
                }
            }));
        } else if let Some(repair) = self.extension.repair.as_deref().filter(|repair| repair.is_reverted()) {
            // A rollback that was reverted leaves its table under the repair's last name.
            let restored = all.iter_mut().find(|kept| Some(kept.operation) == *restores);
            if let Some((kept, home)) = restored.zip(repair.home()) {
                home.clone_into(&mut kept.name);
            }
        }
        all.extend(self.retained_twin());
        all
    }

    /// Of the generation that this operation leaves.
    pub(super) fn keeping(&self) -> Keeping {
        let Extension { retention, late_writes, watch, partial, .. } = &self.extension;
        let has_late_writes = late_writes.is_some_and(|late| late != LateWrites::Lost);
        Keeping {
            by_default: retention.by_default && !has_late_writes,
            has_late_writes,
            rows_changed: self
                .extension
                .rebuild
                .iter()
                .flat_map(|rebuilt| &rebuilt.comparison)
                .any(|compared| compared.changes_rows),
            views_changed: self.extension.rebuild.as_ref().is_some_and(|rebuilt| rebuilt.views_changed),
            positions: watch.as_ref().map(|watch| watch.old.clone()),
            replaced_by: partial.as_ref().and_then(|partial| partial.guard.as_ref()?.published),
        }
    }

    /// The extension must fit the record, and must never give a DROP or a RENAME another table's name (C-9).
    pub(super) fn check_retention(&self) -> Result<(), RecordError> {
        let names = &self.payload.names;
        let Retention { seconds, restores, moves, .. } = &self.extension.retention;
        let destination = self.extension.retention.destination();
        let fits = |dispatch: &super::Dispatch| match (dispatch.action, &dispatch.to, &destination) {
            (Action::Drop, _, destination) => *destination == Destination::Dropped,
            (Action::Retire, Some(to), Destination::Candidate(name)) => to == name,
            (Action::Retire, Some(to), _) => is_retired_name(&names.target, to),
            _ => true,
        };
        let staged = match &destination {
            Destination::Candidate(name) => is_candidate_name(names, name),
            _ => true,
        };
        let valid = self.is_move() == (moves.is_some() || self.extension.transition.is_some())
            && (moves.is_none()
                || (seconds.is_none() && restores.is_none() && self.payload.predecessor.is_some()))
            && staged
            && self.payload.dispatches.iter().all(fits)
            && self.extension.retained.iter().all(|kept| is_generation_name(names, &kept.name));
        if valid { Ok(()) } else { Err(RecordError::Malformed("retention")) }
    }
}
