//! The driver: a sans-IO state machine that says which port call comes next and takes its result.
//!
//! One pass serves one operation: read the slot, admit or observe, decide, perform at most a few steps, report.
//! `Clone + Hash` (the permit leaves by value inside [`Call::Send`] and is never part of the state), so that a
//! model checker can run exactly this code.

mod activity;
mod again;
mod authority_read;
mod call;
mod checks;
mod conclusion;
mod database;
mod distribution;
mod doubt;
mod drop_retry;
mod ending;
mod explain;
mod first_look;
mod guest;
mod last_check;
mod local;
mod meeting;
mod object;
mod observe;
mod orphan;
mod overdue;
mod part;
mod partitions;
mod placed;
mod prepare;
mod queue_check;
mod references;
mod refused;
mod repair;
mod repair_check;
mod report;
mod retention;
mod retries;
mod review;
mod state;
mod swap;
mod tracker;

pub use again::troubled;
pub(crate) use authority_read::{judge as read_record, lost_authority};
pub use call::{Call, Input, Tick};
pub(crate) use call::{Next, Reply};
pub use conclusion::Conclusion;
pub use drop_retry::{AcceptedRetry, RetryStatus};
pub use meeting::Met;
pub use object::{ObjectState, WaitedFor};
#[cfg(test)]
pub(crate) use part::gates;
pub(crate) use part::{Gate, Stage};
pub use references::review_references;
pub use repair::Progress;
pub(super) use repair_check::places;
pub use report::{End, Held, Memory, Report, Requeue};
pub use retries::Retries;
pub(crate) use review::held_by;
pub use review::{Review, Standing, admission_ask, review, review_with, where_placed, where_retained};
pub(crate) use swap::unwritten;
pub use tracker::Tracker;

use crate::admission::Terms;
use crate::admission::activity::ActivityAnswer;
use crate::admission::checks::Audit;
use crate::authority::control_table::FacadeSeen;
use crate::authority::read::AuthorityRead;
use crate::driver::diagnose::Stuck;
use crate::driver::intent::{Intent, invariant};
use crate::observation::database::{DatabaseAnswer, ReplicatedDatabase, is_replicated};
use crate::observation::generation::GenerationIdentity;
use crate::observation::members::{MemberAnswer, MembersAnswer};
use crate::observation::queue::QueueView;
use crate::receipt::Look;
use crate::record::{Extension, Slot};
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::MemberState;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use state::State;
use std::collections::BTreeMap;
use swap::After;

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
    moves: retention::Moves,
    part: part::Part,
    met: Met,
    repair_progress: Progress,
    placed: placed::Placed,
    state: State,
    /// The server to write to and to read exactly: one that answered in this pass.
    server: Option<ServerUuid>,
    /// B-5: the facade as the last read of the slot showed it.
    facades: Vec<(ServerUuid, FacadeSeen)>,
    dispatched: u32,
    /// D-5: when this observation began, before its scan (monotonic).
    looked_at: u64,
    observed: u32,
    doubt: doubt::Doubt,
    /// J-1: what the last scan said.
    queue_evidence: Option<Digest>,
    evidence: Option<Digest>,
    stuck: Option<Stuck>,
    held: Option<Held>,
    warnings: Vec<Finding>,
    /// N-2: read just before the members, and judged with them.
    activity: Option<Box<ActivityAnswer>>,
    /// P-6: the database that admission found, until it has judged the tables.
    admitted_database: Option<ReplicatedDatabase>,
    /// P-6: read at the start of an observation, and judged with the members.
    observed_database: Option<Box<DatabaseAnswer>>,
    audit: Option<Box<Audit>>,
    referenced: references::OtherSide,
    converged: bool,
    passed: Vec<crate::types::phase::Phase>,
    /// For the receipt alone.
    history: Vec<Look>,
    looked_at_version: Option<u64>,
    /// What the target is before the slot is taken.
    target: Option<GenerationIdentity>,
    candidate: Option<GenerationIdentity>,
    server_versions: BTreeMap<ServerUuid, String>,
    /// Last evidence, for the report.
    seen_slot: Option<Slot>,
    /// Of the record that was last read or written, which is the one that the next write replaces.
    extension: Extension,
    class: Option<Classification>,
    states: BTreeMap<ServerUuid, MemberState>,
    queues: BTreeMap<u64, QueueView>,
}

