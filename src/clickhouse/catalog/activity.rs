//! N-2, N-3: reads the writes in flight, with one query for each member. Rows only: the protocol judges.

use crate::clickhouse::rows::{Attributed, Read};
use crate::clickhouse::sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use clickhouse::Row;
use futures::future::join_all;
use publication_protocol::activity::{ActivityAnswer, Forwarder, MemberActivity, QueuedInsert, RunningQuery};
use publication_protocol::ports::ReadFailure;
use publication_protocol::sqltext::TableName;
use serde::Deserialize;

/// Database and table.
type Name = (String, String);

/// [`sql::activity`]
#[derive(Row, Deserialize)]
struct ActivityRow {
    server: String,
    #[serde(rename = "version")]
    _version: String,
    queries: Vec<(String, String, String, String, String)>,
    queued: Vec<(String, String, String)>,
    holding: Vec<Name>,
    forwarders: Vec<(String, String, String)>,
    triggers: Vec<(String, String, Vec<Name>)>,
    written: Vec<Name>,
    permissions: Vec<(String, String, String)>,
}

impl Read for ActivityRow {
    const OF: &'static str = "the list of running writes";
}

impl Attributed for ActivityRow {
    fn server(&self) -> &str {
        &self.server
    }
}

/// Each member at its own endpoint: through another member, rights and settings may be those of another user.
pub(in crate::clickhouse) async fn read(connection: &Connection) -> ActivityAnswer {
    let endpoints = connection.endpoints();
    let found = join_all(endpoints.iter().map(|endpoint| one(connection, endpoint))).await;
    let mut answer = ActivityAnswer::default();
    for (endpoint, found) in endpoints.iter().zip(found) {
        match found {
            Ok(member) => answer.members.push(member),
            Err(failure) => answer.failures.push((endpoint.label().to_owned(), failure)),
        }
    }
    answer
}

async fn one(connection: &Connection, endpoint: &Endpoint) -> Result<MemberActivity, ReadFailure> {
    let (server, rows) = connection.read::<ActivityRow>(endpoint, &sql::activity().here()).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let mut its = MemberActivity::idle(server);
    for (id, user, database, head, function) in row.queries {
        its.queries.push(RunningQuery { id, user, database, head, function });
    }
    for (database, table, id) in row.queued {
        its.queued.push(QueuedInsert { table: TableName { database, table }, id });
    }
    for (database, table, clause) in row.forwarders {
        its.forwarders.push(Forwarder { name: TableName { database, table }, clause });
    }
    for (database, table, views) in row.triggers {
        let source = TableName { database, table };
        its.triggers.extend(views.into_iter().map(|view| (source.clone(), named(view))));
    }
    its.holding = row.holding.into_iter().map(named).collect();
    its.just_written = row.written.into_iter().map(named).collect();
    its.settings = row.permissions.into_iter().map(|(_, name, value)| (name, value)).collect();
    Ok(its)
}

fn named((database, table): Name) -> TableName {
    TableName { database, table }
}
