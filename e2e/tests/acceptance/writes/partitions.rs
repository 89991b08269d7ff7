//! T-6: the inserts into a target wait while its partitions are replaced.

use super::{KEYS, SlowWrite, build, candidate, ends, has_ids, publish, says};
use crate::partitions::grant;
use crate::rollback::command;
use crate::rollback::prune::{expect_states, prune};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, Lane};
use publication_e2e::kafka::Kafka;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, Installed, StatementKind};
use publication_e2e::writers::{EVENTS, Writer, Writers};
use serde_json::{Value, json};
use std::time::Duration;

const ENGINES: &str = "SELECT DISTINCT extract(engine_full, 'SETTINGS.*') FROM system.tables WHERE database = '{db}' AND startsWith(name, 'orders')";

/// Applies the publication, and holds its first ALTER with these words.
pub(super) async fn held_at(s: &Stage, publication: &Publication, words: &str) -> Result<Installed> {
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Alter).containing(words))?;
    s.env.publish(publication).await?;
    held.reached(1, SOON).await.map(|()| held)
}

/// A publication of the first month of `events`, which no writer touches.
async fn first_month(s: &Stage, suffix: u32) -> Result<Publication> {
    let table = format!("events__part_{suffix}");
    s.merge_tree(&table, EVENTS, "", crate::rebuild::bed::OLD).await?;
    s.on_first(&format!("INSERT INTO {{db}}.{table} VALUES ({suffix}, 1, '2026-01-15 00:00:00')")).await?;
    let publication =
        Publication { name: format!("{}-{suffix}", s.database), target: "events".into(), ..s.publication(1) };
    Ok(publication.candidate(&table).with(json!({"partitions": ["202601"], "accept": ["StaleViews"]})))
}

async fn with_views(s: &mut Stage) -> Result<()> {
    s.platform(|cluster| cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"])).await?;
    grant(s).await?;
    s.events().await
}

// proves: T-6
pub async fn other_writers(s: &mut Stage) -> Result<()> {
    with_views(s).await?;
    s.inlets().await?;
    let writers = s.writers(&["spread", "stored", "nothing", "buffered"]).await?;
    for suffix in 1..=2 {
        publish(s, &first_month(s, suffix).await?, "Succeeded", "").await?;
        writers.all_get_in().await?;
    }
    let written = writers.stop().await?;
    expect("refused inserts", &written.refusals, &0)?;
    written.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await
}

// proves: T-6
pub async fn kafka(s: &mut Stage) -> Result<()> {
    // The build of 24.8 that the tests use consumes nothing.
    if s.lane == Lane::V24_8 {
        return Ok(());
    }
    with_views(s).await?;
    let broker = Kafka::start(&s.env.work.subdir(&s.database)?).await?;
    let engine = format!("({EVENTS}) ENGINE = Kafka('{}', '{{db}}', 'all', 'JSONEachRow')", broker.address);
    s.create("TABLE", "topic", &engine).await?;
    let producer = Writer {
        client: s.env.cluster.member(0)?.client(),
        table: format!("{}.topic", s.database),
        settings: &[],
    };
    let writers = Writers::start(vec![producer], Duration::from_millis(300));
    writers.acknowledged(1).await?;
    s.create("MATERIALIZED VIEW", "feed", "TO {db}.events AS SELECT * FROM {db}.topic").await?;
    s.everywhere_gives("SELECT count() > 0 FROM {db}.events WHERE id > 1e9", "1").await?;
    publish(s, &first_month(s, 1).await?, "Succeeded", "").await?;
    writers.stop().await?.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await?;
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}.topic SYNC", s.database)).await
}

