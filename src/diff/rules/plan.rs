//! Decides how each column of two tables is compared, by which key rows are paired, and which rows a TTL leaves out.

use super::filter::Filter;
use super::pair::Pair;
use super::states::State;
use super::table::{Column, Merging, Table};
use super::values::{Types, argument, shown};
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::quoting::{identifier, literal};
use std::collections::BTreeSet;

/// The results of these aggregate functions do not depend on the order of merges. The names are in lower case.
const UNORDERED: [&str; 13] = [
    "count",
    "min",
    "max",
    "minmap",
    "maxmap",
    "uniq",
    "uniqexact",
    "uniqcombined",
    "uniqcombined64",
    "groupbitand",
    "groupbitor",
    "groupbitxor",
    "groupbitmap",
];
/// Nor do these, apart from the rounding of floats.
const ADDING: [&str; 6] = ["sum", "sumwithoverflow", "summap", "summappedarrays", "sumforeach", "avg"];
/// These combinators do not change how two results are combined.
const COMBINATORS: [&str; 5] = ["if", "ornull", "ordefault", "array", "distinct"];
/// How far rounding can part two sums of each type, as a share of the sum plus one. For Float32 that is about 2,000 additions, and
/// a partition has fewer parts than that. For Float64 it also covers the remainder of amounts that cancel out.
const ALLOWANCES: [(&str, f64); 3] = [("BFloat16", 1e-1), ("Float32", 1e-4), ("Float64", 1e-9)];

/// What the user has asked for.
#[derive(Debug, Clone, Default)]
pub(crate) struct Options {
    pub filter: Option<Filter>,
    pub ignored_columns: Vec<String>,
    /// These tables of a database are left out.
    pub skipped_tables: BTreeSet<String>,
    /// Rows are paired by these columns. If it is empty, the sorting keys decide.
    pub key: Vec<String>,
    pub without_final: bool,
    pub allows_new_rows: bool,
    /// Sums of floats are equal if rounding explains their difference.
    pub allows_rounding: bool,
    /// It is the number of differing rows whose values are reported.
    pub shown_rows: usize,
    /// Only this partition is read, so FINAL does not see the others.
    pub partition_id: Option<String>,
    /// It is a condition on `_part` for the left side.
    pub left_parts: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub(in crate::diff) enum Way {
    Exact,
    /// It is a sum of floats, with its allowance.
    Rounded(f64),
    /// The value depends on the order of merges or on the time of the read, so only its equality means anything.
    Unsure,
}

/// A column of one side, as SQL.
#[derive(Debug, Clone)]
pub(super) struct Value {
    /// It is the column, or the result of its aggregate state.
    pub plain: String,
    pub hashed: String,
    /// It takes the place of `hashed` in a strict plan: with every digit of a float, and all that a state holds.
    pub strict: String,
    pub shown: String,
}

#[derive(Debug, Clone)]
pub(in crate::diff) struct Compared {
    pub name: String,
    pub way: Way,
    pub(super) values: Pair<Value>,
}

/// What differs under this plan surely differs. Only what is equal under [`Plan::strict`] is equal.
#[derive(Debug, Clone)]
pub(in crate::diff) struct Plan<'a> {
    pub tables: Pair<&'a Table>,
    pub columns: Vec<Compared>,
    pub only_on: Pair<Vec<String>>,
    /// The login may not read these columns on some side.
    pub hidden: Vec<String>,
    /// These are the names of the columns by which rows are paired. They are all exact.
    pub key: Vec<String>,
    pub(super) filter: Option<Filter>,
    pub(super) partition_id: Option<String>,
    pub(super) left_parts: Option<String>,
    /// New rows are expected at the recent values of this column. It is set only if they are allowed.
    pub(super) time_column: Option<String>,
    pub(super) allows_new_rows: bool,
    /// It also compares the rows that expire within the hour.
    pub is_strict: bool,
    allows_rounding: bool,
}

