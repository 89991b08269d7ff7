//! Pairs each shard of the source with the new shard that has its place in the order. No row moves between shards.

use super::Result;
use super::endpoint::{Endpoint, reached};
use super::reach::Reached;
use super::rules::address::{Address, Host, Ports};
use crate::author::Error::Refused;
use crate::author::{Limits, Server, Session};
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::rc::Rc;
use tokio::sync::{Semaphore, SemaphorePermit};

/// A table whose engine merges rows is copied by one thread, and a small one mostly waits for Keeper.
pub(super) const READS_AT_ONCE: u32 = 4;
const OF_PORT: &str =
    "Pass --from-address with the native port of the server of --from-url, as the new servers reach it";
const OF_PORTS: &str = "Pass --from-address once for each shard, in their order, with the native port of one of its servers, \
    as the new servers reach it. For the shard of --from-url, name that server";
const OF_CERTIFICATE: &str = "The new servers do not accept the source's certificate. Pass --from-address with a name that the certificate has, \
    and give them its CA in openSSL.client.caConfig";

/// What all reads of rows on one shard may take together.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Pace {
    pub max_threads: Option<u32>,
    pub max_bytes_per_second: Option<u64>,
}

impl Pace {
    fn reads_at_once(self) -> u32 {
        match self.max_bytes_per_second {
            Some(_) => 1,
            None => READS_AT_ONCE.min(self.max_threads.unwrap_or(READS_AT_ONCE)),
        }
    }

    pub(super) fn limits(self) -> Limits {
        let threads = self.max_threads.map(|all| all / self.reads_at_once());
        Limits { threads, bytes_per_second: self.max_bytes_per_second }
    }
}

/// One server of a source's shard, and the new server that pulls its rows.
pub(super) struct Shard {
    pub number: u32,
    pub old: Rc<Endpoint>,
    pub new: Rc<Endpoint>,
    pub address: Address,
    /// It is the new server, whose statements can name the source's login.
    pub puller: Session,
    /// These are the settings of a read that both servers know.
    pub settings: String,
    reads: Semaphore,
}

impl Shard {
    /// Gives a table of the source for a statement of [`Self::puller`].
    pub(super) fn remote(&self, table: &str) -> String {
        self.address.table(&self.old.database, table, "{user:String}")
    }

    /// Keep the result while a statement reads rows.
    pub(super) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.reads.acquire().await.ok()
    }
}

/// `new` has one server of each new shard.
pub(super) async fn pair(
    source: &Rc<Endpoint>,
    new: &[Rc<Endpoint>],
    addresses: &[Host],
    urls: &[String],
    pace: Pace,
) -> Result<Vec<Shard>> {
    check_layouts(source, &new[0]).await?;
    if ![0, new.len()].contains(&addresses.len()) {
        return Err(Refused(format!(
            "the source has {} shard(s), and --from-address was given {} time(s). Give it once for each shard, in their order",
            new.len(),
            addresses.len()
        )));
    }
    let (reachable, mut shards) = (Reached::new(source, urls, "--from-shard-url").await?, Vec::new());
    for (at, (servers, new)) in source.shards().into_iter().zip(new).enumerate() {
        let puller = new.session().with_login_of(source.session());
        let probe = Probe { source, new, puller: &puller, servers };
        let (old, address) = match addresses.get(at) {
            Some(host) => {
                let address = address_of(host, source).await?;
                (reachable.one_of(&[probe.server_at(&address).await?]).await?, address)
            }
            None => {
                let old = reachable.one_of(servers).await?;
                let host = Host::parse(old.session().label())
                    .map_err(|_| Refused("name the source's native port with --from-address".to_owned()))?;
                let address = address_of(&host.without_port(), &old).await?;
                let own = Vec::from_iter(servers.iter().filter(|it| it.id == old.server().id).cloned());
                Probe { servers: &own, ..probe }.server_at(&address).await?;
                (old, address)
            }
        };
        let (settings, reads) = (common_settings(&old, new), Semaphore::new(pace.reads_at_once() as usize));
        shards.push(Shard {
            number: servers[0].shard,
            old,
            new: Rc::clone(new),
            address,
            puller,
            settings,
            reads,
        });
    }
    Ok(shards)
}

