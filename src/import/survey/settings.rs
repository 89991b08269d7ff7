//! Reads, on both ends, the settings that decide what a definition means.

use crate::author::Error::Unavailable;
use crate::author::{SERVER, on_each_replica};
use crate::import::Result;
use crate::import::endpoint::Endpoint;
use publication_protocol::admission::preflight::server_settings::{
    Difference, SESSION_ZONE, Settings, of_profiles,
};
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;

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

/// Compares the source, which comes first, with each new server.
pub(super) async fn differences(source: &Endpoint, new: &Endpoint) -> Result<Vec<Difference>> {
    let names = Vec::from_iter(of_profiles().chain([SESSION_ZONE, COMPATIBILITY]));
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
    let mut servers = vec![("the source", of(&old, source.server().id)?)];
    for server in &new.all.servers {
        let rows = if server.id == new.server().id { &own } else { &others };
        servers.push((server.address.as_str(), of(rows, server.id)?));
    }
    Ok(Difference::all(&Vec::from_iter(servers.iter().map(|(server, settings)| (*server, settings)))))
}
