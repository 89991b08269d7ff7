//! The screens of `doctor`, from constructed evidence, and what each finding comes to.
#![allow(clippy::unwrap_used, clippy::panic)]

use publication_operator::api::PublicationCluster;
use publication_operator::cli::doctor::judge::{Seen, report};
use publication_operator::cli::doctor::report::{Report, Step, Verdict};
use publication_operator::cli::doctor::screen;
use publication_operator::cli::doctor::selftest::Done;
use publication_operator::cli::output::{Format, render};
use publication_operator::clickhouse::catalog::checkup::Checkup;
use publication_operator::clickhouse::catalog::probe::{ControlTableDefinition, EndpointProbe, ServerProbe};
use publication_operator::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::rights::Right;
use publication_protocol::admission::preflight::{FailedRead, Grant};
use publication_protocol::authority::control_table::{ControlTableBinding, bootstrap_operation};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::observation::backlog::{Backlog, EntryState};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{ClusterRow, Inventory, Replica};
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use publication_protocol::record::VersionedRow;
use publication_protocol::types::identity::{Action, CorrelationToken, Random, RootId, ServerUuid};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const DATABASE: &str = "publication";

fn root() -> RootId {
    RootId::draw(&Random([3; 32]))
}

fn server(n: u32) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).unwrap()
}

fn label(n: u32) -> String {
    format!("ch-{n}.ch:8443")
}

fn object(change: impl FnOnce(&mut Value)) -> PublicationCluster {
    let at = "2026-11-30T12:00:00Z";
    let ready = |kind: &str, reason: &str| json!({"type": kind, "status": "True", "reason": reason, "message": "", "lastTransitionTime": at});
    let mut object = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "PublicationCluster",
        "metadata": {"name": "analytics", "namespace": "platform", "generation": 2},
        "spec": {
            "clusterName": "main", "controlDatabase": DATABASE,
            "members": [{"endpoint": "https://ch-1.ch:8443"}, {"endpoint": "https://ch-2.ch:8443"}],
            "auth": {"secretRef": {"name": "ch-publisher"}},
            "access": [{"databases": [{"name": "shop"}, {"prefix": "mart_"}]}],
            "declare": {"noRetryingProxy": true},
        },
        "status": {
            "observedGeneration": 2, "facadeRoot": root().to_string(),
            "conditions": [ready("FacadeReady", "Agreed"), ready("Ready", "Admitted")],
        },
    });
    change(&mut object);
    serde_json::from_value(object).unwrap()
}

fn view(at: u32) -> Vec<ClusterRow> {
    let row = |n: u32| ClusterRow {
        shard: 1,
        replica: n,
        host: format!("ch-{n}.ch"),
        port: 9000,
        is_local: n == at,
        internal_replication: Some(true),
    };
    vec![row(1), row(2)]
}

fn inventory() -> Inventory {
    let replica =
        |n| Replica { shard: 1, number: n, host: format!("ch-{n}.ch"), port: 9000, server_uuid: server(n) };
    Inventory { cluster: "main".into(), replicas: vec![replica(1), replica(2)] }
}

fn everything() -> Grant {
    Grant {
        grantee: "publisher".into(),
        own: true,
        access: "ALL".into(),
        database: None,
        table: None,
        column: None,
        revoked: false,
        wildcard: false,
    }
}

fn binding_row() -> VersionedRow {
    VersionedRow { row: ControlTableBinding::of(&inventory()).encode(), version: 0 }
}

fn probe(n: u32) -> EndpointProbe {
    let answer = ServerProbe {
        server_uuid: server(n),
        host_name: format!("ch-{n}"),
        tcp_port: 9000,
        version: "26.9.1.1".into(),
        uptime_s: 60,
        view: view(n),
        control_database_engine: Some("Atomic".into()),
        control_tables: vec![ControlTableDefinition::expected(DATABASE, root())],
        ddl_entry_format_version: Some(6),
        ddl_queue_settings: Some("Map(String, String)".into()),
    };
    EndpointProbe { label: label(n), answer: Ok(answer) }
}

