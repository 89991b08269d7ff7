//! Keeps the time while the inserts into a target are delayed, and waits for those that began earlier (T-6).
//!
//! Only the pass that has set a delay knows for how long it holds. Any other pass takes it away first.

use super::delay_length::{AMPLE_MS, Estimate};
use crate::admission::activity::{ActivityAnswer, Drain, Write, Writer, under_way};
use crate::authority::local::{LocalOrder, LocalOutcome};
use crate::driver::publication::{End, Pass, Requeue, Then};
use crate::record::Record;
use crate::sql::parse::TableName;
use crate::strategy::partitions::Length;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, server_error};

/// No delay begins while an insert has run for longer, because it would hardly end in time.
const LONG_INSERT_MS: u64 = 10_000;
/// After so many tries the publication is blocked.
const QUIET_TRIES: u32 = 10;
/// A blocked publication then leaves the writers alone for so many times its last delay.
const BLOCKED_PAUSE_DELAYS: u64 = 4;
const RETRY_MS: u64 = 250;
const RETRY_DOUBLINGS_MAX: u32 = 5;
/// The reads of the running inserts under one delay are limited as if each took so long.
const LOOK_MS_MIN: u64 = 2;

const LET_IT_END: &str = "Let that write end, or end it with KILL QUERY. The operator tries again by itself.";
const ONE_BLOCK: &str = "Have that client send smaller batches, which are one block each, or stop it for a moment. The operator tries again by itself.";
const OWN_SETTING: &str = "Remove parts_to_delay_insert from that client's settings or profile. The operator tries again by itself.";

/// How far this pass is with a delay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Delay {
    pub(super) step: DelayStep,
    /// When the present reads began, by the monotonic clock.
    pub(super) reads_began_ms: u64,
    /// What the last read of the writers has shown.
    seen: Estimate,
    /// For how long inserts may still sleep from a delay of this pass.
    sleep_ms: u64,
    /// The statements that take away the delay which this pass has set, until they are sent.
    pub(super) undo: Vec<LocalOrder>,
    /// Why the last delay was given up. The pass ends with it once that delay is taken away.
    pub(super) given_up: Option<Finding>,
}

/// The delays that were given up since the last REPLACE.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct Tries {
    count: u32,
    /// The last one whose time ran out.
    too_short: Option<Length>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) enum DelayStep {
    #[default]
    Off,
    Setting {
        length: Length,
        began_ms: u64,
    },
    On(InForce),
    Lifting,
    /// The record could not be written, for this reason.
    LiftingUnrecorded(Finding),
}

/// Its times are by the monotonic clock.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct InForce {
    length: Length,
    /// No insert has slept before this.
    began_ms: u64,
    /// Every insert that begins after this sleeps.
    set_ms: u64,
    earlier: Drain,
    looks: u64,
    pub(super) has_relinked: bool,
}

impl InForce {
    pub(super) fn new(length: Length, began_ms: u64, set_ms: u64) -> Self {
        Self { length, began_ms, set_ms, earlier: Drain::default(), looks: 0, has_relinked: false }
    }

    /// A REPLACE takes the steps that setting the delay took, so it needs at least as long.
    fn has_time(&self, now_ms: u64) -> bool {
        let ample_ms = AMPLE_MS.max(self.set_ms.saturating_sub(self.began_ms));
        now_ms + ample_ms <= self.began_ms + self.length.ms() && self.looks * LOOK_MS_MIN < self.length.ms()
    }

    /// An earlier insert sleeps before each further block, so it outlasts any delay. Its other threads may be awake.
    fn cannot_outlast(&self, writer: &Writer<'_>, now_ms: u64) -> bool {
        let Write::Query(query) = writer.write else { return false };
        query.progress.sleep_ms > 0 && now_ms.saturating_sub(query.progress.elapsed_ms) < self.began_ms
    }

