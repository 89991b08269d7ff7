//! The steps that repair a swap which has reached only some replicas. They replace the usual observation from when the repair's
//! direction is stored until its result is verified and stored. Section Q of the protocol, in place of section F.

pub(super) mod new_table;

use super::{After, End, Pass, Requeue, Then, Tick};
use crate::admission::revalidation::Revalidation;
use crate::authority::Write;
use crate::authority::local::LocalOrder;
use crate::observation::queue::QueueDoubt;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Direction, Orderer, Record, Repair, StoredRecord};
use crate::strategy::decision::{Decision, Evidence, Step};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::strategy::partitions::withdrawn;
use crate::strategy::repair;
use crate::strategy::repair::{Batch, Holding, Turn};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{CorrelationToken, TOKEN_PREFIX};
use crate::types::limits::{DISPATCH_PERMIT_MS_MAX, REPAIR_REOBSERVE_MS, UNOBSERVED_GRACE_MS};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use crate::types::server_error::error_names;
use new_table::NewTableCheck;

/// A statement that was sent just before its permit expired is in the queue by then, unless something is wrong.
const ENTRY_EXPECTED_MS: u64 = DISPATCH_PERMIT_MS_MAX + 1_000;
/// The pauses before this many repeats of a RENAME add up to the grace of an unreachable replica.
const REPEATS_UNTIL_BLOCKED: u32 = 10;
const PAUSE_MS_MIN: u64 = 250;

/// What a pass did about a repair, with its direction and who ordered it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Progress {
    /// The pass took the first step of an order.
    pub began: Option<(Direction, Orderer)>,
    /// The pass stored the proof.
    pub ended: Option<(Direction, Orderer)>,
}

impl Progress {
    pub(super) fn note(&mut self, before: Option<&Repair>, written: &Record) {
        let Some(now) = written.extension.repair.as_deref() else { return };
        let is_untouched = |repair: &Repair| repair.own_steps().is_empty() && repair.proved_ms.is_none();
        let order = Some((now.direction, now.ordered_by));
        if before.is_none_or(is_untouched) && !is_untouched(now) {
            self.began = order;
        }
        if before.is_none_or(|repair| repair.proved_ms.is_none()) && now.proved_ms.is_some() {
            self.ended = order;
        }
    }
}

/// What one observation means for a repair.
#[derive(Debug)]
pub(crate) struct Repairing {
    /// What the next write starts from.
    record: Record,
    repair: Repair,
    held: Vec<Holding>,
    turn: Turn,
}

impl Repairing {
    /// None if the observation is for sections F and G to act on.
    pub(super) fn of(
        pass: &mut Pass,
        record: &Record,
        (decided, evidence, answer): (&Step, &Evidence, &ReplicasAnswer),
        seen_for_ms: u64,
        tick: &Tick,
    ) -> Option<Result<Self, Finding>> {
        if !repairs(pass) || !repair::applies(record) {
            return None;
        }
        let held = repair::holdings(record, evidence, answer);
        let mut next = repair::successor(record, evidence, tick.now);
        let repair = match &record.extension.repair {
            Some(stored) => {
                // N-6 must not release an operation that has sent other statements.
                pass.retries.refused = None;
                (**stored).clone()
            }
            // A half-swapped target must show as blocked meanwhile, not as waiting for the platform.
            None if pass.is_forbidden() => return None,
            None if held.is_ok() && has_stopped(decided, is_given_up(record, seen_for_ms, tick)) => {
                let (seed, finish) = (Digest::of_bytes(&tick.random.0), Direction::Finish);
                match repair::order(&next, finish, Orderer::Operator, seed, tick.now) {
                    Ok(ordered) => {
                        next = ordered;
                        *next.extension.repair.clone()?
                    }
                    Err(finding) => return Some(Err(finding)),
                }
            }
            None => return None,
        };
        let held = match held {
            Ok(held) => held,
            Err(finding) => return Some(Err(finding)),
        };
        let turn = repair::next(record, &repair, &held, tick.now.wall_ms);
        // Until the cleanup begins, a proof counts only while the replicas still show it.
        let is_over = turn == Turn::Proved && repair.is_finished();
        (!is_over).then_some(Ok(Repairing { record: next, repair, held, turn }))
    }

