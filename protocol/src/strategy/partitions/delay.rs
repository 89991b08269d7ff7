//! T-6: a REPLACE leaves no old table, so new inserts sleep around it, and it is sent only if no earlier one has left rows.
//!
//! ClickHouse delays an insert before it takes a block number. Nothing wakes a sleeper early, and nothing keeps it asleep.

use super::replace::is_replaced;
use super::withdraw::FINAL_ERRORS;
use super::{Groups, Replacement, Stop, Write};
use crate::admission::partitions::{highest_blocks, mark};
use crate::authority::local::LocalOutcome;
use crate::observation::generation::TableFact;
use crate::observation::inventory::Replica;
use crate::observation::partitions::{Answering, TableLog};
use crate::observation::parts::written_partition;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Guard, LateWrites, Partial, PartialStep};
use crate::sql::local::Local;
use crate::sql::marks::Mark;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use crate::types::server_error::ACCESS_DENIED;

/// For how long each new insert sleeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Length {
    seconds: u64,
}

impl Length {
    pub(crate) const SHORTEST: Self = Self { seconds: 2 };
    /// Many clients give up an insert after this time.
    const LONGEST: Self = Self { seconds: 30 };

    /// The shortest that lasts for so long, or else the longest.
    pub(crate) fn covering(ms: u64) -> Self {
        Self { seconds: ms.div_ceil(1_000) }.clamp(Self::SHORTEST, Self::LONGEST)
    }

    pub(crate) fn ms(self) -> u64 {
        self.seconds * 1_000
    }
}

impl Default for Length {
    fn default() -> Self {
        Self::SHORTEST
    }
}

/// What the driver knows of the writers, beside the record.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Writers {
    /// Of the next delay.
    pub(crate) length: Length,
    /// The same if the twin has to be linked again under it.
    pub(crate) length_to_relink: Length,
    /// The twin was linked again under the delay that is in force.
    pub(crate) has_relinked: bool,
    /// The author has waived the earlier writes, so a later one does not call the publication off.
    pub(crate) are_discarded: bool,
}

