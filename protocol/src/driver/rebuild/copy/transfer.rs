//! Copies one chunk of rows in each replica group, and verifies that the candidate's new parts contain exactly those rows (Y-5).
//!
//! The verification, which the code calls a proof, compares two checksums. One is read from the source while the INSERT runs, and
//! the other from the parts that the INSERT has added. A chunk needs neither if the final comparison is sure to cover its
//! rows (Y-15).

use super::pace::Work;
use super::policies::{check_logged_policies, check_lookups, has_seen_every_row};
use super::round::Round;
use super::shortcuts::{LARGE_ROWS, lasts};
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::failure::{Failure, result_of};
use crate::driver::rebuild::pair::sync;
use crate::driver::rebuild::port::{
    Change, Checksum, ChecksumOf, Effort, Process, Queries, RebuildPorts, Rows, Sought, Statements,
};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::stop::{Step, Stop};
use crate::observation::parts::Parts;
use crate::observation::rebuild::Both;
use crate::rebuild::changes::{is_candidate_intact, set_checkpoint};
use crate::rebuild::chunks::chunk::{Chunk, Ranges, Size, scaled};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Group, Rebuild, Sum};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError;
use crate::types::text::{amount, printable};
use futures_util::future::{join, join_all};
use std::collections::BTreeMap;
use std::ops::Range;

/// Each checksum mismatch in a row adds a weight (see `Verdict::Different`),
/// and the rebuild fails when the total reaches this limit.
const MISMATCHES_MAX: u32 = 40;
/// An error message lists the columns that differ, and cuts that list off at this length.
const COLUMNS_BYTES_MAX: usize = 1_000;

/// The rows that one replica group copies in this round, with one INSERT.
struct Transfer<'a> {
    group: usize,
    /// The source's parts at the time when the chunk was chosen.
    source: &'a Parts,
    chunk: Chunk,
    effort: Effort,
}

/// The chunks whose checksums are added up and verified together. Usually that is one chunk. In a rebalance or a union it is those
/// of all groups, because one candidate may get the rows of several.
struct Batch<'a> {
    groups: Range<usize>,
    transfers: Vec<&'a Transfer<'a>>,
    read: Vec<Checksum>,
    stored: Vec<Checksum>,
    /// Whether it is certain that no row policy hid source rows from these chunks.
    is_complete: bool,
}

enum Verdict {
    Proved,
    /// A merge or a mutation changed the parts during the copy, so the checksums cannot be compared.
    Overtaken,
    /// The checksums differ. `weight` counts towards `MISMATCHES_MAX`. It is small if the source's parts changed meanwhile,
    /// because the INSERT and the checksum query may then have read different rows.
    Different {
        weight: u32,
    },
}

/// Copies each replica group's chunk and verifies it. Only verified chunks are recorded as copied, so the next round deletes the
/// rows of any other from the candidate.
pub(super) async fn copy_and_prove(
    round: &mut Round<'_, '_, impl RebuildPorts>,
    chunks: Vec<Option<Chunk>>,
) -> Step<()> {
    let each = chunks.into_iter().enumerate();
    let transfers = Vec::from_iter(each.filter_map(|(at, chunk)| Some(Transfer::new(round, at, chunk?))));
    if transfers.is_empty() {
        return Ok(());
    }
    for Transfer { group, chunk, effort, .. } in &transfers {
        match round.reader(*group).zone_objection(chunk, *effort).await {
            Ok(objection) => objection.map_or(Ok(()), Err)?,
            Err(failure) => return Err(round.failed(Work::Copy, "the copy", *group, chunk, failure).await),
        }
    }
    check_lookups(round.run.port, round.method).await?;
    let each = transfers.iter().map(|it| it.bytes(round.method, &round.run.record.groups[it.group], None));
    round.room.take(if round.method.pools_rows() { each.sum() } else { each.max().unwrap_or(0) })?;
    let begun_ms = round.run.now_ms();
    let read = copy(round, &transfers).await?;
    check_lookups(round.run.port, round.method).await?;
    check_logged_policies(round).await?;
    let bytes = prove(round, &transfers, &read).await?;
    round.pace.copied(bytes, begun_ms, round.run.now_ms());
    Ok(())
}

