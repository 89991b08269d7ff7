//! Finds the servers that have a table, and chooses one for each shard.

use super::Result;
use super::rules::pair::Pair;
use super::rules::table::{Column, Table};
use super::side::Side;
use crate::author::Error::Refused;
use crate::author::{Cluster, Server, Site};
use crate::loader::Backlog;
use crate::wait::Wait;
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::column;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::view::inner_names;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// A materialized view may write to a Distributed table, which leads to a local one.
const HOPS_MAX: usize = 3;
/// How long a replica may take to fetch the rows that its others had at the start.
const CATCH_UP: Duration = Duration::from_secs(10);

/// A table on one server.
#[derive(Clone)]
struct Held {
    server: Server,
    table: Table,
    /// It differs from the table's name for the inner table of a materialized view.
    stored_as: String,
}

/// A table on every server that has it.
pub(super) struct Located<'a> {
    site: &'a Site,
    cluster: Rc<Cluster>,
    /// It is never empty.
    held: Vec<Held>,
}

impl<'a> Located<'a> {
    /// Follows a Distributed table or a materialized view to the table that has its rows. Gives none if no server has the name.
    pub(super) async fn find(site: &'a Site, name: &TableName) -> Result<Option<Self>> {
        let (mut name, mut preferred) = (name.clone(), None);
        for _ in 0..HOPS_MAX {
            let cluster = site.cluster(&name.database, preferred.as_deref()).await?;
            let listed = listed(&cluster, &name.database, std::slice::from_ref(&name.table)).await?;
            let Some(first) = listed.values().flatten().next() else { return Ok(None) };
            let is_distributed = first.engine.is_distributed();
            match first.destination().filter(|_| is_distributed || first.is_materialized_view()) {
                Some(next) => {
                    (name, preferred) =
                        (next, Engine::parse(&first.engine_full).text(0).filter(|_| is_distributed));
                }
                None => return Ok(Some(Self { site, held: held(&cluster, &name, listed).await?, cluster })),
            }
        }
        Err(Refused(format!(
            "{}.{} leads to further tables. Name the one that stores the rows",
            name.database, name.table
        )))
    }

    fn table(&self) -> &Table {
        &self.held[0].table
    }

