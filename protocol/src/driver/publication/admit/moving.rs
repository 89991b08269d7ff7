//! the steps of a pass that concern retained generations: a rollback, an expiry, and the moves that both make.
//!
//! A rollback is admitted twice. The first admission looks at the retired name and ends in a move to the candidate name. The
//! second is that of any publication.

use super::upkeep;
use crate::admission::retention;
use crate::admission::writes::has_new_part;
use crate::authority::control_table::bound_to;
use crate::driver::examination::{Answer, Read};
use crate::driver::moves::PlannedMove;
use crate::driver::publication::dispatch::record_write::Writing;
use crate::driver::publication::observe::torn_reads::Confirming;
use crate::driver::publication::{After, Pass, PortAnswer, PortCall, Report, Stage, Then, Tick};
use crate::observation::database::{DatabaseAnswer, DatabaseAsk, LogEntries, is_replicated};
use crate::observation::replicas::ReplicasAnswer;
use crate::observation::unread::read_failures;
use crate::record::{Destination, Retained, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::limits::RETAINED_MAX;
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// Before a move takes the record, reads the last writes to a table that expires, the replicas, and then a `Replicated` database.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Moving {
    planned: PlannedMove,
    replicas: Option<ReplicasAnswer>,
    /// The generation may have rows that no other table has (G-7).
    has_late_writes: bool,
}

impl Moving {
    pub(super) fn begin(pass: &Pass, over: &StoredRecord, generation: Retained, to: Destination) -> Then {
        let expires = to == Destination::Dropped;
        let has_late_writes = expires && generation.keeping.has_late_writes;
        let looks = expires && !has_late_writes && generation.keeping.positions.is_some();
        let read = Read::LastWrites(pass.intent.names.database.clone(), vec![generation.name.clone()]);
        let planned = PlannedMove { over: over.clone(), generation, to, leftover: false };
        let moving = Self { planned, replicas: None, has_late_writes };
        if looks {
            Stage::Moving(Box::new(moving)).asks(PortCall::Examine(read))
        } else {
            moving.read_replicas(pass)
        }
    }

    fn read_replicas(self, pass: &Pass) -> Then {
        let ask = pass.ask_with_health(self.planned.names());
        Stage::Moving(Box::new(self)).asks(PortCall::replicas(ask))
    }

    pub(crate) fn resume(mut self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (&self.replicas, reply) {
            (None, PortAnswer::Examined(Answer::Creations(answer))) => {
                let before = self.planned.generation.keeping.positions.as_ref();
                self.has_late_writes = before.is_some_and(|before| has_new_part(before, &answer));
                read_failures(&answer.failures).map_or_else(|| self.read_replicas(pass), Then::from)
            }
            // A recovering replica seems to lack tables that it has, so its database is judged first (P-6).
            (None, PortAnswer::Replicas { replicas: answer, .. }) if is_replicated(&answer) => {
                self.replicas = Some(answer);
                let ask = DatabaseAsk::new(&pass.intent.names.database, LogEntries::NONE);
                Stage::Moving(Box::new(self)).asks(PortCall::Database(ask))
            }
            (None, PortAnswer::Replicas { replicas: answer, .. }) => self.take(pass, &answer, None, tick),
            (Some(answer), PortAnswer::Database(log)) => self.take(pass, answer, Some(&log), tick),
            _ => Then::halt(),
        }
    }

    /// Takes the record by a CAS over the version that listed the retained table.
    fn take(
        &self,
        pass: &mut Pass,
        answer: &ReplicasAnswer,
        log: Option<&DatabaseAnswer>,
        tick: &Tick,
    ) -> Then {
        let (intent, planned) = (&pass.intent, &self.planned);
        let now =
            match pass.inventory(answer).and_then(|now| bound_to(&now, &pass.control_tables).map(|()| now)) {
                Ok(now) => now,
                Err(finding) => return finding.into(),
            };
        let database = match log.map(|read| read.admit(&pass.subject(), &now)).transpose() {
            Ok(database) => database,
            Err(findings) => return Then::Trouble(findings),
        };
        let first = planned.record(intent, (now, database), answer, (tick.now, &tick.random));
        let sizes = pass.upkeep.as_ref().map(|upkeep| &upkeep.sizes);
        let sizes = sizes.filter(|_| planned.to == Destination::Dropped);
        let first = first.and_then(|first| {
            let against =
                sizes.and_then(|sizes| sizes.unread().or_else(|| sizes.against(&planned.generation)));
            // The move is final at once if a person has dropped the table.
            let late = (self.has_late_writes && !first.phase.is_final())
                .then(|| retention::has_late_writes(&planned.over.record, &planned.generation));
            late.or(against).map_or(Ok(first), Err)
        });
        let replaced = retention::replaced(
            &intent.names,
            &planned.generation,
            &planned.over.record.payload.inventory,
            answer,
        );
        let first = match replaced.filter(|_| sizes.is_some()) {
            // Publications wait for this expiry, so the record forgets the table, with a warning.
            Some(finding) if planned.over.record.generations().len() > RETAINED_MAX => {
                pass.report.warnings.push(Finding { severity: Severity::Warn, ..finding });
                first
            }
            Some(finding) => Err(finding),
            None => first,
        };
        let is_of_one_table = |it: &Finding| {
            it.code == ErrorCode::UnsafeCleanupIdentity || it.is_about(Rule::G3) || it.is_about(Rule::G7)
        };
        match first {
            Ok(first) => Writing::begin(pass, Some(&planned.over), first, None, After::Moving, tick),
            Err(finding) if finding.code == ErrorCode::InternalInvariant => Then::halt(),
            Err(finding) if is_of_one_table(&finding) && pass.upkeep.is_some() => {
                pass.chores.skip(planned, finding);
                upkeep::next(pass, &planned.over, None, None, tick)
            }
            Err(finding) => Confirming::before_ending(vec![finding]),
        }
    }
}

