//! One request over HTTP, on a connection of its own, and its answer only if that is whole.

use super::answer::{Exception, ends_with_an_error};
use super::{Answer, Error, Result};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::tls::{TlsMaterial, client_config};
use base64::Engine as _;
use http::header::{ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::sync::OnceLock;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A load sends nothing until it ends.
const KEEPALIVE: Duration = Duration::from_secs(30);
/// Each heartbeat is a header. These last three days behind a proxy that allows a minute of silence.
const HEADERS_MAX: usize = 20_000;
const HEAD_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The end of a body may be an error, so this much is passed on only when the body has ended.
const HELD_BYTES: usize = 1024 * 1024;
/// `UNKNOWN_USER`, `WRONG_PASSWORD`, `REQUIRED_PASSWORD` and `AUTHENTICATION_FAILED`.
const LOGIN_REFUSED: [u32; 4] = [192, 193, 194, 516];

pub(crate) type Body = UnsyncBoxBody<Bytes, std::io::Error>;

/// A statement without data.
pub(crate) fn text(sql: &str) -> Body {
    Full::from(sql.to_owned()).map_err(|never| match never {}).boxed_unsync()
}

/// Where to connect, and as whom.
pub(crate) struct Login {
    pub url: String,
    pub user: String,
    pub password: String,
    /// What to do if the server refuses the user or the password.
    pub if_refused: String,
    pub tls: TlsMaterial,
}

#[derive(Clone)]
pub(super) struct Client {
    http: legacy::Client<HttpsConnector<HttpConnector>, Body>,
    pub url: url::Url,
    /// Host and port.
    pub label: String,
    pub user: String,
    pub password: String,
    pub if_refused: String,
    /// These fields go with each statement in a form, because servers and proxies log URLs.
    pub form: Vec<(String, String)>,
    /// The server is too old for these settings, so they are not sent.
    pub unknown_settings: Vec<String>,
    /// It is set once a statement has succeeded.
    pub has_logged_in: OnceLock<()>,
}

/// Gives the URL, and its host and port.
pub(super) fn parsed(url: &str) -> Result<(url::Url, String)> {
    // The URL is not repeated: it may hold a password.
    let bad_url =
        || Error::Refused("the ClickHouse URL must be http(s)://HOST:PORT, without credentials".into());
    let label = Endpoint::parse(url).ok_or_else(bad_url)?.label().to_owned();
    Ok((url::Url::parse(url).map_err(|_| bad_url())?, label))
}

impl Client {
    pub(super) fn new(login: Login) -> Result<Self> {
        let (url, label) = parsed(&login.url)?;
        if login.user.contains(':') {
            return Err(Error::Refused("the ClickHouse user's name must not contain a colon".into()));
        }
        let tls = client_config(&login.tls).map_err(|error| Error::Refused(format!("--ca-file: {error}")))?;
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
        tcp.set_keepalive(Some(KEEPALIVE));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        let http = legacy::Client::builder(TokioExecutor::new())
            .pool_max_idle_per_host(0)
            .retry_canceled_requests(false)
            .http1_max_headers(HEADERS_MAX)
            .http1_max_buf_size(HEAD_BYTES_MAX)
            .build(connector);
        let Login { user, password, if_refused, .. } = login;
        Ok(Self {
            http,
            url,
            label,
            user,
            password,
            if_refused,
            form: Vec::new(),
            unknown_settings: Vec::new(),
            has_logged_in: OnceLock::new(),
        })
    }

    async fn send(&self, sql: Body, settings: &[(&str, &str)]) -> Result<http::Response<Incoming>> {
        let mut url = self.url.clone();
        let known = settings.iter().filter(|(name, _)| self.unknown_settings.iter().all(|it| it != name));
        url.query_pairs_mut().extend_pairs(known);
        let basic =
            base64::engine::general_purpose::STANDARD.encode(format!("{}:{}", self.user, self.password));
        let request = http::Request::post(url.as_str())
            .header(AUTHORIZATION, format!("Basic {basic}"))
            .header(ACCEPT_ENCODING, "identity");
        let request = if self.form.is_empty() {
            request.body(sql)
        } else {
            let sql = sql.collect().await.map_err(|error| self.silent(&error))?.to_bytes();
            let (sql, boundary) = (String::from_utf8_lossy(&sql), format!("{:032x}", rand::random::<u128>()));
            let fields = self.form.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            let fields = String::from_iter(fields.chain([("query", &*sql)]).map(|(name, value)| {
                format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
            }));
            request
                .header(CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"))
                .body(text(&format!("{fields}--{boundary}--\r\n")))
        };
        let request = request.map_err(|error| self.silent(&error))?;
        self.http.request(request).await.map_err(|error| self.silent(&error))
    }

    /// Passes the body of the answer to `take`, which never gets an error's text. What it got counts only if this succeeds.
    /// Gives the number of rows that the server says it has sent, or 0 if it does not say.
    pub(super) async fn request(
        &self,
        sql: Body,
        settings: &[(&str, &str)],
        mut take: impl FnMut(&[u8]) -> std::io::Result<()>,
    ) -> Answer<u64> {
        let (head, mut body) = self.send(sql, settings).await?.into_parts();
        let code = header(&head.headers, "x-clickhouse-exception-code");
        let has_failed = head.status != StatusCode::OK || code.is_some();
        if header(&head.headers, CONTENT_ENCODING.as_str()).is_some_and(|it| it != "identity") {
            return Err(Error::Unavailable(format!(
                "a proxy at {} compresses answers that were asked for uncompressed. Turn that off, or use the URL of a server",
                self.label
            )));
        }
        let unkept = |error| Error::Unavailable(format!("cannot keep the answer of {}: {error}", self.label));
        let (mut held, mut broken) = (Vec::new(), None);
        while let Some(frame) = body.frame().await {
            match frame {
                Ok(frame) => held.extend_from_slice(&frame.into_data().unwrap_or_default()),
                // A newer server breaks the connection after an error that follows rows.
                Err(error) => broken = Some(self.silent(&error)),
            }
            if broken.is_some() || (has_failed && held.len() > 2 * HELD_BYTES) {
                break;
            }
            if held.len() > 2 * HELD_BYTES {
                take(held.drain(..held.len() - HELD_BYTES).as_slice()).map_err(unkept)?;
            }
        }
        if has_failed || ends_with_an_error(&held) {
            let (text, code) = (String::from_utf8_lossy(&held), code.and_then(|code| code.parse().ok()));
            let exception = Exception::read(&text, code).ok_or_else(|| self.foreign(head.status, &text))?;
            return Ok(Err(self.reworded(exception)));
        }
        broken.map_or(Ok(()), Err)?;
        take(&held).map_err(unkept)?;
        let _ = self.has_logged_in.set(());
        Ok(Ok(promised_rows(&head.headers).unwrap_or_default()))
    }

    /// The server's text for a refused login has many lines, about ClickHouse Cloud and its configuration files. A later
    /// refusal is about another login, such as that of a dictionary or of a server which the statement has asked.
    fn reworded(&self, Exception { code, message }: Exception) -> Exception {
        if !LOGIN_REFUSED.contains(&code) || self.has_logged_in.get().is_some() {
            return Exception { code, message };
        }
        let Self { label, user, if_refused, .. } = self;
        let message = format!("ClickHouse at {label} refused the user {user} or its password; {if_refused}");
        Exception { code, message }
    }

    fn foreign(&self, status: StatusCode, body: &str) -> Error {
        let advice = if body.contains("clickhouse-client") {
            ". That is the native port, so use the HTTP one"
        } else {
            ""
        };
        Error::Unavailable(format!("{} gave HTTP {status} and no ClickHouse result{advice}", self.label))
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

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}

/// An INSERT has no format, and its summary counts the rows that it has written.
fn promised_rows(headers: &HeaderMap) -> Option<u64> {
    header(headers, "x-clickhouse-format")?;
    let summary: serde_json::Value = serde_json::from_str(header(headers, "x-clickhouse-summary")?).ok()?;
    summary["result_rows"].as_str()?.parse().ok()
}
