//! Keeps the time while the inserts into a target are delayed, and waits for those that began earlier (T-6).
//!
//! Only the pass that has set a delay knows for how long it holds. Any other pass takes it away first.

use crate::admission::activity::{ActivityAnswer, Drain, Write, Writer, under_way};
use crate::authority::local::LocalOutcome;
use crate::driver::publication::{End, Pass, Requeue, Then};
use crate::record::Record;
use crate::sql::parse::TableName;
use crate::strategy::partitions::Length;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, server_error};

/// So much of the delay must be left when a REPLACE is decided, for the write of the record and the statement itself.
const AMPLE_MS: u64 = 1_000;
/// No delay begins while an insert has run for longer, because it would hardly end in time.
const LONG_INSERT_MS: u64 = 1_000;
/// After so many tries the operator takes the long delay, and after twice as many the publication is blocked.
const SHORT_TRIES: u32 = 5;
const RETRY_MS: u64 = 250;
const RETRY_DOUBLINGS_MAX: u32 = 5;
/// The reads of the running inserts under one delay.
const LOOKS_MAX: u32 = 1_000;

const LET_IT_END: &str = "Let that write end, or end it with KILL QUERY. The operator tries again by itself.";
const OWN_SETTING: &str = "Remove parts_to_delay_insert from that client's settings or profile. The operator tries again by itself.";

/// How far this pass is with a delay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Delay {
    pub(super) step: DelayStep,
    /// A Kafka table feeds the target.
    has_kafka: bool,
    /// Why the last delay was given up. The pass ends with it once that delay is taken away.
    pub(super) given_up: Option<Finding>,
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
    looks: u32,
    pub(super) has_relinked: bool,
}

impl InForce {
    pub(super) fn new(length: Length, began_ms: u64, set_ms: u64) -> Self {
        Self { length, began_ms, set_ms, earlier: Drain::default(), looks: 0, has_relinked: false }
    }

    pub(super) fn has_time(&self, now_ms: u64) -> bool {
        now_ms + AMPLE_MS <= self.began_ms + self.length.ms() && self.looks < LOOKS_MAX
    }

    /// Whether this write may have got past the delay. `asked_ms` is from before the server has measured its time.
    fn may_be_awake(&self, writer: &Writer<'_>, asked_ms: u64) -> bool {
        match writer.write {
            Write::Query(query) => {
                let began_ms = asked_ms.saturating_sub(query.progress.elapsed_ms);
                let sleeps =
                    began_ms > self.set_ms || (query.progress.has_slept && began_ms >= self.began_ms);
                !sleeps && !query.progress.awaits_flush
            }
            Write::Queued(_) => false,
            Write::Background(_) => true,
        }
    }
}

impl Delay {
    pub(super) fn length(&self, given_up: u32) -> Length {
        if self.has_kafka || given_up >= SHORT_TRIES { Length::Long } else { Length::Short }
    }

    /// True if no writer stands against the next step, and false if another look may show that. It fails if the try has to end.
    pub(super) fn is_quiet(
        &mut self,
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
        self.has_kafka =
            writers.iter().any(|it| matches!(it.write, Write::Background(write) if write.is_kafka));
        let awaited = match &mut self.step {
            DelayStep::On(delay) => {
                let awake =
                    Vec::from_iter(writers.iter().copied().filter(|it| delay.may_be_awake(it, asked_ms)));
                delay.looks += 1;
                let awaited = delay.earlier.look(awake).first().copied();
                if awaited.is_some() && delay.has_time(now_ms) {
                    return Ok(false);
                }
                awaited
            }
            // One that still sleeps from the last delay gets its turn first.
            _ => queries()
                .find(|(_, it)| !it.awaits_flush && (it.has_slept || it.elapsed_ms > LONG_INSERT_MS))
                .map(|(writer, _)| *writer),
        };
        awaited.map_or(Ok(true), |writer| Err(in_the_way(&writer, "is still running", LET_IT_END)))
    }
}

pub(super) fn out_of_time() -> Finding {
    let message = "the servers did not answer quickly enough to replace the partitions while the inserts were delayed; retrying";
    Rule::T6
        .waits(ErrorCode::DependentsPresent, message)
        .remedied("Lower the load of the servers or of Keeper. The operator tries again by itself.")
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
    let tries = &mut pass.retries.delays_given_up;
    let pause = RETRY_MS << RETRY_DOUBLINGS_MAX.min(*tries);
    *tries = tries.saturating_add(1);
    if *tries >= 2 * SHORT_TRIES {
        why.severity = Severity::Block;
    }
    let end = if why.severity == Severity::Block { End::Stalled } else { End::Waiting };
    Then::end(end, vec![why], Requeue::AfterMs(pause))
}
