//! An operator that can repair: servers that run statements for themselves alone, and passes with and without an object.

use super::build::{self, CANDIDATE, DEADLINES, NEW, OLD, TARGET};
use super::contents::{approval, table};
use super::ddl_queue::execute_on;
use super::fake_catalog::{FakeCatalog, catalog_port};
use super::ports::Worker;
use super::verdicts::slot_name;
use super::world::World;
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{
    ApprovalNeed, Check, ContentAnswer, ContentAsk, Measured, ReplicaContent, Test,
};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::{Ddl, Order, Processes, SendOutcome};
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::upkeep::{self, Remembered, Upkeep};
use publication_protocol::driver::verdict::{self, Outcome};
use publication_protocol::driver::{Conclusion, End, Memory, ObjectState, Requeue, Tracker};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::receipt::{Document, Scene, of, verify};
use publication_protocol::record::{Direction, Record};
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse::Ddl as Text;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use publication_protocol::verdict::Inspection;
use publication_protocol::verdict::repair::RepairVerdict;
use std::sync::{Mutex, MutexGuard};

/// Stands for a guard among the generations.
const GUARD: u64 = 77;

/// What the world does not know.
#[derive(Default)]
pub struct Extras {
    /// Every local statement that was sent, with its replica's number.
    pub sent: Vec<(u32, Local)>,
    /// Whether a replica answers a statement with error 241.
    pub fails: Option<fn(u32, &Local) -> bool>,
    /// Rows that the new table has gained on every replica.
    pub inserted: u64,
    /// Its content version.
    pub version: u64,
}

pub struct Servers {
    pub world: World,
    worker: Worker,
    extras: Mutex<Extras>,
}

impl Servers {
    pub fn extras(&self) -> MutexGuard<'_, Extras> {
        self.extras.lock().expect("no panic while locked")
    }

    /// A replica runs a statement, and answers with this code.
    pub fn run(&self, number: u32, statement: &Local) -> u32 {
        let mut inner = self.world.lock();
        let tables = &mut inner.replicas[number as usize - 1].tables;
        match statement.clone() {
            Local::Exchange(target, candidate) => execute_on(tables, &Text::Exchange { target, candidate }).0,
            Local::Rename(pairs) => (pairs.into_iter())
                .map(|(from, to)| execute_on(tables, &Text::Rename { from, to }).0)
                .find(|code| *code != 0)
                .unwrap_or(0),
            Local::CreateGuard(guard) => tables.insert(guard.table, GUARD).map_or(0, |_| 57),
            Local::DropGuard(guard) => {
                assert!(tables.remove(&guard.table).is_none_or(|dropped| dropped == GUARD));
                0
            }
            other => panic!("a repair sent {other:?}"),
        }
    }
}

impl FakeCatalog for Servers {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let mut answer = self.worker.replicas(ask).await;
        let guard = build::generation(GUARD).zookeeper_path;
        for replica in &mut answer.replicas {
            replica.count = replica.count.map(|count| count + self.extras().inserted);
            for fact in replica.tables.values_mut() {
                if fact.identity().is_some_and(|it| it.zookeeper_path.starts_with(&guard)) {
                    *fact = TableFact::Other(NotAGeneration::Engine("Null".into()));
                }
            }
        }
        answer
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.worker.preflight(ask).await
    }

    async fn activity(&self) -> ActivityAnswer {
        self.worker.activity().await
    }

    async fn contents(&self, ask: &ContentAsk) -> ContentAnswer {
        let mut answer = ContentAnswer::default();
        for replica in &self.world.lock().replicas {
            let of = |name: &str| replica.tables.get(name).map(|uuid| table(*uuid, 10, &[]));
            let Some(found) = of(&ask.table) else {
                answer.failures.push((format!("h{}:9000", replica.number), ReadFailure::NoTable));
                continue;
            };
            let mut content = ReplicaContent::default();
            (content.keeper_path, content.version) = (found.uuid.clone(), self.extras().version.to_string());
            (content.table, content.target) = (found, of(&ask.target));
            content.other_tables = ask.words.iter().filter(|word| *word == "other").cloned().collect();
            answer.replicas.push((build::server(replica.number), content));
        }
        answer
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.worker.creations(database, names).await
    }
}

