//! Y-2: the newest parts of the partitions that get inserts. They merge all the time, so where a merge of copied with uncopied
//! rows would void the partition, they are left for the pause.

use super::unit::Unit;
use crate::observation::parts::{Ends, Parts};
use std::collections::BTreeMap;

/// A partition counts as written to for this long after its last insert.
const WRITTEN_MS: u64 = 60_000;
/// At first, so much of all tails together is left for the pause.
pub(crate) const BYTES: u64 = 16 << 20;

#[derive(Debug, Clone, Default)]
pub(crate) struct Tails {
    /// At the last look.
    ends: Option<Ends>,
    /// When each partition was last seen to grow.
    written_ms: BTreeMap<String, u64>,
    /// How often a merge has reached below the tails all the same. Each time they get four times as long.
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

    /// The first block of a partition that is left for the pause. At first, all that is left has up to `bytes`.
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
