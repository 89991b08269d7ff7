//! Statements over HTTP as the author. Each is sent once, on a connection of its own, so behind a load balancer each may reach
//! another server.

use super::file::misfit;
use super::target::Column;
use super::{Error, Result};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::error::ServerError;
use crate::clickhouse::transport::settings::{CANARY, PLAIN_ANSWERS};
use crate::clickhouse::transport::tls::{TlsMaterial, client_config};
use base64::Engine as _;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX};
use publication_protocol::types::server_error::*;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A load sends nothing until it ends.
const KEEPALIVE: Duration = Duration::from_secs(30);
/// Of every statement but a load.
const TIMEOUT: Duration = Duration::from_secs(90);
const ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// A load that loses its connection sooner was not cut for being idle.
const IDLE_MIN: Duration = Duration::from_secs(2);
const HEARTBEAT_MIN: Duration = Duration::from_secs(1);
/// Each heartbeat is a header. These last three days behind a proxy that allows a minute of silence.
const HEADERS_MAX: usize = 20_000;

/// Whatever the user's profile says, a statement does all of its work or fails.
const ALL_OR_NOTHING: &[(&str, &str)] = &[
    ("wait_end_of_query", "1"),
    ("http_write_exception_in_output_format", "0"),
    ("limit", "0"),
    ("offset", "0"),
    ("skip_unavailable_shards", "0"),
    ("use_query_cache", "0"),
    ("timeout_overflow_mode", "throw"),
    ("timeout_overflow_mode_leaf", "throw"),
    ("read_overflow_mode", "throw"),
    ("read_overflow_mode_leaf", "throw"),
    ("result_overflow_mode", "throw"),
    ("group_by_overflow_mode", "throw"),
    ("sort_overflow_mode", "throw"),
    ("set_overflow_mode", "throw"),
    ("join_overflow_mode", "throw"),
    ("distinct_overflow_mode", "throw"),
    ("transfer_overflow_mode", "throw"),
    ("distributed_ddl_output_mode", "throw"),
    ("distributed_ddl_task_timeout", "60"),
];
const AS_JSON: &[(&str, &str)] = &[
    ("default_format", "JSONEachRow"),
    ("output_format_json_quote_64bit_integers", "0"),
    ("output_format_json_array_of_rows", "0"),
    ("extremes", "0"),
];
/// For our own reads. The author's query keeps what the profile says.
const PLAIN_AGGREGATES: &[(&str, &str)] =
    &[("aggregate_functions_null_for_empty", "0"), ("empty_result_for_aggregation_by_empty_set", "0")];

/// What a transient error says if the statement itself is too large, so that a repeat would fail again.
const LASTING: &[&str] = &["Too many partitions", "Memory limit (for query)", "Query memory limit"];
/// Errors about rights and limits, whose messages quote no row.
const WITHOUT_VALUES: &[u32] = &[
    TOO_MANY_ROWS,
    TIMEOUT_EXCEEDED,
    READONLY,
    TOO_MANY_SIMULTANEOUS_QUERIES,
    NOT_ENOUGH_SPACE,
    TOO_MANY_PARTS,
    TOO_MANY_BYTES,
    SETTING_CONSTRAINT_VIOLATION,
    ACCESS_DENIED,
    AUTHENTICATION_FAILED,
];
/// What precedes a column's name in the message about a value that cannot be converted.
const CONVERTING: [&str; 2] = ["destination column ", "CAST(__table1."];
/// Stands before and after a message that a load gives to `throwIf`.
pub(super) const OWN_MESSAGE: &str = "<publish>";
/// The error of a load that [`only_on`] stopped.
pub(crate) const ELSEWHERE: &str =
    "it reached another server than the checks before it. Try again, or use the URL of one server";

type Body = UnsyncBoxBody<Bytes, std::io::Error>;

/// A statement without data.
pub(super) fn text(sql: &str) -> Body {
    Full::from(sql.to_owned()).map_err(|never| match never {}).boxed_unsync()
}

/// A condition that fails a load on any other server. A scalar subquery runs first, so no row has been written by then.
pub(super) fn only_on<'a>(servers: impl Iterator<Item = &'a str>) -> String {
    let servers = servers.map(literal).collect::<Vec<_>>().join(", ");
    // In upper case, so that an error which quotes the statement does not have the message.
    format!(
        "(SELECT throwIf(NOT has([{servers}], toString(serverUUID())), upper({}))) = 0",
        literal(ELSEWHERE)
    )
}

/// Where to connect, and as whom.
pub(crate) struct Login {
    pub url: String,
    pub user: String,
    pub password: String,
    /// PEM. Without it, the public authorities are trusted.
    pub ca: Option<Vec<u8>>,
}

