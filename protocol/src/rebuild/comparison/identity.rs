//! Checks whether the new table would merge other rows than the old one does. A row's *identity* is its partition and its sorting key:
//! an engine such as ReplacingMergeTree merges the rows with the same identity (Y-11).
//!
//! The definitions show what could go wrong, and a [`Scan`] of the keys shows whether it does.

use super::shared_rows;
use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::narrow_sum::NarrowSum;
use crate::rebuild::table::side::{Family, Side};
use crate::sql::data_type::type_holds;
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// The date functions whose result stays the same if their argument gets a wider type, such as DateTime64 for DateTime.
const CALENDAR_FUNCTIONS: [&str; 4] = ["toYYYYMM (", "toYYYYMMDD (", "toYear (", "toDate ("];

/// One value of a row, written once as SQL over the old table and once over the new one.
pub type Value = Both<String>;

/// A query that searches for rows which the new table would merge wrongly. An `identity` is a sorting key plus a partition key. Fields
/// that are not a [`Value`] have SQL over the old table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scan {
    /// Finds rows that the old table keeps apart, but that have the same keys in the new table.
    Joined { identity: Both<Vec<String>> },
    /// Finds different rows that get the same keys in the new table and share the highest version, so that either could survive a
    /// merge.
    Tied { identity: Both<Vec<String>>, version: String },
    /// Finds rows that get the same keys in the new table, and whose sum would overflow one of these columns.
    Overflows { identity: Both<Vec<String>>, sums: Vec<NarrowSum> },
    /// In the rebalance of a CollapsingMergeTree, finds a key whose rows on its destination shard do not continue the sequence of
    /// states on one other shard. A row that cancels a state of that other shard must repeat the columns in `values` (Y-14).
    Unchained { identity: Both<Vec<String>>, sign: String, values: Vec<Column> },
    /// Finds a row that is visible in the old table, but that the new table's `is_deleted` column would hide.
    Hidden { tombstone: String },
    /// Finds rows with the same old key that differ in an element of the new keys, so that one would no longer replace the other.
    Split { key: Vec<Value>, element: Value },
    /// Finds rows with the same old key that would no longer cancel each other, because they differ in `elements`. With `keeps_twins`,
    /// the new engine also keeps two equal rows of the same sign, which the old one does not.
    Uncancelled { key: Vec<Value>, elements: Vec<Value>, sign: Value, keeps_twins: bool },
    /// Finds an old key for which the new version column would keep another row than the old version column does.
    Reordered { key: Vec<Value>, old_version: Value, new_version: Value },
    /// Finds different rows, such as a view's results in a backfill, with the same key and the same highest version. The order of their
    /// inserts would decide which one survives (Y-12).
    Unordered { key: Vec<Value>, version: Value },
    /// In a union, finds rows of different copies of a shard that agree in `key` and in `columns`. Such rows also agree in `indexed`,
    /// by which a server finds them without reading the whole table (Y-21).
    Shared { key: Vec<String>, columns: Vec<Column>, indexed: Vec<String> },
}

impl Scan {
    /// Gives the scan for sums that would overflow, or `None` if the new table sums no column of 32 bits or fewer.
    pub(crate) fn of_narrow_sums(mapping: &Mapping, identity: Both<Vec<String>>) -> Option<Self> {
        let sums = NarrowSum::all(&mapping.new, |it| mapping.on_old(&identifier(&it.name)));
        (!sums.is_empty()).then_some(Self::Overflows { identity, sums })
    }

    /// Gives the scan for an old sorting key that has rows in several partitions, or `None` if the new table lacks a column for it.
    pub(crate) fn of_revived_rows(mapping: &Mapping) -> Option<Self> {
        let value = |old: &String| Some(Value { old: old.clone(), new: mapping.on_new(old)? });
        let key = mapping.old.sorting_key.iter().map(value).collect::<Option<_>>()?;
        Some(Self::Split { key, element: value(&mapping.old.partition_id())? })
    }

