//! The queries with which one side hashes its rows. Each is a [`Select`], to which the side adds its servers and its settings.

use super::pair::Pair;
use super::plan::{Compared, Plan, Value, Way, emptied};
use crate::author::SERVER;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::{identifier, literal};

/// The values of all rows that are read for the report have about this many characters at most.
const SHOWN_CHARACTERS: usize = 8_000_000;
const VALUE_CHARACTERS_MAX: usize = 1_000;
/// The sums of so many buckets stay in a processor's cache. More make the first read slower, and fewer the second.
const CACHED_BUCKETS: u32 = 1 << 14;

pub(in crate::diff) fn qualified(name: &TableName) -> String {
    format!("{}.{}", identifier(&name.database), identifier(&name.table))
}

/// A query without its FROM.
#[derive(Debug, Default)]
pub(in crate::diff) struct Select {
    pub with: String,
    pub columns: Vec<String>,
    pub is_final: bool,
    pub conditions: Vec<String>,
    pub group_by: Option<&'static str>,
}

/// The queries of one side. `__our_row` is the hash of a row's exact values, and `__our_key` that of its key.
#[derive(Clone, Copy)]
pub(in crate::diff) struct Queries<'a> {
    plan: &'a Plan<'a>,
    is_left: bool,
    /// The rows that both TTLs have deleted by this time are left out.
    expired_at_seconds: u64,
}

impl<'a> Queries<'a> {
    pub(in crate::diff) fn of(plan: &'a Plan<'a>, expired_at_seconds: u64) -> Pair<Self> {
        Pair { left: true, right: false }.map(|is_left| Self { plan, is_left, expired_at_seconds })
    }

    /// The first read gives the words of a `buckets::Total` for each bucket.
    pub(in crate::diff) fn buckets(self) -> Select {
        let expired = self.plan.expired(self.expired_at_seconds);
        let added = |function: &str, value: &str| match &expired {
            Some(expired) => format!("{function}If({value}, NOT ({expired}))"),
            None => format!("{function}({value})"),
        };
        let sum = |value: &str| added("sum", value);
        let mut columns = vec![
            SERVER.to_owned(),
            "toUInt64(__our_bucket)".to_owned(),
            "count()".to_owned(),
            expired.as_ref().map_or("toUInt64(0)".to_owned(), |it| format!("countIf({it})")),
            sum("__our_row"),
            self.floats().map_or("toFloat64(0)".to_owned(), |it| added("sumKahan", &it)),
        ];
        let unsure = self.plan.columns.iter().filter(|it| it.way == Way::Unsure);
        let unsure = Vec::from_iter(unsure.map(|it| hash([self.value(it).hashed.as_str()])));
        let each = with_the_row(&format!("[{}]", unsure.join(", ")), unsure.len());
        columns.extend((!unsure.is_empty()).then(|| words(&added("sumForEach", &each), unsure.len())));
        Select { columns, group_by: Some("__our_bucket"), ..self.selected() }
    }

    /// Gives the words of the first read for all rows together. One more sum covers what only the strict plan compares: each
    /// digit of a float, all that a state holds, and the rows that expire after `now_seconds`.
    pub(in crate::diff) fn total(self, now_seconds: u64) -> Select {
        let Select { mut columns, .. } = self.buckets();
        columns[1] = "toUInt64(0)".to_owned();
        let strict = self.plan.columns.iter().filter(|it| it.has_allowance());
        let strict = Vec::from_iter(strict.map(|it| self.value(it).strict.as_str()));
        let all = hash(strict.iter().copied().chain(["__our_row"]));
        columns.push(match self.plan.expired(now_seconds) {
            Some(expired) => format!("sumIf({all}, NOT ({expired}))"),
            None if strict.is_empty() => "toUInt64(0)".to_owned(),
            None => format!("sum({all})"),
        });
        Select { columns, ..self.selected() }
    }

    /// Gives a hash of each sorting key with its highest version. It reads without FINAL, so it also sees the deleted keys.
    pub(in crate::diff) fn versions(self, version: &str) -> Select {
        let key = self.plan.tables.left.sorting_key.join(", ");
        let mut select = self.unexpired();
        select.with += &format!(", cityHash64(toString(tuple({key}))) AS __our_sorted");
        let columns =
            vec![format!("cityHash64(__our_sorted, max({})) AS __our_version", identifier(version))];
        Select { columns, is_final: false, group_by: Some("__our_sorted"), ..select }
    }