fn healthy() -> Seen {
    let answer = |n| ReplicaAnswer {
        server_uuid: server(n),
        server_version: "26.9.1.1".into(),
        view: view(n),
        database_engine: Some("Atomic".into()),
        tables: BTreeMap::new(),
        health: None,
        count: None,
    };
    Seen {
        cluster: "platform/analytics".into(),
        object: Some(object(|_| ())),
        notes: vec![],
        probes: vec![probe(1), probe(2)],
        through: Some(ReplicasAnswer { replicas: vec![answer(1), answer(2)], failures: vec![] }),
        binding: Some(AuthorityRead {
            rows: [1, 2].map(|n| (server(n), Some(binding_row()))).into(),
            ..AuthorityRead::default()
        }),
        checkup: Some(Checkup {
            grants: [1, 2].map(|n| Ok((server(n), vec![everything()]))).into(),
            backlog: Ok(vec![]),
        }),
        ..Seen::default()
    }
}

fn of(seen: &mut Seen, n: usize) -> &mut ServerProbe {
    seen.probes[n - 1].answer.as_mut().unwrap()
}

fn judged(seen: &Seen, verdict: Verdict, code: u8) -> Report {
    let report = report(seen);
    assert_eq!((report.verdict, report.verdict.exit_code()), (verdict, code), "{}", screen::table(&report));
    report
}

#[test]
fn a_healthy_cluster() {
    let report = judged(&healthy(), Verdict::Healthy, 0);
    assert!(report.checks.iter().all(|check| check.level == Level::Ok) && report.unchecked.is_empty());
    insta::assert_snapshot!("healthy", screen::table(&report));
    insta::assert_snapshot!("healthy_summary", screen::summary(&report));
    insta::assert_snapshot!("healthy_json", render(&report, Format::Json, screen::table).unwrap());
    insta::assert_snapshot!("healthy_yaml", render(&report, Format::Yaml, screen::table).unwrap());
}

// proves: B-2
#[test]
fn one_silent_member_blocks_and_none_at_all_cannot_be_told() {
    let mut seen = healthy();
    seen.probes[1].answer = Err(ReadFailure::Unavailable);
    seen.through =
        Some(ReplicasAnswer { replicas: vec![], failures: vec![(label(1), ReadFailure::Unavailable)] });
    seen.binding.as_mut().unwrap().rows.truncate(1);
    seen.binding.as_mut().unwrap().failures.push((label(2), ReadFailure::Unavailable));
    let unread =
        FailedRead { endpoint: label(2), failure: ReadFailure::Unavailable, needs: &[Right::ReadSystem] };
    seen.checkup.as_mut().unwrap().grants[1] = Err(unread);
    insta::assert_snapshot!("unreachable", screen::table(&judged(&seen, Verdict::Blocked, 1)));

    for probe in &mut seen.probes {
        probe.answer = Err(ReadFailure::Unavailable);
    }
    (seen.through, seen.binding, seen.checkup) = (None, None, None);
    insta::assert_snapshot!("nobody", screen::table(&judged(&seen, Verdict::Unknown, 3)));
    for probe in &mut seen.probes {
        probe.answer = Err(ReadFailure::Credentials);
    }
    let report = judged(&seen, Verdict::Blocked, 1);
    assert_eq!(report.checks[0].code, Some("ACCESS_DENIED"));
}

#[test]
fn a_cluster_that_is_being_deleted_takes_nothing_new() {
    let mut seen = healthy();
    seen.object = Some(object(|o| o["metadata"]["deletionTimestamp"] = json!("2026-12-20T12:00:00Z")));
    let report = judged(&seen, Verdict::Blocked, 1);
    assert!(report.checks[0].message.contains("is being deleted"), "{}", screen::table(&report));
}

// proves: B-5, B-6
#[test]
fn a_facade_that_is_gone_blocks_and_one_that_is_to_be_made_is_waited_for() {
    let mut seen = healthy();
    of(&mut seen, 2).control_tables.clear();
    seen.binding.as_mut().unwrap().failures.push((label(2), ReadFailure::NoTable));
    insta::assert_snapshot!("facade_partly", screen::table(&judged(&seen, Verdict::Waiting, 2)));

    of(&mut seen, 1).control_tables.clear();
    let lost = judged(&seen, Verdict::Blocked, 1);
    insta::assert_snapshot!("facade_lost", screen::table(&lost));

    seen.object = Some(object(|o| o["status"] = json!({"observedGeneration": 2})));
    judged(&seen, Verdict::Waiting, 2);

    let mut seen = healthy();
    let other = RootId::draw(&Random([4; 32]));
    of(&mut seen, 2).control_tables = vec![ControlTableDefinition::expected(DATABASE, other)];
    let two = judged(&seen, Verdict::Blocked, 1);
    assert_eq!((two.checks[0].rule, two.checks[0].check), ("B-5", Some("facade")));
}