impl<'a> Plan<'a> {
    pub(in crate::diff) fn of(
        tables: Pair<&'a Table>,
        options: &Options,
        now_seconds: u64,
    ) -> Result<Self, String> {
        let mut hidden = Vec::from_iter(BTreeSet::from_iter(
            tables.both().iter().flat_map(|it| it.hidden_columns.clone()),
        ));
        hidden.retain(|name| !options.ignored_columns.contains(name));
        let is_wanted =
            |it: &&Column| !options.ignored_columns.contains(&it.name) && !hidden.contains(&it.name);
        let only_on = tables.zip(tables.swapped()).map(|(own, other)| {
            let own = own
                .columns
                .iter()
                .filter(is_wanted)
                .filter(|it| it.is_stored() && other.column(&it.name).is_none());
            Vec::from_iter(own.map(|it| it.name.clone()))
        });
        let common = tables.left.columns.iter().filter(is_wanted).filter_map(|it| {
            let both = Pair { left: tables.left.column(&it.name)?, right: tables.right.column(&it.name)? };
            (both.left.is_stored() || both.right.is_stored()).then(|| Compared::of(tables, both, options))
        });
        let mut plan = Self {
            tables,
            columns: common.collect(),
            only_on,
            hidden,
            key: options.key.clone(),
            filter: options.filter.as_ref().map(|it| it.for_both(tables, now_seconds)),
            partition_id: options.partition_id.clone(),
            left_parts: options.left_parts.clone(),
            time_column: None,
            allows_new_rows: options.allows_new_rows,
            is_strict: false,
            allows_rounding: options.allows_rounding,
        };
        plan.add_key_expressions(&options.ignored_columns);
        if plan.columns.is_empty() && plan.only_on.both().iter().all(|it| it.is_empty()) {
            return Err("no column is left to compare".to_owned());
        }
        if let Some(name) = plan.key.iter().find(|name| !plan.is_exact(name)) {
            return Err(format!(
                "--key: {name} is not a column that both sides have and that is compared exactly"
            ));
        }
        if plan.key.is_empty() {
            plan.key = plan.sorting_key();
        }
        plan.time_column = plan.first_time_in_a_key().filter(|_| options.allows_new_rows);
        Ok(plan)
    }

    /// Gives the plan without any allowance that the user has not asked for, or none if this one has none.
    pub(in crate::diff) fn strict(&self) -> Option<Self> {
        let mut strict = Self { is_strict: true, ..self.clone() };
        for Compared { way, values, .. } in &mut strict.columns {
            if matches!(way, Way::Rounded(_)) && !self.allows_rounding {
                *way = Way::Exact;
            }
            for value in [&mut values.left, &mut values.right] {
                value.hashed.clone_from(&value.strict);
            }
        }
        (self.expired(0).is_some() || self.columns.iter().any(Compared::has_allowance)).then_some(strict)
    }

    /// Where a key has only `toDate(at)`, a merge keeps the `at` of an arbitrary row. The expression itself is then compared like a column.
    fn add_key_expressions(&mut self, ignored: &[String]) {
        for (table, other) in [(self.tables.left, self.tables.right), (self.tables.right, self.tables.left)] {
            for element in &table.sorting_key {
                let read = table.columns_in(std::slice::from_ref(element));
                let is_new = !ignored.contains(element) && self.columns.iter().all(|it| it.name != *element);
                let is_arbitrary = |it: &&Column| !it.depends_on_time && way(table, it) == Way::Unsure;
                if is_new
                    && read.iter().any(is_arbitrary)
                    && read.iter().all(|it| other.column(&it.name).is_some())
                {
                    let plain = table.in_own_zones(element, other);
                    let hashed = format!("ifNull(toJSONString({plain}), '')");
                    let value = Value { strict: hashed.clone(), hashed, shown: shown(&plain, ""), plain };
                    let values = Pair { left: value.clone(), right: value };
                    self.columns.push(Compared { name: element.clone(), way: Way::Exact, values });
                }
            }
        }
    }

    fn is_exact(&self, name: &str) -> bool {
        self.columns.iter().any(|it| it.name == name && it.way == Way::Exact)
    }

    /// Gives the columns of the sorting key if both sides have the same ones. Otherwise the key of a side that merges rows serves,
    /// because it is unique.
    fn sorting_key(&self) -> Vec<String> {
        let names = self.tables.map(|table| {
            let mut names = Vec::new();
            for element in &table.sorting_key {
                let read = table.columns_in(std::slice::from_ref(element)).into_iter().map(|it| &it.name);
                for name in if self.is_exact(element) { vec![element] } else { read.collect() } {
                    names.extend((!names.contains(name)).then(|| name.clone()));
                }
            }
            names
        });
        let is_shared =
            names.left.len() == names.right.len() && names.left.iter().all(|it| names.right.contains(it));
        let mut key = match () {
            () if is_shared || self.tables.right.is_final() => names.right,
            () if self.tables.left.is_final() => names.left,
            () => Vec::new(),
        };
        key.retain(|name| self.is_exact(name));
        key
    }

    fn first_time_in_a_key(&self) -> Option<String> {
        let Pair { left, right } = self.tables;
        let keys = [
            (right, &right.partition_key),
            (left, &left.partition_key),
            (right, &right.sorting_key),
            (left, &left.sorting_key),
        ];
        let has_one_kind = |name: &str| {
            let kinds =
                self.tables.map(|table| table.column(name).map(|it| Type::parse(&it.data_type).kind()));
            kinds.left == kinds.right && matches!(kinds.left, Some(Kind::Date | Kind::DateTime))
        };
        let mut names = keys.into_iter().flat_map(|(table, key)| table.columns_in(key)).map(|it| &it.name);
        names.find(|name| self.is_exact(name) && has_one_kind(name)).cloned()
    }

