//! A rebalance of `events` while clients insert through the Distributed table `spread`.

use crate::commands::cli::{run, text as printed};
use crate::rebuild::bed::{LONG, NEW, OLD, QUEUED, ROWS, SERVER_DOWN};
use crate::rebuild::kills::{Step, Tables, Victim, at_each_step, kill_at};
use crate::rebuild::on;
use crate::rebuild::try_to_revert;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use serde_json::{Value, json};
use std::time::Duration;

const ENGINE: &str =
    "ENGINE = Distributed('main', '{db}', 'events', id) SETTINGS background_insert_max_sleep_time_ms = 1000";

fn spec() -> Value {
    json!({"rebalance": {"distributed": "spread"}, "accept": ["MixedReads"]})
}

/// All rows are on the first shard.
async fn prepare(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    s.merge_tree("events", EVENTS, "", OLD).await?;
    s.merge_tree("events__pub_new", EVENTS, "", NEW).await?;
    s.on_first(&format!("INSERT INTO {{db}}.events {}", events(ROWS))).await?;
    s.create("TABLE", "spread", &format!("({EVENTS}) {ENGINE}")).await
}

async fn writers(s: &Stage) -> Result<Writers> {
    let table = format!("{}.spread", s.database);
    let each = s.env.cluster.members.iter().map(|it| Writer {
        client: it.client(),
        table: table.clone(),
        settings: QUEUED,
    });
    let writers = Writers::start(each.collect(), Duration::from_secs(1));
    writers.all_get_in().await?;
    Ok(writers)
}

/// The ids below `rows` are there besides those of the writers.
async fn judge(s: &Stage, writers: Writers, rows: u64) -> Result<()> {
    writers.all_get_in().await?;
    writers.stop().await?.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await?;
    let found = format!(
        "SELECT countIf(id < {FIRST_ID}), uniqExactIf(id, id < {FIRST_ID}), countIf(id % 2 + 1 != toUInt8(getMacro('shard'))) FROM {{db}}.events"
    );
    s.everywhere_gives(&found, &format!("{0}\t{0}\t0", rows / 2)).await?;
    s.unmarked().await
}

// proves: Y-14
pub async fn under_writers(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    s.create("TABLE", "clicks_all", &format!("({EVENTS}) {}", ENGINE.replace("events", "clicks"))).await?;
    // These rows were routed before the second shard had a weight, and are still queued.
    s.weigh(&[1, 0]).await?;
    s.on_first("SYSTEM STOP DISTRIBUTED SENDS {db}.spread").await?;
    s.on_first(&format!("INSERT INTO {{db}}.spread (id) SETTINGS prefer_localhost_replica = 0 SELECT number FROM numbers({ROWS}, 10)")).await?;
    s.weigh(&[]).await?;
    let writers = writers(s).await?;
    s.rebuild_command(&["rebalance", "events"], 1, &["MixedReads"]).await?;
    let alike = format!("until they are rebalanced too: {}.clicks", s.database);
    s.rebuild_command(
        &["rebalance", "events", "--accept", "MixedReads"],
        0,
        &[&alike, "could be wrong for at most"],
    )
    .await?;
    s.on_first("SYSTEM START DISTRIBUTED SENDS {db}.spread").await?;
    judge(s, writers, ROWS + 10).await
}

// proves: Y-14
pub async fn killed(s: &mut Stage, victim: Victim, steps: &[Step]) -> Result<()> {
    at_each_step(s, steps, Tables { target: "events", feeder: None }, async |s, statement| {
        prepare(s).await?;
        let mut writers = writers(s).await?;
        if victim != Victim::Operator {
            writers.expected_errors = SERVER_DOWN;
        }
        kill_at(s, statement, victim, spec()).await?;
        judge(s, writers, ROWS).await
    })
    .await
}

// proves: Y-14
pub async fn only_forwards(s: &mut Stage) -> Result<()> {
    prepare(s).await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(spec()).await?;
    exchange.reached(1, LONG).await?;
    let said = try_to_revert(s).await?;
    expect(&said, &said.contains("forwards"), &true)?;
    exchange.release();
    s.rebuild_is("outcome", "Succeeded").await?;

    s.env.kill_member(1).await?;
    s.spoilt = true;
    let target = format!("{}.events", s.database);
    let rollback = [
        "rollback",
        &target,
        "-n",
        SPACE,
        "--allow-unreachable",
        "--hide-new-rows",
        "--invocation-id",
        "undo",
        "--timeout",
        "10s",
    ];
    eventually(SOON, "the refusal of the rollback", || async {
        let said = printed(&run(s.env.control_plane.kubeconfig(), &rollback, "").await?);
        Ok(Seen::when(said.contains("rebalance"), said))
    })
    .await?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &1)
}
