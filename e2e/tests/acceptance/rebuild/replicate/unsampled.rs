//! Rows that several copies have, and that the preview's sample misses. It has the first 1,024 of every few thousand rows of a part.

use super::spec;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

const LOG: &str = "(id UInt64, version UInt64) ENGINE = MergeTree ORDER BY id";
const REFUSAL: &str = "some rows are on another copy too";

/// Gives each of the two copies one part of so many rows. The first has the even ids, and the second the odd ones, except that its
/// rows at the `shared` offsets are those of the first.
async fn fill(s: &Stage, table: &str, rows: u64, shared: &[u64]) -> Result<()> {
    for (member, odd) in ["0".to_owned(), format!("NOT has({shared:?}, number)")].iter().enumerate() {
        let insert = format!(
            "INSERT INTO {{db}}.{table} SELECT 2 * number + ({odd}), 1 FROM numbers({rows}) \
             SETTINGS min_insert_block_size_rows = {rows}, max_insert_threads = 1"
        );
        s.on_member(member, &insert).await?;
    }
    Ok(())
}

// proves: Y-21
pub async fn from_the_start(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "events", LOG).await?;
    fill(s, "events", 3_000_000, &[5_000, 17_000]).await?;
    s.replicate_says("events --dry-run", 0, &["3000000 rows, and 0 of"]).await?;
    let said = s.replicate_says("events", 1, &[REFUSAL, "--accept RepeatedRows"]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "3000000").await?;
    let listing = said.split_once("This lists the keys: ").unwrap().1.lines().next().unwrap();
    let ids = s.on_first(&format!("SELECT split_key.1 FROM ({listing}) ORDER BY 1")).await?;
    expect(listing, &ids.as_str(), &"10000\n34000")?;

    s.on_member(1, "DELETE FROM {db}.events WHERE id IN (10000, 34000)").await?;
    s.replicate_says("events", 0, &[]).await?;
    s.everywhere_gives("SELECT count(), uniqExact(id) FROM {db}.events", "5999998\t5999998").await
}

/// A client repeats one row on the other server, after the first server's rows are scanned and copied.
// proves: Y-21
pub async fn after_the_scan(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "events", LOG).await?;
    fill(s, "events", 1_000_000, &[]).await?;
    s.rebuild(json!({"replicate": {}, "candidate": null, "cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.on_member(1, "INSERT INTO {db}.events SELECT 2 * number, if(number = 2000, 1, 2) FROM numbers(3000)")
        .await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    let status = s.rebuild_status(&s.database, "an outcome", |it| it["outcome"].is_string()).await?;
    expect(
        &status.to_string(),
        &(&status["outcome"], status.to_string().contains(REFUSAL)),
        &(&json!("Blocked"), true),
    )?;
    s.change_rebuild(json!({"accept": ["RepeatedRows"]})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count(), uniqExact(id, version) FROM {db}.events", "2003000\t2002999").await
}

// proves: Y-21
pub async fn after_the_risk_is_taken_back(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "events", LOG).await?;
    fill(s, "events", 1_000_000, &[2_000]).await?;
    let mut accepting = spec();
    (accepting["cutover"], accepting["accept"]) = (json!("Manual"), json!(["RepeatedRows"]));
    s.rebuild(accepting).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.change_rebuild(json!({"cutover": "Automatic", "accept": []})).await?;
    s.rebuild_says("Failed", REFUSAL).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "1000000").await
}

/// The copies share two keys, and the first has deleted one of them.
// proves: Y-21
pub async fn beside_a_delete(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "users", &LOG.replace("MergeTree", "ReplacingMergeTree(version)")).await?;
    fill(s, "users", 1_000_000, &[2_000, 2_001]).await?;
    s.on_first("DELETE FROM {db}.users WHERE id = 4000").await?;
    s.replicate_says("users", 1, &["may bring deleted rows back", "This lists the keys"]).await?;
    expect(
        "the deleted row",
        &s.on_first("SELECT count() FROM {db}.users WHERE id = 4000").await?.as_str(),
        &"0",
    )
}
