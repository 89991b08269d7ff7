//! Follows a publication after its first statement is sent: it reads what happened on each replica, and decides and takes the
//! next step. Sections F and G of the protocol.

pub(super) mod database;
pub(super) mod explain;
pub(super) mod old_table;
pub(super) mod overdue;
pub(super) mod torn_reads;

use super::{
    After, BACKOFF_DOUBLINGS_MAX, DISPATCHES_PER_PASS_MAX, End, Ending, Memory, OBSERVATIONS_PER_PASS_MAX,
    POLL_DOUBLINGS_MAX, POLLS_OFTEN_MAX, Pass, PortAnswer, PortCall, Requeue, Stage, Then, Tick,
};
use crate::admission::activity::ActivityAnswer;
use crate::authority::read::AuthorityRead;
use crate::driver::publication::admit::{absence, moving};
use crate::driver::publication::dispatch::partitions::Replacing;
use crate::driver::publication::dispatch::queue_check::QueueCheck;
use crate::driver::publication::dispatch::refused::RefusalCheck;
use crate::driver::publication::outcome::requeue::cleanup_pause;
use crate::driver::publication::repair::{Repairing, skips_cleanup_wait, why_abandoned};
use crate::observation::database::DatabaseAnswer;
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Record, StoredRecord};
use crate::strategy;
use crate::strategy::decision::{Allowance, Decision, Evidence, Step};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::limits::{STALLED_REOBSERVE_MS, UNOBSERVED_GRACE_MS};
use crate::types::phase::Phase;
use crate::verdict::evidence;
use database::queue_rows;
use explain::explain;
use old_table::Looking;
use overdue::Diagnosing;
use std::collections::BTreeMap;
use torn_reads::{TornReads, may_be_torn};

/// What a pass keeps from one observation to the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Observed {
    count: u32,
    /// When the last one began (monotonic).
    looked_at: u64,
    torn_reads: TornReads,
    /// A `Replicated` database is read first, and judged with the replicas (P-6).
    database: Option<Box<DatabaseAnswer>>,
    /// The last scan's part of the digest that a verdict must quote (J-1).
    pub(super) queue_evidence: Option<Digest>,
}

/// What the queue shows of each open dispatch, by epoch.
type Queues = BTreeMap<u64, QueueView>;

/// The reads of one observation, in order. The tables come after the queue, so they show every statement that it calls finished.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Observing {
    /// The record is read first if the statement got no answer.
    Rereading,
    Queue {
        stored: StoredRecord,
    },
    Replicas {
        stored: StoredRecord,
        queues: Queues,
    },
    /// The record is read again, unless a CAS follows.
    Record {
        stored: StoredRecord,
        queues: Queues,
        replicas: ReplicasAnswer,
    },
}

impl Observing {
    pub(super) fn begin(pass: &mut Pass, stored: StoredRecord, tick: &Tick) -> Then {
        // The holder of a permit may have released it meanwhile (C-12): admission's again, not a failure.
        if matches!(stored.record.phase, Phase::Prepared | Phase::Released) {
            return Then::again();
        }
        if let Some(then) = Replacing::begin(pass, &stored, tick) {
            return then;
        }
        pass.observed.count += 1;
        if pass.observed.count > OBSERVATIONS_PER_PASS_MAX {
            return Then::again();
        }
        pass.remember(&stored, tick);
        pass.observed.looked_at = tick.now.boot_ms;
        pass.seen_record = Some(stored.clone());
        let tokens = stored.record.open_tokens();
        // P-6: a Replicated database is read even without a token, to learn whether a replica is recovering.
        if (tokens.is_empty() && stored.record.extension.database.is_none()) || stored.record.phase.is_final()
        {
            pass.observed.queue_evidence = Some(evidence::queue_digest(Some(&[])));
            return Self::read_replicas(pass, stored, BTreeMap::new());
        }
        Stage::Observing(Self::Queue { stored }).asks(pass.scan(tokens))
    }

