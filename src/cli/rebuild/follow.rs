//! Shows a rebuild until it ends or needs a person.

use super::subject::{Subject, command};
use super::tasks::command_of;
use super::{check, figures};
use crate::api::{
    ConditionType, Outcome, Reason, RebuildComparison, RebuildPhase, TableRebuild, TableRebuildStatus, Word,
};
use crate::cli::display::changes::seconds;
use crate::cli::failure::Stop;
use crate::cli::output::{Format, note, tell};
use crate::cli::publish::{Line, draw};
use crate::cli::target::{Table, has_ended};
use crate::cluster_access::rebuild::candidate;
use crate::kubernetes::result::is_restored;
use crate::presentation::text::screen;
use crate::wait::Wait;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::text::{amount, amount_as};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

pub(super) const POLL_MS: u64 = 300;
/// How often a log gets a line of progress.
const LOG_EVERY: Duration = Duration::from_secs(30);
/// How long the API server may stay away.
const PATIENCE: Duration = Duration::from_secs(60);
/// An operator writes the status every second of a pause.
const SILENCE: Duration = Duration::from_secs(5);

pub(super) async fn follow(subject: &Subject<'_>, object: TableRebuild) -> Result<u8, Stop> {
    let (object, code) = await_end(subject, object).await?;
    tell_object(subject, &object).map(|()| code)
}

/// Gives the object as it was last seen, and the exit code. It prints no document.
pub(super) async fn await_end(
    subject: &Subject<'_>,
    mut object: TableRebuild,
) -> Result<(TableRebuild, u8), Stop> {
    tokio::select! {
        biased;
        watched = watch(subject, &mut object) => watched?,
        () = subject.kube.interrupted_or_late(subject.args.timeout) => {}
    }
    let status = current(&object).cloned().unwrap_or_default();
    let text = report(&object);
    if subject.args.output == Format::Table {
        tell(&(), Format::Table, |()| screen(&text))?;
    } else {
        note(&text);
    }
    Ok((object, subject.kube.exit_code(status.outcome)))
}

/// The table has the definition already, so there is no object. That is a success only with `--if-changed`, and for `replicate`.
pub(super) fn unchanged(subject: &Subject<'_>) -> Result<u8, Stop> {
    if !(subject.args.if_changed || subject.args.replicate) {
        let remedy = if subject.args.undo {
            "To undo a backfill or a rebalance, restore the view, the sharding key or the weights, and run it again"
        } else {
            "With --if-changed, that is a success"
        };
        let name = subject.table.name();
        return Err(Stop::Refused(if subject.args.has_query() {
            format!(
                "{name} has this query and definition already. {remedy}. To compute its rows again, leave out the query"
            )
        } else {
            format!("{name} has this definition already. {remedy}")
        }));
    }
    let ready = json!({"type": ConditionType::Ready.as_str(), "status": "True", "reason": Reason::UNCHANGED.as_str()});
    let status =
        json!({"phase": RebuildPhase::Completed, "outcome": Outcome::Succeeded, "conditions": [ready]});
    let document =
        json!({"namespace": subject.kube.namespace(), "name": null, "spec": null, "status": status});
    tell(&document, subject.args.output, |_| {
        screen(&nothing_to_do(&subject.table.name(), subject.args.replicate))
    })?;
    Ok(0)
}

/// Ends a dry run that nothing has refused.
pub(super) fn could_start(subject: &Subject<'_>, object: &TableRebuild) -> Result<u8, Stop> {
    let kind = if object.spec.replicate.is_some() { "rebuild" } else { command_of(&object.spec) };
    let text = match &object.spec.to_table {
        Some(table) if object.status.iter().all(|it| it.publication.is_none()) => format!(
            "Dry run: the view could get the table {table}. To preview any further change, first run `rebuild` with only --to-table. Nothing was changed."
        ),
        _ => format!("Dry run: the {kind} could start. Nothing was changed."),
    };
    tell(&document(object), subject.args.output, |_| screen(&text))?;
    Ok(0)
}

fn nothing_to_do(table: &str, replicates: bool) -> String {
    let state = if replicates { "is replicated" } else { "has this definition" };
    format!("{table} {state} already. Nothing was copied.")
}

/// Names the rebuild, and lists the changes that its object tells of.
pub(in crate::cli) fn heading(object: &TableRebuild) -> String {
    let (namespace, kind) = (object.namespace().unwrap_or_default(), command_of(&object.spec));
    let mut lines =
        vec![format!("{namespace}/{}: {kind} of {}", object.name_any(), Table::of_rebuild(object).name())];
    lines.extend(object.status.iter().flat_map(|status| status.changes.clone()));
    lines.extend(
        object.spec.columns.iter().map(|(column, value)| format!("copied rows get {column} = {value}")),
    );
    lines.extend(object.spec.filter.iter().map(|filter| format!("only rows where {filter}")));
    lines.join("\n  ") + "\n"
}

