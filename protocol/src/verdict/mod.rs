//! Decides what a person's verdict on a stuck operation may change, from the Keeper record and what the servers show. It sends no
//! statement. Section J of the protocol.

mod bound;
mod ended;
pub mod evidence;
pub mod follow;
pub mod repair;
mod set;
pub mod takeover;

pub use bound::named_inventory;

use crate::authority::Now;
use crate::observation::inventory::Inventory;
use crate::observation::queue::QueueRow;
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Ending, Record, StoredRecord, VerdictNote};
use crate::strategy::exchange::replica::{ReplicaState, observe};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::limits::VERDICTS_MAX;
use crate::types::phase::{Actor, Edge, Phase, edge};
use crate::types::rule::Rule;
use bound::{rebaselined, rebound};
use ended::{cleared, ended};

/// Stands for the UID of a verdict in the note that the operator leaves when it decides by itself.
pub(crate) const OPERATOR_UID: &str = "operator";

/// What a person decided.
#[derive(Debug, Clone, PartialEq, Eq, Hash, strum::IntoStaticStr)]
pub enum Decision {
    /// J-2: every target is the desired generation.
    Committed,
    /// J-2: no target is; on PREPARED: release.
    NotApplied,
    /// J-3: no late statement can move this name any more.
    NameCleared(String),
    /// J-4: replicas changed for good; this is the digest of the inventory as it is now.
    Rebound(Digest),
    /// J-5: same tables, printed differently.
    Rebaselined,
}

impl Decision {
    /// As in the manifest.
    pub fn as_str(&self) -> &'static str {
        self.into()
    }
}

/// A verdict on one operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Verdict {
    /// UID of the object.
    pub uid: String,
    /// The operation that it names.
    pub operation: Digest,
    /// What was decided.
    pub decision: Decision,
    /// The evidence that the person saw.
    pub evidence: Digest,
}

/// Everything read afresh for one verdict.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Inspection {
    pub stored: StoredRecord,
    /// Queue rows of [`evidence::tokens`]; none = unreadable.
    pub rows: Option<Vec<QueueRow>>,
    /// Every replica, each at its own endpoint.
    pub replicas: ReplicasAnswer,
    /// J-4: the inventory that all replicas agree on now, or why there is none.
    pub inventory: Result<Inventory, Finding>,
    /// J-3: whether a replica still runs a statement of the fence; none = not all could say.
    pub running: Option<bool>,
    /// D-5: the deadlines of every dispatched epoch are past, by this observer's monotonic clock.
    pub deadlines_past: bool,
}

impl Inspection {
    pub fn digest(&self) -> Digest {
        evidence::digest(&self.stored, evidence::queue_digest(self.rows.as_deref()), &self.replicas)
    }
}

/// J-1..J-5: the record to store, or why the verdict is refused. A `Wait` finding may pass by itself.
pub fn judge(verdict: &Verdict, afresh: &Inspection, now: Now) -> Result<Record, Finding> {
    let record = &afresh.stored.record;
    if record.open_transition().is_some() {
        let message = "a change of placement holds the Keeper record; edit or delete its TablePlacement, or use PlacementFinalized or a Rebound without a target";
        return Err(refuse(Rule::V2, message));
    }
    is_current(verdict.operation, verdict.evidence, afresh)?;
    let mut next = match &verdict.decision {
        Decision::Committed | Decision::NotApplied if record.phase == Phase::Prepared => {
            prepared(record, &verdict.decision)?
        }
        // T-4: the partitions are in the target, which is the table that stays.
        Decision::Committed if record.is_partial() && record.phase.is_dispatched() => {
            let mut turned = afresh.clone();
            turned.stored.record.turn();
            ended(&turned, Phase::Completed)?
        }
        Decision::Committed => ended(afresh, Phase::Completed)?,
        Decision::NotApplied => ended(afresh, Phase::Abandoned)?,
        Decision::NameCleared(name) => cleared(afresh, name)?,
        Decision::Rebound(inventory) => rebound(afresh, inventory)?,
        Decision::Rebaselined => rebaselined(afresh)?,
    };
    if edge(Actor::Verdict, record.phase, next.phase) != Some(Edge::Verdict) {
        return Err(refuse(Rule::H1, "this decision is not allowed in the operation's current phase"));
    }
    set::keep_held(record, &mut next)?;
    Ok(noted(next, &verdict.uid, verdict.decision.as_str(), verdict.evidence, now))
}

