//! S: sets, over the real coordinator and drivers.
#![allow(clippy::unwrap_used, clippy::panic)]

mod bed;
mod faults;
mod others;
mod repairs;
mod rollups;

use crate::support::world::{Execution, World};
use bed::{NEW, OLD, Set, TARGETS, by_key, live, phases, put, record, world};
use publication_protocol::admission::checks::{ApprovalNeed, Check, Measured, Test};
use publication_protocol::driver::End;
use publication_protocol::receipt::{Document, SetReceipt, verify_set};
use publication_protocol::record::{Approval, Retention, SetEnding};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;

const COMPLETED: [Option<Phase>; 3] = [Some(Phase::Completed); 3];

fn actions(world: &World) -> Vec<String> {
    world.lock().queue.iter().map(|entry| entry.token.split(':').nth(2).unwrap().to_owned()).collect()
}

fn guest(table: &str) -> TableName {
    TableName { database: "db".into(), table: table.into() }
}

// proves: S-1, S-2, S-4
#[test]
fn a_healthy_set_takes_one_pass_and_swaps_everything_before_it_cleans_up() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    put(&world, "b", None);
    let conclusion = set.pass(&world).unwrap();
    assert_eq!(conclusion.set.report.end, End::Succeeded, "{:?}", conclusion.set.report.findings);
    assert!(conclusion.tables.iter().all(|table| table.report.end == End::Succeeded));
    assert_eq!((live(&world), phases(&world)), (NEW, COMPLETED));
    assert_eq!(actions(&world), ["publish", "publish", "publish", "retire", "drop", "retire", "drop"]);
    assert_eq!(world.lock().replicas[0].tables.len(), 3);

    let counts = world.counts();
    assert_eq!((counts.preflights, counts.witnesses), (3, 1), "each table is admitted once");
    assert_eq!(
        (counts.mutations as usize, conclusion.writes),
        (5 + 3 + 5 + 2, 15),
        "two writes more than alone"
    );
    let commit = record(&world, by_key()[0]).unwrap().extension.set.unwrap().commit.unwrap();
    assert_eq!(
        commit.records.iter().map(|stored| stored.target.table.as_str()).collect::<Vec<_>>(),
        by_key()
    );
    assert_eq!(commit.ending, Some(SetEnding::Cleanup));

    assert_eq!(Set::new("set", &TARGETS, 1).pass(&world).unwrap().set.report.end, End::Succeeded);
    assert_eq!(world.counts().mutations, counts.mutations, "asked again, it only reports");
}

// proves: S-1
#[test]
fn one_table_that_is_not_admitted_keeps_every_record_free() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    put(&world, "c__pub_1", None);
    let conclusion = set.pass(&world).unwrap();
    assert!(conclusion.set.report.findings[0].message.starts_with("db.c: "), "{conclusion:?}");
    assert_eq!(
        conclusion.tables.iter().map(|table| table.report.findings.is_empty()).collect::<Vec<_>>(),
        [true, true, false]
    );
    assert_eq!(world.counts().mutations, 0);

    set.tables.iter_mut().for_each(|(intent, _)| intent.deadline_passed = true);
    let conclusion = set.pass(&world).unwrap();
    assert_eq!(conclusion.set.report.findings[0].code, ErrorCode::AdmissionDeadline);
    assert!(
        conclusion.set.is_final() && conclusion.tables.iter().all(|table| table.report.end == End::Failed)
    );
}

// proves: S-1
#[test]
fn a_target_twice_and_too_many_tables_are_refused_before_any_query() {
    let many: Vec<String> = (0..33).map(|n| format!("t{n}")).collect();
    for (targets, said) in [
        (vec!["a", "b", "a"], "tables[2]: db.a is listed twice"),
        (many.iter().map(String::as_str).collect(), "not 33"),
    ] {
        let world = world();
        let report = Set::new("set", &targets, 1).pass(&world).unwrap().set.report;
        assert_eq!(
            (report.end, report.findings[0].code, world.lock().calls),
            (End::Stalled, ErrorCode::SpecInvalid, 0)
        );
        assert!(report.findings[0].message.contains(said), "{report:?}");
    }
}

// proves: S-4, D-6
#[test]
fn nothing_is_retired_while_one_statement_is_unfinished() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    world.lock().execution = Execution::Manual;
    assert_eq!(set.pass(&world).unwrap().set.report.end, End::Waiting);
    for (entry, replica) in [(0, 1), (0, 2), (1, 1), (1, 2), (2, 1)] {
        world.lock().execute(entry, replica);
    }
    for _ in 0..3 {
        assert_eq!(set.pass(&world).unwrap().set.report.end, End::Waiting);
    }
    assert_eq!((actions(&world).len(), phases(&world)), (3, [Some(Phase::InProgress); 3]));
    let stored = TARGETS.map(|target| record(&world, target).unwrap().payload.dispatches[0].is_accounted());
    assert_eq!(stored, [true, true, false], "the queue may forget these entries before the cleanup begins");

    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    assert_eq!((set.run(&world).set.report.end, live(&world)), (End::Succeeded, NEW));
}

// proves: S-5
#[test]
fn the_first_record_is_freed_last() {
    let [first, _, last] = by_key();
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    // Only the last table has an old one to drop, and that fails.
    TARGETS.into_iter().filter(|target| *target != last).for_each(|target| put(&world, target, None));
    world.lock().replicas[1].refuses.insert("drop", 359);
    let report = set.run(&world).set.report;
    assert_eq!((report.end, report.findings[0].code), (End::Stalled, ErrorCode::CleanupBlocked));
    assert_eq!(by_key().map(|target| record(&world, target).unwrap().phase.is_final()), [false, true, false]);

    world.lock().replicas[1].refuses.clear();
    set.tracker.note_verdict();
    assert_eq!((set.run(&world).set.report.end, phases(&world)), (End::Succeeded, COMPLETED), "{first}");
}

