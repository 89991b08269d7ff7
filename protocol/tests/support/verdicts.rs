//! A person with a verdict: looks, decides, and renames tables by hand.

use super::build::{CANDIDATE, DEADLINES, TARGET, answer, inventory, root};
use super::ports::Worker;
use super::stepper::Stepper;
use super::world::World;
use futures::executor::block_on;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::verdict::Waits;
use publication_protocol::driver::verdict::{Outcome, Ports, RecordName, inspect, pass};
use publication_protocol::driver::{Memory, PortAnswer, PortCall};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::receipt::{self, Scene, verify};
use publication_protocol::record::{Record, StoredRecord};
use publication_protocol::sql::parse::{Ddl, Statement, TableName};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::limits::Deadlines;
use publication_protocol::verdict::{Decision, Inspection, Verdict};

/// Where a person puts what bore the candidate's name.
pub const PRIVATE: &str = "mine_candidate";

pub fn slot_name() -> RecordName {
    RecordName {
        root: root(),
        cluster: "c".into(),
        database: "db".into(),
        target: TARGET.into(),
        declared_internal_replication: false,
    }
}

/// Everything as it is now.
pub fn see(world: &World) -> Inspection {
    let w = Worker::new(world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let found = block_on(inspect(&slot_name(), DEADLINES, &mut Memory::default(), &ports));
    found.expect("everybody answers").expect("a slot")
}

/// Two replicas with this target; every other name is absent.
pub fn afresh(record: Record, targets: [Option<u64>; 2]) -> Inspection {
    let names = record.all_names();
    let replicas = [1, 2].map(|at: u32| {
        let tables: Vec<(&str, Option<u64>)> = names
            .iter()
            .map(|name| (name.as_str(), targets[at as usize - 1].filter(|_| name == TARGET)))
            .collect();
        answer(2, at, &tables)
    });
    Inspection {
        stored: StoredRecord { record, version: 7 },
        rows: Some(vec![]),
        replicas: ReplicasAnswer { replicas: replicas.to_vec(), failures: vec![] },
        inventory: Ok(inventory(2)),
        running: Some(false),
        deadlines_past: true,
    }
}

pub fn put(afresh: &mut Inspection, replica: usize, name: &str, fact: TableFact) {
    afresh.replicas.replicas[replica].tables.insert(name.into(), fact);
}

/// A verdict on what is there now.
pub fn verdict(world: &World, decision: Decision) -> Verdict {
    let afresh = see(world);
    let operation = afresh.stored.record.operation;
    // Another decision is another object.
    Verdict { uid: format!("verdict {decision:?}"), operation, decision, evidence: afresh.digest() }
}

pub fn once(world: &World, verdict: &Verdict, memory: &mut Memory) -> Outcome {
    block_on(serve(world, verdict, memory))
}

/// One pass over a verdict; it may hang where a fault kills its worker.
pub async fn serve(world: &World, verdict: &Verdict, memory: &mut Memory) -> Outcome {
    serve_under(world, verdict, memory, DEADLINES).await
}

/// The same, where the cluster has these deadlines now.
pub async fn serve_under(world: &World, verdict: &Verdict, memory: &mut Memory, today: Deadlines) -> Outcome {
    let w = Worker::new(world);
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    pass(&slot_name(), verdict, today, memory, &Waits::default(), &ports).await
}

/// Passes over a verdict until it is applied or refused, or has waited for longer than every deadline.
pub fn served(world: &World, verdict: &Verdict) -> Outcome {
    let mut memory = Memory::default();
    let mut outcome = once(world, verdict, &mut memory);
    for _ in 0..4 {
        if !matches!(outcome, Outcome::Waiting(..)) {
            break;
        }
        world.advance(DEADLINES.visibility_wait_ms());
        outcome = once(world, verdict, &mut memory);
    }
    outcome
}

/// A verdict on what is there now, served.
pub fn decide(world: &World, decision: Decision) -> Outcome {
    served(world, &verdict(world, decision))
}

pub fn applied(outcome: Outcome) -> StoredRecord {
    match outcome {
        Outcome::Applied(stored) => {
            // Its receipt holds, whatever is known besides.
            let scene = Scene::of_stored(
                &stored,
                "platform/analytics".into(),
                "0.1.0",
                stored.record.payload.updated_ms,
            );
            assert_eq!(verify(&receipt::of(scene, None)), []);
            *stored
        }
        other => panic!("not applied: {other:?}"),
    }
}

/// Refused, or not yet, by this rule; the message.
pub fn held_up(outcome: Outcome, rule: &str) -> String {
    let finding = match outcome {
        Outcome::Refused(finding) | Outcome::Waiting(finding, _) => finding,
        other => panic!("expected {rule}, got {other:?}"),
    };
    assert_eq!((finding.rule, finding.code), (rule, ErrorCode::VerdictStale), "{}", finding.message);
    finding.message
}

fn table(name: &str) -> TableName {
    TableName { database: "db".into(), table: name.into() }
}

/// `RENAME TABLE … ON CLUSTER` by a person: behind everything that is queued, on every replica.
pub fn rename_on_cluster(world: &World, from: &str, to: &str) {
    let mut inner = world.lock();
    let ddl = Ddl::Rename { from: table(from), to: table(to) };
    inner.push_entry("a person", &Statement { ddl, cluster: "c".into() });
    inner.execute_all();
}

/// By hand, on one replica.
pub fn rename_on(world: &World, replica: usize, from: &str, to: &str) {
    let mut inner = world.lock();
    let tables = &mut inner.replicas[replica].tables;
    assert!(!tables.contains_key(to), "{to} is taken");
    let moved = tables.remove(from).expect("a table to rename");
    tables.insert(to.into(), moved);
}

/// As docs/operations/recovery.md says: the candidate's name becomes private everywhere, and the replica gets what was there.
pub fn swap_with_private(world: &World, replica: usize) {
    rename_on(world, replica, TARGET, "mine_was_target");
    rename_on(world, replica, PRIVATE, TARGET);
}

pub fn make_private(world: &World) {
    rename_on_cluster(world, CANDIDATE, PRIVATE);
}

/// Runs passes up to the nth statement and stops there, as a crash right before it is sent: its token and text.
pub fn until_send(world: &World, intent: &Intent, nth: usize) -> (String, Statement) {
    let (mut seen, mut memory) = (0, Memory::default());
    for _ in 0..100 {
        let mut stepper = Stepper::with(world, intent, std::mem::take(&mut memory));
        let mut input = PortAnswer::Begin;
        memory = loop {
            match stepper.next(input) {
                PortCall::Send(permit, order) => {
                    seen += 1;
                    if seen == nth {
                        return (permit.token().as_str().to_owned(), order.statement);
                    }
                    input = stepper.perform(PortCall::Send(permit, order));
                }
                PortCall::Finish(report) => break report.memory,
                call => input = stepper.perform(call),
            }
        };
        world.advance(1_000);
    }
    panic!("statement {nth} was never sent: {:?}", world.phases());
}

/// A statement arrives after all: queued now, and run by every replica.
pub fn arrives_late(world: &World, (token, statement): &(String, Statement)) {
    let mut inner = world.lock();
    inner.enqueue(token, statement);
    inner.execute_all();
}