    pub(super) fn advance(
        found: Result<Self, Finding>,
        pass: &mut Pass,
        stored: StoredRecord,
        seen_for_ms: u64,
        tick: &Tick,
    ) -> Then {
        let Repairing { mut record, repair, held, turn } = match found {
            Ok(repairing) => repairing,
            Err(finding) => return wait(pass, finding, tick),
        };
        let batch = match turn {
            Turn::Send(batch) => batch,
            Turn::Mixed(finding) => {
                return wait(pass, Finding { severity: Severity::Wait, ..finding }, tick);
            }
            Turn::Stopped(finding) => return wait(pass, finding, tick),
            Turn::Proved => {
                let reverted = repair.direction == Direction::Revert;
                record.extension.repair =
                    Some(Box::new(Repair { proved_ms: Some(tick.now.wall_ms), ..repair }));
                record.payload.error = None;
                record.phase = if reverted { Phase::Abandoned } else { record.phase };
                return Then::write(&stored, record, After::Repaired);
            }
        };
        if seen_for_ms < batch.pause_ms {
            return pause(pass, &stored, &batch, batch.pause_ms - seen_for_ms);
        }
        if pass.is_forbidden() {
            let message =
                "no statement is sent while the cluster is suspended, or the namespace has no access";
            return wait(pass, Rule::Q1.blocks(ErrorCode::VerdictStale, message), tick);
        }
        let Some(orders) = orders(&record, &batch, tick) else { return Then::halt() };
        // The new table of a rebuild takes inserts as soon as one replica serves it (Y-6).
        let checks =
            batch.publishes && repair.ordered_by != Orderer::Verdict && record.extension.rebuild.is_none();
        record.extension.repair =
            Some(Box::new(Repair { nonce: Digest::of_bytes(&tick.random.0), ..batch.repair }));
        let write = Write { record, orders };
        if checks {
            let places = repair::places(&stored.record.payload.names, &held);
            return NewTableCheck::begin(pass, stored, places, write, tick);
        }
        write_if_unchanged(pass, &stored, write, Revalidation::Holds, tick)
    }
}

pub(super) fn repairs(pass: &Pass) -> bool {
    pass.intent.terms.automatic_repair || pass.extension.repair.is_some() || pass.extension.rebuild.is_some()
}

/// Whether a statement without an entry is no longer waited for. Safety does not depend on it, so any clock will do.
fn is_given_up(record: &Record, seen_for_ms: u64, tick: &Tick) -> bool {
    record.last_dispatch().is_some_and(|last| {
        let age_ms = seen_for_ms.max(tick.now.wall_ms.saturating_sub(last.at_ms));
        last.entry.is_some() || age_ms > ENTRY_EXPECTED_MS
    })
}

/// A cleanup statement is fenced by the next one, so whoever repairs need not wait for it either.
pub(super) fn skips_cleanup_wait(pass: &Pass, record: &Record, seen_for_ms: u64, tick: &Tick) -> bool {
    repairs(pass) && record.phase.is_cleanup() && is_given_up(record, seen_for_ms, tick)
}

/// Only a person may publish a new table that has changed since its admission.
fn write_if_unchanged(
    pass: &mut Pass,
    stored: &StoredRecord,
    write: Write,
    found: Revalidation,
    tick: &Tick,
) -> Then {
    let finding = match found {
        Revalidation::Holds if tick.stopping => return Then::HoldBack,
        Revalidation::Holds => {
            pass.retries.repair_servers = write.orders.iter().map(|it| it.server.clone()).collect();
            return Then::write(stored, write, After::Local);
        }
        Revalidation::Unreadable(finding) => finding,
        Revalidation::Changed(finding) if finding.code == ErrorCode::CandidateNotConverged => finding,
        Revalidation::Changed(finding) => {
            let remedy = "run `repair --finish` to publish it as it is, or `repair --revert`";
            Rule::Q2.blocks(finding.code, format!("{}; {remedy}", finding.message))
        }
    };
    wait(pass, finding, tick)
}

