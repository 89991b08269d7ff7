//! Faults that SQL alone provokes on a real server.

use std::time::Duration;

use uuid::Uuid;

use super::{CLUSTER, ClickHouseCluster, Client, literal};
use crate::error::{Context, Result};
use crate::poll::{Seen, eventually};

const WITHIN: Duration = Duration::from_secs(60);
/// Begins the name of the table in a statement that pauses a DDL worker.
pub const HOLD_TABLE: &str = "default.ddl_worker_hold_";

fn is_hold() -> String {
    format!("startsWith(query, '/* ddl_entry=') AND position(query, '{HOLD_TABLE}') > 0")
}

impl Client {
    /// A statement that takes an hour on this member and no time on the others. A server that executes it again after a
    /// restart finds the table, and goes on.
    pub(crate) fn pause_statement(&self, suffix: &str) -> String {
        format!(
            "CREATE TABLE IF NOT EXISTS {HOLD_TABLE}{suffix} ON CLUSTER {CLUSTER} ENGINE = Null AS \
             SELECT sleepEachRow(0.1) AS x FROM numbers(36000) WHERE ({}, {}) IN \
             (SELECT host_name, port FROM system.clusters WHERE is_local) SETTINGS max_block_size = 1",
            literal(&self.spec.host),
            self.spec.tcp_port
        )
    }

    pub(crate) fn resume_statement() -> String {
        format!("KILL QUERY WHERE {} SYNC FORMAT Null", is_hold())
    }

    /// Keeps the DDL worker busy, so that it takes no later entry until `ddl_resume` or a restart. Queries still work.
    pub async fn ddl_pause(&self) -> Result<()> {
        let suffix = Uuid::new_v4().simple().to_string();
        // The statement that pauses another member passes through here too.
        let own = format!("{} AND match(query, '{HOLD_TABLE}{}_')", is_hold(), self.index);
        let running = format!("SELECT count() FROM system.processes WHERE {own} AND read_rows > 0");
        let paused = || async { self.sql(&running).await.map(|count| count.trim() != "0") };
        if paused().await? {
            return Ok(());
        }
        let statement = self.pause_statement(&format!("{}_{suffix}", self.index));
        self.sql_with(&statement, &[("distributed_ddl_task_timeout", "0")]).await?;
        let what = format!("the DDL worker of member {} is busy", self.index);
        eventually(WITHIN, &what, || async { Ok(Seen::when(paused().await?, "not running")) }).await
    }

    pub async fn ddl_resume(&self) -> Result<()> {
        self.sql(&Self::resume_statement()).await.map(|_| ())
    }
}

impl ClickHouseCluster {
    /// Inserts one more row that this member does not fetch until `catch_up`.
    pub async fn lag(&self, member: usize, database: &str, table: &str) -> Result<()> {
        self.sql(member, &format!("SYSTEM STOP FETCHES {database}.{table}")).await?;
        self.insert_on(self.peer_of(member)?, database, table, 1, 1_000_000).await?;
        self.sql_everywhere(&format!("SYSTEM SYNC REPLICA {database}.{table} PULL")).await?;
        self.sql(self.peer_of(member)?, &format!("SYSTEM SYNC REPLICA {database}.{table}")).await.map(|_| ())
    }

    pub async fn catch_up(&self, member: usize, database: &str, table: &str) -> Result<()> {
        self.sql(member, &format!("SYSTEM START FETCHES {database}.{table}")).await.map(|_| ())
    }

    /// Deletes the replica's metadata in Keeper, which leaves it read-only until `restore_replica`.
    pub async fn make_read_only(&self, member: usize, database: &str, table: &str) -> Result<()> {
        let of = format!("database = {} AND table = {}", literal(database), literal(table));
        let read = format!("SELECT replica_name, zookeeper_path FROM system.replicas WHERE {of}");
        let found = self.sql(member, &read).await?;
        let (replica, path) = found.trim().split_once('\t').context(read)?;
        self.sql(member, &format!("DETACH TABLE {database}.{table} SYNC")).await?;
        self.sql(member, &format!("SYSTEM DROP REPLICA '{replica}' FROM ZKPATH '{path}'")).await?;
        self.sql(member, &format!("ATTACH TABLE {database}.{table}")).await.map(|_| ())
    }

    pub async fn restore_replica(&self, member: usize, database: &str, table: &str) -> Result<()> {
        self.sql(member, &format!("SYSTEM RESTORE REPLICA {database}.{table}")).await?;
        self.sql(member, &format!("SYSTEM SYNC REPLICA {database}.{table}")).await.map(|_| ())
    }

    fn peer_of(&self, member: usize) -> Result<usize> {
        let shard = &self.member(member)?.spec.shard;
        let peer = self.members.iter().position(|other| other.index != member && other.spec.shard == *shard);
        peer.context(format!("another replica in the shard of member {member}"))
    }
}
