//! The tables that are measured. `BENCH_ENGINE=Summing` and `BENCH_ROWS=10000000` select; each takes a list with commas.

use publication_e2e::error::Context;
use publication_e2e::writers::{EVENTS, events};
use publication_e2e::{Environment, Result};

use super::wide;
use crate::bed::{DATABASE, listed, sized};

pub const OLD_KEY: &str = "id, user_id";
/// The time that each partition of [`Shape::Partitioned`] covers.
pub const PARTITION_SECONDS: u64 = 16_790;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    MergeTree,
    Replacing,
    /// A MergeTree that becomes a ReplacingMergeTree.
    PlainToReplacing,
    Summing,
    /// These three are MergeTree tables with the columns of [`wide`].
    Hits,
    Logs,
    Json,
    /// A MergeTree of 400 partitions.
    Partitioned,
}

/// The numbers of rows, from the smallest.
pub fn sizes(default_millions: &[usize]) -> Result<Vec<u64>> {
    let Some(chosen) = listed("BENCH_ROWS") else {
        return Ok(default_millions.iter().map(|it| (it * sized(1_000_000, 200)) as u64).collect());
    };
    let parsed = chosen.iter().map(|rows| rows.parse::<u64>().context(format!("BENCH_ROWS={rows}")));
    let mut sizes = parsed.collect::<Result<Vec<u64>>>()?;
    sizes.sort_unstable();
    Ok(sizes)
}

impl Shape {
    pub const ALL: [Self; 8] = [
        Self::MergeTree,
        Self::Replacing,
        Self::PlainToReplacing,
        Self::Summing,
        Self::Hits,
        Self::Logs,
        Self::Json,
        Self::Partitioned,
    ];

    pub fn selected(default: &[Self]) -> Result<Vec<Self>> {
        let Some(names) = listed("BENCH_ENGINE") else { return Ok(default.to_vec()) };
        let find = |name: &String| {
            let found = Self::ALL.into_iter().find(|shape| format!("{shape:?}").eq_ignore_ascii_case(name));
            found.context(format!("BENCH_ENGINE={name} among {:?}", Self::ALL))
        };
        names.iter().map(find).collect()
    }

    pub fn sizes(self) -> Result<Vec<u64>> {
        sizes(match self {
            Self::Hits => &[9],
            Self::Logs => &[7],
            Self::Json => &[5],
            _ => &[10, 100],
        })
    }

    pub fn is_wide(self) -> bool {
        matches!(self, Self::Hits | Self::Logs | Self::Json)
    }

    /// The loaded table that it takes its parts from. Those of a Replacing table also fit a plain one.
    pub fn source(self) -> Self {
        if matches!(self, Self::MergeTree | Self::PlainToReplacing) { Self::Replacing } else { self }
    }

    pub fn candidate(self) -> Self {
        if self == Self::PlainToReplacing { Self::Replacing } else { self }
    }

    /// The operator's queries should take at most so many times the processor time of those by hand.
    pub fn goal(self) -> f64 {
        match self {
            Self::MergeTree | Self::Partitioned => 1.2,
            Self::Replacing | Self::Summing | Self::Hits | Self::Logs | Self::Json => 1.3,
            Self::PlainToReplacing => 1.6,
        }
    }

    /// An engine that merges rows gets its key reordered, so that it merges the same ones.
    pub fn new_key(self) -> &'static str {
        if matches!(self.candidate(), Self::Replacing | Self::Summing) {
            "user_id, id"
        } else {
            "user_id, at"
        }
    }

    /// Counts the inserted rows, also after a merge has summed two of them.
    pub fn count(self) -> &'static str {
        if self == Self::Summing { "sum(hits)" } else { "count()" }
    }

    /// The hash of a JSON value depends on how its part stores the paths. That of its text does not.
    pub fn checksum(self) -> &'static str {
        if self == Self::Json {
            "sum(cityHash64(id, user_id, at, toString(event)))"
        } else {
            "sum(cityHash64(*))"
        }
    }

    pub async fn create(self, env: &Environment, table: &str, key: &str) -> Result<()> {
        let keeper = "'/clickhouse/tables/{uuid}/{shard}', '{replica}'";
        let engine = match self {
            Self::Replacing => format!("ReplicatedReplacingMergeTree({keeper}, at)"),
            Self::Summing => format!("ReplicatedSummingMergeTree({keeper}, hits)"),
            _ => format!("ReplicatedMergeTree({keeper})"),
        };
        // The writers leave these to their defaults.
        let more = match self {
            Self::MergeTree | Self::PlainToReplacing | Self::Partitioned | Self::Replacing => String::new(),
            Self::Summing => ", hits UInt64 DEFAULT 1".to_owned(),
            Self::Hits => wide::hits(),
            Self::Logs => wide::LOGS.to_owned(),
            Self::Json => wide::JSON.to_owned(),
        };
        let partition = if self == Self::Partitioned {
            format!("intDiv(toUInt32(at), {PARTITION_SECONDS})")
        } else {
            "toYYYYMM(at)".to_owned()
        };
        let definition =
            format!("({EVENTS}{more}) ENGINE = {engine} PARTITION BY {partition} ORDER BY ({key})");
        env.cluster.create_table(DATABASE, table, &definition).await
    }
}

pub fn load(table: &str, rows: u64) -> String {
    format!(
        "INSERT INTO {DATABASE}.{table} (id, user_id, at) SETTINGS max_partitions_per_insert_block = 0, min_insert_block_size_rows = 25000000, min_insert_block_size_bytes = 500000000 {}",
        events(rows)
    )
}
