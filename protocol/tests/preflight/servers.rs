//! Preflight over facts of replicas: paths, replica sets, drop limit, refused reads, backlog.
#![allow(clippy::panic)]

use crate::support::build::{ALIEN, CANDIDATE, TARGET, admissible, fact, inventory, names};
use crate::support::facts::{SECOND, judged, one, says, table, unobstructed};
use publication_protocol::admission::Terms;
use publication_protocol::admission::admit;
use publication_protocol::admission::preflight::rights::Right;
use publication_protocol::admission::preflight::{Definition, FailedRead, PreflightAnswer, Subject, backlog};
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;
use publication_protocol::types::identity::RowExpectation;
use publication_protocol::types::remedies;

type Change = fn(&mut PreflightAnswer);

// proves: K04, B-7
#[test]
fn a_path_that_another_table_has_is_refused_naming_the_owner() {
    let finding = one(judged(true, &[], |a| {
        a.replicas[1].same_path.push(table("an", "t_cand"));
    }));
    assert_eq!((finding.code, finding.severity), (ErrorCode::CandidateInvalid, Severity::Block));
    says(&finding, &["an.t_cand", SECOND, "{uuid}"]);
}

/// A server drops a table with all that lies below its path in Keeper: the new one's metadata, or a stranger's.
// proves: G-3, K04
#[test]
fn nothing_may_live_below_the_path_of_what_is_dropped() {
    for (database, name, code, said) in [
        ("db", CANDIDATE, ErrorCode::CandidateInvalid, "candidate: its replication path on"),
        ("an", CANDIDATE, ErrorCode::TargetInvalid, "the replication path of an.t__pub_1"),
        ("db", "other", ErrorCode::TargetInvalid, "the replication path of db.other"),
    ] {
        let below = |a: &mut PreflightAnswer| a.replicas[1].below_target.push(table(database, name));
        let finding = one(judged(true, &[], below));
        assert_eq!((finding.code, finding.severity, finding.rule), (code, Severity::Block, "G-3"));
        says(&finding, &[said, SECOND, "below that of t;"]);
        assert_eq!(judged(false, &[], below), [], "nothing is dropped");
    }
    let asked = |answer: &ReplicasAnswer| {
        let bound =
            admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), answer).expect("admitted");
        let asked = Subject::of(&bound).ask(&names());
        assert_eq!(Subject::seen(&names(), false, answer).map(|s| s.ask(&names())), Some(asked.clone()));
        asked.replaced_path
    };
    let mut answer = admissible(2);
    assert_eq!(asked(&answer).as_deref(), Some("/clickhouse/tables/1"));
    answer.replicas.iter_mut().for_each(|m| drop(m.tables.insert(TARGET.into(), TableFact::Absent)));
    assert_eq!(asked(&answer), None);
}

/// Changed in the user's profile since the cluster was probed: the statement would run, and its entry never be found.
// proves: B-4, D-3
#[test]
fn entries_that_keep_no_token_are_refused_before_one_is_sent() {
    let finding = one(judged(true, &[], |a| a.replicas[1].limits.entry_format = Some(1)));
    assert_eq!((finding.code, finding.severity), (ErrorCode::CapabilityMissing, Severity::Block));
    says(&finding, &["distributed_ddl_entry_format_version", SECOND]);
    assert_eq!(judged(true, &[], |a| a.replicas[1].limits.entry_format = Some(2)), []);
}

/// The probe of the cluster asked a user who might not see it.
// proves: B-5, K19
#[test]
fn a_facade_in_another_database_is_found_at_admission_too() {
    let control_table = |database: &str, engine: &str| Definition {
        name: table(database, "publication_authority"),
        engine: engine.into(),
        create_query: "CREATE TABLE x".into(),
    };
    let found =
        |definition: Definition| judged(true, &[], |a| a.replicas[1].definitions.push(definition.clone()));
    assert_eq!(found(control_table("publication", "KeeperMap")), [], "its own");
    assert_eq!(found(control_table("other", "View")), []);
    let finding = one(found(control_table("other", "KeeperMap")));
    assert_eq!(
        (finding.code, finding.severity, finding.rule),
        (ErrorCode::CapabilityMissing, Severity::Block, "B-5")
    );
    says(&finding, &["database other", "controlDatabase publication", SECOND]);
    assert_eq!(finding.remedy, Some(remedies::CONTROL_TABLE_KEPT));
}

// proves: K08, B-7
#[test]
fn a_replica_outside_of_the_cluster_is_refused() {
    for (at, field, code) in
        [(0, "target: t", ErrorCode::TargetInvalid), (1, "candidate: t__pub_1", ErrorCode::CandidateInvalid)]
    {
        let extra = one(judged(true, &[], |a| {
            let set = &mut a.replicas[1].replicas[at];
            set.total = 3;
            set.names.push("r9".into());
        }));
        assert_eq!((extra.code, extra.severity, extra.rule), (code, Severity::Block, "B-7"));
        says(&extra, &[field, "3 replicas", "cluster has 2", "not in the cluster: r9", SECOND]);
        assert_eq!(extra.remedy, Some(remedies::EXTRA_REPLICA), "a table is not removed because of it");
        // As many as there are replicas, but not theirs.
        let other = one(judged(true, &[], |a| a.replicas[1].replicas[at].names[0] = "r9".into()));
        assert_eq!(other.code, code);
        let few = one(judged(true, &[], |a| a.replicas[1].replicas[at].total = 1));
        assert_eq!((few.code, few.severity), (code, Severity::Block));
        assert_eq!(few.remedy, Some(remedies::NOT_STARTED));
        let strange = one(judged(true, &[], |a| {
            let set = &mut a.replicas[1].replicas[at];
            (set.total, set.names) = (1, vec!["r9".into()]);
        }));
        assert_eq!(strange.remedy, Some(remedies::EXTRA_REPLICA), "a stranger's, and one is missing too");
        let silent = judged(true, &[], |a| {
            a.replicas[1].replicas.remove(at);
        });
        assert_eq!(silent[0].severity, Severity::Wait, "{silent:?}");
    }
}

