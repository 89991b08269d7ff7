//! Keeps reads within a server's limits on concurrent queries, such as `max_concurrent_queries_for_user`.

use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::server_error::TOO_MANY_SIMULTANEOUS_QUERIES;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Reads that one reconcile runs on one server at a time.
const READS_AT_ONCE: usize = 3;
/// Pauses before a refused read is sent again. Each is shortened by up to a half, so that refused reads do not return together.
const PAUSES_MS: [u64; 7] = [25, 50, 100, 200, 400, 800, 1_600];
const SERVER_IS_FULL: ReadFailure = ReadFailure::NoAnswer(Silence::Server(TOO_MANY_SIMULTANEOUS_QUERIES));

/// The reads of one connection, by endpoint label.
#[derive(Default)]
pub(in crate::clickhouse) struct Pace(Mutex<BTreeMap<String, Arc<Semaphore>>>);

impl Pace {
    /// Runs a read when it is its turn. Other reconciles and the CLI share the user's limit, so it may be refused all the same.
    /// `limit` bounds all of it: reads that queue for a silent server do not time out one after the other.
    pub(in crate::clickhouse) async fn read<T, F>(
        &self,
        label: &str,
        limit: Duration,
        read: impl Fn() -> F,
    ) -> Result<T, ReadFailure>
    where
        F: Future<Output = Result<T, ReadFailure>>,
    {
        let turns = self.turns(label);
        let attempts = async {
            let _turn = turns.acquire().await;
            let mut pauses = PAUSES_MS.into_iter();
            loop {
                let pause = match (read().await, pauses.next()) {
                    (Err(SERVER_IS_FULL), Some(pause)) => rand::random_range(pause / 2..=pause),
                    (result, _) => return result,
                };
                tokio::time::sleep(Duration::from_millis(pause)).await;
            }
        };
        tokio::time::timeout(limit, attempts).await.unwrap_or(Err(ReadFailure::NoAnswer(Silence::TimedOut)))
    }

    fn turns(&self, label: &str) -> Arc<Semaphore> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(all.entry(label.to_owned()).or_insert_with(|| Arc::new(Semaphore::new(READS_AT_ONCE))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    const LIMIT: Duration = Duration::from_secs(600);

    async fn failing(times: usize, failure: ReadFailure) -> (Result<(), ReadFailure>, usize) {
        let sent = Cell::new(0);
        let read = || async { if sent.replace(sent.get() + 1) < times { Err(failure) } else { Ok(()) } };
        (Pace::default().read("a", LIMIT, read).await, sent.get())
    }

    #[tokio::test]
    async fn only_a_read_that_a_full_server_refused_is_sent_again() {
        let full = SERVER_IS_FULL;
        assert_eq!(failing(2, full).await, (Ok(()), 3));
        assert_eq!(failing(usize::MAX, full).await, (Err(full), 8));
        let other = ReadFailure::NoAnswer(Silence::Server(241));
        assert_eq!(failing(1, other).await, (Err(other), 1));
    }

    #[tokio::test]
    async fn each_server_gets_three_reads_at_a_time() {
        let (pace, begun) = (Pace::default(), Cell::new(0));
        let read = || {
            begun.set(begun.get() + 1);
            std::future::pending::<Result<(), ReadFailure>>()
        };
        let reads = ["a", "a", "a", "a", "a", "b"].map(|label| pace.read(label, LIMIT, read));
        assert!(futures::poll!(futures::future::join_all(reads)).is_pending());
        assert_eq!(begun.get(), 3 + 1);
    }
}
