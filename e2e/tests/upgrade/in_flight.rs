//! A TableRebuild that the released operator begins and today's finishes, with the released grants. Clients insert throughout.

use super::{SOON, SPACE, exchanges, start_released};
use publication_e2e::cluster::SHARDED;
use publication_e2e::demo::allow_rebuilds_with;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use publication_e2e::{Environment, paths};
use serde_json::{Value, json};
use std::time::Duration;

/// The table that the clients insert into.
pub const TABLE: &str = "shop.events";
/// How many rows it has before them.
pub const ROWS: u64 = 20_000;

pub struct Upgrade {
    pub env: Environment,
    pub writers: Writers,
    /// The table that is rebuilt, and the name of the TableRebuild.
    target: &'static str,
    /// Count and checksum of the rows from before the writers, as the table must have them in the end.
    pub first_rows: String,
}

fn first_rows(table: &str) -> String {
    format!("SELECT count(), sum(cityHash64(id, user_id, at)) FROM {table} WHERE id < {FIRST_ID}")
}

/// The released operator, a user for its rebuilds, and the clients' empty table with this engine.
async fn with_table(engine: &str) -> Environment {
    let env = start_released().await;
    env.cluster.create_database("shop").await.unwrap();
    allow_rebuilds_with(&env, &paths::released_operator().unwrap()).await.unwrap();
    let table = format!("({EVENTS}) ENGINE = {engine} PARTITION BY toYYYYMM(at) ORDER BY id");
    env.cluster.create_table("shop", "events", &table).await.unwrap();
    env
}

/// This fault for a statement that copies a chunk.
pub fn on_copy(fault: Fault) -> Rule {
    Rule::new(fault).kind(StatementKind::Insert).containing("'too late'")
}

/// The second statement of the copy runs, but the operator does not learn that.
pub fn hold_second_copy() -> Rule {
    on_copy(Fault::HoldAnswer).nth(2)
}

/// The clients' table begins to refuse inserts, but the operator does not learn that.
pub fn hold_pause() -> Rule {
    Rule::new(Fault::HoldAnswer).containing("`events` MODIFY SETTING max_parts_in_total")
}

/// The record allows the switch, but the operator does not learn that.
pub fn hold_seal() -> Rule {
    Rule::new(Fault::HoldAnswer).kind(StatementKind::Update).containing("phase = 'REBUILD_SEALED', ")
}

/// One of the two operators has compared at least the first rows.
pub fn assert_compared(status: &Value) {
    assert!(status["comparison"]["rows"].as_u64() >= Some(ROWS), "{status}");
}

/// Today's operator began a comparison before it sent the EXCHANGE.
pub fn assert_compared_today(env: &Environment, status: &Value) {
    assert_compared(status);
    let sent = env.records();
    let exchange = sent
        .iter()
        .find(|it| it.statement.kind == StatementKind::Exchange && it.statement.text.contains("shop"))
        .unwrap();
    assert!(sent.iter().any(|it| it.sequence < exchange.sequence && it.statement.text.contains("_stored")));
}

impl Upgrade {
    pub async fn start(target: &'static str) -> Self {
        let env = with_table(SHARDED).await;
        env.cluster.sql(0, &format!("INSERT INTO {TABLE} {}", events(ROWS))).await.unwrap();
        let first_rows = env.cluster.sql(0, &first_rows(TABLE)).await.unwrap();
        Self::with_writers(env, target, first_rows).await
    }

    /// The same with a plain table, of whose first rows each server has one half.
    pub async fn start_with_copies(target: &'static str) -> Self {
        let env = with_table("MergeTree").await;
        for member in 0..2 {
            let half = format!("INSERT INTO {TABLE} {} WHERE number % 2 = {member}", events(ROWS));
            env.cluster.sql(member, &half).await.unwrap();
        }
        let of_both = first_rows(&format!("clusterAllReplicas(main, {TABLE})"));
        let first_rows = env.cluster.sql(0, &of_both).await.unwrap();
        Self::with_writers(env, target, first_rows).await
    }

    async fn with_writers(env: Environment, target: &'static str, first_rows: String) -> Self {
        let on_each = env.cluster.members.iter().map(|member| Writer {
            client: member.client(),
            table: TABLE.to_owned(),
            settings: &[],
        });
        let writers = Writers::start(on_each.collect(), Duration::from_secs(1));
        writers.acknowledged(2).await.unwrap();
        Self { env, writers, target, first_rows }
    }

    /// Creates or changes the TableRebuild. `spec` has the fields that differ between the cases.
    pub async fn apply(&self, mut spec: Value) {
        spec["clusterRef"] = json!({"name": CLUSTER_OBJECT, "namespace": PLATFORM});
        spec["database"] = json!("shop");
        spec["target"] = json!(self.target);
        if spec.get("replicate").is_none() {
            spec["candidate"] = json!(format!("{}__pub_new", self.target));
        }
        spec["maxPauseSeconds"] = json!(60);
        let rebuild = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild",
            "metadata": {"name": self.target, "namespace": SPACE}, "spec": spec,
        });
        self.env.apply(&rebuild).await.unwrap();
    }

    /// Kills the released operator, which must leave its record in this stage.
    pub async fn kill_in(&mut self, stage: &str) {
        self.env.operator(0).unwrap().kill9().await.unwrap();
        let read = "SELECT phase FROM publication.publication_authority";
        let phases = self.env.cluster.rows(0, read).await.unwrap().concat();
        assert!(phases.iter().any(|phase| phase == stage), "{phases:?}");
        self.env.clear_faults().await.unwrap();
    }

    /// Starts today's operator, which must switch once. Every replica must end with each row of the clients' table once.
    /// It also gives the last status.
    pub async fn finish(self) -> (Environment, Value) {
        let Self { mut env, writers, target, first_rows: wanted } = self;
        env.start_operator().await.unwrap();
        let ended = |it: &Value| (it["status"]["phase"] == "Completed").then(|| it["status"].clone());
        let status = env.wait_for(Kind::Rebuild, SPACE, target, SOON, "Completed", ended).await.unwrap();
        assert_eq!(status["outcome"], "Succeeded", "{status}");
        writers.acknowledged(4).await.unwrap();
        writers.stop().await.unwrap().exactly_once(&env.cluster, TABLE).await.unwrap();
        for member in &env.cluster.members {
            let same = eventually(SOON, "the first rows", || async {
                let found = member.sql(&first_rows(TABLE)).await?;
                Ok(Seen::when(found == wanted, found))
            });
            same.await.unwrap();
        }
        assert_eq!(exchanges(&env, "shop").await, 1);
        (env, status)
    }
}
