//! After the first dispatch: observe, decide, perform (F, G).

pub(super) mod database;
pub(super) mod explain;
pub(super) mod overdue;
pub(super) mod torn_reads;

use crate::authority::read::AuthorityRead;
use crate::driver::diagnose::Stuck;
use crate::driver::publication::outcome::requeue::cleanup_pause;
use crate::driver::publication::{
    After, BACKOFF_DOUBLINGS_MAX, Call, DISPATCHES_PER_PASS_MAX, Driver, End, Next,
    OBSERVATIONS_PER_PASS_MAX, POLL_DOUBLINGS_MAX, POLLS_OFTEN_MAX, Requeue, State, Tick,
};
use crate::observation::database::DatabaseAnswer;
use crate::observation::failure::ReadFailure;
use crate::observation::members::{MembersAnswer, Scope};
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView};
use crate::record::FullSlot;
use crate::strategy;
use crate::strategy::decision::{Allowance, Decision};
use crate::strategy::exchange::classify::Classification;
use crate::strategy::exchange::replica::MemberState;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::limits::{STALLED_REOBSERVE_MS, UNOBSERVED_GRACE_MS};
use crate::types::phase::Phase;
use crate::verdict::evidence;
use explain::explain;
use overdue::Ended;
use std::collections::BTreeMap;
use torn_reads::may_be_torn;

/// What a pass has read since a statement was sent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Observed {
    /// Observations in this pass.
    pub(crate) count: u32,
    /// When the last one began (monotonic), and the version of the record that it judged.
    looked_at: u64,
    pub(crate) looked_at_version: Option<u64>,
    pub(crate) torn_reads: torn_reads::TornReads,
    /// A `Replicated` database is read first, and judged with the members (P-6).
    database: Option<Box<DatabaseAnswer>>,
    /// The digests that a verdict must quote (J-1): of the last scan, and of the whole observation.
    pub(crate) queue_evidence: Option<Digest>,
    pub(crate) evidence: Option<Digest>,
    pub(crate) class: Option<Classification>,
    pub(crate) states: BTreeMap<ServerUuid, MemberState>,
    pub(crate) queues: BTreeMap<u64, QueueView>,
    pub(crate) stuck: Option<Stuck>,
}

impl Driver {
    /// Begins one observation: the queue first, if some dispatch has no stored receipt.
    pub(crate) fn observe(&mut self, slot: FullSlot, tick: &Tick) -> Next {
        // The holder of a permit may have released it meanwhile (C-12): admission's again, not a failure.
        if matches!(slot.record.phase, Phase::Prepared | Phase::Released) {
            return self.finish(End::Waiting, vec![], Requeue::Now);
        }
        if let Some(next) = self.observe_partitions(&slot, tick) {
            return next;
        }
        self.observed.count += 1;
        if self.observed.count > OBSERVATIONS_PER_PASS_MAX {
            return self.finish(End::Waiting, vec![], Requeue::Now);
        }
        self.remember(&slot, tick);
        self.observed.looked_at = tick.now.boot_ms;
        self.seen_slot = Some(slot.clone());
        let tokens = slot.record.open_tokens();
        // P-6: a Replicated database is read even without a token, to learn whether a replica is recovering.
        if (tokens.is_empty() && self.extension.database.is_none()) || slot.record.phase.is_final() {
            self.observed.queue_evidence = Some(evidence::queue_digest(Some(&[])));
            return self.read_members(slot, BTreeMap::new());
        }
        self.state = State::ObservingQueue(slot);
        Call::Scan(self.intent.names.cluster.clone(), tokens).into()
    }

    /// D-5: the wait counts from this observer's first read of the version.
    pub(crate) fn remember(&mut self, slot: &FullSlot, tick: &Tick) {
        if self.memory.seen.is_none_or(|(version, _)| version != slot.version) {
            self.memory.seen = Some((slot.version, tick.now.boot_ms));
            self.memory.attempt = 0;
            self.memory.trouble_since = None;
        }
    }

    pub(crate) fn queue_read(&mut self, slot: FullSlot, rows: &Result<Vec<QueueRow>, ReadFailure>) -> Next {
        self.observed.queue_evidence = Some(evidence::queue_digest(rows.as_deref().ok()));
        let record = &slot.record;
        let open = record.payload.dispatches.iter().filter(|d| !d.is_accounted());
        let queues = open
            .map(|dispatch| {
                let seen = match rows {
                    Ok(rows) => record.queue_view(dispatch, rows),
                    Err(_) => QueueView::Unknown(QueueDoubt::Unreadable),
                };
                (dispatch.epoch, seen)
            })
            .collect();
        self.read_members(slot, queues)
    }

    fn read_members(&mut self, slot: FullSlot, queues: BTreeMap<u64, QueueView>) -> Next {
        let mut ask = self.ask(Scope::Each, slot.record.table_names());
        ask.health_of = Some(slot.record.payload.names.target.clone());
        self.state = State::ObservingMembers(slot, queues);
        Call::Members(ask).into()
    }

    /// Whether the pending [`Call::Members`] needs only [`crate::driver::ports::Catalog::states`].
    pub(crate) fn needs_only_states(&self) -> bool {
        matches!(self.state, State::ObservingMembers(..))
    }

