//! A server made of bytes: it counts connections and requests, and answers as its script says.

#![allow(clippy::unwrap_used, dead_code)]

use publication_operator::clickhouse::{Connection, ConnectionSpec, Endpoint, Timeouts, TlsMaterial};
use publication_protocol::admission::Terms;
use publication_protocol::driver::intent::Intent;
use publication_protocol::record::{Owner, RawRow};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{Names, RootId, RowExpectation, ServerUuid, plan_digest};
use publication_protocol::types::limits::Deadlines;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpListener;

pub const PASSWORD: &str = "s3cret-of-the-operator";
pub const USER: &str = "publisher-user";

/// What the server does with a connection.
#[derive(Debug, Clone)]
pub enum Script {
    /// Reads one request, writes these bytes, closes.
    Answer(Vec<u8>),
    /// The same, but keeps the connection and answers each further request.
    KeepAlive(Vec<u8>),
    /// Writes these bytes as soon as the head was read, then reads the rest.
    AnswerEarly(Vec<u8>),
    /// Reads one request, closes without a word.
    Swallow,
    /// Closes at once.
    Close,
    /// Writes these bytes at once, then closes.
    Greet(Vec<u8>),
    /// Reads one request and never answers.
    Hang,
    /// Accepts and reads nothing.
    Deaf,
    /// Answers for ever.
    Endless,
}

#[derive(Debug)]
pub struct Server {
    pub port: u16,
    connections: Arc<AtomicU32>,
    requests: Arc<AtomicU32>,
    bytes: Arc<Mutex<Vec<u8>>>,
    task: tokio::task::JoinHandle<()>,
}

impl Drop for Server {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Server {
    pub async fn start(script: Script) -> Self {
        Self::start_with(script, None).await
    }

    pub async fn start_with(script: Script, tls: Option<tokio_rustls::TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (connections, requests) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicU32::new(0)));
        let bytes = Arc::new(Mutex::new(Vec::new()));
        let (connected, requested, seen) =
            (Arc::clone(&connections), Arc::clone(&requests), Arc::clone(&bytes));
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                connected.fetch_add(1, Ordering::SeqCst);
                let (script, requested, seen) = (script.clone(), Arc::clone(&requested), Arc::clone(&seen));
                let tls = tls.clone();
                tokio::spawn(async move {
                    match tls {
                        None => serve(stream, script, &requested, &seen).await,
                        Some(tls) => {
                            let Ok(stream) = tls.accept(stream).await else { return };
                            serve(stream, script, &requested, &seen).await;
                        }
                    }
                });
            }
        });
        Self { port, connections, requests, bytes, task }
    }

    /// Connections and requests so far.
    pub fn counts(&self) -> (u32, u32) {
        (self.connections.load(Ordering::SeqCst), self.requests.load(Ordering::SeqCst))
    }

    /// Everything that arrived.
    pub fn received(&self) -> String {
        String::from_utf8_lossy(&self.bytes.lock().unwrap()).into_owned()
    }
}

async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    script: Script,
    requests: &AtomicU32,
    seen: &Mutex<Vec<u8>>,
) {
    match script {
        Script::Close => {}
        Script::Greet(bytes) => {
            let _ = stream.write_all(&bytes).await;
            let _ = stream.shutdown().await;
            let _ = stream.read_to_end(&mut Vec::new()).await;
        }
        Script::Deaf => std::future::pending().await,
        Script::AnswerEarly(bytes) => {
            read_head(&mut stream, requests, seen).await;
            let _ = stream.write_all(&bytes).await;
            let mut rest = Vec::new();
            let _ = stream.read_to_end(&mut rest).await;
        }
        Script::Answer(bytes) => {
            read_request(&mut stream, requests, seen).await;
            let _ = stream.write_all(&bytes).await;
            let _ = stream.shutdown().await;
        }
        Script::KeepAlive(bytes) => {
            while read_request(&mut stream, requests, seen).await && stream.write_all(&bytes).await.is_ok() {}
        }
        Script::Swallow => {
            read_request(&mut stream, requests, seen).await;
        }
        Script::Hang => {
            read_request(&mut stream, requests, seen).await;
            // Whatever else comes is counted as well.
            read_request(&mut stream, requests, seen).await;
            std::future::pending::<()>().await;
        }
        Script::Endless => {
            read_request(&mut stream, requests, seen).await;
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n").await;
            let chunk = [b"10000\r\n".as_slice(), &[b'x'; 0x10000], b"\r\n"].concat();
            while stream.write_all(&chunk).await.is_ok() {}
        }
    }
}

