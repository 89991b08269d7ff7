//! retained generations, their expiry and drift, over the real driver.

pub mod absent;
mod prune;
mod rollback;
mod writers;

use crate::support::build::{self, ALIEN, CANDIDATE, NEW, OLD, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::run::until_end;
use crate::support::world::{Fault, Inner, Watch, World};
use futures::FutureExt;
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::drop_limit::{RetainedSize, RetainedSizes};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::Mutation;
use publication_protocol::driver::drift::{Difference, Published};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::Processes;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::upkeep::{self, Upkeep};
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::driver::{End, ObjectState, Report, Requeue, Tracker};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::receipt::{Scene, of, verify};
use publication_protocol::record::{Extension, Record, Retention, VersionedRow};
use publication_protocol::sql::parse::{Ddl, Statement};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::Names;
use publication_protocol::types::phase::Phase;

const DAY_MS: u64 = 86_400_000;
const BACK: &str = "t__pub_back";

/// The world's own judge knows one publication only. These tests read the tables themselves.
struct Unjudged {
    owners_gone: bool,
}

impl Watch for Unjudged {
    fn fault(&mut self, _: u32, _: &'static str, _: usize) -> Option<Fault> {
        None
    }
    fn gone(&self, _: &str) -> bool {
        self.owners_gone
    }
    fn row(&mut self, _: &mut Inner, _: &VersionedRow) {}
    fn acknowledged(&mut self, _: u32, _: &Mutation) {}
    fn sent(&mut self, _: &mut Inner, _: &str) {}
    fn queued(&mut self, _: &mut Inner, _: &str, _: &Statement) {}
    fn runs(&mut self, _: &mut Inner, _: u32, _: &str, _: &Ddl) {}
}

pub fn world() -> World {
    let world = World::new(2, true);
    world.lock().watch = Some(Box::new(Unjudged { owners_gone: false }));
    world
}

/// A world in which the first publication has retained `OLD` for a day.
fn retaining() -> (World, Digest) {
    let (world, intent) = (world(), build::intent());
    assert_eq!(run(&world, &intent, &for_a_day()).end, End::Succeeded);
    (world, intent.operation)
}

fn for_a_day() -> Retention {
    Retention::asked(Some(86_400), None)
}

fn restoring(operation: Digest) -> Retention {
    Retention::asked(None, Some(operation))
}

pub fn intent(candidate: &str) -> Intent {
    build::intent_of(candidate, Names::new("c", "db", TARGET, candidate).expect("valid names"))
}

pub fn put(world: &World, name: &str, generation: u64) {
    world
        .lock()
        .replicas
        .iter_mut()
        .for_each(|replica| _ = replica.tables.insert(name.to_owned(), generation));
}

/// One pass. Its receipt must hold.
fn pass(world: &World, intent: &Intent, retention: &Retention, tracker: &mut Tracker) -> Report {
    let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(world) };
    let intent = Intent { witnessed: world.lock().witnesses.get(&worker.uid).copied(), ..intent.clone() };
    let ports =
        Ports { control: &worker, catalog: &worker, ddl: &worker, owners: &worker, environment: &worker };
    let mut terms = Terms::default();
    terms.retention = retention.clone();
    let request = Request {
        object: &ObjectState::default(),
        intent: Intent { terms, ..intent },
        inputs_digest: String::new(),
    };
    let conclusion = block_on(reconcile(request, tracker, &ports, || None, |_| {}));
    let now_ms = world.lock().now.wall_ms;
    if let Some(scene) = Scene::of_report(&conclusion.report, "p/c".into(), "0", now_ms)
        && conclusion.report.end == End::Succeeded
    {
        assert_eq!(verify(&of(scene, None)), []);
    }
    conclusion.report
}

fn run(world: &World, intent: &Intent, retention: &Retention) -> Report {
    let mut tracker = Tracker::default();
    until_end(world, || pass(world, intent, retention, &mut tracker))
}

fn upkeep_of(wanted: &[&str]) -> upkeep::Request {
    upkeep::Request {
        stored: RecordName {
            root: build::root(),
            cluster: "c".into(),
            database: "db".into(),
            target: TARGET.into(),
            declared_internal_replication: false,
        },
        owner: build::owner(),
        deadlines: build::DEADLINES,
        retry: false,
        upkeep: Upkeep::new(wanted.iter().map(ToString::to_string).collect()),
    }
}

