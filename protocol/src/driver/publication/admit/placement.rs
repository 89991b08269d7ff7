//! V-4: a publication of a placed table. The driver takes the same steps, and sees only the holders.
//!
//! A candidate that is not on exactly the holders is brought there by a transition, before the publication takes the record.

use crate::admission::{inventory, read_failures};
use crate::driver::placement::{self, Goal, Outcome};
use crate::driver::publication::observe::overdue::Ended;
use crate::driver::publication::{Driver, End, Input, Next, Reply, Requeue, State, Tick};
use crate::driver::verdict::SlotName;
use crate::observation::inventory::Member;
use crate::observation::members::MembersAnswer;
use crate::record::FullSlot;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// A transition that has ended asks for a much longer pause than a publication can use.
const PAUSE_MS_MAX: u64 = 2_000;

/// What a pass remembers about a placed target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Placed {
    /// The other members for which alone a statement was waiting at the last scan.
    awaited: Vec<Member>,
    /// A transition has ended in this pass.
    fitted: bool,
}

impl Driver {
    /// Every answer passes through here before a rule sees it.
    pub(crate) fn narrow(&mut self, state: &State, reply: &mut Reply) {
        let (names, declared) = (&self.intent.names, self.intent.declared_internal_replication);
        let Some(placement) = self.extension.placement.as_deref() else { return };
        let moving = self.seen_slot.as_ref().map(|slot| &slot.record);
        let moving = moving.filter(|record| record.is_move() && !record.phase.is_final());
        match (state, reply, moving) {
            // Admission finds the holders by itself.
            (State::Admitting(..), ..) => {}
            (State::Moving(_), Reply::Input(Input::Members(answer)), _) => {
                if let Ok(cluster) = inventory(&names.cluster, declared, answer) {
                    placement.others_in(&cluster).lend_target(&names.target, answer);
                }
            }
            (_, Reply::Input(Input::Members(answer)), Some(record)) => record.narrow(answer),
            (_, Reply::Input(Input::Members(answer)), None) => self.extension.others.narrow(answer),
            (_, Reply::Input(Input::Scan(Ok(rows))), None) => {
                self.placed.awaited = self.extension.others.narrow_queue(rows);
            }
            _ => {}
        }
    }

    /// Copies the candidate to the holders that lack it, and reclaims its other copies.
    pub(crate) fn fit_candidate(&mut self, slot: Option<&FullSlot>, tick: &Tick) -> Next {
        if self.intent.suspended || tick.stopping {
            return self.held_back(tick);
        }
        if self.placed.fitted {
            let message = "candidate: its replicas are not yet those of the target; retrying";
            return self.end_with(Rule::V4.waits(ErrorCode::CandidateNotConverged, message), tick);
        }
        // A transition names only candidates, so a retained table first gets the rollback's name.
        self.stage(slot).unwrap_or_else(|| self.place(Goal::Candidate(self.intent.names.candidate.clone())))
    }

    /// Goes on with a candidate's transition that holds the record. There may be no TablePlacement to do that.
    pub(crate) fn resume_transition(&mut self, slot: &FullSlot, tick: &Tick) -> Option<Next> {
        let candidate = self.candidate_in_transition(slot)?;
        let owner = &slot.record.payload.owner;
        if owner.uid == self.intent.owner.uid {
            let stops = self.gives_up() || self.intent.denied.is_some();
            return Some(self.place(if stops { Goal::End } else { Goal::Candidate(candidate) }));
        }
        (!self.gives_up()).then(|| self.ask_for_owner(slot.clone(), tick))
    }

    /// As in C-11, but the transition is finished first.
    pub(crate) fn adopt_transition(&mut self, slot: &FullSlot, owner_gone: Option<bool>) -> Option<Next> {
        let candidate = self.candidate_in_transition(slot)?;
        owner_gone?.then(|| self.place(Goal::Candidate(candidate)))
    }

    fn candidate_in_transition(&self, slot: &FullSlot) -> Option<String> {
        slot.record.open_transition()?.candidate.clone()
    }

    /// What [`Next::Place`] keeps between passes.
    pub(crate) fn placing(&mut self) -> &mut placement::Remembered {
        &mut self.retries.placing
    }

    fn place(&mut self, goal: Goal) -> Next {
        let intent = &self.intent;
        let slot = SlotName {
            root: intent.root,
            cluster: intent.names.cluster.clone(),
            database: intent.names.database.clone(),
            target: intent.names.target.clone(),
            declared_internal_replication: intent.declared_internal_replication,
        };
        let request = placement::Request::new(slot, intent.owner.clone(), goal);
        self.state = State::Placing;
        Next::Place(Box::new(request))
    }

    /// When the transition has ended, the pass starts over.
    pub(crate) fn transition_passed(&mut self, state: &State, outcome: Outcome, tick: &Tick) -> Next {
        self.moves.written += outcome.writes;
        match (state, outcome.state) {
            (State::Placing, placement::State::Settled)
                if outcome.findings.is_empty() && !self.placed.fitted =>
            {
                self.placed = Placed { fitted: true, ..Placed::default() };
                self.moved()
            }
            (State::Placing, placement::State::Held) => self.held_back(tick),
            (State::Placing, placement::State::Settled | placement::State::Unsettled) => {
                if !outcome.findings.is_empty() {
                    return self.end_with_all(outcome.findings, tick);
                }
                let pause = outcome.requeue_ms.min(PAUSE_MS_MAX);
                // A deleted object waits without a finding, so that it stays until its transition has ended.
                let progress = outcome.progress.first().filter(|_| !self.gives_up()).map(|progress| {
                    let message =
                        format!("candidate: moving it to the replicas that hold the target: {progress}");
                    Rule::V4.waits(ErrorCode::CandidateNotConverged, message)
                });
                self.finish(End::Waiting, progress.into_iter().collect(), Requeue::AfterMs(pause))
            }
            _ => self.halt(),
        }
    }

    /// Ends a pass that waits only for members that are not holders, which no other finding would name.
    pub(crate) fn wait_for_others(
        &mut self,
        (end, findings, requeue): &Ended,
        slot: &FullSlot,
        answer: &MembersAnswer,
        overdue: bool,
    ) -> Option<Next> {
        let holders = &slot.record.payload.inventory;
        if self.extension.others.is_empty()
            || !findings.is_empty()
            || answer.members.len() < holders.members.len()
        {
            return None;
        }
        let behind = self.placed.awaited.first().filter(|_| overdue).map(|other| {
            let other = self.extension.whole(holders).name_of(other);
            let message = format!(
                "{other} does not hold the table, but must finish the statement too; check its DDL queue"
            );
            Rule::V4.waits(ErrorCode::CleanupBlocked, message)
        });
        let finding = read_failures(&answer.failures).or(behind)?;
        Some(self.finish(*end, vec![finding], *requeue))
    }
}
