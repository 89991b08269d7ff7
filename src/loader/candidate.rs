//! Creates, loads, counts and drops one candidate.

use super::definition::{
    SUSPICIOUS_KEY, SUSPICIOUS_TTL, setting_to_allow, settings_of_a_copy, with_table_setting,
};
use super::order::Sorting;
use super::session::{only_on, text};
use super::target::{Replica, columns, groups, replicas};
use super::{Query, Route, Target, Upload};
use crate::author::{Error, Result, Session, on_each_replica};
use crate::clickhouse::transport::settings::NO_CONDITION_CACHE;
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::shape::Shape;
use publication_protocol::types::server_error::{CANNOT_GET_CREATE_TABLE_QUERY, UNKNOWN_TABLE};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// When the INSERT returns, every row is stored once.
const LOAD: &[(&str, &str)] = &[
    // A replicated table drops a block that equals an earlier one, even within one INSERT.
    ("insert_deduplicate", "0"),
    ("async_insert", "0"),
    ("distributed_foreground_insert", "1"),
    ("insert_shard_id", "0"),
    // A NULL for a column that takes none is an error, not a zero.
    ("insert_null_as_default", "0"),
    ("insert_allow_materialized_columns", "1"),
];
/// For an engine that merges rows. Of two with one key the later part wins, so parts must be written in the order of the rows.
const IN_ORDER: &[(&str, &str)] = &[
    ("max_insert_threads", "1"),
    ("parallelize_output_from_storages", "0"),
    ("input_format_parquet_preserve_order", "1"),
];
/// Only some versions have these settings. The first two override `insert_deduplicate`.
const NEWER: [(&str, &str); 3] =
    [("deduplicate_insert", "disable"), ("deduplicate_insert_select", "disable"), NO_CONDITION_CACHE];
/// Each server copies the structure from its own target, so one that has none creates nothing and answers with [`NO_TABLE`].
/// ClickHouse refuses this value from 26.11 on.
const FROM_OWN_TARGET: (&str, &str) = ("distributed_ddl_entry_format_version", "2");
const PARTITION_LIMIT: &str = "max_partitions_per_insert_block";
/// A load balancer that chooses at random then misses one server about twice in a billion loads.
const TRIES_PER_SERVER: usize = 20;
const NO_TABLE: [i64; 2] = [UNKNOWN_TABLE as i64, CANNOT_GET_CREATE_TABLE_QUERY as i64];
/// Ends the name of the table that takes the rows first when the cluster has no `internal_replication`.
const STAGING_SUFFIX: &str = "_rows";

pub(crate) struct Candidate<'a> {
    session: &'a Session,
    target: &'a Target,
    route: &'a Route,
    /// Random, so whatever has this name is ours.
    name: &'a str,
    /// It is set for a table of an import, whose definition another cluster has accepted already.
    uuid: Option<&'a str>,
}

/// What the candidate holds after the load.
pub(crate) struct Loaded {
    /// Of all shards together.
    pub rows: u64,
    /// What the whole target had before the load.
    pub previous_rows: u64,
    /// No merge can lower `rows`.
    pub exact: bool,
    /// A server whose shard has rows in the target and none in the candidate.
    pub emptied: Option<String>,
}

/// What one server made of an `ON CLUSTER` statement.
#[derive(Deserialize)]
struct HostStatus {
    host: String,
    /// None if it did not finish in time.
    status: Option<i64>,
    error: Option<String>,
}

/// A partition in one shard that has rows in the candidate or in the target.
pub(crate) struct Held {
    pub id: String,
    /// A server of that shard.
    pub host: String,
    /// The candidate has rows in it.
    pub new: bool,
}

/// Of a running load.
#[derive(Deserialize)]
pub(crate) struct Progress {
    pub read_rows: u64,
    pub read_bytes: u64,
    /// 0 if unknown.
    pub total_rows_approx: u64,
}

impl<'a> Candidate<'a> {
    /// Creates nothing yet.
    pub(crate) fn new(session: &'a Session, target: &'a Target, route: &'a Route, name: &'a str) -> Self {
        Self { session, target, route, name, uuid: None }
    }

