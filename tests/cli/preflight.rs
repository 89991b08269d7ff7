//! `plan` says everything at once: what preflight finds stands beside what merely waits.
#![allow(clippy::panic, clippy::unwrap_used)]

use super::support::{CANDIDATE, Records, TARGET, answer, preflighted, server};
use publication_operator::planner::assemble::assemble;
use publication_operator::planner::report::Verdict;
use publication_operator::planner::screen::table as shown;
use publication_operator::presentation::note::Level;
use publication_protocol::admission::preflight::{
    Definition, Grant, Limits, Policy, PreflightAnswer, ReplicaFacts, ReplicaSet, TableUse,
};
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::sql::parse::TableName;

fn name(database: &str, table: &str) -> TableName {
    TableName { database: database.into(), table: table.into() }
}

fn grant(grantee: &str, access: &str) -> Grant {
    Grant {
        grantee: grantee.into(),
        own: grantee == "publisher",
        access: access.into(),
        database: None,
        table: None,
        column: None,
        revoked: false,
        wildcard: false,
    }
}

fn replica(at: u32) -> ReplicaFacts {
    let bears = |table: &str| ReplicaSet {
        table: table.into(),
        own: format!("r{at}"),
        total: 2,
        names: vec!["r1".into(), "r2".into()],
    };
    let is = |name: &str| TableUse {
        has_detached_parts: false,
        name: name.into(),
        bytes: 1_000,
        loading_dependents: vec![],
    };
    ReplicaFacts {
        server_uuid: server(at),
        server_version: "26.9.1.1".into(),
        definitions: vec![],
        configured: vec![],
        tables: vec![is(TARGET), is(CANDIDATE)],
        policies: vec![],
        grants: vec![grant("publisher", "ALL")],
        same_path: vec![name("shop", CANDIDATE)],
        below_target: vec![],
        replicas: vec![bears(TARGET), bears(CANDIDATE)],
        limits: Limits {
            drop_bytes_max: 50_000,
            checks_loading: true,
            checks_references: false,
            entry_format: Some(5),
        },
    }
}

fn clear() -> PreflightAnswer {
    PreflightAnswer {
        replicas: vec![replica(1), replica(2)],
        failures: vec![],
        control_table: name("publication", "publication_authority"),
        backlog: vec![],
    }
}

/// Everything that preflight can find.
fn obstructed() -> PreflightAnswer {
    let mut facts = clear();
    for replica in &mut facts.replicas {
        let text = "CREATE VIEW shop.daily (`id` UInt64) AS SELECT id FROM shop.orders";
        let view =
            Definition { name: name("shop", "daily"), engine: "View".into(), create_query: text.into() };
        replica.definitions.push(view);
    }
    let second = &mut facts.replicas[1];
    second.policies.push(Policy { name: "tenant".into(), table: TARGET.into(), effect: "1".into() });
    let column = Grant {
        database: Some("shop".into()),
        table: Some(TARGET.into()),
        column: Some("id".into()),
        ..grant("analyst", "SELECT")
    };
    second.grants = vec![column, grant("publisher", "SELECT"), grant("publisher", "CLUSTER")];
    second.tables[0].bytes = 60_000;
    second.same_path.push(name("other", "copy"));
    second.replicas[1].total = 3;
    second.replicas[1].names.push("r9".into());
    second.server_version = "26.8.1.1".into();
    facts.backlog = backlog();
    facts
}

/// One entry is unfinished on both replicas; the second has a younger one as well.
fn backlog() -> Vec<Backlog> {
    let of = |entry: &str, host: &str, age_s| Backlog {
        entry: entry.into(),
        host: host.into(),
        port: 9000,
        state: EntryState::Inactive,
        age_s,
    };
    vec![
        of("query-0000000008", "ch-2.ch", 5),
        of("query-0000000007", "ch-2.ch", 70),
        of("query-0000000007", "ch-1.ch", 71),
        of("query-0000000006", "elsewhere", 900),
    ]
}

fn unhealthy() -> ReplicasAnswer {
    let mut replicas = answer(true);
    replicas.replicas[0].health.as_mut().unwrap().queue_size = 3;
    replicas
}

// proves: B-4, B-7, B-8, B-9, K04, K08, K17, K19, K21
#[test]
fn one_thing_that_waits_hides_nothing_that_preflight_finds() {
    let report = assemble(preflighted(&Records::Never, unhealthy(), obstructed()));
    assert_eq!((report.verdict, report.verdict.exit_code()), (Verdict::Blocked, 1));
    for part in [
        "queue_size = 3",
        "view shop.daily reads orders",
        "row policy tenant is on orders",
        "column grant SELECT(id) to analyst",
        "the operator's user lacks",
        "max_table_size_to_drop is 50000",
        "candidate: other.copy on",
        "3 replicas in Keeper",
        "server versions differ",
        "query-0000000007 has been unfinished",
    ] {
        assert!(report.findings.iter().any(|note| note.message.contains(part)), "{part}: {report:?}");
    }
    insta::assert_snapshot!(shown(&report));
}

/// K13: the oldest entry of each replica, named once with those who have it; it holds nothing back.
// proves: D-2
#[test]
fn an_older_entry_is_told_and_holds_nothing_back() {
    for (answer, verdict) in [(answer(true), Verdict::Admissible), (unhealthy(), Verdict::Waiting)] {
        let facts = PreflightAnswer { backlog: backlog(), ..clear() };
        let report = assemble(preflighted(&Records::Never, answer, facts));
        let older: Vec<_> =
            report.findings.iter().filter(|note| note.message.starts_with("DDL queue")).collect();
        let [older] = older.as_slice() else { panic!("{:?}", report.findings) };
        assert_eq!((report.verdict, older.level, older.rule), (verdict, Level::Warn, "D-2"));
        let said = "query-0000000007 has been unfinished on ch-1.ch:9000 (replica 1), ch-2.ch:9000 (replica 2) for 71 s";
        assert!(older.message.contains(said), "{older:?}");
    }
}

/// What is not one generation has no path and no replicas to compare: it is said once, by B-7.
// proves: B-7, B-9
#[test]
fn a_missing_candidate_is_said_once_beside_the_dependents() {
    let mut replicas = answer(true);
    replicas.replicas[1].tables.insert(CANDIDATE.into(), TableFact::Absent);
    replicas.replicas[1].health = None;
    replicas.replicas[1].count = None;
    let mut facts = clear();
    facts.replicas[1].tables.pop();
    facts.replicas[1].replicas.pop();
    facts.replicas[1].policies.push(Policy {
        name: "tenant".into(),
        table: TARGET.into(),
        effect: "1".into(),
    });
    let report = assemble(preflighted(&Records::Never, replicas, facts));
    let codes: Vec<_> = report.findings.iter().filter_map(|note| note.code).collect();
    assert_eq!(codes, ["CANDIDATE_INVALID", "DEPENDENTS_PRESENT"], "{:?}", report.findings);
}
