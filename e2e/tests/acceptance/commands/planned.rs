//! `plan` lists exactly the statements that the operator then sends, for each way to publish.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text as printed};
use crate::looks::text;
use crate::partitions::grant;
use crate::sets::kind::ended;
use crate::shapes::TWO_BY_TWO;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, Lane, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::proxy::StatementKind::{Alter, Create, Drop, Exchange, Rename};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("plan_lists_what_is_sent", 2, |s| Box::pin(every_feature(s))),
    case("plan_lists_what_is_sent_in_a_replicated_database", 2, |s| Box::pin(in_a_replicated_database(s))),
    case("plan_lists_what_is_sent_on_shards", TWO_BY_TWO, |s| Box::pin(on_shards(s))),
];

/// One more than a statement replaces at once.
const PARTITIONS: u64 = 33;

/// A new table with one row in each of the first partitions, on every shard.
async fn load(s: &Stage, target: &str, infix: &str, suffix: &str, partitions: u64) -> Result<Publication> {
    let (cluster, candidate) = (&s.env.cluster, format!("{target}__{infix}_{suffix}"));
    let definition = format!("({COLUMNS}) ENGINE = {SHARDED} PARTITION BY id ORDER BY id");
    cluster.create_table(&s.database, &candidate, &definition).await?;
    let insert = format!(
        "INSERT INTO {}.{candidate} SELECT number, '{suffix}' FROM numbers({partitions})",
        s.database
    );
    for shard in cluster.shards() {
        cluster.sql(shard[0], &insert).await?;
    }
    cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.{candidate}", s.database)).await?;
    let rows = partitions * cluster.shards().len() as u64;
    let ids: Vec<String> = (0..partitions).map(|id| id.to_string()).collect();
    let publication = Publication::new(SPACE, &format!("{}-{suffix}", s.database), &s.database, target, rows);
    let fields = if infix == "part" { json!({"partitions": ids}) } else { json!({}) };
    Ok(publication.candidate(&candidate).with(fields))
}

/// The statement without what is drawn at its dispatch: retired names, and a twin's UUID and Keeper path.
fn comparable(sql: &str) -> String {
    let before_engine = sql.split(" ENGINE = ").next().unwrap_or_default();
    let mut words: Vec<&str> = before_engine.split(' ').collect();
    if let Some(at) = words.iter().position(|word| *word == "UUID") {
        words.drain(at..at + 2);
    }
    let without_suffix = |word: &&str| word.split("__retired_").next().unwrap_or_default().to_owned();
    words.iter().map(without_suffix).collect::<Vec<_>>().join(" ")
}

/// Plans the object, has it published, and compares the statements of each table. Returns its operation id.
async fn compare(s: &Stage, manifest: Value, steps: &[&str]) -> Result<Value> {
    let (args, name) = (["plan", "-f", "-", "-o", "json"], text(&manifest["metadata"]["name"]));
    let output = run_until(s.env.control_plane.kubeconfig(), &args, &manifest.to_string(), 0).await?;
    expect(&printed(&output), &output.status.code(), &Some(0))?;
    let plan: Value = serde_json::from_slice(&output.stdout).context("the plan")?;
    let before = s.env.records().len();
    s.env.apply(&manifest).await?;
    let object = match plan["tables"].is_array() {
        true => ended(s, name, "Succeeded").await?,
        false => s.env.wait_outcome(SPACE, name, "Succeeded", SOON).await?,
    };
    let mut records = s.env.records().split_off(before);
    records.retain(|record| matches!(record.statement.kind, Alter | Create | Drop | Exchange | Rename));
    // The delay of the inserts is set and taken away once for each try (T-6).
    records.retain(|record| !record.statement.text.contains("parts_to_delay_insert"));
    let mut all_steps = Vec::new();
    for table in plan["tables"].as_array().unwrap_or(&vec![plan.clone()]) {
        let statements = table["statements"].as_array().context("statements")?;
        all_steps.extend(statements.iter().map(|statement| text(&statement["step"]).to_owned()));
        let planned: Vec<String> = statements.iter().map(|it| comparable(text(&it["sql"]))).collect();
        let target = format!("`{}", text(&table["target"]).replace('.', "`.`"));
        let own = records.iter().map(|record| &record.statement.text).filter(|sql| sql.contains(&target));
        let mut sent: Vec<String> = own.map(|sql| comparable(sql)).collect();
        // A statement without ON CLUSTER goes to each replica, or to one of each shard.
        sent.dedup();
        if steps.contains(&TWIN) && manifest["spec"]["retain"]["seconds"] == 0 {
            // The twin is not kept, so its expiry may have begun. That is another operation.
            sent.truncate(planned.len());
        }
        expect(&format!("statements of {name} for {target}"), &sent, &planned)?;
    }
    expect(&format!("steps of {name}"), &all_steps.join(" "), &steps.join(" "))?;
    Ok(object["status"]["operationId"].clone())
}

