//! The row count and the sum of the row hashes of each part of one table. A part is read once, so the pause reads only new ones.
//! After a lightweight DELETE, only its masked rows are read.

use super::summed::{HourlySum, Summed};
use crate::driver::rebuild::copy::ReadRows;
use crate::driver::rebuild::failure::Failure;
use crate::driver::rebuild::port::{Comparison, Effort, Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::observation::mutation::is_only_masked;
use crate::observation::parts::{Part, Parts};
use crate::observation::rebuild::{Server, Table};
use crate::rebuild::chunks::chunk::{Size, scaled};
use crate::record::rebuild::Sum;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use std::collections::BTreeMap;

/// One statement reads at most this many parts.
const PARTS_MAX: usize = 500;
/// A throttled statement takes about this long.
const THROTTLED_SECONDS: u64 = 10;
/// After this time the copy gets its next round.
const TURN_MS: u64 = 2_000;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct PartSums {
    /// The key is the digest of a part's contents.
    parts: BTreeMap<Digest, Summed>,
    /// How often a part has changed while its slices were read. Larger slices get through between two changes.
    lost_slices: u32,
}

/// How far a turn of reading has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::driver::rebuild) enum Batch {
    /// It has asked for all parts that were left. A merge may have taken some of them away.
    Last,
    More,
    /// A part is still there, and the `rebuildUser` does not see all its rows.
    Hidden,
}

impl PartSums {
    /// Keeps what still holds for the parts that the table has now.
    pub(in crate::driver::rebuild) async fn follow(
        &mut self,
        port: &(impl Statements + Rows),
        server: &Server,
        table: &Table,
    ) -> Result<(), Finding> {
        let all = &table.parts;
        let is_new = |part: &Part| !self.parts.contains_key(&all.digest_of(part));
        let may_reuse = !self.parts.is_empty() && !table.may_have_patches();
        let finished = if may_reuse && all.list.iter().any(|it| it.is_masked && is_new(it)) {
            port.finished_mutations(&server.uuid, &table.name).await?
        } else {
            Vec::new()
        };
        let mut earlier = std::mem::take(&mut self.parts);
        let same = Vec::from_iter(all.list.iter().map(|part| earlier.remove(&all.digest_of(part))));
        self.lost_slices += u32::from(earlier.values().any(Summed::is_sliced));
        let by_place = |it: Summed| ((it.part.partition.clone(), it.part.min_block), it);
        let mut gone =
            BTreeMap::from_iter(earlier.into_values().filter(Summed::has_stored_sums).map(by_place));
        for (part, same) in all.list.iter().zip(same) {
            let before = gone.remove(&(part.partition.clone(), part.min_block)).filter(|it| {
                part.is_masked
                    && it.part.rows_id() == part.rows_id()
                    && is_only_masked(part, it.part.data_version(), &finished)
            });
            let summed = match (same, before) {
                (Some(same), _) => same.renamed(part),
                (None, Some(before)) => before.masked_as(part),
                (None, None) => Summed::unread(part),
            };
            self.parts.insert(all.digest_of(part), summed);
        }
        Ok(())
    }

    /// Takes over what the proofs of a backfill have read of the parts that the table still has.
    pub(super) fn take_in(&mut self, all: Vec<ReadRows>) {
        for read in all {
            self.parts.entry(read.part).and_modify(|summed| summed.go_on_with(&read));
        }
    }

    pub(super) fn each(&self) -> impl Iterator<Item = &Summed> + Clone {
        self.parts.values()
    }

    /// Checksums the remaining parts until the time is used up. Large parts are read in slices.
    /// It must [`follow`](Self::follow) the table first.
    pub(in crate::driver::rebuild) async fn read(
        &mut self,
        reader: &Reader<'_, impl Statements + Rows>,
        table: &Table,
        started_seconds: u64,
        limit: Size,
        effort: Effort,
    ) -> Result<Batch, Failure> {
        let (all, until_ms) = (&table.parts, reader.port.now().boot_ms + TURN_MS);
        let of_candidate = table.name == reader.method.mapping.new.name;
        let is_filtered = !of_candidate && reader.method.filter.is_some();
        let limit = self.adapted(limit, effort);
        let mut unread = self.unread(all);
        while let Some(&(first, offset)) = unread.first() {
            if reader.port.now().boot_ms > until_ms {
                return self.read_masked(reader, table, started_seconds, effort).await.map(|_| Batch::More);
            }
            let end = first.rows.min(offset.saturating_add(limit.rows_like(first).max(1)));
            let slice = (offset > 0 || end < first.rows).then_some(offset..end);
            let batch = if slice.is_some() { vec![first] } else { whole_parts(&unread, limit) };
            let names = batch.iter().map(|part| part.name.clone()).collect();
            let query = Comparison::Parts { of_candidate, names, offsets: slice.clone(), started_seconds };
            let found = reader.compare(query, effort).await?;
            unread.drain(..batch.len());
            for part in batch {
                let summed = self.parts.entry(all.digest_of(part)).or_insert_with(|| Summed::unread(part));
                if summed.take_in(slice.clone().unwrap_or(0..part.rows), &found, is_filtered) {
                    unread.splice(..0, summed.is_sliced().then_some((part, end)));
                } else if summed.is_missed_again() {
                    return Ok(Batch::Hidden);
                }
            }
        }
        self.lost_slices = 0;
        self.read_masked(reader, table, started_seconds, effort).await
    }

