//! Builds the SQL that compares a rollup with what its views give, key by key (Y-13).

use super::blocks::{LAST_BLOCK, bounds, end_of_partition, partitions};
use super::expiry::has_expired;
use super::filter::{is_copied, prewhere};
use super::pieces::{list, lists};
use super::ranges::Rows;
use super::shards::on_all;
use super::source::through;
use crate::clickhouse::sql::{Sql, literals, table};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::chunks::chunk::{Across, Ranges};
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::history::{Difference, History, Measure};
use std::ops::Range;

/// A row that expires this soon may be gone from one of the tables.
pub(super) const EXPIRY_MARGIN_SECONDS: u64 = 3_600;
/// A source row that expires this soon may have outlived other rows of its key. A TTL on a Date moves once a day.
const EXPIRING_SECONDS: u64 = 86_400;

/// Gives each partition with the index of a difference in `Difference::ALL`, and the number of its keys that have it.
pub(in crate::clickhouse) fn differing_keys(
    method: &Method,
    history: &History,
    ranges: &Ranges,
    keys: &Keys,
    now_seconds: u64,
    across: Option<&Across>,
) -> Sql {
    let tables = Both { old: &method.mapping.old.name, new: &method.mapping.new.name }
        .map(|name| across.map_or_else(|| table(name), |it| on_all(&it.cluster, name)));
    let key = lists(&history.key);
    let Range { start, end } = bounds(ranges);
    let new_rows = format!(
        "{} WHERE {} AND {LAST_BLOCK} >= {start} AND {LAST_BLOCK} < {end}",
        table(&method.mapping.old.name),
        partitions(ranges)
    );
    let rows = Rows { method, keys, crosses_shards: across.is_some(), undeleted: "", new_rows };
    let (in_the_partitions, end) =
        across.map_or((partitions(ranges), end), |it| ("1".to_owned(), end_of_partition(&it.ends, "")));
    let old = format!(
        "SELECT tuple({}) AS __our_key, 'old' AS __our_side, CAST(max(_partition_id), 'String') AS __our_from, min({LAST_BLOCK} < {end}) AS __our_is_settled{} \
         FROM {} WHERE _partition_id NOT IN ({}) AND NOT {} AND {in_the_partitions} AND {} GROUP BY __our_key",
        key.old,
        measures(history, |measure| &measure.value.old),
        tables.old,
        literals(history.kept.iter().map(String::as_str).chain([""])),
        has_expired(&history.old_expiry, now_seconds + EXPIRY_MARGIN_SECONDS),
        rows.has_key(&key.old, &key.old),
    );
    let other = |side: &str, own_key: &str, measures: String, from: String| {
        format!(
            "SELECT tuple({own_key}) AS __our_key, '{side}' AS __our_side, '' AS __our_from, 1 AS __our_is_settled{measures} FROM {from} AND {} GROUP BY __our_key",
            rows.has_key(own_key, &key.old)
        )
    };
    let unexpired = format!(
        "{} WHERE NOT {}",
        tables.new,
        has_expired(&history.new_expiry, now_seconds + EXPIRY_MARGIN_SECONDS)
    );
    let new = other("new", &key.new, measures(history, |measure| &measure.value.new), unexpired);
    let mut sides = vec![old, new];
    let finds_expiring = keys.is_share() && history.refused.contains(&Difference::Expiring);
    for (view, feed) in method.feeds().filter(|(_, feed)| finds_expiring && !feed.expiry.is_empty()) {
        let own_key = Vec::from_iter(history.key.iter().map(|it| view.mapping.on_old(&it.new)));
        let expiring = format!(
            "{}{} WHERE {}",
            table(&view.mapping.old.name),
            prewhere([is_copied(view)]),
            has_expired(&feed.expiry, now_seconds + EXPIRING_SECONDS),
        );
        sides.push(other(
            "expiring",
            &list(own_key.iter()),
            measures(history, |_| "0"),
            through(feed, &expiring),
        ));
    }
    let index = |difference: Difference| {
        Difference::ALL.iter().position(|other| *other == difference).unwrap_or_default()
    };
    let found = history
        .refused
        .iter()
        .map(|difference| format!("if({}, {}, -1)", differs(history, *difference), index(*difference)));
    Sql(format!(
        "SELECT __our_partition, toUInt64(__our_index) AS __our_difference, count() FROM (SELECT max(__our_from) AS __our_partition, [{}] AS __our_found \
         FROM ({}) GROUP BY __our_key HAVING __our_partition != '') ARRAY JOIN __our_found AS __our_index WHERE __our_index >= 0 \
         GROUP BY __our_partition, __our_difference LIMIT 9000",
        Vec::from_iter(found).join(", "),
        sides.join(" UNION ALL "),
    ))
}

