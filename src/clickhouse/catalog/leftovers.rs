//! lists the tables that are named like candidates, and those that requests from SQL name.

use crate::clickhouse::rows::{NameRow, Read, rows};
use crate::clickhouse::sql::{Sql, leftovers as sql};
use crate::clickhouse::transport::connection::Connection;
use clickhouse::{RowOwned, RowRead};
use futures::future::try_join_all;
use publication_protocol::admission::leftover::Leftover;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use std::collections::{BTreeMap, BTreeSet};

rows! {
    /// [`sql::tables`]
    LeftoverRow of "system.parts" {
        name: String,
        id: String,
        size: u64,
        age: u64,
        idle: u64,
    }
    /// [`sql::retired`]
    RetiredRow of "system.tables" {
        database: String,
        name: String,
        id: String,
    }
}

/// By name. A table is as young as its youngest replica.
pub(crate) async fn list(
    connection: &Connection,
    cluster: &str,
    database: &str,
) -> Result<Vec<Leftover>, Finding> {
    let mut found = BTreeMap::new();
    for row in everywhere::<LeftoverRow>(connection, &sql::tables(database).here()).await? {
        let Some(names) = Leftover::names_of(cluster, database, &row.name) else { continue };
        let new = Leftover {
            names,
            uuids: BTreeSet::new(),
            bytes: 0,
            age_seconds: row.age,
            idle_seconds: row.idle,
        };
        let table = found.entry(row.name).or_insert(new);
        table.uuids.insert(row.id);
        table.bytes += row.size;
        table.age_seconds = table.age_seconds.min(row.age);
        table.idle_seconds = table.idle_seconds.min(row.idle);
    }
    Ok(found.into_values().collect())
}

/// Every replica is asked, because one may read an older state from Keeper.
pub(crate) async fn requested(connection: &Connection, table: &str) -> Result<BTreeSet<String>, Finding> {
    let name = TableName { database: connection.control_database().to_owned(), table: table.to_owned() };
    let rows = everywhere::<NameRow>(connection, &sql::requested(&name)).await?;
    Ok(rows.into_iter().map(|row| row.name).collect())
}

/// The UUIDs that each database and name has on the replicas.
pub(crate) async fn retired(
    connection: &Connection,
) -> Result<BTreeMap<(String, String), BTreeSet<String>>, Finding> {
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for row in everywhere::<RetiredRow>(connection, &sql::retired().here()).await? {
        found.entry((row.database, row.name)).or_default().insert(row.id);
    }
    Ok(found)
}

async fn everywhere<T: RowOwned + RowRead + Read>(
    connection: &Connection,
    sql: &Sql,
) -> Result<Vec<T>, Finding> {
    let reads = connection.endpoints().iter().map(|endpoint| async move {
        connection
            .read_any::<T>(endpoint, sql)
            .await
            .map_err(|failure| read_failure(endpoint.label(), failure))
    });
    Ok(try_join_all(reads).await?.into_iter().flatten().collect())
}
