//! G-7, R-9: a swap while seeded clients insert into the target, over the real driver. `SEEDS=n` sets how many run.

use super::{DAY_MS, assert_tables, code, intent, listed, put, upkeep_of, world};
use crate::support::build::{self, CANDIDATE, NEW, OLD, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::many_runs::number;
use crate::support::ports::{Worker, give_way};
use crate::support::run::until_end;
use crate::support::world::World;
use futures::FutureExt;
use publication_protocol::admission::Terms;
use publication_protocol::admission::activity::{ActivityAnswer, QueryProgress, QueuedInsert, RunningQuery};
use publication_protocol::admission::age::{Creation, Creations};
use publication_protocol::admission::lost_inserts::{Client, LostInserts, LostInsertsAsk};
use publication_protocol::admission::preflight::drop_limit::{RetainedSize, RetainedSizes};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::admission::writes::{LastWrite, Numbering};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::Processes;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{End, ObjectState, Report, Requeue, Tracker, upkeep};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::Retention;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard};

/// Every table was created by this transaction, and loaded by the one before.
const CREATED: i64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Running,
    Queued,
    /// The queued insert runs under another id.
    Flushed,
}

/// It has found its table, and keeps it whatever that is called later.
#[derive(Debug)]
struct Insert {
    id: u32,
    table: u64,
    step: Step,
}

#[derive(Default)]
struct Writes {
    under_way: Vec<Insert>,
    begun: u32,
    /// By table.
    stored: BTreeMap<u64, i64>,
    mutations: BTreeMap<u64, i64>,
    empty: Vec<u64>,
    /// The server has failed a queued insert into this table.
    lost: Option<u64>,
}

struct Servers {
    world: World,
    writes: Mutex<Writes>,
}

impl Servers {
    fn new() -> Self {
        Self { world: world(), writes: Mutex::default() }
    }

    fn writes(&self) -> MutexGuard<'_, Writes> {
        self.writes.lock().expect("no panic while locked")
    }

    fn begin(&self, step: Step) {
        let (table, mut writes) = (self.world.at(TARGET)[0].expect("a target"), self.writes());
        writes.begun += 1;
        let id = writes.begun;
        writes.under_way.push(Insert { id, table, step });
    }

    /// Takes one step of this insert, if there are so many.
    fn go_on(&self, at: usize) {
        let mut writes = self.writes();
        match writes.under_way.get_mut(at) {
            Some(insert) if insert.step == Step::Queued => insert.step = Step::Flushed,
            Some(_) => {
                let table = writes.under_way.remove(at).table;
                *writes.stored.entry(table).or_default() += 1;
            }
            None => {}
        }
    }

    fn exists(&self, table: u64) -> bool {
        self.world.lock().replicas.iter().all(|replica| replica.tables.values().any(|it| *it == table))
    }

    /// One pass. `between` runs at each of its calls, and kills the operator by giving false.
    fn pass(
        &self,
        intent: &Intent,
        tracker: &mut Tracker,
        mut between: impl FnMut() -> bool,
    ) -> Option<Report> {
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::yielding(&self.world) };
        let witnessed = self.world.lock().witnesses.get(&worker.uid).copied();
        let ports =
            Ports { control: &worker, catalog: self, ddl: &worker, owners: &worker, environment: &worker };
        let (object, intent) = (&ObjectState::default(), Intent { witnessed, ..intent.clone() });
        let request = Request { object, intent, inputs_digest: String::new() };
        let mut pass = pin!(reconcile(request, tracker, &ports, || None, |_| {}));
        loop {
            if let Some(conclusion) = pass.as_mut().now_or_never() {
                return Some(conclusion.report);
            }
            between().then_some(())?;
        }
    }

    fn publish(&self, intent: &Intent, mut between: impl FnMut()) -> Report {
        let mut tracker = Tracker::default();
        let mut lives = || {
            between();
            true
        };
        until_end(&self.world, || self.pass(intent, &mut tracker, &mut lives).expect("no crash"))
    }

    /// Publishes a new table with this number.
    fn refresh(&self, table: u64, seconds: Option<u64>) -> Report {
        let candidate = format!("t__pub_{table}");
        put(&self.world, &candidate, table);
        let report = self.publish(&guarded(&candidate, seconds), || {});
        self.keep_up();
        report
    }

    fn keep_up(&self) -> Report {
        let worker = Worker::new(&self.world);
        let ports =
            Ports { control: &worker, catalog: self, ddl: &worker, owners: &worker, environment: &worker };
        let mut remembered = upkeep::Remembered::default();
        let mut pass = || {
            let mut pass = pin!(upkeep::pass(upkeep_of(&[]), &mut remembered, &ports, || false));
            std::iter::repeat_with(|| pass.as_mut().now_or_never()).flatten().next().expect("an end").report
        };
        until_end(&self.world, &mut pass)
    }

    /// An insert begins when the record says that the EXCHANGE is being sent.
    fn begin_at_the_dispatch(&self, step: Step) {
        if self.world.phase().is_some_and(Phase::is_dispatched) && self.writes().begun == 0 {
            self.begin(step);
        }
    }
}

