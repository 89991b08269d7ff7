//! Uses the TTL deadlines that ClickHouse stores with each part to tell expired rows from lost ones (Y-8, Y-15).

use crate::observation::parts::{Part, PartFacts, Parts, RowsId};
use crate::record::rebuild::ExpiringPart;

/// At the switch, the Keeper record lists the old table's parts that expire within this time, so that their removal is not taken for
/// data loss.
const SEALED_SECONDS: u64 = 86_400;
/// The Keeper record lists at most this many expiring parts, for all shards together.
const SEALED_PARTS_MAX: usize = 1_000;

/// Whether the server keeps a row of this part beyond the deadline that the table's TTL gives it. That happens after the TTL was
/// added or shortened with `materialize_ttl_after_modify = 0`.
pub(crate) fn keeps_longer(part: &Part, deadline_seconds: u64) -> bool {
    part.first_expiry_seconds == 0 || deadline_seconds < part.first_expiry_seconds
}

/// Chooses the parts that a TTL will soon drop, the earliest first, for the Keeper record to list at the switch. `groups` is the number
/// of shards that share the room in the record.
pub(crate) fn expiring_parts(table: &Parts, now_seconds: u64, groups: usize) -> Vec<ExpiringPart> {
    let mut parts = Vec::new();
    for part in table.list.iter().filter(|it| (1..now_seconds + SEALED_SECONDS).contains(&it.expires_seconds))
    {
        parts.push(ExpiringPart {
            partition: part.partition.clone(),
            part: part.rows_id(),
            mutation: table.mutations.get(&part.partition).copied(),
            expires_seconds: part.expires_seconds,
        });
    }
    parts.sort_by_key(|it| it.expires_seconds);
    parts.truncate(SEALED_PARTS_MAX / groups);
    parts
}

/// Gives the table's parts, plus those in `sealed` that are gone and whose TTL deadline has passed. The result can be compared with the
/// parts at the switch.
pub(crate) fn with_expired_parts(table: &Parts, sealed: &[ExpiringPart], now_seconds: u64) -> Parts {
    let mut all = table.clone();
    for ExpiringPart { partition, part, mutation, expires_seconds } in sealed {
        let RowsId { min_block, max_block, rows } = *part;
        if *expires_seconds <= now_seconds && table.within(partition, &(min_block..max_block + 1)).is_empty()
        {
            let part = PartFacts {
                partition: partition.clone(),
                min_block,
                max_block,
                rows,
                ..PartFacts::default()
            };
            all.add(part, mutation.unwrap_or(min_block));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a table from parts, each given as its partition, its block number and the time at which it expires.
    fn table(parts: &[(&str, u64, u64)]) -> Parts {
        let mut table = Parts::default();
        for &(id, block, expires_seconds) in parts {
            let partition = id.to_owned();
            table.add(
                PartFacts {
                    partition,
                    min_block: block,
                    max_block: block,
                    rows: 5,
                    expires_seconds,
                    ..PartFacts::default()
                },
                9,
            );
        }
        table
    }

    // proves: Y-8
    #[test]
    fn only_a_part_whose_ttl_has_ended_may_be_gone() {
        let (day, first, lasting) = (("day", 1, 100), ("month", 1, 200), ("month", 2, 900_000));
        let sealed = table(&[day, first, lasting]);
        let expiring = expiring_parts(&sealed, 50, 1);
        for (parts, now_seconds, is_same) in [
            (&[first, lasting][..], 100, true),
            (&[first, lasting], 99, false),
            (&[lasting], 200, true),
            (&[day, first], 200, false),
            (&[("day", 2, 100), first, lasting], 200, false),
        ] {
            let now = with_expired_parts(&table(parts), &expiring, now_seconds);
            assert_eq!(now.version(false) == sealed.version(false), is_same, "{parts:?} at {now_seconds}");
        }
    }
}
