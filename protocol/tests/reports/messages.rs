//! Words that are a contract: what a manifest may say, and what people are told.
#![allow(clippy::panic)]

use crate::support::build::{
    CANDIDATE, TARGET, admissible, entry_name, intent, inventory, random, replica, server,
};
use crate::support::facts::{SECOND, judged, one, says};
use crate::support::run;
use crate::support::stepper::Stepper;
use crate::support::world::World;
use publication_protocol::admission::preflight::Policy;
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::Memory;
use publication_protocol::driver::diagnose::{
    Blocking, Stuck, StuckCause, Waited, diagnose, is_overdue, signs,
};
use publication_protocol::driver::verdict::decision;
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::limits::STATEMENT_EXPECTED_MS;
use publication_protocol::verdict::Decision;

// proves: J-1, J-3, J-4
#[test]
fn a_decision_has_what_its_word_goes_with_and_nothing_else() {
    let (name, digest) = ("t__pub_1", Digest::of_bytes(b"inventory"));
    let read = |word| {
        [(None, None), (Some(name), None), (None, Some(digest)), (Some(name), Some(digest))]
            .map(|(name, inventory)| decision(word, name, inventory))
    };
    for alone in [Decision::Committed, Decision::NotApplied, Decision::Rebaselined] {
        assert_eq!(read(alone.as_str()), [Some(alone.clone()), None, None, None]);
    }
    assert_eq!(read("NameCleared"), [None, Some(Decision::NameCleared(name.into())), None, None]);
    assert_eq!(read("Rebound"), [None, None, Some(Decision::Rebound(digest)), None]);
    assert_eq!(read("committed"), [None, None, None, None]);
}

// proves: A-7
#[test]
fn a_short_digest_is_how_the_whole_one_begins() {
    let digest = Digest::of_bytes(b"text");
    assert_eq!(digest.short().len(), 12);
    assert!(digest.to_string().starts_with(&digest.short()));
}

fn stuck(replicas: &[(u32, &[StuckCause])]) -> Stuck {
    let waited =
        |(at, causes): &(u32, &[StuckCause])| Waited { replica: replica(*at), causes: causes.to_vec() };
    Stuck { entry: entry_name(7), replicas: replicas.iter().map(waited).collect() }
}

// proves: K13
#[test]
fn the_surest_cause_speaks_for_all_and_each_member_for_itself() {
    let two = stuck(&[(1, &[StuckCause::Running]), (2, &[StuckCause::ReadOnly, StuckCause::WorkerStopped])]);
    assert_eq!(two.cause(), Some(&StuckCause::ReadOnly));
    assert_eq!(two.of(&server(1)), Some(&two.replicas[0]));
    assert_eq!(two.of(&server(2)), Some(&two.replicas[1]));
    assert_eq!(two.of(&server(3)), None);
}

// proves: K13, B-1, B-2, B-5, B-8, F
#[test]
fn each_cause_is_told_with_its_rule() {
    let rules = StuckCause::each().map(|cause| {
        let said = stuck(&[(1, &[cause])]).message();
        said[said.rfind('(').expect("a rule")..].to_owned()
    });
    assert_eq!(rules, ["(B-2)", "(B-1)", "(B-5)", "(B-8)", "(F)", "(F)", "(F)", "(F)"]);
}

// proves: K13, K29
#[test]
fn three_members_are_named_and_more_are_counted() {
    let of = |replicas: u32| {
        let waited: Vec<(u32, &[StuckCause])> =
            (1..=replicas).map(|at| (at, &[StuckCause::Running][..])).collect();
        let unfinished = (1..=replicas).map(|at| (replica(at), EntryState::Active)).collect();
        let older = Blocking { entry: entry_name(5), here: EntryState::Active, age_s: 60, unfinished };
        (stuck(&waited).message(), older.to_string())
    };
    let (three, behind_three) = of(3);
    assert!(!three.contains("3 replicas") && !three.contains('…'), "{three}");
    assert!(behind_three.ends_with("replica 3 Active)"), "{behind_three}");
    let (five, behind_five) = of(5);
    assert!(five.contains("waiting for 5 replicas: ") && five.ends_with('…'), "{five}");
    assert!(behind_five.ends_with("replica 3 Active and 2 more)"), "{behind_five}");
}

// proves: K13
#[test]
fn what_explains_itself_needs_no_guess_beside_it() {
    let (ours, replicas) = (entry_name(7), inventory(2));
    let row = |entry: u64, state| Backlog {
        entry: entry_name(entry),
        host: "h2".into(),
        port: 9000,
        state,
        age_s: 60,
    };
    let causes = |readonly: bool, rows: Option<&[Backlog]>| {
        let mut answer = admissible(2);
        answer.replicas[1].health.as_mut().expect("health").readonly = readonly;
        let read =
            AuthorityRead { rows: vec![(server(1), None), (server(2), None)], ..AuthorityRead::default() };
        let unfinished = [server(2)].into();
        let stuck = diagnose(&replicas, &ours, &unfinished, &signs(&replicas, &answer, &read), rows);
        stuck.expect("stuck").replicas[0].causes.iter().map(StuckCause::as_str).collect::<Vec<_>>()
    };
    assert_eq!(causes(true, None), ["MemberReadOnly"]);
    for (state, alone) in [
        (EntryState::Inactive, "WorkerStopped"),
        (EntryState::Active, "StatementRunning"),
        (EntryState::Unclear, "NotProgressing"),
    ] {
        assert_eq!(causes(false, Some(&[row(7, state)])), [alone]);
        assert_eq!(causes(true, Some(&[row(7, state)])), ["MemberReadOnly"]);
        let behind = [row(5, EntryState::Active), row(7, state)];
        assert_eq!(causes(false, Some(&behind)), ["OlderEntry"], "{state:?}");
        assert_eq!(causes(true, Some(&behind)), ["MemberReadOnly", "OlderEntry"], "{state:?}");
    }
}

// proves: K13
#[test]
fn a_healthy_cluster_has_all_of_its_time() {
    assert!(!is_overdue(STATEMENT_EXPECTED_MS) && is_overdue(STATEMENT_EXPECTED_MS + 1));
}

// proves: B-9
#[test]
fn a_dependent_is_told_with_the_table_it_is_on_and_the_word_that_accepts_it() {
    for (name, other) in [(TARGET, CANDIDATE), (CANDIDATE, TARGET)] {
        let said = format!("tenant is on {name} and not on {other} on {SECOND}");
        let finding = one(judged(true, &[], |a| {
            let policy = Policy { name: "tenant".into(), table: name.into(), effect: "1".into() };
            a.replicas[1].policies.push(policy);
        }));
        says(&finding, &[&said, "add RowPolicy to accept.dependents of the PublicationCluster"]);
    }
}

// proves: K13
#[test]
fn only_known_words_say_what_an_entry_does() {
    let read = ["Active", "Inactive", "Removing", ""].map(EntryState::of);
    assert_eq!(read, [EntryState::Active, EntryState::Inactive, EntryState::Unclear, EntryState::Unclear]);
}

// proves: F-2, B-5
#[test]
fn the_member_whose_facade_is_another_one_is_named() {
    let world = World::new(2, true);
    Stepper::new(&world, &intent()).until_cas("DISPATCHING");
    world.lock().remade.insert(2, RootId::draw(&random(3)));
    let report = run::one(&world, &intent(), Memory::default()).expect("no crash");
    says(&report.findings[0], &[SECOND]);
}
