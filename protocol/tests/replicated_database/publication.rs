//! P-6: the driver in a `Replicated` database. The world's queue stands for the database's log.

#![allow(clippy::unwrap_used, clippy::panic)] // the helpers are part of the tests

use crate::replicated_database::log::{ABANDONED, COMMITTED, PATH, database, entry, local, log, replica};
use crate::support::build::{self, CANDIDATE, NEW, OLD, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::verdicts::slot_name;
use crate::support::world::{Execution, World};
use futures::executor::block_on;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::driver::ports::{Ddl, Order, SendOutcome};
use publication_protocol::driver::publisher::{Ports, drive};
use publication_protocol::driver::{Driver, End, Memory, Report, verdict};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::database::{DatabaseAnswer, DatabaseAsk, LogEntries};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::Record;
use publication_protocol::sql::parse::Statement;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use publication_protocol::types::phase::Phase;

type Change = fn(&mut DatabaseAnswer);

/// The servers as one pass sees them.
struct Servers {
    worker: Worker,
    /// Applies to every read of the database once the record exists.
    later: Change,
    /// The engine once the record exists.
    later_engine: &'static str,
}

impl Servers {
    fn of(world: &World) -> Self {
        Self { worker: Worker::new(world), later: |_| {}, later_engine: "Replicated" }
    }

    fn admitted(&self) -> bool {
        self.worker.world.record().is_some()
    }

    fn pass(&self) -> Report {
        let worker = &self.worker;
        let ports = Ports { control: worker, catalog: self, ddl: self, owners: worker, environment: worker };
        let report =
            block_on(drive(&mut Driver::new(build::intent(), Memory::default()), &ports, || false, |_| {}));
        worker.world.judge();
        report
    }

    /// Enough passes for everything that can happen by itself.
    fn settle(&self) -> Report {
        (0..6).map(|_| self.pass()).fold(None, |_, report| Some(report)).unwrap()
    }
}

impl FakeCatalog for Servers {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let engine = if self.admitted() { self.later_engine } else { "Replicated" };
        let mut answer = self.worker.replicas(ask).await;
        answer.replicas.iter_mut().for_each(|replica| replica.database_engine = Some(engine.into()));
        answer
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.worker.preflight(ask).await
    }

    async fn database(&self, ask: &DatabaseAsk) -> DatabaseAnswer {
        let queue = self.worker.world.lock().queue.clone();
        let numbered = || (1..).zip(&queue);
        // The statements of others follow an entry that was trimmed.
        let pointer = |replica: u32| {
            let applied = numbered().filter(|(_, queued)| queued.codes.get(&replica) == Some(&0));
            applied.map(|(at, queued)| 2 * at + u64::from(queued.gone)).max().unwrap_or(1)
        };
        let wanted = |token: &str| match &ask.entries {
            LogEntries::WithTokens(tokens) => tokens.iter().any(|wanted| wanted.as_str() == token),
            LogEntries::Ours | LogEntries::Unfinished => true,
        };
        let entries =
            numbered().filter(|(_, queued)| !queued.gone && wanted(&queued.token)).map(|(at, queued)| {
                let text = build::render(&queued.statement);
                let children =
                    if queued.codes.values().any(|code| *code != 0) { ABANDONED } else { COMMITTED };
                entry(2 * at, &queued.token, text.split(" ON CLUSTER").next().unwrap(), children)
            });
        let mut answer = database(&[pointer(1), pointer(2)], entries.collect());
        if self.admitted() {
            (self.later)(&mut answer);
        }
        answer
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.worker.creations(database, names).await
    }
}

catalog_port!(Servers);

impl Ddl for Servers {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        assert!(permit.allows(&order.statement) && order.statement.cluster.is_empty(), "{order:?}");
        let on_cluster = Statement { cluster: build::names().cluster, ..order.statement.clone() };
        assert!(!permit.allows(&on_cluster));
        self.worker.world.lock().enqueue(permit.token().as_str(), &on_cluster);
        (SendOutcome::Answered, None)
    }

    async fn scan(&self, _: &str, _: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        panic!("the DDL queue was read")
    }

    async fn backlog(&self, _: &str) -> Result<Vec<Backlog>, ReadFailure> {
        panic!("the DDL queue was read")
    }

    async fn scan_on(
        &self,
        _: &ServerUuid,
        _: &str,
        _: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        Err(ReadFailure::Unavailable)
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        vec![LocalOutcome::NotSent; permits.len()]
    }
}

/// The first replica has swapped, and the second has not come to the entry yet.
fn half_swapped() -> World {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    Servers::of(&world).settle();
    world.lock().execute(0, 1);
    assert_eq!(Servers::of(&world).pass().class, Some(Classification::PartialInProgress));
    world
}

fn catch_up(world: &World) {
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
}

