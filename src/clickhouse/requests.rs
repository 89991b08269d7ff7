//! W: the request tables as one replica has them. Every write is strict, so it never undoes what a client wrote meanwhile.

use super::control_table::ControlTableDefinition;
use super::rows::Read;
use super::sql::{Sql, requests as sql};
use super::transport::connection::Connection;
use super::transport::error::read_failure;
use super::transport::{Answer, Endpoint, settings};
use clickhouse::Row;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::canonical::Digest;
use serde::Deserialize;
use std::sync::Arc;

pub(crate) use super::sql::requests::{Reply, RequestRow};

/// So many of the longest ids fit ClickHouse's default `max_query_size`.
const ROWS_PER_WRITE: usize = 400;

impl Read for RequestRow {
    const OF: &'static str = "a request table";
}

impl RequestRow {
    /// The id for people.
    pub(crate) fn id(&self) -> String {
        String::from_utf8_lossy(&unhex(&self.key)).into_owned()
    }

    pub(crate) fn shows(&self, reply: &Reply) -> bool {
        Digest::of_bytes(reply.columns().join("\n").as_bytes()).to_string() == self.reply_digest
    }
}

#[derive(Row, Deserialize)]
struct Bytes {
    digits: String,
}

impl Read for Bytes {
    const OF: &'static str = "a request table";
}

fn unhex(digits: &str) -> Vec<u8> {
    let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    (0..digits.len()).step_by(2).filter_map(byte).collect()
}

/// One replica.
#[derive(Debug, Clone)]
pub(crate) struct RequestTables {
    connection: Arc<Connection>,
    pub(crate) endpoint: Endpoint,
}

impl RequestTables {
    /// Of the replica at this index.
    pub(crate) fn at(connection: Connection, replica: usize) -> Option<Self> {
        let endpoint = connection.endpoints().get(replica)?.clone();
        Some(Self { connection: Arc::new(connection.for_a_pass()), endpoint })
    }

    fn name(&self, table: &str) -> TableName {
        TableName { database: self.connection.control_database().to_owned(), table: table.to_owned() }
    }

    async fn bytes(&self, sql: &Sql) -> Result<Option<Vec<u8>>, ReadFailure> {
        let rows: Vec<Bytes> = self.connection.read_any(&self.endpoint, sql).await?;
        Ok(rows.first().map(|row| unhex(&row.digits)))
    }

    async fn write(&self, sql: &Sql) -> Result<(), ReadFailure> {
        let timeouts = self.connection.timeouts();
        let mut settings = settings::mutation(format!("chpub1-request-{:032x}", rand::random::<u128>()));
        settings.extend(settings::awaited(timeouts.ddl_wait));
        match self.connection.one_shot(&self.endpoint, sql, settings, timeouts.mutation, None).await.0.answer
        {
            Answer::Done { .. } => Ok(()),
            Answer::Exception(error) => Err(read_failure(error)),
            Answer::NotSent | Answer::Broken => Err(ReadFailure::Unavailable),
        }
    }

    /// Whether the table is a KeeperMap table with this path. `None` if the replica has no such table.
    pub(crate) async fn has_path(&self, table: &str, path: &str) -> Result<Option<bool>, ReadFailure> {
        let definition = self.bytes(&sql::definition(&self.name(table))).await?;
        let path_of =
            |text: &[u8]| ControlTableDefinition::read("", &String::from_utf8_lossy(text)).keeper_root;
        Ok(definition.map(|text| path_of(&text).as_deref() == Some(path)))
    }

    /// Whether the replica has this table, in any database.
    pub(crate) async fn has_table(&self, database: &str, table: &str) -> Result<bool, ReadFailure> {
        let name = TableName { database: database.to_owned(), table: table.to_owned() };
        Ok(self.bytes(&sql::definition(&name)).await?.is_some())
    }

    pub(crate) async fn create(&self, table: &str, path: &str) -> Result<(), ReadFailure> {
        self.write(&sql::create(&self.name(table), path)).await
    }

    /// Uses each privilege on no row, so that nothing is published that could not be answered.
    pub(crate) async fn try_out(&self, table: &str) -> Result<(), ReadFailure> {
        let (name, none) = (self.name(table), RequestRow::default());
        self.bytes(&sql::spec(&name, &none)).await?;
        self.write(&sql::reply(&name, &none, &Reply::default())).await?;
        self.write(&sql::expire(&name, &[])).await
    }

    /// W-5: one query for all tables.
    pub(crate) async fn rows(
        &self,
        tables: &[String],
        finished_too: bool,
    ) -> Result<Vec<RequestRow>, ReadFailure> {
        let names: Vec<TableName> = tables.iter().map(|table| self.name(table)).collect();
        self.connection.read_any(&self.endpoint, &sql::rows(&names, finished_too)).await
    }

    /// `None` if the row has another spec by now.
    pub(crate) async fn spec(&self, row: &RequestRow) -> Result<Option<Vec<u8>>, ReadFailure> {
        self.bytes(&sql::spec(&self.name(&row.table), row)).await
    }

    /// Only the next read tells whether the row was changed.
    pub(crate) async fn reply(&self, row: &RequestRow, reply: &Reply) -> Result<(), ReadFailure> {
        self.write(&sql::reply(&self.name(&row.table), row, reply)).await
    }

    /// Sets `answered` of open rows that have an answer.
    pub(crate) async fn renew(&self, table: &str, rows: &[&RequestRow]) -> Result<(), ReadFailure> {
        for rows in rows.chunks(ROWS_PER_WRITE) {
            self.write(&sql::renew(&self.name(table), rows)).await?;
        }
        Ok(())
    }

    /// Deletes finished rows.
    pub(crate) async fn expire(&self, table: &str, rows: &[&RequestRow]) -> Result<(), ReadFailure> {
        for rows in rows.chunks(ROWS_PER_WRITE) {
            self.write(&sql::expire(&self.name(table), rows)).await?;
        }
        Ok(())
    }
}
