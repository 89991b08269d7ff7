//! The queries that read rows, and their answers. They run as the `rebuildUser`, the ClickHouse user that the platform has named for that.

use crate::observation::parts::Ends;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::{Across, ByShard, Chunk, Ranges};
use crate::rebuild::comparison::division::Border;
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::copies::Copies;
use crate::rebuild::method::history::Difference;
use crate::rebuild::method::lookup::Lookup;
use crate::rebuild::variants::replicate::shared::Overlap;
use crate::rebuild::variants::replicate::shared::Probe;
use crate::record::rebuild::Sum;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A call of the port that can fail.
pub trait Reply<T, E = Finding>: Future<Output = Result<T, E>> + Send {}
impl<T, E, F: Future<Output = Result<T, E>> + Send> Reply<T, E> for F {}

/// One query on one server, about the two tables of one method.
pub trait Queries: Copy + Send {
    fn checksum(self, of: ChecksumOf) -> impl Reply<Checksum, QueryError>;
    /// The checksum of each column of these rows of the target, as the candidate would store them (Y-5).
    fn source_by_column(self, chunk: Chunk) -> impl Reply<BTreeMap<String, u64>, QueryError>;
    /// The checksum of each column of these blocks of the candidate (Y-5).
    fn landed_by_column(self, ranges: Ranges) -> impl Reply<BTreeMap<String, u64>, QueryError>;
    fn compare(self, query: Comparison) -> impl Reply<Vec<Reading>, QueryError>;
    fn finds(self, sought: Sought) -> impl Reply<bool, QueryError>;
    fn text(self, of: TextOf) -> impl Reply<Option<String>, QueryError>;
    fn count(self, of: CountOf) -> impl Reply<u64, QueryError>;
    /// The parts of the target that have rows which the TTLs of both tables delete by this time (Y-15).
    fn expired(self, by_seconds: u64) -> impl Reply<Vec<ExpiredRows>, QueryError>;
    /// The partitions of the target of which the candidate has rows that the target's TTL may have deleted (Y-3).
    fn outlived(self, now_seconds: u64) -> impl Reply<Partitions, QueryError>;
    /// These elements of the sorting key for one in `step` rows of the target, in their order (Y-11).
    fn borders(
        self,
        elements: &[String],
        partitions: Option<Partitions>,
        step: u64,
    ) -> impl Reply<Vec<Border>, QueryError>;
    /// The first block of this shard's parts with a key that has rows on another shard, from the blocks in `moved` on (Y-14).
    fn waiting(self, moved: ByShard) -> impl Reply<Ends, QueryError>;
    /// How the target differs from the candidate, in the keys whose parts end within these ranges. With `across`, the rows of those
    /// keys are read on all shards (Y-13).
    fn differing_keys(
        self,
        ranges: Ranges,
        keys: Keys,
        now_seconds: u64,
        across: Option<Across>,
    ) -> impl Reply<Vec<DifferingKeys>, QueryError>;
    /// What the candidate will have, by one of `step` granules of the target (Y-19).
    fn outlook(self, step: u64) -> impl Reply<Outlook, QueryError>;
    /// The rows of such a sample that the candidate will not have (Y-18).
    fn losses(self, step: u64, now_seconds: u64) -> impl Reply<Losses, QueryError>;
    /// The new partitions that get rows of these old ones in such a sample (Y-19).
    fn successors(self, of: &Partitions, step: u64) -> impl Reply<Vec<Successor>, QueryError>;
    /// What a sample shows of each copy, by its `_shard_num` (Y-21).
    fn overlaps(self, probe: &Probe) -> impl Reply<BTreeMap<u64, Overlap>, QueryError>;
    /// The sum over the keys and versions that merges would leave of each copy, by its `_shard_num` (Y-21).
    fn newest_rows(self, copies: &Copies) -> impl Reply<BTreeMap<u64, Sum>, QueryError>;
}

/// What a statement may use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Effort {
    /// How often its threads and blocks are halved.
    pub halvings: u32,
    pub bytes_per_second: Option<u64>,
    /// The server reports its progress this often, so that no proxy takes the connection for idle.
    pub heartbeat_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChecksumOf {
    /// These rows of the target, as the candidate would store them (Y-5).
    Source(Chunk),
    /// These blocks of the candidate. A row on the wrong shard adds nothing to the hash (Y-5).
    Landed(Ranges),
    /// `Source` for a view, with the `hours` of the rows that it reads, or else their `stored_rows` if the source is not compared (Y-15).
    Fed { chunk: Chunk, started_seconds: u64 },
    /// `Landed` for a view, with its `hours` (Y-15).
    Results { ranges: Ranges, started_seconds: u64 },
    /// All that a view stores for these rows, if their writer has this `session_timezone` (Y-12).
    InZone { chunk: Chunk, zone: String },
    /// The columns and the contents of this dictionary (Y-1).
    Dictionary(TableName),
    /// The query fails unless the expression has a value for each of these rows (Y-1).
    Values { expression: String, chunk: Chunk },
    /// The query fails unless every shard answers (Y-14).
    Shards,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checksum {
    pub total: Sum,
    /// The sums that the ledger adds up.
    pub hours: Vec<HourlySum>,
    /// How many stored rows the query has seen of each part.
    pub stored_rows: BTreeMap<String, u64>,
}

/// The rows of one part that expire in one hour of the rebuild. The candidate's rows are not divided by part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HourlySum {
    pub part: String,
    pub hour: u64,
    pub sum: Sum,
}

