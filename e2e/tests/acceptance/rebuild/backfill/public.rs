//! Under inserts, each of the public shapes must give its readers the same answers as a table whose views were there from the start.

use super::schemas::{FLOWS, PLAIN_SESSIONS, SESSIONS, SHORTENED, Schema, TRACE_TIMES};
use crate::rebuild::trial::{Trial, error_names, has_outcome, play_selected, same_rows, warns_of};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::kafka::Kafka;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// These are asked for before the copy. Only the comparison after it asks for `RecomputedValues`.
const RISKS: [&str; 3] = ["LostHistory", "OtherBatches", "Deduplication"];

// proves: Y-12, Y-13
pub async fn local(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [&TRACE_TIMES, &SHORTENED].map(|it| (it.name, it));
    play_selected(s, inputs, async |trial, schema| play(trial, schema, None).await).await
}

// proves: Y-12, Y-13
pub async fn through_distributed(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebalance").await?;
    let inputs = [&SESSIONS, &PLAIN_SESSIONS].map(|it| (it.name, it));
    play_selected(s, inputs, async |trial, schema| play(trial, schema, None).await).await
}

// proves: Y-12
pub async fn from_kafka(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let broker = Kafka::start(&s.env.work.subdir(&s.database)?).await?;
    // The build of 24.8 that the tests use consumes nothing.
    let address = (s.lane != Lane::V24_8).then_some(broker.address.as_str());
    play_selected(s, [(FLOWS.name, &FLOWS)], async |trial, schema| play(trial, schema, address).await).await
}

async fn play(trial: &Trial<'_>, schema: &Schema, broker: Option<&str>) -> Result<()> {
    let mut client = Client::prepare(trial, schema).await?;
    if let Some(broker) = broker {
        let engine = format!(
            "Kafka('{broker}', '{{db}}', 'all', 'JSONEachRow') SETTINGS kafka_flush_interval_ms = 1000"
        );
        trial
            .sql(&format!("CREATE TABLE {{table}}_topic ({}) ENGINE = {engine}", schema.raw.columns))
            .await?;
        client.into = "_topic";
        client.insert(20).await?;
        trial.create_views("_raw", &["SELECT * FROM {table}_topic"]).await?;
        client.wait_for_the_consumer().await?;
    }
    if schema.sharding_key.is_some() {
        // Results stay queued unless the operator sends them, and would reach the new table a second time.
        trial.sql_everywhere("SYSTEM STOP DISTRIBUTED SENDS {table}_all").await?;
    }
    trial.start_with_only(json!({"backfill": {}, "maxChunkRows": 500})).await?;
    if !schema.risks.is_empty() {
        let status = trial.outcome().await?;
        let named = Vec::from_iter(RISKS.into_iter().filter(|risk| error_names(&status, risk)));
        let wanted = Vec::from_iter(RISKS.into_iter().filter(|risk| schema.risks.contains(risk)));
        expect(&format!("the risks in {status}"), &named, &wanted)?;
        trial.change(json!({"accept": schema.risks})).await?;
    }
    let status = client.inserts_until_an_outcome().await?;
    has_outcome(&status, &["Succeeded"])?;
    warns_of(&status, &[schema.warning])?;
    client.insert(20).await?;
    if broker.is_some() {
        client.wait_for_the_consumer().await?;
        trial.sql("DROP TABLE {table}_topic SYNC").await?;
    }
    client.judge().await
}

/// After a lightweight DELETE, the row count of a part does not say how many rows a chunk must read. The policy
/// exists only while the INSERT of the first chunk or its checksum runs.
// proves: Y-12
pub async fn row_policy_on_masked_parts(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = &Trial::new(s, "masked");
    let client = Client::prepare(trial, &SHORTENED).await?;
    for table in ["{table}_raw", "{table}_wanted"] {
        trial.sql(&format!("OPTIMIZE TABLE {table} FINAL")).await?;
        trial.sql(&format!("DELETE FROM {table} WHERE id < 10")).await?;
    }
    let policy = trial.hide_from_a_chunk("_raw", "id % 2")?;
    trial.start_with_only(json!({"backfill": {}, "accept": ["LostHistory"], "maxChunkRows": 150})).await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    expect("the statements under the policy", &policy.hits(), &2)?;
    client.judge().await
}

