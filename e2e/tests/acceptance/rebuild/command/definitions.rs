//! The new table has the definition that the options ask for, or the command says what to do instead.

use super::places::printed;
use crate::commands::cli::text;
use crate::rebuild::bed::USER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::{Value, json};

const COLUMNS: &str = "id UInt64, created DateTime";
const SUMS: &str = "SELECT count(), sum(id), min(created) = max(created) FROM {db}.events";
const ENGINE: &str = "SELECT engine FROM system.tables WHERE database = '{db}' AND name = 'events'";

/// A plain table with the ids 0 to 99 on every server.
async fn plain_table(s: &Stage) -> Result<()> {
    s.create("TABLE", "events", &format!("({COLUMNS}) ENGINE = MergeTree ORDER BY id")).await?;
    let insert = format!("INSERT INTO {}.events SELECT number, now() FROM numbers(100)", s.database);
    s.env.cluster.sql_everywhere(&insert).await
}

pub async fn replication(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    plain_table(s).await?;
    let file =
        format!("CREATE TABLE t ({COLUMNS}) ENGINE = ReplicatedMergeTree('/ignored', 'r') ORDER BY id");
    let file = s.env.work.write("replicated.sql", file)?.display().to_string();
    let steps: [(&[&str], _, _); 5] = [
        (&["--engine", "ReplicatedMergeTree"], "becomes replicated", "ReplicatedMergeTree"),
        (&["--undo"], "no longer replicated", "MergeTree"),
        (&["--definition", &file], "becomes replicated", "ReplicatedMergeTree"),
        (&["--undo"], "no longer replicated", "MergeTree"),
        (
            &["--engine", "ReplicatedReplacingMergeTree(created)"],
            "becomes replicated",
            "ReplicatedReplacingMergeTree",
        ),
    ];
    for (options, words, engine) in steps {
        s.rebuild_command(&[&["events"], options].concat(), 0, &[words]).await?;
        s.everywhere_gives(ENGINE, engine).await?;
        s.everywhere_gives(SUMS, "100\t4950\t1").await?;
        for _ in 0..2 {
            s.on_first("INSERT INTO {db}.events VALUES (100, 1)").await?;
        }
        if !engine.contains("Replacing") {
            let stored = s.on_first("SELECT count() FROM {db}.events WHERE id = 100").await?;
            expect("the rows of two equal inserts", &stored.as_str(), &"2")?;
        }
        s.on_first("ALTER TABLE {db}.events DELETE WHERE id = 100 SETTINGS mutations_sync = 2").await?;
    }
    let replicas = "SELECT total_replicas FROM system.replicas WHERE database = '{db}' AND table = 'events'";
    s.everywhere_gives(replicas, "1").await
}

// proves: Y-16
pub async fn shorter_ttl(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.create(
        "TABLE",
        "events",
        &format!("({COLUMNS}) ENGINE = MergeTree ORDER BY id TTL created + INTERVAL 10 YEAR"),
    )
    .await?;
    s.on_first(
        "INSERT INTO {db}.events SELECT number, now() - toIntervalHour(24 * number + 12) FROM numbers(1000)",
    )
    .await?;
    let file =
        format!("CREATE TABLE t ({COLUMNS}) ENGINE = MergeTree ORDER BY id TTL created + INTERVAL 30 DAY");
    let file = s.env.work.write("shorter.sql", file)?.display().to_string();
    s.rebuild_command(&["events", "--definition", &file], 1, &["--accept LostHistory"]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "1000").await?;
    s.rebuild_command(&["events", "--definition", &file, "--accept", "LostHistory"], 0, &[]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "30").await
}

pub async fn separate_copies(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["unreplicatedTargets"] = json!(true)).await?;
    plain_table(s).await?;
    let output = s.run_rebuild(&["events", "--engine", "ReplicatedMergeTree", "--yes"]).await?;
    let said = text(&output);
    let names_the_steps =
        ["events__pub_new", "accept.unreplicatedTargets"].iter().all(|it| said.contains(it));
    expect(&said, &(output.status.code(), names_the_steps), &(Some(1), true))?;

    // Without a login, the command leaves the definition to the operator.
    s.grant_besides("--rebuild-creates").await?;
    let mut object =
        s.rebuild_manifest(&s.database, &json!({"definition": {"engine": "ReplicatedMergeTree"}}));
    object["spec"].as_object_mut().unwrap().remove("candidate");
    s.env.apply(&object).await?;
    let says = |status: &Value| status["conditions"].to_string().contains("each have a separate copy");
    s.rebuild_status(&s.database, "the separate copies", says).await?;
    s.cancel_rebuild().await?;

    // Whole seconds order the writes to a plain table and the creation of its candidate.
    let is_older = "SELECT max(modification_time) < now() FROM system.parts WHERE database = '{db}' AND table = 'events'";
    s.everywhere_gives(is_older, "1").await?;
    s.merge_tree("events__pub_new", COLUMNS, "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events__pub_new SELECT * FROM {db}.events").await?;
    s.shell(&format!("{} --timeout 2m", printed(&said, " publish ")?)).await?;
    s.everywhere_gives(ENGINE, "ReplicatedMergeTree").await?;
    s.everywhere_gives(SUMS, "100\t4950\t1").await
}

pub async fn dictionary_ttl(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let database = &s.database;
    let source =
        "(id UInt64, days UInt32 DEFAULT 9000) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)";
    s.create("DICTIONARY", "retention", source).await?;
    let ttl = format!("TTL created + toIntervalDay(dictGet('{database}.retention', 'days', id))");
    let create = format!(
        "CREATE TABLE {database}.events ON CLUSTER main ({COLUMNS}) ENGINE = ReplicatedMergeTree ORDER BY id {ttl}"
    );
    s.env.cluster.member(0)?.sql_with(&create, &[("allow_suspicious_ttl_expressions", "1")]).await?;
    s.on_first("INSERT INTO {db}.events SELECT number, now() FROM numbers(100)").await?;

    // This TTL would delete every row.
    let file =
        format!("CREATE TABLE t ({COLUMNS}) ENGINE = MergeTree ORDER BY id TTL now() - INTERVAL 1 DAY");
    let file = s.env.work.write("ttl.sql", file)?.display().to_string();
    s.rebuild_command(&["events", "--definition", &file], 1, &["allow_suspicious_ttl_expressions = 1"])
        .await?;

    s.env.cluster.sql_everywhere(&format!("GRANT dictGet ON {database}.retention TO {USER}")).await?;
    let grant = "the rebuildUser needs the grant dictGet";
    s.rebuild_command(&["events", "--order-by", "created, id"], 0, &[grant]).await?;
    let kept = "SELECT sorting_key, engine_full LIKE '%TTL%dictGet%' FROM system.tables WHERE database = '{db}' AND name = 'events'";
    s.everywhere_gives(kept, "created, id\t1").await?;
    s.everywhere_gives(SUMS, "100\t4950\t1").await
}
