//! What is asked for, and the records that follow from it.

use crate::admission::preflight::Accepted;
use crate::admission::{Admitted, Terms};
use crate::authority::Now;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Inventory;
use crate::record::{
    Ending, Extension, Owner, Payload, Recent, Record, ReplicaTables, SCHEMA_VERSION, StoredRecord,
};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{FenceToken, Names, Random, RootId, RowExpectation, TableUuid, target_key};
use crate::types::limits::{Deadlines, FENCED_NAMES_MAX, RECORD_V2_BYTES_MAX};
use crate::types::phase::{Actor, Edge, Phase, edge};
use crate::types::remedies;
use crate::types::rule::Rule;

/// One operation as its object asks for it, with what surrounds it in this pass.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Intent {
    /// Identifies the operation.
    pub operation: Digest,
    /// Root of the control table, from the PublicationCluster's status.
    pub root: RootId,
    /// Names the cluster, the database and both tables.
    pub names: Names,
    /// Expected rows.
    pub rows: RowExpectation,
    /// The digest of what the operation asks for.
    pub plan: Digest,
    /// The object.
    pub owner: Owner,
    /// Counts only where the catalog lacks the column (B-1).
    pub declared_internal_replication: bool,
    /// What the platform accepts (B-4, B-9).
    pub accepted: Accepted,
    /// What else the author and the platform demand or allow.
    pub terms: Terms,
    /// Limits how long statements are waited for (M).
    pub deadlines: Deadlines,
    /// The object is being deleted.
    pub deleted: bool,
    /// `admissionDeadlineSeconds` is over.
    pub deadline_passed: bool,
    /// The platform suspended dispatching.
    pub suspended: bool,
    /// An older, converged object of the same target that goes first.
    pub behind: Option<String>,
    /// Root and version that the object's status shows (C-14).
    pub witnessed: Option<(RootId, u64)>,
    /// Object, cluster or a verdict changed since the last pass (G-4).
    pub changed: bool,
    /// What the target was when it was last looked at, by the object's status. It only forbids.
    pub replaces: Option<TableUuid>,
    /// What the candidate was when it was last looked at, by the status. It only forbids.
    pub publishes: Option<TableUuid>,
    /// The platform no longer lets the object publish: nothing begins, and a record that was only prepared is released.
    pub denied: Option<Finding>,
    /// T-6: a recent [`Report::delay_round_ms`](super::Report::delay_round_ms) of any table of the cluster, or 0.
    pub delay_round_ms: u64,
}

impl Intent {
    /// Gives the key of the target's Keeper record.
    pub fn key(&self) -> Digest {
        target_key(self.root, &self.names.cluster, &self.names.database, &self.names.target)
    }

    /// PREPARED, for a free record or over a final one (C-2, C-8, H-3).
    pub(crate) fn prepare(
        &self,
        over: Option<&StoredRecord>,
        admitted: Admitted,
        now: Now,
        random: &Random,
    ) -> Result<Record, Finding> {
        if let Some(stored) = over
            && edge(Actor::Taker, stored.record.phase, Phase::Prepared) != Some(Edge::TakeOver)
        {
            return Err(invariant());
        }
        self.check_record(over)?;
        let Admitted {
            inventory,
            desired,
            row_count,
            by_replica,
            others,
            database,
            checked,
            retention,
            assessed,
            partial,
            loads,
            overtaken,
            watch,
            ..
        } = admitted;
        let before = over.map(|stored| stored.record.tables()).unwrap_or_default();
        let is_own = over.is_some_and(|stored| stored.record.operation == self.operation);
        self.check_direction(if is_own { &before } else { &[] }, &by_replica)?;
        check_path(&before, &by_replica)?;
        let mut record = self.first_record(over, inventory, desired, now, random);
        record.payload.row_count = row_count;
        let inherited =
            over.map(|stored| stored.record.inheritance(&record.payload.inventory)).unwrap_or_default();
        let loads = loads.unwrap_or(inherited.loads);
        let overtaken = overtaken.unwrap_or(inherited.overtaken);
        let references = assessed.map_or(inherited.references, |assessed| assessed.references);
        record.extension = Extension {
            retention,
            database,
            checked,
            partial,
            others,
            loads,
            overtaken,
            watch,
            references,
            ..inherited
        };
        record.bind(by_replica);
        check_size(&record)?;
        Ok(record)
    }

