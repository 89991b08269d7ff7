//! Y-13, Y-14: the SQL with which one query reads the rows of all shards.

use super::blocks::{FIRST_BLOCK, bounds, partitions, rows_of};
use super::hashes::{key_values, sharding_key};
use super::keys::{Rows, list};
use crate::clickhouse::sql::distribution::remainder;
use crate::clickhouse::sql::literals;
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{Chunk, Ends, Keys, Method};
use std::collections::BTreeMap;

/// The table on one replica of each shard.
pub(super) fn on_all(cluster: &str, name: &TableName) -> String {
    format!("cluster({})", literals([cluster, &name.database, &name.table]))
}

/// The block at which a row's partition ends, or 0 for one that is not listed. The shard 0 stands for a local table.
pub(super) fn end_of_partition(by_shard: &BTreeMap<u64, Ends>) -> String {
    by_shard.iter().fold("0".to_owned(), |others, (shard, ends)| {
        let known = ends.iter().map(|(id, end)| (id.clone(), 0..*end));
        let own = bounds(&known.chain([(String::new(), 0..0)]).collect()).end;
        if *shard == 0 { own } else { format!("if(_shard_num = {shard}, {own}, {others})") }
    })
}

/// Whether the sharding key selects this shard for a row.
pub(super) fn belongs_to(method: &Method, shard: &str) -> String {
    let Some(sharding) = method.variant.rebalance() else { return "1".to_owned() };
    let remainder = remainder(&sharding_key(method, sharding), sharding.total_weight());
    let starts = format!("arrayCumSum({:?})", [&[0], sharding.weights.as_slice()].concat());
    format!("({remainder} >= {starts}[{shard}] AND {remainder} < {starts}[{shard} + 1])")
}

/// Ranks the target's rows of one key on all shards. Of equal versions, the row on its right shard may win.
pub(super) fn rank(method: &Method, version: &str) -> String {
    if method.prefers_placed_rows() {
        format!("({version}, {})", belongs_to(method, "_shard_num"))
    } else {
        version.to_owned()
    }
}

/// Continues the condition of a chunk. A row that loses to a rival is left out, because it would win if it arrived after that.
pub(super) fn without_beaten_rows(method: &Method, chunk: &Chunk, undeleted: &'static str) -> String {
    let Some(rivals) = &chunk.rivals else { return String::new() };
    let (identity, stays) = (&method.criteria.identity.old, belongs_to(method, &rivals.shard.to_string()));
    let version = method.mapping.on_old(method.mapping.new.version().map_or("0", |it| it));
    let row = format!("sipHash128({}, {version})", key_values(method, identity));
    let new_rows = format!("{}{undeleted} AND NOT {stays}", rows_of(method, chunk));
    let (moving, key) = (
        Rows { method, keys: Keys::OfNewRows, crosses_shards: true, undeleted, new_rows },
        list(identity.iter()),
    );
    format!(
        " AND ({stays} OR {row} NOT IN (SELECT {row} FROM {} WHERE {} AND {FIRST_BLOCK} < {}{undeleted} AND {} AND {}))",
        on_all(&rivals.cluster, &method.mapping.old.name),
        partitions(&chunk.ranges),
        end_of_partition(&rivals.ends),
        belongs_to(method, "_shard_num"),
        moving.has_key(&key, &key),
    )
}
