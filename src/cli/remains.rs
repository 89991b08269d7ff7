//! Tells from a table's parts whether it still has the rows of its last publication. `RESTORE` into an existing table changes its
//! rows, but not its UUID (C-15).

use crate::api::ClusterPublicationStatus;
use crate::clickhouse::catalog::remains::Remains;
use publication_protocol::types::text::amount;
use std::collections::BTreeMap;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// Nothing speaks of a change.
    Kept,
    /// It has other parts or another number of rows, which has many harmless causes too.
    Changed,
    /// It has no part from that time, and lacks its first blocks. That is a proof if it had those when it was published.
    Emptied,
}

/// A Unix time by which the publication's parts were written. It is 0 for an object that was created again after its publication.
pub(super) fn published_by(status: &ClusterPublicationStatus) -> i64 {
    let ended = status.completion_time.as_ref().filter(|_| status.dispatch_time.is_some());
    ended.map_or(0, |time| time.0.as_second())
}

/// What a table has now, beside the number of rows that its publication has counted.
pub(super) struct Comparison {
    pub(super) fate: Fate,
    rows: u64,
    published_rows: Option<u64>,
}

impl Comparison {
    pub(super) fn of(servers: &[Remains], published_rows: Option<i64>) -> Self {
        // The other replicas may still be fetching.
        let mut by_size = Vec::from_iter(servers);
        by_size.sort_by_key(|it| it.row_count);
        let fullest = BTreeMap::from_iter(by_size.into_iter().map(|it| (&it.copy, it)));
        let rows = fullest.values().map(|it| it.row_count).sum();
        let published_rows = published_rows.map(i64::unsigned_abs);
        let has_other_count = published_rows.is_some_and(|it| it != rows);
        let has_gap = fullest.values().any(|it| it.has_gap) || (rows == 0 && has_other_count);
        let may_remain =
            servers.is_empty() || servers.iter().any(|it| it.has_older_part || it.may_lose_parts);
        let fate = if has_gap && !may_remain {
            Fate::Emptied
        } else if has_gap || has_other_count {
            Fate::Changed
        } else {
            Fate::Kept
        };
        Self { fate, rows, published_rows }
    }

    /// Words a fate other than [`Fate::Kept`].
    pub(super) fn doubt(&self, table: &str) -> String {
        let sign = match self.published_rows.filter(|it| *it != self.rows) {
            Some(published) => {
                format!("it has {}, and was published with {published}", amount(self.rows, "row"))
            }
            None => "it has other parts than were published".to_owned(),
        };
        format!(
            "cannot tell whether {table} still has the published rows: {sign}. Inserts, merges, deletes or a TTL can explain that, and so can a RESTORE into it"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: C-15
    #[test]
    fn only_a_table_without_a_trace_of_its_first_parts_counts_as_emptied() {
        let merged = |row_count| Remains {
            copy: "/shard".to_owned(),
            row_count,
            has_older_part: false,
            has_gap: false,
            may_lose_parts: false,
        };
        let refilled = |row_count| Remains { has_gap: true, ..merged(row_count) };
        let of_other_shard = Remains { copy: "/other".to_owned(), has_older_part: true, ..merged(2) };
        for (servers, fate) in [
            (vec![merged(5), refilled(2)], Fate::Kept),
            (vec![merged(6)], Fate::Changed),
            (vec![Remains { may_lose_parts: true, ..refilled(3) }], Fate::Changed),
            (vec![refilled(3), of_other_shard], Fate::Changed),
            (vec![], Fate::Changed),
            (vec![refilled(5)], Fate::Emptied),
            (vec![merged(0)], Fate::Emptied),
        ] {
            assert_eq!(Comparison::of(&servers, Some(5)).fate, fate, "{servers:?}");
        }
    }
}
