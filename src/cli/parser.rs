//! Lists every command for clap, and parses a command line under the name that the binary was called by.

use super::access::Access;
use super::called::Called;
use super::rebuild::tasks::Task;
use super::{
    adjudicate, approve, certify, completion_args, diff, doctor, explain, grants, help, history, import,
    init, inspect, placement, plan, prune, publish, rebuild, receipt, repair, run, status, submit, tables,
};
use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use std::ffi::OsString;
use std::path::PathBuf;

/// Replaces replicated ClickHouse tables safely.
#[derive(Debug, Parser)]
#[command(name = "publication-operator", version, about)]
pub struct Cli {
    // Each command that asks Kubernetes has these as well; here they may stand before its name.
    #[command(flatten)]
    _access: Access,
    /// Namespace.
    #[arg(short, long = "namespace", id = "namespace", global = true, hide = true)]
    pub(super) namespace: Option<String>,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Run the operator until SIGTERM.
    #[command(after_help = "Exit code: 0 stopped by a signal, 1 could not start or lost leadership.")]
    Run(run::Args),
    /// Print the CRDs, or write them to a directory, one file each.
    #[command(after_help = "Exit code: 0 printed or written, 1 failed.")]
    Crds {
        /// Directory to write to.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Replace the rows of a table with those of a query, a file or a loaded table. With --order-by, it also creates a table.
    #[command(after_help = submit::EXIT_CODES)]
    Publish(Box<publish::Args>),
    /// List each target with its rows, age, last outcome and last rebuild. Does not connect to ClickHouse.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell.")]
    Tables(tables::Args),
    /// List the tables that a target retains for a rollback.
    #[command(after_help = "Exit code: 0 shown, 1 no such history, 3 could not tell.")]
    History(history::Args),
    /// Restore the table that the last publication replaced, and wait for the outcome. Copies no data.
    #[command(after_help = submit::EXIT_CODES)]
    Rollback(Box<history::rollback::Args>),
    /// Change the keys, engine or columns of a table that takes inserts.
    #[command(after_help = rebuild::EXIT_CODES)]
    Rebuild(Box<rebuild::Args>),
    /// Fill a table anew from the materialized views that write to it, while clients insert.
    #[command(after_help = Task::Backfill.exit_codes())]
    Backfill(Box<rebuild::Backfill>),
    /// Move each row of a table, or of a database's tables, to the shard that its Distributed table selects, while clients insert.
    #[command(after_help = Task::Rebalance.exit_codes())]
    Rebalance(Box<rebuild::Rebalance>),
    /// Turn the plain copies of a table, or of a database's tables, into one replicated table, while clients insert.
    #[command(after_help = Task::Replicate.exit_codes())]
    Replicate(Box<rebuild::Replicate>),
    /// Move a database from another cluster while its application runs, compare every row, and publish it.
    #[command(after_help = import::EXIT_CODES, mut_args = import::option)]
    Import(Box<import::Args>),
    /// Check whether two tables or databases have the same rows, and show those that differ. Read-only. Needs no Kubernetes.
    #[command(after_help = diff::EXIT_CODES)]
    Diff(Box<diff::Args>),
    /// Check whether a publication would be admitted, and show the statements that would run. Read-only.
    #[command(after_help = "Exit code: 0 admissible, 1 blocked, 2 waiting, 3 could not tell.")]
    Plan(plan::Args),
    /// Show the status of a table, a publication or a rebuild. Does not connect to ClickHouse.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell; with --watch 0 Succeeded, 1 Failed.")]
    Status(status::Args),
    /// Show what a publication or a rebuild would change and its check results, ask for confirmation, and approve it.
    #[command(
        after_help = "Exit code: 0 approved, 1 not approved, 3 could not tell. See docs/guides/checks.md."
    )]
    Approve(approve::Args),
    /// Explain an error code, a risk, a rule, a cause or a condition reason. Works offline.
    #[command(after_help = "Exit code: 0 printed, 64 unknown code, rule, cause or reason.")]
    Explain(explain::Args),
    /// Show a table's Keeper record, its replicas, its DDL queue entries and the evidence digest. Read-only.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell.")]
    Inspect(inspect::Args),
    /// Set up a ClickHouse cluster for the operator. Without --apply, it only prints the PublicationCluster, the SQL and missing server settings.
    #[command(
        after_help = "Exit code: 0 printed, 1 printed but the servers need a change, 2 printed with an unverified endpoint, 3 could not tell. With --apply: 0 ready, 1 refused or blocked, 2 not ready yet, 3 could not tell."
    )]
    Init(Box<init::Args>),
    /// Check the operator, the servers and the grants of a PublicationCluster. Changes nothing in ClickHouse without --self-test.
    #[command(after_help = "Exit code: 0 healthy, 1 blocked, 2 waiting, 3 could not tell.")]
    Doctor(doctor::Args),
    /// Try publications and rebuilds on scratch tables in a database, and check the rows on every replica.
    #[command(after_help = certify::EXIT_CODES)]
    Certify(Box<certify::Args>),
    /// Print the GRANT statements that the operator's ClickHouse user needs. Does not connect to ClickHouse.
    #[command(after_help = "Exit code: 0 printed, 3 could not tell.")]
    Grants(grants::Args),
    /// Finish or revert an interrupted swap: show the evidence and the statements, ask for confirmation and wait for the end.
    #[command(after_help = repair::EXIT_CODES)]
    Repair(repair::Args),
    /// Resolve a blocked publication: show the evidence, ask for confirmation and create a PublicationVerdict.
    #[command(
        after_help = "Exit code: 0 created, 1 not confirmed or the evidence changed, 3 could not tell. See docs/operations/recovery.md."
    )]
    Adjudicate(adjudicate::Args),
    /// Print the audit receipt of a finished or blocked publication, even after its object was deleted.
    #[command(after_help = "Exit code: 0 printed, 3 could not tell. See docs/operations/receipts.md.")]
    Receipt(receipt::Args),
    /// Verify a receipt offline. With --live, also compare it with Keeper and every replica.
    #[command(
        after_help = "Exit code: 0 valid, 1 refused, 2 valid but the cluster has changed (--live), 3 could not tell. See docs/operations/receipts.md."
    )]
    VerifyReceipt(receipt::VerifyArgs),
    /// Print a completion script for a shell.
    #[command(
        after_help = "Exit code: 0 printed, 1 failed. See docs/reference/commands.md to set up `kubectl publication`."
    )]
    Completion(completion_args::Args),
    /// Drop the surplus copies of a table that has a TablePlacement, and wait until they are gone.
    #[command(
        after_help = "Exit code: 0 none is left, 1 not confirmed or blocked, 2 not finished yet, 3 could not tell. See docs/guides/placement.md."
    )]
    Reclaim(placement::reclaim::Args),
    /// List the candidates that no publication can still use, ask for confirmation, and have the operator drop them.
    #[command(after_help = prune::EXIT_CODES)]
    Prune(prune::Args),
}

impl Called {
    /// The command line under this name. `run` is for a pod: the plugin takes it, and does not offer it.
    pub fn command(self) -> clap::Command {
        let command = Cli::command().name(self.file()).bin_name(self.name());
        let command = match self {
            Self::Operator => command,
            Self::Plugin | Self::Completer => command.mut_subcommand("run", |run| run.hide(true)),
        };
        help::arranged(command, self)
    }

    /// Reads a command line.
    pub fn parse(self, words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
        let mut command = self.command();
        let matches = command.try_get_matches_from_mut(words)?;
        Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }

    /// Commands of ours in a text, as whoever reads it would type them. Pages and remedies are written with the
    /// operator's name; anything else that bears it (a Deployment, a label) stays.
    pub fn worded(self, text: &str) -> String {
        self.renamed_in(text, &Cli::command())
    }
}
