//! Y-1, Y-9: bad input is refused before the target is touched.

use super::bed::{NEW, USER};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::writers::EVENTS;
use serde_json::json;

const TARGET: &str =
    "SELECT create_table_query FROM system.tables WHERE database = '{db}' AND name = 'events'";

async fn refused(s: &Stage, candidate: &str, words: &str) -> Result<()> {
    let before = s.on_first(TARGET).await?;
    s.rebuild(json!({"candidate": format!("events__pub_{candidate}")})).await?;
    s.rebuild_says("Blocked", words).await?;
    expect(&format!("the target after: {words}"), &s.on_first(TARGET).await?, &before)?;
    s.cancel_rebuild().await
}

// proves: Y-1, Y-2, Y-4, Y-9
pub async fn before_the_start(s: &mut Stage) -> Result<()> {
    s.events().await?;
    refused(s, "new", "has no rebuildUser").await?;
    s.allow_rebuilds(|cluster| cluster["spec"]["accept"]["dependents"] = json!([])).await?;
    refused(s, "absent", "events__pub_absent does not exist").await?;

    s.merge_tree("events__pub_full", EVENTS, "", NEW).await?;
    s.on_first("INSERT INTO {db}.events__pub_full VALUES (1, 1, 1)").await?;
    refused(s, "full", "must be empty").await?;
    s.merge_tree("events__pub_short", "id UInt64, at DateTime", "", "ORDER BY id").await?;
    refused(s, "short", "does not store column user_id").await?;
    s.merge_tree("events__pub_summed", EVENTS, "Summing", NEW).await?;
    refused(s, "summed", "cannot prove that a SummingMergeTree").await?;
    s.merge_tree("events__pub_list", "id Array(UInt8), user_id UInt32, at DateTime", "", NEW).await?;
    refused(s, "list", "cannot be converted").await?;
    let path = s.env.cluster.members[0].spec.dir.join(&s.database);
    let full = format!("disk = disk(type = local, path = '{}/', keep_free_space_ratio = 1)", path.display());
    s.merge_tree("events__pub_cramped", EVENTS, "", &format!("{NEW} SETTINGS {full}")).await?;
    refused(s, "cramped", "add disk space").await?;

    let hiding = format!("CREATE ROW POLICY hides ON {{db}}.* USING id > 5 TO {USER}");
    let outside = "CREATE MATERIALIZED VIEW {db}.feed TO {db}.events AS SELECT * FROM {db}_other.source";
    let source = format!("CREATE TABLE {{db}}_other.source ({EVENTS}) ENGINE = MergeTree ORDER BY id");
    let memory = format!("CREATE TABLE {{db}}.memory ({EVENTS}) ENGINE = Memory");
    let obstacles: [(&[&str], &str, &str); 4] = [
        (&[&hiding], "DROP ROW POLICY hides ON {db}.*", "a row policy hides"),
        (&["CREATE DATABASE {db}_other", &source, outside], "DROP VIEW {db}.feed", "has no access to"),
        (
            &[&memory, &outside.replace("{db}_other.source", "{db}.memory")],
            "DROP VIEW {db}.feed",
            "cannot be paused",
        ),
        // The publication's own admission.
        (
            &["CREATE MATERIALIZED VIEW {db}.reader TO {db}.memory AS SELECT * FROM {db}.events"],
            "DROP VIEW {db}.reader",
            "accept.dependents",
        ),
    ];
    for (statements, removal, words) in obstacles {
        for statement in statements {
            s.on_first(statement).await?;
        }
        refused(s, "new", words).await?;
        s.on_first(removal).await?;
    }

    s.on_first(&format!("REVOKE SYSTEM FLUSH LOGS ON *.* FROM {PUBLISHER}")).await?;
    refused(s, "new", "SYSTEM FLUSH LOGS failed").await?;
    s.grant_rebuilds().await?;

    let unwaited =
        "INSERT INTO {db}.events SETTINGS async_insert = 1, wait_for_async_insert = 0 VALUES (1, 1, 1)";
    for statement in [unwaited, "SYSTEM FLUSH ASYNC INSERT QUEUE"] {
        s.on_first(statement).await?;
    }
    refused(s, "new", "add LostInserts to spec.accept").await?;
    let before = s.on_first(TARGET).await?;
    s.rebuild(json!({"accept": ["LostInserts"], "suspend": true})).await?;
    s.rebuild_says("", "the rebuild is suspended").await?;
    expect("the target of a suspended rebuild", &s.on_first(TARGET).await?, &before)?;

    // A cancelled rebuild leaves the target as it was, too.
    s.change_rebuild(json!({"suspend": false, "cutover": "Manual"})).await?;
    s.rebuild_is("phase", "CaughtUp").await?;
    s.cancel_rebuild().await?;
    s.everywhere_gives(TARGET, &before).await
}
