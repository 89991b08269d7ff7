//! Databases with the `Replicated` engine. Their statements go through a log of their own, without `ON CLUSTER`.

use std::time::Duration;

use uuid::Uuid;

use super::{ClickHouseCluster, HOLD_TABLE, literal};
use crate::error::Result;
use crate::keeper::{DATABASE_HOLD, database_path};
use crate::manifests::CONTROL_DATABASE;
use crate::poll::{Seen, eventually};

const WITHIN: Duration = Duration::from_secs(60);

impl ClickHouseCluster {
    /// A `Replicated` database on every member. The operator may publish in it, unless it is the control database.
    pub async fn create_replicated_database(&self, database: &str) -> Result<()> {
        self.create_replicated_database_with(database, "").await
    }

    /// The same with a `SETTINGS` clause.
    pub async fn create_replicated_database_with(&self, database: &str, settings: &str) -> Result<()> {
        // One after the other, because the first one creates the nodes that the others join.
        for member in 0..self.members.len() {
            self.join_database(member, database, settings).await?;
        }
        if self.spec.publisher && database != CONTROL_DATABASE {
            self.grant_on(database).await?;
        }
        Ok(())
    }

    /// Creates one member's replica of the database, and waits until it follows the log.
    pub async fn join_database(&self, member: usize, database: &str, settings: &str) -> Result<()> {
        let path = database_path(database);
        let engine = format!("Replicated('{path}', '{{shard}}', '{{replica}}')");
        self.sql(member, &format!("CREATE DATABASE {database} ENGINE = {engine} {settings}")).await?;
        let active = format!(
            "SELECT count() FROM system.zookeeper WHERE name = 'active' AND path = '{path}/replicas/{}'",
            self.database_replica(member)?
        );
        eventually(WITHIN, &format!("member {member} follows the log of {database}"), || async {
            Ok(Seen::when(self.sql(member, &active).await?.trim() == "1", "not active"))
        })
        .await
    }

    /// Registers a replica of the database with the first member's address, and without a server. That is what remains of a
    /// server that was removed without `DROP DATABASE`.
    pub async fn leave_database_replica(&self, database: &str, name: &str) -> Result<()> {
        let (replicas, like) = (format!("{}/replicas", database_path(database)), self.database_replica(0)?);
        let copy = format!(
            "INSERT INTO system.zookeeper (path, name, value) \
             SELECT replaceOne(path, '{like}', '{name}') AS new_path, replaceOne(name, '{like}', '{name}') AS new_name, value \
             FROM system.zookeeper WHERE path IN ('{replicas}', '{replicas}/{like}') \
             AND name IN ('{like}', 'log_ptr', 'digest', 'replica_group')"
        );
        self.sql(0, &copy).await.map(drop)
    }

    /// The member's name in every `Replicated` database.
    pub fn database_replica(&self, member: usize) -> Result<String> {
        let spec = &self.member(member)?.spec;
        Ok(format!("{}|{}", spec.shard, spec.replica))
    }

    /// What a statement needs to reach every member: `ON CLUSTER …`, or nothing in a `Replicated` database.
    pub async fn on_cluster(&self, database: &str) -> Result<String> {
        let name = literal(database.trim_matches('`'));
        let engine = self.sql(0, &format!("SELECT engine FROM system.databases WHERE name = {name}")).await?;
        Ok(if engine.trim() == "Replicated" {
            String::new()
        } else {
            format!("ON CLUSTER {}", self.spec.cluster)
        })
    }

    /// Runs a table's CREATE. In a `Replicated` database the other replicas start the table after they have answered, so this
    /// waits until it is writable everywhere.
    pub async fn create_table(&self, database: &str, table: &str, definition: &str) -> Result<()> {
        let on = self.on_cluster(database).await?;
        self.sql(0, &format!("CREATE TABLE {database}.{table} {on} {definition}")).await?;
        let (database, table) = (literal(database), literal(table));
        let starting = format!(
            "SELECT count() FROM system.replicas WHERE database = {database} AND table = {table} AND is_readonly"
        );
        for member in self.members.iter().filter(|_| on.is_empty()) {
            eventually(WITHIN, &format!("{table} has started on member {}", member.index), || async {
                Ok(Seen::when(member.sql(&starting).await?.trim() == "0", "read-only"))
            })
            .await?;
        }
        Ok(())
    }

    /// Keeps this member from applying later entries of the database's log, until `ddl_resume` or a restart.
    pub async fn pause_database(&self, database: &str, member: usize) -> Result<()> {
        let (held, other) = (self.member(member)?, self.member(usize::from(member == 0))?);
        let hold = format!("{DATABASE_HOLD}{}", Uuid::new_v4().simple());
        // Every replica fills its own table, which takes an hour on the held one. `ddl_resume` finds the query by its mark.
        let create = format!(
            "CREATE TABLE {database}.{hold} ENGINE = Null AS SELECT sleepEachRow(0.1) AS x, '{HOLD_TABLE}' AS mark \
             FROM numbers(36000) WHERE {} IN (SELECT port FROM system.clusters WHERE is_local) SETTINGS max_block_size = 1",
            held.spec.tcp_port
        );
        let drop = format!("DROP TABLE {database}.{hold}");
        for statement in [create, drop] {
            other.sql_with(&statement, &[("distributed_ddl_task_timeout", "0")]).await?;
        }
        let running = format!(
            "SELECT count() FROM system.processes WHERE position(query, '{hold}') AND read_rows > 0 AND startsWith(query, '/* ddl_entry=')"
        );
        eventually(WITHIN, &format!("member {member} is busy with an entry of {database}"), || async {
            Ok(Seen::when(held.sql(&running).await?.trim() != "0", "not running"))
        })
        .await
    }
}
