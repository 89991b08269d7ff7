//! Decides which of the newest parts (the *tail*) of a busy partition are copied only once inserts are paused. These parts merge all
//! the time, and with some engines a merge of copied with uncopied rows forces the partition to be copied again (Y-2).

use super::unit::Unit;
use crate::observation::parts::{Ends, Parts};
use std::collections::BTreeMap;

/// A partition counts as written to for this long after its last insert.
const WRITTEN_MS: u64 = 60_000;
/// The initial size of the newest parts, in all busy partitions together, that are copied only once inserts are paused.
pub(crate) const BYTES: u64 = 16 << 20;

#[derive(Debug, Clone, Default)]
pub(crate) struct Tails {
    /// The block number at which each partition ended when `watch` was last called.
    ends: Option<Ends>,
    /// When each partition was last seen to grow.
    written_ms: BTreeMap<String, u64>,
    /// How often a merge has combined copied rows with uncopied ones, although the newest parts were held back. Each time, four times
    /// as much is held back.
    pub(crate) overruns: u32,
}

impl Tails {
    pub(crate) fn watch(&mut self, source: &Parts, now_ms: u64) {
        if let Some(before) = self.ends.replace(source.ends.clone()) {
            let grown = source.ends.iter().filter(|(id, end)| before.get(*id) < Some(end));
            self.written_ms.extend(grown.map(|(id, _)| (id.clone(), now_ms)));
        }
        self.written_ms.retain(|_, at_ms| now_ms < *at_ms + WRITTEN_MS);
    }

    /// Gives the block from which this partition is copied only once inserts are paused, or `None` if nothing is held back. `bytes` is
    /// the initial budget, which all busy partitions share.
    pub(crate) fn start(&self, source: &Parts, id: &str, unit: Unit, bytes: u64) -> Option<u64> {
        let room = match unit {
            _ if !self.written_ms.contains_key(id) => return None,
            Unit::Block => return None,
            Unit::Part => {
                (bytes / self.written_ms.len() as u64).saturating_mul(4_u64.saturating_pow(self.overruns))
            }
            Unit::Partition => u64::MAX,
        };
        source.newest_within(id, room)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::parts::PartFacts;

    #[test]
    fn a_partition_is_left_for_the_pause_until_it_has_been_quiet_for_a_minute() {
        let mut tails = Tails::default();
        for (now_ms, max_block, is_left) in
            [(0, 1, false), (10, 2, true), (60_009, 2, true), (60_010, 2, false)]
        {
            let mut table = Parts::default();
            let part = PartFacts { partition: "all".into(), rows: 1, ..PartFacts::default() };
            table.add(PartFacts { bytes: BYTES, ..part.clone() }, 0);
            table.add(PartFacts { min_block: 1, max_block, bytes: 7, ..part }, 1);
            tails.watch(&table, now_ms);
            let starts = [Unit::Block, Unit::Part, Unit::Partition]
                .map(|unit| tails.start(&table, "all", unit, BYTES));
            assert_eq!(starts, [None, is_left.then_some(1), is_left.then_some(0)], "at {now_ms} ms");
        }
    }
}
