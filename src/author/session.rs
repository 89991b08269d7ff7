//! Statements under one login, with the settings that make them complete. Each is sent once, on a connection of its own, so behind a
//! load balancer each may reach another server.

use super::client::{Body, Client, Login, parsed, text};
use super::settings::{AS_JSON, PLAIN_AGGREGATES, all_or_nothing};
use super::{Answer, Error, Exception, Result};
use crate::clickhouse::transport::settings::{CANARY, PLAIN_ANSWERS};
use parking_lot::Mutex;
use publication_protocol::sql::secrets::{self, Masked, Value};
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// Of every statement but a load.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The definitions of a whole database on all replicas are one answer.
const ANSWER_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// A load that loses its connection sooner was not cut for being idle.
const IDLE_MIN: Duration = Duration::from_secs(2);
const HEARTBEAT_MIN: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Session {
    client: Client,
    /// How often a load reports its progress. Unset until one is cut, because nginx refuses more than 4 KB of headers.
    heartbeat: OnceLock<Duration>,
    /// The settings that this user needs for plain answers. It is set once the server has shown that the settings in the URL reach it.
    pins: OnceLock<&'static [(&'static str, &'static str)]>,
    /// The passwords and keys in its statements so far. They are removed from the server's messages.
    secrets: Arc<Mutex<BTreeSet<String>>>,
}

/// The body of an answer that has ended without an error.
struct Lines {
    text: String,
    promised_rows: u64,
}

impl Session {
    /// Connects to nothing yet.
    pub(crate) fn new(login: Login) -> Result<Self> {
        let client = Client::new(login)?;
        Ok(Self { client, heartbeat: OnceLock::new(), pins: OnceLock::new(), secrets: Arc::default() })
    }

    /// Sends these HTTP parameters with every statement. One that is a secret in `query` stays out of the URL.
    pub(crate) fn with_parameters(mut self, parameters: &BTreeMap<String, String>, query: &str) -> Self {
        let found = secrets::find(query);
        for (field, value) in parameters {
            let parameter = Value::Parameter(field.trim_start_matches("param_").to_owned());
            if found.iter().any(|secret| secret.value == parameter) {
                self.secrets.lock().insert(value.clone());
                self.client.form.push((field.clone(), value.clone()));
            } else {
                self.client.url.query_pairs_mut().append_pair(field, value);
            }
        }
        self
    }

    /// Gives a session whose statements can name the other login, as `{user:String}` and `{password:String}`.
    pub(crate) fn with_login_of(&self, other: &Self) -> Self {
        let escaped = |text: &str| {
            text.replace('\\', "\\\\").replace('\t', "\\t").replace('\n', "\\n").replace('\r', "\\r")
        };
        let (mut session, Client { user, password, .. }) = (self.clone(), &other.client);
        session.client.form =
            vec![("param_user".to_owned(), escaped(user)), ("param_password".to_owned(), escaped(password))];
        session.secrets.lock().insert(password.clone());
        session
    }

    /// Gives a session of another user on the same server.
    pub(crate) fn as_user(&self, user: &str, password: &str) -> Self {
        let mut session = Self { pins: OnceLock::new(), ..self.clone() };
        (session.client.user, session.client.password) = (user.to_owned(), password.to_owned());
        "check that user's password".clone_into(&mut session.client.if_refused);
        session
    }

    /// Gives a session of the same user on another server.
    pub(crate) fn at(&self, url: &str) -> Result<Self> {
        let mut session = Self { pins: OnceLock::new(), ..self.clone() };
        (session.client.url, session.client.label) = parsed(url)?;
        session.client.has_logged_in = OnceLock::new();
        Ok(session.without_settings(Vec::new()))
    }

    pub(crate) fn url(&self) -> &url::Url {
        &self.client.url
    }

    /// Leaves these settings out from now on.
    pub(super) fn without_settings(mut self, unknown: Vec<String>) -> Self {
        self.client.unknown_settings = unknown;
        self
    }

    /// Whether a load lost its connection after a silence. Later loads keep theirs busy.
    pub(crate) fn was_cut(&self) -> bool {
        self.heartbeat.get().is_some()
    }

    pub(crate) fn user(&self) -> &str {
        &self.client.user
    }

    /// Host and port.
    pub(crate) fn label(&self) -> &str {
        &self.client.label
    }

    pub(crate) async fn rows<T: DeserializeOwned>(
        &self,
        sql: &str,
        settings: &[(&str, &str)],
    ) -> Result<Vec<T>> {
        Ok(self.rows_or_exception(sql, settings).await??)
    }

    /// For a caller that decides by the code of the server's error.
    pub(crate) async fn rows_or_exception<T: DeserializeOwned>(
        &self,
        sql: &str,
        settings: &[(&str, &str)],
    ) -> Answer<Vec<T>> {
        let settings = [AS_JSON, settings].concat();
        let answer = async {
            match self.parse_without_secrets(sql, &settings).await? {
                Ok(()) => self.send(text(sql), &settings).await,
                Err(exception) => Ok(Err(exception)),
            }
        };
        let late = |_| {
            Error::Unavailable(format!("{} did not respond within {} s", self.label(), TIMEOUT.as_secs()))
        };
        let lines = match tokio::time::timeout(TIMEOUT, answer).await.map_err(late)?? {
            Ok(lines) => lines,
            Err(exception) => return Ok(Err(exception)),
        };
        let rows: serde_json::Result<Vec<T>> = lines.text.lines().map(serde_json::from_str).collect();
        let rows = rows.map_err(|_| self.unexpected())?;
        self.check_count(rows.len(), lines.promised_rows)?;
        Ok(Ok(rows))
    }

