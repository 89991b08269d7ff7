//! The one question about a rollup: does it equal what its views give over their sources? `diff --views` asks it of the whole table,
//! and a publication inside the box that it replaces. Keys, tolerances and the views that can run again are the backfill's (Z-3, Z-4).

mod definitions;
mod mismatch;
mod scope;

pub use definitions::{Stored, Writer};
pub(crate) use mismatch::still_differing;
pub use mismatch::{Mismatch, Mismatches, Sample, confirmed};
pub use scope::{Bound, Change, Scope, Slice, Slices};

use crate::rebuild::method::Method;
use crate::rebuild::method::feed::{Feed, Merged};
use crate::rebuild::method::history::{Difference, History, Measure};
use crate::rebuild::table::expression::{bind, reads};
use crate::rebuild::table::side::{Expiry, Family, Side};
use crate::rebuild::variants::backfill::{depends_on_the_split, has_lookup, tie};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use std::collections::BTreeSet;

/// A table with the materialized views that write to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rollup {
    /// The method of a backfill from the table into itself.
    pub method: Method,
    /// The elements of the sorting key and of the partition key that give a source row the same value at any time, in any insert.
    pub steady_elements: Vec<String>,
    pub question: Question,
    /// The same without the key columns that another table decides, if there are any.
    pub without_lookups: Option<Question>,
    /// SQL over a row of the table that gives the id of its partition.
    pub partition_id: String,
    pub expiry: Vec<Expiry>,
    /// Its sorting key has `DESC`, after which its primary index loses rows of a range.
    pub has_descending_key: bool,
}

/// How the stored rows and the views' results are compared. The expressions are over the table's columns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    pub history: History,
    /// The values that a merge takes from one of a key's rows. They can be compared only without a `tie`.
    pub picked: Vec<Measure>,
    /// The values that depend on the order of the inserts, which no source has kept.
    pub unordered: Vec<Measure>,
    /// An aggregate over the results for one key, which is true if only that order decides which of them a merge keeps.
    pub tie: Option<String>,
    /// The rules that say for a stored row whether a TTL may have deleted its source rows.
    pub expired_in_source: Vec<Expiry>,
}

impl Rollup {
    pub(crate) fn of(method: Method) -> Self {
        let table = &method.mapping.new;
        let views = Vec::from_iter(method.feeds().map(|(view, _)| view.clone()));
        let feeds = || views.iter().filter_map(Method::feed);
        let named = |test: &dyn Fn(&Column) -> bool| {
            BTreeSet::from_iter(
                table.columns.iter().filter(|column| test(column)).map(|column| column.name.clone()),
            )
        };
        // A key such as toStartOfMonth(at) leaves any one `at` of the month.
        let is_any_of_its_key = |column: &Column| {
            table.merges_rows()
                && table.has_in_keys(column)
                && !table.follows_from(&identifier(&column.name), &table.identity())
        };
        let left_out = named(&|column| feeds().any(|feed| feed.stamped.contains(&column.name)));
        let unordered = named(&|column| feeds().any(|feed| feed.unordered.contains(&column.name)));
        let arbitrary = named(&is_any_of_its_key);
        let picked = named(&|column| {
            let is_aggregate = feeds().any(|feed| feed.splits.contains_key(&column.name));
            let is_picked = table.merges_rows() && !table.combines(column) && !table.has_in_keys(column);
            is_picked && !(is_aggregate && unordered.contains(&column.name))
        });
        let unordered = &unordered - &picked;
        let looked_up = named(&|column| {
            let is_total =
                table.combines(column) || feeds().any(|feed| feed.splits.contains_key(&column.name));
            !is_total && views.iter().any(|view| is_looked_up(view, &identifier(&column.name)))
        });
        let question = |left_out: &BTreeSet<String>| {
            let history = |without_values: &BTreeSet<String>| {
                let (kept, all) = (BTreeSet::new(), Difference::ALL.into());
                History::without(
                    &method.mapping,
                    &views,
                    &kept,
                    all,
                    left_out,
                    &(without_values | &arbitrary),
                )
            };
            let only = |columns: &BTreeSet<String>| history(&(&named(&|_| true) - columns)).values;
            let picked = &picked - left_out;
            let has_ties = !picked.is_empty() && !views.iter().all(Method::reads_final_rows);
            Question {
                history: history(&(&unordered | &picked)),
                picked: only(&picked),
                unordered: only(&unordered),
                tie: has_ties.then(|| tie(table, &(&named(&|_| true) - &picked))),
                expired_in_source: Vec::new(),
            }
        };
        let is_steady = |element: &String| {
            let is_known = |view: &Method| !needs_origins(view) || on_source(view, element).is_some();
            !depends_on_the_split(&views, element)
                && views.iter().all(|view| !is_looked_up(view, element) && is_known(view))
        };
        let mut steady_elements = Vec::from_iter(BTreeSet::from_iter(table.identity()));
        steady_elements.retain(is_steady);
        Self {
            steady_elements,
            question: question(&left_out),
            without_lookups: (!looked_up.is_empty()).then(|| question(&(&left_out | &looked_up))),
            partition_id: table.partition_id(),
            expiry: table.expiry.clone(),
            has_descending_key: !table.descending.is_empty(),
            method,
        }
    }

    /// Whether the order of the inserts decides a tie. The other engines promise no more than one of the values.
    pub fn keeps_the_last_row(&self) -> bool {
        self.table().family == Family::Replacing
    }

    pub fn table(&self) -> &Side {
        &self.method.mapping.old
    }
}

impl Method {
    /// Whether the view of a rollup gets only the row of each key that its source's merges would keep. FINAL would hide a tombstone.
    pub fn reads_final_rows(&self) -> bool {
        self.feed().is_some_and(|feed| feed.merged == Merged::Mirrored)
            && self.mapping.old.tombstone().is_none()
    }
}

/// Whether the rows for which the view gives results today may be others than those for which it gave them at their inserts. The box
/// then comes from the source's rows, and not from the results.
pub fn needs_origins(view: &Method) -> bool {
    view.feed().is_some_and(|feed| feed.looks_up || feed.relates_rows)
}

/// Rewrites an expression over the rollup's columns for a row of the view's source, if nothing else decides it.
pub fn on_source(view: &Method, expression: &str) -> Option<String> {
    let Feed { origins, .. } = view.feed()?;
    let on_results = view.mapping.on_old(expression);
    let results = reads(&on_results, &view.mapping.old.columns).into_iter();
    let values = results.map(|column| Some((column.name.as_str(), origins.get(&column.name)?.clone())));
    Some(bind(&on_results, values.collect::<Option<_>>()?))
}

/// Whether another table or a dictionary may decide this expression over the rollup's columns.
fn is_looked_up(view: &Method, expression: &str) -> bool {
    has_lookup(&view.mapping.on_old(expression))
        || (view.feed().is_some_and(|feed| feed.looks_up) && on_source(view, expression).is_none())
}