    fn side(&self, chosen: &[&Held], is_routed: bool) -> Side<'a> {
        let table = chosen.first().map_or(self.table(), |it| &it.table).clone();
        Side {
            site: self.site,
            cluster: Rc::clone(&self.cluster),
            servers: chosen.iter().map(|it| it.server.clone()).collect(),
            stored_as: chosen.iter().map(|it| it.stored_as.clone()).collect(),
            is_routed: is_routed && self.cluster.name.is_some(),
            skips_servers: !self.cluster.silent.is_empty() || self.held.len() < self.cluster.servers.len(),
            is_behind: false,
            table,
        }
    }

    /// Gives the whole table: each shard on one replica that is not behind.
    pub(super) async fn whole(&self) -> Result<Side<'a>> {
        let (table, shown) = (self.table(), self.table().shown());
        let own = self.own()?;
        if table.class.is_queue() {
            return Err(Refused(format!("{shown} is a queue, and a read would take its messages away")));
        }
        if !table.class.may_store_rows() || table.class == EngineClass::KeeperMap || self.site.reach.is_local
        {
            return Ok(self.side(&[own], false));
        }
        let is_replicated = self.held.iter().all(|it| it.table.is_replicated);
        let has_replica = |shard: u32| is_replicated && self.held.iter().any(|it| it.server.shard == shard);
        if let Some(silent) = self.cluster.silent.iter().find(|it| !has_replica(it.shard)) {
            return Err(Refused(format!(
                "{} of shard {} does not answer, and may have rows of {shown}",
                silent.address, silent.shard
            )));
        }
        let chosen = if is_replicated {
            self.current_replicas().await?
        } else {
            self.one_for_each_shard(|it| Some(&it.server.address)).map(|()| Vec::from_iter(&self.held))?
        };
        if let Some(other) = chosen.iter().find(|it| !it.table.is_like(&chosen[0].table)) {
            let addresses = [chosen[0], other].map(|it| it.server.address.as_str()).join(" and ");
            return Err(Refused(format!(
                "{shown} has other columns, keys or engines on {addresses}. Compare each with --local"
            )));
        }
        Ok(self.side(&chosen, true))
    }

    /// Gives the table on the servers of another side, once each of them has caught up.
    pub(super) async fn beside(&self, other: &Side<'_>) -> Result<Side<'a>> {
        let shown = self.table().shown();
        let on = |server: &Server| self.held.iter().find(|it| it.server.id == server.id);
        let chosen: Option<Vec<_>> = other.servers.iter().map(on).collect();
        let chosen = chosen.ok_or_else(|| {
            Refused(format!("{shown} is not on all servers that have {}", other.table.shown()))
        })?;
        if self.held.iter().all(|it| it.table.is_replicated) && !self.site.reach.is_local {
            let are_current = |all: &BTreeMap<u64, (Backlog, bool)>| {
                chosen.iter().all(|it| all.get(&it.server.id).is_some_and(|(_, is_current)| *is_current))
            };
            if !are_current(&self.caught_up(are_current).await?) {
                return Err(Refused(format!("a replica of {shown} is behind. See system.replication_queue")));
            }
        }
        Ok(self.side(&chosen, other.is_routed))
    }

    /// Pairs the first replica of each shard with each of the others. A side is only an address if that server lacks the table.
    pub(super) async fn replicas(&self) -> Result<Vec<Pair<std::result::Result<Side<'a>, String>>>> {
        let shown = self.table().shown();
        if !self.table().class.may_store_rows() {
            return Err(Refused(format!("{shown} stores no rows. Name a table that does")));
        }
        self.cluster.check_is_whole()?;
        self.own()?;
        // A replica that is only a moment behind is not different. One that stays behind is.
        let mut backlogs = BTreeMap::new();
        if self.held.iter().all(|it| it.table.is_replicated) {
            backlogs = self.caught_up(|all| all.values().all(|(_, is_current)| *is_current)).await?;
        }
        let side = |server: &Server| {
            let held = self.held.iter().find(|it| it.server.id == server.id);
            let is_behind = backlogs.get(&server.id).is_some_and(|(_, is_current)| !is_current);
            held.map(|it| Side { is_behind, ..self.side(&[it], true) }).ok_or_else(|| server.address.clone())
        };
        let mut pairs = Vec::new();
        for shard in self.cluster.servers.chunk_by(|a, b| a.shard == b.shard) {
            let Some(first) = shard.iter().find(|it| side(it).is_ok()) else { continue };
            pairs.extend(
                shard
                    .iter()
                    .filter(|it| it.id != first.id)
                    .map(|other| Pair { left: side(first), right: side(other) }),
            );
        }
        if pairs.is_empty() {
            return Err(Refused(format!(
                "no shard that has {shown} has a second replica in system.clusters"
            )));
        }
        Ok(pairs)
    }

    /// The server of the URL needs the table's columns to pass a query on.
    fn own(&self) -> Result<&Held> {
        self.held.iter().find(|it| it.server.is_own).ok_or_else(|| {
            let (shown, holder) = (self.table().shown(), &self.held[0].server.address);
            Refused(format!("the server of the URL does not have {shown}. Use the URL of one that does, such as that of {holder}"))
        })
    }

    /// Fails if the replicas of a shard have separate tables. `identity` is equal for those that replicate each other.
    fn one_for_each_shard<'s>(&'s self, identity: impl Fn(&'s Held) -> Option<&'s String>) -> Result<()> {
        let is_separate = |pair: &&'s [Held]| {
            pair[0].server.shard == pair[1].server.shard && identity(&pair[0]) != identity(&pair[1])
        };
        let Some([first, second]) = self.held.windows(2).find(is_separate) else { return Ok(()) };
        Err(Refused(format!(
            "{} and {} have separate copies of {}, so neither is the table. Compare the copies with --replicas, or read one with --local",
            first.server.address,
            second.server.address,
            self.table().shown()
        )))
    }

    /// Chooses one replica for each Keeper path.
    async fn current_replicas(&self) -> Result<Vec<&Held>> {
        let paths = |all: &BTreeMap<u64, (Backlog, bool)>, only_current: bool| {
            BTreeSet::from_iter(
                all.values()
                    .filter(|(_, is_current)| *is_current || !only_current)
                    .map(|(it, _)| it.keeper_path.clone()),
            )
        };
        let all = self.caught_up(|all| paths(all, true) == paths(all, false)).await?;
        self.one_for_each_shard(|held| all.get(&held.server.id).map(|(it, _)| &it.keeper_path))?;
        let mut chosen = Vec::new();
        for path in paths(&all, false) {
            let replicas = self.held.iter().filter_map(|held| {
                Some((held, all.get(&held.server.id).filter(|(it, _)| it.keeper_path == path)?))
            });
            let best = replicas.min_by_key(|(held, (it, is_current))| {
                (!is_current, it.unmutated_parts, !held.server.is_own)
            });
            match best {
                Some((held, (_, true))) => chosen.push(held),
                _ => {
                    return Err(Refused(format!(
                        "every replica of {} in shard {} is behind or read-only. See system.replication_queue, or read one as it is with --local",
                        self.table().shown(),
                        best.map_or(0, |(held, _)| held.server.shard)
                    )));
                }
            }
        }
        chosen.sort_by_key(|it| it.server.shard);
        Ok(chosen)
    }

    /// Tells for each replica whether it has all that was inserted before this call. It asks again until that `is_enough`, or for too long.
    async fn caught_up(
        &self,
        is_enough: impl Fn(&BTreeMap<u64, (Backlog, bool)>) -> bool,
    ) -> Result<BTreeMap<u64, (Backlog, bool)>> {
        let database = &self.table().name.database;
        let names = BTreeSet::from_iter(self.held.iter().map(|it| &it.stored_as));
        let selects = names
            .into_iter()
            .map(|table| Backlog::select(&TableName { database: database.clone(), table: table.clone() }));
        let select = Vec::from_iter(selects).join(" UNION ALL ");
        let (mut wait, first) = (Wait::every_ms(200), self.cluster.ask::<Backlog>(&select).await?);
        let mut before = first.clone();
        loop {
            let now = self.cluster.ask::<Backlog>(&select).await?;
            let mut all = BTreeMap::new();
            for Held { server, .. } in &self.held {
                let [Some(first), Some(before), Some(now)] =
                    [&first, &before, &now].map(|it| it.get(&server.id)?.first())
                else {
                    return Err(Refused(format!(
                        "{} was dropped or replaced on {} just now",
                        self.table().shown(),
                        server.address
                    )));
                };
                let is_current =
                    now.read_only == 0 && !before.lacks_rows_of(first) && !now.lacks_rows_of(first);
                all.insert(server.id, (now.clone(), is_current));
            }
            if is_enough(&all) || wait.times_out(CATCH_UP).await {
                return Ok(all);
            }
            before = now;
        }
    }
}

