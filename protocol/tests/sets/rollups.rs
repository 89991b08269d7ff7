//! Z: `a` is published, and its rollups follow. One view fills `b` from `a`, one fills `b` from `side`, and one fills `c` from `b`.
//!
//! The passes are the real ones. The test plays the controller, its status and its jobs, and a table's rows are what it was made from.

use super::bed::{NEW, OLD, Set, finish, intent, live, put, record, world};
use crate::support::build;
use crate::support::facts::table;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::many_runs::number;
use crate::support::ports::Worker;
use crate::support::repairing::Reader;
use crate::support::world::World;
use publication_protocol::admission::activity::{ActivityAnswer, Forwarder};
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{ContentAnswer, ContentAsk};
use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::admission::preflight::{Definition, PreflightAnswer, PreflightAsk};
use publication_protocol::admission::rollups::{
    Binding, Computation, Computed, Content, Filled, Job, computing, may_drop, setback,
};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::Owners;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{Conclusion, End, ObjectState, Tracker, one_pass};
use publication_protocol::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::{Owner, Record, Retention, StoredRecord};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;
use publication_protocol::types::risk::Risk;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

const VIEWS: [(&str, &str); 3] = [("a", "b"), ("side", "b"), ("b", "c")];

/// What the world does not have.
#[derive(Default)]
struct State {
    /// The source and the rollup of each view.
    views: Vec<(&'static str, &'static str)>,
    mutations: u64,
    inserts: u64,
    /// The last Keeper transaction.
    clock: u64,
    /// By generation.
    created: BTreeMap<u64, u64>,
    written: BTreeMap<u64, u64>,
    /// The mutations and inserts of `side` that a rollup counts.
    counted: BTreeMap<u64, (u64, u64)>,
    /// The object's status.
    shown: Vec<(TableName, String)>,
    status_version: u64,
}

#[derive(Clone)]
struct Scene {
    world: World,
    state: Arc<Mutex<State>>,
}

/// The ports of one pass, which has read the object at this version.
struct View(Scene, Reader, Mutex<u64>);

fn create_view(source: &str, rollup: &str) -> String {
    format!(
        "CREATE MATERIALIZED VIEW db.{source}_to_{rollup} TO db.{rollup} (`id` UInt64) AS SELECT id FROM db.{source}"
    )
}

impl FakeCatalog for View {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.1.replicas(ask).await
    }

    async fn contents(&self, ask: &ContentAsk) -> ContentAnswer {
        self.1.contents(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.1.preflight(ask).await;
        for (source, rollup) in self.0.views().iter().filter(|(source, _)| *source == ask.target) {
            let (name, create_query) =
                (table("db", &format!("{source}_to_{rollup}")), create_view(source, rollup));
            let view = Definition { name, engine: "MaterializedView".into(), create_query };
            answer.replicas.iter_mut().for_each(|replica| replica.definitions.push(view.clone()));
        }
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        let mut answer = self.1.activity().await;
        for replica in &mut answer.replicas {
            for (source, rollup) in self.0.views() {
                let name = table("db", &format!("{source}_to_{rollup}"));
                replica.triggers.push((table("db", source), name.clone()));
                replica.forwarders.push(Forwarder { name, clause: create_view(source, rollup) });
            }
        }
        answer
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        let mut answer = self.1.creations(database, names).await;
        let state = self.0.state.lock().unwrap();
        let of = |all: &BTreeMap<u64, u64>, uuid: &str| {
            all.iter()
                .find(|(generation, _)| build::generation(**generation).uuid.to_string() == uuid)
                .map(|(_, at)| at.cast_signed())
        };
        for table in &mut answer.tables {
            table.transaction = of(&state.created, &table.uuid).or(table.transaction);
        }
        for write in &mut answer.writes {
            write.transaction = of(&state.written, &write.uuid).or(write.transaction);
        }
        answer
    }

    async fn snapshot(&self, _: &SnapshotRequest) -> TableSnapshot {
        self.0.snapshot()
    }
}

catalog_port!(View);

impl Owners for View {
    async fn witness(&self, root: RootId, version: u64) -> bool {
        self.0.write_status(&mut self.2.lock().unwrap()) && self.1.0.witness(root, version).await
    }

    async fn owner_gone(&self, owner: &Owner) -> Option<bool> {
        self.1.0.owner_gone(owner).await
    }
}

impl Scene {
    fn new() -> Self {
        let world = world();
        put(&world, "side", Some(4));
        ["b__pub_1", "c__pub_1"].iter().for_each(|name| put(&world, name, None));
        Self {
            world,
            state: Arc::new(Mutex::new(State { views: VIEWS.into(), clock: 1, ..State::default() })),
        }
    }

