//! J-3: whether a statement still runs somewhere.

use crate::clickhouse::rows::RunningRow;
use crate::clickhouse::sql;
use crate::clickhouse::transport::connection::Connection;
use futures::future::try_join_all;
use publication_protocol::driver::ports::Processes;
use std::sync::Arc;

/// The replicas' process lists behind a connection.
#[derive(Debug, Clone)]
pub struct ReplicaProcesses {
    connection: Arc<Connection>,
}

impl ReplicaProcesses {
    /// Reads over this connection.
    pub fn new(connection: Arc<Connection>) -> Self {
        Self { connection }
    }
}

impl Processes for ReplicaProcesses {
    async fn running(&self, query_ids: &[String]) -> Option<bool> {
        let query = sql::running(query_ids).here();
        let reads = self.connection.endpoints().iter().map(|e| self.connection.read::<RunningRow>(e, &query));
        // One replica that cannot say is enough not to know.
        let answers = try_join_all(reads).await.ok()?;
        Some(answers.iter().flat_map(|(_, rows)| rows).any(|row| row.running > 0))
    }
}

impl Processes for super::ReplicaCatalog {
    async fn running(&self, query_ids: &[String]) -> Option<bool> {
        ReplicaProcesses::new(Arc::clone(&self.connection)).running(query_ids).await
    }
}
