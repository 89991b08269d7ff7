//! Observe: connects to the replicas and probes them (B-1 to B-4). Nothing is written here.

use super::Context;
use super::resolve::Resolved;
use super::status::Observed;
use crate::api::{ClusterReplicaStatus, PublicationCluster};
use crate::clickhouse::catalog::probe::{EndpointProbe, ServerProbe, probe};
use crate::clickhouse::{Connection, ReplicaCatalog};
use crate::cluster_access::credentials::connect_afresh;
use crate::cluster_access::examination::{
    among_replicas, capabilities, control_is_replicated, inventory_of, reach,
};
use crate::environment::now;
use crate::kubernetes::conditions::cut;
use kube::Client;
use publication_protocol::driver::bootstrap::StartTime;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::observation::database::{DatabaseAsk, LogEntries};
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::observation::unread::read_failures;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The limits of the status schema. A server may report longer values.
const HOST_BYTES_MAX: usize = 256;
const VERSION_BYTES_MAX: usize = 64;

/// Replicas that have all answered, agree on the topology, and have what the operator needs.
pub(super) struct Replicas {
    pub(super) connection: Arc<Connection>,
    pub(super) inventory: Inventory,
    pub(super) servers: Vec<ServerProbe>,
    pub(super) started: BTreeMap<ServerUuid, StartTime>,
}

/// Returns what the status shows in any case, and the replicas or the first finding against them.
pub(super) async fn replicas(cluster: &Resolved<'_>, ctx: &Context) -> (Observed, Result<Replicas, Finding>) {
    let mut observed = Observed::default();
    let replicas = probe_all(cluster.object, &ctx.shared.client, &mut observed).await;
    (observed, replicas)
}

async fn probe_all(
    cluster: &PublicationCluster,
    client: &Client,
    observed: &mut Observed,
) -> Result<Replicas, Finding> {
    let (connection, discovered) = connect_afresh(client, cluster).await?;
    let connection = Arc::new(connection);
    let asked_ms = now().boot_ms;
    let probes = probe(&connection).await;
    let answered_ms = now().boot_ms;
    observed.replicas = probes.iter().map(replica).collect();
    // other connections are made from this list, so it has the discovered rows, whoever has answered.
    for (replica, row) in observed.replicas.iter_mut().zip(&discovered) {
        replica.shard = discovered.iter().any(|other| other.shard != row.shard).then_some(row.shard.into());
        (replica.replica, replica.port) = (row.replica.into(), row.port.into());
        replica.host = cut(&row.host, HOST_BYTES_MAX);
    }
    observed
        .replicas
        .sort_by(|a, b| (a.shard, a.replica, &a.host, a.port).cmp(&(b.shard, b.replica, &b.host, b.port)));
    let servers = answers(probes)?;
    let inventory = inventory_of(cluster, &servers)?;
    let through_a_replica = ReplicaCatalog::new(Arc::clone(&connection)).replicas(&reach(cluster)).await;
    match among_replicas(cluster, &inventory, &through_a_replica) {
        Err(finding) if finding.severity == Severity::Warn => observed.warning = Some(finding),
        judged => judged?,
    }
    observed.inventory_digest = Some(inventory.digest().to_string());
    for finding in capabilities(cluster, &servers) {
        if finding.severity != Severity::Warn {
            return Err(finding);
        }
        observed.warning.get_or_insert(finding);
    }
    if control_is_replicated(&servers) {
        let ask = DatabaseAsk::new(connection.control_database(), LogEntries::NONE);
        let database = ReplicaCatalog::new(Arc::clone(&connection)).database(&ask).await;
        let subject = format!("controlDatabase: {}", ask.database);
        if let Some(finding) = database.admit(&subject, &inventory).err().into_iter().flatten().next() {
            return Err(finding);
        }
    }
    let start =
        |s: &ServerProbe| (s.server_uuid.clone(), StartTime::from_uptime(s.uptime_s, asked_ms, answered_ms));
    let started = servers.iter().map(start).collect();
    Ok(Replicas { connection, inventory, servers, started })
}

/// B-2: a partial answer is no evidence.
fn answers(probes: Vec<EndpointProbe>) -> Result<Vec<ServerProbe>, Finding> {
    let (mut servers, mut failures) = (Vec::new(), Vec::new());
    for probe in probes {
        match probe.answer {
            Ok(server) => servers.push(server),
            Err(failure) => failures.push((probe.label, failure)),
        }
    }
    read_failures(&failures).map_or(Ok(servers), Err)
}

fn replica(probe: &EndpointProbe) -> ClusterReplicaStatus {
    let Ok(server) = &probe.answer else {
        let (host, port) = probe.label.rsplit_once(':').unwrap_or((&probe.label, "0"));
        return ClusterReplicaStatus {
            host: host.to_owned(),
            port: port.parse().unwrap_or(0),
            ..ClusterReplicaStatus::default()
        };
    };
    let own = server.view.iter().find(|row| row.is_local);
    ClusterReplicaStatus {
        shard: own
            .filter(|own| server.view.iter().any(|row| row.shard != own.shard))
            .map(|own| own.shard.into()),
        replica: own.map_or(0, |row| row.replica.into()),
        host: cut(own.map_or(probe.label.as_str(), |row| &row.host), HOST_BYTES_MAX),
        port: own.map_or_else(|| server.tcp_port.into(), |row| row.port.into()),
        server_uuid: Some(server.server_uuid.to_string()),
        server_version: Some(cut(&server.version, VERSION_BYTES_MAX)),
        reachable: true,
    }
}