    pub(super) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        match (self, reply) {
            (Self::Rereading, PortAnswer::Record(read)) => match pass.judge(&read, tick) {
                Ok(found) => {
                    found.stored.filter(|it| follows(pass, it)).map_or_else(Then::again, Then::Observe)
                }
                Err(finding) => finding.into(),
            },
            (Self::Queue { stored }, reply) => Self::queue_read(pass, stored, reply),
            (Self::Replicas { stored, queues }, PortAnswer::Replicas { replicas, activity, .. }) => {
                let judgement = Judgement::of(pass, &stored.record, queues.clone(), &replicas, tick);
                if judgement.leads_to_a_write(&stored.record) {
                    let reads = Reads { replicas, record: AuthorityRead::default(), activity };
                    return act(pass, stored, judgement, reads, tick);
                }
                Then::ReadRecord(Stage::Observing(Self::Record { stored, queues, replicas }))
            }
            (Self::Record { stored, queues, replicas }, PortAnswer::Record(read)) => {
                match pass.judge(&read, tick).map(|found| found.stored) {
                    Ok(Some(again)) if again == stored => {
                        let judgement = Judgement::of(pass, &stored.record, queues, &replicas, tick);
                        act(pass, stored, judgement, Reads { replicas, record: read, activity: None }, tick)
                    }
                    // The answers may be about either version of the record, so they are discarded.
                    Ok(Some(again)) if again.record.operation == stored.record.operation => {
                        pass.observed.torn_reads.forget_answers();
                        Then::Observe(again)
                    }
                    Ok(_) => Then::again(),
                    Err(finding) => finding.into(),
                }
            }
            _ => Then::halt(),
        }
    }

    fn queue_read(pass: &mut Pass, stored: StoredRecord, reply: PortAnswer) -> Then {
        if let PortAnswer::Database(answer) = &reply {
            pass.observed.database = Some(Box::new(answer.clone()));
        }
        let Some(rows) = queue_rows(&stored.record, reply) else { return Then::halt() };
        pass.observed.queue_evidence = Some(evidence::queue_digest(rows.as_deref().ok()));
        let view = |dispatch| match &rows {
            Ok(rows) => stored.record.queue_view(dispatch, rows),
            Err(_) => QueueView::Unknown(QueueDoubt::Unreadable),
        };
        let open = stored.record.payload.dispatches.iter().filter(|dispatch| !dispatch.is_accounted());
        let queues = open.map(|dispatch| (dispatch.epoch, view(dispatch))).collect();
        Self::read_replicas(pass, stored, queues)
    }

    fn read_replicas(pass: &Pass, stored: StoredRecord, queues: Queues) -> Then {
        let ask = pass.ask_with_health(stored.record.table_names());
        let with_activity = Looking::can_begin(&stored.record, &queues);
        Stage::Observing(Self::Replicas { stored, queues }).asks(PortCall::States { ask, with_activity })
    }
}

/// The answers of one observation.
struct Reads {
    replicas: ReplicasAnswer,
    /// Empty if the record was not read again. Only a diagnosis uses it.
    record: AuthorityRead,
    activity: Option<ActivityAnswer>,
}

/// What the strategy makes of one observation.
struct Judgement {
    evidence: Evidence,
    /// One for each replica of a `Replicated` database that is recovering (P-6).
    findings: Vec<Finding>,
    allowance: Allowance,
    decided: Step,
}

impl Judgement {
    fn of(pass: &Pass, record: &Record, queues: Queues, replicas: &ReplicasAnswer, tick: &Tick) -> Self {
        let mut evidence = strategy::evidence(record, replicas, queues);
        let findings = database::weigh(pass, record, &mut evidence);
        let allowance = allowance(pass, record, tick);
        let decided = strategy::step(record, &evidence, allowance, tick.now, &tick.random);
        Self { evidence, findings, allowance, decided }
    }

    /// Whether all has gone well, and the next step is a CAS. That proves, later than any read, that the record is unchanged.
    fn leads_to_a_write(&self, record: &Record) -> bool {
        matches!(self.decided.class, Classification::Committed | Classification::Cleanup)
            && matches!(self.decided.decision, Decision::Store(_) | Decision::Dispatch(_))
            && record.extension.repair.is_none()
    }
}

/// Whether the pass goes on with this record: its own, or the move that it has been working on.
fn follows(pass: &Pass, StoredRecord { record, .. }: &StoredRecord) -> bool {
    let seen = pass.seen_record.as_ref().map(|stored| &stored.record);
    record.operation == pass.intent.operation
        || seen.is_some_and(|seen| seen.is_move() && seen.operation == record.operation)
}