    /// Gives each server that is reached, with the number and the hashes of the rows that the first read selects.
    /// FINAL drops a row whose sums are 0 only if it reads them.
    pub(in crate::diff) fn count(self) -> Select {
        Select { columns: [SERVER, "count()", "sum(__our_row)"].map(str::to_owned).into(), ..self.selected() }
    }

    /// The second read gives the words of a `buckets::Hashed` for each row of these buckets.
    pub(in crate::diff) fn hashes(self, buckets: &[u16]) -> Select {
        let floats = self.floats().unwrap_or_else(|| "toFloat64(0)".to_owned());
        let mut select = self.unexpired();
        select.conditions.push(format!("__our_bucket IN {buckets:?}"));
        Select { columns: vec!["__our_row".to_owned(), "__our_key".to_owned(), floats], ..select }
    }

    /// The third read gives a `pairing::Group` for each of these rows, and one for all other rows of each of these keys.
    pub(in crate::diff) fn groups(self, rows: &[u64], keys: &[u64], with_values: bool) -> Select {
        let columns = Vec::from_iter(self.plan.columns.iter().filter(|it| it.way != Way::Unsure));
        let hashes = columns.iter().map(|it| hash([self.value(it).hashed.as_str()]));
        let floats = self.rounded().map(|(value, _)| format!("sum({value})"));
        let width = (SHOWN_CHARACTERS / (rows.len() + keys.len()).max(1) / columns.len().max(1))
            .clamp(8, VALUE_CHARACTERS_MAX);
        let texts =
            columns.iter().filter(|_| with_values).map(|it| format!("toValidUTF8({})", self.value(it).shown));
        let cut = format!(
            "__our_text -> if(lengthUTF8(__our_text) > {width}, concat(substringUTF8(__our_text, 1, {width}), '…'), __our_text)"
        );
        let mut select = self.unexpired();
        select.conditions.push(format!("(__our_is_found OR {})", is_among("__our_key", keys)));
        select.with += &format!(
            ", {} AS __our_is_found, if(__our_is_found, __our_row, 0) AS __our_found",
            is_among("__our_row", rows)
        );
        select.columns = vec![
            "__our_key".to_owned(),
            "__our_found".to_owned(),
            "count() AS __our_count".to_owned(),
            "sum(__our_row) AS __our_sum".to_owned(),
            format!("any({}) AS __our_hashes", array(hashes, "UInt64")),
            format!("{} AS __our_floats", array(floats, "Float64")),
            format!("any(toJSONString(arrayMap({cut}, {}))) AS __our_values", array(texts, "String")),
        ];
        Select { group_by: Some("__our_key, __our_found"), ..select }
    }

    /// Gives the words of a `pairing::Balance` for each of these keys, and for all other keys together. It reads without FINAL.
    /// A cancelling row need not repeat the values of its row, so only the sums without values last through every merge.
    pub(in crate::diff) fn balances(self, signs: Pair<&str>, keys: &[u64], with_values: bool) -> Select {
        let sign = format!("toInt64({})", identifier(self.own(signs)));
        let others = self.plan.columns.iter().filter(|it| !signs.both().contains(&&it.name.as_str()));
        let others = others.filter(|it| with_values || self.plan.key.contains(&it.name));
        let row = hash(others.map(|it| self.value(it).hashed.as_str()));
        let columns = vec![
            format!("if({}, __our_key, 0) AS __our_balanced", is_among("__our_key", keys)),
            format!("sum({sign})"),
            format!("sum({sign} * toInt64({row}))"),
        ];
        Select { columns, is_final: false, group_by: Some("__our_balanced"), ..self.unexpired() }
    }

    fn own<T>(self, pair: Pair<T>) -> T {
        if self.is_left { pair.left } else { pair.right }
    }

    fn value(self, column: &Compared) -> &Value {
        self.own(column.values.each())
    }

