//! T-5, S-4: a set that is reverted restores its partitions from the twin.

use super::servers::{Fate, Servers};
use super::{Object, PUBLISHED, assert_rows, stored, usual};
use crate::support::build::{self, DEADLINES, NEW, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::verdicts::slot_name;
use crate::support::world::Fault;
use futures::FutureExt;
use futures::executor::block_on;
use publication_protocol::admission::leftover::{Leftover, Mention};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::prune::Pruner;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::set::{SetTracker, reconcile};
use publication_protocol::driver::verdict::{self, Outcome, inspect, pass_repair};
use publication_protocol::driver::{End, Memory, ObjectState, Report};
use publication_protocol::receipt::{Scene, of, verify};
use publication_protocol::record::{Direction, StoredRecord, VersionedRow};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::repair::RepairVerdict;

const FATES: [Fate; 6] = [Fate::Done, Fate::AnswerLost, Fate::Lost, Fate::Late, Fate::Running, Fate::Half];

fn pass(servers: &Servers) -> Report {
    attempt(servers).expect("no crash")
}

/// One pass over a set that has only this table; none = it crashed.
fn attempt(servers: &Servers) -> Option<Report> {
    let Object { intent, terms } = usual();
    let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(&servers.world) };
    let witnessed = servers.world.lock().witnesses.get(&worker.uid).copied();
    let ports =
        Ports { control: &worker, catalog: servers, ddl: servers, owners: &worker, environment: &worker };
    let (object, intent) = (ObjectState::default(), Intent { witnessed, ..intent });
    let requests =
        vec![Request { object: &object, intent: Intent { terms, ..intent }, inputs_digest: String::new() }];
    Some(
        reconcile(requests, &mut SetTracker::default(), &ports, || None, |_, _| {})
            .now_or_never()?
            .set
            .report,
    )
}

/// Up to twelve passes. Whatever is late arrives between them.
fn run(servers: &Servers) -> Report {
    for _ in 0..11 {
        let report = pass(servers);
        if matches!(report.end, End::Succeeded | End::Failed) {
            return report;
        }
        servers.finish();
        servers.deliver();
        servers.world.advance(60_000);
    }
    pass(servers)
}

pub fn revert(servers: &Servers) {
    let (w, memory) = (Worker::new(&servers.world), &mut Memory::default());
    let ports = verdict::Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let found = block_on(inspect(&slot_name(), DEADLINES, memory, &ports));
    let afresh = found.expect("everybody answers").expect("a record");
    let verdict =
        RepairVerdict::new("v".into(), afresh.stored.record.operation, Direction::Revert, afresh.digest());
    let outcome = block_on(pass_repair(&slot_name(), &verdict, DEADLINES, memory, &ports));
    assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
}

/// The first shard's REPLACE has this fate, and every later one is refused.
fn torn(fate: Fate) -> Servers {
    let servers = Servers::new(2);
    servers.state().fates.extend([Fate::Done, Fate::Done, fate].into_iter().chain([Fate::Refused; 9]));
    pass(&servers);
    servers.state().fates.clear();
    servers
}

// proves: T-5
#[test]
fn a_torn_set_finishes_by_itself() {
    let servers = torn(Fate::Half);
    let report = run(&servers);
    assert_eq!(report.end, End::Succeeded, "{:?}", report.findings);
    assert_rows(&servers, TARGET, PUBLISHED);
}

// proves: T-5, R-5
#[test]
fn a_twin_that_nobody_asked_for_pushes_out_no_retained_table() {
    let servers = Servers::new(1);
    run(&servers);
    let mut record = stored(&servers);
    let [twin] = <[_; 1]>::try_from(record.generations()).expect("one twin");
    for number in 0..4 {
        let mut kept = twin.clone();
        (kept.name, kept.until_ms) = (format!("t__retired_{number}"), u64::MAX);
        kept.operation = Digest::of_bytes(&[number]);
        record.extension.retained.push(kept);
    }
    let mut inner = servers.world.lock();
    let version = inner.stored.len() as u64;
    inner.stored.push(VersionedRow { row: record.encode(), version });
    drop(inner);
    super::keep_up(&servers);
    assert_eq!(super::retained(&servers), record.extension.retained);
    assert_eq!(servers.world.at(&twin.name), [None, None]);
}

