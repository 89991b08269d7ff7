//! Parses the definition of the old or the new table into what a rebuild needs: its engine, keys, columns and TTLs (Y-1, Y-5).

use super::aggregates::{named_by, plain};
use super::expression::{bare, names, reads};
use crate::admission::preflight::versions::line;
use crate::observation::rebuild::Table;
use crate::sql::aliases;
use crate::sql::engine::EngineName;
use crate::sql::marks::settings;
use crate::sql::parse::{TableName, Token, render, table_elements, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::shape::Shape;
use crate::sql::table::column::Column;
use crate::sql::table::key;
use crate::sql::table::ttl::{self, Ttl};
use crate::sql::walk::{parenthesised, split_list};
use crate::sql::zone::Zones;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// The functions that round a time to a period, from the shortest period to the longest. Each period lies within one period of every
/// later entry.
const PERIODS: [&[&str]; 6] = [
    &["toStartOfMinute"],
    &["toStartOfHour"],
    &["toDate", "toYYYYMMDD", "toStartOfDay"],
    &["toYYYYMM", "toStartOfMonth"],
    &["toStartOfQuarter"],
    &["toYear", "toStartOfYear"],
];

/// A table's columns and keys, as `system.columns` and `system.tables` show them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Structure {
    pub columns: Vec<Column>,
    pub sorting_key: String,
    pub partition_key: String,
    /// A server's version is one of which [`may_keep_bools`] holds.
    pub may_keep_bools: bool,
}

/// Whether a SummingMergeTree may keep the first value of a `Bool` column instead of adding its values up. ClickHouse began to do so
/// in 26.3, and took that back in 26.6 and in later patches of the lines between.
pub fn may_keep_bools(version: &str) -> bool {
    line(version).is_some_and(|line| ((26, 3)..=(26, 5)).contains(&line))
}

/// An engine's name without `Replicated` and `MergeTree`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, strum::Display, strum::EnumString)]
pub enum Family {
    #[default]
    #[strum(serialize = "")]
    Plain,
    Replacing,
    Summing,
    Aggregating,
    Collapsing,
    VersionedCollapsing,
}

/// A TTL that deletes rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Expiry {
    pub at: String,
    pub condition: String,
}

/// The parsed definition of the old or the new table. Its expressions are SQL over its own columns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Side {
    pub name: TableName,
    pub family: Family,
    pub(crate) columns: Vec<Column>,
    /// The engine's arguments, without the Keeper path and the replica name.
    pub(crate) arguments: Vec<String>,
    pub(crate) sorting_key: Vec<String>,
    /// The positions in the sorting key that have `DESC`, which `system.tables.sorting_key` does not show.
    pub(crate) descending: Vec<usize>,
    pub(crate) partition_key: Vec<String>,
    pub(crate) expiry: Vec<Expiry>,
    /// The TTLs that move rows to a disk or a volume.
    pub(crate) moves: Vec<String>,
    /// The table has a `merge_with_cleanup` setting, so a merge may remove the rows that `is_deleted` marks.
    pub(crate) cleans_up: bool,
    /// The table has a projection. A lightweight DELETE would then fail, drop the projection from the parts that it changes, or leave
    /// the deleted rows in it.
    pub(crate) forbids_masks: bool,
    /// The table has `index_granularity_bytes = 0`, with which a server writes only wide parts.
    pub(crate) forbids_compact_parts: bool,
    pub(crate) may_keep_bools: bool,
}

