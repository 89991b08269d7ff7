//! Y: reads the tables of a rebuild on each server. Rows only: the protocol judges.

use super::parts::{PartRows, forget_unused};
use crate::clickhouse::sql::rebuild as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use futures::future::join_all;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::parts::FailingMutation;
use publication_protocol::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;
use std::time::Duration;

const HURRIED: Duration = Duration::from_secs(3);

pub(in crate::clickhouse) async fn snapshot(connection: &Connection, ask: &SnapshotRequest) -> TableSnapshot {
    let limit = if ask.hurried { HURRIED } else { Duration::MAX };
    let bounded = |endpoint| async move {
        let found = tokio::time::timeout(limit, one(connection, endpoint, ask)).await;
        found.unwrap_or(Err(ReadFailure::NoAnswer(Silence::TimedOut)))
    };
    let (servers, failures) = connection.at_each(bounded).await;
    if !ask.parts_of.is_empty() {
        forget_unused();
    }
    TableSnapshot { servers, failures }
}

/// The rows of each running statement of a rebuild by its id, on the servers that answer soon.
pub(in crate::clickhouse) async fn running(
    connection: &Connection,
    target: &TableName,
) -> BTreeMap<ServerUuid, BTreeMap<String, u64>> {
    let reads = &[sql::running(target)];
    let one = |endpoint| async move {
        let mut stack =
            tokio::time::timeout(HURRIED, Stack::read(connection, endpoint, reads)).await.ok()?.ok()?;
        let (_, running): (u64, Vec<(String, u64)>) = stack.rows().ok()?.pop()?;
        Some((stack.server, BTreeMap::from_iter(running)))
    };
    join_all(connection.endpoints().iter().map(one)).await.into_iter().flatten().collect()
}

async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &SnapshotRequest,
) -> Result<Server, ReadFailure> {
    let reads = sql::snapshot(ask);
    let (mut stack, parts) = if ask.parts_of.is_empty() {
        (Stack::read(connection, endpoint, &reads).await?, PartRows::default())
    } else {
        Stack::read_with(connection, endpoint, &reads).await?
    };
    if parts.is_malformed {
        return Err(ReadFailure::Malformed);
    }
    let (now_ms, running): (u64, Vec<(String, u64)>) = stack.rows()?.pop().ok_or(ReadFailure::Malformed)?;
    let running = running.into_iter().collect();
    let tables: Vec<(String, String, String, String, String, String)> = stack.rows()?;
    let replicated: Vec<(String,)> = stack.rows()?;
    let paths: Vec<(String, String, String)> = stack.rows()?;
    // The read of the parts has left no rows here.
    stack.rows::<()>()?;
    let mutations = stack.rows::<(String, String, u8, u64, (String, u32))>()?;
    let detached: Vec<(String, String, String)> = stack.rows()?;
    let table = |(database, name, uuid, engine, engine_full, create_query): (String, String, _, _, _, _)| {
        let is_own = |of: &String, table: &String| *of == database && *table == name;
        let mutations = mutations.iter().find(|(of, table, ..)| is_own(of, table));
        let of_table = |rows: &[(String, String, String)]| {
            rows.iter().find(|(of, table, _)| is_own(of, table)).map(|(.., text)| text.clone())
        };
        let name = TableName { database: database.clone(), table: name.clone() };
        let mut table = Table { name, uuid, engine, engine_full, create_query, ..Table::default() };
        table.keeper_path = of_table(&paths);
        table.in_replicated_database = replicated.iter().any(|it| it.0 == database);
        table.detached_partition = of_table(&detached);
        if let Some((_, _, all_done, foreign, (id, code))) = mutations {
            table.parts.mutating = *all_done == 0;
            table.parts.foreign_mutation = *foreign;
            table.parts.failing_mutation =
                (!id.is_empty()).then(|| FailingMutation { id: id.clone(), code: *code });
        }
        table.parts.last_mutation = table.parts.foreign_mutation;
        table.parts.add_all(parts.of(&table.name));
        table
    };
    let (label, tables) = (endpoint.label().to_owned(), tables.into_iter().map(table).collect());
    Ok(Server { uuid: stack.server, label, version: stack.version, now_ms, tables, running })
}