/// A set whose table `b` has passed an SQL check that reads another table.
fn checked_by_sql() -> (World, Set) {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    put(&world, "elsewhere", Some(70));
    let checks = &mut set.tables[1].1.checks;
    checks.list = vec![Check::new("joins".into(), Test::Sql("SELECT 1 FROM elsewhere".into()), false)];
    checks.sql_user = Some("checker".into());
    let conclusion = set.pass(&world).unwrap();
    assert_eq!(
        (conclusion.set.report.findings[0].code, world.counts().mutations),
        (ErrorCode::ChecksRunning, 0)
    );
    let mut measured = Measured::new(conclusion.tables[1].audit.as_ref().unwrap().binding());
    measured.by_check.insert("joins".into(), Ok(vec![(10, 0); 2]));
    set.tables[1].1.checks.measured = Some(measured);
    (world, set)
}

fn approved() -> (World, Set) {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    set.tables[1].1.checks.approval = ApprovalNeed::Always;
    let ask = |set: &mut Set| {
        let conclusion = set.pass(&world).unwrap();
        assert_eq!(
            (conclusion.set.report.end, conclusion.set.report.findings[0].code),
            (End::Waiting, ErrorCode::ApprovalRequired)
        );
        assert_eq!(world.counts().mutations, 0);
        let digest = conclusion.approval_digest.unwrap();
        set.tables[0].1.checks.approvals = vec![Approval::new("yes".into(), "uid".into(), digest)];
        digest
    };
    let first = ask(&mut set);
    put(&world, "version of c__pub_1", Some(1));
    assert_ne!(ask(&mut set), first, "the digest covers a table that asks for no approval itself");
    assert_eq!(set.pass(&world).unwrap().set.report.end, End::Succeeded);
    (world, set)
}

// proves: S-1, R-4
#[test]
fn one_approval_covers_the_content_of_every_table() {
    let (world, set) = approved();
    let commit = record(&world, by_key()[0]).unwrap().extension.set.unwrap().commit.unwrap();
    assert_eq!((live(&world), commit.approval.as_ref()), (NEW, set.tables[0].1.checks.approvals.first()));
}

// proves: S-1, R-6
#[test]
fn a_set_of_restores_rolls_a_set_back() {
    let (world, mut set) = (world(), Set::new("set", &TARGETS, 1));
    set.tables.iter_mut().for_each(|(_, terms)| terms.retention = Retention::asked(Some(86_400), None));
    assert_eq!(set.run(&world).set.report.end, End::Succeeded);
    let mut back = Set::new("back", &TARGETS, 2);
    for ((_, terms), (published, _)) in back.tables.iter_mut().zip(&set.tables) {
        terms.retention = Retention::asked(None, Some(published.operation));
    }
    assert_eq!((back.pass(&world).unwrap().set.report.end, live(&world)), (End::Succeeded, OLD));
    assert_eq!(verify_set(&back.receipt()), []);
    let kept = TARGETS.map(|target| record(&world, target).map(|record| record.generations().len()));
    assert_eq!(kept, [Some(1); 3]);
}

// proves: S-2, S-4
#[test]
fn the_receipt_of_a_set_shows_a_missing_table_and_a_torn_set() {
    let (_, set) = approved();
    let receipt = SetReceipt::parse(&set.receipt().to_json()).unwrap();
    assert!(SetReceipt::is_set(&receipt.to_json()) && !SetReceipt::is_set(&receipt.tables[0].to_json()));
    assert_eq!(verify_set(&receipt), []);
    let flaws = |change: fn(&mut Vec<Document>)| {
        let mut tables = receipt.tables.clone();
        change(&mut tables);
        let sealed = SetReceipt::of(tables.into_iter().map(Document::sealed).collect());
        verify_set(&sealed).into_iter().map(|flaw| flaw.name).collect::<Vec<_>>()
    };
    assert_eq!(flaws(|tables| drop(tables.pop())), ["SetIncomplete"]);
    assert!(flaws(|tables| tables[0].account.phase = Phase::Released).contains(&"SetTorn"));
    let uncommitted = flaws(|tables| {
        tables.iter_mut().for_each(|table| table.extension.set.as_mut().unwrap().commit = None);
    });
    assert_eq!(uncommitted, ["CommitMissing"]);
    let mut reordered = receipt.clone();
    reordered.tables.swap(0, 1);
    assert_eq!(verify_set(&reordered)[0].name, "DigestMismatch");
}

/// Between them they have every field that a set adds to a receipt.
pub fn receipts() -> Vec<Document> {
    let [first, _, last] = by_key();
    let (world, mut hosting) = (world(), Set::new("host", &[first], 1));
    hosting.tables[0].1.guests = vec![guest(last)];
    hosting.pass_alone(&world);
    let (world, mut checked) = checked_by_sql();
    checked.run(&world);
    let mut all =
        [approved().1.receipt().tables, checked.receipt().tables, hosting.receipt().tables].concat();
    let mut reverted = all.last().unwrap().clone();
    let verdict =
        serde_json::json!({"uid": "u", "decision": "NotApplied", "evidence": reverted.digest, "atMs": 1});
    reverted.extension.set.as_mut().unwrap().commit.as_mut().unwrap().ending =
        Some(SetEnding::Revert(serde_json::from_value(verdict).unwrap()));
    all.push(reverted);
    all
}
