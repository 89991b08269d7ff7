//! R-1 to R-3: which queries each check needs, what their answers mean, and what its result is bound to.
#![allow(clippy::unwrap_used)]

use crate::support::build::{self, NEW, OLD};
use crate::support::contents::table;
use publication_protocol::admission::Admitted;
use publication_protocol::admission::checks::{
    Audit, Check, CheckTerms, ContentAnswer, ContentAsk, Measured, Measurement, ReplicaContent, Scan,
    Subject, Test, Unmeasured, audit,
};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::record::CheckOutcome::{self, Failed, NotRun, Passed};
use publication_protocol::record::ReplicaTables;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};

const COLUMNS: [(&str, &str, &str); 3] =
    [("id", "UInt64", ""), ("note", "String", ""), ("twice", "UInt64", "ALIAS")];

/// Replicas 1 to 3 share one Keeper path, and replica 4 has another. Each has 10 new rows and 20 old ones.
fn answer() -> ContentAnswer {
    let mut answer = ContentAnswer::default();
    for number in 1..=4 {
        let mut content = ReplicaContent::default();
        (content.table, content.target) = (table(NEW, 10, &COLUMNS), Some(table(OLD, 20, &COLUMNS)));
        content.keeper_path = if number < 4 { "/a" } else { "/b" }.into();
        answer.replicas.push((build::server(number), content));
    }
    answer
}

fn changed(change: impl Fn(&mut ReplicaContent)) -> ContentAnswer {
    let mut answer = answer();
    answer.replicas.iter_mut().for_each(|(_, content)| change(content));
    answer
}

fn terms(test: Test) -> CheckTerms {
    let mut terms = CheckTerms::default();
    (terms.list, terms.sql_user) = (vec![Check::new("c".into(), test, false)], Some("checker".into()));
    terms
}

fn judged(terms: &CheckTerms, answer: &ContentAnswer) -> Result<Audit, Finding> {
    let (predecessor, desired) = (Some(build::generation(OLD)), build::generation(NEW));
    let bound =
        Admitted::of(build::inventory(4), vec![ReplicaTables { predecessor, desired }; 4], 20).unwrap();
    audit(&Subject::admitted(build::intent().operation, &build::names(), &bound), terms, answer)
}

fn measured(mut terms: CheckTerms, answer: &ContentAnswer, measurement: Measurement) -> Audit {
    let mut measured = Measured::new(judged(&terms, answer).unwrap().binding());
    measured.by_check.insert("c".into(), measurement);
    terms.measured = Some(measured);
    judged(&terms, answer).unwrap()
}

fn result(audit: &Audit) -> (CheckOutcome, u64) {
    (audit.checked.results[0].result, audit.checked.results[0].count)
}

fn id() -> Vec<String> {
    vec!["id".into()]
}

// proves: R-1
#[test]
fn each_row_is_read_once_and_only_unique_crosses_shards() {
    let asked =
        |test: Test, answer: &ContentAnswer| judged(&terms(test), answer).unwrap().jobs.remove(0).queries;
    let servers =
        |test: Test| asked(test, &answer()).into_iter().map(|query| query.server).collect::<Vec<_>>();
    assert_eq!(servers(Test::Unique(id())), [1].map(build::server));
    assert_eq!(servers(Test::NotNull(id())), [1, 4].map(build::server));
    assert_eq!(servers(Test::Sql("SELECT 1".into())), [1, 4, 1, 4].map(build::server));
    assert_eq!(servers(Test::MaxShrinkPercent(0)), [1, 4, 1, 4].map(build::server));
    assert_eq!(servers(Test::ReplicasAgree), [1, 2, 3].map(build::server));
    let unique = |answer: &ContentAnswer| match asked(Test::Unique(id()), answer).remove(0).scan {
        Scan::Duplicates(source, _, cluster) => Some((source.merged, cluster.is_some())),
        _ => None,
    };
    assert_eq!(unique(&answer()), Some((false, true)));
    assert_eq!(unique(&changed(|c| c.keeper_path = "/everywhere".into())), Some((false, false)));
    assert_eq!(
        unique(&changed(|c| c.keeper_path.clear())),
        Some((false, true)),
        "plain tables share nothing"
    );
    assert_eq!(
        unique(&changed(|c| c.table.engine = "ReplicatedReplacingMergeTree".into())),
        Some((true, true))
    );
}

