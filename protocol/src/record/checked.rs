//! what the record keeps of an operation's checks and approval. Counts only, never a value or SQL text.

use crate::types::canonical::{Canonical, Digest};
use crate::types::text::amount_as;
use serde::{Deserialize, Serialize};

/// What a check tests.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr, strum::VariantArray,
)]
#[serde(rename_all = "camelCase")]
#[strum(serialize_all = "camelCase")]
pub enum CheckKind {
    Unique,
    NotNull,
    MaxShrinkPercent,
    Schema,
    ReplicasAgree,
    Sql,
    /// U-1: an orphan scan. It is a job like those of checks, and has a result of its own kind.
    Reference,
}

/// How a check ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum CheckOutcome {
    /// It has no result yet for this content.
    Running,
    /// It found nothing.
    Passed,
    /// It found something, and its severity is `Warn`.
    Warned,
    /// It found something.
    Failed,
    /// It could not run.
    NotRun,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct CheckResult {
    /// From the spec.
    pub name: String,
    /// What it tests.
    pub kind: CheckKind,
    /// How it ended.
    pub result: CheckOutcome,
    /// How much it found; [`Self::found`] says of what.
    pub count: u64,
}

impl CheckResult {
    /// What the count means, if it is not 0.
    pub fn found(&self) -> Option<String> {
        let (one, many) = match self.kind {
            CheckKind::Unique => ("row repeats the key of another row", "rows repeat the key of another row"),
            CheckKind::NotNull => ("row has a NULL", "rows have a NULL"),
            CheckKind::MaxShrinkPercent => (
                "row fewer than the live table, over the limit",
                "rows fewer than the live table, over the limit",
            ),
            CheckKind::Schema => ("column differs from the live table", "columns differ from the live table"),
            CheckKind::ReplicasAgree => {
                ("replica has other rows than its peers", "replicas have other rows than their peers")
            }
            CheckKind::Reference => ("row has no parent", "rows have no parent"),
            CheckKind::Sql => ("row matches the query", "rows match the query"),
        };
        (self.count > 0).then(|| amount_as(self.count, one, many))
    }
}

/// A PublicationApproval that names the publication.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Approval {
    /// Name of the object.
    pub name: String,
    /// UID of the object, by which the API server's audit log tells who created it.
    pub uid: String,
    /// What it approves.
    pub digest: Digest,
}

impl Approval {
    /// From the object.
    pub fn new(name: String, uid: String, digest: Digest) -> Self {
        Self { name, uid, digest }
    }
}

/// What an operation had passed when it took the record.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Checked {
    /// digest of the operation, the identities and the content version that the results are about.
    pub binding: Digest,
    /// S-4, Q-2: the same without the other tables that SQL checks name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own: Option<Digest>,
    /// In the order of the spec.
    pub results: Vec<CheckResult>,
    /// the approval, if one was needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<Approval>,
}

impl Checked {
    /// what an approval must quote.
    pub fn approval_digest(&self) -> Digest {
        let start = Canonical::new("approval/v1").bytes(self.binding.bytes());
        let add = |all: Canonical, check: &CheckResult| {
            all.text(&check.name).text(check.result.into()).number(check.count)
        };
        self.results.iter().fold(start, add).digest()
    }
}
