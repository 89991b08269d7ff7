//! Computes the rows that each shard must have, and compares them with what a server has.

use super::verdict::Difference;
use publication_protocol::types::text::amount;
use serde::Serialize;
use std::collections::BTreeMap;
use std::ops::Range;

/// Every scratch table, view and dictionary has this column, and so has each copy that the operator makes. Nothing without it is dropped.
pub(crate) const MARK: &str = "certify_value";

/// These are the values of `id` and of [`MARK`].
pub(crate) type Row = (u64, u64);

/// The factor spreads a few hundred ids over the shards, even if those have large weights.
pub(crate) const SHARDING_KEY: &str = "id * 7919";
const SHARDING_FACTOR: u64 = 7919;

/// A range of ids. Their values repeat, and differ from those of every other version.
#[derive(Debug, Clone)]
pub(crate) struct Load {
    pub ids: Range<u64>,
    pub version: u64,
}

pub(crate) const OLD: Load = Load { ids: 0..300, version: 1 };
pub(crate) const NEW: Load = Load { ids: 100..500, version: 2 };

impl Load {
    pub(crate) fn rows(&self) -> Vec<Row> {
        self.ids.clone().map(|id| (id, id % 50 + self.version * 1000)).collect()
    }

    /// The server computes the same rows from this.
    pub(crate) fn query(&self) -> String {
        let (first, count, base) = (self.ids.start, self.count(), self.version * 1000);
        format!(
            "SELECT number AS id, toUInt64(number % 50 + {base}) AS certify_value FROM numbers({first}, {count})"
        )
    }

    pub(crate) fn count(&self) -> u64 {
        self.ids.end - self.ids.start
    }
}

/// A server, as it finds itself in `system.clusters`.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Server {
    #[serde(skip)]
    pub uuid: String,
    pub address: String,
    pub shard: u32,
    pub replica: u32,
    pub weight: u64,
    pub internal_replication: bool,
    pub version: String,
    pub timezone: String,
    pub database_engine: String,
}

/// Rows by the number of their shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Placed(BTreeMap<u32, Vec<Row>>);

impl Placed {
    /// Places each row as a Distributed table with [`SHARDING_KEY`] does.
    pub(crate) fn by_key(servers: &[Server], rows: impl IntoIterator<Item = Row>) -> Self {
        let weights = BTreeMap::from_iter(servers.iter().map(|it| (it.shard, it.weight)));
        let total: u64 = weights.values().sum();
        let mut placed = Self::default();
        for row in rows {
            let (stored, mut end) = ((row.0 * SHARDING_FACTOR).checked_rem(total).unwrap_or(0), 0);
            let shard = weights.iter().find(|(_, weight)| {
                end += **weight;
                stored < end
            });
            placed.add(shard.map_or(1, |(shard, _)| *shard), [row]);
        }
        placed
    }

    /// Gives each shard a run of ids, so that many rows are not where their key belongs.
    pub(crate) fn in_runs(servers: &[Server], rows: &[Row]) -> Self {
        let mut placed = Self::default();
        for (server, run) in servers.iter().zip(rows.chunks(rows.len().div_ceil(servers.len()))) {
            placed.add(server.shard, run.iter().copied());
        }
        placed
    }

    pub(crate) fn add(&mut self, shard: u32, rows: impl IntoIterator<Item = Row>) {
        self.0.entry(shard).or_default().extend(rows);
    }

    pub(crate) fn with(mut self, more: &Self) -> Self {
        more.0.iter().for_each(|(shard, rows)| self.add(*shard, rows.iter().copied()));
        self
    }

    pub(crate) fn of(&self, shard: u32) -> &[Row] {
        self.0.get(&shard).map_or(&[], Vec::as_slice)
    }

    /// The part of its shard's rows that is inserted on this server.
    pub(crate) fn share(&self, server: &Server, servers: &[Server]) -> Vec<Row> {
        let replicas = servers.iter().filter(|it| it.shard == server.shard);
        let before = replicas.clone().filter(|it| it.replica < server.replica).count();
        self.of(server.shard).iter().skip(before).step_by(replicas.count()).copied().collect()
    }

    /// What `SELECT id % 10, sum(certify_value) … GROUP BY 1` gives on each shard.
    pub(crate) fn totals(&self) -> Self {
        let of_shard = |rows: &[Row]| {
            let mut totals = BTreeMap::new();
            rows.iter().for_each(|(id, value)| *totals.entry(id % 10).or_default() += value);
            Vec::from_iter(totals)
        };
        Self(self.0.iter().map(|(shard, rows)| (*shard, of_shard(rows))).collect())
    }

    /// A row counts as often as it is there, so a doubled row is a difference.
    pub(crate) fn compare(&self, table: &str, server: &Server, found: &[Row]) -> Option<Difference> {
        let expected = self.of(server.shard);
        let mut surplus: BTreeMap<Row, i64> = BTreeMap::new();
        found.iter().for_each(|row| *surplus.entry(*row).or_default() += 1);
        expected.iter().for_each(|row| *surplus.entry(*row).or_default() -= 1);
        let described = [(-1, "missing"), (1, "unexpected")].into_iter().filter_map(|(sign, what)| {
            let mut rows = surplus.iter().filter(|(_, count)| count.signum() == sign);
            let count: i64 = rows.clone().map(|(_, count)| count.abs()).sum();
            rows.next().map(|((id, value), _)| format!("{count} {what}, such as ({id}, {value})"))
        });
        let described = Vec::from_iter(described);
        (!described.is_empty()).then(|| Difference {
            server: Some(server.address.clone()),
            expected: format!("{} in {table}", amount(expected.len(), "row")),
            found: format!("{}: {}", amount(found.len(), "row"), described.join("; ")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(shard: u32, replica: u32, weight: u64) -> Server {
        let [uuid, version, timezone, database_engine] = [const { String::new() }; 4];
        let address = format!("ch-{shard}-{replica}");
        Server {
            uuid,
            address,
            shard,
            replica,
            weight,
            internal_replication: true,
            version,
            timezone,
            database_engine,
        }
    }

    #[test]
    fn rows_follow_the_weights_of_the_shards() {
        let servers = [server(1, 1, 2), server(1, 2, 2), server(2, 1, 0), server(3, 1, 1)];
        let placed = Placed::by_key(&servers, OLD.rows());
        assert_eq!([1, 2, 3].map(|shard| placed.of(shard).len()), [200, 0, 100]);
        assert_eq!(servers.each_ref().map(|it| placed.share(it, &servers).len()), [100, 100, 0, 100]);
    }

    #[test]
    fn a_missing_a_doubled_and_a_changed_row_each_differ() {
        let server = server(1, 1, 1);
        let placed = Placed::by_key(std::slice::from_ref(&server), [(1, 5), (2, 6)]);
        let found = |rows: &[Row]| placed.compare("t", &server, rows).map(|it| it.found);
        assert_eq!(found(&[(2, 6), (1, 5)]), None);
        assert_eq!(found(&[(1, 5)]).unwrap(), "1 row: 1 missing, such as (2, 6)");
        assert_eq!(found(&[(1, 5), (1, 5), (2, 6)]).unwrap(), "3 rows: 1 unexpected, such as (1, 5)");
        let changed = "2 rows: 1 missing, such as (2, 6); 1 unexpected, such as (2, 7)";
        assert_eq!(found(&[(1, 5), (2, 7)]).unwrap(), changed);
    }
}
