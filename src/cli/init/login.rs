//! Where `init` connects, and as whom.

use super::Args;
use crate::cli::login::{CHECK_THE_LOGIN, PASSWORD_VARIABLE};
use crate::clickhouse::{
    ClientCertificate, Connection, ConnectionError, ConnectionSpec, Endpoint, Timeouts, TlsError, TlsMaterial,
};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::unread::read_failure;
use std::collections::BTreeMap;
use std::env::{self, VarError};
use std::fmt;
use std::io::Read;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// Larger than any password or PEM bundle.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// The HTTP interface of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) tls: bool,
    /// As in a URL: an IPv6 address has its brackets.
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) endpoint: Endpoint,
}

impl Address {
    /// The error does not repeat the text, which may hold a password.
    pub(super) fn parse(option: &str, url: &str) -> Result<Self, String> {
        let parsed = Endpoint::parse(url).and_then(|endpoint| {
            let (host, port) = endpoint.label().rsplit_once(':')?;
            let tls = url::Url::parse(url).ok()?.scheme() == "https";
            Some(Self { tls, host: host.to_owned(), port: port.parse().ok()?, endpoint: endpoint.clone() })
        });
        parsed.ok_or_else(|| {
            format!("{option}: give http://HOST:PORT or https://HOST:PORT, without a login, path or query")
        })
    }

    /// Another server with the same scheme; none if a URL cannot have this host.
    pub(super) fn beside(&self, host: &str, port: u16) -> Option<Self> {
        let bare = host.contains(':') && !host.starts_with('[');
        let host = if bare { format!("[{host}]") } else { host.to_owned() };
        Self::parse("", &format!("{}://{host}:{port}", self.scheme())).ok()
    }

    pub(super) fn scheme(&self) -> &'static str {
        if self.tls { "https" } else { "http" }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", self.scheme(), self.endpoint.label())
    }
}

/// The address, if this host is not a name.
pub(super) fn ip(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

/// Whether this host means another machine to everybody who uses it.
pub(super) fn is_loopback(host: &str) -> bool {
    host == "localhost" || ip(host).is_some_and(|ip| ip.is_loopback())
}

/// A password from the file if there is one, or else from the variable; empty if that is not set.
pub(super) fn password(option: &str, file: Option<&Path>, variable: &str) -> Result<String, String> {
    let (source, text) = match (file, env::var(variable)) {
        (Some(file), _) => {
            let text = String::from_utf8(read(option, file)?).ok();
            (option, text.map(|text| text.trim_end_matches(['\r', '\n']).to_owned()))
        }
        (None, Err(VarError::NotPresent)) => return Ok(String::new()),
        (None, found) => (variable, found.ok()),
    };
    text.filter(|text| !text.chars().any(char::is_control))
        .ok_or_else(|| format!("{source}: a password must be one line of UTF-8 without control characters"))
}

/// The error does not repeat the path, which may be a password given in its place.
fn read(option: &str, file: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(file).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    match read {
        Ok(length) if length as u64 > FILE_BYTES_MAX => {
            Err(format!("{option}: the file is larger than 1 MiB"))
        }
        Ok(_) => Ok(bytes),
        Err(error) => Err(format!("{option}: cannot read the file: {error}")),
    }
}

/// The administrator's credentials.
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    pub(super) tls: TlsMaterial,
}

impl Login {
    pub(super) fn of(args: &Args) -> Result<Self, String> {
        let client = match (&args.client_cert, &args.client_key) {
            (Some(chain), Some(key)) => Some(ClientCertificate {
                chain_pem: read("--client-cert", chain)?,
                key_pem: read("--client-key", key)?,
            }),
            _ => None,
        };
        Ok(Self {
            user: super::clickhouse_name(args.connection.user())
                .map_err(|why| format!("--clickhouse-user: {why}"))?,
            password: password(
                "--password-file",
                args.connection.password_file.as_deref(),
                PASSWORD_VARIABLE,
            )?,
            tls: TlsMaterial {
                ca_pem: args.connection.ca_file.as_deref().map(|file| read("--ca-file", file)).transpose()?,
                client,
            },
        })
    }

    /// A connection to this one server. Nothing is sent yet.
    pub(super) fn connect(&self, to: &Address, cluster: &str, database: &str) -> Result<Connection, String> {
        let spec = ConnectionSpec {
            endpoints: vec![to.endpoint.clone()],
            user: self.user.clone(),
            password: self.password.clone(),
            tls: self.tls.clone(),
            timeouts: Timeouts::with_send_deadline(Duration::ZERO),
            cluster: cluster.to_owned(),
            control_database: database.to_owned(),
            known_servers: BTreeMap::new(),
        };
        Connection::new(spec).map_err(|error| match error {
            ConnectionError::Tls(TlsError::Ca) => format!("--ca-file: {error}"),
            ConnectionError::Tls(TlsError::ClientCertificate) => format!("--client-cert: {error}"),
            _ => error.to_string(),
        })
    }

    /// A failed read, in terms of this command's options.
    pub(super) fn unanswered(&self, at: &Address, failure: ReadFailure) -> String {
        let user = &self.user;
        let why = match failure {
            ReadFailure::Credentials => {
                format!("ClickHouse refused the user {user} or its password; {CHECK_THE_LOGIN}")
            }
            ReadFailure::AccessDenied => {
                format!(
                    "the user {user} may not read the system tables; pass an administrator with --clickhouse-user"
                )
            }
            ReadFailure::NoAnswer(Silence::Certificate) => {
                "its certificate is not trusted, or is for another host; check --ca-file and the host name"
                    .to_owned()
            }
            ReadFailure::NoAnswer(Silence::Handshake) => {
                "the server refuses the TLS connection; check --client-cert and its TLS settings".to_owned()
            }
            _ => {
                let message = read_failure("", failure).message;
                message.split_once(": ").map_or(message.as_str(), |(_, why)| why).to_owned()
            }
        };
        format!("{at}: {why}")
    }
}