/// J-1: the verdict names the operation in the record, and the evidence as it is.
pub(crate) fn is_current(operation: Digest, evidence: Digest, afresh: &Inspection) -> Result<(), Finding> {
    let record = &afresh.stored.record;
    if record.operation != operation {
        return Err(over(record, operation));
    }
    if afresh.digest() != evidence {
        // A verdict is immutable and its refusal final: trouble that passes must not cost it.
        if afresh.rows.is_none() || !afresh.replicas.failures.is_empty() {
            let message = "some replicas or the DDL queue could not be read; retrying";
            return Err(Rule::J1.waits(ErrorCode::VerdictStale, message));
        }
        let message = "the evidence has changed since the verdict was written; run `inspect` again and create a new verdict";
        return Err(Rule::J1.blocks(ErrorCode::VerdictStale, message));
    }
    Ok(())
}

/// The record with the note of a verdict that takes effect.
fn noted(mut next: Record, uid: &str, decision: &str, evidence: Digest, now: Now) -> Record {
    next.payload.updated_ms = now.wall_ms;
    next.payload.error = None;
    let note =
        VerdictNote { uid: uid.to_owned(), decision: decision.to_owned(), evidence, at_ms: now.wall_ms };
    next.payload.verdicts.push(note);
    let surplus = next.payload.verdicts.len().saturating_sub(VERDICTS_MAX);
    next.payload.verdicts.drain(..surplus);
    next
}

fn refuse(rule: Rule, message: impl Into<String>) -> Finding {
    rule.blocks(ErrorCode::VerdictStale, message)
}

/// The operation does not hold the record: says what is known of it.
fn over(record: &Record, operation: Digest) -> Finding {
    let listed = record.payload.recent.iter().rev().find(|recent| recent.operation == operation);
    refuse(
        Rule::J1,
        match listed.map(|recent| recent.ending) {
            Some(Ending::Completed) => {
                "the operation has ended as COMPLETED; another operation now holds the Keeper record"
            }
            Some(Ending::Released) => {
                "the operation has ended as RELEASED; another operation now holds the Keeper record"
            }
            Some(Ending::Abandoned) => {
                "the operation has ended as ABANDONED; another operation now holds the Keeper record"
            }
            None => "another operation holds the Keeper record, and its history does not list this one",
        },
    )
}

fn prepared(record: &Record, decision: &Decision) -> Result<Record, Finding> {
    if *decision != Decision::NotApplied {
        return Err(refuse(Rule::J2, "no statement was sent; use NotApplied to release the Keeper record"));
    }
    Ok(Record { phase: Phase::Released, ..record.clone() })
}

/// Every bound replica answered, once, and the inventory is the bound one. Which tables it has does not matter here.
fn complete(afresh: &Inspection) -> Result<(), Finding> {
    let record = &afresh.stored.record;
    let (states, drift) = observe(record, &afresh.replicas);
    if let Some(drift) = drift {
        return Err(refuse(Rule::J4, format!("{}; apply a Rebound verdict first", drift.0)));
    }
    let silent = record
        .payload
        .inventory
        .replicas
        .iter()
        .find(|m| states.get(&m.server_uuid) == Some(&ReplicaState::Unobserved));
    match silent {
        Some(replica) => {
            let message = format!(
                "{} does not respond; a verdict needs every replica",
                record.payload.inventory.name_of(replica)
            );
            Err(Rule::J2.waits(ErrorCode::VerdictStale, message))
        }
        None => Ok(()),
    }
}
