//! The chapter in which a check stops a duplicate key, and the corrected table is approved and published.

use std::time::Duration;

use serde_json::Value;

use super::plugin::run;
use super::proof::{self, Table, expect};
use super::samples::{self, Sample};
use super::story::kubectl;
use super::terminal::{Terminal, grouped};
use crate::environment::Environment;
use crate::error::Result;
use crate::kubernetes::Kind;

const SAMPLE: &str = "config/samples/author-checked.yaml";
const NAMESPACE: &str = "shop";
const OLD_ROWS: u64 = 90_000;
const NEW_ROWS: u64 = 100_000;
const DUPLICATE: u64 = 4_711;
const WITHIN: Duration = Duration::from_secs(120);

async fn wait_for(ui: &Terminal, env: &Environment, sample: &Sample, code: &str) -> Result<Value> {
    let has = |object: &Value| (object["status"]["error"]["code"] == code).then(|| object.clone());
    ui.during(
        "running the checks",
        env.wait_for(Kind::Publication, NAMESPACE, &sample.name, WITHIN, code, has),
    )
    .await
}

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    let sample = Sample::load(SAMPLE)?;
    let Sample { name, database, target, candidate, .. } = &sample;
    ui.title("7  A check stops a duplicate key, and a person approves the corrected table");
    let fill = async {
        env.cluster.table_with_rows(database, target, OLD_ROWS, 0).await?;
        env.cluster.table_with_rows(database, candidate, NEW_ROWS, 0).await?;
        env.cluster.load_rows(database, candidate, 1, DUPLICATE).await
    };
    let said = format!("{} new payments, and one of them was loaded twice", grouped(NEW_ROWS));
    ui.step("create and fill", fill, |()| said).await?;
    let before = proof::tables(env, &sample).await?;
    let (old, new) = (proof::generation(&before, target)?, proof::generation(&before, candidate)?);
    ui.command(&format!("cat {SAMPLE}"));
    ui.quote(&sample.body());
    ui.command(&format!("kubectl apply -f {SAMPLE}"));
    ui.quote(
        &env.control_plane.kubectl(["apply", "-f", &samples::path(SAMPLE).display().to_string()]).await?,
    );
    let blocked = wait_for(ui, env, &sample, "CHECK_FAILED").await?;
    kubectl(ui, env, &["-n", NAMESPACE, "get", "cpub", name]).await?;
    ui.text(blocked["status"]["error"]["message"].as_str().unwrap_or_default());
    expect("duplicates found", &blocked["status"]["checks"][0]["count"], &Value::from(1))?;
    expect("tables", &proof::tables(env, &sample).await?, &before)?;
    ui.proved("the publication is blocked, and both replicas still serve the old table");

    ui.line("");
    ui.text("The author corrects the candidate, and asks the operator to look again:");
    let table = format!("{database}.{candidate}");
    let delete = format!("ALTER TABLE {table} DELETE WHERE id = {DUPLICATE} SETTINGS mutations_sync = 2");
    let correct = async {
        env.cluster.sql(0, &delete).await?;
        env.cluster.load_rows(database, candidate, 1, DUPLICATE).await
    };
    ui.step("correct", correct, |()| format!("payment {DUPLICATE} is there once")).await?;
    kubectl(ui, env, &["-n", NAMESPACE, "annotate", "cpub", name, "clickhouse.dpone.dev/requestedAt=now"])
        .await?;
    wait_for(ui, env, &sample, "APPROVAL_REQUIRED").await?;
    expect("EXCHANGE entries before the approval", &proof::exchanges(env, &sample).await?, &0)?;
    run(ui, env, &["approve", name, "-n", NAMESPACE, "--yes"]).await?;
    ui.during("publishing", env.wait_outcome(NAMESPACE, name, "Succeeded", WITHIN)).await?;
    kubectl(ui, env, &["-n", NAMESPACE, "get", "cpub", name]).await?;
    let after = proof::tables(env, &sample).await?;
    proof::show_tables(ui, env, &sample, &after, &[(old, "old"), (new, "new")]);
    let served: Vec<_> = after.iter().map(|tables| tables.get(target)).collect();
    expect("tables served", &served, &vec![Some(&Table { rows: NEW_ROWS, generation: new }); after.len()])?;
    expect("EXCHANGE entries in Keeper", &proof::exchanges(env, &sample).await?, &1)?;
    ui.proved("every replica serves the corrected table, and it was swapped in only after the approval");
    Ok(())
}
