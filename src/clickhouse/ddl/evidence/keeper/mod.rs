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
use index::{Index, Reach};
use nodes::{NodeRow, Nodes};
use parking_lot::{Mutex, MutexGuard};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::identity::CorrelationToken;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the system table is used after a probe has failed.
const PROBE_AGAIN: Duration = Duration::from_secs(600);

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
    /// Held during a listing: publications that need one at the same time share it.
    listing: tokio::sync::Mutex<()>,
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
        let found = match path {
            Some(path) => self.read(at, &path, tokens).await,
            None => Ok(Found::Nothing),
        };
        let missing = match found {
            Ok(Found::Rows(rows)) => return Ok(rows),
            // Another server is a better hope than a second wait for this one.
            Err(failure @ ReadFailure::NoAnswer(Silence::TimedOut)) => return Err(failure),
            found => matches!(found, Ok(Found::Missing)),
        };
        let rows = at.reader.in_table(at.endpoint, at.cluster, Entries::WithTokens(tokens)).await?;
        // The entry has only just arrived, or the queue has moved.
        if missing && tokens.iter().all(|token| rows.iter().any(|row| row.token == token.as_str())) {
            *self.known() = Known::default();
        }
        if self.needs_probe() {
            // Whatever the result, the system table has answered.
            let _ = self.compare(at, &rows).await;
        }
        Ok(rows)
    }

    /// Notes that a statement is about to be sent. The caller keeps the result until the answer has come.
    pub(in crate::clickhouse) fn expect_entry(&self) -> Arc<()> {
        self.known().unread += 1;
        Arc::clone(&self.sending)
    }

    async fn read(&self, at: &At<'_>, path: &str, tokens: &[CorrelationToken]) -> Result<Found, ReadFailure> {
        let wanted: Vec<&str> = tokens.iter().map(CorrelationToken::as_str).collect();
        let sent: Vec<&str> =
            tokens.iter().filter(|t| !t.is_unused()).map(CorrelationToken::as_str).collect();
        let judged = |window: Nodes| match window.rows(at.cluster, &wanted) {
            Some(rows) if sent.iter().all(|token| rows.iter().any(|row| row.token == *token)) => {
                Found::Rows(rows)
            }
            Some(_) => Found::Missing,
            None => Found::Nothing,
        };
        let unread = std::mem::take(&mut self.known().unread);
        let outdated = self.known().index.clone();
        // After a statement, the index is as new as the read before it. N-7 has had no such read.
        let is_alone = !sent.is_empty() && unread <= 1 && Arc::strong_count(&self.sending) == 1;
        let reaches: &[Reach] =
            if is_alone { &[Reach::NextEntry, Reach::NextDecade] } else { &[Reach::NextDecade] };
        for reach in reaches {
            if let Some(index) = &outdated
                && let Some(window) = self.window(at, path, index, &wanted, *reach).await?
            {
                return Ok(judged(window));
            }
        }
        let listing = tokio::time::timeout(at.reader.connection.timeouts().read, self.listing.lock()).await;
        let listing = listing.map_err(|_| ReadFailure::NoAnswer(Silence::TimedOut))?;
        let newer = self
            .known()
            .index
            .clone()
            .filter(|now| outdated.as_ref().is_none_or(|old| !Arc::ptr_eq(old, now)));
        let index = match newer {
            Some(index) => index,
            None => {
                let index = at.index(path).await?;
                self.known().index.clone_from(&index);
                match index {
                    // N-7 only asks whether the queue can be read.
                    Some(_) if sent.is_empty() => return Ok(Found::Rows(Vec::new())),
                    Some(index) => index,
                    None => return Ok(Found::Nothing),
                }
            }
        };
        drop(listing);
        Ok(self.window(at, path, &index, &wanted, Reach::NextDecade).await?.map_or(Found::Nothing, judged))
    }

    /// Reads every entry that can have one of the tokens, or returns `None` if the index is too old to tell.
    async fn window(
        &self,
        at: &At<'_>,
        path: &str,
        index: &Index,
        tokens: &[&str],
        reach: Reach,
    ) -> Result<Option<Nodes>, ReadFailure> {
        let query = if reach == Reach::NextEntry { sql::queue_entries } else { sql::queue_window };
        let window = at.nodes(&query(path, &index.to_read(tokens, reach), tokens)).await?;
        // Concurrent reads may store theirs in any order: each index is checked again by the read that uses it.
        Ok(index.after(&window, reach).map(|next| {
            self.known().index = Some(Arc::new(next));
            window
        }))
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
            let Some(index) = at.index(path).await.map_err(Unproven::Unread)? else { continue };
            let window =
                self.window(at, path, &index, &[token], Reach::NextDecade).await.map_err(Unproven::Unread)?;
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
    async fn index(&self, path: &str) -> Result<Option<Arc<Index>>, ReadFailure> {
        Ok(Index::of(&self.nodes(&sql::queue_listing(path)).await?).map(Arc::new))
    }

    async fn nodes(&self, query: &Sql) -> Result<Nodes, ReadFailure> {
        self.reader.count_scan();
        let (_, rows) = self.reader.connection.read::<NodeRow>(self.endpoint, query).await?;
        Ok(Nodes::of(rows))
    }
}
