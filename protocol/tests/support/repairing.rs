//! What the world's servers can do beside the ports of a worker: content versions, and the statements of a repair.

use super::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::build;
use crate::support::contents::table;
use crate::support::ddl_queue::execute_on;
use crate::support::ports::Worker;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{ContentAnswer, ContentAsk, ReplicaContent};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::driver::ports::{Ddl, Order, Processes, SendOutcome};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse::Ddl as Text;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};

/// A table's content version is the generation of `version of <table>`. A replica that refuses `repair` fails its EXCHANGE.
pub struct Reader(pub Worker);

impl FakeCatalog for Reader {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.0.replicas(ask).await
    }
    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.0.preflight(ask).await
    }
    async fn activity(&self) -> ActivityAnswer {
        self.0.activity().await
    }
    async fn contents(&self, ask: &ContentAsk) -> ContentAnswer {
        let mut answer = ContentAnswer::default();
        for replica in &self.0.world.lock().replicas {
            let of =
                |name: &str| replica.tables.get(name).map(|uuid| table(*uuid, 10, &[("id", "UInt64", "")]));
            let mut content = ReplicaContent::default();
            (content.table, content.target) = (of(&ask.table).unwrap_or_default(), of(&ask.target));
            content.keeper_path = "/candidate".into();
            content.version =
                replica.tables.get(&format!("version of {}", ask.table)).unwrap_or(&0).to_string();
            let named = ask.words.iter().filter(|word| **word != ask.target);
            content.other_tables = named.filter_map(|word| replica.tables.get(word)).sum::<u64>().to_string();
            answer.replicas.push((build::server(replica.number), content));
        }
        answer
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.0.creations(database, names).await
    }
}

catalog_port!(Reader);

impl Processes for Reader {
    async fn running(&self, ids: &[String]) -> Option<bool> {
        self.0.running(ids).await
    }
}

impl Ddl for Reader {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        self.0.send(permit, order).await
    }
    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        self.0.scan(cluster, tokens).await
    }
    async fn scan_on(
        &self,
        _: &ServerUuid,
        cluster: &str,
        tokens: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        self.0.scan(cluster, tokens).await
    }
    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.0.backlog(cluster).await
    }
    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        let mut inner = self.0.world.lock();
        let run = |permit: LocalPermit| {
            let order = permit.order().clone();
            let replica = inner
                .replicas
                .iter_mut()
                .find(|replica| build::server(replica.number) == order.server)
                .expect("a member");
            let text = match order.statement {
                Local::Exchange(..) if replica.refuses.contains_key("repair") => {
                    return LocalOutcome::Failed(241);
                }
                Local::Exchange(target, candidate) => Text::Exchange { target, candidate },
                Local::Rename(pairs) if pairs.len() == 1 => {
                    Text::Rename { from: pairs[0].0.clone(), to: pairs[0].1.clone() }
                }
                other => panic!("a repair sent {other:?}"),
            };
            match execute_on(&mut replica.tables, &text).0 {
                0 => LocalOutcome::Done,
                code => LocalOutcome::Failed(code),
            }
        };
        permits.into_iter().map(run).collect()
    }
}
