//! the steps of a pass that concern retained generations: a rollback, an expiry, and the moves that both make.
//!
//! A rollback is admitted twice. The first admission looks at the retired name and ends in a move to the candidate name. The
//! second is that of any publication.

use crate::admission::{inventory, retention};
use crate::authority::control_table::bound_to;
use crate::driver::due::{Task, Upkeep, has_fences};
use crate::driver::examination::{Read, held_by};
use crate::driver::moves::PlannedMove;
use crate::driver::publication::{After, Call, Driver, End, Next, Requeue, State, Tick};
use crate::observation::database::{DatabaseAnswer, DatabaseAsk, LogEntries, is_replicated};
use crate::observation::members::{MembersAnswer, Scope};
use crate::record::{Destination, FullRecord, FullSlot, Retained};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::limits::{RETAINED_MAX, SET_STANDSTILL_MS, STALLED_REOBSERVE_MS};
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// What a pass remembers about moves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Moves {
    /// The pass serves no publication, and does what is due.
    upkeep: Option<Upkeep>,
    /// A rollback's candidate name, while the intent has the generation's present name in its place.
    candidate: Option<String>,
    /// The tasks that this pass could not begin, and why not the first of them.
    refused: Vec<Task>,
    refusal: Option<Finding>,
    /// Verified writes of moves. They are not phases of the publication.
    pub(crate) written: usize,
    /// the final record that the upkeep read last, if it has fenced names.
    pub(crate) fenced: Option<Box<FullRecord>>,
}

impl Driver {
    pub(crate) fn with_upkeep(mut self, upkeep: Upkeep) -> Self {
        self.moves.upkeep = Some(upkeep);
        self
    }

    pub(crate) fn move_writes(&self) -> usize {
        self.moves.written
    }

    pub(crate) fn is_upkeep(&self) -> bool {
        self.moves.upkeep.is_some()
    }

    /// the table was admitted under its retired name.
    pub(crate) fn is_staging(&self) -> bool {
        self.moves.candidate.is_some()
    }

    pub(crate) fn fenced_record(&self) -> Option<&FullRecord> {
        self.moves.fenced.as_deref()
    }

    /// Whether the pass goes on with this record: its own, or the move that it has been working on.
    pub(crate) fn follows(&self, record: &FullRecord) -> bool {
        let seen = self.seen_slot.as_ref().map(|slot| &slot.record);
        record.operation == self.intent.operation
            || seen.is_some_and(|seen| seen.is_move() && seen.operation == record.operation)
    }

    /// A move that comes before anything else in this pass.
    pub(crate) fn first_move(
        &mut self,
        slot: Option<&FullSlot>,
        missing: Option<&Finding>,
        tick: &Tick,
    ) -> Option<Next> {
        if let Some(slot) = slot.filter(|slot| self.is_upkeep() && slot.record.is_held_by_set()) {
            return Some(self.examine_other_set(slot.clone(), missing, tick));
        }
        if self.moves.upkeep.is_some() {
            return Some(self.keep_up(slot, missing, None, tick));
        }
        let (slot, restores) = slot.zip(self.terms.retention.restores)?;
        if !slot.record.phase.is_final() {
            let moved = self.extension.retention.moves.as_ref()?;
            let own = moved.generation == restores && moved.to != Destination::Dropped;
            return own.then(|| self.observe(slot.clone(), tick));
        }
        let superseded = self.intent.check_newer(slot).is_err();
        let gives_up = self.gives_up() || superseded;
        let ended = slot.record.operation == self.intent.operation && slot.record.phase != Phase::Released;
        let staged =
            self.staged(slot).filter(|_| gives_up && !ended && missing.is_none() && !self.is_held(tick))?;
        Some(self.plan_move(slot.clone(), staged, Destination::Retired))
    }

    /// the generation that has this rollback's candidate name, if a move could take it now.
    pub(crate) fn staged(&self, slot: &FullSlot) -> Option<Retained> {
        let generations = slot.record.generations();
        let wanted = retention::restored(&self.intent.names, &self.terms.retention, &generations).ok()??;
        (wanted.name == self.intent.names.candidate).then(|| wanted.clone())
    }

    pub(crate) fn gives_up(&self) -> bool {
        self.intent.deleted || self.intent.deadline_passed
    }

