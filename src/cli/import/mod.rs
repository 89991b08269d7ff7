//! The `import` command moves a database from another cluster while its application runs, and publishes it when the writers stop.

mod check;
mod finish;
mod publications;
mod screen;

use super::access::{Access, stated};
use super::clusters;
use super::diff::{Name, OTHER, Source};
use super::exit::{self, COULD_NOT_TELL, REFUSED, usage_error};
use super::failure::Stop;
use super::login::Connection;
use super::output::{Format, note, tell};
use super::publish::{self, Place};
use super::shared::{SharedOptions, duration};
use super::submit::Kube;
use super::target::{qualified, reference};
use crate::api::ClusterRef;
use crate::author::Session;
use crate::import::{
    Destination, Ending, Host, Import, ImportOptions, Origin, Pace, Patience, Progress, Report, Risk, Scope,
};
use publications::Publications;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::{Duration, Instant};

pub(super) const EXIT_CODES: &str = "Exit code: 0 done, 1 refused or a writer went on, 2 a publication is not finished yet, \
    3 could not tell or interrupted, 4 a publication is Blocked.";
const TABLES: &str = "Tables";
const FINISH: &str = "With --finish";
const PACE: &str = "Pace";

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The database on the new cluster, or one table as DATABASE.TABLE. Put a name that has a dot in backticks.
    #[arg(value_name = "DATABASE[.TABLE]", value_parser = Name::parse)]
    subject: Name,
    /// Show what would be created, copied and refused, and change nothing.
    #[arg(dry_run_option(), conflicts_with_all = ["finish", "cancel"])]
    dry_run: bool,
    /// Catch up, have the writers stopped, copy the rest, and publish every table.
    #[arg(long, conflicts_with = "cancel")]
    finish: bool,
    /// Drop the working tables, with all that was copied.
    #[arg(long)]
    cancel: bool,
    /// Leave this table or view out. Can be repeated.
    #[arg(long, value_name = "TABLE", conflicts_with = "cancel", help_heading = TABLES)]
    skip: Vec<String>,
    /// Replace this table although it has other rows, and retain the old one. Can be repeated.
    #[arg(long, value_name = "TABLE", conflicts_with = "cancel", help_heading = TABLES)]
    replace: Vec<String>,
    /// A risk for which the import would otherwise be refused. Repeat it, or separate risks with commas.
    #[arg(long, value_name = "RISK", value_enum, value_delimiter = ',', conflicts_with = "cancel", help_heading = TABLES)]
    accept: Vec<Risk>,
    /// Keep a replaced table for a rollback this long.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "7d", help_heading = TABLES)]
    retain: Duration,
    /// Run this shell command to stop the source's writers, instead of asking you.
    #[arg(long, value_name = "COMMAND", requires = "finish", help_heading = FINISH)]
    stop_writers: Option<String>,
    /// Do not ask, because the writers have stopped already.
    #[arg(yes_option(), requires = "finish", help_heading = FINISH)]
    yes: bool,
    /// Wait this long for the source's last rows, for a refresh, and for a replica that makes no progress. If the source changes too fast to catch up, this is also the longest pause to accept.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "5m", help_heading = FINISH)]
    wait: Duration,
    /// Stop following the publications after this long, with exit code 2. They continue.
    #[arg(timeout_option(), value_parser = duration, help_heading = FINISH)]
    timeout: Option<Duration>,
    /// Limit the threads that the copy and the comparison use on each shard together. By default, four statements run at once.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1024), help_heading = PACE)]
    max_threads: Option<u32>,
    /// Limit the uncompressed bytes that the copy and the comparison read on each shard, such as 100Mi.
    #[arg(long, value_name = "BYTES", value_parser = publish::bytes, help_heading = PACE)]
    max_bytes_per_second: Option<u64>,
    /// A partition of at most this many uncompressed bytes is copied whole when it changes. Tests lower it.
    #[arg(long, value_name = "BYTES", value_parser = publish::bytes, default_value = "16Mi", hide = true)]
    slice_bytes: u64,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    #[arg(namespace_option())]
    namespace: Option<String>,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    from: Source,
    /// That server's native port, as the new servers reach it. Defaults to the URL's host, with TLS if the URL has it. With shards, give it once for each, in their order.
    #[arg(long, env = "CLICKHOUSE_FROM_ADDRESS", hide_env_values = true, value_name = "HOST[:PORT]", value_parser = Host::parse, help_heading = OTHER)]
    from_address: Vec<Host>,
    /// A server of another shard of the source, if its name in system.clusters does not lead there from here. Can be repeated.
    #[arg(long, value_name = "URL", help_heading = OTHER)]
    from_shard_url: Vec<String>,
    /// A server of another new shard, if its name in system.clusters does not lead there from here. Can be repeated.
    #[arg(long, value_name = "URL")]
    shard_url: Vec<String>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    access: Access,
}

