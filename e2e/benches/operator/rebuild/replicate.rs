//! The plain copies of two replicas become one table: by `replicate`, and by an INSERT SELECT on each server.

use std::time::Instant;

use publication_e2e::cluster::query;
use publication_e2e::{Environment, Error, Result};
use serde_json::json;

use super::cost::{Cost, Run};
use super::live::{drop_tables, start_writers};
use super::shape::{OLD_KEY, sizes};
use super::{named, number, start_with_costs, ways};
use crate::bed::DATABASE;
use crate::figures::Figure;

const COLUMNS: &str = "(id UInt64, user_id UInt32, at DateTime)";
const GOAL_TIMES: f64 = 1.8;
const PAUSE_GOAL_MS: f64 = 1_000.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let env = &start_with_costs("replicate", vec![2]).await?;
    env.cluster.sql_everywhere("GRANT REMOTE ON *.* TO rebuilder").await?;
    let mut figures = Vec::new();
    for rows in sizes(&[100])? {
        let (name, target) = (named("replicate", rows), format!("copies_{rows}"));
        let (old, new) = (format!("{DATABASE}.{target}"), format!("{target}__pub_new"));
        load(env, &target, rows).await?;
        create_candidate(env, &new).await?;
        let by_hand = Cost::settled(env, &copy_by_hand(env, &old).await?, &new).await?;
        figures.extend(by_hand.figures(&format!("{name}: copy")));
        drop_tables(env, &new).await?;

        create_candidate(env, &new).await?;
        let writers = start_writers(env, &old, &[]).await?;
        let rebuild = ways::by_operator(env, &target, json!({"replicate": {}})).await?;
        let written = writers.stop().await?;
        written.exactly_once(&env.cluster, &old).await?;
        let found = number(env, &format!("SELECT count() FROM {old}")).await?;
        if found != (rows + written.acknowledged.len() as u64) as f64 {
            return Err(Error::other(target, format!("it has {found} rows")));
        }
        let way = format!("{name}: operator");
        figures.extend(Cost::settled(env, &rebuild.run, &target).await?.against(&way, &by_hand, GOAL_TIMES));
        figures.extend(rebuild.figures(&way, PAUSE_GOAL_MS));
        super::profile::print(env, &rebuild.run).await?;
        drop_tables(env, &target).await?;
    }
    Ok(figures)
}

/// Each replica gets every other id, as from a load balancer. The table merges the writers' parts, but not the loaded ones.
async fn load(env: &Environment, table: &str, rows: u64) -> Result<()> {
    let keys = format!(
        "PARTITION BY toYYYYMM(at) ORDER BY ({OLD_KEY}) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 2000000"
    );
    env.cluster.create_table(DATABASE, table, &format!("{COLUMNS} ENGINE = MergeTree {keys}")).await?;
    for (at, member) in env.cluster.members.iter().enumerate() {
        let insert = format!(
            "INSERT INTO {DATABASE}.{table} SETTINGS min_insert_block_size_rows = 25000000, min_insert_block_size_bytes = 1000000000 \
             SELECT 2 * number + {at} AS id, intHash32(id) % 100000, toDateTime(1767225600 + intDiv(id * 6700000, {rows})) FROM numbers({})",
            rows / 2
        );
        query(at, member.http(), member.login(), &insert, &[]).await?;
    }
    Ok(())
}

async fn create_candidate(env: &Environment, table: &str) -> Result<()> {
    let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
    let keys = format!(
        "PARTITION BY toYYYYMM(at) ORDER BY ({OLD_KEY}) SETTINGS replicated_deduplication_window = 0, replicated_deduplication_window_for_async_inserts = 0"
    );
    env.cluster.create_table(DATABASE, table, &format!("{COLUMNS} ENGINE = {engine} {keys}")).await
}

/// Each server inserts its copy and sums it up. The first then sums up the new table.
async fn copy_by_hand(env: &Environment, old: &str) -> Result<Run> {
    let (threads, comment, begun) =
        (ways::threads()?.to_string(), uuid::Uuid::new_v4().to_string(), Instant::now());
    let settings =
        [("max_threads", threads.as_str()), ("max_insert_threads", &threads), ("log_comment", &comment)];
    let checksum = format!("SELECT count(), sum(cityHash64(*)) FROM {old}");
    let on_each = [format!("INSERT INTO {old}__pub_new SELECT * FROM {old}"), checksum.clone()];
    let at_last = [format!("SYSTEM SYNC REPLICA {old}__pub_new LIGHTWEIGHT"), format!("{checksum}__pub_new")];
    for (at, statements) in [(0, &on_each), (1, &on_each), (0, &at_last)] {
        let member = env.cluster.member(at)?;
        for statement in statements {
            query(at, member.http(), member.login(), statement, &settings).await?;
        }
    }
    Ok(Run { wall: begun.elapsed(), condition: format!("log_comment = '{comment}'") })
}
