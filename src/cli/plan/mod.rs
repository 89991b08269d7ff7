//! `publication-operator plan -f FILE`: what an admission would say, and the statements that would run. Reads only.

pub mod assemble;
mod before_load;
mod checks;
mod examine;
mod gather;
pub mod manifest;
mod rebuild;
pub(super) mod remote;
pub mod report;
pub mod screen;
mod set;
mod shards;

use super::Failure;
use super::access::{Access, stated};
use super::audit::{AuditView, Audited};
use super::note::Level;
use super::output::{Format, could_not_tell, tell};
use crate::api::{ExtendedPublication, PlanMode};
use assemble::{Wanted, assemble_sharded, unreadable};
use clap::{Args as ClapArgs, ValueHint};
use gather::Look;
use kube::Client;
use publication_protocol::code::ErrorCode;
use publication_protocol::finding::Finding;
use report::Verdict;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use shards::ShardedReport;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Findings before a load go into a scheduler's log, each on its line.
const UNWRAPPED: usize = 8_000;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub struct Args {
    /// File with ClusterPublications, PublicationSets, TableRebuilds or TablePlacements; `-` reads standard input.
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

/// The plan of one object, for programs and for people.
pub(super) struct Answer {
    pub(super) verdict: Verdict,
    /// Unlike a JSON value, it keeps the order of its keys.
    report: serde_yaml::Value,
    pub(super) text: String,
}

/// A finding of a report, which may come from an operator of another version.
#[derive(Deserialize)]
pub(super) struct ReportedFinding {
    pub(super) level: Level,
    pub(super) code: Option<String>,
    pub(super) rule: String,
    pub(super) message: String,
    pub(super) remedy: Option<String>,
}

impl ReportedFinding {
    pub(super) fn is(&self, code: ErrorCode) -> bool {
        self.code.as_deref() == Some(code.as_str())
    }
}

impl Answer {
    pub(super) fn findings(&self) -> impl Iterator<Item = ReportedFinding> {
        let findings = self.report["findings"].as_sequence().into_iter().flatten();
        findings.filter_map(|finding| ReportedFinding::deserialize(finding).ok())
    }

    pub(super) fn new(verdict: Verdict, report: &impl Serialize, text: String) -> Self {
        Self { verdict, report: serde_yaml::to_value(report).unwrap_or_default(), text }
    }

    fn of(plan: &Audited<ShardedReport>) -> Self {
        let Audited { report: ShardedReport { report, shards }, audit } = plan;
        Self::new(report.verdict, plan, audit.within(&screen::sharded_table(report, shards), "Findings"))
    }

    fn unreadable(file: &str, findings: &[Finding]) -> Self {
        let report = assemble_sharded(unreadable(file.to_owned(), findings), &Wanted::default());
        Self::of(&Audited { report, audit: AuditView::default() })
    }

    /// One object keeps its own shape.
    fn together(mut all: Vec<Self>) -> Self {
        #[derive(Serialize)]
        struct Several {
            verdict: Verdict,
            plans: Vec<serde_yaml::Value>,
        }
        if all.len() == 1 {
            return all.remove(0);
        }
        let verdict = Verdict::worst(&all.iter().map(|one| one.verdict).collect::<Vec<_>>());
        let each: String = all.iter().map(|one| format!("{}\n", one.text)).collect();
        let text =
            format!("{each}All {} objects: {verdict:?} (exit code {})\n", all.len(), verdict.exit_code());
        Self::new(verdict, &Several { verdict, plans: all.into_iter().map(|one| one.report).collect() }, text)
    }
}

fn told(args: &Args) -> Result<u8, Failure> {
    let file = shown(&args.filename);
    let text = super::text::read(&args.filename).map_err(|e| format!("{file}: {e}"))?;
    let answer = match manifest::to_plan(&text) {
        Ok(documents) => {
            Answer::together(super::inspect::runtime()?.block_on(each(args, &file, &documents))?)
        }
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
        if document["kind"] == super::placement::plan::KIND {
            answers.push(super::placement::plan::answer(look.client, document, namespace).await?);
            continue;
        }
        let mut found = answer(look, file, document, namespace.clone()).await;
        if let (Verdict::Unknown, Ok(client), Some(namespace)) = (found.verdict, look.client, &namespace)
            && operator_answers
            && remote::is_denied(client, namespace, document).await
        {
            match remote::ask(client, namespace, document, mode).await {
                Ok(answer) => found = answer,
                Err(why) => {
                    super::submit::note(&format!("The operator did not make the plan for you: {why}."));
                    operator_answers = false;
                }
            }
        }
        answers.push(found);
    }
    Ok(answers)
}

/// The plan of a publication, a set or a rebuild in this namespace.
async fn answer(look: Look<'_>, file: &str, document: &Value, namespace: Option<String>) -> Answer {
    if document["kind"] == set::KIND {
        return set::answer(look, file, document, namespace).await;
    }
    if document["kind"] == rebuild::KIND {
        return rebuild::answer(look, document, namespace).await;
    }
    let mut object = match manifest::publication(document) {
        Ok(object) => object,
        Err(findings) => return Answer::unreadable(file, &findings),
    };
    // What a file says of the UID is of the object that it was exported from.
    (object.metadata.namespace, object.metadata.uid) = (namespace, None);
    let plan = planned(look, &object, &[]).await;
    let mut answer = Answer::of(&plan);
    if look.mode == PlanMode::BeforeLoad {
        answer.text = plan.report.report.findings.iter().map(|note| note.shown(UNWRAPPED)).collect();
    }
    answer
}

/// The plan of a publication, or of one table of a set.
async fn planned(
    look: Look<'_>,
    object: &ExtendedPublication,
    set: &[ExtendedPublication],
) -> Audited<ShardedReport> {
    let mut looks = before_load::Looks::default();
    loop {
        let (seen, examined) = gather::gather(look, object.clone(), set).await;
        let (wanted, audit) = examined.unwrap_or_default();
        let mut report = assemble_sharded(seen, &wanted);
        if look.mode != PlanMode::BeforeLoad || looks.settle(&mut report.report) {
            return Audited { report, audit };
        }
        tokio::time::sleep(before_load::PAUSE).await;
    }
}

fn shown(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}
