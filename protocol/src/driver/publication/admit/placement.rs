//! V-4: a publication of a placed table. The driver takes the same steps, and sees only the holders.
//!
//! A candidate that is not on exactly the holders is brought there by a transition, before the publication takes the record.

use super::moving;
use crate::driver::placement::{Outcome, Request, State};
use crate::driver::publication::admit::owner::AskingOwner;
use crate::driver::publication::{End, Pass, PortAnswer, PortCall, Requeue, Stage, Then, Tick};
use crate::driver::verdict::RecordName;
use crate::observation::inventory::Replica;
use crate::observation::replicas::ReplicasAnswer;
use crate::observation::unread::read_failures;
use crate::placement::Goal;
use crate::record::{Record, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// A transition that has ended asks for a much longer pause than a publication can use.
const PAUSE_MS_MAX: u64 = 2_000;

/// What a pass remembers about a placed target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Placed {
    /// The other replicas for which alone a statement was waiting at the last scan.
    awaited: Vec<Replica>,
    /// A transition has ended in this pass.
    fitted: bool,
}

/// Hides the replicas that do not hold the table before a rule sees the reply.
pub(crate) fn narrow(pass: &mut Pass, plans_move: bool, reply: &mut PortAnswer) {
    let Some(placement) = pass.extension.placement.as_deref() else { return };
    let moving = pass.seen_record.as_ref().map(|stored| &stored.record);
    let moving = moving.filter(|record| record.is_move() && !record.phase.is_final());
    match (reply, moving) {
        (PortAnswer::Replicas { replicas: answer, .. }, _) if plans_move => {
            if let Ok(cluster) = pass.inventory(answer) {
                placement.others_in(&cluster).lend_target(&pass.intent.names.target, answer);
            }
        }
        (PortAnswer::Replicas { replicas: answer, .. }, Some(record)) => record.narrow(answer),
        (PortAnswer::Replicas { replicas: answer, .. }, None) => pass.extension.others.narrow(answer),
        (PortAnswer::Scan(Ok(rows)), None) => {
            pass.placed.awaited = pass.extension.others.narrow_queue(rows);
        }
        _ => {}
    }
}

/// Copies the candidate to the holders that lack it, and reclaims its other copies.
pub(super) fn fit_candidate(pass: &mut Pass, stored: Option<&StoredRecord>, tick: &Tick) -> Then {
    if pass.intent.suspended || tick.stopping {
        return Then::HoldBack;
    }
    if pass.placed.fitted {
        let message = "candidate: its replicas are not yet those of the target; retrying";
        return Rule::V4.waits(ErrorCode::CandidateNotConverged, message).into();
    }
    // A transition names only candidates, so a retained table first gets the rollback's name.
    moving::to_candidate_name(pass, stored)
        .unwrap_or_else(|| begin(pass, Goal::Candidate(pass.intent.names.candidate.clone())))
}

/// Goes on with a candidate's transition that holds the record. There may be no TablePlacement to do that.
pub(super) fn continue_transition(pass: &mut Pass, stored: &StoredRecord, tick: &Tick) -> Option<Then> {
    let candidate = candidate_in_transition(stored)?;
    let owner = &stored.record.payload.owner;
    if owner.uid == pass.intent.owner.uid {
        let stops = pass.gives_up() || pass.intent.denied.is_some();
        return Some(begin(pass, if stops { Goal::End } else { Goal::Candidate(candidate) }));
    }
    (!pass.gives_up()).then(|| AskingOwner::begin(pass, stored.clone(), tick))
}

pub(super) fn candidate_in_transition(stored: &StoredRecord) -> Option<String> {
    stored.record.open_transition()?.candidate.clone()
}

pub(super) fn begin(pass: &Pass, goal: Goal) -> Then {
    let intent = &pass.intent;
    let stored = RecordName {
        root: intent.root,
        cluster: intent.names.cluster.clone(),
        database: intent.names.database.clone(),
        target: intent.names.target.clone(),
        declared_internal_replication: intent.declared_internal_replication,
    };
    let request = Request::new(stored, intent.owner.clone(), goal);
    Stage::Placing.asks(PortCall::Place(Box::new(request), pass.retries.placing.clone()))
}

/// When the transition has ended, the pass starts over.
pub(crate) fn resume(pass: &mut Pass, outcome: Outcome) -> Then {
    pass.move_writes += outcome.writes;
    match outcome.state {
        State::Settled | State::Unsettled if !outcome.findings.is_empty() => Then::Trouble(outcome.findings),
        State::Settled if !pass.placed.fitted => {
            pass.placed = Placed { fitted: true, ..Placed::default() };
            moving::start_over(pass)
        }
        State::Settled | State::Unsettled => {
            let pause = outcome.requeue_ms.min(PAUSE_MS_MAX);
            // A deleted object waits without a finding, so that it stays until its transition has ended.
            let progress = outcome.progress.first().filter(|_| !pass.gives_up()).map(|progress| {
                let message =
                    format!("candidate: moving it to the replicas that hold the target: {progress}");
                Rule::V4.waits(ErrorCode::CandidateNotConverged, message)
            });
            Then::end(End::Waiting, progress.into_iter().collect(), Requeue::AfterMs(pause))
        }
        State::Held => Then::HoldBack,
        _ => Then::halt(),
    }
}

impl Placed {
    /// The pass waits only for replicas that are not holders, which no other finding would name.
    pub(crate) fn awaited(&self, record: &Record, answer: &ReplicasAnswer, overdue: bool) -> Option<Finding> {
        if record.extension.others.is_empty()
            || answer.replicas.len() < record.payload.inventory.replicas.len()
        {
            return None;
        }
        let behind = self.awaited.first().filter(|_| overdue).map(|other| {
            let other = record.cluster().name_of(other);
            let message = format!(
                "{other} does not hold the table, but must finish the statement too; check its DDL queue"
            );
            Rule::V4.waits(ErrorCode::CleanupBlocked, message)
        });
        read_failures(&answer.failures).or(behind)
    }
}
