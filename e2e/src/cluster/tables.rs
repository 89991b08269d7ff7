//! Tables and generations, as tests speak of them.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use uuid::Uuid;

use super::{ClickHouseCluster, SHARDED, literal};
use crate::error::{Context, Result};
use crate::manifests::CONTROL_DATABASE;

/// Columns and key of the tables that tests make when they need nothing special.
pub const COLUMNS: &str = "id UInt64, value String";
pub const ORDER_BY: &str = "id";

impl ClickHouseCluster {
    /// An `Atomic` database on every member. The operator may publish in it, unless it is the control database.
    pub async fn create_database(&self, database: &str) -> Result<()> {
        self.sql_everywhere(&format!("CREATE DATABASE IF NOT EXISTS {database} ENGINE = Atomic")).await?;
        if self.spec.publisher && database != CONTROL_DATABASE {
            self.grant_on(database.trim_matches('`')).await?;
        }
        Ok(())
    }

    /// A replicated table on every member, through one statement; the database must exist.
    pub async fn create_replicated(
        &self,
        database: &str,
        table: &str,
        columns: &str,
        order_by: &str,
    ) -> Result<()> {
        self.create_table(database, table, &format!("({columns}) ENGINE = {SHARDED} ORDER BY {order_by}"))
            .await
    }

    /// Inserts the rows `start..start + rows` on the first member, and waits until its replicas have them.
    pub async fn load_rows(&self, database: &str, table: &str, rows: u64, start: u64) -> Result<()> {
        self.insert_on(0, database, table, rows, start).await?;
        self.sql_everywhere(&format!("SYSTEM SYNC REPLICA {database}.{table}")).await
    }

    /// Inserts into a table with the usual columns, without waiting for replication.
    pub async fn insert_on(
        &self,
        member: usize,
        database: &str,
        table: &str,
        rows: u64,
        start: u64,
    ) -> Result<()> {
        let insert = format!(
            "INSERT INTO {database}.{table} (id, value) SETTINGS insert_deduplicate = 0 \
             SELECT number, concat('row-', toString(number)) FROM numbers({start}, {rows})"
        );
        self.sql(member, &insert).await.map(|_| ())
    }

    /// Database, table and rows in one go, with the usual columns.
    pub async fn table_with_rows(&self, database: &str, table: &str, rows: u64, start: u64) -> Result<()> {
        self.create_database(database).await?;
        self.create_replicated(database, table, COLUMNS, ORDER_BY).await?;
        if rows > 0 {
            self.load_rows(database, table, rows, start).await?;
        }
        Ok(())
    }

    /// The UUID of a table on one member; none when it is absent.
    pub async fn generation(&self, member: usize, database: &str, table: &str) -> Result<Option<Uuid>> {
        let statement = format!(
            "SELECT uuid FROM system.tables WHERE database = {} AND name = {}",
            literal(database),
            literal(table)
        );
        let text = self.sql(member, &statement).await?;
        match text.trim() {
            "" => Ok(None),
            uuid => uuid.parse().map(Some).context(format!("UUID of {database}.{table}")),
        }
    }

    /// Per member, the UUIDs of those of these tables that exist there.
    pub async fn uuid_map(&self, database: &str, tables: &[&str]) -> Result<Vec<BTreeMap<String, Uuid>>> {
        let names = tables.iter().map(|t| literal(t)).collect::<Vec<_>>().join(", ");
        let statement = format!(
            "SELECT name, uuid FROM system.tables WHERE database = {} AND name IN ({names})",
            literal(database)
        );
        try_join_all(self.members.iter().map(|member| async {
            let rows = member.rows(&statement).await?;
            rows.into_iter()
                .map(|row| match row.as_slice() {
                    [name, uuid] => Ok((name.clone(), uuid.parse().context("UUID of a table")?)),
                    other => Err(crate::error::Error::other("row of system.tables", format!("{other:?}"))),
                })
                .collect()
        }))
        .await
    }

    /// `count()` on each member.
    pub async fn counts(&self, database: &str, table: &str) -> Result<Vec<u64>> {
        let statement = format!("SELECT count() FROM {database}.{table}");
        try_join_all(self.members.iter().map(|member| async {
            member.sql(&statement).await?.trim().parse().context(format!("count of {database}.{table}"))
        }))
        .await
    }
}