impl Replacement<'_> {
    pub(crate) fn among(self, writers: Writers) -> Self {
        Self { writers, ..self }
    }

    /// None if writes are not guarded, and while a revert settles the last REPLACE from the candidate.
    pub(super) fn guard(&self) -> Option<&Guard> {
        self.partial.guard.as_ref().filter(|_| self.revert.is_none() || self.partial.reverts)
    }

    /// How long ago a pause began, if it is over and nobody has asked which inserts it has refused.
    pub(super) fn pause_age_seconds(&self) -> Option<u64> {
        let paused_ms = self.guard().filter(|guard| !guard.delayed)?.paused_ms?;
        Some(self.now.wall_ms.saturating_sub(paused_ms).div_ceil(1_000))
    }

    /// Whether the next write sets the delay, or sends a REPLACE under it.
    pub(crate) fn needs_quiet(&self) -> bool {
        let is_ready = self.partial.stage == PartialStep::Idle && self.partial.verified_twin().is_some();
        self.guard().is_some() && is_ready && !is_replaced(self.partial)
    }

    /// Whether the next step may still be taken under a delay. The others can take long, and need none.
    pub(crate) fn may_stay_delayed(&self) -> bool {
        let is_slow = matches!(
            self.partial.stage,
            PartialStep::Fencing(_) | PartialStep::Judging(_) | PartialStep::Withdrawing(_)
        );
        self.guard().is_some() && !is_slow
    }

    /// The write that the writers call for. None leaves the decision to the other steps.
    pub(super) fn mind_the_writers(
        &self,
        servers: &ReplicasAnswer,
        groups: &Groups<'_>,
    ) -> Result<Option<Write>, Stop> {
        let is_idle = self.partial.stage == PartialStep::Idle;
        let Some(guard) = self.guard().filter(|_| is_idle || self.partial.stage == PartialStep::CreatingTwin)
        else {
            return Ok(None);
        };
        let late = self.record.extension.late_writes;
        if late != Some(LateWrites::Erased) && self.has_erased_a_write(groups) {
            let mut write = self.write_guard(guard.clone(), Vec::new());
            write.record.extension.late_writes = Some(LateWrites::Erased);
            return Ok(Some(write));
        }
        let replicas = || groups.iter().flat_map(|(_, replicas)| replicas);
        if self.pause_age_seconds().is_some() {
            let mut write = self.write_guard(Guard { paused_ms: None, ..guard.clone() }, Vec::new());
            if late != Some(LateWrites::Erased) && replicas().any(|(_, its)| its.has_lost_an_insert) {
                write.record.extension.late_writes = Some(LateWrites::Refused);
            }
            return Ok(Some(write));
        }
        let shows = |(_, its): &Answering<'_>, mark: Mark| mark.is_in(&its.target.engine_full);
        if is_replaced(self.partial) {
            // An ALTER without an answer may have arrived after the one that undid it.
            let is_delayed = guard.delayed || replicas().any(|it| shows(it, Mark::DelayAlways));
            let is_known = guard.delayed && !self.partial.reverts;
            let published = guard.published.or_else(|| self.published(groups).filter(|_| is_known));
            return Ok(is_delayed.then(|| self.lift_with(Guard { published, ..guard.clone() })));
        }
        let was_written = self.was_written(groups);
        let is_superseded = was_written && !self.writers.are_discarded && self.may_withdraw();
        if guard.delayed && (is_superseded || self.is_hopeless(groups)) {
            return Ok(Some(self.lift()));
        }
        if is_superseded {
            let partial =
                Partial { guard: Some(Guard { superseded: true, ..guard.clone() }), ..self.partial.clone() };
            return Replacement { partial: &partial, ..*self }.withdraw(servers, None).map(Some);
        }
        if !self.needs_quiet() || self.is_hopeless(groups) {
            return Ok(None);
        }
        // No writer has to sleep for a statement that cannot be sent.
        let replace = self.replace(servers, groups)?;
        let must_relink = was_written || (late.is_some() && !self.writers.has_relinked);
        let relink =
            || self.write(Partial { stage: PartialStep::CreatingTwin, ..self.partial.clone() }, Vec::new());
        if must_relink && self.partial.keeping_twin().is_none() {
            // The second twin of a revert would copy the settings of the delay.
            return Ok(Some(if guard.delayed { self.lift() } else { relink() }));
        }
        if !guard.delayed {
            let length = if must_relink { self.writers.length_to_relink } else { self.writers.length };
            return Ok(Some(self.delay(guard, length, &Vec::from_iter(replicas().copied()))));
        }
        if let Some((replica, _)) = replicas().find(|it| !shows(it, Mark::DelayAlways)) {
            let message =
                format!("{} does not delay the inserts into {} yet", self.name_of(replica), self.target());
            return Err(Rule::T6.waits(ErrorCode::ServersTooSlow, message).into());
        }
        Ok(Some(if must_relink { relink() } else { replace }))
    }

    /// Whether a partition that is not replaced yet has got a write since its marks were taken.
    pub(super) fn was_written(&self, groups: &Groups<'_>) -> bool {
        let mut open = self.questions(groups).map(|(.., question)| question).filter(|it| !it.mark.replaced);
        self.guard().is_some()
            && open.any(|it| {
                let mut held =
                    it.replicas.iter().filter_map(|(_, its)| its.target.partitions.get(it.partition));
                held.any(|parts| parts.mutating || Some(parts.highest) > it.mark.block)
            })
    }

    /// Only before the first REPLACE. A table of a set ends with its set.
    fn may_withdraw(&self) -> bool {
        let mut marks = self.partial.groups.iter().flat_map(|group| &group.marks);
        self.record.extension.set.is_none()
            && self.record.first_candidate() == self.source()
            && marks.all(|mark| !mark.replaced)
    }

    /// Whether a part entered the replication log between the check of its partition and the REPLACE.
    fn has_erased_a_write(&self, groups: &Groups<'_>) -> bool {
        self.questions(groups).any(|(.., it)| {
            let shows = |log: &TableLog| {
                let mut own = log.replacements.iter().filter(|(_, id, own)| *own && id == it.partition);
                own.any(|(replaced, ..)| {
                    log.additions.iter().any(|(entry, id)| {
                        written_partition(id) == it.partition && it.log_index < *entry && entry < replaced
                    })
                })
            };
            it.replicas.iter().any(|(_, its)| its.log.as_ref().is_some_and(shows))
        })
    }

    /// The block numbers that a rollback must find. None if a partition has more rows than its source already.
    fn published(&self, groups: &Groups<'_>) -> Option<Digest> {
        let mut marks = vec![Vec::new(); groups.len()];
        for (group, _, question) in self.questions(groups) {
            let id = question.partition;
            let replaced = Vec::from_iter(
                question.replicas.iter().copied().filter(|(_, its)| !question.has_old_parts(its)),
            );
            if replaced.is_empty()
                || replaced.iter().any(|(_, its)| its.target.rows(id) > its.source.rows(id))
            {
                return None;
            }
            marks[group].push(mark(&replaced, id));
        }
        Some(highest_blocks(&self.partial.partitions, marks.iter().map(Vec::as_slice)))
    }

    /// A table without parts delays nothing, so it is paused as well. In a `Replicated` database one statement is for all replicas.
    fn delay(&self, guard: &Guard, length: Length, replicas: &[Answering<'_>]) -> Write {
        let may_pause =
            self.record.extension.database.is_none() || replicas.iter().all(|(_, its)| its.target_is_empty);
        let mut guard = Guard { delayed: true, paused: Vec::new(), ..guard.clone() };
        for (replica, its) in replicas {
            let (server, engine) = (&replica.server_uuid, &its.target.engine_full);
            guard.paused.extend(
                (may_pause && its.target_is_empty && !Mark::Pause.is_in(engine)).then(|| server.clone()),
            );
            for mark in marks_of(&guard, replica) {
                if let Some(own) = mark.own_value_in(engine) {
                    guard.own_settings.entry(server.clone()).or_default().insert(mark, own);
                }
            }
        }
        guard.paused_ms = (!guard.paused.is_empty()).then_some(self.now.wall_ms);
        let set = |replica: &Replica| {
            let marks = marks_of(&guard, replica).into_iter();
            Local::Settings(
                self.table(self.target()),
                marks.map(|mark| (mark, Some(mark.value_for(length.seconds)))).collect(),
            )
        };
        let statements = self.on_each(&Vec::from_iter(&self.record.payload.inventory.replicas), set);
        self.write_guard(guard, statements)
    }

    /// Gives the target its own settings back. It may be sent at any time, and any number of times.
    pub(crate) fn lift(&self) -> Write {
        self.lift_with(self.partial.guard.clone().unwrap_or_default())
    }

    fn lift_with(&self, guard: Guard) -> Write {
        let reset = |replica: &Replica| {
            let own = |mark| {
                (mark, guard.own_settings.get(&replica.server_uuid).and_then(|own| own.get(&mark)).cloned())
            };
            Local::Settings(
                self.table(self.target()),
                marks_of(&guard, replica).into_iter().map(own).collect(),
            )
        };
        let statements = self.on_each(&Vec::from_iter(&self.record.payload.inventory.replicas), reset);
        self.write_guard(Guard { delayed: true, ..guard }, statements)
    }

    /// If every replica has refused the delay for good, none has to be taken away, and the operation may be withdrawn (T-4).
    pub(crate) fn refused_delay(&self, outcomes: &[LocalOutcome]) -> Option<Write> {
        let refusal = |outcome: &LocalOutcome| match *outcome {
            LocalOutcome::Failed(code) if code == ACCESS_DENIED || FINAL_ERRORS.contains(&code) => Some(code),
            _ => None,
        };
        let error = outcomes.iter().map(refusal).collect::<Option<Vec<_>>>()?.pop()?;
        Some(
            Replacement { partial: &Partial { error: Some(error), ..self.partial.clone() }, ..*self }
                .lifted(),
        )
    }

    /// Every replica has acknowledged the lift.
    pub(crate) fn lifted(&self) -> Write {
        self.write_guard(
            Guard { delayed: false, ..self.partial.guard.clone().unwrap_or_default() },
            Vec::new(),
        )
    }

    /// It keeps the record's time, from which the pause before a repeated statement counts.
    fn write_guard(&self, guard: Guard, statements: Vec<(&Replica, Local)>) -> Write {
        let mut write = self.write(Partial { guard: Some(guard), ..self.partial.clone() }, statements);
        write.record.payload.updated_ms = self.record.payload.updated_ms;
        write
    }

    /// Identities ignore the marks. One that has replaced a value of the table's own still changes the engine's digest.
    pub(super) fn overlook_replaced_settings(&self, answer: &mut ReplicasAnswer) {
        let has_own = |server: &ServerUuid| {
            self.partial.guard.as_ref().is_some_and(|guard| guard.own_settings.contains_key(server))
        };
        for its in &mut answer.replicas {
            let recorded =
                self.record.tables_of(&its.server_uuid).predecessor.filter(|_| has_own(&its.server_uuid));
            if let (Some(TableFact::Generation { identity, .. }), Some(recorded)) =
                (its.tables.get_mut(self.target()), recorded)
            {
                identity.engine_digest = recorded.engine_digest;
            }
        }
    }
}

/// For how long this write's statements make the inserts sleep. None unless it sets a delay.
pub(crate) fn delay_of(write: &Write) -> Option<Length> {
    let Local::Settings(_, settings) = &write.orders.first()?.statement else { return None };
    let sets = |mark: Mark, seconds| settings.contains(&(mark, Some(mark.value_for(seconds))));
    let seconds = (Length::SHORTEST.seconds..=Length::LONGEST.seconds)
        .find(|seconds| Mark::OF_A_DELAY.into_iter().all(|mark| sets(mark, *seconds)))?;
    Some(Length { seconds })
}

fn marks_of(guard: &Guard, replica: &Replica) -> Vec<Mark> {
    let pause = guard.paused.contains(&replica.server_uuid).then_some(Mark::Pause);
    Mark::OF_A_DELAY.into_iter().chain(pause).collect()
}
