//! Y-5: copies one chunk in each group, and proves that the candidate's new parts have exactly its rows.
//!
//! The proof compares two checksums: one of the chunk, which is read beside the INSERT, and one of the parts that the INSERT has added.

use super::pace::{Failure, Pace, timed};
use super::start::RoundStart;
use super::{open, zones};
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::{misfit, result_of};
use crate::driver::rebuild::pair::sync;
use crate::driver::rebuild::port::{Change, Effort, Question, RebuildPort, Tally};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::Parts;
use crate::rebuild::changes::{is_candidate_intact, set_checkpoint};
use crate::rebuild::chunk::{Chunk, Size, scaled};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Group, Rebuild};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use futures_util::future::{join, join_all};
use std::ops::Range;

/// The rebuild fails when the chunks that differed in a row weigh this much.
const MISMATCHES_MAX: u32 = 40;

/// The chunk of one group.
struct Transfer<'a> {
    group: usize,
    copier: &'a Copier<'a>,
    chunk: Chunk,
    effort: Effort,
}

/// The chunks that are proved together. In a rebalance these are all, because any group may get the rows of any other.
struct Batch<'a> {
    groups: Range<usize>,
    transfers: Vec<&'a Transfer<'a>>,
    read: Tally,
    stored: Tally,
}

enum Verdict {
    Proved,
    /// A merge or a mutation has changed the parts meanwhile, so the checksums say nothing.
    Overtaken,
    /// The checksums differ. That weighs little if the source's parts have changed between its two reads.
    Different {
        weight: u32,
    },
}

/// A chunk that is not proved stays out of the record, so the next round deletes it.
pub(super) async fn copy_and_prove(
    run: &mut Run<'_, impl RebuildPort>,
    method: &Method,
    start: &RoundStart,
    chunks: Vec<Option<Chunk>>,
    pace: &mut Pace,
) -> Step<()> {
    let before = Copier::all(&run.record, &start.snapshot)?;
    let each = before.iter().zip(chunks).enumerate();
    let transfers = Vec::from_iter(
        each.filter_map(|(at, (copier, chunk))| Some(Transfer::new(run, at, copier, chunk?, pace))),
    );
    if transfers.is_empty() {
        return Ok(());
    }
    for transfer in &transfers {
        transfer.check_zones(run.port, method, pace).await?;
    }
    let begun_ms = run.now_ms();
    let read = copy(run, method, start, &transfers).await?;
    if method.variant.crosses_shards() {
        // Another replica may have got the rows.
        sync(run.port, before.iter().map(|it| it.pair().candidate()).collect()).await?;
    }
    let snapshot = run.snapshot().await;
    let after = Copier::all(&run.record, &snapshot)?;
    let batches = Batch::all(&run.record, &transfers);
    let effort = pace.effort(run.throttle());
    let stored = join_all(batches.iter().map(|it| it.read_new_parts(run, method, &after, effort))).await;

    let (mut bytes, mut lost_slices, mut mismatch) = (0, 0, 0);
    for (mut batch, stored) in batches.into_iter().zip(stored) {
        for (transfer, read) in transfers.iter().zip(&read).filter(|(it, _)| batch.groups.contains(&it.group))
        {
            let read = transfer.outcome(run.port, method, read.clone(), pace).await?;
            bytes = bytes.max(transfer.bytes(method, &run.record.groups[transfer.group], &read));
            add(&mut batch.read, &read);
        }
        for (at, stored) in batch.groups.clone().zip(stored) {
            add(&mut batch.stored, &stored.map_err(|it| pace.failed("the proof", after[at].server, it))?);
        }
        match batch.verdict(&run.record.groups, method, &after) {
            Verdict::Proved => batch.commit(&mut run.record.groups, &after),
            // The next round counts the loss of a later slice.
            Verdict::Overtaken => lost_slices += u32::from(batch.begins_slices(&run.record.groups)),
            Verdict::Different { weight } if pace.mismatches + weight >= MISMATCHES_MAX => {
                return Err(Stop::Fail(batch.difference(method)));
            }
            Verdict::Different { weight } => mismatch = mismatch.max(weight),
        }
    }
    let is_slicing = lost_slices > 0 || run.record.groups.iter().any(|group| group.sliced.is_some());
    pace.lost_slices = if is_slicing { pace.lost_slices + lost_slices } else { 0 };
    pace.mismatches = if mismatch > 0 { pace.mismatches + mismatch } else { 0 };
    pace.copied(bytes, begun_ms, run.now_ms());
    Ok(())
}

