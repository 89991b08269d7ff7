//! What reads, fills or stays beside the copies is converted, refused or named. Each case follows the remedies that it is given.

use super::command::doctor;
use super::refusals::{PLAIN, add_clusters, is_untouched};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{Lane, literal};
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::Overlay;

const WHOLE_DATABASE: &str = "replicate {db} --yes --max-pause 60s";
const TOTAL: &str = "SELECT count() AS id FROM {db}.events";

/// The plain table `events` gets 600 rows on the first server and 400 on the second.
async fn events(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "events", PLAIN).await?;
    s.on_member(0, "INSERT INTO {db}.events SELECT number FROM numbers(600)").await?;
    s.on_member(1, "INSERT INTO {db}.events SELECT number FROM numbers(600, 400)").await.map(drop)
}

async fn refresh(s: &Stage, member: usize, view: &str) -> Result<()> {
    s.on_member(member, &format!("SYSTEM REFRESH VIEW {{db}}.{view}")).await?;
    s.on_member(member, &format!("SYSTEM WAIT VIEW {{db}}.{view}")).await.map(drop)
}

async fn drop_everywhere(s: &Stage, tables: &[&str]) -> Result<()> {
    for table in tables {
        s.on_first(&format!("DROP TABLE {{db}}.{table} ON CLUSTER main SYNC")).await?;
    }
    Ok(())
}

async fn doctor_says(s: &Stage, words: &[&str]) -> Result<()> {
    let said = doctor(s).await?;
    expect(&said, &words.iter().find(|it| !said.contains(&it.replace("{db}", &s.database))), &None)
}

/// Runs the statements that a message has between these words, on one server.
async fn follow(s: &Stage, member: usize, said: &str, (start, end): (&str, &str)) -> Result<()> {
    for statement in said.split_once(start).unwrap().1.split_once(end).unwrap().0.split(';') {
        s.env.cluster.sql(member, statement).await?;
    }
    Ok(())
}

// proves: Y-21
pub async fn appended_results(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    events(s).await?;
    s.merge_tree("totals", "id UInt64", "", "ORDER BY id SETTINGS replicated_deduplication_window = 0")
        .await?;
    let nightly = |to: &str, query: &str| format!("REFRESH EVERY 1 YEAR APPEND {to} EMPTY AS {query}");
    s.create("MATERIALIZED VIEW", "nightly", &nightly("TO {db}.totals", TOTAL)).await?;
    let words = ["{db}.nightly reads the target", "to {db}.totals", "Keep the view on one replica"];
    s.replicate_says("events", 1, &words).await?;
    drop_everywhere(s, &["nightly"]).await?;

    // The view reads another view, and its result passes a Null table.
    s.create("VIEW", "counted", &format!("AS {TOTAL}")).await?;
    s.create("TABLE", "passage", "(id UInt64) ENGINE = Null").await?;
    s.create("MATERIALIZED VIEW", "onward", "TO {db}.totals AS SELECT id FROM {db}.passage").await?;
    s.create("MATERIALIZED VIEW", "nightly", &nightly("TO {db}.passage", "SELECT id FROM {db}.counted"))
        .await?;
    s.replicate_says("events", 1, &words).await?;
    drop_everywhere(s, &["nightly"]).await?;

    // Each server keeps its result, and a view adds those up.
    s.create("TABLE", "own", PLAIN).await?;
    s.create("MATERIALIZED VIEW", "kept", &nightly("TO {db}.own", TOTAL)).await?;
    s.create("VIEW", "summed", "AS SELECT sum(id) FROM clusterAllReplicas(main, {db}.own)").await?;
    s.replicate_says("events", 1, &["{db}.summed reads {db}.own with clusterAllReplicas()"]).await?;
    drop_everywhere(s, &["summed"]).await?;

    for (member, name) in ["nightly", "second"].into_iter().enumerate() {
        let view = nightly("TO {db}.totals", TOTAL);
        s.on_member(member, &format!("CREATE MATERIALIZED VIEW {{db}}.{name} {view}")).await?;
    }
    s.replicate_says("events", 1, &words).await?;
    is_untouched(s).await?;
    s.on_member(1, "DROP VIEW {db}.second SYNC").await?;
    s.replicate_says("events", 0, &[]).await?;
    refresh(s, 0, "nightly").await?;
    s.everywhere_gives("SELECT sum(id) FROM {db}.totals", "1000").await
}