/// The table gets its own values back, and its twin has no others.
// proves: T-6
pub async fn own_settings(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    for (table, id) in [("orders", 1), ("orders__part_1", 2)] {
        s.merge_tree(table, COLUMNS, "", &format!("{KEYS} SETTINGS max_delay_to_insert = 7")).await?;
        s.on_first(&format!("INSERT INTO {{db}}.{table} (id) VALUES ({id})")).await?;
    }
    let before = s.on_first(ENGINES).await?;
    let publication = s.publication(1).candidate("orders__part_1").with(json!({"partitions": ["0"]}));
    let set = s
        .env
        .rule(s.fault(Fault::HoldAnswer, StatementKind::Alter).containing("min_delay_to_insert_ms ="))?;
    s.env.publish(&publication).await?;
    set.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    set.release();
    s.env.operator(0)?.restart().await?;
    ends(s, &publication, "Succeeded", "").await?;
    has_ids(s, "orders", "2").await?;
    s.everywhere_gives(ENGINES, &before).await
}

// proves: T-6, R-8
pub async fn escaping_query(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    let publication = candidate(s, "part_1", 2).await?;
    let held = held_at(s, &publication, "parts_to_delay_insert").await?;
    let insert = SlowWrite::insert(s, 7, &[("parts_to_delay_insert", "500")]).await?;
    held.release();
    let names_it = |object: &Value| says(&object["status"]["error"], "sets parts_to_delay_insert").ok();
    s.wait(&publication.name, "a wait for the insert", names_it).await?;
    insert.end(s).await?;
    ends(s, &publication, "Failed", "SUPERSEDED").await?;
    has_ids(s, "orders", "1 7").await?;
    s.everywhere_gives(ENGINES, "SETTINGS index_granularity = 8192").await?;

    expect_states(&prune(s, &["--older-than", "0", "--yes"], 0).await?, &[("orders__part_1", "Dropped")])?;
    s.everywhere_gives(
        "SELECT name FROM system.tables WHERE database = '{db}' AND name LIKE 'orders%'",
        "orders",
    )
    .await?;
    has_ids(s, "orders", "1 7").await?;
    publish(s, &candidate(s, "part_2", 3).await?, "Succeeded", "").await?;
    has_ids(s, "orders", "3").await
}

/// ClickHouse delays no insert into a table without parts.
// proves: T-6
pub async fn without_parts(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[]).await?;
    let publication = candidate(s, "part_1", 2).await?;
    let held = held_at(s, &publication, "`orders` REPLACE PARTITION").await?;
    let refused = s.on_first("INSERT INTO {db}.orders (id) VALUES (7)").await.is_err();
    held.release();
    expect("the insert is refused", &refused, &true)?;
    ends(s, &publication, "Succeeded", "").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (7)").await?;
    has_ids(s, "orders", "2 7").await
}

// proves: T-6
pub async fn attach(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1, 7]).await?;
    s.on_first("ALTER TABLE {db}.orders DETACH PARTITION 0").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (3)").await?;
    let publication = candidate(s, "part_1", 2).await?;
    let held = held_at(s, &publication, "`orders` REPLACE PARTITION").await?;
    s.on_first("ALTER TABLE {db}.orders ATTACH PARTITION 0").await?;
    held.release();
    says(&ends(s, &publication, "Failed", "LATE_WRITES").await?["status"]["error"], "was erased")
}

// proves: X-6
pub async fn rollback(s: &mut Stage) -> Result<()> {
    grant(s).await?;
    build(s, "orders", &[1]).await?;
    publish(s, &candidate(s, "part_1", 2).await?, "Succeeded", "").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (1007)").await?;
    command(s, "rollback", &[], 0).await?;
    has_ids(s, "orders", "1 1007").await?;

    publish(s, &candidate(s, "part_2", 3).await?, "Succeeded", "").await?;
    s.on_first("INSERT INTO {db}.orders (id) VALUES (7)").await?;
    has_ids(s, "orders", "3 7 1007").await?;
    says(&json!(command(s, "rollback", &[], 1).await?), "--hide-new-rows")?;
    command(s, "rollback", &["--hide-new-rows"], 0).await?;
    has_ids(s, "orders", "1 1007").await
}