// proves: T-3, S-4
#[test]
fn a_source_that_changes_after_the_commit_blocks_the_set() {
    let is_committed = |servers: &Servers| {
        let written = !servers.world.lock().stored.is_empty();
        written && stored(servers).extension.set.is_some_and(|set| set.commit.is_some())
    };
    let killed_after = |call: u32| {
        let servers = Servers::new(1);
        servers.world.lock().faults.insert(call, Fault::CrashAfter);
        drop(attempt(&servers));
        servers
    };
    let servers = (0..200).map(killed_after).find(is_committed).expect("the set commits");
    assert_eq!(stored(&servers).phase, Phase::Prepared);
    servers.insert(NEW, "a", "late");
    let report = run(&servers);
    assert_eq!((report.end, report.findings[0].rule), (End::Stalled, "S-4"), "{:?}", report.findings);
}

// proves: T-5, S-4
#[test]
fn no_fate_of_a_statement_keeps_a_reverted_set_from_its_old_partitions() {
    for (forth, back) in FATES.into_iter().flat_map(|forth| FATES.map(|back| (forth, back))) {
        let servers = torn(forth);
        revert(&servers);
        servers.state().fates.push_back(back);
        let report = run(&servers);
        servers.deliver();
        servers.finish();
        let record = stored(&servers);
        let ended = (report.end, record.phase);
        assert_eq!(ended, (End::Failed, Phase::Abandoned), "{forth:?}, {back:?}: {:?}", report.findings);
        assert_rows(&servers, TARGET, "a:old z:old");
        let current = StoredRecord { record, version: 40 };
        let scene = Scene::of_stored(&current, "p/c".into(), "0", 1);
        assert_eq!(verify(&of(scene, None)), []);
    }
}

// proves: R-8
#[test]
fn no_late_statement_changes_the_target_once_a_reverted_set_has_its_candidate_pruned() {
    let prune = |servers: &Servers| {
        let (worker, record) = (Worker::new(&servers.world), stored(servers));
        let uuids = record.tables().iter().map(|own| own.desired.uuid.as_str().to_owned()).collect();
        let source = record.payload.names;
        let failed =
            Mention { by: "set a/b".into(), table: source.candidate.clone(), failed_age_seconds: Some(9) };
        let table = Leftover { names: source, uuids, bytes: 0, age_seconds: 99, idle_seconds: 99 };
        let pruner = Pruner {
            control: &worker,
            catalog: servers,
            environment: &worker,
            root: build::root(),
            declared_internal_replication: false,
            owner: build::owner(),
            deadlines: DEADLINES,
            min_age_seconds: 0,
        };
        let prunable = block_on(pruner.examine(&table, &[failed])).map_err(|why| why.message)?;
        block_on(pruner.take(&prunable)).expect("the record is free");
        super::keep_up(servers);
        Ok::<_, String>(table.names.candidate)
    };
    for (forth, back) in FATES.into_iter().flat_map(|forth| FATES.map(|back| (forth, back))) {
        let servers = torn(forth);
        revert(&servers);
        assert!(prune(&servers).is_err(), "{forth:?}: the revert has not ended");
        servers.state().fates.push_back(back);
        run(&servers);
        let source = prune(&servers).unwrap_or_else(|why| panic!("{forth:?}, {back:?}: {why}"));
        assert_eq!(servers.world.at(&source), [None; 4]);
        servers.deliver();
        servers.finish();
        assert_rows(&servers, TARGET, "a:old z:old");
    }
}

// proves: T-5
#[test]
fn a_revert_needs_the_twin_but_not_the_candidate() {
    for (twin_is_gone, end, rows) in [(false, End::Failed, "a:old z:old"), (true, End::Stalled, PUBLISHED)] {
        let servers = torn(Fate::Done);
        let lost = if twin_is_gone { "__retired_" } else { "__part_" };
        for replica in &mut servers.world.lock().replicas {
            replica.tables.retain(|name, _| !name.contains(lost));
        }
        revert(&servers);
        let report = run(&servers);
        assert_eq!(report.end, end, "{:?}", report.findings);
        assert_eq!(servers.rows(OLD, 0), rows);
    }
}
