//! What REPLACE PARTITION would refuse, or would copy wrongly.

use super::{
    AFTER, BEFORE, SOURCE, create, expect_published, expect_rows, grant, insert, retaining, roll_back, says,
    succeeds, tables, until_error, usual,
};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, Lane, SHARDED};
use publication_e2e::poll::{Seen, eventually};
use serde_json::json;

async fn create_with(s: &Stage, table: &str, engine: &str, clauses: &str) -> Result<()> {
    let definition = format!("({COLUMNS}) ENGINE = {engine} PARTITION BY intDiv(id, 100) {clauses}");
    s.env.cluster.create_table(&s.database, table, &definition).await
}

// proves: T-2
pub async fn lookalikes(s: &mut Stage) -> Result<()> {
    const FIXED: &str = "ORDER BY id SETTINGS index_granularity_bytes = 0, min_bytes_for_wide_part = 0";
    let (cluster, db) = (&s.env.cluster, &s.database);
    grant(s).await?;
    let refused = async |target: &str, id: &str, rows: u64, words: &str| {
        let fields = json!({"target": target, "candidate": format!("{target}__part_1"), "partitions": [id]});
        let mut publication = s.publication(rows).with(fields);
        publication.name.push_str(target);
        s.env.publish(&publication).await?;
        until_error(s, &publication.name, "CANDIDATE_INVALID", words).await
    };
    for (target, its, candidates, words) in [
        ("a", "PRIMARY KEY id ORDER BY id", "ORDER BY id", "it lacks the clause PRIMARY KEY"),
        ("b", "ORDER BY id", "PRIMARY KEY id ORDER BY id", "it has the extra clause PRIMARY KEY"),
        ("c", "ORDER BY tuple(id)", "ORDER BY id", "another text in the clause ORDER BY"),
        ("d", FIXED, "ORDER BY id", "its index_granularity_bytes differs"),
        // The server takes these parts, and then reads one row of two.
        ("e", &format!("{FIXED}, index_granularity = 1"), FIXED, "its index_granularity differs"),
    ] {
        let candidate = format!("{target}__part_1");
        create_with(s, target, SHARDED, its).await?;
        create_with(s, &candidate, SHARDED, candidates).await?;
        insert(s, 0, &candidate, &[1], ("new", 2)).await?;
        refused(target, "1", 2, words).await?;
    }

    // The day of these candidates begins nine hours before the target's.
    for (target, columns, key) in [
        ("f", "at DateTime", "toYYYYMMDD(at)"),
        ("g", "at DateTime64(3), day Date MATERIALIZED toDate(at)", "day"),
    ] {
        let create = |name: &str| {
            let path = format!("'/clickhouse/tables/{db}/{name}', '{{replica}}'");
            format!(
                "CREATE TABLE {db}.{name} UUID '{}' ({columns}) ENGINE = ReplicatedMergeTree({path}) PARTITION BY {key} ORDER BY tuple()",
                uuid::Uuid::new_v4()
            )
        };
        cluster.sql_everywhere(&create(target)).await?;
        let candidate = create(&format!("{target}__part_1"));
        for member in &cluster.members {
            member.sql_with(&candidate, &[("session_timezone", "Asia/Tokyo")]).await?;
        }
        let load = format!(
            "INSERT INTO {db}.{target}__part_1 SELECT toDateTime(1767193200 + 3600 * number) FROM numbers(24)"
        );
        cluster.sql(0, &load).await?;
        refused(target, "20260101", 24, "column at is in time zone Asia/Tokyo").await?;
    }
    expect("statements with an effect", &s.effects(), &0)
}

// proves: T-2, T-5
pub async fn pending_delete(s: &mut Stage) -> Result<()> {
    let (cluster, target) = (&s.env.cluster, format!("{}.{TARGET}", s.database));
    tables(s, SHARDED, &[0]).await?;
    grant(s).await?;
    // This one is in the parts already, and must stay in force.
    cluster.sql(0, &format!("DELETE FROM {target} WHERE id = 101")).await?;
    cluster.sql_everywhere(&format!("SYSTEM STOP MERGES {target}")).await?;
    cluster.sql(0, &format!("ALTER TABLE {target} DELETE WHERE id = 100")).await?;
    s.env.publish(&retaining(s, 4).with(json!({"discardWrites": true}))).await?;
    until_error(s, &s.name(), "TARGET_INVALID", "partition 1 of orders has an unfinished mutation").await?;
    expect("statements with an effect", &s.effects(), &0)?;
    cluster.sql_everywhere(&format!("SYSTEM START MERGES {target}")).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_published(s, AFTER, 1).await?;
    roll_back(s).await?;
    expect_published(s, "1:old=1 3:old=3", 1).await
}

