//! B over answers of replicas: each wrong input gives its finding, with replica and field named. And D-1.
#![allow(clippy::panic, clippy::semicolon_if_nothing_returned, clippy::type_complexity)]

use crate::support::build::{
    CANDIDATE, NEW, OLD, TARGET, admissible, fact, generation, healthy, inventory, names, record_in, server,
};
use publication_protocol::admission::Terms;
use publication_protocol::admission::revalidation::{Revalidation, revalidate};
use publication_protocol::admission::{Admitted, admit, unhealthy};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::replicas::{Health, ReplicasAnswer};
use publication_protocol::record::ReplicaTables;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{RowExpectation, TableUuid};
use publication_protocol::types::phase::Phase;
use publication_protocol::types::remedies::{CANDIDATE_DIFFERS, TARGET_DIFFERS};

pub type Change = fn(&mut ReplicasAnswer);

fn judged(change: Change) -> Result<Admitted, Vec<Finding>> {
    let mut answer = admissible(2);
    change(&mut answer);
    admit(&names(), RowExpectation::Exact(10), false, &Terms::unguarded(), &answer)
}

fn found(change: Change) -> Finding {
    let findings = judged(change).expect_err("not admitted");
    findings.into_iter().next().expect("a finding")
}

/// One input, its code and rule, and what its message must name.
fn refused(cases: &[(Change, ErrorCode, &'static str, Severity, &[&str])]) {
    for (at, (change, code, rule, severity, named)) in cases.iter().enumerate() {
        let finding = found(*change);
        assert_eq!(
            (finding.code, finding.rule, finding.severity),
            (*code, *rule, *severity),
            "case {at}: {finding:?}"
        );
        for name in *named {
            assert!(finding.message.contains(name), "case {at}: {name} in {}", finding.message);
        }
    }
}

// proves: B-1, B-7, B-8, K08
#[test]
fn what_is_admitted_is_bound() {
    let bound = judged(|_| {}).expect("admitted");
    let tables = ReplicaTables { predecessor: Some(generation(OLD)), desired: generation(NEW) };
    assert_eq!(Some(bound), Admitted::of(inventory(2), vec![tables; 2], 10));
    let absent = judged(|a| {
        a.replicas.iter_mut().for_each(|m| {
            m.tables.insert(TARGET.into(), TableFact::Absent);
        })
    });
    assert_eq!(absent.expect("admitted").predecessor, None);
    // K08: numbers 1 and 3 are accepted; rows in any order give the same binding.
    let gap = judged(|a| {
        for replica in &mut a.replicas {
            replica.view[1].replica = 3;
            replica.view.reverse();
        }
        a.replicas.reverse();
    });
    assert_eq!(gap.expect("admitted").inventory.replicas[1].number, 3);
}

// proves: B-7
#[test]
fn a_target_that_was_altered_after_it_was_copied_is_refused() {
    let admitted = |digest: String| {
        let mut terms = Terms::default();
        terms.copied_from = Some(digest);
        admit(&names(), RowExpectation::Exact(10), false, &terms, &admissible(2))
    };
    assert!(admitted(generation(OLD).schema_digest.to_string()).is_ok());
    let finding = admitted("0".repeat(64)).expect_err("not admitted").remove(0);
    assert_eq!((finding.code, finding.severity), (ErrorCode::TargetInvalid, Severity::Block));
}

// proves: B-1, K07, K08
#[test]
fn wrong_topologies_k07_k08() {
    use ErrorCode::{IncompleteInventory, UnsupportedTopology};
    use Severity::Block;
    let block = |change: Change, code, rule, named: &'static [&'static str]| {
        refused(&[(change, code, rule, Block, named)])
    };
    block(
        |a| a.replicas.iter_mut().for_each(|m| m.view[1].replica = 1),
        UnsupportedTopology,
        "B-1",
        &["listed twice"],
    );
    block(
        |a| a.replicas.iter_mut().for_each(|m| m.view[1].host = "h1".into()),
        UnsupportedTopology,
        "B-1",
        &["h1:9000"],
    );
    let off: Change = |a| a.replicas.iter_mut().for_each(|m| m.view[0].internal_replication = Some(false));
    block(off, UnsupportedTopology, "B-1", &["internal_replication"]);
    let lacking: Change = |a| a.replicas.iter_mut().for_each(|m| m.view[0].internal_replication = None);
    block(lacking, UnsupportedTopology, "B-1", &["internal_replication"]);
    block(
        |a| a.replicas.iter_mut().for_each(|m| m.view.clear()),
        UnsupportedTopology,
        "B-1",
        &["clusterName"],
    );
    let knows_nothing: Change = |a| a.replicas[0].view.clear();
    block(knows_nothing, IncompleteInventory, "B-1", &["000000000001", "has a different system.clusters"]);
    block(|a| a.replicas[1].view[0].port = 9440, IncompleteInventory, "B-1", &["000000000002"]);
    block(
        |a| a.replicas[1].view[1].is_local = false,
        IncompleteInventory,
        "B-1",
        &["h2:9000 (replica 2", "000000000002", "is_local"],
    );
    block(
        |a| a.replicas[1].view[0].is_local = true,
        IncompleteInventory,
        "B-1",
        &["000000000002", "2 is_local rows"],
    );
    let twice: Change = |a| {
        a.replicas.iter_mut().for_each(|m| {
            let again = m.view[0].clone();
            m.view.push(again);
        })
    };
    block(twice, UnsupportedTopology, "B-1", &["listed twice"]);
    // The platform's declaration counts where the column is lacking, and only there.
    let declared = |change: Change| {
        let mut answer = admissible(2);
        change(&mut answer);
        admit(&names(), RowExpectation::Exact(10), true, &Terms::default(), &answer).is_ok()
    };
    assert!(declared(lacking) && !declared(off));
}

// proves: B-2, K09
#[test]
fn partial_duplicate_and_failed_answers_are_no_evidence_k09() {
    use ErrorCode::{
        AccessDenied, AuthorityUnavailable, CapabilityMissing, EndpointUnavailable, IncompleteInventory,
    };
    let missing = found(|a| {
        a.replicas.pop();
    });
    assert_eq!((missing.code, missing.rule), (IncompleteInventory, "B-2"));
    assert_eq!(missing.message, "1 of 2 replicas responded; no server responded as h2:9000 (replica 2)");
    let twice = found(|a| a.replicas[1].server_uuid = server(1));
    assert!(
        twice.message.contains("(h1:9000 (replica 1), h2:9000 (replica 2)) responded twice"),
        "{twice:?}"
    );
    // Both take the first row for themselves: the second row's replica never answered.
    let one_row = found(|a| a.replicas[1].view.iter_mut().for_each(|row| row.is_local = row.replica == 1));
    assert_eq!((one_row.code, one_row.rule), (IncompleteInventory, "B-2"), "{one_row:?}");
    for (failure, code, severity) in [
        (ReadFailure::Unavailable, EndpointUnavailable, Severity::Wait),
        (ReadFailure::Malformed, EndpointUnavailable, Severity::Block),
        (ReadFailure::NotText("system.tables"), EndpointUnavailable, Severity::Block),
        (ReadFailure::Credentials, AccessDenied, Severity::Block),
        (ReadFailure::AccessDenied, AccessDenied, Severity::Block),
        (ReadFailure::NoTable, AuthorityUnavailable, Severity::Block),
        (ReadFailure::KeeperUnavailable, AuthorityUnavailable, Severity::Wait),
        (ReadFailure::NotActivated, AuthorityUnavailable, Severity::Wait),
        (ReadFailure::WrongServer, IncompleteInventory, Severity::Block),
        (ReadFailure::SameServer(0), IncompleteInventory, Severity::Block),
        (ReadFailure::NoAnswer(Silence::Refused), EndpointUnavailable, Severity::Wait),
        (ReadFailure::NoAnswer(Silence::Server(241)), EndpointUnavailable, Severity::Wait),
        (ReadFailure::Forbidden, AccessDenied, Severity::Block),
        (ReadFailure::Lacks(47), CapabilityMissing, Severity::Block),
    ] {
        let mut answer = admissible(2);
        answer.failures.push(("h2:9000".into(), failure));
        let findings = admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer)
            .expect_err("failed");
        assert_eq!((findings[0].code, findings[0].severity), (code, severity), "{failure:?}");
        assert!(findings[0].message.contains("h2:9000"));
    }
    let silent = found(|a| {
        a.replicas[1].tables.remove(TARGET);
        a.replicas[0].tables.remove(TARGET);
    });
    assert_eq!((silent.rule, silent.severity), ("B-2", Severity::Wait), "not said is not absent");
}