// proves: K21
#[test]
fn a_predecessor_above_the_drop_limit_blocks_before_anything_is_written() {
    let large: Change = |a| {
        a.replicas[1].tables.iter_mut().for_each(|t| t.bytes = 50_001);
    };
    let finding = one(judged(true, &[], large));
    assert_eq!((finding.code, finding.severity), (ErrorCode::CapabilityMissing, Severity::Block));
    says(&finding, &["target: t has 50001 bytes", SECOND, "max_table_size_to_drop is 50000", "359"]);
    // Nothing is dropped where there was no target; 0 is no limit; the limit itself may be dropped.
    assert_eq!(judged(false, &[], large), vec![]);
    let unlimited = judged(true, &[], |a| {
        large(a);
        a.replicas[1].limits.drop_bytes_max = 0;
    });
    assert_eq!(unlimited, vec![]);
    assert_eq!(judged(true, &[], |a| a.replicas[1].tables[0].bytes = 50_000), vec![]);
    assert_eq!(judged(true, &[], |a| a.replicas[1].tables[1].bytes = 50_001), vec![], "the candidate stays");
}

// proves: K19, B-2
#[test]
fn refused_reads_are_listed_by_member_and_others_wait() {
    const GRANTS: &[Right] = &[Right::ShowUsers, Right::ShowRoles];
    let failed = |failure, needs| FailedRead { endpoint: "h2:8443".into(), failure, needs };
    let denied = one(judged(true, &[], |a| {
        a.replicas.pop();
        a.failures = vec![
            failed(ReadFailure::AccessDenied, GRANTS),
            failed(ReadFailure::AccessDenied, &[Right::ShowRowPolicies]),
        ];
    }));
    assert_eq!((denied.code, denied.severity), (ErrorCode::AccessDenied, Severity::Block));
    says(&denied, &["h2:8443", "GRANT SHOW ROW POLICIES, SHOW USERS, SHOW ROLES ON *.* TO <user>"]);
    let down = one(judged(true, &[], |a| {
        a.replicas.pop();
        a.failures = vec![failed(ReadFailure::Unavailable, &[])];
    }));
    assert_eq!((down.code, down.severity), (ErrorCode::EndpointUnavailable, Severity::Wait));
    // A replica that is silent without a failure to show for it, or answers twice.
    let silent = one(judged(true, &[], |a| {
        a.replicas.pop();
    }));
    assert_eq!(silent.severity, Severity::Wait);
    says(&silent, &[SECOND, "0 responses"]);
    let twice = one(judged(true, &[], |a| a.replicas.extend(unobstructed(1, true).replicas)));
    says(&twice, &["replica 1", "2 responses"]);
}

/// In the order of the replicas, however the rows came; an entry is said once.
// proves: K13
#[test]
fn a_backlog_is_said_and_is_no_finding() {
    let entry = |name: &str, host: &str, age_s| Backlog {
        entry: name.into(),
        host: host.into(),
        port: 9000,
        state: EntryState::Active,
        age_s,
    };
    let mut entries = vec![
        entry("query-0000000008", "h2", 5),
        entry("query-0000000007", "h2", 7_200),
        entry("query-0000000001", "elsewhere", 9_999),
        entry("query-0000000008", "h1", 5),
    ];
    let said = |entries: &[Backlog]| {
        backlog(&inventory(2), entries).iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let behind = |name: &str, at: &str, s| {
        format!(
            "DDL queue: {name} has been unfinished on {at} for {s} s; the operator's statement would wait behind it"
        )
    };
    let first = "h1:9000 (replica 1)";
    let each = [behind("query-0000000008", first, 5), behind("query-0000000007", SECOND, 7_200)];
    assert_eq!(said(&entries), each);
    entries.reverse();
    assert_eq!(said(&entries), each);
    let both = entry("query-0000000007", "h1", 7_201);
    assert_eq!(
        said(&[entries, vec![both]].concat()),
        [behind("query-0000000007", &format!("{first}, {SECOND}"), 7_201)]
    );
    let found = judged(true, &[], |a| a.backlog = vec![entry("query-0000000007", "h2", 7_200)]);
    assert_eq!(found, []);
}

// proves: B-7, B-2
#[test]
fn what_members_show_is_judged_like_what_would_be_bound() {
    let seen = |answer: &ReplicasAnswer| Subject::seen(&names(), false, answer).expect("one inventory");
    let mut answer = admissible(2);
    for _ in 0..2 {
        let bound =
            admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer).expect("admitted");
        assert_eq!(seen(&answer), Subject::of(&bound));
        // And where there is no target yet.
        answer.replicas.iter_mut().for_each(|m| drop(m.tables.insert(TARGET.into(), TableFact::Absent)));
    }
    // What is not the same on every replica has no path to ask about.
    assert_ne!(seen(&answer).ask(&names()).zookeeper_path, "");
    answer.replicas[1].tables.insert(CANDIDATE.into(), fact(ALIEN, 2));
    assert_eq!(seen(&answer).ask(&names()).zookeeper_path, "");
    answer.replicas[1].tables.remove(CANDIDATE);
    assert_eq!(seen(&answer).ask(&names()).zookeeper_path, "");
}