    /// The column `name` of one of our own reads.
    pub(crate) async fn names(&self, sql: &str) -> Result<Vec<String>> {
        #[derive(serde::Deserialize)]
        struct Named {
            name: String,
        }
        Ok(self.rows::<Named>(sql, PLAIN_AGGREGATES).await?.into_iter().map(|row| row.name).collect())
    }

    /// The answer must be empty or have rows, as that of `ON CLUSTER` does.
    pub(crate) async fn execute(&self, sql: &str, settings: &[(&str, &str)]) -> Result<()> {
        self.rows::<serde_json::Map<_, _>>(sql, settings).await.map(drop)
    }

    /// An INSERT, which may take any time.
    pub(crate) async fn write(&self, sql: Body, settings: &[(&str, &str)]) -> Answer<()> {
        match self.kept_busy(settings, async |settings| self.send(sql, settings).await).await? {
            Ok(lines) if !lines.text.trim().is_empty() => Err(self.unexpected()),
            answer => Ok(answer.map(drop)),
        }
    }

    /// A read, which may take any time, and whose answer may have any size. It has only these settings, and those for plain answers.
    /// If a proxy cuts it for being idle, it is sent once more. Gives the number of rows for [`Self::check_count`].
    pub(crate) async fn download(
        &self,
        sql: &str,
        settings: &[(&str, &str)],
        mut take: impl FnMut(&[u8]) -> std::io::Result<()>,
    ) -> Result<u64> {
        self.parse_without_secrets(sql, settings).await??;
        let settings = [settings, self.pins.get().copied().unwrap_or_default()].concat();
        let mut has_taken = false;
        loop {
            let had_heartbeat = self.was_cut();
            let take = |bytes: &[u8]| {
                has_taken = true;
                take(bytes)
            };
            let request =
                async |settings: &[(&str, &str)]| self.client.request(text(sql), settings, take).await;
            match self.kept_busy(&settings, request).await {
                Err(_) if self.was_cut() && !had_heartbeat && !has_taken => {}
                answer => return Ok(answer?.map_err(|exception| self.scrubbed(exception))?),
            }
        }
    }

    /// A proxy that speaks HTTP/1.0 to the server, as nginx does by default, passes on a part of an answer as if it were whole.
    pub(crate) fn check_count(&self, received: usize, promised: u64) -> Result<()> {
        if received as u64 >= promised {
            return Ok(());
        }
        Err(Error::Unavailable(format!(
            "the answer of {} was cut off after {received} of {promised} rows",
            self.label()
        )))
    }

    /// A server logs a statement that it cannot parse as it is, so one with a secret is first parsed without it.
    async fn parse_without_secrets(&self, sql: &str, settings: &[(&str, &str)]) -> Answer<()> {
        let masked = Masked::new(sql);
        if !masked.has_secrets() {
            return Ok(Ok(()));
        }
        for secret in secrets::find(sql) {
            if let Value::Literal(value) = secret.value {
                self.secrets.lock().insert(value);
            }
        }
        let size = Vec::from_iter(settings.iter().copied().filter(|(name, _)| *name == "max_query_size"));
        Ok(self.send(text(&format!("EXPLAIN AST {}", masked.sql)), &size).await?.map(drop))
    }

    fn scrubbed(&self, Exception { code, message }: Exception) -> Exception {
        let known = self.secrets.lock();
        let values = known.iter().filter(|value| !value.is_empty());
        Exception { code, message: values.fold(message, |message, value| secrets::without(&message, value)) }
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

    /// Without its settings, a load could skip rows or stop early and still succeed. So the first statement follows a test (B-11).
    async fn send(&self, sql: Body, settings: &[(&str, &str)]) -> Answer<Lines> {
        let test = format!("SELECT getSetting('{}') = {} FORMAT TabSeparated", CANARY.0, CANARY.1);
        // Older servers refuse the pins, so they are sent only if the answer without them is neither 0 nor 1.
        for pins in [&[], PLAIN_ANSWERS] {
            if self.pins.get().is_some() {
                break;
            }
            let settings = [&[CANARY, ("extremes", "0"), ("additional_result_filter", "")], pins].concat();
            match self.post(text(&test), &settings).await? {
                Ok(answer) if answer.text.trim() == "1" => _ = self.pins.set(pins),
                Ok(answer) if answer.text.trim() == "0" => {
                    return Err(Error::Refused(format!(
                        "a proxy at {} drops the settings in the URL, as chproxy does, and no load is safe without them. Use the URL of a server",
                        self.label()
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
        Error::Unavailable(format!("{} did not answer with the expected rows", self.label()))
    }

    async fn post(&self, sql: Body, settings: &[(&str, &str)]) -> Answer<Lines> {
        let defaults = all_or_nothing().filter(|(name, _)| settings.iter().all(|(own, _)| own != name));
        let settings = Vec::from_iter(defaults.chain(settings.iter().copied()));
        let mut body = Vec::new();
        let keep = |bytes: &[u8]| {
            body.extend_from_slice(bytes);
            if body.len() > ANSWER_BYTES_MAX {
                Err(std::io::Error::other("it is larger than 1 GiB"))
            } else {
                Ok(())
            }
        };
        let answer = self.client.request(sql, &settings, keep).await?;
        let lines =
            |promised_rows| Lines { text: String::from_utf8_lossy(&body).into_owned(), promised_rows };
        Ok(answer.map(lines).map_err(|exception| self.scrubbed(exception)))
    }
}