impl Side {
    pub(crate) fn of(table: &Table, structure: &Structure, code: ErrorCode) -> Result<Self, Finding> {
        let refused = |why: &str| Rule::Y5.blocks(code, format!("{}: {why}", table.name.table));
        let family = table.engine.without_replicated().strip_suffix("MergeTree");
        let family = family.ok_or_else(|| refused("it is not a MergeTree table; name the local table"))?;
        let unknown = format!(
            "a rebuild cannot prove the rows of a {family}MergeTree; stop the writers and use publish"
        );
        let family = family.parse().map_err(|_| refused(&unknown))?;
        if table.keeper_path.as_ref().is_some_and(|path| !path.starts_with('/')) {
            return Err(refused("it uses an auxiliary Keeper, whose uncommitted blocks cannot be read"));
        }
        if table.engine_full.is_empty() || table.create_query.is_empty() || structure.columns.is_empty() {
            return Err(refused(
                "the server hides its definition; grant SHOW COLUMNS on it to the operator's user",
            ));
        }
        if let Some(why) = aliases::objection(structure.columns.iter().map(|it| it.name.as_str())) {
            return Err(refused(&why));
        }
        let changes = "changes values over time, so no two tables can be compared; remove that TTL with ALTER TABLE until the rebuild has ended";
        let (elements, settings) =
            (table_elements(&table.create_query).unwrap_or_default(), settings(&table.engine_full));
        if Ttl::all_in(&table.create_query).iter().any(|ttl| ttl.column.is_some()) {
            return Err(refused(&format!("a column's TTL {changes}")));
        }
        let engine = tokenize(&table.engine_full).unwrap_or_default();
        if engine.windows(2).any(|it| it[0].is_word("UNIQUE") && it[1].is_word("KEY")) {
            return Err(refused(
                "it has a UNIQUE KEY, with which the copy can neither follow nor delete rows; stop the writers and use publish",
            ));
        }
        let rules = Ttl::rules(ttl::clause(&table.engine_full).unwrap_or_default());
        if rules.iter().any(Ttl::groups) {
            return Err(refused(&format!("TTL … GROUP BY {changes}")));
        }
        let expiry = rules.iter().filter(|rule| rule.changes_rows()).map(|rule| Expiry {
            at: rendered(rule.at()),
            condition: rendered(rule.condition().unwrap_or("1")),
        });
        let arguments = list(engine.get(1..).and_then(parenthesised).unwrap_or_default());
        let order = Shape::parse(&table.create_query).map(|it| it.key("ORDER BY")).unwrap_or_default();
        Ok(Self {
            name: table.name.clone(),
            family,
            columns: structure.columns.clone(),
            forbids_compact_parts: settings.get("index_granularity_bytes").is_some_and(|it| it == "0"),
            arguments: arguments.into_iter().skip(if table.keeper_path.is_some() { 2 } else { 0 }).collect(),
            sorting_key: key_elements(&structure.sorting_key),
            descending: (0..order.len()).filter(|at| order[*at].ends_with(" DESC")).collect(),
            partition_key: key_elements(&structure.partition_key),
            expiry: expiry.collect(),
            moves: rules.iter().filter(|rule| rule.moves()).map(|rule| rendered(&rule.sql)).collect(),
            cleans_up: settings.keys().any(|name| name.contains("merge_with_cleanup")),
            forbids_masks: elements.contains(&Token::Word("PROJECTION".into())),
            may_keep_bools: structure.may_keep_bools,
        })
    }

