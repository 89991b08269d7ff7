//! Sends HTTP requests to one server with the `clickhouse` crate. Reads are bounded, and writes and DDL are one-shot calls, which
//! are sent at most once (C-4).
//!
//! Every one-shot call has its own client and its own [`Wire`]: a new connection, no pool, no retry, no redirect. Reads may
//! use the connection of an earlier read. The crate does the HTTP of both kinds of call; what it hides (whether a byte was written, how often it connected) is seen
//! on the wire, and an exception inside of a successful answer is looked for here.

pub(super) mod ask;
pub(super) mod batch;
pub(super) mod connection;
pub mod error;
#[cfg(test)]
mod error_fuzz;
mod header;
pub(in crate::clickhouse) mod heartbeat;
mod idle;
pub(crate) mod long;
mod meter;
mod pace;
pub(super) mod permit;
mod plain_answers;
pub(crate) mod settings;
pub(super) mod sharing;
mod silence;
pub(crate) mod tls;
pub(super) mod wire;

use super::rows::Read;
use super::sql::Sql;
use clickhouse::error::Error as ClientError;
use clickhouse::{Client, QuerySummary, RowOwned, RowRead};
use error::{ServerError, error_response, read_failure};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use idle::{Idle, Line};
use pace::Pace;
use plain_answers::{Pins, PlainAnswers};
use publication_protocol::authority::refusal::ErrorResponse;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::rebuild::candidate::redesign::clue::Clue;
use silence::{silence, without_exception};
use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tracing::instrument::WithSubscriber;
use tracing::subscriber::NoSubscriber;
use wire::{Connector, Gate, Opening, Traffic, Wire};

/// Longest answer of a read. 64 replicas with health, views and tables stay far below.
const READ_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Most rows of a read: a thousand queue entries on as many hosts as a cluster may have, and more. An empty row is a byte or
/// two on the wire, and many times that in memory.
const READ_ROWS_MAX: usize = 100_000;
/// A connection that stays open keeps its buffer, and there are several for each server. The head of an answer must fit into it.
const KEPT_BUFFER_BYTES_MAX: usize = 64 * 1024;
/// Longest answer of a mutation or a distributed statement.
const ONE_SHOT_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// One server's HTTP interface.
#[derive(Clone, PartialEq, Eq)]
pub struct Endpoint {
    url: String,
    label: String,
}

impl Endpoint {
    /// Takes `http://HOST:PORT` or `https://HOST:PORT`, nothing else; none for any other text.
    pub fn parse(url: &str) -> Option<Self> {
        let parsed = url::Url::parse(url).ok()?;
        let bare = parsed.username().is_empty() && parsed.password().is_none();
        let plain =
            matches!(parsed.path(), "" | "/") && parsed.query().is_none() && parsed.fragment().is_none();
        if !(bare && plain && matches!(parsed.scheme(), "http" | "https")) {
            return None;
        }
        let label = format!("{}:{}", parsed.host_str()?, parsed.port_or_known_default()?);
        Some(Self { url: format!("{}://{label}", parsed.scheme()), label })
    }

    /// Host and port: how failures name it.
    pub fn label(&self) -> &str {
        &self.label
    }
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Endpoint({})", self.label)
    }
}

/// How long calls may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// Name look-up, TCP and TLS of one connection.
    pub connect: Duration,
    /// One read, all of it.
    pub read: Duration,
    /// One mutation of the control table, all of it.
    pub mutation: Duration,
    /// How long a server waits for the replicas before it answers a distributed statement.
    pub ddl_wait: Duration,
    /// M: `send_deadline_ms`; after this no byte of a distributed statement leaves.
    pub ddl_send: Duration,
}

impl Timeouts {
    /// The defaults, with the send deadline that follows from the cluster's statement timeout.
    pub fn with_send_deadline(ddl_send: Duration) -> Self {
        Self {
            connect: Duration::from_secs(3),
            read: Duration::from_secs(15),
            mutation: Duration::from_secs(30),
            ddl_wait: Duration::from_secs(5),
            ddl_send,
        }
    }
}

/// Headers that say who asks.
#[derive(Clone)]
pub(super) struct Headers(pub(super) Vec<(&'static str, String)>);

/// What a one-shot call gave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OneShot {
    /// What came back.
    pub answer: Answer,
    /// Connections or requests, whichever is more; anything but 1 is a correctness failure. A call that did not get as far as a connection
    /// counts as one (C-4).
    pub calls: u32,
}

/// The answer of a one-shot call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// Status 200, and the whole body is empty or has only rows.
    Done {
        /// Whether there was no body at all: a mutation has none.
        empty: bool,
    },
    /// The server reported an exception, in full.
    Exception(ServerError),
    /// No byte was written, and none will be.
    NotSent,
    /// Anything else: nothing is known (C-5).
    Broken,
}

