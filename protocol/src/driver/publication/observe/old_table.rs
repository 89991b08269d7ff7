//! Looks into the old table before the cleanup drops it or calls it retained (G-7).
//!
//! A running INSERT shows in no part, so the writes that may still reach that table are waited for first.

use super::Queues;
use crate::admission::activity::{ActivityAnswer, Drain, Write, Writer, under_way};
use crate::admission::age::Creations;
use crate::admission::lost_inserts::{LostInserts, LostInsertsAsk};
use crate::admission::writes::look_into;
use crate::driver::examination::{Answer, Read};
use crate::driver::publication::dispatch::queue_check::QueueCheck;
use crate::driver::publication::{
    After, End, POLL_DOUBLINGS_MAX, Pass, PortAnswer, PortCall, Requeue, Stage, Then, Tick,
};
use crate::observation::queue::QueueView;
use crate::observation::unread::read_failures;
use crate::record::{Record, StoredRecord, Swap};
use crate::sql::parse::TableName;
use crate::strategy;
use crate::strategy::decision::{Allowance, Decision, Evidence};
use crate::strategy::exchange::replica::ReplicaState;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// After this long, a person is asked to end the writer.
const PATIENCE_MS: u64 = 60_000;
const END_THE_WRITER: &str = "The new table is live. Let that write end, or end it with KILL QUERY. The publication then goes on by itself.";

/// What one pass leaves to the next. A new process begins again, which only makes it wait longer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct EarlierWrites {
    since_ms: Option<u64>,
    at_the_first_look: Drain,
    /// A queued insert runs under another id once it is flushed. None until a look has found no earlier one in the queue.
    flushes: Option<Drain>,
}

impl EarlierWrites {
    /// Gives a writer that is still awaited. Without one, it is true if no further look is needed.
    fn look<'a>(&mut self, now: &[Writer<'a>]) -> Result<bool, Writer<'a>> {
        let is_flush = |it: &Writer<'_>| matches!(it.write, Write::Query(query) if query.progress.is_flush);
        let only_waits =
            |it: &Writer<'_>| matches!(it.write, Write::Query(query) if query.progress.awaits_flush);
        let mut left = self.at_the_first_look.look(now.iter().copied().filter(|it| !only_waits(it)));
        // The queue and the process list are no snapshot, so the flushes are taken from the next look.
        let has_flushes = self.flushes.is_some();
        match &mut self.flushes {
            Some(flushes) => left.extend(flushes.look(now.iter().copied().filter(is_flush))),
            None if left.iter().any(|it| matches!(it.write, Write::Queued(_))) => {}
            None => self.flushes = Some(Drain::default()),
        }
        match left.first() {
            Some(writer) if has_flushes || self.flushes.is_none() => Err(*writer),
            _ => Ok(has_flushes),
        }
    }
}

/// The observation whose decision waits for the look.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Looking {
    pub(super) stored: StoredRecord,
    pub(super) evidence: Evidence,
    pub(super) allowance: Allowance,
}

impl Looking {
    /// Whether this decision gives up an old table that nobody has looked into.
    pub(super) fn is_due(record: &Record, decision: &Decision, evidence: &Evidence) -> bool {
        let gives_up = matches!(
            decision,
            Decision::Store(next) | Decision::Dispatch(next) if matches!(next.phase, Phase::Completed | Phase::DropDispatching)
        );
        gives_up && record.must_look() && retired_names(evidence).next().is_some()
    }

    /// Whether the queue shows that every replica has run the RENAME. A later write cannot reach the old table.
    pub(super) fn can_begin(record: &Record, queues: &Queues) -> bool {
        let is_done =
            |view: &QueueView| matches!(view, QueueView::Terminal { receipt, .. } if receipt.is_success());
        record.must_look()
            && record.phase == Phase::RetireDispatching
            && queues.contains_key(&record.epoch)
            && queues.values().all(is_done)
    }

    /// `first_look` was taken beside the replicas, if [`Self::can_begin`] held.
    pub(super) fn begin(self, pass: &mut Pass, first_look: Option<&ActivityAnswer>, tick: &Tick) -> Then {
        match first_look {
            Some(activity) => self.await_writers(pass, activity, tick).unwrap_or_else(Then::from),
            None => self.asks(Read::Activity),
        }
    }

