//! Reads the results of ON CLUSTER statements from `system.zookeeper`. That costs a few dozen Keeper requests, however long the
//! DDL queue is. Rule N-8.
//!
//! This source only ever answers with ordinary entries that it has just read. A missing or unusual entry, and any refusal, is
//! left to `system.distributed_ddl_queue`.

mod index;
mod nodes;
#[cfg(test)]
mod tests;

use super::{Entries, EvidenceReader};
use crate::clickhouse::rows::NameRow;
use crate::clickhouse::sql::{self, Sql};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::sharing::SharedReads;
use futures::FutureExt;
use index::{Index, Reach};
use nodes::{NodeRow, Nodes};
use parking_lot::{Mutex, MutexGuard};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the system table is used after a probe has failed.
const PROBE_AGAIN: Duration = Duration::from_secs(600);

/// A read that would have to reach further lists the queue instead.
const DECADES_MAX: usize = 10;

/// A key is a token, and whether a statement was sent with it. The nodes are missing if Keeper's queue could not be followed.
static SHARED: SharedReads<(String, bool), Option<Nodes>> = SharedReads::new();

/// Why DDL evidence comes from the system table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unproven {
    /// The queue has no finished entry of the operator.
    NothingToCompare,
    /// No known Keeper path has the entry as the system table shows it.
    NotFound,
    /// A read failed.
    Unread(ReadFailure),
}

/// What one process knows of one cluster's queue. Its publications share it.
#[derive(Default)]
pub struct KeeperQueue {
    known: Mutex<Known>,
    /// Each statement that waits for its answer holds a clone.
    sending: Arc<()>,
}

#[derive(Default)]
struct Known {
    /// The queue's path, once a probe has shown that both sources agree.
    path: Option<String>,
    index: Option<Arc<Index>>,
    probed: Option<Instant>,
    /// The statements that this process has sent since the last read began. It only chooses which read to try first.
    unread: usize,
}

/// What a read of Keeper gave.
enum Found {
    Rows(Vec<QueueRow>),
    /// A token has no entry.
    Missing,
    Nothing,
}

impl fmt::Debug for KeeperQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeeperQueue").field("path", &self.known().path).finish_non_exhaustive()
    }
}

impl KeeperQueue {
    /// Whether the next probe would be made.
    pub(crate) fn needs_probe(&self) -> bool {
        let known = self.known();
        known.path.is_none() && known.probed.is_none_or(|at| at.elapsed() >= PROBE_AGAIN)
    }

    /// Compares both sources on the operator's newest finished entry. Returns the queue's path, which is used from now on.
    pub async fn probe(&self, connection: &Connection) -> Result<String, Unproven> {
        let (reader, cluster) = (EvidenceReader::new(connection), connection.cluster());
        let rows = reader.entries(cluster, Entries::All).await.map_err(Unproven::Unread)?;
        let mut last = Unproven::NotFound;
        for endpoint in connection.endpoints() {
            match self.compare(&At { reader: &reader, endpoint, cluster }, &rows).await {
                Err(why @ Unproven::Unread(failure)) if failure.is_silence() => last = why,
                result => return result,
            }
        }
        Err(last)
    }

    /// The rows for these tokens, from Keeper if it can give them. Otherwise from the system table, whose rows then serve as a
    /// probe if one is due.
    pub(super) async fn entries(
        &self,
        at: &At<'_>,
        tokens: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        let path = self.known().path.clone();
        let found = match &path {
            Some(path) => self.read(at, path, tokens).await,
            None => Ok(Found::Nothing),
        };
        let missing = match found {
            Ok(Found::Rows(rows)) => return Ok(rows),
            // Another server is a better hope than a second wait for this one.
            Err(failure @ ReadFailure::NoAnswer(Silence::TimedOut)) => return Err(failure),
            found => matches!(found, Ok(Found::Missing)),
        };
        let rows = at.reader.in_table(at.endpoint, at.cluster, Entries::WithTokens(tokens)).await?;
        // Unless the entry has only just arrived, the queue has moved.
        if let Some(path) = path.filter(|_| missing)
            && tokens.iter().all(|token| rows.iter().any(|row| row.token == token.as_str()))
            && matches!(self.read(at, &path, tokens).await, Ok(Found::Missing))
        {
            *self.known() = Known::default();
        }
        if self.needs_probe() {
            // Whatever the result, the system table has answered.
            let _ = self.compare(at, &rows).await;
        }
        Ok(rows)
    }

    /// Whether a read is cheap enough to wait for a statement by repeating it.
    pub(in crate::clickhouse) fn can_be_polled(&self) -> bool {
        self.known().path.is_some()
    }

    /// Notes that a statement is about to be sent. The caller keeps the result until the answer has come.
    pub(in crate::clickhouse) fn expect_entry(&self) -> Arc<()> {
        self.known().unread += 1;
        Arc::clone(&self.sending)
    }

