//! The `certify` command shows what it will create, asks, and prints the result of each feature.

use super::access::Access;
use super::failure::{Failure, Stop};
use super::interrupt::INTERRUPTED;
use super::login::Connection;
use super::output::{Format, note, put, render, tell};
use super::printed::as_typed;
use super::publish::Place;
use super::shared::{SharedOptions, duration};
use super::submit::Kube;
use super::target::reference;
use super::{clusters, confirm, exit};
use crate::api::ClusterRef;
use crate::certify::{self, Bench, Conclusion, Event, Feature, Objects, Report, Servers, Tried, Verdict};
use crate::presentation::text::{screen, wrapped};
use clap::ValueHint;
use clap::builder::NonEmptyStringValueParser;
use std::cell::OnceCell;
use std::io::stderr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

pub(super) const EXIT_CODES: &str = "Exit code: 0 nothing failed and a publication passed, 1 something failed, 3 could not tell. See docs/guides/certify.md.";
const WIDTH: usize = 110;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The database in which the scratch tables are created.
    #[arg(value_name = "DATABASE", value_parser = NonEmptyStringValueParser::new())]
    database: String,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    /// A namespace that may publish to the database. Defaults to the namespace of the kubeconfig context.
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Try only this feature. Repeat it, or separate features with commas.
    #[arg(long, value_name = "NAME", value_enum, value_delimiter = ',')]
    only: Vec<Feature>,
    /// Write the results, and the versions, settings and grants that they hold for, to this file as JSON.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    report: Option<PathBuf>,
    /// How long the operator may take for each publication or rebuild, from 10s to 1h.
    #[arg(timeout_option(), value_parser = timeout, default_value = "5m")]
    timeout: Duration,
    #[arg(yes_option())]
    yes: bool,
    /// Output format. json and yaml print the report, never prompt, and need --yes.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    access: Access,
}

fn timeout(text: &str) -> Result<Duration, String> {
    let time = duration(text)?;
    (10..=3600).contains(&time.as_secs()).then_some(time).ok_or_else(|| "give 10s to 1h".to_owned())
}

/// Exit code 1 means that a feature has failed, so a run that is refused gives 3.
pub(super) fn main(args: &Args) -> ExitCode {
    exit::run(async {
        Box::pin(certify(args)).await.map_err(|(Stop::Refused(why) | Stop::Unknown(why))| Stop::Unknown(why))
    })
}

async fn certify(args: &Args) -> Result<u8, Stop> {
    args.report.as_deref().map_or(Ok(()), prepare_report)?;
    let session = args.connection.session_for("the scratch tables are created")?;
    let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
    let (client, namespace, database) = (kube.client(), kube.namespace(), args.database.as_str());
    let cluster = match &args.cluster {
        Some(cluster) => cluster.clone(),
        None => reference(&clusters::for_author(client, namespace, database, None).await?),
    };
    let place = Place { client, namespace, cluster: &cluster, database };
    // No table has this name, so nothing that a killed run has left can fail the read.
    let no_table = place.read(&args.connection, &session, crate::api::CERTIFY_PREFIX).await?;
    let bench = Bench {
        servers: Servers::survey(session, database, &no_table).await?,
        objects: Objects { client: client.clone(), namespace: namespace.to_owned(), cluster },
        timeout: args.timeout,
        halted: OnceCell::new(),
    };
    let features = Feature::chosen(&args.only);
    let left = certify::left_over(&bench.servers, &features).await.map_err(|why| stopped(&why))?;
    note(&preview(&bench, database, &features));
    if !left.is_empty() {
        note(&format!(
            "It first removes what an earlier run has left:\n{}",
            wrapped("  ", &left.join(", "), WIDTH)
        ));
    }
    if !args.yes {
        let consent = confirm::yes(stderr(), args.output, "Type yes to start: ", "Pass --yes to start").await;
        consent.map_err(|why| Stop::Refused(format!("{why}. Nothing was created")))?;
    }
    kube.catch_signals(None)?;
    let report = tokio::select! {
        report = certify::run(&bench, &features, |event| show(&event, args.output)) => {
            report.map_err(|why| stopped(&why))?
        }
        stop = second_signal(&mut kube, &bench) => return Err(stop),
    };
    tell(&report, args.output, summary)?;
    if let Some(file) = &args.report {
        std::fs::write(file, render(&report, Format::Json, summary)?)
            .map_err(|error| Stop::Unknown(format!("--report: cannot write {}: {error}", file.display())))?;
    }
    Ok(report.result.exit_code())
}

