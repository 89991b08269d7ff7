//! The record that Keeper holds for each target table, with the state of its current operation. `codec` stores it in the format
//! `v1` or `v2`. Section C of the protocol.

mod absent;
pub mod account;
mod checked;
mod codec;
pub(crate) mod digests;
pub(crate) mod effect;
mod extension;
mod overtaken;
mod partial;
mod placed;
mod placement;
pub mod rebuild;
mod references;
pub(crate) mod repair;
mod retention;
mod set;
mod size;
pub(crate) mod v1;
pub(crate) mod v2;
mod writes;

use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Inventory;
use crate::observation::queue::{Binding, Receipt};
use crate::types::canonical::Digest;
use crate::types::identity::{
    Action, CorrelationToken, FenceToken, Names, RootId, RowExpectation, target_key,
};
use crate::types::limits::{RECENT_OPERATIONS_MAX, RECENT_RECEIPTS_MAX, VERDICTS_MAX};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

pub use crate::observation::others::Others;
pub(crate) use absent::Absent;
pub use checked::{Approval, CheckKind, CheckOutcome, CheckResult, Checked};
pub use codec::{RecordError, SCHEMA_VERSION};
pub(crate) use extension::Load;
pub use extension::{Extension, Keeping, ReplicaTables, Retained};
pub(crate) use overtaken::{Overtaken, Swap};
pub(crate) use partial::{Group, Mark, PartialStep};
pub use partial::{Partial, Span, Twin};
pub use placement::{Lost, Placement, Transition};
pub use references::{Reference, References, Scanned};
pub use repair::{Direction, Orderer, Repair, RepairAction, RepairStep};
pub use retention::{Destination, Move, Retention};
pub use set::{Commit, Membership, SetEnding, TakenRecord};
pub(crate) use writes::LOST_WRITER_BYTES_MAX;
pub use writes::LateWrites;
pub(crate) use writes::{Guard, LOST_IN_THE_PAUSE, OldTable, Positions, Watch};

/// A control row as written, typed columns.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RawRow {
    /// Primary key.
    pub target_key: String,
    /// Operation holding the record.
    pub operation_id: String,
    pub fence_token: String,
    pub phase: String,
    /// Dispatches so far.
    pub dispatch_epoch: u64,
    /// Canonical JSON.
    pub payload: String,
    /// SHA-256 of `payload`, hex.
    pub payload_sha256: String,
}

/// A control row as read, with KeeperMap's `_version`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct VersionedRow {
    /// The columns.
    pub row: RawRow,
    /// `_version`: the CAS version (C-1).
    pub version: u64,
}

/// Who asked for an operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Owner {
    /// UID of the Kubernetes cluster (its kube-system namespace).
    pub kube_uid: String,
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// UID of the object.
    pub uid: String,
    /// Creation time of the object, wall clock; compared only within one Kubernetes cluster.
    pub created_ms: u64,
}

/// One dispatch of any kind.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Dispatch {
    /// Epoch of its CAS.
    pub epoch: u64,
    pub action: Action,
    pub token: CorrelationToken,
    /// The table it moves or drops (publish: the candidate's name).
    pub from: String,
    /// The name it gives; none for a drop.
    pub to: Option<String>,
    /// Wall clock of its CAS, for people.
    pub at_ms: u64,
    /// D-5: the statement timeout that it was sent under; a stored record may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    pub entry: Option<Binding>,
    pub receipt: Option<Receipt>,
    /// J-3: a verdict ended the fence of this unaccounted epoch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cleared: bool,
    /// J-4: the hosts of its entry (`host:port`), where they are no longer those of the bound inventory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hosts: Option<Vec<String>>,
}

impl Dispatch {
    /// G-4: terminal on every replica.
    pub fn is_accounted(&self) -> bool {
        self.receipt.is_some()
    }
}

/// G-4: a name that a late statement might still move.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Fence {
    pub name: String,
    /// Operation of the unaccounted dispatch.
    pub operation: Digest,
    pub epoch: u64,
    pub token: CorrelationToken,
    /// J-3: as in its [`Dispatch`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
}

/// How an operation of the record ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Ending {
    /// Published and proved.
    Completed,
    /// Nothing dispatched, or known not sent: its candidate's name is not spent.
    Released,
    /// By verdict.
    Abandoned,
}

/// One of the last operations of the record.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Recent {
    pub operation: Digest,
    /// Its candidate's name.
    pub candidate: String,
    /// How it ended.
    pub ending: Ending,
    /// Digest of the generation it was to publish.
    pub desired: Digest,
    /// Kubernetes cluster of its owner.
    pub kube_uid: String,
    /// Creation time of its owner.
    pub created_ms: u64,
    /// `_version` of its last record.
    pub final_version: u64,
    /// Digest of its receipt's account of that record, of the last few.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub receipt: Option<Digest>,
    /// It has completed, and still counts as failed (G-7).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_writes: Option<LateWrites>,
}

/// J: a verdict that took effect.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct VerdictNote {
    /// UID of the PublicationVerdict.
    pub uid: String,
    pub decision: String,
    /// The evidence that it named.
    pub evidence: Digest,
    /// When it was stored.
    pub at_ms: u64,
}

/// C: a stable error summary, a code of section I.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ErrorNote {
    pub code: String,
}

