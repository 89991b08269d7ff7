//! `publication-operator plan -f FILE`: what an admission would say, and the statements that would run. Reads only.

pub use crate::planner::{assemble, manifest, report, screen};

use super::access::{Access, stated};
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::output::{Format, note, tell};
use super::remote_plan;
use super::shared::SharedOptions;
use crate::api::PlanMode;
use crate::planner::{Answer, Look, answer, placement};
use clap::{Args as ClapArgs, ValueHint};
use kube::Client;
use report::Verdict;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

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
    let look = Look { client: client.as_ref().map_err(String::as_str), operator: None, mode };
    let (mut answers, mut operator_answers) = (Vec::new(), true);
    for document in documents {
        let own = document["metadata"]["namespace"].as_str().map(str::to_owned);
        let namespace = stated(own.as_ref()).or(usual.clone());
        if document["kind"] == placement::KIND {
            answers.push(placement::answer(look.client, document, namespace).await?);
            continue;
        }
        let mut found = answer(look, file, document, namespace.clone()).await;
        if let (Verdict::Unknown, Ok(client), Some(namespace)) = (found.verdict, look.client, &namespace)
            && operator_answers
            && remote_plan::is_denied(client, namespace, document).await
        {
            match remote_plan::ask(client, namespace, document, mode).await {
                Ok(answer) => found = answer,
                Err(why) => {
                    note(&format!("The operator did not make the plan for you: {why}."));
                    operator_answers = false;
                }
            }
        }
        answers.push(found);
    }
    Ok(answers)
}

fn shown(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}
