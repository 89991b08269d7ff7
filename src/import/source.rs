//! The old database. It is only read: by the command over HTTP, and by a new server over the native protocol.

use super::Result;
use super::endpoint::{Endpoint, Objects};
use super::fetches::Patience;
use super::rules::address::Host;
use super::rules::object::Object;
use super::shards::{self, Pace, Shard};
use crate::author::Error::Refused;
use crate::author::{Reach, Session};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::identity::is_beside_target;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// An older server has no list of its detached tables.
const LISTS_DETACHED: [u32; 2] = [24, 8];
/// 24.8 also lists each table that was renamed or dropped as detached, and SHOW CREATE then fails with one of these.
const NO_SUCH_TABLE: [&str; 2] = ["CANNOT_GET_CREATE_TABLE_QUERY", "UNKNOWN_TABLE"];

/// How the user has named the source.
pub(crate) struct Origin {
    pub session: Session,
    pub cluster: Option<String>,
    pub database: String,
    /// It is empty, or has the native address of one server for each shard.
    pub addresses: Vec<Host>,
    pub shard_urls: Vec<String>,
}

pub(super) struct Source {
    pub endpoint: Rc<Endpoint>,
    pub shards: Vec<Shard>,
}

/// The Keeper path of each replicated table on each server, by the server's id.
pub(super) type Replicas = BTreeMap<u64, Vec<Replica>>;

#[derive(Deserialize)]
pub(super) struct Replica {
    pub table: String,
    pub keeper_path: String,
    active_replicas: usize,
}

impl Source {
    /// `new` has one server of each new shard. Refuses a source that cannot be imported into them at all.
    pub(super) async fn connect(origin: Origin, new: &[Rc<Endpoint>], pace: Pace) -> Result<Self> {
        let Origin { session, cluster, database, addresses, shard_urls } = origin;
        let reach = Reach {
            cluster,
            cluster_option: "--from-clickhouse-cluster",
            limits: pace.limits(),
            ..Reach::default()
        };
        let endpoint = Rc::new(Endpoint::connect(session, reach, &database, "--from-url").await?);
        check_beside(&endpoint, &new[0])?;
        if !endpoint.has_database(&endpoint.own).await? {
            return Err(Refused(format!(
                "the source has no database {database}, or your login has no grant on it. If it has another name there, pass --from-database"
            )));
        }
        let shards = shards::pair(&endpoint, new, &addresses, &shard_urls, pace).await?;
        Ok(Self { endpoint, shards })
    }

    /// Gives the shard of the server of the URL.
    pub(super) fn own_shard(&self) -> &Shard {
        self.shards.iter().find(|it| Rc::ptr_eq(&it.old, &self.endpoint)).unwrap_or(&self.shards[0])
    }

    /// Waits until the server that is read in each shard has fetched these tables. Says which has not.
    pub(super) async fn behind(
        &self,
        tables: &BTreeSet<String>,
        patience: Patience<'_>,
    ) -> Result<Option<String>> {
        let each = self.shards.iter().map(|it| it.old.fetched(&it.old.own, tables, patience));
        Ok(futures::future::try_join_all(each).await?.into_iter().flatten().next())
    }

    pub(super) fn warning(&self) -> Option<String> {
        (self.endpoint.version[..] < LISTS_DETACHED[..])
            .then(|| "the source is older than ClickHouse 24.8, and does not list its detached tables, which stay behind".to_owned())
    }

    /// Gives the database's detached objects, which `system.tables` leaves out. Before 24.8, no system table lists them.
    pub(super) async fn detached(&self, attached: &Objects) -> Result<Vec<Object>> {
        #[derive(Deserialize)]
        struct Shown {
            statement: String,
        }
        let mut detached = Vec::new();
        if self.endpoint.version[..] < LISTS_DETACHED[..] {
            return Ok(detached);
        }
        let (database, settings) = (&self.endpoint.database, &self.endpoint.own.settings);
        let select = format!(
            "SELECT table AS name FROM system.detached_tables WHERE database = {}",
            literal(database)
        );
        let names = self.endpoint.names(&select).await?;
        let is_attached = |name: &str| attached.get(name).is_some();
        for name in names.into_iter().filter(|it| !is_attached(it) && !is_beside_target(it, is_attached)) {
            let show = format!(
                "SHOW CREATE TABLE {}.{} SETTINGS {settings}",
                identifier(database),
                identifier(&name)
            );
            match self.endpoint.session().rows::<Shown>(&show, &[]).await {
                Err(Refused(why)) if NO_SUCH_TABLE.iter().any(|code| why.contains(code)) => {}
                shown => detached.extend(shown?.pop().map(|it| Object::detached(name, it.statement))),
            }
        }
        Ok(detached)
    }