/// What the record says of every operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Payload {
    /// The format that it was read in, from 1 to [`SCHEMA_VERSION`].
    pub schema: u32,
    /// Who asked.
    pub owner: Owner,
    /// Root of the control table.
    pub root: RootId,
    /// Cluster, database, target, candidate.
    pub names: Names,
    /// Expected rows.
    pub rows: RowExpectation,
    /// Counted rows.
    pub row_count: u64,
    pub plan_digest: Digest,
    pub inventory_digest: Digest,
    /// The replicas bound by PREPARED.
    pub inventory: Inventory,
    /// The old table of the first replica only, or none if there was no target. [`Record::tables_of`] gives each replica's.
    pub predecessor: Option<GenerationIdentity>,
    /// The new table of the first replica only. [`Record::tables_of`] gives each replica's.
    pub desired: GenerationIdentity,
    /// Every dispatch, oldest first.
    pub dispatches: Vec<Dispatch>,
    /// Inherited by later operations of the record, ended only by verdict.
    pub fenced: Vec<Fence>,
    /// Oldest first.
    pub recent: Vec<Recent>,
    /// Verdicts on this operation.
    pub verdicts: Vec<VerdictNote>,
    /// J-1: UIDs of the last verdicts that took effect before this operation took the record, oldest first.
    pub earlier_verdicts: Vec<String>,
    /// When PREPARED was written.
    pub prepared_ms: u64,
    /// When this version was written.
    pub updated_ms: u64,
    /// Last error.
    pub error: Option<ErrorNote>,
    /// Digest of the receipt's account of this record ([`crate::receipt`]); a stored record may lack it.
    pub receipt: Option<Digest>,
}

/// A decoded record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Record {
    /// The operation that holds the record.
    pub operation: Digest,
    pub fence: FenceToken,
    pub phase: Phase,
    /// Its dispatches so far.
    pub epoch: u64,
    /// What every operation has.
    pub payload: Payload,
    /// What only some operations have.
    pub extension: Extension,
}

/// A record with the version it was read at.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct StoredRecord {
    pub record: Record,
    pub version: u64,
}

impl Record {
    /// the row's key.
    pub fn key(&self) -> Digest {
        let names = &self.payload.names;
        target_key(self.payload.root, &names.cluster, &names.database, &names.target)
    }

    /// The dispatch of the present epoch.
    pub fn last_dispatch(&self) -> Option<&Dispatch> {
        self.payload.dispatches.last()
    }

    /// Tokens of dispatches without a stored receipt: what a queue scan asks for.
    pub(crate) fn open_tokens(&self) -> Vec<CorrelationToken> {
        self.payload.dispatches.iter().filter(|d| !d.is_accounted()).map(|d| d.token.clone()).collect()
    }

    /// Retired names, with whether the epoch that gave them is accounted for.
    pub fn retired_names(&self) -> impl Iterator<Item = (&str, bool)> {
        let retires = self.payload.dispatches.iter().filter(|d| d.action == Action::Retire);
        retires.filter_map(|d| d.to.as_deref().map(|name| (name, d.is_accounted())))
    }

    /// Every name that this operation can have given or taken.
    pub fn all_names(&self) -> Vec<String> {
        let names = &self.payload.names;
        let mut all = vec![names.target.clone(), names.candidate.clone()];
        all.extend(self.retired_names().map(|(name, _)| name.to_owned()));
        all
    }

    /// G-4, G-5: fences that this operation leaves behind, inherited ones first.
    pub fn fences(&self) -> Vec<Fence> {
        // RELEASED = known not sent (C-12): nothing can arrive late.
        let open = |d: &&Dispatch| self.phase != Phase::Released && !d.is_accounted() && !d.cleared;
        let own = self.payload.dispatches.iter().filter(open).map(|d| Fence {
            name: d.from.clone(),
            operation: self.operation,
            epoch: d.epoch,
            token: d.token.clone(),
            timeout_ms: d.timeout_ms,
        });
        self.payload.fenced.iter().cloned().chain(own).collect()
    }

    /// J-1: the UIDs that the next operation of the record inherits: whoever gave a verdict whose status write was lost
    /// must not be told that it was refused.
    pub fn settled_verdicts(&self) -> Vec<String> {
        let own = self.payload.verdicts.iter().map(|note| &note.uid);
        let mut all: Vec<String> = self.payload.earlier_verdicts.iter().chain(own).cloned().collect();
        let surplus = all.len().saturating_sub(VERDICTS_MAX);
        all.drain(..surplus);
        all
    }

    /// The list that the next operation of the record inherits.
    pub fn recent_with_self(&self, version: u64) -> Vec<Recent> {
        let Some(ending) = self.ending() else { return self.payload.recent.clone() };
        // One place for an operation: its own releases must not push spent names out of the list.
        let mut recent = self.payload.recent.clone();
        recent.retain(|r| r.operation != self.operation || r.ending != Ending::Released);
        recent.push(Recent {
            operation: self.operation,
            candidate: self.first_candidate().to_owned(),
            ending,
            desired: self.payload.desired.digest(),
            kube_uid: self.payload.owner.kube_uid.clone(),
            created_ms: self.payload.owner.created_ms,
            final_version: version,
            receipt: self.payload.receipt,
            late_writes: self.extension.late_writes,
        });
        let surplus = recent.len().saturating_sub(RECENT_OPERATIONS_MAX);
        recent.drain(..surplus);
        // C-9: older ones keep the summary alone.
        recent.iter_mut().rev().skip(RECENT_RECEIPTS_MAX).for_each(|old| old.receipt = None);
        recent
    }
}

#[cfg(test)]
impl Record {
    /// A record in PREPARED, from the corpus.
    pub(crate) fn sample() -> Self {
        let (_, text) = include_str!("../../tests/corpus/record/1-PREPARED").split_once('\n').unwrap();
        Self {
            operation: Digest::of_bytes(b"operation"),
            fence: FenceToken::draw(&crate::types::identity::Random([5; 32])),
            phase: Phase::Prepared,
            epoch: 0,
            payload: v1::read(text).unwrap(),
            extension: Extension::default(),
        }
    }
}
