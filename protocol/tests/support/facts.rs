//! Preflight facts of replicas with nothing in the way.

use super::build::{CANDIDATE, OLD, TARGET, admissible, generation, names, server};
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::{
    Accepted, DependentKind, Grant, Limits, PreflightAnswer, PreflightAsk, ReplicaFacts, ReplicaSet, Subject,
    TableUse,
};
use publication_protocol::admission::{Admitted, admit};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RowExpectation;

pub fn table(database: &str, table: &str) -> TableName {
    TableName { database: database.into(), table: table.into() }
}

/// A grant of the operator's user on everything.
pub fn granted(access: &str) -> Grant {
    Grant {
        grantee: "publisher".into(),
        own: true,
        access: access.into(),
        database: None,
        table: None,
        column: None,
        revoked: false,
        wildcard: false,
    }
}

/// Replica `at` of `members`; the names that are there are the target (if wanted) and the candidate.
pub fn facts(replicas: u32, at: u32, target: bool) -> ReplicaFacts {
    let names = if target { vec![TARGET, CANDIDATE] } else { vec![CANDIDATE] };
    ReplicaFacts {
        server_uuid: server(at),
        server_version: "25.8".into(),
        definitions: vec![],
        configured: vec![],
        tables: names
            .iter()
            .map(|name| TableUse {
                has_detached_parts: false,
                name: (*name).into(),
                bytes: 1_000,
                loading_dependents: vec![],
            })
            .collect(),
        policies: vec![],
        grants: vec![granted("ALL")],
        same_path: vec![table("db", CANDIDATE)],
        below_target: vec![],
        replicas: names
            .iter()
            .map(|name| ReplicaSet {
                table: (*name).into(),
                own: format!("r{at}"),
                total: replicas.into(),
                names: (1..=replicas).map(|n| format!("r{n}")).collect(),
            })
            .collect(),
        limits: Limits {
            drop_bytes_max: 50_000,
            checks_loading: true,
            checks_references: false,
            entry_format: Some(5),
        },
    }
}

pub fn unobstructed(replicas: u32, target: bool) -> PreflightAnswer {
    PreflightAnswer {
        replicas: (1..=replicas).map(|at| facts(replicas, at, target)).collect(),
        failures: vec![],
        control_table: table("publication", "publication_authority"),
        backlog: vec![],
    }
}

/// The path that is asked for must be the candidate's.
pub fn is_of_candidate(ask: &PreflightAsk) -> bool {
    ask.candidate == CANDIDATE && ask.zookeeper_path != generation(OLD).zookeeper_path && !ask.backlog
}

fn bound(target: bool) -> Admitted {
    let mut answer = admissible(2);
    if !target {
        answer.replicas.iter_mut().for_each(|m| {
            m.tables.insert(TARGET.into(), TableFact::Absent);
        });
    }
    admit(&names(), RowExpectation::Exact(10), false, &Terms::default(), &answer).expect("admitted")
}

/// What is found of two replicas once the facts are changed.
pub fn judged(
    target: bool,
    accepted: &[DependentKind],
    change: impl Fn(&mut PreflightAnswer),
) -> Vec<Finding> {
    let dependents = accepted.iter().copied().collect();
    judged_with(target, &Accepted { dependents, ..Accepted::default() }, change)
}

/// The same where the platform accepts that.
pub fn judged_with(target: bool, accepted: &Accepted, change: impl Fn(&mut PreflightAnswer)) -> Vec<Finding> {
    let mut answer = unobstructed(2, target);
    change(&mut answer);
    let mut terms = super::build::terms();
    terms.accepts_stale_views = true;
    judged_under(target, accepted, &terms, &answer)
}

pub fn judged_under(
    target: bool,
    accepted: &Accepted,
    terms: &Terms,
    answer: &PreflightAnswer,
) -> Vec<Finding> {
    Subject::of(&bound(target)).under(RowExpectation::Exact(10), terms).judge(&names(), accepted, answer)
}

pub fn one(findings: Vec<Finding>) -> Finding {
    let [finding] = <[Finding; 1]>::try_from(findings).unwrap_or_else(|found| panic!("{found:?}"));
    finding
}

pub fn says(finding: &Finding, named: &[&str]) {
    for name in named {
        assert!(finding.message.contains(name), "{name} in {}", finding.message);
    }
}

/// How the second replica is named to people.
pub const SECOND: &str = "h2:9000 (replica 2)";
