//! One end of an import: a database, the one server that its URL leads to, and that server's replicas.

use super::Result;
use super::rules::fit::Column;
use super::rules::marks::{Marks, Part};
use super::rules::object::Object;
use super::rules::writers::inlets;
use crate::author::Error::{Refused, Unavailable};
use crate::author::{Cluster, Reach, SERVER, Server, Session, Site};
use crate::diff::Listed;
use crate::loader::Backlog;
use crate::wait::Wait;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::identity::is_beside_target;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// A load balancer before two servers is then missed about once in 2,000 runs, and the first read that it sends elsewhere fails.
const TRIES: usize = 12;
/// A replica is read-only for a moment after a start, and after a CREATE.
const READ_ONLY_WAIT: Duration = Duration::from_secs(20);
pub(super) const POLL_MS: u64 = 200;
/// From this version on, only a login with SHOW USERS sees the asynchronous inserts of other users.
const HIDES_INSERTS: [u32; 3] = [25, 8, 20];

pub(super) struct Endpoint {
    pub database: String,
    /// It reads only the server of the URL.
    pub site: Site,
    pub own: Rc<Cluster>,
    pub all: Rc<Cluster>,
    /// It is that of the server of the URL.
    pub version: Vec<u32>,
}

#[derive(Deserialize)]
pub(super) struct Named {
    pub name: String,
}

impl Endpoint {
    /// `option` is the one that gives the URL.
    pub(super) async fn connect(
        session: Session,
        reach: Reach,
        database: &str,
        option: &str,
    ) -> Result<Self> {
        let connected = async {
            let plain = session.clone();
            let whole = Site::connect(session, reach).await?;
            if reached(&plain, "system.one", "limit = 0").await?.len() > 1 {
                return Err(Refused("it leads to several servers, as a load balancer does. Use the URL of one server, or of one pod".to_owned()));
            }
            let site = whole.alone();
            let (own, all) = (site.cluster(database, None).await?, whole.cluster(database, None).await?);
            all.check_is_whole()?;
            let version = plain.rows::<Named>("SELECT version() AS name", &[]).await?;
            let version =
                version.iter().flat_map(|it| it.name.split('.')).filter_map(|it| it.parse().ok()).collect();
            let endpoint = Self { database: database.to_owned(), site, own, all, version };
            endpoint.check_sees_inserts().await?;
            Ok(endpoint)
        };
        connected.await.map_err(|error| error.within(option))
    }

    async fn check_sees_inserts(&self) -> Result<()> {
        if self.version[..] < HIDES_INSERTS[..] {
            return Ok(());
        }
        let answer =
            self.session().rows::<BTreeMap<String, u8>>("CHECK GRANT SHOW USERS ON *.*", &[]).await?;
        if answer.iter().flat_map(BTreeMap::values).any(|it| *it == 1) {
            return Ok(());
        }
        Err(Refused("your login there does not see the asynchronous inserts of other users. Grant it SHOW USERS ON *.*".to_owned()))
    }

    pub(super) fn session(&self) -> &Session {
        &self.own.session
    }

    /// It is the server of the URL.
    pub(super) fn server(&self) -> &Server {
        &self.own.servers[0]
    }

    pub(super) fn address_of(&self, server: u64) -> &str {
        self.all.servers.iter().find(|it| it.id == server).map_or("a server", |it| &it.address)
    }

    pub(super) fn name(&self, table: &str) -> TableName {
        TableName { database: self.database.clone(), table: table.to_owned() }
    }

    /// Runs a small query on the server of the URL.
    pub(super) async fn ask<T: DeserializeOwned>(&self, select: &str) -> Result<Vec<T>> {
        Ok(self.own.ask(select).await?.into_values().flatten().collect())
    }

    /// Runs a query that may take any time, with only these settings.
    pub(super) async fn read<T: DeserializeOwned>(&self, select: &str, settings: &str) -> Result<Vec<T>> {
        let mut body = Vec::new();
        let keep = |bytes: &[u8]| {
            body.extend_from_slice(bytes);
            Ok(())
        };
        self.session()
            .download(&format!("{select} SETTINGS {settings} FORMAT JSONEachRow"), &[], keep)
            .await?;
        let rows: serde_json::Result<Vec<T>> =
            serde_json::Deserializer::from_slice(&body).into_iter().collect();
        rows.map_err(|_| Unavailable(format!("the answer of {} cannot be read", self.server().address)))
    }

    pub(super) async fn names(&self, select: &str) -> Result<BTreeSet<String>> {
        Ok(self.ask::<Named>(select).await?.into_iter().map(|it| it.name).collect())
    }