    pub(crate) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|it| it.name == name)
    }

    /// The columns that an expression reads, also through the defaults and aliases of others.
    pub(crate) fn inputs(&self, expression: &str) -> Vec<&Column> {
        let (mut found, mut open) = (Vec::new(), reads(expression, &self.columns));
        while let Some(column) = open.pop() {
            if !found.contains(&column) {
                found.push(column);
                open.extend(reads(&column.default, &self.columns));
            }
        }
        found
    }

    pub fn stored_columns(&self) -> Vec<&Column> {
        self.columns.iter().filter(|it| it.is_stored()).collect()
    }

    pub(crate) fn zones(&self) -> Zones {
        Zones::of(self.columns.iter().map(|it| (it.name.as_str(), it.data_type.as_str())))
    }

    pub fn merges_rows(&self) -> bool {
        self.family != Family::Plain
    }

    /// Gives the sorting key and the partition key. An engine that merges rows combines those that agree in all of these expressions.
    pub(crate) fn identity(&self) -> Vec<String> {
        [self.sorting_key.as_slice(), &self.partition_key].concat()
    }

    /// The elements of the sorting key before the first with `DESC`. The primary index loses rows of a range of the later ones.
    pub(crate) fn ascending_key(&self) -> &[String] {
        self.descending.first().and_then(|at| self.sorting_key.get(..*at)).unwrap_or(&self.sorting_key)
    }

    /// The id of a row's partition, as SQL.
    pub(crate) fn partition_id(&self) -> String {
        if self.partition_key.is_empty() {
            "'all'".to_owned()
        } else {
            format!("partitionId({})", self.partition_key.join(", "))
        }
    }

    /// Whether rows that agree in `key` agree in the expression too.
    pub(crate) fn follows_from(&self, expression: &str, key: &[String]) -> bool {
        let is_in_key = |column: &&Column| key.iter().any(|it| bare(it).as_ref() == Some(&column.name));
        key.iter().any(|it| it == expression || is_coarser_period(expression, it))
            || reads(expression, &self.columns).iter().all(is_in_key)
    }

    /// The version column of a ReplacingMergeTree.
    pub fn version(&self) -> Option<&String> {
        self.arguments.first().filter(|_| self.family == Family::Replacing)
    }

    /// The `is_deleted` column of a ReplacingMergeTree.
    pub fn tombstone(&self) -> Option<&String> {
        self.arguments.get(1).filter(|_| self.family == Family::Replacing)
    }

    pub fn sign(&self) -> Option<&String> {
        self.arguments
            .first()
            .filter(|_| matches!(self.family, Family::Collapsing | Family::VersionedCollapsing))
    }

    pub(crate) fn has_in_keys(&self, column: &Column) -> bool {
        self.identity().iter().any(|it| reads(it, &self.columns).contains(&column))
    }

    /// Whether merges add up, or aggregate, this column's values.
    pub(crate) fn combines(&self, column: &Column) -> bool {
        let is_state = column.data_type.contains("AggregateFunction(");
        let number = column.data_type.trim_start_matches("Nullable(");
        let is_number =
            ["Int", "UInt", "Float", "BFloat", "Decimal", "Bool"].iter().any(|it| number.starts_with(it));
        let is_listed = self.arguments.first().is_none_or(|list| names(list).contains(&column.name));
        let is_combined = match self.family {
            Family::Summing => self.is_in_summed_map(column) || (is_listed && (is_number || is_state)),
            Family::Aggregating => is_state,
            _ => false,
        };
        is_combined && column.is_stored() && !self.has_in_keys(column)
    }

    /// The same, but false if some servers may keep one row's value instead.
    pub(crate) fn surely_combines(&self, column: &Column) -> bool {
        let is_bool = ["Bool", "Nullable(Bool)"].contains(&column.data_type.as_str());
        self.combines(column) && !(is_bool && self.may_keep_bools)
    }

    /// A SummingMergeTree adds up a Nested column whose name ends in Map, unless one of its columns is in the keys.
    fn is_in_summed_map(&self, column: &Column) -> bool {
        let Some((map, _)) = column.name.split_once("Map.") else { return false };
        !self.columns.iter().any(|it| it.name.starts_with(&format!("{map}Map.")) && self.has_in_keys(it))
    }

    /// Gives the function with which merges combine this column's values, in lower case and without combinators. Gives `None` if they
    /// do not combine them.
    pub(crate) fn merge_of(&self, column: &Column) -> Option<String> {
        let own = if self.is_in_summed_map(column) { "sumMap" } else { "sum" };
        self.combines(column).then(|| plain(named_by(column).as_deref().unwrap_or(own)))
    }

    /// Gives the columns of a SummingMergeTree or AggregatingMergeTree that are neither keys nor aggregated, so that a merge keeps an
    /// arbitrary row's value. Gives `None` if there are none.
    pub(crate) fn arbitrary_columns(&self) -> Option<Vec<&str>> {
        let mut columns = self.stored_columns();
        columns
            .retain(|it| !self.combines(it) && !self.follows_from(&identifier(&it.name), &self.identity()));
        let names = Vec::from_iter(columns.iter().map(|it| it.name.as_str()));
        (matches!(self.family, Family::Summing | Family::Aggregating) && !names.is_empty()).then_some(names)
    }

    /// Whether a merge can remove all rows of the parts that it merges.
    pub(crate) fn may_empty_parts(&self) -> bool {
        !self.expiry.is_empty() || self.cleans_up || self.family == Family::Summing || self.sign().is_some()
    }
}

/// Whether both call one of the [`PERIODS`] with the same argument, and the period of the second lies within that of the first.
fn is_coarser_period(coarse: &str, fine: &str) -> bool {
    let period = |expression: &str| {
        let (function, argument) = expression.split_once(" (")?;
        let length = PERIODS.iter().position(|names| names.contains(&function))?;
        Some((length, bare(argument.strip_suffix(')')?)?))
    };
    period(coarse).zip(period(fine)).is_some_and(|(coarse, fine)| coarse.0 >= fine.0 && coarse.1 == fine.1)
}

fn key_elements(key: &str) -> Vec<String> {
    key::elements(key).iter().map(|element| rendered(element)).collect()
}

/// Spaces the tokens evenly, so that equal expressions have equal texts. [`is_coarser_period`] relies on that spacing.
fn rendered(expression: &str) -> String {
    render(&tokenize(expression).unwrap_or_default())
}

fn list(tokens: &[Token]) -> Vec<String> {
    split_list(tokens).into_iter().filter(|item| !item.is_empty()).map(render).collect()
}
