//! The harness's Keeper client, as `make e2e-kind` uses it. ClickHouse Keeper cannot be started here, so a real ZooKeeper
//! runs behind a proxy that differs from it as ClickHouse Keeper 25.8 does:
//!
//! - It ends the connection after a Close, without an answer.
//! - It grants a new session to a client that asks for its old one.
//! - It ends the connection at a `Create2`, which it does not know.
//! - Its answer to the handshake has no read-only flag.

use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use publication_e2e::keeper::{DDL_QUEUE, KEEPER_MAP_PREFIX, Keeper};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::ports;
use publication_e2e::workdir::WorkDir;
use publication_e2e::zookeeper::ZooKeeper;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use zookeeper_client as zk;

const SOON: Duration = Duration::from_secs(60);

/// Where a request has its operation, and two of the operations.
const OPERATION: std::ops::Range<usize> = 4..8;
const CLOSE: [u8; 4] = (-11_i32).to_be_bytes();
const CREATE_2: [u8; 4] = 15_i32.to_be_bytes();
/// Where a client's handshake has the session that it wants to resume.
const SESSION: std::ops::Range<usize> = 16..24;
/// The length of the answer to a handshake, without the read-only flag.
const GREETING: usize = 36;

#[derive(Debug, Default, Clone, Copy)]
struct Connections {
    open: usize,
    /// How many asked for the session of an earlier connection.
    resumed: usize,
}

struct Proxy {
    address: String,
    connections: Arc<Mutex<Connections>>,
    _zookeeper: ZooKeeper,
    _work: WorkDir,
}

impl Proxy {
    async fn start() -> Self {
        let work = WorkDir::new("like-keeper").unwrap();
        let zookeeper = ZooKeeper::start(work.path()).await.unwrap();
        let listener = TcpListener::bind(ports::loopback(0)).await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let connections = Arc::new(Mutex::new(Connections::default()));
        let (upstream, counts) = (zookeeper.address(), Arc::clone(&connections));
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let (upstream, counts) = (upstream.clone(), Arc::clone(&counts));
                counts.lock().unwrap().open += 1;
                tokio::spawn(async move {
                    // A client that disconnects ends this with an error.
                    let _ = carry(client, &upstream, &counts).await;
                    counts.lock().unwrap().open -= 1;
                });
            }
        });
        Self { address, connections, _zookeeper: zookeeper, _work: work }
    }

    async fn wait(&self, what: &str, done: fn(Connections) -> bool) {
        let look = || async {
            let now = *self.connections.lock().unwrap();
            Ok(Seen::when(done(now), format!("{now:?}")))
        };
        eventually(SOON, what, look).await.unwrap();
    }
}

async fn carry(mut client: TcpStream, upstream: &str, counts: &Mutex<Connections>) -> io::Result<()> {
    let mut server = TcpStream::connect(upstream).await?;
    let mut handshake = receive(&mut client).await?;
    if handshake[SESSION] != [0; 8] {
        counts.lock().unwrap().resumed += 1;
        handshake[SESSION].fill(0);
    }
    send(&mut server, &handshake).await?;
    send(&mut client, &receive(&mut server).await?[..GREETING]).await?;

    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), server.split());
    let requests = async {
        loop {
            let request = receive(&mut from_client).await?;
            if request[OPERATION] == CLOSE || request[OPERATION] == CREATE_2 {
                return Ok(());
            }
            send(&mut to_server, &request).await?;
        }
    };
    tokio::select! {
        ended = requests => ended,
        ended = tokio::io::copy(&mut from_server, &mut to_client) => ended.map(drop),
    }
}

async fn receive(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut message = vec![0; from.read_u32().await? as usize];
    from.read_exact(&mut message).await?;
    Ok(message)
}

async fn send(to: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> io::Result<()> {
    let length = u32::try_from(message.len()).unwrap();
    to.write_all(&[&length.to_be_bytes(), message].concat()).await
}

/// This shows that the proxy has the faults which the other tests are about.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_with_the_defaults_reconnects_after_its_end_and_cannot_create() {
    let proxy = Proxy::start().await;
    let connect = || zk::Client::connect(&proxy.address);
    drop(connect().await.unwrap());
    proxy.wait("the dropped client reconnects again and again", |now| now.resumed >= 3).await;

    let options = zk::CreateMode::Persistent.with_acls(zk::Acls::anyone_all());
    let created = connect().await.unwrap().create("/node", b"", &options).await;
    assert_eq!(created.unwrap_err(), zk::Error::ConnectionLoss);
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_leave_no_client_behind() {
    let proxy = Proxy::start().await;
    let keeper = Keeper::new(proxy.address.clone());
    for _ in 0..20 {
        assert_eq!(keeper.ddl_entries().await.unwrap(), []);
    }
    proxy
        .wait("every connection has ended, and none came back", |now| now.open == 0 && now.resumed == 0)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_created_read_and_deleted() {
    let proxy = Proxy::start().await;
    let keeper = Keeper::new(proxy.address.clone());
    let entry = "version: 1\nquery: DROP TABLE a.b\nhosts: ['h:1']\ninitiator: h:1\n";
    keeper.create(&format!("{DDL_QUEUE}/query-0000000000"), entry).await.unwrap();
    keeper.create(&format!("{DDL_QUEUE}/query-0000000000/finished/h:1"), "0\n").await.unwrap();
    let entries = keeper.ddl_entries().await.unwrap();
    let read: Vec<_> = entries.iter().map(|it| (it.query.as_str(), it.is_terminal_everywhere())).collect();
    assert_eq!(read, [("DROP TABLE a.b", true)]);
    keeper.forget_entries().await.unwrap();
    assert_eq!(keeper.ddl_entries().await.unwrap(), []);

    keeper.create(&format!("{KEEPER_MAP_PREFIX}/map/metadata"), "").await.unwrap();
    keeper.create(&format!("{KEEPER_MAP_PREFIX}/map/data/row"), "value").await.unwrap();
    assert_eq!(keeper.keeper_map_roots().await.unwrap(), ["/map"]);
    let rows = keeper.keeper_map_rows("/map").await.unwrap();
    assert_eq!(rows[0].data, b"value");
    keeper.forget_row("/map", &rows[0]).await.unwrap();
    assert_eq!(keeper.keeper_map_rows("/map").await.unwrap(), []);
}
