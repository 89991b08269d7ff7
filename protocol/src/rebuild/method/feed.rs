//! What a backfill knows about one materialized view. The folder `backfill/` derives it from the view's query (Y-12).

use crate::rebuild::comparison::criteria::Aggregate;
use crate::rebuild::table::narrow_sum::NarrowSum;
use crate::rebuild::table::query::Query;
use crate::rebuild::table::side::Expiry;
use crate::sql::parse::TableName;
use crate::sql::table::column::Column;
use std::collections::{BTreeMap, BTreeSet};

/// One materialized view of a backfill: how the rows of its source table become rows of the new table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feed {
    pub(crate) view: TableName,
    /// The prefix that the source's partition ids have in the Keeper record, such as `0/`.
    pub prefix: String,
    pub query: Query,
    /// SQL conditions that throw an error, and so fail the copy, if a total of the view's query does not fit its column.
    pub guards: Vec<String>,
    /// The new table's summed columns of 32 bits or fewer. After each INSERT of the copy, a query checks that merges will not overflow
    /// them.
    pub narrow_sums: Vec<NarrowSum>,
    /// The unsigned summed columns to which a view may add negative amounts. Their sums must fit the signed type of the same width.
    pub(crate) signed_sums: Vec<String>,
    /// The source's columns that the query reads, but that `SELECT *` leaves out, such as MATERIALIZED and ALIAS ones.
    pub computed: Vec<String>,
    /// The stored columns of the source on which the view's result can depend.
    pub inputs: Vec<Column>,
    pub expiry: Vec<Expiry>,
    pub merged: Merged,
    /// The new table's columns that are filled from `now()` or the like, and so get the time of the backfill.
    pub stamped: Vec<String>,
    /// The candidate's columns whose values depend on how rows are split into inserts.
    pub(crate) splits: BTreeMap<String, Split>,
    pub(crate) groups_rows: bool,
    /// The view's result for a row depends on the other rows of the same insert, so the copy never splits a part between two INSERTs.
    pub(crate) relates_rows: bool,
    /// A SQL condition that selects the view's result rows outside of `keepPartitions`.
    pub is_recomputed: String,
    /// The functions that the view's query calls, and those in the defaults of the columns that it does not fill. A server has to
    /// confirm that they are deterministic.
    pub(crate) functions: BTreeSet<String>,
    /// The tables that any view of the backfill reads besides its source, as in a JOIN. It is empty if this view reads none of them.
    pub(crate) lookups: Vec<TableName>,
    /// The time zones of the `rebuildUser` and of the clients that insert into the source. The view must give the same result in all of
    /// them.
    pub(crate) zones: BTreeSet<String>,
    /// No other table, no clock and no order of inserts decides a value that the target has stored.
    pub(crate) is_repeatable: bool,
    /// The view reads another table or a dictionary.
    pub(crate) looks_up: bool,
    /// The view's result columns that only its source decides, each as SQL over the source's columns.
    pub(crate) origins: BTreeMap<String, String>,
    /// The new table's columns whose values depend on the order of the inserts.
    pub(crate) unordered: Vec<String>,
    /// The source's sorting key has `DESC`, after which its primary index loses rows of a range.
    pub has_descending_key: bool,
}

/// What merges do to the rows of a view's source table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Merged {
    Never,
    /// Merges combine the rows of a key, and the totals of these columns stay the same.
    Summed(Vec<Aggregate>),
    /// The source and the view's target are ReplacingMergeTree tables that replace the same rows. So it does no harm if a row passes
    /// the view twice.
    Mirrored,
    /// Merges change the rows, and no column is known to keep its total.
    Otherwise,
}

/// How a column of a view's target changes if the same source rows arrive in differently sized inserts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Split {
    /// The column gets the same values.
    Same,
    /// The column gets other values, but this aggregate function gives the same total over them.
    Total(String),
    Changed,
}