    /// Whether this write may have got past the delay. `asked_ms` is from before the server has measured its time.
    fn may_be_awake(&self, writer: &Writer<'_>, asked_ms: u64) -> bool {
        match writer.write {
            Write::Query(query) => {
                let began_ms = asked_ms.saturating_sub(query.progress.elapsed_ms);
                // On a slow server, a query that began under the delay would otherwise seem older than the delay.
                let began_under_it = (asked_ms + query.progress.read_ms)
                    .saturating_sub(query.progress.elapsed_ms)
                    >= self.began_ms;
                // A shorter sleep is that of another table, such as a rollup whose partitions are replaced too.
                let sleeps_here = query.progress.sleep_ms >= self.length.ms();
                let sleeps = began_ms > self.set_ms || (sleeps_here && began_under_it);
                !sleeps && !query.progress.awaits_flush
            }
            Write::Queued(_) => false,
            Write::Background(_) => true,
        }
    }
}

impl Delay {
    /// It is complete once the parts have been read. `recent_round_ms` is the cluster's.
    pub(super) fn estimate(&self, tries: Tries, recent_round_ms: u64, now_ms: u64) -> Estimate {
        let reads_ms = now_ms.saturating_sub(self.reads_began_ms);
        Estimate { reads_ms, recent_round_ms, too_short: tries.too_short, ..self.seen }
    }

    /// For how long the delay has lasted, while none of that time was spent on waiting for a writer.
    pub(super) fn round_ms(&self, now_ms: u64) -> Option<u64> {
        let DelayStep::On(delay) = &self.step else { return None };
        (delay.looks <= 1).then(|| now_ms.saturating_sub(delay.began_ms))
    }

    /// Fails if a delay is in force, and too little of it is left for a REPLACE.
    pub(super) fn check_time(&self, tries: &mut Tries, now_ms: u64) -> Result<(), Finding> {
        match &self.step {
            DelayStep::On(delay) if !delay.has_time(now_ms) => {
                tries.too_short = Some(delay.length);
                let message = format!(
                    "the servers answered too slowly to replace the partitions while the inserts were delayed by {} s",
                    delay.length.ms() / 1_000
                );
                Err(Rule::T6.waits(ErrorCode::ServersTooSlow, message))
            }
            _ => Ok(()),
        }
    }

    /// True if no writer stands against the next step, and false if another look may show that. It fails if the try has to end.
    pub(super) fn is_quiet(
        &mut self,
        tries: &mut Tries,
        record: &Record,
        activity: &ActivityAnswer,
        asked_ms: u64,
        now_ms: u64,
    ) -> Result<bool, Finding> {
        let names = &record.payload.names;
        let writers =
            under_way(TableName { database: names.database.clone(), table: names.target.clone() }, activity)?;
        let in_the_way = |writer: &Writer<'_>, why: &str, remedy| {
            let message = format!(
                "target: {} {why}, and a REPLACE could erase its rows",
                writer.shown(&record.cluster())
            );
            Rule::T6.waits(ErrorCode::DependentsPresent, message).remedied(remedy)
        };
        let queries = || {
            writers.iter().filter_map(|it| {
                if let Write::Query(query) = it.write { Some((it, query.progress)) } else { None }
            })
        };
        if let Some((writer, _)) = queries().find(|(_, progress)| progress.ignores_delay) {
            return Err(in_the_way(
                writer,
                "sets parts_to_delay_insert, so it cannot be delayed",
                OWN_SETTING,
            ));
        }
        self.seen.has_kafka =
            writers.iter().any(|it| matches!(it.write, Write::Background(write) if write.is_kafka));
        let still_runs = |writer| in_the_way(writer, "is still running", LET_IT_END);
        let DelayStep::On(delay) = &mut self.step else {
            let inserts = || queries().filter(|(_, progress)| !progress.awaits_flush);
            self.seen.oldest_insert_ms =
                inserts().map(|(_, progress)| progress.elapsed_ms).max().unwrap_or(0);
            // One that still sleeps from the last delay gets its turn first.
            let awaited =
                inserts().find(|(_, progress)| progress.sleep_ms > 0 || progress.elapsed_ms > LONG_INSERT_MS);
            return awaited.map_or(Ok(true), |(writer, _)| Err(still_runs(writer)));
        };
        if !writers.is_empty() {
            self.sleep_ms = delay.length.ms();
        }
        let awake = Vec::from_iter(writers.iter().copied().filter(|it| delay.may_be_awake(it, asked_ms)));
        delay.looks += 1;
        let awaited = delay.earlier.look(awake);
        let Some(first) = awaited.first() else { return Ok(true) };
        if let Some(writer) = awaited.iter().find(|writer| delay.cannot_outlast(writer, now_ms)) {
            return Err(in_the_way(
                writer,
                "is still running with several blocks, which each sleep",
                ONE_BLOCK,
            ));
        }
        let has_waited = delay.looks > 1;
        match self.check_time(tries, now_ms) {
            Ok(()) => Ok(false),
            Err(_) if has_waited => Err(still_runs(first)),
            Err(too_slow) => Err(too_slow),
        }
    }
}