impl FakeCatalog for Servers {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        Worker::yielding(&self.world).replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        Worker::new(&self.world).preflight(ask).await
    }

    /// The process list is read before the queue, so an insert that is flushed between the two is in neither.
    async fn activity(&self) -> ActivityAnswer {
        let mut answer = Worker::new(&self.world).activity().await;
        give_way().await;
        let query = |insert: &Insert| RunningQuery {
            id: format!("{:?} {}", insert.step, insert.id),
            head: format!("INSERT INTO db.{TARGET} FORMAT Native"),
            progress: QueryProgress { is_flush: insert.step == Step::Flushed, ..QueryProgress::default() },
            ..RunningQuery::default()
        };
        answer.replicas[0].queries =
            self.writes().under_way.iter().filter(|it| it.step != Step::Queued).map(query).collect();
        give_way().await;
        let queued = |insert: &Insert| QueuedInsert {
            id: insert.id.to_string(),
            table: crate::support::facts::table("db", TARGET),
        };
        answer.replicas[0].queued =
            self.writes().under_way.iter().filter(|it| it.step == Step::Queued).map(queued).collect();
        answer
    }

    async fn creations(&self, _: &str, names: &[&str]) -> Creations {
        give_way().await;
        let mut answer = Creations::default();
        for table in names.iter().flat_map(|name| self.world.at(name)).flatten() {
            let (uuid, writes) = (build::generation(table).uuid.to_string(), self.writes());
            let part_block = writes.stored.get(&table).copied().unwrap_or(0);
            let block = part_block + writes.mutations.get(&table).copied().unwrap_or(0);
            answer.writes.push(LastWrite {
                group: uuid.clone(),
                uuid: uuid.clone(),
                transaction: Some(CREATED + block),
                block,
                part_block,
                has_rows: part_block > 0 || !writes.empty.contains(&table),
                numbering: Numbering::Transactions { since: CREATED },
                ..LastWrite::default()
            });
            answer.tables.push(Creation {
                seconds: 1,
                transaction: Some(CREATED),
                uuid,
                nodes_late_seconds: Some(0),
            });
        }
        answer
    }

    async fn lost_inserts(&self, ask: &LostInsertsAsk) -> LostInserts {
        let lost = self
            .writes()
            .lost
            .filter(|table| ask.old_uuids.contains(build::generation(*table).uuid.as_str()));
        let clients = lost.map(|_| vec![Client { user: "app".into(), program: "curl".into() }]);
        LostInserts { servers: Vec::from_iter(clients), failures: Vec::new() }
    }

    async fn retained_sizes(&self, _: &str, _: &str) -> RetainedSizes {
        let size = |table: &String| RetainedSize { table: table.clone(), ..RetainedSize::default() };
        RetainedSizes {
            tables: self.world.lock().replicas[0].tables.keys().map(size).collect(),
            ..RetainedSizes::default()
        }
    }
}

catalog_port!(Servers);

impl Processes for Servers {
    async fn running(&self, _: &[String]) -> Option<bool> {
        Some(false)
    }
}

fn guarded(candidate: &str, seconds: Option<u64>) -> Intent {
    let mut terms = Terms::default();
    terms.retention = Retention::asked(seconds, None);
    Intent { terms, ..intent(candidate) }
}

