//! One side's table. It stores each row with a history that its engine merges away.

use super::rows::{DAYS, Row};
use crate::database::Database;
use crate::expected::require;
use crate::types::Kind;
use publication_e2e::Result;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};

/// Rows that were deleted have ids from here on.
const DELETED: u64 = 1_000_000;
const INSERTS: usize = 3;
const LIVE_VERSION: u8 = 5;
const UNIQUE_KEYS: [&[&str]; 3] = [&["id"], &["site", "id"], &["id", "site"]];
const OTHER_KEYS: [&[&str]; 4] = [&[], &["site"], &["day", "site"], &["day", "id"]];
const PARTITIONS: [&str; 5] = ["tuple()", "site", "id % 3", "toYYYYMM(day)", "(day, site % 2)"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    Plain,
    Replacing,
    ReplacingWithTombstones,
    Summing,
    Aggregating,
    Collapsing,
    VersionedCollapsing,
    Coalescing,
}

use Engine::*;

impl Engine {
    pub fn draw(rng: &mut StdRng, version: (u32, u32)) -> Self {
        let all = [
            Plain,
            Plain,
            Replacing,
            ReplacingWithTombstones,
            Summing,
            Aggregating,
            Collapsing,
            VersionedCollapsing,
            Coalescing,
        ];
        match *all.choose(rng).unwrap() {
            Coalescing if version < (25, 8) => Plain,
            engine => engine,
        }
    }

    fn sql(self) -> &'static str {
        match self {
            Plain => "MergeTree",
            Replacing => "ReplacingMergeTree",
            ReplacingWithTombstones => "ReplacingMergeTree(version, deleted)",
            Summing => "SummingMergeTree(hits)",
            Aggregating => "AggregatingMergeTree",
            Collapsing => "CollapsingMergeTree(sign)",
            VersionedCollapsing => "VersionedCollapsingMergeTree(sign, version)",
            Coalescing => "CoalescingMergeTree(hits)",
        }
    }
}

/// A row as it is inserted.
#[derive(Clone)]
struct Stored {
    row: Row,
    version: u8,
    deleted: u8,
    sign: i8,
}

impl Stored {
    fn live(row: Row) -> Self {
        Self { row, version: LIVE_VERSION, deleted: 0, sign: 1 }
    }
}

pub struct Table<'a> {
    /// The left side is 0.
    side: usize,
    engine: Engine,
    pub key: &'static [&'static str],
    partition: &'static str,
    kinds: &'a [&'a Kind],
    columns: Vec<String>,
    settings: String,
}

