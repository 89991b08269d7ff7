//! P-4, P-5: Distributed tables over the target.
#![allow(clippy::expect_used, clippy::panic)]

use crate::support::build::{self, CANDIDATE, TARGET, intent, inventory, names, server};
use crate::support::facts::{SECOND, judged, one, says, table};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::world::World;
use publication_protocol::admission::Terms;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::distribution::{
    Distribution, Layout, LayoutAnswer, LayoutAsk, Scan, ScanAnswer, Scanned, ask,
};
use publication_protocol::admission::preflight::{Definition, DependentKind, PreflightAnswer, PreflightAsk};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{End, ObjectState, Report, Tracker};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::phase::Phase;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

fn terms() -> Terms {
    let mut terms = build::terms();
    terms.distribute_by = Some("all".into());
    terms
}

fn create(name: &str, columns: &str, engine: &str) -> String {
    format!("CREATE TABLE db.{name} ({columns}) ENGINE = {engine}")
}

fn define(layout: &mut Layout, name: &str, columns: &str, engine: &str) {
    layout.tables.insert(name.into(), (format!("uuid of {name}"), create(name, columns, engine)));
}

/// Two replicas with weights 1 and 6.
fn layouts() -> LayoutAnswer {
    let mut layout = Layout::default();
    define(&mut layout, "all", "`id` Int32", "Distributed('{cluster}', 'db', 't', id)");
    define(&mut layout, CANDIDATE, "`id` Int32 MATERIALIZED 1", "MergeTree ORDER BY id");
    layout.weights.extend([(1, 1), (2, 6)]);
    layout.macros.insert("cluster".into(), names().cluster);
    let mut answer = LayoutAnswer::default();
    answer.replicas.extend([(server(1), layout.clone()), (server(2), layout)]);
    answer
}

fn two_shards() -> Inventory {
    let mut inventory = inventory(2);
    (inventory.replicas[1].shard, inventory.replicas[1].number) = (2, 1);
    inventory
}

/// With this change on the second replica.
fn distribution(change: impl FnOnce(&mut Layout)) -> Result<Distribution, Finding> {
    let mut answer = layouts();
    change(answer.replicas.get_mut(&server(2)).expect("second"));
    Distribution::of(&names(), &ask(&names(), &terms()).expect("asked"), &two_shards(), &answer)
}

fn scanned(key_type: &str, misplaced: u64) -> Scanned {
    let mut scanned = Scanned::default();
    (scanned.key_type, scanned.rows, scanned.misplaced) = (key_type.into(), 10, misplaced);
    scanned
}

// proves: P-5
#[test]
fn each_shard_has_as_many_remainders_as_its_weight() {
    let scans = distribution(|_| {}).expect("usable").scans();
    let found: Vec<_> =
        scans.into_iter().map(|scan| (scan.server, scan.remainders, scan.total_weight)).collect();
    assert_eq!(found, [(server(1), 0..1, 7), (server(2), 1..7, 7)]);
}

// proves: P-5
#[test]
fn only_the_same_distributed_table_over_the_target_says_where_rows_belong() {
    for (engine, why) in [
        ("MergeTree ORDER BY id", "is not a Distributed table"),
        ("Distributed('{cluster}', 'db', 'u', id)", "is over db.u, not over the target"),
        ("Distributed('{cluster}', 'other', 't', id)", "is over other.t"),
        ("Distributed('far', 'db', 't', id)", "uses the cluster far"),
        ("Distributed('{cluster}', 'db', 't')", "has no sharding key"),
        ("Distributed('{cluster}', 'db', 't', rand())", "not deterministic"),
        ("Distributed('{cluster}', 'db', 't', _part_offset)", "_part_offset is not a stored column"),
        (
            "Distributed('{cluster}', 'db', 't', id + 1)",
            "has one sharding key on h1:9000 (shard 1, replica 1)",
        ),
    ] {
        let finding = distribution(|layout| define(layout, "all", "`id` Int32", engine)).expect_err(engine);
        assert_eq!((finding.code, finding.severity), (ErrorCode::TargetInvalid, Severity::Block));
        says(&finding, &["distributeBy.table: all", why, "h2:9000 (shard 2, replica 1)"]);
    }
    says(&distribution(|layout| layout.tables.clear()).expect_err("missing"), &["all is missing"]);
    says(&distribution(|layout| layout.weights.extend([(2, 1)])).expect_err("weights"), &["other weights"]);
}

// proves: P-5
#[test]
fn the_candidate_must_store_the_key_with_the_same_type() {
    for columns in ["`other` Int32", "`id` Int64", "`id` Int32 ALIAS file('x')", "`id` Int32 EPHEMERAL"] {
        let finding =
            distribution(|layout| define(layout, CANDIDATE, columns, "MergeTree")).expect_err(columns);
        assert_eq!(finding.code, ErrorCode::CandidateInvalid);
        says(&finding, &["does not store column id"]);
    }
}

