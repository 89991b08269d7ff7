//! The risks that `--accept` can name.

/// A harm for which an import is refused, unless the user accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, strum::IntoStaticStr)]
#[value(rename_all = "verbatim")]
pub(crate) enum Risk {
    /// The new table deletes the rows or values that the source keeps because its TTL was never materialized.
    LostHistory,
    /// A column has another default on the new cluster, or an ALIAS or EPHEMERAL column is missing there.
    ChangedColumns,
    /// A new table drops an insert that equals a recent one, which the source stores.
    Deduplication,
    /// A new table stores a repeated insert again, which the source drops.
    RepeatedInserts,
    /// The new cluster lacks a row policy of the source, so its users can read the rows that it hides.
    ExposedRows,
}
