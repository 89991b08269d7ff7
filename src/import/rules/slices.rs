//! What a run knows of one partition on one shard, and what it has to compare or copy next.
//!
//! A *slice* is the rows of the source's parts in a range of block numbers. The first slice is in the working table, and each later one
//! in a slice table, so a late row costs only a small copy. A small partition is one slice of all blocks.

use super::marks::{Blocks, Change, Mark};
use std::time::Duration;

/// Each slice is larger than all later ones together, so these suffice for half a terabyte. One is kept for the pause.
pub(in crate::import) const SLICES_MAX: usize = 16;

/// A partition on both sides at one moment.
pub(in crate::import) struct Sides {
    pub source: Mark,
    /// The working table comes first, and then the slice tables that exist.
    pub copies: Vec<Mark>,
}

impl Sides {
    pub(in crate::import) fn copy(&self, index: usize) -> Mark {
        self.copies.get(index).cloned().unwrap_or_default()
    }
}

/// What holds for all partitions of a table in one pass.
#[derive(Debug, Clone, Copy)]
pub(in crate::import) struct Rules {
    /// A partition of at most this size is copied whole, and no slice but the last is smaller.
    pub small_bytes: u64,
    pub expects_writes: bool,
    /// The engine combines no rows.
    pub keeps_rows: bool,
    pub may_lose_parts: bool,
}

/// One comparison, or one copy with its comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::import) struct Unit {
    /// It is the position of the slice.
    pub index: usize,
    pub blocks: Blocks,
}

const WHOLE: Unit = Unit { index: 0, blocks: Blocks::ALL };

#[derive(Debug)]
struct Slice {
    blocks: Blocks,
    /// It has the earlier slices' parts too, because a merge among copied blocks changes nothing.
    source: Mark,
    copy: Mark,
    /// From this time on, a TTL may delete one of its rows that hides or cancels a row of an earlier slice.
    expires_seconds: Option<i64>,
}

#[derive(Debug, Default)]
pub(in crate::import) struct Partition {
    slices: Vec<Slice>,
    /// So many slices are known to be equal. Only a comparison can tell about the others.
    proved: usize,
    /// The working table is known to differ. Without this and without slices, nothing is known.
    is_outdated: bool,
    /// Its slices could not be added, so it gets no others.
    is_whole: bool,
    /// This run has seen a write to it.
    pub is_busy: bool,
    /// It is how long this run took to copy the first slice, if it has.
    pub copy_time: Option<Duration>,
}

impl Partition {
    /// Discards the slices back to the last border that still holds, but keeps those that a comparison may yet prove.
    pub(in crate::import) fn review(&mut self, now: &Sides, rules: Rules) {
        let (mut of_copies, mut changes) = (Change::None, Vec::new());
        for (index, slice) in self.slices.iter_mut().enumerate() {
            let (source, copy) = (now.source.within(slice.blocks.with_earlier()), now.copy(index));
            of_copies = of_copies.max(copy.change_since(&slice.copy, rules.keeps_rows));
            let of_source = source.change_since(&slice.source, rules.keeps_rows);
            if of_copies == Change::None {
                slice.copy = copy;
            }
            if of_source == Change::None {
                slice.source = source.may_lose_parts(rules.may_lose_parts);
            }
            changes.push(of_source.max(of_copies));
        }
        self.is_busy |= changes.last() == Some(&Change::Written);
        self.proved = changes.iter().rposition(|it| *it == Change::None).map_or(0, |last| last + 1);
        let unclear = changes[self.proved..].iter().take_while(|it| **it == Change::Unclear).count();
        if self.proved + unclear < self.slices.len() {
            self.keep(self.proved + unclear);
        }
        self.is_busy |= !self.slices.is_empty() && !self.is_covered(&now.source);
    }

    fn keep(&mut self, count: usize) {
        self.slices.truncate(count);
        self.proved = self.proved.min(count);
        self.is_outdated = count == 0;
    }

