//! Builds the SQL with which one query reads the rows of all shards (Y-13, Y-14).

use super::blocks::end_of_partition;
use super::hashes::{new_hash, sharding_key};
use crate::clickhouse::sql::{belongs_to_shard, literals, table};
use publication_protocol::rebuild::chunks::chunk::ByShard;
use publication_protocol::rebuild::chunks::sources::MOVING;
use publication_protocol::rebuild::method::copies::Copies;
use publication_protocol::rebuild::method::input::Input;
use publication_protocol::rebuild::method::{Method, Pass};
use publication_protocol::record::rebuild::Destination;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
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
    match &method.destination {
        Destination::ByKey(sharding) => {
            belongs_to_shard(&sharding_key(method, sharding), &sharding.weights, shard)
        }
        Destination::SameShard => "1".to_owned(),
    }
}

/// Of the rows with one key and version on all shards, those for which this is 1 count as inserted last.
pub(super) fn arrives_last(method: &Method) -> Option<String> {
    (method.prefers_placed_rows() || method.pass != Pass::All).then(|| belongs_to(method, "_shard_num"))
}

/// The table on every server. `_shard_num` then numbers the servers.
pub(super) fn on_every_replica(copies: &Copies, name: &TableName) -> String {
    format!("clusterAllReplicas({})", literals([copies.cluster.as_str(), &name.database, &name.table]))
}

/// The real shard of the server with this number.
pub(super) fn shard_of(copies: &Copies, number: &str) -> String {
    format!("toUInt32({:?}[{number}])", copies.shards())
}

/// Continues a list of key values with the row's real shard, because rows of different shards never meet. It is empty outside of a union.
pub(super) fn and_real_shard(method: &Method) -> String {
    match &method.input {
        Input::Copies(copies) if copies.shards().first() != copies.shards().last() => {
            format!(", {}", shard_of(copies, "_shard_num"))
        }
        Input::Target | Input::Copies(_) | Input::Kept(_) | Input::View(_) => String::new(),
    }
}

/// Of a row of the candidate, or 0 if that belongs to another shard.
pub(super) fn landed_hash(method: &Method, server: &ServerUuid) -> String {
    if !method.destination.crosses_shards() {
        return new_hash(method);
    }
    format!("CAST(if({}, {}, 0), 'UInt64')", belongs_to(method, method.shard_of(server)), new_hash(method))
}
