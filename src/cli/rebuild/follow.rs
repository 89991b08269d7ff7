//! Shows a rebuild until it ends or needs a person.

use super::find::Scene;
use crate::api::{
    ConditionType, Outcome, RebuildPhase, TableRebuild, TableRebuildSpec, TableRebuildStatus, Word,
};
use crate::cli::output::size;
use crate::cli::output::{Format, screen, tell};
use crate::cli::publish::{Line, draw};
use crate::cli::status::changes::seconds;
use crate::cli::submit::{BLOCKED, NOT_FINISHED, REFUSED, Stop, note};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use publication_protocol::code::ErrorCode;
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

pub(super) async fn follow(scene: &Scene<'_>, mut object: TableRebuild) -> Result<u8, Stop> {
    let (command, name) = (scene.command(), scene.table.name());
    let timeout = async {
        match scene.args.timeout {
            Some(timeout) => tokio::time::sleep(timeout).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        watched = watch(scene, &mut object) => watched?,
        () = scene.interrupt.clone() => {}
        () = timeout => {}
    }
    let status = current(&object).cloned().unwrap_or_default();
    let (code, text) = match (status.outcome, &status.retained_table) {
        (Some(Outcome::Succeeded), _) => (0, switched(scene, &object.spec, &status)),
        (Some(Outcome::Failed), Some(_)) => {
            (REFUSED, format!("{}\nFailed: {}", switched(scene, &object.spec, &status), problem(&status)))
        }
        (Some(Outcome::Failed), None) => (
            REFUSED,
            format!(
                "The rebuild of {name} failed: {}\nTo drop its candidate: {command} --cancel",
                problem(&status)
            ),
        ),
        (Some(Outcome::Blocked), _) => (
            BLOCKED,
            format!(
                "The rebuild is blocked: {}\nIt continues when the cause is fixed: {command}",
                problem(&status)
            ),
        ),
        _ if is_suspended(&status) => {
            (NOT_FINISHED, format!("The rebuild is suspended. To continue: {command} --resume"))
        }
        _ if object.spec.suspend => (
            NOT_FINISHED,
            format!(
                "The rebuild is suspended once its running statement ends. To continue: {command} --resume"
            ),
        ),
        _ if awaits_switch(&status) => {
            (NOT_FINISHED, format!("The copy has caught up, and stays so. To switch: {command} --switch"))
        }
        _ => (
            NOT_FINISHED,
            format!("The rebuild has not finished, and continues without this command: {command}"),
        ),
    };
    let text = [vec![text], consequences(scene, &object)].concat().join("\n");
    if scene.args.output == Format::Table {
        tell(&(), Format::Table, |()| screen(&text))?;
    } else {
        note(&text);
    }
    tell_object(scene, &object).map(|()| code)
}

/// What the rebuild has done to the writers, whatever its outcome.
fn consequences(scene: &Scene<'_>, object: &TableRebuild) -> Vec<String> {
    let Some(status) = &object.status else { return Vec::new() };
    let mut lines = Vec::from_iter(how_to_lift(scene, object));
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

fn how_to_lift(scene: &Scene<'_>, object: &TableRebuild) -> Option<String> {
    let since = object.status.as_ref()?.paused_since.as_ref()?.0;
    Some(format!(
        "Inserts have been paused since {since}. If the operator has stopped, let them in: {} --lift",
        scene.command()
    ))
}

/// The one document of `-o json` and `-o yaml`.
pub(super) fn tell_object(scene: &Scene<'_>, object: &TableRebuild) -> Result<(), Stop> {
    let document = json!({"namespace": scene.namespace, "name": object.name_any(), "spec": object.spec, "status": object.status});
    Ok(tell(&document, scene.args.output, |_| String::new())?)
}

async fn watch(scene: &Scene<'_>, object: &mut TableRebuild) -> Result<(), Stop> {
    let line = std::io::stderr().is_terminal().then(|| Line);
    let (begun, mut said, mut logged, mut answered) =
        (Instant::now(), String::new(), Instant::now(), Instant::now());
    let mut silent_since = Some(begun);
    loop {
        if silent_since.take_if(|it| it.elapsed() > SILENCE).is_some()
            && let Some(advice) = how_to_lift(scene, object)
        {
            note(&format!("\n{advice}"));
        }
        if let Some(status) = current(object) {
            if status.outcome.is_some() || is_suspended(status) || awaits_switch(status) {
                return Ok(());
            }
            let (step, figures) = (step(scene, status), figures(status));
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
        match scene.again(object).await {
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

/// The error with its remedy. The condition has the message at full length.
pub(super) fn problem(status: &TableRebuildStatus) -> String {
    let message = ready(status).map(|it| it.message.as_str()).unwrap_or_default();
    let Some(error) = &status.error else { return message.to_owned() };
    let remedy = error.remedy.as_ref().map(|remedy| format!("\n{remedy}")).unwrap_or_default();
    let options = [
        ("accept", "--accept"),
        ("maxPauseSeconds", "--max-pause"),
        ("dropColumns", "--drop-column"),
        ("backfill.keepPartitions", "--keep-partitions"),
    ];
    let named = options.iter().filter(|(field, _)| message.contains(field) || remedy.contains(field));
    let options: String =
        named.map(|(field, option)| format!("\nThe option for spec.{field} is {option}.")).collect();
    // The server's error may have the same name.
    let code = format!(" ({})", error.code);
    format!("{}{code}{remedy}{options}", message.trim_end_matches(&code))
}

fn step(scene: &Scene<'_>, status: &TableRebuildStatus) -> String {
    let phase = status.phase.unwrap_or_default();
    match (&status.error, &status.publication) {
        (Some(error), Some(name)) if error.code == ErrorCode::ApprovalRequired.as_str() => {
            format!(
                "{phase}: waiting for approval: publication-operator approve {name} -n {}",
                scene.namespace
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

fn switched(scene: &Scene<'_>, spec: &TableRebuildSpec, status: &TableRebuildStatus) -> String {
    let shown = |ms: &i64| seconds(Duration::from_millis(ms.unsigned_abs()));
    let (has, more) = if spec.backfill.is_some() {
        ("the rows of its views on every replica", String::new())
    } else if let Some(mixed) = status.mixed_reads_milliseconds.as_ref().map(shown) {
        ("each row on its shard", format!("\nReads across shards could be wrong for at most {mixed}."))
    } else {
        (
            "its new definition on every replica",
            format!(" To go back and keep all rows: {} --undo", scene.command()),
        )
    };
    format!(
        "{} has {has}. Inserts were paused for {}.\nThe old table is retained as {}.{more}",
        scene.table.name(),
        Vec::from_iter(status.pause_milliseconds.iter().map(shown)).join(" and "),
        status.retained_table.as_deref().unwrap_or_default(),
    )
}
