//! The generated tables. A row's keys and its time of expiry follow from its id, so no change of keys splits or joins identities.

use crate::rebuild::trial::{Table, Trial};
use Engine::*;
use publication_e2e::Result;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// The month of a row is its id modulo this.
pub const MONTHS: u64 = 3;
/// The rows whose id is a multiple of this have expired long ago, and the others do not expire during a test.
pub const EXPIRED: u64 = 11;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Variant {
    Rebuild,
    Backfill,
    Rebalance,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Engine {
    Plain,
    Replacing,
    Versioned,
    WithTombstones,
    Summing,
    Aggregating,
    Collapsing,
    VersionedCollapsing,
}

const REBUILDS: [(Engine, Engine); 11] = [
    (Plain, Plain),
    (Versioned, Versioned),
    (Summing, Summing),
    (Plain, Versioned),
    (Replacing, Replacing),
    (Collapsing, Collapsing),
    (Plain, Plain),
    (Aggregating, Aggregating),
    (VersionedCollapsing, VersionedCollapsing),
    (WithTombstones, WithTombstones),
    (Versioned, Plain),
];
const BACKFILLS: [(Engine, Engine); 4] =
    [(Plain, Summing), (Plain, Plain), (Plain, Aggregating), (Plain, Versioned)];
const REBALANCES: [(Engine, Engine); 2] = [(Plain, Plain), (Versioned, Versioned)];

impl Engine {
    pub fn sql(self) -> &'static str {
        match self {
            Plain => "MergeTree",
            Replacing => "ReplacingMergeTree",
            Versioned => "ReplacingMergeTree(revision)",
            WithTombstones => "ReplacingMergeTree(revision, gone)",
            Summing => "SummingMergeTree(amount)",
            Aggregating => "AggregatingMergeTree",
            Collapsing => "CollapsingMergeTree(sign)",
            VersionedCollapsing => "VersionedCollapsingMergeTree(sign, revision)",
        }
    }

    pub fn sums(self) -> bool {
        matches!(self, Summing | Aggregating)
    }

    pub fn collapses(self) -> bool {
        matches!(self, Collapsing | VersionedCollapsing)
    }

    pub fn replaces(self) -> bool {
        matches!(self, Replacing | Versioned | WithTombstones)
    }

    pub fn columns(self) -> String {
        let values = match self {
            Summing => "amount Int64",
            Aggregating => {
                "amount SimpleAggregateFunction(sum, Int64), users AggregateFunction(uniqExact, UInt64)"
            }
            _ => "amount Int64, revision UInt64, gone UInt8, sign Int8, note Nullable(String)",
        };
        format!("id UInt64, account UInt32, day Date, expires DateTime('UTC'), {values}")
    }

    /// A query for whole rows, from tuples of an id, a revision and a sign.
    pub fn rows(self, tuples: &[(u64, u64, i8)]) -> String {
        let more = match self {
            Summing => "",
            Aggregating => ", initializeAggregation('uniqExactState', revision)",
            _ => ", revision, revision > 1 AND revision % 4 = 0, sign, nullIf(toString(revision % 3), '0')",
        };
        format!(
            "SELECT id, id % 7, addMonths(toDate('2026-01-05'), id % {MONTHS}), \
             toDateTime(if(id % {EXPIRED} = 0, '2020-01-01', '2099-01-01'), 'UTC') + id % 5 * 3600, 1 + id % 50 + revision{more} \
             FROM values('id UInt64, revision UInt64, sign Int8', {})",
            Vec::from_iter(tuples.iter().map(|it| format!("{it:?}"))).join(", ")
        )
    }
}

#[derive(Debug)]
pub struct Definition {
    pub engine: Engine,
    pub keys: String,
}

#[derive(Debug)]
pub struct Tables {
    pub variant: Variant,
    /// The table that is copied, which in a backfill is the view's source.
    pub old: Definition,
    pub new: Definition,
    pub has_ttl: bool,
    pub has_block_columns: bool,
}

impl Tables {
    /// The seeds take turns in the pairs of engines.
    pub fn generate(seed: u64, variant: Variant, random: &mut StdRng) -> Self {
        let pairs = match variant {
            Variant::Rebuild => &REBUILDS[..],
            Variant::Backfill => &BACKFILLS,
            Variant::Rebalance => &REBALANCES,
        };
        let (old, new) = pairs[seed as usize % pairs.len()];
        let has_ttl = variant != Variant::Backfill && random.random_bool(0.3);
        let has_block_columns = random.random_bool(0.5);
        let may_change_identity = variant != Variant::Rebalance || old == Plain;
        let old_partition = if random.random_bool(0.8) { "toYYYYMM(day)" } else { "tuple()" };
        let other_partition = *["account % 2", "toYear(day)"].choose(random).unwrap();
        let new_partition =
            if may_change_identity && random.random_bool(0.35) { other_partition } else { old_partition };
        let old_order = if may_change_identity && random.random_bool(0.3) { "id" } else { "id, account" };
        let define = |engine, partition, order| {
            let ttl = if has_ttl { " TTL expires" } else { "" };
            let mut keys =
                format!("PARTITION BY {partition} ORDER BY ({order}){ttl} SETTINGS index_granularity = 16");
            if has_block_columns {
                keys += ", enable_block_number_column = 1, enable_block_offset_column = 1";
            }
            if engine == WithTombstones {
                keys += ", allow_experimental_replacing_merge_with_cleanup = 1";
            }
            Definition { engine, keys }
        };
        let new_order =
            if variant == Variant::Backfill { "account, id, day, expires" } else { "account, id" };
        let (old, new) = (define(old, old_partition, old_order), define(new, new_partition, new_order));
        Self { variant, old, new, has_ttl, has_block_columns }
    }

    /// What the name of the copied table has after that of the target.
    pub fn source_suffix(&self) -> &'static str {
        if self.variant == Variant::Backfill { "_raw" } else { "" }
    }

    pub fn source(&self) -> String {
        format!("{{table}}{}", self.source_suffix())
    }

    /// The query of a backfill's view.
    pub fn view(&self) -> String {
        let values = match self.new.engine {
            Summing => "sum(amount) AS amount",
            Aggregating => "sum(amount) AS amount, uniqExactState(revision) AS users",
            _ => "amount, revision, gone, sign, note",
        };
        let groups = if self.new.engine.sums() { " GROUP BY id, account, day, expires" } else { "" };
        format!(
            "SELECT id, account, day, expires, {values} FROM {{table}}_raw WHERE id % {EXPIRED} != 0{groups}"
        )
    }

    /// Creates the tables, with these rows in the first shard. A backfill's view has not seen them.
    pub async fn create(&self, trial: &Trial<'_>, inserts: &[String]) -> Result<()> {
        let create = async |suffix, Definition { engine, keys }: &Definition| {
            trial
                .create_beside(suffix, Table { columns: &engine.columns(), engine: engine.sql(), keys })
                .await
        };
        create(self.source_suffix(), &self.old).await?;
        create("__pub_new", &self.new).await?;
        for rows in inserts {
            trial.sql(&format!("INSERT INTO {} {rows}", self.source())).await?;
        }
        let inlet = match self.variant {
            Variant::Rebuild => return Ok(()),
            Variant::Backfill => {
                create("", &self.new).await?;
                format!("MATERIALIZED VIEW {{table}}_view TO {{table}} AS {}", self.view())
            }
            Variant::Rebalance => format!(
                "TABLE {{table}}_all AS {{table}} ENGINE = Distributed(main, {{db}}, {}, id)",
                trial.target
            ),
        };
        trial.sql_everywhere(&format!("CREATE {inlet}")).await
    }
}
