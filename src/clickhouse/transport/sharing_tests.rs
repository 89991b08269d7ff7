//! Who shares a request with whom.

use super::*;
use crate::clickhouse::{ConnectionSpec, Timeouts};
use futures::future::join_all;
use futures::{join, poll};
use std::pin::pin;
use tokio::sync::Semaphore;

const MISSING: u32 = 404;

fn server(number: u8) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{number:012}")).unwrap()
}

fn spec(user: &str) -> ConnectionSpec {
    ConnectionSpec {
        endpoints: vec![Endpoint::parse("http://replica:8123").unwrap()],
        user: user.into(),
        password: "secret".into(),
        tls: Default::default(),
        timeouts: Timeouts::with_send_deadline(Duration::from_secs(5)),
        cluster: "main".into(),
        control_database: "control".into(),
        known_servers: BTreeMap::new(),
    }
}

fn connect(spec: ConnectionSpec) -> Connection {
    Connection::new(spec).unwrap().for_a_pass()
}

/// It notes the keys of each request, and holds the one with the key 0 until it is opened.
struct Server {
    reads: SharedReads<u32, BTreeSet<u32>>,
    requests: Mutex<Vec<Vec<u32>>>,
    gate: Semaphore,
}

impl Server {
    fn new() -> Self {
        Self { reads: SharedReads::new(), requests: Mutex::default(), gate: Semaphore::new(0) }
    }

    async fn ask(&self, key: u32) -> Result<bool, ReadFailure> {
        self.ask_as(&connect(spec("publisher")), "tables", key).await
    }

    async fn ask_as(&self, connection: &Connection, kind: &str, key: u32) -> Result<bool, ReadFailure> {
        let read = |keys: BTreeSet<u32>| async move {
            self.requests.lock().push(keys.iter().copied().collect());
            if keys.contains(&0) {
                drop(self.gate.acquire().await);
            }
            if keys.contains(&MISSING) { Err(ReadFailure::NoTable) } else { Ok((server(1), keys)) }
        };
        let at = (connection, &connection.endpoints()[0]);
        Ok(self.reads.read(at, kind, [key].into(), read).await?.1.contains(&key))
    }

    fn requests(&self) -> Vec<Vec<u32>> {
        self.requests.lock().clone()
    }
}

/// Polls a future until it waits for something else than its turn on the runtime.
async fn begin(mut future: impl Future + Unpin) {
    for _ in 0..3 {
        assert!(poll!(&mut future).is_pending());
    }
}

// proves: B-13
#[tokio::test]
async fn while_one_read_is_held_31_callers_share_the_next_request() {
    let server = Server::new();
    let (mut first, mut others) = (pin!(server.ask(0)), pin!(join_all((1..32).map(|key| server.ask(key)))));
    begin(&mut first).await;
    begin(&mut others).await;
    assert_eq!(server.requests(), [[0]]);

    server.gate.add_permits(1);
    assert_eq!(join!(first, others), (Ok(true), vec![Ok(true); 31]));
    assert_eq!(server.requests(), [vec![0], (1..32).collect()]);
}

// proves: B-13
#[tokio::test]
async fn nobody_joins_a_request_that_was_sent_even_with_the_same_keys() {
    let server = Server::new();
    let (mut first, mut second) = (pin!(server.ask(0)), pin!(server.ask(0)));
    begin(&mut first).await;
    begin(&mut second).await;
    server.gate.add_permits(1);
    assert_eq!(join!(first, second), (Ok(true), Ok(true)));
    assert_eq!(server.requests(), [[0], [0]]);
}

// proves: B-13
#[tokio::test]
async fn one_callers_error_is_not_the_others() {
    let server = Server::new();
    let answers = join_all([1, MISSING, 2].map(|key| server.ask(key))).await;
    assert_eq!(answers, [Ok(true), Err(ReadFailure::NoTable), Ok(true)]);
    assert_eq!(server.requests()[0], [1, 2, MISSING]);
}

#[tokio::test]
async fn a_read_that_never_ends_holds_nobody_up() {
    let server = Server::new();
    let mut first = pin!(server.ask(0));
    begin(&mut first).await;
    assert_eq!(join!(server.ask(1), server.ask(2)), (Ok(true), Ok(true)));
    assert_eq!(server.requests(), [vec![0], vec![1, 2]]);
}

#[tokio::test]
async fn those_in_the_request_of_a_dropped_caller_read_alone() {
    let server = Server::new();
    let (mut first, mut second) = (Box::pin(server.ask(0)), pin!(server.ask(1)));
    assert!(poll!(&mut first).is_pending() && poll!(&mut second).is_pending());
    begin(&mut first).await;
    drop(first);
    assert_eq!(second.await, Ok(true));
    assert_eq!(server.requests(), [vec![0, 1], vec![1]]);
}

// proves: B-13
#[tokio::test]
async fn another_login_another_kind_and_a_probe_share_nothing() {
    let (server, own) = (Server::new(), connect(spec("publisher")));
    let rotated = connect(ConnectionSpec { password: "new".into(), ..spec("publisher") });
    let (other, probe) = (connect(spec("checker")), Connection::new(spec("publisher")).unwrap());
    let asks =
        [(&own, "tables"), (&own, "parts"), (&rotated, "tables"), (&other, "tables"), (&probe, "tables")];
    join_all((1..).zip(asks).map(|(key, (connection, kind))| server.ask_as(connection, kind, key))).await;
    assert_eq!(BTreeSet::from_iter(server.requests()), (1..=5).map(|key| vec![key]).collect());
}

// proves: B-2, B-13
#[tokio::test]
async fn each_caller_checks_which_server_has_answered() {
    let known_servers = [("replica:8123".to_owned(), server(2))].into();
    let (server, expects_another) =
        (Server::new(), connect(ConnectionSpec { known_servers, ..spec("publisher") }));
    let answers = join!(server.ask(1), server.ask_as(&expects_another, "tables", 2));
    assert_eq!(answers, (Ok(true), Err(ReadFailure::WrongServer)));
    assert_eq!(server.requests(), [[1, 2]]);
}

// proves: B-13
#[tokio::test]
async fn one_slow_read_delays_no_other_kind_and_two_make_the_others_gather() {
    let (server, connection) = (Server::new(), connect(spec("publisher")));
    let mut slow = Box::pin(server.ask_as(&connection, "parts", 0));
    begin(&mut slow).await;
    assert_eq!(server.ask(1).await, Ok(true));
    let mut second = Box::pin(server.ask_as(&connection, "writers", 0));
    begin(&mut second).await;
    let (mut early, mut late) = (Box::pin(server.ask(2)), Box::pin(server.ask(3)));
    begin(&mut early).await;
    begin(&mut late).await;
    server.gate.add_permits(2);
    assert_eq!(futures::join!(slow, second, early, late), (Ok(true), Ok(true), Ok(true), Ok(true)));
    assert_eq!(server.requests(), [vec![0], vec![1], vec![0], vec![2, 3]]);
}