/// A rollback first finishes its own move, or takes that move back if it gives up.
pub(super) fn unfinished(
    pass: &Pass,
    stored: Option<&StoredRecord>,
    missing: Option<&Finding>,
    tick: &Tick,
) -> Option<Then> {
    let (stored, restores) = stored.zip(pass.intent.terms.retention.restores)?;
    if !stored.record.phase.is_final() {
        let moved = stored.record.extension.retention.moves.as_ref()?;
        let own = moved.generation == restores && moved.to != Destination::Dropped;
        return own.then(|| Then::Observe(stored.clone()));
    }
    let superseded = pass.intent.check_newer(stored).is_err();
    let gives_up = pass.gives_up() || superseded;
    let ended = stored.record.operation == pass.intent.operation && stored.record.phase != Phase::Released;
    let may_send = missing.is_none() && !pass.is_forbidden() && !tick.stopping;
    let staged = staged(pass, stored).filter(|_| gives_up && !ended && may_send)?;
    Some(Moving::begin(pass, stored, staged, Destination::Retired))
}

/// The retained table that has this rollback's candidate name, if a move could take it now.
pub(crate) fn staged(pass: &Pass, stored: &StoredRecord) -> Option<Retained> {
    let generations = stored.record.generations();
    let wanted =
        retention::restored(&pass.intent.names, &pass.intent.terms.retention, &generations).ok()??;
    (wanted.name == pass.intent.names.candidate).then(|| wanted.clone())
}

/// Admission has found a rollback's table under this name, which the rest of the pass uses until the move.
pub(super) fn look_under(pass: &mut Pass, present: &str) {
    let candidate = &mut pass.intent.names.candidate;
    if candidate != present {
        pass.admission.final_name = Some(std::mem::replace(candidate, present.to_owned()));
    }
}

/// The move that follows the first admission of a rollback.
pub(super) fn to_candidate_name(pass: &mut Pass, stored: Option<&StoredRecord>) -> Option<Then> {
    let candidate = pass.admission.final_name.take()?;
    let name = std::mem::replace(&mut pass.intent.names.candidate, candidate.clone());
    let generation =
        stored.iter().flat_map(|stored| stored.record.generations()).find(|kept| kept.name == name);
    Some(match stored.zip(generation) {
        Some((stored, kept)) => Moving::begin(pass, stored, kept, Destination::Candidate(candidate)),
        None => Then::halt(),
    })
}

/// A move or a transition has ended.
pub(crate) fn start_over(pass: &mut Pass) -> Then {
    forget_replicas(&mut pass.report);
    pass.seen_record = None;
    Then::ReadRecord(Stage::Opening)
}

/// If the pass ends during a move, its findings say so.
pub(crate) fn name_in_findings(pass: &mut Pass, findings: &mut [Finding]) {
    let record = pass.seen_record.as_ref().map(|stored| &stored.record).filter(|record| record.is_move());
    let Some(record) = record.filter(|_| pass.report.class.is_some()) else { return };
    let verb = match record.extension.retention.destination() {
        Destination::Dropped => "dropping",
        _ => "renaming",
    };
    let what = format!("{verb} {} (operation {})", record.payload.names.candidate, record.operation.short());
    for finding in findings {
        finding.message = format!("{what}: {}", finding.message);
    }
    forget_replicas(&mut pass.report);
}

/// In a report, the states of a move's replicas would pass for those of the publication.
fn forget_replicas(report: &mut Report) {
    report.class = None;
    report.evidence = None;
    report.stuck = None;
    report.looked_at = None;
    report.states.clear();
    report.queues.clear();
}
