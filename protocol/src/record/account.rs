//! The part of an audit receipt that comes from the Keeper record. Every write of the record stores its digest.

use super::{Dispatch, Extension, Owner, Record, VerdictNote};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Member;
use crate::observation::queue::{Binding, Receipt};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::{Action, Names, RootId, RowExpectation};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// What the authority record says of the operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Account {
    pub operation: Digest,
    /// H.
    pub phase: Phase,
    /// Dispatches so far.
    pub epoch: u64,
    /// Root of the facade.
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
    /// The bound members.
    pub members: Vec<Member>,
    /// What the target was on the first member; none = absent.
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
    /// What it does.
    pub action: Action,
    /// the token itself stays between record and queue.
    pub token_digest: Digest,
    /// The table it moves or drops.
    pub from: String,
    /// The name it gives; none for a drop.
    pub to: Option<String>,
    /// Wall clock of its CAS.
    pub at_ms: u64,
    /// D-5: the statement timeout that it was sent under; none = an older operator did not keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout_ms: Option<u64>,
    pub entry: Option<Binding>,
    /// D-6: code by member, or their digest.
    pub result: Option<Receipt>,
    /// J-3: its fence was ended by verdict.
    pub cleared: bool,
    /// J-4: the hosts of its entry, where they are no longer those of the bound inventory.
    pub hosts: Option<Vec<String>>,
}

impl Account {
    /// The digest of the account alone. The digest of a receipt covers it.
    pub(crate) fn digest(&self) -> Digest {
        digest_of("receipt-account/v1", self)
    }
}

/// What a record and its receipt both hold. It depends on the order of the fields of both types.
pub(crate) fn account_digest(account: &Account, extension: &Extension) -> Digest {
    if extension.is_empty() {
        account.digest()
    } else {
        digest_of("receipt-account/v2", &(account, extension))
    }
}

impl Record {
    /// The digest of all that a receipt shows of this record.
    pub fn account_digest(&self) -> Digest {
        account_digest(&account(self), &self.extension)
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
        members: p.inventory.members.clone(),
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

/// Struct fields in order, maps sorted: one text for one value.
pub(crate) fn digest_of<T: Serialize>(domain: &str, value: &T) -> Digest {
    Canonical::new(domain).text(&serde_json::to_string(value).unwrap_or_default()).digest()
}
