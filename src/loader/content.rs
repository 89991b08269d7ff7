//! Notices writes to the target while a query copies it. The publication would discard them.

use super::Target;
use super::target::{groups, replicas};
use crate::author::{Error, Result, Session, on_each_replica};
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The state of the rows that a publication replaces.
pub(crate) struct Content {
    uuids: Vec<String>,
    pub rows: u64,
    /// The last insert or mutation, by shard and partition. Empty if the user may not read `system.parts`.
    versions: BTreeMap<(usize, String), u64>,
}

#[derive(Deserialize)]
struct Partition {
    server: String,
    id: String,
    row_count: u64,
    version: u64,
}

impl Content {
    /// Of the `listed` partitions, or else of the whole table. Each shard counts with the replica that is furthest.
    pub(crate) async fn read(session: &Session, target: &Target, listed: &BTreeSet<&str>) -> Result<Self> {
        let copies = replicas(session, &target.cluster, &target.database, &target.table).await?;
        let sql = format!(
            "SELECT toString(serverUUID()) AS server, partition_id AS id, \
             sum(rows) AS row_count, max(greatest(toUInt64(max_block_number), data_version)) AS version FROM system.parts \
             WHERE database = {} AND table = {} AND active AND {} GROUP BY partition_id",
            literal(&target.database),
            literal(&target.table),
            among("partition_id", listed)
        );
        let parts: Vec<Partition> = match session.rows(&on_each_replica(&target.cluster, &sql), &[]).await {
            Err(Error::Refused(_)) if listed.is_empty() => Vec::new(),
            read => read?,
        };
        let (mut rows, mut versions) = (0, BTreeMap::new());
        for (shard, servers) in groups(&copies).into_iter().enumerate() {
            let mut most = 0;
            for copy in servers.into_iter().map(|at| &copies[at]) {
                let own = || parts.iter().filter(|part| part.server == copy.server);
                most = most.max(if listed.is_empty() {
                    copy.row_count
                } else {
                    own().map(|part| part.row_count).sum()
                });
                for part in own() {
                    let version = versions.entry((shard, part.id.clone())).or_default();
                    *version = part.version.max(*version);
                }
            }
            rows += most;
        }
        Ok(Self { uuids: copies.into_iter().map(|copy| copy.uuid).collect(), rows, versions })
    }

    /// Fails if a row policy or the profile hides rows of the target. A copy would lack them, for everybody.
    pub(crate) async fn check_visible(
        session: &Session,
        target: &Target,
        listed: &BTreeSet<&str>,
    ) -> Result<()> {
        let (database, table) = (literal(&target.database), literal(&target.table));
        let stored = match listed.is_empty() {
            true => format!("total_rows FROM system.tables WHERE database = {database} AND name = {table}"),
            false => format!(
                "sum(rows) FROM system.parts WHERE database = {database} AND table = {table} AND active AND {}",
                among("partition_id", listed)
            ),
        };
        let hidden = format!(
            "SELECT toString(hidden) AS name FROM (SELECT (SELECT {stored}) - (SELECT count() FROM {} WHERE {} \
             SETTINGS apply_deleted_mask = 0, final = 0) AS hidden) WHERE hidden > 0",
            target.sibling(&target.table),
            among("_partition_id", listed)
        );
        // A merge between the two counts can remove rows, so one answer is not enough.
        let mut rows = String::new();
        for _ in 0..3 {
            let Some(found) = session.names(&hidden).await?.pop() else { return Ok(()) };
            rows = found;
        }
        Err(Error::Refused(format!(
            "the query reads {}, but a row policy or your profile hides {rows} of its rows, which the publication would remove. Publish as a user who sees all rows",
            target.shown()
        )))
    }

    /// What has happened to the target since `earlier`, in words.
    pub(crate) fn change_since(&self, earlier: &Self, target: &Target) -> Option<String> {
        let is_new = |(key, version)| earlier.versions.get(key).is_none_or(|before| before < version);
        let what = if self.uuids != earlier.uuids {
            "was replaced".to_owned()
        } else if self.rows > earlier.rows {
            format!("gained {} row(s)", self.rows - earlier.rows)
        } else if self.rows < earlier.rows && target.engine.keeps_rows() {
            format!("lost {} row(s)", earlier.rows - self.rows)
        } else if self.versions.iter().any(is_new) {
            "had rows inserted, updated or deleted".to_owned()
        } else {
            return None;
        };
        Some(format!("{} {what} while the query read it", target.shown()))
    }
}

/// The condition for the listed partitions, or for all if there are none.
pub(super) fn among(column: &str, listed: &BTreeSet<&str>) -> String {
    let ids = listed.iter().map(|id| literal(id)).collect::<Vec<_>>().join(", ");
    if listed.is_empty() { "1".to_owned() } else { format!("{column} IN ({ids})") }
}
