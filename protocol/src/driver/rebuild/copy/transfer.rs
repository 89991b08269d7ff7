//! Y-5: copies one chunk in each group, and proves that the candidate's new parts have exactly its rows.
//! In a rebalance, the chunks of all groups are proved together.

use super::pace::Pace;
use super::start::RoundStart;
use super::{open, zones};
use crate::driver::rebuild::failure::{misfit, result_of};
use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::{Change, Effort, Question, RebuildPort, Tally};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::sources;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::changes::{is_candidate_intact, set_checkpoint};
use crate::rebuild::chunk::{Chunk, Size, scaled};
use crate::rebuild::method::Method;
use crate::record::rebuild::Group;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError;
use futures_util::future::{join, join_all};
use std::ops::Range;

/// Of chunks in a row. A difference counts for half of this, or for 1 if the target's parts changed between its two reads.
const MISMATCHES_MAX: u32 = 40;

/// The chunk of one group.
struct Transfer<'a> {
    group: usize,
    pair: Pair<'a>,
    chunk: Chunk,
    effort: Effort,
}

impl Transfer<'_> {
    /// What the copy has read. A view's result says nothing about that.
    fn bytes(&self, method: &Method, group: &Group, read: &[Tally]) -> u64 {
        let old = self.pair.tables.old;
        let rows = if method.feed.is_some() {
            self.chunk.new_rows(group, old)
        } else {
            read.iter().map(|it| it.rows).sum()
        };
        let size = Size::of(self.chunk.parts(old));
        scaled(size.bytes, rows, size.rows)
    }

    fn has_the_same_parts(&self, now: &Table) -> bool {
        let before = self.pair.tables.old;
        self.chunk.parts(before).eq(self.chunk.parts(now)) && before.mutations == now.mutations
    }
}

/// A chunk that is not proved stays out of the record, so the next round deletes it.
pub(super) async fn copy_and_prove(
    run: &mut Run<'_, impl RebuildPort>,
    method: &Method,
    start: &RoundStart,
    chunks: Vec<Option<Chunk>>,
    pace: &mut Pace,
) -> Step<()> {
    let port = run.port;
    let before = Pair::copiers(&run.record, &start.snapshot)?;
    let each = before.iter().copied().zip(chunks).enumerate();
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
    for Transfer { pair, chunk, effort, .. } in &transfers {
        let begun_ms = port.now().boot_ms;
        match zones::objection(port, method, pair, chunk, *effort).await {
            Ok(None) => {}
            Ok(Some(why)) => return Err(why.into()),
            Err(error) if error.is_about_a_row() => {
                return Err(Stop::Fail(misfit(port, method, pair.server, chunk, error).await));
            }
            Err(error) => {
                return Err(pace
                    .failed("the copy", pair.server, error, port.now().boot_ms - begun_ms)
                    .into());
            }
        }
    }
    let begun_ms = port.now().boot_ms;
    let read = copy(run, method, start, &transfers).await?;
    let copy_ms = port.now().boot_ms - begun_ms;

    let mut batches = run.record.all_linked();
    batches.retain(|linked| transfers.iter().any(|it| linked.contains(&it.group)));
    if method.sharding.is_some() {
        // Another replica may have got the rows.
        sync(port, before.iter().map(Pair::candidate).collect()).await?;
    }
    let snapshot = sources::snapshot(port, &run.record).await?;
    let after = Pair::copiers(&run.record, &snapshot)?;
    let effort = pace.effort(run.throttle());
    let new_parts = |at: usize| {
        let question = Question::Landed(run.record.groups[at].unproved(after[at].tables.new));
        port.ask(method, &after[at].server.uuid, question, effort)
    };
    let landed = join_all(batches.iter().map(|it| join_all(it.clone().map(new_parts)))).await;
    let proof_ms = port.now().boot_ms - begun_ms - copy_ms;

    let mut bytes = 0;
    let lost_slices = pace.lost_slices;
    let mismatches = pace.mismatches;
    for (linked, landed) in batches.into_iter().zip(landed) {
        let mut tallies = Both::<Tally>::default();
        let mut own = Vec::new();
        for (transfer, read) in transfers.iter().zip(&read) {
            let Transfer { group, pair, chunk, .. } = transfer;
            let read = match read {
                _ if !linked.contains(group) => continue,
                Ok(read) => read,
                Err(error) if error.is_about_a_row() => {
                    return Err(Stop::Fail(misfit(port, method, pair.server, chunk, *error).await));
                }
                Err(error) => return Err(pace.failed("the copy", pair.server, *error, copy_ms).into()),
            };
            bytes = bytes.max(transfer.bytes(method, &run.record.groups[*group], read));
            add(&mut tallies.old, read);
            own.push(transfer);
        }
        for (at, landed) in linked.clone().zip(landed) {
            add(
                &mut tallies.new,
                &landed.map_err(|error| pace.failed("the proof", after[at].server, error, proof_ms))?,
            );
        }
        let groups = &mut run.record.groups;
        let is_first_slice =
            own.iter().any(|it| it.chunk.slice.is_some() && groups[it.group].sliced.is_none());
        let is_intact = own.iter().all(|it| it.chunk.is_intact(after[it.group].tables.old, method.unit))
            && linked.clone().all(|at| is_candidate_intact(&groups[at], method, after[at].tables.new));
        if !is_intact {
            // The next round counts the loss of a later slice.
            pace.lost_slices += u32::from(is_first_slice);
        } else if tallies.old == tallies.new {
            if is_first_slice && linked.len() > 1 {
                set_checkpoint(groups);
            }
            commit(groups, &own, linked, &after);
        } else {
            let is_unchanged = own.iter().all(|it| it.has_the_same_parts(after[it.group].tables.old));
            pace.mismatches =
                pace.mismatches.max(mismatches + if is_unchanged { MISMATCHES_MAX / 2 } else { 1 });
            if pace.mismatches >= MISMATCHES_MAX {
                return Err(different(method, &own[0].pair, &tallies));
            }
        }
    }
    if pace.lost_slices == lost_slices && run.record.groups.iter().all(|group| group.sliced.is_none()) {
        pace.lost_slices = 0;
    }
    if pace.mismatches == mismatches {
        pace.mismatches = 0;
    }
    pace.copied(bytes, begun_ms, port.now().boot_ms);
    Ok(())
}

