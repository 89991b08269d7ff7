//! Y-7, Y-8: a rebuild whose statements are late, or whose operator or servers die.

use super::bed::{LONG, OLD, ROWS};
use super::kills::{Step, Tables, at_each_step};
use super::trial::{has_outcome, set_profile, warns_of};
use super::{DISPATCH, PAUSED, SEALED, on};
use crate::commands::cli::{run, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::writers::EVENTS;
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

// proves: Y-7
pub async fn backs_out(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let writers = s.writers(&[]).await?;
    // The publication has passed its last check, and its dispatch arrives after the pause has been lifted.
    let late = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, DISPATCH))?;
    s.rebuild(json!({"maxPauseSeconds": 12})).await?;
    late.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.rebuild_says("", "ran out while waiting for the publication").await?;
    s.change_rebuild(json!({"cutover": "Manual"})).await?;
    writers.all_get_in().await?;
    late.release();
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &0)?;

    // The next pause loses its operator and its object.
    let sealed = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, SEALED))?;
    s.change_rebuild(json!({"cutover": "Automatic", "maxPauseSeconds": 60})).await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.env.operator(0)?.kill9().await?;
    s.env.control_plane.forget_publications().await?;
    let ended = s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Update, "phase = 'REBUILD_ENDED', "))?;
    s.env.operator(0)?.restart().await?;
    writers.all_get_in().await?;
    sealed.release();
    ended.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    ended.release();
    s.has_every_row(writers, ("id", "1")).await
}

/// The publication refuses the seal, and inserts must not wait for `maxPauseSeconds` then.
// proves: Y-7
pub async fn changed_after_the_seal(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let sealed = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, SEALED))?;
    s.rebuild(json!({})).await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first("DELETE FROM {db}.events WHERE id % 2 = 1").await?;
    sealed.release();
    s.rebuild_says("", "without a switch, because rebuild: the target or the candidate changed").await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &(ROWS / 2).to_string()).await
}

/// A new operator finds a pause while one replica hangs. The other one must take inserts again.
// proves: Y-7
pub async fn beside_a_hanging_replica(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let sealed = s.env.rule(on(s, Fault::CutBeforeSend, StatementKind::Update, SEALED))?;
    let lifting =
        s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Update, "phase = 'REBUILD_LIFTING', "))?;
    s.rebuild(json!({})).await?;
    sealed.reached(1, LONG).await?;
    lifting.reached(1, LONG).await?;
    s.env.operator(0)?.kill9().await?;
    s.env.cluster.member_mut(1)?.sigstop().await?;
    s.env.operator(0)?.restart().await?;
    eventually(SOON * 2, "an insert on the other replica", || async {
        let answer = s.on_first("INSERT INTO {db}.events VALUES (1, 1, 1)").await;
        Ok(Seen::when(answer.is_ok(), format!("{answer:?}")))
    })
    .await?;
    s.env.cluster.member_mut(1)?.sigcont()?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &(ROWS + 1).to_string()).await?;
    s.unmarked().await
}

// proves: Y-8
pub async fn audit(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.merge_tree("loaded", EVENTS, "", OLD).await?;
    s.on_first("INSERT INTO {db}.loaded SELECT number, 1, toDateTime('2020-01-15') FROM numbers(7)").await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(json!({"retain": {"seconds": 1}})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first("ALTER TABLE {db}.events ATTACH PARTITION 202001 FROM {db}.loaded").await?;
    exchange.release();
    let status = s.rebuild_says("Failed", "has 7 rows that were not copied").await?;
    let old = format!("{}.{}", s.database, status["retainedTable"].as_str().unwrap());

    let args = ["rebuild", "events", "-n", SPACE, "--database", &s.database];
    let said = text(&run(s.env.control_plane.kubeconfig(), &args, "").await?);
    let late = said
        .lines()
        .find(|line| line.contains("SELECT * FROM"))
        .ok_or_else(|| Error::other("no query", &said))?;
    s.everywhere_gives(late, &s.on_first("SELECT * FROM {db}.loaded").await?).await?;

    let is_kept = |cluster: &Value| {
        condition(cluster, "ExpiryBlocked")?["message"].as_str()?.contains("audit").then_some(())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "the old table is kept", is_kept).await?;
    s.everywhere_gives(&format!("SELECT count() FROM {old} WHERE toYear(at) = 2020"), "7").await?;
    s.env
        .cluster
        .sql_everywhere(&format!("ALTER TABLE {old} RESET SETTING enable_block_number_column"))
        .await?;
    let again = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": s.database}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &again).await?;
    s.everywhere_gives(&format!("EXISTS {old}"), "0").await?;
    s.env.control_plane.delete(Kind::Rebuild, SPACE, &s.database).await
}

/// The target is altered after the last comparison of its settings and comments, while this statement is on its way.
// proves: Y-8
pub async fn late_alter(s: &mut Stage, (kind, text): (StatementKind, &str), change: &str) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let held = s.env.rule(on(s, Fault::HoldRequest, kind, text))?;
    s.rebuild(json!({"maxPauseSeconds": 60})).await?;
    held.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first(&format!("ALTER TABLE {{db}}.events {change}")).await?;
    held.release();
    let status = s.rebuild_says("Failed", "or an ALTER").await?;
    expect("lateRows", &status["lateRows"], &json!(0))?;
    s.env.control_plane.delete(Kind::Rebuild, SPACE, &s.database).await
}

