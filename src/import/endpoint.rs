//! One end of an import: a database, the one server that a URL leads to, and that server's cluster.

use super::Result;
use super::rules::fit::Columns;
use super::rules::marks::{Marks, Part};
use super::rules::object::Object;
use crate::author::Error::{Refused, Unavailable};
use crate::author::{Cluster, Reach, SERVER, Server, Session, Site};
use crate::clickhouse::sql::OWN_DATABASES;
use publication_protocol::rebuild::candidate::redesign::deduplication::{ServerWindows, WINDOWS};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::types::identity::is_beside_target;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A load balancer before two servers is then missed about once in 2,000 runs, and the first read that it sends elsewhere fails.
const TRIES: usize = 12;
pub(super) const POLL_MS: u64 = 200;
/// From this version on, a login can ask whether it has a grant.
const CHECKS_GRANTS: [u32; 2] = [24, 12];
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
            let whole = Site::connect(session, reach).await?;
            if reached(whole.session(), "system.one", "limit = 0").await?.len() > 1 {
                return Err(Refused("it leads to several servers, as a load balancer does. Use the URL of one server, or of one pod".to_owned()));
            }
            let site = whole.alone();
            let (own, all) = (site.cluster(database, None).await?, whole.cluster(database, None).await?);
            all.check_is_whole()?;
            let version = site.version();
            let endpoint = Self { database: database.to_owned(), site, own, all, version };
            endpoint.check_sees_inserts().await?;
            Ok(endpoint)
        };
        connected.await.map_err(|error| error.within(option))
    }

    async fn check_sees_inserts(&self) -> Result<()> {
        if self.version[..] < HIDES_INSERTS[..] || !self.lacks_grant("SHOW USERS ON *.*").await? {
            return Ok(());
        }
        Err(Refused("your login there does not see the asynchronous inserts of other users. Grant it SHOW USERS ON *.*".to_owned()))
    }

    /// It is false on a server that cannot tell.
    pub(super) async fn lacks_grant(&self, grant: &str) -> Result<bool> {
        if self.version[..] < CHECKS_GRANTS[..] {
            return Ok(false);
        }
        let answer =
            self.session().rows::<BTreeMap<String, u8>>(&format!("CHECK GRANT {grant}"), &[]).await?;
        Ok(answer.iter().flat_map(BTreeMap::values).all(|it| *it != 1))
    }

    pub(super) fn session(&self) -> &Session {
        &self.own.session
    }

    /// It is the server of the URL.
    pub(super) fn server(&self) -> &Server {
        &self.own.servers[0]
    }

    /// Gives the servers of each shard.
    pub(super) fn shards(&self) -> Vec<&[Server]> {
        self.all.servers.chunk_by(|a, b| a.shard == b.shard).collect()
    }

    pub(super) fn shard_of(&self, server: u64) -> Option<u32> {
        self.all.servers.iter().find(|it| it.id == server).map(|it| it.shard)
    }

    pub(super) fn address_of(&self, server: u64) -> &str {
        self.all.servers.iter().find(|it| it.id == server).map_or("a server", |it| &it.address)
    }

    pub(super) fn name(&self, table: &str) -> TableName {
        TableName { database: self.database.clone(), table: table.to_owned() }
    }

    /// Gives a table of the database for SQL.
    pub(super) fn qualified(&self, table: &str) -> String {
        format!("{}.{}", identifier(&self.database), identifier(table))
    }

    /// Gives the names that a small query has on any server.
    pub(super) async fn names_anywhere(&self, select: &str) -> Result<BTreeSet<String>> {
        Ok(self.all.ask::<Named>(select).await?.into_values().flatten().map(|it| it.name).collect())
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
        let (fields, database) = ([ListedTable::FIELDS, Object::FIELDS].join(", "), literal(&self.database));
        let select = format!("SELECT {fields} FROM system.tables WHERE database = {database} ORDER BY name");
        let mut others = self.all.ask::<Object>(&select).await?;
        let names = BTreeSet::from_iter(others.values().flatten().map(|it| it.name.clone()));
        for object in others.values_mut().flatten() {
            object.is_beside_target = is_beside_target(&object.name, |target| names.contains(target));
        }
        let own_id = self.server().id;
        Ok(Objects { own: others.remove(&own_id).unwrap_or_default(), own_id, others })
    }

    /// Gives the objects of all other databases that pass rows on to any table, on any server. They have only the fields that say where
    /// the rows go, and the size of a Buffer table.
    pub(super) async fn outside_forwarders(&self) -> Result<Vec<Object>> {
        let engines =
            Vec::from_iter(EngineClass::names(&EngineClass::FORWARDING).into_iter().map(literal)).join(", ");
        let definition = "toValidUTF8(create_table_query)";
        // The server prints a definition, or asks a table for its size, only where that is needed.
        let selects = [
            ("engine = 'Buffer'".to_owned(), definition, "ifNull(total_bytes, 0)"),
            (format!("engine IN ({engines}) AND engine != 'Buffer'"), definition, "0"),
            (format!("engine NOT IN ({engines}) AND notEmpty(dependencies_table)"), "''", "0"),
        ]
        .map(|(condition, definition, bytes)| {
            format!(
                "SELECT database, name, engine, {definition} AS create_table_query, toUInt64({bytes}) AS stored_bytes, \
                 arrayZip(dependencies_database, dependencies_table) AS all_readers \
                 FROM system.tables WHERE {OWN_DATABASES} AND database != {} AND {condition}",
                literal(&self.database)
            )
        });
        Ok(self.all.ask(&selects.join(" UNION ALL ")).await?.into_values().flatten().collect())
    }

    /// Fails unless `system.tables` shows the login all databases. Unlike CHECK GRANT, this works on every version.
    pub(super) async fn check_sees_all_tables(&self) -> Result<()> {
        match self.session().rows::<IgnoredAny>("EXISTS TABLE `any database`.`any table`", &[]).await {
            Err(Refused(_)) => Err(Refused(
                "your login there does not see the tables of other databases, which may pass rows on to this one. \
                 Grant it SHOW TABLES, SHOW COLUMNS ON *.*"
                    .to_owned(),
            )),
            answer => answer.map(drop),
        }
    }

    pub(super) async fn columns(&self) -> Result<Columns> {
        #[derive(Deserialize)]
        struct Row {
            table: String,
            #[serde(flatten)]
            column: Column,
        }
        let (fields, database) = (Column::FIELDS, literal(&self.database));
        let select = format!(
            "SELECT table, {fields} FROM system.columns WHERE database = {database} ORDER BY table, position"
        );
        let mut columns = Columns::default();
        for Row { table, column } in self.ask(&select).await? {
            columns.0.entry(table).or_default().push(column);
        }
        Ok(columns)
    }

    /// Gives the server's defaults for the deduplication of inserts.
    pub(super) async fn windows(&self) -> Result<ServerWindows> {
        #[derive(Deserialize)]
        struct Setting {
            name: String,
            value: String,
        }
        let names = WINDOWS.map(literal).join(", ");
        let select = format!("SELECT name, value FROM system.merge_tree_settings WHERE name IN ({names})");
        Ok(self.ask::<Setting>(&select).await?.into_iter().map(|it| (it.name, it.value)).collect())
    }

    /// Gives the marks of a table without parts. That reads these columns, which are SQL, of all its rows.
    pub(super) async fn marks_by_rows(&self, table: &str, columns: &str) -> Result<Marks> {
        #[derive(Deserialize)]
        struct Sum {
            #[serde(rename = "__our_sums")]
            sums: [u64; 2],
        }
        let select = format!(
            "SELECT [count(), sum(cityHash64(toString(tuple({columns}))))] AS __our_sums FROM {}",
            self.qualified(table)
        );
        let [rows, checksum] =
            self.read::<Sum>(&select, &self.own.settings).await?.pop().map_or([0; 2], |it| it.sums);
        Ok(Marks::whole(rows, checksum))
    }

    /// Gives the marks of these tables, in these partitions or else in all. Those of `open` tables may still get late blocks.
    pub(super) async fn marks(
        &self,
        tables: impl IntoIterator<Item = &String>,
        partitions: Option<&[&String]>,
        is_open: impl Fn(&str) -> bool,
    ) -> Result<BTreeMap<String, Marks>> {
        #[derive(Deserialize)]
        struct Row {
            table: String,
            partition_id: String,
            parts: Vec<Part>,
        }
        let listed = partitions.map_or_else(String::new, |ids| {
            let ids = Vec::from_iter(ids.iter().map(|id| literal(id))).join(", ");
            format!(" AND (has([{ids}], partition_id) OR startsWith(partition_id, 'patch-'))")
        });
        let select = format!(
            "SELECT table, partition_id, groupArray(tuple({})) AS parts FROM system.parts WHERE active AND {}{listed} GROUP BY table, partition_id",
            Part::FIELDS,
            self.among(tables)
        );
        let mut all = BTreeMap::<String, Marks>::new();
        for Row { table, partition_id, parts } in self.ask(&select).await? {
            let is_open = is_open(&table);
            all.entry(table).or_default().add(&partition_id, parts, is_open);
        }
        Ok(all)
    }

    /// Gives the checksums of the parts that were attached to a partition behind this block, in their order. A part stays listed
    /// for some minutes after it was merged.
    pub(super) async fn attached_after(&self, table: &String, id: &str, block: i64) -> Result<Vec<u64>> {
        #[derive(Deserialize)]
        struct Attached {
            checksum: u64,
        }
        let select = format!(
            "SELECT argMin(cityHash64(hash_of_all_files), level) AS checksum FROM system.parts WHERE {} AND partition_id = {} \
             AND rows > 0 AND min_block_number > {block} AND max_block_number = min_block_number GROUP BY min_block_number ORDER BY min_block_number",
            self.among([table]),
            literal(id)
        );
        Ok(self.ask::<Attached>(&select).await?.into_iter().map(|it| it.checksum).collect())
    }

    /// The server refuses to name a port that it does not have.
    pub(super) async fn port(&self, setting: &str) -> Result<Option<u16>> {
        match self.ask::<Named>(&format!("SELECT toString(getServerPort('{setting}')) AS name")).await {
            Ok(rows) => Ok(rows.first().and_then(|it| it.name.parse().ok())),
            Err(Refused(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(super) async fn marks_of(
        &self,
        table: &String,
        partitions: Option<&[&String]>,
        is_open: bool,
    ) -> Result<Marks> {
        Ok(self.marks([table], partitions, |_| is_open).await?.remove(table).unwrap_or_default())
    }
}

/// The tables, views and dictionaries of a database.
#[derive(Default)]
pub(super) struct Objects {
    /// These are on the server of the URL.
    pub own: Vec<Object>,
    own_id: u64,
    /// These are on each of the other servers, by its id.
    pub others: BTreeMap<u64, Vec<Object>>,
}

impl Objects {
    /// Gives those of the server with this id.
    pub(super) fn on(&self, server: u64) -> &[Object] {
        if server == self.own_id { &self.own } else { self.others.get(&server).map_or(&[], Vec::as_slice) }
    }

    pub(super) fn get(&self, name: &str) -> Option<&Object> {
        self.own.iter().find(|it| it.name == name)
    }

    pub(super) fn everywhere(&self) -> impl Iterator<Item = &Object> {
        self.own.iter().chain(self.others.values().flatten())
    }

    /// Gives the objects of each server.
    pub(super) fn of_each(&self) -> impl Iterator<Item = &Vec<Object>> {
        [&self.own].into_iter().chain(self.others.values())
    }

    /// Gives those of the server of the URL, and the views that append on another one only.
    pub(super) fn with_appending_views(&self) -> Vec<Object> {
        let views = self.others.values().flatten().filter(|it| it.appends() && self.get(&it.name).is_none());
        let views = BTreeMap::from_iter(views.map(|it| (&it.name, it)));
        self.own.iter().chain(views.into_values()).cloned().collect()
    }

    /// Gives the table that has the rows of a table or a view without TO, on the server of the URL.
    pub(super) fn store(&self, name: &str) -> Option<&Object> {
        Some(self.get(name)?.store(&self.own))
    }

    /// Whether the table, or the inner table of the view, has rows on any server.
    pub(super) fn has_rows(&self, name: &str) -> bool {
        self.of_each().any(|all| all.iter().any(|it| it.name == name && it.store(all).has_rows()))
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
