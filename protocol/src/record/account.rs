//! The part of an audit receipt that comes from the Keeper record. Every write of the record stores its digest.

use super::digests;
use super::{Dispatch, Owner, Record, VerdictNote};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Replica;
use crate::observation::queue::{Binding, Receipt};
use crate::types::canonical::Digest;
use crate::types::identity::{Action, Names, RootId, RowExpectation};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// What the authority record says of the operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Account {
    pub operation: Digest,
    pub phase: Phase,
    /// Dispatches so far.
    pub epoch: u64,
    /// Root of the control table.
    pub root: RootId,
    /// Cluster, database, target, candidate.
    pub names: Names,
    /// Who asked.
    pub owner: Owner,
    /// Expected rows.
    pub rows: RowExpectation,
    /// Counted rows.
    pub row_count: u64,
    pub plan_digest: Digest,
    pub inventory_digest: Digest,
    /// The bound replicas.
    #[serde(rename = "members")]
    pub replicas: Vec<Replica>,
    /// What the target was on the first replica; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the target was to be there.
    pub desired: GenerationIdentity,
    /// Every dispatch, oldest first.
    pub dispatches: Vec<Sent>,
    /// Verdicts that took effect.
    pub verdicts: Vec<VerdictNote>,
    /// When PREPARED was written.
    pub prepared_ms: u64,
    /// When this version was written.
    pub updated_ms: u64,
    /// Code of the last stored error.
    pub error: Option<String>,
}

/// One dispatch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Sent {
    /// Epoch of its CAS.
    pub epoch: u64,
    pub action: Action,
    /// the token itself stays between record and queue.
    pub token_digest: Digest,
    /// The table it moves or drops.
    pub from: String,
    /// The name it gives; none for a drop.
    pub to: Option<String>,
    /// Wall clock of its CAS.
    pub at_ms: u64,
    /// D-5: the statement timeout that it was sent under; a stored record may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    pub entry: Option<Binding>,
    /// D-6: code by replica, or their digest.
    pub result: Option<Receipt>,
    /// J-3: its fence was ended by verdict.
    pub cleared: bool,
    /// J-4: the hosts of its entry, where they are no longer those of the bound inventory.
    pub hosts: Option<Vec<String>>,
}

impl Record {
    /// The digest of all that a receipt shows of this record.
    pub fn account_digest(&self) -> Digest {
        digests::of_record(&account(self), &self.extension)
    }

    /// What every CAS writes: the newest format (O-1), with the digest of its receipt.
    pub(crate) fn sealed(mut self) -> Self {
        self.payload.schema = super::SCHEMA_VERSION;
        self.payload.receipt = Some(self.account_digest());
        self
    }
}

/// What the record says, tokens by digest and without its fence.
pub fn account(record: &Record) -> Account {
    let p = &record.payload;
    Account {
        operation: record.operation,
        phase: record.phase,
        epoch: record.epoch,
        root: p.root,
        names: p.names.clone(),
        owner: p.owner.clone(),
        rows: p.rows,
        row_count: p.row_count,
        plan_digest: p.plan_digest,
        inventory_digest: p.inventory_digest,
        replicas: p.inventory.replicas.clone(),
        predecessor: p.predecessor.clone(),
        desired: p.desired.clone(),
        dispatches: p.dispatches.iter().map(sent).collect(),
        verdicts: p.verdicts.clone(),
        prepared_ms: p.prepared_ms,
        updated_ms: p.updated_ms,
        error: p.error.as_ref().map(|note| note.code.clone()),
    }
}

fn sent(dispatch: &Dispatch) -> Sent {
    let Dispatch { epoch, action, token, from, to, at_ms, timeout_ms, entry, receipt, cleared, hosts } =
        dispatch;
    Sent {
        epoch: *epoch,
        action: *action,
        token_digest: token.digest(),
        from: from.clone(),
        to: to.clone(),
        at_ms: *at_ms,
        timeout_ms: *timeout_ms,
        entry: entry.clone(),
        result: receipt.clone(),
        cleared: *cleared,
        hosts: hosts.clone(),
    }
}