    /// The record was read again: a changed version discards the observation (F).
    pub(crate) fn observed(
        &mut self,
        slot: FullSlot,
        queues: BTreeMap<u64, QueueView>,
        answer: &MembersAnswer,
        read: &AuthorityRead,
        tick: &Tick,
    ) -> Next {
        let again = match self.judge(read, tick) {
            Ok(found) => found.slot,
            Err(finding) => return self.end_with(finding, tick),
        };
        match again {
            Some(again) if again == slot => {}
            Some(again) if again.record.operation == slot.record.operation => {
                self.observed.torn_reads.forget_members();
                return self.observe(again, tick);
            }
            _ => return self.finish(End::Waiting, vec![], Requeue::Now),
        }
        self.observed.evidence =
            self.observed.queue_evidence.map(|queue| evidence::digest(&slot.base(), queue, answer));
        let mut evidence = strategy::evidence(&slot.record, answer, queues);
        let mut findings = self.weigh_database(&slot.record, &mut evidence);
        let today = self.intent.deadlines;
        // A missing entry is the last one's: what was dispatched before it is settled (G-4).
        let sent = slot.record.last_dispatch().map_or(today, |last| today.of_sent(last.timeout_ms));
        let seen_for = self.memory.seen.map_or(0, |(_, since)| self.observed.looked_at.saturating_sub(since));
        let allowance = Allowance {
            visibility_over: seen_for > sent.visibility_wait_ms()
                || self.skips_cleanup_wait(&slot.record, seen_for, tick),
            retry_failed_drop: self.retry_is_requested(&slot),
            suspended: self.intent.suspended
                || tick.stopping
                || self.intent.denied.is_some()
                || self.dispatched >= DISPATCHES_PER_PASS_MAX,
            deadlines: today,
        };
        let decided = strategy::decide(&slot.record, &evidence, allowance, tick.now, &tick.random);
        // P-6: a replica that began to recover between two queries tears an observation too.
        let may_be_recovering = decided.decision == Decision::FailClosed && self.extension.database.is_some();
        if self.observed.torn_reads.repeats(&evidence.states, may_be_torn(decided.class) || may_be_recovering)
        {
            return self.observe(slot, tick);
        }
        self.observed.class = Some(decided.class);
        self.observed.looked_at_version = Some(slot.version);
        // A recovering replica explains a wait, and never hides what a person must act on.
        let at = if decided.class.is_transient() { findings.len() } else { 0 };
        findings.splice(at..at, explain(&slot.record, decided.class, &evidence));
        findings.extend(strategy::cleanup_findings(&slot.record, decided.class, answer));
        let repairing = self.repairing(&slot.record, (&decided, &evidence, answer), seen_for, tick);
        let taken_back = self.without_refused(&slot, decided.class, &evidence, allowance, tick);
        self.observed.states = evidence.states;
        self.observed.queues = evidence.queues;
        if let Some(next) = taken_back {
            return self.confirm_refusal(slot, next);
        }
        if let Some(found) = repairing {
            return self.repair(slot, found, seen_for, tick);
        }
        match decided.decision {
            Decision::Store(next) => {
                self.write_record(&slot, slot.record.changed_to(*next), After::Stored, tick)
            }
            Decision::Dispatch(next) => match cleanup_pause(&slot.record, &self.observed.states, seen_for) {
                // Many things start a pass early. Only a person's change cuts the pause short.
                Some((finding, rest)) if !allowance.retry_failed_drop => {
                    self.finish(End::Waiting, vec![finding], rest)
                }
                _ => {
                    self.check_queue_for_cleanup(slot.clone(), Box::new(slot.record.changed_to(*next)), tick)
                }
            },
            Decision::Done if slot.record.is_move() => self.moved(),
            Decision::Done => self.final_phase(slot.record.phase),
            Decision::Wait => {
                if let Some(next) = self.wait_for_absent(&slot.record, tick) {
                    return next;
                }
                let ended = self.wait(decided.class, findings, allowance.visibility_over, tick);
                self.end(ended, &slot, (answer, read), seen_for)
            }
            Decision::FailClosed => {
                let ended = (End::Stalled, findings, Requeue::AfterMs(STALLED_REOBSERVE_MS));
                self.end(ended, &slot, (answer, read), seen_for)
            }
        }
    }

    fn final_phase(&mut self, phase: Phase) -> Next {
        match phase {
            Phase::Completed => self.finish(End::Succeeded, vec![], Requeue::Never),
            _ => self.finish(End::Failed, vec![self.abandoned()], Requeue::Never),
        }
    }

    /// Waiting that may resolve itself; errors among it count as stalled after their grace.
    fn wait(
        &mut self,
        class: Classification,
        findings: Vec<Finding>,
        visibility_over: bool,
        tick: &Tick,
    ) -> Ended {
        if class.code().is_none() {
            self.memory.trouble_since = None;
            let often = self.memory.attempt < POLLS_OFTEN_MAX;
            let poll = self.backoff(if often { POLL_DOUBLINGS_MAX } else { BACKOFF_DOUBLINGS_MAX }, tick);
            return (End::Waiting, findings, poll);
        }
        let since = *self.memory.trouble_since.get_or_insert(tick.now.boot_ms);
        let waited = tick.now.boot_ms.saturating_sub(since);
        // D-5 has a longer bound of its own; an entry that is not there by then is looked for rarely.
        if class.cause() == Some("EntryNotFound") && visibility_over {
            return (End::Stalled, findings, Requeue::AfterMs(STALLED_REOBSERVE_MS));
        }
        let over = class.cause() != Some("EntryNotFound") && waited > UNOBSERVED_GRACE_MS;
        let again = self.backoff(BACKOFF_DOUBLINGS_MAX, tick);
        (if over { End::Stalled } else { End::Waiting }, findings, again)
    }
}
