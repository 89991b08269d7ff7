//! What the examination of a PublicationCluster judges (B-1..B-4), pure: the controller stops at the first finding,
//! `doctor` shows them all.

use crate::api::PublicationCluster;
use crate::clickhouse::catalog::probe::ServerProbe;
use publication_protocol::admission::inventory;
use publication_protocol::admission::preflight::{ENTRY_FORMAT_MIN, old_entries, versions};
use publication_protocol::authority::control_table::ControlTableFact;
use publication_protocol::observation::database::is_replicated;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{Inventory, row_name};
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk, Scope};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::remedies;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeMap;

/// How a server is named to people: by the row of the cluster that it takes for its own.
pub(crate) fn replica_of(server: &ServerProbe) -> String {
    let mut own = server.view.iter().filter(|row| row.is_local);
    match (own.next(), own.next()) {
        (Some(row), None) => row_name(&server.view, row),
        _ => format!("{}:{} (no is_local row in system.clusters)", server.host_name, server.tcp_port),
    }
}

/// B-1, B-2, from what the endpoints' servers say.
pub(crate) fn inventory_of(
    cluster: &PublicationCluster,
    servers: &[ServerProbe],
) -> Result<Inventory, Finding> {
    let declared = cluster.spec.declare.internal_replication;
    inventory(&cluster.spec.cluster_name, declared, &as_answer(servers))
}

fn as_answer(servers: &[ServerProbe]) -> ReplicasAnswer {
    let replicas = servers
        .iter()
        .map(|server| ReplicaAnswer {
            server_uuid: server.server_uuid.clone(),
            server_version: server.version.clone(),
            view: server.view.clone(),
            database_engine: server.control_database_engine.clone(),
            tables: BTreeMap::new(),
            health: None,
            count: None,
        })
        .collect();
    ReplicasAnswer { replicas, failures: Vec::new() }
}

/// P-6: whether the control database is `Replicated` on all these servers.
pub(crate) fn control_is_replicated(servers: &[ServerProbe]) -> bool {
    is_replicated(&as_answer(servers))
}

/// B-2: what is asked of the replicas through one of them.
pub(crate) fn reach(cluster: &PublicationCluster) -> ReplicasAsk {
    ReplicasAsk {
        scope: Scope::Cluster,
        cluster: cluster.spec.cluster_name.clone(),
        database: cluster.spec.control_database.clone(),
        names: Vec::new(),
        health_of: None,
        count_of: None,
    }
}

/// B-2: replicas that reach each other must be the servers behind the endpoints. P-7: if they cannot query each other, the
/// finding is a warning, because every publication asks each replica at its own endpoint.
pub(crate) fn among_replicas(
    cluster: &PublicationCluster,
    direct: &Inventory,
    through: &ReplicasAnswer,
) -> Result<(), Finding> {
    if let Some((_, failure)) = through.failures.first() {
        return Err(apart(*failure));
    }
    let declared = cluster.spec.declare.internal_replication;
    let seen = inventory(&cluster.spec.cluster_name, declared, through)?;
    if seen.digest() == direct.digest() {
        return Ok(());
    }
    let message = "members: the endpoints reach different servers than system.clusters lists; list one URL for each replica";
    Err(Rule::B2.blocks(ErrorCode::IncompleteInventory, message))
}

fn apart(failure: ReadFailure) -> Finding {
    let (code, why, remedy) = match failure {
        ReadFailure::BetweenReplicas => (
            ErrorCode::AccessDenied,
            "the user lacks REMOTE, or they reject each other's login",
            remedies::BETWEEN_REPLICAS,
        ),
        _ => (
            ErrorCode::EndpointUnavailable,
            "a query through one of them failed",
            "Check the hosts and native ports in remote_servers, and the network between the replicas.",
        ),
    };
    let message = format!(
        "the replicas cannot query each other: {why}. Publishing asks each replica directly, so it still works"
    );
    Rule::P7.warns(code, message).remedied(remedy)
}

/// What every server must have: B-3 for the control database, B-4 for the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Capability {
    ControlDatabase,
    EntryFormat,
    QueueSettings,
    Version,
}

