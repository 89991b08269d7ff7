//! The generated tables. A row's keys and its time of expiry follow from its id, so no change of keys splits or joins identities.

use crate::rebuild::trial::{Table, Trial};
use Engine::*;
use publication_e2e::Result;
use rand::RngExt;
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
    Replicate,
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

/// What the two engines do not say of a backfill or a rebalance.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    Simple,
    /// The view groups its rows, although the table does not merge the groups.
    Grouped,
    /// The view reads its source in both branches of a UNION ALL.
    Union,
    /// The view writes through a Distributed table.
    Forwarded,
    /// The rows of a CollapsingMergeTree are cancelled on another shard than their own.
    SplitKey,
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
const REPLICATES: [(Engine, Engine); 7] = [
    (Plain, Plain),
    (Versioned, Versioned),
    (Summing, Summing),
    (VersionedCollapsing, VersionedCollapsing),
    (Plain, Plain),
    (Aggregating, Aggregating),
    (WithTombstones, WithTombstones),
];
/// After so many seeds with the pairs above, each of those below has one.
const COMMON_TURNS: usize = 8;
const RARER_BACKFILLS: [(Engine, Engine, Shape); 8] = [
    (Plain, Plain, Shape::Grouped),
    (Plain, Summing, Shape::Union),
    (Summing, Summing, Shape::Simple),
    (Aggregating, Aggregating, Shape::Simple),
    (Versioned, Versioned, Shape::Simple),
    (WithTombstones, WithTombstones, Shape::Simple),
    (Plain, Plain, Shape::Forwarded),
    (Plain, Summing, Shape::Forwarded),
];
const RARER_REBALANCES: [(Engine, Engine, Shape); 8] = [
    (Aggregating, Aggregating, Shape::Simple),
    (Summing, Summing, Shape::Simple),
    (Replacing, Replacing, Shape::Simple),
    (VersionedCollapsing, VersionedCollapsing, Shape::Simple),
    (Collapsing, Collapsing, Shape::Simple),
    (Collapsing, Collapsing, Shape::SplitKey),
    (Summing, Summing, Shape::Simple),
    (Replacing, Replacing, Shape::Simple),
];

impl Variant {
    /// The old engine, the new one and the shape whose turn this seed is.
    fn turn(self, seed: u64) -> (Engine, Engine, Shape) {
        let (common, rarer) = match self {
            Self::Rebuild => (&REBUILDS[..], &[][..]),
            Self::Backfill => (&BACKFILLS[..], &RARER_BACKFILLS[..]),
            Self::Rebalance => (&REBALANCES[..], &RARER_REBALANCES[..]),
            Self::Replicate => (&REPLICATES[..], &[][..]),
        };
        let (old, new) = common[seed as usize % common.len()];
        let turn = seed as usize % (COMMON_TURNS + rarer.len());
        turn.checked_sub(COMMON_TURNS).map_or((old, new, Shape::Simple), |at| rarer[at])
    }
}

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
        format!(
            "id UInt64, account UInt32, day Date, expires DateTime('UTC'), {values}, INDEX accounts account TYPE set(0)"
        )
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
    pub shape: Shape,
    /// The table that is copied, which in a backfill is the view's source.
    pub old: Definition,
    pub new: Definition,
    pub has_ttl: bool,
    pub has_block_columns: bool,
}

impl Tables {
    pub fn generate(seed: u64, variant: Variant, random: &mut StdRng) -> Self {
        let (old, new, shape) = variant.turn(seed);
        let has_ttl = variant != Variant::Backfill && random.random_bool(0.3);
        let has_block_columns = random.random_bool(0.5);
        let may_change_identity = variant == Variant::Rebuild || old == Plain;
        let old_partition = if random.random_bool(0.8) { "toYYYYMM(day)" } else { "tuple()" };
        let other_partition = *["account % 2", "toYear(day)"].choose(random).unwrap();
        let new_partition =
            if may_change_identity && random.random_bool(0.35) { other_partition } else { old_partition };
        let old_order = match variant {
            // The view may group only by keys of its source.
            Variant::Backfill if old != Plain => "id, account, day, expires",
            _ if may_change_identity && random.random_bool(0.3) => "id",
            _ => "id, account",
        };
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
        let (old, mut new) = (define(old, old_partition, old_order), define(new, new_partition, new_order));
        if variant == Variant::Replicate {
            new.keys = format!(
                "{}, replicated_deduplication_window = 0, replicated_deduplication_window_for_async_inserts = 0",
                old.keys
            );
        }
        Self { variant, shape, old, new, has_ttl, has_block_columns }
    }

