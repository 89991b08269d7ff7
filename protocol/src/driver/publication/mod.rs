//! The driver of a publication. It does no I/O: it says which port to call next, and takes the answer (`call.rs`).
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
//! in `pass_state.rs`. [`Driver`] only routes.
//!
//! `Clone + Hash` (the permit leaves by value inside the call that sends its statement and is never part of the state), so that a
//! model checker can run exactly this code.

mod admit;
mod call;
mod dispatch;
mod in_set;
mod observe;
pub(crate) mod outcome;
mod pass_state;
mod repair;
mod stage;

pub use call::{PortAnswer, PortCall, Tick};
pub(crate) use dispatch::record_write::unwritten;
#[cfg(test)]
pub(crate) use in_set::gates::gates;
pub(crate) use in_set::gates::{Gate, SetStage};
pub use in_set::other_set::SetConflicts;
pub use outcome::conclusion::{Conclusion, Following};
pub use outcome::drop_retry::{AcceptedRetry, RetryStatus};
pub use outcome::object::{ObjectState, WaitedFor};
pub use outcome::receipt::history;
pub use outcome::report::{End, Held, Report};
pub use outcome::requeue::troubled;
pub use outcome::retries::Retries;
pub use outcome::tracker::Tracker;
pub use repair::Progress;

use crate::driver::due::Upkeep;
use crate::driver::intent::Intent;
use crate::driver::{Memory, Requeue, record_read};
use admit::prepare;
use dispatch::record_write::After;
use observe::Observing;
pub(crate) use pass_state::Pass;
pub(crate) use stage::Stage;
use stage::{Ending, Then};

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
    pub(crate) stage: Stage,
}

impl Driver {
    /// Begins a pass.
    pub fn new(intent: Intent, memory: Memory) -> Self {
        Self { pass: Pass::new(intent, memory), stage: Stage::Start }
    }

    /// Goes on with what earlier passes have tried.
    pub fn with_retries(mut self, retries: Retries) -> Self {
        self.pass.retries = retries;
        self
    }

    /// What this pass and earlier ones have tried.
    pub fn retries(&self) -> &Retries {
        &self.pass.retries
    }

    pub(crate) fn with_upkeep(mut self, upkeep: Upkeep) -> Self {
        self.pass.upkeep = Some(upkeep);
        self
    }

    /// Takes the answer to the last call, and gives the next call. An answer that does not fit ends the pass without an effect.
    pub fn step(&mut self, reply: PortAnswer, tick: &Tick) -> PortCall {
        let pass = &mut self.pass;
        let mut then = std::mem::replace(&mut self.stage, Stage::Done).resume(pass, reply, tick);
        loop {
            then = match then {
                Then::Wait(stage, call) => {
                    self.stage = stage;
                    return observe::database::through_log(&self.pass, call);
                }
                Then::ReadRecord(stage) => stage.asks(PortCall::ReadRecord(pass.intent.key().to_string())),
                Then::Take(stored, admitted) => prepare::take(pass, stored.as_ref(), admitted, tick),
                Then::Prepared(stored) => prepare::prepared(pass, stored, tick),
                Then::Release(stored, why) => prepare::give_back(&stored, why, tick),
                Then::Write(update) => update.begin(pass, tick),
                Then::Observe(stored) => Observing::begin(pass, stored, tick),
                Then::HoldBack => {
                    pass.hold(if tick.stopping { Held::Stopping } else { Held::Suspended }, tick)
                }
                Then::Trouble(findings) => pass.troubled(findings, tick),
                Then::End(ending) => return PortCall::Finish(pass.finish(ending)),
            };
        }
    }
}