#[derive(Clone)]
pub(crate) struct Session {
    http: Client<HttpsConnector<HttpConnector>, Body>,
    url: url::Url,
    label: String,
    user: String,
    password: String,
    /// These fields go with each statement in a form, because servers and proxies log URLs.
    form: Vec<(&'static str, String)>,
    /// How often a load reports its progress. Unset until one is cut, because nginx refuses more than 4 KB of headers.
    heartbeat: OnceLock<Duration>,
    /// The settings that this user needs for plain answers. It is set once the server has shown that the settings in the URL reach it.
    pins: OnceLock<&'static [(&'static str, &'static str)]>,
}

/// An error that the server reported.
struct Exception {
    code: u32,
    message: String,
}

impl Exception {
    fn kind(&self) -> fn(String) -> Error {
        let lasts = LASTING.iter().any(|words| self.message.contains(words));
        if QueryError::Code(self.code).is_transient() && !lasts { Error::Unavailable } else { Error::Refused }
    }

    /// The symbol that ends a message, such as `(CANNOT_PARSE_TEXT)`.
    fn symbol(&self) -> &str {
        let last = self.message.rsplit_once('(').and_then(|(_, last)| last.strip_suffix(')'));
        last.filter(|name| name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')).unwrap_or("no name")
    }
}

impl Session {
    /// Connects to nothing yet.
    pub(crate) fn new(login: Login) -> Result<Self> {
        // The URL is not repeated: it may hold a password.
        let bad_url =
            || Error::Refused("the ClickHouse URL must be http(s)://HOST:PORT, without credentials".into());
        let label = Endpoint::parse(&login.url).ok_or_else(bad_url)?.label().to_owned();
        let url = url::Url::parse(&login.url).map_err(|_| bad_url())?;
        if login.user.contains(':') {
            return Err(Error::Refused("the ClickHouse user's name must not contain a colon".into()));
        }
        let tls = client_config(&TlsMaterial { ca_pem: login.ca, client: None });
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        tcp.set_keepalive(Some(KEEPALIVE));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls.map_err(|error| Error::Refused(format!("--ca-file: {error}")))?)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let http = Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .retry_canceled_requests(false)
            .http1_max_headers(HEADERS_MAX)
            .http1_max_buf_size(ANSWER_BYTES_MAX)
            .build(connector);
        Ok(Self {
            http,
            url,
            label,
            user: login.user,
            password: login.password,
            form: Vec::new(),
            heartbeat: OnceLock::new(),
            pins: OnceLock::new(),
        })
    }

    /// Sends these HTTP parameters with every statement.
    pub(crate) fn with_parameters(mut self, parameters: &BTreeMap<String, String>) -> Self {
        self.url.query_pairs_mut().extend_pairs(parameters);
        self
    }

    /// Gives a session whose statements can name the other login, as `{user:String}` and `{password:String}`.
    pub(crate) fn with_login_of(&self, other: &Self) -> Self {
        let escaped = |text: &str| {
            text.replace('\\', "\\\\").replace('\t', "\\t").replace('\n', "\\n").replace('\r', "\\r")
        };
        let form = vec![("param_user", escaped(&other.user)), ("param_password", escaped(&other.password))];
        Self { form, ..self.clone() }
    }

    /// Whether a load lost its connection after a silence. Later loads keep theirs busy.
    pub(crate) fn was_cut(&self) -> bool {
        self.heartbeat.get().is_some()
    }

    pub(crate) fn user(&self) -> &str {
        &self.user
    }

    /// Host and port.
    pub(crate) fn label(&self) -> &str {
        &self.label
    }

    pub(crate) async fn rows<T: DeserializeOwned>(
        &self,
        sql: &str,
        settings: &[(&str, &str)],
    ) -> Result<Vec<T>> {
        let body = self.bounded(sql, &[AS_JSON, settings].concat()).await?;
        let rows: serde_json::Result<Vec<T>> = body.lines().map(serde_json::from_str).collect();
        rows.map_err(|_| self.unexpected())
    }

    /// The column `name` of one of our own reads.
    pub(super) async fn names(&self, sql: &str) -> Result<Vec<String>> {
        #[derive(serde::Deserialize)]
        struct Named {
            name: String,
        }
        Ok(self.rows::<Named>(sql, PLAIN_AGGREGATES).await?.into_iter().map(|row| row.name).collect())
    }

    pub(crate) async fn execute(&self, sql: &str, settings: &[(&str, &str)]) -> Result<()> {
        self.bounded(sql, settings).await.map(drop)
    }