/// Words the options that `diff` has too for this command.
pub(super) fn option(arg: clap::Arg) -> clap::Arg {
    if arg.get_help_heading() == Some(OTHER) { arg.help_heading("The source") } else { arg }
}

impl Args {
    fn names(&self) -> (&str, Option<&str>) {
        match &self.subject {
            Name::Database(database) => (database, None),
            Name::Table(name) => (&name.database, Some(&name.table)),
        }
    }

    /// Gives none for `--cancel`, which needs no source.
    fn options(&self) -> Result<Option<ImportOptions>, Stop> {
        let refused = |why: &str| Stop::Refused(why.to_owned());
        if self.cancel {
            return Ok(None);
        }
        if let Some(name) =
            self.skip.iter().find(|it| self.replace.contains(it) || self.names().1 == Some(it))
        {
            return Err(Stop::Refused(format!("--skip: {name} is also named to be imported or replaced")));
        }
        let can_ask = self.output == Format::Table && std::io::stdin().is_terminal();
        if self.finish && !(can_ask || self.yes || self.stop_writers.is_some()) {
            return Err(refused(
                "--finish has no terminal to ask on. Pass --stop-writers COMMAND, or --yes if the writers have stopped",
            ));
        }
        let session = self.from.session().ok_or_else(|| refused("name the source with --from-url"))??;
        let (database, table) = self.names();
        let origin = Origin {
            cluster: stated(self.from.from_clickhouse_cluster.as_ref()),
            database: stated(self.from.from_database.as_ref()).unwrap_or_else(|| database.to_owned()),
            session,
            addresses: self.from_address.clone(),
            shard_urls: self.from_shard_url.clone(),
        };
        let scope = Scope {
            table: table.map(str::to_owned),
            skipped: self.skip.clone(),
            replaced: self.replace.clone(),
        };
        // A scheduler keeps standard error in its log, where no row value belongs.
        let with_values = can_ask && std::io::stderr().is_terminal() && std::io::stdout().is_terminal();
        Ok(Some(ImportOptions {
            origin,
            scope,
            accepted: self.accept.clone(),
            with_values,
            finishes: self.finish,
            writers_have_stopped: self.yes && self.stop_writers.is_none(),
            small_bytes: self.slice_bytes,
        }))
    }
}

pub(super) fn main(args: &Args) -> ExitCode {
    let (options, session) = match args
        .options()
        .and_then(|options| Ok((options, args.connection.session_for("the import runs")?)))
    {
        Ok(prepared) => prepared,
        Err(Stop::Refused(why) | Stop::Unknown(why)) => return usage_error(&why),
    };
    exit::run(async {
        let mut report = Report::default();
        let code = run(args, options, session, &mut report).await.unwrap_or_else(|stop| {
            let code = if matches!(stop, Stop::Refused(_)) { REFUSED } else { COULD_NOT_TELL };
            let (Stop::Refused(why) | Stop::Unknown(why)) = stop;
            report.errors.push(why);
            code
        });
        tell(&report, args.output, |report| screen::report(report, args.dry_run))?;
        report.warnings[report.told_warnings..]
            .iter()
            .for_each(|warning| note(&format!("warning: {warning}")));
        report.errors.iter().for_each(|why| note(&format!("error: {why}")));
        Ok(code)
    })
}

/// What the steps of one command share.
struct Run<'a> {
    args: &'a Args,
    destination: &'a Destination,
    progress: &'a Progress,
    publications: &'a Publications<'a>,
    report: &'a mut Report,
    begun: Instant,
    /// Publications may exist that have not ended.
    is_publishing: bool,
}

