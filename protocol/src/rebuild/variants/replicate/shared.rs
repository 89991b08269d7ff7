//! Decides what rows that several copies have mean for their union, in which such a row would count more than once (Y-21).

use super::{needs_an_order, stamps};
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::comparison::criteria::{Aggregate, Content};
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::comparison::shared_rows::{KEEP_ONE, may_be_deleted};
use crate::rebuild::method::Method;
use crate::rebuild::method::copies::{Copies, PlainCopy};
use crate::rebuild::table::expression::{names, reads};
use crate::rebuild::table::side::{Family, Side};
use crate::record::rebuild::Sum;
use crate::sql::data_type::Type;
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::text::amount;
use std::collections::{BTreeMap, BTreeSet};

/// The sample has about this many runs of neighbouring rows, and the first run of each part. A server finds a run's keys in few granules.
const RUNS: u64 = 512;
pub const RUN_ROWS: u64 = 1_024;
/// Copies count as equal if this share of their sampled rows is on another copy as often, in percent.
const EQUAL_PERCENT: u64 = 90;
/// Copies that have no key in common any more show nothing of a shared past.
pub(crate) const DELETED_ROWS: &str = "a row that was deleted or dropped on one copy comes back if another copy still has it, such as a restored backup";
const UNINDEXED: &str = "the sorting key does not find a row on another copy, so the check of new rows reads every copy; if that is too slow for the pause, raise maxPauseSeconds (--max-pause), or stop the writers for the switch";

/// A query that takes a sample of every copy, and looks for its rows on the others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probe {
    pub copies: Copies,
    /// A run of the sample begins every so many rows of a part.
    pub stride: u64,
    /// By these elements of the sorting key, the primary index finds the sample's rows on another copy.
    pub key: Vec<String>,
    pub sameness: Sameness,
    /// The dates that the clock fills. Two servers give one insert the same date, so rows of other days do not make the copies equal.
    pub days: Vec<Column>,
}

/// What two copies must agree in to share a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sameness {
    Columns(Vec<Column>),
    /// One row replaces the other if they agree in this sorting key.
    Key(Vec<String>),
    /// Each copy may have merged other rows, so the sums of each key are compared.
    Totals {
        identity: Vec<String>,
        sums: Vec<Aggregate>,
    },
}

/// What the sample shows of one copy.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Overlap {
    pub sampled: u64,
    /// So many of those rows are on another copy of the shard too.
    pub shared: u64,
    /// So many are there equally often, and on the same days. Rows that agree only by chance seldom are.
    pub mirrored: u64,
}

impl Probe {
    /// `snapshot` has the target and every table or view that fills it.
    pub(crate) fn of(method: &Method, copies: &Copies, snapshot: &TableSnapshot) -> Self {
        let table = &method.mapping.old;
        let stamped = stamps::stamped(snapshot.servers.iter().flat_map(|it| &it.tables));
        let unstamped = |elements: &[String]| -> Vec<String> {
            elements
                .iter()
                .filter(|it| names(it).iter().all(|name| !stamped.contains(name)))
                .cloned()
                .collect()
        };
        // Rows of another day are other totals, even if the clock has given the day. Their union needs `RepeatedRows` in any case.
        let has_totals = matches!(method.criteria.content, Content::Aggregates(_));
        let key = if has_totals { table.ascending_key().to_vec() } else { unstamped(table.ascending_key()) };
        let replaces =
            table.family == Family::Replacing && unstamped(&table.sorting_key) == table.sorting_key;
        let sameness = match &method.criteria.content {
            Content::Aggregates(all) => Sameness::Totals {
                identity: table.identity(),
                sums: all
                    .iter()
                    .filter(|it| it.adds_up && !stamped.contains(&it.column.name))
                    .cloned()
                    .collect(),
            },
            _ if replaces => Sameness::Key(table.sorting_key.clone()),
            _ => {
                let columns = table.stored_columns().into_iter().filter(|it| !stamped.contains(&it.name));
                Sameness::Columns(columns.filter(|it| it.has_stable_value()).cloned().collect())
            }
        };
        let is_day = |it: &&Column| {
            stamped.contains(&it.name)
                && matches!(Type::parse(&it.data_type).name.as_str(), "Date" | "Date32")
        };
        Self {
            days: table
                .stored_columns()
                .into_iter()
                .filter(|it| !has_totals && is_day(it))
                .cloned()
                .collect(),
            copies: copies.clone(),
            stride: (copies.all.iter().map(|it| it.rows).sum::<u64>() / RUNS).max(1),
            // IN does not find a key that has a NULL.
            key: if method.has_nullable_key() { Vec::new() } else { key },
            sameness,
        }
    }

