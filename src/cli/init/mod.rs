//! The `init` command reads a ClickHouse cluster and prints what the operator needs for it. Without `--apply` it asks no API
//! server and writes nothing.

mod apply;
mod choice;
mod login;
mod render;
mod replicas;
mod setup;

use super::access::Access;
use super::exit::{USAGE, block_on, could_not_tell};
use super::failure::Failure;
use super::login::Connection;
use super::output::put;
use super::shared::SharedOptions;
use clap::{Args as ClapArgs, ValueHint};
use login::{Address, Login, password};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;

const LOGIN: &str = "Reaching the servers";
const OUTPUT: &str = "What is printed or created";

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// PEM client certificate.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "client_key", help_heading = LOGIN)]
    client_cert: Option<PathBuf>,
    /// PEM key of the client certificate.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "client_cert", help_heading = LOGIN)]
    client_key: Option<PathBuf>,
    /// Domain to append to host names that have none, such as clickhouse.svc.
    #[arg(long, value_parser = object_name, help_heading = LOGIN)]
    domain: Option<String>,
    /// URL of one server, to use instead of the derived one. Repeatable.
    #[arg(long = "member", value_name = "URL", help_heading = LOGIN)]
    replicas: Vec<String>,
    /// Show a plan and ask, then create the users, grants, Secrets and PublicationCluster. It can be repeated.
    #[arg(long, group = "with_sql", help_heading = OUTPUT)]
    apply: bool,
    /// With --apply, do not ask.
    #[arg(yes_option(), requires = "apply", help_heading = OUTPUT)]
    yes: bool,
    /// With --apply, show each statement in the plan, and the whole report of doctor.
    #[arg(verbose_option(), requires = "apply", help_heading = OUTPUT)]
    verbose: bool,
    /// Print only the SQL. The new user's password comes from PUBLISHER_PASSWORD or --publisher-password-file.
    #[arg(long, group = "with_sql", help_heading = OUTPUT)]
    sql: bool,
    /// With --apply or --sql, also grant what publications of partitions need.
    #[arg(long, requires = "with_sql", help_heading = OUTPUT)]
    partitions: bool,
    /// Add what rollups, rebuilds, backfills and rebalances need. With --sql, their user's password comes from REBUILDER_PASSWORD.
    #[arg(long, help_heading = OUTPUT)]
    rebuilds: bool,
    /// With --rebuilds, add a ClickHouse workload whose writers wait during a switch, and get no error. Its name defaults to `writers`.
    #[arg(long, value_name = "WORKLOAD", num_args = 0..=1, default_missing_value = "writers", value_parser = super::workload::name, requires = "rebuilds", help_heading = OUTPUT)]
    hold_writers: Option<String>,
    /// With --sql-requests, also give the authors' role what dbt needs.
    #[arg(long, requires = "sql_requests", help_heading = OUTPUT)]
    dbt: bool,
    /// Declare that no proxy or service mesh retries the operator's requests to ClickHouse.
    #[arg(long, help_heading = OUTPUT)]
    no_retrying_proxy: bool,
    /// Name of the PublicationCluster.
    #[arg(long, default_value = "clickhouse", value_parser = object_name, help_heading = OUTPUT)]
    name: String,
    /// Namespace of the PublicationCluster. By default the manifest names none, and --apply uses that of the context.
    #[arg(namespace_option(), help_heading = OUTPUT)]
    namespace: Option<String>,
    /// Database that authors may publish to. Repeatable. Defaults to all that exist.
    #[arg(long = "database", value_name = "NAME", value_parser = clickhouse_name, help_heading = OUTPUT)]
    databases: Vec<String>,
    /// Namespace that may publish. --apply creates it if it is missing. Repeatable. Defaults to that of the PublicationCluster.
    #[arg(long = "allow-namespace", value_name = "NAME", value_parser = namespace_name, help_heading = OUTPUT)]
    authors: Vec<String>,
    /// Let authors publish with an INSERT into this table. Publications go to the first --allow-namespace, or to --namespace.
    #[arg(long, value_name = "TABLE", value_parser = request_table, requires = "databases", help_heading = OUTPUT)]
    sql_requests: Option<String>,
    /// Database of the control table. Defaults to the one that has it already, or else to `publication`.
    #[arg(long, value_name = "NAME", value_parser = clickhouse_name, help_heading = OUTPUT)]
    control_database: Option<String>,
    /// ClickHouse user to create for the operator.
    #[arg(long, value_name = "USER", default_value = "publisher", value_parser = clickhouse_name, help_heading = OUTPUT)]
    publisher: String,
    /// File with the password of --publisher.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, requires = "sql", conflicts_with = "apply", help_heading = OUTPUT)]
    publisher_password_file: Option<PathBuf>,
    /// Name of the Secret with that user's login.
    #[arg(long, value_name = "NAME", default_value = "ch-publisher", value_parser = object_name, help_heading = OUTPUT)]
    secret: String,
    /// ClickHouse user to create for --rebuilds.
    #[arg(long, value_name = "USER", default_value = "rebuilder", value_parser = clickhouse_name, requires = "rebuilds", help_heading = OUTPUT)]
    rebuilder: String,
    /// Name of the Secret with that user's login.
    #[arg(long, value_name = "NAME", default_value = "ch-rebuilder", value_parser = object_name, requires = "rebuilds", help_heading = OUTPUT)]
    rebuilder_secret: String,
    #[command(flatten)]
    access: Access,
}