    /// Gives the error with which the rebuild fails if this scan finds rows. `listing` is a query with which the user can list their
    /// keys.
    pub(crate) fn finding(
        &self,
        mapping: &Mapping,
        pools_rows: bool,
        server: &str,
        listing: Option<String>,
    ) -> Finding {
        let accept = "add Deduplication to spec.accept (--accept Deduplication)";
        let listing = listing.map(|query| format!(". This lists the keys: {query}")).unwrap_or_default();
        let why = match self {
            Self::Shared { key, .. } => return shared_rows::found_by_the_scan(!key.is_empty(), &listing),
            Self::Unordered { .. } => format!(
                "a view gives different rows with the same key and version, and the order of their inserts is unknown; use a version that tells them apart, or {accept}"
            ),
            Self::Unchained { values, .. } => format!(
                "a key's rows on its right shard do not continue those on another, so their order is unknown; note its present state, DELETE the key on all shards, and insert that state with a new insert_deduplication_token{}",
                if values.is_empty() { String::new() } else { format!(", or {accept} if cancelling rows have other values than their states") }
            ),
            Self::Joined { .. } if pools_rows && mapping.new.family != Family::Replacing => format!(
                "rows with the same key differ in {}, and in one table a merge keeps only one value; add that to the sorting key first, or {accept}",
                mapping.new.arbitrary_columns().unwrap_or_default().join(" or ")
            ),
            Self::Joined { .. } if pools_rows => format!(
                "several shards have rows with the same key; to keep the highest version, and of equal ones the row that is on its right shard, {accept}"
            ),
            Self::Tied { .. } if pools_rows => {
                "servers have different rows with the same key and version, and nothing says which is newer; DELETE the one that is not to stay".to_owned()
            }
            Self::Joined { .. } if mapping.new.sign().is_some() => {
                "rows with different old keys would cancel each other, also with Deduplication; keep every column of the old keys".to_owned()
            }
            Self::Joined { .. } if mapping.old.merges_rows() => format!(
                "rows with different old keys would merge; keep every column of the old sorting key and partition key, or {accept}"
            ),
            Self::Joined { .. } => format!("some rows have the same sorting key; change the key, or {accept}"),
            Self::Tied { .. } => "different rows have the same key and version; add a version column that tells them apart".to_owned(),
            Self::Overflows { sums, .. } => format!(
                "the sum of rows that would merge does not fit the type of {}; widen that to 64 bits first",
                Vec::from_iter(sums.iter().map(|it| it.column.as_str())).join(", ")
            ),
            Self::Hidden { .. } => format!("the new is_deleted column would hide rows that the target shows; if that is meant, {accept}"),
            Self::Split { .. } if !mapping.new.merges_rows() => {
                "a sorting key has rows in several partitions, and a MergeTree would show those that FINAL hides; DELETE the outdated rows, or add RepeatedRows to spec.accept (--accept RepeatedRows)".to_owned()
            }
            Self::Split { element, .. } => format!(
                "rows with the same old key differ in {}, so an update or a tombstone would miss its row; leave that out of the new keys",
                columns_in(mapping, [&element.new])
            ),
            Self::Uncancelled { elements, .. } => format!(
                "rows that collapse in the target would both stay, because of {}; a cancelling row needs its row's keys and version",
                columns_in(mapping, elements.iter().map(|it| &it.new))
            ),
            Self::Reordered { .. } => format!("the new version column would keep another row of a key than the target does; if that is meant, {accept}"),
        };
        Rule::Y11.blocks(ErrorCode::RowCountMismatch, format!("candidate: on {server}, {why}{listing}"))
    }
}

fn columns_in<'a>(mapping: &Mapping, expressions: impl IntoIterator<Item = &'a String>) -> String {
    let all = Vec::from_iter(expressions.into_iter().map(String::as_str)).join(", ");
    Vec::from_iter(reads(&all, &mapping.new.columns).iter().map(|it| it.name.as_str())).join(", ")
}

/// How the sorting key and the partition key change from the old table to the new one.
#[derive(Debug)]
pub(crate) struct Identities<'a> {
    mapping: &'a Mapping,
    /// The elements of the new keys that can separate rows which the old table merges.
    gained: Vec<String>,
    /// The elements of the old keys that the new keys do not determine. Rows that differ only in these would merge in the new table.
    lost: Vec<String>,
    deduplicates: bool,
}