    fn is_held(&self, tick: &Tick) -> bool {
        self.intent.suspended || self.intent.denied.is_some() || tick.stopping
    }

    /// C-11, in a pass that serves no publication.
    pub(crate) fn upkeep_asked_owner(
        &mut self,
        slot: &FullSlot,
        gone: Option<bool>,
        tick: &Tick,
    ) -> Option<Next> {
        let gone = gone.unwrap_or(self.needs_no_object());
        self.moves.upkeep.is_some().then(|| self.keep_up(Some(slot), None, Some(gone), tick))
    }

    /// `owner_gone` is none until the owner of a PREPARED slot has been asked for.
    fn keep_up(
        &mut self,
        slot: Option<&FullSlot>,
        missing: Option<&Finding>,
        owner_gone: Option<bool>,
        tick: &Tick,
    ) -> Next {
        let record = slot.map(|slot| &slot.record);
        self.moves.fenced = record.filter(|record| has_fences(record)).cloned().map(Box::new);
        if let Some((slot, upkeep)) = slot.zip(self.moves.upkeep.clone())
            && let Some(next) = self.carry_on(&upkeep, slot, owner_gone, tick)
        {
            return next;
        }
        let next = slot.zip(self.moves.upkeep.as_ref());
        let next = next
            .and_then(|(slot, upkeep)| Some((slot, upkeep.next_task(&slot.record, &self.moves.refused)?)));
        let idle = next.as_ref().is_none_or(|(_, (at_ms, _))| tick.now.wall_ms < *at_ms);
        if let Some(refusal) = self.moves.refusal.take_if(|_| idle) {
            return self.end_unheld(vec![refusal], tick);
        }
        let Some((slot, (due_ms, task))) = next else {
            return self.finish(End::Succeeded, vec![], Requeue::Never);
        };
        if due_ms > tick.now.wall_ms {
            return self.finish(End::Succeeded, vec![], Requeue::AfterMs(due_ms - tick.now.wall_ms));
        }
        let may_be_orphaned = slot.record.phase == Phase::Prepared;
        match (task, missing) {
            (Task::Resume, _) => self.observe(slot.clone(), tick),
            (_, Some(finding)) => self.end_with(finding.clone(), tick),
            _ if may_be_orphaned && owner_gone.is_none() => self.ask_for_owner(slot.clone(), tick),
            _ if !slot.record.phase.is_final() && owner_gone != Some(true) => {
                let again_ms = if self.is_foreign(slot) { SET_STANDSTILL_MS } else { STALLED_REOBSERVE_MS };
                self.finish(End::Waiting, vec![held_by(slot)], Requeue::AfterMs(again_ms))
            }
            _ if self.is_held(tick) => self.held_back(tick),
            (Task::Move(generation, to), None) => self.plan_move(slot.clone(), generation, to),
        }
    }

    /// admission has found a rollback's table under this name, which the rest of the pass uses until the move.
    pub(crate) fn look_under(&mut self, present: &str) {
        if self.intent.names.candidate != present {
            self.moves.candidate =
                Some(std::mem::replace(&mut self.intent.names.candidate, present.to_owned()));
        }
    }

    /// after the first admission of a rollback, the move to its candidate name.
    pub(crate) fn stage(&mut self, slot: Option<&FullSlot>) -> Option<Next> {
        let candidate = self.moves.candidate.take()?;
        let name = std::mem::replace(&mut self.intent.names.candidate, candidate.clone());
        let generation = self.generations(slot).into_iter().find(|kept| kept.name == name);
        Some(match slot.zip(generation) {
            Some((slot, kept)) => self.plan_move(slot.clone(), kept, Destination::Candidate(candidate)),
            None => self.halt(),
        })
    }

    fn generations(&self, slot: Option<&FullSlot>) -> Vec<Retained> {
        slot.map(|slot| slot.record.generations()).unwrap_or_default()
    }

    fn plan_move(&mut self, over: FullSlot, generation: Retained, to: Destination) -> Next {
        let planned = PlannedMove { over, generation, to, leftover: false };
        let mut ask = self.ask(Scope::Each, planned.names());
        ask.health_of = Some(self.intent.names.target.clone());
        self.state = State::Moving(Box::new(planned));
        Call::Members(ask).into()
    }