fn common_settings(old: &Endpoint, new: &Endpoint) -> String {
    let known = BTreeSet::from_iter(new.own.settings.split(", "));
    Vec::from_iter(old.own.settings.split(", ").filter(|it| known.contains(it))).join(", ")
}

async fn address_of(host: &Host, server: &Endpoint) -> Result<Address> {
    let ports =
        Ports { plain: server.port("tcp_port").await?, secure: server.port("tcp_port_secure").await? };
    host.address(ports, server.session().url().scheme() == "https").map_err(Refused)
}

/// Asks a new server where an address leads.
#[derive(Clone, Copy)]
struct Probe<'a> {
    source: &'a Endpoint,
    new: &'a Endpoint,
    puller: &'a Session,
    /// It must lead to one of these, and to the server of the URL if that is among them.
    servers: &'a [Server],
}

impl Probe<'_> {
    async fn server_at(self, address: &Address) -> Result<Server> {
        let Self { source, new, puller, servers } = self;
        let (text, is_sharded) = (&address.text, source.shards().len() > 1);
        let of_port = if is_sharded { OF_PORTS } else { OF_PORT };
        let table = address.table("system", "merge_tree_settings", "{user:String}");
        let found = match reached(puller, &table, &common_settings(source, new)).await {
            Ok(found) => found,
            Err(error) => {
                // If both servers answer the command itself, a repeat will not help.
                source.has_database(&source.own).await?;
                puller.execute("SELECT 1", &[]).await?;
                let error = error.to_string();
                let cause = Vec::from_iter(error.lines().filter(|it| !it.is_empty()).take(2)).join(" ");
                return Err(Refused(format!(
                    "the new server cannot read from {text}: {}\n{}",
                    cause.trim_end_matches(" Log:"),
                    if error.to_lowercase().contains("certificate") { OF_CERTIFICATE } else { of_port }
                )));
            }
        };
        let is_found = |server: &&Server| found == BTreeSet::from([server.id.to_string()]);
        let has_own = servers.iter().any(|it| it.is_own);
        if let Some(server) = servers.iter().filter(|it| it.is_own || !has_own).find(is_found) {
            return Ok(server.clone());
        }
        let shard = servers[0].shard;
        Err(Refused(match source.all.servers.iter().find(is_found).filter(|it| it.shard != shard) {
            Some(other) => {
                format!("{text} is given for shard {shard}, but leads to shard {}. {of_port}", other.shard)
            }
            None if has_own => {
                format!("{text} does not always lead to the same server as --from-url. {of_port}")
            }
            None => format!("{text} does not always lead to one server of shard {shard}. {of_port}"),
        }))
    }
}

/// A Distributed table finds a key's shard by the weights, so rows can keep their shards only if those are the same.
async fn check_layouts(source: &Endpoint, new: &Endpoint) -> Result<()> {
    let (old_count, new_count) = (source.shards().len(), new.shards().len());
    let cluster = new.all.name.as_deref().unwrap_or_default();
    if old_count != new_count {
        let change = match old_count < new_count {
            true => "add the other shards with the same tables",
            false => "give the surplus shards the weight 0",
        };
        return Err(Refused(format!(
            "the source has {old_count} shard(s), and the new cluster {cluster} has {new_count}. An import moves no row between shards. \
             Import into a cluster of {old_count} shard(s), and afterwards {change}. Then give each table a Distributed table, and run `rebalance` for it"
        )));
    }
    if old_count == 1 {
        return Ok(());
    }
    let (old, new) = (weights(source).await?, weights(new).await?);
    if old == new {
        return Ok(());
    }
    Err(Refused(format!(
        "the source's shards have the weights {old:?}, and those of {cluster} have {new:?}, so a key would belong to another shard. \
         Give the new cluster the source's weights. After the import, change them and run `rebalance`"
    )))
}

async fn weights(endpoint: &Endpoint) -> Result<Vec<u32>> {
    #[derive(Deserialize)]
    struct Weight {
        weight: u32,
    }
    let cluster = literal(endpoint.all.name.as_deref().unwrap_or_default());
    let select = format!(
        "SELECT any(shard_weight) AS weight FROM system.clusters WHERE cluster = {cluster} GROUP BY shard_num ORDER BY shard_num"
    );
    Ok(endpoint.ask::<Weight>(&select).await?.into_iter().map(|it| it.weight).collect())
}