impl<'a> Identities<'a> {
    pub(crate) fn of(mapping: &'a Mapping, deduplicates: bool) -> Self {
        let Mapping { old, new, .. } = mapping;
        let keys = Both { old: old.identity(), new: new.identity() };
        let is_shared =
            |it: &String| keys.old.contains(it) && keys.new.contains(it) && is_same_date(mapping, it);
        let is_gained = |it: &&String| !is_shared(it) && !old.follows_from(&mapping.on_old(it), &keys.old);
        let is_lost = |it: &&String| {
            !is_shared(it) && !mapping.on_new(it).is_some_and(|value| new.follows_from(&value, &keys.new))
        };
        let both_merge = old.merges_rows() && new.merges_rows();
        Self {
            mapping,
            gained: keys.new.iter().filter(|_| both_merge).filter(is_gained).cloned().collect(),
            lost: keys.old.iter().filter(|_| new.merges_rows()).filter(is_lost).cloned().collect(),
            deduplicates,
        }
    }

    pub(crate) fn may_join(&self) -> bool {
        self.mapping.new.merges_rows() && !(self.mapping.old.merges_rows() && self.lost.is_empty())
    }

    /// Whether the candidate can merge rows that came from different partitions.
    pub(crate) fn may_join_partitions(&self) -> bool {
        self.mapping.old.partition_key.iter().any(|it| self.lost.contains(it))
    }

    /// Gives the scans for rows that the old table keeps apart, but that the new table would merge or hide.
    pub(crate) fn join_scans(&self) -> Vec<Scan> {
        let (mapping, mut scans) = (self.mapping, Vec::new());
        let Mapping { old, new, .. } = mapping;
        let own_place = vec!["_part".to_owned(), "_part_offset".to_owned()];
        let identity = Both {
            old: if old.merges_rows() { old.identity() } else { own_place },
            new: new.identity().iter().map(|it| mapping.on_old(it)).collect(),
        };
        if self.may_join() && (!self.deduplicates || new.sign().is_some()) {
            scans.push(Scan::Joined { identity });
        } else if self.may_join() && new.family == Family::Replacing {
            scans.push(Scan::Tied { identity, version: self.of_new(new.version().map_or("0", |it| it)).old });
        } else if self.may_join() {
            scans.extend(Scan::of_narrow_sums(mapping, identity));
        }
        if !self.deduplicates && !mapping.is_same_argument(old.tombstone(), new.tombstone()) {
            scans.extend(new.tombstone().map(|it| Scan::Hidden { tombstone: mapping.on_old(it) }));
        }
        scans
    }

    /// Gives the scans for rows that the old table merges, but that the new table would merge differently or not at all. Gives `None`
    /// if no scan can rule that out, so that the copy has to read with FINAL.
    pub(crate) fn split_scans(&self) -> Option<Vec<Scan>> {
        let Mapping { old, new, .. } = self.mapping;
        match (old.family, new.family) {
            (Family::Plain, _) => Some(Vec::new()),
            (_, Family::Plain) => None,
            (Family::Replacing, _) => self.replacing_scans(),
            (Family::Collapsing | Family::VersionedCollapsing, _) => self.collapsing_scans(),
            (Family::Summing | Family::Aggregating, _) => {
                let mut stored = new.columns.iter().filter(|it| it.is_stored());
                (self.gained.is_empty() && stored.all(|it| self.combines_alike(it))).then(Vec::new)
            }
        }
    }

    fn replacing_scans(&self) -> Option<Vec<Scan>> {
        let Mapping { old, new, .. } = self.mapping;
        if old.tombstone().is_some() && !self.mapping.is_same_argument(old.tombstone(), new.tombstone()) {
            return None;
        }
        // With FINAL, a row also replaces one in another partition. So search across partitions, unless the new sorting key includes
        // the old partition key and is thus meant to keep such rows apart.
        let sorts_by_partition = old.partition_key.iter().all(|element| {
            self.mapping.on_new(element).is_some_and(|it| new.follows_from(&it, &new.sorting_key))
        });
        let mut scans = Vec::new();
        for element in &self.gained {
            let crosses_partitions = new.sorting_key.contains(element) && !sorts_by_partition;
            let key = if crosses_partitions { old.sorting_key.clone() } else { old.identity() };
            scans.push(Scan::Split { key: self.old_key(&key)?, element: self.of_new(element) });
        }
        if !self.deduplicates && !self.mapping.is_same_argument(old.version(), new.version()) {
            // The scans above ensure that rows with one old key agree in the added key elements. So adding those changes no result, and
            // lets the new table's primary index find the rows.
            let mut key = self.old_key(&old.identity())?;
            key.extend(self.gained.iter().map(|it| self.of_new(it)));
            scans.push(Scan::Reordered {
                key,
                old_version: self.of_old(old.version().map_or("0", |it| it))?,
                new_version: self.of_new(new.version().map_or("0", |it| it)),
            });
        }
        Some(scans)
    }