/// A Replacing table gets a DELETE by a column outside its keys, while a statement of the switch is on its way. Either the new
/// table lacks those rows too, or the rebuild fails and names that DELETE, but not an earlier one.
// proves: Y-8
pub async fn late_deletes(s: &mut Stage) -> Result<()> {
    let steps = [Step::RecordPause, Step::PauseTarget, Step::Seal, Step::Dispatch, Step::Exchange];
    at_each_step(s, &steps, Tables { target: "events", feeder: None }, async |s, (kind, text)| {
        s.allow_rebuilds(|_| {}).await?;
        s.merge_tree("events", EVENTS, "Replacing", "ORDER BY id").await?;
        s.merge_tree("events__pub_new", EVENTS, "Replacing", "PARTITION BY id % 2 ORDER BY id").await?;
        s.on_first("INSERT INTO {db}.events SELECT number, number % 10, 1 FROM numbers(100)").await?;
        s.on_first("DELETE FROM {db}.events WHERE user_id = 2").await?;
        let held = s.env.rule(on(s, Fault::HoldRequest, kind, text))?;
        s.rebuild(json!({"maxPauseSeconds": 60})).await?;
        held.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
        let warns =
            |status: &Value| status["warnings"].to_string().contains("you must repeat it on the new table");
        s.rebuild_status(&s.database, "the warning", warns).await?;
        s.on_first("DELETE FROM {db}.events WHERE user_id = 3").await?;
        held.release();

        let status = s.rebuild_status(&s.database, "the end", |it| it["completionTime"].is_string()).await?;
        if status["outcome"] != "Succeeded" {
            let old = status["retainedTable"].as_str().unwrap_or_default();
            let late = format!(
                "SELECT toUInt64(extract(mutation_id, '[0-9]+')) FROM system.mutations \
                 WHERE database = '{{db}}' AND table = '{old}' AND command LIKE '%user_id = 3%'"
            );
            s.rebuild_says("Failed", &format!("from number {} on", s.on_first(&late).await?.trim())).await?;
            s.on_first("DELETE FROM {db}.events WHERE user_id = 3").await?;
        }
        s.everywhere_gives("SELECT count(), countIf(user_id IN (2, 3)) FROM {db}.events FINAL", "80\t0")
            .await?;
        s.cancel_rebuild().await
    })
    .await
}

/// The server refuses any other value of these settings.
// proves: Y-2
pub async fn fixed_threads(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    set_profile(s, "max_threads = 3 CONST, max_insert_threads = 2 CONST").await?;
    s.rebuild(json!({"maxThreads": 8})).await?;
    let status = s.rebuild_status(&s.database, "an outcome", |it| it["outcome"].is_string()).await;
    set_profile(s, "NONE").await?;
    let status = status?;
    has_outcome(&status, &["Succeeded"])?;
    warns_of(&status, &["fixes the threads"])?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await
}

/// The old table has deleted rows, and gets a statement that must not fail the audit.
// proves: Y-8
pub async fn harmless_during_the_switch(s: &mut Stage, statement: &str) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.on_first("DELETE FROM {db}.events WHERE id % 2 = 1").await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(json!({})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first(statement).await?;
    exchange.release();
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &(ROWS / 2).to_string()).await
}

/// `events` with three parts of ten rows, which only OPTIMIZE merges. Gives the name of the second.
pub async fn three_parts(s: &mut Stage, engine: &str, then: &str) -> Result<String> {
    s.allow_rebuilds(|_| {}).await?;
    let unmerged = "ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
    s.merge_tree("events", EVENTS, engine, unmerged).await?;
    s.merge_tree("events__pub_new", EVENTS, engine, "ORDER BY (user_id, id)").await?;
    for first in [0, 10, 20] {
        s.on_first(&format!("INSERT INTO {{db}}.events SELECT number, 1, 1 FROM numbers({first}, 10)"))
            .await?;
    }
    s.on_first(then).await?;
    s.on_first("SELECT _part FROM {db}.events WHERE id = 14").await
}

