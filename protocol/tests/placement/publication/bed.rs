//! Three replicas of which some hold the target, and the passes that work on it.

use crate::support::build::{self, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::keys::Unjudged;
use crate::support::ports::Worker;
use crate::support::repair::Repairer;
use crate::support::run::until_end;
use crate::support::verdicts::slot_name;
use crate::support::world::{Execution, World};
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::upkeep::{self, Upkeep};
use publication_protocol::driver::verdict::Waits;
use publication_protocol::driver::verdict::{self, Outcome};
use publication_protocol::driver::{End, Memory, ObjectState, Report, Tracker};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::receipt::{Scene, of, verify};
use publication_protocol::record::{Placement, Record, Retention, VersionedRow};
use publication_protocol::types::identity::Names;
use publication_protocol::verdict::{Decision, Verdict};

pub const SECOND: &str = "t__pub_2";
pub const NEWER: u64 = 3;

/// A catalog in which Keeper lists the replicas that have a table as its replicas.
pub struct Counted(pub Worker);

impl Counted {
    fn having(&self, name: &str) -> Vec<u32> {
        let inner = self.0.world.lock();
        inner
            .replicas
            .iter()
            .filter(|replica| replica.tables.contains_key(name))
            .map(|replica| replica.number)
            .collect()
    }
}

impl FakeCatalog for Counted {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let mut answer = self.0.replicas(ask).await;
        let replicas = ask.health_of.as_ref().map_or(0, |name| self.having(name).len() as u64);
        for health in answer.replicas.iter_mut().filter_map(|replica| replica.health.as_mut()) {
            (health.total_replicas, health.active_replicas) = (replicas, replicas);
        }
        answer
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.0.preflight(ask).await;
        for facts in &mut answer.replicas {
            let own = facts.replicas[0].clone();
            facts.replicas.clear();
            for name in [&ask.target, &ask.candidate] {
                let mut set = own.clone();
                set.names = self.having(name).iter().map(|number| format!("r{number}")).collect();
                (set.table, set.total) = (name.clone(), set.names.len() as u64);
                facts.replicas.push(set);
            }
        }
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        self.0.activity().await
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.0.creations(database, names).await
    }
}

catalog_port!(Counted);

pub fn stored(world: &World) -> Record {
    Record::decode(&world.lock().stored.last().expect("a record").row).expect("decodable")
}

pub fn put(world: &World, name: &str, generation: u64, on: &[u32]) {
    for replica in &mut world.lock().replicas {
        replica.tables.remove(name);
        replica.tables.extend(on.contains(&replica.number).then(|| (name.to_owned(), generation)));
    }
}

/// What a finished transition leaves.
pub fn place(world: &World, holders: &[u32], surplus: &[u32]) {
    let live = world.at(TARGET).into_iter().flatten().next().expect("a target");
    put(world, TARGET, live, &[holders, surplus].concat());
    let replicas = |numbers: &[u32]| numbers.iter().copied().map(build::replica).collect();
    let mut record = stored(world);
    record.extension.placement = Some(Box::new(Placement::new(replicas(holders), replicas(surplus), true)));
    let mut inner = world.lock();
    let version = inner.stored.len() as u64;
    inner.stored.push(VersionedRow { row: record.encode(), version });
}

/// Three replicas. `NEW` was published everywhere and is now on the holders, which have the next candidate.
pub fn placed(holders: &[u32], retention: &Retention) -> World {
    let world = World::new(3, true);
    world.lock().watch = Some(Box::new(Unjudged));
    assert_eq!(run(&world, &build::intent(), retention).end, End::Succeeded);
    place(&world, holders, &[]);
    put(&world, SECOND, NEWER, holders);
    world
}

pub fn intent(candidate: &str) -> Intent {
    build::intent_of(candidate, Names::new("c", "db", TARGET, candidate).expect("valid names"))
}

pub fn pass(world: &World, intent: &Intent, retention: &Retention, tracker: &mut Tracker) -> Report {
    let mut terms = Terms::default();
    terms.retention = retention.clone();
    pass_under(world, intent, terms, tracker)
}

/// One pass. Its receipt must hold.
pub fn pass_under(world: &World, intent: &Intent, terms: Terms, tracker: &mut Tracker) -> Report {
    let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(world) };
    let intent = Intent { witnessed: world.lock().witnesses.get(&worker.uid).copied(), ..intent.clone() };
    let (catalog, ddl) = (&Counted(worker.clone()), &Repairer::new(world, false).servers);
    let ports = Ports { control: &worker, catalog, ddl, owners: &worker, environment: &worker };
    let request = Request {
        object: &ObjectState::default(),
        intent: Intent { terms, ..intent },
        inputs_digest: String::new(),
    };
    let conclusion = block_on(reconcile(request, tracker, &ports, || None, |_| {}));
    let now_ms = world.lock().now.wall_ms;
    if let Some(scene) = Scene::of_report(&conclusion.report, "p/c".into(), "0", now_ms)
        && conclusion.report.end != End::Waiting
    {
        assert_eq!(verify(&of(scene, None)), []);
    }
    conclusion.report
}

pub fn run(world: &World, intent: &Intent, retention: &Retention) -> Report {
    let mut tracker = Tracker::default();
    until_end(world, || pass(world, intent, retention, &mut tracker))
}

pub fn publish(world: &World) -> Report {
    run(world, &intent(SECOND), &Retention::default())
}

pub fn tables(world: &World) -> Vec<Vec<u64>> {
    world.lock().replicas.iter().map(|replica| replica.tables.values().copied().collect()).collect()
}

/// The EXCHANGE is queued, and only these replicas have run it.
pub fn exchanged_on(world: &World, replicas: &[u32]) -> Report {
    world.lock().execution = Execution::Manual;
    publish(world);
    let last = world.lock().queue.len() - 1;
    replicas.iter().for_each(|replica| world.lock().execute(last, *replica));
    publish(world)
}

pub fn decide(world: &World, decision: Decision, quoted: Option<&Report>) -> Outcome {
    let worker = Worker::new(world);
    let ports = verdict::Ports {
        control: &worker,
        catalog: &worker,
        ddl: &worker,
        processes: &worker,
        environment: &worker,
    };
    let (name, mut memory) = (slot_name(), Memory::default());
    let looked = block_on(verdict::inspect(&name, build::DEADLINES, &mut memory, &ports));
    let afresh = looked.expect("everybody answers").expect("a record");
    let evidence = quoted.map_or_else(|| afresh.digest(), |report| report.evidence.expect("evidence"));
    let verdict = Verdict { uid: "v".into(), operation: afresh.stored.record.operation, decision, evidence };
    block_on(verdict::pass(&name, &verdict, build::DEADLINES, &mut memory, &Waits::default(), &ports))
}

pub fn keep_up(world: &World) -> Report {
    let worker = Worker::new(world);
    let ports =
        Ports { control: &worker, catalog: &worker, ddl: &worker, owners: &worker, environment: &worker };
    let (stored, owner, upkeep) = (slot_name(), build::owner(), Upkeep::new(Vec::new()));
    let request = upkeep::Request { stored, owner, deadlines: build::DEADLINES, retry: false, upkeep };
    let mut remembered = upkeep::Remembered::default();
    until_end(world, || block_on(upkeep::pass(request.clone(), &mut remembered, &ports, || false)).report)
}
