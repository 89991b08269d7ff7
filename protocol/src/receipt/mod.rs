//! Builds and verifies audit receipts. A receipt is one document with all that is known about one publication. It has only
//! digests of the tokens and the fence, and only counts of the rows. This module does no I/O: the
//! operator crate stores and shows receipts.
//!
//! `account` is a function of the authority record. Its digest is written into that record by the very CAS that writes
//! the rest (no CAS is made for it), so that a receipt that was changed afterwards differs from what Keeper says.

mod build;
mod history;
mod live;
mod seen;
mod set;
pub mod verify;

pub use crate::record::account::{Account, Sent, account};
pub(crate) use build::last_look;
pub use build::{Scene, of};
pub(crate) use history::words;
pub use history::{Look, merged};
pub use live::{Live, compare};
pub use seen::{Identity, Observed, SeenReplica};
pub use set::{SetReceipt, verify_set};
pub use verify::{Flaw, verify};

use crate::record::{Extension, ReplicaTables, digests};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::ServerUuid;
use crate::types::limits::VERDICTS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The newest schema of a [`Document`], whose reader refuses a newer one. Schema 1 is the same without `extension`.
pub const SCHEMA_VERSION: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Document {
    /// 2 if the receipt has an extension, and 1 otherwise.
    pub schema: u32,
    /// Digest of all the rest.
    pub digest: Digest,
    /// Digest of `account` and `extension`, as it stands in the authority record.
    pub account_digest: Digest,
    pub record_version: u64,
    /// Namespace and name of the PublicationCluster.
    pub publication_cluster: String,
    /// What the authority record says.
    pub account: Account,
    /// What the last look at the replicas showed; none = nobody looked for this document.
    pub observed: Option<Observed>,
    /// Versions of the record that the operator wrote or judged, oldest first.
    pub history: Vec<Look>,
    /// Version of the operator that wrote this document.
    pub operator_version: String,
    /// By replica, as far as known.
    pub server_versions: BTreeMap<ServerUuid, String>,
    /// What the record holds beside the account.
    #[serde(default, skip_serializing_if = "Extension::is_empty")]
    pub extension: Extension,
}

impl Account {
    /// Whether a verdict of this kind is among those that the record still has.
    fn decided(&self, decision: &str) -> bool {
        self.verdicts.iter().any(|verdict| verdict.decision == decision)
    }

    /// The same, or it may be one of the oldest, which a full list has dropped.
    fn may_have_decided(&self, decision: &str) -> bool {
        self.decided(decision) || self.verdicts.len() >= VERDICTS_MAX
    }
}

impl Document {
    /// With its schema, and the digests of what it says.
    #[must_use]
    pub fn sealed(mut self) -> Self {
        self.schema = self.schema_needed();
        self.account_digest = digests::of_record(&self.account, &self.extension);
        self.digest = self.seal();
        self
    }

    fn schema_needed(&self) -> u32 {
        if self.extension.is_empty() { 1 } else { SCHEMA_VERSION }
    }

    /// P-3: the tables that one replica was bound to.
    pub fn tables_of(&self, server: &ServerUuid) -> ReplicaTables {
        let Account { replicas, predecessor, desired, .. } = &self.account;
        let first = || ReplicaTables { predecessor: predecessor.clone(), desired: desired.clone() };
        self.extension.own(replicas, server).cloned().unwrap_or_else(first)
    }

    /// The digest of everything but itself. `account_digest` stands for the extension.
    fn seal(&self) -> Digest {
        let Self {
            schema,
            digest: _,
            account_digest,
            record_version,
            publication_cluster,
            account,
            observed,
            history,
            operator_version,
            server_versions,
            extension: _,
        } = self;
        let more = (observed, history, operator_version, server_versions);
        Canonical::new("receipt/v1")
            .number((*schema).into())
            .bytes(account_digest.bytes())
            .number(*record_version)
            .text(publication_cluster)
            .bytes(digests::of_account(account).bytes())
            .bytes(digests::of_json("receipt-more/v1", &more).bytes())
            .digest()
    }

    /// As it is kept: JSON for people and programs.
    pub fn to_json(&self) -> String {
        // Strings, numbers and lists always serialise.
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    /// Reads a document strictly; whether it holds is for [`verify()`].
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        let unreadable = |message: String| Flaw::new("NotADocument", message);
        let json: serde_json::Value = serde_json::from_str(text).map_err(|e| {
            unreadable(format!("the receipt is not JSON (get it with `receipt NAME -o json`): {e}"))
        })?;
        match json.get("schema").and_then(serde_json::Value::as_u64) {
            Some(schema) if (1..=SCHEMA_VERSION.into()).contains(&schema) => {}
            Some(newer) => {
                let message = format!(
                    "the receipt has schema {newer}, but this binary reads up to schema {SCHEMA_VERSION}; use a newer binary"
                );
                return Err(Flaw::new("UnknownSchema", message));
            }
            None => return Err(unreadable("the receipt has no schema version".into())),
        }
        let mismatch = |e| unreadable(format!("the receipt does not match the published schema: {e}"));
        let receipt = Self::deserialize(&json).map_err(mismatch)?;
        // What this reader would drop, it must not vouch for.
        if serde_json::to_value(&receipt).ok().as_ref() != Some(&json) {
            return Err(unreadable("the receipt has fields that are not in the schema".into()));
        }
        if receipt.schema != receipt.schema_needed() {
            return Err(unreadable("a receipt has `extension` if and only if its schema is 2".into()));
        }
        Ok(receipt)
    }
}