fn among(database: &str, column: &str, names: &[String]) -> String {
    let names = Vec::from_iter(names.iter().map(|it| literal(it))).join(", ");
    format!("database = {} AND {column} IN ({names})", literal(database))
}

async fn listed(
    cluster: &Cluster,
    database: &str,
    names: &[String],
) -> Result<BTreeMap<u64, Vec<ListedTable>>> {
    let fields = ListedTable::FIELDS;
    cluster.ask(&format!("SELECT {fields} FROM system.tables WHERE {}", among(database, "name", names))).await
}

async fn held(
    cluster: &Cluster,
    name: &TableName,
    mut all: BTreeMap<u64, Vec<ListedTable>>,
) -> Result<Vec<Held>> {
    let shown = format!("{}.{}", name.database, name.table);
    let views = all.values().flatten().filter(|it| it.is_materialized_view());
    let inner = Vec::from_iter(views.flat_map(|view| inner_names(&view.name, &view.uuid)));
    if !inner.is_empty() {
        all = listed(cluster, &name.database, &inner).await?;
    }
    let stored_as = Vec::from_iter(all.values().flatten().map(|it| it.name.clone()));
    if stored_as.is_empty() {
        return Err(Refused(format!(
            "your login may not see the inner table of {shown}. Grant SELECT on the whole database"
        )));
    }
    let fields = column::Column::FIELDS;
    let select = format!(
        "SELECT {fields}, position FROM system.columns WHERE {}",
        among(&name.database, "table", &stored_as)
    );
    let mut columns = cluster.ask::<Column>(&select).await?;
    let mut held = Vec::new();
    for server in &cluster.servers {
        let Some(listed) = all.get(&server.id).and_then(|rows| rows.first()) else { continue };
        let table =
            Table::of(name.clone(), listed, columns.remove(&server.id).unwrap_or_default(), &server.zone);
        let table = table.map_err(|why| Refused(format!("{shown}: {why}")))?;
        held.push(Held { server: server.clone(), table, stored_as: listed.name.clone() });
    }
    if held.is_empty() {
        return Err(Refused(format!(
            "{shown} is only on a server that did not answer at the start. Try again"
        )));
    }
    Ok(held)
}