    /// What the name of the copied table has after that of the target.
    pub fn source_suffix(&self) -> &'static str {
        if self.variant == Variant::Backfill { "_raw" } else { "" }
    }

    /// A backfill leaves a Replacing source out of its comparison.
    pub fn has_compared_source(&self) -> bool {
        !(self.variant == Variant::Backfill && self.old.engine.replaces())
    }

    pub fn source(&self) -> String {
        format!("{{table}}{}", self.source_suffix())
    }

    /// The query of a backfill's view, over these rows.
    pub fn view(&self, source: &str) -> String {
        let is_grouped = self.new.engine.sums() || self.shape == Shape::Grouped;
        let values = match (self.old.engine, self.new.engine) {
            (Aggregating, _) => "sum(amount) AS amount, uniqExactMergeState(users) AS users",
            (_, Aggregating) => "sum(amount) AS amount, uniqExactState(revision) AS users",
            _ if is_grouped => "sum(amount) AS amount",
            _ => "amount, revision, gone, sign, note",
        };
        let keys = "id, account, day, expires";
        let rows = match self.shape {
            Shape::Union => &format!(
                "(SELECT {keys}, amount FROM {source} \
                 UNION ALL SELECT {keys}, toInt64(revision) AS amount FROM {source} WHERE id % 2 = 0)"
            ),
            _ => source,
        };
        let groups = if is_grouped { &format!(" GROUP BY {keys}") } else { "" };
        format!("SELECT {keys}, {values} FROM {rows} WHERE id % {EXPIRED} != 0{groups}")
    }

    /// Creates the tables, with these rows in the first shard, or on each plain copy in turn. A backfill's view has not seen them.
    pub async fn create(&self, trial: &Trial<'_>, inserts: &[String]) -> Result<()> {
        let create = async |suffix, Definition { engine, keys }: &Definition| {
            trial
                .create_beside(suffix, Table { columns: &engine.columns(), engine: engine.sql(), keys })
                .await
        };
        let mut copies = 1;
        if self.variant == Variant::Replicate {
            let Definition { engine, keys } = &self.old;
            let plain =
                format!("CREATE TABLE {{table}} ({}) ENGINE = {} {keys}", engine.columns(), engine.sql());
            trial.sql_everywhere(&plain).await?;
            copies = trial.stage.env.cluster.members.len();
        } else {
            create(self.source_suffix(), &self.old).await?;
        }
        create("__pub_new", &self.new).await?;
        for (at, rows) in inserts.iter().enumerate() {
            trial.sql_on(at % copies, &format!("INSERT INTO {} {rows}", self.source())).await?;
        }
        if self.variant == Variant::Backfill {
            create("", &self.new).await?;
        }
        if self.variant == Variant::Rebalance || self.shape == Shape::Forwarded {
            let engine = format!("Distributed(main, {{db}}, {}, id)", trial.target);
            trial
                .sql_everywhere(&format!("CREATE TABLE {{table}}_all AS {{table}} ENGINE = {engine}"))
                .await?;
        }
        if self.variant == Variant::Backfill {
            let to = if self.shape == Shape::Forwarded { "{table}_all" } else { "{table}" };
            let query = self.view(&self.source());
            trial
                .sql_everywhere(&format!("CREATE MATERIALIZED VIEW {{table}}_view TO {to} AS {query}"))
                .await?;
        }
        if self.shape == Shape::Forwarded {
            // Only a flush empties the first server's queue.
            trial.sql("SYSTEM STOP DISTRIBUTED SENDS {table}_all").await?;
        }
        Ok(())
    }
}
