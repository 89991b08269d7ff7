//! The risks that an author can list in `spec.accept`.

/// A possible harm that blocks a rebuild or a publication, unless the author lists it in `spec.accept`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::Display)]
pub enum Risk {
    /// An insert is refused during the pause, but its client gets no error, so the rows are lost.
    LostInserts,
    /// A client gets an error for an insert that was partly stored, so a retry duplicates rows.
    RepeatedInserts,
    /// The new table merges or hides rows that the old table keeps.
    Deduplication,
    /// A client's inserts would fail on the new table's columns, or fill the wrong ones.
    ChangedColumns,
    /// Rows are lost: a backfill drops data that its source tables no longer have, a filter leaves rows behind, or a new TTL deletes
    /// them.
    LostHistory,
    /// While the shards of a rebalance switch, a query can count moved rows twice or not at all. After `replicate`, one that reads
    /// every replica counts each row once for each.
    MixedReads,
    /// A view's totals depend on how rows are split into inserts, and a backfill splits them differently.
    OtherBatches,
    /// Rows that arrive late in the copy are not checked for unintended merges under the new keys, just like rows that arrive after the
    /// switch.
    UncheckedKeys,
    /// A row that several plain copies of a table have counts once for each of them in the replicated table, or comes back
    /// although one of them has deleted it. Or a table becomes a MergeTree, which shows the rows that one in another partition has replaced.
    RepeatedRows,
    /// The new table has more partitions than a rebuild can copy, so no rebuild can undo or change it.
    ManyPartitions,
    /// A backfill gives the target's rows other values: those that a JOIN, a dictionary or the clock gives today, or those of another
    /// order of the inserts.
    RecomputedValues,
    /// The materialized views that read the target do not see the published rows, so their tables no longer agree with it.
    StaleViews,
    /// Another publication or a rollback has replaced the table since the candidate was created, and its rows are replaced unread.
    OverlappingLoads,
}
