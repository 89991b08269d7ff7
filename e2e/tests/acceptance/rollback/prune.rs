//! `prune` drops leftover candidates and nothing else, also while publications and rollbacks run.

use crate::case::{Case, case};
use crate::commands::cli::{run, text as printed};
use crate::kubernetes::authors::Author;
use crate::looks::{TARGET, text};
use crate::rollback::{expect_rows, keep, named, publish, undoing};
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};
use std::path::Path;

pub const CASES: &[Case] = &[
    case("prune_drops_only_what_nobody_needs", 2, |s| Box::pin(only_leftovers(s))).by_default().dropping(),
    case("prune_races_publications_and_rollbacks", 2, |s| Box::pin(races(s))).dropping(),
    case("prune_survives_a_restart", 2, |s| Box::pin(restart(s))).dropping(),
    case("prune_in_a_replicated_database", 2, |s| Box::pin(in_a_replicated_database(s))).dropping(),
    case("prune_drops_the_partitions_of_a_failed_set", 2, |s| Box::pin(of_a_failed_set(s))),
    case("prune_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s))),
];

const DAY: u64 = 86_400;
const NOW: &[&str] = &["--older-than", "0", "--yes"];

fn candidate(suffix: &str) -> String {
    format!("{TARGET}__pub_{suffix}")
}

/// Lets a publication of each of these candidates fail.
async fn fail(s: &Stage, suffixes: &[&str]) -> Result<()> {
    let failing = |suffix: &&str| {
        named(s, &format!("{suffix}-failed"), 999)
            .candidate(&candidate(suffix))
            .with(json!({"admissionDeadlineSeconds": 1}))
    };
    for publication in suffixes.iter().map(failing) {
        s.env.publish(&publication).await?;
    }
    for publication in suffixes.iter().map(failing) {
        s.env.wait_outcome(SPACE, &publication.name, "Failed", SOON).await?;
    }
    Ok(())
}

/// Candidates of seven rows whose publications have failed.
async fn leave(s: &Stage, suffixes: &[&str]) -> Result<()> {
    for suffix in suffixes {
        s.env.cluster.table_with_rows(&s.database, &candidate(suffix), 7, 0).await?;
    }
    fail(s, suffixes).await
}

async fn prune_as(s: &Stage, (kubeconfig, space): (&Path, &str), more: &[&str], code: i32) -> Result<String> {
    let cluster = format!("{PLATFORM}/{CLUSTER_OBJECT}");
    let args = [&["prune", "--cluster", &cluster, "--database", &s.database, "-n", space], more].concat();
    let output = run(kubeconfig, &args, "").await?;
    expect(&format!("exit code of {args:?}:\n{}", printed(&output)), &output.status.code(), &Some(code))?;
    Ok(printed(&output))
}

pub async fn prune(s: &Stage, more: &[&str], code: i32) -> Result<String> {
    prune_as(s, (s.env.control_plane.kubeconfig(), SPACE), more, code).await
}

/// The line of each table has these words.
pub fn expect_states(screen: &str, wanted: &[(&str, &str)]) -> Result<()> {
    wanted.iter().try_for_each(|(table, words)| {
        let line = screen.lines().find(|line| line.split(' ').next() == Some(table));
        expect(
            &format!("{table}: {words} in\n{screen}"),
            &line.is_some_and(|line| line.contains(words)),
            &true,
        )
    })
}

/// A request by hand that pins the table `like` under the candidate's name. Gives the answer for it.
async fn by_hand(s: &Stage, suffix: &str, like: &str) -> Result<Value> {
    let uuid = s.env.cluster.generation(0, &s.database, like).await?.context("the table")?;
    let (name, plane) = (format!("{}-{suffix}", s.name()), &s.env.control_plane);
    let spec = json!({"clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM}, "database": s.database,
        "minAgeSeconds": 0, "drop": [{"name": candidate(suffix), "uuids": [uuid.to_string()]}]});
    let request = json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": "PublicationPrune",
        "metadata": {"name": name, "namespace": SPACE}, "spec": spec});
    plane.create(Kind::Prune, SPACE, request).await?;
    let answer =
        |it: &Value| it["status"]["completionTime"].is_string().then(|| it["status"]["tables"][0].clone());
    let answer = s.env.wait_for(Kind::Prune, SPACE, &name, SOON, "answered", answer).await?;
    plane.delete(Kind::Prune, SPACE, &name).await?;
    Ok(answer)
}

