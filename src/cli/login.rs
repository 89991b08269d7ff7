//! How a command reaches ClickHouse under the login of the person who runs it. The password is never an argument, which other users could see.

use super::failure::Stop;
use crate::author::{self, Session};
use crate::clickhouse::TlsMaterial;
use clap::{Args, ValueHint};
use std::path::{Path, PathBuf};

const HEADING: &str = "Your ClickHouse login";
pub(super) const DEFAULT_USER: &str = "default";
pub(super) const PASSWORD_VARIABLE: &str = "CLICKHOUSE_PASSWORD";
pub(super) const CHECK_THE_LOGIN: &str =
    "check CLICKHOUSE_USER or --clickhouse-user, and CLICKHOUSE_PASSWORD or --password-file";

#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Connection {
    /// HTTP interface of one server of the cluster, as http(s)://HOST:PORT.
    #[arg(long, env = "CLICKHOUSE_URL", hide_env_values = true, help_heading = HEADING)]
    url: Option<String>,
    /// Your own ClickHouse user. Defaults to the user default.
    #[arg(long, env = "CLICKHOUSE_USER", hide_env_values = true, value_name = "NAME", help_heading = HEADING)]
    clickhouse_user: Option<String>,
    /// File with that user's password. Without it, $CLICKHOUSE_PASSWORD is used.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = HEADING)]
    pub password_file: Option<PathBuf>,
    /// PEM file with the CA that signed the server's certificate. Defaults to the public CAs.
    #[arg(long, env = "CLICKHOUSE_CA_FILE", hide_env_values = true, value_name = "FILE", help_heading = HEADING)]
    pub ca_file: Option<PathBuf>,
    /// Name of the cluster in system.clusters. Needed only if the server is in several, and no PublicationCluster that you may read says which.
    #[arg(long, env = "CLICKHOUSE_CLUSTER", hide_env_values = true, value_name = "NAME", help_heading = HEADING)]
    pub clickhouse_cluster: Option<String>,
}

impl Connection {
    /// Gives the options of the login with their values, for a command that uses it too.
    pub(super) fn options(&self) -> [(&'static str, Option<String>); 4] {
        let shown = |path: &Option<PathBuf>| path.as_ref().map(|it| it.display().to_string());
        [
            ("--url", self.url.clone()),
            ("--clickhouse-user", self.clickhouse_user.clone()),
            ("--password-file", shown(&self.password_file)),
            ("--ca-file", shown(&self.ca_file)),
        ]
    }

    /// Whether any part of a login is given.
    pub(super) fn has_login(&self) -> bool {
        [&self.url, &self.clickhouse_user].into_iter().flatten().any(|it| !it.is_empty())
    }

    /// Gives the URL. `work` says what needs the login, in case it is missing.
    pub(super) fn url_for(&self, work: &str) -> Result<&str, String> {
        let url = self.url.as_deref().filter(|it| !it.is_empty());
        url.ok_or_else(|| format!("{work} under your own ClickHouse login: set CLICKHOUSE_URL or --url"))
    }

    pub(super) fn user(&self) -> &str {
        self.clickhouse_user.as_deref().filter(|it| !it.is_empty()).unwrap_or(DEFAULT_USER)
    }

    pub(super) fn session_for(&self, work: &str) -> Result<Session, Stop> {
        let login = Login {
            url: self.url_for(work).map_err(Stop::Refused)?,
            user: self.user(),
            password_file: self.password_file.as_deref(),
            ca_file: self.ca_file.as_deref(),
            if_refused: CHECK_THE_LOGIN,
            password_variable: PASSWORD_VARIABLE,
            prefix: "--",
        };
        login.session()
    }
}

/// A login as the options of a command give it.
pub(super) struct Login<'a> {
    pub url: &'a str,
    pub user: &'a str,
    pub password_file: Option<&'a Path>,
    pub ca_file: Option<&'a Path>,
    pub if_refused: &'a str,
    pub password_variable: &'a str,
    /// The names of these options begin with it.
    pub prefix: &'a str,
}

impl Login<'_> {
    pub(super) fn session(&self) -> Result<Session, Stop> {
        let read = |option: &str, file: &Path| read(&format!("{}{option}", self.prefix), file);
        let password = match self.password_file {
            Some(file) => read("password-file", file)?.trim_end_matches(['\r', '\n']).to_owned(),
            None => std::env::var(self.password_variable).unwrap_or_default(),
        };
        let ca = self.ca_file.map(|file| read("ca-file", file)).transpose()?.map(String::into_bytes);
        Ok(Session::new(author::Login {
            url: self.url.to_owned(),
            user: self.user.to_owned(),
            password,
            if_refused: self.if_refused.to_owned(),
            tls: TlsMaterial { ca_pem: ca, client: None },
        })?)
    }
}

/// The path is not repeated: someone may have passed the password in its place.
fn read(option: &str, file: &Path) -> Result<String, Stop> {
    std::fs::read_to_string(file)
        .map_err(|error| Stop::Refused(format!("{option}: cannot read the file: {error}")))
}
