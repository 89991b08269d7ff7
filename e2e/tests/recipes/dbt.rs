//! The dbt materialization. Starting dbt is slow, so one `dbt run` builds every model of `dbt/`, and each case checks one.

use crate::{Bed, Case, SOON, SPACE, case};
use publication_e2e::Result;
use serde_json::{Value, json};

/// Apart from the publications of the examples.
const NAMESPACE: &str = "models";
const TABLE_COMMENT: &str = "\nCOMMENT 'Orders of a day'";
const COLUMN_COMMENT: &str = r" COMMENT 'The order\'s number'";

pub const CASES: &[Case] = &[
    case!(dbt_keeps_equal_insert_blocks),
    case!(dbt_keeps_equal_blocks_when_the_model_has_a_deduplication_window),
    case!(dbt_applies_the_model_config_as_for_a_table),
    case!(dbt_applies_a_contract_as_for_a_table),
    case!(dbt_refuses_a_violated_contract),
    case!(dbt_accepts_sql_that_ends_in_a_comment),
    case!(dbt_refuses_an_empty_source),
    case!(dbt_refuses_a_source_that_its_replica_has_not_fetched),
    case!(dbt_publishes_an_empty_model_that_opts_in),
    case!(dbt_prints_no_manifest_when_a_hook_fails),
    case!(dbt_publishes_a_replacing_engine_with_duplicate_keys),
    case!(dbt_publishes_when_sums_or_a_ttl_remove_rows),
];

/// What `dbt run` printed, and its result for each model.
pub struct Run {
    manifests: Vec<Value>,
    results: Vec<Value>,
}

impl Run {
    async fn start(bed: &Bed) -> Result<Self> {
        bed.env.namespace(NAMESPACE).await?;
        bed.env.cluster.sql(0, "CREATE USER IF NOT EXISTS analyst ON CLUSTER main").await?;
        for live in ["empty_source", "empty_allowed", "lagging"] {
            bed.env.cluster.table_with_rows(SPACE, live, 500, 0).await?;
        }
        bed.env.cluster.lag(0, SPACE, "lagging").await?;
        // Exit code 1: the models of `refused/` fail.
        let command = "dbt --quiet --log-format json run --project-dir e2e/tests/recipes/dbt \
                       --profiles-dir examples/dbt --target-path \"$HOME/models\" || [ $? = 1 ]";
        let log = bed.sh(command).await?;
        bed.env.cluster.catch_up(0, SPACE, "lagging").await?;
        let manifests = log
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap())
            .filter(|event| event["info"]["name"] == "PrintEvent")
            .map(|event| serde_yaml::from_str(event["info"]["msg"].as_str().unwrap()).unwrap())
            .collect();
        let results = std::fs::read(bed.env.work.join("models/run_results.json")).unwrap();
        let results: Value = serde_json::from_slice(&results).unwrap();
        Ok(Self { manifests, results: results["results"].as_array().unwrap().clone() })
    }
}

/// The model's manifest, if dbt printed one, and dbt's message about the model.
async fn built<'a>(bed: &'a Bed, model: &str) -> Result<(Option<&'a Value>, &'a str)> {
    let run = bed.dbt.get_or_try_init(|| Run::start(bed)).await?;
    let result = run.results.iter().find(|result| result["unique_id"] == format!("model.cases.{model}"));
    let manifest = run.manifests.iter().find(|manifest| manifest["spec"]["target"] == model);
    Ok((manifest, result.unwrap()["message"].as_str().unwrap()))
}

/// Applies the model's manifest, checks the rows that go live, and returns the manifest.
async fn publish<'a>(bed: &'a Bed, model: &str, rows: u64) -> Result<&'a Value> {
    let (manifest, message) = built(bed, model).await?;
    let manifest = manifest.unwrap_or_else(|| panic!("no manifest for {model}: {message}"));
    bed.env.apply(manifest).await?;
    let name = manifest["metadata"]["name"].as_str().unwrap();
    bed.env.wait_outcome(NAMESPACE, name, "Succeeded", SOON).await?;
    assert_eq!(bed.env.cluster.counts(SPACE, model).await?, [rows; 2]);
    Ok(manifest)
}

async fn assert_refused(bed: &Bed, model: &str, reason: &str) -> Result<()> {
    let (manifest, message) = built(bed, model).await?;
    assert_eq!(manifest, None);
    assert!(message.contains(reason), "{message}");
    Ok(())
}

