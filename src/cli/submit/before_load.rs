//! Asks the operator before a load or an ALTER, so that neither is wasted on a publication that it would block.

use super::{Spec, Submission};
use crate::api::{
    ClusterPublication, ClusterPublicationStatus, ConditionType, ErrorStatus, Outcome, PlanMode,
};
use crate::cli::display::view::View;
use crate::cli::failure::{Failure, Stop};
use crate::cli::output::{Format, note, tell};
use crate::cli::remote_plan::{Unanswered, ask};
use crate::environment::kube_now;
use crate::kubernetes::conditions::Conditions;
use crate::loader::Adjustment;
use crate::planner::report::Verdict;
use crate::planner::{Answer, ReportedFinding};
use crate::presentation::note::Level;
use crate::presentation::pages;
use crate::wait::Wait;
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;
use serde_json::Value;
use std::time::Duration;

pub(super) const REPLICATION_WAIT: Duration = Duration::from_secs(600);

impl Submission<'_> {
    /// Refuses what the operator would block, and shows its warnings. If a running operator gives no answer, admission still has the last word.
    /// `to_widen` are the Distributed tables that will fit the candidate by then.
    pub(in crate::cli) async fn ask_before_load(
        &self,
        spec: &Spec,
        to_widen: &[Adjustment],
    ) -> Result<(), Stop> {
        let manifest = self.manifest(spec);
        let asked = async { Ok(ask(self.client(), self.namespace(), &manifest, PlanMode::BeforeLoad).await) };
        let answer = self.unless_interrupted(asked).await?;
        let found = answer.as_ref().map(|it| listed(&Vec::from_iter(it.findings()))).unwrap_or_default();
        match answer {
            Ok(answer) if answer.verdict == Verdict::Blocked => {
                if !to_widen.is_empty() && blocks_after(&answer, to_widen).is_empty() {
                    return Ok(());
                }
                if answer.findings().any(|it| is_change_of_cluster(&it)) {
                    let why = format!("the cluster's replicas are changing, so nothing was loaded:\n{found}");
                    return Err(Stop::Unknown(why));
                }
                let why =
                    format!("the operator would block this publication, so nothing was loaded:\n{found}");
                return Err(Stop::Refused(why));
            }
            Ok(_) if found.is_empty() => {}
            Ok(_) => note(&format!("warning: the operator reports:\n{found}")),
            Err(why @ Unanswered::NoOperator(_)) => {
                return Err(Stop::Unknown(format!(
                    "the operator would not publish it now, so nothing was loaded: {why}"
                )));
            }
            Err(why) => note(&format!("The operator did not check the candidate before the load: {why}.")),
        }
        Ok(())
    }

    /// Runs the checks too, and refuses if anything but these Distributed tables is in the way. Readers see an ALTER of them.
    pub(in crate::cli) async fn ask_before_alter(
        &self,
        spec: &Spec,
        to_alter: &[Adjustment],
    ) -> Result<(), Stop> {
        if to_alter.is_empty() {
            return Ok(());
        }
        let manifest = self.manifest(spec);
        let (mut wait, limit) = (Wait::every_ms(1_000), self.options.timeout.unwrap_or(REPLICATION_WAIT));
        let tables = Vec::from_iter(to_alter.iter().map(|it| it.table.as_str())).join(", ");
        loop {
            let asked = async { Ok(ask(self.client(), self.namespace(), &manifest, PlanMode::Full).await) };
            let Ok(answer) = self.unless_interrupted(asked).await? else { return Ok(()) };
            let blocks = blocks_after(&answer, to_alter);
            if let Some(first) = blocks.first() {
                self.blocked.get_or_init(|| ());
                self.print_blocked(manifest, first)?;
                return Err(Stop::Refused(format!(
                    "the operator would block this publication, so the live table and {tables} are unchanged:\n  {}",
                    Vec::from_iter(blocks.into_iter().map(|it| it.message)).join("\n  ")
                )));
            }
            // The operator asks for an approval only when the Distributed tables fit, so the ALTER cannot wait for it.
            if answer.findings().any(|it| it.rule == Rule::R4.id()) {
                note(&format!(
                    "warning: {tables} has to change before the approval, and stays changed without one."
                ));
                return Ok(());
            }
            // The checks run only when every replica has fetched the candidate.
            let is_fetching = answer
                .findings()
                .any(|it| it.is(ErrorCode::CandidateNotConverged) || it.is(ErrorCode::RowCountMismatch));
            if !is_fetching || wait.times_out(limit).await {
                return Ok(());
            }
        }
    }

    /// A program that asked for JSON or YAML gets the status that the publication would have had.
    fn print_blocked(&self, manifest: Value, block: &ReportedFinding) -> Result<(), Failure> {
        if self.options.output == Format::Table {
            return Ok(());
        }
        let error = ErrorStatus {
            code: block.code.clone().unwrap_or_default(),
            rule: Some(block.rule.clone()),
            message: format!("{} ({})", block.message, block.rule),
            remedy: block.remedy.clone(),
            cause: block.cause.clone(),
            risks: Vec::new(),
        };
        let mut conditions = Conditions::new(&[], None, kube_now());
        if let Some(code) = pages::find(&error.code) {
            conditions.set(ConditionType::Ready, false, code, &error.message);
            conditions.set(ConditionType::Stalled, true, code, &error.message);
        }
        let mut object: ClusterPublication = serde_json::from_value(manifest)?;
        object.metadata.namespace = Some(self.namespace().to_owned());
        object.status = Some(ClusterPublicationStatus {
            outcome: Some(Outcome::Blocked),
            error: Some(error),
            conditions: conditions.finish(),
            ..ClusterPublicationStatus::default()
        });
        tell(&View::of(&object), self.options.output, |_| String::new())
    }
}

/// What would still block after these statements.
fn blocks_after(answer: &Answer, adjustments: &[Adjustment]) -> Vec<ReportedFinding> {
    blocks_among(&Vec::from_iter(answer.findings()), adjustments)
}

pub(super) fn blocks_among(findings: &[ReportedFinding], adjustments: &[Adjustment]) -> Vec<ReportedFinding> {
    let is_misfit = |it: &ReportedFinding| it.rule == Rule::P4.id() && it.is(ErrorCode::DependentsPresent);
    // Each Distributed table that does not fit is one finding. With more findings than statements, one would remain.
    let all_will_fit = findings.iter().filter(|it| is_misfit(it)).count() <= adjustments.len();
    findings
        .iter()
        .filter(|it| it.level == Level::Block && !(all_will_fit && is_misfit(it)))
        .cloned()
        .collect()
}

/// Each finding with its remedy. The lines are not wrapped, because they go into a scheduler's log.
pub(super) fn listed(findings: &[ReportedFinding]) -> String {
    let one = |ReportedFinding { level, code, message, remedy, .. }: &ReportedFinding| {
        let code = code.as_ref().map(|code| format!(" {code}")).unwrap_or_default();
        let remedy = remedy.as_ref().map(|remedy| format!("      -> {remedy}\n")).unwrap_or_default();
        format!("  {}{code}\n      {message}\n{remedy}", level.word())
    };
    findings.iter().map(one).collect()
}

/// Servers cause these findings while they join or leave.
fn is_change_of_cluster(finding: &ReportedFinding) -> bool {
    finding.is(ErrorCode::IncompleteInventory)
        || finding.cause.as_deref() == Some(FindingCause::ExtraReplica.into())
}
