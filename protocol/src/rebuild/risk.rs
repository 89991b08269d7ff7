//! The risks that an author can list in `spec.accept`.

/// What a rebuild refuses unless its spec accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display)]
pub enum Risk {
    /// A writer gets no error for an insert that the pause refuses.
    LostInserts,
    /// A writer gets an error for an insert of which a part was stored.
    RepeatedInserts,
    /// The candidate merges or hides rows that the target keeps.
    Deduplication,
    /// A writer's inserts would fail on the candidate's columns, or fill the wrong ones.
    ChangedColumns,
    /// A backfill drops what only the target knows, a filter leaves rows behind, or a new TTL deletes rows.
    LostHistory,
    /// While the shards of a rebalance switch, a query can count moved rows twice or not at all.
    MixedReads,
    /// A view's totals depend on how rows are split into inserts, and a backfill splits them differently.
    OtherBatches,
    /// The last rows merge by the new keys without a scan, as those after the switch do.
    UncheckedKeys,
}
