//! Builds the SQL that finds the partitions in which a backfill would lose history (Y-13).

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
use publication_protocol::rebuild::method::history::{History, Loss, Total};
use std::ops::Range;

/// A row that expires this soon may be gone from one of the tables.
const EXPIRY_MARGIN_SECONDS: u64 = 3_600;
/// A source row that expires this soon may have outlived other rows of its key. A TTL on a Date moves once a day.
const EXPIRING_SECONDS: u64 = 86_400;

/// Gives each partition with the index of its loss in `Loss::ALL`.
pub(in crate::clickhouse) fn lost(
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
        totals(history, |it| &it.value.old),
        tables.old,
        literals(history.kept.iter().map(String::as_str).chain([""])),
        has_expired(&history.expiry, now_seconds + EXPIRY_MARGIN_SECONDS),
        rows.has_key(&key.old, &key.old),
    );
    let other = |side: &str, own_key: &str, totals: String, from: String| {
        format!(
            "SELECT tuple({own_key}) AS __our_key, '{side}' AS __our_side, '' AS __our_from, 1 AS __our_is_settled{totals} FROM {from} AND {} GROUP BY __our_key",
            rows.has_key(own_key, &key.old)
        )
    };
    let new = other("new", &key.new, totals(history, |it| &it.value.new), format!("{} WHERE 1", tables.new));
    let mut sides = vec![old, new];
    for (view, feed) in method.feeds().filter(|(_, it)| keys.is_share() && !it.expiry.is_empty()) {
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
            totals(history, |_| "0"),
            through(feed, &expiring),
        ));
    }
    Sql(format!(
        "SELECT __our_partition, toUInt64(__our_loss - 1) AS __our_cause FROM (SELECT max(__our_from) AS __our_partition, indexOf([{}], 1) AS __our_loss \
         FROM ({}) GROUP BY __our_key HAVING __our_partition != '' AND __our_loss > 0) GROUP BY __our_partition, __our_loss LIMIT 9000",
        Loss::ALL.map(|loss| has_lost(history, loss)).join(", "),
        sides.join(" UNION ALL "),
    ))
}

fn totals(history: &History, value: fn(&Total) -> &str) -> String {
    let each = history.totals.iter().enumerate();
    Vec::from_iter(each.map(|(at, it)| format!(", toFloat64(ifNull({}, 0)) AS __our_total{at}", value(it))))
        .concat()
}

/// Over the sides of one key.
fn has_lost(history: &History, loss: Loss) -> String {
    let mut has_values = vec![(!history.drops_zeros).to_string()];
    let mut shrunk = vec!["0".to_owned()];
    for (at, Total { error, .. }) in history.totals.iter().enumerate() {
        let Both { old, new } = Both { old: "old", new: "new" }
            .map(|side| format!("sumIf(__our_total{at}, __our_side = '{side}')"));
        has_values.push(format!("{old} != 0"));
        shrunk.push(format!("{new} < {old} - abs({old}) * {error} / 1e6"));
    }
    match loss {
        Loss::Expiring => "max(__our_side = 'expiring')".to_owned(),
        Loss::Missing => {
            format!("min(__our_is_settled) AND NOT max(__our_side = 'new') AND ({})", has_values.join(" OR "))
        }
        Loss::Shrunk => format!("min(__our_is_settled) AND ({})", shrunk.join(" OR ")),
    }
}