/// Calls servers.
pub(super) struct Transport {
    connector: HttpsConnector<HttpConnector>,
    headers: Headers,
    timeouts: Timeouts,
    pace: Pace,
    plain_answers: PlainAnswers,
    /// None: every read has a connection of its own.
    idle: Option<Idle>,
    /// What the last error of a statement or of a long read has pointed to.
    clue: Mutex<Option<Clue>>,
}

impl Transport {
    fn keep_clue(&self, error: &ClientError) {
        let clue = if let ClientError::BadResponse(text) = error { Clue::in_message(text) } else { None };
        *self.clue.lock().unwrap_or_else(PoisonError::into_inner) = clue;
    }

    pub(super) fn new(tls: rustls::ClientConfig, headers: Headers, timeouts: Timeouts) -> Self {
        let mut http = HttpConnector::new();
        http.enforce_http(false);
        http.set_nodelay(true);
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(http);
        Self {
            connector,
            headers,
            timeouts,
            pace: Pace::default(),
            plain_answers: PlainAnswers::default(),
            idle: None,
            clue: Mutex::default(),
        }
    }

    pub(super) fn reuse_connections(&mut self) {
        self.idle = Some(Idle::default());
    }

    pub(super) fn timeouts(&self) -> &Timeouts {
        &self.timeouts
    }

    fn client(&self, endpoint: &Endpoint, wire: &Wire, keep_open: bool, pins: Pins) -> Client {
        let connector =
            Connector { inner: self.connector.clone(), timeout: self.timeouts.connect, wire: wire.clone() };
        let mut http = legacy::Client::builder(TokioExecutor::new());
        if keep_open {
            http.http1_max_buf_size(KEPT_BUFFER_BYTES_MAX);
        }
        let http = http
            .pool_max_idle_per_host(usize::from(keep_open))
            .http1_max_headers(heartbeat::HEADERS_MAX)
            .retry_canceled_requests(false)
            .build(connector);
        let client =
            Client::with_http_client(http).with_url(&endpoint.url).with_setting("wait_end_of_query", "1");
        let client = pins.iter().fold(client, |client, (name, value)| client.with_setting(*name, *value));
        self.headers.0.iter().fold(client, |client, (name, value)| client.with_header(*name, value.clone()))
    }

    /// A read, bounded in time and size. Each attempt gives its rows to a new `C`, as they arrive.
    pub(super) async fn read<T, C>(&self, endpoint: &Endpoint, sql: &Sql) -> Result<C, ReadFailure>
    where
        T: RowOwned + RowRead + Read,
        C: Default + Extend<T>,
    {
        let read = || self.plain_answers.read(endpoint, |pins| self.read_once::<T, C>(endpoint, sql, pins));
        self.pace.read(endpoint.label(), self.timeouts.read, read).await
    }

    async fn read_once<T, C>(&self, endpoint: &Endpoint, sql: &Sql, pins: Pins) -> Result<C, ReadFailure>
    where
        T: RowOwned + RowRead + Read,
        C: Default + Extend<T>,
    {
        if let Some(line) = self.idle.as_ref().and_then(|idle| idle.take(endpoint.label())) {
            line.wire.reopen(READ_BYTES_MAX);
            match self.read_on::<T, C>(line, endpoint, sql).await {
                // The server closed the idle connection just as it was taken.
                Err(ReadFailure::NoAnswer(Silence::Closed)) => {}
                rows => return rows,
            }
        }
        let wire = Wire::of_rows(READ_BYTES_MAX);
        let client = settings::read(self.timeouts.read, self.timeouts.ddl_wait)
            .into_iter()
            .fold(self.client(endpoint, &wire, self.idle.is_some(), pins), |client, (name, value)| {
                client.with_setting(name, value)
            })
            .with_setting(settings::JSON_NUMBERS.0, settings::JSON_NUMBERS.1);
        self.read_on::<T, C>(Line { client, wire }, endpoint, sql).await
    }

    async fn read_on<T, C>(&self, line: Line, endpoint: &Endpoint, sql: &Sql) -> Result<C, ReadFailure>
    where
        T: RowOwned + RowRead + Read,
        C: Default + Extend<T>,
    {
        let rows = quietly(all_rows::<T, C>(&line.client, sql)).await;
        let traffic = line.wire.seal();
        if traffic.refused {
            return Err(ReadFailure::NoAnswer(without_exception(traffic.opening)));
        }
        let rows = rows.map_err(|error| failure(&error, T::OF, traffic.opening))?;
        if let Some(idle) = &self.idle {
            idle.keep(endpoint.label(), line);
        }
        Ok(rows)
    }

