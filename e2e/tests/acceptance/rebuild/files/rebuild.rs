//! One TableRebuild of a case file, and what it must leave of the tables whatever the file expects.

use super::database::Database;
use super::format::State;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::SMALL_THRESHOLDS;
use crate::stage::{SPACE, expect};
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::StatementKind;
use publication_e2e::{Error, Result};
use publication_operator::controller::StandaloneRebuild;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use uuid::Uuid;

const CRD: &str = include_str!("../../../../../crds/tablerebuilds.yaml");
const TARGET: &str = "target";
/// The controller waits for up to seconds between two passes. This only keeps a waiting rebuild from using a whole core.
const BETWEEN_PASSES_MAX: Duration = Duration::from_millis(50);

#[derive(Debug, PartialEq)]
struct Table {
    uuid: String,
    /// The CREATE without the table's name.
    definition: String,
}

pub struct Rebuild {
    driver: StandaloneRebuild,
    object: Value,
    status: Value,
    /// The MergeTree tables by their names, from when the object was created.
    tables_before: BTreeMap<String, Table>,
}

impl Rebuild {
    pub async fn create(
        database: &Database<'_>,
        spec: &Map<String, Value>,
        small_thresholds: bool,
    ) -> Result<Self> {
        database.proxy.clear_log();
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1",
            "kind": "TableRebuild",
            "metadata": {"name": database.name, "namespace": SPACE, "uid": Uuid::new_v4(), "generation": 0},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM},
                "database": database.name,
                "target": TARGET,
                "maxPauseSeconds": 60,
            },
        });
        if small_thresholds {
            object["metadata"]["annotations"] = json!({SMALL_THRESHOLDS: "true"});
        }
        let (driver, tables_before) = (database.new_rebuild()?, tables(database).await?);
        let mut rebuild = Self { driver, object, status: Value::Null, tables_before };
        rebuild.change(database, spec)?;
        Ok(rebuild)
    }

    pub fn change(&mut self, database: &Database<'_>, fields: &Map<String, Value>) -> Result<()> {
        for (field, value) in fields {
            self.object["spec"][field] =
                serde_json::from_str(&database.fill_in(&value.to_string())).context(field)?;
        }
        let crd: Value = serde_yaml::from_str(CRD).context("the CRD")?;
        let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
        if let Some(field) = unknown_field(&self.object["spec"], schema) {
            return Err(Error::other("the spec", format!("a TableRebuild has no field `{field}`")));
        }
        let generation = &mut self.object["metadata"]["generation"];
        *generation = json!(generation.as_u64().unwrap() + 1);
        Ok(())
    }

    /// Runs passes until the status has this state or any outcome, or waits for a manual cutover.
    pub async fn run_until(&mut self, wanted: State) -> Result<Value> {
        let is_manual = self.object["spec"]["cutover"] == "Manual";
        let last = if is_manual && wanted == State::Succeeded { State::CaughtUp } else { wanted };
        self.run(|status| status["outcome"].is_string() || State::of(status) == Some(last)).await?;
        Ok(self.status.clone())
    }

    async fn run(&mut self, is_there: impl Fn(&Value) -> bool) -> Result<()> {
        let deadline = Instant::now() + LONG;
        while Instant::now() < deadline {
            let (status, wait) = Box::pin(self.driver.pass(self.object.clone())).await.context("a pass")?;
            self.status = status;
            if is_there(&self.status) {
                return Ok(());
            }
            tokio::time::sleep(wait.min(BETWEEN_PASSES_MAX)).await;
        }
        Err(Error::Timeout { what: "the rebuild".to_owned(), within: LONG, last: self.status.to_string() })
    }

    /// Cancels the rebuild unless it has ended. An unfinished pause would hold up the other cases.
    pub async fn delete(mut self, database: &Database<'_>) -> Result<()> {
        if self.status["phase"] == "Completed" {
            return Ok(());
        }
        self.object["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
        self.run(|status| status["phase"] == "Completed").await?;
        self.judge_tables(database).await.context("after the rebuild was cancelled")
    }

    /// Only a success replaces the target. A rebuild that has ended leaves neither its settings nor tables of its own.
    pub async fn judge_tables(&self, database: &Database<'_>) -> Result<()> {
        let (before, now) = (&self.tables_before, tables(database).await?);
        if self.status["phase"] != "Completed" {
            return expect("the target's UUID", &now[TARGET].uuid, &before[TARGET].uuid);
        }
        let is_left = |name: &&String| name.starts_with("target__pub_") && !before.contains_key(*name);
        expect("the tables that are left", &Vec::from_iter(now.keys().filter(is_left)), &Vec::new())?;
        if self.status["outcome"] != "Succeeded" {
            return expect("the target", &now[TARGET], &before[TARGET]);
        }
        if let Some(candidate) = self.object["spec"]["candidate"].as_str() {
            expect("the target", &now[TARGET], &before[candidate])?;
        }
        for (name, table) in &now {
            if let Some(earlier) = before.values().find(|it| it.uuid == table.uuid) {
                expect(&format!("the table {name}"), table, earlier)?;
            }
        }
        Ok(())
    }

    pub async fn is_untouched(&self, database: &Database<'_>) -> Result<()> {
        if self.status["phase"] != "Completed" {
            expect("the phase", &self.status["phase"], &json!("Pending"))?;
        }
        let mut sent = database.proxy.records();
        let target = format!("`{TARGET}`");
        sent.retain(|it| it.statement.kind == StatementKind::Alter && it.statement.text.contains(&target));
        expect("the ALTERs of the target", &sent.len(), &0)?;
        expect("the target", &tables(database).await?.get(TARGET), &self.tables_before.get(TARGET))
    }
}

/// Finds a field that an API server would refuse, and that the operator would ignore.
fn unknown_field<'a>(object: &'a Value, schema: &Value) -> Option<&'a str> {
    let known = schema.get("properties")?;
    object.as_object()?.iter().find_map(|(field, value)| match known.get(field) {
        Some(schema) => unknown_field(value, schema),
        None => Some(field.as_str()),
    })
}

async fn tables(database: &Database<'_>) -> Result<BTreeMap<String, Table>> {
    let query = "SELECT name, uuid, substring(create_table_query, position(create_table_query, '(')) \
                 FROM system.tables WHERE database = '{db}' AND endsWith(engine, 'MergeTree')";
    let mut tables = BTreeMap::new();
    for line in database.query(query).await?.lines() {
        let [name, uuid, definition] = *Vec::from_iter(line.split('\t')) else { panic!("{line}") };
        tables.insert(name.to_owned(), Table { uuid: uuid.to_owned(), definition: definition.to_owned() });
    }
    Ok(tables)
}