fn keep_up(world: &World, wanted: &[&str]) -> Report {
    let worker = Worker::new(world);
    let ports =
        Ports { control: &worker, catalog: &worker, ddl: &worker, owners: &worker, environment: &worker };
    let (request, mut remembered) = (upkeep_of(wanted), upkeep::Remembered::default());
    until_end(world, || block_on(upkeep::pass(request.clone(), &mut remembered, &ports, || false)).report)
}

fn record(world: &World) -> Record {
    Record::decode(&world.lock().stored.last().expect("a record").row).expect("decodable")
}

fn listed(world: &World) -> Vec<String> {
    let record = record(world);
    record.generations().into_iter().map(|kept| kept.name).collect()
}

/// Every replica has the live generation and exactly these others, each under the name that the record lists.
#[track_caller]
fn assert_tables(world: &World, live: u64, retained: &[u64]) {
    let names = listed(world);
    assert_eq!(names.len(), retained.len(), "{names:?}");
    let wanted = names.into_iter().zip(retained.iter().copied()).chain([(TARGET.to_owned(), live)]).collect();
    for replica in &world.lock().replicas {
        assert_eq!(replica.tables, wanted);
    }
}

fn code(report: &Report) -> (End, Option<ErrorCode>) {
    (report.end, report.findings.first().map(|finding| finding.code))
}

// proves: R-5
#[test]
fn a_retained_table_is_dropped_when_it_is_due_and_not_before() {
    let (world, _) = retaining();
    let Requeue::AfterMs(left) = keep_up(&world, &[]).requeue else { panic!("it is due one day") };
    assert!((DAY_MS - 1_000..=DAY_MS).contains(&left), "{left}");
    world.advance(DAY_MS - 1_000);
    keep_up(&world, &[]);
    assert_tables(&world, NEW, &[OLD]);
    world.advance(1_000);
    assert_eq!(keep_up(&world, &[]).requeue, Requeue::Never);
    assert_tables(&world, NEW, &[]);
    // The publication is still remembered, and the expiry is not taken for one.
    assert_eq!(code(&run(&world, &build::intent(), &for_a_day())), (End::Succeeded, None));
    assert_eq!(record(&world).recent_with_self(9).len(), 1);
}

// proves: R-5
#[test]
fn a_rename_that_fails_on_one_replica_ends_with_one_name_everywhere() {
    let (world, intent, mut tracker) = (world(), build::intent(), Tracker::default());
    world.lock().replicas[1].refuses.insert("retire", 241);
    assert_eq!(pass(&world, &intent, &for_a_day(), &mut tracker).end, End::Waiting);
    assert_eq!(world.at(CANDIDATE), [None, Some(OLD)]);
    world.lock().replicas[1].refuses.clear();
    assert_eq!(run(&world, &intent, &for_a_day()).end, End::Succeeded);
    assert_tables(&world, NEW, &[OLD]);
}

// proves: R-5
#[test]
fn generations_are_inherited_and_the_fifth_pushes_out_the_first() {
    let (world, _) = retaining();
    for generation in 3..=6 {
        let candidate = format!("t__pub_{generation}");
        put(&world, &candidate, generation);
        assert_eq!(run(&world, &intent(&candidate), &for_a_day()).end, End::Succeeded);
    }
    put(&world, "t__pub_7", 7);
    let next = intent("t__pub_7");
    let waits = pass(&world, &next, &Retention::default(), &mut Tracker::default());
    assert_eq!(code(&waits), (End::Waiting, Some(ErrorCode::AuthorityConflict)));
    keep_up(&world, &[]);
    assert_eq!(run(&world, &next, &Retention::default()).end, End::Succeeded);
    assert_tables(&world, 7, &[2, 3, 4, 5]);
}

/// On these servers one table is above `max_table_size_to_drop`.
struct Limited(Worker, String);

impl FakeCatalog for Limited {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.0.replicas(ask).await
    }
    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.0.preflight(ask).await
    }
    async fn retained_sizes(&self, _: &str, _: &str) -> RetainedSizes {
        let (mut sizes, mut size) = (RetainedSizes::default(), RetainedSize::default());
        (size.table, size.whole) = (self.1.clone(), (2, 1));
        sizes.tables.push(size);
        sizes
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.0.creations(database, names).await
    }
}

catalog_port!(Limited);

impl Processes for Limited {
    async fn running(&self, ids: &[String]) -> Option<bool> {
        self.0.running(ids).await
    }
}