    /// One connection, one request, whole body, within `deadline`. After the return no byte leaves any more (C-4).
    pub(super) async fn one_shot(
        &self,
        endpoint: &Endpoint,
        sql: &Sql,
        settings: Vec<(&str, String)>,
        deadline: Duration,
        gate: Option<Gate>,
    ) -> (OneShot, Option<ErrorResponse>) {
        // The read that follows must show which server a new connection to this endpoint reaches (B-2, C-3).
        if let Some(idle) = &self.idle {
            idle.close(endpoint.label());
        }
        let wire = Wire::new(ONE_SHOT_BYTES_MAX, gate);
        let pins = self.plain_answers.pins(endpoint);
        let client =
            settings.into_iter().fold(self.client(endpoint, &wire, false, pins), |client, (name, value)| {
                client.with_setting(name, value)
            });
        let result = tokio::time::timeout(deadline, quietly(whole_body(&client, sql))).await;
        let traffic = wire.seal();
        if let Ok(Err(error)) = &result {
            self.keep_clue(error);
        }
        let response = match (&result, traffic.opening) {
            // After status 200 the statement had started.
            (Ok(Err(ClientError::BadResponse(text))), Opening::Http(400..)) => error_response(text),
            _ => None,
        };
        let answer = match result {
            Ok(Ok(body)) => judge(&body),
            Ok(Err(error)) => exception(&error).map_or(Answer::Broken, Answer::Exception),
            Err(_) => Answer::Broken,
        };
        let answer = if traffic.written == 0 { Answer::NotSent } else { answer };
        (OneShot { answer, calls: calls(traffic) }, response)
    }
}

/// The crate logs what servers say, and that may quote names, values and SQL.
async fn quietly<F: Future>(call: F) -> F::Output {
    call.with_subscriber(NoSubscriber::new()).await
}

async fn all_rows<T: RowOwned + RowRead, C: Default + Extend<T>>(
    client: &Client,
    sql: &Sql,
) -> Result<C, ClientError> {
    let mut cursor = client.query_raw(sql.text()).fetch::<T>()?;
    let (mut rows, mut count) = (C::default(), 0);
    while let Some(row) = cursor.next().await? {
        if count == READ_ROWS_MAX {
            return Err(ClientError::Unsupported("too many rows".to_owned()));
        }
        rows.extend([row]);
        count += 1;
    }
    // A proxy that speaks HTTP/1.0 to the server passes on a part of an answer as if it were whole.
    let promised = cursor.summary().and_then(QuerySummary::result_rows).unwrap_or_default();
    if promised > 0 && promised != count as u64 {
        return Err(ClientError::Network("the answer has other rows than the server has sent".into()));
    }
    Ok(rows)
}

async fn whole_body(client: &Client, sql: &Sql) -> Result<Vec<u8>, ClientError> {
    let mut cursor = client.query_raw(sql.text()).fetch_bytes("TabSeparated")?;
    let mut body = Vec::new();
    while let Some(chunk) = cursor.next().await? {
        body.extend_from_slice(&chunk);
    }
    Ok(body)
}

fn calls(traffic: Traffic) -> u32 {
    traffic.connects.max(traffic.requests).max(1)
}

fn judge(body: &[u8]) -> Answer {
    let body = String::from_utf8_lossy(body);
    match ServerError::find(&body) {
        Some(error) => Answer::Exception(error),
        None if body.is_empty() || is_rows(&body) => Answer::Done { empty: body.is_empty() },
        None => Answer::Broken,
    }
}

/// A statement that answers at all gives several columns, such as a host and its status. A proxy's page does not.
fn is_rows(body: &str) -> bool {
    let mut tabs = body.lines().map(|line| line.matches('\t').count());
    let first = tabs.next().unwrap_or_default();
    body.ends_with('\n') && first > 0 && tabs.all(|count| count == first)
}

fn exception(error: &ClientError) -> Option<ServerError> {
    match error {
        ClientError::BadResponse(text) => ServerError::parse(text),
        _ => None,
    }
}

fn failure(error: &ClientError, of: &'static str, opening: Opening) -> ReadFailure {
    match error {
        ClientError::BadResponse(_) => {
            exception(error).map_or(ReadFailure::NoAnswer(without_exception(opening)), read_failure)
        }
        ClientError::Network(cause) => ReadFailure::NoAnswer(silence(cause.as_ref(), opening)),
        ClientError::TimedOut => ReadFailure::NoAnswer(Silence::TimedOut),
        ClientError::InvalidUtf8Encoding(_) => ReadFailure::NotText(of),
        // Everything else is about names, types and encodings of what arrived.
        _ => ReadFailure::Malformed,
    }
}
