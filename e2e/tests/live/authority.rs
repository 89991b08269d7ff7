//! The facade's creation, its probe, and compare-and-swap.

use super::{CONTROL, Live, clock, one, random, row, token};
use publication_e2e::cluster::CLUSTER;
use publication_operator::clickhouse::catalog::probe::{ControlTableDefinition, ServerProbe, probe};
use publication_operator::clickhouse::{Authority, BootstrapOutcome, Connection, DistributedDdl};
use publication_protocol::authority::control_table::{ControlTableSeen, FoundControlTable};
use publication_protocol::authority::{Mutation, MutationOutcome, Predicate};
use publication_protocol::driver::ports::{ControlTable, Ddl};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{Inventory, ReplicaView};
use publication_protocol::observation::queue::{HostResult, QueueView, Sought, host_result, view};
use publication_protocol::record::RawRow;
use publication_protocol::sql::parse::{Ddl as Kind, Statement, TableName};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Action, RootId, ServerUuid};
use publication_protocol::types::limits::RECORD_V2_BYTES_MAX;
use std::sync::Arc;

pub fn update(row: &RawRow, version: u64, from: &RawRow) -> Mutation {
    let expected = Predicate {
        version,
        operation_id: from.operation_id.clone(),
        fence_token: from.fence_token.clone(),
        phase: from.phase.clone(),
    };
    Mutation::Update { row: row.clone(), expected }
}

// proves: B-4, B-5, B-6
pub async fn bootstrap_and_probe(live: &Live) {
    let connection = live.connection();
    let root = RootId::draw(&random(7));
    let servers = live.servers();
    let before = probes(&connection).await;
    assert_eq!(before.iter().map(|p| p.server_uuid.clone()).collect::<Vec<_>>(), servers);
    for (member, probe) in live.cluster.members.iter().zip(&before) {
        assert_eq!(probe.tcp_port, member.spec.tcp_port);
        assert_eq!(probe.control_database_engine.as_deref(), Some("Atomic"));
        assert!(probe.ddl_entry_format_version.unwrap() >= 2);
        assert!(probe.control_tables.is_empty());
        assert_eq!(probe.view.len(), 2);
    }
    // The slot cannot be read before the facade is there, and that is said as such.
    let authority = Authority::new(Arc::clone(&connection));
    let read = authority.read_all("facade").await;
    assert!(read.failures.iter().all(|(_, failure)| *failure == ReadFailure::NoTable), "{read:?}");
    assert_eq!(read.failures.len(), 2);

    let ddl = DistributedDdl::new(Arc::clone(&connection), clock());
    let token = token(1, Action::Bootstrap);
    assert_eq!(ddl.bootstrap(&servers[0], root, &token).await, BootstrapOutcome::Answered(None));
    let rows = ddl.scan(CLUSTER, std::slice::from_ref(&token)).await.unwrap();
    assert_eq!(rows.len(), 2, "{rows:?}");
    for found in &rows {
        let result = host_result(found.status.as_deref(), found.exception_code, found.exception_text);
        assert_eq!(result, HostResult::TerminalSuccess, "{found:?}");
        assert!(!found.query.contains("--") && !found.query.contains("/*"));
    }
    let table = TableName { database: CONTROL.into(), table: "publication_authority".into() };
    let statement = Statement { ddl: Kind::CreateIfNotExists { table }, cluster: CLUSTER.into() };
    let inventory = inventory(&before);
    let sought = Sought { token: &token, statement: &statement, bound: None, inventory: &inventory };
    assert!(matches!(view(&rows, sought), QueueView::Terminal { receipt, .. } if receipt.is_success()));
    // A harmless repetition with the same root.
    let again = self::token(2, Action::Bootstrap);
    assert_eq!(ddl.bootstrap(&servers[1], root, &again).await, BootstrapOutcome::Answered(None));
    assert_eq!(ddl.scans(), 1);
    for probe in probes(&connection).await {
        assert_eq!(probe.control_tables, [ControlTableDefinition::expected(CONTROL, root)]);
        assert_eq!(probe.control_tables[0].keeper_root, Some(format!("/publication/{root}")));
    }
}

pub async fn probes(connection: &Connection) -> Vec<ServerProbe> {
    probe(connection).await.into_iter().map(|p| p.answer.unwrap()).collect()
}

pub fn inventory(probes: &[ServerProbe]) -> Inventory {
    let views: Vec<_> = probes
        .iter()
        .map(|p| ReplicaView { server_uuid: p.server_uuid.clone(), rows: p.view.clone() })
        .collect();
    Inventory::agree(CLUSTER, &views, false).unwrap()
}

