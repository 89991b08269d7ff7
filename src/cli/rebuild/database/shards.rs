//! Reads how a database's rows are spread over the shards, and decides which tables have to move (Y-14). The operator checks each of
//! those again.

use crate::author::{Cluster, Error, Reach, Result, SERVER, Server, Session, Site};
use crate::clickhouse::sql::{belongs_to_shard, table};
use crate::loader::{Routing, routings};
use publication_protocol::rebuild::method::sharding::is_deterministic;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::view::inner_names;
use publication_protocol::types::identity::is_beside_target;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A table with a random sharding key stays if each shard has this much of its share of the rows.
const EVEN_PERCENT: u128 = 90;

/// What happens to a table, with the reason for the user.
pub(super) enum Decision {
    Moves(String),
    Stays(&'static str),
    Refused(String),
}

/// A table that keeps rows. A view without TO stands for its inner table.
pub(super) struct Stored {
    pub name: String,
    /// The name of the table that has the rows.
    storage: String,
    engine: String,
    /// The rows and the bytes of each shard's fullest replica.
    shards: BTreeMap<u32, Size>,
    /// It is none for a copy that is not replicated.
    keeper_paths: BTreeSet<Option<String>>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) struct Size {
    pub rows: u64,
    pub bytes: u64,
}

#[derive(Deserialize)]
struct Listed {
    #[serde(flatten)]
    table: ListedTable,
    #[serde(flatten)]
    size: Size,
}

#[derive(Deserialize)]
struct Replicated {
    table: String,
    zookeeper_path: String,
}

/// A database on the servers of its cluster.
pub(super) struct Spread {
    cluster: Rc<Cluster>,
    database: String,
    /// The weight of each shard, by its number.
    pub weights: BTreeMap<u32, u64>,
    pub tables: Vec<Stored>,
    /// The database's tables, and the Distributed tables and materialized views of all databases.
    listed: Vec<ListedTable>,
}

impl Stored {
    pub(super) fn size(&self) -> Size {
        let all = || self.shards.values().take(if self.is_whole_everywhere() { 1 } else { usize::MAX });
        Size { rows: all().map(|it| it.rows).sum(), bytes: all().map(|it| it.bytes).sum() }
    }

    pub(super) fn rows_on(&self, shard: u32) -> u64 {
        self.shards.get(&shard).map_or(0, |it| it.rows)
    }

    pub(super) fn is_view(&self) -> bool {
        self.name != self.storage
    }

    /// Its replicas on all shards have the same rows.
    pub(super) fn is_whole_everywhere(&self) -> bool {
        self.shards.len() > 1 && self.keeper_paths.len() == 1 && !self.keeper_paths.contains(&None)
    }
}

impl Spread {
    pub(super) async fn read(session: Session, cluster: &str, database: &str) -> Result<Self> {
        #[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
        struct Weight {
            shard_num: u32,
            shard_weight: u64,
        }
        let site =
            Site::connect(session, Reach { cluster: Some(cluster.to_owned()), ..Reach::default() }).await?;
        site.check_sees_all_of(database).await?;
        let servers = site.cluster(database, None).await?;
        servers.check_is_whole()?;
        let weights = format!(
            "SELECT DISTINCT shard_num, shard_weight FROM system.clusters WHERE cluster = {} ORDER BY shard_num",
            literal(cluster)
        );
        let mut weights = BTreeSet::from_iter(servers.ask::<Weight>(&weights).await?.into_values());
        let differ = || {
            Error::Refused(format!(
                "the servers give the shards of {cluster} different weights. Make remote_servers equal"
            ))
        };
        let weights = weights.pop_first().filter(|_| weights.is_empty()).ok_or_else(differ)?;
        if weights.len() < 2 || weights.iter().all(|it| it.shard_weight == 0) {
            return Err(Error::Refused(format!(
                "the cluster {cluster} needs several shards, and one of them with a weight. Change remote_servers first"
            )));
        }
        let weights = weights.into_iter().map(|it| (it.shard_num, it.shard_weight)).collect();
        let mut spread = Self {
            cluster: servers,
            database: database.to_owned(),
            weights,
            tables: Vec::new(),
            listed: Vec::new(),
        };
        spread.list().await.map(|()| spread)
    }

