//! Q: the steps of a pass that repairs a swap. From the stored direction to the stored proof, they replace those of section F.

pub(super) mod new_table;
pub(super) mod orphan;

use crate::admission::revalidation::Revalidation;
use crate::authority::Write;
use crate::authority::local::{LocalOrder, LocalOutcome};
use crate::driver::publication::{After, Driver, End, Next, Requeue, Tick};
use crate::observation::members::MembersAnswer;
use crate::observation::queue::QueueDoubt;
use crate::record::{Direction, Extension, FullRecord, FullSlot, Orderer, Repair};
use crate::strategy::decision::{Decision, Evidence, Step};
use crate::strategy::exchange::classify::{Cause, Classification};
use crate::strategy::partitions::withdrawn;
use crate::strategy::repair::{self, Batch, Holding, Turn};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{CorrelationToken, TOKEN_PREFIX};
use crate::types::limits::{DISPATCH_PERMIT_MS_MAX, REPAIR_REOBSERVE_MS, UNOBSERVED_GRACE_MS};
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use crate::types::server_error::error_names;
use new_table::places;

/// A statement that was sent just before its permit expired is in the queue by then, unless something is wrong.
const ENTRY_EXPECTED_MS: u64 = DISPATCH_PERMIT_MS_MAX + 1_000;
/// The pauses before this many repeats of a RENAME add up to the grace of an unreachable replica.
const REPEATS_UNTIL_BLOCKED: u32 = 10;
/// The first looks at a record, which cover the life of a permit, come at least this often.
const EARLY_LOOKS: u32 = 10;
const EARLY_LOOK_MS: u64 = 3_000;
const PAUSE_MS_MIN: u64 = 250;

/// What a pass did about a repair, with its direction and who ordered it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Progress {
    /// The pass took the first step of an order.
    pub began: Option<(Direction, Orderer)>,
    /// The pass stored the proof.
    pub ended: Option<(Direction, Orderer)>,
}

/// What one observation means for a repair.
#[derive(Debug)]
pub(crate) struct Repairing {
    /// What the next write starts from.
    record: FullRecord,
    repair: Repair,
    held: Vec<Holding>,
    turn: Turn,
}

impl Driver {
    pub(crate) fn repair_progress(&self) -> Progress {
        self.repair_progress
    }

    fn repairs(&self) -> bool {
        self.terms.automatic_repair || self.extension.repair.is_some() || self.extension.rebuild.is_some()
    }

    /// A half-swapped target must show as blocked meanwhile, not as waiting for the platform.
    fn is_forbidden(&self) -> bool {
        self.intent.suspended || self.intent.denied.is_some()
    }

    /// whether a statement without an entry is no longer waited for. Safety does not depend on it, so any clock will do.
    fn is_given_up(&self, record: &FullRecord, seen_for_ms: u64, tick: &Tick) -> bool {
        record.last_dispatch().is_some_and(|last| {
            let age_ms = seen_for_ms.max(tick.now.wall_ms.saturating_sub(last.at_ms));
            last.entry.is_some() || age_ms > ENTRY_EXPECTED_MS
        })
    }

    /// a cleanup statement is fenced by the next one, so whoever repairs need not wait for it either.
    pub(crate) fn skips_cleanup_wait(&self, record: &FullRecord, seen_for_ms: u64, tick: &Tick) -> bool {
        self.repairs() && record.phase.is_cleanup() && self.is_given_up(record, seen_for_ms, tick)
    }

