//! Rows and keys that are on several copies.

use super::spec;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

const LOG: &str = "(id UInt64, at DateTime, note Nullable(String)) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id";
const VERSIONS: &str =
    "(id UInt64, version UInt64, note String) ENGINE = ReplacingMergeTree(version) ORDER BY id";

/// So many rows of this month of 2026, from this id on.
fn logged(table: &str, month: u32, first: u64, rows: u64) -> String {
    format!(
        "INSERT INTO {{db}}.{table} SELECT number, makeDateTime(2026, {month}, 5, 0, 0, 0), NULL FROM numbers({first}, {rows})"
    )
}

impl Stage {
    pub(super) async fn on_both(&self, statement: &str) -> Result<()> {
        self.on_member(0, statement).await?;
        self.on_member(1, statement).await.map(drop)
    }
}

// proves: Y-21
pub async fn plain_rows(s: &mut Stage) -> Result<()> {
    // Such a database runs most statements on every replica, which the remedy must not.
    s.replicated_database().await?;
    s.allow_replicate().await?;
    // The history was restored to each replica, and only later rows differ. The sample has only some rows of this table.
    s.create("TABLE", "restored", LOG).await?;
    s.on_both(&logged("restored", 1, 0, 400_000)).await?;
    s.on_member(0, &logged("restored", 2, 400_000, 100)).await?;
    s.on_member(1, &logged("restored", 2, 500_000, 200)).await?;
    s.replicate_says(
        "restored --accept RepeatedRows",
        1,
        &["equal or nearly so", "DROP PARTITION", "400200 rows"],
    )
    .await?;
    // This is the guide's remedy, which must keep the row that only the second copy has.
    s.on_member(1, &logged("restored", 1, 900_000, 1)).await?;
    let second = s.env.cluster.member(1)?;
    let ((user, password), port) = (second.login(), second.spec.tcp_port);
    s.on_first(&format!(
        "INSERT INTO {{db}}.restored SELECT * FROM remote('127.0.0.1:{port}', {{db}}.restored, '{user}', '{password}') \
         WHERE _partition_id = '202601' EXCEPT SELECT * FROM {{db}}.restored WHERE _partition_id = '202601'"
    ))
    .await?;
    s.on_member(1, "ALTER TABLE {db}.restored DROP PARTITION 202601").await?;
    s.replicate_says("restored", 0, &["0 of 200 sampled"]).await?;
    s.everywhere_gives("SELECT count(), uniqExact(id) FROM {db}.restored", "400301\t400301").await?;

    // A small partition is sampled too.
    s.create("TABLE", "retried", LOG).await?;
    s.on_member(0, &logged("retried", 1, 0, 600_000)).await?;
    s.on_both(&logged("retried", 3, 700_000, 3)).await?;
    s.replicate_says("retried", 1, &["6 of ", "--accept RepeatedRows"]).await?;
    s.replicate_says("retried --accept RepeatedRows", 0, &["3 of 3 sampled"]).await?;
    s.everywhere_gives("SELECT count(), uniqExact(id) FROM {db}.retried", "600006\t600003").await?;

    let stamped = "(id UInt64, token UUID DEFAULT generateUUIDv4(), seen DateTime64(6)) ENGINE = MergeTree ORDER BY (seen, id)";
    s.create("TABLE", "stamped", stamped).await?;
    s.create("TABLE", "inlet", "(id UInt64) ENGINE = Null").await?;
    s.create("MATERIALIZED VIEW", "stamp", "TO {db}.stamped AS SELECT id, now64(6) AS seen FROM {db}.inlet")
        .await?;
    s.on_both("INSERT INTO {db}.inlet SELECT number FROM numbers(100)").await?;
    s.replicate_says("stamped --accept RepeatedRows", 1, &["equal or nearly so"]).await?;

    // Without their times, most of these events agree by chance. That needs the risk, and does not make the copies equal.
    s.create(
        "TABLE",
        "clicks",
        "(at DateTime64(6) DEFAULT now64(6), page UInt8) ENGINE = MergeTree ORDER BY at",
    )
    .await?;
    s.on_member(0, "INSERT INTO {db}.clicks (page) SELECT number % 5 FROM numbers(100)").await?;
    s.on_member(1, "INSERT INTO {db}.clicks (page) SELECT number % 5 FROM numbers(120)").await?;
    s.replicate_says("clicks --accept RepeatedRows --dry-run", 0, &["which each server fills itself: at"])
        .await
        .map(drop)
}

