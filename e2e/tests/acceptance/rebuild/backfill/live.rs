//! A backfill of `totals` while clients change `events`.

use crate::rebuild::faults::{hide_before_the_pause, kill_at, steps_of, three_parts};
use crate::stage::{SOON, Stage};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::writers::Writers;
use publication_e2e::{Error, Result};
use serde_json::json;

const QUERY: &str = "SELECT toDate(at) AS day, count() AS hits, sum(id) AS ids FROM {db}.events GROUP BY day";

async fn prepare(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    create_totals(s).await
}

async fn create_totals(s: &Stage) -> Result<()> {
    for table in ["totals", "totals__pub_new"] {
        s.merge_tree(
            table,
            "day Date, hits UInt64, ids UInt64",
            "Summing",
            "PARTITION BY toYYYYMM(day) ORDER BY day",
        )
        .await?;
    }
    s.create("MATERIALIZED VIEW", "summing", &format!("TO {{db}}.totals AS {QUERY}")).await
}

async fn judge(s: &Stage, writers: Writers) -> Result<()> {
    s.has_every_row(writers, ("id", "1")).await?;
    for member in &s.env.cluster.members {
        let read = async |query: &str| {
            member.sql(&format!("{query} ORDER BY day").replace("{db}", &s.database)).await
        };
        eventually(SOON, "the totals of the source's rows", || async {
            let (found, wanted) = (read("SELECT * FROM {db}.totals FINAL").await?, read(QUERY).await?);
            Ok(Seen::when(
                found == wanted,
                format!("{:?}", found.lines().zip(wanted.lines()).find(|(a, b)| a != b)),
            ))
        })
        .await?;
    }
    Ok(())
}

// proves: Y-12, Y-13
pub async fn under_writers(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    s.inlets().await?;
    s.merge_tree("grand", "hits UInt64", "Summing", "ORDER BY hits % 1").await?;
    s.create("MATERIALIZED VIEW", "next", "TO {db}.grand AS SELECT hits FROM {db}.totals").await?;
    let writers = s.writers(&["spread", "buffered", "nothing"]).await?;
    let next = format!("may need a backfill next: {}.grand", s.database);
    s.rebuild_command(&["totals", "--backfill"], 0, &[&next, "has the rows of its views"]).await?;
    s.everywhere_gives("SELECT sum(hits) < 20000 FROM {db}.grand", "1").await?;
    judge(s, writers).await
}

/// The part comes back with a new block number, so its rows look like a new insert.
// proves: Y-12
pub async fn reattached_part(s: &mut Stage) -> Result<()> {
    let part = three_parts(s, "", "SELECT 1").await?;
    create_totals(s).await?;
    let [detach, attach] =
        ["DETACH", "ATTACH"].map(|verb| format!("ALTER TABLE {{db}}.events {verb} PART '{part}'"));
    let spec = json!({"target": "totals", "candidate": "totals__pub_new", "backfill": {}});
    hide_before_the_pause(s, spec, [&detach, &attach]).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT * FROM {db}.totals FINAL", &s.on_first(QUERY).await?).await
}

// proves: Y-12
pub async fn killed_at_every_step(s: &mut Stage, server: Option<usize>) -> Result<()> {
    for (kind, text) in steps_of("totals", Some("events")) {
        let step = async {
            s.fresh_database().await?;
            prepare(s).await?;
            let mut writers = s.writers(&[]).await?;
            writers.expected_errors = server.map_or(&[], |_| crate::rebuild::bed::SERVER_DOWN);
            // A killed server can store an insert in the view's table and not in its source, or the other way round.
            let accept = Vec::from_iter(server.map(|_| "LostHistory"));
            let spec =
                json!({"target": "totals", "candidate": "totals__pub_new", "backfill": {}, "accept": accept});
            kill_at(s, (kind, &text), server, spec).await?;
            judge(s, writers).await
        };
        step.await.map_err(|error| Error::other(format!("killed at {kind:?} {text}"), error))?;
    }
    Ok(())
}
