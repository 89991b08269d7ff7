//! the verdicts `Finish` and `Revert`. They store a direction; a pass over the operation then sends the statements.

use super::{Inspection, is_current, noted};
use crate::authority::Now;
use crate::observation::inventory::Replica;
use crate::observation::queue::QueueView;
use crate::record::{Direction, Orderer, Record};
use crate::sql::local::Local;
use crate::sql::parse::{Ddl, Statement};
use crate::strategy::repair::{Holding, holdings, is_ordered_by_set, order, refuse, rehearse};
use crate::strategy::{self, planned_statements};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Action;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// A verdict that orders a repair.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RepairVerdict {
    /// UID of the object.
    pub uid: String,
    /// The operation that it names.
    pub operation: Digest,
    /// What was decided.
    pub direction: Direction,
    /// The evidence that the person saw.
    pub evidence: Digest,
}

impl RepairVerdict {
    /// From the object.
    pub fn new(uid: String, operation: Digest, direction: Direction, evidence: Digest) -> Self {
        Self { uid, operation, direction, evidence }
    }
}

/// What a verdict on this evidence leads to, if nothing fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// The statements of the repair, with the names that they will have. Each replica's are in order.
    pub statements: Vec<(Replica, Local)>,
    /// The statements that follow a `Finish`. The retired name ends in `<random>`.
    pub cleanup: Vec<(Action, Statement)>,
    /// Where a `Revert` leaves the new table.
    pub kept_as: Option<String>,
    /// S-4: the other tables of this table's set are reverted too.
    pub whole_set: bool,
}

/// What a verdict with this direction and this evidence would do.
pub fn plan(afresh: &Inspection, direction: Direction) -> Result<Plan, Finding> {
    let whole_set = direction == Direction::Revert && afresh.stored.record.is_held_by_set();
    if whole_set && (afresh.stored.record.phase == Phase::Prepared || afresh.stored.record.is_partial()) {
        return Ok(Plan { statements: Vec::new(), cleanup: Vec::new(), kept_as: None, whole_set });
    }
    ordered(afresh, direction, Now { boot_ms: 0, wall_ms: 0 }).map(|(.., plan)| Plan { whole_set, ..plan })
}

/// J-1, Q-1: the record to store.
pub(crate) fn judge(verdict: &RepairVerdict, afresh: &Inspection, now: Now) -> Result<Record, Finding> {
    is_current(verdict.operation, verdict.evidence, afresh)?;
    let (record, _) = ordered(afresh, verdict.direction, now)?;
    Ok(noted(record, &verdict.uid, verdict.direction.as_str(), verdict.evidence, now))
}

/// Where each replica has its tables.
pub(crate) fn held(afresh: &Inspection) -> Result<Vec<Holding>, Finding> {
    let record = &afresh.stored.record;
    let evidence = strategy::evidence(record, &afresh.replicas, BTreeMap::new());
    holdings(record, &evidence, &afresh.replicas)
}

fn ordered(afresh: &Inspection, direction: Direction, now: Now) -> Result<(Record, Plan), Finding> {
    // S-4: a further verdict gives a set's revert new attempts. It stays the set's, so that nobody turns it around.
    let by = if is_ordered_by_set(&afresh.stored.record) { Orderer::Set } else { Orderer::Verdict };
    let record = order(&afresh.stored.record, direction, by, afresh.digest(), now)?;
    let held = held(afresh)?;
    if afresh.stored.record.extension.repair.is_none() {
        has_stopped(afresh)?;
    }
    let mut next = record.clone();
    let mut plan = Plan { statements: Vec::new(), cleanup: Vec::new(), kept_as: None, whole_set: false };
    if let Some(repair) = next.extension.repair.take() {
        let (statements, repair) = rehearse(&record, *repair, held)?;
        plan.statements = statements;
        plan.kept_as = repair.home().filter(|_| direction == Direction::Revert).map(str::to_owned);
        next.extension.repair = Some(Box::new(repair));
    }
    if direction == Direction::Finish {
        plan.cleanup = cleanup(&next);
    }
    Ok((record, plan))
}

/// A statement that the servers are still working on is waited for, not repaired.
fn has_stopped(afresh: &Inspection) -> Result<(), Finding> {
    let record = &afresh.stored.record;
    let Some(open) = record.last_dispatch().filter(|dispatch| !dispatch.is_accounted()) else {
        return Ok(());
    };
    match afresh.rows.as_deref().map(|rows| record.queue_view(open, rows)) {
        None => Err(Rule::Q1.waits(ErrorCode::VerdictStale, "the DDL queue cannot be read")),
        Some(QueueView::InProgress { binding, .. }) => Err(refuse(
            Rule::Q1,
            format!(
                "DDL entry {} is unfinished on some replicas; the publication goes on by itself when they have run it",
                binding.entry
            ),
        )),
        Some(_) => Ok(()),
    }
}

fn cleanup(record: &Record) -> Vec<(Action, Statement)> {
    let names = &record.payload.names;
    let mut all = planned_statements(names, record.payload.predecessor.is_some());
    let keeps = record.extension.retention.seconds.is_some();
    all.retain(|(action, _)| *action == Action::Retire || (*action == Action::Drop && !keeps));
    for (_, statement) in &mut all {
        if let Ddl::Rename { from, .. } = &mut statement.ddl {
            record.extension.aside(names).clone_into(&mut from.table);
        }
        *statement = record.extension.addressed(statement.clone());
    }
    all
}
