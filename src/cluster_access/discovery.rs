//! the URL of each replica, from `spec.members` or from `system.clusters` and a template.
//!
//! The cluster's controller and the commands ask the servers. Everything else uses the list in the status.

use crate::api::{ClusterReplicaStatus, Discovery, PublicationCluster};
use crate::clickhouse::catalog::survey::Surveyor;
use crate::clickhouse::{Connection, Endpoint};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::{ClusterRow, row_name};
use publication_protocol::observation::unread::read_failure;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::limits::REPLICAS_MAX;
use publication_protocol::types::rule::Rule;
use std::net::Ipv6Addr;

const HOST: &str = "{host}";

/// The replicas that the status lists.
pub(crate) fn known(cluster: &PublicationCluster) -> Vec<ClusterRow> {
    let row = |server: &ClusterReplicaStatus| {
        Some(ClusterRow {
            shard: server.shard.unwrap_or(1).try_into().ok()?,
            // Under `members`, a server that did not answer has no number.
            replica: server.replica.try_into().ok().filter(|replica| *replica > 0)?,
            host: server.host.clone(),
            port: server.port.try_into().ok()?,
            is_local: false,
            internal_replication: None,
        })
    };
    cluster.status.iter().flat_map(|status| &status.replicas).filter_map(row).collect()
}

/// One endpoint for each replica of the spec, or else for each of these rows.
pub(crate) fn endpoints(cluster: &PublicationCluster, rows: &[ClusterRow]) -> Result<Vec<Endpoint>, Finding> {
    let Some(Discovery { replica_url, .. }) = &cluster.spec.discovery else {
        return cluster.spec.replicas.iter().map(|replica| parsed("members", &replica.endpoint)).collect();
    };
    if !cluster.spec.replicas.is_empty() {
        return Err(invalid("discovery: give either members or discovery, not both".to_owned()));
    }
    let mut endpoints = Vec::new();
    for row in rows {
        let unfit = |why: &str| invalid(format!("discovery.memberUrl: {} {why}", row_name(rows, row)));
        let endpoint = replica_endpoint(replica_url, row)
            .ok_or_else(|| unfit("does not fit it; correct that host in remote_servers, or use members"))?;
        if endpoints.contains(&endpoint) {
            return Err(unfit("gets the URL of another replica; add {shard} and {replica}, or use members"));
        }
        endpoints.push(endpoint);
    }
    Ok(endpoints)
}

/// The template, filled in. A host can only be the beginning of the name, so it cannot change the scheme, domain or port.
pub(crate) fn replica_endpoint(template: &str, row: &ClusterRow) -> Option<Endpoint> {
    let url =
        template.replace("{shard}", &row.shard.to_string()).replace("{replica}", &row.replica.to_string());
    let (scheme, rest) = url.split_once("://")?;
    let name = match rest.strip_prefix(HOST) {
        None => rest.to_owned(),
        Some(after) => {
            let domain = after.split(':').next()?;
            let pod = official_pod(&row.host);
            let mut names = std::iter::once(&row.host).chain(&pod).filter(|_| domain.starts_with('.'));
            let host = names.find_map(|name| name.strip_suffix(domain)).unwrap_or(&row.host);
            let is_label = |label: &str| {
                !label.is_empty() && label.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b))
            };
            match host.trim_matches(['[', ']']).parse::<Ipv6Addr>() {
                Ok(address) if domain.is_empty() => format!("[{address}]{after}"),
                _ => host.split('.').all(is_label).then(|| format!("{host}{after}"))?,
            }
        }
    };
    Endpoint::parse(&format!("{scheme}://{name}")).filter(|_| !name.contains('{'))
}

/// Newer releases of the official operator list a server under a Service for the traffic between servers, such as
/// `db-clickhouse-internal-0-1.NAMESPACE.svc`. This gives the name of its pod, which clients use and older releases list.
pub(crate) fn official_pod(host: &str) -> Option<String> {
    let (service, domain) = host.split_once('.')?;
    let (installation, place) = service.rsplit_once("-clickhouse-internal-")?;
    let (shard, replica) = place.split_once('-')?;
    (shard.parse::<u32>().is_ok() && replica.parse::<u32>().is_ok())
        .then(|| format!("{installation}-clickhouse-{place}-0.{installation}-clickhouse-headless.{domain}"))
}

