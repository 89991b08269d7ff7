//! Builds the SQL that runs a rollup's views inside a box: to compare their results with the stored rows, and to fill a candidate
//! (Z-3, Z-4).
//!
//! The box is a condition on the views' results. The server moves it down to their sources, and skips the parts outside of it.

use super::blocks::{FIRST_BLOCK, WITH_DELETED_ROWS};
use super::expiry::has_expired;
use super::history::{EXPIRY_MARGIN_SECONDS, Tests, measures};
use super::pieces::lists;
use super::shards::on_all;
use crate::clickhouse::sql::{Inner, Sql, identifier, literal, literals, table};
use publication_protocol::driver::rebuild::port::{Filling, QUERY_PREFIX, RollupAsk};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::feed::Feed;
use publication_protocol::rebuild::rollup::{
    Bound, Change, Mismatch, Question, Scope, Slice, needs_origins, on_source,
};
use publication_protocol::sql::parse::TableName;

/// A longer key is cut.
const KEY_CHARACTERS: usize = 200;

/// The keys that stand for each group.
#[derive(Clone, Copy)]
pub(crate) struct Samples {
    pub(crate) count: usize,
    /// Otherwise only hashes leave the server.
    pub(crate) shows_keys: bool,
}

/// Which rows of its source a view gets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    AsItIs,
    AsItWillBe,
    /// Those that the publication leaves alone.
    Unchanged,
    /// The old and the new rows of the publication.
    Changed,
}

/// Gives the partition, the number of a [`Mismatch`], the number of keys, and the fields of some `Sample`s.
pub(crate) fn mismatches(scope: &Scope, question: &Question, Samples { count, shows_keys }: Samples) -> Sql {
    let Question { history, picked, unordered, tie, expired_in_source } = question;
    let of_picked = history.values.len()..history.values.len() + picked.len();
    let mut history = history.clone();
    history.values.extend(picked.iter().chain(unordered).cloned());
    let (key, lasts) = (lists(&history.key), lasts(scope, EXPIRY_MARGIN_SECONDS));
    let stored = format!(
        "SELECT tuple({}) AS __our_key, 'old' AS __our_side, CAST(max(_partition_id), 'String') AS __our_from, toUInt8(0) AS __our_tie, \
         toUInt8(max({})) AS __our_is_old{} \
         FROM {} WHERE {} AND {lasts} GROUP BY __our_key",
        key.old,
        has_expired(expired_in_source, scope.now_seconds + EXPIRY_MARGIN_SECONDS),
        measures(&history, |measure| &measure.value.old),
        named(scope, &scope.rollup.table().name),
        stored_in_the_box(scope),
    );
    let computed = format!(
        "SELECT tuple({}) AS __our_key, 'new' AS __our_side, CAST(max({}), 'String') AS __our_from, toUInt8({}) AS __our_tie, \
         toUInt8(0) AS __our_is_old{} \
         FROM (SELECT *, 'all_0' AS _part, toUInt64(0) AS _part_offset FROM ({})) WHERE {lasts} GROUP BY __our_key",
        key.new,
        scope.rollup.partition_id,
        tie.as_deref().unwrap_or("0"),
        measures(&history, |measure| &measure.value.new),
        all_results(scope, Source::AsItIs),
    );
    let Tests { has_values, shrunk, grown, unequal } = Tests::of(&history);
    let any = |tests: &[String]| format!("({})", [&["0".to_owned()], tests].concat().join(" OR "));
    let (is_stored, is_computed) = ("max(__our_side = 'old')", "max(__our_side = 'new')");
    let by_order = if scope.rollup.keeps_the_last_row() { of_picked.start } else { of_picked.end };
    let kinds = [
        (format!("NOT {is_computed}"), format!("({}) * {}", has_values.old, Mismatch::OnlyStored as u8)),
        (format!("NOT {is_stored}"), format!("({}) * {}", has_values.new, Mismatch::OnlyComputed as u8)),
        (shrunk, (Mismatch::Lower as u8).to_string()),
        (format!("{grown} OR {}", any(&unequal[..of_picked.start])), (Mismatch::Different as u8).to_string()),
        (
            format!("NOT max(__our_tie) AND {}", any(&unequal[of_picked.clone()])),
            (Mismatch::Different as u8).to_string(),
        ),
        (any(&unequal[by_order..]), (Mismatch::Unordered as u8).to_string()),
    ];
    let totals = (0..history.totals.len()).map(|at| format!(", __our_total{at}"));
    let values =
        String::from_iter(totals.chain((0..history.values.len()).map(|at| format!(", __our_value{at}"))));
    let shown = format!(
        "toValidUTF8(substringUTF8(toString(__our_key), 1, {}))",
        if shows_keys { KEY_CHARACTERS } else { 0 }
    );
    Sql(format!(
        "SELECT __our_partition, toUInt8(if(__our_has_expired, {}, __our_kind)) AS __our_mismatch, count() AS __our_keys, \
         CAST(groupArraySorted({count})((cityHash64(toString(__our_key)), __our_values, {shown})), 'Array(Tuple(UInt64, UInt64, String))') AS __our_samples \
         FROM (SELECT __our_key, max(__our_from) AS __our_partition, sum(cityHash64(__our_side{values})) AS __our_values, \
         max(__our_is_old) AS __our_has_expired, multiIf({}, 0) AS __our_kind \
         FROM ({stored} UNION ALL {computed}) GROUP BY __our_key HAVING __our_kind > 0) \
         GROUP BY __our_partition, __our_mismatch ORDER BY __our_partition, __our_mismatch",
        Mismatch::Expired as u8,
        kinds.map(|(test, kind)| format!("{test}, {kind}")).join(", "),
    ))
}