fn undoing(earlier: &Publication, operation: &Value, infix: &str) -> Value {
    let mut rollback = earlier.clone().candidate(&format!("orders__{infix}_back"));
    rollback.name.push_str("-back");
    // What it kept by default would expire with the next publication.
    rollback.with(json!({"restore": {"operationId": operation}})).with(retain(3600)).manifest()
}

const TWIN: &str = "retain retain retain";
const CLEANUP: &str = "retire drop";

fn retain(seconds: u64) -> Value {
    json!({"retain": {"seconds": seconds}})
}

/// What is kept by default is restored next. Any other publication would make it expire, with statements of its own.
async fn whole_tables(s: &Stage) -> Result<()> {
    compare(s, load(s, "orders", "pub", "first", 2).await?.manifest(), &["publish"]).await?;
    let checked = json!({"checks": [{"name": "filled", "notNull": ["value"]}]});
    let dropping = load(s, "orders", "pub", "plain", 2).await?.with(checked).with(retain(0));
    compare(s, dropping.manifest(), &["publish", CLEANUP]).await?;
    let kept = load(s, "orders", "pub", "kept", 2).await?;
    let operation = compare(s, kept.manifest(), &["publish", "retire"]).await?;
    compare(s, undoing(&kept, &operation, "pub"), &["restore", "publish", "retire"]).await.map(drop)
}

/// `batches` are the statements that replace [`PARTITIONS`] partitions.
async fn partitions(s: &Stage, batches: &str) -> Result<()> {
    grant(s).await?;
    // There, 24.8 fails a statement after its first partition.
    let is_limited = s.lane == Lane::V24_8 && s.replicated && s.env.cluster.shards().len() > 1;
    let (many, some) = if is_limited { (1, 1) } else { (PARTITIONS, 2) };
    let in_batches = load(s, "orders", "part", "many", many).await?.with(retain(3600));
    compare(s, in_batches.manifest(), &[TWIN, batches, CLEANUP]).await?;
    let kept = load(s, "orders", "part", "some", some).await?;
    let operation = compare(s, kept.manifest(), &[TWIN, "publish", CLEANUP]).await?;
    compare(s, undoing(&kept, &operation, "part"), &["restore", TWIN, "publish", CLEANUP]).await.map(drop)
}

// proves: T-3, T-5, R-6
async fn every_feature(s: &mut Stage) -> Result<()> {
    whole_tables(s).await?;
    partitions(s, "publish publish").await?;
    // Partitions get a twin even if nothing is retained, alone or in a set. A reference makes a set of a publication.
    compare(s, load(s, "stock", "pub", "stock", 2).await?.manifest(), &["publish"]).await?;
    let alone = load(s, "stock", "part", "alone", 2).await?.with(retain(0));
    compare(s, alone.manifest(), &[TWIN, "publish", CLEANUP]).await?;
    compare(s, load(s, "items", "pub", "items", 2).await?.manifest(), &["publish"]).await?;
    let tables = [load(s, "items", "part", "set", 2).await?, load(s, "users", "pub", "set", 2).await?];
    let mut set = manifests::set(&s.database, &tables);
    manifests::merge(&mut set["spec"], &retain(0));
    compare(s, set, &[TWIN, "publish", CLEANUP, "publish"]).await?;
    let reference = json!({"references": [{"name": "user", "columns": ["id"], "table": "users", "referencedColumns": ["id"]}]});
    compare(s, load(s, "visits", "pub", "visits", 2).await?.manifest(), &["publish"]).await?;
    let child = load(s, "visits", "part", "child", 2).await?.with(reference).with(retain(0));
    compare(s, child.manifest(), &[TWIN, "publish", CLEANUP]).await.map(drop)
}

async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    whole_tables(s).await?;
    partitions(s, "publish publish").await
}

async fn on_shards(s: &mut Stage) -> Result<()> {
    whole_tables(s).await?;
    partitions(s, "publish publish").await?;
    s.replicated_database().await?;
    whole_tables(s).await?;
    // The database repeats a statement on every shard, so one statement has all partitions.
    partitions(s, "publish").await
}
