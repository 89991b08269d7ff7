//! How a command reaches ClickHouse as the author. The password is never an argument, which other users could see.

use crate::author::{self, Session};
use crate::cli::failure::Stop;
use crate::clickhouse::TlsMaterial;
use clap::{Arg, Args, ValueHint};
use std::path::{Path, PathBuf};

const HEADING: &str = "ClickHouse (only with a query or a file)";
pub(super) const PASSWORD_VARIABLE: &str = "CLICKHOUSE_PASSWORD";

#[derive(Debug, Args)]
#[group(skip)]
pub(in crate::cli) struct Connection {
    /// HTTP interface of one server of the cluster, as http(s)://HOST:PORT.
    #[arg(long, env = "CLICKHOUSE_URL", hide_env_values = true, help_heading = HEADING)]
    url: Option<String>,
    /// Your own ClickHouse user.
    #[arg(long, env = "CLICKHOUSE_USER", hide_env_values = true, value_name = "NAME", help_heading = HEADING)]
    clickhouse_user: Option<String>,
    /// File with that user's password. Without it, $CLICKHOUSE_PASSWORD is used.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = HEADING)]
    password_file: Option<PathBuf>,
    /// PEM file with the CA that signed the server's certificate. Defaults to the public CAs.
    #[arg(long, env = "CLICKHOUSE_CA_FILE", hide_env_values = true, value_name = "FILE", help_heading = HEADING)]
    ca_file: Option<PathBuf>,
    /// Name of the cluster in system.clusters. Needed only if you may not read the PublicationCluster.
    #[arg(long, env = "CLICKHOUSE_CLUSTER", hide_env_values = true, value_name = "NAME", help_heading = HEADING)]
    pub clickhouse_cluster: Option<String>,
}

impl Connection {
    /// Gives these options their heading in a command that has no query.
    pub(in crate::cli) fn always(arg: Arg) -> Arg {
        if arg.get_help_heading() == Some(HEADING) { arg.help_heading("Your ClickHouse login") } else { arg }
    }

    /// Gives the options of the login with their values, for a command that uses it too.
    pub(in crate::cli) fn options(&self) -> [(&'static str, Option<String>); 4] {
        let shown = |path: &Option<PathBuf>| path.as_ref().map(|it| it.display().to_string());
        [
            ("--url", self.url.clone()),
            ("--clickhouse-user", self.clickhouse_user.clone()),
            ("--password-file", shown(&self.password_file)),
            ("--ca-file", shown(&self.ca_file)),
        ]
    }

    /// Whether any part of a login is given.
    pub(in crate::cli) fn has_login(&self) -> bool {
        [&self.url, &self.clickhouse_user].into_iter().flatten().any(|it| !it.is_empty())
    }

    pub(super) fn session(&self) -> Result<Session, Stop> {
        self.session_for("the load runs")
    }

    /// `work` says what needs the login, in case it is missing.
    pub(in crate::cli) fn session_for(&self, work: &str) -> Result<Session, Stop> {
        self.session_of(work, None)
    }

    /// A command that only reads may do so as ClickHouse's own default user.
    pub(in crate::cli) fn session_or_default(&self, work: &str) -> Result<Session, Stop> {
        self.session_of(work, Some("default"))
    }

    fn session_of(&self, work: &str, user_by_default: Option<&str>) -> Result<Session, Stop> {
        let missing = |how: &str| Stop::Refused(format!("{work} under your own ClickHouse login: {how}"));
        let [url, user] =
            [&self.url, &self.clickhouse_user].map(|it| it.as_deref().filter(|it| !it.is_empty()));
        let login = Login {
            url: url.ok_or_else(|| missing("set CLICKHOUSE_URL or --url"))?,
            user: user
                .or(user_by_default)
                .ok_or_else(|| missing("set CLICKHOUSE_USER or --clickhouse-user"))?,
            password_file: self.password_file.as_deref(),
            ca_file: self.ca_file.as_deref(),
            password_variable: PASSWORD_VARIABLE,
            prefix: "--",
        };
        login.session()
    }
}

/// A login as the options of a command give it.
pub(in crate::cli) struct Login<'a> {
    pub url: &'a str,
    pub user: &'a str,
    pub password_file: Option<&'a Path>,
    pub ca_file: Option<&'a Path>,
    pub password_variable: &'a str,
    /// The names of these options begin with it.
    pub prefix: &'a str,
}

impl Login<'_> {
    pub(in crate::cli) fn session(&self) -> Result<Session, Stop> {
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
            tls: TlsMaterial { ca_pem: ca, client: None },
        })?)
    }
}

/// The path is not repeated: someone may have passed the password in its place.
fn read(option: &str, file: &Path) -> Result<String, Stop> {
    std::fs::read_to_string(file)
        .map_err(|error| Stop::Refused(format!("{option}: cannot read the file: {error}")))
}