    pub(crate) fn imported_as(self, uuid: &'a str) -> Self {
        Self { uuid: Some(uuid), ..self }
    }

    pub(crate) fn shown(&self) -> String {
        format!("{}.{}", self.target.database, self.name)
    }

    pub(crate) async fn create(&self) -> Result<()> {
        let copy = || {
            let clauses = self.target.definition.clauses_of_a_copy().unwrap_or_default();
            format!("AS {}{clauses}", self.target.sibling(&self.target.table))
        };
        let mut settings = settings_of_a_copy(self.session, self.target).await?;
        self.let_the_last_write_age().await;
        self.create_table(self.name, &self.target.new_definition.clone().unwrap_or_else(copy), &mut settings)
            .await?;
        if self.target.is_missing() {
            // Macros that contradict the cluster would mix the rows of two shards.
            self.count().await?;
        }
        let copied = columns(self.session, &self.target.database, self.name).await?;
        if let Some((column, _)) =
            self.target.columns.iter().zip(&copied).find(|(old, new)| old.listed != new.listed)
        {
            return Err(Error::Refused(format!(
                "ClickHouse did not copy the column {} of {} as it is. Check your profile, or build the candidate yourself and pass --candidate",
                identifier(&column.name),
                self.target.shown()
            )));
        }
        match self.staging() {
            Some(staging) => {
                let like =
                    format!("AS {} ENGINE = MergeTree ORDER BY tuple()", self.target.sibling(self.name));
                self.create_table(&staging, &like, &mut settings).await
            }
            None => Ok(()),
        }
    }