catalog_port!(Servers);

impl Processes for Servers {
    async fn running(&self, ids: &[String]) -> Option<bool> {
        self.worker.running(ids).await
    }
}

impl Ddl for Servers {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        (self.worker.send(permit, order).await.0, None)
    }

    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        self.worker.scan(cluster, tokens).await
    }

    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.worker.backlog(cluster).await
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        let stored = self.world.lock().stored.last().expect("a record").row.payload.clone();
        let mut failed = Vec::new();
        let send = |permit: LocalPermit| {
            let order = permit.order().clone();
            let number = (1..).find(|n| build::server(*n) == order.server).expect("a member");
            if let Local::Rename(pairs) = &order.statement {
                assert!(stored.contains(&pairs.last().expect("a pair").1.table), "a name is stored first");
            }
            if failed.contains(&number) || !permit.redeem(self.world.lock().now) {
                return LocalOutcome::NotSent;
            }
            self.extras().sent.push((number, order.statement.clone()));
            let fails = self.extras().fails.is_some_and(|fails| fails(number, &order.statement));
            match if fails { 241 } else { self.run(number, &order.statement) } {
                0 => LocalOutcome::Done,
                code => {
                    failed.push(number);
                    LocalOutcome::Failed(code)
                }
            }
        };
        permits.into_iter().map(send).collect()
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

/// One process and its object.
pub struct Repairer {
    pub servers: Servers,
    pub intent: Intent,
    pub terms: Terms,
    pub receipt: Option<Document>,
    tracker: Tracker,
    remembered: Remembered,
}

