//! P-6: a publication in a `Replicated` database. The driver takes the same steps, and reads that database's log wherever it
//! would read the DDL queue.

use super::{Call, Driver, Input, Next, State, Tick};
use crate::admission::inventory;
use crate::observation::database::{DatabaseAnswer, DatabaseAsk, LogEntries, is_replicated};
use crate::observation::members::MembersAnswer;
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::record::{Record, Slot};
use crate::strategy::decision::Evidence;
use crate::strategy::exchange::replica::{Drift, MemberState};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

impl Driver {
    /// Turns a read of the DDL queue into a read of the log, if the record says that its database has one.
    pub(super) fn through_database_log(&self, next: Next) -> Next {
        let Some(database) = &self.extension.database else { return next };
        let entries = match next {
            Next::Call(Call::Scan(_, tokens)) => LogEntries::WithTokens(tokens),
            Next::Call(Call::Backlog(_)) => LogEntries::Unfinished,
            other => return other,
        };
        let mut ask = database.ask(&self.intent.names.database, entries);
        ask.server = self.scan_server().cloned();
        Next::Database(ask)
    }

    /// The database is judged before its tables, because a recovering replica shows tables that it does not really lack.
    pub(super) fn locate_database(&mut self, slot: Option<Slot>, members: MembersAnswer) -> Next {
        self.state = State::LocatingDatabase(slot, members);
        Next::Database(DatabaseAsk::new(&self.intent.names.database, LogEntries::NONE))
    }

    pub(super) fn database_read(&mut self, state: State, answer: DatabaseAnswer, tick: &Tick) -> Next {
        if let State::LocatingDatabase(slot, members) = state {
            return self.database_located(slot, &members, &answer, tick);
        }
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
                _ => self.give_up_all(findings, tick),
            };
        }
        if matches!(state, State::ObservingQueue(_)) {
            self.observed_database = Some(Box::new(answer));
        }
        self.take(state, input, tick)
    }

    fn database_located(
        &mut self,
        slot: Option<Slot>,
        members: &MembersAnswer,
        answer: &DatabaseAnswer,
        tick: &Tick,
    ) -> Next {
        // Admission reports members that do not agree on who they are.
        let agreed =
            inventory(&self.intent.names.cluster, self.intent.declared_internal_replication, members);
        match agreed.ok().map(|inventory| answer.admit(&self.subject(), &inventory)).transpose() {
            Ok(database) => {
                self.admitted_database = database;
                self.admission_read(slot, members, tick)
            }
            Err(findings) => {
                self.note_names(members);
                self.give_up_all(findings, tick)
            }
        }
    }

    /// D-1: a statement for the one engine must not reach a database with the other. Without `ON CLUSTER`, an `Atomic`
    /// database would run it on one replica only.
    pub(super) fn engine_changed(&self, members: &MembersAnswer) -> Option<Finding> {
        (is_replicated(members) != self.extension.database.is_some()).then(|| {
            let message = "database: its engine changed after the publication was admitted";
            Rule::D1.waits(ErrorCode::IdentityDrift, message)
        })
    }

    /// Corrects an observation by what it read of the database. Returns the findings about recovering replicas.
    pub(super) fn weigh_database(&mut self, record: &Record, evidence: &mut Evidence) -> Vec<Finding> {
        let Some(answer) = self.observed_database.take() else { return Vec::new() };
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

    pub(super) fn subject(&self) -> String {
        format!("database: {}", self.intent.names.database)
    }
}