// proves: P-5
#[test]
fn only_a_complete_scan_without_misplaced_rows_passes() {
    let judge = |second: Option<Result<Scanned, ReadFailure>>| {
        let answer =
            [(server(1), Ok(scanned("Int32", 0)))].into_iter().chain(second.map(|its| (server(2), its)));
        distribution(|_| {}).expect("usable").judge(&answer.collect())
    };
    assert_eq!(judge(Some(Ok(scanned("Int32", 0)))), []);
    says(&one(judge(Some(Ok(scanned("Int32", 1))))), &["1 of 10 rows", "(shard 2, replica 1)"]);
    says(&one(judge(Some(Ok(scanned("Nullable(Int32)", 0))))), &["of type Nullable(Int32)"]);
    says(&one(judge(Some(Err(ReadFailure::NoAnswer(Silence::Server(159)))))), &["did not end in time"]);
    assert_eq!(one(judge(None)).code, ErrorCode::EndpointUnavailable);
}

/// The world's catalog, with a Distributed table.
struct Shards {
    worker: Worker,
    layout_reads: AtomicU64,
    scans: AtomicU64,
    /// From this read of the layout on, the candidate has one more row, on the wrong shard.
    written_at: u64,
}

impl FakeCatalog for Shards {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.worker.replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.worker.preflight(ask).await
    }

    async fn layouts(&self, _: &LayoutAsk) -> LayoutAnswer {
        let written = self.layout_reads.fetch_add(1, SeqCst) + 1 >= self.written_at;
        let mut answer = layouts();
        answer
            .replicas
            .values_mut()
            .for_each(|layout| layout.versions.extend([("all".into(), written.into())]));
        answer
    }

    async fn misplaced_rows(&self, scans: &[Scan]) -> ScanAnswer {
        self.scans.fetch_add(1, SeqCst);
        let misplaced = (self.layout_reads.load(SeqCst) >= self.written_at).into();
        scans.iter().map(|scan| (scan.server.clone(), Ok(scanned("Int32", misplaced)))).collect()
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.worker.creations(database, names).await
    }
}

catalog_port!(Shards);

fn pass(shards: &Shards, tracker: &mut Tracker) -> Report {
    let worker = &shards.worker;
    let ports = Ports { control: worker, catalog: shards, ddl: worker, owners: worker, environment: worker };
    let intent = Intent { witnessed: worker.world.lock().witnesses.get(&worker.uid).copied(), ..intent() };
    let request = Request {
        object: &ObjectState::default(),
        intent: Intent { terms: terms(), ..intent },
        inputs_digest: String::new(),
    };
    futures::executor::block_on(reconcile(request, tracker, &ports, || None, |_| {})).report
}

fn shards(written_at: u64) -> (World, Shards) {
    let world = World::new(2, true);
    let worker = Worker { uid: intent().owner.uid, ..Worker::new(&world) };
    (world, Shards { worker, layout_reads: 0.into(), scans: 0.into(), written_at })
}

// proves: P-5
#[test]
fn a_candidate_that_stays_the_same_is_scanned_once() {
    let (world, shards) = shards(u64::MAX);
    pass(&shards, &mut Tracker::default());
    assert_eq!((world.publications(), shards.scans.load(SeqCst)), (1, 1));
}

// proves: P-5
#[test]
fn a_misplaced_row_blocks_before_anything_is_written() {
    let (world, shards) = shards(0);
    let report = pass(&shards, &mut Tracker::default());
    assert_eq!((report.end, report.findings[0].rule, world.phase()), (End::Stalled, "P-5", None));
}

// proves: P-5, D-1
#[test]
fn a_write_after_the_scan_releases_the_record_and_is_scanned() {
    let ((world, shards), mut tracker) = (shards(2), Tracker::default());
    says(&pass(&shards, &mut tracker).findings[0], &["may have changed"]);
    says(&pass(&shards, &mut tracker).findings[0], &["belong to another shard"]);
    assert_eq!((world.publications(), world.phase()), (0, Some(Phase::Released)));
}

/// The findings when the second replica has this Distributed table, and the candidate lacks the target's column `b`.
fn dependents(columns: &str, local: &str, accepted: &[DependentKind]) -> Vec<Finding> {
    let definition = |name: &str, columns: &str, engine: &str, arguments: &str| Definition {
        name: table("db", name),
        engine: engine.into(),
        create_query: create(name, columns, &format!("{engine}{arguments}")),
    };
    judged(true, accepted, |answer| {
        answer.replicas[1].definitions = vec![
            definition(TARGET, "`a` Int8, `b` Int8", "MergeTree", ""),
            definition(CANDIDATE, "`a` Int8, `c` Int8", "MergeTree", ""),
            definition("all", columns, "Distributed", &format!("('main', 'db', '{local}', a)")),
        ];
    })
}

// proves: P-4
#[test]
fn a_distributed_table_that_would_lose_a_column_is_a_dependent() {
    let finding = one(dependents("`a` Int8, `b` Int8", TARGET, &[]));
    assert_eq!((finding.code, finding.severity), (ErrorCode::DependentsPresent, Severity::Block));
    says(&finding, &["Distributed table db.all", "column b", SECOND]);
    assert_eq!(one(dependents("`b` Int8", TARGET, &[DependentKind::View])).severity, Severity::Block);
    for (columns, local) in [
        ("`a` Int8", TARGET),
        ("`a` Int8, `b` Int8 ALIAS a", TARGET),
        ("`a` Int8, `never_there` Int8", TARGET),
        ("`b` Int8", "t2"),
    ] {
        assert_eq!(dependents(columns, local, &[]), [], "{columns} over {local}");
    }
}
