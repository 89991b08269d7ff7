//! SQL on one server as the test bed's own user, past the proxy.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::Request;

use super::config;
use super::spec::MemberSpec;
use crate::error::{Context, Error, Result};

const SQL_WITHIN: Duration = Duration::from_secs(60);
const SYNTAX_ERROR: i32 = 62;

/// A member without its process, so that tasks and hooks can own a copy.
#[derive(Debug, Clone)]
pub struct Client {
    pub index: usize,
    pub spec: MemberSpec,
    http: SocketAddr,
    login: (String, String),
    /// Whether the server has refused the name of a log. Each refusal would put an error into its own log.
    flushes_all_logs: Arc<AtomicBool>,
}

impl Client {
    pub(super) fn new(index: usize, spec: MemberSpec, http: SocketAddr, login: (String, String)) -> Self {
        Self { index, spec, http, login, flushes_all_logs: Arc::default() }
    }

    /// Its HTTP port as it is reached from here.
    pub fn http(&self) -> SocketAddr {
        self.http
    }

    /// User and password of the test bed itself, for a person who wants to look.
    pub fn login(&self) -> (&str, &str) {
        (&self.login.0, &self.login.1)
    }

    /// A statement as the harness's own user, past the proxy. Tab separated answer.
    pub async fn sql(&self, statement: &str) -> Result<String> {
        self.sql_with(statement, &[]).await
    }

    pub async fn sql_with(&self, statement: &str, settings: &[(&str, &str)]) -> Result<String> {
        let work = query(self.index, self.http, self.login(), statement, settings);
        tokio::time::timeout(SQL_WITHIN, work).await.map_err(|_| Error::Timeout {
            what: format!("member {}: {statement}", self.index),
            within: SQL_WITHIN,
            last: "no answer".to_owned(),
        })?
    }

    /// The answer as rows of cells.
    pub async fn rows(&self, statement: &str) -> Result<Vec<Vec<String>>> {
        let text = self.sql(statement).await?;
        Ok(text.lines().map(|line| line.split('\t').map(crate::ddl::unescape).collect()).collect())
    }

    /// Overrides server settings (the XML inside `<clickhouse>`) without a restart. The next call replaces them.
    pub async fn configure(&self, xml: &str) -> Result<()> {
        if self.spec.dir.as_os_str().is_empty() {
            return Err(self.not_ours());
        }
        config::write_overrides(&self.spec, xml)?;
        self.sql("SYSTEM RELOAD CONFIG").await.map(|_| ())
    }

    pub(super) fn not_ours(&self) -> Error {
        Error::other(format!("member {}", self.index), "the server is not ours (E2E_CLUSTER)")
    }

    /// Flushes only `query_log`, because the official image has many other logs. 24.8 can only flush all of them.
    pub async fn flush_query_log(&self) -> Result<()> {
        if !self.flushes_all_logs.load(Ordering::Relaxed) {
            match self.sql("SYSTEM FLUSH LOGS query_log").await {
                Err(Error::Sql { code: Some(SYNTAX_ERROR), .. }) => {
                    self.flushes_all_logs.store(true, Ordering::Relaxed);
                }
                answer => return answer.map(drop),
            }
        }
        self.sql("SYSTEM FLUSH LOGS").await.map(drop)
    }

    /// Texts of the queries in the server's query log that meet this condition, oldest first. A killed server loses
    /// what it has logged since the last call.
    pub async fn logged(&self, condition: &str) -> Result<Vec<String>> {
        self.flush_query_log().await?;
        let log =
            format!("SELECT query FROM system.query_log WHERE {condition} ORDER BY event_time_microseconds");
        Ok(self.rows(&log).await?.into_iter().flatten().collect())
    }

    /// Statements that the server's DDL worker has executed without an error.
    pub async fn ddl_executed(&self) -> Result<Vec<String>> {
        let logged = self.logged("type = 'QueryFinish' AND startsWith(query, '/* ddl_entry=')").await?;
        Ok(logged.iter().filter_map(|query| Some(query.split_once("*/ ")?.1.to_owned())).collect())
    }
}

/// One statement over HTTP as ClickHouse speaks it. `member` is only for the error.
pub async fn query(
    member: usize,
    to: SocketAddr,
    (user, password): (&str, &str),
    statement: &str,
    settings: &[(&str, &str)],
) -> Result<String> {
    let params = url::form_urlencoded::Serializer::new(String::new())
        .append_pair("wait_end_of_query", "1")
        .extend_pairs(settings)
        .finish();
    let basic = format!("Basic {}", STANDARD.encode(format!("{user}:{password}")));
    let request = Request::builder()
        .method("POST")
        .uri(format!("/?{params}"))
        .header(http::header::AUTHORIZATION, basic)
        .body(Bytes::from(statement.to_owned()))
        .context("build a request")?;
    let answer = crate::http::send(to, request).await?;
    let text = String::from_utf8_lossy(answer.body()).into_owned();
    let code = answer.headers().get("x-clickhouse-exception-code");
    let code = code.and_then(|c| c.to_str().ok()).and_then(|c| c.parse().ok());
    if answer.status().is_success() && code.is_none() {
        return Ok(text);
    }
    let status = answer.status().as_u16();
    Err(Error::Sql { member, status, code, message: text.trim().to_owned() })
}

/// The text as an SQL string literal.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}
