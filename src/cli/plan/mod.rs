//! `publication-operator plan -f FILE`: what an admission would say, and the statements that would run. Reads only.

pub mod assemble;
mod checks;
mod distribution;
mod gather;
pub mod manifest;
mod partitions;
mod references;
pub mod report;
mod retention;
pub mod screen;
mod set;
mod shards;

use super::access::{Access, stated};
use super::audit::{AuditView, Audited};
use super::output::{Format, could_not_tell, tell};
use crate::api::ExtendedPublication;
use assemble::{assemble_sharded, unreadable};
use clap::{Args as ClapArgs, ValueHint};
use kube::Client;
use shards::ShardedReport;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub struct Args {
    /// File with a ClusterPublication, PublicationSet or TablePlacement; `-` reads standard input.
    #[arg(short, long, value_hint = ValueHint::FilePath)]
    filename: PathBuf,
    /// Namespace to use if the manifest has none. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    namespace: Option<String>,
    /// Do not run `spec.checks`, which read the whole candidate.
    #[arg(long)]
    skip_checks: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// Prints the report; the exit code says admissible (0), blocked (1), waiting (2), could not tell (3).
pub(super) fn main(args: &Args) -> ExitCode {
    told(args).map_or_else(|error| could_not_tell(&error), ExitCode::from)
}

fn told(args: &Args) -> Result<u8, Box<dyn std::error::Error>> {
    let text = read(&args.filename).map_err(|e| format!("{}: {e}", shown(&args.filename)))?;
    if let Some(placements) = super::placement::plan::documents(&text) {
        return super::placement::plan::tell_plan(
            &placements,
            args.namespace.as_ref(),
            &args.access,
            args.output,
        );
    }
    let sets = set::documents(&text);
    if !sets.is_empty() {
        return set::main(args, &sets, &text);
    }
    let report = report(args, &text)?;
    tell(&report, args.output, |shown| {
        shown.audit.within(&screen::sharded_table(&shown.report.report, &shown.report.shards), "Findings")
    })?;
    Ok(report.report.report.verdict.exit_code())
}

fn report(args: &Args, text: &str) -> Result<Audited<ShardedReport>, Box<dyn std::error::Error>> {
    let mut object = match manifest::parse_extended(text) {
        Ok(object) => object,
        Err(findings) => {
            return Ok(Audited {
                report: assemble_sharded(unreadable(shown(&args.filename), &findings)),
                audit: AuditView::default(),
            });
        }
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(async {
        let config = args.access.config().await;
        let given = object.metadata.namespace.take().or_else(|| stated(args.namespace.as_ref()));
        object.metadata.namespace =
            given.or_else(|| config.as_ref().ok().map(|c| c.default_namespace.clone()));
        let client = config.and_then(|config| Ok(Client::try_from(config)?)).map_err(|why| why.to_string());
        // What a file says of it is of the object that it was exported from.
        object.metadata.uid = None;
        planned(client.as_ref().map_err(String::as_str), object, &[], args.skip_checks).await
    }))
}

/// The plan of a publication, or of one table of a set.
async fn planned(
    client: Result<&Client, &str>,
    object: ExtendedPublication,
    set: &[ExtendedPublication],
    skip_checks: bool,
) -> Audited<ShardedReport> {
    let mut audit = AuditView::default();
    let (seen, terms) = gather::gather(client, object, set, (!skip_checks).then_some(&mut audit)).await;
    let keeping = retention::Keeping::of(&seen, terms, !set.is_empty());
    let mut report = assemble_sharded(seen);
    keeping.restate(&mut report.report.statements);
    Audited { report, audit }
}

fn shown(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}

fn read(path: &Path) -> std::io::Result<String> {
    if path == Path::new("-") {
        let mut text = String::new();
        std::io::stdin().read_to_string(&mut text)?;
        return Ok(text);
    }
    std::fs::read_to_string(path)
}