// proves: B-3, B-7, K18
#[test]
fn wrong_objects_k18() {
    use ErrorCode::{CandidateInvalid, TargetInvalid};
    let h2 = "h2:9000 (replica 2)";
    for engine in ["Shared", "Ordinary", "Lazy"] {
        let mut answer = admissible(2);
        answer.replicas[1].database_engine = Some(engine.into());
        let findings =
            admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer).expect_err(engine);
        assert_eq!((findings[0].code, findings[0].rule), (TargetInvalid, "B-3"));
        assert!(findings[0].message.contains(h2) && findings[0].message.contains(engine));
    }
    assert!(found(|a| a.replicas[1].database_engine = None).message.contains("does not exist"));
    for kind in ["View", "Distributed", "MergeTree", "Dictionary"] {
        for (name, code) in [(TARGET, TargetInvalid), (CANDIDATE, CandidateInvalid)] {
            let mut answer = admissible(2);
            answer.replicas[1]
                .tables
                .insert(name.into(), TableFact::Other(NotAGeneration::Engine(kind.into())));
            let findings = admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer)
                .expect_err(kind);
            assert_eq!((findings[0].code, findings[0].rule), (code, "B-7"));
            assert!(findings[0].message.contains(h2) && findings[0].message.contains(kind));
        }
    }
    let some_only = found(|a| {
        a.replicas[1].tables.insert(TARGET.into(), TableFact::Absent);
    });
    assert!(some_only.code == TargetInvalid && some_only.message.contains("missing on h2:9000 (replica 2)"));
    let none = found(|a| {
        a.replicas[1].tables.insert(CANDIDATE.into(), TableFact::Absent);
    });
    assert!(none.code == CandidateInvalid && none.message.contains("missing on h2:9000 (replica 2)"));
}

