//! Chooses the rows that the next INSERT of each replica group copies, which are called a chunk (Y-2).

use super::pace::Work;
use super::round::Round;
use super::shortcuts::{FIRST_CHUNK, LARGE_ROWS, lasts};
use crate::driver::rebuild::port::{Rows, Sought, Statements};
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::Ends;
use crate::rebuild::chunks::chunk::{ByShard, Chunk, Limit};
use crate::rebuild::chunks::unit::Unit;
use crate::record::rebuild::{Group, Stage};
use crate::types::risk::Risk;

/// If a row's TTL ended this long ago, the row has expired in every time zone.
const LONG_EXPIRED_SECONDS: u64 = 2 * 86_400;
/// A statement names at most this many parts.
const NAMED_PARTS_MAX: usize = 256;
/// Selecting so many rows by their parts' names saves more than a further round costs.
const ROWS_WORTH_A_ROUND: u64 = 1 << 22;

/// Returns the next chunk of each replica group, or `None` for a group that has copied all blocks below its entry in `goals`.
pub(super) fn next_chunks(
    round: &Round<'_, '_, impl Statements + Rows>,
    goals: &[Ends],
) -> Vec<Option<Chunk>> {
    let Round { run, method, .. } = round;
    // In a rebalance, all other groups wait while one copies a large part in slices. If that part is merged away, every group has
    // to go back to before the first slice, and the wait limits that loss to one part each.
    let is_slicing = run.record.flow.links_groups() && run.record.groups.iter().any(|it| it.sliced.is_some());
    let drops_expired_rows = method.is_plain() && run.request.accepted.contains(&Risk::LostHistory);
    let next = |(at, group): (usize, &Group)| {
        let copier = &round.copiers[at];
        let usual =
            Chunk::next(group, &copier.source, &goals[at], method.unit, limit(round, method.is_ordered()));
        let usual = usual.filter(|_| !is_slicing || group.sliced.is_some())?;
        let chunk = without_a_sort(round, at, &goals[at], &usual)
            .or_else(|| without_small_parts(round, at, &usual))
            .unwrap_or(usual);
        let large_rows = run.request.threshold(LARGE_ROWS);
        Some(Chunk {
            large_parts: chunk
                .parts(&copier.source)
                .filter(|it| it.rows >= large_rows)
                .take(NAMED_PARTS_MAX)
                .cloned()
                .collect(),
            rivals: method.prefers_placed_rows().then(|| rivals(round, goals, &chunk)),
            shard: round.shard(at),
            expired_seconds: drops_expired_rows
                .then(|| copier.server.now_seconds().saturating_sub(LONG_EXPIRED_SECONDS)),
            ..chunk
        })
    };
    run.record.groups.iter().enumerate().map(next).collect()
}

/// Returns the chunks of `next_chunks`, after checking with queries what the list of parts cannot show: whether a large part has
/// any row that matches the filter, and whether a chunk that skips its sort really has each key only once.
pub(super) async fn confirmed_chunks(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    goals: &[Ends],
) -> Step<Vec<Option<Chunk>>> {
    let (method, mut chunks) = (round.method, next_chunks(round, goals));
    for (at, chunk) in chunks.iter_mut().enumerate() {
        let (Some(chunk), copier) = (chunk, &round.copiers[at]) else { continue };
        if method.filter.is_some() && chunk.slice.as_ref().is_some_and(|it| it.offsets.start == 0) {
            // If no row of this part matches `spec.where`, take the part as one empty chunk instead of in many slices (Y-18).
            let whole = Chunk { slice: None, is_excluded: true, skips_sort: false, ..chunk.clone() };
            if !finds(round, at, &whole, Sought::Matching).await? {
                *chunk = whole;
            }
        }
        let shows_a_wrong_order = method.compares_every_value()
            && lasts(method, chunk, &copier.source, copier.server.now_seconds())
            && !round.shortcuts.has_compared;
        if chunk.skips_sort && !shows_a_wrong_order && finds(round, at, chunk, Sought::Repeating).await? {
            round.shortcuts.unmerged.extend(chunk.ranges.keys().cloned());
            return Err(Stop::Later(0, None));
        }
        chunk.is_by_name =
            prefers_names(round) && !chunk.large_parts.is_empty() && chunk.names_all_parts(&copier.source);
    }
    Ok(chunks)
}

/// A condition on blocks costs about as much as a usual view. A pause cannot afford to lose a chunk to a merge.
fn prefers_names(round: &Round<'_, '_, impl Statements>) -> bool {
    round.method.feed().is_some()
        && round.method.unit != Unit::Partition
        && round.run.record.paused_ms.is_none()
        && !round.shortcuts.has_lost_a_named_part
}

