//! Shows a rebuild until it ends or needs a person.

use super::subject::Subject;
use crate::api::{
    ConditionType, ErrorStatus, Outcome, RebuildComparison, RebuildPhase, TableRebuild, TableRebuildSpec,
    TableRebuildStatus, Word,
};
use crate::cli::output::{Format, screen, size, tell};
use crate::cli::publish::{Line, draw};
use crate::cli::status::changes::seconds;
use crate::cli::submit::{Stop, exit_code, note};
use crate::cluster_access::rebuild::variant;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use publication_protocol::code::ErrorCode;
use publication_protocol::rule::Rule;
use serde_json::json;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

pub(super) const POLL: Duration = Duration::from_millis(300);
/// How often a log gets a line of progress.
const LOG_EVERY: Duration = Duration::from_secs(30);
/// How long the API server may stay away.
const PATIENCE: Duration = Duration::from_secs(60);
/// An operator writes the status every second of a pause.
const SILENCE: Duration = Duration::from_secs(5);

const ACCEPT: &str = "\nThe option for spec.accept is --accept.";
const ACCEPT_OR_KEEP: &str = "\nThe option for spec.accept is --accept.\nThe option for spec.backfill.keepPartitions is --keep-partitions.";

pub(super) async fn follow(subject: &Subject<'_>, mut object: TableRebuild) -> Result<u8, Stop> {
    tokio::select! {
        biased;
        watched = watch(subject, &mut object) => watched?,
        () = subject.kube.interrupted_or_late(subject.args.timeout) => {}
    }
    let status = current(&object).cloned().unwrap_or_default();
    let text =
        [vec![summary(subject, &object.spec, &status)], consequences(subject, &object)].concat().join("\n");
    if subject.args.output == Format::Table {
        tell(&(), Format::Table, |()| screen(&text))?;
    } else {
        note(&text);
    }
    tell_object(subject, &object).map(|()| exit_code(status.outcome))
}

/// Says where the rebuild stands, and which command comes next.
fn summary(subject: &Subject<'_>, spec: &TableRebuildSpec, status: &TableRebuildStatus) -> String {
    let (command, name, problem) = (subject.command(), subject.table.name(), problem(status));
    match status.outcome {
        Some(Outcome::Succeeded) => switched(subject, spec, status),
        Some(Outcome::Failed) if status.retained_table.is_some() => {
            format!("{}\nFailed: {problem}", switched(subject, spec, status))
        }
        Some(Outcome::Failed) => {
            format!("The rebuild of {name} failed: {problem}\nTo drop its candidate: {command} --cancel")
        }
        Some(Outcome::Blocked) => {
            format!("The rebuild is blocked: {problem}\nIt continues when the cause is fixed: {command}")
        }
        None if is_suspended(status) => format!("The rebuild is suspended. To continue: {command} --resume"),
        None if spec.suspend => format!(
            "The rebuild is suspended once its running statement ends. To continue: {command} --resume"
        ),
        None if awaits_switch(status) => {
            format!("The copy has caught up, and stays so. To switch: {command} --switch")
        }
        None => format!("The rebuild has not finished, and continues without this command: {command}"),
    }
}

/// What the rebuild has done to the writers, whatever its outcome.
fn consequences(subject: &Subject<'_>, object: &TableRebuild) -> Vec<String> {
    let Some(status) = &object.status else { return Vec::new() };
    let mut lines = Vec::from_iter(how_to_lift(subject, object));
    if !status.refused_inserts.is_empty() {
        let each = Vec::from_iter(
            status.refused_inserts.iter().map(|(user, count)| format!("{count} of user {user}")),
        );
        lines.push(format!(
            "Refused inserts: {}. Their rows are missing unless the client has sent them again.",
            each.join(", ")
        ));
    }
    for (server, query) in &status.late_rows_queries {
        lines.push(format!(
            "To select the rows that only the old table has, run this on {server}:\n  {query}"
        ));
    }
    lines
}