    /// Gives the condition for these tables in a system table.
    pub(super) fn among<'a>(&self, tables: impl IntoIterator<Item = &'a String>) -> String {
        // No table has an empty name, and the server refuses an empty list.
        let names = String::from_iter(tables.into_iter().map(|it| format!(", {}", literal(it))));
        format!("database = {} AND table IN (''{names})", literal(&self.database))
    }

    pub(super) async fn has_database(&self, servers: &Cluster) -> Result<bool> {
        let select = format!("SELECT name FROM system.databases WHERE name = {}", literal(&self.database));
        Ok(servers.ask::<Named>(&select).await?.values().all(|rows| !rows.is_empty()))
    }

    /// Gives what the database has on each server.
    pub(super) async fn objects(&self) -> Result<Objects> {
        let (fields, database) = ([Listed::FIELDS, Object::FIELDS].join(", "), literal(&self.database));
        let select = format!("SELECT {fields} FROM system.tables WHERE database = {database} ORDER BY name");
        let mut others = self.all.ask::<Object>(&select).await?;
        let names = BTreeSet::from_iter(others.values().flatten().map(|it| it.name.clone()));
        for object in others.values_mut().flatten() {
            object.is_beside_target = is_beside_target(&object.name, |target| names.contains(target));
        }
        Ok(Objects { own: others.remove(&self.server().id).unwrap_or_default(), others })
    }

    pub(super) async fn columns(&self) -> Result<Vec<Column>> {
        let (select, database) = (Column::SELECT, literal(&self.database));
        self.ask(&format!("{select} WHERE database = {database} ORDER BY table, position")).await
    }

    /// Gives the marks of these tables, or of only one partition. Those of `open` tables may still get late blocks.
    pub(super) async fn marks(
        &self,
        tables: &[&String],
        partition: Option<&str>,
        is_open: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, Marks>> {
        #[derive(Deserialize)]
        struct Row {
            table: String,
            partition_id: String,
            parts: Vec<Part>,
        }
        // The id of a partition of patches ends with that of the partition which they change.
        let only =
            partition.map(|id| format!(" AND endsWith(partition_id, {})", literal(id))).unwrap_or_default();
        let select = format!(
            "SELECT table, partition_id, groupArray(tuple({})) AS parts FROM system.parts WHERE active AND {}{only} GROUP BY table, partition_id",
            Part::FIELDS,
            self.among(tables.iter().copied())
        );
        let mut all = BTreeMap::<String, Marks>::new();
        for Row { table, partition_id, parts } in self.ask(&select).await? {
            let is_open = is_open(&table);
            all.entry(table).or_default().add(&partition_id, parts, is_open);
        }
        Ok(all)
    }

    /// Waits until these servers have fetched all that the tables have now. Gives one that has not when the time is up.
    pub(super) async fn fetched(
        &self,
        servers: &Cluster,
        tables: impl IntoIterator<Item = &String>,
        limit: Duration,
    ) -> Result<Option<Backlog>> {
        let select = Backlog::select_where(&self.among(tables));
        let read = async || {
            let all = servers.ask::<Backlog>(&select).await?.into_values().flatten();
            Ok(BTreeMap::from_iter(all.map(|it| ((it.server.clone(), it.table.clone()), it))))
        };
        let (mut wait, first): (_, Result<_>) = (Wait::every_ms(POLL_MS), read().await);
        let first = first?;
        let mut before = first.clone();
        loop {
            let now = read().await?;
            if let Some(Backlog { table, host, .. }) =
                now.values().find(|it| it.read_only != 0 && wait.elapsed() > READ_ONLY_WAIT)
            {
                return Err(Unavailable(format!(
                    "{}.{table} is read-only on {host}. Check its Keeper session",
                    self.database
                )));
            }
            let mut reads = before.iter().chain(&now);
            let behind = reads.find(|(key, it)| {
                it.read_only != 0 || first.get(key).is_none_or(|first| it.lacks_rows_of(first))
            });
            if behind.is_none() || wait.times_out(limit).await {
                return Ok(behind.map(|(_, it)| it.clone()));
            }
            before = now;
        }
    }
}

/// The tables, views and dictionaries of a database.
pub(super) struct Objects {
    /// These are on the server of the URL.
    pub own: Vec<Object>,
    /// These are on each of the other servers, by its id.
    pub others: BTreeMap<u64, Vec<Object>>,
}

impl Objects {
    pub(super) fn get(&self, name: &str) -> Option<&Object> {
        self.own.iter().find(|it| it.name == name)
    }

    pub(super) fn everywhere(&self) -> impl Iterator<Item = &Object> {
        self.own.iter().chain(self.others.values().flatten())
    }

    /// Gives these tables, and what passes rows on to them on any server.
    pub(super) fn inlets(&self, database: &str, tables: &BTreeSet<String>) -> Vec<&Object> {
        let each = [&self.own].into_iter().chain(self.others.values());
        each.flat_map(|all| inlets(all, database, tables)).collect()
    }

    /// Fails if only some servers have the object.
    pub(super) fn check_is_even(&self, database: &str, name: &str) -> Result<()> {
        if [0, self.others.len() + 1].contains(&self.everywhere().filter(|it| it.name == name).count()) {
            return Ok(());
        }
        Err(Unavailable(format!(
            "only some servers of the new cluster have {database}.{name}. If a statement is still in their DDL queue, try again. Otherwise create or drop it on all"
        )))
    }
}

/// Gives the servers that several reads of a table have reached.
pub(super) async fn reached(session: &Session, table: &str, settings: &str) -> Result<BTreeSet<String>> {
    let select = format!("SELECT toString({SERVER}) AS name FROM {table} LIMIT 1 SETTINGS {settings}");
    let mut servers = BTreeSet::new();
    for _ in 0..TRIES {
        servers.extend(session.rows::<Named>(&select, &[]).await?.into_iter().map(|it| it.name));
    }
    Ok(servers)
}
