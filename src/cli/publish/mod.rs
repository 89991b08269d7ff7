//! The `publish` command creates a ClusterPublication and follows it. With a query or a file, it first builds the candidate.

mod build;
mod checks;
mod file;
mod platform;
mod progress;
mod repeated;
mod schedule;
mod table;
mod terms;

pub(super) use crate::api::size::bytes;
pub(super) use checks::{CHECKS, Checks};
pub(super) use platform::Place;
pub(super) use progress::{Line, draw, redraw};
pub(super) use table::adjust;

use super::exit::{self, BLOCKED, REFUSED};
use super::failure::Stop;
use super::login::Connection;
use super::named::table_of;
use super::output::note;
use super::shared::SharedOptions;
use super::submit::{Options, Spec, Submission};
use super::target::{TableArgs, reference};
use super::{clusters, offenders};
use crate::api::{ClusterPublication, ClusterPublicationStatus, ClusterRef};
use crate::loader::{parameters, placeholders};
use build::Built;
use clap::{ArgGroup, ValueHint};
use kube::ResourceExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const SOURCE: &str = "Source (exactly one of the first four)";

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("source").required(true).args(["candidate", "query", "query_file", "file"]))]
pub(super) struct Args {
    #[command(flatten)]
    line: schedule::CommandLine,
    #[command(flatten)]
    named: TableArgs,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    #[arg(skip)]
    to: Destination,
    #[command(flatten)]
    options: Options,
    /// A loaded table named TARGET__pub_SUFFIX, or TARGET__part_SUFFIX with --partition. Needs --rows, --min-rows or --max-rows.
    #[arg(long, value_name = "NAME", requires = "expectation", help_heading = SOURCE)]
    candidate: Option<String>,
    /// A SELECT that gives the new rows. Its columns are matched to the target's by name.
    #[arg(long, value_name = "SQL", allow_hyphen_values = true, help_heading = SOURCE)]
    query: Option<String>,
    /// A file with that SELECT; `-` reads standard input.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = SOURCE)]
    query_file: Option<PathBuf>,
    /// A file with the new rows: CSV, TSV, JSON lines or Parquet, plain, gzip or zstd; `-` reads standard input.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with_all = ["params", "max_source_bytes"], help_heading = SOURCE)]
    file: Option<PathBuf>,
    /// The value of {NAME:Type} in the query, such as day=2026-11-30. Repeatable.
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parameter, conflicts_with = "candidate", help_heading = SOURCE)]
    params: Vec<(String, String)>,
    /// Fail if the query reads more uncompressed bytes than this, such as 500M or 20Gi.
    #[arg(long, value_name = "BYTES", value_parser = bytes, conflicts_with = "candidate", help_heading = SOURCE)]
    max_source_bytes: Option<u64>,
    /// Publish although that undoes what was written to the target after the candidate was created.
    #[arg(long, help_heading = SOURCE)]
    discard_writes: bool,
    #[command(flatten)]
    spelling: file::Spelling,
    #[command(flatten)]
    table: table::Table,
    #[command(flatten)]
    terms: terms::Terms,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    schedule: schedule::Schedule,
}

/// The table that is published, however the command line has named it. [`main`] fills it in.
#[derive(Debug, Default)]
struct Destination {
    /// A cluster from the command line stays as it was written, because the names of objects derive from it.
    cluster: ClusterRef,
    database: String,
    target: String,
}

pub(super) fn main(mut args: Args) -> ExitCode {
    let (database, target) =
        match table_of(args.named.written(), &args.options.access, args.options.namespace.as_ref()) {
            Ok(names) => names,
            Err(code) => return code,
        };
    exit::run(async {
        let cluster = match args.cluster.take() {
            Some(cluster) => cluster,
            None => {
                let (client, namespace) =
                    args.options.access.connect(args.options.namespace.as_ref()).await?;
                reference(&clusters::for_author(&client, &namespace, &database, Some(&target)).await?)
            }
        };
        args.to = Destination { cluster, database, target };
        publish(&args).await
    })
}

