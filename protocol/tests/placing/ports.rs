//! The ports over those servers. Each call gives way before and after its effect, so a pass can be interleaved or dropped there.

use super::servers::{Late, SERVERS, Server, Servers, Table};
use crate::support::build::{self, OLD, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use publication_protocol::admission::activity::{ActivityAnswer, Forwarder, ReplicaActivity, RunningQuery};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::control_table::ControlTableSeen;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::authority::{DispatchPermit, Mutation, MutationAnswer, MutationOutcome, Now};
use publication_protocol::driver::Memory;
use publication_protocol::driver::placement::{
    self, Finalize, Outcome, Ports, Remembered, Request, View, finalize,
};
use publication_protocol::driver::ports::{ControlTable, Ddl, Environment, Order, SendOutcome};
use publication_protocol::driver::verdict::{self, RecordName};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::placement::{CopiesAnswer, CopiesAsk, Found, Goal, Part, ReplicaCopies, Selection};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::{CorrelationToken, Random, ServerUuid};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Poll;

/// What happens to a write or a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Lost,
    /// It runs, and its answer is lost.
    Unanswered,
    /// It arrives at some later time.
    Late,
    /// It is answered, and arrives again later.
    Repeated,
    /// A RENAME times out between its two pairs.
    Slow,
}

/// Gets the statement, or none for a write of the record.
pub type Faults = Box<dyn FnMut(Option<&Local>) -> Option<Fault> + Send>;

#[derive(Clone)]
pub struct World {
    servers: Arc<Mutex<Servers>>,
    faults: Arc<Mutex<Faults>>,
}

pub fn stored() -> RecordName {
    let (cluster, database, target) = ("c".into(), "db".into(), TARGET.into());
    RecordName { root: build::root(), cluster, database, target, declared_internal_replication: false }
}

pub fn pinned(servers: &[usize], reclaim: bool) -> Goal {
    Goal::Place {
        selection: Selection::Replicas(servers.iter().map(|at| format!("h{}:9000", at + 1)).collect()),
        reclaim,
    }
}

pub fn copies(count: u32, reclaim: bool) -> Goal {
    Goal::Place { selection: Selection::Copies(count), reclaim }
}

impl Default for World {
    fn default() -> Self {
        Self {
            servers: Arc::new(Mutex::new(Servers::new())),
            faults: Arc::new(Mutex::new(Box::new(|_| None))),
        }
    }
}

impl World {
    pub fn lock(&self) -> MutexGuard<'_, Servers> {
        self.servers.lock().unwrap()
    }

    pub fn with_faults(&self, faults: impl FnMut(Option<&Local>) -> Option<Fault> + Send + 'static) {
        *self.faults.lock().unwrap() = Box::new(faults);
    }

    fn fault(&self, statement: Option<&Local>) -> Option<Fault> {
        (*self.faults.lock().unwrap())(statement)
    }

    pub async fn pass(&self, goal: Goal, remembered: &mut Remembered) -> Outcome {
        let ports = Ports { control: self, catalog: self, ddl: self, environment: self };
        placement::pass(&Request::new(stored(), build::owner(), goal), remembered, &ports, || false).await
    }

    /// A person quotes this status in a `PlacementFinalized` verdict.
    pub async fn give_up(&self, view: &View) -> verdict::Outcome {
        let uid = format!("verdict-{}", self.lock().next());
        let verdict = Finalize::new(uid, view.operation.unwrap(), view.evidence.unwrap());
        finalize(&stored(), &verdict, &mut Memory::default(), (self, self, self)).await
    }

    async fn call<T>(&self, effect: impl FnOnce(&mut Servers) -> T + Send) -> T {
        give_way().await;
        let answer = effect(&mut self.lock());
        give_way().await;
        answer
    }

    fn send_one(&self, servers: &mut Servers, server: &ServerUuid, statement: &Local) -> LocalOutcome {
        let Some(at) = servers.find(server) else { return LocalOutcome::NotSent };
        let fault = self.fault(Some(statement));
        if matches!(fault, Some(Fault::Late | Fault::Repeated)) {
            servers.late.push(Late::Statement(at, statement.clone()));
        }
        if matches!(fault, Some(Fault::Lost | Fault::Late)) {
            return LocalOutcome::Unknown;
        }
        let outcome = servers.execute(at, statement, fault == Some(Fault::Slow));
        if matches!(fault, Some(Fault::Unanswered | Fault::Slow)) { LocalOutcome::Unknown } else { outcome }
    }
}

