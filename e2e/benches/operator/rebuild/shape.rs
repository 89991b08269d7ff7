//! The tables that are measured. `BENCH_ENGINE=Summing` and `BENCH_ROWS=10000000` select; each takes a list with commas.

use publication_e2e::error::Context;
use publication_e2e::writers::{EVENTS, events};
use publication_e2e::{Environment, Result};

use crate::bed::{DATABASE, sized};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Shape {
    MergeTree,
    Replacing,
    Summing,
    /// A MergeTree of 100 columns.
    Wide,
    /// A MergeTree of 400 partitions.
    Partitioned,
}

fn listed(variable: &str) -> Option<Vec<String>> {
    let list = std::env::var(variable).ok().filter(|list| !list.is_empty())?;
    Some(list.split(',').map(str::to_owned).collect())
}

impl Shape {
    const ALL: [Self; 5] = [Self::MergeTree, Self::Replacing, Self::Summing, Self::Wide, Self::Partitioned];

    pub fn selected() -> Result<Vec<Self>> {
        let Some(names) = listed("BENCH_ENGINE") else { return Ok(Self::ALL.to_vec()) };
        let find = |name: &String| {
            let found = Self::ALL.into_iter().find(|shape| format!("{shape:?}").eq_ignore_ascii_case(name));
            found.context(format!("BENCH_ENGINE={name} among {:?}", Self::ALL))
        };
        names.iter().map(find).collect()
    }

    pub fn sizes(self) -> Result<Vec<u64>> {
        if let Some(sizes) = listed("BENCH_ROWS") {
            return sizes.iter().map(|rows| rows.parse().context(format!("BENCH_ROWS={rows}"))).collect();
        }
        let millions: &[usize] = if self == Self::Wide { &[5] } else { &[10, 100] };
        Ok(millions.iter().map(|millions| (millions * sized(1_000_000, 200)) as u64).collect())
    }

    /// An engine that merges rows gets its key reordered, so that it merges the same ones.
    pub fn merges_rows(self) -> bool {
        matches!(self, Self::Replacing | Self::Summing)
    }

    pub fn old_key(self) -> &'static str {
        if self.merges_rows() { "id, user_id" } else { "id" }
    }

    pub fn new_key(self) -> &'static str {
        if self.merges_rows() { "user_id, id" } else { "user_id, at" }
    }

    /// Counts the inserted rows, also after a merge has summed two of them.
    pub fn count(self) -> &'static str {
        if self == Self::Summing { "sum(hits)" } else { "count()" }
    }

    /// The hash of a NULL is NULL, which would leave the row out. That of a tuple is not.
    pub fn checksum(self) -> &'static str {
        if self == Self::Wide { "sum(cityHash64(tuple(*)))" } else { "sum(cityHash64(*))" }
    }

    pub async fn create(self, env: &Environment, table: &str, key: &str) -> Result<()> {
        let keeper = "'/clickhouse/tables/{uuid}/{shard}', '{replica}'";
        let engine = match self {
            Self::MergeTree | Self::Partitioned | Self::Wide => format!("ReplicatedMergeTree({keeper})"),
            Self::Replacing => format!("ReplicatedReplacingMergeTree({keeper}, at)"),
            Self::Summing => format!("ReplicatedSummingMergeTree({keeper}, hits)"),
        };
        // The writers leave these to their defaults.
        let more = match self {
            Self::MergeTree | Self::Partitioned | Self::Replacing => String::new(),
            Self::Summing => ", hits UInt64 DEFAULT 1".to_owned(),
            Self::Wide => (3..100).map(attribute).collect(),
        };
        let partition =
            if self == Self::Partitioned { "intDiv(toUInt32(at), 16790)" } else { "toYYYYMM(at)" };
        let definition =
            format!("({EVENTS}{more}) ENGINE = {engine} PARTITION BY {partition} ORDER BY ({key})");
        env.cluster.create_table(DATABASE, table, &definition).await
    }
}

fn attribute(n: u32) -> String {
    match n % 3 {
        0 => format!(", attribute_{n} UInt32 DEFAULT user_id % {n}"),
        1 => format!(", attribute_{n} String DEFAULT hex(id % {n}000)"),
        _ => format!(", attribute_{n} Nullable(String) DEFAULT toString(nullIf(id % {n}, 0))"),
    }
}

pub fn load(table: &str, rows: u64) -> String {
    format!(
        "INSERT INTO {DATABASE}.{table} (id, user_id, at) SETTINGS max_partitions_per_insert_block = 0, min_insert_block_size_rows = 25000000, min_insert_block_size_bytes = 500000000 {}",
        events(rows)
    )
}