    /// P-6: a recovering replica seems to lack tables that it has, so a `Replicated` database is judged first.
    pub(crate) fn move_observed(
        &mut self,
        planned: Box<PlannedMove>,
        answer: MembersAnswer,
        tick: &Tick,
    ) -> Next {
        if !is_replicated(&answer) {
            return self.begin_move(&planned, &answer, None, tick);
        }
        self.state = State::LocatingForMove(planned, answer);
        Read::Database(DatabaseAsk::new(&self.intent.names.database, LogEntries::NONE)).into()
    }

    /// Takes the slot for a move, by a CAS over the version that listed the generation.
    pub(crate) fn begin_move(
        &mut self,
        planned: &PlannedMove,
        answer: &MembersAnswer,
        database: Option<&DatabaseAnswer>,
        tick: &Tick,
    ) -> Next {
        let intent = &self.intent;
        let now = inventory(&intent.names.cluster, intent.declared_internal_replication, answer)
            .and_then(|now| bound_to(&now, &self.facades).map(|()| now));
        let now = match now {
            Ok(now) => now,
            Err(finding) => return self.end_with(finding, tick),
        };
        let database = match database.map(|read| read.admit(&self.subject(), &now)).transpose() {
            Ok(database) => database,
            Err(findings) => return self.end_with_all(findings, tick),
        };
        let first = planned.record(intent, (now, database), answer, (tick.now, &tick.random));
        let sizes = self.moves.upkeep.as_ref().map(|upkeep| &upkeep.sizes);
        let sizes = sizes.filter(|_| planned.to == Destination::Dropped);
        let first = first.and_then(|first| {
            let against =
                sizes.and_then(|sizes| sizes.unread().or_else(|| sizes.against(&planned.generation)));
            against.map_or(Ok(first), Err)
        });
        let replaced = retention::replaced(
            &intent.names,
            &planned.generation,
            &planned.over.record.payload.inventory,
            answer,
        );
        let first = match replaced.filter(|_| sizes.is_some()) {
            // Publications wait for this expiry, so the record forgets the table, with a warning.
            Some(finding) if self.generations(Some(&planned.over)).len() > RETAINED_MAX => {
                self.warnings.push(Finding { severity: Severity::Warn, ..finding });
                first
            }
            Some(finding) => Err(finding),
            None => first,
        };
        let write = match first {
            Ok(first) => first,
            Err(finding) if finding.code == ErrorCode::InternalInvariant => return self.halt(),
            // This may concern one generation only, so the others get their turn.
            Err(finding)
                if (finding.code == ErrorCode::UnsafeCleanupIdentity || finding.is_about(Rule::G3))
                    && self.moves.upkeep.is_some() =>
            {
                self.moves.refused.push(Task::Move(planned.generation.clone(), planned.to.clone()));
                self.moves.refusal.get_or_insert(finding);
                return self.keep_up(Some(&planned.over), None, None, tick);
            }
            Err(finding) => return self.end_unheld(vec![finding], tick),
        };
        self.begin_cas(Some(&planned.over), write, None, After::Moving, tick)
    }

    /// The move has ended, so the pass starts over.
    pub(crate) fn moved(&mut self) -> Next {
        self.forget_move();
        self.seen_slot = None;
        self.read_slot(State::ReadingSlot)
    }

    /// A report says nothing of a move's replicas: they would pass for those of the publication. Its findings name the move.
    pub(crate) fn told_of_move(&mut self, mut findings: Vec<Finding>) -> Vec<Finding> {
        let record = self.seen_slot.as_ref().map(|slot| &slot.record).filter(|record| record.is_move());
        let Some(record) = record.filter(|_| self.observed.class.is_some()) else { return findings };
        let verb = match self.extension.retention.destination() {
            Destination::Dropped => "dropping",
            _ => "renaming",
        };
        let what =
            format!("{verb} {} (operation {})", record.payload.names.candidate, record.operation.short());
        for finding in &mut findings {
            finding.message = format!("{what}: {}", finding.message);
        }
        self.forget_move();
        findings
    }

    fn forget_move(&mut self) {
        (self.observed.class, self.observed.evidence, self.observed.stuck, self.observed.looked_at_version) =
            (None, None, None, None);
        self.observed.states.clear();
        self.observed.queues.clear();
    }
}
