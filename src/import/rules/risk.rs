//! The risks that `--accept` can name.

/// A harm for which an import is refused, unless the user accepts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[value(rename_all = "verbatim")]
pub(crate) enum Risk {
    /// The new table deletes the rows or values that the source keeps because its TTL was never materialized.
    LostHistory,
    /// A column has another default on the new cluster, so later inserts get other values.
    ChangedColumns,
    /// The new cluster lacks a row policy of the source, so its users can read the rows that it hides.
    ExposedRows,
}
