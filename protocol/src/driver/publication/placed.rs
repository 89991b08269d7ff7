//! V-4: a publication of a placed table. The driver takes the same steps, and sees only the holders.
//!
//! A candidate that is not on exactly the holders is brought there by a transition, before the publication takes the record.

use super::overdue::Ended;
use super::{Call, Driver, End, Input, Next, Reply, Requeue, State, Tick};
use crate::admission::placed::{Located, appeared, in_force, locate};
use crate::admission::{inventory, read_failures};
use crate::driver::placement::{self, Goal, Outcome};
use crate::driver::verdict::SlotName;
use crate::observation::inventory::Member;
use crate::observation::members::MembersAnswer;
use crate::observation::others::Others;
use crate::record::Slot;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// A transition that has ended asks for a much longer pause than a publication can use.
const PAUSE_MS_MAX: u64 = 2_000;

/// What a pass remembers about a placed target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Placed {
    /// Of this pass's admission.
    located: Option<Box<Located>>,
    /// The other members for which alone a statement was waiting at the last scan.
    awaited: Vec<Member>,
    /// A transition has ended in this pass.
    fitted: bool,
}

impl Driver {
    /// The members that take no part in the publication.
    pub(super) fn others(&self) -> &Others {
        self.placed.located.as_ref().map_or(&self.extension.others, |located| &located.others)
    }

    /// Every answer passes through here before a rule sees it.
    pub(super) fn narrow(&mut self, state: &State, reply: &mut Reply) {
        let (names, declared) = (&self.intent.names, self.intent.declared_internal_replication);
        if let (State::Admitting(slot), Reply::Input(Input::Members(answer))) = (state, &mut *reply) {
            let restores = self.terms.retention.restores;
            let placement = in_force(slot.as_ref(), &self.extension, restores);
            let located = placement.map(|it| locate(names, (declared, restores.is_some()), &it, answer));
            self.placed.located = located.map(Box::new);
            return;
        }
        let Some(placement) = self.extension.placement.as_deref() else { return };
        let moving = self.seen_slot.as_ref().map(|slot| &slot.record);
        let moving = moving.filter(|record| record.is_move() && !record.phase.is_final());
        match (state, reply, moving) {
            (State::Moving(_), Reply::Input(Input::Members(answer)), _) => {
                if let Ok(cluster) = inventory(&names.cluster, declared, answer) {
                    placement.others_in(&cluster).lend_target(&names.target, answer);
                }
            }
            (_, Reply::Input(Input::Members(answer)), Some(record)) => self.extension.narrow(record, answer),
            (_, Reply::Input(Input::Members(answer)), None) => self.others().narrow(answer),
            (_, Reply::Input(Input::Scan(Ok(rows))), None) => {
                self.placed.awaited = self.others().narrow_queue(rows);
            }
            _ => {}
        }
    }

    /// What ends an admission before the holders' tables are judged.
    pub(super) fn judge_placement(&mut self, slot: Option<&Slot>, tick: &Tick) -> Option<Next> {
        let Located { lacking, against, warnings, .. } = *self.placed.located.clone()?;
        self.warnings.retain(|warning| !warning.is_about(Rule::V4));
        self.warnings.extend(warnings);
        if !against.is_empty() {
            return Some(self.give_up_unheld(against, tick));
        }
        // the holders have changed since the table was retained.
        (!lacking.is_empty()).then(|| self.fit_candidate(slot, tick))
    }

    /// The candidate is complete on the holders, and nothing writes to it. Its other copies go now.
    pub(super) fn reclaim_candidate(&mut self, slot: Option<&Slot>, tick: &Tick) -> Option<Next> {
        let is_spread = !self.placed.located.as_ref()?.surplus.is_empty();
        is_spread.then(|| self.fit_candidate(slot, tick))
    }

    fn fit_candidate(&mut self, slot: Option<&Slot>, tick: &Tick) -> Next {
        if self.intent.suspended || tick.stopping {
            return self.held_back(tick);
        }
        if self.placed.fitted {
            let message = "candidate: its replicas are not yet those of the target; retrying";
            return self.give_up(Rule::V4.waits(ErrorCode::CandidateNotConverged, message), tick);
        }
        // A transition names only candidates, so a retained table first gets the rollback's name.
        self.stage(slot).unwrap_or_else(|| self.place(Goal::Candidate(self.intent.names.candidate.clone())))
    }

    /// Goes on with a candidate's transition that holds the record. There may be no TablePlacement to do that.
    pub(super) fn resume_transition(&mut self, slot: &Slot) -> Option<Next> {
        let candidate = self.candidate_in_transition(slot)?;
        let owner = &slot.record.payload.owner;
        if owner.uid == self.intent.owner.uid {
            let stops = self.gives_up() || self.intent.denied.is_some();
            return Some(self.place(if stops { Goal::End } else { Goal::Candidate(candidate) }));
        }
        (owner.kube_uid == self.intent.owner.kube_uid && !self.gives_up()).then(|| {
            self.state = State::AskingOwner(slot.clone());
            Call::OwnerGone(owner.clone()).into()
        })
    }

    /// As in C-11, but the transition is finished first.
    pub(super) fn adopt_transition(&mut self, slot: &Slot, owner_gone: Option<bool>) -> Option<Next> {
        let candidate = self.candidate_in_transition(slot)?;
        owner_gone?.then(|| self.place(Goal::Candidate(candidate)))
    }

    fn candidate_in_transition(&self, slot: &Slot) -> Option<String> {
        slot.record.open_transition(&self.extension)?.candidate.clone()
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
    pub(super) fn transition_passed(&mut self, state: &State, outcome: Outcome, tick: &Tick) -> Next {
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
                    return self.give_up_all(outcome.findings, tick);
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

    /// D-1.
    pub(super) fn appeared_elsewhere(&self, slot: &Slot, answer: &MembersAnswer) -> Option<Finding> {
        let payload = &slot.record.payload;
        appeared(&payload.names, &self.extension.others, &payload.inventory, answer)
    }

    /// Ends a pass that waits only for members that are not holders, which no other finding would name.
    pub(super) fn wait_for_others(
        &mut self,
        (end, findings, requeue): &Ended,
        slot: &Slot,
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
