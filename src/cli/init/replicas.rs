//! The HTTP endpoint of each replica. `system.clusters` has only native ports, so each URL is derived and then asked who it is.

use super::Given;
use super::login::{Address, ip, is_loopback};
use crate::clickhouse::catalog::probe::{ServerProbe, probe};
use crate::clickhouse::catalog::survey::KnownCluster;
use crate::cluster_access::discovery::{official_pod, replica_endpoint};
use futures::future::join_all;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{ClusterRow, row_name};

/// One replica of the cluster.
pub(super) struct Replica {
    pub(super) row: ClusterRow,
    pub(super) address: Address,
    /// The server that answered there as this replica, or why none did.
    pub(super) server: Result<ServerProbe, String>,
}

/// What the search for endpoints starts from.
pub(super) struct Search<'a> {
    pub(super) given: &'a Given,
    pub(super) cluster: &'a KnownCluster,
    pub(super) control_database: &'a str,
    pub(super) domain: Option<&'a str>,
    /// Native and HTTP ports that servers reported, the first server's first.
    pub(super) ports: &'a [(u16, u16)],
}

fn place(row: &ClusterRow) -> (u32, u32, &str, u16) {
    (row.shard, row.replica, &row.host, row.port)
}

/// B-1: a server is the replica whose row it takes for its own.
fn is(server: &ServerProbe, row: &ClusterRow) -> bool {
    server.view.iter().filter(|own| own.is_local).map(place).eq([place(row)])
}

impl Search<'_> {
    /// Every replica, in the cluster's order. A replica that does not answer is kept, because the operator may reach what
    /// this machine cannot.
    pub(super) async fn replicas(&self) -> Result<Vec<Replica>, String> {
        let mut stated: Vec<(&Address, ServerProbe)> = Vec::new();
        for address in &self.given.replicas {
            let server = self.ask(address).await?;
            let server =
                server.map_err(|why| format!("--member {}", self.given.login.unanswered(address, why)))?;
            if !self.cluster.rows.iter().any(|row| is(&server, row)) {
                return Err(format!(
                    "--member {address}: this server is not a member of {}",
                    self.cluster.name
                ));
            }
            if let Some((other, _)) = stated.iter().find(|(_, it)| it.server_uuid == server.server_uuid) {
                return Err(format!("--member {address}: this is the same server as {other}"));
            }
            stated.push((address, server));
        }
        let replicas = self.cluster.rows.iter().map(|row| async {
            match stated.iter().find(|(_, server)| is(server, row)) {
                Some((address, server)) => {
                    Ok(Replica { row: row.clone(), address: (*address).clone(), server: Ok(server.clone()) })
                }
                None => self.derive(row).await,
            }
        });
        let replicas: Vec<Replica> = join_all(replicas).await.into_iter().collect::<Result<_, _>>()?;
        let shared = |it: &&Replica| replicas.iter().filter(|other| other.address == it.address).count() > 1;
        match replicas.iter().find(shared) {
            Some(replica) => Err(not_found(self.cluster, &replica.row)),
            None => Ok(replicas),
        }
    }

    /// What the server at this address says of itself.
    pub(super) async fn ask(&self, at: &Address) -> Result<Result<ServerProbe, ReadFailure>, String> {
        let connection = self.given.login.connect(at, &self.cluster.name, self.control_database)?;
        Ok(probe(&connection).await.pop().map_or(Err(ReadFailure::Unavailable), |probe| probe.answer))
    }

    async fn derive(&self, row: &ClusterRow) -> Result<Replica, String> {
        let mut silent = None;
        for address in candidates(&self.given.endpoint, row, self.domain, self.ports) {
            match self.ask(&address).await? {
                Ok(server) if is(&server, row) => {
                    return Ok(Replica { row: row.clone(), address, server: Ok(server) });
                }
                // Another server, or a load balancer.
                Ok(_) | Err(ReadFailure::WrongServer) => {}
                Err(failure) => {
                    let server = Err(self.given.login.unanswered(&address, failure));
                    silent.get_or_insert(Replica { row: row.clone(), address, server });
                }
            }
        }
        silent.ok_or_else(|| not_found(self.cluster, row))
    }
}

fn not_found(cluster: &KnownCluster, row: &ClusterRow) -> String {
    format!(
        "cannot derive the HTTP endpoint of {}; pass it with --member URL, and check that this server has is_local = 1 for its own row of system.clusters",
        row_name(&cluster.rows, row)
    )
}

