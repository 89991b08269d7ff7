//! The command sends a definition when it has no ClickHouse login, and can be repeated with `--if-changed`.

use super::{CANDIDATES, UUID};
use crate::commands::cli::{run, text};
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use serde::Deserialize;
use serde_json::Value;

const SAMPLE: &str = include_str!("../../../../../config/samples/rebuild-job.yaml");

pub async fn without_login(s: &Stage, args: &[&str], code: i32, words: &str) -> Result<String> {
    let output = run(s.env.control_plane.kubeconfig(), &[args, &["-n", SPACE]].concat(), "").await?;
    let said = text(&output);
    expect(&said, &(output.status.code(), said.contains(words)), &(Some(code), true))?;
    Ok(said)
}

/// `events` is what plain SQL makes of this CREATE, apart from its Keeper path.
pub async fn is_like(s: &Stage, create: &str) -> Result<()> {
    s.on_first(&create.replace("shop.events", "{db}.plain")).await?;
    let of = |table: &str| {
        format!(
            "SELECT replaceRegexpAll(create_table_query, '^[^(]*|/clickhouse/[^,]*', '') FROM system.tables WHERE database = '{{db}}' AND name = '{table}'"
        )
    };
    expect("the definition", &s.on_first(&of("events")).await?, &s.on_first(&of("plain")).await?)?;
    s.on_first("DROP TABLE {db}.plain SYNC").await.map(drop)
}

// proves: Y-16
pub async fn job(s: &mut Stage) -> Result<()> {
    s.allow_definitions().await?;
    s.events_alone().await?;
    let objects =
        Vec::from_iter(serde_yaml::Deserializer::from_str(SAMPLE).map(|it| Value::deserialize(it).unwrap()));
    let find = |pointer: &str| objects.iter().find_map(|it| it.pointer(pointer)).unwrap();
    let create = find("/data/events.sql").as_str().unwrap();
    let file = s.env.work.write("events.sql", create)?.display().to_string();
    let table = format!("{}.events", s.database);
    let args = find("/spec/template/spec/containers/0/args").as_array().unwrap().iter();
    let args = Vec::from_iter(args.map(|it| match it.as_str().unwrap() {
        "shop.events" => &table,
        "/sql/events.sql" => &file,
        other => other,
    }));
    let rows = "SELECT count(), sum(cityHash64(id, user_id, at)) FROM {db}.events";
    let before = s.on_first(rows).await?;

    without_login(
        s,
        &[&args[..], &["--manual", "--max-pause", "1m"]].concat(),
        2,
        "+ ORDER BY (user_id, at)",
    )
    .await?;
    without_login(s, &args, 2, "is making this change already").await?;
    without_login(s, &["rebuild", &table, "--order-by", "at", "--if-changed"], 1, "is rebuilding").await?;
    without_login(s, &["rebuild", &table, "--switch"], 0, "has its new definition").await?;
    is_like(s, create).await?;

    let uuid = s.on_first(UUID).await?;
    without_login(s, &args, 0, "Nothing was copied").await?;
    without_login(s, &[&args[..], &["-o", "json"]].concat(), 0, "\"Unchanged\"").await?;
    without_login(s, &["rebuild", &table, "--definition", &file], 1, "has this definition already").await?;
    let with_login = ["events", "--definition", &file, "--drop-column", "long_gone", "--if-changed"];
    s.rebuild_command(&with_login, 0, &["Nothing was copied"]).await?;
    expect("the table and its rows", &(s.on_first(UUID).await?, s.on_first(rows).await?), &(uuid, before))?;
    s.everywhere_gives(CANDIDATES, "0").await
}

/// The table is modelled on that of the OpenTelemetry exporter. The server prints many of its parts in another spelling.
pub async fn alter_instead(s: &mut Stage) -> Result<()> {
    const OLD: &str = "-- +goose Up (the first one)
        CREATE TABLE IF NOT EXISTS shop.events (
            Timestamp DateTime64(9) CODEC(Delta, ZSTD), TraceId String, Service LowCardinality(String), Duration INT, Flags UInt8,
            Events Nested(Name String, Attributes Map(String, String)),
            INDEX idx_trace TraceId TYPE bloom_filter(0.001) GRANULARITY 1
        ) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{database}/{table}', '{replica}')
        PARTITION BY DATE(Timestamp) ORDER BY (Service) TTL toDateTime(Timestamp) + INTERVAL 3 DAY SETTINGS ttl_only_drop_parts = 1;\n";
    s.allow_definitions().await?;
    s.on_first(&OLD.replace("shop.", "{db}.")).await?;
    let table = format!("{}.events", s.database);
    let command = async |create: &str, code, words| {
        let file = s.env.work.write("spans.sql", create)?.display().to_string();
        let args = [
            "rebuild",
            &table,
            "--definition",
            &file,
            "--drop-column",
            "Flags",
            "--if-changed",
            "--cluster",
            "platform/analytics",
        ];
        without_login(s, &args, code, words).await
    };
    let new = OLD
        .replace("INT, Flags UInt8", "BIGINT CODEC(T64, LZ4), Seen DateTime DEFAULT NOW()")
        .replace("0.001", "0.01")
        .replace("3 DAY", "1 WEEK")
        .replace("parts = 1", "parts = 0");
    let said = command(&new, 1, "Pass --yes").await?;
    s.everywhere_gives(CANDIDATES, "0").await?;
    let advice = said.lines().find_map(|line| line.split_once("without a rebuild: "));
    expect(&said, &advice.is_some(), &true)?;
    for statement in advice.unwrap().1.split_terminator(';') {
        s.on_first(statement).await?;
    }
    is_like(s, &new).await?;
    command(&new, 0, "Nothing was copied").await.map(drop)
}