async fn read_head(
    stream: &mut (impl AsyncRead + Unpin),
    requests: &AtomicU32,
    seen: &Mutex<Vec<u8>>,
) -> Option<String> {
    let mut head = Vec::new();
    let mut byte = [0_u8; 1];
    while !head.ends_with(b"\r\n\r\n") {
        if stream.read(&mut byte).await.unwrap_or(0) == 0 {
            return None;
        }
        if head.is_empty() {
            requests.fetch_add(1, Ordering::SeqCst);
        }
        head.push(byte[0]);
        seen.lock().unwrap().push(byte[0]);
    }
    Some(String::from_utf8_lossy(&head).to_lowercase())
}

async fn read_request(
    stream: &mut (impl AsyncRead + Unpin),
    requests: &AtomicU32,
    seen: &Mutex<Vec<u8>>,
) -> bool {
    let Some(head) = read_head(stream, requests, seen).await else { return false };
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.trim().parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    let whole = stream.read_exact(&mut body).await.is_ok();
    seen.lock().unwrap().extend_from_slice(&body);
    whole
}

/// An answer with a body of the announced length.
pub fn answer(status: &str, headers: &str, body: &str) -> Vec<u8> {
    format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n{headers}\r\n{body}", body.len()).into_bytes()
}

/// One row of these columns and types, as a server answers a read: texts with their length, numbers as they are.
pub fn one_row(columns: &[(&str, &str, &[u8])]) -> Vec<u8> {
    let text = |bytes: &[u8]| [vec![u8::try_from(bytes.len()).unwrap()], bytes.to_vec()].concat();
    let mut body = vec![u8::try_from(columns.len()).unwrap()];
    columns.iter().for_each(|(name, ..)| body.extend(text(name.as_bytes())));
    columns.iter().for_each(|(_, kind, _)| body.extend(text(kind.as_bytes())));
    for (_, kind, value) in columns {
        body.extend(if *kind == "String" { text(value) } else { value.to_vec() });
    }
    [answer_head(body.len()), body].concat()
}

fn answer_head(length: usize) -> Vec<u8> {
    format!("HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n").into_bytes()
}

/// A replica whose record has this payload.
pub fn slot_with(payload: &[u8]) -> Vec<u8> {
    let server = server_uuid();
    one_row(&[
        ("server", "String", server.as_str().as_bytes()),
        ("found", "UInt8", &[1]),
        ("target_key", "String", b"k"),
        ("operation_id", "String", b""),
        ("fence_token", "String", b""),
        ("phase", "String", b""),
        ("dispatch_epoch", "UInt64", &[0; 8]),
        ("payload", "String", payload),
        ("payload_sha256", "String", b""),
        ("version", "Int64", &[0; 8]),
    ])
}

pub fn server_uuid() -> ServerUuid {
    ServerUuid::parse("00000000-0000-0000-0000-000000000001").unwrap()
}

pub fn timeouts() -> Timeouts {
    Timeouts {
        connect: Duration::from_secs(5),
        read: Duration::from_secs(1),
        mutation: Duration::from_secs(1),
        ddl_wait: Duration::from_secs(1),
        ddl_send: Duration::from_secs(1),
    }
}

pub fn spec(url: &str) -> ConnectionSpec {
    let endpoint = Endpoint::parse(url).unwrap();
    let known_servers = BTreeMap::from([(endpoint.label().to_owned(), server_uuid())]);
    ConnectionSpec {
        endpoints: vec![endpoint],
        user: USER.to_owned(),
        password: PASSWORD.to_owned(),
        tls: TlsMaterial::default(),
        timeouts: timeouts(),
        cluster: "main".to_owned(),
        control_database: "control".to_owned(),
        known_servers,
    }
}

pub fn connection(port: u16) -> Arc<Connection> {
    Arc::new(Connection::new(spec(&format!("http://127.0.0.1:{port}"))).unwrap())
}

/// A row of the control table, as far as the adapters care.
pub fn raw_row(payload: &str) -> RawRow {
    RawRow {
        target_key: "k".into(),
        operation_id: "o".into(),
        fence_token: "f".into(),
        phase: "PREPARED".into(),
        dispatch_epoch: 0,
        payload: payload.to_owned(),
        payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
    }
}

/// What an object asks for that wants ten rows under these names.
pub fn intent(names: Names, root: RootId, statement_timeout_ms: u64) -> Intent {
    let rows = RowExpectation::Exact(10);
    Intent {
        operation: Digest::of_bytes(names.target.as_bytes()),
        root,
        rows,
        plan: plan_digest(&names.candidate, rows),
        names,
        owner: Owner {
            kube_uid: "k".into(),
            namespace: "n".into(),
            name: "o".into(),
            uid: "u".into(),
            created_ms: 1,
        },
        declared_internal_replication: false,
        accepted: publication_protocol::admission::preflight::Accepted::default(),
        terms: Terms::unguarded(),
        deadlines: Deadlines { statement_timeout_ms },
        deleted: false,
        deadline_passed: false,
        delay_round_ms: 0,
        suspended: false,
        behind: None,
        witnessed: None,
        changed: false,
        replaces: None,
        publishes: None,
        denied: None,
    }
}
