//! Reads every place in which a server keeps rows, in all databases, if a shard has the weight 0 (Y-14).

use super::checkup::own_grants;
use crate::clickhouse::sql::holdings as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use futures::future::try_join_all;
use publication_protocol::admission::preflight::grants::sees_every_table;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use std::collections::BTreeMap;

/// What one server keeps.
pub(crate) struct Holdings {
    pub label: String,
    /// The cluster, as this server sees it.
    pub members: Vec<Member>,
    pub held: Vec<(TableName, Held)>,
    /// The Keeper paths of its replicas that have fetched all rows.
    pub current_paths: Vec<String>,
}

pub(crate) struct Member {
    pub shard: u32,
    pub replica: u32,
    pub weight: u32,
    pub is_local: bool,
}

pub(crate) enum Held {
    /// The path is empty if the table is not replicated.
    Rows { keeper_path: String },
    /// The table or some of its parts are detached.
    Detached,
    /// A Distributed table has files to send in this folder.
    Queued { folder: String },
    /// Asynchronous inserts are not written yet.
    Waiting,
}

impl Holdings {
    pub(crate) fn is_in(&self, shard: u32) -> bool {
        self.members.iter().any(|it| it.is_local && it.shard == shard)
    }
}

/// It fails if a server does not answer, or may hide a table.
pub(crate) async fn holdings(connection: &Connection) -> Result<Vec<Holdings>, Finding> {
    let read = async |endpoint: &Endpoint| {
        of_server(connection, endpoint).await.map_err(|it| read_failure(endpoint.label(), it))
    };
    try_join_all(connection.endpoints().iter().map(read)).await
}

async fn of_server(connection: &Connection, endpoint: &Endpoint) -> Result<Holdings, ReadFailure> {
    let members =
        Stack::read(connection, endpoint, &[sql::members(connection.cluster())])
            .await?
            .rows::<(u32, u32, u32, u8)>()?;
    let member = |(shard, replica, weight, is_local): (u32, u32, u32, u8)| Member {
        shard,
        replica,
        weight,
        is_local: is_local != 0,
    };
    let members = Vec::from_iter(members.into_iter().map(member));
    let mut found =
        Holdings { label: endpoint.label().to_owned(), members, held: Vec::new(), current_paths: Vec::new() };
    if found.members.iter().all(|it| it.weight > 0) {
        return Ok(found);
    }
    if !sees_every_table(&own_grants(connection, endpoint).await.map_err(|it| it.failure)?.1) {
        return Err(ReadFailure::AccessDenied);
    }
    let reads = [
        sql::replicas(),
        sql::with_rows(),
        sql::queues(),
        sql::detached_parts(),
        sql::detached_tables(),
        sql::waiting(),
    ];
    let mut stack = Stack::read(connection, endpoint, &reads).await?;
    let mut paths = BTreeMap::new();
    for (database, table, path, is_current) in stack.rows::<(String, String, String, u8)>()? {
        found.current_paths.extend((is_current != 0).then(|| path.clone()));
        paths.insert(TableName { database, table }, path);
    }
    for (database, table) in stack.rows()? {
        let name = TableName { database, table };
        let keeper_path = paths.remove(&name).unwrap_or_default();
        found.held.push((name, Held::Rows { keeper_path }));
    }
    found.held.extend(
        stack
            .rows()?
            .into_iter()
            .map(|(database, table, folder)| (TableName { database, table }, Held::Queued { folder })),
    );
    for held in [|| Held::Detached, || Held::Detached, || Held::Waiting] {
        found.held.extend(
            stack.rows()?.into_iter().map(|(database, table)| (TableName { database, table }, held())),
        );
    }
    Ok(found)
}