    pub(super) async fn replicas(&self) -> Result<Replicas> {
        let select = format!(
            "SELECT table, zookeeper_path AS keeper_path, active_replicas FROM system.replicas WHERE database = {}",
            literal(&self.endpoint.database)
        );
        self.endpoint.all.ask(&select).await
    }

    /// Gives a refusal for each table that has rows which the import does not read. `is_wanted` tells those that must move.
    pub(super) fn separate_copies(
        &self,
        objects: &Objects,
        replicas: &Replicas,
        is_wanted: impl Fn(&Object) -> bool,
    ) -> Vec<String> {
        let path = |server: u64, name: &str| keeper_path(objects, replicas, server, name);
        let mut refusals = Vec::new();
        for (shard, servers) in self.shards.iter().zip(self.endpoint.shards()) {
            let read = shard.old.server().id;
            for server in servers {
                let all = objects.on(server.id);
                for object in all.iter().filter(|it| is_wanted(it)) {
                    let (name, store) = (&object.name, object.store(all));
                    let is_read = server.id == read
                        || path(read, name).is_some_and(|it| Some(it) == path(server.id, name));
                    if !(store.is_merge_tree() || store.is_log()) || !store.has_rows() {
                        continue;
                    }
                    if !is_read {
                        let reader = match self.shards.len() {
                            1 => "the server of --from-url",
                            _ => self.endpoint.address_of(read),
                        };
                        refusals.push(format!(
                            "{name} has a separate copy with rows on {}, which would be left behind. Insert the rows that {reader} \
                             lacks there, and empty the other copy. Or pass --skip {name}",
                            server.address
                        ));
                    } else if server.id == read && objects.get(name).is_none() {
                        refusals.push(format!(
                            "{name} has rows on {}, but the server of --from-url lacks it. Give --from-url a server that has it, or pass --skip {name}",
                            server.address
                        ));
                    }
                }
            }
            let wanted = objects.on(read).iter().filter(|it| is_wanted(it));
            let unseen = wanted.filter_map(|it| replica(objects, replicas, read, &it.name)).find_map(|own| {
                let seen = replicas.values().flatten().filter(|it| it.keeper_path == own.keeper_path).count();
                (own.active_replicas > seen).then_some((own, seen))
            });
            refusals.extend(unseen.map(|(Replica { table, active_replicas, .. }, seen)| {
                format!(
                    "{table} has {active_replicas} replicas, but the source's cluster has {seen} servers with it, so some writers cannot be seen. \
                     Pass --from-clickhouse-cluster with a cluster of all replicas"
                )
            }));
        }
        refusals
    }
}

fn replica<'a>(objects: &Objects, replicas: &'a Replicas, server: u64, name: &str) -> Option<&'a Replica> {
    let all = objects.on(server);
    let store = all.iter().find(|it| it.name == name)?.store(all);
    replicas.get(&server)?.iter().find(|it| it.table == store.name)
}

/// Gives that of a table, or of a view's inner table, on one server.
pub(super) fn keeper_path<'a>(
    objects: &Objects,
    replicas: &'a Replicas,
    server: u64,
    name: &str,
) -> Option<&'a str> {
    replica(objects, replicas, server, name).map(|it| it.keeper_path.as_str())
}

fn check_beside(source: &Endpoint, new: &Endpoint) -> Result<()> {
    if source.database == new.database && new.all.servers.iter().any(|it| it.id == source.server().id) {
        return Err(Refused(
            "--from-url leads to the new cluster itself. Give it the URL of the old one, or name another database there with --from-database".to_owned(),
        ));
    }
    let zone = |name: &str| name.trim_start_matches("Etc/").to_owned();
    let old = &source.server().zone;
    new.all.servers.iter().find(|it| zone(&it.zone) != zone(old)).map_or(Ok(()), |other| {
        Err(Refused(format!(
            "the source has the time zone {old}, and {} has {}, so days, partitions and TTLs would differ. Set `timezone` to {old} on the new servers",
            other.address, other.zone
        )))
    })
}
