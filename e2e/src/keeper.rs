//! Evidence read from Keeper itself: DDL entries and KeeperMap rows, without ClickHouse in between.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::GeneralPurpose;
use base64::engine::general_purpose::{URL_SAFE, URL_SAFE_NO_PAD};
use zookeeper_client as zk;

use crate::cluster::HOLD_TABLE;
use crate::ddl::{DdlEntry, parse_finished};
use crate::error::{Context, Result};

const CONNECT_WITHIN: Duration = Duration::from_secs(5);
pub const DDL_QUEUE: &str = "/clickhouse/task_queue/ddl";
pub const KEEPER_MAP_PREFIX: &str = "/keeper_map";

/// Begins the name of the table in the statements that pause a replica of a database.
pub(crate) const DATABASE_HOLD: &str = "database_worker_hold_";

/// Where the harness keeps a `Replicated` database.
pub fn database_path(database: &str) -> String {
    format!("/clickhouse/databases/{database}")
}

/// One row of a KeeperMap table as it lies in Keeper.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeeperRow {
    pub znode: String,
    /// The String key the znode name encodes; the name itself when it encodes none.
    pub key: String,
    pub data: Vec<u8>,
    /// What ClickHouse shows as `_version`.
    pub version: i32,
}

#[derive(Debug, Clone)]
pub struct Keeper {
    address: String,
    /// Entries that all hosts have finished, by name: they no longer change.
    finished: Arc<Mutex<BTreeMap<String, DdlEntry>>>,
}

impl Keeper {
    pub fn new(address: String) -> Self {
        Self { address, finished: Arc::default() }
    }

    /// A session of its own, which disconnects when it is dropped.
    ///
    /// Inside a transaction the library always creates with `Create2`, so let a server do that, with an INSERT into `system.zookeeper`.
    pub async fn client(&self) -> Result<zk::Client> {
        let connector = zk::Client::connector()
            .with_connection_timeout(CONNECT_WITHIN)
            // A detached client sends no Close. ClickHouse Keeper does not answer one, so the library would reconnect,
            // get a new session and send Close again, without end.
            .with_detached()
            // For ZooKeeper 3.4 the library sends `Create` instead of `Create2`, which ClickHouse Keeper does not accept.
            .with_server_version(3, 4, 0);
        let connected = tokio::time::timeout(CONNECT_WITHIN * 2, connector.connect(&self.address)).await;
        connected.context("connect to Keeper")?.context("connect to Keeper")
    }

    /// The entries of the DDL queue, oldest first, without those by which the harness pauses a DDL worker.
    pub async fn ddl_entries(&self) -> Result<Vec<DdlEntry>> {
        let mut entries = self.all_ddl_entries().await?;
        entries.retain(|entry| !entry.query.contains(HOLD_TABLE));
        Ok(entries)
    }

    /// Every entry of the DDL queue, oldest first. No queue yet is an empty queue.
    pub async fn all_ddl_entries(&self) -> Result<Vec<DdlEntry>> {
        let client = self.client().await?;
        let mut entries = Vec::new();
        let finished = || self.finished.lock().unwrap_or_else(PoisonError::into_inner);
        for name in children(&client, DDL_QUEUE).await? {
            if !name.starts_with("query-") {
                continue;
            }
            let known = finished().get(&name).cloned();
            if known.is_some() {
                entries.extend(known);
                continue;
            }
            // An entry that the cleaner removes while we read is no entry.
            let Some(entry) = read_entry(&client, DDL_QUEUE, name).await? else { continue };
            if entry.active.is_empty() && entry.is_terminal_everywhere() {
                finished().insert(entry.name.clone(), entry.clone());
            }
            entries.push(entry);
        }
        Ok(entries)
    }

    /// The statements in a `Replicated` database's log, oldest first, without those by which the harness pauses a replica.
    /// Nobody has finished one that was not committed.
    pub async fn database_entries(&self, database: &str) -> Result<Vec<DdlEntry>> {
        let (client, path) = (self.client().await?, database_path(database));
        let (log, replicas) = (format!("{path}/log"), children(&client, &format!("{path}/replicas")).await?);
        let mut entries = Vec::new();
        for name in children(&client, &log).await? {
            let entry = read_entry(&client, &log, name).await?;
            entries.extend(entry.map(|entry| DdlEntry { hosts: replicas.clone(), ..entry }));
        }
        entries.retain(|entry| !entry.query.is_empty() && !entry.query.contains(DATABASE_HOLD));
        Ok(entries)
    }

    /// Rows of the KeeperMap table with this root (`'/path'` of its engine clause, without the server's prefix).
    pub async fn keeper_map_rows(&self, root: &str) -> Result<Vec<KeeperRow>> {
        let client = self.client().await?;
        let data = format!("{KEEPER_MAP_PREFIX}/{}/data", root.trim_matches('/'));
        let mut rows = Vec::new();
        for name in children(&client, &data).await? {
            if let Some((bytes, stat)) = read(&client, &format!("{data}/{name}")).await? {
                let key = decode_key(&name).unwrap_or_else(|| name.clone());
                rows.push(KeeperRow { znode: name, key, data: bytes, version: stat.version });
            }
        }
        Ok(rows)
    }

    /// Creates a node, and those above it that are missing.
    pub async fn create(&self, path: &str, data: &str) -> Result<()> {
        let (client, options) =
            (self.client().await?, zk::CreateMode::Persistent.with_acls(zk::Acls::anyone_all()));
        let (parent, _) = path.rsplit_once('/').context(format!("the parent of {path}"))?;
        client.mkdir(parent, &options).await.context(format!("create {parent}"))?;
        client.create(path, data.as_bytes(), &options).await.context(format!("create {path}")).map(|_| ())
    }

