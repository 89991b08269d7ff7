//! Three targets in the world, and processes that publish them.

use crate::support::build::{self, DEADLINES};
use crate::support::ports::Worker;
use crate::support::repairing::Reader;
use crate::support::world::{Fault, Inner, Watch, World};
use futures::task::noop_waker;
use publication_protocol::admission::Terms;
use publication_protocol::authority::Mutation;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::set::{SetConclusion, SetTracker, reconcile};
use publication_protocol::driver::upkeep::{self, Remembered, Upkeep};
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::driver::{Conclusion, End, ObjectState, Requeue, Tracker};
use publication_protocol::receipt::{Document, Scene, SetReceipt, of, verify};
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::sql::parse::{Ddl, Statement};
use publication_protocol::types::identity::Names;
use publication_protocol::types::phase::Phase;
use std::collections::BTreeSet;
use std::task::{Context, Poll};

pub const TARGETS: [&str; 3] = ["a", "b", "c"];

/// What the three targets are at first. A candidate's generation is ten times its suffix more.
pub const OLD: [u64; 3] = [1, 2, 3];
pub const NEW: [u64; 3] = [11, 12, 13];

/// Judges every statement: none is sent twice, and the old table of a set goes only when every table is published.
#[derive(Default)]
struct Judge {
    published: BTreeSet<String>,
    gone: bool,
}

impl Watch for Judge {
    fn fault(&mut self, _: u32, _: &'static str, _: usize) -> Option<Fault> {
        None
    }
    fn gone(&self, uid: &str) -> bool {
        self.gone && uid == "gone"
    }
    fn row(&mut self, _: &mut Inner, row: &VersionedRow) {
        Record::decode(&row.row).expect("every record can be read");
    }
    fn acknowledged(&mut self, _: u32, _: &Mutation) {}
    fn sent(&mut self, _: &mut Inner, _: &str) {}
    fn queued(&mut self, inner: &mut Inner, _: &str, statement: &Statement) {
        match &statement.ddl {
            Ddl::Exchange { candidate, .. } => {
                assert!(self.published.insert(candidate.table.clone()), "{candidate:?} twice");
            }
            Ddl::Rename { from, to }
                if to.table.contains("__retired_") && from.table.ends_with("__pub_1") =>
            {
                let rows = inner
                    .others
                    .values()
                    .filter_map(|rows| rows.last())
                    .filter_map(|row| Record::decode(&row.row).ok());
                let together = rows.filter(|record| {
                    record.extension.set.is_some() && record.payload.names.candidate.ends_with("__pub_1")
                });
                for record in together {
                    let (names, old) = (&record.payload.names, record.payload.predecessor.as_ref());
                    let serves_old = |tables: &std::collections::BTreeMap<String, u64>| {
                        tables.get(&names.target).map(|now| build::generation(*now)).as_ref() == old
                    };
                    assert!(
                        !inner.replicas.iter().any(|m| serves_old(&m.tables)),
                        "{from:?} went before {names:?}"
                    );
                }
            }
            _ => {}
        }
    }
    fn runs(&mut self, _: &mut Inner, _: u32, _: &str, _: &Ddl) {}
}

/// Two replicas with the three targets, and the candidates with suffix 1.
pub fn world() -> World {
    let world = World::new(2, false);
    let mut inner = world.lock();
    inner.watch = Some(Box::new(Judge::default()));
    inner.replicas.iter_mut().for_each(|replica| replica.tables.clear());
    inner.others = TARGETS.map(|target| (intent("", target, 1).key().to_string(), Vec::new())).into();
    drop(inner);
    for (target, old) in TARGETS.into_iter().zip(OLD) {
        put(&world, target, Some(old));
        put(&world, &format!("{target}__pub_1"), Some(old + 10));
    }
    world
}

pub fn put(world: &World, name: &str, generation: Option<u64>) {
    for replica in &mut world.lock().replicas {
        replica.tables.remove(name);
        replica.tables.extend(generation.map(|generation| (name.to_owned(), generation)));
    }
}

/// What each target is, on every replica; 0 = absent.
pub fn live(world: &World) -> [u64; 3] {
    TARGETS.map(|target| {
        let each = world.at(target);
        assert_eq!(each[0], each[1], "{target}");
        each[0].unwrap_or(0)
    })
}

