//! What changes no row must neither stop a rebuild nor make it copy again.

use super::builds::{Build, in_builds};
use super::live::{Live, PLAIN, REORDERED, REPLACING};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, has_outcome};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::proxy::StatementKind;
use serde_json::json;

/// Lightweight UPDATEs need this setting, which a rebuild also uses as a mark.
// proves: Y-15
pub async fn own_block_numbers(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Shipped, async |trial, build| {
        let [old, new] =
            ["id", "user_id"].map(|key| format!("ORDER BY {key} SETTINGS enable_block_number_column = 1"));
        trial.create(Table { keys: &old, ..PLAIN }, Table { keys: &new, ..PLAIN }).await?;
        trial.insert_ids(0, 1000).await?;
        Live::start(trial, build, json!({})).await?.switches_with(1000).await
    })
    .await
}

// proves: Y-15
pub async fn idle_kill(s: &mut Stage) -> Result<()> {
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.create(REPLACING, Table { keys: REORDERED, ..REPLACING }).await?;
        trial.insert_ids(0, 1000).await?;
        let live = Live::start(trial, build, json!({})).await?;
        let rows = live.rows(1000).await?;
        let exchange = trial.switch_until(StatementKind::Exchange, "").await?;
        trial.sql(&format!("KILL MUTATION WHERE database = '{{db}}' AND table = '{}'", trial.target)).await?;
        exchange.release();
        live.ends_with(&rows).await
    })
    .await
}

/// A table with the number of events of each user, and the sum of their ids.
pub struct Rollup {
    table: Table<'static>,
    written: &'static str,
    read: &'static str,
}

pub const SUMS: Rollup = Rollup {
    table: Table {
        columns: "user_id UInt32, hits UInt64, ids UInt64",
        engine: "SummingMergeTree",
        keys: "ORDER BY user_id",
    },
    written: "count() AS hits, sum(id) AS ids",
    read: "sum(hits), sum(ids)",
};
pub const STATES: Rollup = Rollup {
    table: Table {
        columns: "user_id UInt32, hits AggregateFunction(uniqExact, UInt64), ids AggregateFunction(sum, UInt64)",
        engine: "AggregatingMergeTree",
        ..SUMS.table
    },
    written: "uniqExactState(id) AS hits, sumState(id) AS ids",
    read: "uniqExactMerge(hits), sumMerge(ids)",
};

/// Each chunk of the backfill has every user, so the OPTIMIZE changes all rows of the candidate, but none of its totals.
// proves: Y-15
pub async fn merged_candidate(s: &mut Stage, rollup: &Rollup) -> Result<()> {
    const USERS: u64 = 5000;
    let by_user = |values: &str, suffix: &str| {
        format!("SELECT user_id, {values} FROM {{table}}{suffix} GROUP BY user_id")
    };
    in_builds(s, Build::Shipped, async |trial, build| {
        trial.stage.grant_besides("--backfill").await?;
        trial.create(rollup.table, rollup.table).await?;
        trial.create_beside("_raw", PLAIN).await?;
        for first in [0, USERS, 2 * USERS] {
            let rows = format!("SELECT number, number % {USERS}, 1 FROM numbers({first}, {USERS})");
            trial.sql(&format!("INSERT INTO {{table}}_raw {rows}")).await?;
        }
        let query = by_user(rollup.written, "_raw");
        trial.sql(&format!("CREATE MATERIALIZED VIEW {{table}}_view TO {{table}} AS {query}")).await?;
        let writers = trial.keep_inserting("_raw").await?;
        build.start(trial, json!({"backfill": {}, "maxChunkRows": USERS})).await?;
        trial.caught_up().await?;
        trial.suspend().await?;
        let before = written_rows(trial).await?;
        expect(&format!("three chunks among {before} written rows"), &(before >= 3 * USERS), &true)?;
        trial.sql("OPTIMIZE TABLE {table}__pub_new FINAL").await?;
        trial.has_rows("SELECT count() FROM {table}__pub_new", &format!("SELECT {USERS}")).await?;
        trial.change(json!({"suspend": false})).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        writers.stop().await?;
        trial.has_rows(&by_user(rollup.read, ""), &by_user(SUMS.written, "_raw")).await?;
        expect("chunks that were copied again", &((written_rows(trial).await? - before) / USERS), &0)
    })
    .await
}

async fn written_rows(trial: &Trial<'_>) -> Result<u64> {
    trial.stage.env.cluster.member(0)?.flush_query_log().await?;
    let query = format!(
        "SELECT sum(written_rows) FROM system.query_log WHERE user = '{USER}' AND position(query, '{}') > 0",
        trial.chunk_statement()
    );
    trial.sql(&query).await?.trim().parse().context("the written rows")
}