    fn rest(&self) -> Blocks {
        self.slices.last().map_or(Blocks::ALL, |it| it.blocks.later())
    }

    /// Whether its slices have all blocks, proved or not.
    pub(in crate::import) fn is_covered(&self, source: &Mark) -> bool {
        !self.slices.is_empty() && source.within(self.rest()).rows() == 0
    }

    pub(in crate::import) fn is_equal(&self, source: &Mark) -> bool {
        self.is_covered(source) && !self.has_doubts()
    }

    pub(in crate::import) fn has_doubts(&self) -> bool {
        self.proved < self.slices.len()
    }

    /// Gives the source's parts that are not known to be in the copy.
    pub(in crate::import) fn unproved(&self, source: &Mark) -> Mark {
        source.within(self.slices[..self.proved].last().map_or(Blocks::ALL, |it| it.blocks.later()))
    }

    pub(in crate::import) fn slices(&self) -> usize {
        self.slices.len()
    }

    pub(in crate::import) fn is_small(&self, source: &Mark, rules: Rules) -> bool {
        self.is_whole || source.bytes() <= rules.small_bytes
    }

    /// Gives the comparisons that may spare a copy. Of those for one slice, the first that is equal counts.
    pub(in crate::import) fn doubts(&self, now: &Sides, rules: Rules) -> Vec<Unit> {
        let is_small = self.is_small(&now.source, rules);
        if self.is_outdated || (is_small && self.slices.len() > 1) {
            return Vec::new();
        }
        if !self.slices.is_empty() {
            let unclear = self.slices.iter().enumerate().skip(self.proved);
            return unclear.map(|(index, it)| Unit { index, blocks: it.blocks }).collect();
        }
        if is_small {
            return vec![WHOLE];
        }
        // An earlier run has copied some first parts, and most likely those that have as many rows as the working table.
        let (copied, mut rows) = (now.copy(0).rows(), 0);
        let distances = now.source.each_part().map(|(last, part)| {
            rows += part.rows();
            (rows.abs_diff(copied), last)
        });
        let mut borders = Vec::from_iter(distances.min().map(|(_, last)| last));
        borders.push(now.source.last_block());
        borders.dedup();
        borders.into_iter().map(|last| Unit { index: 0, blocks: Blocks { last, ..Blocks::ALL } }).collect()
    }

    /// Discards the slices that no comparison has proved.
    pub(in crate::import) fn drop_doubts(&mut self) {
        self.keep(self.proved);
    }

    /// Gives the slices to copy. It discards those that they replace.
    pub(in crate::import) fn cut(&mut self, source: &Mark, rules: Rules) -> Vec<Unit> {
        if self.is_small(source, rules) {
            self.keep(0);
            return vec![WHOLE];
        }
        let count_max = SLICES_MAX - usize::from(rules.expects_writes);
        self.keep(self.worth_keeping(source, rules, count_max));
        let (rest, mut units) = (source.within(self.rest()), Vec::new());
        let mut next = Unit { index: self.slices.len(), blocks: self.rest() };
        if rules.expects_writes && (self.is_busy || source.is_recent()) {
            // A merge combines parts of similar sizes, so a border behind large parts lasts long.
            let (mut taken, mut left) = (0, rest.bytes());
            for (last, part) in rest.each_part() {
                (taken, left) = (taken + part.bytes(), left - part.bytes());
                if taken > left.max(rules.small_bytes) && left > 0 && next.index + 1 < count_max {
                    let blocks = Blocks { last, ..next.blocks };
                    units.push(Unit { blocks, ..next });
                    (next, taken) = (Unit { index: next.index + 1, blocks: blocks.later() }, 0);
                }
            }
        }
        units.push(Unit { blocks: Blocks { last: rest.last_block(), ..next.blocks }, ..next });
        units
    }

