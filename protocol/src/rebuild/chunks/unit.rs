//! Whether the copy tracks its progress by insert block, by part or by partition. The table's engine decides that (Y-5).

use crate::rebuild::table::side::{Expiry, Family, Side};

/// The smallest piece of the old table that the copy can track as copied or not. If a merge puts copied and uncopied rows into one such
/// piece, their partition is copied again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Unit {
    /// The copy tracks single inserts, because each row keeps its `_block_number` through merges.
    #[default]
    Block,
    /// The copy tracks whole parts, because a merge combines or cancels the rows of different inserts.
    Part,
    /// The copy reads whole partitions with FINAL, because the new table would not merge the rows as the old one does.
    Partition,
}

impl Unit {
    pub(crate) fn of(source: &Side) -> Self {
        match source.family {
            Family::Plain => Self::Block,
            Family::Replacing if keeps_newest_row(source) => Self::Block,
            _ => Self::Part,
        }
    }
}

/// Whether this ReplacingMergeTree never removes a key's newest row before its older ones, by a cleanup or a TTL. Otherwise a row could
/// replace a copied one, and vanish before the copy has read it.
fn keeps_newest_row(old: &Side) -> bool {
    let key = old.identity();
    let with_version = Vec::from_iter(key.iter().chain(old.version()).cloned());
    let expires_last =
        |it: &Expiry| old.follows_from(&it.at, &with_version) && old.follows_from(&it.condition, &key);
    !old.cleans_up && old.expiry.iter().all(expires_last)
}
