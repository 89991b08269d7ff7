use super::*;
use crate::admission::age::{self, Creation, Creations};
use crate::admission::new_table::{self, Place};
use crate::admission::placed::{Located, appeared, shard_without_holder};
use crate::admission::revalidation::{Revalidation, revalidate};
use crate::admission::writes::{LastWrite, Numbering, ProtectedSince, Writes};
use crate::admission::{is_behind, unsuitable_database};
use crate::observation::database::LAZY_TABLES;
use crate::observation::generation::TableFact;
use crate::observation::others::Others;
use crate::record::ReplicaTables;
use crate::types::cause::FindingCause;
use crate::types::identity::RowExpectation;
use crate::types::remedies;

pub(super) fn created(table: u32, transaction: i64, nodes_late_seconds: i64) -> Creation {
    let uuid = generation(table).uuid.as_str().to_owned();
    Creation {
        seconds: 100,
        transaction: Some(transaction),
        uuid,
        nodes_late_seconds: Some(nodes_late_seconds),
    }
}

pub(super) fn written(table: u32, transaction: i64) -> LastWrite {
    LastWrite {
        uuid: generation(table).uuid.as_str().to_owned(),
        group: generation(table).zookeeper_path,
        partition: "all".into(),
        transaction: Some(transaction),
        block: 1,
        seconds: 100,
        part_block: 1,
        has_rows: true,
        numbering: Numbering::Transactions { since: 0 },
        ..LastWrite::default()
    }
}

pub(super) fn replacing(old: u32, new: u32) -> [ReplicaTables; 1] {
    [ReplicaTables { predecessor: Some(generation(old)), desired: generation(new) }]
}

// proves: X-5
#[test]
fn new_keeper_nodes_of_the_target_matter_only_if_the_candidate_seems_older() {
    let bound = admitted(&admissible(2)).unwrap();
    for (candidate, code) in [(49, Some(ErrorCode::CandidateInvalid)), (50, None)] {
        let answer = Creations {
            tables: vec![created(OLD, 50, 60), created(NEW, candidate, 0)],
            ..Creations::default()
        };
        assert_eq!(age::judge(&names(), &bound, &answer).err().map(|it| it.code), code);
    }
}

// proves: X-6
#[test]
fn a_write_counts_after_the_creation_of_the_candidate_if_that_is_known() {
    for (write, nodes_late_seconds, code) in
        [(50, 0, None), (51, 0, Some(ErrorCode::Superseded)), (49, 60, Some(ErrorCode::CandidateInvalid))]
    {
        let tables = vec![created(NEW, 50, nodes_late_seconds)];
        let answer = Creations { tables, writes: vec![written(OLD, write)], ..Creations::default() };
        let writes = Writes::of(&replacing(OLD, NEW), None, &answer).unwrap();
        assert_eq!(
            writes
                .judge(ProtectedSince::Candidate { may_overlap: false }, &names(), &[])
                .err()
                .map(|it| it.code),
            code
        );
    }
}

// proves: X-6
#[test]
fn a_rollback_over_a_rebuild_goes_ahead_only_while_the_table_is_as_that_rebuild_left_it() {
    let answer = |write| Creations {
        tables: vec![created(OLD, 10, 0), created(NEW, 50, 0)],
        writes: vec![written(NEW, write)],
        ..Creations::default()
    };
    let mut record = prepared(1);
    record.extension.loads =
        Writes::of(&replacing(OLD, NEW), None, &answer(60)).unwrap().loads(Some(digest(1)));
    for (write, rebuild, goes_ahead) in [(60, 1, true), (61, 1, false), (60, 2, false)] {
        let answer = answer(write);
        let writes = Writes::of(&replacing(NEW, OLD), Some(&record), &answer).unwrap();
        assert_eq!(writes.judge(ProtectedSince::Rebuild(digest(rebuild)), &names(), &[]).is_ok(), goes_ahead);
    }
}

// proves: B-7
#[test]
fn a_plain_candidate_on_several_replicas_is_refused_and_not_waited_for() {
    let mut answer = admissible(2);
    for (at, replica) in (1..).zip(&mut answer.replicas) {
        replica.tables.insert(CANDIDATE.into(), fact(plain(NEW), at));
        replica.health = None;
    }
    let findings = admitted(&answer).unwrap_err();
    assert!(findings.iter().all(|it| it.code == ErrorCode::CandidateInvalid), "{findings:?}");
}

// proves: B-8
#[test]
fn only_a_candidate_that_has_not_converged_is_behind() {
    assert!(is_behind(&Rule::B8.waits(ErrorCode::CandidateNotConverged, "candidate: is_readonly = 1")));
    assert!(!is_behind(&Rule::B8.waits(ErrorCode::RowCountMismatch, "rows: 3 counted")));
    assert!(!is_behind(&Rule::N2.waits(ErrorCode::CandidateNotConverged, "candidate: still being written")));
}

// proves: P-2
#[test]
fn an_empty_table_of_one_shard_has_no_empty_shard() {
    let mut answer = admissible(2);
    answer.replicas.iter_mut().for_each(|its| its.count = Some(0));
    assert!(admitted(&answer).unwrap().empty_shards.is_empty());
}

