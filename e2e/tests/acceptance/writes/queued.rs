//! G-7: asynchronous inserts that are still queued when their table is swapped.

use super::tables::dispatched;
use super::{build, candidate, ends, has_ids, publish, retired, says};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::manifests::Publication;
use publication_e2e::poll::{Seen, eventually};

/// Publishes the id 2, while the id 7 is queued on the second replica. Gives what the client of that insert has heard.
async fn swap_past_the_queue(s: &Stage, waits: &'static str) -> Result<(Publication, Result<String>)> {
    build(s, "orders", &[1]).await?;
    let publication = candidate(s, "pub_1", 2).await?;
    let held = dispatched(s, &publication).await?;
    let (client, insert) =
        (s.env.cluster.member(1)?.client(), format!("INSERT INTO {}.orders (id) VALUES (7)", s.database));
    let settings = [
        ("async_insert", "1"),
        ("wait_for_async_insert", waits),
        ("async_insert_use_adaptive_busy_timeout", "0"),
        ("async_insert_busy_timeout_ms", "600000"),
    ];
    let inserting = tokio::spawn(async move { client.sql_with(&insert, &settings).await });
    eventually(SOON, "the insert is queued", || async {
        let queued = s.env.cluster.sql(1, "SELECT count() FROM system.asynchronous_inserts").await?;
        Ok(Seen::when(queued.trim() == "1", queued))
    })
    .await?;
    held.release();
    let names_it =
        |object: &serde_json::Value| says(&object["status"]["error"], "the asynchronous insert").ok();
    s.wait(&publication.name, "a wait for the insert", names_it).await?;
    s.env.cluster.sql(1, "SYSTEM FLUSH ASYNC INSERT QUEUE").await?;
    Ok((publication, inserting.await.context("the insert")?))
}

/// ClickHouse 24.8 stores the row in the old table instead.
fn fails_the_flush(s: &Stage) -> bool {
    s.lane != Lane::V24_8
}

// proves: G-7
pub async fn unwaited(s: &mut Stage) -> Result<()> {
    let (publication, heard) = swap_past_the_queue(s, "0").await?;
    heard?;
    let failed = ends(s, &publication, "Failed", "LATE_WRITES").await?;
    has_ids(s, "orders", "2").await?;
    let old = retired(s).await?.pop_first().context("the old table")?;
    if !fails_the_flush(s) {
        return has_ids(s, &old, "1 7").await;
    }
    has_ids(s, &old, "1").await?;
    says(&failed["status"]["error"], &format!("an insert of user {}", s.env.cluster.member(1)?.login().0))?;

    // The old table has no late row, so it expires as usual. The next publication has lost nothing.
    publish(s, &candidate(s, "pub_2", 3).await?, "Succeeded", "").await?;
    eventually(SOON, "the old table has expired", || async {
        let left = retired(s).await?;
        Ok(Seen::when(!left.contains(&old), format!("{left:?}")))
    })
    .await
}

// proves: G-7
pub async fn waited(s: &mut Stage) -> Result<()> {
    let (publication, heard) = swap_past_the_queue(s, "1").await?;
    expect("whether the client got an error", &heard.is_err(), &fails_the_flush(s))?;
    let (outcome, code) = if heard.is_err() { ("Succeeded", "") } else { ("Failed", "LATE_WRITES") };
    ends(s, &publication, outcome, code).await?;
    has_ids(s, "orders", "2").await
}
