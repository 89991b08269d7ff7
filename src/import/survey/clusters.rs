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
    address: String,
    is_local: bool,
}

/// Gives the names as these objects write them, which may be macros. A cluster counts if it has one shard, and only the endpoint's
/// servers. One that spreads the same servers over several shards shows each row several times.
pub(super) async fn own(endpoint: &Endpoint, objects: &[Object]) -> Result<BTreeSet<String>> {
    let written = objects.iter().flat_map(|it| clusters(&it.create_table_query)).map(|(name, _)| name);
    let mut own = BTreeSet::from_iter(written);
    if own.is_empty() {
        return Ok(own);
    }
    let select = "SELECT cluster, shard_num AS shard, concat(host_name, ':', toString(port)) AS address, toBool(is_local) AS is_local \
        FROM system.clusters";
    let servers = endpoint.all.ask::<Place>(select).await?;
    let is_ours = |place: &Place| {
        servers
            .values()
            .flatten()
            .any(|it| it.is_local && it.cluster == place.cluster && it.address == place.address)
    };
    let mut fits = BTreeMap::<&str, bool>::new();
    for place in servers.get(&endpoint.server().id).into_iter().flatten() {
        *fits.entry(&place.cluster).or_insert(true) &= place.shard == 1 && is_ours(place);
    }
    for name in own.clone() {
        if expanded(endpoint, &name).await?.is_none_or(|it| fits.get(it.as_str()) != Some(&true)) {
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
