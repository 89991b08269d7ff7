//! Every `driftCheckSeconds`, compares the published targets with their records. Without that field, it only looks for replicas of a
//! shard that do not replicate a target with each other.

use super::manages;
use crate::api::{
    CERTIFY_PREFIX, ClusterReplicaStatus, ConditionType, IGNORE_DRIFT_ANNOTATION, PublicationCluster, Word,
};
use crate::clickhouse::{Connection, records};
use crate::cluster_access::credentials::connect;
use crate::controller::agenda::Says;
use crate::controller::shared::Shared;
use crate::environment::now;
use crate::kubernetes::conditions::joined;
use crate::kubernetes::room::Room;
use kube::ResourceExt;
use publication_protocol::driver::drift::{Difference, Published};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// How often a cluster without `driftCheckSeconds` is checked.
const DEFAULT_SECONDS: i64 = 300;

#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The cluster has `driftCheckSeconds`.
    is_full: bool,
    /// When the last check ended, by the monotonic clock.
    checked_ms: Option<u64>,
    /// By key: the version of each record that was read, and what it has published.
    known: BTreeMap<String, (i64, Option<Published>)>,
    /// By key: how each target differed when it was last compared.
    drifted: BTreeMap<String, String>,
    says: Says,
}

impl Watch {
    pub(super) fn drifted(&self) -> usize {
        self.drifted.len()
    }

    pub(super) fn says(&self) -> Says {
        self.says.clone()
    }

    /// Checks the cluster if its time has come. `unready` says why its control table cannot be used.
    pub(super) async fn run(
        &mut self,
        shared: &Shared,
        cluster: &PublicationCluster,
        unready: Option<Finding>,
    ) {
        let seconds = cluster.spec.drift_check_seconds;
        if seconds.is_some() != self.is_full {
            *self = Self { is_full: seconds.is_some(), ..Self::default() };
        }
        let mut conditions = cluster.status.iter().flat_map(|status| &status.conditions);
        if !self.is_full && !conditions.any(|condition| condition.type_ == ConditionType::Drifted.as_str()) {
            // No condition may be outdated, so the first check need not add to the work of a start.
            self.checked_ms.get_or_insert(now().boot_ms);
        }
        let every_ms = u64::try_from(seconds.unwrap_or(DEFAULT_SECONDS)).unwrap_or(0).saturating_mul(1_000);
        let examined =
            cluster.status.as_ref().and_then(|s| s.observed_generation) == cluster.metadata.generation;
        if !examined || self.checked_ms.is_some_and(|at| now().boot_ms - at < every_ms) {
            return;
        }
        let checked = match unready {
            Some(finding) => Err(finding),
            None => self.check(shared, cluster).await,
        };
        self.checked_ms = Some(now().boot_ms);
        let each: Vec<&str> = self.drifted.values().map(String::as_str).collect();
        self.says = match checked {
            // A replica that cannot be read does not end what was seen before.
            _ if !each.is_empty() => {
                Says::This(Some(true), Word::TablesDiffer.into(), joined(&each, "; ", Room::FULL.condition))
            }
            _ if !self.is_full => Says::Nothing,
            Ok(()) => Says::This(
                Some(false),
                Word::AsPublished.into(),
                "every target is as it was published".into(),
            ),
            Err(finding) => Says::This(None, finding.code.into(), finding.message),
        };
    }