/// The cluster as `discovery.endpoint` lists it, or else the first known replica that does. `open` makes a connection.
pub(super) async fn discover(
    cluster: &PublicationCluster,
    discovery: &Discovery,
    open: impl Fn(Vec<Endpoint>) -> Result<Connection, Finding>,
) -> Result<Vec<ClusterRow>, Finding> {
    let first = parsed("discovery.endpoint", &discovery.endpoint)?;
    let others = endpoints(cluster, &known(cluster)).unwrap_or_default();
    let mut failure = None;
    for endpoint in std::iter::once(first.clone()).chain(others) {
        let connection = open(vec![endpoint.clone()])?;
        match (Surveyor { connection: &connection, endpoint: &endpoint }).cluster().await {
            Ok(rows) if rows.len() > REPLICAS_MAX => {
                let message =
                    format!("clusterName: {} replicas; at most {REPLICAS_MAX} are supported", rows.len());
                return Err(Rule::B1.blocks(ErrorCode::UnsupportedTopology, message));
            }
            Ok(rows) if !rows.is_empty() => return Ok(rows),
            answer => failure = failure.or(Some(answer.err().unwrap_or(ReadFailure::UnknownCluster))),
        }
    }
    let label = format!("{} (discovery.endpoint)", first.label());
    Err(read_failure(&label, failure.unwrap_or(ReadFailure::Unavailable)))
}

fn parsed(field: &str, url: &str) -> Result<Endpoint, Finding> {
    let message = format!("{field}: an endpoint is not a URL of one server, as https://host:port");
    Endpoint::parse(url).ok_or_else(|| Rule::Api.blocks(ErrorCode::SpecInvalid, message))
}

fn invalid(message: String) -> Finding {
    Rule::X1.blocks(ErrorCode::SpecInvalid, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(template: &str, host: &str) -> Option<String> {
        let (host, internal_replication) = (host.to_owned(), None);
        let row =
            ClusterRow { shard: 2, replica: 3, host, port: 9000, is_local: false, internal_replication };
        replica_endpoint(template, &row).map(|endpoint| endpoint.label().to_owned())
    }

    // proves: X-1
    #[test]
    fn a_template_for_the_pods_of_the_official_operator_outlasts_its_new_host_names() {
        const PODS: &str = "https://{host}.db-clickhouse-headless.ch.svc.cluster.local:8443";
        const POD: &str = "db-clickhouse-0-1-0.db-clickhouse-headless.ch.svc.cluster.local";
        const SERVICE: &str = "db-clickhouse-internal-0-1.ch.svc.cluster.local";
        for (template, host, name) in [
            (PODS, POD, POD),
            (PODS, SERVICE, POD),
            ("https://{host}.ch.svc.cluster.local:8443", SERVICE, SERVICE),
            ("https://{host}:8443", SERVICE, SERVICE),
        ] {
            assert_eq!(filled(template, host), Some(format!("{name}:8443")));
        }
        let elsewhere = filled(PODS, "db-clickhouse-internal-0-1.example").expect("an endpoint");
        assert!(elsewhere.ends_with(".db-clickhouse-headless.ch.svc.cluster.local:8443"), "{elsewhere}");
    }

    // proves: X-1
    #[test]
    fn a_host_stays_inside_the_template() {
        const IN_DOMAIN: &str = "https://{host}.db.svc:8443";
        for (template, host, label) in [
            (IN_DOMAIN, "ch-0", "ch-0.db.svc:8443"),
            (IN_DOMAIN, "ch-0.db.svc", "ch-0.db.svc:8443"),
            (IN_DOMAIN, "ch.example", "ch.example.db.svc:8443"),
            ("http://{host}:8123", "fd00::2", "[fd00::2]:8123"),
            ("https://ch-{shard}-{replica}.db", "a/b", "ch-2-3.db:443"),
        ] {
            assert_eq!(filled(template, host).as_deref(), Some(label));
        }
        for host in [
            "", ".db.svc", "a/", "a#", "a?", "a\\", "a:1@b", "a:80", "a%2f", "a。b", "a b", "fd00::2",
            "{shard}",
        ] {
            assert_eq!(filled(IN_DOMAIN, host), None, "{host}");
        }
        assert_eq!(filled("https://ch.{host}", "example"), None);
    }
}
