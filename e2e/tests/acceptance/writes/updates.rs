//! X-6, T-6: a mutation or a lightweight UPDATE takes its block number when it starts, and changes rows much later.

use super::partitions::held_at;
use super::{KEYS, SlowWrite, ends, publish, says};
use crate::partitions::grant;
use crate::stage::Stage;
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, Lane};
use publication_e2e::manifests::Publication;
use serde_json::{Value, json};

const VALUES: &str =
    "SELECT arrayStringConcat(groupArray(value), ' ') FROM (SELECT value FROM {db}.orders ORDER BY id)";
const UPDATE: &str = "UPDATE {db}.orders SET value = 'updated'";
const ALLOWED: &str = "allow_experimental_lightweight_update = 1";

async fn create(s: &Stage, table: &str) -> Result<()> {
    let keys = format!("{KEYS} SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1");
    let keys = if s.lane == Lane::V24_8 { KEYS } else { &keys };
    s.merge_tree(table, COLUMNS, "", keys).await
}

/// Makes the live table anew, with one row in each of the partitions 0 and 1.
async fn live(s: &Stage) -> Result<()> {
    s.on_first("DROP TABLE IF EXISTS {db}.orders ON CLUSTER main SYNC").await?;
    create(s, "orders").await?;
    s.on_first("INSERT INTO {db}.orders VALUES (1, 'old'), (1001, 'old')").await.map(drop)
}

/// Copies partition 0 of the live table into a new candidate.
async fn copied(s: &Stage, number: u32, rows: u64) -> Result<Publication> {
    let table = format!("orders__part_{number}");
    s.next_second_on_one_server().await?;
    create(s, &table).await?;
    s.on_first(&format!("INSERT INTO {{db}}.{table} SELECT * FROM {{db}}.orders WHERE id < 1000")).await?;
    let publication = Publication { name: format!("{}-{number}", s.database), ..s.publication(rows) };
    Ok(publication.candidate(&table).with(json!({"partitions": ["0"]})))
}

/// Afterwards no part is left that needs a patch.
async fn merge(s: &Stage) -> Result<()> {
    s.on_first("OPTIMIZE TABLE {db}.orders FINAL SETTINGS alter_sync = 2, optimize_throw_if_noop = 1")
        .await
        .map(drop)
}

// proves: X-6
pub async fn spanning(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    grant(s).await?;
    live(s).await?;
    let update = SlowWrite::update(s, 1).await?;
    let publication = copied(s, 1, 1).await?;
    update.end(s).await?;
    merge(s).await?;
    publish(s, &publication, "Failed", "SUPERSEDED").await?;
    s.everywhere_gives(VALUES, "updated old").await?;

    // The patch of another partition does not count.
    live(s).await?;
    let publication = copied(s, 2, 1).await?;
    s.on_first(&format!("{UPDATE} IN PARTITION 1 WHERE 1 SETTINGS {ALLOWED}")).await?;
    publish(s, &publication, "Succeeded", "").await?;
    s.everywhere_gives(VALUES, "old updated").await
}

/// The later insert has the partition's highest block number, so the UPDATE will not raise it.
// proves: X-6
pub async fn running(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    grant(s).await?;
    live(s).await?;
    let update = SlowWrite::update(s, 1).await?;
    s.on_first("INSERT INTO {db}.orders VALUES (2, 'old')").await?;
    let publication = copied(s, 1, 2).await?;
    s.env.publish(&publication).await?;
    let names_it = |object: &Value| says(&object["status"]["error"], "query slow-write").ok();
    s.wait(&publication.name, "a wait for the UPDATE", names_it).await?;
    s.env.operator(0)?.kill9().await?;
    update.end(s).await?;
    merge(s).await?;
    s.env.operator(0)?.restart().await?;
    ends(s, &publication, "Failed", "SUPERSEDED").await?;
    s.everywhere_gives(VALUES, "updated old old").await
}

// proves: T-6
pub async fn erased(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    grant(s).await?;
    live(s).await?;
    let publication = copied(s, 1, 1).await?;
    let held = held_at(s, &publication, "`orders` REPLACE PARTITION").await?;
    s.on_first(&format!("{UPDATE} WHERE id = 1 SETTINGS {ALLOWED}")).await?;
    held.release();
    says(&ends(s, &publication, "Failed", "LATE_WRITES").await?["status"]["error"], "was erased")
}

/// The load reads a row that the mutation has yet to delete.
// proves: X-6
pub async fn mutation(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    let merges = async |verb: &str| {
        s.env.cluster.sql_everywhere(&format!("SYSTEM {verb} MERGES {}.orders", s.database)).await
    };
    let unfinished =
        "SELECT countIf(NOT is_done) FROM system.mutations WHERE database = '{db}' AND table = 'orders'";
    for (number, deletion, is_done, outcome, code) in [
        (1, "DELETE WHERE id = 1", true, "Failed", "SUPERSEDED"),
        (2, "DELETE WHERE id = 1", false, "Failed", "SUPERSEDED"),
        (3, "DELETE IN PARTITION 1 WHERE 1", true, "Succeeded", ""),
    ] {
        live(s).await?;
        s.everywhere_gives(VALUES, "old old").await?;
        merges("STOP").await?;
        s.on_first(&format!("ALTER TABLE {{db}}.orders {deletion}")).await?;
        s.everywhere_gives(unfinished, "1").await?;
        let mut publication = copied(s, number, 1).await?;
        if is_done {
            merges("START").await?;
            s.everywhere_gives(unfinished, "0").await?;
        } else {
            // Partitions would wait for the mutation.
            s.on_first("RENAME TABLE {db}.orders__part_2 TO {db}.orders__pub_2 ON CLUSTER main").await?;
            publication = s.publication(1).candidate("orders__pub_2");
        }
        publish(s, &publication, outcome, code).await?;
        merges("START").await?;
        s.everywhere_gives(VALUES, "old").await?;
    }
    Ok(())
}
