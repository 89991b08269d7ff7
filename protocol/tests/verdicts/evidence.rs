//! J-1: what the evidence digest is made of, and what it leaves out.
#![allow(clippy::unwrap_used, clippy::panic)]

use crate::support::build::{
    ALIEN, CANDIDATE, NEW, OLD, RETIRED, TARGET, dispatched, now, prepared, queue_row, record_in, server,
};
use crate::support::verdicts::{afresh, put};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::record::{Fence, Record};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::Action;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::evidence::{queue_digest, tokens};
use publication_protocol::verdict::{Decision, Inspection, Verdict, judge};

fn unfinished(record: &Record, at: u32) -> QueueRow {
    queue_row(record, record.last_dispatch().unwrap(), at, None)
}

// proves: J-1
#[test]
fn the_digest_is_independent_of_order_times_and_health() {
    let record = record_in(Phase::InProgress, 2);
    let rows = vec![unfinished(&record, 1), unfinished(&record, 2)];
    let base = Inspection { rows: Some(rows), ..afresh(record, [Some(OLD); 2]) };
    let mut same = base.clone();
    same.replicas.replicas.reverse();
    same.replicas.replicas.iter_mut().for_each(|replica| replica.view.reverse());
    same.rows.as_mut().unwrap().reverse();
    // Picked up is as unfinished as not picked up.
    same.rows.as_mut().unwrap()[0].status = Some("Inactive".into());
    let payload = &mut same.stored.record.payload;
    (payload.updated_ms, payload.prepared_ms, payload.dispatches[0].at_ms) = (99, 98, 97);
    for replica in &mut same.replicas.replicas {
        replica.health = None;
        replica.count = None;
        replica.server_version = "26.1".into();
    }
    same.deadlines_past = false;
    same.running = None;
    assert_eq!(same.digest(), base.digest());
}

// proves: J-1
#[test]
fn the_digest_changes_with_everything_that_a_decision_rests_on() {
    let record = record_in(Phase::DropPending, 2);
    let rows = vec![unfinished(&record, 1), unfinished(&record, 2)];
    let base = Inspection { rows: Some(rows), ..afresh(record, [Some(NEW); 2]) };
    let mut changes: Vec<(&str, Inspection)> = Vec::new();
    let mut change = |what, how: &dyn Fn(&mut Inspection)| {
        let mut changed = base.clone();
        how(&mut changed);
        changes.push((what, changed));
    };
    change("version", &|a| a.stored.version += 1);
    change("fence", &|a| a.stored.record.fence = prepared_fence());
    change("phase", &|a| a.stored.record.phase = Phase::DropDispatching);
    change("receipt", &|a| a.stored.record.payload.dispatches[0].receipt = None);
    for name in [TARGET, CANDIDATE, RETIRED] {
        change(name, &|a| put(a, 1, name, crate::support::build::fact(ALIEN, 2)));
        change("no generation", &|a| put(a, 1, name, TableFact::Other(NotAGeneration::NoUuid)));
        change("unsaid", &|a| drop(a.replicas.replicas[0].tables.remove(name)));
    }
    change("a member is gone", &|a| drop(a.replicas.replicas.pop()));
    change("a member twice", &|a| a.replicas.replicas.push(a.replicas.replicas[0].clone()));
    change("another server", &|a| a.replicas.replicas[1].server_uuid = server(8));
    change("another view", &|a| a.replicas.replicas[1].view[0].host = "x".into());
    change("a failure", &|a| a.replicas.failures.push(("x".into(), ReadFailure::Unavailable)));
    change("unreadable queue", &|a| a.rows = None);
    change("empty queue", &|a| a.rows = Some(vec![]));
    change("finished", &|a| {
        let row = &mut a.rows.as_mut().unwrap()[0];
        (row.status, row.exception_code) = (Some("Finished".into()), Some(0));
        row.exception_text = ExceptionText::Empty;
    });
    change("another entry", &|a| a.rows.as_mut().unwrap()[0].entry = "query-0000000077".into());
    change("a row twice", &|a| {
        let row = a.rows.as_ref().unwrap()[0].clone();
        a.rows.as_mut().unwrap().push(row);
    });
    let mut digests: Vec<Digest> = changes.iter().map(|(_, a)| a.digest()).collect();
    for (what, changed) in &changes {
        assert_ne!(changed.digest(), base.digest(), "{what}");
    }
    digests.sort();
    let all = digests.len();
    digests.dedup();
    // "No generation" and "unsaid" of three names each are all different.
    assert_eq!(digests.len(), all);
    assert_ne!(queue_digest(None), queue_digest(Some(&[])));
}

fn prepared_fence() -> publication_protocol::types::identity::FenceToken {
    publication_protocol::types::identity::FenceToken::draw(&crate::support::build::random(4_711))
}

// proves: J-1, J-3
#[test]
fn a_final_slot_asks_for_the_tokens_of_its_fences() {
    let open = dispatched(prepared(2, true), Phase::Dispatching, Action::Publish, CANDIDATE, Some(TARGET));
    let token = open.last_dispatch().unwrap().token.clone();
    assert_eq!(tokens(&open), vec![token.clone()]);
    let ended = Record { phase: Phase::Abandoned, ..open };
    assert_eq!(tokens(&ended), vec![token]);
    assert!(tokens(&record_in(Phase::Completed, 2)).is_empty());
}

// proves: J-3, G-4
#[test]
fn of_inherited_fences_only_the_named_one_ends() {
    let mut record = record_in(Phase::Completed, 2);
    let mut open = record_in(Phase::Dispatching, 2);
    open.phase = Phase::Abandoned;
    let fence = open.fences().pop().expect("the candidate's name");
    let named = |name: &str| Fence { name: name.into(), ..fence.clone() };
    record.payload.fenced = vec![named("t__pub_7"), named("t__pub_8")];
    let found = afresh(record, [Some(NEW); 2]);
    let verdict = Verdict {
        uid: "v".into(),
        operation: found.stored.record.operation,
        decision: Decision::NameCleared("t__pub_7".into()),
        evidence: found.digest(),
    };
    let next = judge(&verdict, &found, now(9)).expect("cleared");
    assert_eq!(next.payload.fenced, [named("t__pub_8")]);
}
