//! T-6: partitions are replaced while seeded clients insert into the target. `SEEDS=n` sets how many run.

use super::servers::{SOURCE, Servers, position};
use super::{retained, usual};
use crate::support::build::{self, NEW, OLD, TARGET};
use crate::support::facts::granted;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::many_runs::number;
use crate::support::ports::Worker;
use crate::support::world::Fault;
use futures::FutureExt;
use publication_protocol::admission::activity::{ActivityAnswer, QueryProgress, RunningQuery};
use publication_protocol::admission::age::{Creation, Creations};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::admission::writes::LastWrite;
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::{Ddl, Order, SendOutcome};
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::set::{self, SetTracker};
use publication_protocol::driver::{End, ObjectState, Report, Requeue, Tracker};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::partitions::{PartitionAnswer, PartitionAsk};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::Retention;
use publication_protocol::sql::local::Local;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use publication_protocol::types::phase::Phase;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

/// The first is replaced, and the second is not.
const PARTITIONS: [&str; 2] = ["a", "z"];

struct Insert {
    replica: usize,
    partition: &'static str,
    row: &'static str,
    began_ms: u64,
    ends_ms: u64,
    sleep_ms: u64,
}

/// What keeps the servers busy, beside the seeded inserts.
#[derive(Debug, Clone, Copy, Default)]
pub struct Load {
    /// Three clients insert into the other partition without a break, and each insert takes so long.
    pub batch_ms: Option<u64>,
    /// Each call of the operator takes so much longer.
    pub read_ms: u64,
    pub statement_ms: u64,
    /// Now and then a read takes seconds.
    pub has_stalls: bool,
    /// It happens when the first delay has been set.
    pub under_the_delay: Option<fn(&Servers)>,
}

pub struct Clients {
    rng: ChaCha8Rng,
    load: Load,
    /// The milliseconds of each delay that was set.
    pub delays: Vec<u64>,
    /// The target's settings on each replica.
    pub settings: [BTreeMap<&'static str, String>; 2],
    calls: u32,
    /// At these calls an insert into the replaced partition begins.
    planned: Vec<u32>,
    under_way: Vec<Insert>,
    /// Each as `partition:row`, and whether that was before the record was dispatched.
    pub stored: Vec<(String, bool)>,
}

/// Each call of the operator takes time, in which the clients go on.
pub struct Busy {
    pub servers: Servers,
    clients: Mutex<Clients>,
}

impl Clients {
    fn sleep_ms(&self, replica: usize) -> u64 {
        let delay = self.settings[replica].get("min_delay_to_insert_ms");
        delay.map_or(0, |ms| ms.trim_matches('\'').parse().expect("a number"))
    }

    fn begin_batch(&mut self, replica: usize, began_ms: u64, took_ms: u64) {
        let (row, sleep_ms) = (format!("batch{replica}-{began_ms}").leak(), self.sleep_ms(replica));
        let ends_ms = began_ms + sleep_ms + took_ms;
        self.under_way.push(Insert { replica, partition: "z", row, began_ms, ends_ms, sleep_ms });
    }
}

impl Busy {
    pub fn new(rng: ChaCha8Rng, planned: Vec<u32>, load: Load) -> Self {
        let servers = Servers::new(1);
        let mut clients = Clients {
            rng,
            load,
            delays: Vec::new(),
            settings: Default::default(),
            calls: 0,
            planned,
            under_way: Vec::new(),
            stored: Vec::new(),
        };
        if let Some(batch_ms) = load.batch_ms {
            servers.world.advance(batch_ms);
            let now_ms = servers.world.lock().now.boot_ms;
            (0..3).for_each(|at| clients.begin_batch(at as usize % 2, now_ms - at * batch_ms / 3, batch_ms));
        }
        Self { servers, clients: Mutex::new(clients) }
    }

    pub fn clients(&self) -> MutexGuard<'_, Clients> {
        self.clients.lock().expect("no panic while locked")
    }