    /// What any operation starts from when it takes the record. Fences, history and verdicts outlive the one before it.
    pub(super) fn first_record(
        &self,
        over: Option<&StoredRecord>,
        inventory: Inventory,
        desired: GenerationIdentity,
        now: Now,
        random: &Random,
    ) -> Record {
        Record {
            operation: self.operation,
            fence: FenceToken::draw(random),
            phase: Phase::Prepared,
            epoch: 0,
            payload: Payload {
                schema: SCHEMA_VERSION,
                owner: self.owner.clone(),
                root: self.root,
                names: self.names.clone(),
                rows: self.rows,
                row_count: 0,
                plan_digest: self.plan,
                inventory_digest: inventory.digest(),
                inventory,
                predecessor: None,
                desired,
                dispatches: Vec::new(),
                fenced: over.map(|s| s.record.fences()).unwrap_or_default(),
                recent: over.map(|s| s.record.recent_with_self(s.version)).unwrap_or_default(),
                verdicts: Vec::new(),
                earlier_verdicts: over.map(|s| s.record.settled_verdicts()).unwrap_or_default(),
                prepared_ms: now.wall_ms,
                updated_ms: now.wall_ms,
                error: None,
                receipt: None,
            },
            extension: Extension::default(),
        }
    }

    /// An operation that publishes nothing, and so has no plan and expects no rows.
    pub(super) fn for_move(&self, operation: Digest, candidate: String) -> Self {
        let names = Names { candidate, ..self.names.clone() };
        let rows = RowExpectation::Between { min: 0, max: None };
        Self { operation, plan: operation, names, rows, ..self.clone() }
    }

    /// B-7 (m), C-9, api: what the record's history refuses.
    pub(crate) fn check_record(&self, over: Option<&StoredRecord>) -> Result<(), Finding> {
        let Some(stored) = over else { return Ok(()) };
        let recent = stored.record.recent_with_self(stored.version);
        let fences = stored.record.fences();
        let candidate = &self.names.candidate;
        let is_spent = |r: &Recent| r.ending != Ending::Released && &r.candidate == candidate;
        if recent.iter().any(is_spent) || fences.iter().any(|f| &f.name == candidate) {
            let message = format!(
                "candidate: {candidate} was already used or is fenced; a name can be used only once, so build the candidate with a new suffix"
            );
            return Err(Rule::B7.blocks(ErrorCode::CandidateNameSpent, message));
        }
        // One place is kept for a publication that a verdict ends without an account of its entry.
        if fences.len() >= FENCED_NAMES_MAX {
            return Err(too_many_fences(fences.len()));
        }
        self.check_newer(stored)
    }

    /// api: an object does not publish over a newer one.
    pub(crate) fn check_newer(&self, stored: &StoredRecord) -> Result<(), Finding> {
        let recent = stored.record.recent_with_self(stored.version);
        // Between two publications of partitions, their lists decide (T-1).
        let both_partial = |r: &Recent| self.names.is_partial() && self.names.is_source(&r.candidate);
        if let Some(newer) = recent.iter().find(|r| self.is_older_than(r) && !both_partial(r)) {
            let message = format!(
                "a newer object has published to this target (operation {}); to publish this candidate anyway, create a new object",
                newer.operation.short()
            );
            return Err(Rule::Api.blocks(ErrorCode::Superseded, message));
        }
        Ok(())
    }

