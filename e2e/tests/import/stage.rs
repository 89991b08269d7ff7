//! What one case has: a database and a login on each side, and the power to stop and to configure the servers.

use crate::bed::{Bed, Layout, NewCluster, SOON};
use crate::side::Side;
use crate::source::{Origin, Source};
use publication_e2e::cluster::{ClickHouseCluster, Client, literal};
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Door, FaultProxy};
use publication_e2e::{Result, paths};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Both passwords have this word, which no escaping changes.
pub const SECRET: &str = "hunter2";
pub const AUTHOR_PASSWORD: &str = "the author's hunter2";
pub const READER_PASSWORD: &str = "ä \\n 'hunter2' {a} %41 $b &c=\"";

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub enum DatabaseEngine {
    #[default]
    Atomic,
    Replicated,
}

#[derive(Clone, Copy)]
pub struct Shape {
    pub source: Origin,
    pub database: DatabaseEngine,
    pub layout: Layout,
}

impl Shape {
    /// The new cluster has as many shards as the source.
    pub fn new(source: Origin, database: DatabaseEngine) -> Self {
        Self {
            source,
            database,
            layout: if source == Origin::Shards { Layout::Shards } else { Layout::Replicas },
        }
    }
}

/// A server of the source or of the new cluster, by its index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Server {
    Old(usize),
    New(usize),
}

pub struct Stage<'a> {
    pub old: Side,
    pub new: Side,
    pub source: &'a mut Source,
    pub cluster: &'a mut NewCluster,
    configured: BTreeSet<Server>,
    /// These have started with a case's settings.
    restarted: BTreeSet<Server>,
    is_amended: bool,
}

impl<'a> Stage<'a> {
    pub async fn set(bed: &'a mut Bed, shape: Shape) -> Result<Self> {
        let (cluster, source) = bed.with_source(shape.source).await?;
        let database = format!("shop_{:08x}", rand::random::<u32>());
        match shape.database {
            DatabaseEngine::Atomic => cluster.env.cluster.create_database(&database).await?,
            DatabaseEngine::Replicated => cluster.env.cluster.create_replicated_database(&database).await?,
        }
        source.cluster.create_database(&database).await?;
        let this = Self {
            old: Side::new(&database, &source.cluster, source.cluster.members.len() > 1),
            new: Side::new(&database, &cluster.env.cluster, shape.database == DatabaseEngine::Atomic),
            source,
            cluster,
            configured: BTreeSet::new(),
            restarted: BTreeSet::new(),
            is_amended: false,
        };
        create_login(&this.old, "reader", READER_PASSWORD).await?;
        create_login(&this.new, "author", AUTHOR_PASSWORD).await?;
        Ok(this)
    }

    pub fn reader(&self) -> String {
        format!("{}_reader", self.old.database)
    }

    pub fn author(&self) -> String {
        format!("{}_author", self.new.database)
    }

    pub fn side(&self, server: Server) -> (&Side, usize) {
        match server {
            Server::Old(index) => (&self.old, index),
            Server::New(index) => (&self.new, index),
        }
    }

    fn client(&self, server: Server) -> &Client {
        let (side, index) = self.side(server);
        &side.servers[index]
    }

    fn process(&mut self, server: Server) -> (&mut ClickHouseCluster, usize) {
        match server {
            Server::Old(index) => (&mut self.source.cluster, index),
            Server::New(index) => (&mut self.cluster.env.cluster, index),
        }
    }

    /// The command reaches the first server of each side through a proxy.
    pub fn proxy(&self, server: Server) -> Option<&FaultProxy> {
        match server {
            Server::Old(0) => Some(&self.source.proxy),
            Server::New(0) => self.cluster.env.proxies.first(),
            _ => None,
        }
    }

    pub async fn kill(&mut self, server: Server) -> Result<()> {
        // The query log is judged at the end.
        self.client(server).flush_query_log().await?;
        let (cluster, index) = self.process(server);
        cluster.kill9(index).await?;
        self.door(server, Door::Closed).await
    }

    /// Returns when its replicated tables take writes again.
    pub async fn restart(&mut self, server: Server) -> Result<()> {
        let (cluster, index) = self.process(server);
        cluster.restart(index).await?;
        if self.configured.contains(&server) {
            self.restarted.insert(server);
        }
        self.door(server, Door::Open).await?;
        let (side, index) = self.side(server);
        let starting = side.about("SELECT table FROM system.replicas") + " AND is_readonly";
        eventually(SOON, &format!("{server:?} takes writes"), || async {
            let tables = side.servers[index].sql(&starting).await?;
            Ok(Seen::when(tables.is_empty(), tables))
        })
        .await
    }

    async fn door(&self, server: Server, door: Door) -> Result<()> {
        match self.proxy(server) {
            Some(proxy) => proxy.door(door).await,
            None => Ok(()),
        }
    }

    /// The settings last until the next call, or to the end of the case.
    pub async fn configure(&mut self, server: Server, xml: &str) -> Result<()> {
        self.configured.insert(server);
        self.client(server).configure(xml).await
    }

    /// The fields last until the next call, or to the end of the case.
    pub async fn amend_cluster(&mut self, fields: &Value) -> Result<()> {
        self.is_amended = true;
        self.cluster.amend(fields).await
    }

    /// Fails unless every new replica has the rows of each table of the source that an import copies, but for those that are `left_out`.
    pub async fn has_arrived(&self, left_out: &[String]) -> Result<()> {
        for (table, read) in self.old.reads().await? {
            if !left_out.contains(&table) {
                self.new.answers_as(&self.old, &read).await?;
            }
        }
        Ok(())
    }

    /// Leaves the servers as the next case expects them.
    pub async fn clear(mut self) -> Result<()> {
        self.cluster.env.operator(0)?.process().cont()?;
        let old = (0..self.old.servers.len()).map(Server::Old);
        for server in old.chain((0..self.new.servers.len()).map(Server::New)) {
            let (cluster, index) = self.process(server);
            if !cluster.member_mut(index)?.is_running() {
                self.restart(server).await?;
            }
            if self.configured.remove(&server) {
                self.client(server).configure("").await?;
            }
            if self.restarted.remove(&server) {
                self.restart(server).await?;
            }
            if let Some(proxy) = self.proxy(server) {
                proxy.clear_rules();
                proxy.clear_log();
            }
        }
        if self.is_amended {
            self.cluster.amend(&json!({})).await?;
        }
        self.cluster.env.control_plane.forget_publications().await?;
        let (reader, author) = (self.reader(), self.author());
        tokio::try_join!(self.old.remove(&reader), self.new.remove(&author)).map(drop)
    }
}

/// Runs the guide's statements for this login, which then has the name `$db_<login>`.
async fn create_login(side: &Side, login: &str, password: &str) -> Result<()> {
    let guide = std::fs::read_to_string(paths::root().join("docs/guides/import.md")).context("the guide")?;
    let (named, own) = (format!(" {login}"), format!(" {}_{login}", side.database));
    let is_for_it = |line: &&str| {
        line.contains(&named) && (line.starts_with("CREATE USER ") || line.starts_with("GRANT "))
    };
    for line in guide.lines().filter(is_for_it) {
        let statement = line.replace("shop.*", &format!("{}.*", side.database)).replace(&named, &own);
        let statement = statement.replace("ON definer", "ON harness");
        for server in &side.servers {
            server.sql_with(&statement.replace("'…'", &literal(password)), &[("log_queries", "0")]).await?;
        }
    }
    Ok(())
}
