//! What a backfill knows about one materialized view. The folder `backfill/` derives it from the view's query (Y-12).

use super::column::Column;
use super::criteria::Aggregate;
use super::narrow_sum::NarrowSum;
use super::query::Query;
use super::side::Expiry;
use crate::sql::parse::TableName;
use std::collections::{BTreeMap, BTreeSet};

/// The way of a source's rows into the candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feed {
    pub(crate) view: TableName,
    /// How the ids of its partitions begin.
    pub prefix: String,
    pub query: Query,
    /// These conditions fail the copy if a total of the query does not fit its column.
    pub guards: Vec<String>,
    /// After each chunk, these sums of the candidate must still fit their columns.
    pub narrow_sums: Vec<NarrowSum>,
    /// The unsigned columns among those from which a view may subtract. Their sums must fit the signed type.
    pub(super) signed_sums: Vec<String>,
    /// The source's columns that the query reads, and `*` leaves out.
    pub computed: Vec<String>,
    /// The stored columns of the source on which its result can depend.
    pub inputs: Vec<Column>,
    pub expiry: Vec<Expiry>,
    pub merged: Merged,
    /// The candidate's columns that get the time of the backfill.
    pub stamped: Vec<String>,
    /// The candidate's columns whose values depend on how rows are split into inserts.
    pub(super) splits: BTreeMap<String, Split>,
    pub(super) groups_rows: bool,
    /// The result for a row depends on the other rows of its insert, so the view gets whole parts.
    pub(crate) relates_rows: bool,
    /// Selects the results that belong to no kept partition.
    pub is_recomputed: String,
    /// Of the query, and of the defaults that it leaves to the candidate. Only a server knows whether they are deterministic.
    pub(crate) functions: BTreeSet<String>,
    /// The tables that the backfill's views join, unless this view joins none.
    pub(crate) lookups: Vec<TableName>,
    /// The time zone of the `rebuildUser` and those of the source's writers.
    pub(crate) zones: BTreeSet<String>,
}

/// What merges do to the rows of a source.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Merged {
    Never,
    /// They combine the rows of a key, and the totals of these columns stay the same.
    Summed(Vec<Aggregate>),
    /// The target replaces the same rows as the source. So it does no harm if a row passes the view twice.
    Mirrored,
    /// Nothing adds up to the same total after a merge.
    Otherwise,
}

/// What another split of the same rows into inserts does to a column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Split {
    /// It has the same values.
    Same,
    /// It has other values, and this function gives the same total over them.
    Total(String),
    Changed,
}
