//! The rows that the queries of the `rebuildUser` give. Their columns have a prefix, because a table could have any plain name.

use crate::clickhouse::rows::Read;
use clickhouse::Row;
use publication_protocol::driver::rebuild::port::{Reading, Tally};
use serde::Deserialize;

#[derive(Row, Deserialize)]
pub(super) struct TallyRow {
    #[serde(rename = "__partition")]
    partition: String,
    #[serde(rename = "__rows")]
    rows: u64,
    #[serde(rename = "__hash")]
    hash: u64,
}

impl From<TallyRow> for Tally {
    fn from(row: TallyRow) -> Self {
        let TallyRow { partition, rows, hash } = row;
        Self { partition, rows, hash }
    }
}

impl Read for TallyRow {
    const OF: &'static str = "the comparison of two tables";
}

#[derive(Row, Deserialize)]
pub(super) struct ReadingRow {
    #[serde(rename = "__table")]
    table: String,
    #[serde(rename = "__shard")]
    shard: u64,
    #[serde(rename = "__part")]
    part: String,
    #[serde(rename = "__stored")]
    stored: u64,
    #[serde(rename = "__partition")]
    partition: String,
    #[serde(rename = "__hour")]
    hour: u64,
    #[serde(rename = "__rows")]
    rows: u64,
    #[serde(rename = "__left_out")]
    left_out: u64,
    #[serde(rename = "__expiring")]
    expiring: u64,
    #[serde(rename = "__hash")]
    hash: u64,
}

impl From<ReadingRow> for Reading {
    fn from(row: ReadingRow) -> Self {
        let ReadingRow { table, shard, part, stored, partition, hour, rows, left_out, expiring, hash } = row;
        Self { table, shard, part, stored, partition, hour, rows, left_out, expiring, hash }
    }
}

impl Read for ReadingRow {
    const OF: &'static str = TallyRow::OF;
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
