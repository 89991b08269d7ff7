//! `publication-operator plan -f FILE`: what an admission would say, and the statements that would run. Reads only.

pub use crate::planner::{assemble, manifest, report, screen};

use super::access::{Access, stated};
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::output::{Format, note, tell};
use super::remote_plan;
use super::shared::SharedOptions;
use crate::api::PlanMode;
use crate::planner::{Answer, Look, PLANS_AT_ONCE, answer, placement};
use clap::{Args as ClapArgs, ValueHint};
use futures::{StreamExt, TryStreamExt, stream};
use kube::Client;
use report::Verdict;
use serde_json::Value;
use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tokio::sync::Mutex;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    /// File with ClusterPublications, PublicationSets, TableRebuilds or TablePlacements; `-` reads standard input.
    #[arg(short, long, value_hint = ValueHint::FilePath)]
    filename: PathBuf,
    /// Namespace to use if the manifest has none. Defaults to the namespace of the kubeconfig context.
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Do not run `spec.checks`, which read the whole candidate.
    #[arg(long)]
    skip_checks: bool,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

/// Prints the report; the exit code says admissible (0), blocked (1), waiting (2), could not tell (3).
pub(super) fn main(args: &Args) -> ExitCode {
    print_plans(args).map_or_else(|error| could_not_tell(&error), ExitCode::from)
}

fn print_plans(args: &Args) -> Result<u8, Failure> {
    let file = shown(&args.filename);
    let text = super::text::read(&args.filename).map_err(|e| format!("{file}: {e}"))?;
    let answer = match manifest::to_plan(&text) {
        Ok(documents) => Answer::together(block_on(each(args, &file, &documents))?),
        Err(finding) => Answer::unreadable(&file, &[finding]),
    };
    tell(&answer.report, args.output, |_| answer.text.clone())?;
    Ok(answer.verdict.exit_code())
}

async fn each(args: &Args, file: &str, documents: &[Value]) -> Result<Vec<Answer>, Failure> {
    let config = args.access.config().await;
    let usual = stated(args.namespace.as_ref()).or(config.as_ref().ok().map(|c| c.default_namespace.clone()));
    let client = config.and_then(|config| Ok(Client::try_from(config)?)).map_err(|why| why.to_string());
    let mode = if args.skip_checks { PlanMode::SkipChecks } else { PlanMode::Full };
    let scan_turn = &Mutex::new(());
    let look = Look { client: client.as_ref().map_err(String::as_str), operator: None, mode, scan_turn };
    let operator_answers = Cell::new(true);
    let plans = documents.iter().map(|document| {
        let own = document["metadata"]["namespace"].as_str().map(str::to_owned);
        one(look, file, document, stated(own.as_ref()).or(usual.clone()), &operator_answers)
    });
    stream::iter(plans).buffered(PLANS_AT_ONCE).try_collect().await
}

/// Asks the operator for a plan that the caller may not make, until the operator has once failed to answer.
async fn one(
    look: Look<'_>,
    file: &str,
    document: &Value,
    namespace: Option<String>,
    operator_answers: &Cell<bool>,
) -> Result<Answer, Failure> {
    if document["kind"] == placement::KIND {
        return placement::answer(look.client, document, namespace).await;
    }
    let found = answer(look, file, document, namespace.clone()).await;
    let (Verdict::Unknown, Ok(client), Some(namespace)) = (found.verdict, look.client, &namespace) else {
        return Ok(found);
    };
    let scans = look.mode == PlanMode::Full && has_scans(&document["spec"]);
    let _turn = if scans { Some(look.scan_turn.lock().await) } else { None };
    if !operator_answers.get() || !remote_plan::is_denied(client, namespace, document).await {
        return Ok(found);
    }
    Ok(remote_plan::ask(client, namespace, document, look.mode).await.unwrap_or_else(|why| {
        if operator_answers.replace(false) {
            note(&format!("The operator did not make the plan for you: {why}."));
        }
        found
    }))
}

/// Whether this spec, or one of its tables, has checks or references.
fn has_scans(spec: &Value) -> bool {
    !spec["checks"].is_null()
        || !spec["references"].is_null()
        || spec["tables"].as_array().into_iter().flatten().any(has_scans)
}

fn shown(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}
