//! Clients insert into `events` on every server, as behind a load balancer.

use super::spec;
use crate::rebuild::SEALED;
use crate::rebuild::bed::{LONG, OLD, ROWS, SERVER_DOWN};
use crate::rebuild::kills::{Step, Tables, Victim, at_each_step, kill_at};
use crate::rebuild::on;
use crate::rebuild::try_to_revert;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use serde_json::{Value, json};
use std::time::Duration;

const SUM: &str = "SELECT count(), sum(cityHash64(id, user_id, at))";

/// The first rows of one member. No two members have the same.
fn share_of(s: &Stage, member: usize) -> String {
    format!("{} WHERE number % {} = {member}", events(ROWS), s.env.cluster.members.len())
}

async fn fill(s: &Stage) -> Result<()> {
    for member in 0..s.env.cluster.members.len() {
        s.on_member(member, &format!("INSERT INTO {{db}}.events {}", share_of(s, member))).await?;
    }
    Ok(())
}

async fn prepare(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "events", &format!("({EVENTS}) ENGINE = MergeTree {OLD}")).await?;
    fill(s).await
}

/// Each replica has the first rows of its shard's members, and each acknowledged row is in one shard once.
async fn judge(s: &Stage, writers: Writers) -> Result<()> {
    writers.all_get_in().await?;
    writers.stop().await?.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await?;
    s.is_replicated("events").await?;
    for members in s.env.cluster.shards() {
        let shares = Vec::from_iter(members.iter().map(|member| share_of(s, *member))).join(" UNION ALL ");
        let typed = "SELECT toUInt64(0) AS id, toUInt32(0) AS user_id, now() AS at WHERE 0";
        let rows = format!("SELECT id, toUInt32(user_id) AS user_id, at FROM ({typed} UNION ALL {shares})");
        let wanted = s.on_first(&format!("{SUM} FROM ({rows})")).await?;
        for member in members {
            let found =
                s.on_member(member, &format!("{SUM} FROM {{db}}.events WHERE id < {FIRST_ID}")).await?;
            expect(&format!("the first rows on member {member}"), &found, &wanted)?;
        }
    }
    s.unmarked().await
}

/// The plain table has stored each of three equal inserts, so the replicated one must too.
async fn keeps_equal_inserts(s: &Stage) -> Result<()> {
    for settings in ["async_insert = 0", "async_insert = 1, async_insert_deduplicate = 1"] {
        for _ in 0..3 {
            s.on_first(&format!("INSERT INTO {{db}}.events SETTINGS {settings} VALUES ({ROWS}, 1, 1)"))
                .await?;
        }
    }
    expect(
        "equal rows",
        &s.on_first(&format!("SELECT count() FROM {{db}}.events WHERE id = {ROWS}")).await?.as_str(),
        &"6",
    )
}

// proves: Y-21
pub async fn under_writers(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    let writers = s.writers(&[]).await?;
    s.rebuild(spec()).await?;
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    let shown = (&status["replicated"], status["copies"].as_array().map(Vec::len));
    expect(&status.to_string(), &shown, &(&json!(true), Some(2)))?;
    judge(s, writers).await?;
    let retained = status["retainedTable"].as_str().unwrap();
    let own_rows = format!("SELECT count() FROM {{db}}.{retained} WHERE id < {FIRST_ID}");
    s.everywhere_gives(&own_rows, &(ROWS / 2).to_string()).await?;
    keeps_equal_inserts(s).await
}

/// As in a ledger whose view keeps the totals of each budget.
// proves: Y-21
pub async fn with_a_rollup(s: &mut Stage) -> Result<()> {
    let totals = "SELECT user_id % 50 AS budget, toDate(at) AS day, count() AS hits, sum(id) AS spent FROM {db}.events GROUP BY budget, day";
    s.allow_replicate().await?;
    s.create("TABLE", "events", &format!("({EVENTS}) ENGINE = MergeTree {OLD}")).await?;
    let rollup = "(budget UInt32, day Date, hits UInt64, spent UInt64) ENGINE = SummingMergeTree ORDER BY (budget, day)";
    s.create("TABLE", "daily", rollup).await?;
    s.create("MATERIALIZED VIEW", "to_daily", &format!("TO {{db}}.daily AS {totals}")).await?;
    fill(s).await?;
    let writers = s.writers(&[]).await?;
    s.replicate_says("events", 0, &["Copies:", "no way back", "the rows of all copies on every replica"])
        .await?;
    s.replicate_says("daily", 1, &["--accept RepeatedRows", "backfill"]).await?;
    s.replicate_says("daily --accept RepeatedRows", 0, &[]).await?;
    judge(s, writers).await?;
    s.is_replicated("daily").await?;
    let stored = "SELECT budget, day, sum(hits), sum(spent) FROM {db}.daily GROUP BY budget, day";
    s.everywhere_gives(&format!("SELECT count() FROM (({totals}) EXCEPT ({stored}))"), "0").await?;
    s.everywhere_gives(&format!("SELECT count() FROM (({stored}) EXCEPT ({totals}))"), "0").await?;
    s.replicate_says("events", 0, &["is replicated already"]).await.map(drop)
}