pub(in crate::clickhouse) fn answer(scope: &Scope, ask: &RollupAsk) -> Sql {
    let rollup = &scope.rollup;
    let distinct = |value: &str, rows: String| {
        format!("SELECT DISTINCT CAST({value}, 'String') AS __our_text FROM {rows}")
    };
    let results = |source: Source| format!("({}) WHERE {}", all_results(scope, source), lasts(scope, 0));
    Sql(match ask {
        RollupAsk::Extremes(bounds) => extremes(bounds, &changed_keys(scope, bounds)),
        RollupAsk::StoredExtremes { bounds, partitions } => {
            let (keys, name) = (keys(bounds, str::to_owned), named(scope, &rollup.table().name));
            extremes(bounds, &format!("{keys} FROM {name} WHERE {}", in_partitions(partitions)))
        }
        RollupAsk::StoredPartitions => {
            let rows = format!(
                "{} WHERE {} AND {}",
                table(&rollup.table().name),
                stored_in_the_box(scope),
                lasts(scope, 0)
            );
            distinct("_partition_id", rows)
        }
        RollupAsk::ComputedPartitions => distinct(&rollup.partition_id, results(Source::AsItWillBe)),
        RollupAsk::PartitionsOf(name) => distinct("_partition_id", table(name)),
        RollupAsk::UnchangedRow => {
            format!("SELECT 'found' AS __our_text FROM {} LIMIT 1", results(Source::Unchanged))
        }
        RollupAsk::Tie => format!(
            "SELECT 'found' AS __our_text FROM {} GROUP BY tuple({}) HAVING {} LIMIT 1",
            results(Source::AsItWillBe),
            lists(&rollup.question.history.key).new,
            rollup.question.tie.as_deref().unwrap_or("0"),
        ),
    })
}

/// Rows that have expired are left out, because the candidate's merges would delete them while it is admitted.
pub(in crate::clickhouse) fn fill(scope: &Scope, candidate: &TableName, rows: &Filling) -> Sql {
    let rollup = &scope.rollup;
    let columns =
        Vec::from_iter(rollup.table().stored_columns().iter().map(|column| identifier(&column.name)))
            .join(", ");
    let from = match rows {
        Filling::Results(at) => {
            let view = rollup.method.feeds().nth(*at);
            let results =
                view.map(|(view, feed)| results(scope, view, feed, Source::AsItWillBe, &feed.guards));
            format!("({}) WHERE {}", results.unwrap_or_default(), lasts(scope, 0))
        }
        Filling::Others(partitions) => {
            let (name, others) =
                (table(&rollup.table().name), format!("NOT identity({})", within(&scope.bounds)));
            let rows =
                format!("{name} WHERE {} AND {others} AND {}", in_partitions(partitions), lasts(scope, 0));
            // An INSERT that has to sort its block can swap two rows of one key, so it gets them sorted.
            let order = [rollup.method.new_sorting_key(), vec![format!("{FIRST_BLOCK}, _part_offset")]]
                .concat()
                .join(", ");
            match (rollup.method.is_ordered(), rollup.method.skips_deleted_rows) {
                (false, _) => rows,
                (true, false) => format!("{rows} ORDER BY {order}"),
                (true, true) => format!("{rows} AND _row_exists ORDER BY {order}{WITH_DELETED_ROWS}"),
            }
        }
    };
    Sql(format!("INSERT INTO {} ({columns}) SELECT {columns} FROM {from}", table(candidate)))
}

