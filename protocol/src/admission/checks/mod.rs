//! The checks that a user declares for the candidate's rows, and the approval that a publication may need. Rules.
//!
//! A check may run for minutes, so no pass runs one. A pass reads the content version, and judges the measurements that were
//! taken for that version. If there are none, its [`Audit`] lists the queries, and the caller brings their results to a later pass.

mod columns;
mod content;
mod judge;
mod orphans;
mod queries;
mod unmeasured;

pub use columns::Change;
pub use content::{ContentAnswer, ContentAsk, ReplicaContent, Subject, TableContent};
pub use judge::{Audit, audit, recheck};
pub(crate) use judge::{approval, unapproved};
pub use orphans::{Keys, Orphans};
pub use queries::{Job, Measured, Measurement, Query, Reading, Rest, Scan, Source, Unmeasured};
pub(crate) use unmeasured::{explain, lacks_connection};

use crate::record::{Approval, CheckKind, CheckOutcome, CheckResult};

/// What a check demands of the candidate.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Test {
    /// No two rows agree in these columns.
    Unique(Vec<String>),
    /// No row has a NULL in these columns.
    NotNull(Vec<String>),
    /// It has at most this many percent fewer rows than the target.
    MaxShrinkPercent(u8),
    /// It keeps every column of the target, with its type.
    Compatible,
    /// It has the target's columns, in their order.
    Identical,
    /// The replicas of each group have the same rows.
    ReplicasAgree,
    /// this query returns no rows.
    Sql(String),
}

/// One item of `spec.checks`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Check {
    /// Unique within the publication.
    pub name: String,
    /// What it demands.
    pub test: Test,
    /// `severity: Warn`: what it finds does not block.
    pub warns: bool,
}

impl Check {
    /// From the spec.
    pub fn new(name: String, test: Test, warns: bool) -> Self {
        Self { name, test, warns }
    }

    /// As results name it.
    pub fn kind(&self) -> CheckKind {
        match self.test {
            Test::Unique(_) => CheckKind::Unique,
            Test::NotNull(_) => CheckKind::NotNull,
            Test::MaxShrinkPercent(_) => CheckKind::MaxShrinkPercent,
            Test::Compatible | Test::Identical => CheckKind::Schema,
            Test::ReplicasAgree => CheckKind::ReplicasAgree,
            Test::Sql(_) => CheckKind::Sql,
        }
    }
}

/// when a person must approve, from the least to the most strict.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ApprovalNeed {
    #[default]
    Never,
    /// When a check warns.
    OnWarning,
    Always,
}

impl ApprovalNeed {
    pub(crate) fn applies(self, results: &[CheckResult]) -> bool {
        match self {
            Self::Never => false,
            Self::OnWarning => results.iter().any(|check| check.result == CheckOutcome::Warned),
            Self::Always => true,
        }
    }
}

/// What is asked of the candidate, and what the caller knows about it so far.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct CheckTerms {
    /// `spec.checks`.
    pub list: Vec<Check>,
    /// names the user that runs SQL checks; none = the platform has not set one.
    pub sql_user: Option<String>,
    /// The strictest of the object's and the platform's demands.
    pub approval: ApprovalNeed,
    /// The approvals that name this publication, stale ones included.
    pub approvals: Vec<Approval>,
    /// The caller could not list approvals, so there may be more.
    pub approvals_unread: bool,
    /// The results of the last queries that an [`Audit`] asked for.
    pub measured: Option<Measured>,
    /// S: the table is one of a set, and is bound to its content version even without checks of its own.
    pub bound: bool,
    /// the partitions that the candidate replaces. Built-in checks then see the target's other partitions too.
    pub partitions: Vec<String>,
    /// Y-5: the candidate of a rebuild keeps growing, so this takes the place of its content version.
    pub(crate) rebuild: Option<crate::types::canonical::Digest>,
}

impl CheckTerms {
    /// Whether there is anything to judge. If not, the publication causes no query for it.
    pub fn apply(&self) -> bool {
        self.bound || !self.list.is_empty() || self.approval == ApprovalNeed::Always
    }
}

#[cfg(test)]
pub(super) mod tests;