/// Gives the code of the publication, or None if it has succeeded.
fn race(seed: u64) -> Option<ErrorCode> {
    let (servers, mut rng) = (Servers::new(), ChaCha8Rng::seed_from_u64(seed));
    let intent = guarded(CANDIDATE, rng.random::<bool>().then_some(0));
    let (quiet_calls, inserts, slowness) =
        (rng.random_range(0..45), rng.random_range(0..4), rng.random_range(1..30));
    let (mut calls, mut tracker, mut last) = (0, Tracker::default(), None);
    for _ in 0..100 {
        let report = servers.pass(&intent, &mut tracker, || {
            calls += 1;
            if calls > quiet_calls && servers.writes().begun < inserts && rng.random_ratio(1, 3) {
                servers.begin(if rng.random() { Step::Running } else { Step::Queued });
            }
            servers.go_on(rng.random_range(0..slowness));
            // A statement that is lost with its operator needs a verdict, which other tests cover.
            servers.world.entries("retire") == 0
                || servers.world.phases().last().is_some_and(|it| it.starts_with("DROP"))
                || !rng.random_ratio(1, 40)
        });
        match &report {
            None => tracker = Tracker::default(),
            Some(Report { end: End::Succeeded | End::Failed, .. }) => {
                last = report;
                break;
            }
            Some(Report { requeue, .. }) => {
                servers.world.advance(if let Requeue::AfterMs(ms) = requeue { *ms } else { 1 });
            }
        }
        servers.go_on(0);
    }
    assert!(last.is_some(), "seed {seed} does not end");
    let (end, found) = code(&last.expect("an end"));
    (0..8).for_each(|_| servers.go_on(0));
    let was_written = servers.writes().stored.contains_key(&OLD);
    assert_eq!(end == End::Failed, was_written, "seed {seed}: {found:?}");
    servers.world.advance(2 * DAY_MS);
    servers.keep_up();
    assert_eq!(servers.exists(OLD), was_written, "seed {seed}");
    assert_eq!(servers.world.at(TARGET)[0] == Some(OLD), found == Some(ErrorCode::Superseded), "seed {seed}");
    found.filter(|_| end == End::Failed)
}

// proves: G-7, X-6
#[test]
fn seeded_writers_lose_no_row_to_a_swap() {
    let ends = Vec::from_iter((0..number("SEEDS").unwrap_or(300)).map(race));
    for end in [None, Some(ErrorCode::Superseded), Some(ErrorCode::LateWrites)] {
        assert!(ends.contains(&end), "never reached: {end:?}");
    }
}

// proves: G-7, H-2
#[test]
fn a_long_insert_blocks_the_cleanup_and_every_retry_hears_of_its_rows() {
    let (servers, intent) = (Servers::new(), guarded(CANDIDATE, Some(0)));
    let mut tracker = Tracker::default();
    let mut pass = || {
        servers.world.advance(31_000);
        let lives = || {
            servers.begin_at_the_dispatch(Step::Running);
            true
        };
        servers.pass(&intent, &mut tracker, lives).expect("no crash")
    };
    assert_eq!([pass().end, pass().end], [End::Waiting; 2]);
    let blocked = pass();
    assert_eq!(code(&blocked), (End::Stalled, Some(ErrorCode::CleanupBlocked)));
    assert!(blocked.findings[0].message.contains("query Running 1 on h1"), "{:?}", blocked.findings);

    // One that began after the swap does not hold it up.
    servers.begin(Step::Running);
    servers.go_on(0);
    let failed = pass();
    assert_eq!(code(&failed), (End::Failed, Some(ErrorCode::LateWrites)));
    assert!(failed.findings[0].message.contains(&format!("DROP TABLE `db`.`{}`", listed(&servers.world)[0])));
    servers.writes().under_way.clear();
    for table in 21..26 {
        assert_eq!(servers.refresh(table, Some(600)).end, End::Succeeded);
    }
    assert_tables(&servers.world, 25, &[OLD, 22, 23, 24]);
    assert_eq!(code(&servers.publish(&intent, || {})), (End::Failed, Some(ErrorCode::LateWrites)));
}

// proves: G-7
#[test]
fn a_lost_insert_fails_the_publication_and_keeps_no_table() {
    let servers = Servers::new();
    servers.writes().lost = Some(OLD);
    let intent = guarded(CANDIDATE, Some(0));
    let failed = servers.publish(&intent, || {});
    assert_eq!(code(&failed), (End::Failed, Some(ErrorCode::LateWrites)));
    assert!(failed.findings[0].message.contains("user app with curl"), "{:?}", failed.findings);
    assert_tables(&servers.world, NEW, &[]);
    assert_eq!(servers.refresh(21, None).end, End::Succeeded);
    assert_eq!(code(&servers.publish(&intent, || {})), (End::Failed, Some(ErrorCode::LateWrites)));
}

