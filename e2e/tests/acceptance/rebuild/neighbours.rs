//! Y-3, Y-6: what other people do to the target while it is rebuilt.

use super::bed::{LONG, ROWS};
use super::trial::{Table, Trial, has_outcome, play_selected, replicated, stops_with, warns_of};
use super::{SEALED, on};
use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::{Fault, Overlay, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("rebuild_of_a_table_that_is_created_again", ONE_SERVER, |s| Box::pin(created_again(s))),
    case("rebuild_beside_a_detached_partition", ONE_SERVER, |s| Box::pin(detached_partition(s))),
    case("rebuild_names_a_table_that_copied_the_pause", ONE_SERVER, |s| Box::pin(copied_pause(s))),
    case("rebuild_names_the_deletes_that_set_it_back", ONE_SERVER, |s| Box::pin(recurring_deletes(s))),
    case("rebuild_repeats_a_delete_in_some_partitions", ONE_SERVER, |s| Box::pin(pruned_delete(s))),
    case("rebuild_with_a_row_policy_on_the_query_log", ONE_SERVER, |s| Box::pin(filtered_log(s))),
];

const OLD: Table = Table {
    columns: "id UInt64, month UInt8, amount UInt64",
    engine: "MergeTree",
    keys: "PARTITION BY month ORDER BY id",
};
const NEW: Table = Table { keys: "ORDER BY (amount, id)", ..OLD };
const LOADED: &str = "SELECT number AS id, number % 3 AS month, number * 7 AS amount FROM numbers(300)";
const READ: &str = "SELECT * FROM {table}";

/// The second table has the Keeper path, the part names and the row counts of the first.
// proves: Y-3
async fn created_again(s: &mut Stage) -> Result<()> {
    const RELOADED: &str = "SELECT number, number % 3, number * 7 + 1 FROM numbers(300)";
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "reloaded");
    let old = Table { engine: "ReplicatedMergeTree('/clickhouse/tables/{db}/reloaded', '{replica}')", ..OLD };
    trial.create(old, Table { engine: &replicated(NEW.engine), ..NEW }).await?;
    trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
    trial.start(json!({})).await?;
    trial.caught_up().await?;
    trial.suspend().await?;
    trial.sql("DROP TABLE {table} SYNC").await?;
    trial.create_beside("", old).await?;
    trial.sql(&format!("INSERT INTO {{table}} {RELOADED}")).await?;
    let reloaded = trial.definitions(&trial.target).await?;
    trial.change(json!({"suspend": false, "cutover": "Automatic"})).await?;
    let status = trial.ending().await?;
    trial.has_rows(READ, RELOADED).await?;
    has_outcome(&status, &["Failed"])?;
    trial.ends_as(&reloaded).await
}

// proves: Y-3
async fn detached_partition(s: &mut Stage) -> Result<()> {
    const DETACH: &str = "ALTER TABLE {table} DETACH PARTITION 1";
    const ATTACH: &str = "ALTER TABLE {table} ATTACH PARTITION 1";
    const DROP: &str = "ALTER TABLE {table} DROP DETACHED PARTITION 1 SETTINGS allow_drop_detached = 1";
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [("attached", (ATTACH, "1")), ("given_up", (DROP, "month != 1"))];
    play_selected(s, inputs, async |trial, (remedy, kept)| {
        trial.create(OLD, NEW).await?;
        trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
        trial.start(json!({})).await?;
        trial.caught_up().await?;
        trial.sql(DETACH).await?;
        stops_with(&trial.switch().await?, "Blocked", "detached")?;
        trial.sql(remedy).await?;
        has_outcome(&trial.ending().await?, &["Succeeded"])?;
        trial.has_rows(READ, &format!("{LOADED} WHERE {kept}")).await
    })
    .await
}

/// `CREATE TABLE … AS` copies the settings of a table, and with them its pause.
// proves: Y-6
async fn copied_pause(s: &mut Stage) -> Result<()> {
    const INSERT: &str = "INSERT INTO {db}.scratch VALUES (1, 1, 1)";
    const REMEDY: &str = "RESET SETTING max_parts_in_total";
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    let sealed = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, SEALED))?;
    s.rebuild(json!({})).await?;
    sealed.reached(1, LONG).await?;
    s.on_first("CREATE TABLE {db}.scratch AS {db}.events").await?;
    sealed.release();
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await?;
    let answer = s.on_first(INSERT).await;
    let is_paused = matches!(answer, Err(Error::Sql { code: Some(252), .. }));
    expect(&format!("error 252 in {answer:?}"), &is_paused, &true)?;
    warns_of(&status, &["scratch", REMEDY])?;
    s.on_first(&format!("ALTER TABLE {{db}}.scratch {REMEDY}")).await?;
    s.on_first(INSERT).await?;
    s.everywhere_gives("SELECT count() FROM {db}.scratch", "1").await
}