    /// Runs an INSERT … SELECT like [`Self::load`].
    pub(crate) async fn insert(&self, sql: &str, settings: &[(&str, &str)], with_values: bool) -> Result<()> {
        self.load(text(sql), settings, &[], with_values).await
    }

    /// An INSERT, which may take any time. A message that could quote a row is given only if `with_values`.
    pub(super) async fn load(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
        columns: &[Column],
        with_values: bool,
    ) -> Result<()> {
        let mut exception = match self.send_long(sql, settings).await? {
            Ok(body) if body.trim().is_empty() => return Ok(()),
            Ok(body) => self.exception(&body, http::StatusCode::OK)?,
            Err(exception) => exception,
        };
        let was_thrown = exception.code == FUNCTION_THROW_IF_VALUE_IS_NON_ZERO;
        if was_thrown && exception.message.contains(&ELSEWHERE.to_uppercase()) {
            return Err(Error::Elsewhere);
        }
        let is_own = |own: &&str| was_thrown || misfit(own).is_some();
        if let Some(own) = exception.message.split(OWN_MESSAGE).nth(1).filter(is_own) {
            return Err(Error::Refused(own.to_owned()));
        }
        // Judged before its words are hidden. A server that is joining lacks the candidate.
        let lacks_candidate = exception.code == UNKNOWN_TABLE
            && [CANDIDATE_INFIX, PARTITION_INFIX].iter().any(|infix| exception.message.contains(infix));
        let error = if lacks_candidate { Error::Unavailable } else { exception.kind() };
        if !with_values && !WITHOUT_VALUES.contains(&exception.code) {
            let is_named = |name: &&String| {
                CONVERTING.iter().any(|it| exception.message.contains(&format!("{it}{name}")))
            };
            let column =
                columns.iter().map(|column| &column.name).filter(is_named).max_by_key(|name| name.len());
            let column =
                column.map(|name| format!(" in the column {}", identifier(name))).unwrap_or_default();
            exception.message = format!(
                "ClickHouse error {} ({}){column}. Its message may quote row values, so it is shown only on a terminal and in system.query_log",
                exception.code,
                exception.symbol()
            );
        }
        if exception.code == TOO_MANY_BYTES {
            exception.message += ". Narrow the query, or raise --max-source-bytes";
        }
        Err(error(exception.message))
    }

    /// A read, which may take any time, and whose answer may have any size. It has only these settings, and those for plain answers.
    /// If a proxy cuts it for being idle, it is sent once more.
    pub(crate) async fn download(
        &self,
        sql: &str,
        settings: &[(&str, &str)],
        mut take: impl FnMut(&[u8]) -> std::io::Result<()>,
    ) -> Result<()> {
        let settings = [settings, self.pins.get().copied().unwrap_or_default()].concat();
        let begin = || self.kept_busy(&settings, async |settings| self.request(text(sql), settings).await);
        let had_heartbeat = self.was_cut();
        let mut answer = begin().await;
        if answer.is_err() && self.was_cut() && !had_heartbeat {
            answer = begin().await;
        }
        let mut body = answer?.map_err(|exception| exception.kind()(exception.message))?;
        while let Some(frame) = body.frame().await {
            let bytes = frame.map_err(|error| self.silent(&error))?.into_data().unwrap_or_default();
            take(&bytes).map_err(|error| {
                Error::Unavailable(format!("cannot keep the answer of {}: {error}", self.label))
            })?;
        }
        Ok(())
    }

    async fn send_long(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
    ) -> Result<std::result::Result<String, Exception>> {
        self.kept_busy(settings, async |settings| self.send(sql, settings).await).await
    }

    /// Gives `send` the settings with those of a heartbeat, once a statement has been cut.
    async fn kept_busy<T>(
        &self,
        settings: &[(&str, &str)],
        send: impl AsyncFnOnce(&[(&str, &str)]) -> Result<T>,
    ) -> Result<T> {
        let interval = self.heartbeat.get().map(|interval| interval.as_millis().to_string());
        let mut settings = settings.to_vec();
        if let Some(interval) = &interval {
            settings.push(("send_progress_in_http_headers", "1"));
            settings.push(("http_headers_progress_interval_ms", interval));
        }
        let begun = Instant::now();
        let answer = send(&settings).await;
        if answer.is_err() && begun.elapsed() >= IDLE_MIN {
            self.heartbeat.get_or_init(|| (begun.elapsed() / 4).max(HEARTBEAT_MIN));
        }
        answer
    }

    async fn bounded(&self, sql: &str, settings: &[(&str, &str)]) -> Result<String> {
        let late =
            |_| Error::Unavailable(format!("{} did not respond within {} s", self.label, TIMEOUT.as_secs()));
        tokio::time::timeout(TIMEOUT, self.send(text(sql), settings))
            .await
            .map_err(late)??
            .map_err(|exception| exception.kind()(exception.message))
    }