/// None if every server has acknowledged its ALTER. `doing` is a verb.
pub(super) fn unacknowledged(record: &Record, outcomes: &[LocalOutcome], doing: &str) -> Option<Finding> {
    let outcome = outcomes.iter().find(|outcome| **outcome != LocalOutcome::Done)?;
    let failed = format!(
        "the operator could not {doing} the delay of the inserts into {} on every replica",
        record.payload.names.target
    );
    Some(match outcome {
        LocalOutcome::Failed(ACCESS_DENIED) => Rule::T6.blocks(
            ErrorCode::AccessDenied,
            format!("grants: {failed}; it needs ALTER SETTINGS, see `grants --partitions`"),
        ),
        LocalOutcome::Failed(code) => {
            Rule::T6.waits(ErrorCode::TargetInvalid, format!("{failed}: {}", server_error(*code)))
        }
        _ => Rule::T6.waits(ErrorCode::EndpointUnavailable, failed),
    })
}

/// Ends the pass. Each try writes the record, which resets the usual backoff.
pub(super) fn try_later(pass: &mut Pass, mut why: Finding) -> Then {
    let tries = &mut pass.retries.delay_tries.count;
    let backoff_ms = RETRY_MS << RETRY_DOUBLINGS_MAX.min(*tries);
    *tries = tries.saturating_add(1);
    if *tries >= QUIET_TRIES {
        why.severity = Severity::Block;
    }
    let delays = if why.severity == Severity::Block { BLOCKED_PAUSE_DELAYS } else { 1 };
    let pause = backoff_ms.max(delays * pass.delay.sleep_ms);
    let end = if why.severity == Severity::Block { End::Stalled } else { End::Waiting };
    Then::end(end, vec![why], Requeue::AfterMs(pause))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::activity::{QueryProgress, RunningQuery};
    use crate::types::identity::ServerUuid;

    // proves: T-6
    #[test]
    fn an_insert_that_sleeps_in_another_table_for_less_than_the_delay_is_waited_for() {
        let delay = InForce::new(Length::covering(12_000), 1_000, 1_200);
        let server = ServerUuid::parse("00000000-0000-0000-0000-000000000001").expect("a UUID");
        let may_be_awake = |sleep_ms| {
            // It began while the delay was being set.
            let progress = QueryProgress { elapsed_ms: 400, sleep_ms, ..QueryProgress::default() };
            let query = RunningQuery { progress, ..RunningQuery::default() };
            delay.may_be_awake(&Writer { server: &server, write: Write::Query(&query) }, 1_500)
        };
        assert_eq!([0, 2_000, 12_000].map(may_be_awake), [true, true, false]);
    }
}
