//! Collects the reads that callers begin at the same moment, so that one request can carry them.
//!
//! A read joins only a request that has not been sent yet. So it starts after its call, as it would alone.

use crate::clickhouse::rows::StackedRow;
use crate::clickhouse::sql::Inner;
use parking_lot::Mutex;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::oneshot;

/// More kinds of reads than these make a query too long, and are left to another request.
const READS_MAX: usize = 32;

/// What one server has answered to one request.
pub(in crate::clickhouse) struct Answer {
    pub(in crate::clickhouse) version: String,
    pub(in crate::clickhouse) sent: Instant,
    pub(in crate::clickhouse) rows: Vec<StackedRow>,
}

/// An answer, with the position of each of one caller's reads in its request.
pub(in crate::clickhouse) struct Share {
    pub(in crate::clickhouse) server: ServerUuid,
    pub(in crate::clickhouse) answer: Arc<Answer>,
    pub(in crate::clickhouse) positions: Vec<usize>,
}

/// The reads of one caller. If this is dropped without an answer, the caller sends them alone.
pub(in crate::clickhouse) struct Waiting {
    endpoint: String,
    pub(in crate::clickhouse) reads: Arc<[Inner]>,
    pub(in crate::clickhouse) answer: oneshot::Sender<Result<Share, ReadFailure>>,
}

#[derive(Default)]
pub(in crate::clickhouse) struct Batches {
    waiting: Mutex<Vec<Waiting>>,
}

impl Batches {
    /// Lets the other futures of this task add their reads. The caller that continues first gets all of them to send, and the
    /// others get none. Each also gets the receiver of its own answer.
    pub(in crate::clickhouse) async fn join(
        &self,
        endpoint: &str,
        reads: &[Inner],
    ) -> (Vec<Waiting>, oneshot::Receiver<Result<Share, ReadFailure>>) {
        let (own, (answer, receiver)) = (Arc::<[Inner]>::from(reads), oneshot::channel());
        self.waiting.lock().push(Waiting { endpoint: endpoint.to_owned(), reads: Arc::clone(&own), answer });
        tokio::task::yield_now().await;

        let mut waiting = self.waiting.lock();
        waiting.retain(|it| !it.answer.is_closed());
        let mut batch = Vec::from_iter(waiting.extract_if(.., |it| Arc::ptr_eq(&it.reads, &own)));
        if !batch.is_empty() {
            let mut taken = vec![Arc::clone(&own)];
            batch.extend(waiting.extract_if(.., |it| {
                let all = taken.iter().chain([&it.reads]).flat_map(|reads| reads.iter());
                let kinds = BTreeSet::from_iter(all.map(Inner::kind)).len();
                let fits = it.endpoint == endpoint && kinds <= READS_MAX;
                taken.extend(fits.then(|| Arc::clone(&it.reads)));
                fits
            }));
        }
        (batch, receiver)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clickhouse::sql::count;
    use futures::future::join_all;

    #[tokio::test]
    async fn only_simultaneous_reads_of_one_endpoint_share_a_request() {
        let batches = Batches::default();
        let reads = Vec::from_iter((0..36).map(|number| count("db", &format!("t{number}"))));
        let dropped = Box::pin(batches.join("a", &reads));
        assert!(futures::FutureExt::now_or_never(dropped).is_none());

        let callers = [("a", 0..12), ("b", 0..12), ("a", 12..24), ("a", 24..36), ("a", 0..24)];
        let joined = join_all(callers.map(|(endpoint, own)| batches.join(endpoint, &reads[own]))).await;
        assert_eq!(Vec::from_iter(joined.iter().map(|(batch, _)| batch.len())), [3, 1, 0, 1, 0]);
        assert_eq!(batches.join("a", &reads).await.0.len(), 1);
    }
}
