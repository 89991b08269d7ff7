//! The live table on every replica, which is the pattern of its candidate.

use super::definition::Definition;
use crate::author::{Error, Result, Session, on_each_replica};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::column::{self, DefaultKind};
use publication_protocol::sql::table::ttl::Ttl;
use publication_protocol::types::identity::CANDIDATE_INFIX;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::ops::Deref;

/// What stands for the structure of a missing target. No table has this digest, so the operator blocks the publication if
/// another run or a person has created the target meanwhile.
const MISSING: &str = "missing";

pub(crate) struct Target {
    pub(super) database: String,
    pub(super) table: String,
    pub(crate) cluster: String,
    /// Of the cluster.
    pub(super) shards: usize,
    /// A Replicated database spreads each statement itself.
    pub(crate) in_replicated_database: bool,
    pub(super) engine: Engine,
    pub(super) definition: Definition,
    /// What follows the candidate's name in CREATE TABLE, if it is not a copy of the target.
    pub(super) new_definition: Option<String>,
    /// As the candidate has them.
    pub(super) columns: Vec<Column>,
    /// Those that have the table, or all if it is missing. Ordered by server.
    pub(super) replicas: Vec<Replica>,
    /// The other servers of the cluster. Only a placed table may have some.
    pub(super) others: Vec<Replica>,
}

/// A column of a query or a file.
#[derive(Deserialize)]
pub(crate) struct Field {
    pub name: String,
    /// As the server prints it.
    pub r#type: String,
}

#[derive(Clone, Default, Deserialize, PartialEq, Eq)]
pub(super) struct Column {
    #[serde(flatten)]
    pub listed: column::Column,
    pub is_in_partition_key: u8,
    pub is_in_sorting_key: u8,
    /// The live table lacks it.
    #[serde(skip)]
    pub is_new: bool,
    /// The live table has a narrower type.
    #[serde(skip)]
    pub is_changed: bool,
}

impl Deref for Column {
    type Target = column::Column;

    fn deref(&self) -> &column::Column {
        &self.listed
    }
}