    /// Takes a row away, as a Keeper that was restored to a state before it.
    pub async fn forget_row(&self, root: &str, row: &KeeperRow) -> Result<()> {
        let path = format!("{KEEPER_MAP_PREFIX}/{}/data/{}", root.trim_matches('/'), row.znode);
        self.client().await?.delete(&path, None).await.context(format!("delete {path}"))
    }

    /// Takes every entry of the DDL queue away, as the servers do with old ones (`task_max_lifetime`).
    pub async fn forget_entries(&self) -> Result<()> {
        self.forget_in_queue(children(&self.client().await?, DDL_QUEUE).await?).await
    }

    /// Makes Keeper list no part for the table's replica with this path.
    pub async fn forget_parts(&self, replica_path: &str) -> Result<()> {
        let parts = format!("{replica_path}/parts");
        let names = children(&self.client().await?, &parts).await?;
        self.delete(names.into_iter().map(|name| format!("{parts}/{name}")).collect()).await
    }

    /// Deletes these nodes of the DDL queue (an entry's name, or a path below it) with their children.
    pub async fn forget_in_queue(&self, nodes: impl IntoIterator<Item = String>) -> Result<()> {
        self.finished.lock().unwrap_or_else(PoisonError::into_inner).clear();
        self.delete(nodes.into_iter().map(|node| format!("{DDL_QUEUE}/{node}")).collect()).await
    }

    /// Takes an entry out of a database's log as `logs_to_keep` does. A replica that starts behind it must then recover.
    pub async fn trim_database_log(&self, database: &str, entry: &str) -> Result<()> {
        let path = database_path(database);
        let client = self.client().await?;
        client.set_data(&format!("{path}/logs_to_keep"), b"1", None).await.context("set logs_to_keep")?;
        self.delete(vec![format!("{path}/log/{entry}")]).await
    }

    async fn delete(&self, mut paths: Vec<String>) -> Result<()> {
        let client = self.client().await?;
        // The nearer to the root, the later.
        let mut at = 0;
        while let Some(path) = paths.get(at).cloned() {
            paths.extend(children(&client, &path).await?.iter().map(|name| format!("{path}/{name}")));
            at += 1;
        }
        // One transaction: a server that found an entry without its result would execute it again.
        let mut deletes = client.new_multi_writer();
        for path in paths.iter().rev() {
            deletes.add_delete(path, None).context(format!("delete {path}"))?;
        }
        deletes.commit().await.context("delete nodes").map(|_| ())
    }

    /// Roots of all KeeperMap tables, as `keeper_map_rows` takes them (searched to a depth of four).
    pub async fn keeper_map_roots(&self) -> Result<Vec<String>> {
        let client = self.client().await?;
        let (mut roots, mut queue) = (Vec::new(), vec![String::new()]);
        while let Some(path) = queue.pop() {
            let names = children(&client, &format!("{KEEPER_MAP_PREFIX}{path}")).await?;
            if names.iter().any(|n| n == "data") && names.iter().any(|n| n == "metadata") {
                roots.push(path);
            } else if path.matches('/').count() < 4 && path != "/publication_requests" {
                queue.extend(names.iter().map(|n| format!("{path}/{n}")));
            }
        }
        roots.sort();
        Ok(roots)
    }
}

async fn read_entry(client: &zk::Client, queue: &str, name: String) -> Result<Option<DdlEntry>> {
    let path = format!("{queue}/{name}");
    let Some((bytes, _)) = read(client, &path).await? else { return Ok(None) };
    let mut entry = DdlEntry::parse(&name, &String::from_utf8_lossy(&bytes))?;
    entry.active = children(client, &format!("{path}/active")).await?;
    for host in children(client, &format!("{path}/finished")).await? {
        if let Some((bytes, _)) = read(client, &format!("{path}/finished/{host}")).await? {
            entry.finished.insert(host, parse_finished(&String::from_utf8_lossy(&bytes))?);
        }
    }
    Ok(Some(entry))
}

async fn children(client: &zk::Client, path: &str) -> Result<Vec<String>> {
    match client.list_children(path).await {
        Ok(mut names) => {
            names.sort();
            Ok(names)
        }
        Err(zk::Error::NoNode) => Ok(Vec::new()),
        Err(e) => Err(e).context(format!("list {path}")),
    }
}

async fn read(client: &zk::Client, path: &str) -> Result<Option<(Vec<u8>, zk::Stat)>> {
    match client.get_data(path).await {
        Ok(found) => Ok(Some(found)),
        Err(zk::Error::NoNode) => Ok(None),
        Err(e) => Err(e).context(format!("read {path}")),
    }
}

/// KeeperMap names a row base64url(binary key); a String key is its length and its bytes.
fn decode_key(name: &str) -> Option<String> {
    let decode = |engine: &GeneralPurpose| engine.decode(name).ok();
    let bytes = decode(&URL_SAFE).or_else(|| decode(&URL_SAFE_NO_PAD))?;
    let (mut length, mut shift, mut at) = (0usize, 0, 0);
    loop {
        let byte = *bytes.get(at)?;
        length |= usize::from(byte & 0x7f) << shift;
        (at, shift) = (at + 1, shift + 7);
        if byte & 0x80 == 0 {
            break;
        }
        if shift > 28 {
            return None;
        }
    }
    let key = bytes.get(at..)?;
    (key.len() == length).then(|| String::from_utf8(key.to_vec()).ok())?
}
