//! `prune`: has the operator list leftover candidates, asks for confirmation, and has it drop exactly those.

use super::access::Access;
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::named::table_of;
use super::output::{Format, tell};
use super::shared::{SharedOptions, duration};
use super::tables::age;
use super::target::{Written, reference};
use super::{clusters, confirm, interrupt};
use crate::api::{
    ClusterRef, PinnedTable, PruneState, PrunedTable, PublicationPrune, PublicationPruneSpec,
    PublicationPruneStatus,
};
use crate::presentation::text::{columns, screen, size};
use crate::wait::Wait;
use kube::Api;
use kube::api::{DeleteParams, PostParams};
use serde::Serialize;
use std::io::stdout;
use std::process::ExitCode;
use std::time::Duration;

pub(super) const EXIT_CODES: &str = "Exit code: 0 listed or dropped, 1 not confirmed or a confirmed table was kept, 2 not finished yet, 3 could not tell. See docs/guides/publishing.md.";

/// How long the operator may take to begin, and then to answer for one more table.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(300));
const POLL_MS: u64 = 200;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The table whose candidates are dropped.
    #[arg(value_name = "DATABASE.TABLE", required_unless_present = "database")]
    target: Option<String>,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    /// Database of the candidates. Without a table, those of all its tables are dropped.
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// A namespace that may publish to the database. Defaults to the namespace of the kubeconfig context.
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Keep tables that changed within this time. At least 1h applies to a table that no failed publication names.
    #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "1d")]
    older_than: Duration,
    /// Only list the candidates.
    #[arg(dry_run_option())]
    dry_run: bool,
    #[arg(yes_option())]
    yes: bool,
    /// Output format. json and yaml never prompt, and need --yes or --dry-run.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

#[derive(Debug, Serialize)]
struct Report<'a> {
    database: &'a str,
    #[serde(skip)]
    target: Option<&'a str>,
    tables: Vec<PrunedTable>,
    /// Candidates that did not fit into the operator's answer.
    omitted: i64,
}

pub(super) fn main(args: &Args) -> ExitCode {
    let table = |name: &String| {
        table_of(Written::of(name, args.database.as_deref()), &args.access, args.namespace.as_ref())
    };
    let (database, target) = match args.target.as_ref().map(table) {
        Some(Ok((database, target))) => (database, Some(target)),
        Some(Err(code)) => return code,
        None => (args.database.clone().unwrap_or_default(), None),
    };
    block_on(prune(args, &database, target.as_deref())).unwrap_or_else(|error| could_not_tell(&error))
}

async fn prune(args: &Args, database: &str, target: Option<&str>) -> Result<ExitCode, Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let listing = PublicationPruneSpec {
        cluster_ref: match &args.cluster {
            Some(cluster) => cluster.clone(),
            None => reference(&clusters::for_author(&client, &namespace, database, target).await?),
        },
        database: database.to_owned(),
        target: target.map(str::to_owned),
        min_age_seconds: args.older_than.as_secs().try_into()?,
        drop: Vec::new(),
    };
    let api = Api::namespaced(client, &namespace);
    let listed = ask(&api, listing.clone()).await?;
    let mut report = Report { database, target, tables: listed.tables, omitted: listed.omitted.unwrap_or(0) };
    let unused = report.tables.iter().filter(|table| table.state == PruneState::Unused);
    let unused: Vec<_> =
        unused.map(|table| PinnedTable { name: table.name.clone(), uuids: table.uuids.clone() }).collect();
    if args.dry_run || unused.is_empty() {
        tell(&report, args.output, Report::screen)?;
        return Ok(ExitCode::SUCCESS);
    }
    if !args.yes {
        tell(&report, args.output, Report::screen)?;
        let question = "\nThe unused tables will be dropped on every replica. Type yes to drop them: ";
        if let Err(why) =
            confirm::yes(stdout(), args.output, question, "Pass --yes to drop the unused tables").await
        {
            eprintln!("not pruned: {why}");
            return Ok(ExitCode::FAILURE);
        }
    }
    let (mut kept, mut unfinished) = (false, false);
    for ended in ask(&api, PublicationPruneSpec { drop: unused, ..listing }).await?.tables {
        kept |= ended.state == PruneState::Kept;
        unfinished |= ended.state == PruneState::Dropping;
        if let Some(table) = report.tables.iter_mut().find(|table| table.name == ended.name) {
            (table.state, table.reason) = (ended.state, ended.reason);
        }
    }
    tell(&report, args.output, Report::screen)?;
    Ok(ExitCode::from(if unfinished { 2 } else { u8::from(kept) }))
}

/// Creates one request and waits for its answer. Deleting the request afterwards also calls off what is left of it.
async fn ask(
    api: &Api<PublicationPrune>,
    spec: PublicationPruneSpec,
) -> Result<PublicationPruneStatus, Failure> {
    let drops = !spec.drop.is_empty();
    let name = format!("prune-{:016x}", rand::random::<u64>());
    match api.create(&PostParams::default(), &PublicationPrune::new(&name, spec)).await {
        Err(kube::Error::Api(status)) if status.code == 404 && !status.message.starts_with("namespaces") => {
            return Err("the PublicationPrune CRD is not installed; see docs/operations/upgrade.md".into());
        }
        created => created?,
    };
    let answer = tokio::select! {
        answer = answered(api, &name) => answer,
        // A handler that the listing installed would swallow Ctrl-C at the prompt.
        () = interrupt::caught(), if drops => Err("interrupted. A drop that has begun continues".into()),
    };
    if let Err(error) = api.delete(&name, &DeleteParams::default()).await {
        eprintln!("warning: PublicationPrune {name} is left; delete it yourself: {error}");
    }
    let status = answer?;
    match &status.error {
        Some(why) => Err(screen(why).trim_end().into()),
        None => Ok(status),
    }
}

async fn answered(api: &Api<PublicationPrune>, name: &str) -> Result<PublicationPruneStatus, Failure> {
    let (mut known, mut wait) = (None, Wait::every_ms(POLL_MS));
    loop {
        match api.get(name).await?.status {
            Some(status) if status.completion_time.is_some() => return Ok(status),
            status if status != known => (known, wait) = (status, Wait::every_ms(POLL_MS)),
            None if wait.times_out(PATIENCE.0).await => {
                return Err("the operator is stopped or busy, or may not watch PublicationPrunes".into());
            }
            Some(_) if wait.times_out(PATIENCE.1).await => {
                return Err("the operator did not finish in time. Run the command again".into());
            }
            _ => {}
        }
    }
}

impl Report<'_> {
    fn screen(&self) -> String {
        if self.tables.is_empty() {
            let of = self.target.map(|target| format!(" of {target}")).unwrap_or_default();
            return format!("Found no candidate{of} in database {}.", self.database);
        }
        let cells = |table: &PrunedTable| {
            let reason = table.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
            let (bytes, seconds) = (table.bytes.unwrap_or(0), table.age_seconds.unwrap_or(0));
            [table.name.clone(), size(bytes), age(seconds), format!("{:?}{reason}", table.state)]
        };
        let heading = ["CANDIDATE", "SIZE", "AGE", "STATE"].map(str::to_owned);
        let rows: Vec<_> = std::iter::once(heading).chain(self.tables.iter().map(cells)).collect();
        let more = format!(
            "\n{} more are not listed. Name a table, or run the command again afterwards.",
            self.omitted
        );
        columns("", &rows) + if self.omitted > 0 { &more } else { "" }
    }
}
