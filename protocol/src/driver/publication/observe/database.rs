//! P-6: a publication in a `Replicated` database. The driver takes the same steps, and reads that database's log wherever it
//! would read the DDL queue.

use crate::driver::examination::Read;
use crate::driver::publication::{Call, Driver, Input, Next, State, Tick};
use crate::observation::database::{DatabaseAnswer, LogEntries};
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::record::FullRecord;
use crate::strategy::decision::Evidence;
use crate::strategy::exchange::replica::{Drift, MemberState};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

impl Driver {
    /// Turns a read of the DDL queue into a read of the log, if the record says that its database has one.
    pub(crate) fn through_database_log(&self, next: Next) -> Next {
        let Some(database) = &self.extension.database else { return next };
        let entries = match next {
            Next::Call(Call::Scan(_, tokens)) => LogEntries::WithTokens(tokens),
            Next::Call(Call::Backlog(_)) => LogEntries::Unfinished,
            other => return other,
        };
        let mut ask = database.ask(&self.intent.names.database, entries);
        ask.server = self.scan_server().cloned();
        Read::Database(ask).into()
    }

    pub(crate) fn database_read(&mut self, state: State, answer: DatabaseAnswer, tick: &Tick) -> Next {
        if let State::LocatingForMove(planned, members) = &state {
            return self.begin_move(planned, members, Some(&answer), tick);
        }
        let Some(inventory) = self.seen_slot.as_ref().map(|slot| &slot.record.payload.inventory) else {
            return self.halt();
        };
        let input = match &state {
            State::Diagnosing(overdue) => Input::Backlog(answer.backlog_for(&overdue.entry, inventory)),
            _ => Input::Scan(answer.rows(inventory)),
        };
        if let State::CheckingQueue(slot, None) = &state
            && answer.has_other_servers(inventory)
        {
            let message = "members: a replica's server was replaced after the publication was admitted";
            return self.release(slot, Some(Rule::D1.waits(ErrorCode::IdentityDrift, message)), tick);
        }
        // D-1, N-7: every replica must follow the recorded log before a statement goes into it.
        if let State::CheckingQueue(slot, cleanup) = &state
            && let Err(findings) = answer.admit(&self.subject(), inventory)
        {
            return match findings
                .first()
                .filter(|worst| worst.is_about(Rule::P6) && worst.severity == Severity::Block)
            {
                Some(changed) if cleanup.is_none() => self.release(slot, Some(changed.clone()), tick),
                _ => self.end_with_all(findings, tick),
            };
        }
        if matches!(state, State::ObservingQueue(_)) {
            self.observed.database = Some(Box::new(answer));
        }
        self.take(state, input, tick)
    }

    /// Corrects an observation by what it read of the database. Returns the findings about recovering replicas.
    pub(crate) fn weigh_database(&mut self, record: &FullRecord, evidence: &mut Evidence) -> Vec<Finding> {
        let Some(answer) = self.observed.database.take() else { return Vec::new() };
        let (subject, inventory) = (self.subject(), &record.payload.inventory);
        for (_, state) in evidence.states.iter_mut().filter(|(server, _)| answer.may_be_recovering(server)) {
            *state = MemberState::Unobserved;
        }
        let changed = answer.differences(&subject, inventory).into_iter().next();
        evidence.drift = evidence.drift.take().or(changed.map(|finding| Drift(finding.message)));
        for dispatch in &record.payload.dispatches {
            if let Some(view @ QueueView::Unknown(QueueDoubt::NotFound)) =
                evidence.queues.get_mut(&dispatch.epoch)
                && let Some(trimmed) =
                    dispatch.entry.as_ref().and_then(|bound| answer.trimmed(bound, inventory))
            {
                *view = trimmed;
            }
        }
        if evidence.drift.is_some() { Vec::new() } else { answer.recovering(&subject, inventory) }
    }

    pub(crate) fn subject(&self) -> String {
        format!("database: {}", self.intent.names.database)
    }
}
