//! the steps of a rollback that a verdict lets start without the replicas that do not respond.
//!
//! Such a rollback makes no move. It exchanges the target with the retained table under its present name, so an absent replica
//! has one statement to catch up on, and the record is held from before that statement until every replica is verified.

use crate::admission::absence::{Absence, evidence};
use crate::admission::{Admitted, retention};
use crate::authority::control_table::record_format;
use crate::authority::read::AuthorityRead;
use crate::driver::examination::Answer;
use crate::driver::intent::check_size;
use crate::driver::publication::{BACKOFF_DOUBLINGS_MAX, Driver, End, Input, Next, Reply, State, Tick};
use crate::record::{Absent, FullRecord, FullSlot};
use crate::strategy::exchange::replica::MemberState;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::phase::Phase;
use crate::types::remedies;
use crate::types::rule::Rule;

/// The replicas that this pass goes without, and the UID of the verdict that allows it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Excused(Absence, String);

impl Driver {
    /// `missing` says who did not answer this read of the record. It stands unless a verdict excuses exactly those replicas.
    pub(crate) fn unexcused(
        &mut self,
        slot: Option<&FullSlot>,
        read: &AuthorityRead,
        missing: Option<Finding>,
    ) -> Option<Finding> {
        self.admission.excused = None;
        let missing = missing?;
        let absence = match slot.and_then(|slot| self.absence(&slot.record, read)) {
            None => return Some(missing),
            Some(Ok(absence)) => absence,
            Some(Err(why)) => {
                let message = format!("the rollback needs every replica, because {why}; {}", missing.message);
                return Some(Rule::X4.waits(missing.code, message).remedied(remedies::NEEDS_EVERY_REPLICA));
            }
        };
        let digest = evidence(self.intent.operation, &absence.members);
        let Some(excuse) = self.terms.excuses.iter().find(|excuse| excuse.evidence == digest) else {
            self.observed.evidence = Some(digest);
            return Some(Rule::X4.waits(missing.code, missing.message).remedied(remedies::ALLOW_UNREACHABLE));
        };
        self.admission.excused = Some(Box::new(Excused(absence, excuse.uid.clone())));
        // Older publications of the target are waiting for the same replicas.
        self.intent.behind = None;
        None
    }

    /// None unless this is a rollback that has sent nothing, and that only silent replicas keep from starting.
    fn absence(&self, record: &FullRecord, read: &AuthorityRead) -> Option<Result<Absence, &'static str>> {
        let is_own = record.operation == self.intent.operation;
        let may_start = record.phase.is_final() || (is_own && record.phase == Phase::Prepared);
        if !may_start || self.is_in_set() || !read.failures.iter().all(|(_, failure)| failure.is_silence()) {
            return None;
        }
        let generations = record.generations();
        let kept = retention::restored(&self.intent.names, &self.terms.retention, &generations).ok()??;
        Some(Absence::of(record, kept, &self.terms, read))
    }

    /// Whether the record was prepared without other replicas than those that are excused now.
    pub(crate) fn absence_has_changed(&self) -> bool {
        let excused = self.admission.excused.as_deref().map(|Excused(absence, _)| &absence.members);
        excused != self.extension.absent.as_deref().map(|absent| &absent.members)
    }

    /// Takes the absent replicas out of what admission and the last check read.
    pub(crate) fn leave_out_absent(&mut self, state: &State, reply: &mut Reply) {
        let (Some(Excused(absence, _)), State::Admitting(..) | State::LastCheck(..)) =
            (self.admission.excused.as_deref(), state)
        else {
            return;
        };
        self.activity.iter_mut().for_each(|activity| absence.narrow_activity(activity));
        match reply {
            Reply::Input(Input::Members(answer)) => absence.narrow_members(answer),
            Reply::Input(Input::Preflight(answer)) => absence.narrow_preflight(answer),
            Reply::Read(Answer::Contents(_, answer)) => absence.narrow_contents(answer),
            _ => {}
        }
    }

    /// Takes the record for all replicas, although admission has seen only those that respond.
    pub(crate) fn prepare_excused(
        &mut self,
        slot: &FullSlot,
        Excused(absence, verdict): Excused,
        admitted: Admitted,
        tick: &Tick,
    ) -> Next {
        let Some(admitted) = absence.bind(admitted, &slot.record) else {
            let message = "the replicas that respond have changed; retrying";
            return self.end_with(Rule::B2.waits(ErrorCode::EndpointUnavailable, message), tick);
        };
        let format = record_format(&self.facades);
        let prepared = self.intent.prepare(Some(slot), admitted, format, tick.now, &tick.random);
        let prepared = prepared.and_then(|mut record| {
            record.extension.absent = Some(Box::new(Absent { members: absence.members, verdict }));
            check_size(&record).map(|()| record)
        });
        match prepared {
            Ok(prepared) => self.take_slot(Some(slot), prepared.into(), tick),
            Err(finding) => self.end_with(finding, tick),
        }
    }

    /// Ends a pass that has found the restored table on every replica except absent ones. Somebody must bring those back.
    pub(crate) fn wait_for_absent(&mut self, record: &FullRecord, tick: &Tick) -> Option<Next> {
        let absent = &self.extension.absent.as_ref().filter(|_| record.phase == Phase::InProgress)?.members;
        let (inventory, states) = (&record.payload.inventory, &self.observed.states);
        let mut silent = Vec::new();
        for (server, state) in states.iter().filter(|(_, state)| **state != MemberState::Committed) {
            silent.push(
                inventory.name_of(absent.by_uuid(server).filter(|_| *state == MemberState::Unobserved)?),
            );
        }
        if silent.is_empty() {
            return None;
        }
        let message = format!(
            "{} of {} replicas serve the restored table; the rollback ends when the operator has verified {}",
            states.len() - silent.len(),
            states.len(),
            silent.join(", ")
        );
        let finding =
            Rule::X4.blocks(ErrorCode::EndpointUnavailable, message).remedied(remedies::ABSENT_REPLICA);
        let again = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        Some(self.finish(End::Stalled, vec![finding], again))
    }
}