/// Ends each partition of the chunk before its first small part, such as a live writer's, so that the rest can be selected by name.
fn without_small_parts(round: &Round<'_, '_, impl Statements>, at: usize, whole: &Chunk) -> Option<Chunk> {
    if !prefers_names(round) || round.method.unit != Unit::Block || whole.slice.is_some() {
        return None;
    }
    let (request, source) = (round.run.request, &round.copiers[at].source);
    let ranges = whole.ranges.iter().filter_map(|(id, range)| {
        let large = source.within(id, range).iter().take_while(|it| it.rows >= request.threshold(LARGE_ROWS));
        Some((id.clone(), range.start..range.end.min(large.last()?.max_block + 1)))
    });
    let chunk = Chunk { ranges: ranges.collect(), ..Chunk::default() };
    (chunk.new_rows(&round.run.record.groups[at], source) >= request.threshold(ROWS_WORTH_A_ROUND))
        .then_some(chunk)
}

async fn finds(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    at: usize,
    chunk: &Chunk,
    sought: fn(Chunk) -> Sought,
) -> Step<bool> {
    let effort = round.pace.effort(Work::Copy, round.run.throttle());
    match round.reader(at).finds(sought(chunk.clone()), effort).await {
        Ok(found) => Ok(found),
        Err(failure) => Err(round.failed(Work::Copy, "the copy", at, chunk, failure).await),
    }
}

fn limit(round: &Round<'_, '_, impl Statements>, is_sorted: bool) -> Limit {
    let Round { run, method, .. } = round;
    let is_small = !run.record.has_copied() && round.shortcuts.may_skip_checksums(method, &run.record);
    let max_rows = run.request.max_chunk_rows.into_iter().chain(is_small.then_some(FIRST_CHUNK.rows)).min();
    let mut limit = round.pace.limit(method, is_sorted, max_rows, run.throttle());
    if is_small {
        limit.written.bytes = limit.written.bytes.min(FIRST_CHUNK.bytes);
    }
    limit.written.bytes =
        limit.written.bytes.min(round.room.chunk_bytes() / run.record.linked(0).len() as u64);
    limit
}

/// Returns a chunk that can be inserted without ORDER BY, if one is safe and large enough. It has only one merged part of each
/// partition, so each key occurs once and the order of the rows does not matter.
fn without_a_sort(
    round: &Round<'_, '_, impl Statements>,
    at: usize,
    goal: &Ends,
    sorted: &Chunk,
) -> Option<Chunk> {
    let (method, group, source) = (round.method, &round.run.record.groups[at], &round.copiers[at].source);
    if !method.is_ordered()
        || !method.has_unique_keys_in_merged_parts()
        || round.run.record.stage == Stage::Paused
    {
        return None;
    }
    let is_merged = |id: &str| !round.shortcuts.may_repeat_keys(Some(id));
    let first_parts = Chunk::all(group, goal).ranges.into_iter().filter_map(|(id, range)| {
        let part = source.within(&id, &range).first().filter(|it| it.is_merged && is_merged(&id))?;
        Some((id, range.end.min(part.max_block + 1)))
    });
    let chunk = Chunk::next(group, source, &first_parts.collect(), method.unit, limit(round, false))?;
    let rows = chunk.new_rows(group, source);
    // Prefer the sorted chunk if it is much larger: at one part per round, the copy would not keep up with frequent inserts.
    let is_worth_it =
        rows >= round.run.request.threshold(LARGE_ROWS) && 2 * rows > sorted.new_rows(group, source);
    let is_safe = chunk.parts(source).all(|it| it.is_merged && is_merged(&it.partition));
    (is_worth_it && is_safe).then_some(Chunk { skips_sort: true, ..chunk })
}

/// For a rebalance of a ReplacingMergeTree, this returns the blocks of each shard that may reach the candidate before this chunk
/// or together with it. The chunk must not replace their rows. Later blocks need no care, because the last insert wins (Y-14).
fn rivals(round: &Round<'_, '_, impl Statements + Rows>, goals: &[Ends], chunk: &Chunk) -> ByShard {
    round.by_shard(|at| {
        let group = &round.run.record.groups[at];
        let end = |id: &String| group.watermark(id).end.max(goals[at].get(id).copied().unwrap_or(0));
        chunk.ranges.keys().map(|id| (id.clone(), end(id))).collect()
    })
}