/// The queue tells why the control table is not there; the object's status may be older, or of another operator.
// proves: B-4, B-6
#[test]
fn a_facade_that_could_not_be_created_says_why() {
    let mut seen = healthy();
    seen.object = Some(object(|o| {
        o["status"] = json!({"observedGeneration": 2, "facadeRoot": root().to_string()});
    }));
    seen.probes.iter_mut().for_each(|probe| probe.answer.as_mut().unwrap().control_tables.clear());
    let read = seen.binding.as_mut().unwrap();
    (read.rows, read.failures) = (vec![], [1, 2].map(|n| (label(n), ReadFailure::NoTable)).into());
    let token = CorrelationToken::draw(bootstrap_operation(root()), Action::Bootstrap, 0, &Random([9; 32]));
    let row = |n: u32, code: Option<i64>| QueueRow {
        entry: "query-0000000003".into(),
        token: token.as_str().to_owned(),
        cluster: "main".into(),
        query: "CREATE".into(),
        host: Some(format!("ch-{n}.ch")),
        port: Some(9000),
        status: Some(if code.is_some() { "Finished" } else { "Active" }.into()),
        exception_code: code,
        exception_text: if code.is_some() { ExceptionText::Some } else { ExceptionText::Null },
    };
    seen.entries = vec![row(1, Some(36)), row(2, Some(36))];
    let report = judged(&seen, Verdict::Blocked, 1);
    let first = &report.checks[0];
    assert_eq!((first.check, first.rule, first.code), (Some("facade"), "B-4", Some("CAPABILITY_MISSING")));
    insta::assert_snapshot!("facade_refused", screen::table(&report));

    seen.entries[1] = row(2, None);
    let report = judged(&seen, Verdict::Waiting, 2);
    let said = report.checks.iter().find(|check| check.check == Some("facade")).unwrap();
    assert!(
        said.message.ends_with("Its CREATE TABLE has not finished on ch-2.ch:9000 (replica 2)"),
        "{said:?}"
    );
}

// proves: B-5, C-13, J-4
#[test]
fn the_binding_is_this_clusters_and_read_alike() {
    let mut seen = healthy();
    seen.binding.as_mut().unwrap().rows[1].1 = None;
    let stale = judged(&seen, Verdict::Waiting, 2);
    assert_eq!(
        (stale.checks[0].rule, stale.checks[0].replicas.as_slice()),
        ("C-13", &["ch-2.ch:9000 (replica 2)".to_owned()][..])
    );

    let mut other = inventory();
    other.replicas.truncate(1);
    let row = VersionedRow { row: ControlTableBinding::of(&other).encode(), version: 3 };
    for (_, found) in &mut seen.binding.as_mut().unwrap().rows {
        *found = Some(row.clone());
    }
    let replaced = judged(&seen, Verdict::Blocked, 1);
    assert_eq!(replaced.checks[0].code, Some("INCOMPLETE_INVENTORY"));
}

// proves: B-1, B-3, B-4
#[test]
fn everything_that_is_wrong_is_said_at_once() {
    let mut seen = healthy();
    of(&mut seen, 1).version = "23.8.1".into();
    of(&mut seen, 2).control_database_engine = Some("Ordinary".into());
    of(&mut seen, 2).ddl_entry_format_version = Some(1);
    of(&mut seen, 2).ddl_queue_settings = None;
    for n in [1, 2] {
        of(&mut seen, n).view[1].shard = 2;
    }
    let rows = seen.through.as_mut().unwrap();
    rows.replicas.iter_mut().for_each(|replica| replica.view[1].shard = 2);
    insta::assert_snapshot!("much_wrong", screen::table(&judged(&seen, Verdict::Blocked, 1)));
    insta::assert_snapshot!("much_wrong_summary", screen::summary(&judged(&seen, Verdict::Blocked, 1)));
}

