//! B, C-8: what `plan` shows is what a pass does before its first write.
#![allow(clippy::panic)]

use super::stale_candidate::created;
use crate::support::build::{
    ALIEN, CANDIDATE, NEW, OLD, TARGET, admissible, fact, generation, intent, intent_of, inventory, names,
    now, random, record_in, root, server,
};
use crate::support::facts::unobstructed;
use crate::support::stepper::tables_read;
use publication_protocol::admission::preflight::{Policy, PreflightAnswer};
use publication_protocol::authority::Mutation;
use publication_protocol::authority::control_table::{ControlTableBinding, ControlTableSeen};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::examination::{Answer, Read};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::{
    Driver, End, Memory, PortAnswer, PortCall, Report, Standing, Tick, review,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::record::{Ending, Recent, Record, VersionedRow};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{Names, RootId};
use publication_protocol::types::phase::Phase;

/// What a pass comes to by reading alone.
enum First {
    /// It would write PREPARED.
    Takes,
    /// It ends without a write.
    Ends(Box<Report>),
    /// It is about an operation that is under way.
    Observes,
}

fn first(
    intent: &Intent,
    read: &AuthorityRead,
    gone: Option<bool>,
    replicas: &ReplicasAnswer,
    preflight: &PreflightAnswer,
) -> First {
    let mut driver = Driver::new(intent.clone(), Memory::default());
    let mut input = PortAnswer::Begin;
    loop {
        let tick = Tick { now: now(1), random: random(1), stopping: false };
        input = match driver.step(input, &tick) {
            PortCall::ReadRecord(_) => PortAnswer::Record(read.clone()),
            PortCall::Replicas { .. } | PortCall::States { .. } => tables_read(replicas.clone()),
            PortCall::Examine(Read::Preflight(_)) => {
                PortAnswer::Examined(Answer::Preflight(preflight.clone()))
            }
            PortCall::Examine(Read::Creations(_)) => {
                let tables = [OLD, NEW, ALIEN].map(|table| (table, 1, Some(1)));
                PortAnswer::Examined(Answer::Creations(created(&tables)))
            }
            PortCall::OwnerGone(_) => PortAnswer::OwnerGone(gone),
            PortCall::Mutate(_, Mutation::Insert(row) | Mutation::Update { row, .. }) => {
                return if row.phase == Phase::Prepared.as_str() { First::Takes } else { First::Observes };
            }
            PortCall::Finish(report) => return First::Ends(report),
            _ => return First::Observes,
        };
    }
}

fn stored(record: Option<&Record>) -> AuthorityRead {
    let row = record.map(|record| VersionedRow { row: record.encode(), version: 7 });
    let control_table = |n| (server(n), ControlTableSeen::of("publication", root(), &inventory(2)));
    AuthorityRead {
        rows: vec![(server(1), row.clone()), (server(2), row)],
        control_tables: vec![control_table(1), control_table(2)],
        failures: vec![],
    }
}

fn records() -> Vec<AuthorityRead> {
    let mut records: Vec<AuthorityRead> = vec![stored(None)];
    records.extend(Phase::ALL.iter().map(|phase| stored(Some(&record_in(*phase, 2)))));
    for ending in [Ending::Completed, Ending::Released, Ending::Abandoned] {
        let mut over = record_in(Phase::Released, 2);
        over.operation = intent_of("uid-3", names()).operation;
        over.payload.recent.push(Recent {
            operation: intent().operation,
            candidate: "t__pub_0".into(),
            ending,
            desired: over.payload.desired.digest(),
            kube_uid: "kube-1".into(),
            created_ms: 5_000,
            final_version: 3,
            receipt: None,
            late_writes: None,
        });
        records.push(stored(Some(&over)));
    }
    records.extend(wrong_facades());
    let mut unread = stored(None);
    unread.failures.push((String::from("h2:8443"), ReadFailure::Unavailable));
    let mut malformed = stored(Some(&record_in(Phase::Completed, 2)));
    for (_, row) in &mut malformed.rows {
        if let Some(row) = row {
            row.row.payload.push(' ');
        }
    }
    let mut differing = stored(Some(&record_in(Phase::Completed, 2)));
    differing.rows[1].1 = None;
    records.extend([unread, malformed, differing]);
    records
}

/// B-5: made anew, bound to others, not bound, or not the same everywhere.
fn wrong_facades() -> Vec<AuthorityRead> {
    let mut other_root = stored(None);
    other_root.control_tables[1].1 =
        ControlTableSeen::of("publication", RootId::draw(&random(3)), &inventory(2));
    let mut differing = stored(None);
    differing.control_tables[1].1.binding = None;
    let mut hidden = stored(None);
    hidden.control_tables[0].1.table = None;
    let everywhere = |binding: Option<ControlTableBinding>| {
        let mut read = stored(None);
        for (_, seen) in &mut read.control_tables {
            seen.binding = binding.as_ref().map(|b| VersionedRow { row: b.encode(), version: 3 });
        }
        read
    };
    let bound = ControlTableBinding::of(&inventory(2));
    let elsewhere = ControlTableBinding { cluster: "other".into(), ..bound };
    let others = ControlTableBinding::of(&inventory(3));
    vec![
        other_root,
        differing,
        hidden,
        everywhere(None),
        everywhere(Some(elsewhere)),
        everywhere(Some(others)),
    ]
}

fn replicas() -> Vec<ReplicasAnswer> {
    let mut missing = admissible(2);
    missing.replicas[1].tables.insert(CANDIDATE.into(), TableFact::Absent);
    let mut unhealthy = admissible(2);
    unhealthy.replicas[0].health.as_mut().expect("health").queue_size = 3;
    let mut counts = admissible(2);
    counts.replicas[1].count = Some(9);
    let silent =
        ReplicasAnswer { replicas: vec![], failures: vec![("h1:8443".into(), ReadFailure::Unavailable)] };
    let absent_target = {
        let mut answer = admissible(2);
        for replica in &mut answer.replicas {
            replica.tables.insert(TARGET.into(), TableFact::Absent);
        }
        answer
    };
    vec![admissible(2), missing, unhealthy, counts, silent, absent_target]
}

/// With what preflight answers: mostly nothing in the way.
fn seen() -> Vec<(ReplicasAnswer, PreflightAnswer)> {
    let with = |target: bool| move |answer: ReplicasAnswer| (answer, unobstructed(2, target));
    let mut replicas = replicas();
    let absent_target = replicas.pop();
    let mut seen: Vec<_> = replicas.into_iter().map(with(true)).collect();
    seen.extend(absent_target.map(with(false)));
    let mut depended_on = unobstructed(2, true);
    depended_on.replicas[0].policies.push(Policy {
        name: "p".into(),
        table: TARGET.into(),
        effect: "1".into(),
    });
    let mut warned = unobstructed(2, true);
    warned.replicas[1].server_version = "25.9".into();
    let silent = PreflightAnswer { replicas: vec![], ..unobstructed(2, true) };
    seen.extend([depended_on, warned, silent].map(|facts| (admissible(2), facts)));
    seen
}

// proves: B-7, B-8, B-9, C-8, C-9, C-10, C-11, C-13, H-2
#[test]
fn a_review_says_what_a_pass_does() {
    let mut taken = 0;
    let expired = Intent { deadline_passed: true, ..intent_of("uid-2", names()) };
    for intent in [intent(), intent_of("uid-2", names()), expired] {
        for read in records() {
            for gone in [None, Some(false), Some(true)] {
                for (answer, facts) in seen() {
                    let shown = review(&intent, &read, gone, &answer, Some(&facts));
                    let stands = |f: &Finding| f.severity > Severity::Warn;
                    let clear = shown.standing == Standing::Free && !shown.findings.iter().any(stands);
                    match first(&intent, &read, gone, &answer, &facts) {
                        First::Takes => {
                            assert!(clear && shown.bound.is_some(), "{shown:?}");
                            taken += 1;
                        }
                        // Status, not admission, tells of what is under way.
                        First::Ends(_) | First::Observes if shown.standing == Standing::UnderWay => {}
                        First::Ends(report) => {
                            assert!(!clear, "{report:?} although {shown:?}");
                            for finding in &report.findings {
                                assert!(shown.findings.contains(finding), "{finding:?} not in {shown:?}");
                            }
                        }
                        First::Observes => assert!(!clear, "{shown:?}"),
                    }
                }
            }
        }
    }
    assert!(taken > 8, "{taken} admissible combinations");
}

// proves: B-7
#[test]
fn a_review_gives_all_findings_at_once() {
    let held = stored(Some(&record_in(Phase::InProgress, 2)));
    let mut answer = admissible(2);
    answer.replicas[1].tables.insert(CANDIDATE.into(), TableFact::Absent);
    let shown = review(&intent_of("uid-2", names()), &held, None, &answer, None);
    let rules: Vec<&str> = shown.findings.iter().map(|f| f.rule).collect();
    assert_eq!((shown.standing, rules), (Standing::Held, vec!["B-7", "C-8"]));
    assert_eq!(shown.findings[0].code.as_str(), "CANDIDATE_INVALID");
}

/// Another operation's swap has reached one replica so far: there is nothing that a person should mend by hand.
// proves: C-8
#[test]
fn a_target_that_is_being_swapped_is_only_waited_for() {
    let mut answer = admissible(2);
    answer.replicas[1].tables.insert(TARGET.into(), fact(ALIEN, 2));
    let shown = |phase| {
        let shown =
            review(&intent_of("uid-2", names()), &stored(Some(&record_in(phase, 2))), None, &answer, None);
        shown.findings.iter().map(|f| f.code.as_str()).collect::<Vec<_>>()
    };
    assert_eq!(shown(Phase::InProgress), ["AUTHORITY_CONFLICT"]);
    assert_eq!(shown(Phase::Prepared), ["TARGET_INVALID", "AUTHORITY_CONFLICT"]);
}

/// Somebody exchanged the tables by hand while the object waited: to publish now would bring the old one back, and drop
/// the new one.
// proves: D-1, G-3
#[test]
fn an_object_never_brings_back_what_it_was_to_replace() {
    let mut replicas = admissible(2);
    for (replica, at) in replicas.replicas.iter_mut().zip(1..) {
        replica.tables.insert(TARGET.into(), fact(NEW, at));
        replica.tables.insert(CANDIDATE.into(), fact(OLD, at));
    }
    let preflight = unobstructed(2, true);
    let found = |intent: &Intent, record: Option<&Record>| {
        let read = stored(record);
        let told = review(intent, &read, None, &replicas, Some(&preflight)).findings;
        let drift = |findings: &[Finding]| findings.iter().any(|f| f.code == ErrorCode::IdentityDrift);
        match first(intent, &read, None, &replicas, &preflight) {
            First::Takes => drift(&told),
            First::Ends(report) => {
                assert!(report.end == End::Stalled && drift(&report.findings) && drift(&told), "{report:?}");
                assert_eq!(report.target, Some(generation(NEW)));
                true
            }
            First::Observes => panic!("nothing is under way"),
        }
    };
    let released = record_in(Phase::Released, 2);
    assert!(found(&intent(), Some(&released)), "known by the slot's record");
    let seen = Intent { replaces: Some(generation(OLD).uuid), ..intent() };
    assert!(found(&seen, None), "known by the object's status");
    let published = Intent { publishes: Some(generation(NEW).uuid), ..intent() };
    assert!(
        found(&published, None),
        "its candidate is the target already, whatever was published in between"
    );
    // A new object may publish an earlier generation again.
    let mut others = released;
    others.operation = intent_of("uid-3", names()).operation;
    assert!(!found(&intent(), Some(&others)));
    assert!(!found(&intent(), None));
}

/// A dropped table's path is removed from Keeper minutes later, with what has come to live below it.
// proves: G-3
#[test]
fn a_candidate_below_the_path_of_what_was_replaced_last_is_refused() {
    let found = |path: &str, last: Option<&Record>| {
        let mut replicas = admissible(2);
        for (replica, at) in replicas.replicas.iter_mut().zip(1..) {
            let mut candidate = fact(ALIEN, at);
            if let TableFact::Generation { identity, .. } = &mut candidate {
                identity.zookeeper_path = path.into();
            }
            replica.tables.insert(TARGET.into(), fact(NEW, at));
            replica.tables.insert(CANDIDATE.into(), candidate);
        }
        let intent = intent_of("uid-2", names());
        match first(&intent, &stored(last), None, &replicas, &unobstructed(2, true)) {
            First::Takes => None,
            First::Ends(report) => Some((report.findings[0].code, report.findings[0].rule)),
            First::Observes => panic!("nothing is under way"),
        }
    };
    let mut last = record_in(Phase::Completed, 2);
    last.payload.names = Names::new("c", "db", TARGET, "t__pub_0").unwrap();
    last.payload.dispatches[..2].iter_mut().for_each(|dispatch| dispatch.from = "t__pub_0".into());
    let old = generation(OLD).zookeeper_path;
    assert_eq!(found(&format!("{old}/next"), Some(&last)), Some((ErrorCode::CandidateInvalid, "G-3")));
    assert_eq!(found(&format!("{old}0"), Some(&last)), None, "beside it");
    assert_eq!(
        found(&format!("{old}/next"), None),
        None,
        "the target did not exist before, so there is no old table to drop"
    );
}
