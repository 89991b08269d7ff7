//! Builds and verifies audit receipts. A receipt is one document with all that is known about one publication. It has only
//! digests of the tokens and the fence, and only counts of the rows. This module does no I/O: the
//! operator crate stores and shows receipts.
//!
//! `account` is a function of the authority record. Its digest is written into that record by the very CAS that writes
//! the rest (no CAS is made for it), so that a receipt that was changed afterwards differs from what Keeper says.

mod build;
mod extended;
mod history;
mod live;
mod seen;
mod set;
#[doc(hidden)]
pub mod verify;

pub use crate::record::account::{Account, Sent, account};
pub(crate) use build::last_look;
pub use build::{Scene, of, of_extended};
pub use extended::ExtendedDocument;
pub(crate) use history::words;
pub use history::{HISTORY_MAX, Look, merged};
pub use live::{Live, compare, compare_extended};
pub use seen::{Identity, Observed, SeenMember};
pub use set::{SetReceipt, verify_set};
pub use verify::{Flaw, verify, verify_extended};

use crate::record::account::digest_of;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::ServerUuid;
use crate::types::limits::VERDICTS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The schema of a [`Document`], whose reader refuses a newer one. [`ExtendedDocument`] reads the next one too.
pub const SCHEMA_VERSION: u32 = 1;

/// The document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Document {
    /// [`SCHEMA_VERSION`].
    pub schema: u32,
    /// Digest of all the rest.
    pub digest: Digest,
    /// Digest of `account`, as it stands in the authority record.
    pub account_digest: Digest,
    /// `_version` of that record.
    pub record_version: u64,
    /// Namespace and name of the PublicationCluster.
    pub publication_cluster: String,
    /// What the authority record says.
    pub account: Account,
    /// What the last look at the members showed; none = nobody looked for this document.
    pub observed: Option<Observed>,
    /// Versions of the record that the operator wrote or judged, oldest first.
    pub history: Vec<Look>,
    /// Version of the operator that wrote this document.
    pub operator_version: String,
    /// By member, as far as known.
    pub server_versions: BTreeMap<ServerUuid, String>,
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
    /// With the digests of what it says.
    #[must_use]
    pub fn sealed(mut self) -> Self {
        self.account_digest = self.account.digest();
        self.digest = self.seal();
        self
    }

    /// The digest of everything but itself.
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
        } = self;
        let more = (observed, history, operator_version, server_versions);
        Canonical::new("receipt/v1")
            .number((*schema).into())
            .bytes(account_digest.bytes())
            .number(*record_version)
            .text(publication_cluster)
            .bytes(account.digest().bytes())
            .bytes(digest_of("receipt-more/v1", &more).bytes())
            .digest()
    }

    /// As it is kept: JSON for people and programs.
    pub fn to_json(&self) -> String {
        // Strings, numbers and lists always serialise.
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    /// Reads a document strictly; whether it holds is for [`verify`].
    ///
    /// # Errors
    /// The flaw that makes it unreadable.
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        ExtendedDocument::parse_up_to(SCHEMA_VERSION, text).map(|receipt| receipt.document)
    }
}