/// A part between two others is dropped during the switch. `before` and `after` are what else happens to the table.
// proves: Y-8
pub async fn dropped_part(s: &mut Stage, engine: &str, [before, after]: [&str; 2]) -> Result<()> {
    let middle = three_parts(s, engine, before).await?;
    let exchange = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Exchange, ""))?;
    s.rebuild(json!({})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.on_first(&format!("ALTER TABLE {{db}}.events DROP PART '{middle}'")).await?;
    s.on_first(after).await?;
    exchange.release();
    s.rebuild_says("Failed", "lost a part").await?;
    s.env.control_plane.delete(Kind::Rebuild, SPACE, &s.database).await
}

/// The same after the proof and before the pause, while the operator does not look.
// proves: Y-3
pub async fn part_detached_after_the_proof(s: &mut Stage) -> Result<()> {
    detach_after_the_proof(s, "Replacing", "SELECT 1").await?;
    s.everywhere_gives("SELECT count(), countIf(id = 14) FROM {db}.events FINAL", "20\t0").await
}

/// A part with as many rows as the second, and the block numbers of copied ones. Gives the statement that attaches it.
async fn corrected_part(s: &Stage) -> Result<&'static str> {
    s.merge_tree("corrected", EVENTS, "", "ORDER BY id SETTINGS enable_block_number_column = 1").await?;
    s.on_first("INSERT INTO {db}.corrected SELECT number, 2, 1 FROM numbers(10, 10)").await?;
    s.on_first("OPTIMIZE TABLE {db}.corrected FINAL").await?;
    Ok("ALTER TABLE {db}.events ATTACH PARTITION tuple() FROM {db}.corrected")
}

/// Starts a rebuild. These statements and a merge come between its rehearsal and its pause.
pub async fn hide_before_the_pause(s: &Stage, spec: Value, statements: [&str; 2]) -> Result<()> {
    let pause = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, PAUSED))?;
    s.rebuild(spec).await?;
    pause.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    for statement in statements.into_iter().chain(["OPTIMIZE TABLE {db}.events FINAL"]) {
        s.on_first(statement).await?;
    }
    pause.release();
    Ok(())
}

// proves: Y-8
pub async fn part_replaced_during_the_switch(s: &mut Stage) -> Result<()> {
    let attach = corrected_part(s).await?;
    dropped_part(s, "", ["SELECT 1", attach]).await
}

// proves: Y-15
pub async fn part_replaced_before_the_pause(s: &mut Stage) -> Result<()> {
    let attach = corrected_part(s).await?;
    let drop = format!("ALTER TABLE {{db}}.events DROP PART '{}'", three_parts(s, "", "SELECT 1").await?);
    hide_before_the_pause(s, json!({}), [&drop, attach]).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count(), countIf(user_id = 2) FROM {db}.events", "30\t10").await
}

// proves: Y-3
pub async fn part_replaced_after_the_proof(s: &mut Stage) -> Result<()> {
    let attach = corrected_part(s).await?;
    detach_after_the_proof(s, "", attach).await?;
    s.everywhere_gives("SELECT count(), countIf(user_id = 2) FROM {db}.events", "30\t10").await
}

async fn detach_after_the_proof(s: &mut Stage, engine: &str, then: &str) -> Result<()> {
    let middle = three_parts(s, engine, "SELECT 1").await?;
    s.rebuild(json!({"cutover": "Manual"})).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    s.change_rebuild(json!({"suspend": true})).await?;
    s.rebuild_says("", "the rebuild is suspended").await?;
    s.on_first(&format!("alter table `{{db}}`.events detach /* bad load */ part '{middle}'")).await?;
    s.on_first(then).await?;
    s.on_first("OPTIMIZE TABLE {db}.events FINAL").await?;
    // While the target has a detached part, the rebuild does not switch.
    let events = format!("{}.events", s.database);
    if s.env.cluster.members.len() > 1 {
        s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {events}")).await?;
    }
    let give_up =
        format!("ALTER TABLE {events} DROP DETACHED PARTITION tuple() SETTINGS allow_drop_detached = 1");
    s.env.cluster.sql_everywhere(&give_up).await?;
    s.change_rebuild(json!({"suspend": false, "cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await.map(drop)
}