    /// Gives the condition for the rows that the TTLs of both tables have deleted by then. Both sides evaluate the same text.
    pub(in crate::diff) fn expired(&self, at_seconds: u64) -> Option<String> {
        let each =
            self.tables.zip(self.tables.swapped()).map(|(own, other)| expired_in(own, other, at_seconds));
        Some(format!("({}) AND ({})", each.left?, each.right?))
    }

    /// Gives the sign column of each side, if both collapse rows.
    pub(in crate::diff) fn signs(&self) -> Option<Pair<&'a str>> {
        let sign = |table: &'a Table| match &table.merging {
            Merging::Collapsing { sign } => Some(sign.as_str()),
            _ => None,
        };
        Some(Pair { left: sign(self.tables.left)?, right: sign(self.tables.right)? })
    }

    /// Whether rows are paired by the very key within which both sides merge them.
    pub(in crate::diff) fn pairs_by_merged_key(&self) -> bool {
        let is_whole = |table: &Table| {
            table.sorting_key.len() == self.key.len()
                && self.key.iter().all(|name| table.column(name).is_some_and(|it| table.is_sorted_by(it)))
        };
        !self.key.is_empty() && self.tables.both().iter().all(|table| is_whole(table))
    }
}

impl Compared {
    fn of(tables: Pair<&Table>, columns: Pair<&Column>, options: &Options) -> Self {
        let ways = tables.zip(columns).map(|(table, column)| way(table, column));
        let types = columns.map(|it| it.result_type.as_ref().unwrap_or(&it.data_type));
        let is_number =
            |text: &&&String| matches!(Type::parse(text).kind(), Kind::Integer | Kind::Float | Kind::Decimal);
        let way = match if ways.left > ways.right { ways.left } else { ways.right } {
            Way::Rounded(_) if !types.both().iter().all(is_number) => Way::Unsure,
            way => way,
        };
        let values = columns.zip(types).zip(types.zip(tables).swapped()).map(|((column, own), (other, other_table))| {
            let plain = column.compared(&identifier(&column.name));
            let types = Types { own, other, other_zone: &other_table.zone, depth: 0, with_contents: false };
            let hashed = match way {
                // A finite number is compared apart from the hash.
                Way::Rounded(_) => {
                    let float = format!("toFloat64({plain})");
                    format!("toInt8(ifNull(if(isFinite({float}), 0, if(isNaN({float}), 2, sign({float}))), 3))")
                }
                _ => argument(&plain, types),
            };
            let may_round = matches!(way, Way::Rounded(_)) && options.allows_rounding;
            let result =
                if may_round { hashed.clone() } else { argument(&plain, Types { with_contents: true, ..types }) };
            let (name, data_type) = (identifier(&column.name), Type::parse(&column.data_type));
            let contents = State::of(&data_type)
                .and_then(|it| if may_round { it.unrounded_contents(&name) } else { it.contents(&name) });
            let strict = match contents {
                // Some functions reorder their state when they compute its result.
                Some(contents) if !may_round && columns.left.data_type == columns.right.data_type => contents,
                Some(contents) => format!("cityHash64({contents}, {result})"),
                None => result,
            };
            Value { shown: shown(&plain, own), hashed, strict, plain }
        });
        Self { name: columns.left.name.clone(), way, values }
    }

    /// Whether two values of this column can differ only under the strict plan.
    pub(in crate::diff) fn has_allowance(&self) -> bool {
        self.values.both().iter().any(|it| it.strict != it.hashed)
    }
}

fn way(table: &Table, column: &Column) -> Way {
    let listed = match &table.merging {
        _ if column.depends_on_time => return Way::Unsure,
        _ if table.is_sorted_by(column) => return Way::Exact,
        Merging::Summing(listed) => Some(listed),
        Merging::Aggregating => None,
        Merging::Nothing | Merging::Replacing | Merging::Collapsing { .. } => return Way::Exact,
    };
    let data_type = Type::parse(&column.data_type);
    let is_number =
        matches!(data_type.kind(), Kind::Integer | Kind::Float | Kind::Decimal) && data_type.name != "Bool";
    let is_summed = listed.is_some_and(|it| {
        column.name.contains("Map.") || (is_number && (it.is_empty() || it.contains(&column.name)))
    });
    let of_state = data_type.arguments.iter().find(|it| column.is_state() && it.parse::<u32>().is_err());
    let is_in_a_key =
        [&table.sorting_key, &table.partition_key].iter().any(|key| table.columns_in(key).contains(&column));
    let function = data_type
        .aggregate
        .as_ref()
        .or(of_state)
        .map(|it| base_name(it))
        .or(is_summed.then(|| "sum".to_owned()));
    // A merge keeps the value of an arbitrary row in each column that it does not combine.
    let Some(function) = function.filter(|_| !is_in_a_key) else { return Way::Unsure };
    let allowance = ALLOWANCES.iter().find(|(name, _)| column.data_type.contains(name));
    match (function.as_str(), allowance) {
        (name, _) if UNORDERED.contains(&name) => Way::Exact,
        (name, None) if ADDING.contains(&name) => Way::Exact,
        (name, Some((_, allowance))) if ADDING.contains(&name) => Way::Rounded(*allowance),
        _ => Way::Unsure,
    }
}

