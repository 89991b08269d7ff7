//! Reads and writes the scratch tables on each server. Every statement goes to one URL, whose server passes it on.

use super::rules::rows::{MARK, Row, Server};
use crate::api::CERTIFY_PREFIX;
use crate::author::{Error, FIRST, Result, Session, on_each_replica};
use crate::loader::Target;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::{identifier, literal};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// These are the settings of a read, beside [`FIRST`].
const READ: &str = "select_sequential_consistency = 0, force_primary_key = 0, force_index_by_date = 0";
/// When an INSERT returns, its rows are stored.
const WRITE: &str = "distributed_foreground_insert = 1, async_insert = 0, insert_deduplicate = 0";

pub(crate) struct Servers {
    pub(super) session: Session,
    pub(super) cluster: String,
    pub(super) database: String,
    /// It is empty in a Replicated database.
    on_cluster: String,
    /// They are ordered by shard and replica, as `clusterAllReplicas` numbers them.
    pub(crate) all: Vec<Server>,
    /// Without the macros `shard` and `replica`, a single server gets plain tables.
    pub(super) can_replicate: bool,
}

/// A table, a view or a dictionary whose name has the reserved prefix.
pub(super) struct Found {
    pub is_dictionary: bool,
    /// Every server that has this name has a table of `certify` under it.
    pub is_ours: bool,
}

#[derive(Deserialize)]
struct Answer<T> {
    server: String,
    rows: Vec<T>,
}

impl Servers {
    /// Finds the servers of the cluster that has `target`, which need not exist. It writes nothing.
    pub(crate) async fn survey(session: Session, database: &str, target: &Target) -> Result<Self> {
        let mut servers = Self {
            session,
            cluster: target.cluster.clone(),
            database: database.to_owned(),
            on_cluster: target.on_cluster(),
            all: Vec::new(),
            can_replicate: false,
        };
        let place = format!(
            "(concat(host_name, ':', toString(port)), shard_num, replica_num, shard_weight, internal_replication != 0, version(), \
             serverTimezone(), (SELECT any(engine) FROM system.databases WHERE name = {}))",
            literal(database)
        );
        let own = format!("system.clusters WHERE is_local AND cluster = {}", literal(&servers.cluster));
        type Place = (String, u32, u32, u64, u8, String, String, Option<String>);
        for Answer { server: uuid, rows } in servers.answers::<Place>(&place, &own).await? {
            let Some((address, shard, replica, weight, internal, version, timezone, engine)) =
                rows.into_iter().next()
            else {
                let why =
                    format!("the server {uuid} does not find itself in the cluster {}", servers.cluster);
                return Err(Error::Refused(why));
            };
            let Some(database_engine) = engine.filter(|it| !it.is_empty()) else {
                let why = format!("{address} has no database {database}, or your user has no grant on it");
                return Err(Error::Refused(why));
            };
            let internal_replication = internal != 0;
            let server = Server {
                uuid,
                address,
                shard,
                replica,
                weight,
                internal_replication,
                version,
                timezone,
                database_engine,
            };
            servers.all.push(server);
        }
        servers.all.sort_by_key(|it| (it.shard, it.replica));
        let has_macros = servers.execute("SELECT getMacro('shard'), getMacro('replica')").await.is_ok();
        servers.can_replicate = has_macros || servers.on_cluster.is_empty();
        Ok(servers)
    }

    pub(crate) fn shards(&self) -> u32 {
        self.all.last().map_or(0, |it| it.shard)
    }