// proves: B-4, C-4, D-2, K13, K19
#[test]
fn warnings_hold_nothing_up() {
    let mut seen = healthy();
    seen.object = Some(object(|o| {
        o["spec"]["declare"] = json!({});
        o["spec"]["suspend"] = true.into();
    }));
    of(&mut seen, 2).version = "26.8.3.1".into();
    let checkup = seen.checkup.as_mut().unwrap();
    let on = |database: &str, access: &str| Grant {
        access: access.into(),
        database: Some(database.into()),
        ..everything()
    };
    let narrow = vec![
        Grant { access: "CLUSTER".into(), ..everything() },
        Grant { access: "SHOW".into(), ..everything() },
        Grant { access: "READ".into(), ..everything() },
        on(DATABASE, "ALL"),
        on("shop", "SELECT"),
    ];
    checkup.grants[1] = Ok((server(2), narrow));
    let entry = |entry: &str, at: u32, age_s| Backlog {
        entry: entry.into(),
        host: format!("ch-{at}.ch"),
        port: 9000,
        state: EntryState::Active,
        age_s,
    };
    checkup.backlog = Ok(vec![
        entry("query-0000000009", 2, 40),
        entry("query-0000000007", 2, 7_200),
        entry("query-0000000007", 1, 7_200),
    ]);
    insta::assert_snapshot!("warnings", screen::table(&judged(&seen, Verdict::Healthy, 0)));

    let checkup = seen.checkup.as_mut().unwrap();
    checkup.grants[1] = Ok((server(2), vec![on("shop", "ALL")]));
    let lacking = judged(&seen, Verdict::Blocked, 1);
    let first = &lacking.checks[0];
    assert_eq!((first.check, first.code), (Some("grants"), Some("ACCESS_DENIED")));
    for right in [
        "CLUSTER, SHOW TABLES, SHOW DICTIONARIES ON *.*",
        "SELECT, INSERT, ALTER UPDATE, CREATE TABLE ON publication.publication_authority",
        "; run there: GRANT CLUSTER, ",
    ] {
        assert!(first.message.contains(right), "{first:?}");
    }
}

fn step(sql: &str, outcome: &str) -> Step {
    Step { sql: sql.into(), sent_to: "ch-1.ch:9000 (replica 1)".into(), outcome: outcome.into() }
}

fn check(level: Level, check: &'static str, message: &str) -> Note {
    let remedy = (level != Level::Ok).then(|| "Look at the queue.".to_owned());
    Note { check: Some(check), remedy, ..Note::plain(level, "D-3", message.into()) }
}

#[test]
fn a_self_test_says_what_it_ran() {
    let mut seen = healthy();
    let checks = vec![
        check(
            Level::Unknown,
            "self-test: EXCHANGE",
            "EXCHANGE: the response was lost; no entry in the DDL queue",
        ),
        check(Level::Ok, "self-test: clean-up", "the scratch tables were dropped on every replica"),
    ];
    let name =
        |what: &str| format!("`publication`.`publication_selftest_0123456789abcdef0123456789abcdef_{what}`");
    let exchange = format!("EXCHANGE TABLES {} AND {} ON CLUSTER `main`", name("a"), name("b"));
    let steps = vec![
        step(&exchange, "the response was lost; no entry in the DDL queue"),
        step(
            &format!("DROP TABLE IF EXISTS {} ON CLUSTER `main`", name("a")),
            "finished on every replica (query-0000000009)",
        ),
    ];
    seen.self_test = Some(Done { steps, checks });
    let report = judged(&seen, Verdict::Unknown, 3);
    insta::assert_snapshot!("self_test", screen::table(&report));
    let json: Value = serde_json::from_str(&render(&report, Format::Json, screen::table).unwrap()).unwrap();
    assert_eq!(json["selfTest"][0]["sql"], exchange.as_str());
}

#[test]
fn an_object_that_the_operator_has_not_examined() {
    let mut seen = healthy();
    seen.object = Some(object(|o| o["metadata"]["generation"] = 3.into()));
    judged(&seen, Verdict::Waiting, 2);
    let mut refused = |reason: &str| {
        seen.object = Some(object(|o| {
            o["status"]["conditions"][1]["status"] = "False".into();
            o["status"]["conditions"][1]["reason"] = reason.into();
        }));
        judged(&seen, Verdict::Healthy, 0)
    };
    assert_eq!(refused("EndpointUnavailable").checks[0].level, Level::Warn);
    // What the caller may do the operator may not.
    seen.object = Some(object(|o| {
        o["status"]["conditions"][1]["status"] = "False".into();
        let mut stalled = o["status"]["conditions"][1].clone();
        (stalled["type"], stalled["status"]) = ("Stalled".into(), "True".into());
        o["status"]["conditions"].as_array_mut().unwrap().push(stalled);
    }));
    judged(&seen, Verdict::Waiting, 2);
}

#[test]
fn an_object_that_is_not_there() {
    let seen = Seen { cluster: "platform/nowhere".into(), ..Seen::default() };
    judged(&seen, Verdict::Unknown, 3);
}