/// What a query looks for. Its answer is whether there is any.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sought {
    /// A row of the candidate that this DELETE selects (Y-3).
    Undeleted(Deletion),
    /// A fault in these ranges of the target, or between them and its other rows below `ends` (Y-11).
    Scan { scan: Scan, ranges: Ranges, ends: ByShard, keys: Keys },
    /// A row in these ranges that the lookup does not clear. The candidate has the rows below `copied` (Y-11).
    Lookup { lookup: Lookup, ranges: Ranges, copied: Ends },
    /// A sum of the candidate that a merge would wrap, for a key that is in these blocks (Y-12).
    Wrapping(Ranges),
    /// Two of these rows that may have the same identity (Y-2).
    Repeating(Chunk),
    /// One of these rows that the filter matches (Y-18).
    Matching(Chunk),
    /// One of these names, in lower case, that `system.functions` has and does not call deterministic (Y-1).
    Unsteady(BTreeSet<String>),
    /// The query fails unless this is a deterministic expression over a row of the target (Y-1).
    Trial(String),
    /// The query fails if this function is not deterministic (Y-12).
    Call(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TextOf {
    /// This statement as the server prints it. It is parsed, and not run (Y-16).
    Formatted(String),
    /// The storage policy that this table uses (Y-16).
    StoragePolicy(TableName),
    /// The time zone of the `rebuildUser` (Y-12).
    OwnZone,
    /// Its name (Y-23).
    OwnUser,
    Today,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CountOf {
    /// The rows of the target that the filter does not match (Y-18).
    LeftBehind,
    /// The rows that this DELETE would write again, because they share a part with deleted ones (Y-19).
    Rewritten(Deletion),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExpiredRows {
    pub part: String,
    pub rows: u64,
    /// Their first deadline in the target.
    pub first_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DifferingKeys {
    pub partition: String,
    pub difference: Difference,
    /// How many keys of the partition differ in this way.
    pub count: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outlook {
    pub partitions: u64,
    /// The length of the last one's id.
    pub id_bytes: u64,
    /// So many of a thousand rows are copied.
    pub kept_per_mille: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Losses {
    pub sampled: u64,
    /// The filter is false for these rows.
    pub unmatched: u64,
    /// The filter is NULL for these.
    pub null: u64,
    /// These are past the candidate's TTL, and not past the target's.
    pub expired: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Successor {
    pub partition: String,
    /// It also gets rows of other old partitions.
    pub is_mixed: bool,
}

/// A query of the comparison. Its answer also says how many stored rows it has seen of each part (Y-15).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comparison {
    /// The sums of these parts, or of a slice of one, by partition of the target and by hour of expiry.
    Parts { of_candidate: bool, names: Vec<String>, offsets: Option<Range<u64>>, started_seconds: u64 },
    /// The same sums for the rows of these parts that a lightweight DELETE hides.
    Masked { of_candidate: bool, names: Vec<String>, started_seconds: u64 },
    /// A reading for each partition of the target. Its hash is 0 if the merged rows of both tables are equal.
    Merged(Merging),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Merging {
    /// It is `None` for the whole table.
    pub partitions: Option<BTreeSet<String>>,
    /// The watermarks of each shard that the query reads. The keys of later rows are left out.
    pub copied: ByShard,
    /// In a union, the query reads the candidate only on the servers with these values of `_shard_num`.
    pub owners: Vec<u64>,
    /// The query groups the rows of these keys. Without them it reads all rows with FINAL.
    pub keys: Option<Keys>,
    /// The rows that have expired by this time are left out.
    pub alive_at_seconds: u64,
}

/// A row of the answer to a [`Comparison`]. It either has `stored`, or the fields after that.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reading {
    pub table: String,
    pub shard: u64,
    pub part: String,
    /// The rows that the query can see of the part, also those that a lightweight DELETE hides.
    /// A query for a range of keys, or with a filter, counts only the part's first row.
    pub stored: u64,
    /// It is empty if the rows of the candidate do not show their partition in the target.
    pub partition: String,
    pub hour: u64,
    pub rows: u64,
    pub left_out: u64,
    /// These are left out because of a TTL.
    pub expiring: u64,
    pub hash: u64,
}

/// The rows of the candidate that any of these select.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Deletion {
    pub blocks: Ranges,
    /// The rows that came from these partitions of the target.
    pub partitions: BTreeSet<String>,
    /// The rows in `tail_blocks` that came from these partitions of the target.
    pub tails: BTreeSet<String>,
    pub tail_blocks: Ranges,
    pub condition: Option<String>,
}