// proves: Y-21
pub async fn replaced_tables(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    events(s).await?;
    s.create("TABLE", "latest", PLAIN).await?;
    let inner = "ENGINE = MergeTree ORDER BY id";
    for (view, clauses) in [("to_latest", "TO {db}.latest"), ("cached", inner)] {
        s.create("MATERIALIZED VIEW", view, &format!("REFRESH EVERY 1 YEAR {clauses} EMPTY AS {TOTAL}"))
            .await?;
    }
    s.replicate_says("latest", 1, &["must stay plain", "{db}.to_latest has no APPEND"]).await?;
    s.replicate_says("cached", 1, &["must stay plain", "{db}.cached has no APPEND"]).await?;
    let words = ["Plain tables: 1.", "must stay plain", ": cached, latest.", "Every other MergeTree table"];
    s.command_says(WHOLE_DATABASE, 0, &words).await?;
    doctor_says(s, &["must stay plain", ": {db}.cached, {db}.latest"]).await?;
    for member in 0..2 {
        refresh(s, member, "to_latest").await?;
        refresh(s, member, "cached").await?;
    }
    s.everywhere_gives("SELECT id FROM {db}.latest UNION ALL SELECT id FROM {db}.cached", "1000\n1000")
        .await?;

    // A view that appends to its inner table gets a table of its own.
    s.create(
        "MATERIALIZED VIEW",
        "history",
        &format!("REFRESH EVERY 1 YEAR APPEND {inner} EMPTY AS {TOTAL}"),
    )
    .await?;
    refresh(s, 1, "history").await?;
    s.replicate_says("history", 1, &["without TO", "APPEND TO that table"]).await?;
    s.create("TABLE", "days", PLAIN).await?;
    for member in 0..2 {
        s.on_member(member, "SYSTEM STOP VIEW {db}.history").await?;
        s.on_member(member, "INSERT INTO {db}.days SELECT id FROM {db}.history").await?;
    }
    drop_everywhere(s, &["history"]).await?;
    s.on_first(&format!(
        "CREATE MATERIALIZED VIEW {{db}}.history REFRESH EVERY 1 YEAR APPEND TO {{db}}.days EMPTY AS {TOTAL}"
    ))
    .await?;
    s.replicate_says("history", 1, &["name its TO table {db}.days"]).await?;
    s.replicate_says("days", 0, &[]).await?;
    refresh(s, 0, "history").await?;
    s.everywhere_gives("SELECT groupArray(id) FROM {db}.days", "[1000,1000]").await
}

// proves: Y-21
pub async fn keeper_paths(s: &mut Stage) -> Result<()> {
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    s.allow_replicate().await?;
    // Without ON CLUSTER each server draws its own UUID, which is a part of the Keeper path.
    for (member, rows) in ["numbers(1000)", "numbers(1000, 5)"].into_iter().enumerate() {
        for statement in [
            &format!("CREATE TABLE {{db}}.events {PLAIN}"),
            &format!("INSERT INTO {{db}}.events SELECT number FROM {rows}"),
            "DETACH TABLE {db}.events SYNC",
            "ATTACH TABLE {db}.events AS REPLICATED",
            "SYSTEM RESTORE REPLICA {db}.events",
        ] {
            s.on_member(member, statement).await?;
        }
    }
    let words = ["another Keeper path", "AS NOT REPLICATED", "replicate {db}.events -n shop"];
    let said = s.command_says(WHOLE_DATABASE, 1, &words).await?;
    doctor_says(s, &["different Keeper paths", ": {db}.events"]).await?;

    for member in 0..2 {
        let forget = "SELECT 'SYSTEM DROP REPLICA ''' || replica_name || ''' FROM ZKPATH ''' || zookeeper_path || '''' \
                      FROM system.replicas WHERE database = '{db}' AND table = 'events' FORMAT TSVRaw";
        let forget = s.on_member(member, forget).await?;
        s.replicate_says("events", 1, &["AS NOT REPLICATED"]).await?;
        follow(s, member, &said, ("where it is replicated: ", "; Then")).await?;
        s.on_member(member, &forget).await?;
    }
    s.command_says(WHOLE_DATABASE, 0, &["Every MergeTree table of {db} is replicated"]).await?;
    s.on_member(1, "INSERT INTO {db}.events VALUES (1005)").await?;
    s.everywhere_gives("SELECT count(), uniqExact(id) FROM {db}.events", "1006\t1006").await?;
    let said = doctor(s).await?;
    expect(&said, &said.contains("different Keeper paths"), &false)
}

