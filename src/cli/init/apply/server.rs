//! The administrator's statements. The operator's transport sends only its own, and keeps no server's message.

use crate::cli::failure::Failure;
use crate::cli::init::login::{Address, Login};
use crate::clickhouse::transport::error::ServerError;
use crate::clickhouse::transport::tls::client_config;
use crate::presentation::text::causes;
use base64::Engine as _;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::time::Duration;

/// Whatever the user's profile says, a statement fails unless every server has run it.
const SETTINGS: &str =
    "wait_end_of_query=1&distributed_ddl_output_mode=throw&distributed_ddl_task_timeout=60";
const TIMEOUT: Duration = Duration::from_secs(90);
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// One server, and a login for it.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) address: Address,
    http: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    authorization: String,
}

#[derive(Debug, thiserror::Error)]
#[error("{server}: {message}")]
pub(super) struct Error {
    server: String,
    /// It is none if ClickHouse did not answer.
    pub(super) code: Option<u32>,
    pub(super) message: String,
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}")))
}

impl Server {
    /// Nothing is sent yet.
    pub(super) fn new(login: &Login, address: &Address) -> Result<Self, Failure> {
        let tls = HttpsConnectorBuilder::new().with_tls_config(client_config(&login.tls)?);
        let connector = tls.https_or_http().enable_http1().build();
        let http = Client::builder(TokioExecutor::new()).pool_max_idle_per_host(0).build(connector);
        Ok(Self { address: address.clone(), http, authorization: basic(&login.user, &login.password) })
    }

    pub(super) fn as_user(&self, user: &str, password: &str) -> Self {
        Self { authorization: basic(user, password), ..self.clone() }
    }

    /// Gives the rows as tab-separated text.
    pub(super) async fn run(&self, sql: &str) -> Result<String, Error> {
        let (code, message) = match tokio::time::timeout(TIMEOUT, self.send(sql)).await {
            Ok(Ok((status, body))) if status.is_success() => return Ok(body.trim().to_owned()),
            Ok(Ok((status, body))) => match ServerError::find(&body) {
                // The message may quote the statement, and so the hash of a password.
                Some(error) if sql.starts_with("CREATE USER") => {
                    (Some(error.code), format!("CREATE USER failed with ClickHouse error {}", error.code))
                }
                Some(error) => {
                    (Some(error.code), body.split(" (version ").next().unwrap_or_default().to_owned())
                }
                None => (None, format!("it gave HTTP {status} and no ClickHouse result")),
            },
            Ok(Err(error)) => (None, causes(error.as_ref())),
            Err(_) => (None, format!("it did not respond within {} s", TIMEOUT.as_secs())),
        };
        Err(Error { server: self.address.to_string(), code, message })
    }

    /// Gives ClickHouse's error if it has one of these codes, and none if the statement succeeds.
    pub(super) async fn refusal(&self, sql: &str, codes: &[u32]) -> Result<Option<Error>, Error> {
        match self.run(sql).await {
            Err(error) if error.code.is_some_and(|code| codes.contains(&code)) => Ok(Some(error)),
            other => other.map(|_| None),
        }
    }

    async fn send(&self, sql: &str) -> Result<(http::StatusCode, String), Failure> {
        let request = http::Request::post(format!("{}/?{SETTINGS}", self.address))
            .header(http::header::AUTHORIZATION, &self.authorization)
            .body(Full::from(sql.to_owned()))?;
        let (head, body) = self.http.request(request).await?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(|error| error.to_string())?;
        Ok((head.status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
    }
}
