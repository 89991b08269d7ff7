//! The driver: a sans-IO state machine that says which port call comes next and takes its result.
//!
//! One pass serves one operation. It goes through the folders in this order, and may end in any of them:
//!
//! - `admit/` finds out whose the Keeper record is, runs admission, and takes the record.
//! - `dispatch/` runs the last check, writes the record, and sends a statement.
//! - `observe/` reads what the statement did. The cleanup then goes through `dispatch/` again.
//! - `repair/` finishes or reverts a swap that only some replicas made.
//! - `outcome/` turns the end of the pass into a report, and keeps what the next pass needs.
//!
//! `in_set/` stops the driver of a set's table until the other tables have come as far.
//!
//! A stage owns what it needs when its call is answered, and returns what happens next (`stage.rs`). What outlives a stage is
//! in `pass.rs`. [`Driver`] only routes.
//!
//! `Clone + Hash` (the permit leaves by value inside [`Call::Send`] and is never part of the state), so that a
//! model checker can run exactly this code.

mod admit;
mod call;
mod dispatch;
mod in_set;
mod observe;
mod outcome;
mod pass;
mod record_read;
mod repair;
mod stage;

pub(crate) use admit::ownership::abandoned;
pub use call::{Call, Input, Tick};
pub(crate) use call::{Next, Reply};
pub(crate) use dispatch::record_write::unwritten;
#[cfg(test)]
pub(crate) use in_set::gates::gates;
pub(crate) use in_set::gates::{Gate, SetStage};
pub use in_set::other_set::Met;
pub use outcome::conclusion::Conclusion;
pub use outcome::drop_retry::{AcceptedRetry, RetryStatus};
pub use outcome::object::{ObjectState, WaitedFor};
pub use outcome::report::{End, Held, Memory, Report, Requeue};
pub use outcome::requeue::troubled;
pub use outcome::retries::Retries;
pub use outcome::tracker::Tracker;
pub(crate) use record_read::{judge as read_record, judge_at as read_record_at, lost_authority};
pub use repair::Progress;
pub(super) use repair::new_table::places;

use crate::admission::Terms;
use crate::admission::activity::ActivityAnswer;
use crate::authority::refusal::Refusal;
use crate::driver::due::Upkeep;
use crate::driver::intent::Intent;
use crate::types::identity::ServerUuid;
use admit::{Admitting, prepare};
use dispatch::last_check::LastCheck;
use dispatch::record_write::After;
use observe::Observing;
use pass::Pass;
use stage::{Ending, Stage, Then};

/// Dispatches that one pass may make: publish, retire, drop, and one more.
const DISPATCHES_PER_PASS_MAX: u32 = 4;
/// Observations that a moving record may cost one pass.
const OBSERVATIONS_PER_PASS_MAX: u32 = 8;

/// First wait, doubled each time.
const BACKOFF_FIRST_MS: u64 = 250;
/// Up to 32 s while something is wrong.
const BACKOFF_DOUBLINGS_MAX: u32 = 7;
/// Up to 4 s in the first minute of a statement; a scan reads the whole queue, so a long wait is polled rarely.
const POLL_DOUBLINGS_MAX: u32 = 4;
const POLLS_OFTEN_MAX: u32 = 16;

/// One pass over one operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Driver {
    pub(crate) pass: Pass,
    stage: Stage,
}

impl Driver {
    /// Begins a pass.
    pub fn new(intent: Intent, memory: Memory) -> Self {
        Self { pass: Pass::new(intent, memory), stage: Stage::Start }
    }

    pub(crate) fn with_retries(mut self, retries: Retries) -> Self {
        self.pass.retries = retries;
        self
    }

    pub(crate) fn with_terms(mut self, terms: Terms) -> Self {
        self.pass.terms = terms;
        self
    }

    pub(crate) fn with_upkeep(mut self, upkeep: Upkeep) -> Self {
        self.pass.upkeep = Some(upkeep);
        self
    }

    /// Takes the result of the last call and gives the next one. Total: an input that does not fit the state ends
    /// the pass without an effect.
    pub fn next(&mut self, input: Input, tick: &Tick) -> Call {
        if let Next::Call(call) = self.step(Reply::Input(input), tick) {
            return call;
        }
        self.stage = Stage::Done;
        self.pass.finish(Ending::halted())
    }

    /// Like [`Self::next`], for a shell that can perform every call.
    pub(crate) fn step(&mut self, reply: Reply, tick: &Tick) -> Next {
        let pass = &mut self.pass;
        let mut then = std::mem::replace(&mut self.stage, Stage::Done).resume(pass, reply, tick);
        loop {
            then = match then {
                Then::Wait(stage, next) => {
                    self.stage = stage;
                    return observe::database::through_log(&self.pass, next, self.scan_server());
                }
                Then::ReadRecord(stage) => stage.asks(Call::ReadSlot(pass.intent.key().to_string())),
                Then::Take(slot, admitted) => prepare::take(pass, slot.as_ref(), admitted, tick),
                Then::Prepared(slot) => prepare::prepared(pass, slot, tick),
                Then::Release(slot, why) => prepare::give_back(&slot, why, tick),
                Then::Write(update) => update.begin(pass, tick),
                Then::Observe(slot) => Observing::begin(pass, slot, tick),
                Then::HoldBack => {
                    pass.hold(if tick.stopping { Held::Stopping } else { Held::Suspended }, tick)
                }
                Then::Trouble(findings) => pass.troubled(findings, tick),
                Then::End(ending) => return pass.finish(ending).into(),
            };
        }
    }

    /// Whether the shell must pass [`crate::driver::ports::Catalog::activity`] to [`Self::activity_read`] before it performs the
    /// [`Call::Members`] that it was just given.
    pub fn needs_activity(&self) -> bool {
        match &self.stage {
            Stage::Admitting(Admitting { facts, .. }) | Stage::LastCheck(LastCheck::Tables { facts, .. }) => {
                // Y-6: a rebuild deals with the writers itself.
                facts.members.is_none() && self.pass.terms.rebuild.is_none()
            }
            Stage::NewTableCheck(check) => check.needs_activity(),
            _ => false,
        }
    }

    /// Takes the answer that [`Self::needs_activity`] asked for.
    pub fn activity_read(&mut self, answer: ActivityAnswer) {
        match &mut self.stage {
            Stage::Admitting(Admitting { facts, .. }) | Stage::LastCheck(LastCheck::Tables { facts, .. }) => {
                facts.activity = Some(answer);
            }
            Stage::NewTableCheck(check) => check.activity = Some(answer),
            _ => {}
        }
    }

    /// Whether the pending [`Call::Members`] needs only [`crate::driver::ports::Catalog::states`].
    pub(crate) fn needs_only_states(&self) -> bool {
        matches!(self.stage, Stage::Observing(Observing::Members { .. }))
    }

    /// The server that must answer the pending [`Call::Scan`]. Keeper shows a session its own writes, so only the initiator
    /// is sure to see an entry that it created.
    pub(crate) fn scan_server(&self) -> Option<&ServerUuid> {
        let confirming = matches!(self.stage, Stage::RefusalCheck(_));
        self.pass.retries.refused.as_ref().filter(|_| confirming).map(|(refusal, _)| &refusal.server)
    }

    /// Tells the driver, before [`Input::Sent`], whether the initiator refused the statement.
    pub(crate) fn note_refusal(&mut self, refusal: Option<Refusal>) {
        if let Stage::Sending(sending) = &self.stage {
            sending.note_refusal(&mut self.pass.retries, refusal);
        }
    }
}
