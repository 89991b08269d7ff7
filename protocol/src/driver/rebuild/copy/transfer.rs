//! Y-5: copies one chunk in each group, and proves that the candidate's new parts have exactly its rows.

use super::open;
use super::pace::Pace;
use super::snapshot::Snapshot;
use crate::driver::rebuild::failure::{is_about_a_row, misfit, result_of};
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::site::{Change, Effort, Question, Site, Tally};
use crate::driver::rebuild::together::{join, join_all};
use crate::driver::rebuild::{Run, Step, Stop};
use crate::observation::rebuild::{Both, LookAsk};
use crate::rebuild::changes::is_candidate_intact;
use crate::rebuild::chunk::{Chunk, Size, scaled};
use crate::rebuild::method::Method;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// Of chunks in a row. A difference counts for half of this, or for 1 if the target's parts changed between its two reads.
const MISMATCHES_MAX: u32 = 40;

/// The chunk of one group.
struct Transfer<'a> {
    group: usize,
    pair: Pair<'a>,
    chunk: Chunk,
    effort: Effort,
}

/// A chunk that is not proved stays out of the record, so the next round deletes it.
pub(super) async fn copy_and_prove<S: Site>(
    run: &mut Run<'_, S>,
    method: &Method,
    snapshot: &Snapshot,
    chunks: Vec<Option<Chunk>>,
    pace: &mut Pace,
) -> Step<()> {
    let site = run.site;
    let each = Pair::copiers(&run.record, &snapshot.look)?.into_iter().zip(chunks).enumerate();
    let transfers = Vec::from_iter(each.filter_map(|(group, (pair, chunk))| {
        let chunk = chunk?;
        // The server would also count the rows that it skips in a merged part. Two statements share the limit.
        let skips_rows =
            chunk.ranges.iter().any(|(id, range)| pair.tables.old.has_part_across(id, range.start));
        let effort = pace.effort(run.throttle().filter(|_| !skips_rows).map(|rate| rate.div_ceil(2)));
        Some(Transfer { group, pair, chunk, effort })
    }));
    if transfers.is_empty() {
        return Ok(());
    }
    let begun_ms = site.now().boot_ms;
    let read = copy(run, method, snapshot, &transfers).await?;
    let copy_ms = site.now().boot_ms - begun_ms;

    let look = site.look(&LookAsk::of(&run.record.names)).await;
    let after = Pair::copiers(&run.record, &look)?;
    let new_parts = |it: &Transfer<'_>| {
        Question::Landed(run.record.groups[it.group].unproved(after[it.group].tables.new))
    };
    let effort = pace.effort(run.throttle());
    let landed = join_all(
        transfers.iter().map(|it| site.ask(method, &it.pair.server.uuid, new_parts(it), effort)).collect(),
    )
    .await;

    let mut bytes = 0;
    let lost_slices = pace.lost_slices;
    let mismatches = pace.mismatches;
    for ((transfer, read), landed) in transfers.iter().zip(read).zip(landed) {
        let Transfer { pair, chunk, .. } = transfer;
        let tallies = match (read, landed) {
            (Ok(old), Ok(new)) => Both { old, new },
            (Err(code), _) if is_about_a_row(code) => {
                return Err(Stop::Fail(misfit(site, method, pair.server, chunk, code).await));
            }
            (Err(code), _) => return Err(pace.failed("the copy", pair.server, code, copy_ms).into()),
            (_, Err(code)) => {
                return Err(pace
                    .failed("the proof", pair.server, code, site.now().boot_ms - begun_ms - copy_ms)
                    .into());
            }
        };
        let size = Size::of(chunk.parts(pair.tables.old));
        bytes = scaled(size.bytes, rows(&tallies.old), size.rows).max(bytes);
        let (group, now) = (&mut run.record.groups[transfer.group], after[transfer.group].tables);
        if !chunk.is_intact(now.old, method.unit) || !is_candidate_intact(group, method, now.new) {
            // The next round counts the loss of a later slice.
            pace.lost_slices += u32::from(chunk.slice.is_some() && group.sliced.is_none());
        } else if tallies.old == tallies.new {
            chunk.commit(group, pair.tables.old, now);
        } else {
            let is_unchanged = chunk.parts(pair.tables.old).eq(chunk.parts(now.old))
                && pair.tables.old.mutations == now.old.mutations;
            pace.mismatches =
                pace.mismatches.max(mismatches + if is_unchanged { MISMATCHES_MAX / 2 } else { 1 });
            if pace.mismatches >= MISMATCHES_MAX {
                return Err(different(pair, &tallies));
            }
        }
    }
    if pace.lost_slices == lost_slices && run.record.groups.iter().all(|group| group.sliced.is_none()) {
        pace.lost_slices = 0;
    }
    if pace.mismatches == mismatches {
        pace.mismatches = 0;
    }
    pace.copied(bytes, begun_ms, site.now().boot_ms);
    Ok(())
}

/// Gives the checksum of each chunk in the target, or an error code.
async fn copy<S: Site>(
    run: &mut Run<'_, S>,
    method: &Method,
    snapshot: &Snapshot,
    transfers: &[Transfer<'_>],
) -> Step<Vec<Result<Vec<Tally>, u32>>> {
    let copies = transfers
        .iter()
        .map(|it| (it.group, Change::Copy { chunk: it.chunk.clone(), effort: it.effort }))
        .collect();
    let statements = open::record(run, method, snapshot, copies).await?;
    // A merge can remove rows. Two queries that start together nearly always read the same parts.
    let checksums = transfers
        .iter()
        .map(|it| run.site.ask(method, &it.pair.server.uuid, Question::Source(it.chunk.clone()), it.effort))
        .collect();
    let (outcomes, checksums) = join(run.journal.send(statements), join_all(checksums)).await;
    let mut results = Vec::new();
    for ((transfer, outcome), checksum) in transfers.iter().zip(outcomes?).zip(checksums) {
        open::answered(&mut run.record.groups[transfer.group], outcome);
        results.push(result_of(outcome).and(checksum));
    }
    Ok(results)
}

fn rows(tallies: &[Tally]) -> u64 {
    tallies.iter().map(|it| it.rows).sum()
}

fn different(pair: &Pair<'_>, tallies: &Both<Vec<Tally>>) -> Stop {
    let message = format!(
        "the candidate has other values than the target on {}, also after a second copy ({} rows read, {} stored): if the target has an added column with a default such as now(), run MATERIALIZE COLUMN first; otherwise look for a lossy codec, or a writer to the candidate",
        pair.server.label,
        rows(&tallies.old),
        rows(&tallies.new),
    );
    Stop::Fail(Rule::Y5.blocks(ErrorCode::RowCountMismatch, message))
}
