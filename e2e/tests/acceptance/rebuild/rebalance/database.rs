//! `rebalance DATABASE` plans, refuses, and says when a shard can be removed.

use super::neighbours::{answers, metrics};
use crate::commands::cli::{run, text};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};

const CONFIRMED: [&str; 7] =
    ["--yes", "--accept", "MixedReads,RepeatedInserts", "--retain", "1s", "--max-pause", "60s"];
const REMOVABLE: &str = "can be removed";

pub async fn doctor(s: &Stage, more: &[&str]) -> Result<String> {
    let args = [&["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM], more].concat();
    let said = text(&run(s.env.control_plane.kubeconfig(), &args, "").await?);
    Ok(if more.is_empty() { Vec::from_iter(said.split_whitespace()).join(" ") } else { said })
}

async fn rebalance(s: &Stage, options: &[&str], code: i32) -> Result<(Value, String)> {
    let output = s.database_command(options).output().await.context("rebalance")?;
    let said = text(&output);
    expect(&said, &output.status.code(), &Some(code))?;
    Ok((serde_json::from_slice(&output.stdout).unwrap_or_default(), said))
}

fn states(report: &Value) -> Value {
    report["tables"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|it| (it["name"].as_str().unwrap(), it["state"].clone()))
        .collect()
}

/// The rollups know a month that their source has lost.
// proves: Y-14
pub async fn empty_a_shard(s: &mut Stage) -> Result<()> {
    metrics(s, [&[1, 1], &[1, 1]]).await?;
    s.env
        .cluster
        .sql_everywhere(&format!("ALTER TABLE {}.samples DROP PARTITION 202601", s.database))
        .await?;
    s.merge_tree("stray", "series UInt64", "", "ORDER BY series").await?;
    s.merge_tree("totals", "kind UInt8, hits UInt64", "Summing", "ORDER BY kind").await?;
    let whole = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/all', '{shard}-{replica}') ORDER BY series";
    s.create("TABLE", "names", &format!("(series UInt64) ENGINE = {whole}")).await?;
    for table in ["stray", "names"] {
        s.on_first(&format!("INSERT INTO {{db}}.{table} VALUES (1)")).await?;
    }
    s.env
        .cluster
        .sql_everywhere(&format!("INSERT INTO {}.totals SELECT number, 1 FROM numbers(9)", s.database))
        .await?;
    let (before, tables) =
        (answers(s).await?, "SELECT groupArray(uuid) FROM system.tables WHERE database = '{db}'");
    let uuids = s.on_first(tables).await?;

    let (report, said) =
        rebalance(s, &[&CONFIRMED[..], &["-o", "json", "--skip", "peaks"]].concat(), 0).await?;
    let in_place = json!({
        "daily": "Stays", "labels": "Stays", "names": "Stays", "peaks": "Skipped", "samples": "Stays", "stray": "Stays", "totals": "Stays",
    });
    expect(&said, &states(&report), &in_place)?;

    s.weigh(&[0, 1]).await?;
    for (options, words) in [
        (&["--yes"][..], "--accept MixedReads"),
        (&["--skip", "sample"], "has no table sample"),
        (&["--order-by", "series"], "for one table at a time"),
        (&["--skip", "stray", "--accept", "RepeatedInserts"], "no terminal"),
        (&CONFIRMED, "stray cannot move: it has rows on shard 1"),
    ] {
        let (_, said) = rebalance(s, options, 1).await?;
        expect(&said, &(said.contains(words), said.contains(REMOVABLE)), &(true, false))?;
    }
    let but_one = [&CONFIRMED[..], &["--skip", "stray", "-o", "json"]].concat();
    let (plan, said) = rebalance(s, &[&but_one[..], &["--dry-run"]].concat(), 0).await?;
    let needs_room = [0, 1].map(|at| plan["servers"][at]["neededBytes"].as_u64() > Some(0));
    expect(&said, &(needs_room, &states(&plan)["totals"]), &([false, true], &json!("Moves")))?;
    expect("the tables after the refusals and the dry run", &s.on_first(tables).await?, &uuids)?;

    let (report, said) = rebalance(s, &but_one, 0).await?;
    let moved = json!({
        "daily": "Moved", "labels": "Moved", "names": "Stays", "peaks": "Moved", "samples": "Moved", "stray": "Skipped", "totals": "Moved",
    });
    let first = &report["shards"][0];
    expect(
        &said,
        &(states(&report), &first["rows"], &first["canBeRemoved"]),
        &(moved, &json!(1), &json!(false)),
    )?;
    expect("the answers across the shards", &answers(s).await?, &before)?;
    expect(
        "the sums without a key",
        &s.env.cluster.sql(1, &format!("SELECT sum(hits) FROM {}.totals", s.database)).await?.trim(),
        &"18",
    )?;

    s.on_first("TRUNCATE TABLE {db}.stray").await?;
    is_told(s, "shard 1 can be removed").await?;
    let (report, said) = rebalance(s, &but_one, 0).await?;
    expect(
        &said,
        &(&states(&report)["samples"], &report["shards"][0]["canBeRemoved"]),
        &(&json!("Stays"), &json!(true)),
    )?;
    s.weigh(&[]).await
}

async fn is_told(s: &Stage, words: &str) -> Result<String> {
    eventually(SOON, words, || async {
        let said = doctor(s, &[]).await?;
        Ok(if said.contains(words) { Seen::Done(said) } else { Seen::not_yet(said) })
    })
    .await
}

/// Each obstacle is in a database that the operator does not publish in.
// proves: Y-14
pub async fn obstacles(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let other = format!("{}_other", s.database);
    for statement in [
        "CREATE DATABASE {db}",
        "CREATE TABLE {db}.plain (id UInt64) ENGINE = MergeTree ORDER BY id",
        "CREATE TABLE {db}.log (id UInt64) ENGINE = TinyLog",
        "CREATE TABLE {db}.memory (id UInt64) ENGINE = Memory",
        "CREATE TABLE {db}.buffer (id UInt64) ENGINE = Buffer({db}, plain, 1, 9000, 9000, 9000, 9000, 9000000, 9000000)",
        "CREATE TABLE {db}.every (id UInt64) ENGINE = Distributed(main, {db}, plain, id)",
        "SYSTEM STOP DISTRIBUTED SENDS {db}.every",
    ] {
        s.env.cluster.sql_everywhere(&statement.replace("{db}", &other)).await?;
    }
    let on = async |s: &Stage, member: usize, statements: &str| {
        for statement in statements.split("; ") {
            s.env.cluster.sql(member, &statement.replace("{db}", &other)).await?;
        }
        Ok::<_, publication_e2e::Error>(())
    };
    let is_kept = async |s: &Stage, words: &str| {
        let said = doctor(s, &[]).await?;
        expect(
            &said,
            &(said.contains(&words.replace("{db}", &other)), said.contains(REMOVABLE)),
            &(true, false),
        )
    };
    on(s, 0, "INSERT INTO {db}.every VALUES (1)").await?;
    s.weigh(&[1, 0]).await?;
    is_kept(s, "queued inserts ({db}.every)").await?;
    on(s, 0, "TRUNCATE TABLE {db}.every").await?;
    for (cause, words, remedy) in [
        ("INSERT INTO {db}.plain VALUES (1)", "{db}.plain)", "TRUNCATE TABLE {db}.plain"),
        ("INSERT INTO {db}.log VALUES (1)", "tables with rows ({db}.log)", "TRUNCATE TABLE {db}.log"),
        (
            "INSERT INTO {db}.memory VALUES (1)",
            "tables with rows ({db}.memory)",
            "TRUNCATE TABLE {db}.memory",
        ),
        (
            "INSERT INTO {db}.buffer VALUES (1)",
            "tables with rows ({db}.buffer",
            "OPTIMIZE TABLE {db}.buffer; TRUNCATE TABLE {db}.plain",
        ),
        ("INSERT INTO {db}.every VALUES (1)", "queued inserts ({db}.every)", "TRUNCATE TABLE {db}.every"),
        (
            "INSERT INTO {db}.plain VALUES (1); ALTER TABLE {db}.plain DETACH PARTITION ALL",
            "detached parts or tables ({db}.plain)",
            "DROP TABLE {db}.plain SYNC",
        ),
        ("DETACH TABLE {db}.log", "detached parts or tables ({db}.log)", "ATTACH TABLE {db}.log"),
        (
            "REVOKE SHOW TABLES ON {db}.* FROM publisher",
            "SHOW TABLES",
            "GRANT SHOW TABLES ON *.* TO publisher",
        ),
    ] {
        is_told(s, "shard 2 can be removed").await?;
        on(s, 1, cause).await?;
        is_kept(s, words).await?;
        on(s, 1, remedy).await?;
    }
    s.env.kill_member(1).await?;
    is_kept(s, "ENDPOINT_UNAVAILABLE").await?;
    s.env.restart_member(1).await?;
    s.weigh(&[]).await
}