    /// Gives the table's name for SQL.
    pub(super) fn table(&self, name: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(name))
    }

    pub(super) async fn execute(&self, sql: &str) -> Result<()> {
        let done = self.session.execute(sql, &[]).await;
        // The statement's beginning names the step and its table.
        done.map_err(|error| error.within(sql.split(" SETTINGS ").next().unwrap_or(sql)))
    }

    /// Creates a table, a view or a dictionary on every server.
    pub(super) async fn create(&self, kind: &str, name: &str, definition: &str) -> Result<()> {
        self.execute(&format!("CREATE {kind} {}{} {definition}", self.table(name), self.on_cluster)).await
    }

    pub(super) async fn remove(&self, kind: &str, name: &str) -> Result<()> {
        self.execute(&format!("DROP {kind} IF EXISTS {}{}", self.table(name), self.on_cluster)).await
    }

    /// Drops a name that nothing has, so that a missing grant shows before anything is created.
    pub(super) async fn check_may_drop(&self, kind: &str) -> Result<()> {
        self.remove(kind, &format!("{CERTIFY_PREFIX}{:032x}", rand::random::<u128>())).await
    }

    /// Lists what any server has under the reserved prefix.
    pub(super) async fn reserved(&self) -> Result<BTreeMap<String, Found>> {
        let value = format!("(name, engine, position(create_table_query, '{MARK}'))");
        let condition = format!("startsWith(name, '{CERTIFY_PREFIX}')");
        let mut all = BTreeMap::new();
        for (_, tables) in self.ask_tables::<(String, String, u64)>(&value, &condition).await? {
            for (name, engine, mark) in tables {
                let found = Found { is_dictionary: engine.is_dictionary(), is_ours: true };
                all.entry(name).or_insert(found).is_ours &= mark > 0;
            }
        }
        Ok(all)
    }

    /// Inserts into the table of exactly this server.
    pub(super) async fn insert(&self, server: &Server, table: &str, rows: &[Row]) -> Result<()> {
        if rows.is_empty() {
            return Ok(());
        }
        let number = self.all.iter().take_while(|it| it.uuid != server.uuid).count() + 1;
        let address = [self.cluster.as_str(), &self.database, table].map(literal).join(", ");
        let values = Vec::from_iter(rows.iter().map(|(id, value)| format!("({id}, {value})"))).join(", ");
        self.execute(&format!(
            "INSERT INTO FUNCTION clusterAllReplicas({address}) SETTINGS insert_shard_id = {number}, {WRITE} VALUES {values}"
        ))
        .await
    }

    /// An insert that runs for so long before it stores its row.
    pub(super) async fn insert_slowly(&self, table: &str, (id, value): Row, seconds: f32) -> Result<()> {
        self.execute(&format!(
            "INSERT INTO {} SETTINGS {WRITE} SELECT {id}, {value} + sleep({seconds})",
            self.table(table)
        ))
        .await
    }

    /// Gives `SELECT value FROM source` of each server. It fails unless all of them answer.
    pub(super) async fn ask<T: DeserializeOwned>(
        &self,
        value: &str,
        source: &str,
    ) -> Result<Vec<(&Server, Vec<T>)>> {
        let mut answers = self.answers(value, source).await?;
        let of_server = |server| {
            let Server { uuid, address, .. }: &Server = server;
            let at = answers.iter().position(|it| it.server == *uuid);
            let at = at.ok_or_else(|| Error::Unavailable(format!("{address} has left the cluster")))?;
            Ok((server, answers.swap_remove(at).rows))
        };
        self.all.iter().map(of_server).collect()
    }

    /// The same for the rows of `system.tables` in the database that match the condition.
    pub(super) async fn ask_tables<T: DeserializeOwned>(
        &self,
        value: &str,
        condition: &str,
    ) -> Result<Vec<(&Server, Vec<T>)>> {
        self.ask(
            value,
            &format!("system.tables WHERE database = {} AND {condition}", literal(&self.database)),
        )
        .await
    }

    /// A server gives one row even if it has nothing to say, so one that was skipped shows.
    async fn answers<T: DeserializeOwned>(&self, value: &str, source: &str) -> Result<Vec<Answer<T>>> {
        let own = format!(
            "SELECT toString(serverUUID()) AS server, groupArray({value}) AS rows FROM {source} SETTINGS {FIRST}, {READ}"
        );
        let sql = format!("{} SETTINGS {FIRST}, {READ}", on_each_replica(&self.cluster, &own));
        let read = self.session.rows(&sql, &[("output_format_json_named_tuples_as_objects", "0")]).await;
        read.map_err(|error| error.within(&format!("cannot read {source}")))
    }
}