    fn now_ms(&self) -> u64 {
        self.servers.world.lock().now.boot_ms
    }

    /// Only a read ever stalls. A REPLACE that arrives late is a stated risk.
    fn call(&self, is_read: bool) {
        let (now_ms, clients) = (self.now_ms(), &mut *self.clients());
        clients.calls += 1;
        let begins = [clients.planned.contains(&clients.calls), clients.rng.random_ratio(1, 12)];
        for (partition, _) in PARTITIONS.into_iter().zip(begins).filter(|(_, begins)| *begins) {
            let replica = clients.rng.random_range(0..2);
            let sleep_ms = clients.sleep_ms(replica);
            let longest_ms = if partition == "a" { 1_500 } else { 200 };
            let ends_ms =
                now_ms + sleep_ms + clients.rng.random_range(0..longest_ms) / clients.rng.random_range(1..4);
            let row = format!("row{}", clients.calls).leak();
            clients.under_way.push(Insert { replica, partition, row, began_ms: now_ms, ends_ms, sleep_ms });
        }
        let Load { read_ms, statement_ms, has_stalls, .. } = clients.load;
        let longest_ms = if is_read && has_stalls && clients.rng.random_ratio(1, 15) { 4_000 } else { 40 };
        let took_ms = clients.rng.random_range(1..longest_ms) + if is_read { read_ms } else { statement_ms };
        self.wait(clients, took_ms);
    }

    /// At the worst, every insert that is awake ends just before a statement.
    fn hurry(&self) {
        let (now_ms, clients) = (self.now_ms(), &mut *self.clients());
        clients
            .under_way
            .iter_mut()
            .filter(|it| it.began_ms + it.sleep_ms <= now_ms && !it.row.starts_with("batch"))
            .for_each(|it| it.ends_ms = now_ms);
        self.wait(clients, 0);
    }

    fn wait(&self, clients: &mut Clients, ms: u64) {
        self.servers.world.advance(ms);
        let (now_ms, is_early) =
            (self.now_ms(), self.servers.world.phase().is_none_or(|it| it == Phase::Prepared));
        while let Some(at) = clients.under_way.iter().position(|insert| insert.ends_ms <= now_ms) {
            let insert = clients.under_way.remove(at);
            if let Some(batch_ms) = clients.load.batch_ms.filter(|_| insert.row.starts_with("batch")) {
                clients.begin_batch(insert.replica, insert.ends_ms, batch_ms);
            }
            self.servers.insert(OLD, insert.partition, insert.row);
            clients.stored.push((format!("{}:{}", insert.partition, insert.row), is_early));
        }
    }

    /// One pass, and the pause that it asks for. None if it has crashed.
    pub fn pass_and_pause(&self, intent: &Intent, tracker: &mut Tracker) -> Option<Report> {
        let report = self.pass(intent, tracker)?;
        self.wait(&mut self.clients(), if let Requeue::AfterMs(ms) = report.requeue { ms } else { 1 });
        Some(report)
    }

    /// The same for a set that has only this table.
    pub fn pass_of_a_set(&self, intent: &Intent, tracker: &mut SetTracker) -> Option<Report> {
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(&self.servers.world) };
        let witnessed = self.servers.world.lock().witnesses.get(&worker.uid).copied();
        let ports =
            Ports { control: &worker, catalog: self, ddl: self, owners: &worker, environment: &worker };
        let (object, intent) = (&ObjectState::default(), Intent { witnessed, ..intent.clone() });
        let requests = vec![Request { object, intent, inputs_digest: String::new() }];
        let report = set::reconcile(requests, tracker, &ports, || None, |_, _| {}).now_or_never()?.set.report;
        self.wait(&mut self.clients(), if let Requeue::AfterMs(ms) = report.requeue { ms } else { 1 });
        Some(report)
    }

    /// An insert into the replaced partition begins at each of these calls, which count from now.
    pub fn plan(&self, calls: &[u32]) {
        let clients = &mut *self.clients();
        clients.planned = Vec::from_iter(calls.iter().map(|call| clients.calls + call));
    }

    fn pass(&self, intent: &Intent, tracker: &mut Tracker) -> Option<Report> {
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(&self.servers.world) };
        let witnessed = self.servers.world.lock().witnesses.get(&worker.uid).copied();
        let ports =
            Ports { control: &worker, catalog: self, ddl: self, owners: &worker, environment: &worker };
        let (object, intent) = (&ObjectState::default(), Intent { witnessed, ..intent.clone() });
        let request = Request { object, intent, inputs_digest: String::new() };
        Some(reconcile(request, tracker, &ports, || None, |_| {}).now_or_never()?.report)
    }
}