/// Compares each replica with `<model>_table`, which has `materialized='table'`. Returns the definition.
async fn assert_same_as_table(bed: &Bed, model: &str) -> Result<String> {
    let cluster = &bed.env.cluster;
    let definition = |table: &str| format!("SHOW CREATE TABLE shop.{table} FORMAT TSVRaw");
    let rows = |table: &str| format!("SELECT * FROM shop.{table} ORDER BY id");
    let twin = format!("{model}_table");
    // The adapter sets the twin's comments on only one replica, which may be either.
    let uncommented = |text: &str| text.replace(COLUMN_COMMENT, "").replace(TABLE_COMMENT, "");
    let ours = cluster.sql(0, &definition(model)).await?;
    assert_eq!(
        uncommented(&ours),
        uncommented(&cluster.sql(0, &definition(&twin)).await?.replace(&twin, model))
    );
    assert_eq!(cluster.sql(1, &definition(model)).await?, ours);
    assert_eq!(cluster.sql(1, &rows(model)).await?, cluster.sql(0, &rows(&twin)).await?);
    Ok(ours)
}

/// Merges the candidate's 30 rows down to 10 after dbt has counted them, then publishes. Returns `spec.rows`.
async fn publish_after_a_merge<'a>(bed: &'a Bed, model: &str) -> Result<&'a Value> {
    built(bed, model).await?;
    bed.env
        .cluster
        .sql(0, &format!("OPTIMIZE TABLE shop.{model}__pub_1 FINAL SETTINGS alter_sync = 2"))
        .await?;
    Ok(&publish(bed, model, 10).await?["spec"]["rows"])
}

async fn dbt_keeps_equal_insert_blocks(bed: &Bed) -> Result<()> {
    let manifest = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "ClusterPublication",
        "metadata": {"name": "equal-blocks-1", "namespace": NAMESPACE},
        "spec": {
            "clusterRef": {"name": "analytics", "namespace": "platform"},
            "database": "shop",
            "target": "equal_blocks",
            "candidate": "equal_blocks__pub_1",
            "rows": {"exact": 5_000_000},
            "invocationId": "dbt:shop.equal_blocks__pub_1",
        },
    });
    assert_eq!(publish(bed, "equal_blocks", 5_000_000).await?, &manifest);
    Ok(())
}

async fn dbt_keeps_equal_blocks_when_the_model_has_a_deduplication_window(bed: &Bed) -> Result<()> {
    publish(bed, "deduplicating", 100).await.map(drop)
}

async fn dbt_applies_the_model_config_as_for_a_table(bed: &Bed) -> Result<()> {
    publish(bed, "configured", 10).await?;
    let definition = assert_same_as_table(bed, "configured").await?;
    for clause in [
        "PRIMARY KEY id",
        "TTL day",
        "index_granularity = 1024",
        "INDEX by_day",
        "PROJECTION per_day",
        TABLE_COMMENT,
        COLUMN_COMMENT,
    ] {
        assert!(definition.contains(clause), "{clause}: {definition}");
    }
    let projected = "SELECT DISTINCT projections FROM system.parts WHERE table = 'configured' AND active";
    assert_eq!(bed.env.cluster.sql(1, projected).await?.trim(), "['per_day']");
    let grants = bed.env.cluster.sql(1, "SHOW GRANTS FOR analyst").await?;
    assert!(grants.contains("GRANT SELECT ON shop.configured TO analyst"), "{grants}");
    Ok(())
}

async fn dbt_applies_a_contract_as_for_a_table(bed: &Bed) -> Result<()> {
    publish(bed, "contract", 3).await?;
    let definition = assert_same_as_table(bed, "contract").await?;
    assert!(definition.contains("CODEC(ZSTD(3))"), "{definition}");
    Ok(())
}

async fn dbt_refuses_a_violated_contract(bed: &Bed) -> Result<()> {
    assert_refused(bed, "broken_contract", "data type mismatch").await
}

async fn dbt_accepts_sql_that_ends_in_a_comment(bed: &Bed) -> Result<()> {
    publish(bed, "commented", 7).await.map(drop)
}

async fn dbt_refuses_an_empty_source(bed: &Bed) -> Result<()> {
    assert_refused(bed, "empty_source", "publication_allow_empty").await?;
    assert_eq!(bed.env.cluster.counts(SPACE, "empty_source").await?, [500, 500]);
    Ok(())
}

async fn dbt_refuses_a_source_that_its_replica_has_not_fetched(bed: &Bed) -> Result<()> {
    assert_refused(bed, "lagging_source", "shop.lagging still lacks rows").await
}

async fn dbt_publishes_an_empty_model_that_opts_in(bed: &Bed) -> Result<()> {
    publish(bed, "empty_allowed", 0).await.map(drop)
}

async fn dbt_prints_no_manifest_when_a_hook_fails(bed: &Bed) -> Result<()> {
    assert_refused(bed, "failing_hook", "the hook fails").await
}

async fn dbt_publishes_a_replacing_engine_with_duplicate_keys(bed: &Bed) -> Result<()> {
    assert_eq!(publish_after_a_merge(bed, "replacing").await?, &json!({"min": 10, "max": 30}));
    Ok(())
}

async fn dbt_publishes_when_sums_or_a_ttl_remove_rows(bed: &Bed) -> Result<()> {
    for model in ["summing", "expiring"] {
        assert_eq!(publish_after_a_merge(bed, model).await?, &json!({"min": 1, "max": 30}), "{model}");
    }
    Ok(())
}
