//! Finds every table whose rows each replica keeps for itself, for `replicate DATABASE` and `doctor` (Y-21).

use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::table::class::EngineClass;
use crate::sql::table::listed::ListedTable;
use crate::sql::table::view::inner_names;
use crate::types::identity::is_beside_target;
use std::collections::{BTreeMap, BTreeSet};

/// A table, a view or a dictionary on one server.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct Listed {
    shard: u32,
    /// It is empty unless the table is replicated.
    keeper_path: String,
    /// Only a materialized view has its CREATE statement.
    #[serde(rename = "listed_table")]
    pub table: ListedTable,
}

/// Why the replicas of a shard do not share a table. If the servers differ, the first reason counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// Each refresh of a view replaces the table, on that view's server.
    Refreshed,
    /// It is of the MergeTree family, and not replicated.
    Plain,
    /// It is replicated, but not between the replicas of a shard.
    KeeperPaths,
    /// Its engine cannot be replicated.
    Engine,
}

/// A table whose rows each replica keeps for itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Separate {
    /// For the inner table of a materialized view without TO, this is the name of that view.
    pub name: TableName,
    pub is_inner: bool,
    pub reason: Reason,
}

impl Reason {
    /// Says what is the matter with such tables. Their names follow.
    pub fn text(self) -> &'static str {
        match self {
            Self::Refreshed => {
                "these tables must stay plain, because a refreshable view without APPEND replaces each of them on its own server"
            }
            Self::Plain => {
                "these tables are not replicated, so each replica has a separate copy, and a read sees only the rows of its server"
            }
            Self::KeeperPaths => {
                "these tables have different Keeper paths on the replicas of a shard, so a read sees only the rows of its server"
            }
            Self::Engine => {
                "these tables stay separate, because their engines cannot be replicated, so a read sees only the rows of its server"
            }
        }
    }

    pub fn remedy(self) -> &'static str {
        match self {
            Self::Refreshed => "Keep these views on every replica, and replicate the tables that they read.",
            Self::Plain => {
                "Unless each server is meant to have its own rows, run `publication-operator replicate DATABASE`. See docs/guides/replicate.md."
            }
            Self::KeeperPaths => {
                "Run `publication-operator replicate DATABASE.TABLE`, which prints how to unite them."
            }
            Self::Engine => {
                "Before clients use all replicas, give each the same rows, or move the rows into a replicated table. See docs/guides/replicate.md."
            }
        }
    }
}

/// Whether a table of this engine stores its rows on its own server only.
pub(super) fn is_local(engine: &str) -> bool {
    use EngineClass::{File, Join, Local, Log, Set};
    is_plain(engine) || matches!(engine.class(), Log | Local | File | Join | Set)
}

fn is_plain(engine: &str) -> bool {
    engine.is_merge_tree() && !engine.is_replicated() && !engine.starts_with("Shared")
}

/// Gives the separate ones among the tables of all servers, by name, without the operator's own.
pub fn among(listed: &[Listed]) -> Vec<Separate> {
    let (mut views_of_inner, mut refreshed) = (BTreeMap::new(), BTreeSet::new());
    let tables = || listed.iter().map(|copy| &copy.table);
    for view in tables().filter(|table| table.is_materialized_view()) {
        for table in inner_names(&view.name, &view.uuid) {
            views_of_inner.insert(TableName { database: view.database.clone(), table }, view.full_name());
        }
        let replacing = view.refreshable().filter(|refresh| !refresh.appends);
        refreshed.extend(replacing.map(|refresh| refresh.to.unwrap_or_else(|| view.full_name())));
    }
    let mut copies: BTreeMap<(TableName, bool), Vec<&Listed>> = BTreeMap::new();
    let names = BTreeSet::from_iter(tables().map(|table| (table.database.as_str(), table.name.as_str())));
    for copy @ Listed { table, .. } in listed {
        let is_ours = is_beside_target(&table.name, |target| names.contains(&(&table.database, target)));
        // A running refresh fills a table whose name begins with `.tmp`.
        if !is_ours && !table.name.starts_with(".tmp") {
            let view = views_of_inner.get(&table.full_name());
            let name = view.cloned().unwrap_or_else(|| table.full_name());
            copies.entry((name, view.is_some())).or_default().push(copy);
        }
    }
    let separate = copies.into_iter().filter_map(|((name, is_inner), copies)| {
        let reason_of = |copy: &&Listed| {
            let has_another_path =
                |peer: &&Listed| peer.shard == copy.shard && peer.keeper_path != copy.keeper_path;
            match copy.table.engine.as_str() {
                engine if is_local(engine) && refreshed.contains(&name) => Some(Reason::Refreshed),
                engine if is_plain(engine) => Some(Reason::Plain),
                _ if copies.iter().any(has_another_path) => Some(Reason::KeeperPaths),
                engine => is_local(engine).then_some(Reason::Engine),
            }
        };
        let reason = copies.iter().filter_map(reason_of).min()?;
        Some(Separate { name, is_inner, reason })
    });
    separate.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-21
    #[test]
    fn only_the_replicas_of_one_shard_must_share_a_keeper_path() {
        let on = |(shard, keeper_path): (u32, &str)| Listed {
            shard,
            keeper_path: keeper_path.to_owned(),
            table: ListedTable {
                name: "t".to_owned(),
                engine: "ReplicatedMergeTree".to_owned(),
                ..ListedTable::default()
            },
        };
        assert_eq!(among(&[(1, "/a"), (1, "/a"), (2, "/b"), (2, "/b")].map(on)), []);
        assert_eq!(
            among(&[(1, "/a"), (1, "/a"), (2, "/b"), (2, "/c")].map(on))[0].reason,
            Reason::KeeperPaths
        );
    }
}
