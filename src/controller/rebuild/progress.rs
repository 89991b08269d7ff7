//! The figures in a rebuild's status. A new process keeps each old figure until it has its own.

use crate::api::{
    MESSAGE_BYTES_MAX, REBUILD_VOLUMES_MAX, RebuildPhase, RebuildProgress, RebuildSize, RebuildStep,
    RebuildVolume, TableRebuildStatus,
};
use crate::kubernetes::conditions::cut;
use publication_protocol::driver::rebuild::{Meter, Progress, View};
use publication_protocol::rebuild::space::storage::Forecast;
use publication_protocol::record::rebuild::Stage;

/// The status must have its new phase and outcome already.
pub(super) fn update(status: &mut TableRebuildStatus, view: &View, is_suspended: bool) {
    // The phase also returns to Verifying for the rows that arrive after the copy has caught up.
    let is_under_way = !is_suspended
        && matches!(status.phase, Some(RebuildPhase::Copying | RebuildPhase::Verifying))
        && view.record.as_ref().is_none_or(|record| record.stage == Stage::Copying);
    let advances = is_under_way && status.outcome.is_none();

    let mut progress = measured(status.progress.take().unwrap_or_default(), &view.progress);
    progress.summary = progress.summary.filter(|_| is_under_way);
    progress.seconds_left = progress.seconds_left.filter(|_| advances);
    progress.time_left = progress.seconds_left.map(time_left);
    status.progress = (progress != RebuildProgress::default()).then_some(progress);

    let copies = advances && status.phase == Some(RebuildPhase::Copying);
    status.seconds_left = view.progress.copy.seconds_left().filter(|_| copies).map(number);
    status.size = size(status.size, view);
    status.threads = view.threads.map(number).or(status.threads);
    status.memory_bytes = view.memory_bytes.map(number).or(status.memory_bytes);
    if !view.volumes.is_empty() {
        status.volumes = view.volumes.iter().take(REBUILD_VOLUMES_MAX).map(volume).collect();
    }
}

fn measured(mut shown: RebuildProgress, progress: &Progress) -> RebuildProgress {
    shown.scan = step(&progress.scan).or(shown.scan);
    shown.copy = step(&progress.copy).or(shown.copy);
    shown.comparison = step(&progress.comparison).or(shown.comparison);
    let (name, running) = progress.running();
    if let Some(percent) = running.done.saturating_mul(100).checked_div(running.total) {
        shown.summary = Some(format!("{name} {}%", percent.min(100)));
        shown.seconds_left = progress.seconds_left().map(number);
    }
    shown
}

fn step(meter: &Meter) -> Option<RebuildStep> {
    let step =
        RebuildStep { rows_done: number(meter.done.min(meter.total)), rows_total: number(meter.total) };
    (meter.total > 0).then_some(step)
}

fn size(shown: Option<RebuildSize>, view: &View) -> Option<RebuildSize> {
    let mut size = match view.disk_bytes {
        Some(bytes) => RebuildSize {
            old_bytes: number(bytes.old),
            new_bytes: number(bytes.new),
            ..shown.unwrap_or_default()
        },
        None => shown?,
    };
    if let Some(partitions) = view.partitions {
        size.old_partitions = Some(number(partitions.old));
        size.new_partitions = Some(number(partitions.new));
    }
    Some(size)
}

fn volume(forecast: &Forecast) -> RebuildVolume {
    RebuildVolume {
        name: cut(&forecast.volume, MESSAGE_BYTES_MAX),
        server: cut(&forecast.server, MESSAGE_BYTES_MAX),
        free_bytes: forecast.free.map(number),
        needed_bytes: number(forecast.needed),
    }
}

fn time_left(seconds: i64) -> String {
    let (minutes, hours, days) = (seconds / 60, seconds / 3_600, seconds / 86_400);
    match seconds {
        ..120 => format!("{seconds}s"),
        120..3_600 => format!("{minutes}m"),
        3_600..86_400 => format!("{hours}h{}m", minutes % 60),
        _ => format!("{days}d{}h", hours % 24),
    }
}

fn number(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn after_a_restart(status: &Value, is_suspended: bool) -> Value {
        let mut status: TableRebuildStatus = serde_json::from_value(status.clone()).unwrap();
        update(&mut status, &View::default(), is_suspended);
        json!(status)
    }

    #[test]
    fn a_new_process_keeps_the_figures_and_a_resting_rebuild_has_no_estimate() {
        let copy = json!({"rowsDone": 42, "rowsTotal": 100});
        let mut status = json!({
            "phase": "Copying",
            "progress": {"summary": "copy 42%", "secondsLeft": 12_000, "timeLeft": "3h20m", "copy": copy},
            "size": {"oldBytes": 9, "newBytes": 4, "oldPartitions": 1, "newPartitions": 2},
            "volumes": [{"name": "hot", "server": "a:8123", "neededBytes": 5}],
            "threads": 4,
        });
        assert_eq!(after_a_restart(&status, false), status);
        assert_eq!(after_a_restart(&status, true)["progress"], json!({"copy": copy}));
        for phase in ["CaughtUp", "Switching", "Completed"] {
            status["phase"] = json!(phase);
            assert_eq!(after_a_restart(&status, false)["progress"], json!({"copy": copy}), "{phase}");
        }
    }
}
