//! The `diff` command tells whether two tables, or the tables of two databases, have the same rows.

mod rollups;
mod screen;
mod subject;

use super::display::changes::seconds;
use super::exit::{self, COULD_NOT_TELL, REFUSED, usage_error};
use super::failure::Stop;
use super::login::{Connection, DEFAULT_USER, Login};
use super::output::{Format, note, tell};
use super::publish::redraw;
use super::shared::SharedOptions;
use crate::author::{Error, Limits, Reach, Session, Site};
use crate::diff::{self, Filter, Options, Pair, Report, Subject, Verdict};
use crate::wait::Wait;
use clap::ValueHint;
use futures::future::OptionFuture;
use publication_protocol::types::text::printable;
use std::cell::RefCell;
use std::path::PathBuf;
use std::process::ExitCode;

pub(super) use screen::table as difference;
pub(super) use subject::{Name, written};

pub(super) const EXIT_CODES: &str =
    "Exit code: 0 equal, 1 different, 3 could not tell. See docs/guides/diff.md.";
pub(super) const OTHER: &str = "The other cluster, which is the left side";
const SHOWN_BY_DEFAULT: u16 = 10;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The old table or view as DATABASE.TABLE, or a whole DATABASE. Put a name that has a dot in backticks.
    #[arg(value_name = "LEFT")]
    left: String,
    /// The new one. Without it, LEFT is compared with itself as --retained, --replicas, --views or --from-url says.
    #[arg(value_name = "RIGHT")]
    right: Option<String>,
    /// Compare the old table that a rebuild or a publication has kept with the live one.
    #[arg(long, conflicts_with_all = ["right", "replicas"])]
    retained: bool,
    /// Compare the replicas of each shard with each other.
    #[arg(long, conflicts_with_all = ["right", "local", "allow_new_rows"])]
    replicas: bool,
    /// Compare a table, or each of a database, with what the materialized views that write to it give over their sources.
    #[arg(long, conflicts_with_all = ["right", "retained", "replicas", "filter", "ignore_column", "key", "no_final", "allow_rounding"])]
    views: bool,
    /// Compare only the rows that meet this condition, after FINAL.
    #[arg(long = "where", value_name = "SQL", value_parser = Filter::parse, allow_hyphen_values = true)]
    filter: Option<Filter>,
    /// Leave this column out. Can be repeated.
    #[arg(long, value_name = "NAME")]
    ignore_column: Vec<String>,
    /// Leave this table of the DATABASE out. Can be repeated.
    #[arg(long, value_name = "TABLE")]
    skip: Vec<String>,
    /// Pair rows by these columns, to tell changed rows from missing ones. Defaults to a sorting key that both sides have.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    key: Vec<String>,
    /// Accept rows that only the right side has, as after a rebuild under inserts. With --views, leave out the keys that change meanwhile.
    #[arg(long)]
    allow_new_rows: bool,
    /// Accept merged sums and averages of floats that differ by no more than rounding could cause.
    #[arg(long)]
    allow_rounding: bool,
    /// Compare the stored rows, without FINAL.
    #[arg(long)]
    no_final: bool,
    /// Read only the server of the URL, and none of the other shards or replicas.
    #[arg(long)]
    local: bool,
    /// Show this many differing rows of each table. Defaults to 10, and to 0 in JSON and YAML.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(..=2000))]
    show: Option<u16>,
    /// Threads of each query. Defaults to the login's profile.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    max_threads: Option<u32>,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    from: Source,
}

// No part of our own login is sent to the other cluster.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct Source {
    /// HTTP interface of one server of the other cluster, as http(s)://HOST:PORT.
    #[arg(long, env = "CLICKHOUSE_FROM_URL", hide_env_values = true, value_name = "URL", help_heading = OTHER)]
    from_url: Option<String>,
    /// Your ClickHouse user there. Defaults to the user default.
    #[arg(long, env = "CLICKHOUSE_FROM_USER", hide_env_values = true, value_name = "NAME", help_heading = OTHER)]
    from_user: Option<String>,
    /// File with that user's password. Without it, $CLICKHOUSE_FROM_PASSWORD is used.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OTHER)]
    from_password_file: Option<PathBuf>,
    /// PEM file with the CA that signed that server's certificate. Defaults to the public CAs.
    #[arg(long, env = "CLICKHOUSE_FROM_CA_FILE", hide_env_values = true, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = OTHER)]
    from_ca_file: Option<PathBuf>,
    /// Name of that cluster in system.clusters. Needed only if the server is in several.
    #[arg(long, env = "CLICKHOUSE_FROM_CLUSTER", hide_env_values = true, value_name = "NAME", help_heading = OTHER)]
    pub from_clickhouse_cluster: Option<String>,
    /// The database's name there, if it differs.
    #[arg(long, env = "CLICKHOUSE_FROM_DATABASE", hide_env_values = true, value_name = "NAME", help_heading = OTHER)]
    pub from_database: Option<String>,
}

impl Source {
    pub(super) fn url(&self) -> Option<&String> {
        self.from_url.as_ref().filter(|it| !it.is_empty())
    }