    pub(super) fn servers(&self) -> &[Server] {
        &self.cluster.servers
    }

    /// Reads the tables and their sizes again.
    pub(super) async fn list(&mut self) -> Result<()> {
        let database = literal(&self.database);
        // Some engines do not count their rows.
        let tables = format!(
            "SELECT {}, coalesce(total_rows, least(total_bytes, 1), 1) AS rows, ifNull(total_bytes, 0) AS bytes FROM system.tables \
             WHERE database = {database} OR engine IN ('Distributed', 'MaterializedView')",
            ListedTable::FIELDS
        );
        let mut found = self.cluster.ask::<Listed>(&tables).await?;
        let replicas =
            format!("SELECT table, zookeeper_path FROM system.replicas WHERE database = {database}");
        let replicas = self.cluster.ask::<Replicated>(&replicas).await?;
        let (mut tables, mut listed) = (BTreeMap::new(), BTreeMap::new());
        for server in &self.cluster.servers {
            let all = found.remove(&server.id).unwrap_or_default();
            let own = || all.iter().filter(|it| it.table.database == self.database);
            let exists = |name: &str| own().any(|it| it.table.name == name);
            for Listed { table, size } in
                own().filter(|it| keeps_rows(&it.table) && !is_beside_target(&it.table.name, exists))
            {
                let owner =
                    own().find(|view| inner_names(&view.table.name, &view.table.uuid).contains(&table.name));
                let name = &owner.map_or(table, |view| &view.table).name;
                let stored = tables.entry(name.clone()).or_insert_with(|| Stored {
                    name: name.clone(),
                    storage: table.name.clone(),
                    engine: table.engine.clone(),
                    shards: BTreeMap::new(),
                    keeper_paths: BTreeSet::new(),
                });
                let fullest = stored.shards.entry(server.shard).or_default();
                *fullest = (*fullest).max(*size);
                let replica =
                    replicas.get(&server.id).into_iter().flatten().find(|it| it.table == table.name);
                stored.keeper_paths.insert(replica.map(|it| it.zookeeper_path.clone()));
            }
            listed.extend(all.into_iter().map(|it| (it.table.full_name(), it.table)));
        }
        (self.tables, self.listed) = (tables.into_values().collect(), listed.into_values().collect());
        Ok(())
    }

    pub(super) async fn decide(&self, stored: &Stored) -> Decision {
        let is_refreshed = self.listed.iter().any(|view| {
            view.replaced_table(&self.database).is_some_and(|it| it == stored.name)
                && (view.database == self.database || view.destination().is_some())
        });
        if stored.is_whole_everywhere() {
            return Decision::Stays("every shard has all its rows");
        } else if is_refreshed {
            return Decision::Stays("a refreshable view replaces its rows");
        } else if stored.size().rows == 0 {
            return Decision::Stays("it is empty");
        }
        let emptied =
            self.weights.iter().find(|(shard, weight)| **weight == 0 && stored.rows_on(**shard) > 0);
        let name = TableName { database: self.database.clone(), table: stored.name.clone() };
        let adds_up =
            ["SummingMergeTree", "AggregatingMergeTree"].contains(&stored.engine.without_replicated());
        match (routings(&self.listed, &name).as_slice(), emptied) {
            ([], None) if adds_up => {
                Decision::Stays("it has no sharding key, and its sums across the shards remain right")
            }
            ([], None) => Decision::Stays("it has no sharding key"),
            ([Routing { key, .. }], None) if self.is_in_place(stored, key).await => {
                Decision::Stays("its rows are in place")
            }
            _ if !stored.engine.is_merge_tree() => Decision::Refused(format!(
                "only a MergeTree table can move, and its engine is {}. Copy its rows yourself, and then empty it",
                stored.engine
            )),
            ([], Some(_)) if adds_up => Decision::Moves("by a hash of its sorting key".to_owned()),
            ([], Some((shard, _))) => Decision::Refused(format!(
                "it has rows on shard {shard}, and no sharding key says where they go. Create a Distributed table with a key over it on every server"
            )),
            ([Routing { name, key }], _) => Decision::Moves(format!("by {key}, as {} does", name.table)),
            (several, _) => Decision::Refused(format!(
                "the Distributed tables over it have different sharding keys. Rebalance the one that counts by itself: {}",
                Vec::from_iter(several.iter().map(|it| format!("{}.{}", it.name.database, it.name.table)))
                    .join(", ")
            )),
        }
    }

