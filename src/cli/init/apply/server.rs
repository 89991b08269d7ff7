//! The administrator's statements. The operator's transport sends only its own, and keeps no server's message.

use crate::author::{self, Exception, Session};
use crate::cli::failure::Failure;
use crate::cli::init::login::{Address, Login};
use crate::cli::login::CHECK_THE_LOGIN;
use serde_json::{Map, Value};

/// One server, and a login for it.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) address: Address,
    session: Session,
}

#[derive(Debug, thiserror::Error)]
#[error("{server}: {message}")]
pub(super) struct Error {
    server: String,
    /// It is none if ClickHouse did not answer.
    pub(super) code: Option<u32>,
    pub(super) message: String,
}

impl Server {
    /// Nothing is sent yet.
    pub(super) fn new(login: &Login, address: &Address) -> Result<Self, Failure> {
        let login = author::Login {
            url: address.to_string(),
            user: login.user.clone(),
            password: login.password.clone(),
            if_refused: CHECK_THE_LOGIN.to_owned(),
            tls: login.tls.clone(),
        };
        Ok(Self {
            address: address.clone(),
            session: Session::new(login).map_err(|error| error.to_string())?,
        })
    }

    pub(super) fn as_user(&self, user: &str, password: &str) -> Self {
        Self { address: self.address.clone(), session: self.session.as_user(user, password) }
    }

    /// Gives each value of the result on a line.
    pub(super) async fn run(&self, sql: &str) -> Result<String, Error> {
        let (code, message) = match self.session.rows_or_exception::<Map<_, _>>(sql, &[]).await {
            Ok(Ok(rows)) => {
                let shown = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                return Ok(Vec::from_iter(rows.iter().flat_map(Map::values).map(shown)).join("\n"));
            }
            // The message may quote the statement, and so the hash of a password.
            Ok(Err(Exception { code, .. })) if sql.starts_with("CREATE USER") => {
                (Some(code), format!("CREATE USER failed with ClickHouse error {code}"))
            }
            Ok(Err(Exception { code, message })) => (Some(code), message),
            Err(error) => (None, error.to_string()),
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
}