async fn give_way() {
    let mut given = false;
    std::future::poll_fn(move |context| {
        context.waker().wake_by_ref();
        if std::mem::replace(&mut given, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

fn silent(at: usize) -> (String, ReadFailure) {
    (format!("h{}:8123", at + 1), ReadFailure::Unavailable)
}

impl ControlTable for World {
    async fn read_all(&self, _: &str) -> AuthorityRead {
        self.call(|servers| {
            let mut read = AuthorityRead::default();
            let control_table = ControlTableSeen::of("publication", build::root(), &servers.inventory());
            for at in 0..SERVERS {
                if servers.all[at].down {
                    read.failures.push(silent(at));
                } else {
                    read.rows.push((servers.uuid(at), servers.row.clone()));
                    read.control_tables.push((servers.uuid(at), control_table.clone()));
                }
            }
            read
        })
        .await
    }

    async fn read_exact(&self, server: &ServerUuid, _: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        self.call(|servers| servers.find(server).map(|_| (server.clone(), servers.row.clone()))).await
    }

    async fn mutate(&self, server: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        let written = self.call(|servers| {
            match servers.find(server).map_or(Some(Fault::Lost), |_| self.fault(None)) {
                None | Some(Fault::Repeated | Fault::Slow) => return servers.write(mutation),
                Some(Fault::Lost) => {}
                Some(Fault::Unanswered) => drop(servers.write(mutation)),
                Some(Fault::Late) => servers.late.push(Late::Write(mutation.clone())),
            }
            MutationOutcome::Unknown
        });
        MutationAnswer { outcome: written.await, transport_calls: 1 }
    }
}

fn found(servers: &Servers, at: usize, table: &Table) -> Found {
    if *table == Table::Guard {
        return Found::new(TableFact::Other(NotAGeneration::Engine("Null".into())), String::new());
    }
    let definition = "CREATE TABLE db.t (k UInt8) ENGINE = ReplicatedMergeTree('/t', '{replica}') ORDER BY k";
    let mut found = Found::new(build::fact(OLD, at as u32 + 1), definition.into());
    let is_active = |server: &Server| !server.down && server.replica().is_some();
    found.writable = servers.registered.contains(&at);
    found.replicas =
        servers.registered.iter().map(|of| (format!("r{}", of + 1), is_active(&servers.all[*of]))).collect();
    found.parts =
        servers.all[at].blocks.iter().map(|block| Part::new("all".into(), (*block, *block), 100)).collect();
    found.detached.clone_from(&servers.all[at].detached);
    found
}

impl FakeCatalog for World {
    async fn replicas(&self, _: &ReplicasAsk) -> ReplicasAnswer {
        panic!("a transition reads the copies")
    }

    async fn preflight(&self, _: &PreflightAsk) -> PreflightAnswer {
        panic!("a transition has no preflight")
    }

    /// The servers answer at different times.
    async fn copies(&self, _: &CopiesAsk) -> CopiesAnswer {
        let mut answer = CopiesAnswer::default();
        for at in 0..SERVERS {
            give_way().await;
            let servers = self.lock();
            if servers.all[at].down {
                answer.failures.push(silent(at));
                continue;
            }
            let mut its = ReplicaCopies::empty(servers.uuid(at), build::view(SERVERS as u32, at as u32 + 1));
            its.macros.insert("replica".into(), format!("r{}", at + 1));
            its.hidden.clone_from(&servers.all[at].hidden);
            its.tables = servers.all[at]
                .tables
                .iter()
                .map(|(name, it)| (name.clone(), found(&servers, at, it)))
                .collect();
            answer.replicas.push(its);
        }
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        self.call(|servers| {
            let its = |at: usize| {
                let mut its = ReplicaActivity::idle(servers.uuid(at));
                let query = |id: &u64| RunningQuery { id: format!("insert-{id}"), ..RunningQuery::default() };
                its.queries = servers.all[at].inserts.iter().map(query).collect();
                its.forwarders.extend(servers.all[at].fed.then(|| Forwarder {
                    name: TableName { database: "db".into(), table: "feed".into() },
                    clause: "CREATE MATERIALIZED VIEW db.feed TO db.t".into(),
                }));
                let named = |table: &str| TableName { database: "db".into(), table: table.into() };
                its.hidden.extend(servers.all[at].hides_a_view.then(|| named("feed")));
                its.triggers.extend(servers.all[at].read.then(|| (named(TARGET), named("totals"))));
                its
            };
            let (down, up): (Vec<usize>, Vec<usize>) = (0..SERVERS).partition(|at| servers.all[*at].down);
            ActivityAnswer {
                replicas: up.into_iter().map(its).collect(),
                failures: down.into_iter().map(silent).collect(),
            }
        })
        .await
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        self.call(|servers| {
            let one = |ask: &SyncAsk| match servers.find(&ask.server) {
                Some(_) if ask.wait_seconds < servers.lag_seconds => LocalOutcome::Failed(159),
                Some(at) => servers.sync(at, &ask.table.table),
                None => LocalOutcome::NotSent,
            };
            asks.iter().map(one).collect()
        })
        .await
    }
}

catalog_port!(World);

impl Ddl for World {
    async fn send(&self, _: DispatchPermit, _: &Order) -> (SendOutcome, Option<Refusal>) {
        panic!("a transition sends nothing ON CLUSTER")
    }

    async fn scan(&self, _: &str, _: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        panic!("a transition reads no queue")
    }

    async fn backlog(&self, _: &str) -> Result<Vec<Backlog>, ReadFailure> {
        panic!("a transition reads no queue")
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        let (mut outcomes, mut stopped) = (Vec::new(), Vec::new());
        for permit in permits {
            let order = permit.order();
            let outcome = match stopped.contains(&order.server) {
                true => LocalOutcome::NotSent,
                false => self.call(|servers| self.send_one(servers, &order.server, &order.statement)).await,
            };
            stopped.extend((outcome != LocalOutcome::Done).then(|| order.server.clone()));
            outcomes.push(outcome);
        }
        outcomes
    }

    async fn scan_on(
        &self,
        _: &ServerUuid,
        _: &str,
        _: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        Err(ReadFailure::Unavailable)
    }
}

impl Environment for World {
    fn now(&self) -> Now {
        build::now(0)
    }

    fn random(&self) -> Random {
        build::random(self.lock().next())
    }
}