/// Gives what `status` shows of a rebuild.
pub(in crate::cli) fn overview(object: &TableRebuild) -> String {
    let status = object.status.clone().unwrap_or_default();
    if has_ended(object) {
        let outcome: &str = status.outcome.map_or("", Into::into);
        let top = format!("{}: {outcome}\n{}", RebuildPhase::Completed, heading(object));
        return report(object).lines().fold(top, |text, line| text + "  " + line + "\n");
    }
    let mut lines = vec![progress(object)];
    lines.extend(figures::steps(&status));
    lines.extend([report(object), String::new(), heading(object)]);
    lines.join("\n")
}

/// Says in one line what the rebuild is doing.
pub(in crate::cli) fn progress(object: &TableRebuild) -> String {
    match seen(object) {
        None => "The operator has not seen the rebuild yet.".to_owned(),
        Some(status) if status.error.is_some() => step(object, status),
        Some(status) if current(object).is_some_and(|it| is_suspended(it) || awaits_switch(it)) => {
            format!("{}: {}", step(object, status), problem(status))
        }
        Some(status) => format!("{}  {}", step(object, status), figures::line(status)),
    }
}

fn report(object: &TableRebuild) -> String {
    let status = current(object).cloned().unwrap_or_default();
    [vec![summary(object, &status)], consequences(object)].concat().join("\n")
}

/// Gives the command with this name for the rebuild's table.
fn typed(name: &str, object: &TableRebuild) -> String {
    command(name, &Table::of_rebuild(object), &object.namespace().unwrap_or_default())
}

/// Says where the rebuild stands, and which command comes next.
fn summary(object: &TableRebuild, status: &TableRebuildStatus) -> String {
    let (spec, name, problem) = (&object.spec, Table::of_rebuild(object).name(), problem(status));
    // Without an option, `backfill` and `rebalance` would start anew if this rebuild has ended by then.
    let (command, follow) = (typed(command_of(spec), object), typed("rebuild", object));
    match status.outcome {
        Some(Outcome::Succeeded) if is_unchanged(status) => nothing_to_do(&name, status.replicated),
        Some(Outcome::Succeeded) if spec.to_table.is_some() && status.retained_table.is_none() => {
            format!("{problem}. {}", pauses(object, status))
        }
        Some(Outcome::Succeeded) => {
            switched(object, status) + &check::advice(object, status).unwrap_or_default()
        }
        Some(Outcome::Failed) if status.retained_table.is_some() => {
            format!("{}\nFailed: {problem}", switched(object, status))
        }
        Some(Outcome::Failed) if spec.candidate.is_none() => {
            format!("The rebuild of {name} failed: {problem}")
        }
        Some(Outcome::Failed) => {
            format!("The rebuild of {name} failed: {problem}\nTo drop its candidate: {command} --cancel")
        }
        Some(Outcome::Blocked) => {
            format!("The rebuild is blocked: {problem}\nIt continues when the cause is fixed: {follow}")
        }
        None if is_suspended(status) => format!("The rebuild is suspended. To continue: {command} --resume"),
        None if spec.suspend => format!(
            "The rebuild is suspended once its running statement ends. To continue: {command} --resume"
        ),
        None if awaits_switch(status) => {
            format!(
                "The copy has caught up, and stays so. To switch: {command} --switch\n{}To try the new table, query {}.{}",
                sizes(status),
                identifier(&spec.database),
                identifier(&candidate(object))
            )
        }
        None => format!("The rebuild has not finished, and continues without this command: {follow}"),
    }
}