/// A busy source would never catch up if a merge just before a checksum looked like hidden rows.
// proves: Y-12
pub async fn merge_before_the_checksum(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = &Trial::new(s, "merged");
    let client = Client::prepare(trial, &SHORTENED).await?;
    let checksum = s.env.rule(
        Rule::new(Fault::HoldRequest).containing(&trial.target).containing("GROUP BY _part SETTINGS"),
    )?;
    trial.start(json!({"backfill": {}})).await?;
    expect("a status before any checksum", &trial.copied_until(&checksum).await?, &None)?;
    trial.sql("OPTIMIZE TABLE {table}_raw FINAL").await?;
    checksum.release();
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    let chunks =
        s.env.records().iter().filter(|it| it.statement.text.contains(&trial.chunk_statement())).count();
    expect("the chunks", &chunks, &1)?;
    client.judge().await
}

struct Client<'a> {
    trial: &'a Trial<'a>,
    schema: &'a Schema,
    into: &'static str,
    rows: u64,
    inserts: usize,
}

impl<'a> Client<'a> {
    /// The target's views miss the first inserts, and those of `{table}_wanted` miss none.
    async fn prepare(trial: &'a Trial<'a>, schema: &'a Schema) -> Result<Self> {
        trial.create_rollup(schema.table, schema.raw).await?;
        trial.create_beside("_wanted", schema.table).await?;
        let mut client = Self { trial, schema, into: "_raw", rows: 0, inserts: 0 };
        for (suffix, inserts) in [("_wanted", [700, 300]), ("", [100, 200])] {
            client.create_views(suffix).await?;
            for rows in inserts {
                client.insert(rows).await?;
            }
        }
        Ok(client)
    }

    async fn create_views(&self, suffix: &str) -> Result<()> {
        let mut into = suffix.to_owned();
        if let Some(key) = self.schema.sharding_key {
            self.trial.distribute(suffix, key).await?;
            into += "_all";
        }
        self.trial.create_views(&into, self.schema.views).await
    }

    /// The servers take turns.
    async fn insert(&mut self, rows: u64) -> Result<()> {
        let insert = format!(
            "INSERT INTO {{table}}{} WITH toDateTime('2026-01-31', 'UTC') + number * 7919 % 170003 AS t SELECT {} FROM numbers({}, {rows})",
            self.into, self.schema.row, self.rows
        );
        self.inserts += 1;
        self.trial.sql_on(self.inserts % self.trial.stage.env.cluster.members.len(), &insert).await?;
        self.rows += rows;
        Ok(())
    }

    async fn inserts_until_an_outcome(&mut self) -> Result<Value> {
        let (trial, is_over) = (self.trial, AtomicBool::new(false));
        let outcome = async {
            let status = trial.watch("an outcome", |status| status["outcome"].is_string()).await;
            is_over.store(true, Ordering::Relaxed);
            status
        };
        let inserts = async {
            while !is_over.load(Ordering::Relaxed) {
                match self.insert(20).await {
                    Err(error) if !error.to_string().contains("max_parts_in_total") => return Err(error),
                    // This only limits the load.
                    _ => tokio::time::sleep(Duration::from_millis(1_500)).await,
                }
            }
            Ok(())
        };
        tokio::try_join!(outcome, inserts).map(|(status, ())| status)
    }

    async fn wait_for_the_consumer(&self) -> Result<()> {
        let query = format!("SELECT sum(flows) FROM {{db}}.{}_wanted", self.trial.target);
        self.trial.stage.everywhere_gives(&query, &self.rows.to_string()).await
    }

    async fn judge(&self) -> Result<()> {
        let Self { trial, schema, .. } = self;
        for table in
            ["{table}_all", "{table}_wanted_all"].into_iter().filter(|_| schema.sharding_key.is_some())
        {
            trial.sql_everywhere(&format!("SYSTEM FLUSH DISTRIBUTED {table}")).await?;
        }
        trial.sync("{table}_wanted").await?;
        let found = trial.read_everywhere(schema.read).await?;
        let wanted = trial.read_everywhere(&schema.read.replace("{table}", "{table}_wanted")).await?;
        for (member, (found, wanted)) in found.iter().zip(&wanted).enumerate() {
            expect("whether the views have given no row", &wanted.is_empty(), &false)?;
            same_rows(member, found.lines(), wanted.lines())?;
        }
        Ok(())
    }
}