/// Sends the INSERT of each chunk, and gives the chunk's checksum in the source.
async fn copy(
    run: &mut Run<'_, impl RebuildPort>,
    method: &Method,
    start: &RoundStart,
    transfers: &[Transfer<'_>],
) -> Step<Vec<Result<Vec<Tally>, Failure>>> {
    let begun_ms = run.now_ms();
    let copies =
        transfers.iter().map(|it| (it.group, Change::Copy { chunk: it.chunk.clone(), effort: it.effort }));
    let statements = open::record(run, method, start, copies.collect()).await?;
    // A merge can remove rows. Two queries that start together nearly always read the same parts.
    let checksums = transfers.iter().map(|it| {
        run.port.ask(method, &it.copier.server.uuid, Question::Source(it.chunk.clone()), it.effort)
    });
    let (outcomes, checksums) = join(run.journal.send(statements), join_all(checksums)).await;
    let elapsed_ms = run.now_ms() - begun_ms;
    let mut results = Vec::new();
    for ((transfer, outcome), checksum) in transfers.iter().zip(outcomes?).zip(checksums) {
        open::answered(&mut run.record.groups[transfer.group], method, outcome);
        results.push(result_of(outcome).and(checksum).map_err(|error| Failure { error, elapsed_ms }));
    }
    Ok(results)
}

impl<'a> Transfer<'a> {
    fn new(
        run: &Run<'_, impl RebuildPort>,
        group: usize,
        copier: &'a Copier<'a>,
        chunk: Chunk,
        pace: &Pace,
    ) -> Self {
        // The server would also count the rows that it skips in a merged part. Two statements share the limit.
        let skips_rows =
            chunk.ranges.iter().any(|(id, range)| copier.source.has_part_across(id, range.start));
        let effort = pace.effort(run.throttle().filter(|_| !skips_rows).map(|rate| rate.div_ceil(2)));
        Self { group, copier, chunk, effort }
    }

    async fn check_zones(&self, port: &impl RebuildPort, method: &Method, pace: &mut Pace) -> Step<()> {
        let found =
            timed(port, zones::objection(port, method, self.copier.server, &self.chunk, self.effort)).await;
        self.outcome(port, method, found, pace).await?.map_or(Ok(()), |why| Err(why.into()))
    }

    /// A row that does not fit the candidate fails the rebuild. After any other error the chunk is tried again.
    async fn outcome<T>(
        &self,
        port: &impl RebuildPort,
        method: &Method,
        result: Result<T, Failure>,
        pace: &mut Pace,
    ) -> Step<T> {
        match result {
            Err(Failure { error, .. }) if error.is_about_a_row() => {
                Err(Stop::Fail(misfit(port, method, self.copier.server, &self.chunk, error).await))
            }
            other => Ok(other.map_err(|it| pace.failed("the copy", self.copier.server, it))?),
        }
    }

    /// Estimates the bytes that the copy has read. The rows that a view gives say nothing about that.
    fn bytes(&self, method: &Method, group: &Group, read: &[Tally]) -> u64 {
        let source = &self.copier.source;
        let rows = match method.feed {
            Some(_) => self.chunk.new_rows(group, source),
            None => read.iter().map(|it| it.rows).sum(),
        };
        let size = Size::of(self.chunk.parts(source));
        scaled(size.bytes, rows, size.rows)
    }

    fn has_the_same_parts(&self, now: &Parts) -> bool {
        let before = &self.copier.source;
        self.chunk.parts(before).eq(self.chunk.parts(now)) && before.mutations == now.mutations
    }
}

impl<'a> Batch<'a> {
    fn all(record: &Rebuild, transfers: &'a [Transfer<'a>]) -> Vec<Self> {
        let batch = |groups: Range<usize>| {
            let transfers = transfers.iter().filter(|it| groups.contains(&it.group)).collect();
            Self { groups, transfers, read: Tally::default(), stored: Tally::default() }
        };
        record.all_linked().into_iter().map(batch).filter(|it| !it.transfers.is_empty()).collect()
    }

    /// Gives the checksum of the blocks that each candidate has beyond its proved ones.
    async fn read_new_parts(
        &self,
        run: &Run<'_, impl RebuildPort>,
        method: &Method,
        after: &[Copier<'_>],
        effort: Effort,
    ) -> Vec<Result<Vec<Tally>, Failure>> {
        let checksum = |at: usize| {
            let question = Question::Landed(run.record.groups[at].unproved(&after[at].tables.new.parts));
            timed(run.port, run.port.ask(method, &after[at].server.uuid, question, effort))
        };
        join_all(self.groups.clone().map(checksum)).await
    }

    fn verdict(&self, groups: &[Group], method: &Method, after: &[Copier<'_>]) -> Verdict {
        let is_intact =
            self.transfers.iter().all(|it| it.chunk.is_intact(&after[it.group].source, method.unit))
                && self
                    .groups
                    .clone()
                    .all(|at| is_candidate_intact(&groups[at], method, &after[at].tables.new.parts));
        if !is_intact {
            Verdict::Overtaken
        } else if self.read == self.stored {
            Verdict::Proved
        } else if self.transfers.iter().all(|it| it.has_the_same_parts(&after[it.group].source)) {
            Verdict::Different { weight: MISMATCHES_MAX / 2 }
        } else {
            Verdict::Different { weight: 1 }
        }
    }

    fn begins_slices(&self, groups: &[Group]) -> bool {
        self.transfers.iter().any(|it| it.chunk.slice.is_some() && groups[it.group].sliced.is_none())
    }

    /// Moves the watermarks past the chunks, and counts the candidates' new parts as proved.
    fn commit(&self, groups: &mut [Group], after: &[Copier<'_>]) {
        if self.begins_slices(groups) && self.groups.len() > 1 {
            set_checkpoint(groups);
        }
        for Transfer { group, copier, chunk, .. } in &self.transfers {
            chunk.commit(&mut groups[*group], &copier.source, after[*group].parts());
        }
        let is_slicing = groups.iter().any(|group| group.sliced.is_some());
        for at in self.groups.clone() {
            groups[at].accept_candidate(&after[at].tables.new.parts);
            groups[at].checkpoint.take_if(|_| !is_slicing);
        }
    }

    fn difference(&self, method: &Method) -> Finding {
        let likeliest = if method.feed.is_some() {
            "the view's query may give other rows each time, as a JOIN with a changing table does"
        } else if method.variant.crosses_shards() {
            "the weights or the shards may have changed during the rebalance"
        } else {
            "if the target has an added column with a default such as now(), run MATERIALIZE COLUMN first"
        };
        let message = format!(
            "the candidate has other values than the target on {}, also after a second copy ({} rows read, {} stored): {likeliest}; otherwise look for a lossy codec, or a writer to the candidate",
            self.transfers[0].copier.server.label, self.read.rows, self.stored.rows,
        );
        Rule::Y5.blocks(ErrorCode::RowCountMismatch, message)
    }
}

fn add(sum: &mut Tally, tallies: &[Tally]) {
    for tally in tallies {
        sum.rows += tally.rows;
        sum.hash = sum.hash.wrapping_add(tally.hash);
    }
}