/// The findings of [`missing_capabilities`].
pub(crate) fn capabilities(cluster: &PublicationCluster, servers: &[ServerProbe]) -> Vec<Finding> {
    missing_capabilities(cluster, servers).into_iter().map(|(_, finding)| finding).collect()
}

/// What each server lacks.
pub(crate) fn missing_capabilities(
    cluster: &PublicationCluster,
    servers: &[ServerProbe],
) -> Vec<(Capability, Finding)> {
    let replicated = control_is_replicated(servers);
    let of = |server| {
        let found = [
            (Capability::ControlDatabase, control_database(cluster, server).filter(|_| !replicated)),
            (Capability::EntryFormat, entry_format(server)),
            (Capability::QueueSettings, queue_settings(server)),
            (Capability::Version, version(cluster, server)),
        ];
        found.into_iter().filter_map(|(capability, finding)| Some((capability, finding?)))
    };
    servers.iter().flat_map(of).collect()
}

fn block(rule: &'static str, message: String) -> Option<Finding> {
    Some(Finding::block(ErrorCode::CapabilityMissing, rule, message))
}

fn control_database(cluster: &PublicationCluster, server: &ServerProbe) -> Option<Finding> {
    let (database, replica) = (&cluster.spec.control_database, replica_of(server));
    match server.control_database_engine.as_deref() {
        Some("Atomic") => None,
        Some(engine) => block(
            "B-3",
            format!(
                "controlDatabase: {database} has the engine {engine} on {replica}; it must be Atomic on every replica, or Replicated on every replica"
            ),
        ),
        None => block(
            "B-3",
            format!(
                "controlDatabase: {database} does not exist on {replica}, or the user cannot see it; create it as Atomic and grant it"
            ),
        ),
    }
}

fn entry_format(server: &ServerProbe) -> Option<Finding> {
    let new = server.ddl_entry_format_version.is_some_and(|version| version >= ENTRY_FORMAT_MIN);
    (!new).then(|| old_entries(&replica_of(server)))
}

/// A statement's token comes back from the queue in its settings, and from nowhere else (D-3).
fn queue_settings(server: &ServerProbe) -> Option<Finding> {
    const MAP: &str = "Map(String, String)";
    let replica = replica_of(server);
    match server.ddl_queue_settings.as_deref() {
        Some(MAP) => None,
        Some(other) => block(
            "B-4",
            format!(
                "system.distributed_ddl_queue shows settings as {other} on {replica}, not as {MAP}; run a tested server version"
            ),
        ),
        None => block(
            "B-4",
            format!(
                "system.distributed_ddl_queue shows no settings on {replica}; grant SELECT on it, or run a tested server version"
            ),
        ),
    }
}

/// The same is asked again at each admission.
fn version(cluster: &PublicationCluster, server: &ServerProbe) -> Option<Finding> {
    let accepted = cluster.spec.accept.untested_versions.iter().cloned().collect();
    versions::untested(&server.version, &replica_of(server), &accepted)
}

