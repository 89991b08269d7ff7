//! What a run does, and which servers and tables it has for that.

use super::table::{REPLICAS, partition_of};
use crate::support::build::{NEW, OLD, TARGET};
use crate::support::facts::table;
use publication_protocol::admission::activity::Forwarder;
use publication_protocol::observation::rebuild::Table;
use publication_protocol::record::rebuild::{Destination, Flow, Origin};
use publication_protocol::sql::parse::TableName;
use std::collections::BTreeSet;

/// A materialized view passes its rows to the target. It stores them only in a backfill.
pub const FEEDER: &str = "feed";
/// The feeder's number in the world.
pub const SOURCE: u64 = 3;
pub const VIEW: &str = "view";
/// It shards the target by the id.
pub const DISTRIBUTED: &str = "spread";
/// The number of replicas of each shard.
pub const TWO_SHARDS: &[u32] = &[REPLICAS as u32, 1];
const ONE_SHARD: &[u32] = &[REPLICAS as u32];
/// The view of a backfill leaves out the multiples of this.
const FILTERED: u64 = 7;
pub const NEW_QUERY: &str = "SELECT id, day FROM db.feed WHERE (id % 7) > 0";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Task {
    #[default]
    Rebuild,
    /// The same with `holdWriters`.
    HeldRebuild,
    /// The view is younger than some rows of its source.
    Backfill,
    /// The same on two shards, with a view that writes through the Distributed table.
    ForwardedBackfill,
    /// A backfill that gives the view another query for the same rows.
    ViewChange,
    /// The view has no `TO`, and gets the target as its table.
    Conversion,
    /// The second shard is younger than some rows, and than some queued inserts.
    Rebalance,
    /// Each replica has its own plain copy of the target, with its own clients.
    Union,
    /// The same on two shards, of which the second has only one copy.
    ShardedUnion,
}

pub fn shard_of_server(at: usize) -> usize {
    at / REPLICAS
}

impl Task {
    pub fn is_backfill(self) -> bool {
        matches!(self, Self::Backfill | Self::ForwardedBackfill | Self::ViewChange)
    }

    pub fn is_union(self) -> bool {
        matches!(self, Self::Union | Self::ShardedUnion)
    }

    /// Whether a Distributed table chooses the shard of each row.
    pub fn is_sharded(self) -> bool {
        matches!(self, Self::ForwardedBackfill | Self::Rebalance)
    }

    /// Whether each server has its own copy of this table.
    pub fn is_plain(self, table: u64) -> bool {
        self.is_union() && table != NEW
    }

    /// The number of replicas of each shard, if the tables have another UUID on each server.
    pub fn shards(self) -> Option<&'static [u32]> {
        match self {
            Self::Rebuild | Self::HeldRebuild | Self::Backfill | Self::ViewChange | Self::Conversion => None,
            Self::Union => Some(ONE_SHARD),
            Self::ForwardedBackfill | Self::Rebalance | Self::ShardedUnion => Some(TWO_SHARDS),
        }
    }

    pub fn servers(self) -> usize {
        self.shards().unwrap_or(ONE_SHARD).iter().sum::<u32>() as usize
    }

    /// The new table of a union or a conversion has the partition key of the old one.
    pub fn partition_of(self, table: u64, id: u64) -> usize {
        partition_of(if self.is_union() || self == Self::Conversion { OLD } else { table }, id)
    }

    /// The table whose rows are copied.
    pub fn copied(self) -> u64 {
        if self.is_backfill() { SOURCE } else { OLD }
    }

    /// Whether the target gets this row.
    pub fn keeps(self, id: u64) -> bool {
        !(self.is_backfill() && id.is_multiple_of(FILTERED))
    }

    /// Each shard gets rows of every partition.
    pub fn shard_of_row(self, id: u64) -> usize {
        if self.is_sharded() { id as usize / 4 % TWO_SHARDS.len() } else { 0 }
    }

    pub fn flow(self) -> Flow<BTreeSet<String>, TableName> {
        match self {
            Self::Rebuild | Self::HeldRebuild | Self::Conversion => Flow::PLAIN,
            Self::Backfill | Self::ForwardedBackfill | Self::ViewChange => {
                Flow { origin: Origin::Views(BTreeSet::new()), ..Flow::PLAIN }
            }
            Self::Rebalance => {
                Flow { destination: Destination::ByKey(table("db", DISTRIBUTED)), ..Flow::PLAIN }
            }
            Self::Union | Self::ShardedUnion => Flow { origin: Origin::Copies, ..Flow::PLAIN },
        }
    }

    /// The tables that store no rows. The views of a conversion differ between the servers, so they are not among them.
    pub fn passing_tables(self) -> Vec<Table> {
        if self == Self::Conversion {
            return Vec::new();
        }
        let to = if self.is_sharded() { DISTRIBUTED } else { TARGET };
        let filter = if self.is_backfill() { &format!(" WHERE (id % {FILTERED}) != 0") } else { "" };
        let view = Table {
            name: table("db", VIEW),
            uuid: VIEW.into(),
            engine: "MaterializedView".into(),
            create_query: format!(
                "CREATE MATERIALIZED VIEW db.{VIEW} TO db.{to} (`id` UInt64, `day` UInt8) AS SELECT id, day FROM db.{FEEDER}{filter}"
            ),
            ..Table::default()
        };
        [view].into_iter().chain(self.is_sharded().then(distributed)).collect()
    }

    pub fn forwarders(self) -> Vec<Forwarder> {
        let forwarder = |it: Table| {
            let clause = if it.name.table == VIEW { it.create_query } else { it.engine_full };
            Forwarder { name: it.name, clause }
        };
        self.passing_tables().into_iter().map(forwarder).collect()
    }
}

pub fn distributed() -> Table {
    let engine_full = format!("Distributed('c', 'db', '{TARGET}', intDiv(id, 4))");
    Table {
        name: table("db", DISTRIBUTED),
        uuid: DISTRIBUTED.into(),
        engine: "Distributed".into(),
        create_query: format!(
            "CREATE TABLE db.{DISTRIBUTED} (`id` UInt64, `day` UInt8) ENGINE = {engine_full}"
        ),
        engine_full,
        ..Table::default()
    }
}
