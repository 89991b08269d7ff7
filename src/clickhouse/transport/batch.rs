//! Collects the reads that callers begin at the same moment, so that one request can carry them.
//!
//! A read joins only a request that has not been sent yet. So it starts after its call, as it would alone.

use crate::clickhouse::sql::Inner;
use parking_lot::Mutex;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;
use std::sync::Arc;
use tokio::sync::oneshot;

/// More reads than these make a query too long, and are left to another request.
const READS_MAX: usize = 32;

/// What one server has answered. Each read has its rows as JSON arrays.
#[derive(Debug)]
pub(in crate::clickhouse) struct Answer {
    pub(in crate::clickhouse) server: ServerUuid,
    pub(in crate::clickhouse) version: String,
    pub(in crate::clickhouse) reads: Vec<Vec<String>>,
}

/// The reads of one caller. If this is dropped without an answer, the caller sends them alone.
pub(in crate::clickhouse) struct Waiting {
    endpoint: String,
    pub(in crate::clickhouse) reads: Arc<[Inner]>,
    pub(in crate::clickhouse) answer: oneshot::Sender<Result<Answer, ReadFailure>>,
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
    ) -> (Vec<Waiting>, oneshot::Receiver<Result<Answer, ReadFailure>>) {
        let (own, (answer, receiver)) = (Arc::<[Inner]>::from(reads), oneshot::channel());
        self.waiting.lock().push(Waiting { endpoint: endpoint.to_owned(), reads: Arc::clone(&own), answer });
        tokio::task::yield_now().await;

        let mut waiting = self.waiting.lock();
        waiting.retain(|it| !it.answer.is_closed());
        let mut batch = Vec::from_iter(waiting.extract_if(.., |it| Arc::ptr_eq(&it.reads, &own)));
        if !batch.is_empty() {
            let mut count = own.len();
            batch.extend(waiting.extract_if(.., |it| {
                let fits = it.endpoint == endpoint && count + it.reads.len() <= READS_MAX;
                count += if fits { it.reads.len() } else { 0 };
                fits
            }));
        }
        (batch, receiver)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clickhouse::sql::identity;
    use futures::future::join_all;

    #[tokio::test]
    async fn only_simultaneous_reads_of_one_endpoint_share_a_request() {
        let (batches, reads) = (Batches::default(), vec![identity(); 12]);
        let dropped = Box::pin(batches.join("a", &reads));
        assert!(futures::FutureExt::now_or_never(dropped).is_none());

        let joined = join_all(["a", "b", "a", "a"].map(|endpoint| batches.join(endpoint, &reads))).await;
        assert_eq!(Vec::from_iter(joined.iter().map(|(batch, _)| batch.len())), [2, 1, 0, 1]);
        assert_eq!(batches.join("a", &reads).await.0.len(), 1);
    }
}
