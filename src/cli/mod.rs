//! This folder is the command line. `parser` lists the commands, and this file runs the one that was typed.
//!
//! The commands are `adjudicate`, `approve`, `certify`, `completion`, `diff`, `doctor`, `explain`, `grants`, `history` (with rollback), `import`, `init`,
//! `inspect`, `placement` (reclaim), `plan`, `prune`, `publish`, `rebuild` (with backfill, rebalance and replicate), `receipt`, `repair`,
//! `run`, `status` and `tables`.
//!
//! The other files are shared helpers, and import no command. For example, `shared` and `login` declare the common options, `access` connects to Kubernetes, `named` and `target`
//! find what a name means, `submit` creates a publication, `display` shows its status, `output` prints, and `exit` ends a command.
//! Each file imports only earlier ones, in the order that tests/layers.rs lists.

pub mod access;
pub mod adjudicate;
mod approve;
pub mod called;
mod certify;
mod clusters;
pub mod colour;
pub mod completion;
mod completion_args;
mod confirm;
mod diff;
mod display;
pub mod doctor;
mod exit;
pub mod explain;
mod failure;
mod grant_statement;
pub mod grants;
mod help;
mod history;
mod import;
mod init;
pub mod inspect;
mod installer;
mod interrupt;
mod login;
mod named;
mod offenders;
pub mod output;
mod parser;
mod password;
mod placement;
pub mod plan;
mod printed;
mod proxy;
mod prune;
mod publish;
mod rebuild;
pub mod receipt;
mod remains;
mod remote_plan;
mod repair;
mod request_grants;
pub mod risks;
pub mod rules;
pub mod run;
mod shared;
pub mod status;
mod submit;
mod tables;
mod target;
mod text;
pub mod words;
mod workload;

pub use crate::presentation::{note, pages};
pub use exit::USAGE;
pub use parser::Cli;

use crate::api::manifests;
use called::Called;
use clap::CommandFactory;
use exit::{ended, usage_error};
use failure::Failure;
use output::put;
use parser::Command;
use rebuild::tasks::Task;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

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
            printed::remember(Cli::command(), &line);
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
    if !matches!(cli.command, Command::Run(_)) {
        // Without it, the signals still end the process.
        let _ = interrupt::unless_caught(exit::interrupted);
    }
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
        Command::Backfill(args) => return Task::Backfill.main((*args).into()),
        Command::Rebalance(args) => return Task::Rebalance.main((*args).into()),
        Command::Replicate(args) => return Task::Replicate.main((*args).into()),
        Command::Import(args) => return import::main(&args),
        Command::Diff(args) => return diff::main(&args),
        Command::Plan(args) => return plan::main(&args),
        Command::Status(args) => return status::main(&args),
        Command::Approve(args) => return approve::main(&args),
        Command::Explain(args) => return explain::main(&args),
        Command::Inspect(args) => return inspect::main(&args),
        Command::Init(args) => return init::main(&args),
        Command::Doctor(args) => return doctor::main(&args),
        Command::Certify(args) => return certify::main(&args),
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
