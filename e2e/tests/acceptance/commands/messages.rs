//! A message names the cause that holds and a remedy that works, before work is wasted.

use super::cli::text;
use crate::case::{Case, case};
use crate::install::newcomer::Newcomer;
use crate::publish::desk::Desk;
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use serde_json::json;

pub const CASES: &[Case] = &[
    case("message_names_the_ttl_of_a_load", ONE_SERVER, |s| Box::pin(ttl(s))),
    case("message_names_a_missing_log_before_the_load", 2, |s| Box::pin(missing_log(s))),
    case("message_says_how_to_accept_a_risk", 2, |s| Box::pin(risk(s))),
    case("message_names_the_element_that_differs", 2, |s| Box::pin(element(s))),
];

/// Expects each of the first words in the text, and none of the second.
fn has(said: &str, wanted: &[&str], unwanted: &[&str]) -> Result<()> {
    let line = Vec::from_iter(said.split_whitespace()).join(" ");
    let mut all = wanted.iter().map(|words| (words, true)).chain(unwanted.iter().map(|words| (words, false)));
    all.try_for_each(|(words, is_wanted)| {
        expect(&format!("{words:?} in\n{said}"), &line.contains(words), &is_wanted)
    })
}

async fn ttl(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    s.merge_tree("orders", "id UInt64, day Date", "", "ORDER BY id TTL day + INTERVAL 3 DAY").await?;
    let query = "SELECT number AS id, today() - number AS day FROM numbers(100)";
    let said = desk.run(s, &["--query", query], 0, "Succeeded").await?;
    has(&said, &["TTL (day + toIntervalDay(3)) removes"], &["merges rows"])
}

// proves: X-6
async fn missing_log(s: &mut Stage) -> Result<()> {
    let new = Newcomer::start(s, &[1], &["part_log"]).await?;
    new.init("--yes", 0, "is Ready").await?;
    has(&text(&new.run("doctor", &[], 0, "").await?), &[], &["part_log"])?;
    new.cluster.sql(0, "CREATE TABLE shop.whole (id UInt8) ENGINE = MergeTree ORDER BY id").await?;
    new.cluster
        .sql(0, "CREATE TABLE shop.parted ENGINE = MergeTree PARTITION BY id ORDER BY id AS SELECT 1 AS id")
        .await?;
    new.run("doctor", &[], 0, "has no system.part_log").await?;

    let (url, (user, password)) = (new.proxy.url(), new.cluster.member(0)?.login());
    let login =
        [("CLICKHOUSE_URL", url.as_str()), ("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)];
    let publish = async |line: &str, code| {
        new.run(&format!("publish shop.{line}"), &login, code, "").await.map(|output| text(&output))
    };
    for line in ["whole --query SELECT(1)id", "parted --query SELECT(2)id --partition 2"] {
        has(&publish(line, 1).await?, &["has no system.part_log", "nothing was loaded"], &["Loading"])?;
    }
    publish("whole --query SELECT(1)id --discard-writes", 0).await?;
    new.everywhere_gives("SELECT id FROM shop.whole", "1").await?;
    new.leave().await
}

// proves: N-10
async fn risk(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"])).await?;
    s.env.cluster.table_with_rows(&s.database, "rollup", 0, 0).await?;
    s.tables(true, 5).await?;
    s.create("MATERIALIZED VIEW", "feeds", "TO {db}.rollup AS SELECT id, value FROM {db}.orders").await?;
    s.create("VIEW", "shows", "AS SELECT id FROM {db}.orders").await?;
    let publication = s.publication(5);
    s.env.apply(&publication.manifest()).await?;
    let error = s.blocked("DEPENDENTS_PRESENT").await?["status"]["error"].to_string();
    has(
        &error,
        &["StaleViews", "create it again with the risk and this candidate"],
        &["No action is needed"],
    )?;

    s.env.control_plane.delete(Kind::Publication, SPACE, &publication.name).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &publication.name, SOON).await?;
    s.env.apply(&s.publication(5).with(json!({"accept": ["StaleViews"]})).manifest()).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![5, 5])
}

// proves: T-2
async fn element(s: &mut Stage) -> Result<()> {
    const LIVE: &str =
        "id UInt64, a UInt8 DEFAULT 1 COMMENT 'x', b UInt8, INDEX i a TYPE set(10) GRANULARITY 1";
    crate::partitions::grant(s).await?;
    let create = async |table: &str, columns: &str| {
        let definition = format!("({columns}) ENGINE = {SHARDED} PARTITION BY id ORDER BY id");
        s.env.cluster.create_table(&s.database, table, &definition).await
    };
    for (target, old, new, words) in [
        ("a", "DEFAULT 1 COMMENT 'x'", "DEFAULT 2", "it differs in the default of column a"),
        ("b", "TYPE set", "TYPE SET", "it differs in the letter case of index i"),
        ("c", "b UInt8", "b UInt8 CODEC(ZSTD)", "only it has the codec of column b"),
        ("d", ", INDEX i a TYPE set(10) GRANULARITY 1", "", "it lacks index i"),
        (
            "e",
            "id UInt64, a UInt8 DEFAULT 1",
            "a UInt8 DEFAULT 1, id UInt64",
            "it has column a before column id",
        ),
    ] {
        let candidate = format!("{target}__part_1");
        create(target, LIVE).await?;
        create(&candidate, &LIVE.replace(old, new)).await?;
        s.on_first(&format!("INSERT INTO {{db}}.{candidate} (id) VALUES (1)")).await?;
        let mut publication =
            s.publication(1).with(json!({"target": target, "candidate": candidate, "partitions": ["1"]}));
        publication.name.push_str(target);
        s.env.apply(&publication.manifest()).await?;
        let blocked = s.env.wait_outcome(SPACE, &publication.name, "Blocked", SOON).await?;
        has(&blocked["status"]["error"].to_string(), &[words], &[])?;
    }
    Ok(())
}
