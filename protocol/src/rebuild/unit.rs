//! Whether the copy tracks its progress by insert block, by part or by partition. The table's engine decides that (Y-5).

use super::side::{Expiry, Family, Side};

/// What the copy can tell apart in the target. If copied and uncopied rows meet in one unit, its partition is copied again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Unit {
    /// Each row keeps its block number through merges.
    #[default]
    Block,
    /// A merge combines or cancels the rows of different blocks.
    Part,
    /// The candidate would not merge the rows as the target does, so the copy reads them with FINAL.
    Partition,
}

impl Unit {
    pub(super) fn of(source: &Side) -> Self {
        match source.family {
            Family::Plain => Self::Block,
            Family::Replacing if keeps_newest_row(source) => Self::Block,
            _ => Self::Part,
        }
    }
}

/// Otherwise a row can replace a copied one, and be removed before the copy has read it.
fn keeps_newest_row(old: &Side) -> bool {
    let key = old.identity();
    let with_version = Vec::from_iter(key.iter().chain(old.version()).cloned());
    let expires_last =
        |it: &Expiry| old.follows_from(&it.at, &with_version) && old.follows_from(&it.condition, &key);
    !old.cleans_up && old.expiry.iter().all(expires_last)
}