    /// Makes `method` look for every row on the other copies before it copies that row, because a sample misses a few. Gives a
    /// warning if that is slow even for a few rows.
    pub(crate) fn add_scan(&self, method: &mut Method) -> Option<&'static str> {
        let (key, columns) = match &self.sameness {
            Sameness::Columns(columns) => (Vec::new(), columns.clone()),
            Sameness::Key(key) => (key.clone(), Vec::new()),
            // Merges hide which rows the totals have counted, so these need `RepeatedRows` in any case.
            Sameness::Totals { .. } => return None,
        };
        let table = &method.mapping.old;
        let same = Vec::from_iter(columns.iter().map(|it| identifier(&it.name)).chain(key.clone()));
        let indexed = indexed_elements(table, &same);
        let is_slow =
            method.has_nullable_key() || indexed.is_empty() || indexed.first() != table.sorting_key.first();
        method.scans.push(Scan::Shared { key, columns, indexed });
        is_slow.then_some(UNINDEXED)
    }

    /// Whether a row that the sample finds twice is sure to falsify a result. Extremes and distinct counts stay the same.
    pub(crate) fn shows_harm(&self) -> bool {
        !matches!(&self.sameness, Sameness::Totals { sums, .. } if sums.is_empty())
    }
}

/// The elements of the table's keys that are equal for rows which agree in `same`. Floats are left out, because no index finds NaN.
fn indexed_elements(table: &Side, same: &[String]) -> Vec<String> {
    let has_floats = |it: &str| reads(it, &table.columns).iter().any(|it| it.data_type.contains("Float"));
    let of_partition = table.partition_key.iter().filter(|it| !table.ascending_key().contains(it));
    let elements = table.ascending_key().iter().chain(of_partition);
    elements.filter(|it| table.follows_from(it, same) && !has_floats(it)).cloned().collect()
}

/// Whether the copies of each shard that have rows have the same ones. `sums` has those of each copy, by its `_shard_num`.
pub(crate) fn are_equal(copies: &Copies, sums: &BTreeMap<u64, Sum>) -> bool {
    copies.by_shard().all(|shard| {
        let filled = shard.iter().filter(|copy| copy.rows > 0);
        let each = Vec::from_iter(filled.map(|copy| sums.get(&copies.number_of(&copy.server))));
        each.windows(2).all(|pair| pair[0] == pair[1])
    })
}

/// Gives the preview's line about one copy.
pub(crate) fn line(server: &str, rows: u64, overlap: Option<&Overlap>) -> String {
    let sample =
        overlap.map(|it| format!(", and {} of {} sampled are on another copy too", it.shared, it.sampled));
    format!("{server}: {}{}", amount(rows, "row"), sample.unwrap_or_default())
}

/// Fails if the engine would merge the rows of several copies by an order that nobody knows.
pub(crate) fn check_order(method: &Method, copies: &Copies) -> Result<(), Finding> {
    if copies.rivals().is_empty() || !needs_an_order(&method.mapping.old) {
        return Ok(());
    }
    let engine = method.mapping.old.family;
    let message = format!(
        "target: several copies of a shard have rows, and this {engine}MergeTree merges by the order of inserts, which is unknown between servers"
    );
    Err(Rule::Y21.blocks(ErrorCode::TargetInvalid, message).remedied(
        "Send all inserts to one replica of each shard. Insert there the rows of the other copies that are to stay, and empty those copies with ALTER TABLE … DROP PARTITION ALL.",
    ))
}

