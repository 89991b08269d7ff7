//! The four kinds of rebuild. Each runs while every server takes inserts, and each acknowledged row must be there exactly once.

use crate::api::RebuildDefinition;
use crate::certify::objects::Kind;
use crate::certify::rules::feature::Feature;
use crate::certify::rules::rows::{Load, OLD, Placed, Row, SHARDING_KEY, Server};
use crate::certify::rules::status::Status;
use crate::certify::rules::verdict::{Step, Verdict, code};
use crate::certify::trial::{Trial, USUAL, both, fresh_name};
use crate::cluster_access::rebuild::redesign;
use crate::loader::{Candidate, Design, Route};
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::identity::CANDIDATE_INFIX;
use publication_protocol::types::server_error::{TABLE_UUID_MISMATCH, TOO_MANY_PARTS};
use serde_json::{Value, json};
use std::cell::Cell;
use std::time::{Duration, Instant};

/// A pause usually lasts longer, so that some inserts meet it.
const BETWEEN_ROUNDS: Duration = Duration::from_secs(1);

pub(super) async fn rebuild(trial: &Trial<'_>) -> Step {
    const KEY: &str = "certify_value, id";
    trial.live(&trial.target, USUAL).await?;
    let candidate = empty_candidate(trial, Some(KEY)).await?;
    let (ended, written) = under_inserts(trial, &trial.target, json!({"candidate": candidate})).await?;
    let ended = both(ended, trial.is_defined(&trial.target, "sorting_key", KEY)).await;
    both(ended, trial.gets(&trial.target, &trial.placed(&OLD).with(&written))).await
}

/// The view comes after the source's rows, so only the backfill can give the target their totals.
pub(super) async fn backfill(trial: &Trial<'_>) -> Step {
    let (servers, source) = (trial.servers, trial.feature.name("source"));
    let target = servers.table(&trial.target);
    trial.live(&source, USUAL).await?;
    trial.create(&trial.target, Design { engine: Some("SummingMergeTree"), ..USUAL }).await?;
    let view = format!(
        "TO {target} AS SELECT digit AS id, sum(amount) AS certify_value FROM (SELECT id % 10 AS digit, certify_value AS amount FROM {}) GROUP BY digit",
        servers.table(&source)
    );
    servers.create("MATERIALIZED VIEW", &trial.feature.name("reader"), &view).await?;
    let spec = json!({"candidate": empty_candidate(trial, None).await?, "backfill": {}});
    let (ended, written) = under_inserts(trial, &source, spec).await?;
    let rows = trial.placed(&OLD).with(&written);
    let (merged, totals) = (format!("{target} FINAL"), rows.totals());
    let ended = both(ended, trial.gets(&source, &rows)).await;
    both(ended, trial.soon(async || trial.gives(&trial.target, &merged, &totals).await)).await
}

pub(super) async fn rebalance(trial: &Trial<'_>) -> Step {
    let (servers, distributed) = (trial.servers, trial.feature.name("all"));
    if servers.shards() == 1 {
        return Err(Verdict::skipped("the cluster has one shard"));
    }
    if servers.all.iter().any(|it| it.replica > 1 && !it.internal_replication) {
        return Err(Verdict::skipped("the cluster does not have internal_replication"));
    }
    trial.create(&trial.target, USUAL).await?;
    trial.insert(&trial.target, &Placed::in_runs(&servers.all, &OLD.rows())).await?;
    let address = [&servers.cluster, &servers.database, &trial.target].map(|it| literal(it)).join(", ");
    let definition =
        format!("(id UInt64, certify_value UInt64) ENGINE = Distributed({address}, {SHARDING_KEY})");
    servers.create("TABLE", &distributed, &definition).await?;
    let spec =
        json!({"candidate": empty_candidate(trial, None).await?, "rebalance": {"distributed": distributed}});
    let (ended, written) = under_inserts(trial, &trial.target, spec).await?;
    both(ended, trial.gets(&trial.target, &trial.placed(&OLD).with(&written))).await
}

