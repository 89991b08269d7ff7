//! How a command reaches ClickHouse as the author. The password is never an argument, which other users could see.

use crate::cli::failure::Stop;
use crate::loader::{Login, Session};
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

    /// Whether any part of a login is given.
    pub(in crate::cli) fn has_login(&self) -> bool {
        [&self.url, &self.clickhouse_user].into_iter().flatten().any(|it| !it.is_empty())
    }

    pub(super) fn session(&self) -> Result<Session, Stop> {
        self.session_for("the load runs")
    }

    /// `work` says what needs the login, in case it is missing.
    pub(in crate::cli) fn session_for(&self, work: &str) -> Result<Session, Stop> {
        let required = |value: &Option<String>, how: &str| {
            let value = value.clone().filter(|value| !value.is_empty());
            value.ok_or_else(|| Stop::Refused(format!("{work} under your own ClickHouse login: {how}")))
        };
        let password = match &self.password_file {
            Some(file) => read("--password-file", file)?.trim_end_matches(['\r', '\n']).to_owned(),
            None => std::env::var(PASSWORD_VARIABLE).unwrap_or_default(),
        };
        let ca = self.ca_file.as_deref().map(|file| read("--ca-file", file)).transpose()?;
        Ok(Session::new(Login {
            url: required(&self.url, "set CLICKHOUSE_URL or --url")?,
            user: required(&self.clickhouse_user, "set CLICKHOUSE_USER or --clickhouse-user")?,
            password,
            ca: ca.map(String::into_bytes),
        })?)
    }
}

/// The path is not repeated: someone may have passed the password in its place.
fn read(option: &str, file: &Path) -> Result<String, Stop> {
    std::fs::read_to_string(file)
        .map_err(|error| Stop::Refused(format!("{option}: cannot read the file: {error}")))
}