impl FakeCatalog for Busy {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.call(true);
        self.servers.replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.servers.preflight(ask).await;
        answer.replicas.iter_mut().for_each(|facts| facts.grants.push(granted("ALTER SETTINGS")));
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        self.call(true);
        let (mut answer, now_ms) = (self.servers.activity().await, self.now_ms());
        let clients = self.clients();
        for insert in &clients.under_way {
            answer.replicas[insert.replica].queries.push(RunningQuery {
                id: insert.row.into(),
                head: format!("INSERT INTO db.{TARGET} FORMAT Native"),
                progress: QueryProgress {
                    elapsed_ms: now_ms - insert.began_ms,
                    read_ms: clients.load.read_ms,
                    sleep_ms: insert.sleep_ms,
                    ..QueryProgress::default()
                },
                ..RunningQuery::default()
            });
        }
        answer
    }

    async fn creations(&self, _: &str, _: &[&str]) -> Creations {
        let uuid = |table| build::generation(table).uuid.to_string();
        let created = |table| Creation {
            seconds: 1,
            transaction: Some(1),
            uuid: uuid(table),
            nodes_late_seconds: Some(0),
        };
        let write = |(row, _): &(String, bool)| LastWrite {
            uuid: uuid(OLD),
            partition: row[..1].into(),
            transaction: Some(2),
            ..LastWrite::default()
        };
        Creations {
            tables: vec![created(OLD), created(NEW)],
            writes: self.clients().stored.iter().map(write).collect(),
            ..Creations::default()
        }
    }

    async fn partitions(&self, ask: &PartitionAsk) -> PartitionAnswer {
        let mut answer = self.servers.partitions(ask).await;
        for ((_, its), settings) in answer.replicas.iter_mut().zip(&self.clients().settings) {
            its.target.engine_full.extend(settings.iter().map(|(name, value)| format!(", {name} = {value}")));
        }
        // The answer is old by the time it arrives.
        self.call(true);
        answer
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        self.servers.sync(asks).await
    }
}

catalog_port!(Busy);

impl Ddl for Busy {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        self.servers.send(permit, order).await
    }

    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        self.servers.scan(cluster, tokens).await
    }

    async fn scan_on(
        &self,
        _: &ServerUuid,
        _: &str,
        _: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        Err(ReadFailure::Unavailable)
    }

    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.servers.backlog(cluster).await
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        let mut outcomes = Vec::new();
        for permit in permits {
            self.call(false);
            let Local::Settings(_, settings) = &permit.order().statement else {
                self.hurry();
                outcomes.extend(self.servers.send_local(vec![permit]).await);
                continue;
            };
            let clients = &mut *self.clients();
            let is_answered = !clients.load.has_stalls || clients.rng.random_ratio(19, 20);
            let (replica, arrives) = (position(&permit.order().server), clients.rng.random::<bool>());
            let own = &mut clients.settings[replica];
            for (mark, value) in settings.iter().filter(|_| is_answered || arrives) {
                own.remove(mark.setting());
                own.extend(value.clone().map(|value| (mark.setting(), value)));
            }
            if replica == 1 && clients.sleep_ms(replica) > 0 {
                clients.delays.push(clients.sleep_ms(replica));
                clients.load.under_the_delay.take().into_iter().for_each(|happen| happen(&self.servers));
            }
            outcomes.push(if is_answered { LocalOutcome::Done } else { LocalOutcome::Unknown });
        }
        outcomes
    }
}

