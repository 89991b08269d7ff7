//! Checks on large tables, against the same queries typed by hand.

use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::future::try_join_all;
use publication_e2e::error::{Context, Error};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, PLATFORM, Publication};
use publication_e2e::{Environment, Result};
use serde_json::{Value, json};

use crate::bed::{self, DATABASE, SPACE};
use crate::figures::{Figure, ms, percentile};
use crate::idle::memory;

const GOAL: f64 = 1.2;
const COLUMNS: &str = "id UInt64, customer Nullable(UInt32), amount Int64, day Date, note String";
const WITHIN: Duration = Duration::from_secs(600);

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start("checks", 2, false).await?;
    with_check_user(&env).await?;
    let mut figures = Vec::new();
    for rows in if bed::is_tiny() { [1_000, 2_000] } else { [1_000_000, 10_000_000] } {
        let target = format!("orders_{rows}");
        for table in [target.clone(), format!("{target}__pub_1")] {
            load(&env, &table, rows).await?;
        }
        let (mut hand, mut operator) = (Vec::new(), Vec::new());
        // The first round fills the caches.
        for round in 0..=bed::sized(5, 1) {
            let times = (by_hand(&env, &target).await?, by_operator(&env, &target, rows, round).await?);
            if round > 0 {
                hand.push(ms(times.0));
                operator.push(ms(times.1));
            }
        }
        let (hand, operator) = (percentile(&hand, 0.5)?, percentile(&operator, 0.5)?);
        figures.push(
            Figure::new(format!("6 checks, {rows} rows"), "ms", operator).against(hand).goal_times(GOAL),
        );
        figures.push(Figure::new(
            format!("peak memory after {rows} rows"),
            "MiB",
            memory(env.operator(0)?.process().pid(), "VmHWM:")?,
        ));
    }
    Ok(figures)
}

async fn with_check_user(env: &Environment) -> Result<()> {
    env.cluster.create_database(DATABASE).await?;
    env.cluster.sql_everywhere("CREATE USER checker IDENTIFIED BY 'for-checks'").await?;
    env.cluster.sql_everywhere(&format!("GRANT SELECT ON {DATABASE}.* TO checker")).await?;
    env.apply(&json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ch-checker", "namespace": PLATFORM},
        "stringData": {"username": "checker", "password": "for-checks"},
    }))
    .await?;
    let endpoints: Vec<String> =
        env.cluster.members.iter().map(|member| format!("http://{}", member.http())).collect();
    let mut cluster = manifests::publication_cluster(&endpoints);
    cluster["spec"]["access"][0]["checkUser"] = json!({"secretRef": {"name": "ch-checker"}});
    env.apply(&cluster).await
}

async fn load(env: &Environment, table: &str, rows: u64) -> Result<()> {
    env.cluster.create_replicated(DATABASE, table, COLUMNS, "id").await?;
    // In slices, because the harness gives one statement little time.
    for start in (0..rows).step_by(1_000_000) {
        let values = "number, number % 50000, number % 1000, toDate('2026-01-01') + number % 365, toString(cityHash64(number))";
        let slice = format!("numbers({start}, {})", (rows - start).min(1_000_000));
        env.cluster.sql(0, &format!("INSERT INTO {DATABASE}.{table} SELECT {values} FROM {slice}")).await?;
    }
    env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.{table}")).await?;
    env.cluster.sql_everywhere(&format!("SYSTEM STOP MERGES {DATABASE}.{table}")).await
}

async fn by_hand(env: &Environment, target: &str) -> Result<Duration> {
    let table = format!("{DATABASE}.{target}__pub_1");
    let begun = Instant::now();
    for query in [
        format!("SELECT count() FROM (SELECT id FROM {table} GROUP BY id HAVING count() > 1)"),
        format!("SELECT countIf(customer IS NULL) FROM {table}"),
        format!("SELECT (SELECT count() FROM {table}), (SELECT count() FROM {DATABASE}.{target})"),
        format!(
            "SELECT table, name, type FROM system.columns WHERE database = '{DATABASE}' AND startsWith(table, '{target}')"
        ),
        format!("SELECT count() FROM {table} WHERE amount < 0"),
    ] {
        env.cluster.sql(0, &query).await?;
    }
    let checksum = format!(
        "SELECT count(), sum(cityHash64(id, toString(tuple(customer)), amount, day, note)) FROM {table}"
    );
    try_join_all(env.cluster.members.iter().map(|member| member.sql(&checksum))).await?;
    Ok(begun.elapsed())
}

/// From the status that says that the checks run to the one that has their results. Nobody approves, so the tables stay.
async fn by_operator(env: &Environment, target: &str, rows: u64, round: usize) -> Result<Duration> {
    let name = format!("checked-{rows}-{round}");
    let publication = Publication::new(SPACE, &name, DATABASE, target, rows).with(
        json!({"approval": "Required", "checks": [
            {"name": "key", "unique": ["id"]},
            {"name": "filled", "notNull": ["customer"]},
            {"name": "size", "maxShrinkPercent": 20},
            {"name": "columns", "schema": "Compatible"},
            {"name": "positive", "sql": "SELECT 1 FROM {candidate:Identifier} WHERE amount < 0"},
            {"name": "same", "replicasAgree": true},
        ]}),
    );
    let api = &env.control_plane;
    let mut states = api.watch(Kind::Publication, SPACE, &name).await?;
    api.create(Kind::Publication, SPACE, publication.manifest()).await?;
    let checked = async {
        let mut begun = None;
        while let Some(object) = states.next().await {
            let object: Value = object?;
            match object["status"]["error"]["code"].as_str() {
                Some("CHECKS_RUNNING") => begun = begun.or_else(|| Some(Instant::now())),
                Some("APPROVAL_REQUIRED") => {
                    return begun.map(|at| at.elapsed()).context("the start of the checks");
                }
                _ if object["status"]["outcome"].is_string() => {
                    return Err(Error::other(&name, &object["status"]));
                }
                _ => {}
            }
        }
        Err(Error::other(&name, "the watch ended"))
    };
    let took = tokio::time::timeout(WITHIN, checked).await.context(name.clone())??;
    api.delete(Kind::Publication, SPACE, &name).await?;
    api.wait_gone(Kind::Publication, SPACE, &name, WITHIN).await?;
    Ok(took)
}
