//! What `doctor` asks beyond a probe: the user's rights on each replica, and what is unfinished in the DDL queue.

use super::prefixes;
use super::preflight::{SELECT_SYSTEM, SHOW_GRANTS, failed, grant};
use crate::clickhouse::control_table::ControlTableDefinition;
use crate::clickhouse::ddl::evidence::EvidenceReader;
use crate::clickhouse::rows::{ColumnRow, DefinitionRow, GrantRow, Read};
use crate::clickhouse::sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::ask::From;
use crate::clickhouse::transport::connection::Connection;
use futures::future::join_all;
use futures::join;
use publication_protocol::admission::preflight::server_settings::Settings;
use publication_protocol::admission::preflight::{FailedRead, Grant};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// What was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkup {
    /// The user's own rights, by the server that told them.
    pub grants: Vec<Result<(ServerUuid, Vec<Grant>), FailedRead>>,
    /// One scan of the queue.
    pub backlog: Result<Vec<Backlog>, FailedRead>,
}

/// Reads only.
pub async fn checkup(connection: &Connection) -> Checkup {
    let grants = join_all(connection.endpoints().iter().map(|endpoint| own_grants(connection, endpoint)));
    let evidence = EvidenceReader::new(connection);
    let (grants, backlog) = join!(grants, evidence.backlog(connection.cluster()));
    let needs = SELECT_SYSTEM;
    let backlog = backlog.map_err(|(endpoint, failure)| FailedRead { endpoint, failure, needs });
    Checkup { grants, backlog }
}

/// The tables of the control database on one server, each with its Keeper path if it is a KeeperMap table.
pub(crate) async fn keeper_paths(
    connection: &Connection,
    endpoint: &Endpoint,
    server: &ServerUuid,
) -> Result<BTreeMap<String, Option<String>>, ReadFailure> {
    let tables = sql::definitions_in(connection.control_database());
    let rows = From::Server(endpoint, server).rows::<DefinitionRow>(connection, &tables).await?;
    let path = |row: DefinitionRow| {
        (row.name, ControlTableDefinition::read(&row.database, &row.create_table_query).keeper_root)
    };
    Ok(rows.into_iter().map(path).collect())
}

/// [`sql::survey::replicas`]
#[derive(clickhouse::Row, serde::Deserialize)]
pub(crate) struct ReplicaRow {
    pub(crate) server: String,
    pub(crate) db: String,
    pub(crate) name: String,
    pub(crate) path: String,
    pub(crate) read_only: u8,
}

impl Read for ReplicaRow {
    const OF: &'static str = "system.replicas";
}

/// Of the servers that answer.
pub(crate) async fn replicas(connection: &Connection) -> Vec<ReplicaRow> {
    let read = sql::survey::replicas().here();
    let (rows, _) = connection.at_each(|endpoint| connection.read_any::<ReplicaRow>(endpoint, &read)).await;
    rows.into_iter().flatten().collect()
}

/// What the servers that answer show without a definition, and whether each is a view of the server itself.
pub(crate) async fn empty_definitions(connection: &Connection) -> Vec<(TableName, bool)> {
    let reads = &[sql::empty_definitions()];
    let read = |endpoint| async move { Stack::read(connection, endpoint, reads).await?.rows::<(_, _, u8)>() };
    let (rows, _) = connection.at_each(read).await;
    let named = |(database, table, is_built_in)| (TableName { database, table }, is_built_in != 0);
    rows.into_iter().flatten().map(named).collect()
}

/// The settings that decide what a definition means, of each server that answers.
pub(crate) async fn server_settings(connection: &Connection) -> BTreeMap<ServerUuid, Settings> {
    let reads = &[sql::server_settings::all()];
    let read = |endpoint| async move {
        let mut stack = Stack::read(connection, endpoint, reads).await?;
        Ok::<_, ReadFailure>((stack.server.clone(), Settings::from_iter(stack.rows::<(String, String)>()?)))
    };
    connection.at_each(read).await.0.into_iter().collect()
}

pub(in crate::clickhouse) async fn own_grants(
    connection: &Connection,
    endpoint: &Endpoint,
) -> Result<(ServerUuid, Vec<Grant>), FailedRead> {
    let identified = connection.identify(endpoint).await;
    let (server, _) = identified.map_err(|failure| failed(endpoint, failure, SELECT_SYSTEM))?;
    let from = From::Server(endpoint, &server);
    let column = sql::system_column("grants", "is_wildcard");
    let known = from.rows::<ColumnRow>(connection, &column).await;
    let wildcards = !known.map_err(|failure| failed(endpoint, failure, SELECT_SYSTEM))?.is_empty();
    let rows = from.rows::<GrantRow>(connection, &sql::own_grants(wildcards)).await;
    let rows = rows.map_err(|failure| failed(endpoint, failure, SHOW_GRANTS))?;
    let mut grants: Vec<Grant> = rows.into_iter().map(grant).collect();
    let marked = prefixes::mark(connection, endpoint, &mut grants, |_| !wildcards).await;
    marked.map_err(|failure| failed(endpoint, failure, SHOW_GRANTS))?;
    Ok((server, grants))
}