    /// A later slice that is no larger than what follows it is copied again with that, so that slice tables stay few.
    fn worth_keeping(&self, source: &Mark, rules: Rules, count_max: usize) -> usize {
        let mut kept = self.slices.len();
        for count in (1..kept).rev().filter(|it| source.has_border_after(self.slices[it - 1].blocks.last)) {
            let last = Blocks { after: self.slices[count - 1].blocks.last, ..self.slices[kept - 1].blocks };
            let is_large =
                source.within(last).bytes() > source.within(last.later()).bytes().max(rules.small_bytes);
            if kept < count_max && (is_large || !rules.expects_writes) {
                break;
            }
            kept = count;
        }
        if kept < count_max { kept } else { 0 }
    }

    /// Notes that a slice was equal. `source` and `copy` are from before the comparison, and `now` from after it.
    /// A merge across a border hides parts from both reads, or shows both too many, so the comparison then proves nothing.
    pub(in crate::import) fn prove(&mut self, proof: Proof, source: &Mark, now: &Mark, rules: Rules) {
        let Proof { unit: Unit { index, blocks }, copy, expires_seconds } = proof;
        if index != self.proved || !now.has_border_after(blocks.after) || !now.has_border_after(blocks.last) {
            return;
        }
        let source = source.within(blocks.with_earlier()).may_lose_parts(rules.may_lose_parts);
        let slice = Slice { blocks, source, copy, expires_seconds };
        match self.slices.get_mut(index) {
            Some(old) => *old = Slice { expires_seconds: old.expires_seconds, ..slice },
            None => self.slices.push(slice),
        }
        (self.proved, self.is_outdated) = (index + 1, false);
    }

    /// Whether a slice table may have deleted such a row by this time.
    pub(in crate::import) fn may_lose_a_row(&self, by_seconds: i64) -> bool {
        self.slices.iter().any(|it| it.expires_seconds.is_some_and(|seconds| seconds <= by_seconds))
    }

    /// Leaves a partition of which nothing is known, and gives this one. Call it before its slices are added.
    pub(in crate::import) fn forget(&mut self) -> Self {
        std::mem::replace(self, Self { is_whole: true, ..Self::default() })
    }

    /// Gives the partition as one slice, if the working table has gained exactly the parts of the later ones, whose checksums
    /// are `gained`. A server silently skips a part that equals one which it has attached before.
    pub(in crate::import) fn joined(mut self, before: &Sides, after: &Sides, gained: &[u64]) -> Option<Self> {
        let surplus = (1..self.slices.len()).try_fold(gained, |rest, index| {
            // A slice table may have merged in the meantime.
            [before, after].iter().find_map(|sides| rest.strip_prefix(&sides.copy(index).checksums()[..]))
        })?;
        let is_proved = surplus.is_empty() && !self.has_doubts();
        let Slice { blocks, source, .. } = self.slices.pop().filter(|_| is_proved)?;
        let slice =
            Slice { blocks: blocks.with_earlier(), source, copy: after.copy(0), expires_seconds: None };
        Some(Self { slices: vec![slice], proved: 1, ..self })
    }
}

/// A comparison that was equal.
pub(in crate::import) struct Proof {
    pub unit: Unit,
    pub copy: Mark,
    pub expires_seconds: Option<i64>,
}

#[cfg(test)]
mod tests {
    use super::super::marks::tests::mark;
    use super::*;

    const RULES: Rules =
        Rules { small_bytes: 4, expects_writes: true, keeps_rows: false, may_lose_parts: false };
    const FIRST: &str = "1_50_3_0_1_500 51_80_3_0_2_300 81_90_2_0_3_100 91_95_1_0_4_50 96_96_0_0_5_10";

    fn sides(source: &str) -> Sides {
        let copies = (0..SLICES_MAX).map(|index| mark(&format!("0_0_0_0_{index}_1"), false));
        Sides { source: mark(source, false), copies: copies.collect() }
    }