    /// Without its settings, a load could skip rows or stop early and still succeed. So the first statement follows a test (B-11).
    async fn send(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
    ) -> Result<std::result::Result<String, Exception>> {
        let test = format!("SELECT getSetting('{}') = {} FORMAT TabSeparated", CANARY.0, CANARY.1);
        // Older servers refuse the pins, so they are sent only if the answer without them is neither 0 nor 1.
        for pins in [&[], PLAIN_ANSWERS] {
            if self.pins.get().is_some() {
                break;
            }
            let settings = [&[CANARY, ("extremes", "0"), ("additional_result_filter", "")], pins].concat();
            match self.post(text(&test), &settings).await? {
                Ok(answer) if answer.trim() == "1" => _ = self.pins.set(pins),
                Ok(answer) if answer.trim() == "0" => {
                    return Err(Error::Refused(format!(
                        "a proxy at {} drops the settings in the URL, as chproxy does, and no load is safe without them. Use the URL of a server",
                        self.label
                    )));
                }
                Err(exception) if pins.is_empty() => return Ok(Err(exception)),
                _ => {}
            }
        }
        let pins = self.pins.get().ok_or_else(|| self.unexpected())?;
        self.post(sql, &[settings, pins].concat()).await
    }

    fn unexpected(&self) -> Error {
        Error::Unavailable(format!("{} did not answer with the expected rows", self.label))
    }

    async fn post(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
    ) -> Result<std::result::Result<String, Exception>> {
        let defaults = ALL_OR_NOTHING.iter().filter(|(name, _)| settings.iter().all(|(own, _)| own != name));
        match self.request(sql, &Vec::from_iter(defaults.chain(settings).copied())).await? {
            Ok(body) => self.whole(body).await.map(Ok),
            Err(exception) => Ok(Err(exception)),
        }
    }

    async fn request(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
    ) -> Result<std::result::Result<Incoming, Exception>> {
        let mut url = self.url.clone();
        url.query_pairs_mut().extend_pairs(settings);
        let basic =
            base64::engine::general_purpose::STANDARD.encode(format!("{}:{}", self.user, self.password));
        let request =
            http::Request::post(url.as_str()).header(http::header::AUTHORIZATION, format!("Basic {basic}"));
        let request = if self.form.is_empty() {
            request.body(sql)
        } else {
            let sql = sql.collect().await.map_err(|error| self.silent(&error))?.to_bytes();
            let (sql, boundary) = (String::from_utf8_lossy(&sql), format!("{:032x}", rand::random::<u128>()));
            let fields =
                self.form.iter().map(|(name, value)| (*name, value.as_str())).chain([("query", &*sql)]);
            let fields = String::from_iter(fields.map(|(name, value)| {
                format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
            }));
            request
                .header(http::header::CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"))
                .body(text(&format!("{fields}--{boundary}--\r\n")))
        };
        let request = request.map_err(|error| self.silent(&error))?;
        let response = self.http.request(request).await.map_err(|error| self.silent(&error))?;
        let (status, body) = (response.status(), response.into_body());
        if status.is_success() {
            Ok(Ok(body))
        } else {
            self.exception(&self.whole(body).await?, status).map(Err)
        }
    }

    async fn whole(&self, body: Incoming) -> Result<String> {
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
        Ok(String::from_utf8_lossy(&body.map_err(|error| self.silent(&*error))?.to_bytes()).into_owned())
    }

    fn exception(&self, body: &str, status: http::StatusCode) -> Result<Exception> {
        let advice = if body.contains("clickhouse-client") {
            ". That is the native port, so use the HTTP one"
        } else {
            ""
        };
        let foreign = || {
            Error::Unavailable(format!("{} gave HTTP {status} and no ClickHouse result{advice}", self.label))
        };
        let code = ServerError::find(body).ok_or_else(foreign)?.code;
        let message = body.rsplit_once(" (version ").map_or(body, |(message, _)| message);
        Ok(Exception { code, message: message.trim().to_owned() })
    }

    fn silent(&self, error: &(dyn std::error::Error + 'static)) -> Error {
        let cause = std::iter::successors(Some(error), |error| (*error).source()).last().unwrap_or(error);
        let advice = match cause.to_string().contains("UnknownIssuer") {
            true => ". Name the CA of its certificate with --ca-file, or for --from-url with --from-ca-file",
            false => "",
        };
        Error::Unavailable(format!("no response from ClickHouse at {}: {cause}{advice}", self.label))
    }
}
