//! Says whether a shard with the weight 0 can be removed without losing a row (Y-14).

use super::judge::{named, plain};
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::holdings::{Held, Holdings, holdings};
use crate::presentation::note::{Level, Note};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RETIRED_INFIX;
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const CHECK: &str = "shards";
const REMOVE: &str = "If the shard is new, give it a weight. Otherwise stop clients that still insert directly on its servers, and remove it from the cluster.";

/// What keeps a shard from being removed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) enum Obstacle {
    Weight,
    Rows,
    OldRows,
    Queued,
    Detached,
}

impl Obstacle {
    /// Gives its name and its remedy.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Weight => ("a weight on some servers", "Make remote_servers equal on all servers."),
            Self::Rows => ("tables with rows", "Run `rebalance DATABASE` for each of their databases."),
            Self::OldRows => (
                "old tables",
                "Wait until the old tables expire, which `history` shows, or drop them on every server if you need no rollback.",
            ),
            Self::Queued => (
                "queued inserts",
                "Let clients connect only to the other shards, and run SYSTEM FLUSH DISTRIBUTED.",
            ),
            Self::Detached => ("detached parts or tables", "Attach or drop what is detached."),
        }
    }
}

/// A shard to which some server gives the weight 0.
pub(in crate::cli) struct Emptied {
    pub shard: u32,
    /// Each kind of obstacle, with its tables or servers.
    pub obstacles: BTreeMap<Obstacle, BTreeSet<String>>,
}

impl Emptied {
    pub(in crate::cli) fn remedy(&self) -> String {
        let each = Vec::from_iter(self.obstacles.keys().map(|it| it.words().1));
        if each.is_empty() { REMOVE.to_owned() } else { each.join(" ") }
    }

    pub(in crate::cli) fn message(&self) -> String {
        if self.obstacles.is_empty() {
            return format!(
                "shard {} can be removed, because no database has rows there or queued for it",
                self.shard
            );
        }
        let each = self.obstacles.iter().map(|(what, names)| {
            format!("{} ({})", what.words().0, Vec::from_iter(names.iter().cloned()).join(", "))
        });
        format!(
            "shard {} must stay for now, because it has {}",
            self.shard,
            Vec::from_iter(each).join(", and ")
        )
    }
}

pub(super) async fn checks(connection: &Connection) -> Vec<Note> {
    let note = |it: &Emptied| plain(Level::Warn, CHECK, Rule::Y14.id(), it.message(), Some(&it.remedy()));
    match emptied(connection).await {
        Ok(all) => all.iter().map(note).collect(),
        Err(why) => vec![named(CHECK, &why, true)],
    }
}

/// It fails unless every server of the cluster shows all its tables.
pub(in crate::cli) async fn emptied(connection: &Connection) -> Result<Vec<Emptied>, Finding> {
    let first = judge(&holdings(connection).await?)?;
    // One read can miss rows on their way from a queue or a buffer into a table. The next one finds them there.
    if first.iter().any(|it| it.obstacles.is_empty()) {
        judge(&holdings(connection).await?)
    } else {
        Ok(first)
    }
}

fn judge(servers: &[Holdings]) -> Result<Vec<Emptied>, Finding> {
    let members = || servers.iter().flat_map(|server| &server.members);
    let shards = BTreeSet::from_iter(members().filter(|it| it.weight == 0).map(|it| it.shard));
    let answered = BTreeSet::from_iter(members().filter(|it| it.is_local).map(|it| (it.shard, it.replica)));
    if let Some(silent) =
        members().find(|it| !shards.is_empty() && !answered.contains(&(it.shard, it.replica)))
    {
        let message = format!("no endpoint leads to replica {} of shard {}", silent.replica, silent.shard);
        return Err(Rule::Y14.waits(ErrorCode::UnsupportedTopology, message));
    }
    Ok(shards.iter().map(|&shard| Emptied { shard, obstacles: obstacles(servers, shard, &shards) }).collect())
}

fn obstacles(
    servers: &[Holdings],
    shard: u32,
    emptied: &BTreeSet<u32>,
) -> BTreeMap<Obstacle, BTreeSet<String>> {
    let staying = servers.iter().filter(|server| !emptied.iter().any(|shard| server.is_in(*shard)));
    let kept_elsewhere = BTreeSet::from_iter(staying.flat_map(|server| &server.current_paths));
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for server in servers {
        if server.members.iter().any(|it| it.shard == shard && it.weight > 0) {
            found.entry(Obstacle::Weight).or_default().insert(server.label.clone());
        }
        for (name, held) in &server.held {
            let what = match held {
                // The folder of a queue begins with its shard, unless the server uses the long names.
                Held::Queued { folder }
                    if !folder.starts_with("shard") || folder.starts_with(&format!("shard{shard}_")) =>
                {
                    Obstacle::Queued
                }
                _ if !server.is_in(shard) => continue,
                Held::Queued { .. } | Held::Waiting => Obstacle::Queued,
                Held::Rows { keeper_path } if kept_elsewhere.contains(keeper_path) => continue,
                Held::Rows { .. } if name.table.contains(RETIRED_INFIX) => Obstacle::OldRows,
                Held::Rows { .. } => Obstacle::Rows,
                Held::Detached => Obstacle::Detached,
            };
            found.entry(what).or_default().insert(format!("{}.{}", name.database, name.table));
        }
    }
    found
}
