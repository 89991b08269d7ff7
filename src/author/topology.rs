//! Decides over which of a server's clusters a table is spread.

use crate::clickhouse::catalog::survey::GENERATED_CLUSTERS;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// A row of `system.clusters`.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Replica {
    pub cluster: String,
    pub shard: u32,
    pub replica: u32,
    /// It is HOST:PORT.
    pub address: String,
    pub is_local: bool,
    /// A Replicated database has made the cluster, which has the name of that database.
    pub of_database: bool,
}

/// Gives the cluster of the database's tables, or none if the server is alone. `preferred` is that of a Distributed table.
pub(crate) fn choose<'a>(
    all: &'a [Replica],
    database: &str,
    preferred: Option<&str>,
) -> Result<Option<&'a str>, String> {
    let mut clusters = BTreeMap::<&str, Vec<&Replica>>::new();
    for replica in all.iter().filter(|it| !it.of_database || it.cluster == database) {
        clusters.entry(&replica.cluster).or_default().push(replica);
    }
    if let Some((name, _)) = preferred.and_then(|name| clusters.get_key_value(name)) {
        return Ok(Some(name));
    }
    // ClickHouse's stock configuration has a cluster of only the server itself.
    let is_in_any = clusters.values().flatten().any(|it| it.is_local);
    clusters.retain(|_, replicas| replicas.len() > 1);
    let listed = Vec::from_iter(clusters.keys().copied()).join(", ");
    if !is_in_any && !clusters.is_empty() {
        return Err(format!("the server does not find itself in any of its clusters ({listed})"));
    }
    clusters.retain(|_, replicas| replicas.iter().any(|it| it.is_local));
    let rank =
        |name: &str, replicas: &[&Replica]| (!replicas[0].of_database, GENERATED_CLUSTERS.contains(&name));
    let best = clusters.iter().map(|(name, replicas)| rank(name, replicas)).min();
    clusters.retain(|name, replicas| Some(rank(name, replicas)) == best);
    let layout =
        |replicas: &Vec<&'a Replica>| BTreeSet::from_iter(replicas.iter().map(|it| (it.shard, &it.address)));
    if BTreeSet::from_iter(clusters.values().map(layout)).len() > 1 {
        let names = Vec::from_iter(clusters.keys().copied()).join(", ");
        return Err(format!("the server is in several clusters ({names})"));
    }
    Ok(clusters.keys().next().copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each cluster has its name, and the shard of each host. The server is the host `a`, and the cluster `shop` is a database's.
    fn chosen(clusters: &[(&str, &[(u32, &str)])], database: &str) -> Result<Option<String>, String> {
        let all = Vec::from_iter(clusters.iter().flat_map(|(name, hosts)| {
            hosts.iter().map(|(shard, host)| Replica {
                cluster: (*name).to_owned(),
                shard: *shard,
                replica: 1,
                address: (*host).to_owned(),
                is_local: *host == "a",
                of_database: *name == "shop",
            })
        }));
        choose(&all, database, None).map(|name| name.map(str::to_owned))
    }

    #[test]
    fn a_cluster_is_chosen_only_if_no_other_is_as_likely() {
        let (alone, replicas, shards) =
            (&[(1, "a")][..], &[(1, "a"), (1, "b")][..], &[(1, "a"), (2, "b")][..]);
        let named = |name: &str| Ok(Some(name.to_owned()));
        assert_eq!(chosen(&[("default", alone)], "d"), Ok(None));
        assert_eq!(
            chosen(&[("all-sharded", shards), ("default", alone), ("main", replicas)], "d"),
            named("main")
        );
        assert_eq!(chosen(&[("main", replicas), ("other", replicas)], "d"), named("main"));
        assert_eq!(chosen(&[("main", replicas), ("shop", shards)], "d"), named("main"));
        assert_eq!(chosen(&[("main", replicas), ("shop", shards)], "shop"), named("shop"));
        assert!(chosen(&[("main", replicas), ("other", shards)], "d").unwrap_err().contains("(main, other)"));
        assert!(
            chosen(&[("main", &[(1, "b"), (2, "c")])], "d").unwrap_err().contains("does not find itself")
        );
    }
}