/// Acts on a complete observation.
fn act(pass: &mut Pass, stored: StoredRecord, judgement: Judgement, reads: Reads, tick: &Tick) -> Then {
    let Judgement { evidence, mut findings, allowance, decided } = judgement;
    let Reads { replicas: ref answer, record: ref read, activity } = reads;
    pass.report.evidence = pass.observed.queue_evidence.map(|queue| evidence::digest(&stored, queue, answer));
    pass.observed.database = None;
    let seen_for = seen_for_ms(pass);
    // P-6: a replica that began to recover between two queries tears an observation too.
    let may_be_recovering =
        decided.decision == Decision::FailClosed && stored.record.extension.database.is_some();
    if pass.observed.torn_reads.repeats(&evidence.states, may_be_torn(decided.class) || may_be_recovering) {
        return Then::Observe(stored);
    }
    pass.report.class = Some(decided.class);
    pass.report.looked_at = Some(stored.version);
    // A recovering replica explains a wait, and never hides what a person must act on.
    let at = if decided.class.is_transient() { findings.len() } else { 0 };
    findings.splice(at..at, explain(&stored.record, decided.class, &evidence));
    findings.extend(strategy::cleanup_findings(&stored.record, decided.class, answer));
    let repairing = Repairing::of(pass, &stored.record, (&decided, &evidence, answer), seen_for, tick);
    let taken_back = pass.retries.without_refused(&stored, decided.class, &evidence, allowance, tick);
    pass.report.states.clone_from(&evidence.states);
    pass.report.queues.clone_from(&evidence.queues);
    if let Some(next) = taken_back {
        return RefusalCheck::begin(pass, stored, next);
    }
    if let Some(found) = repairing {
        return Repairing::advance(found, pass, stored, seen_for, tick);
    }
    if Looking::is_due(&stored.record, &decided.decision, &evidence) {
        return Looking { stored, evidence, allowance }.begin(pass, activity.as_ref(), tick);
    }
    let end_with = |pass: &Pass, end, pause_ms| {
        let ending = Ending { end, findings, requeue: Requeue::AfterMs(pause_ms) };
        Diagnosing::before_ending(pass, ending, &stored.record, (answer, read), seen_for)
    };
    match decided.decision {
        Decision::Store(next) => Then::write(&stored, *next, After::Stored),
        Decision::Dispatch(next) => match cleanup_pause(&stored.record, &pass.report.states, seen_for) {
            // Many things start a pass early. Only a person's change cuts the pause short.
            Some((finding, rest)) if !allowance.retry_failed_drop => {
                Then::end(End::Waiting, vec![finding], rest)
            }
            _ => QueueCheck::before_cleanup(pass, stored, *next, tick),
        },
        Decision::Done if stored.record.is_move() => moving::start_over(pass),
        Decision::Done if stored.record.phase == Phase::Completed => Then::done(End::Succeeded),
        Decision::Done => Then::fail(vec![why_abandoned(&stored.record)]),
        Decision::Wait => {
            if let Some(absent) = absence::awaited(&stored.record, &pass.report.states) {
                return pass.back_off(End::Stalled, vec![absent], tick);
            }
            let (end, pause_ms) = wait(&mut pass.memory, decided.class, allowance.visibility_over, tick);
            end_with(pass, end, pause_ms)
        }
        // The other replicas may be about to run the same DROP, and the publication can then finish (G-6).
        Decision::FailClosed if decided.class == Classification::OutcomeUnknown(Cause::MemberAhead) => {
            let pause_ms = pass.memory.backoff(BACKOFF_DOUBLINGS_MAX, &tick.random);
            end_with(pass, End::Stalled, pause_ms)
        }
        Decision::FailClosed => end_with(pass, End::Stalled, STALLED_REOBSERVE_MS),
    }
}

/// How long this process had known the record's version when the observation began (D-5).
fn seen_for_ms(pass: &Pass) -> u64 {
    pass.memory.seen.map_or(0, |(_, since)| pass.observed.looked_at.saturating_sub(since))
}

fn allowance(pass: &Pass, record: &Record, tick: &Tick) -> Allowance {
    let (today, seen_for_ms) = (pass.intent.deadlines, seen_for_ms(pass));
    // A missing entry is the last one's: what was dispatched before it is settled (G-4).
    let sent = record.last_dispatch().map_or(today, |last| today.of_sent(last.timeout_ms));
    // A person's change says nothing about a statement that was sent after it.
    let is_changed = pass.intent.changed && pass.dispatched == 0;
    Allowance {
        visibility_over: seen_for_ms > sent.visibility_wait_ms()
            || skips_cleanup_wait(pass, record, seen_for_ms, tick),
        retry_failed_drop: is_changed || pass.retries.requested_epoch == Some(record.epoch),
        suspended: pass.is_forbidden() || tick.stopping || pass.dispatched >= DISPATCHES_PER_PASS_MAX,
        deadlines: today,
    }
}

/// The end and the pause for what may resolve itself. An error counts as stalled after its grace.
fn wait(memory: &mut Memory, class: Classification, visibility_over: bool, tick: &Tick) -> (End, u64) {
    if class.code().is_none() {
        memory.trouble_since = None;
        let doublings =
            if memory.attempt < POLLS_OFTEN_MAX { POLL_DOUBLINGS_MAX } else { BACKOFF_DOUBLINGS_MAX };
        return (End::Waiting, memory.backoff(doublings, &tick.random));
    }
    let since = *memory.trouble_since.get_or_insert(tick.now.boot_ms);
    let waited = tick.now.boot_ms.saturating_sub(since);
    // D-5 has a longer bound of its own; an entry that is not there by then is looked for rarely.
    if class.cause() == Some("EntryNotFound") && visibility_over {
        return (End::Stalled, STALLED_REOBSERVE_MS);
    }
    let over = class.cause() != Some("EntryNotFound") && waited > UNOBSERVED_GRACE_MS;
    (if over { End::Stalled } else { End::Waiting }, memory.backoff(BACKOFF_DOUBLINGS_MAX, &tick.random))
}