/// B-5: the control tables that each server has.
pub(crate) fn control_table_facts(control_database: &str, servers: &[ServerProbe]) -> Vec<ControlTableFact> {
    let fact = |server: &ServerProbe| ControlTableFact {
        replica: replica_of(server),
        tables: server
            .control_tables
            .iter()
            .map(|control_table| control_table.as_fact(control_database))
            .collect(),
    };
    servers.iter().map(fact).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::observation::inventory::ClusterRow;
    use publication_protocol::types::finding::Severity;
    use publication_protocol::types::identity::ServerUuid;

    fn cluster() -> PublicationCluster {
        let spec = serde_json::json!({
            "clusterName": "main", "controlDatabase": "publication", "members": [],
            "auth": {"secretRef": {"name": "s"}},
        });
        PublicationCluster::new("analytics", serde_json::from_value(spec).unwrap())
    }

    /// The server of a row of the cluster; `identity` is its `serverUUID()`.
    fn server(row: u32, identity: u32) -> ServerProbe {
        let view = |n: u32| ClusterRow {
            shard: 1,
            replica: n,
            host: format!("ch-{n}"),
            port: 9000,
            is_local: n == row,
            internal_replication: Some(true),
        };
        ServerProbe {
            server_uuid: ServerUuid::parse(&format!("00000000-0000-0000-0000-{identity:012}")).unwrap(),
            host_name: format!("ch-{row}"),
            tcp_port: 9000,
            version: "26.9.1.1".into(),
            uptime_s: 60,
            view: vec![view(1), view(2)],
            control_database_engine: Some("Atomic".into()),
            control_tables: vec![],
            ddl_entry_format_version: Some(2),
            ddl_queue_settings: Some("Map(String, String)".into()),
        }
    }

    fn said(findings: &[Finding]) -> Vec<String> {
        findings.iter().map(|f| format!("{} ({}) {}", f.code, f.rule, f.message)).collect()
    }

    // proves: B-2
    #[test]
    fn members_that_reach_other_servers_than_the_endpoints_are_refused() {
        let direct = inventory_of(&cluster(), &[server(1, 1), server(2, 2)]).unwrap();
        let through = |servers: &[ServerProbe]| among_replicas(&cluster(), &direct, &as_answer(servers));
        assert_eq!(through(&[server(2, 2), server(1, 1)]), Ok(()));
        let judged = |servers: &[ServerProbe]| said(through(servers).err().as_slice());
        // Behind the second row is another server than behind the second endpoint; or they are the other way round.
        for others in [[server(1, 1), server(2, 3)], [server(1, 2), server(2, 1)]] {
            assert_eq!(
                judged(&others),
                [
                    "INCOMPLETE_INVENTORY (B-2) members: the endpoints reach different servers than system.clusters lists; list one URL for each replica"
                ]
            );
        }
        // What cannot form an inventory says so itself.
        assert!(judged(&[server(1, 1)])[0].starts_with("INCOMPLETE_INVENTORY (B-2) "), "one answer of two");
    }

    // proves: P-7
    #[test]
    fn members_that_cannot_query_each_other_are_a_warning() {
        let direct = inventory_of(&cluster(), &[server(1, 1), server(2, 2)]).unwrap();
        for failure in [ReadFailure::BetweenReplicas, ReadFailure::Unavailable] {
            let through = ReplicasAnswer { replicas: vec![], failures: vec![("ch-1:8443".into(), failure)] };
            let finding = among_replicas(&cluster(), &direct, &through).unwrap_err();
            assert_eq!((finding.severity, finding.rule), (Severity::Warn, "P-7"));
        }
    }

    // proves: B-3, B-4
    #[test]
    fn each_capability_is_judged_by_what_its_server_shows() {
        let judged = |change: fn(&mut ServerProbe)| {
            let mut second = server(2, 2);
            change(&mut second);
            said(&capabilities(&cluster(), &[server(1, 1), second]))
        };
        assert!(judged(|_| ()).is_empty());
        type Change = fn(&mut ServerProbe);
        let inputs: [(Change, &str); 6] = [
            (
                |s| s.ddl_queue_settings = None,
                "CAPABILITY_MISSING (B-4) system.distributed_ddl_queue shows no settings on ch-2:9000 (replica 2); grant SELECT on it, or run a tested server version",
            ),
            (
                |s| s.ddl_queue_settings = Some("String".into()),
                "CAPABILITY_MISSING (B-4) system.distributed_ddl_queue shows settings as String on ch-2:9000 (replica 2), not as Map(String, String); run a tested server version",
            ),
            (
                |s| s.ddl_entry_format_version = Some(1),
                "CAPABILITY_MISSING (B-4) distributed_ddl_entry_format_version is below 2 on ch-2:9000 (replica 2); raise it",
            ),
            (
                |s| s.ddl_entry_format_version = None,
                "CAPABILITY_MISSING (B-4) distributed_ddl_entry_format_version is below 2 on ch-2:9000 (replica 2); raise it",
            ),
            (
                |s| s.version = "23.8.1.1".into(),
                "CAPABILITY_MISSING (B-4) server version 23.8.1.1 on ch-2:9000 (replica 2) was not tested; to use it anyway, add it to accept.untestedVersions",
            ),
            (
                |s| s.control_database_engine = Some("Ordinary".into()),
                "CAPABILITY_MISSING (B-3) controlDatabase: publication has the engine Ordinary on ch-2:9000 (replica 2); it must be Atomic on every replica, or Replicated on every replica",
            ),
        ];
        for (change, expected) in inputs {
            assert_eq!(judged(change), [expected]);
        }
    }
}