async fn publish(args: &Args) -> Result<u8, Stop> {
    let query = match &args.query_file {
        Some(file) => Some(read("--query-file", file)?),
        None => args.query.clone(),
    };
    // A file has no query yet. Its name and options stand in for one.
    let may_resume = args.options.invocation_id.is_some() || args.options.name.is_some();
    let query = query.or_else(|| args.file.as_deref().map(|path| args.spelling.request(path, may_resume)));
    let spec = Spec {
        cluster_ref: Some(args.to.cluster.clone()),
        database: Some(args.to.database.clone()),
        target: Some(args.to.target.clone()),
        candidate: args.candidate.clone(),
        discard_writes: args.discard_writes && args.candidate.is_some(),
        ..args.terms.spec()?
    };
    let text = query.as_deref().unwrap_or_default();
    let scheduled = args.schedule.parameters(text, args.options.invocation_id.as_deref())?;
    let parameters = parameters(text, &[args.params.clone(), scheduled].concat())?;
    for (name, _) in args.params.iter().filter(|(name, _)| placeholders(text).all(|(used, _)| used != name)) {
        note(&format!("warning: --param {name} has no effect, because the query has no {{{name}:Type}}."));
    }
    if args.schedule.cron.is_some() {
        let is_unset = |(name, of): &(&str, &str)| {
            parameter(&format!("{name}=")).is_ok()
                && of.starts_with(char::is_uppercase)
                && !parameters.contains_key(&format!("param_{name}"))
        };
        if let Some((name, _)) = placeholders(text).find(is_unset) {
            return Err(Stop::Refused(format!(
                "the query needs --param {name}=VALUE, or every run would fail"
            )));
        }
        return schedule::print(args, text).await;
    }
    let values = parameters.iter().flat_map(|(name, value)| [name, value]);
    let request: Vec<&str> =
        query.iter().chain(values).map(String::as_str).chain(args.table.request()).collect();
    let submission: Submission<'_> = Submission::new(&args.options, spec, &request).await?;
    let session =
        || Ok::<_, Stop>(args.connection.session_for("the load runs")?.with_parameters(&parameters, text));
    let (object, shards) = match (submission.earlier().await?, &query) {
        // The same query may have new rows. Only an invocation id says that this is the same run.
        (Some(object), Some(_)) if object.spec.invocation_id.is_none() && is_published(&object) => {
            return Err(Stop::Refused(
                "a publication with this --name has already succeeded. Pass a new --name or --invocation-id to publish again".to_owned(),
            ));
        }
        (Some(object), _) => {
            if is_published(&object) {
                repeated::check(args, &submission, &object).await?;
            }
            if args.file.as_ref().is_some_and(|path| !path.is_file()) {
                note(
                    "warning: the input was not loaded, because this run has a publication already. To publish other rows, pass a new --invocation-id.",
                );
            }
            (object, None)
        }
        (None, Some(query)) => match build::build_and_create(args, &submission, &session()?, query).await {
            Err(Stop::Refused(why)) if submission.blocked.get().is_some() => {
                note(&format!("Blocked: {why}"));
                return Ok(BLOCKED);
            }
            built => match built? {
                Built::Created(object, shards) => (*object, shards),
                Built::Tried(code) => return Ok(code),
            },
        },
        (None, None) if args.options.dry_run => return submission.dry_run(&submission.spec, &[]).await,
        (None, None) => (submission.create(&submission.spec, &[]).await?, None),
    };
    let code = submission.follow(&object).await?;
    if code == BLOCKED {
        let (client, namespace) = (submission.client(), submission.namespace());
        note(&offenders::queries(client, namespace, &object.name_any(), shards.as_deref()).await);
    }
    if args.table.has_distributed_step()
        && (code == 0 || (code == REFUSED && submission.is_published().await))
    {
        let completed =
            submission.unless_interrupted(async { table::complete(args, &submission, &session()?).await });
        completed.await.inspect_err(|_| {
            note("The new rows are live, but a Distributed table may be missing or lack a column. The next run adds it.");
        })?;
    }
    Ok(code)
}

fn is_published(object: &ClusterPublication) -> bool {
    object.status.as_ref().is_some_and(ClusterPublicationStatus::is_published)
}

/// The text of a file, or of standard input for `-`.
pub(super) fn read(option: &str, file: &Path) -> Result<String, Stop> {
    super::text::read(file)
        .map_err(|error| Stop::Refused(format!("{option}: cannot read {}: {error}", file.display())))
}

fn parameter(text: &str) -> Result<(String, String), &'static str> {
    let is_name = |name: &str| {
        name.starts_with(|c: char| !c.is_ascii_digit())
            && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
    };
    let (name, value) = text
        .split_once('=')
        .filter(|(name, _)| is_name(name))
        .ok_or("write NAME=VALUE, with letters, digits and underscores in NAME")?;
    Ok((name.to_owned(), value.to_owned()))
}
