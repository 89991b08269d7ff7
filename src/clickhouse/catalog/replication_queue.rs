//! Reads the errors with which the replicas' replication queues keep failing (B-8).

use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::Sql;
use crate::clickhouse::sql::replication_queue::errors;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::replication_queue::QueueError;
use publication_protocol::sql::parse::TableName;

rows! {
    QueueErrorRow of "system.replication_queue" {
        db: String,
        name: String,
        code: u32,
    }
}

/// Gives those of one table, or of all. A replica that cannot be read is left out.
pub(crate) async fn queue_errors(connection: &Connection, table: Option<&TableName>) -> Vec<QueueError> {
    let sql = errors(table).here();
    connection.at_each(|endpoint| one(connection, endpoint, &sql)).await.0.concat()
}

async fn one(
    connection: &Connection,
    endpoint: &Endpoint,
    sql: &Sql,
) -> Result<Vec<QueueError>, ReadFailure> {
    let rows = connection.read_any::<QueueErrorRow>(endpoint, sql).await?;
    let error = |QueueErrorRow { db: database, name: table, code, .. }| {
        QueueError::new(endpoint.label().to_owned(), TableName { database, table }, code)
    };
    Ok(rows.into_iter().map(error).collect())
}
