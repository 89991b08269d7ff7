//! T: publications of partitions, over the real driver. The tests read the tables, and count how often each was replaced.

mod busy;
mod faults;
mod reverts;
mod servers;
mod sets;
mod updates;
mod writers;

use crate::support::build::{self, ALIEN, NEW, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::verdicts::slot_name;
use futures::FutureExt;
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::driver::drift::Published;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::upkeep::{self, Upkeep};
use publication_protocol::driver::{End, ObjectState, Report, Tracker};
use publication_protocol::receipt::{Document, Scene, of, verify};
use publication_protocol::record::{Record, Retained, Retention, StoredRecord};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Names, target_key};
use servers::{SOURCE, Servers};

const PUBLISHED: &str = "a:new b:new z:old";

/// One ClusterPublication.
#[derive(Clone)]
struct Object {
    intent: Intent,
    terms: Terms,
}

fn object(candidate: &str, partitions: &[&str]) -> Object {
    let names = Names::of_either("c", "db", TARGET, candidate).expect("valid names");
    // These servers cannot delay inserts (T-6). Those of `writers` can.
    let mut terms = Terms::unguarded();
    terms.partitions.list = partitions.iter().map(|id| (*id).to_owned()).collect();
    Object { intent: build::intent_of(candidate, names), terms }
}

fn usual() -> Object {
    object(SOURCE, &["a", "b"])
}

impl Object {
    fn retaining(mut self) -> Self {
        self.terms.retention = Retention::asked(Some(3_600_000), None);
        self
    }

    /// One pass of a new process; none = it crashed. Its receipt must hold.
    fn pass(&self, servers: &Servers) -> Option<Report> {
        self.pass_of(&mut Tracker::default(), servers)
    }

    fn pass_of(&self, tracker: &mut Tracker, servers: &Servers) -> Option<Report> {
        let worker = Worker { uid: self.intent.owner.uid.clone(), ..Worker::new(&servers.world) };
        let witnessed = servers.world.lock().witnesses.get(&worker.uid).copied();
        let ports =
            Ports { control: &worker, catalog: servers, ddl: servers, owners: &worker, environment: &worker };
        let (intent, terms) = (Intent { witnessed, ..self.intent.clone() }, self.terms.clone());
        let request = Request {
            object: &ObjectState::default(),
            intent: Intent { terms, ..intent },
            inputs_digest: String::new(),
        };
        let conclusion = reconcile(request, tracker, &ports, || None, |_| {}).now_or_never()?;
        let now_ms = servers.world.lock().now.wall_ms;
        if let Some(scene) = Scene::of_report(&conclusion.report, "p/c".into(), "0", now_ms)
            && conclusion.report.end != End::Waiting
        {
            assert_eq!(verify(&of(scene, None)), []);
        }
        Some(conclusion.report)
    }

    /// Up to ten passes, a minute apart, until one ends the object.
    fn run_with(&self, servers: &Servers, mut between: impl FnMut(usize)) -> Report {
        let mut last = None;
        for number in 0..10 {
            last = self.pass(servers).or(last);
            if last.as_ref().is_some_and(|report| matches!(report.end, End::Succeeded | End::Failed)) {
                break;
            }
            between(number);
            servers.world.advance(60_000);
        }
        last.expect("a pass that did not crash")
    }

    fn run(&self, servers: &Servers) -> Report {
        self.run_with(servers, |_| {})
    }
}

fn stored(servers: &Servers) -> Record {
    Record::decode(&servers.world.lock().stored.last().expect("a record").row).expect("it decodes")
}

/// Of a publication with a twin.
pub fn receipt() -> Document {
    let servers = Servers::new(1);
    usual().retaining().run(&servers);
    let record = stored(&servers);
    of(Scene::of_stored(&StoredRecord { record, version: 20 }, "p/c".into(), "0", 1), None)
}

fn retained(servers: &Servers) -> Vec<Retained> {
    let record = stored(servers);
    record.generations()
}