/// What the rebuild has done to the writers, whatever its outcome.
fn consequences(object: &TableRebuild) -> Vec<String> {
    let Some(status) = &object.status else { return Vec::new() };
    let mut lines = Vec::from_iter(how_to_lift(object));
    if let Some(table) = &object.spec.to_table
        && status.error.is_some()
        && status.publication.is_some()
    {
        lines.push(format!("The view has its table {table} already, and keeps it."));
    }
    if !status.refused_inserts.is_empty() {
        let each = Vec::from_iter(status.refused_inserts.iter().map(|(user, count)| match user.as_str() {
            "" => format!("{count} of the server"),
            user => format!("{count} of user {user}"),
        }));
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

fn how_to_lift(object: &TableRebuild) -> Option<String> {
    let since = object.status.as_ref()?.paused_since.as_ref()?.0;
    Some(format!(
        "Inserts have been paused since {since}. If the operator has stopped, let them in: {} --lift",
        typed(command_of(&object.spec), object)
    ))
}

/// The one document of `-o json` and `-o yaml`.
pub(super) fn tell_object(subject: &Subject<'_>, object: &TableRebuild) -> Result<(), Stop> {
    Ok(tell(&document(object), subject.args.output, |_| String::new())?)
}

pub(in crate::cli) fn document(object: &TableRebuild) -> Value {
    json!({"namespace": object.namespace(), "name": object.name_any(), "spec": object.spec, "status": seen(object)})
}

async fn watch(subject: &Subject<'_>, object: &mut TableRebuild) -> Result<(), Stop> {
    let line = std::io::stderr().is_terminal().then(|| Line);
    let (begun, mut said, mut logged, mut answered) =
        (Instant::now(), String::new(), Instant::now(), Instant::now());
    let (mut silent_since, mut wait) = (Some(begun), Wait::every_ms(POLL_MS));
    loop {
        if silent_since.take_if(|it| it.elapsed() > SILENCE).is_some()
            && let Some(advice) = how_to_lift(object)
        {
            note(&format!("\n{advice}"));
        }
        if let Some(status) = current(object) {
            if status.outcome.is_some() || is_suspended(status) || awaits_switch(status) {
                return Ok(());
            }
            let (step, figures) = (step(object, status), figures::line(status));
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
        wait.pause().await;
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

/// The status, unless it is the default of the CRD.
fn seen(object: &TableRebuild) -> Option<&TableRebuildStatus> {
    object.status.as_ref().filter(crate::api::is_written)
}

/// The status, if it describes the present spec or is final.
pub(super) fn current(object: &TableRebuild) -> Option<&TableRebuildStatus> {
    let status = object.status.as_ref();
    status.filter(|it| it.observed_generation == object.metadata.generation || it.completion_time.is_some())
}

fn ready(status: &TableRebuildStatus) -> Option<&Condition> {
    status.conditions.iter().find(|it| it.type_ == ConditionType::Ready.as_str())
}

fn has_reason(status: &TableRebuildStatus, reason: impl Into<Reason>) -> bool {
    ready(status).is_some_and(|it| it.reason == reason.into().as_str())
}

pub(super) fn is_suspended(status: &TableRebuildStatus) -> bool {
    has_reason(status, Word::Suspended)
}

pub(super) fn is_unchanged(status: &TableRebuildStatus) -> bool {
    has_reason(status, Reason::UNCHANGED)
}

fn awaits_switch(status: &TableRebuildStatus) -> bool {
    has_reason(status, Word::Waiting)
}

/// Gives the error with its remedy. A message that is not cut has no `errorDetails`.
pub(super) fn problem(status: &TableRebuildStatus) -> String {
    let message = ready(status).map(|it| it.message.as_str()).unwrap_or_default();
    let Some(error) = &status.error else { return message.to_owned() };
    let remedy = error.remedy.as_ref().map(|remedy| format!("\n{remedy}")).unwrap_or_default();
    // The server's error may have the same name.
    let code = format!(" ({})", error.code);
    let whole = in_lines(status.error_details.as_deref().unwrap_or(message).trim_end_matches(&code));
    let (first, items) = whole.split_at(whole.find('\n').unwrap_or(whole.len()));
    // A risk says more than the code that it shares with other faults.
    let more = String::from_iter(error.risks.iter().map(|risk| {
        format!("\nTo take that risk, pass --accept {risk}. More: publication-operator explain {risk}")
    }));
    let code = if more.is_empty() { &code } else { "" };
    format!("{first}{code}{items}{remedy}{more}")
}

/// A status has a list such as "(1) … (2) …" on one line. This gives each item its own.
pub(super) fn in_lines(message: &str) -> String {
    let (mut lines, mut rest) = (Vec::new(), message);
    while let Some(at) = rest.find(&format!(" ({}) ", lines.len() + 1)) {
        lines.push(&rest[..at]);
        rest = &rest[at + 1..];
    }
    lines.push(rest);
    if lines.len() > 2 { lines.join("\n  ") } else { message.to_owned() }
}

fn step(object: &TableRebuild, status: &TableRebuildStatus) -> String {
    let phase = status.phase.unwrap_or_default();
    match (&status.error, &status.publication) {
        (Some(error), Some(name)) if error.code == ErrorCode::ApprovalRequired.as_str() => {
            format!(
                "{phase}: waiting for approval: publication-operator approve {name} -n {}",
                object.namespace().unwrap_or_default()
            )
        }
        // With an outcome, the report that follows has the whole message.
        (Some(error), _) if status.outcome.is_none() => {
            format!("{phase}: {}", status.error_details.as_ref().unwrap_or(&error.message))
        }
        (Some(error), _) => format!("{phase}: {}", error.message),
        (None, _) if status.paused_since.is_some() => format!("{phase}: inserts are paused"),
        (None, _) => phase.to_string(),
    }
}

fn sizes(status: &TableRebuildStatus) -> String {
    figures::on_disk(status).map(|it| format!("The new table takes {it}.\n")).unwrap_or_default()
}

fn left_behind(status: &TableRebuildStatus) -> String {
    let rows = status.rows_left_behind;
    rows.map(|rows| {
        amount_as(rows, "row did not match the filter, and was", "rows did not match the filter, and were")
            + " left behind.\n"
    })
    .unwrap_or_default()
}

fn shown(ms: i64) -> String {
    seconds(Duration::from_millis(ms.unsigned_abs()))
}

fn pauses(object: &TableRebuild, status: &TableRebuildStatus) -> String {
    let pauses = Vec::from_iter(status.pause_milliseconds.iter().copied().map(shown)).join(" and ");
    if pauses.is_empty() && is_restored(object) {
        "This object was restored from a backup, and not run again.".to_owned()
    } else {
        format!("Inserts were paused for {pauses}.")
    }
}

fn switched(object: &TableRebuild, status: &TableRebuildStatus) -> String {
    let (has, more) = if object.spec.changes_views() {
        (
            if object.spec.undoes_queries() {
                "the rows of its views' earlier queries on every replica"
            } else {
                "the rows of its views' new queries on every replica"
            },
            format!(" To go back: {} --undo", typed("rebuild", object)),
        )
    } else if object.spec.backfill.is_some() {
        ("the rows of its views on every replica", String::new())
    } else if let Some(mixed) = status.mixed_reads_milliseconds.map(shown) {
        ("each row on its shard", format!("\nReads across shards could be wrong for at most {mixed}."))
    } else if !status.copies.is_empty() {
        (
            "the rows of all copies on every replica",
            " Each server keeps its own copy under that name.".to_owned(),
        )
    } else if status.replicated {
        ("its rows in a replicated table", String::new())
    } else {
        ("its new definition on every replica", way_back(object))
    };
    let how = pauses(object, status);
    format!(
        "{} has {has}. {how}\n{}{}{}The old table is retained as {}.{more}",
        Table::of_rebuild(object).name(),
        status.comparison.as_ref().map(|it| compared(it, object.spec.backfill.is_some())).unwrap_or_default(),
        left_behind(status),
        sizes(status),
        status.retained_table.as_deref().unwrap_or_default(),
    )
}

/// `--undo` needs a ClickHouse login, which the author of a definition without a candidate may lack.
fn way_back(object: &TableRebuild) -> String {
    let spec = &object.spec;
    let rows = if spec.filter.is_some() { "the present rows" } else { "all rows" };
    let mut text = match spec.candidate {
        Some(_) => format!(" To go back and keep {rows}: {} --undo", typed("rebuild", object)),
        None => format!(" To go back and keep {rows}, rebuild the table with its old definition."),
    };
    if spec.filter.is_some() {
        text += "\nThat does not restore the rows that were left behind. Only the old table has them.";
    }
    let changed = BTreeSet::from_iter(spec.columns.keys().chain(&spec.drop_columns).map(String::as_str));
    if !changed.is_empty() {
        let names = Vec::from_iter(changed).join(", ");
        text += &format!(
            "\nThat does not restore the values of these columns, which were computed or dropped: {names}."
        );
    }
    if object.status.iter().filter_map(|it| it.comparison.as_ref()).any(|it| it.rows_expiring.is_some()) {
        text += "\nThat does not restore the rows that the new table's TTL has deleted.";
    }
    text
}

fn compared(comparison: &RebuildComparison, is_backfill: bool) -> String {
    let RebuildComparison { rows, rows_left_out, rows_expiring, columns_left_out, query_log_missing } =
        comparison;
    let of = if is_backfill { " of the sources" } else { "" };
    let mut text = amount_as(rows, &format!("row{of} was"), &format!("rows{of} were"))
        + " compared before the switch.\n";
    let expiring = rows_expiring.unwrap_or(0);
    if expiring > 0 {
        text += &format!(
            "Not compared: {}{of} that a TTL has expired, or expires soon.\n",
            amount(expiring, "row")
        );
    }
    if *rows_left_out > expiring {
        let or = if is_backfill { ", or whose source merges rows and has no exact sum" } else { "" };
        text +=
            &format!("Not compared: {} that arrived last{or}.\n", amount(rows_left_out - expiring, "row"));
    }
    if !columns_left_out.is_empty() {
        text += &format!("Not compared: the values of {}.\n", columns_left_out.join(", "));
    }
    if *query_log_missing {
        text += "A server has no query log, so a part that was dropped after the comparison may have gone unnoticed.\n";
    }
    text
}
