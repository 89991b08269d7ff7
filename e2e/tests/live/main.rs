//! The adapters against real servers: every statement that they send, on both supported server lines.
//! Needs `tools/setup servers`; what is missing fails with its remedy.

#![allow(clippy::unwrap_used, clippy::panic)] // helpers of tests are tests as well

#[path = "../../../tests/clickhouse/support.rs"]
mod clickhouse_support;

mod absence;
mod authority;
mod catalog;
mod contract;
mod failures;
mod health;
mod keeper_queue;
mod newest_bed;
mod newest_deletions;
mod newest_engine;
mod newest_grants;
mod newest_partitions;
mod newest_profiles;
mod newest_publications;
mod newest_rebuilds;
mod newest_settings;
mod preflight;
mod publish;
mod quoting;
mod released;

use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, Lane, PUBLISHER};
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::manifests::CONTROL_DATABASE as CONTROL;
use publication_e2e::proxy::FaultProxy;
use publication_e2e::workdir::WorkDir;
use publication_operator::clickhouse::{Clock, Connection, ConnectionSpec, Endpoint, Timeouts, TlsMaterial};
use publication_protocol::authority::{MutationAnswer, MutationOutcome, Now};
use publication_protocol::observation::replicas::{ReplicasAsk, Scope};
use publication_protocol::record::RawRow;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Action, CorrelationToken, Random, ServerUuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const WITHIN: Duration = Duration::from_secs(60);

struct Live {
    cluster: ClickHouseCluster,
    zookeeper: KeeperServer,
    _work: WorkDir,
}

impl Live {
    async fn start(name: &str, lane: Lane) -> Self {
        Self::with_members(name, lane, 2).await
    }

    /// The in-process engine as the only member, with an empty database `shop`.
    async fn engine(name: &str) -> Self {
        let live = Self::with_members(name, Lane::engine().unwrap(), 1).await;
        live.cluster.create_database("shop").await.unwrap();
        live
    }

    async fn with_members(name: &str, lane: Lane, members: usize) -> Self {
        let work = WorkDir::new(name).unwrap();
        let zookeeper = KeeperServer::start(&work.subdir("keeper").unwrap()).await.unwrap();
        let cluster =
            ClickHouseCluster::start(members, lane, zookeeper.address(), work.path()).await.unwrap();
        cluster.create_database(CONTROL).await.unwrap();
        Self { cluster, zookeeper, _work: work }
    }

    fn spec(&self) -> ConnectionSpec {
        live_spec(&self.cluster, CONTROL)
    }

    fn connection(&self) -> Arc<Connection> {
        Arc::new(Connection::new(self.spec()).unwrap())
    }

    async fn through_proxies(&self) -> (Vec<FaultProxy>, Arc<Connection>) {
        let mut proxies = Vec::new();
        for member in &self.cluster.members {
            proxies.push(FaultProxy::start(member.index, member.http()).await.unwrap());
        }
        let endpoints = proxies.iter().map(|proxy| Endpoint::parse(&proxy.url()).unwrap()).collect();
        (proxies, Arc::new(Connection::new(ConnectionSpec { endpoints, ..self.spec() }).unwrap()))
    }

    fn servers(&self) -> Vec<ServerUuid> {
        let members = self.cluster.spec.members.iter();
        members.map(|m| ServerUuid::parse(&m.server_uuid.to_string()).unwrap()).collect()
    }
}

/// Whether the in-process engine is that of the LTS line.
fn is_lts() -> bool {
    Lane::engine().unwrap() == Lane::Engine26_3
}

/// For the harness's servers, as the operator's user.
fn live_spec(cluster: &ClickHouseCluster, control_database: &str) -> ConnectionSpec {
    let url = |port: u16| Endpoint::parse(&format!("http://127.0.0.1:{port}")).unwrap();
    let mut timeouts = Timeouts::with_send_deadline(Duration::from_secs(60));
    timeouts.ddl_wait = Duration::from_secs(20);
    ConnectionSpec {
        endpoints: cluster.members.iter().map(|m| url(m.spec.http_port)).collect(),
        user: PUBLISHER.to_owned(),
        password: cluster.publisher_password().to_owned(),
        tls: TlsMaterial::default(),
        timeouts,
        cluster: CLUSTER.to_owned(),
        control_database: control_database.to_owned(),
        known_servers: BTreeMap::new(),
    }
}

/// Asks for a table that `catalog::members` has created.
fn ask(scope: Scope) -> ReplicasAsk {
    ReplicasAsk {
        scope,
        cluster: CLUSTER.into(),
        database: "my-db".into(),
        names: vec!["order".into()],
        health_of: None,
        count_of: None,
    }
}

fn clock() -> Clock {
    let started = Instant::now();
    Arc::new(move || {
        let ms = u64::try_from(started.elapsed().as_millis()).unwrap();
        Now { boot_ms: ms, wall_ms: ms }
    })
}

fn random(seed: u8) -> Random {
    Random([seed; 32])
}

fn token(seed: u8, action: Action) -> CorrelationToken {
    CorrelationToken::draw(Digest::of_bytes(b"operation"), action, 0, &random(seed))
}

fn row(key: &str, phase: &str, epoch: u64, payload: &str) -> RawRow {
    RawRow {
        target_key: key.to_owned(),
        operation_id: Digest::of_bytes(b"operation").to_string(),
        fence_token: "f".repeat(32),
        phase: phase.to_owned(),
        dispatch_epoch: epoch,
        ..clickhouse_support::raw_row(payload)
    }
}

fn one(outcome: MutationOutcome) -> MutationAnswer {
    MutationAnswer { outcome, transport_calls: 1 }
}

async fn contract(name: &str, lane: Lane) {
    let run = async {
        let mut live = Live::start(name, lane).await;
        authority::bootstrap_and_probe(&live).await;
        authority::compare_and_swap(&live).await;
        contract::catalog_schemas(&live).await;
        contract::query_texts(&live).await;
        contract::tokens(&live).await;
        contract::errors(&live).await;
        catalog::members(&live).await;
        absence::a_hidden_table_is_not_absent(&live).await;
        health::each_column(&live).await;
        health::real_faults(&live).await;
        failures::wrong_password(&live).await;
        failures::wrong_servers(&live).await;
        catalog::hidden_is_not_absent(&live).await;
        catalog::running_statements(&live).await;
        for target in ["orders", "a`b", "a\\b", "qry_1.cus", "таблица"] {
            publish::publish(&live, target, true).await;
        }
        publish::publish(&live, "first", false).await;
        keeper_queue::both_sources_agree(&live).await;
        failures::an_entry_is_not_parsed(&live).await;
        failures::members_refuse_each_other(&live).await;
        failures::a_member_is_gone(&mut live).await;
        failures::a_member_stands_still(&mut live).await;
        failures::keeper_is_gone(&mut live).await;
    };
    tokio::time::timeout(WITHIN * 10, run).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn contract_on_25_8() {
    contract("ch-25-8", Lane::V25_8).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn contract_on_24_8() {
    contract("ch-24-8", Lane::V24_8).await;
}