fn how_to_lift(subject: &Subject<'_>, object: &TableRebuild) -> Option<String> {
    let since = object.status.as_ref()?.paused_since.as_ref()?.0;
    Some(format!(
        "Inserts have been paused since {since}. If the operator has stopped, let them in: {} --lift",
        subject.command()
    ))
}

/// The one document of `-o json` and `-o yaml`.
pub(super) fn tell_object(subject: &Subject<'_>, object: &TableRebuild) -> Result<(), Stop> {
    let document = json!({"namespace": subject.kube.namespace(), "name": object.name_any(), "spec": object.spec, "status": object.status});
    Ok(tell(&document, subject.args.output, |_| String::new())?)
}

async fn watch(subject: &Subject<'_>, object: &mut TableRebuild) -> Result<(), Stop> {
    let line = std::io::stderr().is_terminal().then(|| Line);
    let (begun, mut said, mut logged, mut answered) =
        (Instant::now(), String::new(), Instant::now(), Instant::now());
    let mut silent_since = Some(begun);
    loop {
        if silent_since.take_if(|it| it.elapsed() > SILENCE).is_some()
            && let Some(advice) = how_to_lift(subject, object)
        {
            note(&format!("\n{advice}"));
        }
        if let Some(status) = current(object) {
            if status.outcome.is_some() || is_suspended(status) || awaits_switch(status) {
                return Ok(());
            }
            let (step, figures) = (step(subject, status), figures(status));
            if line.is_some() {
                draw("");
            }
            if step != said || (line.is_none() && logged.elapsed() > LOG_EVERY) {
                let figures = if line.is_none() && status.error.is_none() { figures.as_str() } else { "" };
                note(format!("{:>9}  {step}  {figures}", seconds(begun.elapsed())).trim_end());
                (said, logged) = (step, Instant::now());
            }
            if line.is_some() {
                draw(&format!("{:>9}  {figures}", seconds(begun.elapsed())));
            }
        }
        tokio::time::sleep(POLL).await;
        match subject.again(object).await {
            Ok(Some(now)) => {
                answered = Instant::now();
                if now.status != object.status {
                    silent_since = Some(answered);
                }
                *object = now;
            }
            Ok(None) => return Err(Stop::Refused(format!("TableRebuild {} was deleted", object.name_any()))),
            Err(Stop::Unknown(_)) if answered.elapsed() < PATIENCE => {}
            Err(stop) => return Err(stop),
        }
    }
}

/// The status, if it describes the present spec or is final.
pub(super) fn current(object: &TableRebuild) -> Option<&TableRebuildStatus> {
    let status = object.status.as_ref();
    status.filter(|it| it.observed_generation == object.metadata.generation || it.completion_time.is_some())
}

fn ready(status: &TableRebuildStatus) -> Option<&Condition> {
    status.conditions.iter().find(|it| it.type_ == ConditionType::Ready.as_str())
}

fn has_reason(status: &TableRebuildStatus, word: Word) -> bool {
    ready(status).is_some_and(|it| it.reason == crate::api::Reason::from(word).as_str())
}

pub(super) fn is_suspended(status: &TableRebuildStatus) -> bool {
    has_reason(status, Word::Suspended)
}

fn awaits_switch(status: &TableRebuildStatus) -> bool {
    has_reason(status, Word::Waiting)
}

/// Gives the error with its remedy. The message comes from the condition, which has it at full length.
pub(super) fn problem(status: &TableRebuildStatus) -> String {
    let message = ready(status).map(|it| it.message.as_str()).unwrap_or_default();
    let Some(error) = &status.error else { return message.to_owned() };
    let remedy = error.remedy.as_ref().map(|remedy| format!("\n{remedy}")).unwrap_or_default();
    let options = options_for(error);
    // The server's error may have the same name.
    let code = format!(" ({})", error.code);
    format!("{}{code}{remedy}{options}", message.trim_end_matches(&code))
}

