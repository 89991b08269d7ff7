//! The released operator is killed during a rebuild, while clients insert. Today's operator finishes it with the released grants.

use super::{SOON, SPACE, exchanges, start_released};
use publication_e2e::demo::allow_rebuilds_with;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, FIRST_ID, Writer, Writers, events};
use publication_e2e::{Environment, paths};
use serde_json::{Value, json};
use std::time::Duration;

const NAME: &str = "events";
const TABLE: &str = "shop.events";
const ROWS: u64 = 20_000;
/// At this rate, the released operator copies one partition in each batch.
const SLOW: &str = "8Ki";
const FAST: &str = "1Gi";

struct Upgrade {
    env: Environment,
    writers: Writers,
    /// Count and checksum of the rows that were there before the writers.
    first_rows: String,
}

fn first_rows() -> String {
    format!("SELECT count(), sum(cityHash64(id, user_id, at)) FROM {TABLE} WHERE id < {FIRST_ID}")
}

impl Upgrade {
    async fn start() -> Self {
        let env = start_released().await;
        let cluster = &env.cluster;
        cluster.create_database("shop").await.unwrap();
        allow_rebuilds_with(&env, &paths::released_operator().unwrap()).await.unwrap();
        let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
        for (table, keys) in [
            ("events", "PARTITION BY toYYYYMM(at) ORDER BY id"),
            ("events__pub_new", "PARTITION BY user_id % 2 ORDER BY (user_id, at)"),
        ] {
            cluster
                .create_table("shop", table, &format!("({EVENTS}) ENGINE = {engine} {keys}"))
                .await
                .unwrap();
        }
        cluster.sql(0, &format!("INSERT INTO {TABLE} {}", events(ROWS))).await.unwrap();
        let first_rows = cluster.sql(0, &first_rows()).await.unwrap();
        let on_each = cluster.members.iter().map(|member| Writer {
            client: member.client(),
            table: TABLE.to_owned(),
            settings: &[],
        });
        let writers = Writers::start(on_each.collect(), Duration::from_secs(1));
        writers.acknowledged(2).await.unwrap();
        Self { env, writers, first_rows }
    }

    /// Creates or changes the TableRebuild.
    async fn rebuild(&self, cutover: &str, bytes_per_second: &str) {
        let rebuild = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild", "metadata": {"name": NAME, "namespace": SPACE},
            "spec": {
                "clusterRef": {"name": CLUSTER_OBJECT, "namespace": PLATFORM}, "database": "shop",
                "target": "events", "candidate": "events__pub_new", "maxPauseSeconds": 60, "cutover": cutover,
                "maxBytesPerSecond": bytes_per_second,
            },
        });
        self.env.apply(&rebuild).await.unwrap();
    }

    /// Kills the released operator, which must leave its record in this stage.
    async fn kill_in(&mut self, stage: &str) {
        self.env.operator(0).unwrap().kill9().await.unwrap();
        let read = "SELECT phase FROM publication.publication_authority";
        let phases = self.env.cluster.rows(0, read).await.unwrap().concat();
        assert!(phases.iter().any(|phase| phase == stage), "{phases:?}");
        self.env.clear_faults().await.unwrap();
    }

    /// Starts today's operator. Every replica must end with the new key, and with each row once.
    async fn finish(self) {
        let Self { mut env, writers, first_rows: wanted } = self;
        env.start_operator().await.unwrap();
        let ended = |it: &Value| (it["status"]["phase"] == "Completed").then(|| it["status"].clone());
        let status = env.wait_for(Kind::Rebuild, SPACE, NAME, SOON, "Completed", ended).await.unwrap();
        assert_eq!(status["outcome"], "Succeeded", "{status}");
        writers.acknowledged(4).await.unwrap();
        writers.stop().await.unwrap().exactly_once(&env.cluster, TABLE).await.unwrap();
        let key = "SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'events'";
        for member in &env.cluster.members {
            assert_eq!(member.rows(key).await.unwrap(), [["user_id, at"]]);
            let same = eventually(SOON, "the first rows", || async {
                let found = member.sql(&first_rows()).await?;
                Ok(Seen::when(found == wanted, found))
            });
            same.await.unwrap();
        }
        assert_eq!(exchanges(&env, "shop").await, 1);
    }
}

/// One batch is recorded, a second has arrived without the operator knowing, and more are left.
// proves: O-1, Y-2
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_middle_of_the_copy() {
    let mut upgrade = Upgrade::start().await;
    let second_batch = Rule::new(Fault::HoldAnswer).kind(StatementKind::Insert).containing("throwIf").nth(2);
    let held = upgrade.env.rule(second_batch).unwrap();
    upgrade.rebuild("Automatic", SLOW).await;
    held.reached(1, SOON).await.unwrap();
    upgrade.kill_in("REBUILD_COPYING").await;
    let copied = upgrade.env.cluster.counts("shop", "events__pub_new").await.unwrap();
    assert!((1..ROWS).contains(copied.iter().max().unwrap()), "{copied:?}");
    upgrade.rebuild("Automatic", FAST).await;
    upgrade.finish().await;
}

// proves: O-1, Y-2
#[tokio::test(flavor = "multi_thread")]
async fn killed_when_caught_up() {
    let mut upgrade = Upgrade::start().await;
    upgrade.rebuild("Manual", FAST).await;
    let waits = |it: &Value| it["status"].to_string().contains("set spec.cutover to Automatic").then_some(());
    upgrade.env.wait_for(Kind::Rebuild, SPACE, NAME, SOON, "caught up", waits).await.unwrap();
    upgrade.kill_in("REBUILD_PROVED").await;
    upgrade.writers.acknowledged(4).await.unwrap();
    upgrade.rebuild("Automatic", FAST).await;
    upgrade.finish().await;
}

// proves: O-1, Y-7
#[tokio::test(flavor = "multi_thread")]
async fn killed_in_the_pause() {
    let mut upgrade = Upgrade::start().await;
    let pause = Rule::new(Fault::HoldAnswer).containing("`events` MODIFY SETTING max_parts_in_total");
    let held = upgrade.env.rule(pause).unwrap();
    upgrade.rebuild("Automatic", FAST).await;
    held.reached(1, SOON).await.unwrap();
    upgrade.writers.refused(1).await.unwrap();
    upgrade.kill_in("REBUILD_PAUSED").await;
    upgrade.finish().await;
}
