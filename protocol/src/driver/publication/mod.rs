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
//! `Clone + Hash` (the permit leaves by value inside [`Call::Send`] and is never part of the state), so that a
//! model checker can run exactly this code.

mod admit;
mod call;
mod dispatch;
mod in_set;
mod observe;
mod outcome;
mod record_read;
mod repair;
mod state;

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
pub(crate) use record_read::{judge as read_record, lost_authority};
pub use repair::Progress;
pub(super) use repair::new_table::places;

use crate::admission::Terms;
use crate::admission::activity::ActivityAnswer;
use crate::authority::control_table::FacadeSeen;
use crate::authority::read::AuthorityRead;
use crate::driver::examination::Answer;
use crate::driver::intent::{Intent, invariant};
use crate::observation::members::{MemberAnswer, MembersAnswer, MembersAsk, Scope};
use crate::receipt::Look;
use crate::record::{Extension, FullSlot};
#[cfg(test)]
use crate::strategy::exchange::classify::Classification;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use dispatch::record_write::After;
use state::State;
use std::collections::BTreeMap;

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
    intent: Intent,
    terms: Terms,
    memory: Memory,
    retries: Retries,
    state: State,
    admission: admit::Admission,
    moves: admit::retention::Moves,
    placed: admit::placement::Placed,
    observed: observe::Observed,
    repair_progress: Progress,
    set: in_set::gates::InSet,
    met: Met,
    /// The record as it was last read or written, which is the one that the next write replaces.
    seen_slot: Option<FullSlot>,
    extension: Extension,
    /// The server to write to and to read exactly: one that answered in this pass.
    server: Option<ServerUuid>,
    /// B-5: the facade as the last read of the slot showed it.
    facades: Vec<(ServerUuid, FacadeSeen)>,
    /// N-2: read just before the members, and judged with them.
    activity: Option<Box<ActivityAnswer>>,
    dispatched: u32,
    // The rest is only for the report.
    held: Option<Held>,
    warnings: Vec<Finding>,
    passed: Vec<Phase>,
    history: Vec<Look>,
    server_versions: BTreeMap<ServerUuid, String>,
}

impl Driver {
    /// Begins a pass.
    pub fn new(intent: Intent, memory: Memory) -> Self {
        Self {
            intent,
            terms: Terms::default(),
            memory,
            retries: Retries::default(),
            state: State::Start,
            admission: admit::Admission::default(),
            moves: admit::retention::Moves::default(),
            placed: admit::placement::Placed::default(),
            observed: observe::Observed::default(),
            repair_progress: Progress::default(),
            set: in_set::gates::InSet::default(),
            met: Met::default(),
            seen_slot: None,
            extension: Extension::default(),
            server: None,
            facades: Vec::new(),
            activity: None,
            dispatched: 0,
            held: None,
            warnings: Vec::new(),
            passed: Vec::new(),
            history: Vec::new(),
            server_versions: BTreeMap::new(),
        }
    }

    pub(crate) fn with_retries(self, retries: Retries) -> Self {
        Self { retries, ..self }
    }

    pub(crate) fn with_terms(self, terms: Terms) -> Self {
        Self { terms, ..self }
    }

    pub(crate) fn extension(&self) -> &Extension {
        &self.extension
    }

    pub(crate) fn retries(&self) -> &Retries {
        &self.retries
    }

    /// The phases written so far.
    pub(crate) fn passed(&self) -> &[Phase] {
        &self.passed
    }

    /// Takes the result of the last call and gives the next one. Total: an input that does not fit the state ends
    /// the pass without an effect.
    pub fn next(&mut self, input: Input, tick: &Tick) -> Call {
        match self.step(Reply::Input(input), tick) {
            Next::Call(call) => call,
            _ => self.finished(End::Halted, vec![invariant()], Requeue::Never),
        }
    }

    /// Like [`Self::next`], for a shell that can perform every call.
    pub(crate) fn step(&mut self, mut reply: Reply, tick: &Tick) -> Next {
        let state = std::mem::replace(&mut self.state, State::Done);
        self.narrow(&state, &mut reply);
        self.leave_out_absent(&state, &mut reply);
        let next = match (state, reply) {
            (State::Admitting(slot, facts), reply) => match self.facts_with(*facts, reply) {
                Some(facts) => self.admit(slot, facts, tick),
                None => self.halt(),
            },
            (State::LastCheck(slot, facts), reply) => match self.facts_with(*facts, reply) {
                Some(facts) => self.check_last(slot, facts, tick),
                None => self.halt(),
            },
            (state, Reply::Input(input)) => self.take(state, input, tick),
            (state, Reply::Placed(outcome)) => self.transition_passed(&state, *outcome, tick),
            (state, Reply::SentLocal(outcomes)) => self.sent_local(state, &outcomes, tick),
            (state, Reply::Synced(outcomes)) => self.partitions_synced(state, &outcomes, tick),
            (state, Reply::Read(Answer::Partitions(answer))) => self.partitions_read(state, &answer, tick),
            (state, Reply::Read(Answer::Database(answer))) => self.database_read(state, answer, tick),
            (State::CheckingNewTable(check), Reply::Read(Answer::Contents(_, answer))) => {
                self.new_contents_read(check, &answer, tick)
            }
            (_, Reply::Read(_)) => self.halt(),
        };
        self.through_database_log(next)
    }