pub fn record(world: &World, target: &str) -> Option<Record> {
    let row = world.lock().others[&intent("", target, 1).key().to_string()].last().cloned()?;
    Some(Record::decode(&row.row).expect("a record"))
}

pub fn phases(world: &World) -> [Option<Phase>; 3] {
    TARGETS.map(|target| record(world, target).map(|record| record.phase))
}

/// The targets in the order in which a set takes their records.
pub fn by_key() -> [&'static str; 3] {
    let mut all = TARGETS;
    all.sort_by_key(|target| intent("", target, 1).key());
    all
}

pub fn intent(uid: &str, target: &str, suffix: u64) -> Intent {
    build::intent_of(
        uid,
        Names::new("c", "db", target, &format!("{target}__pub_{suffix}")).expect("valid names"),
    )
}

pub fn slot_name(target: &str) -> RecordName {
    RecordName { target: target.into(), ..crate::support::verdicts::slot_name() }
}

/// Polls until the future ends; none = a fault has killed its worker.
pub fn finish<T>(future: impl Future<Output = T>) -> Option<T> {
    match std::pin::pin!(future).poll(&mut Context::from_waker(&noop_waker())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// An object, and the process that reconciles it.
pub struct Set {
    pub tables: Vec<(Intent, Terms)>,
    pub tracker: SetTracker,
    pub alone: Tracker,
    pub receipts: Vec<Option<Document>>,
    pub stopping: bool,
}

impl Set {
    pub fn new(uid: &str, targets: &[&str], suffix: u64) -> Self {
        let tables: Vec<_> =
            targets.iter().map(|target| (intent(uid, target, suffix), build::terms())).collect();
        let receipts = vec![None; tables.len()];
        Self { tables, tracker: SetTracker::default(), alone: Tracker::default(), receipts, stopping: false }
    }

    fn requests<'a>(&self, world: &World, object: &'a ObjectState) -> Vec<Request<'a>> {
        let mut witnessed = world.lock().witnesses.get(&self.tables[0].0.owner.uid).copied();
        let request = |(intent, terms): &(Intent, Terms)| Request {
            object,
            intent: Intent { witnessed: witnessed.take(), terms: terms.clone(), ..intent.clone() },
            inputs_digest: String::new(),
        };
        self.tables.iter().map(request).collect()
    }

    pub async fn reconcile(&mut self, worker: Worker) -> SetConclusion {
        let worker = Worker { uid: self.tables[0].0.owner.uid.clone(), ..worker };
        let catalog = Reader(worker.clone());
        let ports = Ports {
            control: &worker,
            catalog: &catalog,
            ddl: &catalog,
            owners: &worker,
            environment: &worker,
        };
        let (object, stopping) = (ObjectState::default(), self.stopping);
        let hold = || stopping.then_some(publication_protocol::driver::Held::Stopping);
        let requests = self.requests(&worker.world, &object);
        let conclusion = reconcile(requests, &mut self.tracker, &ports, hold, |_, _| {}).await;
        conclusion
            .tables
            .iter()
            .enumerate()
            .for_each(|(at, table)| self.keep_receipt(&worker.world, at, table));
        conclusion
    }

    /// Each receipt must hold.
    fn keep_receipt(&mut self, world: &World, at: usize, table: &Conclusion) {
        if let Some(scene) = Scene::of_report(&table.report, "p/c".into(), "0", world.lock().now.wall_ms) {
            let receipt = of(scene, self.receipts[at].as_ref());
            assert_eq!(verify(&receipt), [], "{}", receipt.to_json());
            self.receipts[at] = Some(receipt);
        }
    }

    pub fn receipt(&self) -> SetReceipt {
        SetReceipt::of(self.receipts.iter().flatten().cloned().collect())
    }

    /// None = the process died, and has forgotten everything.
    pub fn pass(&mut self, world: &World) -> Option<SetConclusion> {
        // No port call follows a crash: the other tables' futures die with the process.
        let calls = world.lock().faults.iter().find(|(_, fault)| fault.is_crash()).map(|(at, _)| *at);
        if let Some(crash) = calls {
            world.lock().faults.extend((crash + 1..crash + 10).map(|at| (at, Fault::CrashBefore)));
        }
        let conclusion = finish(self.reconcile(Worker::new(world)));
        if conclusion.is_none() {
            world.lock().faults.clear();
            self.tracker = SetTracker::default();
        }
        conclusion
    }

    /// Passes with their pauses, until the set has ended or is blocked.
    pub fn run(&mut self, world: &World) -> SetConclusion {
        for _ in 0..100 {
            let conclusion = self.pass(world);
            world.arrivals();
            match conclusion {
                Some(conclusion) if conclusion.set.report.end != End::Waiting => return conclusion,
                Some(conclusion) => wait(world, conclusion.set.report.requeue),
                None => {}
            }
        }
        panic!(
            "the set keeps waiting: {:?}",
            self.pass(world).map(|conclusion| conclusion.set.report.findings)
        );
    }

    /// A pass of the first table as a ClusterPublication.
    pub fn pass_alone(&mut self, world: &World) -> Option<Conclusion> {
        let worker = Worker { uid: self.tables[0].0.owner.uid.clone(), ..Worker::new(world) };
        let catalog = Reader(worker.clone());
        let ports = Ports {
            control: &worker,
            catalog: &catalog,
            ddl: &catalog,
            owners: &worker,
            environment: &worker,
        };
        let object = ObjectState::default();
        let request = self.requests(world, &object).remove(0);
        let conclusion = finish(publication_protocol::driver::one_pass::reconcile(
            request,
            &mut self.alone,
            &ports,
            || None,
            |_| {},
        ));
        match &conclusion {
            Some(conclusion) => self.keep_receipt(world, 0, conclusion),
            None => self.alone = Tracker::default(),
        }
        conclusion
    }
}