/// Where a replica may listen, likeliest first. The password goes to these, so they have only the cluster's own hosts or their
/// pods, ports that it reported or that the user gave, and the user's scheme.
fn candidates(given: &Address, row: &ClusterRow, domain: Option<&str>, ports: &[(u16, u16)]) -> Vec<Address> {
    let host = match domain {
        _ if is_loopback(&row.host) && !is_loopback(&given.host) => given.host.clone(),
        Some(domain) if is_short(&row.host) => format!("{}.{domain}", row.host),
        _ => row.host.clone(),
    };
    let reported = ports.iter().filter(|(native, _)| *native == row.port).chain(ports.first());
    let http_ports = Vec::from_iter(reported.map(|(_, http)| *http).chain([given.port]));
    let mut found = Vec::new();
    // Certificates for clients have the name of the pod.
    let hosts = Vec::from_iter(official_pod(&host).into_iter().chain([host]));
    for address in
        hosts.iter().flat_map(|host| http_ports.iter().filter_map(|port| given.beside(host, *port)))
    {
        if !found.contains(&address) {
            found.push(address);
        }
    }
    found
}

/// `discovery.endpoint`, and the narrowest template that gives every replica its address.
pub(super) fn discovery(given: &Address, replicas: &[Replica]) -> Option<(String, String)> {
    let first = &replicas.first()?.address;
    let domains = first.host.match_indices('.').filter(|_| ip(&first.host).is_none());
    let domains = domains.map(|(at, _)| &first.host[at..]).chain([""]);
    let fits = |template: &String| {
        replicas.iter().all(|it| replica_endpoint(template, &it.row).as_ref() == Some(&it.address.endpoint))
    };
    let template =
        domains.map(|domain| format!("{}://{{host}}{domain}:{}", first.scheme(), first.port)).find(fits)?;
    // A forwarded port means nothing to the operator.
    Some((if is_loopback(&given.host) { first } else { given }.to_string(), template))
}

/// A name that Kubernetes resolves only inside the server's own namespace.
pub(super) fn is_short(host: &str) -> bool {
    !host.contains('.') && !is_loopback(host) && ip(host).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(given: &str, host: &str, domain: Option<&str>, ports: &[(u16, u16)]) -> Vec<String> {
        let row = ClusterRow {
            shard: 1,
            replica: 2,
            host: host.to_owned(),
            port: 9001,
            is_local: false,
            internal_replication: Some(true),
        };
        let found = candidates(&Address::parse("", given).unwrap(), &row, domain, ports);
        found.iter().map(Address::to_string).collect()
    }

    // proves: X-1
    #[test]
    fn a_server_of_the_official_operator_is_reached_under_the_name_of_its_pod() {
        const DOMAIN: &str = "db-clickhouse-headless.ch.svc.cluster.local:8443";
        let given = Address::parse("", &format!("https://{DOMAIN}")).unwrap();
        let replica = |index: u32| {
            let row = ClusterRow {
                shard: 1,
                replica: index + 1,
                host: format!("db-clickhouse-internal-0-{index}.ch.svc.cluster.local"),
                port: 9001,
                is_local: false,
                internal_replication: Some(true),
            };
            let address = candidates(&given, &row, None, &[]).remove(0);
            assert_eq!(address.to_string(), format!("https://db-clickhouse-0-{index}-0.{DOMAIN}"));
            Replica { row, address, server: Err(String::new()) }
        };
        let (_, template) = discovery(&given, &[replica(0), replica(1)]).unwrap();
        assert_eq!(template, format!("https://{{host}}.{DOMAIN}"));
    }

    #[test]
    fn endpoints_keep_the_scheme_and_use_only_known_hosts_and_ports() {
        assert_eq!(
            tried(
                "http://localhost:18123",
                "ch-1",
                Some("db.svc"),
                &[(9000, 8123), (9000, 8123), (9001, 8124)]
            ),
            ["http://ch-1.db.svc:8124", "http://ch-1.db.svc:8123", "http://ch-1.db.svc:18123"]
        );
        assert_eq!(tried("https://lb.example", "ch-1.db", Some("db.svc"), &[]), ["https://ch-1.db:443"]);
        assert_eq!(
            tried("https://[fd00::1]:8443", "fd00::2", Some("db.svc"), &[]),
            ["https://[fd00::2]:8443"]
        );
        // The server's `localhost` is not the user's machine.
        assert_eq!(tried("http://ch.example:8123", "localhost", None, &[]), ["http://ch.example:8123"]);
        assert_eq!(tried("http://ch.example:8123", "a@b/c", None, &[]), [""; 0]);
    }
}
