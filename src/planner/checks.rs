//! Runs a manifest's checks and scans for orphans, with the operator's queries and limits, and words their results for `plan`.

use crate::api::PlanMode;
use crate::cluster_access::checks::Runner;
use crate::kubernetes::audit::{change, checks, references};
use crate::kubernetes::room::Room;
use crate::presentation::audit::AuditView;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::checks::{Audit, CheckTerms, Measured};
use publication_protocol::driver::examination::Examined;
use publication_protocol::types::cause::FindingCause;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use tokio::sync::Mutex;

/// Runs the queries that the audit asks for.
pub(super) async fn measure(runner: &Runner, audit: &Audit, scan_turn: &Mutex<()>) -> Measured {
    let mut measured = Measured::new(audit.binding());
    for job in &audit.jobs {
        let _turn = scan_turn.lock().await;
        measured.by_check.insert(job.name.clone(), runner.measure(job).await);
    }
    measured
}

/// The findings of the references and the checks. `terms` has the results of the queries.
pub(super) fn notes(examined: &Examined, terms: &CheckTerms, mode: PlanMode) -> Vec<Note> {
    let of_references = examined.references.as_ref().map_or(&[][..], |found| &found.findings);
    let mut notes: Vec<Note> =
        of_references.iter().map(|finding| reference_note(finding, terms, mode)).collect();
    let Some(audit) = &examined.audit else { return notes };
    if mode == PlanMode::BeforeLoad {
        // Of an empty candidate only a check that can never run says anything.
        let impossible = |(name, why): (&String, &String)| {
            Note::of(&Rule::R1.blocks(ErrorCode::CheckNotRun, format!("check {name}: {why}")), false)
        };
        notes.extend(audit.not_run.iter().map(impossible));
    } else {
        let own = audit.findings.iter().filter(|finding| !of_references.contains(finding));
        notes.extend(own.map(check_note));
    }
    notes
}

fn reference_note(finding: &Finding, terms: &CheckTerms, mode: PlanMode) -> Note {
    match (finding.code, mode) {
        (ErrorCode::ChecksRunning, PlanMode::Full) if terms.measured.is_some() => Note::plain(
            Level::Wait,
            Rule::R2.id(),
            "the tables changed during the scan for orphans".to_owned(),
        ),
        (ErrorCode::ChecksRunning, PlanMode::SkipChecks) => {
            let message = "plan did not scan for orphans, because of --skip-checks";
            Note::plain(Level::Warn, finding.rule, message.to_owned())
        }
        _ => Note::of(finding, false),
    }
}

fn check_note(finding: &Finding) -> Note {
    match finding.code {
        ErrorCode::ApprovalRequired => Note::plain(
            Level::Warn,
            Rule::R4.id(),
            "the publication needs an approval before the swap".to_owned(),
        ),
        ErrorCode::ChecksRunning => {
            Note::plain(Level::Wait, Rule::R2.id(), "the tables changed while the checks ran".to_owned())
        }
        // What the caller may not read, the operator may.
        _ => Note::of(finding, finding.cause == Some(FindingCause::CheckUserUnreadable)),
    }
}

/// The results, as `status` shows them.
pub(super) fn view(examined: &Examined, terms: &CheckTerms) -> AuditView {
    let mut view = AuditView::default();
    if let Some(found) = &examined.references {
        view.references = references(&found.results, Room::FULL);
    }
    if let Some(audit) = examined.audit.as_ref().filter(|_| terms.apply()) {
        view.change = Some(change(&audit.change, Room::FULL));
        view.checks = checks(&audit.checked.results, &audit.not_run, Room::FULL);
    }
    view
}
