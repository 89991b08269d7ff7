//! The command line.

pub mod access;
pub mod adjudicate;
pub mod called;
pub mod colour;
pub mod completion;
pub mod doctor;
pub mod explain;
pub mod grants;
pub mod inspect;
pub mod note;
pub mod output;
pub mod pages;
pub mod plan;
mod proxy;
pub mod receipt;
pub mod rules;
pub mod run;
pub mod status;
pub mod words;

use crate::api::manifests;
use access::Access;
use called::Called;
use clap::{Parser, Subcommand};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// Exit code of a wrong command line; not clap's own 2, which is an answer of `plan`.
pub const USAGE: u8 = 64;

/// Makes replacing a replicated ClickHouse table safe.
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
    #[command(after_help = "Exit code: 0 ended by a signal, 1 it cannot run or lost leadership.")]
    Run(run::Args),
    /// Print the CRDs, or write one file for each into a directory.
    #[command(after_help = "Exit code: 0 printed or written, 1 they could not be.")]
    Crds {
        /// Directory to write to.
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Say whether a publication would be admitted, and which statements would run. Writes nothing.
    #[command(after_help = "Exit code: 0 admissible, 1 blocked, 2 waiting, 3 could not tell.")]
    Plan(plan::Args),
    /// Show what a publication's status says of each replica; ClickHouse is not asked.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell; with --watch 0 it Succeeded, 1 it Failed.")]
    Status(status::Args),
    /// Print the page of an error code, or the line of a rule, a cause or a condition's reason, offline; all without one.
    #[command(after_help = "Exit code: 0 printed, 64 there is no such code, rule or word.")]
    Explain(explain::Args),
    /// Show the slot of a target: record, fences, members, queue, and the evidence digest. Reads only.
    #[command(after_help = "Exit code: 0 shown, 3 could not tell.")]
    Inspect(inspect::Args),
    /// Examine a PublicationCluster rule by rule, as the operator would. Reads only, unless a self-test is asked for.
    #[command(after_help = "Exit code: 0 healthy, 1 blocked, 2 waiting, 3 could not tell.")]
    Doctor(doctor::Args),
    /// Print the GRANT statements that the operator's ClickHouse user needs; ClickHouse is not asked.
    #[command(after_help = "Exit code: 0 printed, 3 could not tell.")]
    Grants(grants::Args),
    /// Decide on a slot that cannot go on by itself: shows the evidence, asks, and creates a PublicationVerdict.
    #[command(
        after_help = "Exit code: 0 created, 1 not confirmed or other evidence, 3 could not tell. See docs/operations/recovery.md."
    )]
    Adjudicate(adjudicate::Args),
    /// Print the receipt of a publication that held its target's record and ended or is blocked, also when its object is gone.
    #[command(after_help = "Exit code: 0 printed, 3 could not tell. See docs/operations/receipts.md.")]
    Receipt(receipt::Args),
    /// Say whether a receipt holds: offline, from itself alone; with --live also against Keeper and every member.
    #[command(
        after_help = "Exit code: 0 holds, 1 refused, 2 holds but the cluster has gone on (--live), 3 could not tell. See docs/operations/receipts.md."
    )]
    VerifyReceipt(receipt::VerifyArgs),
    /// Print a completion script for a shell.
    #[command(
        after_help = "Exit code: 0 printed, 1 it could not be. See docs/reference/cli.md, also for `kubectl publication`."
    )]
    Completion(completion::Args),
}

/// The whole program: reads the command line by the name that it was called by, and runs it.
pub fn start(words: Vec<OsString>) -> ExitCode {
    let called = Called::by(words.first().map(OsString::as_os_str));
    called.remember();
    if called == Called::Completer {
        return completion::answer(&words[1..]);
    }
    match called.parse(words) {
        Ok(cli) => main(cli),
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
            eprintln!("error: run has no --namespace; --namespaces a,b lets it work in these only");
            return ExitCode::from(USAGE);
        }
        Command::Run(args) => return run::main(args),
        Command::Crds { out } => print_crds(out),
        Command::Plan(args) => return plan::main(&args),
        Command::Status(args) => return status::main(&args),
        Command::Explain(args) => return explain::main(&args),
        Command::Inspect(args) => return inspect::main(&args),
        Command::Doctor(args) => return doctor::main(&args),
        Command::Grants(args) => return grants::main(&args),
        Command::Adjudicate(args) => return adjudicate::main(&args),
        Command::Receipt(args) => return receipt::main(&args),
        Command::VerifyReceipt(args) => return receipt::verify_main(&args),
        Command::Completion(args) => return completion::main(&args),
    };
    ended(result, ExitCode::FAILURE)
}

fn ended(result: Result<(), Failure>, failed: ExitCode) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", causes(error.as_ref()));
            failed
        }
    }
}

pub use crate::telemetry::logging::LogFormat;
use output::{causes, put};

type Failure = Box<dyn std::error::Error>;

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