/// Sends the INSERT of each chunk, and returns the checksum of each chunk's rows in the source.
async fn copy(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    transfers: &[Transfer<'_>],
) -> Step<Vec<Result<Checksum, Failure>>> {
    let begun_ms = round.run.now_ms();
    let copy = |it: &Transfer<'_>| (it.group, Change::Copy { chunk: it.chunk.clone(), effort: it.effort });
    let orders = round.record(transfers.iter().map(copy).collect()).await?;
    // Start the checksum query together with the INSERT, so that both nearly always read the same parts. If one ran after the
    // other, a merge in between could remove rows.
    let is_checked = is_checked(round, transfers);
    let checksums = transfers.iter().map(|it| {
        checksum(round.reader(it.group), is_checked.then(|| of_source(round, it.chunk.clone())), it.effort)
    });
    let (outcomes, checksums) = join(round.run.journal.send(orders), join_all(checksums)).await;
    let elapsed_ms = round.run.now_ms() - begun_ms;
    let mut results = Vec::new();
    for ((transfer, outcome), checksum) in transfers.iter().zip(outcomes?).zip(checksums) {
        round.answered(transfer.group, outcome);
        results.push(result_of(outcome).map_err(|error| Failure { error, elapsed_ms }).and(checksum));
    }
    Ok(results)
}

/// Compares the source's checksums in `read` with those of the candidate's new parts, and records the chunks that match as
/// copied. Returns the size of the largest chunk in bytes.
async fn prove(
    round: &mut Round<'_, '_, impl RebuildPorts>,
    transfers: &[Transfer<'_>],
    read: &[Result<Checksum, Failure>],
) -> Step<u64> {
    if round.method.pools_rows() {
        // The INSERTs may have written to any replica, so fetch its parts before reading their checksums.
        sync(round.run.port, round.copiers.iter().map(|it| it.pair().candidate()).collect()).await?;
    }
    let snapshot = round.run.snapshot().await;
    let after = Copier::all(&round.run.record, &snapshot)?;
    let batches = Batch::all(&round.run.record, transfers);
    let is_checked = is_checked(round, transfers);
    let new_parts = |at: usize| {
        let unproved = round.run.record.groups[at].unproved(after[at].parts().new);
        let reader = Reader { server: after[at].server, ..round.reader(at) };
        checksum(
            reader,
            is_checked.then(|| of_candidate(round, unproved)),
            round.pace.effort(Work::Copy, round.run.throttle()),
        )
    };
    let stored = join_all(batches.iter().map(|it| join_all(it.groups.clone().map(new_parts)))).await;

    let (mut bytes, mut lost_slices, mut mismatch) = (0, 0, 0);
    for (mut batch, stored) in batches.into_iter().zip(stored) {
        for (it, read) in transfers.iter().zip(read).filter(|(it, _)| batch.groups.contains(&it.group)) {
            let read = match read {
                Ok(read) => read,
                Err(failure) => {
                    return Err(round.failed(Work::Copy, "the copy", it.group, &it.chunk, *failure).await);
                }
            };
            let (reader, now) = (round.reader(it.group), &after[it.group].source);
            batch.is_complete &=
                has_seen_every_row(&reader, &it.chunk, it.source, now, &read.stored_rows).await?;
            let counted = is_checked.then_some(read.total.rows);
            bytes = bytes.max(it.bytes(round.method, &round.run.record.groups[it.group], counted));
            batch.read.push(read.clone());
            if let Some(table) =
                reader.server.named(&round.method.mapping.old.name).filter(|_| it.is_large(round))
            {
                round.shortcuts.keep_sums(it.group, round.method, &table.parts, &it.chunk, &read.hours);
            }
        }
        for (at, stored) in batch.groups.clone().zip(stored) {
            let stored =
                stored.map_err(|it| round.pace.failed(Work::Copy, "the proof", after[at].server, it))?;
            batch.stored.push(stored);
        }
        let groups = &round.run.record.groups;
        match batch.verdict(groups, round.method, &after) {
            Verdict::Proved => {
                check_narrow_sums(round, batch.groups.clone(), &after).await?;
                batch.commit(&mut round.run.record.groups, round.method, &after);
            }
            // Count a large part that was replaced during its first slice. If that happens in a later slice, the next round
            // counts it.
            Verdict::Overtaken => {
                lost_slices += u32::from(batch.begins_slices(groups));
                round.shortcuts.has_lost_a_named_part |= batch.transfers.iter().any(|it| it.chunk.is_by_name);
            }
            Verdict::Different { weight } if round.pace.mismatches + weight >= MISMATCHES_MAX => {
                let columns = differing_columns(round, &batch, &after).await.unwrap_or_default();
                return Err(Stop::Fail(batch.difference(round.method, &after, &columns)));
            }
            Verdict::Different { weight } => mismatch = mismatch.max(weight),
        }
    }
    if lost_slices > 0 || round.run.record.groups.iter().any(|group| group.sliced.is_some()) {
        round.pace.goes_on_slicing(round.method, lost_slices);
    } else {
        round.pace.ends_slicing(round.method);
    }
    round.pace.mismatches = if mismatch > 0 { round.pace.mismatches + mismatch } else { 0 };
    Ok(bytes)
}

/// Finds the columns that differ after a checksum mismatch, by reading both checksums for each column.
async fn differing_columns(
    round: &Round<'_, '_, impl Statements + Rows>,
    batch: &Batch<'_>,
    after: &[Copier<'_>],
) -> Result<Vec<String>, QueryError> {
    let effort = round.pace.effort(Work::Copy, None);
    let mut differences: BTreeMap<String, u64> = BTreeMap::new();
    let mut add = |(column, hash): (String, u64)| {
        let difference = differences.entry(column).or_default();
        *difference = difference.wrapping_add(hash);
    };
    for it in &batch.transfers {
        round
            .reader(it.group)
            .with(effort)
            .source_by_column(it.chunk.clone())
            .await?
            .into_iter()
            .for_each(&mut add);
    }
    for at in batch.groups.clone() {
        let unproved = round.run.record.groups[at].unproved(after[at].parts().new);
        let stored = round.reader(at).with(effort).landed_by_column(unproved).await?;
        stored.into_iter().for_each(|(column, hash)| add((column, hash.wrapping_neg())));
    }
    Ok(differences.into_iter().filter(|(_, difference)| *difference != 0).map(|(column, _)| column).collect())
}

/// Fails the backfill if merging the new parts would overflow a sum in a narrow integer column. The check is reliable because the
/// new parts have not merged yet, and the older sums have passed it already (Y-12).
async fn check_narrow_sums(
    round: &mut Round<'_, '_, impl Statements + Rows>,
    groups: Range<usize>,
    after: &[Copier<'_>],
) -> Step<()> {
    let Some(feed) = round.method.feed().filter(|it| !it.narrow_sums.is_empty()) else {
        return Ok(());
    };
    for at in groups {
        let wrapping = Sought::Wrapping(round.run.record.groups[at].unproved(after[at].parts().new));
        let found = round.reader(at).finds(wrapping, round.pace.effort(Work::Copy, None)).await;
        if found.map_err(|it| round.pace.failed(Work::Copy, "the proof", after[at].server, it))? {
            return Err(Stop::Fail(feed.overflow()));
        }
    }
    Ok(())
}

/// Whether these chunks are verified by checksums. The first chunk always is, so that a value which cannot be copied fails the
/// rebuild early.
fn is_checked(round: &Round<'_, '_, impl Process>, transfers: &[Transfer<'_>]) -> bool {
    let (method, record) = (round.method, &round.run.record);
    let will_be_compared =
        |it: &Transfer<'_>| lasts(method, &it.chunk, it.source, round.copiers[it.group].server.now_seconds());
    let may_skip = record.has_copied()
        && round.shortcuts.may_skip_checksums(method, record)
        && transfers.iter().all(will_be_compared);
    !(may_skip && (method.keeps_row_counts() || transfers.iter().any(|it| it.is_large(round))))
}

fn of_source(round: &Round<'_, '_, impl Process>, chunk: Chunk) -> ChecksumOf {
    match round.method.feed() {
        Some(_) => ChecksumOf::Fed { chunk, started_seconds: round.run.record.started_seconds },
        None => ChecksumOf::Source(chunk),
    }
}

fn of_candidate(round: &Round<'_, '_, impl Process>, ranges: Ranges) -> ChecksumOf {
    match round.method.feed() {
        Some(_) => ChecksumOf::Results { ranges, started_seconds: round.run.record.started_seconds },
        None => ChecksumOf::Landed(ranges),
    }
}

/// It is empty if the chunk skips its checksums.
async fn checksum(
    reader: Reader<'_, impl Rows>,
    of: Option<ChecksumOf>,
    effort: Effort,
) -> Result<Checksum, Failure> {
    let Some(of) = of else { return Ok(Checksum::default()) };
    reader.checksum(of, effort).await
}

fn total(checksums: &[Checksum]) -> Sum {
    checksums.iter().fold(Sum::default(), |sum, it| sum.plus(it.total))
}

impl<'a> Transfer<'a> {
    fn new(round: &Round<'a, '_, impl Statements>, group: usize, chunk: Chunk) -> Self {
        let source = &round.copiers[group].source;
        // A chunk that starts inside a merged part gets no rate limit, because the server would count the skipped rows against it
        // too. Otherwise the INSERT and the checksum query run together, so each gets half of the limit.
        let skips_rows = chunk.ranges.iter().any(|(id, range)| source.has_part_across(id, range.start));
        let rate = round.run.throttle().filter(|_| !skips_rows).map(|rate| rate.div_ceil(2));
        Self { group, source, chunk, effort: round.pace.effort(Work::Copy, rate) }
    }

    fn is_large<P>(&self, round: &Round<'_, '_, P>) -> bool {
        self.chunk.new_rows(&round.run.record.groups[self.group], self.source)
            >= round.run.request.threshold(LARGE_ROWS)
    }

    /// Estimates how many bytes the INSERT reads from the source. It uses the checksum's row count if there is one, except in a
    /// backfill, where that counts the rows that the view produces.
    fn bytes(&self, method: &Method, group: &Group, counted: Option<u64>) -> u64 {
        let rows = match counted.filter(|_| method.reads_the_target()) {
            _ if self.chunk.is_excluded => 0,
            Some(rows) => rows,
            None => self.chunk.new_rows(group, self.source),
        };
        let size = Size::of(self.chunk.parts(self.source));
        scaled(size.bytes, rows, size.rows)
    }

    /// Whether the chunk's source parts are unchanged. Always false if the chunk also depends on other shards' parts (`rivals`),
    /// because those may have changed.
    fn has_the_same_parts(&self, now: &Parts) -> bool {
        self.chunk.rivals.is_none()
            && self.chunk.parts(self.source).eq(self.chunk.parts(now))
            && self.source.mutations == now.mutations
    }
}

impl<'a> Batch<'a> {
    fn all(record: &Rebuild, transfers: &'a [Transfer<'a>]) -> Vec<Self> {
        let batch = |groups: Range<usize>| {
            let transfers = transfers.iter().filter(|it| groups.contains(&it.group)).collect();
            Self { groups, transfers, read: Vec::new(), stored: Vec::new(), is_complete: true }
        };
        record.all_linked().into_iter().map(batch).filter(|it| !it.transfers.is_empty()).collect()
    }

    fn verdict(&self, groups: &[Group], method: &Method, after: &[Copier<'_>]) -> Verdict {
        let has_its_rows = |it: &&Transfer<'_>| it.chunk.is_intact(&after[it.group].source, method.unit);
        let is_intact = |at: usize| is_candidate_intact(&groups[at], method, after[at].parts().new);
        if !(self.is_complete
            && self.transfers.iter().all(has_its_rows)
            && self.groups.clone().all(is_intact))
        {
            Verdict::Overtaken
        } else if total(&self.read) == total(&self.stored) {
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

    /// Records the chunks as copied, and the candidate's new parts as verified.
    fn commit(&self, groups: &mut [Group], method: &Method, after: &[Copier<'_>]) {
        if self.begins_slices(groups) && self.groups.len() > 1 {
            set_checkpoint(groups);
        }
        for Transfer { group, source, chunk, .. } in &self.transfers {
            chunk.commit(&mut groups[*group], source, after[*group].parts().new);
        }
        if method.feed().is_some() {
            // A backfill keeps running totals of its checksums (the ledger) for the final comparison. The totals of groups that
            // exchange rows are only ever compared together, so all sums go to the first group.
            groups[self.groups.clone()].iter_mut().for_each(|group| _ = group.ledger.get_or_insert_default());
            let ledger = groups[self.groups.start].ledger.get_or_insert_default();
            ledger.fed.add(self.read.iter().flat_map(|it| &it.hours).map(|it| (it.hour, it.sum.hash)));
            ledger.results.add(self.stored.iter().flat_map(|it| &it.hours).map(|it| (it.hour, it.sum.hash)));
        }
        let is_slicing = groups.iter().any(|group| group.sliced.is_some());
        for at in self.groups.clone() {
            groups[at].accept_chunk(after[at].parts().new);
            groups[at].checkpoint.take_if(|_| !is_slicing);
        }
    }

    fn difference(&self, method: &Method, after: &[Copier<'_>], columns: &[String]) -> Finding {
        let Both { old: read, new: stored } =
            Both { old: &self.read, new: &self.stored }.map(|it| total(it).rows);
        let what = if read == stored && !columns.is_empty() {
            format!(" in {}", printable(&columns.join(", "), COLUMNS_BYTES_MAX))
        } else {
            String::new()
        };
        let likeliest = if !method.reads_the_target() {
            "the view's query may give other rows each time, as a JOIN with a changing table does; otherwise "
        } else if method.destination.crosses_shards() {
            "the weights or the shards may have changed during the rebalance; otherwise "
        } else {
            ""
        };
        let message = format!(
            "the candidate has other values than the target{what} on {}, also after a second copy ({} read, {stored} stored): {likeliest}look for a lossy codec, or a writer to the candidate",
            after[self.transfers[0].group].server.label,
            amount(read, "row"),
        );
        Rule::Y5.blocks(ErrorCode::RowCountMismatch, message)
    }
}