    /// It is false if that cannot be shown, because a needless copy does no harm.
    async fn is_in_place(&self, stored: &Stored, key: &str) -> bool {
        #[derive(Deserialize)]
        struct Counted {
            misplaced: u64,
            seen: u64,
            stored: u64,
        }
        if !is_deterministic(key) {
            let has_its_share = |(shard, weight): (&u32, &u64)| {
                let share = u128::from(self.share_of(stored.size().rows, *weight));
                u128::from(stored.rows_on(*shard)) * 100 >= share * EVEN_PERCENT
            };
            return self.weights.iter().all(has_its_share);
        }
        let (ids, shards): (Vec<u64>, Vec<u32>) = self.servers().iter().map(|it| (it.id, it.shard)).unzip();
        let own_shard = format!("{shards:?}[indexOf({ids:?}, {SERVER})]");
        let belongs =
            belongs_to_shard(&format!("({key})"), &Vec::from_iter(self.weights.values().copied()), own_shard);
        let rows = table(&TableName { database: self.database.clone(), table: stored.storage.clone() });
        // The counts differ if a row policy hides rows from this login.
        let select = format!(
            "SELECT * FROM (SELECT count() AS misplaced FROM (SELECT 1 FROM {rows} WHERE NOT ifNull({belongs}, 0) LIMIT 1)) AS a, \
             (SELECT sumIf(rows, is_seen) AS seen, sumIf(rows, NOT is_seen) AS stored FROM (\
             (SELECT 1 AS is_seen, count() AS rows FROM {rows} SETTINGS apply_deleted_mask = 0) UNION ALL \
             (SELECT 0, ifNull(total_rows, 0) FROM system.tables WHERE database = {} AND name = {}))) AS b",
            literal(&self.database),
            literal(&stored.storage)
        );
        let counted = self.cluster.ask::<Counted>(&select).await;
        counted.is_ok_and(|all| all.values().flatten().all(|it| it.misplaced == 0 && it.seen == it.stored))
    }

    /// Gives the part of `total` that falls to a shard with this weight.
    pub(super) fn share_of(&self, total: u64, weight: u64) -> u64 {
        let share = u128::from(total) * u128::from(weight) / u128::from(self.weights.values().sum::<u64>());
        u64::try_from(share).unwrap_or(total)
    }

    /// Gives the free bytes of each server by its id, if the login may read them.
    pub(super) async fn free_bytes(&self) -> BTreeMap<u64, u64> {
        #[derive(Deserialize)]
        struct Disk {
            unreserved_space: u64,
        }
        let disks =
            self.cluster.ask::<Disk>("SELECT unreserved_space FROM system.disks").await.unwrap_or_default();
        let free = |disks: Vec<Disk>| disks.iter().map(|it| it.unreserved_space).fold(0, u64::saturating_add);
        disks.into_iter().map(|(server, disks)| (server, free(disks))).collect()
    }
}

fn keeps_rows(table: &ListedTable) -> bool {
    EngineClass::KEEPING_ROWS.contains(&table.engine.class())
}
