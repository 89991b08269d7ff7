//! Tells which of the clusters that definitions name are the one that has the database.

use crate::author::Error::Refused;
use crate::import::Result;
use crate::import::endpoint::Endpoint;
use crate::import::rules::mention::clusters;
use crate::import::rules::object::Object;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// A row of `system.clusters`.
#[derive(Deserialize)]
struct Place {
    cluster: String,
    shard: u32,
    weight: u32,
    address: String,
    is_local: bool,
}

/// Gives the names as these objects write them, which may be macros. A cluster counts if it has only the endpoint's servers, in the
/// same shards with the same weights. One that spreads the replicas of a shard over several shards shows each row several times.
pub(super) async fn own(endpoint: &Endpoint, objects: &[Object]) -> Result<BTreeSet<String>> {
    let written = objects.iter().flat_map(|it| clusters(&it.create_table_query)).map(|(name, _)| name);
    let mut own = BTreeSet::from_iter(written);
    if own.is_empty() {
        return Ok(own);
    }
    let select = "SELECT cluster, shard_num AS shard, shard_weight AS weight, concat(host_name, ':', toString(port)) AS address, toBool(is_local) AS is_local \
        FROM system.clusters";
    let servers = endpoint.all.ask::<Place>(select).await?;
    let shard_of = |place: &Place| {
        let is_there = |it: &Place| it.is_local && it.cluster == place.cluster && it.address == place.address;
        endpoint.shard_of(*servers.iter().find(|(_, places)| places.iter().any(is_there))?.0)
    };
    // Each cluster has the shard, its weight and the endpoint's shard for each of its servers.
    let (mut layouts, is_sharded) = (BTreeMap::<&str, BTreeSet<_>>::new(), endpoint.shards().len() > 1);
    for place in servers.get(&endpoint.server().id).into_iter().flatten() {
        let weight = if is_sharded { place.weight } else { 1 };
        layouts.entry(&place.cluster).or_default().insert((place.shard, weight, shard_of(place)));
    }
    let single = BTreeSet::from([(1, 1, Some(1))]);
    let wanted = endpoint.all.name.as_deref().and_then(|name| layouts.get(name)).unwrap_or(&single);
    for name in own.clone() {
        if expanded(endpoint, &name).await?.is_none_or(|it| layouts.get(it.as_str()) != Some(wanted)) {
            own.remove(&name);
        }
    }
    Ok(own)
}

/// Gives none if the server lacks one of the name's macros.
async fn expanded(endpoint: &Endpoint, name: &str) -> Result<Option<String>> {
    if !name.contains('{') {
        return Ok(Some(name.to_owned()));
    }
    let pieces = name.split(['{', '}']).enumerate().map(|(at, piece)| match at % 2 {
        0 => literal(piece),
        _ => format!("getMacro({})", literal(piece)),
    });
    match endpoint.names(&format!("SELECT concat({}) AS name", Vec::from_iter(pieces).join(", "))).await {
        Err(Refused(_)) => Ok(None),
        names => Ok(names?.pop_first()),
    }
}
