//! Reads, on both ends, the settings that decide what a definition means, whether it is accepted, and which inserts are dropped.

use crate::author::Error::{Refused, Unavailable};
use crate::author::{SERVER, on_each_replica};
use crate::import::Result;
use crate::import::endpoint::Endpoint;
use crate::import::rules::repeats::{Profiles, SETTINGS};
use crate::import::rules::table_settings::TableSettings;
use publication_protocol::admission::preflight::server_settings::{SESSION_ZONE, Settings, of_profiles};
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::BTreeSet;

/// It gives many settings the values of an older version.
const COMPATIBILITY: &str = "compatibility";

#[derive(Deserialize)]
struct Setting {
    server: String,
    name: String,
    value: String,
    /// The profile has set it, and a query may change it.
    can_be_reset: bool,
}

/// Knows none if the login may not read those of the new server.
pub(super) async fn of_tables(source: &Endpoint, new: &Endpoint) -> Result<TableSettings> {
    const NAMES: &str = "SELECT name FROM system.merge_tree_settings";
    let known = match new.names(NAMES).await {
        Err(Refused(_)) => return Ok(TableSettings::default()),
        known => known?,
    };
    // No server lists the former name of a setting, which it still accepts. So it knows all those of an older source.
    let newer =
        if source.version > new.version { &source.names(NAMES).await? - &known } else { BTreeSet::new() };
    Ok(TableSettings { known, newer })
}

pub(super) async fn of_servers<'a>(source: &Endpoint, new: &'a Endpoint) -> Result<Profiles<'a>> {
    let names = Vec::from_iter(of_profiles().chain([SESSION_ZONE, COMPATIBILITY]).chain(SETTINGS));
    let select = format!(
        "SELECT toString({SERVER}) AS server, name, if(name = '{SESSION_ZONE}', timezone(), value) AS value, \
         toBool(changed AND NOT readonly) AS can_be_reset FROM system.settings WHERE name IN ({})",
        Vec::from_iter(names.iter().map(|it| literal(it))).join(", ")
    );
    // Other reads pin some of these settings.
    let unpinned = |clause: &str| {
        let is_read = |pin: &str| pin.split_once(" = ").is_some_and(|(name, _)| names.contains(&name));
        Vec::from_iter(clause.split(", ").filter(|pin| !is_read(pin))).join(", ")
    };
    let old = source.read::<Setting>(&select, &unpinned(&source.own.settings)).await?;
    let own = new.read::<Setting>(&select, &unpinned(&new.own.settings)).await?;
    let mut others = Vec::new();
    if let Some(cluster) = new.all.name.as_ref().filter(|_| new.all.servers.len() > 1) {
        // A server passes on what its own profile has set, which would hide that another replica lacks it.
        let resets = own.iter().filter(|it| it.can_be_reset).map(|it| format!(", {} = DEFAULT", it.name));
        let select = on_each_replica(cluster, &select);
        others = new.read(&select, &(unpinned(&new.all.settings) + &String::from_iter(resets))).await?;
    }
    let of = |rows: &[Setting], server: u64| {
        let rows = rows.iter().filter(|it| it.server == server.to_string());
        let settings = Settings::from_iter(rows.map(|it| (it.name.clone(), it.value.clone())));
        // Every version has this one.
        Some(settings).filter(|it| it.contains_key(COMPATIBILITY)).ok_or_else(|| {
            Unavailable("a server has not given its settings. Run the command again".to_owned())
        })
    };
    let mut servers = Vec::new();
    for server in &new.all.servers {
        let rows = if server.id == new.server().id { &own } else { &others };
        servers.push((server.address.as_str(), of(rows, server.id)?));
    }
    Ok(Profiles { source: of(&old, source.server().id)?, new: servers })
}