fn another_uuid(answer: &mut ReplicasAnswer, name: &str) {
    let Some(TableFact::Generation { identity, .. }) = answer.replicas[1].tables.get_mut(name) else {
        panic!("a generation")
    };
    identity.uuid = TableUuid::parse("11111111-0000-0000-0000-00000000000f").expect("a UUID");
}

// proves: B-7, A-4, K04, K27
#[test]
fn mixed_and_colliding_generations_k04_k27() {
    use ErrorCode::{CandidateInvalid, TargetInvalid};
    let block = |change: Change, code, named: &'static [&'static str]| {
        refused(&[(change, code, "B-7", Severity::Block, named)]);
    };
    let mixed: Change = |a| {
        a.replicas[1].tables.insert(TARGET.into(), fact(7, 2));
    };
    // K27: left by another tool; who has what is said.
    const UUIDS: &[&str] = &[
        "11111111-0000-0000-0000-000000000001 on h1:9000 (replica 1)",
        "not the same table on h2:9000 (replica 2)",
    ];
    block(mixed, TargetInvalid, UUIDS);
    // K27: it is the live table.
    let finding = found(mixed);
    assert_eq!(finding.remedy, Some(TARGET_DIFFERS), "{finding:?}");
    // P-3: created server by server, under one path.
    for name in [TARGET, CANDIDATE] {
        let mut answer = admissible(2);
        another_uuid(&mut answer, name);
        assert!(
            admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer).is_ok(),
            "{name}"
        );
    }
    let mixed: Change = |a| {
        a.replicas[1].tables.insert(CANDIDATE.into(), fact(7, 2));
    };
    block(mixed, CandidateInvalid, &["replica 2", "not the same table"]);
    assert_eq!(found(mixed).remedy, Some(CANDIDATE_DIFFERS), "it can be built anew");
    let same: Change = |a| {
        for (at, server) in a.replicas.iter_mut().enumerate() {
            server.tables.insert(CANDIDATE.into(), fact(OLD, at as u32 + 1));
        }
    };
    block(same, CandidateInvalid, &["target itself"]);
    let path: Change = |a| {
        spoil_candidates(a, |fact| {
            let TableFact::Generation { identity, .. } = fact else { return };
            identity.zookeeper_path = generation(OLD).zookeeper_path;
        })
    };
    block(path, CandidateInvalid, &["target's replication path"]);
    let replica: Change = |a| {
        spoil_candidates(a, |fact| {
            let TableFact::Generation { replica_name, .. } = fact else { return };
            *replica_name = "r1".into();
        })
    };
    block(replica, CandidateInvalid, &["replica 2", "replica name"]);
    let renames: Change = |a| spoil_candidates(a, with_table_macro);
    block(renames, CandidateInvalid, &["{table}", "{uuid}"]);
    // The target is renamed as well, by the exchange and by the retire step.
    let renames: Change = |a| {
        a.replicas.iter_mut().for_each(|m| {
            m.tables.get_mut(TARGET).into_iter().for_each(with_table_macro);
        })
    };
    block(renames, TargetInvalid, &["{table}", "replica 1"]);
}