// proves: P-6, C-6
#[test]
fn a_publication_goes_through_the_log_and_records_its_database() {
    for (existing, cleanups) in [(true, 1), (false, 0)] {
        let world = World::new(2, existing);
        assert_eq!(Servers::of(&world).settle().end, End::Succeeded);
        assert_eq!(
            (world.publications(), world.entries("retire"), world.entries("drop")),
            (1, cleanups, cleanups)
        );
        assert_eq!((world.at(TARGET), world.at(CANDIDATE)), (vec![Some(NEW); 2], vec![None; 2]));
        let row = world.lock().stored.last().unwrap().row.clone();
        assert_eq!(Record::decode(&row).unwrap().extension.database.unwrap().keeper_path, PATH);
    }
}

// proves: P-6, D-1, N-7
#[test]
fn nothing_is_sent_to_a_database_that_changed_after_admission() {
    let changes: [(Change, &str, Phase); 6] = [
        (|answer| answer.replicas[1].0 = build::server(3), "Replicated", Phase::Released),
        (|_| {}, "Atomic", Phase::Released),
        (|answer| log(answer).replicas.push(replica(3, 1)), "Replicated", Phase::Released),
        (
            |answer| answer.replicas[0].1 = local(1, "Replicated('/other', '01', 'r1')"),
            "Replicated",
            Phase::Released,
        ),
        (|answer| log(answer).replicas[1].active = None, "Replicated", Phase::Prepared),
        (|answer| answer.log = Err(ReadFailure::KeeperUnavailable), "Replicated", Phase::Prepared),
    ];
    for (at, (later, later_engine, phase)) in changes.into_iter().enumerate() {
        let world = World::new(2, true);
        Servers { later, later_engine, ..Servers::of(&world) }.pass();
        assert_eq!((world.publications(), world.phase()), (0, Some(phase)), "change {at}");
    }
}

// proves: P-6
#[test]
fn a_recovering_replica_is_waited_for_although_it_lacks_the_target() {
    let world = half_swapped();
    let recovering = Servers { later: |answer| log(answer).replicas[1].active = None, ..Servers::of(&world) };
    world.lock().replicas[1].tables.remove(TARGET);
    let report = recovering.settle();
    assert_eq!((report.end, report.class), (End::Waiting, Some(Classification::PartialInProgress)));
    assert_eq!(report.findings[0].message, "database: db is starting or recovering on h2:9000 (replica 2)");
    world.lock().replicas[1].tables.insert(TARGET.into(), OLD);
    catch_up(&world);
    assert_eq!((Servers::of(&world).settle().end, world.publications()), (End::Succeeded, 1));
}

// proves: P-6
#[test]
fn a_verdict_does_not_look_at_a_recovering_replica() {
    let world = half_swapped();
    let look = |servers: Servers| {
        let w = &servers.worker;
        let ports =
            verdict::Ports { control: w, catalog: &servers, ddl: &servers, processes: w, environment: w };
        block_on(verdict::inspect(&slot_name(), build::DEADLINES, &mut Memory::default(), &ports)).err()
    };
    assert_eq!(look(Servers::of(&world)), None);
    let finding =
        look(Servers { later: |answer| log(answer).replicas[1].active = None, ..Servers::of(&world) });
    assert_eq!(finding.unwrap().message, "database: db is starting or recovering on h2:9000 (replica 2)");
}

// proves: P-6
#[test]
fn a_database_with_other_replicas_stops_the_cleanup() {
    let world = half_swapped();
    catch_up(&world);
    let report =
        Servers { later: |answer| log(answer).replicas.push(replica(3, 1)), ..Servers::of(&world) }.settle();
    assert_eq!(
        (report.end, report.class.and_then(Classification::cause)),
        (End::Stalled, Some("InventoryDrift"))
    );
    assert_eq!(world.entries("retire"), 0);
}

// proves: P-6
#[test]
fn a_trimmed_entry_is_over_when_every_pointer_has_passed_it() {
    let world = half_swapped();
    world.lock().queue[0].gone = true;
    assert_eq!(Servers::of(&world).settle().class, Some(Classification::PartialInProgress));
    catch_up(&world);
    assert_eq!((Servers::of(&world).settle().end, world.publications()), (End::Succeeded, 1));
}

// proves: P-6
#[test]
fn a_missing_entry_that_no_pointer_has_passed_is_not_found() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    Servers::of(&world).settle();
    world.lock().queue[0].gone = true;
    assert_eq!(Servers::of(&world).settle().class.and_then(Classification::cause), Some("EntryNotFound"));
}

// proves: P-6, F
#[test]
fn an_uncommitted_entry_has_changed_nothing_and_is_not_sent_again() {
    let world = World::new(2, true);
    world.lock().replicas.iter_mut().for_each(|replica| replica.refuses = [("publish", 60)].into());
    let report = Servers::of(&world).settle();
    assert_eq!((report.end, report.class), (End::Stalled, Some(Classification::FailedUnchanged)));
    assert_eq!((world.publications(), world.at(TARGET)), (1, vec![Some(OLD); 2]));
}