    /// An object never brings back the table that it was to replace (D-1). Somebody who exchanged the names by hand while it
    /// waited would lose the new generation.
    pub(super) fn check_direction(
        &self,
        prepared: &[ReplicaTables],
        now: &[ReplicaTables],
    ) -> Result<(), Finding> {
        let (target, candidate) = (&self.names.target, &self.names.candidate);
        let was_target = |uuid: &TableUuid| {
            self.replaces.as_ref() == Some(uuid) || predecessors(prepared).any(|old| old.uuid == *uuid)
        };
        let message = if now.iter().any(|tables| was_target(&tables.desired.uuid)) {
            format!(
                "candidate: {candidate} is the table that was the target before; somebody exchanged them, and publishing it would restore the old data"
            )
        } else if predecessors(now).any(|published| Some(&published.uuid) == self.publishes.as_ref()) {
            format!(
                "target: {target} is the table that was this object's candidate before; somebody exchanged them, and publishing {candidate} would undo that"
            )
        } else {
            return Ok(());
        };
        Err(Rule::D1.blocks(ErrorCode::IdentityDrift, message).remedied(remedies::EXCHANGED_BY_HAND))
    }

    /// A rollup is computed from the tables as they are now, however old its publication's object is.
    pub(super) fn is_older_than(&self, published: &Recent) -> bool {
        !self.terms.rollups.is_rollup
            && published.ending == Ending::Completed
            && published.operation != self.operation
            && published.kube_uid == self.owner.kube_uid
            && published.created_ms > self.owner.created_ms
    }
}

fn predecessors(by_replica: &[ReplicaTables]) -> impl Iterator<Item = &GenerationIdentity> {
    by_replica.iter().filter_map(|tables| tables.predecessor.as_ref())
}

/// What the last publication replaced is dropped, but a server removes it from Keeper minutes later, with all that lies
/// below its path (G-3).
fn check_path(before: &[ReplicaTables], now: &[ReplicaTables]) -> Result<(), Finding> {
    let below = |old: &GenerationIdentity| {
        let rests = now.iter().map(|tables| tables.desired.zookeeper_path.strip_prefix(&old.zookeeper_path));
        old.is_replicated() && rests.flatten().any(|rest| rest.starts_with('/'))
    };
    if !predecessors(before).any(below) {
        return Ok(());
    }
    let message = "candidate: its replication path is below that of a table that was replaced earlier, and could be deleted from Keeper with it";
    Err(Rule::G3.blocks(ErrorCode::CandidateInvalid, message).remedied(remedies::PATH_BELOW))
}

/// PREPARED -> RELEASED (C-10) or DISPATCHING -> RELEASED (C-12).
pub(crate) fn release(stored: &StoredRecord, now: Now) -> Option<Record> {
    edge(Actor::Own, stored.record.phase, Phase::Released)?;
    let mut next = stored.record.clone();
    next.phase = Phase::Released;
    next.payload.updated_ms = now.wall_ms;
    Some(next)
}

/// An operation takes the record only if its payload fits to the end (C-9).
pub(crate) fn check_size(record: &Record) -> Result<(), Finding> {
    let (bytes, limit) = (record.worst_case_bytes(), RECORD_V2_BYTES_MAX);
    if bytes > limit {
        let message = format!(
            "the Keeper record could grow to {bytes} bytes, {limit} allowed; use shorter host names or fewer replicas"
        );
        return Err(Rule::C9.blocks(ErrorCode::UnsupportedTopology, message));
    }
    Ok(())
}

pub(super) fn too_many_fences(count: usize) -> Finding {
    let message = format!(
        "the Keeper record has {count} fenced names; the operator clears each once its statement can no longer run, or you can with a NameCleared verdict"
    );
    Rule::C9.blocks(ErrorCode::FenceLimit, message)
}

pub(crate) fn invariant() -> Finding {
    Rule::H1.blocks(
        ErrorCode::InternalInvariant,
        "the operator refused its own invalid phase change; report this as a bug",
    )
}

pub(crate) fn abandoned() -> Finding {
    Rule::J2.blocks(
        ErrorCode::OutcomeUnknown,
        "a NotApplied verdict ended the publication; publish again under a new candidate name",
    )
}
