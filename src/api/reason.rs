//! What may stand as a condition's reason: the only way to one, so that `explain` (docs/reference/status.md) knows them all.

use publication_protocol::driver::diagnose::StuckCause;
use publication_protocol::strategy::exchange::classify::{Cause, Classification, CleanupBlock};
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::code::ErrorCode;
use std::collections::BTreeSet;
use std::fmt;
use strum::{IntoStaticStr, VariantArray};

/// Reasons that are neither an error code, a classification nor a cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, IntoStaticStr, VariantArray)]
#[strum(const_into_str)]
pub enum Word {
    Admitted,
    AdmittedWithWarnings,
    Waiting,
    Converged,
    NotReached,
    Acquired,
    Ended,
    Released,
    ReleasePending,
    Dispatched,
    Committed,
    Unknown,
    Pending,
    Completed,
    ByVerdict,
    Abandoned,
    Published,
    AlreadyPublished,
    Progressing,
    Suspended,
    Stopping,
    Agreed,
    Bootstrapping,
    Unproven,
    LossAccepted,
    LossNotHonoured,
    InUse,
    SpecSuspend,
    Stored,
    Retained,
    AsPublished,
    TablesDiffer,
    Accepted,
    Stale,
    Repairing,
    Reverted,
    Placed,
    AwaitingReclaim,
}

impl Word {
    /// Every value, in the order of the protocol.
    pub const ALL: &'static [Self] = Self::VARIANTS;

    /// As written in a status.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// A condition's reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reason(&'static str);

impl Reason {
    /// A TableRebuild has succeeded without a copy, because the target had its definition already.
    pub(crate) const UNCHANGED: Self = Self("Unchanged");

    /// As written in a status.
    pub fn as_str(self) -> &'static str {
        self.0
    }

    /// What a classification rests on, where it has a cause.
    pub fn cause(class: Classification) -> Option<Self> {
        class.cause().map(Self)
    }

    /// Everything that may stand there or in `status.cause`, the error codes' own reasons apart.
    pub fn words() -> BTreeSet<&'static str> {
        let words = Word::ALL.iter().map(|word| word.as_str()).chain([Self::UNCHANGED.0]);
        let classes = Classification::EACH.iter().map(|class| class.as_str());
        let causes =
            Cause::ALL.iter().map(|cause| cause.as_str()).chain(FindingCause::IN_STATUS.map(Into::into));
        let blocks = CleanupBlock::OWN.iter().map(|block| block.as_str());
        let stuck = StuckCause::each().map(|cause| cause.as_str());
        let all: BTreeSet<&str> = words.chain(classes).chain(causes).chain(blocks).chain(stuck).collect();
        let codes: BTreeSet<&str> = ErrorCode::ALL.iter().map(|code| code.reason()).collect();
        all.difference(&codes).copied().collect()
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl From<Word> for Reason {
    fn from(word: Word) -> Self {
        Self(word.as_str())
    }
}

impl From<ErrorCode> for Reason {
    fn from(code: ErrorCode) -> Self {
        Self(code.reason())
    }
}

impl From<Classification> for Reason {
    fn from(class: Classification) -> Self {
        Self(class.as_str())
    }
}

impl From<&StuckCause> for Reason {
    fn from(cause: &StuckCause) -> Self {
        Self(cause.as_str())
    }
}
