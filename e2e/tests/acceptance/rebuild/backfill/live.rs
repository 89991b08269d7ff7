//! A backfill of `totals` while clients change `events`.

use crate::rebuild::bed::SERVER_DOWN;
use crate::rebuild::faults::{hide_before_the_pause, three_parts};
use crate::rebuild::kills::{Step, Tables, Victim, at_each_step, kill_at};
use crate::stage::{SOON, Stage};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::writers::Writers;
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
    s.rebuild_command(
        &["backfill", "totals", "--accept", "StaleViews"],
        0,
        &[&next, "has the rows of its views"],
    )
    .await?;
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
pub async fn killed(s: &mut Stage, victim: Victim, steps: &[Step]) -> Result<()> {
    let tables = Tables { target: "totals", feeder: Some("events") };
    at_each_step(s, steps, tables, async |s, statement| {
        prepare(s).await?;
        let mut writers = s.writers(&[]).await?;
        let mut spec = json!({"target": "totals", "candidate": "totals__pub_new", "backfill": {}});
        if victim != Victim::Operator {
            writers.expected_errors = SERVER_DOWN;
            // A killed server can store an insert in the view's table and not in its source, or the other way round.
            spec["accept"] = json!(["LostHistory", "RecomputedValues"]);
        }
        kill_at(s, statement, victim, spec).await?;
        judge(s, writers).await
    })
    .await
}
