//! P-6: DDL evidence from the log of a `Replicated` database, through `system.zookeeper`. This only fetches nodes:
//! [`publication_protocol::observation::database`] says what they prove.

use super::another_server_may_answer;
use crate::clickhouse::rows::{DatabaseDefinitionRow, KeeperNodeRow, LogEntryRow, NameRow};
use crate::clickhouse::sql::database as sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::ask::From;
use crate::clickhouse::transport::connection::Connection;
use futures::future::join_all;
use publication_protocol::observation::database::{
    DatabaseAnswer, DatabaseAsk, DatabaseLog, DatabaseReplica, DatabaseRow, LocalDatabase, LogEntries,
    LogEntry,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// Asks every replica what it has under the name, and then one of them for the nodes in Keeper.
pub(in crate::clickhouse) async fn read(connection: &Connection, ask: &DatabaseAsk) -> DatabaseAnswer {
    let endpoints = connection.endpoints();
    let found = join_all(endpoints.iter().map(|endpoint| local(connection, endpoint, &ask.database))).await;
    let (mut answer, mut readers) = (DatabaseAnswer::unreadable(), Vec::new());
    for (endpoint, found) in endpoints.iter().zip(found) {
        match found {
            Ok((server, local)) => {
                readers.push((endpoint, server.clone()));
                answer.replicas.push((server, local));
            }
            Err(failure) => {
                answer.log = Err(failure);
                answer.failures.push((endpoint.label().to_owned(), failure));
            }
        }
    }
    readers.retain(|(_, server)| ask.server.as_ref().is_none_or(|wanted| wanted == server));
    for (endpoint, server) in &readers {
        answer.log = match ask.path(&answer.replicas) {
            Some(path) => log(connection, From::Server(endpoint, server), path, &ask.entries).await,
            None => Ok(DatabaseLog::default()),
        };
        if !answer.log.as_ref().is_err_and(|failure| another_server_may_answer(*failure)) {
            break;
        }
    }
    answer
}

async fn local(
    connection: &Connection,
    endpoint: &Endpoint,
    database: &str,
) -> Result<(ServerUuid, LocalDatabase), ReadFailure> {
    let (server, rows) =
        connection.read::<DatabaseDefinitionRow>(endpoint, &sql::definition(database).here()).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let (name, macros) = (database.to_owned(), row.macros.into_iter().collect());
    let row = DatabaseRow { name, uuid: row.uuid, engine_full: row.engine_full, macros };
    let local = LocalDatabase::of(&server, &row);
    Ok((server, local))
}

/// The pointers are read before the entries: an entry that a pointer has passed and that is missing was really trimmed.
async fn log(
    connection: &Connection,
    from: From<'_>,
    path: &str,
    which: &LogEntries,
) -> Result<DatabaseLog, ReadFailure> {
    let replicas = replicas(path, &from.rows(connection, &sql::replicas(path)).await?);
    let mut log = DatabaseLog { keeper_path: path.to_owned(), replicas, entries: Vec::new() };
    let query = match which {
        LogEntries::WithTokens(tokens) if tokens.is_empty() => return Ok(log),
        LogEntries::WithTokens(tokens) => sql::entries_with(path, tokens),
        LogEntries::Ours => sql::all_own_entries(path),
        LogEntries::Unfinished => {
            sql::entries_after(path, log.replicas.iter().map(|replica| replica.pointer).min().unwrap_or(0))
        }
    };
    let entries: Vec<LogEntryRow> = from.rows(connection, &query).await?;
    if !entries.is_empty() {
        let names: Vec<&str> = entries.iter().map(|entry| entry.name.as_str()).collect();
        let children: Vec<KeeperNodeRow> = from.rows(connection, &sql::children(path, &names)).await?;
        log.entries = entries.into_iter().map(|row| entry(path, row, &children)).collect();
    }
    Ok(log)
}

fn replicas(path: &str, nodes: &[KeeperNodeRow]) -> Vec<DatabaseReplica> {
    let parent = format!("{path}/replicas");
    let replica = |node: &KeeperNodeRow| {
        let own = format!("{parent}/{}", node.name);
        let value = |name: &str| {
            nodes.iter().find(|child| child.path == own && child.name == name).map(|child| &child.value)
        };
        DatabaseReplica {
            name: node.name.clone(),
            host_id: node.value.clone(),
            pointer: value("log_ptr").and_then(|pointer| pointer.parse().ok()).unwrap_or(0),
            active: value("active").cloned(),
        }
    };
    let mut replicas: Vec<_> = nodes.iter().filter(|node| node.path == parent).map(replica).collect();
    replicas.sort_by(|a, b| a.name.cmp(&b.name));
    replicas
}

fn entry(path: &str, row: LogEntryRow, nodes: &[KeeperNodeRow]) -> LogEntry {
    let below = |parent: String| -> BTreeSet<String> {
        nodes.iter().filter(|node| node.path == parent).map(|node| node.name.clone()).collect()
    };
    LogEntry {
        children: below(format!("{path}/log/{}", row.name)),
        running: below(format!("{path}/log/{}/active", row.name)),
        name: row.name,
        token: row.token,
        query: row.query,
        age_s: row.age_s,
        child_count: row.child_count,
    }
}

/// The `Replicated` databases of every replica that answers.
pub(in crate::clickhouse) async fn names(connection: &Connection) -> BTreeSet<String> {
    let query = sql::names().here();
    let each = connection.endpoints().iter().map(|endpoint| connection.read_any::<NameRow>(endpoint, &query));
    join_all(each).await.into_iter().flatten().flatten().map(|row| row.name).collect()
}
