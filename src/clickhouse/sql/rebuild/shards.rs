//! Y-13, Y-14: the SQL with which one query reads the rows of all shards.

use super::blocks::{FIRST_BLOCK, LAST_BLOCK, bounds, partitions, rows_of};
use super::copies::on_every_replica;
use super::hashes::{key_values, sharding_key};
use super::keys::{Rows, list};
use crate::clickhouse::sql::distribution::remainder;
use crate::clickhouse::sql::{literals, table};
use publication_protocol::rebuild::chunks::chunk::{ByShard, Chunk};
use publication_protocol::rebuild::chunks::sources::MOVING;
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::method::input::Input;
use publication_protocol::rebuild::method::{Method, Pass};
use publication_protocol::record::rebuild::Destination;
use publication_protocol::sql::parse::TableName;
use std::fmt::Display;

/// The table on one replica of each shard.
pub(super) fn on_all(cluster: &str, name: &TableName) -> String {
    format!("cluster({})", literals([cluster, &name.database, &name.table]))
}

/// This table on all shards in a rebalance, on all replicas in a union, and otherwise on the server that runs the query.
pub(super) fn everywhere(method: &Method, name: &TableName) -> String {
    match (&method.input, &method.destination) {
        (Input::Copies(copies), _) => on_every_replica(copies, name),
        (Input::Target | Input::Kept(_) | Input::View(_), Destination::ByKey(sharding)) => {
            on_all(&sharding.cluster, name)
        }
        (Input::Target | Input::Kept(_) | Input::View(_), Destination::SameShard) => table(name),
    }
}

/// The block at which a row's partition ends, or 0 for one that is not listed with this prefix.
pub(super) fn end_of_partition(by_shard: &ByShard, prefix: &str) -> String {
    by_shard.iter().fold("0".to_owned(), |others, (shard, ends)| {
        let known = ends.iter().filter_map(|(id, end)| Some((id.strip_prefix(prefix)?.to_owned(), 0..*end)));
        let own = bounds(&known.chain([(String::new(), 0..0)]).collect()).end;
        if *shard == 0 { own } else { format!("if(_shard_num = {shard}, {own}, {others})") }
    })
}

/// The watermark of the pass that copies a row of the target.
pub(super) fn watermark(method: &Method, copied: &ByShard) -> String {
    let end = end_of_partition(copied, "");
    if method.pass == Pass::All {
        return end;
    }
    format!("if({}, {end}, {})", belongs_to(method, "_shard_num"), end_of_partition(copied, MOVING))
}

/// Whether the sharding key selects this shard for a row.
pub(super) fn belongs_to(method: &Method, shard: impl Display) -> String {
    let Some(sharding) = method.destination.sharding() else { return "1".to_owned() };
    let remainder = remainder(&sharding_key(method, sharding), sharding.total_weight());
    let starts = format!("arrayCumSum({:?})", [&[0], sharding.weights.as_slice()].concat());
    format!("({remainder} >= {starts}[{shard}] AND {remainder} < {starts}[{shard} + 1])")
}

/// Of the rows with one key and version on all shards, those for which this is 1 count as inserted last.
pub(super) fn arrives_last(method: &Method) -> Option<String> {
    (method.prefers_placed_rows() || method.pass != Pass::All).then(|| belongs_to(method, "_shard_num"))
}

/// The answer to `Question::Waiting` on this shard.
pub(super) fn waiting(method: &Method, shard: u64, moved: &ByShard) -> String {
    let (target, key) = (&method.mapping.old.name, list(method.criteria.identity.old.iter()));
    let listed = partitions(&moved.values().flatten().map(|(id, end)| (id.clone(), 0..*end)).collect());
    let new_rows = format!(
        "{} WHERE {listed} AND {LAST_BLOCK} >= {} AND _shard_num != {shard} AND {}",
        everywhere(method, target),
        end_of_partition(moved, ""),
        belongs_to(method, shard),
    );
    let arriving = Rows { method, keys: &Keys::OfNewRows, crosses_shards: false, undeleted: "", new_rows };
    format!(
        "SELECT CAST(_partition_id, 'String') AS __partition, count() AS __rows, min({FIRST_BLOCK}) AS __hash FROM {} WHERE {listed} AND {} GROUP BY __partition",
        table(target),
        arriving.has_key(&key, &key),
    )
}

/// Continues the condition of a chunk, for the rows that a rebalance takes from it.
pub(super) fn taken_rows(method: &Method, chunk: &Chunk, undeleted: &'static str) -> String {
    match &chunk.rivals {
        Some(rivals) => without_beaten_rows(method, chunk, rivals, undeleted),
        None if method.pass == Pass::All || chunk.ranges.is_empty() => String::new(),
        None if method.pass == Pass::Moving => format!(" AND NOT {}", belongs_to(method, chunk.shard)),
        None => format!(" AND {}", belongs_to(method, chunk.shard)),
    }
}

/// A row that loses to a rival is left out, because it would win if it arrived after that.
fn without_beaten_rows(method: &Method, chunk: &Chunk, rivals: &ByShard, undeleted: &'static str) -> String {
    let (identity, stays) = (&method.criteria.identity.old, belongs_to(method, chunk.shard));
    let version = method.mapping.on_old(method.mapping.new.version().map_or("0", |it| it));
    let row = format!("sipHash128({}, {version})", key_values(method, identity));
    let new_rows = format!("{}{undeleted} AND NOT {stays}", rows_of(method, chunk));
    let (moving, key) = (
        Rows { method, keys: &Keys::OfNewRows, crosses_shards: true, undeleted, new_rows },
        list(identity.iter()),
    );
    format!(
        " AND ({stays} OR {row} NOT IN (SELECT {row} FROM {} WHERE {} AND {FIRST_BLOCK} < {}{undeleted} AND {} AND {}))",
        everywhere(method, &method.mapping.old.name),
        partitions(&chunk.ranges),
        end_of_partition(rivals, ""),
        belongs_to(method, "_shard_num"),
        moving.has_key(&key, &key),
    )
}