// proves: Y-21
pub async fn other_engines(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "ledger", "(id UInt64) ENGINE = TinyLog").await?;
    s.create("TABLE", "rates", "(id UInt64, rate UInt64) ENGINE = Join(ANY, LEFT, id)").await?;
    s.create("TABLE", "nothing", "(id UInt64) ENGINE = Null").await?;
    s.create("MATERIALIZED VIEW", "recent", "ENGINE = Memory AS SELECT id FROM {db}.nothing").await?;
    let orders =
        "(id UInt64, rate UInt64 DEFAULT joinGet('{db}.rates', 'rate', id)) ENGINE = MergeTree ORDER BY id";
    s.create("TABLE", "orders", orders).await?;
    for rows in ["ledger VALUES (1), (2)", "rates VALUES (1, 7), (2, 9)", "orders (id) VALUES (1)"] {
        s.on_first(&format!("INSERT INTO {{db}}.{rows}")).await?;
    }
    let words = ["stay separate", ": ledger, rates, recent.", "give each the same rows"];
    s.command_says(WHOLE_DATABASE, 0, &words).await?;
    s.command_says("replicate {db} --dry-run", 0, &words).await?;
    doctor_says(s, &["stay separate", ": {db}.ledger, {db}.rates, {db}.recent"]).await?;

    let old = s.env.cluster.member(0)?;
    let (user, password) = old.login();
    let rates = format!("remote('127.0.0.1:{}', {{db}}.rates, '{user}', '{password}')", old.spec.tcp_port);
    s.on_member(1, &format!("INSERT INTO {{db}}.rates SELECT * FROM {rates}")).await?;
    s.on_member(1, "INSERT INTO {db}.orders (id) VALUES (2)").await?;
    s.everywhere_gives("SELECT sum(rate) FROM {db}.orders", "16").await?;

    s.merge_tree("moved", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.moved SELECT * FROM {db}.ledger").await?;
    s.on_first("EXCHANGE TABLES {db}.moved AND {db}.ledger ON CLUSTER main").await?;
    drop_everywhere(s, &["moved"]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.ledger", "2").await?;
    s.command_says(WHOLE_DATABASE, 0, &[": rates, recent."]).await.map(drop)
}

/// The old server has an Ordinary database and a mutation that fails, and the new one has nothing yet.
// proves: Y-21, B-3
pub async fn unready_servers(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.on_member(1, "DROP DATABASE {db} SYNC").await?;
    s.on_first(&format!("CREATE TABLE {{db}}.events {PLAIN}")).await?;
    let said =
        s.command_says(WHOLE_DATABASE, 1, &["database: {db} does not exist on", "(replica 2)"]).await?;
    expect(&said, &said.contains("CREATE TABLE"), &false)?;
    s.on_member(1, "CREATE DATABASE {db}").await?;
    let said = s.replicate_says("events", 1, &[]).await?;
    follow(s, 1, &said, ("run there: ", " (TARGET_INVALID)")).await?;

    s.on_first("DROP DATABASE {db} SYNC").await?;
    let ordinary = format!("CREATE DATABASE {} ENGINE = Ordinary", s.database);
    s.env.cluster.member(0)?.sql_with(&ordinary, &[("allow_deprecated_database_ordinary", "1")]).await?;
    s.on_first("CREATE TABLE {db}.events (id UInt64) ENGINE = MergeTree ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events SELECT number FROM numbers(1000)").await?;
    s.replicate_says("events", 1, &["has the engine Ordinary", "flags/convert_ordinary_to_atomic"]).await?;
    let data = s.on_first("SELECT path FROM system.disks WHERE name = 'default'").await?;
    std::fs::write(format!("{}flags/convert_ordinary_to_atomic", data.trim()), "").context("the flag")?;
    s.env.kill_member(0).await?;
    s.env.restart_member(0).await?;

    s.on_first("ALTER TABLE {db}.events DELETE WHERE throwIf(id = 7, 'private') SETTINGS mutations_sync = 0")
        .await?;
    eventually(SOON, "the mutation has failed", || async {
        let failed =
            "SELECT count() FROM system.mutations WHERE database = '{db}' AND latest_fail_reason != ''";
        let count = s.on_member(0, failed).await?;
        Ok(Seen::when(count == "1", count))
    })
    .await?;
    let words = ["keeps failing", "error 395", "Ready to be replicated: 0."];
    let said = s.command_says("replicate {db} --dry-run", 1, &words).await?;
    expect(&said, &said.contains("private"), &false)?;
    follow(s, 0, &said, ("run there: ", "; The parts")).await?;
    s.command_says(WHOLE_DATABASE, 0, &[]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "1000").await
}

// proves: Y-21
pub async fn statements_of_jobs(s: &mut Stage) -> Result<()> {
    events(s).await?;
    s.merge_tree("erased", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.erased VALUES (1), (700)").await?;
    s.everywhere_gives("SELECT count() FROM {db}.erased", "2").await?;
    let words = [
        "now() or a subquery",
        "allow_nondeterministic_mutations = 1",
        "CREATE TABLE … AS",
        "add ON CLUSTER",
    ];
    s.replicate_says("events", 0, &words).await?;

    let by_subquery = "ALTER TABLE {db}.events DELETE WHERE id IN (SELECT id FROM {db}.erased)";
    let copy = "CREATE TABLE {db}.scratch AS {db}.events";
    for statement in ["ALTER TABLE {db}.events DELETE WHERE toDateTime(id) > now()", by_subquery, copy] {
        let answer = format!("{:?}", s.on_first(statement).await);
        expect(&answer, &answer.contains("BAD_ARGUMENTS"), &true)?;
    }
    s.on_first("ALTER TABLE {db}.events DELETE WHERE toDateTime(id) > toDateTime(989)").await?;
    s.on_first(&format!("{by_subquery} SETTINGS allow_nondeterministic_mutations = 1")).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "988").await?;
    s.on_first(&format!("{copy} ENGINE = MergeTree ORDER BY id")).await?;
    s.on_first("CREATE TABLE {db}.staging ON CLUSTER main AS {db}.events").await?;
    s.everywhere_gives("SELECT count() FROM {db}.staging", "0").await
}

/// These servers have no Alias tables and no Remote or Cluster databases, so the proxies show them as 26.x does.
// proves: Y-21
pub async fn other_names(s: &mut Stage) -> Result<()> {
    add_clusters(s).await?;
    events(s).await?;
    let dictionary = "(id UInt64) PRIMARY KEY id \
         SOURCE(CLICKHOUSE(QUERY 'SELECT count() AS id FROM clusterAllReplicas(main, {db}.events)')) LAYOUT(HASHED()) LIFETIME(0)";
    s.create("DICTIONARY", "other", dictionary).await?;
    s.replicate_says("events", 1, &["{db}.other reads {db}.events with"]).await?;
    s.on_first("DROP DICTIONARY {db}.other ON CLUSTER main SYNC").await?;
    s.create("VIEW", "other", "AS SELECT id FROM cluster(spread, merge({db}, '^events$'))").await?;
    s.replicate_says("events", 1, &["{db}.other takes replicas of one shard for shards"]).await?;
    drop_everywhere(s, &["other"]).await?;

    let named = |text: &str| literal(&text.replace("{db}", &s.database));
    s.create("TABLE", "short", "(id UInt64) ENGINE = Null").await?;
    s.create("TABLE", "other", "(id UInt64) ENGINE = Distributed(spread, {db}, short)").await?;
    for (engine, arguments, words) in [
        ("Alias", "('events')", "each row of {db}.short"),
        ("Remote", "('one,two', '{db}', 'events')", "{db}.short reads {db}.events with Remote()"),
    ] {
        let create = named(&format!("CREATE TABLE {{db}}.short ENGINE = {engine}{arguments}"));
        let (name, full) = (named(engine), named(&format!("{engine}{arguments}")));
        let columns = [("engine", &*name), ("engine_full", &*full), ("create_table_query", &*create)];
        s.env.overlay(&Overlay::system("tables").change("name = 'short'", &columns));
        s.replicate_says("events", 1, &[words]).await?;
        s.on_first("DROP TABLE IF EXISTS {db}.other ON CLUSTER main SYNC").await?;
    }

    for (engine, arguments, code, words) in [
        ("Remote", "('one,two', '{db}')", 1, "the database whole reads {db}.events by addresses"),
        ("Remote", "(servers)", 1, "create it again with a database argument"),
        ("Remote", "(servers, database = 'elsewhere')", 0, "To copy"),
        ("Cluster", "('{wide}', '{db}')", 1, "the database whole takes replicas of one shard for shards"),
        ("Cluster", "('each', '{db}')", 1, "set internal_replication to true"),
        ("Cluster", "('main', '{db}')", 0, "To copy"),
    ] {
        let (name, full) = (named(engine), named(&format!("{engine}{arguments}")));
        let columns = [("name", "'whole'"), ("engine", &*name), ("engine_full", &*full)];
        s.env.overlay(&Overlay::system("databases").copy("name = 'system'", &columns));
        s.replicate_says("events --dry-run", code, &[words]).await?;
    }
    Ok(())
}