/// Gives the checksum of each chunk in the target, or an error code.
async fn copy(
    run: &mut Run<'_, impl RebuildPort>,
    method: &Method,
    start: &RoundStart,
    transfers: &[Transfer<'_>],
) -> Step<Vec<Result<Vec<Tally>, QueryError>>> {
    let copies = transfers
        .iter()
        .map(|it| (it.group, Change::Copy { chunk: it.chunk.clone(), effort: it.effort }))
        .collect();
    let statements = open::record(run, method, start, copies).await?;
    // A merge can remove rows. Two queries that start together nearly always read the same parts.
    let checksums = transfers
        .iter()
        .map(|it| run.port.ask(method, &it.pair.server.uuid, Question::Source(it.chunk.clone()), it.effort));
    let (outcomes, checksums) = join(run.journal.send(statements), join_all(checksums)).await;
    let mut results = Vec::new();
    for ((transfer, outcome), checksum) in transfers.iter().zip(outcomes?).zip(checksums) {
        open::answered(&mut run.record.groups[transfer.group], method, outcome);
        results.push(result_of(outcome).and(checksum));
    }
    Ok(results)
}

fn commit(groups: &mut [Group], transfers: &[&Transfer<'_>], linked: Range<usize>, after: &[Pair<'_>]) {
    for Transfer { group, pair, chunk, .. } in transfers {
        chunk.commit(&mut groups[*group], pair.tables.old, after[*group].tables);
    }
    let is_slicing = groups.iter().any(|group| group.sliced.is_some());
    for at in linked {
        groups[at].accept_candidate(after[at].tables.new);
        groups[at].checkpoint.take_if(|_| !is_slicing);
    }
}

fn add(sum: &mut Tally, tallies: &[Tally]) {
    for tally in tallies {
        sum.rows += tally.rows;
        sum.hash = sum.hash.wrapping_add(tally.hash);
    }
}

fn different(method: &Method, pair: &Pair<'_>, tallies: &Both<Tally>) -> Stop {
    let likeliest = if method.feed.is_some() {
        "the view's query may give other rows each time, as a JOIN with a changing table does"
    } else if method.sharding.is_some() {
        "the weights or the shards may have changed during the rebalance"
    } else {
        "if the target has an added column with a default such as now(), run MATERIALIZE COLUMN first"
    };
    let message = format!(
        "the candidate has other values than the target on {}, also after a second copy ({} rows read, {} stored): {likeliest}; otherwise look for a lossy codec, or a writer to the candidate",
        pair.server.label, tallies.old.rows, tallies.new.rows,
    );
    Stop::Fail(Rule::Y5.blocks(ErrorCode::RowCountMismatch, message))
}