pub fn wait(world: &World, requeue: Requeue) {
    match requeue {
        Requeue::AfterMs(ms) => world.advance(ms),
        Requeue::Now => world.advance(1),
        Requeue::Never => panic!("an unfinished pass must say when to look again"),
    }
}

/// Kills the process of the set as soon as `reached` holds.
pub fn kill_when(world: &World, set: &mut Set, reached: impl Fn(&World) -> bool) {
    let mut pass = Box::pin(set.reconcile(Worker::yielding(world)));
    while !reached(world) {
        assert!(finish(pass.as_mut()).is_none(), "the state is never reached");
    }
    drop(pass);
    set.tracker = SetTracker::default();
}

/// A set of the three targets, killed. If its UID is `gone`, its object is deleted by force too.
pub fn killed_when(uid: &str, reached: impl Fn(&World) -> bool) -> (World, Set) {
    let (world, mut set) = (world(), Set::new(uid, &TARGETS, 1));
    kill_when(&world, &mut set, reached);
    if uid == "gone" {
        world.lock().watch = Some(Box::new(Judge { gone: true, ..Judge::default() }));
    }
    (world, set)
}

pub fn all_prepared(world: &World) -> bool {
    phases(world) == [Some(Phase::Prepared); 3]
}

pub fn committed(world: &World) -> bool {
    record(world, by_key()[0]).and_then(|record| record.extension.set?.commit).is_some()
}

/// The upkeep of one target, until it has nothing to do for the next hour.
pub fn keep_up(world: &World, target: &str) {
    let (worker, mut remembered) = (Worker::new(world), Remembered::default());
    let catalog = Reader(worker.clone());
    let ports =
        Ports { control: &worker, catalog: &catalog, ddl: &catalog, owners: &worker, environment: &worker };
    let until_ms = world.lock().now.wall_ms + 3_600_000;
    while world.lock().now.wall_ms < until_ms {
        let upkeep = Upkeep::new(Vec::new());
        let request = upkeep::Request {
            stored: slot_name(target),
            owner: build::owner(),
            deadlines: DEADLINES,
            retry: false,
            upkeep,
        };
        match finish(upkeep::pass(request, &mut remembered, &ports, || false))
            .expect("no fault")
            .report
            .requeue
        {
            Requeue::Never => return,
            requeue => wait(world, requeue),
        }
    }
}
