//! Gives the status the progress of the copy, and what the comparison after it will cost. No decision depends on either.

use super::pace::{READS_PER_ROW, Work, comparison_limit};
use super::round::Round;
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::port::{Comparison, Rows, Statements};
use crate::driver::rebuild::progress::RowCost;
use crate::driver::rebuild::run::Run;
use crate::rebuild::chunks::chunk::{Size, left, scaled};
use crate::record::rebuild::Stage;

/// A smaller table is compared within seconds, so no sample is read of it.
const SAMPLED_BYTES_MIN: u64 = 256 << 20;
/// The sample is one of so many rows of the target, up to what one statement of the comparison reads.
const SAMPLED_SHARE: u64 = 32;
const SAMPLED_PARTS_MAX: usize = 100;
/// Merging a row for the comparison takes about this many thousandths of the time that its copy takes.
const MERGING_PER_MILLE: u64 = 400;

pub(super) fn show_progress(run: &mut Run<'_, impl Statements + Rows>, copiers: &[Copier<'_>]) {
    let left = run.record.groups.iter().zip(copiers).map(|(group, copier)| left(group, &copier.source));
    run.view.rows_left = left.clone().map(|it| it.rows).sum();
    run.view.bytes_left = left.map(|it| it.bytes).sum();
    let all = Size::of(copiers.iter().flat_map(|copier| &copier.source.list));
    run.view.bytes = all.bytes;
    let largest = copiers.iter().map(|copier| Size::of(copier.source.list.iter()).bytes).max().unwrap_or(0);
    let (now_ms, throttle) = (run.now_ms(), run.throttle());
    let progress = &mut run.view.progress;
    progress.copy.update(all.rows.saturating_sub(run.view.rows_left), all.rows, now_ms);
    if progress.comparison.done == 0 {
        progress.comparison.total = if run.record.flow.origin.runs_views() { all.rows } else { 2 * all.rows };
    }
    // Each replica group has the whole limit, so the largest one sets the pace.
    progress.copy.allowed_per_minute =
        throttle.map(|rate| scaled(all.rows, rate.saturating_mul(60) / READS_PER_ROW, largest));
    progress.throttled_cost =
        throttle.map(|_| RowCost { nanoseconds: 0, per_mille_of_copy: 1_000 / READS_PER_ROW });
    run.announce();
}

/// Times the comparison's query on a sample of the target, once. A row with a JSON column takes a thousand times as long as a narrow
/// one, so no ratio to the copy would do. A failure only leaves the status without a time.
pub(super) async fn measure_the_comparison(round: &mut Round<'_, '_, impl Statements + Rows>) {
    let (run, method) = (&*round.run, round.method);
    if run.view.progress.is_sampled || run.record.stage != Stage::Copying || run.throttle().is_some() {
        return;
    }
    let merging = if method.adds_up() { 0 } else { MERGING_PER_MILLE };
    let all = Size::of(round.copiers.iter().flat_map(|it| &it.source.list));
    let cost = if run.record.flow.origin.runs_views() {
        // The checksums of the chunks have read the sources already.
        Some(RowCost::default())
    } else if all.bytes < SAMPLED_BYTES_MIN {
        Some(RowCost { nanoseconds: 0, per_mille_of_copy: merging })
    } else {
        let nanoseconds = time_a_sample(round, all.rows / SAMPLED_SHARE).await;
        nanoseconds.map(|nanoseconds| RowCost { nanoseconds, per_mille_of_copy: merging })
    };
    round.run.view.progress.is_sampled = true;
    round.run.view.progress.comparison_cost = cost;
}

/// Gives the nanoseconds for one row, when all groups read at the same time.
async fn time_a_sample(round: &Round<'_, '_, impl Statements + Rows>, wanted_rows: u64) -> Option<u64> {
    let (group, copier) = round.copiers.iter().enumerate().max_by_key(|(_, it)| it.source.rows())?;
    let mut parts = Vec::from_iter(&copier.tables.old.parts.list);
    parts.sort_by_key(|it| std::cmp::Reverse(it.rows));
    let largest = *parts.first()?;
    let wanted_rows = wanted_rows.min(comparison_limit(round.run.request, None).rows_like(largest));
    let (mut names, mut rows) = (Vec::new(), 0);
    for part in parts.iter().take(SAMPLED_PARTS_MAX) {
        if rows < wanted_rows {
            names.push(part.name.clone());
            rows += part.rows.min(wanted_rows);
        }
    }
    let offsets = (largest.rows > wanted_rows).then_some(0..wanted_rows);
    let query = Comparison::Parts {
        of_candidate: false,
        names,
        offsets,
        started_seconds: round.run.record.started_seconds,
    };
    let begun_ms = round.run.now_ms();
    let found = round.reader(group).compare(query, round.pace.effort(Work::Comparison, None)).await.ok()?;
    // A merge may have taken the parts away.
    found.first()?;
    let all_rows = round.copiers.iter().map(|it| it.source.rows()).sum();
    let in_the_same_time = scaled(rows, all_rows, copier.source.rows());
    Some(scaled(round.run.now_ms() - begun_ms, 1_000_000, in_the_same_time))
}
