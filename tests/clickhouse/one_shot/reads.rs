//! B-2: reads are whole, bounded, and passed on only where nobody was reached.

use super::{LOST, SECRET_VALUE, clock, token};
use crate::clickhouse::support::{Script, Server, answer, connection, one_row, server_uuid, slot_with, spec};
use publication_operator::clickhouse::{
    Authority, Connection, ConnectionError, ConnectionSpec, DistributedDdl, Endpoint, ReplicaCatalog,
};
use publication_protocol::driver::ports::{Catalog, ControlTable, Ddl};
use publication_protocol::observation::failure::ReadFailure::{self, NoAnswer};
use publication_protocol::observation::failure::Silence;
use publication_protocol::observation::replicas::{ReplicasAsk, Scope};
use publication_protocol::observation::unread::read_failures;
use std::sync::Arc;
use std::time::{Duration, Instant};

// proves: B-2
#[tokio::test]
async fn a_read_says_that_it_wants_all_or_nothing() {
    let server = Server::start(Script::KeepAlive(answer("500 X", "", LOST))).await;
    Authority::new(connection(server.port)).read_all("k").await;
    let sent = server.received();
    for setting in [
        "skip_unavailable_shards=0",
        "use_hedged_requests=0",
        "connections_with_failover_max_tries=1",
        "max_execution_time=1",
        "timeout_overflow_mode=throw",
        "timeout_overflow_mode_leaf=throw",
        "read_overflow_mode=throw",
        "read_overflow_mode_leaf=throw",
        "result_overflow_mode=throw",
        "group_by_overflow_mode=throw",
        "sort_overflow_mode=throw",
        "set_overflow_mode=throw",
        "join_overflow_mode=throw",
        "distinct_overflow_mode=throw",
        "transfer_overflow_mode=throw",
        "use_query_cache=0",
        "wait_end_of_query=1",
    ] {
        assert!(sent.contains(setting), "{setting} in {sent}");
    }
}

const MEMORY: &str =
    "Code: 241. DB::Exception: s3cret-of-a-row: Memory limit exceeded. (MEMORY_LIMIT_EXCEEDED)\n";
const COLUMN: &str = "Code: 47. DB::Exception: Unknown identifier. (UNKNOWN_IDENTIFIER)\n";
const READ_ONLY: &str = "Code: 164. DB::Exception: Cannot modify a setting in readonly mode. (READONLY)\n";

// proves: B-2
#[tokio::test]
async fn nobody_at_an_endpoint_is_said() {
    let gone = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let connection = Arc::new(Connection::new(spec(&format!("http://{gone}"))).unwrap());
    let read = Authority::new(connection).read_all("k").await;
    assert_eq!(read.failures, [(gone.to_string(), NoAnswer(Silence::Refused))]);
}

// proves: B-2
#[tokio::test]
async fn reads_are_bounded() {
    let truncated = b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nabc".to_vec();
    for (script, expected) in [
        (Script::Hang, NoAnswer(Silence::TimedOut)),
        (Script::Deaf, NoAnswer(Silence::TimedOut)),
        (Script::Swallow, NoAnswer(Silence::Closed)),
        (Script::Answer(truncated), NoAnswer(Silence::Cut)),
        (Script::Answer(b"SSH-2.0-nothing\r\n".to_vec()), NoAnswer(Silence::NotHttp)),
        (Script::KeepAlive(answer("307 X", "Location: /\r\n", "")), NoAnswer(Silence::NotClickHouse(307))),
        (Script::KeepAlive(answer("502 X", "", "<html>")), NoAnswer(Silence::NotClickHouse(502))),
        (Script::KeepAlive(answer("200 OK", "", "garbage")), NoAnswer(Silence::NotClickHouse(200))),
        (Script::KeepAlive(answer("200 OK", "", "")), NoAnswer(Silence::NotClickHouse(200))),
        (Script::KeepAlive(answer("500 X", "", MEMORY)), NoAnswer(Silence::Server(241))),
        (Script::KeepAlive(answer("500 X", "", COLUMN)), ReadFailure::Lacks(47)),
        (Script::KeepAlive(answer("500 X", "", READ_ONLY)), ReadFailure::Forbidden),
        (Script::KeepAlive(answer("500 X", "", LOST)), ReadFailure::KeeperUnavailable),
    ] {
        let server = Server::start(script.clone()).await;
        let started = Instant::now();
        let read = Authority::new(connection(server.port)).read_all("k").await;
        assert_eq!(read.failures, [(format!("127.0.0.1:{}", server.port), expected)], "{script:?}");
        let message = read_failures(&read.failures).unwrap().message;
        assert!(!message.contains("garbage") && !message.contains(SECRET_VALUE), "{message}");
        assert!(started.elapsed() < Duration::from_secs(3), "{script:?}");
        // A success without rows is asked for once more, with the settings against the profiles that cause it.
        let requests = if expected == NoAnswer(Silence::NotClickHouse(200)) { 2 } else { 1 };
        assert_eq!(server.counts().0, requests, "{script:?}");
    }
}

// proves: B-2
#[tokio::test]
async fn a_read_has_as_many_rows_as_the_server_has_sent() {
    for (sent, failure) in [(1, None), (2, Some(NoAnswer(Silence::Cut)))] {
        let mut answer = slot_with(b"{}");
        let header = format!("X-ClickHouse-Summary: {{\"result_rows\":\"{sent}\"}}\r\n");
        let after_the_status = "HTTP/1.1 200 OK\r\n".len();
        answer.splice(after_the_status..after_the_status, header.bytes());
        let server = Server::start(Script::KeepAlive(answer)).await;
        let read = Authority::new(connection(server.port)).read_all("k").await;
        assert_eq!(read.failures.first().map(|(_, failure)| *failure), failure);
    }
}

