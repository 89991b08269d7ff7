//! Lets the passes of this process share their reads (B-13).
//!
//! For each login, server and kind of read, one request is in flight, and those who ask meanwhile share the next one. Nobody joins
//! a request that has been sent, so each caller gets an answer that it could have got alone. Nothing is cached.

use super::Endpoint;
use super::connection::Connection;
use parking_lot::Mutex;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::canonical::{Canonical, Digest};
use publication_protocol::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};

/// How long callers wait for the request in flight. It may be slow because of a table that is none of theirs.
const PATIENCE: Duration = Duration::from_secs(1);

/// The requests of all kinds that one login has in flight on one server. While the others wait, a crowd gathers in a few of them.
/// With two, a single slow read delays nobody.
const IN_FLIGHT_MAX: usize = 2;

/// The reads that take keys of the type `K`, such as table names, and give a `T` for all of those keys.
pub(in crate::clickhouse) struct SharedReads<K, T>(Mutex<Lanes<K, T>>);

/// By the login with its server, and by the kind of read.
type Lanes<K, T> = BTreeMap<(Digest, Digest), Weak<Lane<K, T>>>;

/// The callers of one kind of read, with one login and on one server.
struct Lane<K, T> {
    in_flight: tokio::sync::Mutex<()>,
    /// All lanes of the login on this server have the same one.
    server_turns: Arc<Semaphore>,
    waiting: Mutex<Vec<Caller<K, T>>>,
}

struct Caller<K, T> {
    keys: Arc<BTreeSet<K>>,
    /// If this is dropped without an answer, the caller reads alone.
    answer: oneshot::Sender<Result<Answer<T>, ReadFailure>>,
}

struct Answer<T> {
    server: ServerUuid,
    needs_plain_answers: bool,
    found: Arc<T>,
}

impl<K: Ord + Clone, T> SharedReads<K, T> {
    pub(in crate::clickhouse) const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// Gives the answer for these keys, and perhaps for others too. Any caller's `read` may make the request, so `kind` must tell
    /// apart all that it depends on besides the keys. If a shared request fails, each caller reads alone and learns its own result.
    pub(in crate::clickhouse) async fn read<F>(
        &self,
        (connection, endpoint): (&Connection, &Endpoint),
        kind: &str,
        keys: BTreeSet<K>,
        read: impl Fn(BTreeSet<K>) -> F,
    ) -> Result<(ServerUuid, Arc<T>), ReadFailure>
    where
        F: Future<Output = Result<(ServerUuid, T), ReadFailure>>,
    {
        let ask = |keys: BTreeSet<K>| async {
            let (server, found) = read(keys).await?;
            let needs_plain_answers = connection.needs_plain_answers(endpoint);
            Ok(Answer { server, needs_plain_answers, found: Arc::new(found) })
        };
        let shared = match connection.shared_login() {
            Some(login) => {
                let server = Canonical::new("server").bytes(login.bytes()).text(&endpoint.url).digest();
                self.lane(server, Digest::of_bytes(kind.as_bytes())).join(Arc::new(keys.clone()), &ask).await
            }
            None => None,
        };
        let Answer { server, needs_plain_answers, found } = match shared {
            Some(answer) => answer?,
            None => ask(keys).await?,
        };
        connection.learn_from_shared_read(endpoint, &server, needs_plain_answers)?;
        Ok((server, found))
    }

    fn lane(&self, server: Digest, kind: Digest) -> Arc<Lane<K, T>> {
        let mut all = self.0.lock();
        all.retain(|_, lane| lane.strong_count() > 0);
        if let Some(lane) = all.get(&(server, kind)).and_then(Weak::upgrade) {
            return lane;
        }
        let sibling = all.iter().filter(|((of, _), _)| *of == server).find_map(|(_, lane)| lane.upgrade());
        let server_turns = match sibling {
            Some(sibling) => Arc::clone(&sibling.server_turns),
            None => Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
        };
        let lane = Arc::new(Lane {
            in_flight: tokio::sync::Mutex::default(),
            server_turns,
            waiting: Mutex::default(),
        });
        all.insert((server, kind), Arc::downgrade(&lane));
        lane
    }
}

impl<K: Ord + Clone, T> Lane<K, T> {
    /// Gives `None` if the shared request has failed, or if its sender was dropped.
    async fn join<F>(
        &self,
        keys: Arc<BTreeSet<K>>,
        ask: &impl Fn(BTreeSet<K>) -> F,
    ) -> Option<Result<Answer<T>, ReadFailure>>
    where
        F: Future<Output = Result<Answer<T>, ReadFailure>>,
    {
        let (answer, mut answered) = oneshot::channel();
        self.waiting.lock().push(Caller { keys: Arc::clone(&keys), answer });
        // The tables of a set ask at the same moment.
        tokio::task::yield_now().await;
        let both_turns = async { (self.in_flight.lock().await, self.server_turns.acquire().await) };
        let turn = tokio::select! {
            biased;
            answer = &mut answered => return answer.ok(),
            turn = tokio::time::timeout(PATIENCE, both_turns) => turn,
        };
        let callers = self.take_with(&keys);
        if !callers.is_empty() {
            let all_keys = callers.iter().flat_map(|caller| caller.keys.iter().cloned()).collect();
            hand_out(&ask(all_keys).await, callers);
        }
        drop(turn);
        answered.await.ok()
    }

    /// Takes all who wait, or nobody if another caller has taken these keys into its request.
    fn take_with(&self, own: &Arc<BTreeSet<K>>) -> Vec<Caller<K, T>> {
        let mut waiting = self.waiting.lock();
        waiting.retain(|caller| !caller.answer.is_closed());
        let is_waiting = waiting.iter().any(|caller| Arc::ptr_eq(&caller.keys, own));
        if is_waiting { std::mem::take(&mut *waiting) } else { Vec::new() }
    }
}

fn hand_out<K, T>(result: &Result<Answer<T>, ReadFailure>, callers: Vec<Caller<K, T>>) {
    if result.is_err() && callers.len() > 1 {
        return;
    }
    for caller in callers {
        let own = result.as_ref().map_err(|failure| *failure).map(|answer| Answer {
            server: answer.server.clone(),
            needs_plain_answers: answer.needs_plain_answers,
            found: Arc::clone(&answer.found),
        });
        // The caller may have been dropped meanwhile.
        let _ = caller.answer.send(own);
    }
}

#[cfg(test)]
#[path = "sharing_tests.rs"]
mod tests;