    fn views(&self) -> Vec<(&'static str, &'static str)> {
        self.state.lock().unwrap().views.clone()
    }

    /// It fails if the object has changed since it was read at this version.
    fn write_status(&self, version: &mut u64) -> bool {
        let mut state = self.state.lock().unwrap();
        let is_current = state.status_version == *version;
        if is_current {
            state.status_version += 1;
            *version += 1;
        }
        is_current
    }

    fn snapshot(&self) -> TableSnapshot {
        let mutations = self.state.lock().unwrap().mutations;
        let of = |(name, generation): (&String, &u64)| {
            let mut found =
                Table { name: table("db", name), uuid: generation.to_string(), ..Table::default() };
            found.parts.foreign_mutation = if name == "side" { mutations } else { 0 };
            found
        };
        let inner = self.world.lock();
        let servers = inner.replicas.iter().map(|replica| Server {
            uuid: build::server(replica.number),
            label: String::new(),
            version: String::new(),
            now_ms: 0,
            tables: replica.tables.iter().map(of).collect(),
            running: BTreeMap::new(),
        });
        TableSnapshot { servers: servers.collect(), failures: Vec::new() }
    }

    fn insert(&self) {
        let (mut state, [_, rollups @ ..]) = (self.state.lock().unwrap(), live(&self.world));
        (state.inserts, state.clock) = (state.inserts + 1, state.clock + 1);
        let now = state.clock;
        state.written.extend(rollups.map(|generation| (generation, now)));
    }

    fn mutate(&self) {
        self.state.lock().unwrap().mutations += 1;
    }

    fn has_committed(&self) -> bool {
        let is_sent = |record: Record| record.extension.set.is_some_and(|set| set.commit.is_some());
        ["a", "b", "c"].iter().filter_map(|target| record(&self.world, target)).any(is_sent)
    }

    fn holds_a_record(&self) -> bool {
        ["a", "b", "c"]
            .iter()
            .filter_map(|target| record(&self.world, target))
            .any(|it| it.phase != Phase::Released)
    }

    fn stored(&self, target: &str) -> Option<StoredRecord> {
        let row = self.world.lock().others[&intent("", target, 1).key().to_string()].last().cloned()?;
        Some(StoredRecord { record: Record::decode(&row.row).unwrap(), version: row.version })
    }

    /// The rollups' candidates that may be dropped now.
    fn unused(&self) -> Vec<String> {
        let mut names = Vec::from_iter(self.world.lock().replicas[0].tables.keys().cloned());
        names.retain(|name| {
            let target = name.split_once("__pub_").map(|(target, _)| target).filter(|target| *target != "a");
            target.is_some_and(|target| self.stored(target).is_none_or(|stored| may_drop(&stored, name)))
        });
        names
    }

    fn drop_all(&self, names: &[String]) {
        for name in names {
            let was_live = self.world.at(name).iter().flatten().any(|generation| OLD.contains(generation));
            assert!(!was_live, "{name} is dropped, although it has the old rows");
            put(&self.world, name, None);
        }
    }

    fn compute(&self, job: &Job) -> Computed {
        let mut state = self.state.lock().unwrap();
        for names in &job.rollups {
            state.clock += 1;
            let (generation, now, counted) =
                (30 + state.counted.len() as u64, state.clock, (state.mutations, state.inserts));
            assert!(generation < build::REPRINTED, "the world would take it for an earlier table");
            state.created.insert(generation, now);
            state.counted.insert(generation, counted);
            put(&self.world, &names.candidate, Some(generation));
        }
        drop(state);
        let filled = |names: &_| Filled {
            names: Clone::clone(names),
            partitions: Vec::new(),
            content: Content::Computed(10),
        };
        let read = ["a", "a__pub_1", "side", "b"].map(|name| table("db", name));
        let binding = Binding::of(job, &self.snapshot(), &read);
        Computed { links: job.links.clone(), rollups: job.rollups.iter().map(filled).collect(), binding }
    }

    /// All three tables are new, and the rollups count all that has happened to `side`.
    fn assert_published(&self) {
        let ([source, rollups @ ..], state) = (live(&self.world), self.state.lock().unwrap());
        assert_eq!(source, NEW[0]);
        assert_eq!(
            rollups.map(|it| state.counted.get(&it).copied()),
            [Some((state.mutations, state.inserts)); 2]
        );
    }
}

type Passing = Pin<Box<dyn Future<Output = (Conclusion, Tracker, u64)>>>;