/// How many rows the running queries of one object's job have read, and about how many they will read.
pub(in crate::clickhouse) fn progress(tag: &str) -> Inner {
    Inner::new(format!(
        "SELECT sum(read_rows), sum(total_rows_approx) FROM system.processes WHERE startsWith(query_id, {})",
        literal(&format!("{QUERY_PREFIX}{tag}-"))
    ))
}

fn keys(bounds: &[Bound], value: impl Fn(&str) -> String) -> String {
    let each =
        bounds.iter().enumerate().map(|(at, bound)| format!(", {} AS __our_key{at}", value(&bound.element)));
    format!("SELECT 1 AS __our_row{}", String::from_iter(each))
}

/// The keys that the views give for the old and the new rows.
fn changed_keys(scope: &Scope, bounds: &[Bound]) -> String {
    let changed =
        scope.rollup.method.feeds().filter(|(view, _)| change_of(scope, &view.mapping.old.name).is_some());
    let each = changed.map(|(view, feed)| match needs_origins(view) {
        true => {
            let rows = source_rows(scope, view, feed, Source::Changed);
            format!("{} FROM ({rows})", keys(bounds, |element| on_source(view, element).unwrap_or_default()))
        }
        false => {
            format!(
                "{} FROM ({})",
                keys(bounds, str::to_owned),
                results(scope, view, feed, Source::Changed, &[])
            )
        }
    });
    Vec::from_iter(each).join(" UNION ALL ")
}

fn extremes(bounds: &[Bound], keys: &str) -> String {
    let texts = bounds.iter().enumerate().flat_map(|(at, bound)| {
        let zone = if bound.data_type.starts_with("DateTime") { ", 'UTC'" } else { "" };
        ["min", "max"].map(|extreme| format!("hex(toString({extreme}(__our_key{at}){zone})), ',', "))
    });
    format!(
        "SELECT CAST(concat({}'', ''), 'String') AS __our_text FROM ({keys}) HAVING count() > 0",
        String::from_iter(texts),
    )
}

fn all_results(scope: &Scope, source: Source) -> String {
    Vec::from_iter(scope.rollup.method.feeds().map(|(view, feed)| results(scope, view, feed, source, &[])))
        .join(" UNION ALL ")
}

/// The rows inside the box that the rollup would store for these source rows, after its casts and with its defaults.
fn results(scope: &Scope, view: &Method, feed: &Feed, source: Source, guards: &[String]) -> String {
    // The rows of a joined table that is published too count as new ones already.
    let joined = scope.changes.iter().filter(|change| change.table != view.mapping.old.name);
    let query = joined.fold(feed.query.clone(), |query, change| {
        let new = format!("SELECT * FROM {}", named(scope, &change.replacement));
        let stays = format!(
            " UNION ALL SELECT * FROM {} WHERE NOT {}",
            named(scope, &change.table),
            in_partitions(&change.partitions)
        );
        query.joining(&change.table, &(new + if change.partitions.is_empty() { "" } else { &stays }))
    });
    // A name must not mean the view's result in one expression and the stored value in the next.
    let values = view
        .mapping
        .stored_values(&[])
        .into_iter()
        .enumerate()
        .map(|(at, value)| format!("{value} AS __our_{at}"));
    let stored = view.mapping.new.stored_columns();
    let names =
        stored.iter().enumerate().map(|(at, column)| format!("__our_{at} AS {}", identifier(&column.name)));
    format!(
        "SELECT * FROM (SELECT {} FROM (SELECT {} FROM ({}) WHERE {})) WHERE {}",
        Vec::from_iter(names).join(", "),
        Vec::from_iter(values).join(", "),
        query.over(&source_rows(scope, view, feed, source)),
        [guards, &["1".to_owned()]].concat().join(" AND "),
        in_the_slice(scope),
    )
}