// proves: G-7
#[test]
fn a_queued_insert_is_awaited_until_its_flush_has_ended() {
    let (servers, intent, mut tracker) = (Servers::new(), guarded(CANDIDATE, Some(0)), Tracker::default());
    for end in [End::Waiting, End::Waiting, End::Failed] {
        let lives = || {
            servers.begin_at_the_dispatch(Step::Queued);
            true
        };
        assert_eq!(servers.pass(&intent, &mut tracker, lives).map(|report| report.end), Some(end));
        servers.go_on(0);
    }
    assert!(servers.exists(OLD));
}

/// The look before an expiry would not see it.
// proves: G-7
#[test]
fn a_table_with_a_late_mutation_never_expires() {
    let servers = Servers::new();
    let mutate =
        || servers.writes().mutations.extend((servers.world.at(TARGET)[0] == Some(NEW)).then_some((OLD, 1)));
    assert_eq!(
        code(&servers.publish(&guarded(CANDIDATE, None), mutate)),
        (End::Failed, Some(ErrorCode::LateWrites))
    );
    servers.world.advance(2 * DAY_MS);
    servers.keep_up();
    assert!(servers.exists(OLD));
}

// proves: G-7
#[test]
fn a_new_part_keeps_a_table_from_expiring_and_an_erasure_does_not() {
    for is_part in [false, true] {
        let servers = Servers::new();
        servers.publish(&guarded(CANDIDATE, None), || {});
        if is_part {
            servers.writes().stored.insert(OLD, 1)
        } else {
            servers.writes().mutations.insert(OLD, 1)
        };
        servers.world.advance(DAY_MS);
        let said = code(&servers.keep_up()).1;
        assert_eq!((servers.exists(OLD), said), (is_part, is_part.then_some(ErrorCode::LateWrites)));
    }
}

// proves: R-9
#[test]
fn by_default_one_old_table_is_kept_and_none_that_is_empty() {
    let servers = Servers::new();
    servers.world.lock().replicas.iter_mut().for_each(|replica| _ = replica.tables.remove(CANDIDATE));
    servers.writes().empty.push(OLD);
    for (table, seconds, kept) in [
        (21, None, &[][..]),
        (22, None, &[21]),
        (23, Some(600), &[22]),
        (24, None, &[22, 23]),
        (25, None, &[22, 24]),
    ] {
        servers.refresh(table, seconds);
        assert_tables(&servers.world, table, kept);
    }
    servers.world.advance(DAY_MS);
    servers.keep_up();
    assert_tables(&servers.world, 25, &[]);
}

// proves: R-9
#[test]
fn no_default_pushes_out_a_table_that_was_asked_for() {
    let servers = Servers::new();
    (21..25).for_each(|table| _ = servers.refresh(table, Some(600)));
    let blocked = servers.refresh(25, None);
    let oldest = listed(&servers.world).remove(0);
    assert!(
        blocked.end == End::Stalled && blocked.findings[0].message.contains(&oldest),
        "{:?}",
        blocked.findings
    );

    servers.world.lock().replicas.iter_mut().for_each(|replica| _ = replica.tables.remove(&oldest));
    assert_eq!(servers.refresh(25, None).end, End::Succeeded);
    assert!((21..=25).all(|table| servers.exists(table)));
}

// proves
#[test]
fn a_rollback_hides_no_later_row_unasked() {
    for (is_written, hides, live) in [(false, false, OLD), (true, false, NEW), (true, true, OLD)] {
        let (servers, first) = (Servers::new(), guarded(CANDIDATE, None));
        servers.publish(&first, || {});
        servers.writes().stored.extend(is_written.then_some((NEW, 1)));
        let mut back = guarded("t__pub_back", None);
        (back.terms.retention, back.terms.discards_writes) =
            (Retention::asked(None, Some(first.operation)), hides);
        servers.publish(&back, || {});
        servers.keep_up();
        assert_tables(&servers.world, live, &[OLD + NEW - live]);
    }
}