// proves: Y-21
pub async fn merged_rows(s: &mut Stage) -> Result<()> {
    // The new engine has no Keeper path there, so its first argument is a column.
    s.replicated_database().await?;
    s.allow_replicate().await?;
    s.create("TABLE", "profiles", VERSIONS).await?;
    s.on_both("INSERT INTO {db}.profiles SELECT number, 1, 'first' FROM numbers(100)").await?;
    s.on_member(0, "INSERT INTO {db}.profiles VALUES (1, 3, 'newest'), (2, 2, 'older'), (3, 2, 'one')")
        .await?;
    s.on_member(1, "INSERT INTO {db}.profiles VALUES (1, 2, 'older'), (2, 3, 'newest'), (3, 2, 'another')")
        .await?;
    let said = s
        .replicate_says(
            "profiles --accept RepeatedRows",
            1,
            &["different rows with the same key and version"],
        )
        .await?;
    let listing =
        said.split("This lists the keys: ").nth(1).and_then(|it| it.rsplit_once(" (ROW_COUNT")).unwrap().0;
    expect(listing, &s.on_first(listing).await?.starts_with("(3)"), &true)?;
    s.on_member(0, "DELETE FROM {db}.profiles WHERE note = 'one'").await?;
    s.replicate_says("profiles --accept RepeatedRows", 0, &[]).await?;
    let notes = "SELECT count(), groupArrayIf(note, id IN (1, 2, 3)) FROM (SELECT * FROM {db}.profiles FINAL ORDER BY id)";
    s.everywhere_gives(notes, "100\t['newest','newest','another']").await?;

    // These copies have the same totals, although only one has merged its rows.
    s.create(
        "TABLE",
        "totals",
        "(id UInt64, hits UInt64, spent Float64) ENGINE = SummingMergeTree ORDER BY id",
    )
    .await?;
    s.on_member(1, "SYSTEM STOP MERGES {db}.totals").await?;
    for _ in 0..3 {
        s.on_both("INSERT INTO {db}.totals SELECT number, 1, number / 10 FROM numbers(100)").await?;
    }
    s.on_member(0, "OPTIMIZE TABLE {db}.totals FINAL").await?;
    s.replicate_says("totals --accept RepeatedRows", 1, &["equal or nearly so"]).await?;

    // No merge combines the time of the last update, as in the budgets of a gateway.
    let budgets = "(id UInt64, spent SimpleAggregateFunction(sum, UInt64), updated DateTime64(6) DEFAULT now64(6)) ENGINE = AggregatingMergeTree ORDER BY id";
    s.create("TABLE", "budgets", budgets).await?;
    for (member, spent) in [(0, 1), (0, 2), (1, 4)] {
        s.on_member(
            member,
            &format!("INSERT INTO {{db}}.budgets (id, spent) SELECT number, {spent} FROM numbers(10)"),
        )
        .await?;
    }
    s.replicate_says("budgets --accept RepeatedRows", 1, &["differ in updated", "--accept Deduplication"])
        .await?;
    s.replicate_says("budgets --accept RepeatedRows,Deduplication", 0, &["any one value of updated"]).await?;
    s.everywhere_gives("SELECT count(), sum(spent) FROM {db}.budgets FINAL", "10\t70").await?;

    for (table, engine) in [("latest", "ReplacingMergeTree"), ("sessions", "CollapsingMergeTree(sign)")] {
        s.create("TABLE", table, &format!("(id UInt64, sign Int8) ENGINE = {engine} ORDER BY id")).await?;
        s.on_member(0, &format!("INSERT INTO {{db}}.{table} VALUES (1, 1), (2, 1)")).await?;
        s.on_member(1, &format!("INSERT INTO {{db}}.{table} VALUES (3, 1)")).await?;
        s.replicate_says(&format!("{table} --accept RepeatedRows,Deduplication"), 1, &["order of inserts"])
            .await?;
    }
    s.on_member(0, "INSERT INTO {db}.latest VALUES (3, 1)").await?;
    s.on_member(1, "ALTER TABLE {db}.latest DROP PARTITION ALL").await?;
    s.replicate_says("latest", 0, &[]).await?;
    s.everywhere_gives("SELECT count() FROM {db}.latest FINAL", "3").await
}

