//! Reads system tables and query logs as the operator's user. A failure becomes a finding that names the server.

use crate::clickhouse::sql::rebuild::copies::configuration;
use crate::clickhouse::sql::rebuild::logged;
use crate::clickhouse::sql::{self, Inner};
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use futures::future::try_join_all;
use publication_protocol::admission::preflight::Definition;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::rebuild::variants::replicate::readers::Configuration;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::ServerUuid;
use serde::de::DeserializeOwned;
use std::sync::Arc;

pub(super) struct SystemTables {
    pub(super) connection: Arc<Connection>,
}

impl SystemTables {
    async fn stack(&self, endpoint: &Endpoint, reads: &[Inner]) -> Result<Stack, Finding> {
        let read = Stack::read(&self.connection, endpoint, reads).await;
        read.map_err(|failure| read_failure(endpoint.label(), failure))
    }

    pub(super) async fn rows<T: DeserializeOwned>(
        &self,
        endpoint: &Endpoint,
        read: Inner,
    ) -> Result<(ServerUuid, Vec<T>), Finding> {
        // The second read always has a row, which says who answers.
        let mut stack = self.stack(endpoint, &[read, sql::identity()]).await?;
        let rows = stack.rows().map_err(|failure| read_failure(endpoint.label(), failure))?;
        Ok((stack.server, rows))
    }

    pub(super) async fn endpoint(&self, server: &ServerUuid) -> Result<&Endpoint, Finding> {
        let found = self.connection.endpoint_of(server).await;
        found.ok_or_else(|| read_failure("a replica", ReadFailure::Unavailable))
    }

    /// The rows of one server.
    pub(super) async fn rows_of<T: DeserializeOwned>(
        &self,
        server: &ServerUuid,
        read: Inner,
    ) -> Result<Vec<T>, Finding> {
        Ok(self.rows(self.endpoint(server).await?, read).await?.1)
    }

    /// The rows of all servers together.
    pub(super) async fn rows_of_all<T: DeserializeOwned>(
        &self,
        read: impl Fn() -> Inner,
    ) -> Result<Vec<T>, Finding> {
        let reads = self.connection.endpoints().iter().map(|endpoint| self.rows(endpoint, read()));
        Ok(try_join_all(Vec::from_iter(reads)).await?.into_iter().flat_map(|(_, rows)| rows).collect())
    }

    pub(super) async fn configuration(
        &self,
        endpoint: &Endpoint,
    ) -> Result<(ServerUuid, Configuration), Finding> {
        let mut stack = self.stack(endpoint, &configuration()).await?;
        let unread = |failure| read_failure(endpoint.label(), failure);
        let mut found = Configuration { seats: stack.rows().map_err(unread)?, ..Configuration::default() };
        found.macros.extend(stack.rows::<(String, String)>().map_err(unread)?);
        found
            .plain_window
            .extend(stack.rows::<(String,)>().map_err(unread)?.into_iter().map(|(value,)| value));
        let definition = |(database, table, engine, create_query)| Definition {
            name: TableName { database, table },
            engine,
            create_query,
        };
        found.definitions.extend(stack.rows().map_err(unread)?.into_iter().map(definition));
        found.mirrors = stack.rows().map_err(unread)?;
        Ok((stack.server, found))
    }

    /// None if the server has no query log.
    pub(super) async fn logged_at<T: DeserializeOwned>(
        &self,
        endpoint: &Endpoint,
        read: Inner,
    ) -> Result<Option<Vec<T>>, Finding> {
        let failure = match self.rows(endpoint, read).await {
            Ok((_, rows)) => return Ok(Some(rows)),
            Err(failure) => failure,
        };
        let (_, logs) = self.rows::<(String,)>(endpoint, logged::has_query_log()).await?;
        if logs.is_empty() { Ok(None) } else { Err(failure) }
    }

    /// The same for each server.
    pub(super) async fn logged<T: DeserializeOwned>(
        &self,
        read: impl Fn() -> Inner,
    ) -> Result<Vec<Option<Vec<T>>>, Finding> {
        let reads = self.connection.endpoints().iter().map(|endpoint| self.logged_at(endpoint, read()));
        try_join_all(Vec::from_iter(reads)).await
    }
}