/// Which read, at which replica; what the text is stays where it is.
// proves: B-2, C-4
#[tokio::test]
async fn a_text_that_is_not_utf_8_is_told_from_garbage() {
    let text = [SECRET_VALUE.as_bytes(), &[0xff, 0xfe]].concat();
    let whole = slot_with(SECRET_VALUE.as_bytes());
    let (of_stored, of_catalogs) = (slot_with(&text), look_with(&text));
    let at = |server: &Server| format!("127.0.0.1:{}", server.port);

    let server = Server::start(Script::KeepAlive(whole)).await;
    let read = Authority::new(connection(server.port)).read_all("k").await;
    assert_eq!((read.failures, read.rows.len()), (vec![], 1), "the same row decodes if it is text");

    let server = Server::start(Script::KeepAlive(of_stored)).await;
    let read = Authority::new(connection(server.port)).read_all("k").await;
    assert_eq!(read.failures, [(at(&server), ReadFailure::NotText("the control table"))]);
    let message = read_failures(&read.failures).unwrap().message;
    assert!(message.contains(&at(&server)) && message.contains("the control table"), "{message}");
    assert!(message.contains("not UTF-8") && !message.contains(SECRET_VALUE), "{message}");

    let server = Server::start(Script::KeepAlive(of_catalogs)).await;
    let ask = ReplicasAsk {
        scope: Scope::Each,
        cluster: "main".into(),
        database: "d".into(),
        names: vec![],
        health_of: None,
        count_of: None,
    };
    let answer = ReplicaCatalog::new(connection(server.port)).replicas(&ask).await;
    assert_eq!(answer.failures, [(at(&server), ReadFailure::NotText("the system tables"))]);
}

/// A look at a replica that has this version and nothing else.
fn look_with(version: &[u8]) -> Vec<u8> {
    let server = server_uuid();
    one_row(&[
        ("of_read", "UInt8", &[u8::MAX]),
        ("about", "String", server.as_str().as_bytes()),
        ("as_json", "String", version),
    ])
}

// proves: D-3, B-2
#[tokio::test]
async fn only_endpoints_without_connection_or_keeper_are_passed_over() {
    let dead = Server::start(Script::Close).await;
    let keeperless = Server::start(Script::KeepAlive(answer("500 X", "", LOST))).await;
    let denied = Server::start(Script::KeepAlive(answer(
        "403 X",
        "",
        "Code: 497. DB::Exception: u: Not enough privileges. (ACCESS_DENIED)\n",
    )))
    .await;
    let never = Server::start(Script::Hang).await;
    let mut spec = spec(&format!("http://127.0.0.1:{}", dead.port));
    for port in [keeperless.port, denied.port, never.port] {
        spec.endpoints.push(Endpoint::parse(&format!("http://127.0.0.1:{port}")).unwrap());
    }
    let connection = Arc::new(Connection::new(spec).unwrap());
    let ddl = DistributedDdl::new(Arc::clone(&connection), clock());
    assert_eq!(ddl.scan("main", &[]).await, Ok(vec![]));
    assert_eq!(ddl.scans(), 0);
    assert_eq!(ddl.scan("main", &[token()]).await, Err(ReadFailure::AccessDenied));
    assert_eq!((ddl.scans(), never.counts().0), (3, 0));
    let ask = ReplicasAsk {
        scope: Scope::Cluster,
        cluster: "main".into(),
        database: "d".into(),
        names: vec![],
        health_of: None,
        count_of: None,
    };
    let answer = ReplicaCatalog::new(connection).replicas(&ask).await;
    let failures: Vec<_> = answer.failures.iter().map(|(_, failure)| *failure).collect();
    assert!(answer.replicas.is_empty());
    use ReadFailure::{AccessDenied, KeeperUnavailable};
    assert_eq!(failures[1..], [KeeperUnavailable, AccessDenied, NoAnswer(Silence::TimedOut)]);
    assert!(matches!(failures[0], NoAnswer(Silence::Closed | Silence::Cut)), "{failures:?}");
}

#[test]
fn endpoints_are_scheme_host_and_port() {
    for (url, label) in [
        ("http://clickhouse-0.ch:8123", "clickhouse-0.ch:8123"),
        ("https://clickhouse-0.ch:8443/", "clickhouse-0.ch:8443"),
        ("https://clickhouse-0.ch", "clickhouse-0.ch:443"),
        ("http://[::1]:8123", "[::1]:8123"),
    ] {
        assert_eq!(Endpoint::parse(url).unwrap().label(), label);
    }
    for url in [
        "",
        "ftp://h:1",
        "http://u:p@h:1",
        "http://h:1/x",
        "http://h:1?a=b",
        "http://h:1#f",
        "h:1",
        "http://",
    ] {
        assert!(Endpoint::parse(url).is_none(), "{url}");
    }
}

#[test]
fn a_connection_needs_distinct_endpoints() {
    let spec = spec("http://h:1");
    let none = ConnectionSpec { endpoints: vec![], ..spec.clone() };
    assert_eq!(Connection::new(none).unwrap_err(), ConnectionError::NoEndpoints);
    let twice =
        ConnectionSpec { endpoints: vec![spec.endpoints[0].clone(), spec.endpoints[0].clone()], ..spec };
    assert_eq!(Connection::new(twice).unwrap_err(), ConnectionError::DuplicateEndpoint);
}