// proves: R-5, G-3
#[test]
fn a_table_above_the_drop_limit_stays_and_holds_up_nothing() {
    let (world, _) = retaining();
    let (worker, catalog) = (Worker::new(&world), Limited(Worker::new(&world), listed(&world).remove(0)));
    let ports =
        Ports { control: &worker, catalog: &catalog, ddl: &worker, owners: &worker, environment: &worker };
    let keep_up = || {
        let mut remembered = upkeep::Remembered::default();
        until_end(&world, || block_on(upkeep::pass(upkeep_of(&[]), &mut remembered, &ports, || false)).report)
    };
    world.advance(DAY_MS);
    assert_eq!(code(&keep_up()), (End::Stalled, Some(ErrorCode::CapabilityMissing)));
    for generation in 3..=7 {
        let candidate = format!("t__pub_{generation}");
        put(&world, &candidate, generation);
        assert_eq!(run(&world, &intent(&candidate), &for_a_day()).end, End::Succeeded);
        keep_up();
    }
    assert_tables(&world, 7, &[OLD, 4, 5, 6]);
}

// proves: R-5
#[test]
fn an_expiry_takes_no_slot_while_the_drop_would_be_unsafe() {
    type Spoil = fn(&mut Inner, &str);
    let spoils: [(Spoil, ErrorCode); 4] = [
        (|w, name| _ = w.replicas[1].tables.insert(name.into(), ALIEN), ErrorCode::UnsafeCleanupIdentity),
        (|w, _| _ = w.replicas[1].tables.remove(TARGET), ErrorCode::UnsafeCleanupIdentity),
        (|w, _| w.replicas[1].readonly = true, ErrorCode::CleanupBlocked),
        (|w, _| w.replicas[1].up = false, ErrorCode::EndpointUnavailable),
    ];
    for (spoil, wanted) in spoils {
        let (world, operation) = retaining();
        let name = listed(&world).remove(0);
        spoil(&mut world.lock(), &name);
        world.advance(DAY_MS);
        assert_eq!(code(&keep_up(&world, &[])).1, Some(wanted));
        assert_eq!((record(&world).operation, world.at(&name)[0]), (operation, Some(OLD)));
    }
}

// proves: R-5
#[test]
fn an_expiry_does_not_block_on_a_swap_that_began_after_it_read_the_record() {
    let (world, _) = retaining();
    world.advance(DAY_MS);
    let (worker, reads) = (Worker::yielding(&world), world.counts().slot_reads);
    let ports =
        Ports { control: &worker, catalog: &worker, ddl: &worker, owners: &worker, environment: &worker };
    let mut remembered = upkeep::Remembered::default();
    let mut pass = Box::pin(upkeep::pass(upkeep_of(&[]), &mut remembered, &ports, || false));
    while world.counts().slot_reads == reads {
        assert!((&mut pass).now_or_never().is_none());
    }
    let last = world.lock().stored.last().cloned().expect("a record");
    world.lock().stored.push(VersionedRow { version: last.version + 1, ..last });
    world.lock().replicas[1].tables.remove(TARGET);
    let report =
        std::iter::repeat_with(|| (&mut pass).now_or_never()).flatten().next().expect("an end").report;
    assert_eq!((code(&report), report.requeue), ((End::Waiting, None), Requeue::Now));
}

// proves: R-5
#[test]
fn a_table_that_cannot_expire_does_not_keep_the_others() {
    let (world, _) = retaining();
    put(&world, "t__pub_3", 3);
    assert_eq!(run(&world, &intent("t__pub_3"), &for_a_day()).end, End::Succeeded);
    let names = listed(&world);
    world.lock().replicas[1].tables.insert(names[0].clone(), ALIEN);
    world.advance(DAY_MS);
    assert_eq!(code(&keep_up(&world, &[])).1, Some(ErrorCode::UnsafeCleanupIdentity));
    assert_eq!((listed(&world), world.at(&names[1])), (names[..1].to_vec(), vec![None; 2]));
}

// proves: R-5
#[test]
fn a_table_that_was_restored_from_a_backup_is_reported_until_somebody_removes_it() {
    let (world, _) = retaining();
    let name = listed(&world).remove(0);
    put(&world, &name, ALIEN);
    world.advance(DAY_MS);
    let report = keep_up(&world, &[]);
    assert_eq!(code(&report), (End::Stalled, Some(ErrorCode::UnsafeCleanupIdentity)));
    assert!(
        report.findings[0].message.ends_with(&format!("DROP TABLE IF EXISTS `db`.`{name}` ON CLUSTER `c`"))
    );
    assert_tables(&world, NEW, &[ALIEN]);

    world.lock().replicas.iter_mut().for_each(|replica| replica.tables.clear());
    assert_eq!(keep_up(&world, &[]).requeue, Requeue::Never);
    assert_eq!((listed(&world).len(), world.lock().queue.len()), (0, 2));
}

