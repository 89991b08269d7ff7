//! Checks of placed tables, partitions and rebuilds, and what is said when one cannot run.

use super::*;
use crate::admission::Admitted;
use crate::observation::failure::{ReadFailure, Silence};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::record::CheckOutcome::{Failed, NotRun, Passed, Running};
use crate::record::ReplicaTables;
use crate::sql::parse::TableName;
use crate::sql::table::column::{Column, DefaultKind};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::finding::Severity::{Block, Wait};
use crate::types::identity::{Names, ServerUuid, TableUuid};
use crate::types::server_error::{NETWORK_ERROR, SYNTAX_ERROR, UNKNOWN_QUERY_PARAMETER};

pub(crate) fn server(number: u32) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{number:012}")).unwrap()
}

/// One replica for each of these shard numbers.
pub(crate) fn inventory(shards: &[u32]) -> Inventory {
    let replica = |(n, shard): (u32, &u32)| Replica {
        shard: *shard,
        number: n,
        host: format!("h{n}"),
        port: 9000,
        server_uuid: server(n),
    };
    Inventory { cluster: "c".into(), replicas: (1..).zip(shards).map(replica).collect() }
}

pub(crate) fn names(target: &str) -> Names {
    Names::new("c", "db", target, &format!("{target}__pub_1")).unwrap()
}

pub(crate) fn name(table: &str) -> TableName {
    TableName { database: "db".into(), table: table.into() }
}

pub(crate) fn server_failure(code: u32) -> Unmeasured {
    Unmeasured::Query("h1".into(), ReadFailure::NoAnswer(Silence::Server(code)))
}

/// Two replicas with 10 new rows and 20 old ones, after this change to both.
pub(crate) fn answer(change: impl Fn(&mut ReplicaContent)) -> ContentAnswer {
    let table = |uuid: &str, rows| TableContent {
        uuid: uuid.into(),
        engine: "ReplicatedMergeTree".into(),
        rows,
        columns: vec![Column::new("id".into(), "UInt64".into(), DefaultKind::None)],
    };
    let mut content = ReplicaContent {
        table: table("new", 10),
        target: Some(table("old", 20)),
        keeper_path: "/a".into(),
        rows_in_parts: 10,
        ..ReplicaContent::default()
    };
    change(&mut content);
    ContentAnswer { replicas: vec![(server(1), content.clone()), (server(2), content)], failures: Vec::new() }
}

pub(crate) fn judged(terms: &CheckTerms, answer: &ContentAnswer) -> Audit {
    judged_on(&[1, 1], terms, answer).unwrap()
}

fn judged_on(shards: &[u32], terms: &CheckTerms, answer: &ContentAnswer) -> Result<Audit, Finding> {
    let desired = GenerationIdentity {
        uuid: TableUuid::parse("11111111-0000-0000-0000-000000000002").unwrap(),
        engine_digest: Digest::of_bytes(b"engine"),
        schema_digest: Digest::of_bytes(b"schema"),
        zookeeper_name: "default".into(),
        zookeeper_path: "/a".into(),
    };
    let tables = vec![ReplicaTables { predecessor: None, desired }; shards.len()];
    let bound = Admitted::of(inventory(shards), tables, 10).unwrap();
    audit(&Subject::admitted(Digest::of_bytes(b"operation"), &names("t"), &bound), terms, answer)
}

fn terms(test: Test) -> CheckTerms {
    let list = vec![Check::new("c".into(), test, false)];
    CheckTerms { list, sql_user: Some("checker".into()), ..CheckTerms::default() }
}

fn measured(terms: CheckTerms, answer: &ContentAnswer, measurement: Measurement) -> Audit {
    let binding = judged(&terms, answer).binding();
    let measured = Some(Measured { binding, by_check: [("c".into(), measurement)].into() });
    judged(&CheckTerms { measured, ..terms }, answer)
}

fn not_null() -> Test {
    Test::NotNull(vec!["id".into()])
}

fn sql() -> Test {
    Test::Sql("SELECT 1".into())
}

fn merging() -> ContentAnswer {
    answer(|it| it.table.engine = "ReplicatedReplacingMergeTree".into())
}

// proves: R-3
#[test]
fn a_table_of_a_reference_is_unadmitted_and_a_candidate_is_not() {
    assert!(ContentAsk::of(name("customers")).is_unadmitted());
    assert!(!ContentAsk::new(&names("t"), &terms(not_null())).is_unadmitted());
}

// proves: R-1
#[test]
fn a_stored_column_is_checked_and_an_ephemeral_one_does_not_exist() {
    for (kind, result, why) in [
        ("", Running, None),
        ("MATERIALIZED", Running, None),
        ("EPHEMERAL", NotRun, Some("the candidate has no column `id`")),
    ] {
        let audit =
            judged(&terms(not_null()), &answer(|it| it.table.columns[0].kind = kind.to_owned().into()));
        assert_eq!(audit.checked.results[0].result, result, "{kind}");
        assert_eq!(audit.not_run.get("c").map(String::as_str), why);
    }
}

#[test]
fn a_first_publication_shows_its_rows_and_no_previous_ones() {
    let change = judged(&terms(Test::Identical), &answer(|it| it.target = None)).change;
    assert_eq!((change.rows, change.previous_rows), (10, None));
}

// proves: R-2, V-4
#[test]
fn only_the_members_that_were_bound_must_have_the_candidate() {
    let mut answer = answer(|_| {});
    answer.replicas.pop();
    answer.failures.push(("h2".into(), ReadFailure::NoTable));
    let code = |shards: &[u32]| judged_on(shards, &terms(not_null()), &answer).err().map(|it| it.code);
    assert_eq!(code(&[1]), None);
    assert_eq!(code(&[1, 1]), Some(ErrorCode::CandidateNotConverged));
}