    fn asks(self, read: Read) -> Then {
        Stage::Looking(Box::new(self)).asks(PortCall::Examine(read))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        let then = match reply {
            PortAnswer::Examined(Answer::Activity(activity)) => self.await_writers(pass, &activity, tick),
            PortAnswer::Examined(Answer::OldTable(answer, lost)) => self.decide(pass, &answer, &lost, tick),
            _ => Ok(Then::halt()),
        };
        then.unwrap_or_else(Then::from)
    }

    fn await_writers(self, pass: &mut Pass, activity: &ActivityAnswer, tick: &Tick) -> Result<Then, Finding> {
        let (record, names) = (&self.stored.record, &self.stored.record.payload.names);
        let mut writers = Vec::new();
        // Between the EXCHANGE and the RENAME, the old table has had the candidate's name.
        for name in [&names.target, &names.candidate] {
            writers.extend(under_way(
                TableName { database: names.database.clone(), table: name.clone() },
                activity,
            )?);
        }
        let earlier = &mut pass.retries.earlier_writes;
        let waited_ms = tick.now.boot_ms - *earlier.since_ms.get_or_insert(tick.now.boot_ms);
        match earlier.look(&writers) {
            Ok(false) => Ok(self.asks(Read::Activity)),
            Ok(true) => {
                let tables = BTreeSet::from_iter(retired_names(&self.evidence).cloned());
                let read = Read::OldTable(
                    tables.into_iter().collect(),
                    LostInsertsAsk::of(record, tick.now.wall_ms),
                );
                Ok(self.asks(read))
            }
            Err(writer) => {
                let message = format!(
                    "the new table is live; waiting for {}, which may still write to the old one",
                    writer.shown(&record.cluster())
                );
                let mut finding = Rule::G7.waits(ErrorCode::CleanupBlocked, message).remedied(END_THE_WRITER);
                let mut end = End::Waiting;
                if waited_ms > PATIENCE_MS {
                    (end, finding.severity) = (End::Stalled, Severity::Block);
                }
                let pause = pass.memory.backoff(POLL_DOUBLINGS_MAX, &tick.random);
                Ok(Then::end(end, vec![finding], Requeue::AfterMs(pause)))
            }
        }
    }

    /// The same write stores what the look has found, and takes the step that follows from it.
    fn decide(
        self,
        pass: &mut Pass,
        answer: &Creations,
        lost: &LostInserts,
        tick: &Tick,
    ) -> Result<Then, Finding> {
        let Self { stored, evidence, allowance } = self;
        read_failures(&answer.failures).map_or(Ok(()), Err)?;
        let Some(watch) = stored.record.extension.watch.as_deref() else { return Ok(Then::halt()) };
        if answer.tables.len() < retired_names(&evidence).count() {
            let message = "the old table was renamed or dropped while the operator looked into it; retrying";
            return Err(Rule::G7.waits(ErrorCode::CleanupBlocked, message));
        }
        let record = stored.record.having_found(look_into(&watch.old, answer));
        let mut record = record.having_lost(lost.writer()?);
        // Every replica has swapped, so a candidate that is created from now on reads the new table.
        let new = Vec::from_iter(record.tables().into_iter().map(|own| own.desired));
        record.extension.overtaken.note(Swap::Publication, &new, &answer.siblings);
        Ok(match strategy::step(&record, &evidence, allowance, tick.now, &tick.random).decision {
            Decision::Store(next) => Then::write(&stored, *next, After::Stored),
            Decision::Dispatch(next) => QueueCheck::before_cleanup(pass, stored, *next, tick),
            Decision::Wait | Decision::FailClosed | Decision::Done => {
                pass.back_off(End::Waiting, Vec::new(), tick)
            }
        })
    }
}

/// The old table's name on each replica that has it.
fn retired_names(evidence: &Evidence) -> impl Iterator<Item = &String> {
    evidence
        .states
        .values()
        .filter_map(|state| if let ReplicaState::Retired(name) = state { Some(name) } else { None })
}
