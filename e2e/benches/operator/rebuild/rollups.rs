//! The refresh of a table with three rollups, and their check by `diff --views`. By hand is one `INSERT … SELECT` for each rollup.

use publication_e2e::manifests::Publication;
use publication_e2e::{Environment, Error, Result};
use serde_json::json;
use std::time::Instant;

use super::diff::diff;
use super::{long, named, start_with_costs};
use crate::bed::{self, DATABASE, SPACE, servers_cpu_ms};
use crate::figures::{Figure, ms};

const PATH: &str = "('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
/// The name, the columns, the engine, the keys and the view's results.
const ROLLUPS: [[&str; 5]; 3] = [
    [
        "hourly",
        "hour DateTime, site UInt16, hits UInt64, total UInt64",
        "Summing",
        "PARTITION BY toYYYYMM(hour) ORDER BY (site, hour)",
        "toStartOfHour(at) AS hour, site, count() AS hits, sum(seconds) AS total",
    ],
    [
        "daily",
        "day Date, site UInt16, visitors AggregateFunction(uniq, UInt32)",
        "Aggregating",
        "PARTITION BY toYYYYMM(day) ORDER BY (site, day)",
        "toDate(at) AS day, site, uniqState(visitor) AS visitors",
    ],
    [
        "by_visitor",
        "visitor UInt32, longest SimpleAggregateFunction(max, UInt32)",
        "Aggregating",
        "ORDER BY visitor",
        "visitor, max(seconds) AS longest",
    ],
];

/// The processor time of the servers, and the time by the clock.
async fn timed<T>(env: &Environment, work: impl Future<Output = Result<T>>) -> Result<[f64; 2]> {
    let (before, begun) = (servers_cpu_ms(env)?, Instant::now());
    work.await?;
    Ok([servers_cpu_ms(env)? - before, ms(begun.elapsed())])
}

pub async fn measure() -> Result<Vec<Figure>> {
    let (env, rows) = (&start_with_costs("rollups", vec![1]).await?, bed::sized(20_000_000, 1_000) as u64);
    let select =
        |results: &str, table: &str| format!("SELECT {results} FROM {DATABASE}.{table} GROUP BY ALL");
    let source = format!(
        "(at DateTime, site UInt16, visitor UInt32, seconds UInt32) ENGINE = ReplicatedMergeTree{PATH} PARTITION BY toYYYYMM(at) ORDER BY (site, at)"
    );
    env.cluster.create_table(DATABASE, "views", &source).await?;
    for [name, columns, engine, keys, results] in ROLLUPS {
        let definition = format!("({columns}) ENGINE = Replicated{engine}MergeTree{PATH} {keys}");
        env.cluster.create_table(DATABASE, name, &definition).await?;
        env.cluster.create_table(DATABASE, &format!("{name}_by_hand"), &definition).await?;
        let view = format!("{DATABASE}.{name}_view TO {DATABASE}.{name} AS {}", select(results, "views"));
        long(env, &format!("CREATE MATERIALIZED VIEW {view}")).await?;
    }
    for (load, table) in ["views", "views__pub_1"].into_iter().enumerate() {
        if load > 0 {
            env.cluster.create_table(DATABASE, table, &source).await?;
        }
        let values = format!(
            "toDateTime('2026-01-01') + intDiv(number * 90 * 86400, {rows}), intHash32(number) % 50, intHash64(number + {load}) % 200000, number % 300"
        );
        long(env, &format!("INSERT INTO {DATABASE}.{table} SELECT {values} FROM numbers({rows})")).await?;
        long(env, &format!("OPTIMIZE TABLE {DATABASE}.{table} FINAL")).await?;
    }

    let by_hand = timed(env, async {
        for [name, .., results] in ROLLUPS {
            long(env, &format!("INSERT INTO {DATABASE}.{name}_by_hand {}", select(results, "views__pub_1")))
                .await?;
        }
        Ok::<_, Error>(())
    });
    let by_hand = by_hand.await?;
    let refresh =
        timed(env, bed::publish(env, &Publication::new(SPACE, "views", DATABASE, "views", rows))).await?;
    let check = timed(env, diff(env, &[DATABASE, "--views"], &json!({}))).await?;
    let each = [("refresh with three rollups", refresh, 2.5), ("diff --views", check, 1.5)];
    let figures = each.map(|(work, [processor, wall], goal)| {
        let name = named(work, rows);
        [
            Figure::new(format!("{name}, processor"), "ms", processor).against(by_hand[0]).goal_times(goal),
            Figure::new(format!("{name}, wall"), "ms", wall).against(by_hand[1]),
        ]
    });
    Ok(figures.concat())
}
