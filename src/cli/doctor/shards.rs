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
const MOVE: &str = "Run `rebalance DATABASE` for each database with such tables, and let clients connect only to the other shards. Attach or drop what is detached.";
const REMOVE: &str =
    "Stop clients that still insert directly on its servers, and then remove it from the cluster.";

/// A shard to which some server gives the weight 0.
pub(in crate::cli) struct Emptied {
    pub shard: u32,
    /// Each kind of obstacle, with its tables or servers.
    pub obstacles: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Emptied {
    pub(in crate::cli) fn message(&self) -> String {
        if self.obstacles.is_empty() {
            return format!(
                "shard {} can be removed, because no database has rows there or queued for it",
                self.shard
            );
        }
        let each = self
            .obstacles
            .iter()
            .map(|(what, names)| format!("{what} ({})", Vec::from_iter(names.iter().cloned()).join(", ")));
        format!(
            "shard {} must stay for now, because it has {}",
            self.shard,
            Vec::from_iter(each).join(", and ")
        )
    }
}

pub(super) async fn checks(connection: &Connection) -> Vec<Note> {
    let note = |it: &Emptied| {
        let remedy = if it.obstacles.is_empty() { REMOVE } else { MOVE };
        plain(Level::Warn, CHECK, Rule::Y14.id(), it.message(), Some(remedy))
    };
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
) -> BTreeMap<&'static str, BTreeSet<String>> {
    let staying = servers.iter().filter(|server| !emptied.iter().any(|shard| server.is_in(*shard)));
    let kept_elsewhere = BTreeSet::from_iter(staying.flat_map(|server| &server.current_paths));
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for server in servers {
        if server.members.iter().any(|it| it.shard == shard && it.weight > 0) {
            found.entry("a weight on some servers").or_default().insert(server.label.clone());
        }
        for (name, held) in &server.held {
            let what = match held {
                // The folder of a queue begins with its shard, unless the server uses the long names.
                Held::Queued { folder }
                    if !folder.starts_with("shard") || folder.starts_with(&format!("shard{shard}_")) =>
                {
                    "queued inserts"
                }
                _ if !server.is_in(shard) => continue,
                Held::Queued { .. } | Held::Waiting => "queued inserts",
                Held::Rows { keeper_path } if kept_elsewhere.contains(keeper_path) => continue,
                Held::Rows { .. } if name.table.contains(RETIRED_INFIX) => {
                    "old tables that the operator drops when they expire"
                }
                Held::Rows { .. } => "tables with rows",
                Held::Detached => "detached parts or tables",
            };
            found.entry(what).or_default().insert(format!("{}.{}", name.database, name.table));
        }
    }
    found
}
