//! The live table on every replica, which is the pattern of its candidate.

use super::{Error, Result, Session};
use crate::clickhouse::engine::Engine;
use publication_protocol::quoting::{identifier, literal};
use serde::Deserialize;

pub(crate) struct Target {
    pub(super) database: String,
    pub(super) table: String,
    pub(super) cluster: String,
    /// A Replicated database spreads each statement itself.
    pub(super) in_replicated_database: bool,
    pub(super) engine: Engine,
    pub(super) comment: String,
    pub(super) columns: Vec<Column>,
    /// Those that have the table, ordered by server.
    pub(super) replicas: Vec<Replica>,
    /// The other servers of the cluster. Only a placed table may have some.
    pub(super) others: Vec<Replica>,
}

#[derive(Deserialize)]
pub(super) struct Column {
    pub name: String,
    /// Empty, `DEFAULT`, `MATERIALIZED`, `ALIAS` or `EPHEMERAL`.
    pub default_kind: String,
}

/// A table on one server.
#[derive(Deserialize)]
pub(super) struct Replica {
    pub server: String,
    pub host: String,
    /// Empty if the server has no such table.
    definition: String,
    keeper_path: String,
    read_only: u8,
    pub row_count: u64,
}

impl Replica {
    pub(super) fn has_table(&self) -> bool {
        !self.definition.is_empty()
    }
}

/// A cluster of `system.clusters`.
#[derive(Deserialize)]
pub(super) struct Layout {
    pub shards: usize,
    /// Whether some shard of several replicas has it off, and whether some has it on.
    pub internal_replication_off: u8,
    pub internal_replication_on: u8,
}

#[derive(Deserialize)]
struct Local {
    server: String,
    engine_full: String,
    comment: String,
}

impl Target {
    /// Reads the target, and checks that every replica can take a table like it. `cluster` may be absent in a Replicated
    /// database.
    pub(crate) async fn read(
        session: &Session,
        cluster: Option<&str>,
        database: &str,
        table: &str,
    ) -> Result<Self> {
        let (shown, d, t) = (format!("{database}.{table}"), literal(database), literal(table));
        let local = format!(
            "SELECT toString(serverUUID()) AS server, engine_full, comment FROM system.tables WHERE database = {d} AND name = {t}"
        );
        let Some(local) = session.rows::<Local>(&local, &[]).await?.pop() else {
            return Err(Error::Refused(format!(
                "{shown} does not exist on {}, or your user has no grant on it. The candidate copies its structure, so use the URL of a server that has it, create it first, or build the first candidate yourself and pass --candidate",
                session.label()
            )));
        };
        let engine = Engine::parse(&local.engine_full);
        if !engine.name.ends_with("MergeTree") {
            let local_table = engine.text(2).filter(|_| engine.name == "Distributed");
            return Err(Error::Refused(match local_table {
                Some(name) => format!("{shown} is a Distributed table. Use its local table: --target {name}"),
                None => format!("{shown} is not a MergeTree table, so it cannot be published"),
            }));
        }
        let replicated =
            format!("SELECT name FROM system.databases WHERE name = {d} AND engine = 'Replicated'");
        let in_replicated_database = !session.rows::<serde_json::Value>(&replicated, &[]).await?.is_empty();
        let cluster = cluster.or(in_replicated_database.then_some(database)).ok_or_else(|| {
            Error::Refused("you cannot read the PublicationCluster, so pass its spec.clusterName as --clickhouse-cluster".into())
        })?;
        let layout = layout(session, cluster).await?;
        let columns = format!(
            "SELECT name, default_kind FROM system.columns WHERE database = {d} AND table = {t} ORDER BY position"
        );
        let (replicas, others) =
            replicas(session, cluster, database, table).await?.into_iter().partition(Replica::has_table);
        let target = Self {
            database: database.to_owned(),
            table: table.to_owned(),
            cluster: cluster.to_owned(),
            in_replicated_database,
            engine,
            comment: local.comment,
            columns: session.rows(&columns, &[]).await?,
            replicas,
            others,
        };
        if !target.servers().any(|server| server == local.server) {
            return Err(Error::Refused(format!(
                "{} is not a server of the cluster {cluster}",
                session.label()
            )));
        }
        target.check_replicas(&layout)?;
        Ok(target)
    }

