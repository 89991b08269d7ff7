//! Runs a command to its end, and turns its result into an exit code and a message.

use super::failure::{Failure, Stop};
use super::interrupt::INTERRUPTED;
use super::output::note;
use super::printed::as_typed;
use crate::api::Outcome;
use crate::presentation::text::causes;
use futures::FutureExt;
use std::process::ExitCode;

pub(super) const REFUSED: u8 = 1;
pub(super) const NOT_FINISHED: u8 = 2;
/// Exit code when nothing can be said.
pub(super) const COULD_NOT_TELL: u8 = 3;
pub(super) const BLOCKED: u8 = 4;
/// Exit code of a wrong command line; not clap's own 2, which is an answer of `plan`.
pub const USAGE: u8 = 64;

pub(super) fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

/// Runs a command, and prints why it stopped.
pub(super) fn run(command: impl Future<Output = Result<u8, Stop>>) -> ExitCode {
    let ended = block_on(command.map(Ok)).unwrap_or_else(|error| Err(error.into()));
    let (code, why) = match ended {
        Ok(code) => return ExitCode::from(code),
        Err(Stop::Refused(why)) => (REFUSED, why),
        Err(Stop::Unknown(why)) => (COULD_NOT_TELL, why),
    };
    note(&format!("error: {why}"));
    ExitCode::from(code)
}

/// Gives the exit code of a command that has followed an object up to this outcome.
pub(super) fn exit_code(outcome: Option<Outcome>) -> u8 {
    match outcome {
        Some(Outcome::Succeeded) => 0,
        Some(Outcome::Failed) => REFUSED,
        Some(Outcome::Blocked) => BLOCKED,
        None => NOT_FINISHED,
    }
}

/// The end of a command that cannot answer.
pub(super) fn could_not_tell(error: &Failure) -> ExitCode {
    eprintln!("error: {}", as_typed(&causes(error.as_ref())));
    ExitCode::from(COULD_NOT_TELL)
}

/// Ends the process at a signal.
pub(super) fn interrupted() {
    note(&format!("error: {INTERRUPTED}"));
    std::process::exit(COULD_NOT_TELL.into());
}

/// Ends a command whose line is wrong in a way that the parser does not see.
pub(super) fn usage_error(why: &str) -> ExitCode {
    note(&format!("error: {why}"));
    ExitCode::from(USAGE)
}

pub(super) fn ended(result: Result<(), Failure>, failed: ExitCode) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {}", as_typed(&causes(error.as_ref())));
            failed
        }
    }
}