    /// Reads the masked rows of the parts whose other rows are known. The server reads only the granules that have any.
    async fn read_masked(
        &mut self,
        reader: &Reader<'_, impl Statements + Rows>,
        table: &Table,
        started_seconds: u64,
        effort: Effort,
    ) -> Result<Batch, Failure> {
        let of_candidate = table.name == reader.method.mapping.new.name;
        let is_filtered = !of_candidate && reader.method.filter.is_some();
        let mut lacking = Vec::from_iter(self.parts.values_mut().filter(|it| it.lacks_masked_rows()));
        let mut end = Batch::Last;
        for batch in lacking.chunks_mut(PARTS_MAX) {
            let names = batch.iter().map(|it| it.part.name.clone()).collect();
            let query = Comparison::Masked { of_candidate, names, started_seconds };
            // The limit would count every row of the mask.
            match reader.compare(query, Effort { bytes_per_second: None, ..effort }).await {
                Ok(found) => {
                    if batch
                        .iter_mut()
                        .any(|it| !it.take_in_masked(&found, is_filtered) && it.is_missed_again())
                    {
                        return Ok(Batch::Hidden);
                    }
                }
                Err(failure) if failure.error.is_transient() => return Err(failure),
                Err(_) => {
                    batch.iter_mut().for_each(|it| it.give_up_masked_rows());
                    end = Batch::More;
                }
            }
        }
        Ok(end)
    }

    fn adapted(&self, limit: Size, effort: Effort) -> Size {
        let throttled =
            effort.bytes_per_second.map_or(u64::MAX, |rate| rate.saturating_mul(THROTTLED_SECONDS));
        let adapted =
            |size: u64| size.saturating_mul(4_u64.saturating_pow(self.lost_slices)) >> effort.halvings;
        Size { rows: adapted(limit.rows), bytes: adapted(limit.bytes.min(throttled)) }
    }

    /// Each part with the offset of its first unread row.
    fn unread<'a>(&self, all: &'a Parts) -> Vec<(&'a Part, u64)> {
        let offset = |part: &Part| self.parts.get(&all.digest_of(part)).map_or(0, |it| it.offset);
        all.list
            .iter()
            .map(|part| (part, offset(part)))
            .filter(|(part, offset)| *offset < part.rows)
            .collect()
    }

    pub(super) fn unread_bytes(&self, all: &Parts) -> u64 {
        self.unread(all).iter().map(|(part, offset)| scaled(part.bytes, part.rows - offset, part.rows)).sum()
    }

    /// Gives `None` unless every part is read.
    pub(super) fn sums(&self, all: &Parts) -> Option<Vec<&HourlySum>> {
        let mut sums = Vec::new();
        for part in &all.list {
            sums.extend(self.parts.get(&all.digest_of(part))?.sums()?);
        }
        Some(sums)
    }

    /// Adds up the rows that expire from this hour on, if every part is read.
    pub(in crate::driver::rebuild) fn total(&self, all: &Parts, first_hour: u64) -> Option<Sum> {
        let lasting = self.sums(all)?.into_iter().filter(|it| it.hour >= first_hour);
        Some(lasting.fold(Sum::default(), |total, it| total.plus(it.sum)))
    }
}

/// The first part, and those after it that fit into the same statement.
fn whole_parts<'a>(unread: &[(&'a Part, u64)], limit: Size) -> Vec<&'a Part> {
    let (mut batch, mut size) = (Vec::new(), Size::default());
    for &(part, offset) in unread.iter().take(PARTS_MAX) {
        size = Size { rows: size.rows + part.rows, bytes: size.bytes + part.bytes };
        if !batch.is_empty() && (offset > 0 || size.rows > limit.rows || size.bytes > limit.bytes) {
            break;
        }
        batch.push(part);
    }
    batch
}