/// The pause of the rollup stops the inserts into its source too, whose own rebuild must then only wait.
// proves: Y-4, Y-21
pub async fn beside_its_rollup(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    s.create("TABLE", "seen", "(id UInt64) ENGINE = MergeTree ORDER BY id").await?;
    s.create("MATERIALIZED VIEW", "to_seen", "TO {db}.seen AS SELECT id FROM {db}.events").await?;
    s.rebuild(json!({"replicate": {}, "candidate": null, "cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    let (rollup, sealed) = (format!("{}-seen", s.database), Rule::new(Fault::HoldRequest).containing(SEALED));
    let sealed = s.env.rule(sealed)?;
    s.rebuild_as(&rollup, json!({"replicate": {}, "candidate": null, "target": "seen"})).await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    let has_met_it = |status: &Value| {
        ["another rebuild", "max_parts_in_total"].iter().any(|it| status["error"].to_string().contains(it))
    };
    let status = s.rebuild_status(&s.database, "its wait", has_met_it).await?;
    expect(&status.to_string(), &status["outcome"], &Value::Null)?;
    sealed.release();
    s.rebuild_status(&rollup, "its success", |it| it["outcome"] == "Succeeded").await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.is_replicated("seen").await?;
    judge(s, s.writers(&[]).await?).await
}

pub async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    with_a_rollup(s).await
}

/// This is a plain change of the engine, which needs no grant on other servers.
// proves: Y-21
pub async fn on_one_server(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    let writers = s.writers(&[]).await?;
    s.create("TABLE", "other", &format!("({EVENTS}) ENGINE = MergeTree {OLD}")).await?;
    let warning = "a repeated insert is stored again";
    s.command_says("rebuild {db}.other --engine ReplicatedMergeTree --dry-run", 0, &[warning]).await?;
    s.replicate_says("events", 0, &["a repeated insert is stored again", "its rows in a replicated table"])
        .await?;
    judge(s, writers).await?;
    keeps_equal_inserts(s).await?;
    // This is what the preview advises to turn deduplication on.
    let windows = "replicated_deduplication_window, replicated_deduplication_window_for_async_inserts";
    s.on_first(&format!("ALTER TABLE {{db}}.events RESET SETTING {windows}")).await?;
    for _ in 0..2 {
        s.on_first(&format!(
            "INSERT INTO {{db}}.events SETTINGS async_insert = 0 VALUES ({}, 1, 1)",
            ROWS + 1
        ))
        .await?;
    }
    s.everywhere_gives(&format!("SELECT count() FROM {{db}}.events WHERE id = {}", ROWS + 1), "1").await
}

// proves: Y-21
pub async fn killed(s: &mut Stage, victim: Victim, steps: &[Step]) -> Result<()> {
    at_each_step(s, steps, Tables { target: "events", feeder: None }, async |s, statement| {
        prepare(s).await?;
        let mut writers = s.writers(&[]).await?;
        if victim != Victim::Operator {
            writers.expected_errors = SERVER_DOWN;
        }
        kill_at(s, statement, victim, spec()).await?;
        judge(s, writers).await
    })
    .await
}

// proves: Y-21
pub async fn only_forwards(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(spec()).await?;
    exchange.reached(1, LONG).await?;
    let said = try_to_revert(s).await?;
    expect(&said, &said.contains("replicate are only repaired forwards"), &true)?;
    exchange.release();
    s.rebuild_is("outcome", "Succeeded").await?;
    for line in [
        "rebuild {db}.events --undo --yes",
        "rollback {db}.events",
        "rollback {db}.events --hide-new-rows --timeout 1m",
    ] {
        s.command_says(line, 1, &["replicate has united the copies"]).await?;
    }
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &1)
}

/// ATTACH is no insert, so it passes the pause. It reaches the copy of the server that does not own the candidate's blocks.
// proves: Y-21
pub async fn late_rows(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    s.create("TABLE", "loaded", &format!("({EVENTS}) ENGINE = MergeTree {OLD}")).await?;
    s.on_member(1, "INSERT INTO {db}.loaded SELECT number, 1, toDateTime('2020-01-15') FROM numbers(7)")
        .await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(spec()).await?;
    exchange.reached(1, LONG).await?;
    s.on_member(1, "ALTER TABLE {db}.events ATTACH PARTITION 202001 FROM {db}.loaded").await?;
    exchange.release();
    s.rebuild_says("Failed", "has 7 rows that were not copied").await?;
    s.replicate_says("events", 1, &["audit"]).await.map(drop)
}

/// The feeder's database would take the first server's RESET to the second, whose target still refuses what the feeder has stored.
// proves: Y-21
pub async fn late_server(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    s.allow_replicate().await?;
    s.create("TABLE", "stored", &format!("({EVENTS}) ENGINE = MergeTree ORDER BY id")).await?;
    let feeding = s.database.clone();
    s.fresh_database().await?;
    prepare(s).await?;
    let databases = json!([{"name": s.database}, {"name": feeding}]);
    s.allow_rebuilds(|cluster| cluster["spec"]["access"][0]["databases"] = databases).await?;
    s.create("MATERIALIZED VIEW", "feed", &format!("TO {{db}}.events AS SELECT * FROM {feeding}.stored"))
        .await?;
    let table = format!("{feeding}.stored");
    let each = s.env.cluster.members.iter().map(|it| Writer {
        client: it.client(),
        table: table.clone(),
        settings: &[],
    });
    let writers = Writers::start(each.collect(), Duration::from_secs(1));
    let late = s.env.pause_before(StatementKind::Exchange, 1)?;
    s.rebuild(spec()).await?;
    late.reached(1, LONG).await?;
    let is_open = "SELECT engine = 'ReplicatedMergeTree' AND engine_full NOT LIKE '%max_parts_in_total%' \
                   FROM system.tables WHERE database = '{db}' AND name = 'events'";
    eventually(SOON, "the first server takes inserts", || async {
        Ok(Seen::when(s.on_first(is_open).await? == "1", "paused"))
    })
    .await?;
    s.rebuild_says("", "waiting for the publication to switch every replica").await?;
    writers.all_try().await?;
    writers.all_try().await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    judge(s, writers).await?;
    s.everywhere_gives(&format!("SELECT count() - uniqExact(id) FROM {table}"), "0").await
}