// proves: R-1
#[test]
fn answers_add_up_over_the_groups() {
    for (test, readings, wanted) in [
        (Test::Unique(id()), vec![(20, 0)], (Passed, 0)),
        (Test::Unique(id()), vec![(20, 1)], (Failed, 1)),
        (Test::NotNull(id()), vec![(10, 2), (10, 3)], (Failed, 5)),
        (Test::Sql("SELECT 1".into()), vec![(0, 0), (4, 4), (10, 0), (10, 0)], (Failed, 4)),
        (Test::MaxShrinkPercent(50), vec![(10, 0), (10, 0), (20, 0), (20, 0)], (Passed, 0)),
        (Test::MaxShrinkPercent(49), vec![(10, 0), (10, 0), (20, 0), (20, 0)], (Failed, 20)),
        (Test::MaxShrinkPercent(0), vec![(10, 0), (10, 0), (0, 0), (0, 0)], (Passed, 0)),
        (Test::ReplicasAgree, vec![(10, 7); 3], (Passed, 0)),
        (Test::ReplicasAgree, vec![(10, 8), (10, 7), (10, 7)], (Failed, 1)),
        // A row policy hid a row, and an answer is missing.
        (Test::Sql("SELECT 1".into()), vec![(0, 0), (0, 0), (10, 0), (9, 0)], (NotRun, 0)),
        (Test::Unique(id()), vec![(19, 0)], (NotRun, 0)),
        (Test::Sql("SELECT 1".into()), vec![(0, 0)], (NotRun, 0)),
    ] {
        assert_eq!(result(&measured(terms(test.clone()), &answer(), Ok(readings))), wanted, "{test:?}");
    }
}

// proves: R-1
#[test]
fn schemas_are_compared_without_a_query() {
    let [id, note, twice] = COLUMNS;
    for (columns, compatible, identical) in [
        (vec![id, note, twice], 0, 0),
        (vec![id, note, twice, ("more", "Date", "")], 0, 1),
        (vec![note, id, twice], 0, 2),
        (vec![id, note], 1, 1),
        (vec![("id", "UInt32", ""), note, twice], 1, 1),
        (vec![id, ("note", "String", "MATERIALIZED"), twice], 1, 1),
        (vec![id, ("note", "String", "DEFAULT"), ("twice", "UInt64", "")], 0, 1),
    ] {
        let answer = changed(|c| c.table = table(NEW, 10, &columns));
        let count = |test| result(&judged(&terms(test), &answer).unwrap()).1;
        assert_eq!((count(Test::Compatible), count(Test::Identical)), (compatible, identical), "{columns:?}");
    }
    let answer = changed(|c| c.table = table(NEW, 10, &[("id", "UInt32", ""), ("more", "Date", ""), twice]));
    let change = judged(&terms(Test::Identical), &answer).unwrap().change;
    assert_eq!((change.rows, change.previous_rows), (20, Some(40)));
    assert_eq!(
        [change.added, change.removed, change.changed],
        [["more Date"], ["note String"], ["id UInt64 -> UInt32"]]
    );
    for test in [Test::Compatible, Test::Identical, Test::MaxShrinkPercent(0)] {
        assert!(
            judged(&terms(test), &changed(|c| c.target = None)).unwrap().is_passed(),
            "nothing is live yet"
        );
    }
}

