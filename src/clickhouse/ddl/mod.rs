//! Runs ON CLUSTER statements. `send.rs` sends each once, and `evidence/` reads what became of them. Section D of the protocol.

pub(super) mod evidence;
pub(crate) mod local;
pub(super) mod partitions;
mod send;

use super::transport::connection::Connection;
use super::transport::permit::Clock;
use evidence::keeper::KeeperQueue;
use evidence::{Entries, EvidenceReader, database_log};
use parking_lot::Mutex;
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::driver::ports::{Ddl, Order, SendOutcome};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::database::{DatabaseAsk, LogEntries};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

pub use send::BootstrapOutcome;

/// Idle replicas need about this long for a statement.
const FIRST_POLL: Duration = Duration::from_millis(10);
const POLL_MAX: Duration = Duration::from_millis(500);

/// The distributed DDL behind a connection.
#[derive(Clone)]
pub struct DistributedDdl {
    connection: Arc<Connection>,
    clock: Clock,
    scans: Arc<AtomicU64>,
    keeper: Option<Arc<KeeperQueue>>,
    /// The statements that were sent without a wait, and until when the next scan for each of them waits instead.
    running: Arc<Mutex<Vec<(CorrelationToken, Instant)>>>,
    /// P-6: the replicas of the control database, if that is `Replicated`.
    control_replicas: Option<Inventory>,
}

impl fmt::Debug for DistributedDdl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DistributedDdl").field("connection", &self.connection).finish_non_exhaustive()
    }
}

impl DistributedDdl {
    /// Sends over this connection; the clock is asked right before a statement is written.
    pub fn new(connection: Arc<Connection>, clock: Clock) -> Self {
        Self {
            connection,
            clock,
            scans: Arc::default(),
            keeper: None,
            running: Arc::default(),
            control_replicas: None,
        }
    }

    /// P-6: with the replicas of a `Replicated` control database, statements about that database go through its log.
    pub(crate) fn with_control_replicas(self, control_replicas: Option<Inventory>) -> Self {
        Self { control_replicas, ..self }
    }

    /// The cluster in statements about the control database.
    pub(crate) fn control_cluster(&self) -> &str {
        if self.control_replicas.is_some() { "" } else { self.connection.cluster() }
    }

    /// The rows of a statement about the control database.
    pub(crate) async fn control_entry(&self, token: &CorrelationToken) -> Result<Vec<QueueRow>, ReadFailure> {
        let tokens = vec![token.clone()];
        match &self.control_replicas {
            Some(replicas) => {
                self.logged(self.connection.control_database(), LogEntries::WithTokens(tokens), replicas)
                    .await
            }
            None => self.scan(self.connection.cluster(), &tokens).await,
        }
    }

    /// P-6: the rows of these entries in a database's log. A database that is not `Replicated` has none.
    pub(crate) async fn logged(
        &self,
        database: &str,
        entries: LogEntries,
        inventory: &Inventory,
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        let answer = database_log::read(&self.connection, &DatabaseAsk::new(database, entries)).await;
        // A replica that did not answer may be the only one that knows where the log is.
        answer.failures.first().map_or_else(|| answer.rows(inventory), |(_, failure)| Err(*failure))
    }

    /// N-8: reads evidence through `system.zookeeper` where that is proven to work.
    #[must_use]
    pub fn through(self, keeper: Arc<KeeperQueue>) -> Self {
        Self { keeper: Some(keeper), ..self }
    }

    /// Reads of the queue so far, from either source and over all clones.
    pub fn scans(&self) -> u64 {
        self.scans.load(Ordering::Relaxed)
    }

    /// B-6: the rows of every entry that has a token of the operator.
    pub async fn all_ours(&self) -> Result<Vec<QueueRow>, ReadFailure> {
        self.evidence().entries(self.connection.cluster(), Entries::All).await
    }

    /// B-6: the rows of every entry that creates a control table.
    pub async fn bootstraps(&self) -> Result<Vec<QueueRow>, ReadFailure> {
        match &self.control_replicas {
            Some(replicas) => {
                self.logged(self.connection.control_database(), LogEntries::Ours, replicas).await
            }
            None => self.evidence().entries(self.connection.cluster(), Entries::Bootstraps).await,
        }
    }

    fn evidence(&self) -> EvidenceReader<'_> {
        EvidenceReader::new(&self.connection).counted(&self.scans).through(self.keeper.as_deref())
    }
}

impl Ddl for DistributedDdl {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        // C-6: an order that differs from its permit is a bug of the caller. Neither statement is sent.
        if !permit.allows(&order.statement) {
            return (SendOutcome::NotSent(permit), None);
        }
        self.send_permitted(permit).await
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        self.send_each(permits).await
    }

    async fn scan_on(
        &self,
        server: &ServerUuid,
        cluster: &str,
        tokens: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        self.evidence().entries_on(server, cluster, Entries::WithTokens(tokens)).await
    }

    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        if tokens.is_empty() {
            return Ok(Vec::new());
        }
        let awaited = Vec::from_iter(self.running.lock().extract_if(.., |(token, _)| tokens.contains(token)));
        let mut pause = if awaited.is_empty() { Duration::ZERO } else { FIRST_POLL };
        loop {
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            let asked = Instant::now();
            let rows = self.evidence().entries(cluster, Entries::WithTokens(tokens)).await?;
            let is_running = |(token, until): &(CorrelationToken, Instant)| {
                let mut own = rows.iter().filter(|row| row.token == token.as_str());
                asked < *until && own.any(|row| matches!(row.status.as_deref(), Some("Inactive" | "Active")))
            };
            if !awaited.iter().any(is_running) {
                return Ok(rows);
            }
            // The polls leave a slow server at least half of its time.
            pause = (2 * pause).min(POLL_MAX).max(asked.elapsed());
        }
    }

    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.evidence().backlog(cluster).await.map_err(|(_, failure)| failure)
    }
}
