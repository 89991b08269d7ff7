//! Previews an operation: what its checks would find, and which statements would run. The `plan` command and the PublicationPlan
//! controller both use it.

pub mod assemble;
mod before_load;
mod checks;
mod examine;
mod gather;
mod logs;
pub mod manifest;
pub(crate) mod placement;
mod rebuild;
pub mod report;
mod rollups;
pub mod screen;
mod set;
mod shards;

pub(crate) use gather::{Look, said};

use crate::api::{ClusterPublication, PlanMode};
use crate::presentation::note::Level;
use crate::wait::Wait;
use assemble::{assemble, unreadable};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use report::{Report, Verdict};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

/// Findings before a load go into a scheduler's log, each on its line.
const UNWRAPPED: usize = 8_000;
/// So many objects of a file, or tables of a set, are planned side by side. They then share their reads (B-13).
pub(crate) const PLANS_AT_ONCE: usize = 16;

/// The plan of one object, for programs and for people.
pub(crate) struct Answer {
    pub(crate) verdict: Verdict,
    /// Unlike a JSON value, it keeps the order of its keys.
    pub(crate) report: serde_yaml::Value,
    pub(crate) text: String,
}

/// A finding of a report, which may come from an operator of another version.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReportedFinding {
    pub(crate) level: Level,
    pub(crate) code: Option<String>,
    pub(crate) rule: String,
    pub(crate) message: String,
    pub(crate) remedy: Option<String>,
    pub(crate) cause: Option<String>,
}

impl ReportedFinding {
    pub(crate) fn is(&self, code: ErrorCode) -> bool {
        self.code.as_deref() == Some(code.as_str())
    }
}

impl Answer {
    pub(crate) fn findings(&self) -> impl Iterator<Item = ReportedFinding> {
        let findings = self.report["findings"].as_sequence().into_iter().flatten();
        findings.filter_map(|finding| ReportedFinding::deserialize(finding).ok())
    }

    pub(crate) fn new(verdict: Verdict, report: &impl Serialize, text: String) -> Self {
        Self { verdict, report: serde_yaml::to_value(report).unwrap_or_default(), text }
    }

    fn of(report: &Report) -> Self {
        Self::new(report.verdict, report, screen::table(report))
    }

    pub(crate) fn unreadable(file: &str, findings: &[Finding]) -> Self {
        Self::of(&assemble(unreadable(file.to_owned(), findings)))
    }

    /// One object keeps its own shape.
    pub(crate) fn together(mut all: Vec<Self>) -> Self {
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
        let (worst, code) = (all.iter().filter(|one| one.verdict == verdict).count(), verdict.exit_code());
        let text = format!("{each}{worst} of {} objects: {verdict:?} (exit code {code})\n", all.len());
        Self::new(verdict, &Several { verdict, plans: all.into_iter().map(|one| one.report).collect() }, text)
    }
}

/// The plan of a publication, a set or a rebuild in this namespace.
pub(crate) async fn answer(
    look: Look<'_>,
    file: &str,
    document: &Value,
    namespace: Option<String>,
) -> Answer {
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
        answer.text = plan.findings.iter().map(|note| note.shown(UNWRAPPED)).collect();
    }
    answer
}

/// The plan of a publication, or of one table of a set.
async fn planned(look: Look<'_>, object: &ClusterPublication, set: &[ClusterPublication]) -> Report {
    let (mut looks, mut wait) = (before_load::Looks::default(), Wait::every_ms(250));
    loop {
        let mut report = assemble(gather::gather(look, object.clone(), set).await);
        if look.mode != PlanMode::BeforeLoad || looks.settle(&mut report) {
            return report;
        }
        wait.pause().await;
    }
}

/// How long the operator looks. Only checks take long.
pub(crate) fn time_limit(mode: PlanMode) -> Duration {
    Duration::from_secs(if mode == PlanMode::Full { 600 } else { 60 })
}
