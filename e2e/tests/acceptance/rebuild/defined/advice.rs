//! The statements that a refusal prints work while clients insert.

use crate::commands::cli::text;
use crate::rebuild::bed::QUEUED;
use crate::stage::{Stage, expect};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers};
use publication_e2e::{Error, Result};
use std::time::Duration;

/// Finds the first statement of a message that begins with these words.
pub fn statement<'a>(said: &'a str, start: &str) -> Result<&'a str> {
    let found = said.find(start).and_then(|at| said[at..].split_once(';'));
    found.map(|(statement, _)| statement).ok_or_else(|| Error::other(format!("no {start}"), said))
}

/// The writers' rows get their `trace` as text, from a view into the Distributed table.
// proves: Y-9
pub async fn uuid_below_distributed(s: &mut Stage) -> Result<()> {
    const TRACE: &str = "lower(hex(MD5(toString(id))))";
    const FOREGROUND: &[(&str, &str)] = &[("distributed_foreground_insert", "1")];
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", "id UInt64, trace FixedString(32)", "", "ORDER BY trace").await?;
    for (name, key) in [("spread", "id"), ("by_trace", "cityHash64(trace)")] {
        let engine = format!(
            "Distributed('main', '{{db}}', 'events', {key}) SETTINGS background_insert_max_sleep_time_ms = 1000"
        );
        s.create("TABLE", name, &format!("(id UInt64, trace String) ENGINE = {engine}")).await?;
    }
    s.create("TABLE", "sent", &format!("({EVENTS}) ENGINE = Null")).await?;
    s.create(
        "MATERIALIZED VIEW",
        "tracing",
        &format!("TO {{db}}.spread AS SELECT id, {TRACE} AS trace FROM {{db}}.sent"),
    )
    .await?;
    let (cluster, db) = (&s.env.cluster, &s.database);
    cluster
        .sql_everywhere(&format!("INSERT INTO {db}.events SELECT number AS id, {TRACE} FROM numbers(500)"))
        .await?;
    let each = cluster.members.iter().zip([QUEUED, FOREGROUND]);
    let each = each.map(|(member, settings)| Writer {
        client: member.client(),
        table: format!("{db}.sent"),
        settings,
    });
    let writers = Writers::start(each.collect(), Duration::from_secs(1));
    writers.all_get_in().await?;

    let file = s
        .env
        .work
        .write("uuid.sql", "(id UInt64, trace UUID) ENGINE = MergeTree ORDER BY trace")?
        .display()
        .to_string();
    let change = ["events", "--definition", &file];
    let said = text(&s.run_rebuild(&change).await?);
    for words in ["ChangedColumns", "--set trace=trace", &format!("leave trace a String in {db}.by_trace")] {
        expect(&said, &said.contains(words), &true)?;
    }
    let alter = statement(&said, "ALTER TABLE")?;
    // An insert in the foreground could reach one shard twice, but each of these has only one row.
    let more = ["--set", "trace=trace", "--accept", "ChangedColumns,RepeatedInserts"];
    s.rebuild_command(&[&change[..], &more].concat(), 0, &[alter]).await?;
    writers.acknowledged(6).await?;
    s.on_first(alter).await?;
    writers.acknowledged(6).await?;

    writers.stop().await?.exactly_once(cluster, &format!("{db}.events")).await?;
    let read = format!(
        "SELECT countIf(id < {FIRST_ID}), countIf(trace != toUUID({TRACE})), uniqExact(trace) = uniqExact(id) FROM {{db}}.spread"
    );
    s.everywhere_gives(&read, "1000\t0\t1").await
}