/// An insert passes a view without any index, and no condition moves below a LIMIT. Rows that stay do meet the indexes, but the
/// comparison shows if those skip any.
fn source_rows(scope: &Scope, view: &Method, feed: &Feed, source: Source) -> String {
    let name = &view.mapping.old.name;
    let columns = match feed.computed.join(", ") {
        computed if computed.is_empty() => "*".to_owned(),
        computed => format!("* EXCEPT ({computed}), {computed}"),
    };
    let last = if view.reads_final_rows() && source != Source::Changed { " FINAL" } else { "" };
    let select = |name: &TableName, rows: &str| {
        format!("SELECT {columns} FROM {}{last} WHERE {rows}", named(scope, name))
    };
    let unindexed = |rows: String| format!("SELECT * FROM ({rows}) LIMIT {}", i64::MAX);
    let staying =
        |rows: &str| if feed.has_descending_key { unindexed(select(name, rows)) } else { select(name, rows) };
    let Some(Change { replacement, partitions, bounds, .. }) = change_of(scope, name) else {
        return staying("1");
    };
    let (replaced, differing) = (in_partitions(partitions), format!("identity({})", within(bounds)));
    let others = staying(&format!("NOT {replaced}"));
    match source {
        Source::AsItIs => staying("1"),
        Source::AsItWillBe if partitions.is_empty() => unindexed(select(replacement, "1")),
        Source::AsItWillBe => format!("({others}) UNION ALL ({})", unindexed(select(replacement, "1"))),
        Source::Unchanged => staying(&format!("NOT ({replaced} AND {differing})")),
        Source::Changed => {
            // A candidate may have other columns than the table, so only those that the view reads are united.
            let inputs = Vec::from_iter(
                feed.inputs.iter().map(|column| identifier(&column.name)).chain(feed.computed.clone()),
            );
            let inputs = super::pieces::list(inputs.iter());
            let each =
                [select(name, &format!("{replaced} AND {differing}")), select(replacement, &differing)];
            unindexed(each.map(|rows| format!("SELECT {inputs} FROM ({rows})")).join(" UNION ALL "))
        }
    }
}

fn change_of<'a>(scope: &'a Scope, name: &TableName) -> Option<&'a Change> {
    scope.changes.iter().find(|change| change.table == *name)
}

fn named(scope: &Scope, name: &TableName) -> String {
    scope.cluster.as_ref().map_or_else(|| table(name), |cluster| on_all(cluster, name))
}

/// An empty list stands for all partitions.
fn in_partitions(ids: &[String]) -> String {
    if ids.is_empty() {
        "1".to_owned()
    } else {
        format!("(_partition_id IN ({}))", literals(ids.iter().map(String::as_str)))
    }
}

fn within(bounds: &[Bound]) -> String {
    let each = bounds.iter().flat_map(|Bound { element, data_type, lowest, highest }| {
        [(">=", lowest), ("<=", highest)].map(|(test, values)| {
            let each = values
                .iter()
                .map(|value| format!("({element}) {test} CAST(unhex('{value}'), {})", literal(data_type)));
            format!("({})", Vec::from_iter(each).join(" OR "))
        })
    });
    Vec::from_iter(each.chain(["1".to_owned()])).join(" AND ")
}

/// The part of the box that one query is about.
fn in_the_slice(Scope { rollup, bounds, slice, .. }: &Scope) -> String {
    let (inside, Slice { index, count }) = (within(bounds), slice);
    if *slice == Slice::WHOLE {
        return inside;
    }
    format!("{inside} AND ifNull(cityHash64({}), 0) % {count} = {index}", rollup.steady_elements.join(", "))
}

fn stored_in_the_box(scope: &Scope) -> String {
    let inside = in_the_slice(scope);
    if scope.rollup.has_descending_key { format!("identity({inside})") } else { inside }
}

/// Whether a row of the rollup outlives the next so many seconds.
fn lasts(scope: &Scope, seconds: u64) -> String {
    format!("NOT {}", has_expired(&scope.rollup.expiry, scope.now_seconds + seconds))
}