/// Gives the condition for a row of a SummingMergeTree that the next merge drops, because all its sums are 0. FINAL shows such a row
/// on some versions. A table that also merges other things than plain numbers gets none.
pub(super) fn emptied(table: &Table) -> Option<String> {
    let Merging::Summing(listed) = &table.merging else { return None };
    let keys = [table.sorting_key.clone(), table.partition_key.clone()].concat();
    let is_merged = |it: &&Column| it.is_stored() && !table.columns_in(&keys).contains(it);
    let mut zeros = Vec::new();
    for column in table.columns.iter().filter(is_merged) {
        let data_type = Type::parse(&column.data_type);
        let is_summed = matches!(data_type.kind(), Kind::Integer | Kind::Float | Kind::Decimal)
            && (listed.is_empty() || listed.contains(&column.name));
        let is_special = column.is_state() || data_type.aggregate.is_some() || column.name.contains("Map.");
        if is_special || (is_summed && (data_type.nullable || data_type.name == "Bool")) {
            return None;
        }
        zeros.extend(is_summed.then(|| format!("{} = 0", identifier(&column.name))));
    }
    (!zeros.is_empty() && table.hidden_columns.is_empty()).then(|| zeros.join(" AND "))
}

/// Gives an aggregate function's name in lower case, without its parameters and the [`COMBINATORS`].
fn base_name(function: &str) -> String {
    let name = function.split('(').next().unwrap_or_default().trim().to_lowercase();
    COMBINATORS.iter().find_map(|it| name.strip_suffix(it)).map_or_else(|| name.clone(), base_name)
}

/// A rule is left out if the other table lacks one of its columns. The rows that it deletes then count as a difference.
fn expired_in(table: &Table, other: &Table, at_seconds: u64) -> Option<String> {
    let server_zone = literal(&table.zone);
    let rules = table.expiry.iter().filter_map(|rule| {
        let both = [rule.at.clone(), rule.condition.clone().unwrap_or_else(|| "1".to_owned())];
        let is_known = table.columns_in(&both).iter().all(|it| other.column(&it.name).is_some());
        // The other server would find the borders of days in its own zone.
        let [at, condition] = both.map(|it| table.in_own_zones(&it, other));
        // A deadline of 0 means never.
        is_known.then(|| format!("ifNull(toInt64(toDateTime64({at}, 0, {server_zone})) BETWEEN 1 AND {at_seconds} AND toInt64({at}) != 0 AND ({condition}), 0)"))
    });
    Some(Vec::from_iter(rules).join(" OR ")).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::super::table::tests::table;
    use super::*;

    #[test]
    fn a_merged_value_is_exact_only_if_no_order_of_merges_changes_it() {
        for (engine, data_type, expected) in [
            ("MergeTree", "AggregateFunction(any, UInt8)", Way::Exact),
            ("SummingMergeTree", "UInt64", Way::Exact),
            ("SummingMergeTree", "Nullable(Float32)", Way::Rounded(1e-4)),
            ("SummingMergeTree", "String", Way::Unsure),
            ("SummingMergeTree((other))", "UInt64", Way::Unsure),
            ("AggregatingMergeTree", "UInt64", Way::Unsure),
            ("AggregatingMergeTree", "SimpleAggregateFunction(max, Float64)", Way::Exact),
            ("AggregatingMergeTree", "AggregateFunction(1, sumMap, Array(UInt8), Array(UInt64))", Way::Exact),
            ("AggregatingMergeTree", "AggregateFunction(avgIf, Float64, UInt8)", Way::Rounded(1e-9)),
            ("AggregatingMergeTree", "AggregateFunction(quantiles(0.5), UInt8)", Way::Unsure),
        ] {
            let table = table(&[("id", "UInt8"), ("c", data_type)], engine, ["id", ""]);
            assert_eq!(way(&table, &table.columns[1]), expected, "{data_type} in a {engine}");
            assert_eq!(way(&table, &table.columns[0]), Way::Exact);
        }
    }
}
