//! A definition that is refused changes nothing. These cases need the API server or the command. The others are in
//! `e2e/rebuilds/definitions/`.

use super::CANDIDATES;
use crate::rebuild::trial::{error_names, has_outcome, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::writers::EVENTS;
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

fn sql(rest: &str) -> Value {
    json!({"sql": format!("CREATE TABLE events ({EVENTS}) ENGINE = {rest}")})
}

async fn stops(s: &Stage, spec: Value, outcome: &str, words: &[&str]) -> Result<()> {
    let status = s.outcome_of(&s.define("", spec.clone()).await?).await?;
    for word in words {
        stops_with(&status, outcome, word).map_err(|error| Error::other(spec.to_string(), error))?;
    }
    s.cancel_rebuild().await?;
    s.everywhere_gives(CANDIDATES, "0").await
}

/// The CRD needs a candidate or a definition, and allows no key beside `sql`.
// proves: Y-16
pub async fn bad_input(s: &mut Stage) -> Result<()> {
    for spec in [json!({}), json!({"definition": {"sql": "x", "orderBy": "at"}})] {
        let refusal = s.define("", spec).await.unwrap_err().to_string();
        expect(&refusal, &refusal.contains("spec.definition"), &true)?;
    }
    Ok(())
}

// proves: Y-16
pub async fn new_ttl(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.merge_tree("events", EVENTS, "", "ORDER BY id").await?;
    s.on_first(
        "INSERT INTO {db}.events SELECT number, 1, now() - toIntervalDay(number * 100) FROM numbers(4)",
    )
    .await?;
    let keeping = |days: u32| json!({"definition": sql(&format!("MergeTree ORDER BY id TTL at + INTERVAL {days} DAY"))});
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
pub async fn undropped(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.merge_tree("events", EVENTS, "", "ORDER BY id").await?;
    let same = sql("MergeTree ORDER BY id");
    stops(s, json!({"definition": same, "dropColumns": ["user_id"]}), "Failed", &["dropColumns"]).await?;
    let file = s.env.work.write("same.sql", same["sql"].as_str().unwrap())?.display().to_string();
    let args = ["events", "--definition", &file, "--drop-column", "user_id", "--if-changed"];
    s.rebuild_command(&args, 1, &["still has the column"]).await
}