    /// The operator orders a plain table's writes and the candidate's creation in whole seconds, and refuses a tie.
    async fn let_the_last_write_age(&self) {
        if self.target.is_missing() || self.target.engine.name.is_replicated() {
            return;
        }
        let recent = format!(
            "SELECT name FROM system.parts WHERE database = {} AND table = {} AND modification_time >= now() LIMIT 1",
            literal(&self.target.database),
            literal(&self.target.table)
        );
        let found = self.session.names(&on_each_replica(&self.target.cluster, &recent)).await;
        if !found.is_ok_and(|parts| parts.is_empty()) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// An empty table with other columns or keys, which replicates between the same servers as the target.
    pub(crate) async fn create_as(&self, definition: &str, is_of_a_table: bool) -> Result<()> {
        let mut settings = settings_of_a_copy(self.session, self.target).await?;
        // An author's `Nested` may stand for arrays. In the definition of an existing table it never does.
        if !is_of_a_table && self.target.definition.shape()?.flattens_nested() {
            settings.retain(|(name, _)| *name != "flatten_nested");
            settings.push(("flatten_nested".into(), "1".into()));
        }
        self.create_table(self.name, definition, &mut settings).await?;
        self.count().await.map(drop)
    }

    /// `with_values` allows error messages that may quote rows.
    pub(crate) async fn load(
        &self,
        query: &Query,
        source_bytes_max: Option<u64>,
        with_values: bool,
    ) -> Result<()> {
        let staging = self.staging();
        let into = match self.route {
            Route::Local => self.target.sibling(self.name),
            Route::Sharded { cluster, key, .. } => {
                format!(
                    "FUNCTION cluster({}, {key})",
                    self.address(cluster, staging.as_deref().unwrap_or(self.name))
                )
            }
        };
        let is_ordered = self.target.merges_rows();
        let pinned = insert_settings(self.session, is_ordered).await?;
        // With a parallel INSERT each shard may keep the rows that it read, whatever the sharding key says.
        let settings =
            |parallel| format!("{pinned}, parallel_distributed_insert_select = {}", literal(parallel));
        let names = query.columns.iter().map(|name| identifier(name)).collect::<Vec<_>>().join(", ");
        // A query's sources were checked on one server. A file can be sent only once, and any server that is counted may take it.
        let may_load = |server: &&str| query.upload.is_some() || *server == self.target.definition.server;
        let condition = only_on(self.target.servers().filter(may_load));
        let (select, mut limits) = match Sorting::of(self.session, self.target, self.name, query).await? {
            Some(sorting) => (sorting.select(query, &self.target.columns, &condition), sorting.settings),
            None => (query.select(&condition), Vec::new()),
        };
        // Settings before the SELECT override those that end it.
        let insert = format!("INSERT INTO {into} ({names}) SETTINGS {} {select}", settings("0"));
        let bytes = source_bytes_max.map(|bytes| bytes.to_string());
        limits.extend(bytes.as_deref().map(|bytes| ("max_bytes_to_read", bytes)));
        self.insert(&insert, query.upload.as_ref(), self.name, &limits, with_values).await?;

        let (Some(staging), Route::Sharded { cluster, .. }) = (staging, self.route) else { return Ok(()) };
        // Every replica now has its shard's rows in an unreplicated table, and one replica of each shard copies them. The
        // destination has no sharding key, so a server that would route the rows again refuses instead.
        let stored = self.target.columns.iter().filter(|column| column.is_stored());
        let columns = stored.map(|column| identifier(&column.name)).collect::<Vec<_>>().join(", ");
        let (to, from) = (self.address(cluster, self.name), self.address(cluster, &staging));
        let copy = format!(
            "INSERT INTO FUNCTION cluster({to}) ({columns}) SETTINGS {} SELECT {columns} FROM cluster({from})",
            settings("2")
        );
        // The staging table has no partitions, so the query's own limit on them has not counted yet.
        let limit = query.statement.settings.contains(PARTITION_LIMIT).then_some((PARTITION_LIMIT, "0"));
        let settings: Vec<_> = limit.into_iter().chain(is_ordered.then_some(("max_threads", "1"))).collect();
        self.insert(&copy, None, &self.copy_id(), &settings, with_values).await?;
        self.drop_table(&staging).await
    }

    /// None when the load is not running, or the user may not read `system.processes`.
    pub(crate) async fn progress(&self) -> Option<Progress> {
        let sql = format!(
            "SELECT read_rows, read_bytes, total_rows_approx FROM system.processes WHERE {}",
            self.is_load()
        );
        self.session.rows(&sql, &[]).await.ok()?.pop()
    }

    /// Replication may still run, so each shard counts with its fullest replica: the one that took the INSERT.
    pub(crate) async fn count(&self) -> Result<Loaded> {
        let Target { cluster, database, replicas: live, engine, .. } = self.target;
        let mut loaded = replicas(self.session, cluster, database, self.name).await?;
        if loaded.iter().map(|it| it.server.as_str()).collect::<BTreeSet<_>>()
            != self.target.servers().collect()
        {
            return Err(Error::Unavailable(format!(
                "a server has joined or left the cluster {cluster}. Try again"
            )));
        }
        loaded.retain(Replica::has_table);
        let shards = groups(&loaded);
        if shards != groups(live) || !loaded.iter().map(|it| &it.server).eq(live.iter().map(|it| &it.server))
        {
            let expected = match self.target.is_missing() {
                true => "the replicas of each shard. Check the macros shard and replica on every server",
                false => "the same servers as the target. Check the macros in the target's Keeper path",
            };
            return Err(Error::Refused(format!("{} is not replicated between {expected}", self.shown())));
        }
        let rows = |shard: &[usize]| shard.iter().map(|at| loaded[*at].row_count).max().unwrap_or(0);
        let emptied =
            shards.iter().find(|shard| rows(shard) == 0 && shard.iter().any(|at| live[*at].row_count > 0));
        Ok(Loaded {
            rows: shards.iter().map(|shard| rows(shard)).sum(),
            previous_rows: self.target.rows(),
            exact: engine.keeps_rows(),
            emptied: emptied.map(|shard| loaded[shard[0]].host.clone()),
        })
    }

    /// The partitions of the candidate, and the listed ones of the target.
    pub(crate) async fn partitions(&self, listed: &BTreeSet<&str>) -> Result<Vec<Held>> {
        #[derive(Deserialize)]
        struct Row {
            server: String,
            id: String,
            new: u8,
        }
        let Target { cluster, database, table, replicas: live, .. } = self.target;
        let [database, table, name] = [database.as_str(), table, self.name].map(literal);
        // No partition has an empty id, and the server refuses an empty list.
        let listed = listed.iter().chain([&""]).map(|id| literal(id)).collect::<Vec<_>>().join(", ");
        let sql = format!(
            "SELECT toString(serverUUID()) AS server, partition_id AS id, max(table = {name}) AS new FROM system.parts \
             WHERE database = {database} AND active AND rows > 0 \
             AND (table = {name} OR (table = {table} AND partition_id IN ({listed}))) GROUP BY partition_id"
        );
        let sql = on_each_replica(cluster, &sql);
        let rows: Vec<Row> =
            self.session.rows(&sql, &[]).await.map_err(|error| error.within("cannot read system.parts"))?;
        let mut held = Vec::new();
        for shard in groups(live) {
            let mut ids: BTreeMap<&str, bool> = BTreeMap::new();
            for row in rows.iter().filter(|row| shard.iter().any(|at| live[*at].server == row.server)) {
                *ids.entry(&row.id).or_default() |= row.new != 0;
            }
            let host = &live[shard[0]].host;
            held.extend(ids.into_iter().map(|(id, new)| Held { id: id.to_owned(), host: host.clone(), new }));
        }
        Ok(held)
    }

    /// Stops the load and drops the tables. Call it only while no ClusterPublication can name the candidate: after an
    /// EXCHANGE this name holds the old table.
    pub(crate) async fn discard(&self) -> Result<()> {
        // Needs a grant that the user may lack. The DROP then ends the INSERT at its next write.
        let _ = self.session.execute(&format!("KILL QUERY WHERE {}", self.is_load()), &[]).await;
        let dropped = self.drop_table(self.name).await;
        match self.staging() {
            Some(staging) => dropped.and(self.drop_table(&staging).await),
            None => dropped,
        }
    }

    fn staging(&self) -> Option<String> {
        let needed = matches!(self.route, Route::Sharded { to_every_replica: true, .. });
        needed.then(|| format!("{}{STAGING_SUFFIX}", self.name))
    }

    /// The copy has a `query_id` of its own, because a server may still list the first INSERT after it has answered.
    fn copy_id(&self) -> String {
        format!("{}-copy", self.name)
    }

    /// The condition for either statement of the load in `system.processes`.
    fn is_load(&self) -> String {
        format!("query_id IN ({}, {})", literal(self.name), literal(&self.copy_id()))
    }

    async fn insert(
        &self,
        sql: &str,
        upload: Option<&Upload>,
        id: &str,
        settings: &[(&str, &str)],
        with_values: bool,
    ) -> Result<()> {
        let own = [("query_id", id), ("database", self.target.database.as_str())];
        let (settings, columns) = ([&own, settings].concat(), &self.target.columns);
        let mut tries = TRIES_PER_SERVER * self.target.servers().count();
        let loaded = match upload {
            Some(upload) => upload.send(self.session, sql, &settings, columns, with_values).await,
            None => loop {
                match self.session.load(text(sql), &settings, columns, with_values).await {
                    Err(Error::Elsewhere) if tries > 1 => tries -= 1,
                    ended => break ended,
                }
            },
        };
        loaded.map_err(|error| error.within(&format!("the load failed (query_id {id})")))
    }

    /// Adds to `settings` whatever the server demands before it accepts the target's types, codecs and indexes.
    async fn create_table(
        &self,
        table: &str,
        definition: &str,
        settings: &mut Vec<(String, String)>,
    ) -> Result<()> {
        let uuid = self.uuid.map(|it| format!(" UUID {}", literal(it))).unwrap_or_default();
        let mut sql = format!(
            "CREATE TABLE {}{uuid}{} {definition}",
            self.target.sibling(table),
            self.target.on_cluster()
        );
        loop {
            let sent: Vec<(&str, &str)> =
                settings.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            let created = match self.target.others.is_empty() {
                true => self.session.execute(&sql, &sent).await,
                false => {
                    execute_on_holders(self.session, &sql, &[&sent[..], &[FROM_OWN_TARGET]].concat()).await
                }
            };
            let Err(error) = created else { return Ok(()) };
            let is_named = |setting: &&str| matches!(&error, Error::Refused(why) if why.contains(setting));
            let own = &self.target.definition;
            let needed = Engine::parse(&own.engine_full).settings_for_a_copy(&own.create_table_query);
            if let Some(allowed) =
                needed.into_iter().find(is_named).and_then(|it| with_table_setting(&sql, it))
            {
                sql = allowed;
                continue;
            }
            if is_named(&FROM_OWN_TARGET.0) {
                return Err(error.within(
                    "this server cannot create a table only on the holders of the target. Create the candidate yourself, and pass --candidate",
                ));
            }
            match setting_to_allow(&error).filter(|name| sent.iter().all(|(sent, _)| sent != name)) {
                // Such a TTL can delete every row, so only the author can allow one that the target does not have.
                Some(SUSPICIOUS_TTL) if self.uuid.is_none() && self.has_new_ttl(definition) => {
                    return Err(error.within(&format!(
                        "the new TTL needs {SUSPICIOUS_TTL} = 1 in the settings of your ClickHouse user"
                    )));
                }
                // Merges change the values of such a key, so only the copy of an existing table may have one.
                Some(SUSPICIOUS_KEY) if self.uuid.is_none() && !definition.starts_with("AS ") => {
                    return Err(error.within(&format!("cannot create {}.{table}", self.target.database)));
                }
                Some(name) => settings.push((name.to_owned(), "1".to_owned())),
                None => return Err(error.within(&format!("cannot create {}.{table}", self.target.database))),
            }
        }
    }

    fn has_new_ttl(&self, definition: &str) -> bool {
        let Some(new) = Shape::parse(definition) else { return false };
        self.target.definition.shape().map_or(new.ttls().next().is_some(), |old| !old.has_ttls_of(&new))
    }

    pub(crate) async fn drop_table(&self, table: &str) -> Result<()> {
        let sql = format!("DROP TABLE IF EXISTS {}{}", self.target.sibling(table), self.target.on_cluster());
        let dropped = self.session.execute(&sql, &[("max_table_size_to_drop", "0")]).await;
        dropped.map_err(|error| error.within(&format!("cannot drop {}.{table}", self.target.database)))
    }

    /// The first arguments of `cluster()`.
    fn address(&self, cluster: &str, table: &str) -> String {
        [cluster, &self.target.database, table].map(literal).join(", ")
    }
}

/// Gives the SETTINGS of an INSERT that stores every row once, and in their order if `is_ordered`.
pub(crate) async fn insert_settings(session: &Session, is_ordered: bool) -> Result<String> {
    let names = NEWER.map(|(name, _)| literal(name)).join(", ");
    let known = session.names(&format!("SELECT name FROM system.settings WHERE name IN ({names})")).await?;
    let newer = NEWER.iter().filter(|(name, _)| known.iter().any(|its| its == name));
    let all = LOAD.iter().chain(IN_ORDER.iter().filter(|_| is_ordered)).chain(newer);
    Ok(Vec::from_iter(all.map(|(name, value)| format!("{name} = {}", literal(value)))).join(", "))
}

/// Runs an `ON CLUSTER` statement that servers without the table may fail.
pub(super) async fn execute_on_holders(
    session: &Session,
    sql: &str,
    settings: &[(&str, &str)],
) -> Result<()> {
    let settings = [&[("distributed_ddl_output_mode", "never_throw")], settings].concat();
    for HostStatus { host, status, error } in session.rows::<HostStatus>(sql, &settings).await? {
        match status {
            Some(code) if code == 0 || NO_TABLE.contains(&code) => {}
            Some(_) => return Err(Error::Refused(format!("on {host}: {}", error.unwrap_or_default()))),
            None => return Err(Error::Unavailable(format!("{host} did not finish in time"))),
        }
    }
    Ok(())
}
