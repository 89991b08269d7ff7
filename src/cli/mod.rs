//! The command line.

pub mod access;
pub mod adjudicate;
mod approve;
pub mod called;
mod clusters;
pub mod colour;
pub mod completion;
mod confirm;
pub mod doctor;
pub mod explain;
pub mod grants;
mod help;
mod history;
mod init;
pub mod inspect;
mod installer;
mod named;
mod offenders;
pub mod output;
mod placement;
pub mod plan;
mod printed;
mod proxy;
mod prune;
mod publish;
mod rebuild;
pub mod receipt;
mod repair;
mod request_grants;
pub mod rules;
pub mod run;
pub mod status;
mod submit;
mod tables;
mod target;
mod text;
pub mod words;
mod workload;

pub use crate::presentation::{note, pages};

use crate::api::manifests;
use crate::presentation::{audit, label};
use access::Access;
use called::Called;
use clap::{Parser, Subcommand};
use rebuild::tasks::Task;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// Exit code of a wrong command line; not clap's own 2, which is an answer of `plan`.
pub const USAGE: u8 = 64;

/// Replaces replicated ClickHouse tables safely.
#[derive(Debug, Parser)]
#[command(name = "publication-operator", version, about)]
pub struct Cli {
    // Each command that asks Kubernetes has these as well; here they may stand before its name.
    #[command(flatten)]
    _access: Access,
    /// Namespace.
    #[arg(short, long = "namespace", id = "namespace", global = true, hide = true)]
    namespace: Option<String>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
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
    /// Publish a table, or the result of a query, and wait for the outcome.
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
    #[command(after_help = Task::Backfill.exit_codes(), mut_args = |arg| Task::Backfill.option(arg))]
    Backfill(Box<rebuild::Args>),
    /// Move each row of a table to the shard that its Distributed table selects, while clients insert.
    #[command(after_help = Task::Rebalance.exit_codes(), mut_args = |arg| Task::Rebalance.option(arg))]
    Rebalance(Box<rebuild::Args>),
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
    /// Explain an error code, a rule, a cause or a condition reason. Works offline.
    #[command(after_help = "Exit code: 0 printed, 64 unknown code, rule, cause or reason.")]
    Explain(explain::Args),
    /// Show a table's Keeper record, its replicas, its DDL queue entries and the evidence digest. Read-only.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell.")]
    Inspect(inspect::Args),
    /// Read a ClickHouse cluster and print a PublicationCluster, the SQL for its user and missing server settings. With --apply, set it up.
    #[command(
        after_help = "Exit code: 0 printed, 1 printed but the servers need a change, 2 printed with an unverified endpoint, 3 could not tell. With --apply: 0 ready, 1 refused or blocked, 2 not ready yet, 3 could not tell."
    )]
    Init(Box<init::Args>),
    /// Run the operator's checks on a PublicationCluster. Read-only without --self-test.
    #[command(after_help = "Exit code: 0 healthy, 1 blocked, 2 waiting, 3 could not tell.")]
    Doctor(doctor::Args),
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
        after_help = "Exit code: 0 printed, 1 failed. See docs/reference/cli.md to set up `kubectl publication`."
    )]
    Completion(completion::Args),
    /// Drop the surplus copies of a table that has a TablePlacement, and wait until they are gone.
    #[command(
        after_help = "Exit code: 0 none is left, 1 not confirmed or blocked, 2 not finished yet, 3 could not tell. See docs/guides/placement.md."
    )]
    Reclaim(placement::reclaim::Args),
    /// List the candidates that no publication can still use, ask for confirmation, and have the operator drop them.
    #[command(after_help = prune::EXIT_CODES)]
    Prune(prune::Args),
}

/// The whole program: reads the command line by the name that it was called by, and runs it.
pub fn start(words: Vec<OsString>) -> ExitCode {
    let called = Called::by(words.first().map(OsString::as_os_str));
    called.remember();
    if called == Called::Completer {
        return completion::answer(&words[1..]);
    }
    match called.parse(words.clone()) {
        Ok(cli) => {
            let line = called.command().try_get_matches_from(words).unwrap_or_default();
            printed::remember(&line);
            match named::misspelt(&line) {
                Some(why) => ended(Err(why.into()), ExitCode::FAILURE),
                None => main(cli),
            }
        }
        Err(error) => {
            // A closed standard output is no reason to fail differently.
            let _ = error.print();
            if error.use_stderr() { ExitCode::from(USAGE) } else { ExitCode::SUCCESS }
        }
    }
}

/// Runs a command; the exit code says how it went.
pub fn main(cli: Cli) -> ExitCode {
    let result = match cli.command {
        // Taken for a limit, it would be none: the operator would publish everywhere.
        Command::Run(_) if cli.namespace.is_some() => {
            return usage_error(
                "run has no --namespace option. To limit the operator to some namespaces, use --namespaces a,b",
            );
        }
        Command::Run(args) => return run::main(args),
        Command::Crds { out } => print_crds(out),
        Command::Publish(args) => return publish::main(*args),
        Command::Tables(args) => return tables::main(&args),
        Command::History(args) => return history::main(&args),
        Command::Rollback(args) => return history::rollback::main(&args),
        Command::Rebuild(args) => return rebuild::main(&args),
        Command::Backfill(args) => return Task::Backfill.main(*args),
        Command::Rebalance(args) => return Task::Rebalance.main(*args),
        Command::Plan(args) => return plan::main(&args),
        Command::Status(args) => return status::main(&args),
        Command::Approve(args) => return approve::main(&args),
        Command::Explain(args) => return explain::main(&args),
        Command::Inspect(args) => return inspect::main(&args),
        Command::Init(args) => return init::main(&args),
        Command::Doctor(args) => return doctor::main(&args),
        Command::Grants(args) => return grants::main(&args),
        Command::Repair(args) => return repair::main(&args),
        Command::Adjudicate(args) => return adjudicate::main(&args),
        Command::Receipt(args) => return receipt::main(&args),
        Command::VerifyReceipt(args) => return receipt::verify_main(&args),
        Command::Reclaim(args) => return placement::reclaim::main(&args),
        Command::Prune(args) => return prune::main(&args),
        Command::Completion(args) => return completion::main(&args),
    };
    ended(result, ExitCode::FAILURE)
}

/// Ends a command whose line is wrong in a way that the parser does not see.
fn usage_error(why: &str) -> ExitCode {
    submit::note(&format!("error: {why}"));
    ExitCode::from(USAGE)
}

fn ended(result: Result<(), Failure>, failed: ExitCode) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", printed::as_typed(&causes(error.as_ref())));
            failed
        }
    }
}

use output::{causes, put};
pub use run::LogFormat;

type Failure = Box<dyn std::error::Error>;

fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

fn print_crds(out: Option<PathBuf>) -> Result<(), Failure> {
    match out {
        Some(directory) => {
            for path in manifests::write_crds(&directory)? {
                put(&format!("{}\n", path.display()))?;
            }
        }
        None => {
            put(&manifests::crd_stream()?)?;
        }
    }
    Ok(())
}