impl Repairer {
    pub fn new(world: &World, automatic: bool) -> Self {
        let (intent, mut terms) = (build::intent(), build::terms());
        terms.automatic_repair = automatic;
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(world) };
        let servers = Servers { world: world.clone(), worker, extras: Mutex::default() };
        Self {
            servers,
            intent,
            terms,
            receipt: None,
            tracker: Tracker::default(),
            remembered: Remembered::default(),
        }
    }

    /// Under `Manual`, after the swap has failed on the last replica.
    pub fn half_swapped(world: &World) -> Self {
        world.lock().replicas.last_mut().expect("a member").refuses.insert("publish", 48);
        let mut repairer = Self::new(world, false);
        assert_eq!(repairer.settle().report.end, End::Stalled);
        repairer
    }

    /// One pass. Its receipt must hold.
    pub fn pass(&mut self) -> Conclusion {
        let (servers, worker) = (&self.servers, &self.servers.worker);
        let witnessed = servers.world.lock().witnesses.get(&worker.uid).copied();
        let (intent, terms) = (Intent { witnessed, ..self.intent.clone() }, self.terms.clone());
        let ports =
            Ports { control: worker, catalog: servers, ddl: servers, owners: worker, environment: worker };
        let request = Request {
            object: &ObjectState::default(),
            intent: Intent { terms, ..intent },
            inputs_digest: String::new(),
        };
        let conclusion = block_on(reconcile(request, &mut self.tracker, &ports, || None, |_| {}));
        servers.world.judge();
        let now_ms = servers.world.lock().now.wall_ms;
        if let Some(scene) = Scene::of_report(&conclusion.report, "p/c".into(), "0", now_ms) {
            let receipt = of(scene, self.receipt.as_ref());
            assert_eq!(verify(&receipt), [], "{}", receipt.to_json());
            self.receipt = Some(receipt);
        }
        conclusion
    }

    /// Under `Manual`, after a swap that was checked and approved has failed on the last replica.
    pub fn checked_and_half_swapped(world: &World) -> Self {
        world.lock().replicas.last_mut().expect("a member").refuses.insert("publish", 48);
        let mut repairer = Self::new(world, false);
        let checks = &mut repairer.terms.checks;
        checks.list = vec![Check::new("joined".into(), Test::Sql("SELECT 1 FROM other".into()), false)];
        (checks.sql_user, checks.approval) = (Some("checker".into()), ApprovalNeed::Always);
        let audit = repairer.pass().audit.expect("checks to run");
        let mut measured = Measured::new(audit.binding());
        measured.by_check.insert("joined".into(), Ok(vec![(10, 0); audit.jobs[0].queries.len()]));
        repairer.terms.checks.measured = Some(measured);
        let digest = repairer.pass().audit.and_then(|audit| audit.approval_digest).expect("checks pass");
        repairer.terms.checks.approvals.push(approval(digest));
        assert_eq!(repairer.settle().report.findings[0].code, ErrorCode::PartialTerminal);
        repairer
    }

    /// Passes and their pauses, until one does not wait.
    pub fn settle(&mut self) -> Conclusion {
        for _ in 0..200 {
            let conclusion = self.pass();
            match (conclusion.report.end, conclusion.report.requeue) {
                (End::Waiting, Requeue::AfterMs(ms)) => self.servers.world.advance(ms),
                (End::Waiting, _) => {}
                _ => return conclusion,
            }
        }
        panic!("it still waits: {:?}", self.pass().report.findings);
    }

    /// One pass of the upkeep.
    pub fn keep_up(&mut self) -> upkeep::Outcome {
        let (servers, worker) = (&self.servers, &self.servers.worker);
        let ports =
            Ports { control: worker, catalog: servers, ddl: servers, owners: worker, environment: worker };
        let mut upkeep = Upkeep::new(Vec::new());
        upkeep.automatic_repair = self.terms.automatic_repair;
        let request = upkeep::Request {
            stored: slot_name(),
            owner: build::owner(),
            deadlines: DEADLINES,
            retry: false,
            upkeep,
        };
        block_on(upkeep::pass(request, &mut self.remembered, &ports, || false))
    }

    pub fn verdict_ports(&self) -> verdict::Ports<'_, Worker, Servers, Servers, Servers, Worker> {
        let (servers, worker) = (&self.servers, &self.servers.worker);
        verdict::Ports {
            control: worker,
            catalog: servers,
            ddl: servers,
            processes: servers,
            environment: worker,
        }
    }

    /// What `inspect` reads.
    pub fn look(&self) -> Inspection {
        let (name, ports) = (slot_name(), self.verdict_ports());
        let found = block_on(verdict::inspect(&name, DEADLINES, &mut Memory::default(), &ports));
        found.expect("everybody answers").expect("a record")
    }

    /// A verdict on what is there now.
    pub fn verdict(&self, direction: Direction) -> RepairVerdict {
        let afresh = self.look();
        let uid = format!("verdict-{}", afresh.stored.version);
        RepairVerdict::new(uid, afresh.stored.record.operation, direction, afresh.digest())
    }

    pub fn apply(&self, verdict: &RepairVerdict) -> Outcome {
        let (name, ports) = (slot_name(), self.verdict_ports());
        block_on(verdict::pass_repair(&name, verdict, DEADLINES, &mut Memory::default(), &ports))
    }

    pub fn order(&self, direction: Direction) {
        let outcome = self.apply(&self.verdict(direction));
        assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
    }

    pub fn record(&self) -> Record {
        Record::decode(&self.servers.world.lock().stored.last().expect("a record").row).expect("decodable")
    }

    /// Every replica has exactly these tables.
    pub fn assert_tables(&self, expected: &[(&str, u64)]) {
        let expected = expected.iter().map(|(name, generation)| ((*name).to_owned(), *generation)).collect();
        for replica in &self.servers.world.lock().replicas {
            assert_eq!(replica.tables, expected, "on h{}", replica.number);
        }
    }

    /// The old table, if any, is the target, and the new one has the repair's last name, which is returned.
    pub fn assert_reverted(&self) -> String {
        let record = self.record();
        let home =
            record.extension.repair.as_ref().and_then(|repair| repair.home()).expect("a name").to_owned();
        assert!(
            home != CANDIDATE && record.extension.repair.as_ref().is_some_and(|repair| repair.is_reverted())
        );
        let old = record.payload.predecessor.map(|_| (TARGET, OLD));
        self.assert_tables(&old.into_iter().chain([(home.as_str(), NEW)]).collect::<Vec<_>>());
        home
    }

    /// Every statement that was sent arrives once more.
    pub fn replay(&self) {
        let sent = self.servers.extras().sent.clone();
        for (number, statement) in sent.iter().filter(|(_, it)| !matches!(it, Local::CreateGuard(_))) {
            self.servers.run(*number, statement);
        }
    }
}