impl<'a> Table<'a> {
    pub fn draw(rng: &mut StdRng, side: usize, engine: Engine, kinds: &'a [&'a Kind]) -> Self {
        let keys: &[_] = if engine == Plain && rng.random_bool(0.6) { &OTHER_KEYS } else { &UNIQUE_KEYS };
        let hits = match engine {
            Aggregating => "SimpleAggregateFunction(sum, UInt64)",
            Coalescing => "Nullable(UInt64)",
            _ => "UInt64",
        };
        let id = ["UInt32", "UInt64", "Int64"].choose(rng).unwrap();
        let fixed = [
            ("id", *id),
            ("site", "UInt8"),
            ("day", "Date"),
            ("hits", hits),
            ("version", "UInt8"),
            ("deleted", "UInt8"),
            ("sign", "Int8"),
        ];
        let drawn = kinds.iter().map(|kind| (kind.name, *kind.types.choose(rng).unwrap()));
        let mut columns =
            Vec::from_iter(drawn.chain(fixed).map(|(name, of_type)| format!("{name} {of_type}")));
        columns.shuffle(rng);
        let (granule, wide) = ([64, 8192].choose(rng).unwrap(), [0, 10_000_000].choose(rng).unwrap());
        Self {
            side,
            engine,
            key: keys.choose(rng).unwrap(),
            partition: PARTITIONS.choose(rng).unwrap(),
            kinds,
            columns,
            settings: format!("index_granularity = {granule}, min_bytes_for_wide_part = {wide}"),
        }
    }

    pub fn merges(&self) -> bool {
        self.engine != Plain
    }

    /// A merge takes this column's value from any of the rows that it adds up.
    pub fn is_arbitrary(&self, column: &str) -> bool {
        let is_aggregated =
            self.columns.iter().any(|it| it.starts_with(&format!("{column} SimpleAggregate")));
        matches!(self.engine, Summing | Aggregating) && !is_aggregated
    }

    fn name(&self) -> &'static str {
        ["old", "new"][self.side]
    }

    pub fn definition(&self, version: (u32, u32)) -> String {
        let Self { partition, settings, .. } = self;
        let (name, columns, engine) = (self.name(), self.columns.join(", "), self.engine.sql());
        let key =
            if self.key.is_empty() { "tuple()".to_owned() } else { format!("({})", self.key.join(", ")) };
        let allowed = if version >= (26, 7) { ", allow_dimensions_outside_sorting_key = 1" } else { "" };
        format!(
            "CREATE TABLE {name} ({columns}) ENGINE = {engine} PARTITION BY {partition} ORDER BY {key} SETTINGS {settings}{allowed}"
        )
    }

    /// Creates the table so that FINAL gives these rows. Some of its inserts are merged, or none, or all.
    pub async fn store(&self, db: &Database, rng: &mut StdRng, rows: &[Row]) -> Result<()> {
        let name = self.name();
        let mut inserts: [String; INSERTS] = Default::default();
        let mut histories = Vec::from_iter(rows.iter().map(|row| self.history(rng, row)));
        histories.extend((DELETED..DELETED + 20).map(|id| self.deleted(Row::draw(rng, id, self.kinds))));
        for history in histories {
            let first = rng.random_range(0..=INSERTS - history.len());
            for (insert, stored) in inserts[first..].iter_mut().zip(&history) {
                *insert += &self.line(stored);
            }
        }
        db.sql(&format!("{};\nSYSTEM STOP MERGES {name}", self.definition(db.version))).await?;
        let columns = Vec::from_iter(super::names(self.kinds)).join(", ");
        let merged = rng.random_range(0..=INSERTS);
        for (index, insert) in inserts.iter().enumerate() {
            if !insert.is_empty() {
                db.sql(&format!("INSERT INTO {name} (id, site, day, {columns}, hits, version, deleted, sign) FORMAT TSV\n{insert}")).await?;
            }
            if index == merged {
                db.sql(&format!(
                    "SYSTEM START MERGES {name};\nOPTIMIZE TABLE {name} FINAL;\nSYSTEM STOP MERGES {name}"
                ))
                .await?;
            }
        }
        if self.engine == Plain {
            db.sql(&format!("SYSTEM START MERGES {name};\nDELETE FROM {name} WHERE id >= {DELETED}")).await?;
        }
        let read = format!(
            "SELECT count(), sum(ifNull(hits, 0)) FROM {name} {}",
            if self.merges() { "FINAL" } else { "" }
        );
        let sums = format!("{}\t{}", rows.len(), rows.iter().map(|row| row.hits).sum::<u64>());
        require(
            db.sql(&read).await? == sums,
            &format!("the judge's own rows in {}", self.definition(db.version)),
        )
    }

    /// Each of the stored rows goes into a later insert than the one before.
    fn history(&self, rng: &mut StdRng, row: &Row) -> Vec<Stored> {
        let live = Stored::live(row.clone());
        if rng.random_bool(0.6) {
            return vec![live];
        }
        let elsewhere = Stored { version: 1, ..Stored::live(Row::draw(rng, row.id, self.kinds)) };
        // Without a version, the order of rows is defined only within a partition.
        let earlier = Stored { row: Row { day: row.day, ..elsewhere.row.clone() }, ..elsewhere.clone() };
        let share = |hits| Stored::live(Row { hits, ..row.clone() });
        match self.engine {
            Plain => vec![live],
            Replacing => vec![earlier, live],
            ReplacingWithTombstones => vec![Stored { deleted: 1, version: 2, ..earlier }, live, elsewhere],
            Summing | Aggregating => vec![share(1), share(row.hits - 2), share(1)],
            Collapsing | VersionedCollapsing => vec![earlier.clone(), Stored { sign: -1, ..earlier }, live],
            Coalescing => vec![share(1), live],
        }
    }

    /// A plain table gets a DELETE for the row. An engine that cannot delete gets no row.
    fn deleted(&self, row: Row) -> Vec<Stored> {
        let moved = Stored::live(Row { day: (row.day + 1) % DAYS.len(), ..row.clone() });
        let live = Stored::live(row);
        match self.engine {
            Plain => vec![live],
            ReplacingWithTombstones => vec![live, Stored { deleted: 1, version: LIVE_VERSION + 1, ..moved }],
            Collapsing | VersionedCollapsing => vec![live.clone(), Stored { sign: -1, ..live }],
            Replacing | Summing | Aggregating | Coalescing => Vec::new(),
        }
    }

    fn line(&self, Stored { row, version, deleted, sign }: &Stored) -> String {
        let values = self.kinds.iter().zip(&row.values).map(|(kind, value)| kind.spelling(*value, self.side));
        let (id, site, day, values, hits) =
            (row.id, row.site(), DAYS[row.day], Vec::from_iter(values).join("\t"), row.hits);
        format!("{id}\t{site}\t{day}\t{values}\t{hits}\t{version}\t{deleted}\t{sign}\n")
    }
}
