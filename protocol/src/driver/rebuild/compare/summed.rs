//! The row count and the sum of the row hashes of one part, as far as it is read.

use crate::driver::rebuild::copy::ReadRows;
use crate::driver::rebuild::port::Reading;
use crate::observation::parts::Part;
use crate::record::rebuild::Sum;
use std::ops::Range;

/// The rows of a part that come from one partition of the target, and expire in one hour.
#[derive(Debug, Clone)]
pub(in crate::driver::rebuild) struct HourlySum {
    pub(super) partition: String,
    pub(super) hour: u64,
    pub(super) sum: Sum,
}

/// What is known of the rows that lightweight DELETEs hide in a part.
#[derive(Debug, Clone)]
enum Masked {
    /// These are their sums.
    Known(Box<[HourlySum]>),
    /// The part's sums are right, and these rows are not read yet.
    Unread,
    /// The part's sums count all its stored rows, so these rows have yet to be taken off.
    Included,
    /// A query cannot evaluate them.
    Unreadable,
}

#[derive(Debug, Clone)]
pub(super) struct Summed {
    pub(super) part: Part,
    /// The first row that is not read.
    pub(super) offset: u64,
    sums: Vec<HourlySum>,
    masked: Masked,
    /// A query has not seen all its rows under this name.
    missed_as: Option<String>,
}

impl Summed {
    pub(super) fn unread(part: &Part) -> Self {
        let masked = if part.is_masked { Masked::Unread } else { Masked::Known(Box::default()) };
        Self { part: part.clone(), offset: 0, sums: Vec::new(), masked, missed_as: None }
    }

    /// A mutation renames the parts that it does not change.
    pub(super) fn renamed(self, part: &Part) -> Self {
        Self { part: part.clone(), ..self }
    }

    /// Notes that a query has not seen all its rows. A merge explains that only once for each name.
    pub(super) fn is_missed_again(&mut self) -> bool {
        self.missed_as.replace(self.part.name.clone()).as_ref() == Some(&self.part.name)
    }

    pub(super) fn is_sliced(&self) -> bool {
        (1..self.part.rows).contains(&self.offset)
    }

    /// Gives `None` unless all is read.
    pub(super) fn sums(&self) -> Option<&[HourlySum]> {
        (self.offset == self.part.rows && !matches!(self.masked, Masked::Included)).then_some(&self.sums)
    }

    /// Whether only its masked rows are left to read.
    pub(super) fn lacks_masked_rows(&self) -> bool {
        self.offset == self.part.rows && matches!(self.masked, Masked::Unread | Masked::Included)
    }

    /// Whether the sums of all its stored rows are known, which hold after any lightweight DELETE.
    pub(super) fn has_stored_sums(&self) -> bool {
        self.offset == self.part.rows && matches!(self.masked, Masked::Known(_) | Masked::Included)
    }

    /// Keeps the sums of the stored rows for the same part with more masked rows.
    pub(super) fn masked_as(mut self, part: &Part) -> Self {
        if let Masked::Known(masked) = std::mem::replace(&mut self.masked, Masked::Included) {
            masked.iter().for_each(|it| add(&mut self.sums, &it.partition, it.hour, it.sum));
        }
        self.renamed(part)
    }

    /// It is false, and takes nothing, unless the query has seen each of these rows. With a filter it counts only the first.
    pub(super) fn take_in(&mut self, offsets: Range<u64>, answer: &[Reading], is_filtered: bool) -> bool {
        let Some(found) = self.sums_in(answer, if is_filtered { 1 } else { offsets.end - offsets.start })
        else {
            return false;
        };
        self.offset = offsets.end;
        self.sums.reserve_exact(found.len().saturating_sub(self.sums.len()));
        found.iter().for_each(|it| add(&mut self.sums, &it.partition, it.hour, it.sum));
        true
    }

    /// The same for the answer about its masked rows.
    pub(super) fn take_in_masked(&mut self, answer: &[Reading], is_filtered: bool) -> bool {
        let Some(found) = self.sums_in(answer, if is_filtered { 1 } else { self.part.rows }) else {
            return false;
        };
        if matches!(self.masked, Masked::Included) {
            found.iter().for_each(|it| add(&mut self.sums, &it.partition, it.hour, it.sum.negated()));
        }
        self.masked = Masked::Known(found.into());
        true
    }

    /// Adds these rows if they are the next ones.
    pub(super) fn go_on_with(&mut self, read: &ReadRows) {
        if self.offset == read.offsets.start {
            self.offset = read.offsets.end;
            for (hour, sum) in &read.by_hour {
                add(&mut self.sums, &self.part.partition, *hour, *sum);
            }
        }
    }

    /// A row that was deleted before the copy need not fit the candidate's types.
    pub(super) fn give_up_masked_rows(&mut self) {
        if matches!(self.masked, Masked::Included) {
            *self = Self::unread(&self.part);
        }
        self.masked = Masked::Unreadable;
    }

    fn sums_in(&self, answer: &[Reading], stored_rows: u64) -> Option<Vec<HourlySum>> {
        let own = answer.iter().filter(|it| it.part == self.part.name);
        let sum = |it: &Reading| HourlySum {
            partition: it.partition.clone(),
            hour: it.hour,
            sum: Sum { rows: it.rows, hash: it.hash },
        };
        let has_seen_all = own.clone().map(|it| it.stored).sum::<u64>() == stored_rows;
        has_seen_all.then(|| own.filter(|reading| reading.rows > 0).map(sum).collect())
    }
}

fn add(sums: &mut Vec<HourlySum>, partition: &str, hour: u64, sum: Sum) {
    match sums.binary_search_by_key(&(partition, hour), |it| (&it.partition, it.hour)) {
        Ok(at) => sums[at].sum = sums[at].sum.plus(sum),
        Err(at) => sums.insert(at, HourlySum { partition: partition.to_owned(), hour, sum }),
    }
}