impl Driver {
    /// Begins a pass.
    pub fn new(intent: Intent, memory: Memory) -> Self {
        Self {
            intent,
            terms: Terms::default(),
            memory,
            retries: Retries::default(),
            moves: retention::Moves::default(),
            part: part::Part::default(),
            met: Met::default(),
            repair_progress: Progress::default(),
            placed: placed::Placed::default(),
            state: State::Start,
            server: None,
            facades: Vec::new(),
            dispatched: 0,
            looked_at: 0,
            observed: 0,
            doubt: doubt::Doubt::default(),
            queue_evidence: None,
            evidence: None,
            stuck: None,
            held: None,
            warnings: Vec::new(),
            activity: None,
            admitted_database: None,
            observed_database: None,
            audit: None,
            referenced: references::OtherSide::default(),
            converged: false,
            passed: Vec::new(),
            history: Vec::new(),
            looked_at_version: None,
            target: None,
            candidate: None,
            server_versions: BTreeMap::new(),
            seen_slot: None,
            extension: Extension::default(),
            class: None,
            states: BTreeMap::new(),
            queues: BTreeMap::new(),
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
        let next = match reply {
            Reply::Placed(outcome) => self.transition_passed(&state, *outcome, tick),
            Reply::Layouts(answer) => self.layouts_read(state, &answer, tick),
            Reply::MisplacedRows(answer) => self.rows_scanned(state, &answer, tick),
            Reply::Input(input) => self.take(state, input, tick),
            Reply::Contents(answer) => self.contents_read(state, &answer, tick),
            Reply::SentLocal(outcomes) => self.sent_local(state, &outcomes, tick),
            Reply::Partitions(answer) => self.partitions_read(state, &answer, tick),
            Reply::Synced(outcomes) => self.partitions_synced(state, &outcomes, tick),
            Reply::Database(answer) => self.database_read(state, answer, tick),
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
            (State::Meeting(step), input) => self.met_set(*step, input, tick),
            (State::AdmittingGuest, Input::Members(answer)) => self.guest_read(&answer, tick),
            (State::ReadingSlot, Input::Slot(read)) => self.slot_read(&read, tick),
            (State::Admitting(slot), Input::Members(answer)) if is_replicated(&answer) => {
                self.locate_database(slot, answer)
            }
            (State::Admitting(slot), Input::Members(answer)) => self.admission_read(slot, &answer, tick),
            (State::Preflighting(slot, bound), Input::Preflight(answer)) => {
                self.preflight_read(slot, bound, &answer, tick)
            }
            (State::LookingFirst(findings), Input::Members(answer)) => {
                self.looked_first(findings, &answer, tick)
            }
            (State::Confirming(findings), Input::Slot(read)) => self.confirmed(findings, &read, tick),
            (State::Moving(planned), Input::Members(answer)) => self.move_observed(planned, answer, tick),
            (State::Partitions(step), Input::Slot(read)) => self.own_record_read(*step, &read, tick),
            (State::Partitions(step), Input::Members(answer)) => {
                self.partition_members_read(*step, answer, tick)
            }
            (State::AskingOwner(slot), Input::OwnerGone(gone)) => self.owner_answered(slot, gone, tick),
            (State::Swapping(cas, after), Input::Mutated(answer)) => {
                self.swap_answered(cas, after, answer, tick)
            }
            (State::SwapReading(cas, after), Input::Exact(read)) => {
                self.swap_read_back(cas, read, after, tick)
            }
            (State::Witnessing(slot), Input::Witnessed(shown)) => self.witnessed(slot, shown, tick),
            (State::CheckingQueue(slot, cleanup), Input::Scan(rows)) => {
                self.queue_checked(slot, cleanup, &rows, tick)
            }
            (State::ConfirmingRefusal(slot, next), Input::Scan(rows)) => {
                self.refusal_scanned(slot, *next, &rows, tick)
            }
            (State::Revalidating(slot), Input::Members(answer)) => self.revalidated(slot, &answer, tick),
            (State::RevalidatingSlot(slot), Input::Slot(read)) => self.revalidated_slot(&slot, &read, tick),
            (State::CheckingNewTable(check), Input::Members(answer)) => {
                self.new_table_read(check, &answer, tick)
            }
            (State::Surveying(it), Input::Slot(read)) => self.other_record_read(*it, &read, tick),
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
        self.queue_evidence = None;
        self.evidence = None;
        self.stuck = None;
        self.warnings.clear();
        self.converged = false;
        self.passed.clear();
        (self.moves.written, self.moves.fenced) = (0, None);
        self.repair_progress = Progress::default();
        self.history.clear();
        self.looked_at_version = None;
        self.server_versions.clear();
        self.states.clear();
        self.queues.clear();
        self.retries.keep_only_the_refusal();
        self.class.take()
    }

    fn note_versions(&mut self, answer: &MembersAnswer) {
        let version = |m: &MemberAnswer| (m.server_uuid.clone(), m.server_version.clone());
        self.server_versions.extend(answer.members.iter().map(version));
    }

    fn read_slot(&mut self, then: State) -> Next {
        self.state = then;
        Call::ReadSlot(self.intent.key().to_string()).into()
    }

    fn judge(&mut self, read: &AuthorityRead, tick: &Tick) -> Result<authority_read::SlotRead, Finding> {
        let since = *self.memory.stale_since.get_or_insert(tick.now.boot_ms);
        match authority_read::judge(&self.intent, read, tick.now.boot_ms.saturating_sub(since)) {
            Ok(found) => {
                self.memory.stale_since = None;
                self.server = Some(found.server.clone());
                self.facades.clone_from(&found.facades);
                self.extension.clone_from(&found.extension);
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
            Err(finding) => self.give_up(finding, tick),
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