// proves: Y-21
#[test]
fn only_a_rebuild_adds_up_the_plain_copies_of_the_target() {
    let rebuild = Some(Digest::of_bytes(b"rebuild"));
    for (rebuild, engine, rows) in
        [(rebuild, "MergeTree", 40), (rebuild, "ReplicatedMergeTree", 20), (None, "MergeTree", 20)]
    {
        let answer = answer(|it| it.target.as_mut().unwrap().engine = engine.into());
        let audit = judged(&CheckTerms { rebuild, ..terms(Test::Identical) }, &answer);
        assert_eq!(audit.change.previous_rows, Some(rows), "{engine}, {rebuild:?}");
    }
}

// proves: R-1
#[test]
fn a_table_that_shrinks_too_much_is_told_its_limit() {
    let audit = measured(terms(Test::MaxShrinkPercent(49)), &answer(|_| {}), Ok(vec![(10, 0), (20, 0)]));
    assert_eq!(
        audit.findings[0].message,
        "check c: 10 rows fewer than the live table, over the limit of 49%"
    );
}

// proves: R-1
#[test]
fn the_last_replica_of_a_group_is_compared_too() {
    let audit = measured(terms(Test::ReplicasAgree), &answer(|_| {}), Ok(vec![(10, 7), (10, 8)]));
    assert_eq!((audit.checked.results[0].result, audit.checked.results[0].count), (Failed, 1));
}

// proves: R-2
#[test]
fn a_check_of_partitions_reads_the_rest_of_the_target_too() {
    let rest = Rest { target: name("t"), replaced: vec!["2026".into()] };
    for (partitions, rest) in [(Vec::new(), None), (rest.replaced.clone(), Some(rest))] {
        let audit = judged(&CheckTerms { partitions, ..terms(not_null()) }, &answer(|_| {}));
        let source = Source { table: name("t__pub_1"), merged: false, rest };
        assert_eq!(audit.jobs[0].queries[0].scan, Scan::Nulls(source, vec!["id".into()]));
    }
}

// proves: R-3
#[test]
fn the_rows_that_the_check_user_sees_are_counted_without_final() {
    let audit = judged(&terms(sql()), &merging());
    assert_eq!(audit.jobs[0].queries[1].scan, Scan::Rows(Source::new(name("t__pub_1"), false)));
}

// proves: R-1
#[test]
fn a_scan_must_read_every_row_that_no_merge_can_have_removed() {
    let of_partitions = || CheckTerms { partitions: vec!["2026".into()], ..terms(not_null()) };
    let plain = answer(|_| {});
    for (terms, answer, readings, wanted) in [
        (terms(not_null()), &plain, vec![(9, 0)], NotRun),
        (terms(not_null()), &merging(), vec![(9, 0)], Passed),
        (of_partitions(), &plain, vec![(9, 0)], NotRun),
        (of_partitions(), &plain, vec![(10, 0)], Passed),
        (of_partitions(), &plain, vec![(11, 0)], Passed),
        // The rows that the author's query returns do not make up for a hidden one.
        (terms(sql()), &plain, vec![(4, 4), (9, 0)], NotRun),
    ] {
        let audit = measured(terms, answer, Ok(readings.clone()));
        assert_eq!(audit.checked.results[0].result, wanted, "{readings:?}");
    }
}

// proves: R-1
#[test]
fn only_a_network_error_of_a_query_that_may_leave_its_server_waits_for_a_connection() {
    for (test, code, lacks) in
        [(sql(), NETWORK_ERROR, true), (sql(), 395, false), (not_null(), NETWORK_ERROR, false)]
    {
        let audit = measured(terms(test.clone()), &answer(|_| {}), Err(server_failure(code)));
        assert_eq!(audit.lacks_connection, lacks, "{test:?}, {code}");
    }
}

// proves
#[test]
fn a_failed_query_is_blamed_on_whoever_wrote_and_ran_it() {
    let code = |code| ReadFailure::NoAnswer(Silence::Server(code));
    for (test, failure, severity, words) in [
        (not_null(), ReadFailure::Lacks(SYNTAX_ERROR), Block, "names something unknown"),
        (sql(), ReadFailure::Lacks(47), Block, "names something unknown"),
        (sql(), ReadFailure::NoTable, Block, "a table or database that does not exist"),
        (sql(), code(UNKNOWN_QUERY_PARAMETER), Block, "only the parameters"),
        (sql(), ReadFailure::Credentials, Block, "checkUser's name or password"),
        (not_null(), ReadFailure::Credentials, Block, "auth.secretRef"),
        (not_null(), ReadFailure::AccessDenied, Block, "the operator's user lacks"),
        (sql(), ReadFailure::Forbidden, Block, "not read-only"),
        (sql(), code(395), Block, "(FUNCTION_THROW_IF_VALUE_IS_NON_ZERO) on h1"),
        (sql(), code(394), Wait, "(QUERY_WAS_CANCELLED) on h1"),
    ] {
        let audit = measured(terms(test), &answer(|_| {}), Err(Unmeasured::Query("h1".into(), failure)));
        let finding = &audit.findings[0];
        assert!(finding.severity == severity && finding.message.contains(words), "{finding:?}");
    }
}

// proves: R-4
#[test]
fn approvals_that_cannot_be_listed_are_not_called_missing() {
    for (approvals_unread, words) in [(false, "waiting for a person"), (true, "not been able to list")] {
        let terms = CheckTerms { approval: ApprovalNeed::Always, approvals_unread, ..CheckTerms::default() };
        let finding = &judged(&terms, &answer(|_| {})).findings[0];
        assert!(finding.message.contains(words), "{finding:?}");
    }
}