fn expect_kept(answer: &Value, words: &str) -> Result<()> {
    let found = (text(&answer["state"]), text(&answer["reason"]).contains(words));
    expect(&format!("{words} in {answer}"), &found, &("Kept", true))
}

// proves: R-8
async fn of_a_failed_set(s: &mut Stage) -> Result<()> {
    crate::partitions::grant(s).await?;
    let (db, cluster) = (&s.database, &s.env.cluster);
    let definition = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY id ORDER BY id");
    let mut tables = Vec::new();
    for target in ["items", TARGET] {
        let candidate = format!("{target}__part_day");
        for table in [target, &candidate] {
            cluster.create_table(db, table, &definition).await?;
            cluster.sql(0, &format!("INSERT INTO {db}.{table} VALUES (1, '{table}')")).await?;
        }
        let table = Publication::new(SPACE, "", db, target, 1).candidate(&candidate);
        tables.push(table.with(json!({"partitions": ["1"]})));
    }
    cluster.sql(0, &format!("INSERT INTO {db}.{TARGET} VALUES (1, 'later')")).await?;
    s.env.apply(&manifests::set(db, &tables)).await?;
    crate::sets::kind::ended(s, db, "Failed").await?;
    let leftovers = async || {
        let listed = s.shell(&format!("publication-operator tables -n {SPACE} -o json")).await?;
        let listed: Value = serde_json::from_str(&listed).context("the tables")?;
        let own = listed["tables"].as_array().into_iter().flatten().filter(|table| table["database"] == **db);
        Ok::<_, publication_e2e::Error>(Value::from_iter(
            own.map(|table| table["leftoverCandidates"].clone()),
        ))
    };
    expect("leftovers", &leftovers().await?, &json!([["items__part_day"], ["orders__part_day"]]))?;
    prune(s, NOW, 0).await?;
    expect("leftovers after the prune", &leftovers().await?, &json!([[], []]))?;
    let left = format!(
        "SELECT groupArray(name) FROM (SELECT name FROM system.tables WHERE database = '{db}' ORDER BY name)"
    );
    s.everywhere_gives(&left, "['items','orders']").await
}