    fn collapsing_scans(&self) -> Option<Vec<Scan>> {
        let Mapping { old, new, .. } = self.mapping;
        if !self.mapping.is_same_argument(old.sign(), new.sign()) {
            return None;
        }
        let keeps_twins = old.family != new.family;
        if self.gained.is_empty() && !keeps_twins {
            return Some(Vec::new());
        }
        let elements = self.gained.iter().chain(new.arguments.get(1).filter(|_| keeps_twins));
        Some(vec![Scan::Uncancelled {
            key: self.old_key(&old.identity())?,
            elements: elements.map(|it| self.of_new(it)).collect(),
            sign: self.of_old(old.sign()?)?,
            keeps_twins,
        }])
    }

    /// Whether a column of the candidate gets the same value if the rows are summed after the copy instead of before it.
    fn combines_alike(&self, column: &Column) -> bool {
        let Mapping { old, new, .. } = self.mapping;
        match self.mapping.origin(column) {
            Some(origin) if old.combines(origin) => {
                new.combines(column) && type_holds(&column.data_type, &origin.data_type)
            }
            None if self.mapping.inserted(&column.name).is_none()
                && ["", "0"].contains(&column.default.as_str()) =>
            {
                true
            }
            _ => {
                let value = self.mapping.on_old(&identifier(&column.name));
                !new.combines(column) && !reads(&value, &old.columns).iter().any(|it| old.combines(it))
            }
        }
    }

    /// Warns of how the new keys will treat future inserts, which no scan of today's rows can check.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let Mapping { old, new, .. } = self.mapping;
        let mut warnings = Vec::new();
        if !self.gained.is_empty() {
            warnings.push(format!(
                "from now on, a row that updates, deletes or adds to another must have the same {} too",
                columns_in(self.mapping, &self.gained)
            ));
        }
        if self.may_join() {
            warnings.push(
                "later rows with the same new keys will merge, also where the old table would keep them apart".to_owned(),
            );
        }
        if new.merges_rows() && old.partition_key != new.partition_key && spans_partitions(new) {
            warnings.push("rows merge only within a partition, and the new PARTITION BY can separate the rows of one sorting key".to_owned());
        }
        warnings
    }

    fn old_key(&self, elements: &[String]) -> Option<Vec<Value>> {
        elements.iter().map(|it| self.of_old(it)).collect()
    }

    fn of_old(&self, expression: &str) -> Option<Value> {
        Some(Value { old: expression.to_owned(), new: self.mapping.on_new(expression)? })
    }

    fn of_new(&self, expression: &str) -> Value {
        Value { old: self.mapping.on_old(expression), new: expression.to_owned() }
    }
}

/// Whether rows with the same sorting key can be in different partitions.
fn spans_partitions(table: &Side) -> bool {
    table.partition_key.iter().any(|element| !table.follows_from(element, &table.sorting_key))
}

/// Whether the new table may show a row that FINAL hides in the old one. There a row also replaces or cancels one in another partition,
/// but a plain MergeTree gets the result of each partition by itself.
pub(crate) fn may_revive_rows(mapping: &Mapping) -> bool {
    let Mapping { old, new, .. } = mapping;
    (old.family == Family::Replacing || old.sign().is_some()) && !new.merges_rows() && spans_partitions(old)
}

/// Whether a key such as `toYYYYMM(at)` is the same in both tables, although `at` may have become wider.
fn is_same_date(mapping: &Mapping, element: &str) -> bool {
    let zone = |it: &Column| {
        it.data_type.starts_with("Date").then(|| it.data_type.split('\'').nth(1).map(str::to_owned))
    };
    let is_same = |new: &&Column| {
        mapping
            .origin(new)
            .is_some_and(|old| old.name == new.name && zone(old).is_some() && zone(old) == zone(new))
    };
    CALENDAR_FUNCTIONS.iter().any(|name| element.starts_with(name))
        && reads(element, &mapping.new.columns).iter().all(is_same)
}
