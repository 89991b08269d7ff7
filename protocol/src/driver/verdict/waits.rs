//! the visibility waits that a process has served, and the fences that it may therefore clear by itself.

use super::{Outcome, Ports, RecordName, inspect, store};
use crate::authority::Now;
use crate::driver::Memory;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Processes};
use crate::record::{Record, StoredRecord};
use crate::types::identity::CorrelationToken;
use crate::types::limits::Deadlines;
use crate::verdict::{Decision, OPERATOR_UID, Verdict, judge};
use std::collections::BTreeMap;

/// When this process first read each statement of one target's record, by its monotonic clock. Losing it makes waits longer.
///
/// A wait counts from there, however often the record changes afterwards: the statement's CAS was earlier still.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Waits(BTreeMap<CorrelationToken, u64>);

impl Waits {
    /// The record was read at `now` or before. Statements that it no longer waits for are forgotten.
    pub fn note(&mut self, record: &Record, now: Now) {
        let since = |token: &CorrelationToken| self.0.get(token).copied().unwrap_or(now.boot_ms);
        let noted = awaited(record).into_iter().map(|(token, _)| (since(&token), token));
        self.0 = noted.map(|(since, token)| (token, since)).collect();
    }

    /// Whether nothing is waited for.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// D-5: the first instant at which every wait of the record is over. None if one of them has not begun, or there is none.
    pub(in crate::driver) fn over_at_ms(&self, record: &Record, today: Deadlines) -> Option<u64> {
        let end = |(token, timeout_ms): (CorrelationToken, Option<u64>)| {
            Some(self.0.get(&token)?.saturating_add(today.of_sent(timeout_ms).visibility_wait_ms()))
        };
        let ends: Option<Vec<u64>> = awaited(record).into_iter().map(end).collect();
        ends?.into_iter().max().map(|last| last.saturating_add(1))
    }

    pub(super) fn are_over(&self, record: &Record, today: Deadlines, now: Now) -> bool {
        self.over_at_ms(record, today).is_some_and(|at_ms| now.boot_ms >= at_ms)
    }
}

/// Every dispatch of the operation (J-2), on a final record those that fence a name (J-3), with the timeout of each.
pub(super) fn awaited(record: &Record) -> Vec<(CorrelationToken, Option<u64>)> {
    if record.phase.is_final() {
        record.fences().into_iter().map(|fence| (fence.token, fence.timeout_ms)).collect()
    } else {
        record.payload.dispatches.iter().map(|sent| (sent.token.clone(), sent.timeout_ms)).collect()
    }
}

/// Clears one fenced name, if a `NameCleared` verdict could. Returns the record if it did.
pub(in crate::driver) async fn clear_fence<
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    P: Processes,
    E: Environment,
>(
    name: &RecordName,
    deadlines: Deadlines,
    waits: &Waits,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Result<Option<StoredRecord>, Outcome> {
    let (mut memory, now) = (Memory::default(), ports.environment.now());
    let Ok(Some(mut afresh)) = inspect(name, deadlines, &mut memory, ports).await else {
        return Ok(None);
    };
    afresh.deadlines_past = waits.are_over(&afresh.stored.record, deadlines, now);
    let (operation, evidence, now) =
        (afresh.stored.record.operation, afresh.digest(), ports.environment.now());
    let cleared = afresh.stored.record.fences().into_iter().find_map(|fence| {
        let decision = Decision::NameCleared(fence.name);
        let verdict = Verdict { uid: OPERATOR_UID.to_owned(), operation, decision, evidence };
        judge(&verdict, &afresh, now).ok()
    });
    let Some(next) = cleared else { return Ok(None) };
    match store(&afresh, Ok(next), now, &mut memory, ports.control).await {
        Outcome::Applied(stored) => Ok(Some(*stored)),
        Outcome::Halted => Err(Outcome::Halted),
        _ => Ok(None),
    }
}
