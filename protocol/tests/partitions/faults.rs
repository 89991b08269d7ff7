//! Lost answers, late statements, crashes and lagging replicas.

use super::servers::{Fate, SOURCE, Servers};
use super::{
    Object, PUBLISHED, assert_refused, assert_rows, object, put, retained, stored, tables_left, usual,
};
use crate::support::build::{self, NEW, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::verdicts::{rename_on_cluster, slot_name};
use crate::support::world::Fault;
use futures::executor::block_on;
use publication_protocol::driver::verdict::Waits;
use publication_protocol::driver::verdict::{Outcome, Ports, inspect, pass};
use publication_protocol::driver::{End, Memory, Requeue, Tracker};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::{Decision, Verdict};

const FATES: [Fate; 7] =
    [Fate::Done, Fate::AnswerLost, Fate::Lost, Fate::Late, Fate::Running, Fate::Half, Fate::Refused];

/// The publication ends, and each partition was replaced exactly once, also after everything late has arrived.
fn assert_replaced_once(servers: &Servers, object: &Object, arrives_after: usize, story: &str) {
    let report = object.run_with(servers, |pass| {
        servers.finish();
        if pass == arrives_after {
            servers.deliver();
        }
    });
    servers.deliver();
    servers.finish();
    assert_eq!(report.end, End::Succeeded, "{story}: {:?}", report.findings);
    let counts: Vec<u32> = servers.state().replaced.values().copied().collect();
    assert_eq!(counts, vec![1; 2 * servers.shards], "{story}");
    assert_rows(servers, TARGET, PUBLISHED);
    let twins = retained(servers);
    assert_eq!(twins.len(), usize::from(object.terms.retention.seconds.is_some()), "{story}");
    assert_eq!(tables_left(servers), 1 + twins.len(), "{story}");
    twins.iter().for_each(|twin| assert_rows(servers, &twin.name, "a:old"));
}

// proves: T-4
#[test]
fn no_fate_of_two_statements_replaces_a_partition_twice() {
    for (first, second) in FATES.into_iter().flat_map(|first| FATES.map(|second| (first, second))) {
        for shards in [1, 2] {
            let servers = Servers::new(shards);
            servers.state().fates.extend([first, second]);
            assert_replaced_once(&servers, &usual(), 0, &format!("{first:?}, {second:?} on {shards} shards"));
        }
    }
}

// proves: T-4
#[test]
fn nothing_is_committed_while_a_restart_could_bring_the_old_parts_back() {
    let (servers, object) = (Servers::new(1), usual());
    servers.state().keeps_old_parts = true;
    let report = object.run(&servers);
    assert_eq!(stored(&servers).phase, Phase::Dispatching, "{:?}", report.findings);
    assert_rows(&servers, TARGET, PUBLISHED);
    servers.state().keeps_old_parts = false;
    assert_replaced_once(&servers, &object, 0, "the old parts are deleted");
}

// proves: T-4
#[test]
fn only_two_torn_reads_in_a_row_block() {
    for (torn_reads, blocks) in [(1, false), (2, true)] {
        let (servers, object) = (Servers::new(1), usual());
        servers.state().torn_reads = torn_reads;
        let report = object.pass(&servers).expect("no crash");
        assert_eq!(
            (report.end == End::Stalled, servers.state().torn_reads),
            (blocks, 0),
            "{:?}",
            report.findings
        );
        assert_replaced_once(&servers, &object, 0, &format!("{torn_reads} torn reads"));
    }
}

// proves: T-5
#[test]
fn no_fate_of_a_statement_spoils_the_twin() {
    // Two CREATEs, the copy, two RENAMEs and the REPLACE.
    for (before, fate) in (0..6).flat_map(|before| FATES.map(|fate| (before, fate))) {
        for arrives_after in [0, usize::MAX] {
            let servers = Servers::new(1);
            servers.state().any_statement = true;
            servers.state().fates.extend(vec![Fate::Done; before].into_iter().chain([fate]));
            assert_replaced_once(
                &servers,
                &usual().retaining(),
                arrives_after,
                &format!("{fate:?} after {before}"),
            );
        }
    }
}

// proves: T-3, T-4, T-5
#[test]
fn a_crash_at_any_call_before_the_cleanup_is_recovered() {
    let object = usual().retaining();
    for fate in [Fate::Done, Fate::Late] {
        for (call, fault) in (0..).flat_map(|call| [(call, Fault::CrashBefore), (call, Fault::CrashAfter)]) {
            let servers = Servers::new(1);
            servers.state().fates.extend([Fate::Done, fate]);
            servers.world.lock().faults.insert(call, fault);
            assert!(object.pass(&servers).is_none(), "call {call} is never made");
            if servers.world.phase() == Some(Phase::RetireDispatching) {
                break;
            }
            assert_replaced_once(&servers, &object, 0, &format!("{fault:?} at call {call}, {fate:?}"));
        }
    }
}

/// A record in which the operator has committed to the list and has sent nothing.
fn committed_to_the_list(servers: &Servers) {
    let has_committed = |call: &u32| {
        let trial = Servers::new(servers.shards);
        trial.world.lock().faults.insert(*call, Fault::CrashAfter);
        usual().pass(&trial);
        trial.world.phase() == Some(Phase::Dispatching)
    };
    servers.world.lock().faults.insert((0..50).find(has_committed).expect("a commit"), Fault::CrashAfter);
    assert!(usual().pass(servers).is_none());
}

// proves: T-3
#[test]
fn a_replica_that_lacks_the_source_never_executes() {
    let servers = Servers::new(1);
    servers.state().stale.insert((NEW, 0), Default::default());
    assert_refused(&servers, &usual(), ErrorCode::CandidateNotConverged, "do not have the same parts");

    // It loses the parts after the last check.
    let servers = Servers::new(1);
    committed_to_the_list(&servers);
    servers.state().stale.insert((NEW, 0), Default::default());
    assert_replaced_once(&servers, &usual(), 0, "the first replica is empty");

    let servers = Servers::new(1);
    committed_to_the_list(&servers);
    servers.remove(NEW, 0, "a");
    let report = usual().run(&servers);
    assert_eq!((report.end, report.findings[0].rule), (End::Failed, "T-4"));
    assert_rows(&servers, TARGET, "a:old z:old");
}

// proves: T-4
#[test]
fn a_statement_that_cannot_succeed_frees_the_target_and_leaves_no_twin() {
    // A CREATE, the copy or the REPLACE is refused. Then each fate meets the statement after it.
    for (before, next) in [0, 1, 2, 5].into_iter().flat_map(|before| FATES.map(|next| (before, next))) {
        let (servers, story) = (Servers::new(1), format!("after {before}, then {next:?}"));
        servers.state().any_statement = true;
        servers.state().fates.extend(vec![Fate::Done; before].into_iter().chain([Fate::Invalid, next]));
        let report = usual().retaining().run_with(&servers, |_| servers.finish());
        if next == Fate::Refused || next == Fate::Half {
            // A later error may hide the first, and then everything is tried again.
            assert!(matches!(report.end, End::Failed | End::Succeeded), "{story}: {:?}", report.findings);
            continue;
        }
        assert_eq!(report.end, End::Failed, "{story}: {:?}", report.findings);
        let source = stored(&servers).payload.names.candidate;
        let said = &report.findings[0].message;
        assert!(said.contains("error 36") && said.ends_with(&source), "{story}: {said}");
        assert_eq!((retained(&servers), tables_left(&servers)), (vec![], 2), "{story}");
        assert_rows(&servers, TARGET, "a:old z:old");
        assert_rows(&servers, &source, "a:new b:new");
    }
}

// proves: T-4
#[test]
fn a_target_that_is_half_replaced_is_never_given_up() {
    for (shards, fates) in [(1, [Fate::Half, Fate::Invalid]), (2, [Fate::Done, Fate::Invalid])] {
        let servers = Servers::new(shards);
        servers.state().fates.extend(fates);
        assert_replaced_once(&servers, &usual(), 0, &format!("{fates:?}"));
    }
}

// proves: T-3, T-4
#[test]
fn a_long_list_is_replaced_in_batches_and_each_partition_once() {
    let ids: Vec<String> = (0..70).map(|at| format!("p{at}")).chain(["a".into(), "b".into()]).collect();
    let long = object(SOURCE, &ids.iter().map(String::as_str).collect::<Vec<_>>());
    for (shards, fate) in [1, 2].into_iter().flat_map(|shards| FATES.map(|fate| (shards, fate))) {
        let servers = Servers::new(shards);
        ids[..70].iter().for_each(|id| servers.insert(NEW, id, "new"));
        servers.state().fates.extend([Fate::Done, fate]);
        let mut shown = Vec::new();
        let report = long.run_with(&servers, |_| {
            servers.finish();
            shown.extend(stored(&servers).extension.partial.map(|partial| partial.replaced()));
        });
        servers.deliver();
        assert_eq!(report.end, End::Succeeded, "{fate:?} on {shards}: {:?}", report.findings);
        assert_eq!(servers.state().replaced.values().copied().collect::<Vec<_>>(), vec![1; 72 * shards]);
        assert!(fate != Fate::Done || shown == [0, 32, 64, 72], "{shown:?}");
    }
}

// proves: T-2, T-5
#[test]
fn no_twin_is_filled_before_the_mutations_of_the_target_have_finished() {
    let (servers, object) = (Servers::new(1), usual().retaining());
    servers.state().mutating = true;
    assert_refused(
        &servers,
        &object,
        ErrorCode::TargetInvalid,
        "partition a of t has an unfinished mutation",
    );

    // It begins after the last check.
    servers.state().mutating = false;
    servers.state().any_statement = true;
    servers.state().fates.extend([Fate::Lost; 4]);
    object.pass(&servers);
    servers.state().mutating = true;
    assert!(object.run(&servers).findings[0].message.contains("unfinished mutation"));
    assert_rows(&servers, TARGET, "a:old z:old");
    servers.state().mutating = false;
    assert_replaced_once(&servers, &object, 0, "the mutation has finished");
}

// proves: T-4
#[test]
fn the_source_stays_until_every_replica_has_the_new_partitions() {
    let servers = Servers::new(1);
    servers.stop_fetching(OLD, 1);
    let report = usual().run(&servers);
    assert!(
        report.findings[0].message.contains("h2:9000 (replica 2) has not caught up"),
        "{:?}",
        report.findings
    );
    assert_eq!(
        (servers.world.phase(), servers.world.at(SOURCE)),
        (Some(Phase::Dispatching), vec![Some(NEW); 2])
    );
    servers.state().stale.clear();
    assert_replaced_once(&servers, &usual(), 0, "it has caught up");
}

// proves: T-4
#[test]
fn a_statement_that_keeps_failing_blocks_and_is_still_tried() {
    let servers = Servers::new(1);
    servers.state().fates.extend([Fate::Refused; 30]);
    let report = usual().run(&servers);
    assert_eq!((report.end, report.findings[0].code), (End::Stalled, ErrorCode::FailedUnchanged));
    assert!(report.findings[0].message.contains("code 241"), "{:?}", report.findings);
    servers.state().fates.clear();
    assert_replaced_once(&servers, &usual(), 0, "the server has memory again");
    put(&servers, SOURCE, build::ALIEN);
    let mut again = object(SOURCE, &["a"]);
    again.intent = build::intent_of("another object", again.intent.names);
    assert_refused(&servers, &again, ErrorCode::CandidateNameSpent, SOURCE);
}

/// A verdict on what is there now, once every deadline has passed.
fn decide(servers: &Servers, decision: Decision) -> Outcome {
    let (w, memory) = (Worker::new(&servers.world), &mut Memory::default());
    let ports = Ports { control: &w, catalog: &w, ddl: &w, processes: &w, environment: &w };
    let found = block_on(inspect(&slot_name(), build::DEADLINES, memory, &ports));
    let afresh = found.expect("everybody answers").expect("a record");
    servers.world.advance(2 * build::DEADLINES.visibility_wait_ms());
    let verdict = Verdict {
        uid: "v".into(),
        operation: afresh.stored.record.operation,
        decision,
        evidence: afresh.digest(),
    };
    block_on(pass(&slot_name(), &verdict, build::DEADLINES, memory, &Waits::default(), &ports))
}

// proves: T-4, J-2
#[test]
fn without_proof_nothing_is_sent_again_and_a_verdict_ends_it() {
    let servers = Servers::new(1);
    servers.state().fates.push_back(Fate::Running);
    usual().pass(&servers);
    servers.finish();
    servers.insert(OLD, "a", "later");
    servers.trim_logs();
    let report = usual().run(&servers);
    assert_eq!((report.end, report.findings[0].code), (End::Stalled, ErrorCode::OutcomeUnknown));
    assert_rows(&servers, TARGET, "a:new a:later b:new z:old");

    let decide = || decide(&servers, Decision::Committed);
    assert!(matches!(decide(), Outcome::Refused(_)), "the source still has its name");
    rename_on_cluster(&servers.world, &stored(&servers).payload.names.candidate, "mine");
    assert!(matches!(decide(), Outcome::Applied(_)));
    assert_eq!(usual().run(&servers).end, End::Succeeded);
    assert_eq!(stored(&servers).payload.desired, build::generation(OLD));
}

// proves: T-5, B-4
#[test]
fn a_twin_that_may_not_be_created_frees_the_record() {
    let (servers, object) = (Servers::new(1), usual().retaining());
    servers.state().any_statement = true;
    let mut tracker = Tracker::default();
    for seconds in [2, 4, 8, 16, 32, 60, 60] {
        servers.state().fates.extend([Fate::Denied; 2]);
        let report = object.pass_of(&mut tracker, &servers).expect("no crash");
        assert!(report.findings[0].message.contains("lacks TABLE ENGINE"), "{:?}", report.findings);
        assert_eq!((report.end, report.requeue), (End::Stalled, Requeue::AfterMs(seconds * 1_000)));
        assert_eq!(stored(&servers).phase, Phase::Released);
        servers.world.advance(seconds * 1_000);
    }
    assert_replaced_once(&servers, &object, 0, "the grant was given");
}
