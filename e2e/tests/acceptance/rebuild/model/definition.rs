//! A generated table of usage per account and day, and its SQL.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use std::collections::BTreeMap;

/// Values by column, as the server prints them.
pub type Row = BTreeMap<&'static str, String>;

pub const NULL: &str = r"\N";
/// The only day that is past the TTL.
pub const EXPIRED_DAY: &str = "1971-01-05";

pub fn number(row: &Row, column: &str) -> i64 {
    row[column].parse().unwrap()
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Engine {
    Plain,
    Replacing,
    ReplacingByVersion,
    ReplacingWithTombstones,
    Summing,
    Aggregating,
    Collapsing,
    VersionedCollapsing,
}

impl Engine {
    const ALL: [Self; 8] = [
        Self::Plain,
        Self::Replacing,
        Self::ReplacingByVersion,
        Self::ReplacingWithTombstones,
        Self::Summing,
        Self::Aggregating,
        Self::Collapsing,
        Self::VersionedCollapsing,
    ];

    pub fn sql(self) -> &'static str {
        match self {
            Self::Plain => "MergeTree",
            Self::Replacing => "ReplacingMergeTree",
            Self::ReplacingByVersion => "ReplacingMergeTree(revision)",
            Self::ReplacingWithTombstones => "ReplacingMergeTree(revision, gone)",
            Self::Summing => "SummingMergeTree(amount)",
            Self::Aggregating => "AggregatingMergeTree",
            Self::Collapsing => "CollapsingMergeTree(sign)",
            Self::VersionedCollapsing => "VersionedCollapsingMergeTree(sign, revision)",
        }
    }

    pub fn replaces(self) -> bool {
        matches!(self, Self::Replacing | Self::ReplacingByVersion | Self::ReplacingWithTombstones)
    }

    pub fn sums(self) -> bool {
        matches!(self, Self::Summing | Self::Aggregating)
    }

    pub fn collapses(self) -> bool {
        matches!(self, Self::Collapsing | Self::VersionedCollapsing)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Partition {
    None,
    Month,
    Day,
    Account,
}

impl Partition {
    pub const ALL: [Self; 4] = [Self::None, Self::Month, Self::Day, Self::Account];
}

#[derive(Clone)]
pub struct Column {
    pub name: &'static str,
    /// The type, and any default.
    pub declaration: &'static str,
    /// Computes the value from the old row, unless it is just copied.
    pub value: Option<fn(&Row) -> String>,
}

impl Column {
    pub fn new(name: &'static str, declaration: &'static str) -> Self {
        Self { name, declaration, value: None }
    }
}

#[derive(Clone)]
pub struct Definition {
    pub columns: Vec<Column>,
    pub engine: Engine,
    pub partition: Partition,
    /// It always has `id`.
    pub key: Vec<&'static str>,
    pub has_ttl: bool,
    granularity: u32,
}

impl Definition {
    pub fn generate(random: &mut StdRng) -> Self {
        let engine = *Engine::ALL.choose(random).unwrap();
        let amount =
            if engine == Engine::Aggregating { "SimpleAggregateFunction(sum, Int64)" } else { "Int32" };
        let mut columns = vec![
            Column::new("id", "UInt32"),
            Column::new("account", "UInt16"),
            Column::new("day", "Date"),
            Column::new("plan", "String"),
            Column::new("note", "Nullable(String)"),
            Column::new("amount", amount),
        ];
        if engine.collapses() {
            columns.extend([Column::new("revision", "UInt32"), Column::new("sign", "Int8")]);
        } else if !engine.sums() {
            columns.extend([Column::new("revision", "UInt32"), Column::new("gone", "UInt8")]);
        } else if engine == Engine::Aggregating {
            columns.push(Column::new("users", "AggregateFunction(groupUniqArray, UInt32)"));
        }
        if random.random_bool(0.4) {
            columns.push(Column::new("bucket", "UInt8 MATERIALIZED id % 7"));
            columns.push(Column::new("next", "UInt64 ALIAS id + 1"));
        }
        let mut key = vec!["id"];
        key.extend(["account", "day"].into_iter().filter(|_| random.random_bool(0.45)));
        key.shuffle(random);
        Self {
            columns,
            engine,
            partition: *Partition::ALL.choose(random).unwrap(),
            key,
            has_ttl: random.random_bool(0.25),
            granularity: *[4, 8192].choose(random).unwrap(),
        }
    }

    pub fn stored(&self) -> impl Iterator<Item = &Column> {
        self.columns
            .iter()
            .filter(|column| !["ALIAS", "EPHEMERAL"].iter().any(|kind| column.declaration.contains(kind)))
    }

    /// The row as this table stores it.
    pub fn convert(&self, old: &Row) -> Row {
        let value =
            |column: &Column| column.value.map_or_else(|| old[column.name].clone(), |compute| compute(old));
        self.stored().map(|column| (column.name, value(column))).collect()
    }

    /// The values of the partition key and of `ORDER BY`.
    pub fn key_of(&self, row: &Row) -> Row {
        let partition = match self.partition {
            Partition::None => None,
            Partition::Month => Some(("day", row["day"][.."2026-01".len()].to_owned())),
            Partition::Day => Some(("day", row["day"].clone())),
            Partition::Account => Some(("account", row["account"].clone())),
        };
        let mut key = Row::from_iter(partition);
        key.extend(self.key.iter().map(|name| (*name, row[name].clone())));
        key
    }

    /// What the rows that merge have in common. VersionedCollapsing appends its version to the sorting key.
    pub fn identity(&self, row: &Row) -> Row {
        let mut identity = self.key_of(row);
        if self.engine == Engine::VersionedCollapsing {
            identity.insert("revision", row["revision"].clone());
        }
        identity
    }

    pub fn columns_sql(&self) -> String {
        Vec::from_iter(self.columns.iter().map(|column| format!("{} {}", column.name, column.declaration)))
            .join(", ")
    }

    pub fn keys_sql(&self) -> String {
        let partition = match self.partition {
            Partition::None => "",
            Partition::Month => "PARTITION BY toYYYYMM(day) ",
            Partition::Day => "PARTITION BY day ",
            Partition::Account => "PARTITION BY account ",
        };
        let ttl = if self.has_ttl { " TTL toDate(day) + INTERVAL 50 YEAR" } else { "" };
        format!(
            "{partition}ORDER BY ({}){ttl} SETTINGS index_granularity = {}",
            self.key.join(", "),
            self.granularity
        )
    }

    /// Reads the stored columns of the rows that a reader sees.
    pub fn select_sql(&self) -> String {
        let read = |column: &Column| match column.name {
            "users" => "arrayStringConcat(arraySort(finalizeAggregation(users)), ',')",
            name => name,
        };
        let merged = if self.engine == Engine::Plain { "" } else { "FINAL" };
        format!("SELECT {} FROM {{table}} {merged}", Vec::from_iter(self.stored().map(read)).join(", "))
    }

    /// A line of the answer to [`Self::select_sql`].
    pub fn parse(&self, line: &str) -> Row {
        self.stored().map(|column| column.name).zip(line.split('\t').map(str::to_owned)).collect()
    }

    pub fn values_sql(&self, row: &Row) -> String {
        let literal = |column: &Column| match (column.name, row[column.name].as_str()) {
            (_, NULL) => "NULL".to_owned(),
            ("users", users) => format!("arrayReduce('groupUniqArrayState', [{users}]::Array(UInt32))"),
            ("day" | "plan" | "note", text) => format!("'{text}'"),
            (_, number) => number.to_owned(),
        };
        let given = self.stored().filter(|column| !column.declaration.contains("MATERIALIZED"));
        format!("({})", Vec::from_iter(given.map(literal)).join(","))
    }
}

impl std::fmt::Display for Definition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "({}) ENGINE = {} {}", self.columns_sql(), self.engine.sql(), self.keys_sql())
    }
}