/// The usual publication, with no option set.
pub fn guarded() -> Intent {
    let mut object = usual();
    object.terms.refuses_writes = true;
    object.terms.retention = Retention::asked(None, None);
    Intent { terms: object.terms, ..object.intent }
}

/// Gives the code of the publication, or None if it has succeeded.
fn race(seed: u64) -> Option<ErrorCode> {
    let (mut rng, mut intent) = (ChaCha8Rng::seed_from_u64(seed), guarded());
    intent.terms.discards_writes = rng.random_ratio(1, 3);
    let planned = Vec::from_iter((0..rng.random_range(0..4)).map(|_| rng.random_range(1..50)));
    let crash = rng.random_range(0..120);
    let slower_ms = if rng.random_ratio(1, 4) { rng.random_range(0..600) } else { 0 };
    let load = Load {
        batch_ms: rng.random_ratio(1, 4).then(|| rng.random_range(500..5_000)),
        read_ms: slower_ms,
        statement_ms: slower_ms,
        has_stalls: true,
        under_the_delay: None,
    };
    let (busy, mut tracker) = (Busy::new(rng, planned, load), Tracker::default());
    busy.servers.world.lock().faults.insert(crash, Fault::CrashAfter);
    let mut last = None;
    // A statement of the cleanup that is lost with its operator needs a verdict, which other tests cover.
    let is_replaced = || busy.servers.world.phases().iter().any(|it| it == "RETIRE_DISPATCHING");
    for _ in 0..200 {
        let report = busy.pass_and_pause(&intent, &mut tracker);
        if report.is_none() {
            tracker = Tracker::default();
        }
        last = report.or(last);
        if last.as_ref().is_some_and(|it| matches!(it.end, End::Succeeded | End::Failed)) {
            break;
        }
    }
    let report = last.expect("a pass that did not crash");
    let found = (report.end != End::Succeeded).then(|| report.findings[0].code);
    let (servers, clients) = (&busy.servers, busy.clients());
    if !matches!(report.end, End::Succeeded | End::Failed) {
        assert!(
            is_replaced() && !servers.world.lock().crashed.is_empty(),
            "seed {seed}: {:?}",
            report.findings
        );
        return found;
    }
    assert_eq!(clients.settings, [BTreeMap::new(), BTreeMap::new()], "seed {seed}");
    let twin =
        servers.world.record().and_then(|_| retained(servers).pop()).filter(|it| it.keeping.has_late_writes);
    assert_eq!(twin.is_some(), found == Some(ErrorCode::LateWrites), "seed {seed}");
    let kept = twin
        .map(|twin| servers.rows(servers.world.at(&twin.name)[0].expect("the twin"), 0))
        .unwrap_or_default();
    let live = servers.rows(OLD, 0);
    for (row, is_early) in &clients.stored {
        let is_waived = *is_early && intent.terms.discards_writes && row.starts_with('a');
        assert!(
            is_waived || live.split(' ').chain(kept.split(' ')).any(|it| it == row),
            "seed {seed} has lost {row}"
        );
    }
    let is_untouched = clients.stored.iter().all(|(row, _)| row.starts_with('z'));
    assert!(!is_untouched || found.is_none(), "seed {seed}: {:?}", report.findings);
    assert_eq!(live.contains("a:old"), found == Some(ErrorCode::Superseded), "seed {seed}");
    assert!(found == Some(ErrorCode::Superseded) || servers.world.at(SOURCE) == [None; 2], "seed {seed}");
    found
}

// proves: T-6
#[test]
fn seeded_writers_lose_no_row_to_a_replace() {
    let ends = Vec::from_iter((0..number("SEEDS").unwrap_or(600)).map(race));
    for end in [None, Some(ErrorCode::Superseded), Some(ErrorCode::LateWrites)] {
        assert!(ends.contains(&end), "never reached: {end:?}");
    }
}