/// The operator's remedies name fields of the spec. This names the options for the fields that can answer the error's rule.
fn options_for(error: &ErrorStatus) -> &'static str {
    let is = |code: ErrorCode| error.code == code.as_str();
    match error.rule.as_deref().and_then(|rule| rule.parse().ok()) {
        Some(Rule::Y7) if is(ErrorCode::CandidateNotConverged) => {
            "\nThe option for spec.maxPauseSeconds is --max-pause."
        }
        Some(Rule::Y9 | Rule::Y11) => ACCEPT,
        Some(Rule::Y12) if is(ErrorCode::CandidateInvalid) => ACCEPT_OR_KEEP,
        Some(Rule::Y13) => ACCEPT_OR_KEEP,
        Some(Rule::Y14) if is(ErrorCode::DependentsPresent) => ACCEPT,
        _ => "",
    }
}

fn step(subject: &Subject<'_>, status: &TableRebuildStatus) -> String {
    let phase = status.phase.unwrap_or_default();
    match (&status.error, &status.publication) {
        (Some(error), Some(name)) if error.code == ErrorCode::ApprovalRequired.as_str() => {
            format!(
                "{phase}: waiting for approval: publication-operator approve {name} -n {}",
                subject.kube.namespace()
            )
        }
        (Some(error), _) => format!("{phase}: {}", error.message),
        (None, _) if status.paused_since.is_some() => format!("{phase}: inserts are paused"),
        (None, _) => phase.to_string(),
    }
}

fn figures(status: &TableRebuildStatus) -> String {
    if status.phase != Some(RebuildPhase::Copying) {
        return format!("{} rows copied", status.rows_copied.unwrap_or(0));
    }
    let (done, all) =
        (status.bytes_copied.unwrap_or(0), status.bytes_copied.unwrap_or(0) + status.bytes_left.unwrap_or(0));
    let left = status
        .seconds_left
        .map(|left| format!(", about {} left", seconds(Duration::from_secs(left.unsigned_abs()))));
    format!(
        "{}% of {}{}",
        done.saturating_mul(100).checked_div(all).unwrap_or(0),
        size(all),
        left.unwrap_or_default()
    )
}

fn switched(subject: &Subject<'_>, spec: &TableRebuildSpec, status: &TableRebuildStatus) -> String {
    let shown = |ms: &i64| seconds(Duration::from_millis(ms.unsigned_abs()));
    let (has, more) = if variant(spec).runs_views() {
        ("the rows of its views on every replica", String::new())
    } else if let Some(mixed) = status.mixed_reads_milliseconds.as_ref().map(shown) {
        ("each row on its shard", format!("\nReads across shards could be wrong for at most {mixed}."))
    } else {
        (
            "its new definition on every replica",
            format!(" To go back and keep all rows: {} --undo", subject.command()),
        )
    };
    format!(
        "{} has {has}. Inserts were paused for {}.\n{}The old table is retained as {}.{more}",
        subject.table.name(),
        Vec::from_iter(status.pause_milliseconds.iter().map(shown)).join(" and "),
        status.comparison.as_ref().map(compared).unwrap_or_default(),
        status.retained_table.as_deref().unwrap_or_default(),
    )
}

fn compared(comparison: &RebuildComparison) -> String {
    let RebuildComparison { rows, rows_left_out, columns_left_out, query_log_missing } = comparison;
    let mut text = format!("{rows} rows were compared before the switch.\n");
    if *rows_left_out > 0 {
        text += &format!("Not compared: {rows_left_out} rows that expire soon or arrived last.\n");
    }
    if !columns_left_out.is_empty() {
        text += &format!("Not compared: the values of {}.\n", columns_left_out.join(", "));
    }
    if *query_log_missing {
        text += "A server has no query log, so a part that was dropped after the comparison may have gone unnoticed.\n";
    }
    text
}