/// The candidate cannot repeat a DELETE that reads a virtual column, so each one voids the copy.
// proves: Y-3
async fn recurring_deletes(s: &mut Stage) -> Result<()> {
    const DELETES: u64 = 4;
    const COLUMNS: &str = "id UInt64, account UInt64, label UInt64";
    s.allow_rebuilds(|_| {}).await?;
    let unmerged = "ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
    s.merge_tree("events", COLUMNS, "Replacing", unmerged).await?;
    s.merge_tree("events__pub_new", COLUMNS, "Replacing", "ORDER BY (account, id)").await?;
    let values = "SELECT number AS id, id % 7 AS account, id % 10 AS label";
    for first in [0, 100, 200, 300] {
        s.on_first(&format!("INSERT INTO {{db}}.events {values} FROM numbers({first}, 100)")).await?;
    }
    // By then the first chunk is proved.
    let hold_second_chunk =
        || s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Insert, "'too late'").nth(2));
    let mut held = hold_second_chunk()?;
    s.rebuild(json!({"maxChunkRows": 100})).await?;
    for label in 0..DELETES {
        held.reached(1, LONG).await?;
        s.on_first(&format!("DELETE FROM {{db}}.events WHERE label = {label} AND _partition_id = 'all'"))
            .await?;
        std::mem::replace(&mut held, hold_second_chunk()?).release();
    }
    held.reached(1, LONG).await?;
    let names_them = |object: &Value| {
        let status = &object["status"];
        let said = format!("{} {} {}", status["conditions"], status["error"], status["warnings"]);
        said.contains("DELETE").then_some(said)
    };
    let what = "the status names the DELETEs";
    let said = s.env.wait_for(Kind::Rebuild, SPACE, &s.database, SOON / 2, what, names_them).await?;
    let wrong = ["earlier merge", "began before the rebuild", "maxPauseSeconds"];
    expect(&format!("a wrong cause in {said}"), &wrong.into_iter().find(|it| said.contains(it)), &None)?;
    held.release();
    s.rebuild_is("outcome", "Succeeded").await?;
    let wanted = s.on_first(&format!("{values} FROM numbers(400) WHERE label >= {DELETES}")).await?;
    s.everywhere_gives("SELECT * FROM {db}.events FINAL ORDER BY id", &wanted).await
}

/// From 26.9, a replicated mutation takes block numbers only in the partitions that its condition can match.
/// Older servers do that for `IN PARTITION`, and the overlay takes that clause out of the command.
// proves: Y-3
async fn pruned_delete(s: &mut Stage) -> Result<()> {
    const DELETED: &str = "month = 1 AND id < 100";
    s.allow_rebuilds(|_| {}).await?;
    let without_clause = [("command", "replaceOne(command, ' IN PARTITION 1', '')")];
    s.env.overlay(&Overlay::system("mutations").change("1", &without_clause));
    let inputs = [
        ("mutation", "ALTER TABLE {table} DELETE IN PARTITION 1"),
        ("lightweight", "DELETE FROM {table} IN PARTITION 1"),
        ("unpruned", "ALTER TABLE {table} DELETE"),
    ];
    play_selected(s, inputs, async |trial, delete| {
        let engine = &replicated(OLD.engine);
        trial.create(Table { engine, ..OLD }, Table { engine, ..NEW }).await?;
        trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
        trial.start(json!({})).await?;
        trial.caught_up().await?;
        let later_chunks = trial.hold_chunk(1)?;
        later_chunks.release();
        trial.sql(&format!("{delete} WHERE {DELETED}")).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        trial.has_rows(READ, &format!("{LOADED} WHERE NOT ({DELETED})")).await?;
        expect("chunks after the DELETE", &later_chunks.hits(), &0)
    })
    .await
}

/// The policy hides every writer from the operator, also one whose inserts the pause would lose.
// proves: Y-9
async fn filtered_log(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "unseen");
    trial.create(OLD, NEW).await?;
    trial.sql(&format!("INSERT INTO {{table}} {LOADED}")).await?;
    trial
        .sql("CREATE ROW POLICY own ON system.query_log USING user = currentUser() TO ALL EXCEPT harness")
        .await?;
    trial.start_with_only(json!({})).await?;
    stops_with(&trial.outcome().await?, "Blocked", "a row policy filters it")?;
    trial.sql(&format!("CREATE ROW POLICY exempt ON system.query_log USING 1 TO {PUBLISHER}")).await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.sql("DROP ROW POLICY own, exempt ON system.query_log").await?;
    trial.has_rows(READ, LOADED).await
}