fn with_table_macro(fact: &mut TableFact) {
    let TableFact::Generation { path_macros, .. } = fact else { return };
    path_macros.push("{table}".into());
}

fn spoil_candidates(answer: &mut ReplicasAnswer, spoil: fn(&mut TableFact)) {
    for replica in &mut answer.replicas {
        replica.tables.get_mut(CANDIDATE).into_iter().for_each(spoil);
    }
}

// proves: B-8, K25
#[test]
fn every_field_of_an_unhealthy_candidate_is_named_k25() {
    let cases: [(fn(&mut Health), &str); 10] = [
        (|h| h.queue_size = 3, "queue_size = 3"),
        (|h| h.readonly = true, "is_readonly = 1"),
        (|h| h.session_expired = true, "is_session_expired = 1"),
        (|h| h.lost_parts = 1, "lost_part_count = 1"),
        (|h| h.parts_to_check = 2, "parts_to_check = 2"),
        (|h| h.active_replicas = 1, "active_replicas = 1 of 2"),
        (|h| h.total_replicas = 1, "total_replicas = 1 of 2"),
        (|h| h.log_pointer = 4, "log_pointer = 4 behind 4"),
        (|h| h.keeper_exception = true, "zookeeper_exception"),
        (|h| h.unfinished_mutations = 1, "1 unfinished mutation"),
    ];
    let unwritten = Health { log_pointer: 0, log_max_index: 0, ..healthy(2) };
    assert_eq!(unhealthy(&unwritten, 2), None, "no log to be behind of");
    for (spoil, field) in cases {
        let mut answer = admissible(2);
        spoil(answer.replicas[1].health.as_mut().expect("health"));
        let findings =
            admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer).expect_err(field);
        let [finding] = findings.as_slice() else { panic!("{findings:?}") };
        assert_eq!((finding.code, finding.severity), (ErrorCode::CandidateNotConverged, Severity::Wait));
        assert!(
            finding.message.contains(field) && finding.message.contains("h2:9000 (replica 2)"),
            "{finding:?}"
        );
    }
}