// proves: B-8
#[test]
fn the_rows_of_one_shard_are_judged_even_while_a_replica_lacks_the_candidate() {
    let mut answer = admissible(2);
    let lacking = &mut answer.replicas[1];
    lacking.tables.insert(CANDIDATE.into(), TableFact::Absent);
    (lacking.health, lacking.count) = (None, None);
    let findings = admit(&names(), RowExpectation::Exact(11), false, &Terms::default(), &answer).unwrap_err();
    assert!(findings.iter().any(|it| it.code == ErrorCode::RowCountMismatch), "{findings:?}");
}

// proves: P-3
#[test]
fn a_difference_between_two_shards_is_described_without_those_of_a_third() {
    let mut answer = admissible(3);
    for (at, replica) in (1..).zip(&mut answer.replicas) {
        replica.view.iter_mut().for_each(|row| (row.shard, row.replica) = (row.replica, 1));
        replica.health = Some(healthy(1));
        let mut candidate = generation(20 + at);
        match at {
            2 => candidate.schema_digest = digest(9),
            3 => candidate.engine_digest = digest(9),
            _ => {}
        }
        replica.tables.insert(TARGET.into(), fact(generation(10 + at), at));
        replica.tables.insert(CANDIDATE.into(), fact(candidate, at));
    }
    let message = &admitted(&answer).unwrap_err()[0].message;
    assert!(message.contains("its columns") && !message.contains("engine_full"), "{message}");
}

// proves: B-3
#[test]
fn a_database_that_loads_its_tables_lazily_has_a_remedy_of_its_own() {
    let remedy = |engine: &str| unsuitable_database("db", "h1", Some(engine)).remedy;
    assert_eq!(remedy(&format!("Atomic{LAZY_TABLES}")), Some(remedies::LAZY_DATABASE));
    assert_eq!(remedy("Ordinary"), Some(remedies::DATABASE));
}

// proves: D-1
#[test]
fn the_last_check_accepts_another_row_count_within_the_range_if_no_shard_is_empty() {
    let mut answer = admissible(2);
    answer.replicas.iter_mut().for_each(|its| its.count = Some(11));
    assert_eq!(revalidate(&prepared(2), false, &Terms::default(), &answer), Revalidation::Holds);
}

// proves: Q-2
#[test]
fn a_repair_does_not_ask_again_whether_a_plain_target_may_go() {
    let (mut record, mut answer) = (prepared(2), admissible(2));
    record.payload.predecessor = Some(plain(OLD));
    for (at, replica) in (1..).zip(&mut answer.replicas) {
        replica.tables.insert(TARGET.into(), fact(plain(OLD), at));
    }
    assert_ne!(revalidate(&record, false, &Terms::default(), &answer), Revalidation::Holds);
    assert_eq!(new_table::judge(&record, false, &Terms::default(), &answer), Revalidation::Holds);
}

// proves: Q-2
#[test]
fn replicas_are_read_together_only_if_both_of_their_names_are_the_same() {
    let servers = [1, 2, 3, 4].map(server);
    let pairs =
        [(TARGET, CANDIDATE), (TARGET, "t__pub_fix_1"), ("t__pub_fix_1", CANDIDATE), (TARGET, CANDIDATE)];
    let places = Place::all(servers.iter().zip(pairs).map(|(server, (new, old))| (server, new, old)));
    let grouped: Vec<_> = places.into_iter().map(|place| place.servers).collect();
    assert_eq!(grouped, [vec![server(1), server(4)], vec![server(2)], vec![server(3)]]);
}

// proves: V-4
#[test]
fn a_placement_needs_a_holder_in_every_shard() {
    let mut cluster = inventory(3);
    assert_eq!(shard_without_holder(TARGET, &cluster, &inventory(2)), None);
    cluster.replicas[2].shard = 2;
    assert!(shard_without_holder(TARGET, &cluster, &inventory(2)).unwrap().message.ends_with("shard 2"));
}

// proves: V-4, D-1
#[test]
fn a_table_that_appears_on_a_member_without_a_copy_stops_the_dispatch() {
    let others = Others::of(&inventory(3), |it| *it != server(3));
    for absent in [&[TARGET][..], &[CANDIDATE], &[TARGET, CANDIDATE]] {
        let mut answer = admissible(3);
        answer.replicas[2].tables.extend(absent.iter().map(|name| ((*name).to_owned(), TableFact::Absent)));
        assert_eq!(appeared(&names(), &others, &inventory(2), &answer).is_some(), absent.len() == 1);
    }
}

// proves: V-4
#[test]
fn an_extra_replica_of_the_candidate_is_no_obstacle_if_a_surplus_copy_will_be_reclaimed() {
    let invalid = Rule::B7.blocks(ErrorCode::CandidateInvalid, "candidate: one replica too many");
    let extra = invalid.clone().because(FindingCause::ExtraReplica);
    let located = Located { surplus: vec![replica(3)], ..Located::default() };
    assert!(located.resolves(&extra));
    assert!(!located.resolves(&invalid));
    assert!(!Located::default().resolves(&extra));
}

// proves: B-7
#[test]
fn the_inner_table_of_a_view_is_no_target_of_a_swap() {
    for (target, is_refused) in [(".inner_id.7", true), (".inner.v", true), (".inner_join", false)] {
        let names = crate::types::identity::Names { target: target.into(), ..names() };
        let mut answer = admissible(1);
        let tables = &mut answer.replicas[0].tables;
        tables.insert(target.into(), tables[TARGET].clone());
        let found = admit(&names, ANY_ROWS, false, &Terms::default(), &answer).err();
        assert_eq!(
            found.and_then(|it| it[0].remedy),
            is_refused.then_some(remedies::INNER_TABLE),
            "{target}"
        );
    }
}
