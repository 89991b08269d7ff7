//! The reason and the message of a rebuild's conditions.

use crate::api::{Cutover, Reason, RebuildPhase, TableRebuildSpec, TableRebuildStatus, Word};
use publication_protocol::driver::rebuild::View;
use publication_protocol::record::rebuild::Ending;
use publication_protocol::types::finding::Finding;

/// `why` is what the rebuild waits for, or why it has failed.
pub(super) fn explain(
    spec: &TableRebuildSpec,
    status: &TableRebuildStatus,
    view: &View,
    why: Option<&Finding>,
) -> (Reason, String) {
    let is_paused = status.paused_since.is_some();
    let is_manual = status.phase == Some(RebuildPhase::CaughtUp) && spec.cutover == Some(Cutover::Manual);
    match why {
        Some(why) if is_paused => (why.code.into(), format!("{}; {}", why.message, paused(spec, status))),
        Some(why) => (why.code.into(), why.message.clone()),
        None if is_paused => (Word::Progressing.into(), paused(spec, status)),
        None if status.completion_time.is_some() => succeeded(status, view),
        None if view.is_suspended => (Word::Suspended.into(), "the rebuild is suspended".to_owned()),
        None if is_manual => (
            Word::Waiting.into(),
            "the copy has caught up; set spec.cutover to Automatic to switch".to_owned(),
        ),
        None => (Word::Progressing.into(), "the rebuild is running".to_owned()),
    }
}

fn paused(spec: &TableRebuildSpec, status: &TableRebuildStatus) -> String {
    let closed = status.closed_workload.as_ref().map(|it| format!(", and the workload {it} is closed"));
    format!(
        "inserts are paused{}; if no operator runs, `publication-operator rebuild {} --lift` lets them in",
        closed.unwrap_or_default(),
        spec.table()
    )
}

fn succeeded(status: &TableRebuildStatus, view: &View) -> (Reason, String) {
    if let Some(record) = &view.record
        && let Some(converted) = record.converted_view()
    {
        let message = format!(
            "{} writes to {} on every replica, and that has all its rows",
            converted.table, record.names.target
        );
        return (Word::Published.into(), message);
    }
    let rows = match &view.record {
        Some(record) if record.ending == Some(Ending::Unchanged) => {
            return (
                Reason::UNCHANGED,
                "the table has this definition already, so nothing was copied".to_owned(),
            );
        }
        Some(record) if record.flow.origin.runs_views() => {
            "what the views give for every row of their sources"
        }
        _ if !status.copies.is_empty() => "the rows of all copies in its shard",
        _ => "every row of the old one",
    };
    let filter = if status.filtered { " that matches spec.where" } else { "" };
    (Word::Published.into(), format!("every replica serves the new table, with {rows}{filter}"))
}
