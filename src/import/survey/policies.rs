//! Finds the row policies of the source that the new cluster lacks. An import moves none.

use crate::author::Error::Refused;
use crate::import::Result;
use crate::import::endpoint::Endpoint;
use crate::import::rules::object::Object;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct Policy {
    name: String,
    /// It is empty for a policy on the whole database.
    table: String,
}

impl Policy {
    fn covers(&self, table: &str) -> bool {
        self.table.is_empty() || self.table == table
    }
}

/// Gives a message for each policy on these objects that has no namesake on some new server.
pub(super) async fn missing(
    source: &Endpoint,
    new: &Endpoint,
    objects: &[&Object],
    is_accepted: bool,
) -> Result<Vec<String>> {
    let or_accept = if is_accepted { "" } else { ". Or pass --accept ExposedRows" };
    let cannot_tell = |side: &str, why: String| {
        Ok(vec![format!(
            "cannot tell whether the new cluster has the source's row policies, because those of {side} cannot be read: {why}\n\
             Grant your login there SHOW ROW POLICIES ON *.* and SELECT ON system.row_policies{or_accept}"
        )])
    };
    let mut old = match policies(source).await {
        Err(Refused(why)) => return cannot_tell("the source", why),
        old => BTreeSet::from_iter(old?.into_values().flatten()),
    };
    old.retain(|policy| objects.iter().any(|it| policy.covers(&it.name)));
    if old.is_empty() {
        return Ok(Vec::new());
    }
    let servers = match policies(new).await {
        Err(Refused(why)) => return cannot_tell("the new cluster", why),
        servers => servers?,
    };
    let refusal = |policy: &Policy| {
        let is_namesake = |it: &Policy| it.name == policy.name && it.covers(&policy.table);
        let (server, _) = servers.iter().find(|(_, own)| !own.iter().any(is_namesake))?;
        Some(format!(
            "the source has the row policy {} on {}.{}, and {} lacks it, so its users could read the rows that it hides. Create it on \
             every new server before anyone gets access, as SHOW CREATE ROW POLICY prints it{or_accept}",
            policy.name,
            source.database,
            if policy.table.is_empty() { "*" } else { &policy.table },
            new.address_of(*server)
        ))
    };
    Ok(old.iter().filter_map(refusal).collect())
}

async fn policies(endpoint: &Endpoint) -> Result<BTreeMap<u64, Vec<Policy>>> {
    let database = literal(&endpoint.database);
    endpoint
        .all
        .ask(&format!(
            "SELECT short_name AS name, table FROM system.row_policies WHERE database = {database}"
        ))
        .await
}