/// A mistake in the path should not cost a whole run. A run that ends early must not leave an older report to be taken for its own.
fn prepare_report(file: &Path) -> Result<(), Stop> {
    let refused = |why: &str| Stop::Refused(format!("--report: {}: {why}", file.display()));
    if file.is_dir() || !file.parent().is_some_and(|it| it.as_os_str().is_empty() || it.is_dir()) {
        return Err(refused("give a file in a folder that exists"));
    }
    if file.is_file() {
        std::fs::write(file, "").map_err(|error| refused(&error.to_string()))?;
    }
    Ok(())
}

fn stopped(why: &Verdict) -> Stop {
    Stop::Unknown(why.details().join("; "))
}

/// The first signal lets the run clean up and report. The second ends it at once.
async fn second_signal(kube: &mut Kube, bench: &Bench) -> Stop {
    kube.interrupted_or_late(None).await;
    bench.halted.get_or_init(|| INTERRUPTED);
    let caught: Result<(), Failure> = kube.catch_signals(None);
    note("Removing the tables and objects. A second Ctrl-C leaves that to the next run.");
    match caught {
        Ok(()) => kube.interrupted_or_late(None).await,
        Err(_) => std::future::pending().await,
    }
    Stop::Unknown("interrupted. The next run removes what this one has left".to_owned())
}

fn preview(Bench { servers, objects, .. }: &Bench, database: &str, features: &[Feature]) -> String {
    let tables = features.iter().flat_map(|it| it.tables()).chain([certify::lock_table()]);
    format!(
        "Certifying the database {database} of {}: {} server(s) in {} shard(s).\n\
         This creates and drops these small tables, views and dictionaries, with their candidates:\n{}\
         It creates and deletes their publications and rebuilds in the namespace {}.",
        objects.shown_cluster(),
        servers.all.len(),
        servers.shards(),
        wrapped("  ", &Vec::from_iter(tables).join(", "), WIDTH),
        objects.namespace
    )
}

fn show(event: &Event<'_>, output: Format) {
    let Event::Tried(Tried { feature, verdict, seconds }) = event else {
        return note(
            "Another run has used this database lately. Waiting up to 30 s to see whether it is alive.",
        );
    };
    let details = String::from_iter(verdict.details().iter().map(|line| format!("\n    {line}")));
    let text = format!("  {:19}{:14}{seconds} s{details}", feature.to_string(), verdict.to_string());
    match output {
        // A closed stream must not stop the cleanup.
        Format::Table => drop(put(&screen(&as_typed(&text)))),
        _ => note(&text),
    }
}

fn summary(report: &Report) -> String {
    let count = |is: fn(&Verdict) -> bool| report.features.iter().filter(|it| is(&it.verdict)).count();
    let passed = count(|it| *it == Verdict::Passed);
    let skipped = count(|it| matches!(it, Verdict::Skipped { .. }));
    let failed = count(|it| matches!(it, Verdict::Failed { .. }));
    let unknown = report.features.len() - passed - skipped - failed;
    let conclusion = match report.result {
        Conclusion::Passed => "Passed",
        Conclusion::Failed => "Failed",
        Conclusion::CouldNotTell => "Could not tell",
    };
    let mut left = String::from_iter(report.leftovers.iter().map(|it| format!("Not removed: {it}\n")));
    if !left.is_empty() {
        left += "Fix the cause, and run certify again to remove these.\n";
    }
    format!(
        "{left}{conclusion} in {} s: {passed} passed, {skipped} skipped, {failed} failed, {unknown} could not tell.",
        report.seconds
    )
}