/// An operator. A crash replaces it with a new one.
#[derive(Default)]
struct Process {
    tracker: Tracker,
    computation: Computation,
    outdated: u32,
    retain_seconds: u64,
    pass: Option<Passing>,
    /// With the candidates that it has judged, and has yet to drop.
    job: Option<(Job, Option<Vec<String>>)>,
}

impl Process {
    fn begin(&mut self, scene: &Scene) -> Passing {
        let mut intent = Intent { terms: build::terms(), ..intent("object", "a", 1) };
        intent.terms.retention = Retention::asked(Some(self.retain_seconds), None);
        intent.witnessed = scene.world.lock().witnesses.get(&intent.owner.uid).copied();
        let (terms, state) = (&mut intent.terms.rollups, scene.state.lock().unwrap());
        (terms.databases, terms.shown) = (vec![DatabaseScope::Name("db".into())], state.shown.clone());
        (terms.computation, terms.outdated) = (self.computation.clone(), self.outdated);
        let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::yielding(&scene.world) };
        let view = View(scene.clone(), Reader(worker.clone()), Mutex::new(state.status_version));
        let mut tracker = std::mem::take(&mut self.tracker);
        Box::pin(async move {
            let ports =
                Ports { control: &worker, catalog: &view, ddl: &view.1, owners: &view, environment: &worker };
            let request = Request { object: &ObjectState::default(), intent, inputs_digest: String::new() };
            let conclusion = one_pass::reconcile(request, &mut tracker, &ports, || None, |_| {}).await;
            (conclusion, tracker, *view.2.lock().unwrap())
        })
    }

    /// Runs one call of a pass, and gives the conclusion after its last.
    fn step(&mut self, scene: &Scene) -> Option<Conclusion> {
        let mut pass = self.pass.take().unwrap_or_else(|| self.begin(scene));
        let Some((conclusion, tracker, mut version)) = finish(pass.as_mut()) else {
            self.pass = Some(pass);
            return None;
        };
        self.tracker = tracker;
        if let Some(why) = conclusion.rollups.outdated.clone() {
            self.computation = Computation::Due(Some(setback(why, &mut self.outdated, 0).0));
        }
        if let Some(job) = conclusion.rollups.job.clone().filter(|_| scene.write_status(&mut version)) {
            let shown = job.rollups.iter().map(|names| (names.target_name(), names.candidate.clone()));
            scene.state.lock().unwrap().shown = shown.collect();
            (self.job, self.computation) = (Some((*job, None)), Computation::Awaited(computing("")));
        }
        scene.world.arrivals();
        scene.world.advance(5_000);
        Some(conclusion)
    }

    fn step_of_job(&mut self, scene: &Scene) {
        match self.job.take() {
            Some((job, None)) => {
                let mut unused = scene.unused();
                unused.retain(|name| job.earlier.iter().any(|(_, earlier)| earlier == name));
                self.job = Some((job, Some(unused)));
            }
            Some((job, Some(unused))) => {
                scene.drop_all(&unused);
                self.computation = Computation::Done(Arc::new(scene.compute(&job)));
            }
            None => {}
        }
    }

    fn pass(&mut self, scene: &Scene) -> Conclusion {
        std::iter::repeat_with(|| self.step(scene)).flatten().next().unwrap()
    }

    /// One pass, and all of the job that it has asked for.
    fn round(&mut self, scene: &Scene) -> Conclusion {
        let conclusion = self.pass(scene);
        self.step_of_job(scene);
        self.step_of_job(scene);
        conclusion
    }

    fn run(&mut self, scene: &Scene) -> Conclusion {
        let ended =
            std::iter::repeat_with(|| self.round(scene)).take(200).find(|it| it.report.end == End::Succeeded);
        ended.unwrap_or_else(|| panic!("no success: {:?}", self.pass(scene).report.findings))
    }
}

// proves: Z-1, Z-2
#[test]
fn nothing_is_sent_before_the_rollups_are_computed() {
    let (scene, mut process) = (Scene::new(), Process::default());
    let job = process.pass(&scene).rollups.job.unwrap();
    assert_eq!(Vec::from_iter(job.rollups.iter().map(|names| names.target.as_str())), ["b", "c"]);
    assert_eq!((process.pass(&scene).report.end, live(&scene.world)), (End::Waiting, OLD));
    process.run(&scene);
    scene.assert_published();
}

// proves: Z-5
#[test]
fn what_changes_after_the_job_is_computed_again() {
    for change in [Scene::insert, Scene::mutate] {
        let (scene, mut process) = (Scene::new(), Process::default());
        process.round(&scene);
        change(&scene);
        process.run(&scene);
        scene.assert_published();
    }
}