    async fn check(&mut self, shared: &Shared, cluster: &PublicationCluster) -> Result<(), Finding> {
        let connection = connect(&shared.client, cluster).await?;
        self.read_changed_records(&connection).await?;
        let watched =
            |published: &&Published| manages(cluster, &published.database) && !is_ignored(cluster, published);
        let published: Vec<(&String, i64, &Published)> = (self.known.iter())
            .filter_map(|(key, (version, published))| {
                Some((key, *version, published.as_ref().filter(watched)?))
            })
            .collect();
        let names: Vec<(&str, &str)> =
            published.iter().map(|(.., p)| (p.database.as_str(), p.target.as_str())).collect();
        let replicas = records::targets(&connection, &names).await?;
        let mut drifted = BTreeMap::new();
        for (key, version, published) in published {
            let name = (published.database.clone(), published.target.clone());
            let found: Vec<(ServerUuid, TableFact)> = (replicas.iter())
                .map(|(server, tables)| {
                    (server.clone(), tables.get(&name).cloned().unwrap_or(TableFact::Absent))
                })
                .collect();
            let differences = match self.is_full {
                true => published.differences(&found),
                false => by_shard(cluster, found).flat_map(|shard| published.unreplicated(&shard)).collect(),
            };
            if let Some(text) = described(cluster, published, &differences) {
                drifted.insert(key.clone(), (version, text));
            }
        }
        if drifted.keys().any(|key| !self.drifted.contains_key(key)) {
            // A publication that began after its record was listed is no drift.
            let listed = records::list(&connection).await?;
            drifted.retain(|key, (version, _)| listed.get(key).is_some_and(|row| row.version == *version));
        }
        self.drifted = drifted.into_iter().map(|(key, (_, text))| (key, text)).collect();
        Ok(())
    }

    async fn read_changed_records(&mut self, connection: &Connection) -> Result<(), Finding> {
        let listed = records::list(connection).await?;
        self.known.retain(|key, (version, _)| listed.get(key).is_some_and(|row| row.version == *version));
        let keys: Vec<&str> =
            listed.keys().filter(|key| !self.known.contains_key(*key)).map(String::as_str).collect();
        records::read(connection, &keys, |stored| {
            let version = i64::try_from(stored.version).unwrap_or(i64::MAX);
            self.known.insert(stored.record.key().to_string(), (version, Published::of(&stored.record)));
        })
        .await
    }
}

/// Leaves out a server that the cluster's status does not list yet.
fn by_shard(
    cluster: &PublicationCluster,
    found: Vec<(ServerUuid, TableFact)>,
) -> impl Iterator<Item = Vec<(ServerUuid, TableFact)>> {
    let mut shards: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (server, table) in found {
        if let Some(replica) = replica_of(cluster, &server) {
            shards.entry(replica.shard).or_default().push((server, table));
        }
    }
    shards.into_values()
}

fn replica_of<'a>(cluster: &'a PublicationCluster, server: &ServerUuid) -> Option<&'a ClusterReplicaStatus> {
    let mut replicas = cluster.status.iter().flat_map(|status| &status.replicas);
    replicas.find(|replica| replica.server_uuid.as_deref() == Some(server.as_str()))
}

fn is_ignored(cluster: &PublicationCluster, published: &Published) -> bool {
    let name = format!("{}.{}", published.database, published.target);
    let listed = cluster.annotations().get(IGNORE_DRIFT_ANNOTATION);
    published.target.starts_with(CERTIFY_PREFIX)
        || listed.is_some_and(|list| list.split(',').any(|ignored| ignored.trim() == name))
}

/// The worst difference, with the first replica that has it and the number of the others.
fn described(
    cluster: &PublicationCluster,
    published: &Published,
    differences: &[(ServerUuid, Difference)],
) -> Option<String> {
    let (server, worst) = differences.iter().min_by_key(|(_, difference)| *difference)?;
    let what = match worst {
        Difference::Missing => "is missing",
        Difference::Replaced => "is another table",
        Difference::Unreplicated => "does not replicate with the rest of its shard",
        Difference::Altered => "has another definition",
        _ => "has changed",
    };
    let on = replica_of(cluster, server)
        .map_or_else(|| format!("server {server}"), |replica| format!("{}:{}", replica.host, replica.port));
    let others = match differences.len() - 1 {
        0 => String::new(),
        others => format!(" and differs on {others} more"),
    };
    Some(format!("{}.{} {what} on {on}{others}", published.database, published.target))
}
