//! O-1: what a record in format 2 holds beside its [`super::Payload`], whose fields are fixed by release 0.1.0.

use crate::observation::generation::GenerationIdentity;
use crate::types::canonical::Digest;

/// Read and written together with a record. It is empty in format 1.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Extension {
    /// Each member's tables, in the order of the inventory. The payload has those of the first member. Empty when every
    /// member has the same.
    pub by_member: Vec<MemberTables>,
    /// Replaced generations that are kept for a rollback, oldest first.
    pub retained: Vec<Retained>,
}

/// The two tables of an operation on one member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct MemberTables {
    /// What the target was; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the target is to be.
    pub desired: GenerationIdentity,
}

/// A replaced generation that stays under its retired name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Retained {
    /// The operation that replaced it.
    pub operation: Digest,
    /// Its retired name.
    pub name: String,
    /// Wall clock after which it is dropped.
    pub until_ms: u64,
    /// In the order of the inventory; none where the member does not have it.
    pub identities: Vec<Option<GenerationIdentity>>,
}

impl Extension {
    /// Whether the payload says everything.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