// proves: R-5
#[test]
fn a_restored_table_holds_up_no_publication_and_is_not_forgotten_without_a_word() {
    let (world, _) = retaining();
    let name = listed(&world).remove(0);
    put(&world, &name, ALIEN);
    for generation in 3..=6 {
        let candidate = format!("t__pub_{generation}");
        put(&world, &candidate, generation);
        assert_eq!(run(&world, &intent(&candidate), &for_a_day()).end, End::Succeeded);
    }
    let warnings = keep_up(&world, &[]).warnings;
    assert!(warnings.len() == 1 && warnings[0].message.starts_with(&name), "{warnings:?}");
    assert_eq!((listed(&world).len(), world.at(&name)), (4, vec![Some(ALIEN); 2]));
}

// proves: R-5
#[test]
fn a_server_upgrade_does_not_keep_a_table_from_expiring() {
    let (world, _) = retaining();
    put(&world, &listed(&world)[0], OLD + build::REPRINTED);
    world.advance(DAY_MS);
    keep_up(&world, &[]);
    assert_tables(&world, NEW, &[]);
}

// proves: R-5, C-9
#[test]
fn a_record_that_would_drop_a_retained_table_or_name_another_is_malformed() {
    let (world, _) = retaining();
    world.advance(DAY_MS);
    keep_up(&world, &[]);
    let expiry = record(&world);
    let decodes = |record: &Record, extension: &Extension| {
        Record::decode(&Record { extension: extension.clone(), ..record.clone() }.encode()).is_ok()
    };
    assert!(decodes(&expiry, &expiry.extension));
    let mut of_the_target = expiry.clone();
    of_the_target.payload.names.candidate = TARGET.into();
    of_the_target.payload.dispatches[0].from = TARGET.into();
    let (none, mut keeps) = (Extension::default(), Extension::default());
    keeps.retention = for_a_day();
    assert!(!decodes(&of_the_target, &expiry.extension) && !decodes(&expiry, &none));
    assert!(!decodes(&build::record_in(Phase::DropDispatching, 2), &keeps));
}

// proves: R-7
#[test]
fn drift_is_measured_against_the_last_publication_also_after_an_expiry() {
    let differences = |world: &World, second: Option<u64>, first: u64| {
        let record = record(world);
        let second = second.map_or(TableFact::Absent, |generation| build::fact(generation, 2));
        let found = [(build::server(1), build::fact(first, 1)), (build::server(2), second)];
        let all = Published::of(&record).unwrap().differences(&found);
        all.into_iter().map(|(_, difference)| difference).collect::<Vec<_>>()
    };
    let (world, _) = retaining();
    for _ in 0..2 {
        assert_eq!(differences(&world, Some(NEW), NEW), []);
        assert_eq!(differences(&world, None, NEW), [Difference::Missing]);
        assert_eq!(differences(&world, Some(ALIEN), NEW), [Difference::Replaced]);
        assert_eq!(differences(&world, Some(NEW + build::REPRINTED), NEW), [Difference::Altered]);
        world.advance(DAY_MS);
        keep_up(&world, &[]);
    }
    // An expiry binds whatever the target is. That does not make it the published table.
    let (world, _) = retaining();
    put(&world, TARGET, ALIEN);
    world.advance(DAY_MS);
    keep_up(&world, &[]);
    assert_eq!(differences(&world, Some(ALIEN), ALIEN), [Difference::Changed; 2]);
    assert_eq!(differences(&world, Some(NEW), NEW), []);
}

// proves: R-7
#[test]
fn a_replica_that_does_not_replicate_the_published_table_is_named() {
    let published = Published::of(&record(&retaining().0)).unwrap();
    let apart = |first: u64, second: u64| {
        let shard = [(build::server(1), build::fact(first, 1)), (build::server(2), build::fact(second, 2))];
        Vec::from_iter(published.unreplicated(&shard).into_iter().map(|(server, _)| server))
    };
    assert_eq!(apart(ALIEN, NEW), [build::server(1)]);
    assert_eq!(apart(NEW, ALIEN), [build::server(2)]);
    assert_eq!(apart(ALIEN, ALIEN), []);
}