    fn take(&mut self, state: State, input: Input, tick: &Tick) -> Next {
        if let Input::Members(answer) = &input {
            self.note_versions(answer);
        }
        match (state, input) {
            (State::Start, Input::Begin) => self.read_slot(State::ReadingSlot),
            (State::Stopped(gate, pending), Input::Begin) => self.go_on(gate, *pending, tick),
            (State::OtherSet(step), input) => self.other_set_answered(*step, input, tick),
            (State::AdmittingGuest, Input::Members(answer)) => self.guest_read(&answer, tick),
            (State::ReadingSlot, Input::Slot(read)) => self.slot_read(&read, tick),
            (State::LookingFirst(findings), Input::Members(answer)) => {
                self.looked_first(findings, &answer, tick)
            }
            (State::Confirming(findings), Input::Slot(read)) => self.confirmed(findings, &read, tick),
            (State::Moving(planned), Input::Members(answer)) => self.move_observed(planned, answer, tick),
            (State::Partitions(step), Input::Members(answer)) => {
                self.partition_members_read(*step, answer, tick)
            }
            (State::AskingOwner(slot), Input::OwnerGone(gone)) => self.owner_answered(slot, gone, tick),
            (State::Writing(cas, after), Input::Mutated(answer)) => {
                self.write_answered(cas, after, answer, tick)
            }
            (State::ReadingBack(cas, after), Input::Exact(read)) => {
                self.write_read_back(cas, read, after, tick)
            }
            (State::Witnessing(slot), Input::Witnessed(shown)) => self.witnessed(slot, shown, tick),
            (State::CheckingQueue(slot, cleanup), Input::Scan(rows)) => {
                self.queue_checked(slot, cleanup, &rows, tick)
            }
            (State::ConfirmingRefusal(slot, next), Input::Scan(rows)) => {
                self.refusal_scanned(slot, *next, &rows, tick)
            }
            (State::RevalidatingSlot(slot), Input::Slot(read)) => self.revalidated_slot(&slot, &read, tick),
            (State::CheckingNewTable(check), Input::Members(answer)) => {
                self.new_table_read(check, &answer, tick)
            }
            (State::Sending(slot), Input::Sent(outcome)) => self.sent(&slot, outcome, tick),
            (State::LookingBack(slot), Input::Members(answer)) => self.looked_back(&slot, &answer),
            (State::Rereading, Input::Slot(read)) => self.slot_reread(&read, tick),
            (State::ObservingQueue(slot), Input::Scan(rows)) => self.queue_read(slot, &rows),
            (State::ObservingMembers(slot, queues), Input::Members(answer)) => {
                self.read_slot(State::ObservingSlot(slot, queues, answer))
            }
            (State::ObservingSlot(slot, queues, answer), Input::Slot(read)) => {
                self.observed(slot, queues, &answer, &read, tick)
            }
            (State::Diagnosing(overdue), Input::Backlog(rows)) => {
                self.diagnosed(*overdue, rows.as_deref().ok())
            }
            _ => self.halt(),
        }
    }

    /// For the model checker: states that differ only in what a later report would say are one state.
    #[cfg(test)]
    pub(crate) fn forget_what_only_reports_show(&mut self) -> Option<Classification> {
        self.observed.queue_evidence = None;
        self.observed.evidence = None;
        self.observed.stuck = None;
        self.warnings.clear();
        self.admission.converged = false;
        self.admission.listed = None;
        self.passed.clear();
        (self.moves.written, self.moves.fenced) = (0, None);
        self.repair_progress = Progress::default();
        self.history.clear();
        self.observed.looked_at_version = None;
        self.server_versions.clear();
        self.observed.states.clear();
        self.observed.queues.clear();
        self.retries.keep_only_the_refusal();
        self.observed.class.take()
    }

    fn note_versions(&mut self, answer: &MembersAnswer) {
        let version = |m: &MemberAnswer| (m.server_uuid.clone(), m.server_version.clone());
        self.server_versions.extend(answer.members.iter().map(version));
    }

    fn ask(&self, scope: Scope, names: Vec<String>) -> MembersAsk {
        MembersAsk {
            scope,
            cluster: self.intent.names.cluster.clone(),
            database: self.intent.names.database.clone(),
            names,
            health_of: None,
            count_of: None,
        }
    }

    fn read_slot(&mut self, then: State) -> Next {
        self.state = then;
        Call::ReadSlot(self.intent.key().to_string()).into()
    }

    fn judge(&mut self, read: &AuthorityRead, tick: &Tick) -> Result<record_read::SlotRead, Finding> {
        let since = *self.memory.stale_since.get_or_insert(tick.now.boot_ms);
        match record_read::judge(&self.intent, read, tick.now.boot_ms.saturating_sub(since)) {
            Ok(found) => {
                self.memory.stale_since = None;
                self.server = Some(found.server.clone());
                self.facades.clone_from(&found.facades);
                self.extension =
                    found.slot.as_ref().map(|slot| slot.record.extension.clone()).unwrap_or_default();
                self.note_known(found.slot.as_ref());
                self.forget_settled_refusal(found.slot.as_ref());
                Ok(found)
            }
            Err(finding) => {
                if !finding.is_about(Rule::C13) && finding.code != ErrorCode::AuthorityLost {
                    self.memory.stale_since = None;
                }
                Err(finding)
            }
        }
    }

    /// The record of an own, dispatched operation, read once more after a statement or a discarded observation.
    fn slot_reread(&mut self, read: &AuthorityRead, tick: &Tick) -> Next {
        match self.judge(read, tick) {
            Err(finding) => self.end_with(finding, tick),
            Ok(found) => match found.slot {
                Some(slot) if self.follows(&slot.record) => self.observe(slot, tick),
                _ => self.finish(End::Waiting, vec![], Requeue::Now),
            },
        }
    }

    /// F-3: bounded exponential backoff with jitter.
    pub(super) fn backoff(&mut self, doublings_max: u32, tick: &Tick) -> Requeue {
        Requeue::AfterMs(self.memory.backoff(doublings_max, &tick.random))
    }
}