// proves: R-8
async fn only_leftovers(s: &mut Stage) -> Result<()> {
    let (db, cluster) = (s.database.clone(), &s.env.cluster);
    cluster.table_with_rows(&db, TARGET, 3, 0).await?;
    let at = |path: &str| {
        format!("({COLUMNS}) ENGINE = ReplicatedMergeTree('/{db}/{path}', '{{replica}}') ORDER BY id")
    };
    cluster.create_table(&db, &candidate("above"), &at("above")).await?;
    cluster.create_table(&db, "below", &at("above/below")).await?;
    for suffix in ["left", "waits", "set", "viewed", "loading", "fresh"] {
        cluster.table_with_rows(&db, &candidate(suffix), 7, 0).await?;
    }
    cluster.table_with_rows(&db, "orders__part_eu", 7, 0).await?;
    fail(s, &["above", "left", "waits", "set", "viewed", "loading"]).await?;
    s.env.publish(&named(s, "waits", 999)).await?;
    s.env.apply(&manifests::set(&s.name(), &[named(s, "set", 999)])).await?;
    cluster.sql(1, &format!("CREATE VIEW {db}.peek AS SELECT id FROM {db}.{}", candidate("viewed"))).await?;
    let space = format!("{db}-authors");
    s.env.namespace(&space).await?;
    let author = Author::new(s, &space).await?;
    let author = (Path::new(&author.kubeconfig), space.as_str());
    let mut tables = [s.tables_of(0).await?, s.tables_of(1).await?];

    let load = format!(
        "INSERT INTO {db}.{} (id) SELECT number FROM system.numbers WHERE sleepEachRow(0.1) SETTINGS max_block_size = 1",
        candidate("loading")
    );
    let is_load = format!("query_kind = 'Insert' AND position(query, '{db}.') > 0");
    let meanwhile = async {
        eventually(SOON, "the load runs", || async {
            let running =
                cluster.sql(1, &format!("SELECT count() FROM system.processes WHERE {is_load}")).await?;
            Ok(Seen::when(running.trim() == "1", running))
        })
        .await?;
        expect_states(&prune_as(s, author, &["--yes"], 0).await?, &[(&candidate("left"), "minimum age")])?;
        let unconfirmed = prune_as(s, author, &["--older-than", "0"], 1).await?;
        expect_states(&unconfirmed, &[(&candidate("left"), "Unused")])?;
        expect_kept(&by_hand(s, "left", TARGET).await?, "not the table that was listed")?;
        s.expect_tables(&tables).await?;
        prune_as(s, author, NOW, 0).await
    };
    let meanwhile = async {
        let said = meanwhile.await;
        cluster.sql(1, &format!("KILL QUERY WHERE {is_load} SYNC")).await.and(said)
    };
    let said = tokio::join!(cluster.sql(1, &load), meanwhile).1?;
    expect_states(
        &said,
        &[
            (&candidate("left"), "Dropped"),
            (&candidate("above"), &format!("{db}.below has its Keeper path, or one below it")),
            (&candidate("waits"), &format!("publication {SPACE}/{}-waits names it", s.name())),
            (&candidate("set"), &format!("set {SPACE}/{} names it", s.name())),
            (&candidate("viewed"), &format!("{db}.peek may use it")),
            (&candidate("loading"), "still being written"),
            (&candidate("fresh"), "may still be submitted"),
            ("orders__part_eu", "ordinary table"),
        ],
    )?;
    tables.iter_mut().for_each(|tables| _ = tables.remove(&candidate("left")));
    s.expect_entries(0, 1, 1).await?;
    let requests = s.env.control_plane.kubectl(["get", "pubprune", "-n", &space, "-o", "name"]).await?;
    expect("requests that are left", &requests.trim(), &"")?;

    s.platform(|cluster| cluster["spec"]["suspend"] = true.into()).await?;
    s.examined().await?;
    expect_kept(&by_hand(s, "loading", &candidate("loading")).await?, "suspended")?;
    s.platform(|cluster| cluster["spec"]["access"][0]["databases"] = json!([{"name": "other"}])).await?;
    let denied = prune_as(s, author, NOW, 3).await?;
    expect(
        &denied,
        &denied.contains(&format!("does not let namespace {space} publish database {db}")),
        &true,
    )?;
    s.expect_tables(&tables).await
}

