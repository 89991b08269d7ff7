//! Tells whether the server that runs the query has all rows of a table which other servers store too.

use super::Target;
use super::target::{Replica, groups, replicas};
use crate::author::{PLAIN_AGGREGATES, Result, Session, on_each_replica};
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use serde::Deserialize;

/// The separate copies of one table in the target's cluster.
pub(super) struct Copies<'a> {
    table: &'a TableName,
    engine: &'a str,
    /// The fullest replica of the copy that the query reads, and that of each other copy which may have rows.
    own: Option<Replica>,
    others: Vec<Replica>,
}

#[derive(Deserialize)]
struct Checksum {
    server: String,
    row_count: u64,
    checksum: u64,
}

impl<'a> Copies<'a> {
    pub(super) async fn read(
        session: &Session,
        target: &Target,
        table: &'a TableName,
        engine: &'a str,
    ) -> Result<Self> {
        let mut copies = Self { table, engine, own: None, others: Vec::new() };
        if target.shards == 1 && (engine.is_replicated() || target.servers().count() == 1) {
            return Ok(copies);
        }
        let mut all = replicas(session, &target.cluster, &table.database, &table.table).await?;
        all.retain(Replica::has_table);
        for group in groups(&all) {
            let servers = || group.iter().map(|at| &all[*at]);
            let fullest = servers().max_by_key(|replica| replica.row_count).cloned();
            if servers().any(|replica| replica.server == target.definition.server) {
                copies.own = fullest;
            } else {
                // Only a MergeTree always knows its number of rows.
                copies.others.extend(fullest.filter(|it| it.row_count > 0 || !engine.is_merge_tree()));
            }
        }
        Ok(copies)
    }

    pub(super) fn may_have_rows_elsewhere(&self) -> bool {
        !self.others.is_empty()
    }

    /// Whether each other copy is empty, or has the same rows as this server's once they are merged.
    pub(super) async fn are_equal(&self, session: &Session, target: &Target) -> Result<bool> {
        let Some(own) = &self.own else { return Ok(false) };
        let has_exact_count = !self.engine.merges_rows();
        if has_exact_count && self.others.iter().any(|other| other.row_count != own.row_count) {
            return Ok(false);
        }
        let checksums = checksums(session, target, self.table).await?;
        let content = |replica: &Replica| content(&checksums, replica);
        let is_covered = |theirs: (u64, u64)| theirs.0 == 0 || Some(theirs) == content(own);
        Ok(self.others.iter().all(|other| content(other).is_some_and(is_covered)))
    }
}

/// Whether the replicas of some shard have different rows in separate copies, of which a Distributed table reads only one.
pub(super) async fn differ_in_a_shard(session: &Session, target: &Target, table: &TableName) -> Result<bool> {
    let mut holders = replicas(session, &target.cluster, &table.database, &table.table).await?;
    holders.retain(Replica::has_table);
    holders.sort_by_key(|replica| replica.shard);
    let neighbours = Vec::from_iter(holders.windows(2).filter(|pair| pair[0].shard == pair[1].shard));
    if neighbours.is_empty() {
        return Ok(false);
    }
    let checksums = checksums(session, target, table).await?;
    Ok(neighbours.iter().any(|pair| content(&checksums, &pair[0]) != content(&checksums, &pair[1])))
}

/// The number of rows and their checksum.
fn content(checksums: &[Checksum], replica: &Replica) -> Option<(u64, u64)> {
    checksums.iter().find(|it| it.server == replica.server).map(|it| (it.row_count, it.checksum))
}

async fn checksums(session: &Session, target: &Target, table: &TableName) -> Result<Vec<Checksum>> {
    let sql = format!(
        "SELECT toString(serverUUID()) AS server, __our_rows AS row_count, __our_sum AS checksum \
         FROM (SELECT count() AS __our_rows, sum(sipHash64(toString(tuple(*)))) AS __our_sum FROM {}.{})",
        identifier(&table.database),
        identifier(&table.table)
    );
    let settings =
        [&[("final", "1"), ("asterisk_include_materialized_columns", "1")], PLAIN_AGGREGATES].concat();
    session.rows(&on_each_replica(&target.cluster, &sql), &settings).await
}