/// Only the replicas of one shard share a table, so the rows and keys of another shard are no rivals.
// proves: Y-21
pub async fn on_other_shards(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    s.create("TABLE", "profiles", VERSIONS).await?;
    s.create("TABLE", "log", LOG).await?;
    for (member, note) in ["first shard", "first shard", "second shard"].iter().enumerate() {
        s.on_member(
            member,
            &format!("INSERT INTO {{db}}.profiles SELECT number, 1, '{note}' FROM numbers(10)"),
        )
        .await?;
        s.on_member(member, &logged("log", 1, member as u64 % 2 * 100, 100)).await?;
    }
    s.replicate_says("profiles", 0, &[]).await?;
    s.replicate_says("log", 0, &[]).await?;
    for (member, wanted) in
        ["10\tfirst shard\t200", "10\tfirst shard\t200", "10\tsecond shard\t100"].iter().enumerate()
    {
        let read = "SELECT count(), max(note), (SELECT count() FROM {db}.log) FROM {db}.profiles FINAL";
        expect(&format!("member {member}"), &s.on_member(member, read).await?.as_str(), wanted)?;
    }
    Ok(())
}

/// The old server is the second member, so the group that owns the candidate has no rows of its own.
// proves: Y-21
pub async fn with_an_empty_copy(s: &mut Stage) -> Result<()> {
    s.allow_replicate().await?;
    let table = "(id UInt64, views UInt32, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY id";
    s.on_member(
        1,
        &format!("CREATE TABLE {{db}}.events {table} SETTINGS non_replicated_deduplication_window = 50"),
    )
    .await?;
    s.on_member(1, "INSERT INTO {db}.events SELECT number, 1, 1 FROM numbers(100)").await?;
    s.on_member(1, "INSERT INTO {db}.events VALUES (1, 1, -1), (1, 2, 1), (2, 1, -1)").await?;
    s.rebuild(spec()).await?;
    let status = s.rebuild_says("Blocked", "does not exist on").await?;
    let message = status["errorDetails"].as_str().or(status["error"]["message"].as_str()).unwrap();
    s.change_rebuild(json!({"cutover": "Manual"})).await?;
    s.on_first(message.split_once("run there: ").unwrap().1).await?;
    s.wake_rebuild(&s.database).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;

    s.on_first("INSERT INTO {db}.events VALUES (3, 1, -1)").await?;
    s.rebuild_says("Blocked", "order of inserts").await?;
    s.on_first("ALTER TABLE {db}.events DROP PARTITION ALL").await?;
    s.on_member(1, "INSERT INTO {db}.events VALUES (3, 1, -1)").await?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    for _ in 0..2 {
        s.on_first("INSERT INTO {db}.events SETTINGS async_insert = 0 VALUES (500, 7, 1)").await?;
    }
    s.everywhere_gives("SELECT sum(sign), sum(views * sign) FROM {db}.events", "99\t106").await
}