// proves
async fn races(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 5, json!({})).await?;

    // The prune has judged the table, and a publication of it takes the record first.
    leave(s, &["won"]).await?;
    let held = s.env.rule(s.fault_of_cas(Fault::HoldRequest, "COMMITTED").containing("generation\":"))?;
    let won = named(s, "won", 7).with(keep(DAY));
    let (said, won) = tokio::try_join!(prune(s, NOW, 0), async {
        held.reached(1, SOON).await?;
        s.env.publish(&won).await?;
        let won = s.env.wait_outcome(SPACE, &won.name, "Succeeded", SOON).await;
        held.remove();
        won
    })?;
    expect_states(&said, &[(&candidate("won"), "Gone")])?;
    expect_rows(s, 7, &[5]).await?;

    // The prune has the record, and its RENAME is late. A publication of the table and a rollback arrive.
    leave(s, &["lost"]).await?;
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Rename))?;
    let (lost, back) = (named(s, "lost", 7), undoing(s, &won, "back", 5));
    let unprepared = s.env.rule(s.fault_of_cas(Fault::CutBeforeSend, "PREPARED").lasting())?;
    let code = |code: &'static str| move |it: &Value| (it["status"]["error"]["code"] == code).then_some(());
    let (said, ()) = tokio::try_join!(prune(s, NOW, 0), async {
        held.reached(1, SOON).await?;
        s.env.publish(&lost).await?;
        s.env.publish(&back).await?;
        let waits = |it: &Value| it["status"].to_string().contains("pruning of").then_some(());
        s.wait(&lost.name, "waits for the prune", waits).await.inspect(|()| held.remove())
    })?;
    expect_states(&said, &[(&candidate("lost"), "Dropped")])?;
    s.wait(&lost.name, "its name is spent", code("CANDIDATE_NAME_SPENT")).await?;

    // The rollback has given its table a candidate name, and cannot take the record.
    unprepared.reached(1, SOON).await?;
    expect_kept(&by_hand(s, "back", &candidate("back")).await?, "names it")?;
    unprepared.remove();
    s.env.wait_outcome(SPACE, &back.name, "Succeeded", SOON).await?;
    expect_rows(s, 5, &[7]).await?;

    // Nothing is held back: two prunes run beside a publication and its rollback.
    leave(s, &["a", "b"]).await?;
    tokio::try_join!(prune(s, NOW, 0), prune(s, NOW, 0), async {
        let back = undoing(s, &publish(s, 8, keep(DAY)).await?, "undo", 5);
        s.env.publish(&back).await?;
        s.env.wait_outcome(SPACE, &back.name, "Succeeded", SOON).await
    })?;
    // A table is listed as kept while the record is held.
    prune(s, NOW, 0).await?;
    expect_rows(s, 5, &[7, 8]).await?;
    // One DROP for the first publication, and one for each table that was pruned.
    expect("DROP entries", &s.entries("DROP").await?, &4)
}

/// The operator dies after the RENAME. The next one drops the table from the record alone.
// proves: R-8
async fn restart(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    leave(s, &["left"]).await?;
    let cut = s.env.rule(s.fault_of_cas(Fault::CutBeforeSend, "DROP_DISPATCHING").lasting())?;
    tokio::select! {
        ended = prune(s, NOW, 0) => expect("the prune has ended", &ended?.as_str(), &"")?,
        reached = cut.reached(1, SOON) => reached?,
    }
    s.env.operator(0)?.kill9().await?;
    s.env.control_plane.kubectl(["delete", "pubprune", "--all", "-n", SPACE]).await?;
    expect_rows(s, 3, &[7]).await?;
    cut.remove();
    s.env.operator(0)?.restart().await?;
    eventually(SOON, "the move has ended", || async {
        let phase = s.slot().await?.phase;
        Ok(Seen::when(phase == "COMPLETED", phase))
    })
    .await?;
    expect_rows(s, 3, &[]).await
}

// proves: R-8, P-6
async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    leave(s, &["left"]).await?;
    expect_states(&prune(s, NOW, 0).await?, &[(&candidate("left"), "Dropped")])?;
    let listed = s.shell(&format!("publication-operator tables -n {SPACE} -o json")).await?;
    let listed: Value = serde_json::from_str(&listed).context("the tables")?;
    let own = listed["tables"].as_array().into_iter().flatten().find(|it| it["database"] == s.database);
    expect("leftovers", &own.context("the target")?["leftoverCandidates"], &json!([]))?;
    publish(s, 5, json!({})).await?;
    expect_rows(s, 5, &[]).await
}

/// One leftover is on every shard. Another is a plain table that only one replica has.
// proves: R-8, P-1
async fn on_shards(s: &mut Stage) -> Result<()> {
    s.sharded_tables(&[2, 1], &[3, 4]).await?;
    let local =
        format!("CREATE TABLE {}.{} (id UInt8) ENGINE = MergeTree ORDER BY id", s.database, candidate("x"));
    s.env.cluster.sql(2, &local).await?;
    fail(s, &["1", "x"]).await?;
    let report = prune(s, &[NOW, &[TARGET, "-o", "json"]].concat(), 0).await?;
    let report: Value = serde_json::from_str(report.trim()).context(report.clone())?;
    let states = report["tables"].as_array().into_iter().flatten().map(|table| text(&table["state"]));
    expect(&report.to_string(), &states.collect(), &vec!["Dropped"; 2])?;
    s.published_by_shard(&[2, 1]).await
}