// proves: D-1, K08
#[test]
fn a_replica_outside_of_the_cluster_is_preflights_matter_and_releases_at_d1() {
    let extra: Change = |a| {
        let health = a.replicas[1].health.as_mut().expect("health");
        (health.total_replicas, health.active_replicas) = (3, 3);
    };
    assert!(judged(extra).is_ok());
    // Its server is gone for good: nothing makes it active again.
    let dead: Change = |a| a.replicas[1].health.as_mut().expect("health").total_replicas = 3;
    assert!(judged(dead).is_ok());
    let mut answer = admissible(2);
    extra(&mut answer);
    let Revalidation::Changed(finding) =
        revalidate(&record_in(Phase::Prepared, 2), false, &Terms::default(), &answer)
    else {
        panic!("not released")
    };
    assert_eq!(finding.code, ErrorCode::CandidateInvalid);
    assert!(finding.message.contains("3 replicas in Keeper, the cluster has 2"));
}

// proves: B-8
#[test]
fn rows_must_be_counted_everywhere_and_meet_the_expectation() {
    let off = found(|a| a.replicas[1].count = Some(9));
    assert_eq!((off.code, off.severity), (ErrorCode::RowCountMismatch, Severity::Wait));
    assert!(off.message.contains("9 counted on h2:9000 (replica 2)") && off.message.contains("exactly 10"));
    // What was not read is not fine, on any one replica.
    for unread in
        [(|a: &mut ReplicasAnswer| a.replicas[1].health = None) as Change, |a| a.replicas[1].count = None]
    {
        let finding = found(unread);
        assert_eq!((finding.code, finding.severity), (ErrorCode::CandidateNotConverged, Severity::Wait));
        assert!(finding.message.contains("replica 2"), "{finding:?}");
    }
    let between = |counts: [u64; 2]| {
        let mut answer = admissible(2);
        answer.replicas.iter_mut().zip(counts).for_each(|(m, count)| m.count = Some(count));
        let rows = RowExpectation::Between { min: 5, max: Some(10) };
        admit(&names(), rows, false, &Terms::default(), &answer).map(|b| b.row_count).map_err(|f| f[0].code)
    };
    assert_eq!(between([5, 5]), Ok(5));
    assert_eq!(between([5, 6]), Err(ErrorCode::CandidateNotConverged));
    assert_eq!(between([4, 4]), Err(ErrorCode::RowCountMismatch));
    assert_eq!(between([11, 10]), Err(ErrorCode::RowCountMismatch));
    let zero = RowExpectation::Exact(0);
    assert!(zero.admits(0) && !zero.admits(1));
    assert!(RowExpectation::Between { min: 1, max: None }.admits(u64::MAX));
}

// proves: B-2
#[test]
fn every_member_that_failed_alike_is_named_within_a_bound() {
    use publication_protocol::observation::failure::ReadFailure::{Credentials, Unavailable};
    use publication_protocol::observation::unread::read_failures;
    assert_eq!(read_failures(&[]), None);
    let failures = [
        ("h1:1".to_owned(), Unavailable),
        ("h2:1".to_owned(), Credentials),
        ("h3:1".to_owned(), Unavailable),
    ];
    // What somebody must act on is not hidden behind what may pass.
    let finding = read_failures(&failures).unwrap();
    assert_eq!((finding.code, finding.severity), (ErrorCode::AccessDenied, Severity::Block));
    assert_eq!(
        finding.message,
        "h2:1: ClickHouse refused the user or password; check the Secret of auth.secretRef; endpoint h1:1, h3:1: no usable response; check the endpoint, its TLS settings and the replica"
    );
    let many: Vec<_> = (1..=64).map(|n| (format!("h{n}:1"), Unavailable)).collect();
    let message = read_failures(&many).unwrap().message;
    assert!(message.contains("h8:1 and 56 more: ") && message.len() < 256, "{message}");
}