    /// `serverUUID()` of each replica.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &str> {
        self.replicas.iter().chain(&self.others).map(|replica| replica.server.as_str())
    }

    /// The servers that do not have the table.
    pub(crate) fn lacking(&self) -> Vec<&str> {
        self.others.iter().map(|other| other.host.as_str()).collect()
    }

    pub(crate) fn has_column(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    pub(super) fn shown(&self) -> String {
        format!("{}.{}", self.database, self.table)
    }

    /// A table of the target's database, for SQL.
    pub(super) fn sibling(&self, table: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(table))
    }

    fn check_replicas(&self, layout: &Layout) -> Result<()> {
        let shown = self.shown();
        let may_be_placed = self.engine.is_replicated() && !self.in_replicated_database;
        if let Some(Replica { host, .. }) = self.others.first().filter(|_| !may_be_placed) {
            return Err(Error::Refused(format!("{shown} does not exist on {host}. Create it there")));
        }
        for Replica { host, definition, read_only, .. } in &self.replicas {
            if *read_only != 0 {
                return Err(Error::Unavailable(format!(
                    "{shown} is read-only on {host}. Check its Keeper session"
                )));
            }
            let other = Engine::parse(definition);
            if (&other.name, &other.arguments) != (&self.engine.name, &self.engine.arguments) {
                return Err(Error::Refused(format!(
                    "{shown} has another engine or Keeper path on {host}, so one CREATE cannot copy it. Build the candidate yourself and pass --candidate"
                )));
            }
        }
        let groups = groups(&self.replicas).len();
        if groups != 1 && groups != layout.shards {
            return Err(Error::Refused(format!(
                "{shown} has {groups} separate copies on the {} shard(s) of {}, so its replicas do not replicate each other. Build a replicated candidate yourself and pass --candidate",
                layout.shards, self.cluster
            )));
        }
        Ok(())
    }
}

pub(super) async fn layout(session: &Session, cluster: &str) -> Result<Layout> {
    let sql = format!(
        "SELECT uniqExact(shard_num) AS shards, \
         max(internal_replication = 0 AND replica_num > 1) AS internal_replication_off, \
         max(internal_replication != 0 AND replica_num > 1) AS internal_replication_on \
         FROM system.clusters WHERE cluster = {} GROUP BY cluster",
        literal(cluster)
    );
    let unknown =
        || Error::Refused(format!("{} has no cluster {cluster} in system.clusters", session.label()));
    session.rows(&sql, &[]).await?.pop().ok_or_else(unknown)
}

/// One row for each server of the cluster, ordered by server. Fails if one does not answer.
pub(super) async fn replicas(
    session: &Session,
    cluster: &str,
    database: &str,
    table: &str,
) -> Result<Vec<Replica>> {
    let (c, d, t) = (literal(cluster), literal(database), literal(table));
    let sql = format!(
        "SELECT * FROM clusterAllReplicas({c}, view(\
         SELECT toString(serverUUID()) AS server, concat(hostName(), ':', toString(tcpPort())) AS host, \
         t.engine_full AS definition, ifNull(t.total_rows, 0) AS row_count, r.zookeeper_path AS keeper_path, r.is_readonly AS read_only \
         FROM system.one AS o \
         LEFT JOIN (SELECT 0 AS dummy, engine_full, total_rows FROM system.tables WHERE database = {d} AND name = {t}) AS t ON o.dummy = t.dummy \
         LEFT JOIN (SELECT 0 AS dummy, zookeeper_path, is_readonly FROM system.replicas WHERE database = {d} AND table = {t}) AS r ON o.dummy = r.dummy))"
    );
    let read = session.rows::<Replica>(&sql, &[("join_use_nulls", "0")]).await;
    let mut replicas =
        read.map_err(|error| error.within(&format!("cannot ask every replica of {cluster}")))?;
    replicas.sort_by(|a, b| a.server.cmp(&b.server));
    Ok(replicas)
}

/// The positions of the replicas that hold the same rows.
pub(super) fn groups(replicas: &[Replica]) -> Vec<Vec<usize>> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for (at, replica) in replicas.iter().enumerate() {
        let path = &replica.keeper_path;
        match groups.iter_mut().find(|group| !path.is_empty() && replicas[group[0]].keeper_path == *path) {
            Some(group) => group.push(at),
            None => groups.push(vec![at]),
        }
    }
    groups
}