    /// None if the observation is for sections F and G to act on.
    pub(crate) fn repairing(
        &mut self,
        record: &FullRecord,
        (decided, evidence, answer): (&Step, &Evidence, &MembersAnswer),
        seen_for_ms: u64,
        tick: &Tick,
    ) -> Option<Result<Repairing, Finding>> {
        if !self.repairs() || !repair::applies(record) {
            return None;
        }
        let held = repair::holdings(record, evidence, answer);
        let mut next = repair::successor(record, evidence, tick.now);
        let repair = match &self.extension.repair {
            Some(stored) => {
                // N-6 must not release an operation that has sent other statements.
                self.retries.refused = None;
                (**stored).clone()
            }
            None if self.is_forbidden() => return None,
            None if held.is_ok() && has_stopped(decided, self.is_given_up(record, seen_for_ms, tick)) => {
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
        // Until the cleanup begins, a proof counts only while the members still show it.
        let is_over = turn == Turn::Proved && repair.is_finished();
        (!is_over).then_some(Ok(Repairing { record: next, repair, held, turn }))
    }

    pub(crate) fn repair(
        &mut self,
        slot: FullSlot,
        found: Result<Repairing, Finding>,
        seen_for_ms: u64,
        tick: &Tick,
    ) -> Next {
        let Repairing { mut record, repair, held, turn } = match found {
            Ok(repairing) => repairing,
            Err(finding) => return self.repair_waits(finding, tick),
        };
        let batch = match turn {
            Turn::Send(batch) => batch,
            Turn::Mixed(finding) => {
                return self.repair_waits(Finding { severity: Severity::Wait, ..finding }, tick);
            }
            Turn::Stopped(finding) => return self.repair_waits(finding, tick),
            Turn::Proved => {
                let reverted = repair.direction == Direction::Revert;
                record.extension = self.with_repair(Repair { proved_ms: Some(tick.now.wall_ms), ..repair });
                record.payload.error = None;
                record.phase = if reverted { Phase::Abandoned } else { record.phase };
                return self.write(&slot, record.into(), After::Repaired, tick);
            }
        };
        if seen_for_ms < batch.pause_ms {
            return self.pause_repair(&slot, &batch, batch.pause_ms - seen_for_ms);
        }
        if self.is_forbidden() {
            let message =
                "no statement is sent while the cluster is suspended, or the namespace has no access";
            return self.repair_waits(Rule::Q1.blocks(ErrorCode::VerdictStale, message), tick);
        }
        let Some(orders) = orders(&record, &batch, tick) else { return self.halt() };
        // Y-6: the new table of a rebuild takes inserts as soon as one replica serves it.
        let checks =
            batch.publishes && repair.ordered_by != Orderer::Verdict && self.extension.rebuild.is_none();
        record.extension =
            self.with_repair(Repair { nonce: Digest::of_bytes(&tick.random.0), ..batch.repair });
        let write = Write { record, orders };
        if checks {
            let places = places(&slot.record.payload.names, &held);
            return self.check_new_table(slot, places, write, tick);
        }
        self.write_if_unchanged(&slot, write, Revalidation::Holds, tick)
    }

    ///
    pub(crate) fn write_if_unchanged(
        &mut self,
        slot: &FullSlot,
        write: Write,
        found: Revalidation,
        tick: &Tick,
    ) -> Next {
        let finding = match found {
            Revalidation::Holds if tick.stopping => return self.held_back(tick),
            Revalidation::Holds => {
                self.retries.repair_servers = write.orders.iter().map(|it| it.server.clone()).collect();
                return self.write_permitting(slot, write, tick);
            }
            Revalidation::Unreadable(finding) => finding,
            Revalidation::Changed(finding) if finding.code == ErrorCode::CandidateNotConverged => finding,
            Revalidation::Changed(finding) => {
                let remedy = "run `repair --finish` to publish it as it is, or `repair --revert`";
                Rule::Q2.blocks(finding.code, format!("{}; {remedy}", finding.message))
            }
        };
        self.repair_waits(finding, tick)
    }

    /// Remembers the error codes for the report. They decide nothing.
    pub(crate) fn note_repair_answers(&mut self, outcomes: &[LocalOutcome]) {
        for (server, outcome) in std::mem::take(&mut self.retries.repair_servers).into_iter().zip(outcomes) {
            if let LocalOutcome::Failed(code) = outcome {
                self.retries.repair_errors.insert(server, *code);
            }
        }
    }

    /// Called with the extension of a verified write, before it replaces the one that was read.
    pub(crate) fn note_repair_progress(&mut self, written: &Extension) {
        let Some(now) = written.repair.as_deref() else { return };
        let before = self.extension.repair.as_deref();
        let is_untouched = |repair: &Repair| repair.own_steps().is_empty() && repair.proved_ms.is_none();
        let order = Some((now.direction, now.ordered_by));
        if before.is_none_or(is_untouched) && !is_untouched(now) {
            self.repair_progress.began = order;
        }
        if before.is_none_or(|repair| repair.proved_ms.is_none()) && now.proved_ms.is_some() {
            self.repair_progress.ended = order;
        }
    }

    /// The proof is stored.
    pub(crate) fn repaired(&mut self, slot: FullSlot, tick: &Tick) -> Next {
        if slot.record.phase.is_final() {
            return self.finish(End::Failed, vec![self.abandoned()], Requeue::Never);
        }
        self.observe(slot, tick)
    }

    /// Why the operation in the record is ABANDONED.
    pub(crate) fn abandoned(&self) -> Finding {
        if self.extension.partial.as_ref().is_some_and(|partial| partial.reverts) {
            let message =
                "the set was reverted, so the table has its old partitions; the candidate was not dropped";
            return Rule::T5.blocks(ErrorCode::OutcomeUnknown, message);
        }
        if let Some(why) = self.seen_slot.as_ref().and_then(|slot| withdrawn(&slot.record)) {
            return why;
        }
        let reverted = self.extension.repair.as_deref().filter(|repair| repair.is_reverted());
        let Some(home) = reverted.and_then(Repair::home) else {
            return crate::driver::publication::abandoned();
        };
        let message = match self.extension.retention.restores {
            Some(_) => {
                "a repair reverted the rollback; the table that it was to restore is still retained".into()
            }
            None => format!(
                "a repair reverted the publication; the new table is now {home}: publish it under that name, or drop it"
            ),
        };
        Rule::Q4.blocks(ErrorCode::OutcomeUnknown, message)
    }

    /// Nothing tells the operator that a fault has ended, so whoever repairs keeps looking.
    pub(crate) fn hurried(&self, end: End, requeue: Requeue) -> Requeue {
        let may_pass = end == End::Waiting || self.observed.class.is_none_or(Classification::is_transient);
        let is_open = match self.seen_slot.as_ref().map(|slot| &slot.record) {
            Some(record) if record.operation != self.intent.operation => false,
            Some(record) => record.phase.keeps_evidence() && (record.epoch == 1 || may_pass),
            None => self.intent.witnessed.is_some(),
        };
        let is_early = end == End::Waiting && self.memory.attempt < EARLY_LOOKS;
        match requeue {
            Requeue::AfterMs(ms) if self.repairs() && is_open => {
                Requeue::AfterMs(ms.min(if is_early { EARLY_LOOK_MS } else { REPAIR_REOBSERVE_MS }))
            }
            other => other,
        }
    }

    fn with_repair(&self, repair: Repair) -> Extension {
        Extension { repair: Some(Box::new(repair)), ..self.extension.clone() }
    }

    fn pause_repair(&mut self, slot: &FullSlot, batch: &Batch, rest_ms: u64) -> Next {
        let mut members: Vec<_> = batch.statements.iter().map(|(member, _)| member).collect();
        members.dedup();
        let members: Vec<String> =
            members.iter().map(|it| slot.record.payload.inventory.name_of(it)).collect();
        let message = format!("the last step did not take effect; trying again on {}", members.join(", "));
        let lasts = batch.repair.steps.last().is_some_and(|last| last.repeats > REPEATS_UNTIL_BLOCKED);
        let finding = self.of_repair(Rule::Q3.waits(ErrorCode::VerdictStale, message));
        let end = if lasts { End::Stalled } else { End::Waiting };
        self.finish(end, vec![finding], Requeue::AfterMs(rest_ms.max(PAUSE_MS_MIN)))
    }

    /// F-3: what may pass by itself blocks only after its grace.
    fn repair_waits(&mut self, finding: Finding, tick: &Tick) -> Next {
        let since = *self.memory.trouble_since.get_or_insert(tick.now.boot_ms);
        let lasts = tick.now.boot_ms.saturating_sub(since) > UNOBSERVED_GRACE_MS;
        let finding = self.of_repair(finding);
        if lasts || finding.severity == Severity::Block {
            return self.finish(End::Stalled, vec![finding], Requeue::AfterMs(REPAIR_REOBSERVE_MS));
        }
        let pause = self.backoff(crate::driver::publication::BACKOFF_DOUBLINGS_MAX, tick);
        self.finish(End::Waiting, vec![finding], pause)
    }

    /// Words a finding for the publication's status: no verdict is at fault, and the servers' last answers may explain it.
    fn of_repair(&self, mut finding: Finding) -> Finding {
        if finding.code == ErrorCode::VerdictStale {
            finding.code =
                self.observed.class.and_then(Classification::code).unwrap_or(ErrorCode::OutcomeUnknown);
        }
        finding.message.insert_str(0, "repair: ");
        let failed = self.retries.repair_errors.iter();
        if let Some(slot) = self.seen_slot.as_ref().filter(|_| finding.is_about(Rule::Q3)) {
            let on = |server| slot.record.payload.inventory.name_of_server(server);
            let codes =
                failed.clone().map(|(server, code)| format!("last error: code {code} on {}", on(server)));
            for part in codes.chain(error_names(failed.map(|(_, code)| *code))) {
                finding.message = format!("{}; {part}", finding.message);
            }
        }
        finding
    }
}

/// whether the operation would stop here, and has stored what it can.
fn has_stopped(decided: &Step, given_up: bool) -> bool {
    let stops = match decided.class {
        Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::NotFound)) => given_up,
        // N-7.
        Classification::OutcomeUnknown(Cause::Queue(QueueDoubt::Unreadable)) => false,
        Classification::PartialTerminal | Classification::FailedUnchanged => true,
        class => matches!(class, Classification::OutcomeUnknown(_)),
    };
    stops && matches!(decided.decision, Decision::Wait | Decision::FailClosed)
}

/// each statement has a token of its own, and so a query id of its own.
fn orders(record: &FullRecord, batch: &Batch, tick: &Tick) -> Option<Vec<LocalOrder>> {
    let (operation, step) = (record.operation, batch.repair.steps.len());
    let numbered = batch.statements.iter().zip(0..);
    let orders = numbered.map(|((member, statement), number)| {
        let random = Canonical::new("repair-token/v1").bytes(&tick.random.0).number(number).digest();
        let token = format!("{TOKEN_PREFIX}:{operation}:repair:{step}:{}", &random.to_string()[..32]);
        let token = CorrelationToken::try_from(token).ok()?;
        Some(LocalOrder { server: member.server_uuid.clone(), statement: statement.clone(), token })
    });
    orders.collect()
}
