//! Server settings that differ between the servers, and those that are missing: accepted, or with the lines that set them for this
//! cluster's installer.

use super::judge::{Seen, named, plain};
use crate::api::PublicationCluster;
use crate::cli::installer::Installer;
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::checkup::server_settings;
use crate::clickhouse::catalog::survey::Surveyor;
use crate::cluster_access::examination::replica_of;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::server_settings::Difference;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;
use publication_protocol::types::server_error::BAD_ARGUMENTS;

const CHECK: &str = "server settings";

/// P-7: the topology check passes without having looked at this setting.
pub(super) fn internal_replication(object: &PublicationCluster) -> Option<Note> {
    let message = "accept.internalReplicationOff is set, so internal_replication is not checked";
    let remedy = "Load candidates into the local tables. Without internal_replication, a Distributed table writes each row to every replica.";
    let accepted = object.spec.accept.internal_replication_off;
    accepted.then(|| plain(Level::Warn, CHECK, Rule::P7.id(), message.to_owned(), Some(remedy)))
}

/// Warns of each setting that differs and decides what a table's definition means (B-4).
pub(super) async fn differences(connection: &Connection, seen: &Seen) -> Vec<Note> {
    let (settings, servers) = (server_settings(connection).await, seen.servers());
    let replicas = Vec::from_iter(servers.iter().map(replica_of));
    let each = replicas.iter().zip(&servers);
    let each =
        each.filter_map(|(replica, server)| Some((replica.as_str(), settings.get(&server.server_uuid)?)));
    Difference::all(&Vec::from_iter(each)).iter().map(|it| named(CHECK, &it.warning(), false)).collect()
}

/// B-4. No system table shows the setting, so the evidence is the operator's last attempt to create the control table.
pub(super) async fn keeper_map(connection: &Connection, seen: &Seen) -> Option<Note> {
    let last = seen.entries.iter().map(|row| &row.entry).max()?;
    // KeeperMap refuses a CREATE with this code on a server without the prefix.
    seen.entries.iter().find(|row| row.entry == *last && row.exception_code == Some(BAD_ARGUMENTS.into()))?;
    let mut servers = connection.endpoints().iter().zip(&seen.probes);
    let (endpoint, _) = servers
        .find(|(_, probe)| probe.answer.as_ref().is_ok_and(|server| server.control_tables.is_empty()))?;
    let marks = Surveyor { connection, endpoint }.marks().await.unwrap_or_default();
    let message = "keeper_map_path_prefix was not set on every server when the operator last tried to create its control table";
    let note = named(CHECK, &Rule::B4.blocks(ErrorCode::CapabilityMissing, message), false);
    Some(Note { remedy: Some(Installer::of(&marks).keeper_map()), ..note })
}
