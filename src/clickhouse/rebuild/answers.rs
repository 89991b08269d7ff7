//! The rows that the queries of the `rebuildUser` give. Their columns have a prefix, because a table could have any plain name.

use crate::clickhouse::rows::Read;
use clickhouse::Row;
use publication_protocol::driver::rebuild::port::Reading;
use serde::Deserialize;

const TWO_TABLES: &str = "the comparison of two tables";

/// The caller names the columns of these short rows.
macro_rules! short_rows {
    ($($row:ty),*) => { $(impl Read for $row { const OF: &'static str = TWO_TABLES; const LONG_ANSWER_BYTES_MAX: u64 = 2 << 20;  })* };
}
short_rows!(
    u64,
    (u64, u64),
    (u64, u64, u64),
    (u64, u64, u64, u64),
    (String, u64),
    (String, u64, u64),
    (String, String, u64, u64, u64)
);

#[derive(Row, Deserialize)]
pub(super) struct ReadingRow {
    #[serde(rename = "__our_table")]
    table: String,
    #[serde(rename = "__our_shard")]
    shard: u64,
    #[serde(rename = "__our_part")]
    part: String,
    #[serde(rename = "__our_stored")]
    stored: u64,
    #[serde(rename = "__our_partition")]
    partition: String,
    #[serde(rename = "__our_hour")]
    hour: u64,
    #[serde(rename = "__our_rows")]
    rows: u64,
    #[serde(rename = "__our_left_out")]
    left_out: u64,
    #[serde(rename = "__our_expiring")]
    expiring: u64,
    #[serde(rename = "__our_hash")]
    hash: u64,
}

impl From<ReadingRow> for Reading {
    fn from(row: ReadingRow) -> Self {
        let ReadingRow { table, shard, part, stored, partition, hour, rows, left_out, expiring, hash } = row;
        Self { table, shard, part, stored, partition, hour, rows, left_out, expiring, hash }
    }
}

impl Read for ReadingRow {
    const OF: &'static str = TWO_TABLES;
    // A part can have a row for each partition of the target, and for each hour of expiry.
    const LONG_ANSWER_BYTES_MAX: u64 = 32 << 20;
}

#[derive(Row, Deserialize)]
pub(super) struct OutputRow {
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) data_type: String,
}

impl Read for OutputRow {
    const OF: &'static str = "the columns of a view's query";
}