// proves: N-2, T-2, T-5
pub async fn patches(s: &mut Stage, engine: &str) -> Result<()> {
    const UPDATABLE: &str = "ORDER BY id SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1, apply_patches_on_merge = 0";
    let (cluster, db) = (&s.env.cluster, &s.database);
    let update = async |table: &str, condition: &str, id: &str| {
        let update = format!("UPDATE {db}.{table} SET value = 'patched' WHERE {condition}");
        let settings =
            [("allow_experimental_lightweight_update", "1"), ("query_id", id), ("max_block_size", "1")];
        cluster.member(0)?.sql_with(&update, &settings).await
    };
    if s.lane == Lane::V24_8 {
        return expect("24.8 has no such UPDATE", &update(TARGET, "1", "none").await.is_err(), &true);
    }
    for (table, partitions, rows) in [(TARGET, [1, 3], ("old", 3)), (SOURCE, [1, 2], ("new", 2))] {
        create_with(s, table, engine, UPDATABLE).await?;
        insert(s, 0, table, &partitions, rows).await?;
        update(table, "id = 100", table).await?;
    }
    grant(s).await?;

    let endless =
        update(SOURCE, "id IN (SELECT number FROM system.numbers WHERE sleepEachRow(0.1))", "endless");
    let waits = async {
        eventually(SOON, "the UPDATE runs", || async {
            let found =
                cluster.sql(0, "SELECT count() FROM system.processes WHERE query_id = 'endless'").await?;
            Ok(Seen::when(found.trim() == "1", found))
        })
        .await?;
        s.env.publish(&retaining(s, 4).with(json!({"discardWrites": true}))).await?;
        until_error(s, &s.name(), "CANDIDATE_NOT_CONVERGED", "still being written by query endless").await
    };
    let killed = async {
        let waited = waits.await;
        cluster.sql(0, "KILL QUERY WHERE query_id = 'endless' SYNC").await.and(waited)
    };
    tokio::join!(endless, killed).1?;

    for (table, code) in [(SOURCE, "CANDIDATE_NOT_CONVERGED"), (TARGET, "TARGET_INVALID")] {
        let words = format!("partition 1 of {table} has a lightweight update that needs APPLY PATCHES");
        until_error(s, &s.name(), code, &words).await?;
        cluster.sql(0, &format!("ALTER TABLE {db}.{table} APPLY PATCHES")).await?;
    }
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_published(s, "1:new=1 1:patched=1 2:new=2 3:old=3", 1).await?;
    roll_back(s).await?;
    expect_published(s, "1:old=2 1:patched=1 3:old=3", 1).await
}

/// Admission does not compare `enable_mixed_granularity_parts`, so only the server refuses these parts.
// proves: T-4
pub async fn refused_statement(s: &mut Stage) -> Result<()> {
    create_with(s, TARGET, SHARDED, "ORDER BY id SETTINGS enable_mixed_granularity_parts = 0").await?;
    insert(s, 0, TARGET, &[1, 3], ("old", 3)).await?;
    create_with(s, SOURCE, SHARDED, "ORDER BY id SETTINGS index_granularity_bytes = 0").await?;
    insert(s, 0, SOURCE, &[1, 2], ("new", 2)).await?;
    grant(s).await?;
    s.env.publish(&retaining(s, 4)).await?;
    let object = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    let error = &object["status"]["error"];
    expect("code", &text(&error["code"]), &"FAILED_UNCHANGED")?;
    says(text(&error["remedy"]), "The target is free")?;
    // No twin: the other table is the candidate, under the name that the message gives.
    expect_published(s, BEFORE, 1).await?;
    let left = s.tables_of(1).await?.into_keys().find(|name| name != TARGET).unwrap_or_default();
    says(text(&error["message"]), &format!("before it changed orders; the new rows are in {left}"))?;
    expect_rows(s, &left, "1:new=2 2:new=2").await?;
    expect(
        "flaws of the receipt",
        &verified(s, &receipt(s, &s.name(), &[]).await?, true, 0).await?,
        &vec![],
    )?;

    create(s, "orders__part_2", SHARDED).await?;
    insert(s, 0, "orders__part_2", &[1, 2], ("new", 2)).await?;
    let mut next = usual(s, 4).candidate("orders__part_2");
    next.name.push_str("-next");
    succeeds(s, &next).await?;
    expect_published(s, AFTER, 2).await
}
