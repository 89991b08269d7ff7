//! The tables beside a rebalanced one: its rollups, and those that it is joined with locally.

use crate::commands::cli::text;
use crate::rebuild::trial::{Table, Trial, has_outcome, play_selected, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::Value;

const DAILY: &str =
    "SELECT series, toDate(at) AS day, count() AS points, sum(value) AS total FROM {db}.samples GROUP BY ALL";
const PEAKS: &str = "SELECT series % 5 AS kind, maxState(value) AS peak, uniqExactState(at) AS times FROM {db}.samples GROUP BY ALL";
const READS: [&str; 3] = [
    "SELECT labels, count(), sum(value) FROM {db}.samples_all AS s JOIN (SELECT * FROM {db}.labels FINAL) AS l ON s.series = l.series GROUP BY ALL ORDER BY 1",
    "SELECT series, day, sum(points), sum(total) FROM {db}.daily_all GROUP BY ALL ORDER BY 1, 2",
    "SELECT kind, maxMerge(peak), uniqExactMerge(times) FROM {db}.peaks_all GROUP BY ALL ORDER BY 1",
];

/// Samples with their labels and two rollups, as in SigNoz. The same series get rows under each of these weights.
async fn metrics(s: &mut Stage, weights: [&[u32]; 2]) -> Result<()> {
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

async fn answers(s: &Stage) -> Result<Vec<String>> {
    futures::future::try_join_all(READS.map(|it| s.on_first(it))).await
}

/// The rollups know a month that their source has lost. The test runs the commands that the first preview prints.
// proves: Y-14
pub async fn empty_a_shard(s: &mut Stage) -> Result<()> {
    metrics(s, [&[1, 1], &[0, 1]]).await?;
    s.env
        .cluster
        .sql_everywhere(&format!("ALTER TABLE {}.samples DROP PARTITION 202601", s.database))
        .await?;
    s.merge_tree("stray", "series UInt64", "", "ORDER BY series").await?;
    s.create("MATERIALIZED VIEW", "stray_view", "TO {db}.stray AS SELECT series FROM {db}.daily").await?;
    let before = answers(s).await?;
    let first =
        ["samples", "--rebalance", "--accept", "MixedReads,RepeatedInserts", "--yes", "--max-pause", "60s"];
    let said = text(&s.run_rebuild(&first).await?);
    expect(&said, &said.contains("stray must follow, and would be refused: no Distributed table"), &true)?;
    let start = format!(": rebalance {}.", s.database);
    let commands = Vec::from_iter(
        said.lines().filter_map(|line| Some(line.split_once(&start)?.1.trim_end_matches('.'))),
    );
    expect(&said, &commands.len(), &3)?;
    for command in commands {
        s.rebuild_command(&Vec::from_iter(command.split(' ').chain(["--rebalance"])), 0, &[]).await?;
    }
    expect("the answers across the shards", &answers(s).await?, &before)?;
    let left = "SELECT groupUniqArray(table) FROM system.parts WHERE database = '{db}' AND active AND rows > 0 AND position(table, '__') = 0";
    expect("the tables with rows on the first shard", &s.on_first(left).await?.as_str(), &"[]")?;
    s.weigh(&[]).await
}

// proves: Y-13
pub async fn backfill_of_moved_keys(s: &mut Stage) -> Result<()> {
    metrics(s, [&[1, 0], &[]]).await?;
    let before = s.on_first(READS[1]).await?;
    s.rebuild_command(&["samples", "--rebalance", "--accept", "MixedReads,RepeatedInserts"], 0, &[]).await?;
    let backfill = ["daily", "--backfill", "--accept", "RepeatedInserts"];
    s.rebuild_command(&backfill, 0, &[]).await?;
    expect("the rollup across the shards", &s.on_first(READS[1]).await?, &before)?;
    s.everywhere_gives("SELECT uniqExact(series % 2) FROM {db}.daily", "1").await?;
    s.env.cluster.sql(1, &format!("ALTER TABLE {}.samples DROP PARTITION 202601", s.database)).await?;
    s.rebuild_command(&backfill, 4, &["keys would vanish"]).await?;
    s.run_rebuild(&["daily", "--cancel"]).await.map(drop)
}

struct Contest {
    engine: &'static str,
    /// Each shard's rows at the start, and once the copy has caught up. The ids 0, 3 and 6 belong on the first shard.
    rows: [[&'static str; 3]; 2],
    /// What the first shard has in the end, or the words of the failure.
    result: std::result::Result<&'static str, &'static str>,
}

const CONTESTS: [(&str, Contest); 6] = [
    (
        "no_version",
        Contest {
            engine: "ReplacingMergeTree",
            rows: [
                ["(0, 'a', 1, 1), (3, 'b', 1, 1)", "(0, 'x', 1, 1), (6, 'x', 1, 1)", "(0, 'y', 1, 1)"],
                ["(6, 'c', 1, 1)", "(3, 'x', 1, 1)", "(9, 'd', 1, 1)"],
            ],
            result: Ok("abcd"),
        },
    ),
    (
        "equal_versions",
        Contest {
            engine: "ReplacingMergeTree(version)",
            rows: [["(0, 'a', 1, 1), (3, 'x', 1, 1)", "(3, 'b', 2, 1)", ""], ["", "(0, 'x', 1, 1)", ""]],
            result: Ok("ab"),
        },
    ),
    (
        "both_misplaced",
        Contest {
            engine: "ReplacingMergeTree(version)",
            rows: [["(0, 'a', 1, 1)", "(3, 'x', 1, 1)", ""], ["", "", "(3, 'y', 1, 1)"]],
            result: Err("same key and version"),
        },
    ),
    (
        "versioned_signs",
        Contest {
            engine: "VersionedCollapsingMergeTree(sign, version)",
            rows: [
                ["(0, 'x', 1, -1), (0, 'a', 2, 1)", "(3, 'b', 1, 1), (6, 'x', 1, 1)", ""],
                ["(6, 'x', 1, -1)", "(0, 'x', 1, 1)", ""],
            ],
            result: Ok("ab"),
        },
    ),
    (
        "whole_signs",
        Contest {
            engine: "CollapsingMergeTree(sign)",
            rows: [["(0, 'a', 1, 1)", "(3, 'x', 1, 1)", ""], ["", "(3, 'x', 1, -1), (3, 'b', 1, 1)", ""]],
            result: Ok("ab"),
        },
    ),
    (
        "split_signs",
        Contest {
            engine: "CollapsingMergeTree(sign)",
            rows: [["(0, 'a', 1, 1)", "(3, 'x', 1, 1)", ""], ["(3, 'x', 1, -1), (3, 'b', 1, 1)", "", ""]],
            result: Err("order is unknown"),
        },
    ),
];

// proves: Y-11, Y-14
pub async fn one_key_on_several_shards(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    play_selected(s, CONTESTS, async |trial, contest| contend(trial, &contest).await).await
}

async fn contend(trial: &Trial<'_>, contest: &Contest) -> Result<()> {
    let table = Table {
        columns: "id UInt64, state String, version UInt8, sign Int8",
        engine: contest.engine,
        keys: "ORDER BY id",
    };
    trial.create(table, table).await?;
    trial.distribute("", "id").await?;
    for (at, rows) in contest.rows.iter().enumerate() {
        for (member, rows) in rows.iter().enumerate().filter(|(_, rows)| !rows.is_empty()) {
            trial.sql_on(member, &format!("INSERT INTO {{table}} VALUES {rows}")).await?;
        }
        if at == 0 {
            trial.start(trial.rebalance(&["MixedReads", "Deduplication"])).await?;
            trial.caught_up().await?;
        }
    }
    let status = trial.switch().await?;
    match contest.result {
        Ok(states) => {
            has_outcome(&status, &["Succeeded"])?;
            let found = trial.read_everywhere("SELECT state FROM {table} FINAL ORDER BY id").await?;
            expect("the states on each shard", &found.join("|").replace('\n', ""), &format!("{states}||"))
        }
        Err(words) => {
            stops_with(&status, "Failed", words)?;
            expect("the pauses", &status["pauseMilliseconds"], &Value::Null)?;
            let (_, query) = status["errorDetails"].as_str().unwrap().split_once("lists the keys: ").unwrap();
            let keys = trial.sql(query).await?;
            expect(&keys, &(keys.lines().count(), keys.trim_start_matches('(').starts_with('3')), &(1, true))
        }
    }
}
