//! T-6: partitions are replaced while seeded clients insert into the target. `SEEDS=n` sets how many run.

use super::servers::{SOURCE, Servers, position};
use super::{retained, usual};
use crate::support::build::{self, NEW, OLD, TARGET};
use crate::support::facts::granted;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::proof::number;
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
use publication_protocol::driver::ports::{Ddl, Order, SendOutcome};
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::reconcile::reconcile;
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

struct Clients {
    rng: ChaCha8Rng,
    /// The target's settings on each replica.
    settings: [BTreeMap<&'static str, String>; 2],
    calls: u32,
    /// At these calls an insert into the replaced partition begins.
    planned: Vec<u32>,
    under_way: Vec<Insert>,
    /// Each as `partition:row`, and whether that was before the record was dispatched.
    stored: Vec<(String, bool)>,
}

/// Each call of the operator takes time, in which the clients go on.
struct Busy {
    servers: Servers,
    clients: Mutex<Clients>,
}

impl Busy {
    fn clients(&self) -> MutexGuard<'_, Clients> {
        self.clients.lock().expect("no panic while locked")
    }

    fn now_ms(&self) -> u64 {
        self.servers.world.lock().now.boot_ms
    }

    /// Only a read is ever slow. A REPLACE that arrives late is a stated risk.
    fn call(&self, is_read: bool) {
        let (now_ms, clients) = (self.now_ms(), &mut *self.clients());
        clients.calls += 1;
        let begins = [clients.planned.contains(&clients.calls), clients.rng.random_ratio(1, 12)];
        for (partition, _) in PARTITIONS.into_iter().zip(begins).filter(|(_, begins)| *begins) {
            let replica = clients.rng.random_range(0..2);
            let delay = clients.settings[replica].get("min_delay_to_insert_ms");
            let sleep_ms: u64 = delay.map_or(0, |ms| ms.trim_matches('\'').parse().expect("a number"));
            let longest_ms = if partition == "a" { 1_500 } else { 200 };
            let ends_ms =
                now_ms + sleep_ms + clients.rng.random_range(0..longest_ms) / clients.rng.random_range(1..4);
            let row = format!("row{}", clients.calls).leak();
            clients.under_way.push(Insert { replica, partition, row, began_ms: now_ms, ends_ms, sleep_ms });
        }
        let longest_ms = if is_read && clients.rng.random_ratio(1, 15) { 4_000 } else { 40 };
        let took_ms = clients.rng.random_range(1..longest_ms);
        self.wait(clients, took_ms);
    }

    /// At the worst, every insert that is awake ends just before a statement.
    fn hurry(&self) {
        let (now_ms, clients) = (self.now_ms(), &mut *self.clients());
        clients
            .under_way
            .iter_mut()
            .filter(|it| it.began_ms + it.sleep_ms <= now_ms)
            .for_each(|it| it.ends_ms = now_ms);
        self.wait(clients, 0);
    }

    fn wait(&self, clients: &mut Clients, ms: u64) {
        self.servers.world.advance(ms);
        let (now_ms, is_early) =
            (self.now_ms(), self.servers.world.phase().is_none_or(|it| it == Phase::Prepared));
        for insert in clients.under_way.extract_if(.., |it| it.ends_ms <= now_ms) {
            self.servers.insert(OLD, insert.partition, insert.row);
            clients.stored.push((format!("{}:{}", insert.partition, insert.row), is_early));
        }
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
        for insert in &self.clients().under_way {
            answer.replicas[insert.replica].queries.push(RunningQuery {
                id: insert.row.into(),
                head: format!("INSERT INTO db.{TARGET} FORMAT Native"),
                progress: QueryProgress {
                    elapsed_ms: now_ms - insert.began_ms,
                    has_slept: insert.sleep_ms > 0,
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
            let (is_answered, arrives) = (clients.rng.random_ratio(19, 20), clients.rng.random::<bool>());
            let own = &mut clients.settings[position(&permit.order().server)];
            for (mark, value) in settings.iter().filter(|_| is_answered || arrives) {
                own.remove(mark.setting());
                own.extend(value.clone().map(|value| (mark.setting(), value)));
            }
            outcomes.push(if is_answered { LocalOutcome::Done } else { LocalOutcome::Unknown });
        }
        outcomes
    }
}

/// Gives the code of the publication, or None if it has succeeded.
fn race(seed: u64) -> Option<ErrorCode> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut object = usual();
    (object.terms.refuses_writes, object.terms.discards_writes) = (true, rng.random_ratio(1, 3));
    object.terms.retention = Retention::asked(None, None);
    let (intent, servers) = (Intent { terms: object.terms, ..object.intent }, Servers::new(1));
    let planned = Vec::from_iter((0..rng.random_range(0..4)).map(|_| rng.random_range(1..50)));
    let crash = rng.random_range(0..120);
    servers.world.lock().faults.insert(crash, Fault::CrashAfter);
    let clients = Clients {
        rng,
        settings: Default::default(),
        calls: 0,
        planned,
        under_way: Vec::new(),
        stored: Vec::new(),
    };
    let (busy, mut tracker) = (Busy { servers, clients: Mutex::new(clients) }, Tracker::default());
    let mut last = None;
    // A statement of the cleanup that is lost with its operator needs a verdict, which other tests cover.
    let is_replaced = || busy.servers.world.phases().iter().any(|it| it == "RETIRE_DISPATCHING");
    for _ in 0..200 {
        let report = busy.pass(&intent, &mut tracker);
        match &report {
            None => tracker = Tracker::default(),
            Some(Report { requeue, .. }) => {
                busy.wait(&mut busy.clients(), if let Requeue::AfterMs(ms) = requeue { *ms } else { 1 });
            }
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
