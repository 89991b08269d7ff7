//! V-2: one pass over a `PlacementFinalized` verdict. It only writes the record; the transition's next pass acts on it.

use super::look::Held;
use crate::driver::ports::{Catalog, ControlTable, Environment};
use crate::driver::verdict::outcome::already_applied;
use crate::driver::verdict::{Outcome, RecordName, wait};
use crate::driver::{Memory, cas};
use crate::placement::{Subject, Survey, evidence, give_up};
use crate::record::VerdictNote;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

/// A `PlacementFinalized` verdict.
#[derive(Debug, Clone)]
pub struct Finalize {
    /// UID of the object.
    pub uid: String,
    /// The transition that it names.
    pub operation: Digest,
    /// The evidence that the person saw.
    pub evidence: Digest,
}

impl Finalize {
    /// The verdict with this UID.
    pub fn new(uid: String, operation: Digest, evidence: Digest) -> Self {
        Self { uid, operation, evidence }
    }
}

/// Runs one pass over the verdict.
pub async fn finalize(
    name: &RecordName,
    verdict: &Finalize,
    memory: &mut Memory,
    (control, catalog, environment): (&impl ControlTable, &impl Catalog, &impl Environment),
) -> Outcome {
    match store(name, verdict, control, catalog, environment).await {
        Ok(outcome) => outcome,
        Err(finding) if finding.code == ErrorCode::VerdictStale && finding.severity == Severity::Block => {
            Outcome::Refused(finding)
        }
        Err(finding) => wait(finding, memory),
    }
}

async fn store(
    name: &RecordName,
    verdict: &Finalize,
    control: &impl ControlTable,
    catalog: &impl Catalog,
    environment: &impl Environment,
) -> Result<Outcome, Finding> {
    let stale = |message: &str| Rule::J1.blocks(ErrorCode::VerdictStale, message);
    let mut held = Held::read(name, control).await?;
    let stored = held.stored.clone().ok_or_else(|| stale("this target has no Keeper record"))?;
    let mut record = stored.record.clone();
    if let Some(outcome) = already_applied(&stored, &verdict.uid) {
        return Ok(outcome);
    }
    let open = held.open().filter(|_| record.operation == verdict.operation).cloned();
    let open = open
        .ok_or_else(|| stale("operationId: no such transition is open; see the TablePlacement's status"))?;
    let subject = Subject::new(&name.database, &name.target, open.candidate.as_deref());
    let (inventory, answer) = held.look(name, &subject, catalog).await?;
    let survey = Survey::of(&inventory, &subject, &answer, true)?;
    if evidence(record.operation, &survey, &open) != Some(verdict.evidence) {
        return Err(stale(
            "other replicas respond or are wanted than when the verdict was written; see the TablePlacement's status",
        ));
    }
    record.extension.transition = Some(Box::new(give_up(&survey, &open)?));
    let now = environment.now();
    let decision = "PlacementFinalized".to_owned();
    let note =
        VerdictNote { uid: verdict.uid.clone(), decision, evidence: verdict.evidence, at_ms: now.wall_ms };
    record.note_once(&note, now.wall_ms);
    record.payload.updated_ms = now.wall_ms;
    match held.write(record, Vec::new(), control, now).await {
        Ok(_) => Ok(Outcome::Applied(Box::new(held.stored.unwrap_or(stored)))),
        Err(why) => cas::reason_to_wait(why).map_or(Ok(Outcome::Halted), Err),
    }
}
