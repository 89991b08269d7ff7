//! Which of a server's clusters is meant.

use super::login::is_loopback;
use crate::clickhouse::catalog::survey::{GENERATED_CLUSTERS, KnownCluster};
use publication_protocol::types::text::{amount, printable};
use std::collections::BTreeSet;

const LISTED_MAX: usize = 50;

/// Lower is likelier; none if the server is not a replica.
fn rank(cluster: &KnownCluster) -> Option<u8> {
    cluster.rows.iter().find(|row| row.is_local)?;
    Some(match cluster.rows.as_slice() {
        // ClickHouse's stock configuration has such a cluster.
        [only] if is_loopback(&only.host) => 3,
        _ if cluster.of_database => 2,
        _ if GENERATED_CLUSTERS.contains(&cluster.name.as_str()) => 1,
        _ => 0,
    })
}

/// The named cluster, or the only likely one. The error lists the server's clusters.
pub(super) fn choose<'a>(
    clusters: &'a [KnownCluster],
    named: Option<&str>,
) -> Result<&'a KnownCluster, String> {
    let why = if let Some(name) = named {
        match clusters.iter().find(|cluster| cluster.name == name) {
            Some(cluster) if rank(cluster).is_some() => return Ok(cluster),
            Some(_) => format!(
                "--clickhouse-cluster: this server is not a member of {name}; pass one that is with --url"
            ),
            None => format!("--clickhouse-cluster: this server has no cluster {name}"),
        }
    } else {
        let best = clusters.iter().filter_map(rank).min();
        let likely: Vec<&KnownCluster> =
            clusters.iter().filter(|it| best.is_some() && rank(it) == best).collect();
        match likely.as_slice() {
            [only] => return Ok(only),
            [] => "this server is a member of no cluster; list it in remote_servers, under a host name that it recognizes as its own".to_owned(),
            _ => "this server is a member of several clusters; choose one with --clickhouse-cluster".to_owned(),
        }
    };
    let mut lines: Vec<String> = clusters.iter().take(LISTED_MAX).map(listed).collect();
    if clusters.len() > LISTED_MAX {
        lines.push(format!("\n  and {} more", clusters.len() - LISTED_MAX));
    }
    Err(format!("{why}{}", lines.concat()))
}

fn listed(cluster: &KnownCluster) -> String {
    let replica = if rank(cluster).is_some() { "" } else { ", without this server" };
    format!("\n  {}: {}{replica}", printable(&cluster.name, 200), size(cluster))
}

/// Such as "4 servers in 2 shards".
pub(super) fn size(cluster: &KnownCluster) -> String {
    let shards: BTreeSet<u32> = cluster.rows.iter().map(|row| row.shard).collect();
    format!("{} in {}", amount(cluster.rows.len(), "server"), amount(shards.len(), "shard"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::observation::inventory::ClusterRow;

    /// The server is the host `ch-0`, or `localhost`.
    fn cluster(name: &str, hosts: &[&str]) -> KnownCluster {
        let row = |(replica, host): (u32, &&str)| ClusterRow {
            shard: 1,
            replica,
            host: (*host).to_owned(),
            port: 9000,
            is_local: matches!(*host, "ch-0" | "localhost"),
            internal_replication: Some(true),
        };
        KnownCluster { name: name.to_owned(), of_database: false, rows: (1..).zip(hosts).map(row).collect() }
    }

    #[test]
    fn generated_stock_and_foreign_clusters_give_way() {
        let mut clusters = vec![
            cluster("foreign", &["far-0", "far-1"]),
            cluster("default", &["localhost"]),
            KnownCluster { of_database: true, ..cluster("shop", &["ch-0", "ch-1"]) },
            cluster("all-replicated", &["ch-0", "ch-1"]),
            cluster("main", &["ch-0", "ch-1"]),
        ];
        for likeliest in ["main", "all-replicated", "shop", "default"] {
            assert_eq!(choose(&clusters, None).unwrap().name, likeliest);
            clusters.pop();
        }
        let refused = choose(&clusters, None).unwrap_err();
        assert!(
            refused.ends_with("its own\n  foreign: 2 servers in 1 shard, without this server"),
            "{refused}"
        );
        assert!(choose(&clusters, Some("foreign")).unwrap_err().contains("not a member of foreign"));
    }
}
