//! Totals that fit their types for each insert, and may not for a chunk.

use super::rollups::{SOURCE, page_views};
use crate::rebuild::trial::{Table, Trial, has_outcome, play_selected, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

struct Total {
    engine: &'static str,
    data_type: &'static str,
    value: &'static str,
    accept: &'static [&'static str],
}

const COUNT: Total = Total { engine: "MergeTree", data_type: "UInt8", value: "count()", accept: &[] };
const SUMMED: Total = Total { engine: "SummingMergeTree", data_type: "UInt64", ..COUNT };
const TOTALS: [(&str, Total); 10] = [
    ("column", COUNT),
    (
        "distinct",
        Total { data_type: "Nullable(UInt8)", value: "uniqExact(id)", accept: &["OtherBatches"], ..COUNT },
    ),
    (
        "array",
        Total { data_type: "Array(UInt8)", value: "sumForEach([1])", accept: &["OtherBatches"], ..COUNT },
    ),
    (
        "lambda",
        Total {
            data_type: "Array(UInt64)",
            value: "arrayMap(n -> toUInt8(n), sumForEach([1]))",
            accept: &["OtherBatches"],
            ..COUNT
        },
    ),
    ("function", Total { value: "toUInt32(toUInt8(count()))", ..SUMMED }),
    ("or_default", Total { value: "toUInt8OrDefault(count())", ..SUMMED }),
    ("with_overflow", Total { value: "sumWithOverflow(toUInt8(1))", accept: &["OtherBatches"], ..COUNT }),
    (
        "states",
        Total {
            value: "sumWithOverflowMerge(arrayReduce('sumWithOverflowState', [toUInt8(id >= 0)]))",
            ..COUNT
        },
    ),
    (
        "filtered_states",
        Total {
            value: "sumWithOverflowIfMergeIf(arrayReduce('sumWithOverflowIfState', [toUInt8(1)], [id >= 0]), id >= 0)",
            ..COUNT
        },
    ),
    ("cast", Total { value: "sum(toNullable(1))::UInt8", ..SUMMED }),
];

// proves: Y-12
pub async fn narrow_totals(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    play_selected(s, TOTALS, async |trial, total| play(trial, &total).await).await
}

struct Sum {
    column: &'static str,
    value: &'static str,
    /// The source has two partitions of 200 rows.
    chunk_rows: u64,
    /// The error has the words with which the backfill must fail.
    merged: std::result::Result<&'static str, &'static str>,
}

const CHUNKS: Sum =
    Sum { column: "views UInt8", value: "count() AS views", chunk_rows: 200, merged: Err("overflows") };
const MAP: Sum = Sum {
    column: "byMap Nested(hour UInt8, views UInt8)",
    value: "[200] AS `byMap.hour`, [1] AS `byMap.views`",
    ..CHUNKS
};
const SUMS: [(&str, Sum); 12] = [
    ("one_chunk", Sum { chunk_rows: 1000, ..CHUNKS }),
    ("two_chunks", CHUNKS),
    ("ungrouped", Sum { value: "1 AS views", ..CHUNKS }),
    ("signed", Sum { value: "sum(toInt8(1)) AS views", ..CHUNKS }),
    ("upper_half", Sum { value: "sum(toInt8(id % 2)) AS views", merged: Err("toUInt64()"), ..CHUNKS }),
    ("made_unsigned", Sum { value: "toUInt64(sum(toInt8(id % 2))) AS views", merged: Ok("200"), ..CHUNKS }),
    ("wrongly_unsigned", Sum { value: "toUInt64(sum(-(id < 9))) AS views", ..CHUNKS }),
    ("decimal", Sum { column: "views Decimal(9, 2)", value: "toDecimal32(60000, 2) AS views", ..CHUNKS }),
    ("map", MAP),
    ("full", Sum { value: "countIf(id < 255) AS views", merged: Ok("255"), ..CHUNKS }),
    (
        "subtracted",
        Sum { value: "sum(if(id < 200, id % 2, -(id < 260))) AS views", merged: Ok("40"), ..CHUNKS },
    ),
    (
        "fitting_map",
        Sum {
            value: "[200 + id % 2] AS `byMap.hour`, [1] AS `byMap.views`",
            merged: Ok("[200, 201], [200, 200]"),
            ..MAP
        },
    ),
];

// proves: Y-12
pub async fn narrow_sums(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    play_selected(s, SUMS, async |trial, sum| summed(trial, &sum).await).await
}

/// The view is new, so no history shows a wrapped sum.
async fn summed(trial: &Trial<'_>, sum: &Sum) -> Result<()> {
    let columns = format!("site UInt8, {}", sum.column);
    let table = Table { columns: &columns, engine: "SummingMergeTree", keys: "ORDER BY site" };
    trial.create_rollup(table, Table { keys: "PARTITION BY intDiv(id, 200) ORDER BY id", ..SOURCE }).await?;
    trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 400))).await?;
    trial.create_views("", &[&format!("SELECT {} FROM {{table}}_raw", sum.value)]).await?;
    trial.start_with_only(json!({"backfill": {}, "maxChunkRows": sum.chunk_rows})).await?;
    let status = trial.outcome().await?;
    let merged = match sum.merged {
        Ok(merged) => merged,
        Err(words) => return stops_with(&status, "Failed", words),
    };
    has_outcome(&status, &["Succeeded"])?;
    trial.has_rows("SELECT * EXCEPT site FROM {table} FINAL", &format!("SELECT {merged}")).await
}