// proves: R-1, R-3
#[test]
fn a_check_that_cannot_run_never_passes_whatever_its_severity() {
    let warning = |test| {
        let mut terms = terms(test);
        terms.list[0].warns = true;
        terms
    };
    let server = |code| ReadFailure::NoAnswer(Silence::Server(code));
    let sql = || Test::Sql("SELECT 1".into());
    for (test, failure, severity, words) in [
        (sql(), ReadFailure::Lacks(62), Severity::Block, "not one valid SELECT"),
        (sql(), server(159), Severity::Block, "checks.timeoutSeconds"),
        (sql(), server(241), Severity::Block, "checks.maxMemoryBytes"),
        (sql(), ReadFailure::AccessDenied, Severity::Block, "checkUser lacks a grant"),
        (sql(), server(202), Severity::Wait, "TOO_MANY_SIMULTANEOUS_QUERIES"),
        (Test::Unique(id()), ReadFailure::Credentials, Severity::Block, "cannot query the other shards"),
        (Test::Unique(id()), server(279), Severity::Wait, "cannot reach another"),
        (sql(), server(210), Severity::Wait, "cannot reach another"),
        (Test::NotNull(id()), ReadFailure::Unavailable, Severity::Wait, "h1"),
    ] {
        let audit = measured(warning(test), &answer(), Err(Unmeasured::Query("h1".into(), failure)));
        let finding = &audit.findings[0];
        assert_eq!((result(&audit).0, audit.is_passed()), (NotRun, false));
        assert_eq!((finding.code, finding.severity), (ErrorCode::CheckNotRun, severity), "{failure:?}");
        assert!(finding.message.contains(words), "{}", finding.message);
    }
    let mut without_user = warning(sql());
    without_user.sql_user = None;
    for (terms, words) in [
        (without_user, "needs a checkUser"),
        (warning(Test::NotNull(vec!["a`b".into()])), r"no column `a\`b`"),
    ] {
        let audit = judged(&terms, &answer()).unwrap();
        assert!(
            audit.jobs.is_empty() && !audit.is_passed() && audit.not_run["c"].contains(words),
            "{audit:?}"
        );
    }
}

// proves: R-1, R-3
#[test]
fn no_query_is_sent_for_hidden_rows_or_an_alias() {
    let filtered = changed(|c| c.rows_in_parts = 11);
    for (test, answer, words) in [
        (Test::NotNull(id()), &filtered, "a row policy hides rows"),
        (Test::Sql("SELECT 1".into()), &filtered, "a row policy hides rows"),
        (Test::Unique(vec!["twice".into()]), &answer(), "use an sql check for an ALIAS column"),
    ] {
        let audit = judged(&terms(test), answer).unwrap();
        assert!(audit.jobs.is_empty() && audit.not_run["c"].contains(words), "{audit:?}");
    }
    assert!(judged(&terms(Test::Identical), &filtered).unwrap().is_passed());
}

// proves: R-2
#[test]
fn results_are_bound_to_what_merges_and_writers_to_the_target_cannot_change() {
    let binding = |answer: &ContentAnswer| judged(&terms(Test::Identical), answer).unwrap().binding();
    let voiding: [fn(&mut ReplicaContent); 5] = [
        |c| c.version.push('1'),
        |c| c.table.rows -= 1,
        |c| c.table.uuid.push('1'),
        |c| c.target.as_mut().unwrap().uuid.push('1'),
        |c| c.other_tables.push('1'),
    ];
    for (at, change) in voiding.into_iter().enumerate() {
        assert_ne!(binding(&changed(change)), binding(&answer()), "change {at}");
    }
    assert_eq!(binding(&changed(|c| c.target.as_mut().unwrap().rows += 1)), binding(&answer()));
    let merging =
        |rows| changed(|c| (c.table.engine, c.table.rows) = ("ReplicatedSummingMergeTree".into(), rows));
    assert_eq!(binding(&merging(10)), binding(&merging(9)));
}

// proves: R-2
#[test]
fn one_replica_speaks_for_its_group_only_when_all_have_its_version() {
    let code = |answer: &ContentAnswer| judged(&terms(Test::Identical), answer).map(drop).map_err(|f| f.code);
    let behind = |replica: usize| {
        let mut answer = answer();
        answer.replicas[replica].1.version = "older".into();
        answer
    };
    assert_eq!(code(&behind(2)), Err(ErrorCode::CandidateNotConverged));
    assert_eq!(code(&behind(3)), Ok(()), "another shard has other parts");
    let mut short = answer();
    short.replicas.pop();
    assert_eq!(code(&short), Err(ErrorCode::EndpointUnavailable));
}

// proves: R-2
#[test]
fn every_table_that_a_query_may_name_is_watched() {
    let sql = "SELECT 1 FROM t JOIN crm.`our customers` USING id JOIN countries USING c";
    let words = ContentAsk::new(&build::names(), &terms(Test::Sql(sql.into()))).words;
    assert!(["crm", "our customers", "countries"].iter().all(|name| words.contains(*name)), "{words:?}");
    assert!(words.contains(build::TARGET), "another database may have a table of that name");
}
