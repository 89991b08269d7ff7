//! The servers over which a table is spread. Every query goes to one URL, whose server passes it on to the others.

use super::Error::{self, Refused, Unavailable};
use super::Result;
use super::Session;
use super::policies::Policy;
use super::settings;
use super::topology::Replica;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// This number tells a server from all others, also from one whose disk was cloned.
pub(crate) const SERVER: &str = "cityHash64(toString(serverUUID()), hostName(), tcpPort())";
/// It is a quarter of the default of `max_query_size`.
const USUAL_QUERY_BYTES: usize = 1 << 16;
/// The policies that apply to the login, by its name or by one of its roles.
const POLICIES: &str = "WITH arrayPushBack(enabledRoles(), currentUser()) AS names \
    SELECT short_name AS name, database, table, toBool(ifNull(select_filter, '1') IN ('1', 'true')) AS lets_all_pass, \
    toBool(is_restrictive) AS is_restrictive FROM system.row_policies \
    WHERE (apply_to_all OR hasAny(apply_to_list, names)) AND NOT hasAny(apply_to_except, names)";

#[derive(Debug, Clone)]
pub(crate) struct Server {
    pub id: u64,
    /// It is HOST:PORT, as `system.clusters` has it.
    pub address: String,
    pub shard: u32,
    pub zone: String,
    /// The URL led to it.
    pub is_own: bool,
}

#[derive(Deserialize)]
struct Facts {
    address: String,
    zone: String,
    /// These are the settings that it knows, among those that are pinned.
    settings: BTreeSet<String>,
}

pub(crate) struct Cluster {
    pub session: Rc<Session>,
    /// Without a name, it is only the server of the URL.
    pub name: Option<String>,
    /// These have answered, and are ordered by shard and replica.
    pub servers: Vec<Server>,
    pub(crate) silent: Vec<Replica>,
    /// It is the SETTINGS clause of every query, without that word.
    pub settings: String,
    /// It is none if the login may not list them.
    pub(crate) policies: Option<BTreeMap<u64, Vec<Policy>>>,
}

impl Cluster {
    /// `members` is empty for only the server of the URL, whose id is `own`.
    pub(crate) async fn survey(
        session: Rc<Session>,
        replicas: &[&Replica],
        own: u64,
        limits: settings::Limits,
    ) -> Result<Self> {
        let mut cluster = Self {
            session,
            name: replicas.first().map(|it| it.cluster.clone()),
            servers: Vec::new(),
            silent: Vec::from_iter(replicas.iter().copied().cloned()),
            settings: settings::FIRST.to_owned(),
            policies: None,
        };
        let facts = format!(
            "SELECT concat(hostName(), ':', toString(tcpPort())) AS address, serverTimezone() AS zone, groupArray(name) AS settings \
             FROM system.settings WHERE name IN ({})",
            settings::names()
        );
        let unreached = |unknown: Error| match &cluster.name {
            Some(name) => unknown.within(&format!(
                "cannot ask the servers of the cluster {name}, each of which needs your login and its grants"
            )),
            None => unknown,
        };
        let facts = cluster.ask::<Facts>(&facts).await.map_err(unreached)?;
        let places = cluster.places().await?;
        for (id, Facts { address, zone, .. }) in
            facts.iter().filter_map(|(id, rows)| Some((id, rows.first()?)))
        {
            let mut server = Server {
                id: *id,
                address: address.clone(),
                shard: 1,
                zone: zone.clone(),
                is_own: *id == own,
            };
            if let Some(name) = &cluster.name {
                // A server that has gone since its first answer stays silent.
                let Some(place) = places.get(id).map(|rows| rows.first()) else { continue };
                let at = cluster
                    .silent
                    .iter()
                    .position(|it| Some(&Place { shard: it.shard, replica: it.replica }) == place);
                let lost = || {
                    Refused(format!(
                        "{address} does not find itself in the cluster {name}, or has another place in it"
                    ))
                };
                let replica = cluster.silent.remove(at.ok_or_else(lost)?);
                (server.address, server.shard) = (replica.address, replica.shard);
            }
            cluster.servers.push(server);
        }
        cluster.servers.sort_by_key(|server| replicas.iter().position(|it| it.address == server.address));
        cluster.settings =
            settings::clause(|name| facts.values().flatten().all(|it| it.settings.contains(name)), limits);
        cluster.policies = cluster.ask(POLICIES).await.ok();
        Ok(cluster)
    }

    /// Fails if a server did not answer at the start.
    pub(crate) fn check_is_whole(&self) -> Result<()> {
        self.silent.first().map_or(Ok(()), |it| Err(Unavailable(format!("{} does not answer", it.address))))
    }

    async fn places(&self) -> Result<BTreeMap<u64, Vec<Place>>> {
        let Some(name) = &self.name else { return Ok(BTreeMap::new()) };
        let select = "SELECT shard_num AS shard, replica_num AS replica FROM system.clusters WHERE is_local AND cluster =";
        self.ask(&format!("{select} {}", literal(name))).await
    }

    /// Runs a small query on each server, and gives the rows by the server's id. It fails unless all of `servers` answer.
    pub(crate) async fn ask<T: DeserializeOwned>(&self, select: &str) -> Result<BTreeMap<u64, Vec<T>>> {
        /// A server gives one such row even if it has nothing to say, so a server that was skipped shows.
        #[derive(Deserialize)]
        struct Answer {
            id: u64,
            rows: Vec<String>,
        }
        let (settings, skips) = (&self.settings, u8::from(!self.silent.is_empty()));
        let mut sql = format!(
            "SELECT {SERVER} AS id, groupArray(formatRowNoNewline('JSONEachRow', *)) AS rows FROM ({select}) SETTINGS {settings}"
        );
        if let Some(name) = &self.name {
            sql = format!(
                "{} SETTINGS {settings}, skip_unavailable_shards = {skips}",
                on_each_replica(name, &sql)
            );
        }
        let mut answers = BTreeMap::new();
        // It may list thousands of tables.
        let size = (4 * sql.len()).to_string();
        let size =
            Vec::from_iter((sql.len() > USUAL_QUERY_BYTES).then_some(("max_query_size", size.as_str())));
        for Answer { id, rows } in self.session.rows(&sql, &size).await? {
            let rows: serde_json::Result<Vec<T>> = rows.iter().map(|row| serde_json::from_str(row)).collect();
            answers.insert(
                id,
                rows.map_err(|error| Refused(format!("a server's answer cannot be read: {error}")))?,
            );
        }
        match self.servers.iter().find(|it| !answers.contains_key(&it.id)) {
            Some(gone) if self.name.is_some() => {
                Err(Unavailable(format!("{} no longer answers", gone.address)))
            }
            Some(gone) => Err(Refused(format!(
                "the URL no longer leads to {}. Use the URL of one server",
                gone.address
            ))),
            None => Ok(answers),
        }
    }
}

/// Gives a query that has the rows which `select` gives on each replica of the cluster.
pub(crate) fn on_each_replica(cluster: &str, select: &str) -> String {
    format!("SELECT * FROM clusterAllReplicas({}, view({select}))", literal(cluster))
}

#[derive(Deserialize, PartialEq)]
struct Place {
    shard: u32,
    replica: u32,
}