/// No guard can see these sums wrap, so the view is refused until it uses `sum`.
// proves: Y-12
pub async fn unguarded_sums(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let values = [
        (
            "distinct",
            "sumWithOverflowDistinctMerge(arrayReduce('sumWithOverflowDistinctState', [toUInt8(id)]))",
        ),
        ("finalized", "finalizeAggregation(sumWithOverflowState(toUInt8(id)))"),
    ];
    play_selected(s, values, async |trial, value| {
        let table = Table { columns: "ids UInt64", engine: "MergeTree", keys: "ORDER BY tuple()" };
        let query = format!("SELECT {value} AS ids FROM {{table}}_raw");
        trial.create_rollup(table, SOURCE).await?;
        trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 100))).await?;
        trial.create_views("", &[&query]).await?;
        trial.start_with_only(json!({"backfill": {}, "accept": ["OtherBatches"]})).await?;
        stops_with(&trial.outcome().await?, "Blocked", "instead of sumWithOverflow")?;
        trial
            .sql(&format!("ALTER TABLE {{table}}_view0 MODIFY QUERY {}", query.replace("WithOverflow", "")))
            .await?;
        has_outcome(&trial.ending().await?, &["Succeeded"])?;
        trial.has_rows("SELECT sum(ids) FROM {table}", "SELECT sum(id) FROM {table}_raw").await
    })
    .await
}

/// The new key joins the two sums of a kept partition, which fit their column together or do not.
// proves: Y-11, Y-12
pub async fn kept_sums(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    play_selected(s, [("fitting", 100), ("wrapping", 200)], async |trial, views| {
        let columns = "day UInt8, site UInt8, views UInt8";
        let old = Table {
            columns,
            engine: "SummingMergeTree(views)",
            keys: "PARTITION BY day ORDER BY (day, site)",
        };
        trial.create(old, Table { keys: "PARTITION BY day ORDER BY day", ..old }).await?;
        trial.create_beside("_raw", SOURCE).await?;
        trial.sql(&format!("INSERT INTO {{table}} VALUES (1, 1, 100), (1, 2, {views})")).await?;
        trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(0, 50))).await?;
        trial.create_views("", &["SELECT 2 AS day, count() AS views FROM {table}_raw"]).await?;
        trial
            .start_with_only(json!({"backfill": {"keepPartitions": ["1"]}, "accept": ["Deduplication"]}))
            .await?;
        let (status, read) =
            (trial.outcome().await?, "SELECT day, sum(views) FROM {table} FINAL GROUP BY day");
        if views == 200 {
            stops_with(&status, "Failed", "does not fit")?;
            return trial.has_rows(read, "SELECT 1, 300").await;
        }
        has_outcome(&status, &["Succeeded"])?;
        trial.has_rows(read, "SELECT * FROM values((1, 200), (2, 50))").await
    })
    .await
}

/// The first 400 rows fit in any batch, and 800 fail the backfill. With 64 bits it succeeds.
async fn play(trial: &Trial<'_>, total: &Total) -> Result<()> {
    let insert =
        async |first: u64| trial.sql(&format!("INSERT INTO {{table}}_raw {}", page_views(first, 400))).await;
    let columns = format!("odd UInt8, views {}", total.data_type);
    let query = format!("SELECT id % 2 AS odd, {} AS views FROM {{table}}_raw GROUP BY odd", total.value);
    let table = Table { columns: &columns, engine: total.engine, keys: "ORDER BY odd" };
    trial.create_rollup(table, SOURCE).await?;
    insert(0).await?;
    trial.create_views("", &[&query]).await?;
    let backfill = async |suffix: &str, table: Table<'_>| {
        let mut trial = trial.clone();
        trial.candidate = format!("{}{suffix}", trial.target);
        trial.create_beside(suffix, table).await?;
        trial.start_with_only(json!({"backfill": {}, "accept": total.accept})).await?;
        let status = trial.outcome().await?;
        trial.cancel().await.map(|()| status)
    };
    let read = "SELECT odd, sumArray(arrayFlatten([[views]])) FROM {table} GROUP BY odd";
    let wanted = "SELECT id % 2 AS odd, count() FROM {table}_raw GROUP BY odd";
    has_outcome(&backfill("__pub_fits", table).await?, &["Succeeded"])?;
    trial.has_rows(read, wanted).await?;

    insert(400).await?;
    stops_with(&backfill("__pub_wraps", table).await?, "Failed", "overflows")?;
    trial.has_rows(read, wanted).await?;

    trial
        .sql(&format!("ALTER TABLE {{table}}_view0 MODIFY QUERY {}", query.replace("UInt8", "UInt64")))
        .await?;
    let wide = format!("odd UInt8, views {}", total.data_type.replace("UInt8", "UInt64"));
    has_outcome(&backfill("__pub_wide", Table { columns: &wide, ..table }).await?, &["Succeeded"])?;
    trial.has_rows(read, wanted).await
}
