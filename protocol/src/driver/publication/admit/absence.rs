//! the steps of a rollback that a verdict lets start without the replicas that do not respond.
//!
//! Such a rollback makes no move. It exchanges the target with the retained table under its present name, so an absent replica
//! has one statement to catch up on, and the record is held from before that statement until every replica is verified.

use super::Admission;
use crate::admission::absence::{Absence, evidence};
use crate::admission::{Admitted, retention};
use crate::authority::read::AuthorityRead;
use crate::driver::examination::{Answer, Facts};
use crate::driver::intent::check_size;
use crate::driver::publication::{Pass, Tick};
use crate::record::{Absent, Record, StoredRecord};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use crate::types::remedies;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// The replicas that this pass goes without.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Excused {
    absence: Absence,
    /// UID of the verdict that allows it.
    verdict: String,
}

impl Excused {
    /// Takes the absent replicas out of what admission and the last check read.
    pub(super) fn narrow(&self, facts: &mut Facts, answer: &mut Answer) {
        facts.activity.iter_mut().for_each(|activity| self.absence.narrow_activity(activity));
        facts.creations.iter_mut().for_each(|creations| self.absence.narrow_creations(creations));
        match answer {
            Answer::Replicas(replicas) => self.absence.narrow_replicas(replicas),
            Answer::Preflight(preflight) => self.absence.narrow_preflight(preflight),
            Answer::Contents(_, contents) => self.absence.narrow_contents(contents),
            Answer::Creations(creations) => self.absence.narrow_creations(creations),
            _ => {}
        }
    }

    /// The record binds all replicas, although admission has seen only those that respond.
    pub(super) fn record(
        &self,
        pass: &Pass,
        over: &StoredRecord,
        admitted: Admitted,
        tick: &Tick,
    ) -> Result<Record, Finding> {
        let Some(admitted) = self.absence.bind(admitted, &over.record) else {
            let message = "the replicas that respond have changed; retrying";
            return Err(Rule::B2.waits(ErrorCode::EndpointUnavailable, message));
        };
        let mut record = pass.intent.prepare(Some(over), admitted, tick.now, &tick.random)?;
        let absent = Absent { replicas: self.absence.replicas.clone(), verdict: self.verdict.clone() };
        record.extension.absent = Some(Box::new(absent));
        check_size(&record).map(|()| record)
    }
}

/// `missing` says who did not answer this read of the record. It stands unless a verdict excuses exactly those replicas.
pub(crate) fn unexcused(
    pass: &mut Pass,
    stored: Option<&StoredRecord>,
    read: &AuthorityRead,
    missing: Option<Finding>,
) -> Option<Finding> {
    pass.admission.excused = None;
    let missing = missing?;
    let absence = match stored.and_then(|stored| absence(pass, &stored.record, read)) {
        None => return Some(missing),
        Some(Ok(absence)) => absence,
        Some(Err(why)) => {
            let message = format!("the rollback needs every replica, because {why}; {}", missing.message);
            return Some(Rule::X4.waits(missing.code, message).remedied(remedies::NEEDS_EVERY_REPLICA));
        }
    };
    let digest = evidence(pass.intent.operation, &absence.replicas);
    let Some(excuse) = pass.intent.terms.excuses.iter().find(|excuse| excuse.evidence == digest) else {
        pass.report.evidence = Some(digest);
        return Some(Rule::X4.waits(missing.code, missing.message).remedied(remedies::ALLOW_UNREACHABLE));
    };
    pass.admission.excused = Some(Box::new(Excused { absence, verdict: excuse.uid.clone() }));
    // Older publications of the target are waiting for the same replicas.
    pass.intent.behind = None;
    None
}

/// None unless this is a rollback that has sent nothing, and that only silent replicas keep from starting.
fn absence(pass: &Pass, record: &Record, read: &AuthorityRead) -> Option<Result<Absence, &'static str>> {
    let is_own = record.operation == pass.intent.operation;
    let may_start = record.phase.is_final() || (is_own && record.phase == Phase::Prepared);
    if !may_start || pass.set.is_member() || !read.failures.iter().all(|(_, failure)| failure.is_silence()) {
        return None;
    }
    let generations = record.generations();
    let kept = retention::restored(&pass.intent.names, &pass.intent.terms.retention, &generations).ok()??;
    Some(Absence::of(record, kept, &pass.intent.terms, read))
}

/// Whether the record was prepared without other replicas than those that are excused now.
pub(crate) fn has_changed(admission: &Admission, record: &Record) -> bool {
    let excused = admission.excused.as_deref().map(|excused| &excused.absence.replicas);
    excused != record.extension.absent.as_deref().map(|absent| &absent.replicas)
}

/// Every replica has the restored table, except absent ones. Somebody must bring those back.
pub(crate) fn awaited(record: &Record, states: &BTreeMap<ServerUuid, ReplicaState>) -> Option<Finding> {
    let absent = &record.extension.absent.as_ref().filter(|_| record.phase == Phase::InProgress)?.replicas;
    let inventory = &record.payload.inventory;
    let mut silent = Vec::new();
    for (server, state) in states.iter().filter(|(_, state)| **state != ReplicaState::Committed) {
        silent
            .push(inventory.name_of(absent.by_uuid(server).filter(|_| *state == ReplicaState::Unobserved)?));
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
    Some(Rule::X4.blocks(ErrorCode::EndpointUnavailable, message).remedied(remedies::ABSENT_REPLICA))
}