    /// Copies what the partition lacks, while the source goes from `before` to `after`. Gives the last block of each copied slice.
    fn copy(partition: &mut Partition, before: &str, after: &str, rules: Rules) -> Vec<i64> {
        let (before, after) = (sides(before), sides(after));
        partition.review(&before, rules);
        let units = partition.cut(&before.source, rules);
        for unit in &units {
            let proof = Proof { unit: *unit, copy: before.copy(unit.index), expires_seconds: None };
            partition.prove(proof, &before.source, &after.source, rules);
        }
        partition.review(&after, rules);
        units.iter().map(|it| it.blocks.last).collect()
    }

    fn copied() -> Partition {
        let mut partition = Partition::default();
        assert_eq!(copy(&mut partition, FIRST, FIRST, RULES), [50, 80, 90, 95, 96]);
        partition
    }

    #[test]
    fn a_change_discards_the_slices_back_to_the_last_border_that_holds() {
        let with = |old: &str, new: &str| FIRST.replace(old, new);
        for (now, proved, slices) in [
            (with("", ""), 5, 5),
            // Merges among copied blocks.
            (with("1_50_3_0_1_500 51_80_3_0_2_300", "1_80_4_0_9_800"), 5, 5),
            ("1_96_4_0_9_960".to_owned(), 5, 5),
            // Merges of copied with new blocks.
            (with("96_96_0_0_5_10", "96_97_1_0_9_20"), 4, 4),
            (with("81_90_2_0_3_100 91_95_1_0_4_50 96_96_0_0_5_10", "81_97_3_0_9_170"), 2, 2),
            ("1_97_4_0_9_970".to_owned(), 0, 0),
            // A mutation with an effect, a lost part and a patch.
            (with("81_90_2_0_3_100", "81_90_2_97_9_99"), 2, 5),
            (with("91_95_1_0_4_50", ""), 3, 5),
            (with("96_96", "p0_0_0_97_9_1 96_96"), 0, 0),
        ] {
            let mut partition = copied();
            partition.review(&sides(&now), RULES);
            assert_eq!((partition.proved, partition.slices()), (proved, slices), "{now}");
        }
    }

    #[test]
    fn a_block_that_commits_late_discards_its_slice() {
        let (mut partition, before) = (Partition::default(), "1_50_3_0_1_500 52_52_0_0_2_10");
        copy(&mut partition, before, before, RULES);
        partition.review(&sides("1_50_3_0_1_500 51_51_0_0_3_1 52_52_0_0_2_10"), RULES);
        assert_eq!(partition.slices(), 1);
    }

    #[test]
    fn a_merge_across_a_border_during_the_copy_proves_nothing() {
        let mut partition = copied();
        // Both reads of the new slice would find nothing, and the merged part has only blocks that then count as copied.
        let merged = FIRST.replace("96_96_0_0_5_10", "96_97_1_0_9_11");
        let paused = Rules { expects_writes: false, ..RULES };
        assert_eq!(copy(&mut partition, &format!("{FIRST} 97_97_0_0_6_1"), &merged, paused), [97]);
        assert!(partition.slices() == 4 && !partition.is_covered(&mark(&merged, false)));
    }

    #[test]
    fn slices_stay_few_and_the_pause_copies_only_new_blocks() {
        let (mut partition, mut source) = (copied(), FIRST.to_owned());
        for block in 97..400 {
            source += &format!(" {block}_{block}_0_0_{block}_5");
            copy(&mut partition, &source, &source, RULES);
            assert!(partition.is_equal(&mark(&source, false)) && partition.slices() < SLICES_MAX);
        }
        let (count, source) = (partition.slices(), source + " 400_400_0_0_400_5000");
        copy(&mut partition, &source, &source, Rules { expects_writes: false, ..RULES });
        assert_eq!(partition.slices(), count + 1);
    }

    #[test]
    fn slices_count_as_added_only_with_every_part() {
        let now = sides(FIRST);
        for (gained, is_joined) in [(&[1, 2, 3, 4][..], true), (&[1, 2, 4], false), (&[1, 2, 3, 4, 9], false)]
        {
            assert_eq!(copied().joined(&now, &now, gained).is_some(), is_joined, "{gained:?}");
        }
    }
}