async fn run(
    args: &Args,
    options: Option<ImportOptions>,
    session: Session,
    report: &mut Report,
) -> Result<u8, Stop> {
    let (begun, (database, _)) = (Instant::now(), args.names());
    let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
    let (client, namespace) = (kube.client(), kube.namespace());
    let cluster = reference(&match &args.cluster {
        Some(cluster) => qualified(cluster, namespace),
        None => clusters::for_author(client, namespace, database, None).await?,
    });
    // No table has an empty name, so this finds only the servers.
    let servers =
        Place { client, namespace, cluster: &cluster, database }.read(&args.connection, &session, "").await?;
    let pace = Pace { max_threads: args.max_threads, max_bytes_per_second: args.max_bytes_per_second };
    let destination = Destination::connect(session, servers, database, &args.shard_url, pace).await?;
    kube.catch_signals(None)?;
    let (progress, publications) = (Progress::default(), Publications::new(args, kube.clone(), cluster));
    let mut run = Run {
        args,
        destination: &destination,
        progress: &progress,
        publications: &publications,
        report,
        begun,
        is_publishing: false,
    };
    let mut import = None;
    let ended = tokio::select! {
        ended = kube.unless_interrupted(run.steps(options, &mut import)) => ended,
        never = destination.hold(), if !args.dry_run => match never {},
    };
    if !args.dry_run {
        destination.stop().await;
    }
    if run.is_publishing {
        run.report.warnings.push(
            "the publications go on without this command. Keep the writers stopped, and run it again"
                .to_owned(),
        );
    }
    run.report.tables.extend(import.map(Import::into_reports).unwrap_or_default());
    if !args.finish {
        run.report.pause_seconds = run.report.tables.iter().fold(0.0, |sum, it| sum + it.seconds);
    }
    ended
}

impl<'a> Run<'a> {
    /// The import is left in `slot`, so that its tables are reported however this ends.
    async fn steps(
        &mut self,
        options: Option<ImportOptions>,
        stored: &mut Option<Import<'a>>,
    ) -> Result<u8, Stop> {
        let Some(options) = options else { return self.cancel().await };
        let patience = Patience { limit: self.args.wait, tell: &note };
        let import =
            stored.insert(Import::connect(options, self.destination, self.progress, patience).await?);
        if !self.args.dry_run {
            self.destination.take_turn(&note).await?;
            let code = self.publications.await_earlier(self.report).await?;
            if code != 0 {
                return Ok(code);
            }
        }
        let earlier = self.publications.earlier().await?;
        if !self.args.dry_run {
            self.destination.take_back_candidates(&earlier.submitted).await?;
        }
        self.report.errors.extend(self.destination.late_rows(&earlier.old_tables).await?.into_values());
        screen::beside(self.progress, self.destination, import.survey(&earlier.published, self.report))
            .await?;
        if self.args.dry_run {
            self.report.created = import.to_create();
        }
        if !self.report.errors.is_empty() {
            return Ok(REFUSED);
        }
        if self.args.dry_run {
            return self.end(Ending::Planned);
        }
        import.create(self.report).await?;
        // The second pass has only what changed during the first, and so shows how long the writers will have to stop.
        for step in ["Copying and comparing.", "Catching up."] {
            note(step);
            screen::beside(self.progress, self.destination, import.catch_up()).await?;
        }
        if self.args.finish {
            return self.finish(import).await;
        }
        self.estimate(import).await?;
        import.put_away_slices().await?;
        self.end(Ending::Copied)
    }

    /// Catches up until the pause would be short, and says how long it would be.
    async fn estimate(&mut self, import: &mut Import<'_>) -> Result<(), Stop> {
        screen::beside(self.progress, self.destination, import.shorten_the_pause()).await?;
        self.report.warnings.extend(import.whole_partitions());
        self.report.estimated_pause_seconds = Some(import.estimate().await?);
        Ok(())
    }

    async fn cancel(&mut self) -> Result<u8, Stop> {
        self.destination.take_turn(&note).await?;
        let earlier = self.publications.earlier().await?;
        let pending = BTreeSet::from_iter(earlier.pending.iter().map(kube::ResourceExt::name_any));
        self.report.warnings.extend(pending.iter().map(|name| {
            format!("the ClusterPublication {name} has not ended, so its candidate stays. To drop that too, delete it and repeat this command")
        }));
        self.destination.take_back_candidates(&earlier.submitted).await?;
        self.destination.cancel(self.args.names().1, self.report).await?;
        self.end(Ending::Cancelled)
    }

    fn end(&mut self, ending: Ending) -> Result<u8, Stop> {
        self.report.result = ending;
        Ok(0)
    }
}