/// A value is compared by its text, because the two tables may give it different types.
pub(super) fn measures(history: &History, sql: fn(&Measure) -> &str) -> String {
    let totals = history.totals.iter().map(sql).enumerate();
    let values = history.values.iter().map(sql).enumerate();
    let totals = totals.map(|(at, total)| format!(", toFloat64(ifNull({total}, 0)) AS __our_total{at}"));
    totals.chain(values.map(|(at, value)| format!(", toString(tuple({value})) AS __our_value{at}"))).collect()
}

/// Conditions over the sides of one key.
pub(super) struct Tests {
    /// Merges would leave a row of that side.
    pub(super) has_values: Both<String>,
    /// Some total is lower on the new side.
    pub(super) shrunk: String,
    pub(super) grown: String,
    /// One for each value.
    pub(super) unequal: Vec<String>,
}

impl Tests {
    pub(super) fn of(history: &History) -> Self {
        let of_sides = |column: String| {
            Both { old: "old", new: "new" }.map(|side| format!("anyIf({column}, __our_side = '{side}')"))
        };
        let any = |first: bool, test: &dyn Fn(Both<String>, u32) -> String| {
            let totals = history.totals.iter().enumerate();
            let each = totals.map(|(at, total)| {
                format!(" OR {}", test(of_sides(format!("__our_total{at}")), total.error))
            });
            format!("{first}{}", String::from_iter(each))
        };
        let values = history.values.iter().enumerate();
        Self {
            has_values: Both {
                old: any(!history.drops_zeros, &|total, _| format!("{} != 0", total.old)),
                new: any(!history.drops_zeros, &|total, _| format!("{} != 0", total.new)),
            },
            shrunk: any(false, &|Both { old, new }, error| {
                format!("{new} < {old} - abs({old}) * {error} / 1e6")
            }),
            grown: any(false, &|Both { old, new }, error| {
                format!("{new} > {old} + abs({old}) * {error} / 1e6")
            }),
            unequal: values
                .map(|(at, value)| are_unequal(&of_sides(format!("__our_value{at}")), value.error))
                .collect(),
        }
    }
}

fn differs(history: &History, difference: Difference) -> String {
    let Tests { has_values: Both { old: has_values, .. }, shrunk, grown, unequal } = Tests::of(history);
    let unequal = [vec!["0".to_owned()], unequal].concat().join(" OR ");
    let (is_settled, is_computed) = ("min(__our_is_settled)", "max(__our_side = 'new')");
    match difference {
        Difference::Expiring => "max(__our_side = 'expiring')".to_owned(),
        Difference::Missing => format!("{is_settled} AND NOT {is_computed} AND ({has_values})"),
        Difference::Shrunk => format!("{is_settled} AND {is_computed} AND ({shrunk})"),
        Difference::Changed => {
            format!("{is_settled} AND {is_computed} AND (({grown}) OR (NOT ({shrunk}) AND ({unequal})))")
        }
    }
}

/// Compares two texts. Each of their numbers may differ by `error` parts per million, also inside an array, a tuple or a map.
fn are_unequal(Both { old, new }: &Both<String>, error: u32) -> String {
    const NUMBER: &str = "'(-?[0-9][0-9.]*(?:e-?[0-9]+)?)'";
    if error == 0 {
        return format!("{old} != {new}");
    }
    let numbers = |text: &str| {
        format!("arrayMap(__our_text -> toFloat64OrZero(__our_text), extractAll({text}, {NUMBER}))")
    };
    format!(
        "({old} != {new} AND (replaceRegexpAll({old}, {NUMBER}, '0') != replaceRegexpAll({new}, {NUMBER}, '0') \
         OR arrayExists((__our_old, __our_new) -> abs(__our_new - __our_old) > abs(__our_old) * {error} / 1e6, {0}, arrayResize({1}, length({0})))))",
        numbers(old),
        numbers(new),
    )
}