/// Fails if the union would repeat rows or bring deleted ones back, unless the author accepts that and the copies are not simply equal.
pub(crate) fn check_overlaps(
    method: &Method,
    copies: &Copies,
    probe: &Probe,
    overlaps: &BTreeMap<ServerUuid, Overlap>,
    accepts_repeats: bool,
) -> Result<(), Finding> {
    let family = method.mapping.old.family;
    let refused = |why: &str| Rule::Y21.blocks(ErrorCode::RowCountMismatch, format!("target: {why}"));
    let total = |some: &[PlainCopy], count: fn(&Overlap) -> u64| -> u64 {
        some.iter().filter_map(|it| overlaps.get(&it.server)).map(count).sum()
    };
    // In a ReplacingMergeTree, equal rows merge unless each server has given them a key of its own, which the sample does not show.
    for shard in copies.by_shard().filter(|_| probe.shows_harm() && family != Family::Replacing) {
        let (sampled, mirrored) = (total(shard, |it| it.sampled), total(shard, |it| it.mirrored));
        if mirrored > 0 && 100 * mirrored >= EQUAL_PERCENT * sampled {
            let why = format!(
                "the copies are equal or nearly so, and their union would repeat the rows: {mirrored} of {sampled} sampled are on another copy too"
            );
            return Err(refused(&why).remedied(KEEP_ONE));
        }
    }
    let (sampled, shared) = (total(&copies.all, |it| it.sampled), total(&copies.all, |it| it.shared));
    match probe.sameness {
        _ if accepts_repeats => Ok(()),
        Sameness::Totals { .. } => Err(refused(
            "the copies' totals will be added up, and merges hide whether they have counted the same rows; if each row was inserted on one replica only, add RepeatedRows to spec.accept",
        ).unless_accepted(Risk::RepeatedRows)
        .remedied("If the source of a materialized view still has the history, a backfill afterwards computes the totals anew.")),
        Sameness::Columns(_) if shared > 0 && family == Family::Replacing => Err(refused(&format!(
            "{shared} of {sampled} sampled rows are on another copy too, and will not merge if each server has filled their key itself; if their keys are equal, or both may stay, add RepeatedRows to spec.accept"
        )).unless_accepted(Risk::RepeatedRows)
        .remedied(KEEP_ONE)),
        Sameness::Columns(_) if shared > 0 => Err(refused(&format!(
            "{shared} of {sampled} sampled rows are on another copy too, and the new table would have them once for each; if that is meant, add RepeatedRows to spec.accept"
        )).unless_accepted(Risk::RepeatedRows)
        .remedied(KEEP_ONE)),
        Sameness::Key(_) if shared > 0 => Err(may_be_deleted("")),
        Sameness::Columns(_) | Sameness::Key(_) => Ok(()),
    }
}

/// Names the columns that the sample leaves out, because the reader may wonder why rows count as equal.
pub(crate) fn left_out_warning(method: &Method, probe: &Probe) -> Option<String> {
    let Sameness::Columns(compared) = &probe.sameness else {
        let names = method.criteria.stamped.join(", ");
        return (!names.is_empty()).then(|| {
            format!("of rows with the same key and version, any one stays if they differ only in these columns, which each server fills itself: {names}")
        });
    };
    let stored = method.mapping.old.stored_columns().into_iter();
    let names = BTreeSet::from_iter(stored.filter(|it| !compared.contains(it)).map(|it| it.name.as_str()));
    (!names.is_empty()).then(|| {
        format!(
            "rows count as shared even if they differ in these columns, which each server fills itself: {}",
            Vec::from_iter(names).join(", ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::real::server;

    // proves: Y-21
    #[test]
    fn copies_are_equal_if_those_with_rows_agree_within_each_shard() {
        let copy = |(at, (shard, rows))| PlainCopy { server: server(at).unwrap(), shard, rows };
        let all = [(1, 5), (1, 9), (1, 0), (2, 5)].into_iter().enumerate().map(copy).collect();
        let copies = Copies { cluster: "main".into(), all };
        let equal = |hashes: &[(u64, u64)]| {
            are_equal(&copies, &hashes.iter().map(|&(copy, hash)| (copy, Sum { rows: 5, hash })).collect())
        };
        assert!(equal(&[(1, 7), (2, 7), (4, 8)]));
        assert!(!equal(&[(1, 7), (2, 8), (4, 7)]));
        // FINAL shows nothing of a copy that has only tombstones.
        assert!(!equal(&[(1, 7), (4, 7)]));
    }
}
