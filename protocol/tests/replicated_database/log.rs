//! P-6: what the nodes of a `Replicated` database prove.

#![allow(clippy::unwrap_used, clippy::panic)] // the helpers are part of the tests

use crate::support::build;
use publication_protocol::observation::backlog::EntryState;
use publication_protocol::observation::database::{
    DatabaseAnswer, DatabaseAsk, DatabaseLog, DatabaseReplica, DatabaseRow, LocalDatabase, LogEntries,
    LogEntry, NOT_COMMITTED,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::{HostResult, QueueDoubt, QueueView};
use publication_protocol::record::Record;
use publication_protocol::types::finding::Severity;
use publication_protocol::types::phase::Phase;

pub const PATH: &str = "/databases/db";
pub const COMMITTED: &[&str] = &["active", "committed", "finished", "synced"];
const TRYING: &[&str] = &["active", "finished", "synced", "try"];
pub const ABANDONED: &[&str] = &["active", "finished", "synced"];

pub fn local(n: u32, engine_full: &str) -> LocalDatabase {
    let macros =
        [("shard", "01".to_owned()), ("replica", format!("r{n}")), ("root", "/databases/{database}".into())];
    let macros = macros.into_iter().chain([("endless", "{endless}".into())]);
    let row = DatabaseRow {
        name: "db".into(),
        uuid: format!("uuid-{n}"),
        engine_full: engine_full.into(),
        macros: macros.map(|(name, value)| (name.to_owned(), value)).collect(),
    };
    LocalDatabase::of(&build::server(n), &row)
}

pub fn replica(n: u32, pointer: u64) -> DatabaseReplica {
    let active = Some(build::server(n).to_string());
    DatabaseReplica { name: format!("01|r{n}"), host_id: format!("h{n}:9000:uuid-{n}"), pointer, active }
}

/// Healthy replicas with these pointers.
pub fn database(pointers: &[u64], entries: Vec<LogEntry>) -> DatabaseAnswer {
    let server = |n| (build::server(n), local(n, "Replicated('/databases/db', '{shard}', '{replica}')"));
    let replicas = (1..).zip(pointers).map(|(n, pointer)| replica(n, *pointer)).collect();
    DatabaseAnswer {
        replicas: (1..=pointers.len() as u32).map(server).collect(),
        failures: Vec::new(),
        log: Ok(DatabaseLog { keeper_path: PATH.into(), replicas, entries }),
    }
}

pub fn log(answer: &mut DatabaseAnswer) -> &mut DatabaseLog {
    answer.log.as_mut().unwrap()
}

pub fn entry(number: u64, token: &str, query: &str, children: &[&str]) -> LogEntry {
    LogEntry {
        name: build::entry_name(number),
        token: token.into(),
        query: query.into(),
        child_count: children.len() as u64,
        children: children.iter().map(|child| (*child).to_owned()).collect(),
        ..LogEntry::default()
    }
}

fn exchange(number: u64, children: &[&str]) -> LogEntry {
    let token = build::record_in(Phase::Dispatching, 2).payload.dispatches[0].token.clone();
    entry(number, token.as_str(), "EXCHANGE TABLES db.t AND db.t__pub_1", children)
}

fn view_in(record: &Record, answer: &DatabaseAnswer) -> QueueView {
    record.queue_view(record.last_dispatch().unwrap(), &answer.rows(&record.payload.inventory).unwrap())
}

/// Each replica's code; none while it has not finished.
fn results(answer: &DatabaseAnswer) -> Vec<Option<u32>> {
    match view_in(&build::record_in(Phase::Dispatching, 2), answer) {
        QueueView::Terminal { receipt, .. } => receipt.codes.into_values().map(Some).collect(),
        QueueView::InProgress { hosts, .. } => {
            hosts.into_values().map(|result| (result == HostResult::TerminalSuccess).then_some(0)).collect()
        }
        QueueView::Unknown(doubt) => panic!("{doubt:?}"),
    }
}

// proves: P-6
#[test]
fn the_path_is_expanded_as_the_server_expands_it() {
    let path = |engine: &str| local(1, engine).location().map(|found| found.keeper_path.clone());
    for (arguments, expanded) in [
        ("'/a/b/'", "/a/b"),
        ("'a/{uuid}'", "/a/uuid-1"),
        ("'{root}/{shard}'", "/databases/db/01"),
        (r"'/it\'s'", "/it's"),
    ] {
        let engine = format!("Replicated({arguments}, '{{shard}}', '{{replica}}') SETTINGS logs_to_keep = 5");
        assert_eq!(path(&engine).as_deref(), Some(expanded));
    }
    for arguments in ["'/{unknown}'", "'/{endless}'", "'/{open'", "'auxiliary:/a'", "concat('/', 'a')"] {
        assert_eq!(
            local(1, &format!("Replicated({arguments}, 's', 'r')")),
            LocalDatabase::Unlocated,
            "{arguments}"
        );
    }
    assert_eq!((local(1, "Atomic"), local(1, "")), (LocalDatabase::Other, LocalDatabase::Other));
}

// proves: P-6
#[test]
fn a_replica_has_finished_when_its_pointer_has_passed_a_committed_entry() {
    let with = |pointers: &[u64], children| results(&database(pointers, vec![exchange(7, children)]));
    assert_eq!(with(&[7, 6], COMMITTED), [Some(0), None]);
    assert_eq!(with(&[9, 7], COMMITTED), [Some(0), Some(0)]);
    assert_eq!(with(&[9, 9], TRYING), [None, None]);
    assert_eq!(with(&[9, 6], ABANDONED), [Some(NOT_COMMITTED); 2]);
}

// proves: P-6
#[test]
fn the_pointer_of_a_replica_that_does_not_follow_the_log_proves_nothing() {
    type Change = fn(&mut DatabaseAnswer);
    let changes: [Change; 5] = [
        |answer| log(answer).replicas[1].active = None,
        |answer| log(answer).replicas[1].active = Some(build::server(9).to_string()),
        |answer| log(answer).replicas[1].host_id = "h2:9000:uuid-9".into(),
        |answer| answer.replicas[1].1 = local(2, "Replicated('/other', '{shard}', '{replica}')"),
        |answer| drop(answer.replicas.pop()),
    ];
    for (at, change) in changes.into_iter().enumerate() {
        let mut answer = database(&[7, 7], vec![exchange(7, COMMITTED)]);
        change(&mut answer);
        assert_eq!(results(&answer), [Some(0), None], "change {at}");
        assert!(answer.admit("database: db", &build::inventory(2)).is_err(), "change {at}");
    }
}

// proves: P-6
#[test]
fn an_entry_that_is_being_committed_or_trimmed_does_not_pass_for_an_abandoned_one() {
    let committing = LogEntry { child_count: 4, ..exchange(7, ABANDONED) };
    for entry in [committing, exchange(7, &["finished", "synced"])] {
        assert_eq!(results(&database(&[7, 7], vec![entry])), [None, None]);
    }
}

// proves: P-6, D-3, D-5
#[test]
fn there_must_be_exactly_one_entry_with_the_statement_that_was_sent() {
    let record = build::record_in(Phase::Dispatching, 2);
    let seen = |entries| view_in(&record, &database(&[9, 9], entries));
    let twice = vec![exchange(7, ABANDONED), exchange(8, COMMITTED)];
    assert_eq!(seen(twice), QueueView::Unknown(QueueDoubt::SeveralEntries));
    assert_eq!(seen(vec![]), QueueView::Unknown(QueueDoubt::NotFound));
    for query in ["EXCHANGE TABLES db.t AND db.t__pub_2", "EXCHANGE TABLES db.t AND db.t__pub_1 ON CLUSTER c"]
    {
        let other = LogEntry { query: query.into(), ..exchange(7, COMMITTED) };
        assert_eq!(seen(vec![other]), QueueView::Unknown(QueueDoubt::ForeignStatement));
    }
    let escaped = database(&[9], vec![entry(7, "token", r"DROP TABLE IF EXISTS `a\\\\b\'c`", COMMITTED)]);
    assert_eq!(escaped.rows(&build::inventory(1)).unwrap()[0].query, r"DROP TABLE IF EXISTS `a\\b'c`");
}

// proves: P-6, J-4
#[test]
fn after_a_rebound_an_entry_is_judged_on_the_present_replicas() {
    let mut record = build::record_in(Phase::Dispatching, 2);
    record.payload.dispatches[0].hosts = Some(vec!["h1:9000".into(), "gone:9000".into()]);
    let view = view_in(&record, &database(&[7, 7], vec![exchange(7, COMMITTED)]));
    assert!(matches!(view, QueueView::Terminal { .. }), "{view:?}");
}

// proves: P-6, N-7
#[test]
fn the_replicas_of_the_database_must_be_those_of_the_cluster() {
    let admit = |change: fn(&mut DatabaseAnswer)| {
        let mut answer = database(&[3, 3], vec![]);
        change(&mut answer);
        answer.admit("database: db", &build::inventory(2))
    };
    assert_eq!(admit(|_| {}).unwrap().keeper_path, PATH);
    let refused = |change, severity, message: &str| {
        let findings = admit(change).unwrap_err();
        assert_eq!(
            (findings.len(), findings[0].severity, findings[0].message.as_str()),
            (1, severity, message)
        );
        assert!(findings[0].remedy.is_some());
    };
    refused(
        |answer| log(answer).replicas.push(replica(3, 3)),
        Severity::Block,
        "database: db also has replica 'r3' of shard '01' at h3:9000, which is not in cluster c",
    );
    refused(
        |answer| answer.replicas[1].1 = local(2, "Replicated('/other', '{shard}', '{replica}')"),
        Severity::Block,
        "database: db has the Keeper path /other on h2:9000 (replica 2), not /databases/db",
    );
    refused(
        |answer| drop(log(answer).replicas.pop()),
        Severity::Block,
        "database: db is replica 'r2' of shard '01' on h2:9000 (replica 2), but /databases/db in Keeper has no such replica of that server",
    );
    refused(
        |answer| log(answer).replicas[0].active = None,
        Severity::Wait,
        "database: db is starting or recovering on h1:9000 (replica 1)",
    );
    let denied = admit(|answer| answer.log = Err(ReadFailure::AccessDenied)).unwrap_err();
    assert!(denied[0].rule == "N-7" && denied[0].remedy.unwrap().contains("system.zookeeper"), "{denied:?}");
}

// proves: P-6, K13
#[test]
fn the_backlog_is_what_each_replica_has_yet_to_apply() {
    let running = LogEntry { running: ["01|r2".to_owned()].into(), ..exchange(5, COMMITTED) };
    let answer = database(&[7, 4], vec![running, exchange(6, ABANDONED), exchange(7, COMMITTED)]);
    let backlog = answer.backlog(&build::inventory(2)).unwrap();
    let found: Vec<_> = backlog.into_iter().map(|row| (row.entry, row.host, row.state)).collect();
    let on_second = |number, state| (build::entry_name(number), "h2".to_owned(), state);
    assert_eq!(found, [on_second(5, EntryState::Active), on_second(7, EntryState::Inactive)]);
}

// proves: P-6
#[test]
fn only_a_replica_that_holds_the_entry_up_is_diagnosed() {
    let blamed = |answer: &DatabaseAnswer| -> Vec<String> {
        let rows = answer.backlog_for(&build::entry_name(5), &build::inventory(2)).unwrap();
        rows.into_iter().filter(|row| row.entry == build::entry_name(5)).map(|row| row.host).collect()
    };
    let trying = LogEntry { running: ["01|r1".to_owned()].into(), ..exchange(5, TRYING) };
    assert_eq!(blamed(&database(&[4, 4], vec![trying])), ["h1"]);
    assert_eq!(blamed(&database(&[9, 3], Vec::new())), ["h2"], "trimmed");
    let mut recovering = database(&[5, 4], vec![exchange(5, COMMITTED)]);
    assert_eq!(blamed(&recovering), ["h2"]);
    log(&mut recovering).replicas[1].active = None;
    assert_eq!(blamed(&recovering), [""; 0]);
}

// proves: P-6
#[test]
fn the_log_is_read_at_the_recorded_path_or_else_where_the_replicas_say() {
    let (mut ask, replicas) = (DatabaseAsk::new("db", LogEntries::NONE), database(&[1], Vec::new()).replicas);
    assert_eq!([ask.path(&[]), ask.path(&replicas)], [None, Some(PATH)]);
    ask.keeper_path = Some("/recorded".into());
    assert_eq!(ask.path(&replicas), Some("/recorded"));
}
