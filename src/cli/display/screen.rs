//! The status for people.

use super::view::{ConditionView, View};
use crate::api::{ConditionType, Outcome, ReplicaStatus, StatementStatus};
use crate::cli::named;
use crate::presentation::text::{columns, wrapped};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::types::code::ErrorCode;

const WIDTH: usize = 110;

/// The whole screen.
pub fn table(view: &View) -> String {
    let mut out = title(view);
    out.push_str(&columns("  ", &heading(view)));
    if !view.replicas.is_empty() {
        let committed = view.replicas_committed.as_deref().unwrap_or("-");
        out.push_str(&format!("\nReplicas ({committed} published)\n"));
        out.push_str(&columns("  ", &replica_rows(&view.replicas)));
    }
    for part in [error_part(view), stuck_part(view)].into_iter().filter(|part| !part.is_empty()) {
        out.push('\n');
        out.push_str(&part);
    }
    if !view.conditions.is_empty() {
        out.push_str("\nConditions\n");
        out.push_str(&columns("  ", &condition_rows(view)));
    }
    out
}

/// What it is about.
pub(super) fn title(view: &View) -> String {
    format!("{}: {}\n", view.publication, named::effect(&view.candidate, &view.target))
}

/// The status has running checks in its error field, although nothing is wrong.
pub(super) fn is_checking(view: &View) -> bool {
    view.error.as_ref().is_some_and(|error| error.code == ErrorCode::ChecksRunning.as_str())
}

/// The error, and what a person does about it.
pub(super) fn error_part(view: &View) -> String {
    let Some(error) = &view.error else { return String::new() };
    if is_checking(view) {
        return format!("Running the checks\n{}", wrapped("  ", error.text(), WIDTH));
    }
    if let Some(step) = view.rollup_step() {
        return format!("Computing the rollups\n{}", wrapped("  ", step, WIDTH));
    }
    let message = match late_writes(view) {
        Some(ready) => ready.message.split("; ").map(|part| format!("  {part}\n")).collect(),
        None => wrapped("  ", error.text(), WIDTH),
    };
    let mut out = format!("{}\n{message}", error.code);
    if let Some(remedy) = &error.remedy {
        out.push_str(&wrapped("  ", &format!("-> {remedy}"), WIDTH));
        out.push_str(&format!("  More: publication-operator explain {}\n", error.code));
    }
    if view.outcome == Some(Outcome::Blocked) {
        out.push_str(
            "  The operator reconciles it again within 10 minutes, or at once when its labels or its PublicationCluster change.\n",
        );
    }
    out
}

/// Only this condition has room for the statements, which must stay in one line each to be copied.
fn late_writes(view: &View) -> Option<&ConditionView> {
    view.conditions
        .iter()
        .find(|it| it.kind == ConditionType::Ready.as_str())
        .filter(|_| view.has_late_writes())
}

/// What the operator warns of, such as a dictionary that it could not reload.
pub(super) fn warning_part(view: &View) -> String {
    let warned = view.conditions.iter().find(|c| c.reason == crate::api::Word::AdmittedWithWarnings.as_str());
    warned.map(|c| wrapped("", &format!("warning: {}", c.message), WIDTH)).unwrap_or_default()
}

/// Why a statement does not progress.
pub(super) fn stuck_part(view: &View) -> String {
    let Some((cause, message)) = stuck(view) else { return String::new() };
    format!("Stuck: {cause}\n{}  More: docs/operations/troubleshooting.md\n", wrapped("  ", message, WIDTH))
}

fn heading(view: &View) -> Vec<[String; 2]> {
    let statement = |statement: &StatementStatus| {
        let entry = statement.entry.as_deref().unwrap_or("no DDL queue entry recorded");
        let result = statement.result.as_deref().unwrap_or("-");
        format!("{entry}  {result}")
    };
    let classification = view.classification.as_ref().map(|class| match &view.cause {
        Some(cause) => format!("{class} ({cause})"),
        None => class.clone(),
    });
    let outcome = view.outcome.map_or("-", Into::into).to_owned();
    let rows = [
        ("outcome", Some(outcome)),
        ("phase", Some(view.phase.clone().unwrap_or_else(|| no_phase(view)))),
        ("classification", classification),
        ("publication", view.publication_statement.as_ref().map(statement)),
        ("cleanup", view.cleanup_statement.as_ref().map(statement)),
        ("started", time(view.started.as_ref())),
        ("dispatched", time(view.dispatched.as_ref())),
        ("completed", time(view.completed.as_ref())),
        ("deletion", view.deleted.as_ref().map(deletion)),
    ];
    rows.into_iter().filter_map(|(name, value)| Some([name.to_owned(), value?])).collect()
}

fn no_phase(view: &View) -> String {
    if view.is_unseen() { "not seen by the operator yet" } else { "none: it does not hold the Keeper record" }
        .to_owned()
}

fn deletion(asked: &Time) -> String {
    format!("requested at {}; the object is removed when the publication is resolved", asked.0)
}

fn time(time: Option<&Time>) -> Option<String> {
    time.map(|time| time.0.to_string())
}

/// `shard 2, replica 1`, or `replica 1` on a cluster of one shard.
pub(super) fn place(replica: &ReplicaStatus) -> String {
    let shard = replica.shard.map(|shard| format!("shard {shard}, ")).unwrap_or_default();
    format!("{shard}replica {}", replica.replica)
}

fn replica_rows(replicas: &[ReplicaStatus]) -> Vec<[String; 5]> {
    let heading = ["REPLICA", "STATE", "STATEMENT", "CODE", "MESSAGE"];
    let row = |replica: &ReplicaStatus| {
        [
            format!("{}:{} ({})", replica.host, replica.port, place(replica)),
            replica.state.clone(),
            replica.statement.clone().unwrap_or_else(|| "-".to_owned()),
            replica.exception_code.map_or_else(|| "-".to_owned(), |code| code.to_string()),
            replica.message.clone().unwrap_or_default(),
        ]
    };
    std::iter::once(heading.map(str::to_owned)).chain(replicas.iter().map(row)).collect()
}

/// Cause and message of a statement that is waited for longer than it should take; an error is shown as such.
pub(super) fn stuck(view: &View) -> Option<(&str, &str)> {
    let cause = view.cause.as_deref().filter(|_| view.error.is_none())?;
    let said = view
        .conditions
        .iter()
        .find(|c| c.kind == ConditionType::Reconciling.as_str() && c.reason == cause)?;
    Some((cause, &said.message))
}

pub(super) fn condition_rows(view: &View) -> Vec<[String; 4]> {
    let heading = ["TYPE", "STATUS", "REASON", "MESSAGE"];
    // Several conditions repeat the error, or each other.
    let mut said = Vec::from_iter(view.error.iter().map(|error| error.message.as_str()));
    said.extend(stuck(view).map(|(_, message)| message));
    said.extend(late_writes(view).map(|ready| ready.message.as_str()));
    let mut rows = vec![heading.map(str::to_owned)];
    for ConditionView { kind, status, reason, message } in &view.conditions {
        let new =
            Vec::from_iter(message.split("; ").filter(|part| !said.iter().any(|text| text.contains(part))));
        rows.push([kind.clone(), status.clone(), reason.clone(), new.join("; ")]);
        said.push(message);
    }
    rows
}
