//! The history of a new view: by a backfill, and by the usual time cut-off. Then a backfill that changes the view.

use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Result};
use serde_json::json;

use super::cost::Cost;
use super::live::{drop_tables, start_writers};
use super::shape::Shape;
use super::source::{self, SOURCE};
use super::{WITHIN, long, named, profile, start_with_costs, ways};
use crate::bed::DATABASE;
use crate::figures::{Figure, printed};

const ROLLUP: &str = "(hour DateTime, cohort UInt8, hits UInt64) \
    ENGINE = ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') \
    PARTITION BY toYYYYMM(hour) ORDER BY (hour, cohort)";

fn query(condition: &str) -> String {
    format!(
        "SELECT toStartOfHour(at) AS hour, toUInt8(user_id % 100) AS cohort, count() AS hits FROM {DATABASE}.{SOURCE} WHERE {condition} GROUP BY ALL"
    )
}

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &start_with_costs("backfill", vec![1]).await?;
    let mut figures = Vec::new();
    for rows in Shape::MergeTree.sizes()? {
        let name = named("backfill", rows);
        let (rollup, source) = (format!("by_hand_{rows}"), format!("{DATABASE}.{SOURCE}"));
        source::load(env, Shape::MergeTree, rows).await?;

        let writers = start_writers(env, &source, &[]).await?;
        let cut = writers.clock() + 5;
        create(env, &rollup, &format!("at >= {cut}")).await?;
        eventually(WITHIN, "the cut-off", || async { Ok(Seen::when(writers.clock() > cut, "earlier")) })
            .await?;
        let earlier = query(&format!("at < {cut}"));
        let copy = format!("INSERT INTO {DATABASE}.{rollup} {earlier}");
        let checksums = [format!("({earlier})"), format!("{DATABASE}.{rollup}")]
            .map(|rows| format!("SELECT count(), sum(cityHash64(*)) FROM {rows}"));
        let run = ways::by_hand(env, &copy, std::future::ready(Ok(())), &checksums).await?;
        writers.acknowledged(10).await?;
        writers.stop().await?;
        let way = format!("{name}: cut-off");
        let mut copied = judge(env, &rollup, "1", &way).await?.to_vec();
        let by_hand = Cost::settled(env, &run, &rollup).await?;
        copied.extend(by_hand.figures(&way));
        figures.extend(printed(copied));
        drop_tables(env, &rollup).await?;

        let rollup = format!("hourly_{rows}");
        create(env, &rollup, "1").await?;
        let writers = start_writers(env, &source, &[]).await?;
        let rebuild = ways::by_operator(env, &rollup, json!({"backfill": {}})).await?;
        writers.acknowledged(10).await?;
        writers.stop().await?;
        let way = format!("{name}: operator");
        let mut rebuilt = judge(env, &rollup, "1", &way).await?.map(|figure| figure.goal(0.0)).to_vec();
        let of_backfill = Cost::settled(env, &rebuild.run, &rollup).await?;
        rebuilt.extend(of_backfill.against(&way, &by_hand, 2.3));
        rebuilt.extend(rebuild.figures(&way, 1_000.0));
        figures.extend(printed(rebuilt));
        profile::print(env, &rebuild.run).await?;
        drop_tables(env, &rollup).await?;

        // The goal is the backfill, and one further run of the view.
        let (rollup, filter) = (format!("changed_{rows}"), "user_id % 10 != 0");
        create(env, &rollup, "1").await?;
        long(env, &format!("INSERT INTO {DATABASE}.{rollup} {}", query("1"))).await?;
        let writers = start_writers(env, &source, &[]).await?;
        let change =
            ways::by_operator(env, &rollup, json!({"backfill": {"views": [{"query": query(filter)}]}}))
                .await?;
        writers.acknowledged(10).await?;
        writers.stop().await?;
        let way = format!("{name}: new query");
        let mut changed = judge(env, &rollup, filter, &way).await?.map(|figure| figure.goal(0.0)).to_vec();
        let goal = 1.0 + of_backfill.queries.cpu_ms / by_hand.queries.cpu_ms;
        changed.extend(Cost::settled(env, &change.run, &rollup).await?.against(&way, &by_hand, goal));
        changed.extend(change.figures(&way, rebuild.status.pause_ms()));
        figures.extend(printed(changed));
        profile::print(env, &change.run).await?;
        drop_tables(env, &rollup).await?;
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

/// Counts the source's rows that the rollup lacks or has twice.
async fn judge(env: &Environment, rollup: &str, condition: &str, name: &str) -> Result<[Figure; 2]> {
    let differences = format!(
        "SELECT [sumIf(missing, missing > 0), -sumIf(missing, missing < 0)] FROM (SELECT sum(hits * sign) AS missing FROM (\
         SELECT *, 1 AS sign FROM ({}) UNION ALL SELECT *, -1 AS sign FROM {DATABASE}.{rollup}) GROUP BY hour, cohort)",
        query(condition)
    );
    let [lost, doubled]: [f64; 2] =
        serde_json::from_str(&long(env, &differences).await?).context("the differences")?;
    Ok([("lost", lost), ("doubled", doubled)]
        .map(|(what, rows)| Figure::new(format!("{name}, {what}"), "rows", rows)))
}
