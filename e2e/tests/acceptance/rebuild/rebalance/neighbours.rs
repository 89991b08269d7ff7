//! The tables beside a rebalanced one: its rollups, and those that it is joined with locally.

use crate::stage::{Stage, expect};
use publication_e2e::Result;

const DAILY: &str =
    "SELECT series, toDate(at) AS day, count() AS points, sum(value) AS total FROM {db}.samples GROUP BY ALL";
const PEAKS: &str = "SELECT series % 5 AS kind, maxState(value) AS peak, uniqExactState(at) AS times FROM {db}.samples GROUP BY ALL";
const READS: [&str; 3] = [
    "SELECT labels, count(), sum(value) FROM {db}.samples_all AS s JOIN (SELECT * FROM {db}.labels FINAL) AS l ON s.series = l.series GROUP BY ALL ORDER BY 1",
    "SELECT series, day, sum(points), sum(total) FROM {db}.daily_all GROUP BY ALL ORDER BY 1, 2",
    "SELECT kind, maxMerge(peak), uniqExactMerge(times) FROM {db}.peaks_all GROUP BY ALL ORDER BY 1",
];

/// Samples with their labels and two rollups, as in SigNoz. The same series get rows under each of these weights.
pub async fn metrics(s: &mut Stage, weights: [&[u32]; 2]) -> Result<()> {
    s.allow_rebalances().await?;
    for (table, columns, engine, keys, key) in [
        (
            "samples",
            "series UInt64, at DateTime('UTC'), value UInt32",
            "",
            "PARTITION BY toYYYYMM(at) ORDER BY (series, at)",
            "series",
        ),
        ("labels", "series UInt64, labels String", "Replacing", "ORDER BY series", "series"),
        (
            "daily",
            "series UInt64, day Date, points UInt64, total UInt64",
            "Summing",
            "ORDER BY (series, day)",
            "series",
        ),
        (
            "peaks",
            "kind UInt8, peak AggregateFunction(max, UInt32), times AggregateFunction(uniqExact, DateTime('UTC'))",
            "Aggregating",
            "ORDER BY kind",
            "rand()",
        ),
    ] {
        s.merge_tree(table, columns, engine, keys).await?;
        s.create(
            "TABLE",
            &format!("{table}_all"),
            &format!("({columns}) ENGINE = Distributed('main', '{{db}}', '{table}', {key})"),
        )
        .await?;
    }
    for (table, query) in [("daily", DAILY), ("peaks", PEAKS)] {
        s.create("MATERIALIZED VIEW", &format!("{table}_view"), &format!("TO {{db}}.{table} AS {query}"))
            .await?;
    }
    for (at, weights) in weights.into_iter().enumerate() {
        s.weigh(weights).await?;
        let samples =
            format!("toDateTime('2026-01-30', 'UTC') + number * 400 + {at}, number FROM numbers(900)");
        for (table, rest) in
            [("samples", samples.as_str()), ("labels", "toString(number % 7) FROM numbers(40)")]
        {
            s.on_first(&format!(
                "INSERT INTO {{db}}.{table}_all SETTINGS distributed_foreground_insert = 1, insert_deduplicate = 0 SELECT number % {}, {rest}",
                [40, 28][at]
            ))
            .await?;
        }
    }
    Ok(())
}

pub async fn answers(s: &Stage) -> Result<Vec<String>> {
    futures::future::try_join_all(READS.map(|it| s.on_first(it))).await
}

// proves: Y-13
pub async fn backfill_of_moved_keys(s: &mut Stage) -> Result<()> {
    metrics(s, [&[1, 0], &[]]).await?;
    let before = s.on_first(READS[1]).await?;
    s.rebuild_command(&["rebalance", "samples", "--accept", "MixedReads,RepeatedInserts"], 0, &[]).await?;
    let backfill = ["backfill", "daily", "--accept", "RepeatedInserts"];
    s.rebuild_command(&backfill, 0, &[]).await?;
    expect("the rollup across the shards", &s.on_first(READS[1]).await?, &before)?;
    s.everywhere_gives("SELECT uniqExact(series % 2) FROM {db}.daily", "1").await?;
    s.env.cluster.sql(1, &format!("ALTER TABLE {}.samples DROP PARTITION 202601", s.database)).await?;
    s.rebuild_command(&backfill, 4, &["keys would vanish"]).await?;
    s.run_rebuild(&["daily", "--cancel"]).await.map(drop)
}
