//! Puts the numbers of a rebuild's status into words.

use crate::api::{RebuildStep, RebuildVolume, TableRebuildSpec, TableRebuildStatus};
use crate::presentation::text::size;
use publication_protocol::types::text::amount;

/// Says what the rebuild will cost, and what its writers will notice.
pub(super) fn preview(spec: &TableRebuildSpec, status: &TableRebuildStatus) -> String {
    let mut lines = Vec::from_iter(status.warnings.iter().map(|it| format!("warning: {it}.")));
    lines.extend(spec.filter.iter().map(|it| format!("Only rows that match are copied: {it}")));
    if !status.copies.is_empty() {
        lines.push(format!("Copies:\n  {}", status.copies.join("\n  ")));
    }
    let limit = if spec.filter.is_some() { "at most " } else { "" };
    let (rows, bytes) = (status.rows_left.unwrap_or(0), size(status.bytes_left.unwrap_or(0)));
    lines.push(match spec.to_table.as_ref().filter(|_| status.publication.is_none()) {
        Some(table) => format!("The view's rows are linked into {table}, and not copied. Any further change is checked afterwards."),
        None => format!("To copy: {limit}{}, {bytes} uncompressed.", amount(rows, "row")),
    });
    let writers = if status.writers.is_empty() { "none".to_owned() } else { status.writers.join("\n  ") };
    lines.push(format!("Writers of the last hour:\n  {writers}"));
    lines.extend(status.volumes.iter().map(room));
    if let Some((old, new)) = status.size.and_then(|it| it.old_partitions.zip(it.new_partitions)) {
        lines.push(format!("Partitions: {old} now, about {new} afterwards."));
    }
    lines.extend(status.threads.map(|threads| format!("Threads: {threads} (--max-threads).")));
    lines
        .extend(status.memory_bytes.map(|bytes| format!("Memory: at most {} for a statement.", size(bytes))));
    lines.push(format!(
        "Inserts will be paused for the switch. If it has not begun after {} s, they are let in again.",
        spec.max_pause_seconds.unwrap_or(10)
    ));
    lines.join("\n")
}

fn room(volume: &RebuildVolume) -> String {
    let free = volume.free_bytes.map(|bytes| format!(", {} free", size(bytes))).unwrap_or_default();
    format!("Volume {} of {}: about {} needed{free}.", volume.name, volume.server, size(volume.needed_bytes))
}

/// A terminal draws this line again and again, so it must stay short.
pub(super) fn line(status: &TableRebuildStatus) -> String {
    let progress = status.progress.clone().unwrap_or_default();
    let copied = || format!("{} copied", amount(status.rows_copied.unwrap_or(0), "row"));
    let mut parts = vec![progress.summary.unwrap_or_else(copied)];
    parts.extend(progress.time_left.map(|left| format!("about {left} left")));
    parts.extend(on_disk(status));
    parts.join(", ")
}

/// Gives the size of the new table beside that of the old one.
pub(super) fn on_disk(status: &TableRebuildStatus) -> Option<String> {
    status.size.map(|it| format!("{} on disk (old: {})", size(it.new_bytes), size(it.old_bytes)))
}

/// Gives one line for each step of the job.
pub(super) fn steps(status: &TableRebuildStatus) -> Vec<String> {
    let Some(progress) = &status.progress else { return Vec::new() };
    let all = [("scan", progress.scan), ("copy", progress.copy), ("comparison", progress.comparison)];
    Vec::from_iter(all.into_iter().filter_map(|(name, step)| {
        let RebuildStep { rows_done, rows_total } = step?;
        Some(format!("  {name}: {rows_done} of {}", amount(rows_total, "row")))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn progress_is_that_of_the_whole_job() {
        let mut status = json!({"phase": "Copying", "bytesCopied": 25, "bytesLeft": 75, "secondsLeft": 12});
        status["progress"] =
            json!({"summary": "copy 25%", "timeLeft": "3h20m", "copy": {"rowsDone": 1, "rowsTotal": 4}});
        status["size"] = json!({"oldBytes": 40, "newBytes": 7});
        let status: TableRebuildStatus = serde_json::from_value(status).unwrap();
        assert_eq!(line(&status), "copy 25%, about 3h20m left, 7 B on disk (old: 40 B)");
        assert_eq!(steps(&status), ["  copy: 1 of 4 rows"]);
    }
}