fn keep_up(servers: &Servers) {
    let worker = Worker::new(&servers.world);
    let ports =
        Ports { control: &worker, catalog: servers, ddl: servers, owners: &worker, environment: &worker };
    let request = upkeep::Request {
        stored: slot_name(),
        owner: build::owner(),
        deadlines: build::DEADLINES,
        retry: false,
        upkeep: Upkeep::new(Vec::new()),
    };
    block_on(upkeep::pass(request, &mut upkeep::Remembered::default(), &ports, || false));
}

/// Every replica has these rows under the name.
fn assert_rows(servers: &Servers, name: &str, wanted: &str) {
    for (replica, table) in servers.world.at(name).into_iter().enumerate() {
        assert_eq!(servers.rows(table.expect("the table"), replica), wanted, "{name} on member {replica}");
    }
}

fn tables_left(servers: &Servers) -> usize {
    servers.world.lock().replicas.iter().map(|replica| replica.tables.len()).max().unwrap_or(0)
}

fn put(servers: &Servers, name: &str, table: u64) {
    servers
        .world
        .lock()
        .replicas
        .iter_mut()
        .for_each(|replica| _ = replica.tables.insert(name.to_owned(), table));
}

/// The object is refused with these words before anything is written.
fn assert_refused(servers: &Servers, object: &Object, code: ErrorCode, words: &str) {
    let writes = servers.world.counts().mutations;
    let report = object.run(servers);
    let says = report.findings.iter().any(|finding| finding.code == code && finding.message.contains(words));
    assert!(says, "{code} with {words:?} in {:?}", report.findings);
    assert_eq!(servers.world.counts().mutations, writes);
}

// proves: T-3, T-4
#[test]
fn only_the_listed_partitions_change_and_the_source_is_dropped() {
    for shards in [1, 2] {
        let servers = Servers::new(shards);
        assert_eq!(usual().pass(&servers).map(|report| report.end), Some(End::Succeeded));
        assert_rows(&servers, TARGET, PUBLISHED);
        assert_eq!((servers.world.at(TARGET), tables_left(&servers)), (vec![Some(OLD); 2 * shards], 1));
    }
}

// proves: R-7
#[test]
fn the_drift_watch_expects_the_target_that_stayed() {
    let servers = Servers::new(1);
    usual().run(&servers);
    let record = stored(&servers);
    let published = Published::of(&record).expect("a published target");
    assert_eq!(published.differences(&[(build::server(1), build::fact(OLD, 1))]), []);
    assert_eq!(published.differences(&[(build::server(1), build::fact(NEW, 1))]).len(), 1);
}

// proves: T-1
#[test]
fn the_name_and_the_list_require_each_other() {
    let servers = Servers::new(1);
    assert_refused(&servers, &object(SOURCE, &[]), ErrorCode::SpecInvalid, "list the partition ids");
    assert_refused(&servers, &object("t__pub_1", &["a"]), ErrorCode::SpecInvalid, "t__part_SUFFIX");
    assert_refused(&servers, &object(SOURCE, &["a", "'b"]), ErrorCode::SpecInvalid, "is not a partition id");
    assert_refused(&servers, &object(SOURCE, &["a", "a"]), ErrorCode::SpecInvalid, "listed twice");
    assert!(Names::new("c", "db", TARGET, SOURCE).is_err());
    for another_targets in ["t__part_eu__pub_1", "t__part_eu__retired_0", "t__part_eu__part_1"] {
        assert!(Names::of_either("c", "db", TARGET, another_targets).is_err(), "{another_targets}");
    }
    assert!(
        !Names::of_either("c", "db", "t__part_eu", "t__part_eu__pub_1").expect("a legal target").is_partial()
    );
}

// proves: T-1
#[test]
fn a_table_that_is_a_target_is_no_candidate() {
    let (other, servers) = (Servers::new(1), Servers::new(1));
    usual().run(&other);
    let key = target_key(build::root(), "c", "db", SOURCE).to_string();
    let mut row = other.world.lock().stored[0].clone();
    row.row.target_key.clone_from(&key);
    servers.world.lock().others.insert(key, vec![row]);
    assert_refused(&servers, &usual(), ErrorCode::CandidateInvalid, "is the target of other publications");
}

