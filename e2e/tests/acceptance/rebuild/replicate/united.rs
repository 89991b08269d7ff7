//! Which rows the united table has, where the copies have deleted rows, or have filled columns from their own clocks.

use crate::rebuild::bed::LONG;
use crate::stage::{SOON, Stage};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

/// Gives the second member a backup of the first member's table.
async fn restore_on_second(s: &Stage, table: &str) -> Result<()> {
    let file = format!("File('{{db}}_{table}')");
    s.on_member(0, &format!("BACKUP TABLE {{db}}.{table} TO {file}")).await?;
    s.on_member(1, &format!("RESTORE TABLE {{db}}.{table} FROM {file}")).await.map(drop)
}

// proves: Y-21
pub async fn deleted_rows(s: &mut Stage) -> Result<()> {
    const ORDERS: &str =
        "(id UInt64, customer UInt64, version UInt64) ENGINE = ReplacingMergeTree(version) ORDER BY id";
    s.allow_replicate().await?;
    let rows = |table: &str, version: u32| {
        format!("INSERT INTO {{db}}.{table} SELECT number, number % 10, {version} FROM numbers(1000)")
    };
    for table in ["masked", "mutated", "intact"] {
        s.on_first(&format!("CREATE TABLE {{db}}.{table} {ORDERS}")).await?;
        s.on_first(&rows(table, 1)).await?;
        restore_on_second(s, table).await?;
    }
    let words = ["share keys and are not equal", "DELETE on the other copies", "DROP PARTITION ALL"];

    let delete = "DELETE FROM {db}.masked WHERE customer = 7";
    s.on_first(delete).await?;
    s.replicate_says("masked", 1, &words).await?;
    s.on_member(1, delete).await?;
    s.replicate_says("masked --accept RepeatedRows", 0, &[]).await?;
    s.everywhere_gives("SELECT count(), countIf(customer = 7) FROM {db}.masked FINAL", "900\t0").await?;

    // Every row has been replaced since the backup, so the copies share only keys.
    s.on_first(&rows("mutated", 2)).await?;
    s.on_first("ALTER TABLE {db}.mutated DELETE WHERE customer = 7 SETTINGS mutations_sync = 1").await?;
    s.on_first("OPTIMIZE TABLE {db}.mutated FINAL").await?;
    s.replicate_says("mutated", 1, &words).await?;
    s.on_member(1, "ALTER TABLE {db}.mutated DROP PARTITION ALL").await?;
    s.replicate_says("mutated", 0, &[]).await?;
    s.everywhere_gives("SELECT count(), countIf(customer = 7) FROM {db}.mutated FINAL", "900\t0").await?;

    s.on_both("ALTER TABLE {db}.intact MODIFY COLUMN customer UInt32").await?;
    s.replicate_says("intact", 0, &["comes back if another copy still has it"]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.intact FINAL", "1000").await
}

/// A DROP PARTITION leaves no trace, so only the rows of the copies tell.
// proves: Y-21
pub async fn dropped_partition(s: &mut Stage) -> Result<()> {
    const ORDERS: &str = "(id UInt64, customer UInt64, version UInt64) ENGINE = ReplacingMergeTree(version) PARTITION BY customer ORDER BY id";
    s.allow_replicate().await?;
    s.create("TABLE", "orders", ORDERS).await?;
    s.on_both("INSERT INTO {db}.orders SELECT number, number % 3, 1 FROM numbers(900)").await?;
    s.on_first("ALTER TABLE {db}.orders DROP PARTITION 2").await?;
    s.replicate_says("orders", 1, &["share keys and are not equal", "--accept RepeatedRows"]).await?;

    // The sample finds every key on both copies, but only one has the newer version of a row.
    s.on_member(1, "ALTER TABLE {db}.orders DROP PARTITION 2").await?;
    s.on_member(1, "INSERT INTO {db}.orders VALUES (0, 0, 2)").await?;
    s.replicate_says("orders", 1, &["share keys and are not equal"]).await?;

    s.on_first("INSERT INTO {db}.orders VALUES (0, 0, 2)").await?;
    s.on_first("OPTIMIZE TABLE {db}.orders FINAL").await?;
    s.replicate_says("orders", 0, &[]).await?;
    s.everywhere_gives("SELECT count(), countIf(customer = 2) FROM {db}.orders FINAL", "600\t0").await
}

// proves: Y-21
pub async fn only_keys(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    let tags =
        "(name String, kind UInt8) ENGINE = ReplacingMergeTree PARTITION BY kind ORDER BY (name, kind)";
    s.create("TABLE", "tags", tags).await?;
    for (member, first) in [(0, 0), (1, 50)] {
        let rows = format!("SELECT toString(number), number % 2 FROM numbers({first}, 100)");
        s.on_member(member, &format!("INSERT INTO {{db}}.tags {rows}")).await?;
    }
    s.replicate_says("tags --accept RepeatedRows", 0, &[]).await?;
    s.everywhere_gives("SELECT count(), sum(toUInt64(name)) FROM {db}.tags FINAL", "150\t11175").await?;

    // Rows with the same key can differ in a column of which the key has only a function.
    s.create("TABLE", "seen", "(at DateTime('UTC')) ENGINE = ReplacingMergeTree ORDER BY toDate(at)").await?;
    s.on_both("INSERT INTO {db}.seen VALUES (1)").await?;
    s.replicate_says("seen", 1, &["order of inserts"]).await.map(drop)
}

/// A client has sent each row to both servers.
// proves: Y-21
pub async fn stamped_versions(s: &mut Stage) -> Result<()> {
    const COLUMNS: &str = "id UInt64, version UInt64, note String, arrived DateTime64(6) DEFAULT now64(6)";
    s.allow_replicate().await?;
    for (table, key) in [("users", "id"), ("disputed", "id"), ("arrivals", "(id, arrived)")] {
        s.create("TABLE", table, &format!("({COLUMNS}) ENGINE = ReplacingMergeTree(version) ORDER BY {key}"))
            .await?;
        s.on_both(&format!(
            "INSERT INTO {{db}}.{table} (id, version, note) SELECT number, 1, 'a' FROM numbers(100)"
        ))
        .await?;
    }
    s.on_first("INSERT INTO {db}.users (id, version, note) VALUES (1, 2, 'b')").await?;
    s.replicate_says(
        "users --accept RepeatedRows",
        0,
        &["any one stays", "Not compared: the values of arrived"],
    )
    .await?;
    let read = "SELECT count(), countIf(note = 'b'), countIf(arrived > now() - 3600) FROM {db}.users FINAL";
    s.everywhere_gives(read, "100\t1\t100").await?;

    for (member, note) in ["b", "c"].iter().enumerate() {
        s.on_member(
            member,
            &format!("INSERT INTO {{db}}.disputed (id, version, note) VALUES (1, 2, '{note}')"),
        )
        .await?;
    }
    s.replicate_says("disputed", 1, &["different rows with the same key and version"]).await?;

    // With the time in the key, the two rows never merge.
    s.replicate_says("arrivals", 1, &["200 of 200 sampled", "--accept RepeatedRows"]).await?;
    s.replicate_says("arrivals --accept RepeatedRows", 0, &[]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.arrivals FINAL", "200").await
}

// proves: Y-21
pub async fn stamped_days(s: &mut Stage) -> Result<()> {
    const COLUMNS: &str = "(day Date DEFAULT toDate(now()), id UInt64, hits UInt64)";
    s.allow_replicate().await?;
    for (name, engine, merged) in [("totals", "SummingMergeTree", "FINAL"), ("rows", "MergeTree", "")] {
        let (daily, doubled) = (format!("daily_{name}"), format!("doubled_{name}"));
        for (table, days) in [(&daily, ["2026-03-01", "2026-03-02"]), (&doubled, ["2026-03-01"; 2])] {
            s.create("TABLE", table, &format!("{COLUMNS} ENGINE = {engine} ORDER BY (day, id)")).await?;
            for (member, day) in days.iter().enumerate() {
                let rows = format!("SELECT '{day}', number, 1 FROM numbers(500)");
                s.on_member(member, &format!("INSERT INTO {{db}}.{table} {rows}")).await?;
            }
        }
        s.replicate_says(&daily, 1, &["--accept RepeatedRows"]).await?;
        s.replicate_says(&format!("{daily} --accept RepeatedRows"), 0, &[]).await?;
        let read = format!("SELECT count(), sum(hits), uniqExact(day) FROM {{db}}.{daily} {merged}");
        s.everywhere_gives(&read, "1000\t1000\t2").await?;
        s.replicate_says(&format!("{doubled} --accept RepeatedRows"), 1, &["equal or nearly so"]).await?;
    }
    Ok(())
}

// proves: R-1, Y-21
pub async fn shrinking(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    for (table, engine) in [("events", "MergeTree"), ("log", "MergeTree"), ("keys", "ReplacingMergeTree(id)")]
    {
        s.create("TABLE", table, &format!("(id UInt64) ENGINE = {engine} ORDER BY id")).await?;
        s.on_member(0, &format!("INSERT INTO {{db}}.{table} SELECT number FROM numbers(100)")).await?;
        let first = if table == "keys" { 0 } else { 100 };
        s.on_member(1, &format!("INSERT INTO {{db}}.{table} SELECT number FROM numbers({first}, 200)"))
            .await?;
    }
    for (table, accept, rows) in [("log", "", "300"), ("keys", " --accept RepeatedRows", "200")] {
        s.replicate_says(&format!("{table}{accept} --max-shrink-percent 0"), 0, &[]).await?;
        let merged = if table == "keys" { "FINAL" } else { "" };
        s.everywhere_gives(&format!("SELECT count() FROM {{db}}.{table} {merged}"), rows).await?;
    }

    // The second copy grows while the check waits, and no further row reaches the new table.
    let counting = Rule::new(Fault::HoldRequest).containing("__publication_rows").containing(".`events`");
    let counting = s.env.rule(counting.lasting())?;
    let checks = json!([{"name": "size", "maxShrinkPercent": 10}]);
    s.rebuild(json!({"replicate": {}, "candidate": null, "checks": checks})).await?;
    counting.reached(1, LONG).await?;
    let copying = Rule::new(Fault::HoldRequest).containing(format!("INSERT INTO `{}`.`events__", s.database));
    let copying = s.env.rule(copying.lasting())?;
    s.on_member(1, "INSERT INTO {db}.events SELECT number FROM numbers(300, 700)").await?;
    counting.release();
    let messages = ["get", "clusterpublications", "-A", "-o", "jsonpath={..status..message}"];
    eventually(SOON, "the check fails", || async {
        let said = s.env.control_plane.kubectl(messages).await?;
        Ok(Seen::when(said.contains("700 rows fewer than the live table"), said))
    })
    .await?;
    copying.release();
    s.cancel_rebuild().await
}
