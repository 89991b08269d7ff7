//! SQL of P-5: the definitions that say where a row belongs, and the scan that counts the rows that are elsewhere.

use super::{Inner, SERVER, joined, literal, literals, table};
use publication_protocol::admission::distribution::{LayoutAsk, Scan};
use std::fmt::Display;

/// Reads only catalogs, in one statement.
pub(in crate::clickhouse) fn layout(ask: &LayoutAsk) -> Inner {
    let (database, candidate) = (literal(&ask.database), literal(&ask.candidate));
    let tables = format!(
        "SELECT name, toString(uuid) AS id, create_table_query FROM system.tables WHERE database = {database} AND name IN ({})",
        literals([ask.distributed.as_str(), ask.candidate.as_str()])
    );
    let weights = format!(
        "SELECT DISTINCT shard_num, shard_weight FROM system.clusters WHERE cluster = {}",
        literal(&ask.cluster)
    );
    let versions = format!(
        "SELECT partition_id, max(greatest(max_block_number, toInt64(data_version))) AS highest FROM system.parts \
         WHERE database = {database} AND table = {candidate} AND active GROUP BY partition_id"
    );
    joined([
        ("tables", Inner::new(tables)),
        ("weights", Inner::new(weights)),
        ("macros", Inner::new("SELECT macro, substitution FROM system.macros".to_owned())),
        ("versions", Inner::new(versions)),
    ])
}

/// The Distributed engine widens a key of up to 32 bits to UInt32 and a larger one to UInt64, and then divides. A negative
/// key therefore has another remainder than `key % total` gives.
fn remainder(key: &str, total_weight: u64) -> String {
    format!(
        "if(position(toTypeName({key}), 'Int64') > 0, toUInt64({key}), toUInt64(toUInt32({key}))) % {total_weight}"
    )
}

/// Whether the key selects the shard with this number. `weights` has the weight of each shard.
pub(crate) fn belongs_to_shard(key: &str, weights: &[u64], shard: impl Display) -> String {
    let remainder = remainder(key, weights.iter().sum());
    let starts = format!("arrayCumSum({:?})", [&[0], weights].concat());
    format!("({remainder} >= {starts}[{shard}] AND {remainder} < {starts}[{shard} + 1])")
}

pub(in crate::clickhouse) fn misplaced_rows(scan: &Scan) -> Inner {
    const KEY: &str = "__publication_key";
    let remainder = remainder(KEY, scan.total_weight);
    Inner::new(format!(
        "SELECT {SERVER}, toTypeName(any({KEY})) AS key_type, toUInt64(count()) AS rows, \
         toUInt64(ifNull(countIf({remainder} < {} OR {remainder} >= {}), 0)) AS misplaced \
         FROM (SELECT ({}) AS {KEY} FROM {})",
        scan.remainders.start,
        scan.remainders.end,
        scan.key.sql(),
        table(&scan.table)
    ))
}