// proves: T-2
#[test]
fn the_list_must_fit_the_rows() {
    let servers = Servers::new(2);
    let invalid = ErrorCode::CandidateInvalid;
    assert_refused(&servers, &object(SOURCE, &["a"]), invalid, "rows outside the list, in partition b");
    let mut emptying = object(SOURCE, &["a", "b", "z", "y"]);
    assert_refused(&servers, &emptying, invalid, "no rows in partitions z, y");
    emptying.terms.partitions.may_be_empty = vec!["z".into(), "y".into()];
    assert_refused(&servers, &emptying, ErrorCode::SpecInvalid, "neither t nor t__part_1 has partition y");
    emptying.terms.partitions.list.pop();
    emptying.terms.partitions.may_be_empty.pop();

    servers.remove(NEW, 1, "a");
    assert_refused(&servers, &emptying, ErrorCode::RowCountMismatch, "no rows in partition a on h3");
    emptying.terms.allow_empty_shards = true;
    servers.state().ungranted = true;
    assert_refused(
        &servers,
        &emptying,
        ErrorCode::AccessDenied,
        "GRANT ALTER DELETE, SYSTEM SYNC REPLICA ON `db`.*",
    );
    servers.state().ungranted = false;
    assert_eq!(emptying.run(&servers).end, End::Succeeded);
    assert_eq!([servers.rows(OLD, 0), servers.rows(OLD, 2)], ["a:new b:new", "b:new"]);
}

// proves: T-1
#[test]
fn only_a_newer_publication_of_the_same_partitions_supersedes() {
    let servers = Servers::new(1);
    let mut newer = usual();
    newer.intent.owner.created_ms += 1;
    newer.run(&servers);
    put(&servers, "t__part_2", ALIEN);
    servers.insert(ALIEN, "z", "new");
    assert_refused(&servers, &object("t__part_2", &["b", "z"]), ErrorCode::Superseded, "these partitions");
    assert_refused(&servers, &object("t__pub_2", &[]), ErrorCode::Superseded, "a newer object");
    assert_eq!(object("t__part_2", &["z"]).run(&servers).end, End::Succeeded);
    assert_rows(&servers, TARGET, "a:new b:new z:new");
    assert_refused(&servers, &object("t__part_3", &["a"]), ErrorCode::Superseded, "these partitions");
}

// proves: T-5
#[test]
fn a_twin_is_restored_only_as_its_partitions_and_expires() {
    let (servers, first) = (Servers::new(1), usual().retaining());
    assert_eq!(first.run(&servers).end, End::Succeeded);
    let twin = retained(&servers).pop().expect("a twin");
    assert_eq!(twin.partitions, ["a", "b"]);
    assert_rows(&servers, &twin.name, "a:old");

    let rollback = |candidate: &str, partitions: &[&str]| {
        let mut rollback = object(candidate, partitions);
        rollback.terms.retention = Retention::asked(None, Some(first.intent.operation));
        rollback
    };
    for wrong in [rollback("t__pub_back", &[]), rollback("t__part_back", &["a"])] {
        assert_refused(&servers, &wrong, ErrorCode::GenerationNotRetained, "holds only partitions a, b");
    }
    assert_eq!(rollback("t__part_back", &["b", "a"]).run(&servers).end, End::Succeeded);
    assert_rows(&servers, TARGET, "a:old z:old");
    let [kept] = <[_; 1]>::try_from(retained(&servers)).expect("one twin");
    assert_rows(&servers, &kept.name, "a:new b:new");

    servers.world.advance(2 * 86_400_000);
    keep_up(&servers);
    assert_eq!((retained(&servers), tables_left(&servers)), (vec![], 1));
    assert_rows(&servers, TARGET, "a:old z:old");
}