impl Column {
    pub(super) fn new(Field { name, r#type }: &Field) -> Self {
        Self {
            listed: column::Column::new(name.clone(), r#type.clone(), DefaultKind::None),
            is_new: true,
            ..Self::default()
        }
    }

    /// Its name and type, for SQL.
    pub(super) fn declaration(&self) -> String {
        format!("{} {}", identifier(&self.name), self.data_type)
    }
}

/// A table on one server.
#[derive(Clone, Deserialize)]
pub(super) struct Replica {
    pub server: String,
    pub host: String,
    pub uuid: String,
    /// Empty if the server has no such table.
    definition: String,
    keeper_path: String,
    read_only: u8,
    pub row_count: u64,
    pub shard: u32,
    /// How many servers this one has in the cluster.
    listed: u64,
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

impl Target {
    pub(super) fn merges_rows(&self) -> bool {
        self.engine.name.merges_rows()
    }

    /// Reads the target, and checks that every replica can take a table like it. `cluster` may be absent in a Replicated
    /// database. A missing target has no columns until it is given a design.
    pub(crate) async fn read(
        session: &Session,
        cluster: Option<&str>,
        database: &str,
        table: &str,
    ) -> Result<Self> {
        let (shown, d) = (format!("{database}.{table}"), literal(database));
        let local = match Definition::read(session, database, table).await? {
            Some(local) => local,
            None => Definition::of_no_table(session).await?,
        };
        let engine = Engine::parse(&local.engine_full);
        if !engine.name.is_empty() && !engine.name.is_merge_tree() {
            let local_table =
                engine.destination().filter(|_| engine.name.is_distributed()).map(|to| to.table);
            return Err(Error::Refused(match local_table {
                Some(name) => format!("{shown} is a Distributed table. Use its local table: --target {name}"),
                None => format!("{shown} is not a MergeTree table, so it cannot be published"),
            }));
        }
        let replicated =
            format!("SELECT name FROM system.databases WHERE name = {d} AND engine = 'Replicated'");
        let in_replicated_database = !session.names(&replicated).await?.is_empty();
        let cluster = cluster.or(in_replicated_database.then_some(database)).ok_or_else(|| {
            Error::Refused("you cannot read the PublicationCluster, so pass its spec.clusterName as --clickhouse-cluster".into())
        })?;
        let layout = layout(session, cluster).await?;
        let (replicas, others) =
            replicas(session, cluster, database, table).await?.into_iter().partition(Replica::has_table);
        let mut target = Self {
            database: database.to_owned(),
            table: table.to_owned(),
            cluster: cluster.to_owned(),
            shards: layout.shards,
            in_replicated_database,
            engine,
            definition: local,
            new_definition: None,
            columns: columns(session, database, table).await?,
            replicas,
            others,
        };
        if !target.servers().any(|server| server == target.definition.server) {
            return Err(Error::Unavailable(format!(
                "{} is not a server of the cluster {cluster}. If it is joining, try again",
                session.label()
            )));
        }
        match target.is_missing() {
            true => target.expect_everywhere(session).await?,
            false => target.check_replicas(&layout)?,
        }
        Ok(target)
    }

    pub(crate) fn is_missing(&self) -> bool {
        self.definition.engine_full.is_empty()
    }

    /// Whether `--evolve` found a difference.
    pub(crate) fn evolves(&self) -> bool {
        self.new_definition.is_some() && !self.is_missing()
    }

    pub(crate) fn sorting_key(&self) -> &str {
        &self.definition.keys[0]
    }

    /// Says how the table can come to have fewer rows than were loaded.
    pub(crate) fn losses_of_rows(&self) -> Vec<String> {
        let of_rows =
            Ttl::all_in(&self.definition.create_table_query).into_iter().filter(|ttl| ttl.column.is_none());
        let expiries =
            of_rows.map(|ttl| format!("The table's TTL ({}) removes the rows that have expired", ttl.sql));
        let merges = format!("The engine merges rows with the same sorting key ({})", self.sorting_key());
        expiries.chain(self.merges_rows().then_some(merges)).collect()
    }

    pub(crate) fn has_partition_key(&self) -> bool {
        !["", "tuple()"].contains(&self.definition.keys[2].as_str())
    }

    /// The cluster, if the rows are spread over several shards.
    pub(crate) fn sharded_on(&self) -> Option<&str> {
        (groups(&self.replicas).len() > 1).then_some(&self.cluster)
    }

    /// Whether some shard has the table on several servers.
    pub(super) fn has_replicas(&self) -> bool {
        groups(&self.replicas).iter().any(|shard| shard.len() > 1)
    }

    /// Whether a new table gets a replicated engine. A plain one would not reach a replica that is added later.
    pub(crate) async fn replicates_new_tables(&self, session: &Session) -> bool {
        const MACROS: &str = "SELECT concat(getMacro('shard'), getMacro('replica')) AS name";
        self.has_replicas() || self.in_replicated_database || session.names(MACROS).await.is_ok()
    }

    /// The digest of the structure that the candidate is made from.
    pub(crate) fn structure(&self) -> Option<String> {
        if self.is_missing() { Some(MISSING.to_owned()) } else { self.definition.digest() }
    }

    /// Fails if someone has altered the target since it was read. The publication would undo that.
    pub(crate) async fn check_unaltered(&self, session: &Session) -> Result<()> {
        let now = Definition::read(session, &self.database, &self.table).await?;
        if now.as_ref().map_or(self.is_missing(), |now| now.is_like(&self.definition)) {
            return Ok(());
        }
        if self.is_missing() {
            return Err(Error::Refused(format!(
                "{} was created during the load, and the publication would replace all of its rows. Run the command again to publish into it",
                self.shown()
            )));
        }
        Err(Error::Refused(format!(
            "the structure of {} changed during the load, and the publication would undo that. Check that the query still fits, and run the command again",
            self.shown()
        )))
    }

    /// Whether this other table of its database has its definition.
    pub(crate) async fn is_copied_by(&self, session: &Session, table: &str) -> Result<bool> {
        Ok(Definition::read(session, &self.database, table)
            .await?
            .is_some_and(|it| it.is_copy_of(&self.definition)))
    }

    /// Gives what follows the name in the CREATE of a table like it, with these settings. It is none if a secret is hidden in it.
    pub(crate) fn definition_with(&self, settings: &[(&str, &str)]) -> Option<String> {
        let mut shape = self.definition.shape().ok().filter(|_| !self.definition.has_secret())?;
        for (name, value) in settings {
            shape.remove_setting(name);
            shape.add_setting(name, value);
        }
        let engine = Engine::of_table(&self.definition.engine_full, &self.definition.uuid);
        Some(shape.sql_beside(&engine, self.in_replicated_database))
    }

    /// `serverUUID()` of each replica.
    pub(crate) fn servers(&self) -> impl Iterator<Item = &str> {
        self.replicas.iter().chain(&self.others).map(|replica| replica.server.as_str())
    }

    /// The table's UUIDs on all servers.
    pub(crate) fn uuids(&self) -> BTreeSet<&str> {
        self.replicas.iter().map(|replica| replica.uuid.as_str()).collect()
    }

    /// Each shard counts with its fullest replica.
    pub(crate) fn rows(&self) -> u64 {
        let fullest = |shard: &Vec<usize>| shard.iter().map(|at| self.replicas[*at].row_count).max();
        groups(&self.replicas).iter().filter_map(fullest).sum()
    }

    /// The servers that do not have the table.
    pub(crate) fn lacking(&self) -> Vec<&str> {
        self.others.iter().map(|other| other.host.as_str()).collect()
    }

    pub(crate) fn has_column(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    pub(crate) fn shown(&self) -> String {
        format!("{}.{}", self.database, self.table)
    }

    /// A table of the target's database, for SQL.
    pub(crate) fn sibling(&self, table: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(table))
    }

    pub(crate) fn on_cluster(&self) -> String {
        if self.in_replicated_database {
            return String::new();
        }
        format!(" ON CLUSTER {}", literal(&self.cluster))
    }

    /// A new table goes on every server, and the replicas of each shard will replicate each other.
    async fn expect_everywhere(&mut self, session: &Session) -> Result<()> {
        #[derive(Deserialize)]
        struct Place {
            server: String,
            shard: u32,
        }
        if let Some(Replica { host, .. }) = self.replicas.first() {
            return Err(Error::Refused(format!(
                "{} does not exist on {}, but it does on {host}. Use the URL of a server that has it, or drop it everywhere",
                self.shown(),
                session.label()
            )));
        }
        let sql = format!(
            "SELECT toString(serverUUID()) AS server, shard_num AS shard FROM system.clusters WHERE cluster = {} AND is_local",
            literal(&self.cluster)
        );
        let places: Vec<Place> = session.rows(&on_each_replica(&self.cluster, &sql), &[]).await?;
        self.replicas = std::mem::take(&mut self.others);
        for replica in &mut self.replicas {
            let place = places.iter().find(|place| place.server == replica.server).ok_or_else(|| {
                Error::Refused(format!(
                    "{} does not find itself in the cluster {}",
                    replica.host, self.cluster
                ))
            })?;
            replica.keeper_path = place.shard.to_string();
        }
        Ok(())
    }

    fn check_replicas(&self, layout: &Layout) -> Result<()> {
        let shown = self.shown();
        let may_be_placed = self.engine.is_replicated() && !self.in_replicated_database;
        if let Some(Replica { host, .. }) = self.others.first().filter(|_| !may_be_placed) {
            return Err(Error::Refused(format!("{shown} does not exist on {host}. Create it there")));
        }
        // A path may have the table's UUID, which a shard that joined later does not share.
        let engine = |replica: &Replica| {
            let Engine { name, arguments, .. } =
                Engine::parse(&replica.definition.replace(&replica.uuid, "{uuid}"));
            (name, arguments)
        };
        let local = self.replicas.iter().find(|it| it.server == self.definition.server).map(engine);
        for replica @ Replica { host, read_only, .. } in &self.replicas {
            if *read_only != 0 {
                return Err(Error::Unavailable(format!(
                    "{shown} is read-only on {host}. Check its Keeper session. If its replica was dropped, run SYSTEM RESTORE REPLICA there"
                )));
            }
            if local.as_ref() != Some(&engine(replica)) {
                return Err(Error::Refused(format!(
                    "{shown} has another engine or Keeper path on {host}, so one CREATE cannot copy it. Build the candidate yourself, for `publish --candidate` or a TableRebuild"
                )));
            }
        }
        if self.definition.clauses_of_a_copy().is_none() {
            return Err(Error::Refused(format!(
                "{shown} has a fixed Keeper path and a secret in its definition, which ClickHouse hides, so no CREATE can copy it. Build one candidate yourself, with {{uuid}} in its path, for `publish --candidate` or a TableRebuild"
            )));
        }
        let groups = groups(&self.replicas).len();
        if groups != 1 && groups != layout.shards {
            if self.engine.is_replicated() && self.replicas.iter().any(|it| it.uuid != self.definition.uuid) {
                return Err(Error::Unavailable(format!(
                    "{shown} is not the same table on all replicas. If one has just joined, try again. The PublicationCluster's status says what is missing"
                )));
            }
            let (database, table) = (&self.database, &self.table);
            return Err(Error::Refused(format!(
                "{shown} has {groups} separate copies on the {} shard(s) of {}, so its replicas do not replicate each other. \
                 To give every replica the rows of all plain copies, run `publication-operator replicate {shown}`. \
                 To keep only some rows, stop its writers, create the replicated table {shown}{CANDIDATE_INFIX}new on every server, and insert those. \
                 Then replace the copies with `publication-operator publish --database {database} --target {table} --candidate {table}{CANDIDATE_INFIX}new --min-rows 1`. \
                 That needs accept.unreplicatedTargets in the PublicationCluster",
                layout.shards, self.cluster
            )));
        }
        Ok(())
    }
}

pub(super) async fn columns(session: &Session, database: &str, table: &str) -> Result<Vec<Column>> {
    let sql = format!(
        "SELECT {}, is_in_partition_key, is_in_sorting_key FROM system.columns \
         WHERE database = {} AND table = {} ORDER BY position",
        column::Column::FIELDS,
        literal(database),
        literal(table)
    );
    session.rows(&sql, &[]).await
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

/// One row for each server of the cluster, ordered by server. Fails if one does not answer, or lists more or fewer servers
/// than another: rows could then go to a shard that neither the count nor the operator sees.
pub(super) async fn replicas(
    session: &Session,
    cluster: &str,
    database: &str,
    table: &str,
) -> Result<Vec<Replica>> {
    let (c, d, t) = (literal(cluster), literal(database), literal(table));
    let sql = format!(
        "SELECT toString(serverUUID()) AS server, concat(hostName(), ':', toString(tcpPort())) AS host, \
         t.uuid AS uuid, t.engine_full AS definition, ifNull(t.total_rows, 0) AS row_count, r.zookeeper_path AS keeper_path, r.is_readonly AS read_only, \
         c.shard AS shard, c.listed AS listed FROM system.one AS o \
         LEFT JOIN (SELECT 0 AS dummy, minIf(shard_num, is_local) AS shard, count() AS listed FROM system.clusters WHERE cluster = {c}) AS c ON o.dummy = c.dummy \
         LEFT JOIN (SELECT 0 AS dummy, uuid, engine_full, total_rows FROM system.tables WHERE database = {d} AND name = {t}) AS t ON o.dummy = t.dummy \
         LEFT JOIN (SELECT 0 AS dummy, zookeeper_path, is_readonly FROM system.replicas WHERE database = {d} AND table = {t}) AS r ON o.dummy = r.dummy"
    );
    let read = session.rows::<Replica>(&on_each_replica(cluster, &sql), &[("join_use_nulls", "0")]).await;
    let mut replicas =
        read.map_err(|error| error.within(&format!("cannot ask every replica of {cluster}")))?;
    replicas.sort_by(|a, b| a.server.cmp(&b.server));
    if let Some(other) = replicas.iter().find(|it| it.listed != replicas[0].listed) {
        return Err(Error::Unavailable(format!(
            "{} and {} have different system.clusters for {cluster}. If a server is joining or leaving, try again. Otherwise correct remote_servers",
            replicas[0].host, other.host
        )));
    }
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
