//! Y-2: a part that is larger than a chunk merges again and again while a backfill copies it.

use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{Table, Trial, has_outcome};
use crate::stage::Stage;
use publication_e2e::proxy::{Fault, Hook, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::json;

const VIEWS: [&str; 2] = [
    "SELECT id % 5 AS site, count() AS views FROM {table}_raw GROUP BY site",
    "SELECT 5 + id % 3 AS site, count() AS views FROM {table}_raw GROUP BY site",
];
/// Each view needs two chunks to get through, and a few more follow the inserts.
const CHUNKS_MAX: usize = 20;

/// An insert and a merge follow every chunk. So the first view always has new rows, while the second loses its slices.
// proves: Y-2, Y-12
pub async fn two_views(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = &Trial::new(s, "merging");
    let totals =
        Table { columns: "site UInt64, views UInt64", engine: "SummingMergeTree", keys: "ORDER BY site" };
    trial
        .create_rollup(totals, Table { columns: "id UInt64", engine: "MergeTree", keys: "ORDER BY id" })
        .await?;
    trial.sql("INSERT INTO {table}_raw SELECT number FROM numbers(1000)").await?;
    trial.create_views("", &VIEWS).await?;

    let (client, source) =
        (s.env.cluster.member(0)?.client(), format!("{}.{}_raw", s.database, trial.target));
    let hook = Hook::new(move |_| {
        let (client, source) = (client.clone(), source.clone());
        std::future::ready(Ok(async move {
            client.sql(&format!("INSERT INTO {source} VALUES (7)")).await?;
            client.sql(&format!("OPTIMIZE TABLE {source} FINAL")).await.map(drop)
        }))
    });
    let after_each_chunk = Rule::new(Fault::Around(hook)).kind(StatementKind::Insert).lasting();
    let merging = s.env.rule(after_each_chunk.containing(trial.chunk_statement()))?;
    trial.start(json!({"backfill": {}, "maxChunkRows": 400})).await?;
    tokio::select! {
        status = trial.caught_up() => drop(status?),
        reached = merging.reached(CHUNKS_MAX, LONG) => {
            reached?;
            return Err(Error::other("the backfill", format!("it has not caught up after {CHUNKS_MAX} chunks")));
        }
    }
    merging.remove();

    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT * FROM {table} FINAL", &VIEWS.join(" UNION ALL ")).await
}

/// The first chunk names its two parts, and they merge before the server gets its INSERT and its checksum's query.
// proves: Y-5
pub async fn named_parts_merge(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = &Trial::new(s, "named");
    let totals =
        Table { columns: "site UInt64, views UInt64", engine: "SummingMergeTree", keys: "ORDER BY site" };
    trial
        .create_rollup(totals, Table { columns: "id UInt64", engine: "MergeTree", keys: "ORDER BY id" })
        .await?;
    for first in [0, 70_000] {
        trial.sql(&format!("INSERT INTO {{table}}_raw SELECT number FROM numbers({first}, 70000)")).await?;
    }
    trial.create_views("", &VIEWS[..1]).await?;

    let by_name = s.env.rule(Rule::new(Fault::HoldRequest).containing("_raw` WHERE _part IN (").lasting())?;
    trial.start(json!({"backfill": {}})).await?;
    by_name.reached(2, LONG).await?;
    trial.sql("OPTIMIZE TABLE {table}_raw FINAL SETTINGS alter_sync = 2").await?;
    by_name.release();
    by_name.remove();

    trial.caught_up().await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT * FROM {table} FINAL", VIEWS[0]).await
}
