//! The history of a new view: by a backfill, and by the usual time cut-off.

use std::time::Instant;

use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Result};
use serde_json::json;

use super::live::{WITHIN, drop_tables, rebuild, start_writers};
use super::shape::Shape;
use super::{SOURCE, load_source, long, start};
use crate::bed::{DATABASE, examined};
use crate::figures::{Figure, ms};

const ROLLUP: &str = "(hour DateTime, cohort UInt8, hits UInt64) \
    ENGINE = ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') \
    PARTITION BY toYYYYMM(hour) ORDER BY (hour, cohort)";

fn query(condition: &str) -> String {
    format!(
        "SELECT toStartOfHour(at) AS hour, toUInt8(user_id % 100) AS cohort, count() AS hits FROM {DATABASE}.{SOURCE} WHERE {condition} GROUP BY ALL"
    )
}

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &start("backfill", vec![2]).await?;
    let mut cluster = env.publication_cluster();
    let present = env.control_plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
    cluster["spec"] = present.unwrap_or_default()["spec"].take();
    cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"]);
    examined(env, &cluster).await?;
    let mut figures = Vec::new();
    for rows in Shape::MergeTree.sizes()? {
        let name = |what: &str| format!("backfill, {}M: {what}", rows as f64 / 1e6);
        let (rollup, source) = (format!("by_hand_{rows}"), format!("{DATABASE}.{SOURCE}"));
        load_source(env, Shape::MergeTree, rows).await?;

        let writers = start_writers(env, &source, &[]).await?;
        let cut = writers.clock() + 5;
        create(env, &rollup, &format!("at >= {cut}")).await?;
        eventually(WITHIN, "the cut-off", || async { Ok(Seen::when(writers.clock() > cut, "earlier")) })
            .await?;
        let (begun, earlier) = (Instant::now(), query(&format!("at < {cut}")));
        long(env, &format!("INSERT INTO {DATABASE}.{rollup} {earlier}")).await?;
        for rows in [format!("({earlier})"), format!("{DATABASE}.{rollup}")] {
            long(env, &format!("SELECT count(), sum(cityHash64(*)) FROM {rows}")).await?;
        }
        let by_hand = begun.elapsed();
        writers.acknowledged(10).await?;
        writers.stop().await?;
        figures.extend(judge(env, &rollup, &name("cut-off")).await?);

        let rollup = format!("hourly_{rows}");
        create(env, &rollup, "1").await?;
        let writers = start_writers(env, &source, &[]).await?;
        let (time, status) = rebuild(env, &rollup, json!({"backfill": {}})).await?;
        writers.acknowledged(10).await?;
        writers.stop().await?;
        figures.extend(judge(env, &rollup, &name("operator")).await?.map(|figure| figure.goal(0.0)));
        figures.push(Figure::new(name("time"), "ms", ms(time)).against(ms(by_hand)).goal_times(2.0));
        figures.push(Figure::new(name("pause"), "ms", status.pause_ms()).goal(1_000.0));
        drop_tables(env, SOURCE).await?;
    }
    Ok(figures)
}

async fn create(env: &Environment, rollup: &str, condition: &str) -> Result<()> {
    env.cluster.create_table(DATABASE, rollup, ROLLUP).await?;
    env.cluster.create_table(DATABASE, &format!("{rollup}__pub_new"), ROLLUP).await?;
    let view = format!(
        "CREATE MATERIALIZED VIEW {DATABASE}.{rollup}_view TO {DATABASE}.{rollup} AS {}",
        query(condition)
    );
    env.cluster.sql_everywhere(&view).await
}

/// Counts the source's rows that the rollup lacks or has twice, and drops it.
async fn judge(env: &Environment, rollup: &str, name: &str) -> Result<[Figure; 2]> {
    for table in [SOURCE, rollup] {
        long(env, &format!("SYSTEM SYNC REPLICA {DATABASE}.{table} LIGHTWEIGHT")).await?;
    }
    let differences = format!(
        "SELECT [sumIf(missing, missing > 0), -sumIf(missing, missing < 0)] FROM (SELECT sum(hits * sign) AS missing FROM (\
         SELECT *, 1 AS sign FROM ({}) UNION ALL SELECT *, -1 AS sign FROM {DATABASE}.{rollup}) GROUP BY hour, cohort)",
        query("1")
    );
    let [lost, doubled]: [f64; 2] =
        serde_json::from_str(&long(env, &differences).await?).context("the differences")?;
    drop_tables(env, rollup).await?;
    Ok([("lost", lost), ("doubled", doubled)]
        .map(|(what, rows)| Figure::new(format!("{name}, {what}"), "rows", rows)))
}
