//! The old database. It is only read: by the command over HTTP, and by a new server over the native protocol.

use super::Result;
use super::endpoint::{Endpoint, Named, Objects, reached};
use super::rules::address::{Address, Host, Ports};
use super::rules::object::Object;
use crate::author::Error::{self, Refused};
use crate::author::{Reach, Session};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::identity::is_beside_target;
use serde::Deserialize;
use std::collections::BTreeSet;

/// An older server has no list of its detached tables.
const LISTS_DETACHED: [u32; 2] = [24, 8];
/// 24.8 also lists each table that was renamed or dropped as detached, and SHOW CREATE then fails with one of these.
const NO_SUCH_TABLE: [&str; 2] = ["CANNOT_GET_CREATE_TABLE_QUERY", "UNKNOWN_TABLE"];
const OF_PORT: &str =
    "Pass --from-address with the native port of the server of --from-url, as the new servers reach it";
const OF_CERTIFICATE: &str = "The new servers do not accept the source's certificate. Pass --from-address with a name that the certificate has, \
    and give them its CA in openSSL.client.caConfig";

/// How the user has named the source.
pub(crate) struct Origin {
    pub session: Session,
    pub is_secure: bool,
    pub cluster: Option<String>,
    pub database: String,
    pub host: Host,
}

pub(super) struct Source {
    pub endpoint: Endpoint,
    pub address: Address,
    /// It is the new server, whose statements can name the source's login.
    pub puller: Session,
    /// These are the settings of a read that both servers know.
    pub settings: String,
}

impl Source {
    /// Refuses a source that cannot be imported into `new` at all.
    pub(super) async fn connect(origin: Origin, new: &Endpoint) -> Result<Self> {
        let reach = Reach {
            cluster: origin.cluster,
            cluster_option: "--from-clickhouse-cluster",
            ..Reach::default()
        };
        let endpoint = Endpoint::connect(origin.session, reach, &origin.database, "--from-url").await?;
        check_beside(&endpoint, new)?;
        if !endpoint.has_database(&endpoint.own).await? {
            return Err(Refused(format!(
                "the source has no database {}, or your login has no grant on it. If it has another name there, pass --from-database",
                endpoint.database
            )));
        }
        let ports = Ports {
            plain: port(&endpoint, "tcp_port").await?,
            secure: port(&endpoint, "tcp_port_secure").await?,
        };
        let known = BTreeSet::from_iter(new.own.settings.split(", "));
        let source = Self {
            address: origin.host.address(ports, origin.is_secure).map_err(Refused)?,
            puller: new.session().with_login_of(endpoint.session()),
            settings: Vec::from_iter(endpoint.own.settings.split(", ").filter(|it| known.contains(it)))
                .join(", "),
            endpoint,
        };
        source.check_address().await?;
        Ok(source)
    }

    /// Gives a table of the source for a statement of [`Self::puller`].
    pub(super) fn remote(&self, database: &str, table: &str) -> String {
        self.address.table(database, table, "{user:String}")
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

    async fn check_address(&self) -> Result<()> {
        let address = &self.address.text;
        let servers =
            reached(&self.puller, &self.remote("system", "merge_tree_settings"), &self.settings).await;
        if let Err(error) = &servers {
            // If both servers answer the command itself, a repeat will not help.
            self.endpoint.has_database(&self.endpoint.own).await?;
            self.puller.execute("SELECT 1", &[]).await?;
            let cause = Vec::from_iter(
                error.to_string().lines().filter(|it| !it.is_empty()).take(2).map(str::to_owned),
            )
            .join(" ");
            return Err(Refused(format!(
                "the new server cannot read from {address}: {}\n{}",
                cause.trim_end_matches(" Log:"),
                if error.to_string().to_lowercase().contains("certificate") {
                    OF_CERTIFICATE
                } else {
                    OF_PORT
                }
            )));
        }
        if servers? == BTreeSet::from([self.endpoint.server().id.to_string()]) {
            return Ok(());
        }
        Err(Refused(format!("{address} does not always lead to the same server as --from-url. {OF_PORT}")))
    }

    /// Gives a refusal for each table that has rows which the server of the URL does not get. `is_wanted` tells those that must move.
    pub(super) async fn separate_copies(
        &self,
        objects: &Objects,
        is_wanted: impl Fn(&Object) -> bool,
    ) -> Result<Vec<String>> {
        #[derive(Deserialize)]
        struct Replica {
            table: String,
            keeper_path: String,
            active_replicas: usize,
        }
        let select = format!(
            "SELECT table, zookeeper_path AS keeper_path, active_replicas FROM system.replicas WHERE database = {}",
            literal(&self.endpoint.database)
        );
        let replicas = self.endpoint.all.ask::<Replica>(&select).await?;
        let of = |server: u64, table: &str| replicas.get(&server)?.iter().find(|it| it.table == table);
        let (own, mut refusals) = (self.endpoint.server().id, Vec::new());
        for (server, others) in &objects.others {
            for object in others.iter().filter(|it| is_wanted(it)) {
                let (name, store) = (&object.name, object.store(others));
                let own_replica = objects.store(name).and_then(|it| of(own, &it.name));
                if (store.is_merge_tree() || store.is_log())
                    && store.has_rows()
                    && own_replica
                        .zip(of(*server, &store.name))
                        .is_none_or(|(own, other)| own.keeper_path != other.keeper_path)
                {
                    refusals.push(format!(
                        "{name} has a separate copy with rows on {}, which would be left behind. Insert the rows that the server of \
                         --from-url lacks there, and empty the other copy. Or pass --skip {name}",
                        self.endpoint.address_of(*server)
                    ));
                }
            }
        }
        let unseen = objects
            .own
            .iter()
            .filter(|it| is_wanted(it))
            .filter_map(|it| of(own, &it.store(&objects.own).name));
        if let Some(Replica { table, active_replicas, .. }) =
            unseen.into_iter().find(|it| it.active_replicas > replicas.len())
        {
            refusals.push(format!(
                "{table} has {active_replicas} replicas, but the source's cluster has {} servers, so some writers cannot be seen. \
                 Pass --from-clickhouse-cluster with a cluster of all replicas",
                replicas.len()
            ));
        }
        Ok(refusals)
    }
}

fn check_beside(source: &Endpoint, new: &Endpoint) -> Result<()> {
    if source.all.servers.iter().any(|it| it.shard > 1) {
        return Err(Refused(
            "the source has several shards, and an import takes one. Gather the rows in a database of one shard first. Name it with \
             --from-database, and a cluster of only that shard's replicas with --from-clickhouse-cluster".to_owned(),
        ));
    }
    if source.database == new.database && new.all.servers.iter().any(|it| it.id == source.server().id) {
        return Err(Refused(
            "--from-url leads to the new cluster itself. Give it the URL of the old one".to_owned(),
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

/// The server refuses to name a port that it does not have.
async fn port(endpoint: &Endpoint, setting: &str) -> Result<Option<u16>> {
    match endpoint.ask::<Named>(&format!("SELECT toString(getServerPort('{setting}')) AS name")).await {
        Ok(rows) => Ok(rows.first().and_then(|it| it.name.parse().ok())),
        Err(Error::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
