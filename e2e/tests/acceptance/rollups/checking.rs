//! `diff --views`.

use super::schema::{ALL, HOURLY, LAST_SEEN, Schema};
use super::{command, says};
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use serde_json::{Value, json};

// proves: Z-4
pub async fn differences(s: &mut Stage) -> Result<()> {
    let rollups = ALL.map(|rollup| rollup.without_to(rollup.name == LAST_SEEN.name));
    Schema::create(s, &rollups).await?;
    says(&command(s, &["diff", "{db}", "--views"], 0).await?, "7 equal, 0 different, 0 could not tell")?;

    s.on_first("INSERT INTO {db}.monthly VALUES ('2025-12-01', 1, 5), ('2026-01-01', 1, 5)").await?;
    s.on_first("ALTER TABLE {db}.monthly DROP PARTITION ID '202602'").await?;
    let said = command(s, &["diff", "{db}.monthly", "--views"], 1).await?;
    says(&said, "202512 1 only stored (1,'2025-12-01',202512)")?;
    let json = command(s, &["diff", "{db}.monthly_view", "--views", "-o", "json"], 1).await?;
    let report: Value = serde_json::from_str(&json).context(json)?;
    let wanted = json!([
        {"partition": "202512", "difference": "OnlyStored", "keys": 1},
        {"partition": "202601", "difference": "Lower", "keys": 1},
        {"partition": "202602", "difference": "OnlyComputed", "keys": 3},
    ]);
    expect("the differences", &report["rollups"][0]["differences"], &wanted)?;

    let (_, repair) = said.split_once("publication-operator ").context(said.clone())?;
    command(s, &[Vec::from_iter(repair.split(' ')), vec!["-n", SPACE, "--yes"]].concat(), 0).await?;
    command(s, &["diff", "{db}.monthly", "--views"], 0).await?;
    says(&command(s, &["diff", "{db}.views", "--views"], 3).await?, "no materialized view")
}

// proves: Z-4
pub async fn on_shards(s: &mut Stage) -> Result<()> {
    Schema::create(s, &[HOURLY]).await?;
    let (check, second) = (["diff", "{db}.hourly", "--views"], s.env.cluster.shards()[1][0]);
    let on_second =
        async |statement: &str| s.env.cluster.sql(second, &statement.replace("{db}", &s.database)).await;
    command(s, &check, 0).await?;
    on_second("INSERT INTO {db}.hourly VALUES ('2026-01-30 05:00:00', 99, 1, 1)").await?;
    says(&command(s, &check, 1).await?, "20260130 1 only stored")?;

    // After a rebalance, a source row is on another shard than its sum.
    s.on_first("INSERT INTO {db}.views VALUES (1, '2026-01-30 05:00:00', 99, 1, 1)").await?;
    let unseen = "ALTER TABLE {db}.hourly DELETE WHERE site = 99 SETTINGS mutations_sync = 2";
    s.on_first(unseen).await?;
    command(s, &check, 0).await.map(drop)
}

// proves: Z-4
pub async fn history(s: &mut Stage) -> Result<()> {
    s.merge_tree("views", "at DateTime('UTC'), site UInt8", "", "ORDER BY at TTL at + INTERVAL 100 DAY")
        .await?;
    for (name, key, result, keys) in [
        ("daily", "day Date", "toDate(at) AS day", "PARTITION BY toYYYYMM(day) ORDER BY day"),
        ("by_site", "site UInt8", "site", "ORDER BY site"),
    ] {
        s.merge_tree(name, &format!("{key}, hits UInt64"), "Summing", keys).await?;
        let view =
            format!("TO {{db}}.{name} AS SELECT {result}, count() AS hits FROM {{db}}.views GROUP BY 1");
        s.create("MATERIALIZED VIEW", &format!("{name}_view"), &view).await?;
    }
    s.on_first("INSERT INTO {db}.views VALUES ('2020-01-01 10:00:00', 1), (now(), 1)").await?;
    s.on_first("OPTIMIZE TABLE {db}.views FINAL").await?;
    let check = ["diff", "{db}.daily", "--views"];
    says(&command(s, &check, 0).await?, "History: 1 key")?;
    says(
        &command(s, &["diff", "{db}.by_site", "--views"], 3).await?,
        "whether the source's TTL explains that",
    )?;
    s.on_first("INSERT INTO {db}.daily VALUES (today() - 3, 1)").await?;
    says(&command(s, &check, 1).await?, "--accept LostHistory --keep-partitions 202001")?;

    // A thousand partitions of history come before the one that differs.
    let history = "SELECT toDate('2000-01-01') + number, 1 FROM numbers(1001)";
    s.merge_tree("old", "day Date, hits UInt64", "Summing", "PARTITION BY day ORDER BY day").await?;
    let view = "TO {db}.old AS SELECT toDate(at) AS day, count() AS hits FROM {db}.views GROUP BY day";
    s.create("MATERIALIZED VIEW", "old_view", view).await?;
    s.on_first(&format!("INSERT INTO {{db}}.old SETTINGS max_partitions_per_insert_block = 0 {history}"))
        .await?;
    says(&command(s, &["diff", "{db}.old", "--views"], 1).await?, "History: 1001 keys")
}