    async fn read(&self, at: &At<'_>, path: &str, tokens: &[CorrelationToken]) -> Result<Found, ReadFailure> {
        let keys = tokens.iter().map(|token| (token.as_str().to_owned(), !token.is_unused())).collect();
        let read = |keys: BTreeSet<(String, bool)>| async move { self.follow(at, path, &keys).await }.boxed();
        let (_, nodes) = SHARED.read((at.reader.connection, at.endpoint), path, keys, read).await?;
        let wanted = Vec::from_iter(tokens.iter().map(CorrelationToken::as_str));
        let Some(rows) = Option::as_ref(&nodes).and_then(|nodes| nodes.rows(at.cluster, &wanted)) else {
            return Ok(Found::Nothing);
        };
        let is_there = |token: &CorrelationToken| {
            token.is_unused() || rows.iter().any(|row| row.token == token.as_str())
        };
        Ok(if tokens.iter().all(is_there) { Found::Rows(rows) } else { Found::Missing })
    }

    /// Reads on from the newest entry of the index, and lists the queue if that is not enough.
    async fn follow(
        &self,
        at: &At<'_>,
        path: &str,
        tokens: &BTreeSet<(String, bool)>,
    ) -> Result<(ServerUuid, Option<Nodes>), ReadFailure> {
        let wanted = Vec::from_iter(tokens.iter().map(|(token, _)| token.as_str()));
        let any_was_sent = tokens.iter().any(|(_, was_sent)| *was_sent);
        let (unread, sending) =
            (std::mem::take(&mut self.known().unread), Arc::strong_count(&self.sending) - 1);
        let decades = Reach::Decades((1 + (unread + sending) / 10).min(DECADES_MAX) as u64);
        // After a statement, the index is as new as the read before it. N-7 has had no such read.
        let is_alone = any_was_sent && unread <= 1 && sending == 0;
        let index = self.known().index.clone();
        for reach in is_alone.then_some(Reach::NextEntry).into_iter().chain([decades]) {
            if let Some(index) = &index
                && let found @ (_, Some(_)) = self.window(at, path, index, &wanted, reach).await?
            {
                return Ok(found);
            }
        }
        let (server, index) = at.index(path).await?;
        self.known().index.clone_from(&index);
        match index {
            Some(index) if any_was_sent => self.window(at, path, &index, &wanted, Reach::Decades(2)).await,
            // N-7 only asks whether the queue can be read.
            index => Ok((server, index.map(|_| Nodes::default()))),
        }
    }

    /// Reads every entry that can have one of the tokens, or returns `None` if the index is too old to tell.
    async fn window(
        &self,
        at: &At<'_>,
        path: &str,
        index: &Index,
        tokens: &[&str],
        reach: Reach,
    ) -> Result<(ServerUuid, Option<Nodes>), ReadFailure> {
        let query = if reach == Reach::NextEntry { sql::queue_entries } else { sql::queue_window };
        let (server, window) = at.nodes(&query(path, &index.to_read(tokens, reach), tokens)).await?;
        // Concurrent reads may store theirs in any order: each index is checked again by the read that uses it.
        let Some(next) = index.after(&window, reach) else { return Ok((server, None)) };
        self.known().index = Some(Arc::new(next));
        Ok((server, Some(window)))
    }

    /// The probe, on rows that the system table has given.
    async fn compare(&self, at: &At<'_>, rows: &[QueueRow]) -> Result<String, Unproven> {
        let open =
            rows.iter().filter(|row| row.status.as_deref() != Some("Finished") || row.cluster != at.cluster);
        let open: BTreeSet<&str> = open.map(|row| row.token.as_str()).collect();
        let finished = rows.iter().filter(|row| !open.contains(row.token.as_str()));
        let token = finished.max_by_key(|row| &row.entry).ok_or(Unproven::NothingToCompare)?.token.as_str();
        let shown: BTreeSet<&QueueRow> = rows.iter().filter(|row| row.token == token).collect();
        self.known().probed = Some(Instant::now());
        let paths = at.reader.connection.read::<NameRow>(at.endpoint, &sql::queue_paths()).await;
        for row in paths.map_err(Unproven::Unread)?.1 {
            let path = row.name.trim_end_matches('/');
            let (_, Some(index)) = at.index(path).await.map_err(Unproven::Unread)? else { continue };
            let (_, window) =
                self.window(at, path, &index, &[token], Reach::Decades(2)).await.map_err(Unproven::Unread)?;
            let read = window.and_then(|window| window.rows(at.cluster, &[token]));
            if read.is_some_and(|read| read.iter().collect::<BTreeSet<_>>() == shown) {
                self.known().path = Some(path.to_owned());
                return Ok(path.to_owned());
            }
        }
        Err(Unproven::NotFound)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock()
    }
}

/// The server to ask.
pub(super) struct At<'a> {
    pub(super) reader: &'a EvidenceReader<'a>,
    pub(super) endpoint: &'a Endpoint,
    pub(super) cluster: &'a str,
}

impl At<'_> {
    async fn index(&self, path: &str) -> Result<(ServerUuid, Option<Arc<Index>>), ReadFailure> {
        let (server, listing) = self.nodes(&sql::queue_listing(path)).await?;
        Ok((server, Index::of(&listing).map(Arc::new)))
    }

    async fn nodes(&self, query: &Sql) -> Result<(ServerUuid, Nodes), ReadFailure> {
        self.reader.count_scan();
        let (server, rows) = self.reader.connection.read::<NodeRow>(self.endpoint, query).await?;
        Ok((server, Nodes::of(rows)))
    }
}