/// Each server begins with other rows in a plain table.
pub(super) async fn replicate(trial: &Trial<'_>) -> Step {
    if !trial.servers.can_replicate {
        return Err(Verdict::skipped("the server does not have the macros shard and replica"));
    }
    trial
        .servers
        .create("TABLE", &trial.target, "(id UInt64, certify_value UInt64) ENGINE = MergeTree ORDER BY id")
        .await?;
    trial.insert(&trial.target, &trial.placed(&OLD)).await?;
    let (ended, written) = under_inserts(trial, &trial.target, json!({"replicate": {}})).await?;
    let ended = both(ended, trial.is_defined(&trial.target, "engine", "ReplicatedMergeTree")).await;
    both(ended, trial.gets(&trial.target, &trial.placed(&OLD).with(&written))).await
}

/// Creates the new table as the command `rebuild` does, and gives its name.
async fn empty_candidate(trial: &Trial<'_>, order_by: Option<&str>) -> Step<String> {
    let (session, name) = (&trial.servers.session, fresh_name(&trial.target, CANDIDATE_INFIX));
    let target = trial.read(&trial.target).await?;
    let change =
        redesign(RebuildDefinition { order_by: order_by.map(str::to_owned), ..RebuildDefinition::default() });
    let definition = target.redesigned(session, &change, &[]).await?;
    Candidate::new(session, &target, &Route::Local, &name).create_as(&definition, false).await?;
    Ok(name)
}

/// Runs the rebuild while `table` gets inserts. Gives the verdict on its status, and the rows that were acknowledged.
async fn under_inserts(trial: &Trial<'_>, table: &str, mut spec: Value) -> Step<(Step, Placed)> {
    spec["database"] = json!(trial.servers.database);
    spec["target"] = json!(trial.target);
    spec["retain"] = trial.retention();
    // The only writer is the one below, which has neither of the first two risks, but a server without a query log cannot show that.
    spec["accept"] = json!(["LostInserts", "RepeatedInserts", "MixedReads"]);
    // The pause holds only that writer, and a busy server should not need several attempts.
    spec["maxPauseSeconds"] = json!(30);
    spec["suspend"] = json!(true);
    let object = trial.submit(Kind::TableRebuild, spec).await?;
    trial.follow(&object, Status::is_previewed).await?.may_resume()?;
    object.resume().await?;

    let (mut writer, has_ended) =
        (Writer { trial, table, next_id: 1000, written: Placed::default() }, Cell::new(false));
    let followed = async {
        let status = trial.follow(&object, |_| false).await;
        has_ended.set(true);
        status
    };
    let writing = async {
        while !has_ended.get() {
            writer.round(|| !has_ended.get()).await?;
            tokio::time::sleep(BETWEEN_ROUNDS).await;
        }
        Ok::<_, Verdict>(())
    };
    let (status, writing) = tokio::join!(followed, writing);
    let ended = status?.succeeded();
    if ended.is_ok() {
        writing?;
        // The new table must take inserts on every server.
        let begun = Instant::now();
        if !writer.round(|| begun.elapsed() < trial.bench.timeout).await? {
            return Err(Verdict::failed("that inserts work again", "that they are still paused"));
        }
    }
    Ok((ended, writer.written))
}

/// A client that inserts on one server after the other, and retries as the guide asks.
struct Writer<'a> {
    trial: &'a Trial<'a>,
    table: &'a str,
    next_id: u64,
    written: Placed,
}

impl Writer<'_> {
    /// Inserts once on each server. It is false if it gave up, because an insert was refused when `retries` no longer held.
    async fn round(&mut self, retries: impl Fn() -> bool) -> Step<bool> {
        let Trial { bench, servers, .. } = self.trial;
        for server in &servers.all {
            let rows = self.next_rows(server);
            while let Err(error) = servers.insert(server, self.table, &rows).await {
                if !matches!(code(&error), Some(TOO_MANY_PARTS | TABLE_UUID_MISMATCH)) {
                    return Err(error.into());
                }
                if !retries() {
                    return Ok(false);
                }
                bench.pause().await?;
            }
            self.written.add(server.shard, rows);
        }
        Ok(true)
    }

    /// A rebalance moves rows only until its switch, so there a server gets only those that belong on its shard.
    fn next_rows(&mut self, server: &Server) -> Vec<Row> {
        let load = Load { ids: self.next_id..self.next_id + 20, version: 3 };
        self.next_id = load.ids.end;
        match self.trial.feature {
            Feature::Rebalance => self.trial.placed(&load).of(server.shard).to_vec(),
            _ => load.rows(),
        }
    }
}
