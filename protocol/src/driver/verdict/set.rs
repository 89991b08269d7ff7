//! A `Revert` verdict on any table of a set stores the set's second decision, in the set's first record (S-4).

use super::outcome::undecided;
use super::{Outcome, Ports, RecordName, agreed, store};
use crate::driver::Memory;
use crate::driver::ports::{ControlTable, Environment, Processes};
use crate::driver::standing::{Change, Standing, View, standing};
use crate::record::{Record, SetEnding, StoredRecord, VerdictNote};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::verdict::repair::RepairVerdict;
use crate::verdict::{Inspection, is_current};

/// A set holds the record of `afresh`. [`Outcome::Applied`] has that record, which the set's next pass changes.
pub(super) async fn revert<C, K, D, P, E>(
    name: &RecordName,
    verdict: &RepairVerdict,
    afresh: &Inspection,
    memory: &mut Memory,
    ports: &Ports<'_, C, K, D, P, E>,
) -> Outcome
where
    C: ControlTable,
    P: Processes,
    E: Environment,
{
    let applied = Outcome::Applied(Box::new(afresh.stored.clone()));
    let first = match undecided_first(name, verdict, afresh, ports.control).await {
        Ok(Some(first)) => first,
        Ok(None) => return applied,
        Err(finding) => return undecided(finding, memory),
    };
    let now = ports.environment.now();
    let (uid, decision) = (verdict.uid.clone(), verdict.direction.as_str().to_owned());
    let note = VerdictNote { uid, decision, evidence: verdict.evidence, at_ms: now.wall_ms };
    let next = Change::Decide(SetEnding::Revert(note)).apply(&first, now);
    match store(&Inspection { stored: first, ..afresh.clone() }, Ok(next), now, memory, ports.control).await {
        Outcome::Applied(_) => applied,
        other => other,
    }
}

/// The first record, if the decision may be stored in it; none = the set is being reverted already.
async fn undecided_first<C: ControlTable>(
    name: &RecordName,
    verdict: &RepairVerdict,
    afresh: &Inspection,
    control: &C,
) -> Result<Option<StoredRecord>, Finding> {
    let first = match afresh.stored.record.extension.set.as_ref().and_then(|set| set.first.as_ref()) {
        Some(first) => read(name, &first.target, control).await?,
        None => afresh.stored.clone(),
    };
    let view = View::of(&first);
    let commit = match standing(&View::of(&afresh.stored), Some(&view)) {
        Standing::Committed(commit) => commit,
        Standing::Stale => return Err(too_early()),
        Standing::Undecided | Standing::Aborted => {
            return Err(refuse(
                "the set has not committed, so no statement was sent; to give it up, delete it",
            ));
        }
    };
    let is_own = afresh.stored.record.operation == verdict.operation;
    if is_own && matches!(commit.ending, Some(SetEnding::Revert(_))) {
        return Ok(None);
    }
    is_current(verdict.operation, verdict.evidence, afresh)?;
    if commit.ending.is_some() {
        return Err(refuse(
            "every table of the set is published and its cleanup has begun; roll it back instead",
        ));
    }
    // The decision is for good, so it is refused if any table could not follow it.
    for taken in commit.records.iter().filter(|taken| !taken.guest) {
        let stored = read(name, &taken.target, control).await?;
        if stored.version < taken.version {
            return Err(too_early());
        }
        if let Some(why) = irreversible(&stored.record) {
            let TableName { database, table } = &taken.target;
            let remedy = "remove what blocks the set, so that it finishes";
            return Err(refuse(format!("{database}.{table}: {why} cannot be reverted; {remedy}")));
        }
    }
    Ok(Some(first))
}

fn irreversible(record: &Record) -> Option<&'static str> {
    if !record.phase.is_dispatched() || record.ruled().is_some() {
        return None;
    }
    let is_created = record.payload.predecessor.is_none() && record.extension.database.is_some();
    is_created.then_some("a first publication in a Replicated database")
}

async fn read<C: ControlTable>(
    like: &RecordName,
    table: &TableName,
    control: &C,
) -> Result<StoredRecord, Finding> {
    let name = RecordName { database: table.database.clone(), target: table.table.clone(), ..like.clone() };
    agreed(name.root, &control.read_all(&name.key()).await)?.ok_or_else(too_early)
}

fn too_early() -> Finding {
    Rule::S5.waits(ErrorCode::AuthorityUnavailable, "a Keeper record of the set was read too early; retrying")
}

fn refuse(message: impl Into<String>) -> Finding {
    Rule::S4.blocks(ErrorCode::VerdictStale, message)
}
