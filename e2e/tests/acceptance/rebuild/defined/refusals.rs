//! A definition that is refused changes nothing.

use super::{CANDIDATES, UUID};
use crate::rebuild::bed::ROWS;
use crate::rebuild::trial::{error_names, has_outcome, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::proxy::StatementKind;
use publication_e2e::writers::EVENTS;
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

fn sql(more_columns: &str, rest: &str) -> Value {
    json!({"sql": format!("CREATE TABLE events ({EVENTS}{more_columns}) ENGINE = {rest}")})
}

async fn stops(s: &Stage, spec: Value, outcome: &str, words: &[&str]) -> Result<()> {
    let status = s.outcome_of(&s.define("", spec.clone()).await?).await?;
    for word in words {
        stops_with(&status, outcome, word).map_err(|error| Error::other(spec.to_string(), error))?;
    }
    s.cancel_rebuild().await?;
    s.everywhere_gives(CANDIDATES, "0").await
}

// proves: Y-16
pub async fn bad_input(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events_alone().await?;
    let (before, db) = (s.on_first(UUID).await?, &s.database);
    let ending = |text: &str| sql("", &format!("MergeTree ORDER BY at {text}"));
    let column = |text: &str| sql(&format!(", {text}"), "MergeTree ORDER BY at");
    for (definition, words) in [
        (ending(&format!(";\n-- +goose Down\nDROP TABLE {db}.events;")), "begins in line 3"),
        (ending(&format!("TTL at PARALLEL WITH DROP TABLE {db}.events")), "one CREATE TABLE"),
        (
            json!({"sql": format!("DROP TABLE {db}.events; {}", ending("")["sql"].as_str().unwrap())}),
            "one CREATE TABLE",
        ),
        (ending(&format!("AS SELECT * FROM {db}.events")), "without AS"),
        (json!({"sql": format!("CREATE TABLE t CLONE AS {db}.events")}), "without AS"),
        (sql("", "Memory"), "MergeTree family"),
        (ending("SETTINGS disk = disk(type = local, path = 'elsewhere/')"), "inline disk"),
        (ending("SETTINGS storage_policy = 'cold'"), "storage_policy"),
        (ending("COMMENT 'a' SETTINGS allow_suspicious_ttl_expressions = 1"), ""),
        (
            sql("", "ReplicatedMergeTree('/clickhouse/tables/{shard}/orders', '{replica}') ORDER BY at"),
            "Keeper path",
        ),
        (column("a String DEFAULT dictGet('d.salaries', 'amount', id)"), "a dictionary"),
        (column("a UInt64 DEFAULT (SELECT count() FROM system.users)"), "another table"),
        (column("CONSTRAINT c CHECK id IN system.one"), "another table"),
        (column("a String MATERIALIZED hostName()"), "hostName()"),
        (ending("TTL now() - INTERVAL 1 DAY"), "now()"),
        (json!({"orderBy": "id) TTL (at"}), "brackets"),
        (json!({"partitionBy": "at at at"}), "cannot parse"),
        (json!({"orderBy": "userid, at"}), "names userid"),
        (json!({"engine": "Log"}), "MergeTree family"),
    ] {
        let field = format!("definition.{}:", definition.as_object().unwrap().keys().next().unwrap());
        stops(s, json!({"definition": definition}), "Blocked", &[&field, words]).await?;
    }
    let mut sent = s.env.records();
    sent.retain(|it| {
        it.statement.kind == StatementKind::Create && it.statement.text.contains(&format!("`{db}`"))
    });
    expect("the CREATEs of the operator", &sent.len(), &0)?;
    for spec in [json!({}), json!({"definition": {"sql": "x", "orderBy": "at"}})] {
        let refusal = s.define("", spec).await.unwrap_err().to_string();
        expect(&refusal, &refusal.contains("spec.definition"), &true)?;
    }

    stops(s, json!({"definition": {"orderBy": "at"}}), "Blocked", &["--rebuild-creates"]).await?;
    s.grant_besides("--rebuild-creates").await?;
    stops(
        s,
        json!({"definition": {"orderBy": "toDate(misspelt)"}}),
        "Failed",
        &["definition.orderBy:", "47"],
    )
    .await?;
    let fewer = json!({"sql": "(id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id"});
    stops(s, json!({"definition": fewer}), "Failed", &["dropColumns"]).await?;
    expect("the table", &s.on_first(UUID).await?, &before)?;
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await
}

// proves: Y-16
pub async fn new_ttl(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.merge_tree("events", EVENTS, "", "ORDER BY id").await?;
    s.on_first(
        "INSERT INTO {db}.events SELECT number, 1, now() - toIntervalDay(number * 100) FROM numbers(4)",
    )
    .await?;
    let keeping = |days: u32| json!({"definition": sql("", &format!("MergeTree ORDER BY id TTL at + INTERVAL {days} DAY"))});
    let accept = json!({"accept": ["LostHistory"]});

    // The candidate was made before this ALTER, and would undo it.
    s.define("", keeping(150)).await?;
    s.rebuild_says("Blocked", "LostHistory").await?;
    let second = s.define("-second", json!({"definition": {}})).await?;
    s.rebuild_status(&second, "a wait", |status| error_names(status, "to start or to end")).await?;
    s.on_first("ALTER TABLE {db}.events MODIFY COMMENT 'kept'").await?;
    s.change_rebuild(accept.clone()).await?;
    s.rebuild_says("Failed", "it was altered").await?;
    has_outcome(&s.outcome_of(&second).await?, &["Succeeded"])?;
    s.everywhere_gives(CANDIDATES, "0").await?;
    s.cancel_rebuild().await?;

    s.define("", keeping(150)).await?;
    s.rebuild_says("Blocked", "LostHistory").await?;
    s.change_rebuild(accept).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.cancel_rebuild().await?;
    s.on_first("OPTIMIZE TABLE {db}.events FINAL").await?;
    s.repeats(keeping(150)).await?;
    stops(s, keeping(50), "Blocked", &["LostHistory"]).await?;
    s.define("", keeping(250)).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT groupArray(id) FROM {db}.events", "[0,1]").await
}

// proves: Y-16
pub async fn columns(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.events_alone().await?;
    let spec = json!({"definition": {"orderBy": "at"}, "columns": {"id": "id * 100"}});
    stops(s, spec, "Blocked", &["a second time"]).await?;
    s.everywhere_gives("SELECT max(id) + 1 FROM {db}.events", &ROWS.to_string()).await
}

// proves: Y-16
pub async fn undropped(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.merge_tree("events", EVENTS, "", "ORDER BY id").await?;
    let same = sql("", "MergeTree ORDER BY id");
    stops(s, json!({"definition": same, "dropColumns": ["user_id"]}), "Failed", &["dropColumns"]).await?;
    let file = s.env.work.write("same.sql", same["sql"].as_str().unwrap())?.display().to_string();
    let args = ["events", "--definition", &file, "--drop-column", "user_id", "--if-changed"];
    s.rebuild_command(&args, 1, &["still has the column"]).await
}

// proves: Y-16
pub async fn column_of_a_ttl(s: &mut Stage) -> Result<()> {
    const COLUMNS: &str =
        "id UInt64, at DateTime('UTC'), born DateTime('UTC'), due Date DEFAULT toDate(born) + 9";
    const KEYS: &str = "ORDER BY id TTL greatest(toDate(at), due) + INTERVAL 1 DAY";
    s.allow_definitions().await?;
    s.merge_tree("events", COLUMNS, "", KEYS).await?;
    for (old, new) in [
        ("at DateTime('UTC')", "at DateTime('America/Lima')"),
        ("at DateTime('UTC')", "at Date"),
        ("born DateTime('UTC')", "born DateTime('America/Lima')"),
        ("+ 9", "+ 1"),
    ] {
        let sql = format!("({}) ENGINE = MergeTree {KEYS}", COLUMNS.replace(old, new));
        stops(s, json!({"definition": {"sql": sql}}), "Blocked", &["LostHistory"]).await?;
    }
    Ok(())
}