    fn selected(self) -> Select {
        let (plan, table) = (self.plan, self.own(self.plan.tables));
        let hashed = |column: &'a Compared| self.value(column).hashed.as_str();
        let row = hash(plan.columns.iter().filter(|it| it.way != Way::Unsure).map(hashed));
        let key = match plan.key.is_empty() {
            true => "__our_row".to_owned(),
            false => hash(plan.columns.iter().filter(|it| plan.key.contains(&it.name)).map(hashed)),
        };
        // If each hour or day is a bucket, new rows are in few of them, however many they are.
        let bucket = match plan.time_column.as_deref().and_then(|name| table.column(name)) {
            Some(day) if Type::parse(&day.data_type).kind() == Kind::Date => {
                format!("ifNull(toInt64({}), 0)", identifier(&day.name))
            }
            Some(time) => format!("ifNull(intDiv(toInt64({}), 3600), 0)", identifier(&time.name)),
            // Every bucket with a new row is listed, so they must be as small as they can.
            None if plan.allows_new_rows => "__our_row".to_owned(),
            None => format!("bitAnd(__our_row, {})", CACHED_BUCKETS - 1),
        };
        Select {
            with: format!("{row} AS __our_row, {key} AS __our_key, CAST({bucket}, 'UInt16') AS __our_bucket"),
            is_final: table.is_final(),
            conditions: plan
                .filter
                .iter()
                .flat_map(|it| it.conditions(table, &qualified(&table.name)))
                .chain(plan.partition_id.iter().map(|id| format!("_partition_id = {}", literal(id))))
                .chain(plan.left_parts.clone().filter(|_| self.is_left))
                .chain(emptied(table).map(|it| format!("identity(NOT ({it}))")))
                .collect(),
            ..Select::default()
        }
    }

    fn unexpired(self) -> Select {
        let mut select = self.selected();
        select
            .conditions
            .extend(self.plan.expired(self.expired_at_seconds).map(|it| format!("identity(NOT ({it}))")));
        select
    }

    /// Gives each sum of floats on a scale on which its allowance is 1, with its position.
    /// `asinh` grows like a number below 1, and like its logarithm above.
    fn rounded(self) -> impl Iterator<Item = (String, usize)> {
        self.plan.columns.iter().enumerate().filter_map(move |(at, column)| {
            let Way::Rounded(allowance) = column.way else { return None };
            Some((
                format!(
                    "ifNotFinite(asinh(toFloat64(ifNull({}, 0))), 0) / {allowance:e}",
                    self.value(column).plain
                ),
                at,
            ))
        })
    }

    /// Gives one number for all rounded columns of a row. Each has a factor of its own, between 1 and 2 and with a random sign.
    /// So the roundings of many rows cancel out, and two values that have changed places do not.
    fn floats(self) -> Option<String> {
        let (values, positions): (Vec<_>, Vec<_>) = self.rounded().unzip();
        (!values.is_empty()).then(|| {
            format!(
                "CAST(arraySum((__our_float, __our_random) -> __our_float * if(__our_random % 2 = 0, 1, -1) * (1 + __our_random % 1000003 / 1000003), \
                 [{}], {}), 'Float64')",
                values.join(", "),
                with_the_row(&format!("{positions:?}"), positions.len())
            )
        })
    }
}

/// Hashes each of this many items of an array with the row. The server expands `__our_row` wherever it stands, so it is used once.
/// It is an argument, because a server of another shard may not find an alias inside a lambda.
fn with_the_row(items: &str, count: usize) -> String {
    format!(
        "arrayMap((__our_all, __our_one) -> cityHash64(__our_all, __our_one), arrayWithConstant({count}, __our_row), {items})"
    )
}

/// Gives one value whose bytes are those of this many numbers of an array, or zeros if that is empty.
fn words(numbers: &str, count: usize) -> String {
    format!(
        r"toFixedString(arrayStringConcat(arrayMap(__our_word -> rightPad(reinterpretAsString(__our_word), 8, '\0'), {numbers})), {})",
        8 * count
    )
}

fn hash<'a>(arguments: impl IntoIterator<Item = &'a str>) -> String {
    let arguments = Vec::from_iter(arguments).join(", ");
    format!(
        "CAST(cityHash64({}), 'UInt64')",
        if arguments.is_empty() { "materialize(0)" } else { &arguments }
    )
}

fn array(items: impl Iterator<Item = String>, data_type: &str) -> String {
    format!("CAST([{}], 'Array({data_type})')", Vec::from_iter(items).join(", "))
}

fn is_among(hash: &str, all: &[u64]) -> String {
    if all.is_empty() { "0".to_owned() } else { format!("{hash} IN {all:?}") }
}