pub(super) fn why_abandoned(record: &Record) -> Finding {
    if record.extension.partial.as_ref().is_some_and(|partial| partial.reverts) {
        let message =
            "the set was reverted, so the table has its old partitions; the candidate was not dropped";
        return Rule::T5.blocks(ErrorCode::OutcomeUnknown, message);
    }
    if let Some(why) = withdrawn(record) {
        return why;
    }
    let reverted = record.extension.repair.as_deref().filter(|repair| repair.is_reverted());
    let Some(home) = reverted.and_then(Repair::home) else {
        return crate::driver::intent::abandoned();
    };
    let message = match record.extension.retention.restores {
        Some(_) => {
            "a repair reverted the rollback; the table that it was to restore is still retained".into()
        }
        None => format!(
            "a repair reverted the publication; the new table is now {home}: publish it under that name, or drop it"
        ),
    };
    Rule::Q4.blocks(ErrorCode::OutcomeUnknown, message)
}

fn pause(pass: &Pass, stored: &StoredRecord, batch: &Batch, rest_ms: u64) -> Then {
    let mut replicas: Vec<_> = batch.statements.iter().map(|(replica, _)| replica).collect();
    replicas.dedup();
    let replicas: Vec<String> =
        replicas.iter().map(|it| stored.record.payload.inventory.name_of(it)).collect();
    let message = format!("the last step did not take effect; trying again on {}", replicas.join(", "));
    let lasts = batch.repair.steps.last().is_some_and(|last| last.repeats > REPEATS_UNTIL_BLOCKED);
    let finding = for_status(pass, Rule::Q3.waits(ErrorCode::VerdictStale, message));
    let end = if lasts { End::Stalled } else { End::Waiting };
    Then::end(end, vec![finding], Requeue::AfterMs(rest_ms.max(PAUSE_MS_MIN)))
}

/// What may pass by itself blocks only after its grace (F-3).
fn wait(pass: &mut Pass, finding: Finding, tick: &Tick) -> Then {
    let since = *pass.memory.trouble_since.get_or_insert(tick.now.boot_ms);
    let lasts = tick.now.boot_ms.saturating_sub(since) > UNOBSERVED_GRACE_MS;
    let finding = for_status(pass, finding);
    if lasts || finding.severity == Severity::Block {
        return Then::end(End::Stalled, vec![finding], Requeue::AfterMs(REPAIR_REOBSERVE_MS));
    }
    pass.back_off(End::Waiting, vec![finding], tick)
}

/// Words a finding for the publication's status: no verdict is at fault, and the servers' last answers may explain it.
fn for_status(pass: &Pass, mut finding: Finding) -> Finding {
    if finding.code == ErrorCode::VerdictStale {
        finding.code = pass.report.class.and_then(Classification::code).unwrap_or(ErrorCode::OutcomeUnknown);
    }
    finding.message.insert_str(0, "repair: ");
    let failed = pass.retries.repair_errors.iter();
    if let Some(stored) = pass.seen_record.as_ref().filter(|_| finding.is_about(Rule::Q3)) {
        let on = |server| stored.record.payload.inventory.name_of_server(server);
        let codes = failed.clone().map(|(server, code)| format!("last error: code {code} on {}", on(server)));
        for part in codes.chain(error_names(failed.map(|(_, code)| *code))) {
            finding.message = format!("{}; {part}", finding.message);
        }
    }
    finding
}

/// Whether the operation would stop here, and has stored what it can.
fn has_stopped(decided: &Step, given_up: bool) -> bool {
    let stops = match decided.class {
        Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound)) => given_up,
        Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::Unreadable)) => false,
        Classification::PartialTerminal | Classification::FailedUnchanged => true,
        class => matches!(class, Classification::OutcomeUnknown(_)),
    };
    stops && matches!(decided.decision, Decision::Wait | Decision::FailClosed)
}

/// Each statement has a token of its own, and so a query id of its own.
fn orders(record: &Record, batch: &Batch, tick: &Tick) -> Option<Vec<LocalOrder>> {
    let (operation, step) = (record.operation, batch.repair.steps.len());
    let numbered = batch.statements.iter().zip(0..);
    let orders = numbered.map(|((replica, statement), number)| {
        let random = Canonical::new("repair-token/v1").bytes(&tick.random.0).number(number).digest();
        let token = format!("{TOKEN_PREFIX}:{operation}:repair:{step}:{}", &random.to_string()[..32]);
        let token = CorrelationToken::try_from(token).ok()?;
        Some(LocalOrder { server: replica.server_uuid.clone(), statement: statement.clone(), token })
    });
    orders.collect()
}
