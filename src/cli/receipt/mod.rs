//! The `receipt` command prints the audit receipt of a publication, and `verify-receipt` checks whether a receipt is valid.

mod find;
mod live;
pub mod report;
pub mod screen;
mod set;

use super::access::Access;
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::output::{Format, tell};
use super::shared::SharedOptions;
use crate::presentation::audit::AuditView;
use clap::{Args as ClapArgs, ValueHint};
use publication_protocol::receipt::{Document, SetReceipt, verify};
use report::{Report, Verdict};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `receipt`.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    /// DATABASE.TABLE for its last publication, the name of a ClusterPublication or PublicationSet, or an operation id (64 hex digits). Write set/NAME if both kinds have this name.
    name: String,
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Namespace of the PublicationCluster, which holds the receipts. Needed only if the object was deleted and several clusters fit.
    #[arg(long)]
    platform_namespace: Option<String>,
    /// Output format. `json` prints the document that verify-receipt reads.
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// Arguments of `verify-receipt`.
#[derive(Debug, ClapArgs)]
pub(crate) struct VerifyArgs {
    /// The receipt as JSON; `-` reads standard input.
    #[arg(value_hint = ValueHint::FilePath)]
    file: PathBuf,
    /// Also check that the Keeper record matches and that every replica still serves the published table. Uses your
    /// kubeconfig. Read-only.
    #[arg(long)]
    live: bool,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// Prints the receipt.
pub(super) fn main(args: &Args) -> ExitCode {
    let told = block_on(async {
        let document = match find::receipt(args).await? {
            find::Receipt::Publication(document) => document,
            find::Receipt::Set(receipt) => return tell(&receipt, args.output, set::document),
        };
        tell(&document, args.output, |receipt| {
            AuditView::of_record(receipt.extension.checked.as_deref())
                .within(&screen::document(receipt), "Statements")
        })
    });
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

/// Says whether it holds; the exit code is the answer.
pub(super) fn verify_main(args: &VerifyArgs) -> ExitCode {
    let told = read(&args.file).and_then(|text| {
        if SetReceipt::is_set(&text) {
            return set::verify(&text, args);
        }
        let report = judged(args, &text)?;
        tell(&report, args.output, screen::report)?;
        Ok(report.verdict)
    });
    match told {
        Ok(verdict) => ExitCode::from(verdict.exit_code()),
        Err(error) => could_not_tell(&error),
    }
}

fn judged(args: &VerifyArgs, text: &str) -> Result<Report, Failure> {
    let document = match Document::parse(text) {
        Ok(document) => document,
        Err(flaw) => return Ok(Report::unreadable(&flaw)),
    };
    let flaws = verify(&document);
    // A receipt that does not hold by itself names replicas and targets that nobody should be asked about.
    if !args.live || !flaws.is_empty() {
        return Ok(Report::offline(&document, &flaws));
    }
    let found = block_on(live::compared(&document, &args.access))?;
    Ok(Report::live(&document, &found))
}

fn read(file: &Path) -> Result<String, Failure> {
    let shown = file.display();
    let mut text = String::new();
    let read = if file.as_os_str() == "-" {
        std::io::stdin().read_to_string(&mut text).map(|_| text)
    } else {
        std::fs::read_to_string(file)
    };
    read.map_err(|error| format!("cannot read {shown}: {error}").into())
}

impl Verdict {
    /// 0 holds, 1 refused, 2 holds and the cluster has gone on.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Holds => 0,
            Self::Refused => 1,
            Self::Drifted => 2,
        }
    }
}