// proves: C-1, C-2, C-3, C-5, S06
pub async fn compare_and_swap(live: &Live) {
    let authority = Authority::new(live.connection());
    let servers = live.servers();
    let last = servers.last().unwrap();
    let payload = "{\"a\":\"it's \\\\ `q` ? {x:y} \\u0000 таблица\"}";
    let first = row("key", "PREPARED", 0, payload);
    let absent = authority.read_all("key").await;
    assert_eq!(absent.rows, servers.iter().map(|s| (s.clone(), None)).collect::<Vec<_>>());
    // B-5: read in the same answer, whose facade it is.
    let root = Some(RootId::draw(&random(7)));
    let facade = FoundControlTable { database: CONTROL.into(), root, schema_matches: true };
    for (_, seen) in &absent.control_tables {
        assert_eq!(*seen, ControlTableSeen { table: Some(facade.clone()), binding: None });
    }
    assert_eq!(absent.control_tables.len(), servers.len());
    let insert = Mutation::Insert(first.clone());
    assert_eq!(authority.mutate(&servers[0], &insert).await, one(MutationOutcome::Acknowledged));
    // C-2: an existing key is a conflict, on whichever member.
    assert_eq!(authority.mutate(&servers[0], &insert).await, one(MutationOutcome::Conflict));
    assert_eq!(authority.mutate(last, &insert).await, one(MutationOutcome::Conflict));
    let read = authority.read_all("key").await;
    assert!(read.failures.is_empty());
    for (_, found) in &read.rows {
        let found = found.as_ref().unwrap();
        assert_eq!((found.version, &found.row), (0, &first));
    }
    let second = row("key", "DISPATCHING", 1, &format!("{payload}{}", "x".repeat(65_000)));
    let swap = update(&second, 0, &first);
    assert_eq!(authority.mutate(last, &swap).await, one(MutationOutcome::Acknowledged));
    let (server, found) = authority.read_exact(last, "key").await.unwrap();
    let found = found.unwrap();
    assert_eq!((server, found.version, found.row), (last.clone(), 1, second.clone()));
    // C-3: a stale predicate is acknowledged and does nothing.
    assert_eq!(authority.mutate(last, &swap).await, one(MutationOutcome::Acknowledged));
    let (_, found) = authority.read_exact(last, "key").await.unwrap();
    assert_eq!(found.unwrap().version, 1);
    one_wrong_column(&authority, &servers[0], &second, 1).await;
    race(&authority, &servers, &second).await;
    largest_record(&authority, last).await;
}

/// Both statements fit the default `max_query_size` with a payload of the largest size.
async fn largest_record(authority: &Authority, server: &ServerUuid) {
    let [first, second] =
        ["x", "y"].map(|fill| row("large", "PREPARED", 0, &fill.repeat(RECORD_V2_BYTES_MAX)));
    for (mutation, written) in
        [(Mutation::Insert(first.clone()), &first), (update(&second, 0, &first), &second)]
    {
        assert_eq!(authority.mutate(server, &mutation).await, one(MutationOutcome::Acknowledged));
        let found = authority.read_exact(server, "large").await.unwrap().1.unwrap();
        assert!(found.row == *written, "the row is read back as it was written");
    }
}

/// Each column of the predicate counts by itself: the version alone lets nobody in.
async fn one_wrong_column(authority: &Authority, server: &ServerUuid, from: &RawRow, version: u64) {
    let next = row("key", "IN_PROGRESS", 1, "{}");
    let other = Digest::of_bytes(b"another").to_string();
    let wrong = [
        ("operation_id", RawRow { operation_id: other, ..from.clone() }),
        ("fence_token", RawRow { fence_token: "e".repeat(32), ..from.clone() }),
        ("phase", RawRow { phase: "PREPARED".to_owned(), ..from.clone() }),
    ];
    let spoilt = wrong.map(|(column, from)| (column, update(&next, version, &from)));
    let elsewhere = RawRow { target_key: "another".to_owned(), ..next.clone() };
    let swaps = spoilt.into_iter().chain([("target_key", update(&elsewhere, version, from))]);
    for (column, swap) in swaps {
        assert_eq!(authority.mutate(server, &swap).await, one(MutationOutcome::Acknowledged), "{column}");
        let found = authority.read_exact(server, "key").await.unwrap().1.unwrap();
        assert_eq!((found.version, &found.row), (version, from), "{column}");
        assert_eq!(authority.read_exact(server, "another").await.unwrap().1, None, "{column}");
    }
}

/// Many writers, one version: at most one conflict-free winner, and never an unknown outcome.
async fn race(authority: &Authority, servers: &[ServerUuid], from: &RawRow) {
    let rows: Vec<_> = (0..8).map(|n| row("key", "IN_PROGRESS", 1, &format!("{{\"n\":{n}}}"))).collect();
    let swaps: Vec<_> = rows.iter().map(|row| update(row, 1, from)).collect();
    let servers = servers.iter().cycle();
    let sent = swaps.iter().zip(servers).map(|(swap, server)| authority.mutate(server, swap));
    let answers = futures::future::join_all(sent).await;
    for answer in &answers {
        assert_eq!(answer.transport_calls, 1);
        assert!(matches!(answer.outcome, MutationOutcome::Acknowledged | MutationOutcome::Conflict));
    }
    let conflicts = answers.iter().filter(|a| a.outcome == MutationOutcome::Conflict).count();
    eprintln!("race: {conflicts} conflicts of {}", answers.len());
    let read = authority.read_all("key").await;
    assert!(read.rows.iter().any(|(_, found)| found.as_ref().unwrap().version == 2), "{read:?}");
}