/// A ClickHouse user that the operator logs in as.
struct Account<'a> {
    user: &'a str,
    secret: &'a str,
    /// The option that names the user.
    option: &'static str,
    /// The variable that has its password in printed commands.
    variable: &'static str,
}

impl Args {
    /// The operator's own user comes first.
    fn accounts(&self) -> Vec<Account<'_>> {
        let account = |user, secret, option, variable| Account { user, secret, option, variable };
        let mut all = vec![account(&self.publisher, &self.secret, "--publisher", "PUBLISHER_PASSWORD")];
        if self.rebuilds {
            all.push(account(&self.rebuilder, &self.rebuilder_secret, "--rebuilder", "REBUILDER_PASSWORD"));
        }
        all
    }

    fn cluster_name(&self) -> Option<&str> {
        self.connection.clickhouse_cluster.as_deref().filter(|it| !it.is_empty())
    }

    /// The table and namespace of `sqlRequests`.
    fn requests(&self) -> Option<(&str, String)> {
        let namespace = self.authors.first().cloned().or(super::access::stated(self.namespace.as_ref()));
        self.sql_requests.as_deref().zip(namespace)
    }
}

fn request_table(name: &str) -> Result<String, &'static str> {
    let plain = name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    if !plain || name.len() > 63 || !name.starts_with(char::is_alphabetic) || name.ends_with('_') {
        return Err(
            "name the table without a database, in at most 63 letters, digits and inner underscores, a letter first",
        );
    }
    (name != CONTROL_TABLE_NAME)
        .then(|| name.to_owned())
        .ok_or("that is the control table; choose another name")
}

/// What the PublicationCluster's schema takes as the name of a cluster or a database.
fn clickhouse_name(name: &str) -> Result<String, &'static str> {
    let fits = (1..=200).contains(&name.len()) && !name.chars().any(char::is_control);
    fits.then(|| name.to_owned()).ok_or("use 1 to 200 bytes and no control characters")
}

fn namespace_name(name: &str) -> Result<String, &'static str> {
    let plain = name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    let fits = plain && (1..=63).contains(&name.len()) && !name.starts_with('-') && !name.ends_with('-');
    fits.then(|| name.to_owned()).ok_or("use 1 to 63 lower-case letters, digits and inner dashes")
}