// proves: Z-5
#[test]
fn a_view_that_is_created_after_the_job_follows_too() {
    for source in ["a", "b"] {
        let (scene, mut process) = (Scene::new(), Process::default());
        scene.state.lock().unwrap().views.pop();
        process.round(&scene);
        scene.state.lock().unwrap().views.push((source, "c"));
        process.run(&scene);
        scene.assert_published();
    }
}

// proves: Z-5
#[test]
fn the_third_outdated_result_blocks() {
    let (scene, mut process) = (Scene::new(), Process::default());
    for _ in 0..3 {
        assert!(process.round(&scene).report.findings.iter().all(|finding| finding.risks.is_empty()));
        scene.insert();
        process.pass(&scene);
    }
    let report = process.pass(&scene).report;
    assert_eq!((report.end, live(&scene.world)), (End::Stalled, OLD));
    assert!(report.findings[0].risks.contains(&Risk::StaleViews));
}

// proves: Z-7
#[test]
fn candidates_that_the_status_no_longer_shows_are_not_published() {
    let (scene, mut first, mut second) = (Scene::new(), Process::default(), Process::default());
    first.round(&scene);
    second.pass(&scene);
    second.step_of_job(&scene);
    (0..10).for_each(|_| _ = first.pass(&scene));
    assert_eq!((scene.has_committed(), live(&scene.world)), (false, OLD));
    second.run(&scene);
    scene.assert_published();
}

// proves: Z-7
#[test]
fn a_job_that_starts_late_leaves_the_candidates_of_a_later_one() {
    let (scene, mut first, mut second) = (Scene::new(), Process::default(), Process::default());
    first.pass(&scene);
    second.round(&scene);
    first.step_of_job(&scene);
    while second.step(&scene).is_none() {
        let (_, unused) = first.job.as_ref().unwrap();
        scene.drop_all(unused.as_ref().filter(|_| scene.has_committed()).map_or(&[], Vec::as_slice));
    }
    scene.assert_published();
}

// proves: Z-7
#[test]
fn no_name_that_a_set_has_used_may_be_dropped() {
    let (scene, mut process) = (Scene::new(), Process::default());
    process.round(&scene);
    while process.step(&scene).is_none() {
        if scene.has_committed() {
            assert_eq!(scene.unused(), [""; 0]);
        }
    }
    assert!(scene.has_committed());
}

// proves: Z-6
#[test]
fn a_rollback_restores_a_whole_rollup_only_if_nobody_has_replaced_it_since() {
    let (scene, mut process) = (Scene::new(), Process { retain_seconds: 86_400, ..Process::default() });
    let mut job = process.round(&scene).rollups.job.unwrap();
    process.run(&scene);
    job.restores = record(&scene.world, "b").unwrap().extension.set.map(|set| set.id);
    let is_restorable = || job.restorable(&job.rollups[0], &scene.stored("b").unwrap()).is_some();
    assert!(is_restorable());
    put(&scene.world, "b__pub_2", Some(22));
    assert_eq!(Set::new("later", &["b"], 2).run(&scene.world).set.report.end, End::Succeeded);
    assert!(!is_restorable());
}

// proves: Z-2, Z-5, Z-7
#[test]
fn two_operators_that_crash_publish_the_table_with_current_rollups() {
    for seed in 0..number("SEEDS").unwrap_or(8) {
        println!("seed {seed}");
        let (scene, mut random) = (Scene::new(), ChaCha8Rng::seed_from_u64(seed));
        let mut processes = [Process::default(), Process::default()];
        'steps: for _ in 0..random.random_range(5..60) {
            let process = &mut processes[usize::from(random.random_bool(0.25))];
            match random.random_range(0..12) {
                0 => *process = Process::default(),
                // A change after the last check is a late write, or a residual risk.
                1 if !scene.holds_a_record() => scene.insert(),
                2 if !scene.holds_a_record() => scene.mutate(),
                3..6 => process.step_of_job(&scene),
                _ => {
                    for _ in 0..random.random_range(1..40) {
                        if process.step(&scene).is_some_and(|it| it.report.end == End::Succeeded) {
                            break 'steps;
                        }
                    }
                }
            }
        }
        // A DROP that was decided may arrive at any time.
        let late =
            processes.map(|process| process.job.and_then(|(_, unused)| unused).unwrap_or_default()).concat();
        scene.drop_all(&late);
        Process::default().run(&scene);
        scene.assert_published();
        scene.drop_all(&scene.unused());
        assert_eq!(Vec::from_iter(scene.world.lock().replicas[0].tables.keys()), ["a", "b", "c", "side"]);
    }
}
