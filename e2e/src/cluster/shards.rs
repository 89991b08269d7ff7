//! Tables on a cluster of several shards.

use super::{COLUMNS, ClickHouseCluster, ORDER_BY};
use crate::error::{Error, Result};

/// The engine of a table whose replica groups are the shards.
pub const SHARDED: &str = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
/// The engine of a table that has the same rows on every member.
pub const EVERYWHERE: &str = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/all', '{shard}-{replica}')";

impl ClickHouseCluster {
    /// The members of each shard.
    pub fn shards(&self) -> Vec<Vec<usize>> {
        let shards = self.members.chunk_by(|a, b| a.spec.shard == b.spec.shard);
        shards.map(|members| members.iter().map(|member| member.index).collect()).collect()
    }

    /// How the operator names a member to people.
    pub fn member_name(&self, member: usize) -> String {
        let (shards, spec) = (self.shards(), &self.members[member].spec);
        match shards.iter().position(|members| members.contains(&member)) {
            Some(at) if shards.len() > 1 => spec.shown().replace('(', &format!("(shard {}, ", at + 1)),
            _ => spec.shown(),
        }
    }

    /// A table with the usual columns on every member, through one statement.
    pub async fn create_with_engine(&self, database: &str, table: &str, engine: &str) -> Result<()> {
        self.create_table(database, table, &format!("({COLUMNS}) ENGINE = {engine} ORDER BY {ORDER_BY}"))
            .await
    }

    /// Inserts so many rows into each shard, with consecutive ids from `start`, and waits until its replicas have them.
    pub async fn load_shards(&self, database: &str, table: &str, rows: &[u64], mut start: u64) -> Result<()> {
        let shards = self.shards();
        if shards.len() != rows.len() {
            return Err(Error::other("load shards", format!("{} shards, rows {rows:?}", shards.len())));
        }
        for (members, &rows) in shards.iter().zip(rows).filter(|(_, rows)| **rows > 0) {
            self.insert_on(members[0], database, table, rows, start).await?;
            start += rows;
            for &replica in &members[1..] {
                self.sql(replica, &format!("SYSTEM SYNC REPLICA {database}.{table}")).await?;
            }
        }
        Ok(())
    }

    /// A sharded table with so many rows in each shard; the database must exist.
    pub async fn sharded_with_rows(
        &self,
        database: &str,
        table: &str,
        rows: &[u64],
        start: u64,
    ) -> Result<()> {
        self.create_with_engine(database, table, SHARDED).await?;
        self.load_shards(database, table, rows, start).await
    }

    /// A Distributed table over `local` on every member.
    pub async fn create_distributed(&self, database: &str, name: &str, local: &str, key: &str) -> Result<()> {
        let engine = format!("Distributed('{}', '{database}', '{local}', {key})", self.spec.cluster);
        self.sql_everywhere(&format!(
            "CREATE TABLE IF NOT EXISTS {database}.{name} ({COLUMNS}) ENGINE = {engine}"
        ))
        .await
    }
}