/// Leaves room for the suffixes of the names that are derived from `--secret`.
fn object_name(name: &str) -> Result<String, &'static str> {
    let fits = name.len() <= 240 && name.split('.').all(|part| namespace_name(part).is_ok());
    fits.then(|| name.to_owned()).ok_or("use a DNS name of at most 240 characters, in lower case")
}

/// What the command line refers to, read before anything is sent.
struct Given {
    login: Login,
    endpoint: Address,
    replicas: Vec<Address>,
    /// With `--sql`, there is one for each account.
    new_passwords: Vec<String>,
}

fn given(args: &Args) -> Result<Given, String> {
    if let Some(namespace) = super::access::stated(args.namespace.as_ref()) {
        namespace_name(&namespace).map_err(|why| format!("--namespace: {why}"))?;
    }
    args.cluster_name()
        .map(clickhouse_name)
        .transpose()
        .map_err(|why| format!("--clickhouse-cluster: {why}"))?;
    if args.sql_requests.is_some() && args.requests().is_none() {
        return Err(
            "--sql-requests: name the namespace of the publications with --allow-namespace".to_owned()
        );
    }
    let endpoint = Address::parse("--url", args.connection.url_for("the cluster is read")?)?;
    let replicas: Vec<Address> =
        args.replicas.iter().map(|url| Address::parse("--member", url)).collect::<Result<_, _>>()?;
    if replicas.iter().any(|replica| replica.tls != endpoint.tls) {
        return Err("--member: use the same scheme as --url".to_owned());
    }
    if !endpoint.tls && (args.connection.ca_file.is_some() || args.client_cert.is_some()) {
        return Err("--url: use https:// with --ca-file, CLICKHOUSE_CA_FILE or --client-cert".to_owned());
    }
    if args.rebuilds && (args.rebuilder == args.publisher || args.rebuilder_secret == args.secret) {
        return Err("--rebuilder, --rebuilder-secret: rebuilds run the authors' expressions, so name another user and Secret than the operator's".to_owned());
    }
    if args.apply
        && [args.connection.user(), &args.publisher, &args.rebuilder].iter().any(|user| user.contains(':'))
    {
        return Err("--apply: the name of a ClickHouse user must not contain a colon".to_owned());
    }
    let login = Login::of(args)?;
    let new_passwords = if args.sql { new_passwords(args)? } else { Vec::new() };
    Ok(Given { login, endpoint, replicas, new_passwords })
}

fn new_passwords(args: &Args) -> Result<Vec<String>, String> {
    let required =
        |found: String, missing: &str| if found.is_empty() { Err(missing.to_owned()) } else { Ok(found) };
    let mut all = vec![required(
        password("--publisher-password-file", args.publisher_password_file.as_deref(), "PUBLISHER_PASSWORD")?,
        "--sql needs the new user's password; set PUBLISHER_PASSWORD or pass --publisher-password-file",
    )?];
    if args.rebuilds {
        all.push(required(
            password("--rebuilds", None, "REBUILDER_PASSWORD")?,
            "--sql with --rebuilds needs a password for the second user; set REBUILDER_PASSWORD",
        )?);
    }
    Ok(all)
}

/// Prints the manifest or the SQL. Notes are comments in it, and go to standard error too if it is redirected.
pub(super) fn main(args: &Args) -> ExitCode {
    let given = match given(args) {
        Ok(given) => given,
        Err(why) => {
            eprintln!("error: {why}");
            return ExitCode::from(USAGE);
        }
    };
    let told = block_on(async {
        let survey = setup::survey(&given).await?;
        if args.apply {
            return apply::run(args, &given, &survey).await;
        }
        let setup = setup::gather(args, &given, &survey).await?;
        put(&if args.sql { render::sql(&setup, &given.new_passwords) } else { render::manifest(&setup) })?;
        if !std::io::stdout().is_terminal() {
            eprint!("{}", render::notes("", &setup));
        }
        Ok::<_, Failure>(setup.exit_code())
    });
    told.map_or_else(|error| could_not_tell(&error), ExitCode::from)
}