    /// Gives its options with their values, for a command that reads the same source.
    pub(super) fn options(&self) -> [(&'static str, Option<String>); 6] {
        let shown = |path: &Option<PathBuf>| path.as_ref().map(|it| it.display().to_string());
        [
            ("--from-url", self.from_url.clone()),
            ("--from-user", self.from_user.clone()),
            ("--from-password-file", shown(&self.from_password_file)),
            ("--from-ca-file", shown(&self.from_ca_file)),
            ("--from-clickhouse-cluster", self.from_clickhouse_cluster.clone()),
            ("--from-database", self.from_database.clone()),
        ]
    }

    pub(super) fn session(&self) -> Option<Result<Session, Stop>> {
        let login = Login {
            url: self.url()?,
            user: self.from_user.as_deref().filter(|it| !it.is_empty()).unwrap_or(DEFAULT_USER),
            password_file: self.from_password_file.as_deref(),
            ca_file: self.from_ca_file.as_deref(),
            if_refused: "check CLICKHOUSE_FROM_USER or --from-user, and CLICKHOUSE_FROM_PASSWORD or --from-password-file",
            password_variable: "CLICKHOUSE_FROM_PASSWORD",
            prefix: "--from-",
        };
        let within = |(Stop::Refused(why) | Stop::Unknown(why))| {
            Stop::Refused(format!("the login for --from-url: {why}"))
        };
        Some(login.session().map_err(within))
    }
}

pub(super) fn main(args: &Args) -> ExitCode {
    let prepared = subject::of(args).map_err(Stop::Refused).and_then(|subject| {
        let reads_other = matches!(subject, Subject::Tables(_) | Subject::Databases(_));
        Ok((
            subject,
            args.connection.session_for("the rows are read")?,
            args.from.session().filter(|_| reads_other).transpose()?,
        ))
    });
    let (subject, own, other) = match prepared {
        Ok(prepared) => prepared,
        Err(Stop::Refused(why) | Stop::Unknown(why)) => return usage_error(&why),
    };
    exit::run(async {
        let report = compare(args, &subject, own, other).await.unwrap_or_else(|why| Report::unknown(&why));
        if args.output == Format::Table {
            report.warnings.iter().for_each(|warning| note(&format!("warning: {warning}")));
            report.could_not_tell.iter().for_each(|why| note(&format!("error: {why}")));
        }
        tell(&report, args.output, screen::report)?;
        Ok(match report.verdict {
            Verdict::Equal => 0,
            Verdict::Different => REFUSED,
            Verdict::CouldNotTell => COULD_NOT_TELL,
        })
    })
}

async fn compare(
    args: &Args,
    subject: &Subject,
    own: Session,
    other: Option<Session>,
) -> Result<Report, Error> {
    let reach = |cluster: &Option<String>, cluster_option| Reach {
        cluster: cluster.clone().filter(|it| !it.is_empty()),
        is_local: args.local,
        limits: Limits { threads: args.max_threads, bytes_per_second: None },
        cluster_option,
        instead: ", or read only this server with --local",
    };
    let own = Site::connect(own, reach(&args.connection.clickhouse_cluster, "--clickhouse-cluster")).await?;
    let other = other.map(|session| {
        Site::connect(session, reach(&args.from.from_clickhouse_cluster, "--from-clickhouse-cluster"))
    });
    let other =
        OptionFuture::from(other).await.transpose().map_err(|unknown| unknown.within("--from-url"))?;
    let by_default = if args.output == Format::Table { SHOWN_BY_DEFAULT } else { 0 };
    let options = Options {
        filter: args.filter.clone(),
        ignored_columns: args.ignore_column.clone(),
        skipped_tables: args.skip.iter().cloned().collect(),
        key: args.key.iter().map(|it| it.trim().to_owned()).collect(),
        without_final: args.no_final,
        allows_new_rows: args.allow_new_rows,
        allows_rounding: args.allow_rounding,
        shown_rows: args.show.unwrap_or(by_default).into(),
        partition_id: None,
        left_parts: None,
    };
    let step = RefCell::new(String::new());
    let begins = |text: &str| text.clone_into(&mut step.borrow_mut());
    let sites = Vec::from_iter(other.iter().chain([&own]));
    tokio::select! {
        report = diff::run(Pair { left: sites[0], right: &own }, subject, &options, &begins) => Ok(report),
        // The servers end the reads when their connections close.
        () = super::interrupt::caught() => Err(Error::Unavailable("interrupted".to_owned())),
        never = redraw(1_000, async |wait| progress(&sites, &step, wait).await) => match never {},
    }
}

async fn progress(sites: &[&Site], step: &RefCell<String>, wait: &Wait) -> String {
    let each = futures::future::join_all(sites.iter().map(|site| site.progress())).await;
    let (read, all) = each.into_iter().flatten().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    let percent = read.saturating_mul(100).checked_div(all).map(|it| format!(", {}%", it.min(100)));
    format!(
        "{:>9}  {}{}",
        seconds(wait.elapsed()),
        printable(&step.borrow(), 60),
        percent.unwrap_or_default()
    )
}
