//! One read for all publications that need the same system tables at the same time. A server spends its time on analysing a
//! query, however many names that asks for.
//!
//! Nobody joins a read that has begun, so no answer is older than its question.

use super::rows::SlotRow;
use super::stack::Stack;
use parking_lot::Mutex;
use publication_protocol::identity::ServerUuid;
use publication_protocol::ports::ReadFailure;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;

/// How long a read gathers askers while an earlier one runs. That one may hang.
const GATHER_MAX: Duration = Duration::from_millis(250);

/// What the connections to one cluster share.
#[derive(Default)]
pub(crate) struct SharedReads {
    pub(super) stacks: Rounds<Stack>,
    pub(super) records: Rounds<(ServerUuid, Vec<SlotRow>)>,
}

/// The reads that give a `T`, by their kind.
pub(super) struct Rounds<T>(Mutex<HashMap<String, Arc<Lane<T>>>>);

struct Lane<T> {
    running: tokio::sync::Mutex<()>,
    gathering: Mutex<Option<Arc<Round<T>>>>,
}

struct Round<T> {
    /// The names of each asker.
    asked: Mutex<Vec<Vec<String>>>,
    answer: OnceCell<Result<T, ReadFailure>>,
}

impl<T> Default for Rounds<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Rounds<T> {
    /// The answer for these names, and perhaps for others too. `kind` must say all that `read` depends on besides the names.
    pub(super) async fn read<F>(
        &self,
        kind: String,
        names: &[&str],
        read: impl Fn(Vec<String>) -> F,
    ) -> Result<T, ReadFailure>
    where
        F: Future<Output = Result<T, ReadFailure>>,
    {
        let names: Vec<String> = names.iter().copied().map(str::to_owned).collect();
        let lane = self.lane(kind);
        let round = lane.join(names.clone());
        // If the asker that runs this is dropped, another one starts over.
        let answer = round.answer.get_or_init(|| async {
            let _turn = tokio::time::timeout(GATHER_MAX, lane.running.lock()).await;
            // Those that shared the last answer are about to ask too.
            tokio::task::yield_now().await;
            read(lane.close(&round)).await
        });
        let answer = answer.await.clone();
        // One publication's table or connection must not fail another publication.
        let was_shared = round.asked.lock().len() > 1;
        if answer.is_err() && was_shared { read(names).await } else { answer }
    }

    fn lane(&self, kind: String) -> Arc<Lane<T>> {
        let mut lanes = self.0.lock();
        lanes.retain(|_, lane| Arc::strong_count(lane) > 1);
        let new = || Arc::new(Lane { running: tokio::sync::Mutex::default(), gathering: Mutex::default() });
        Arc::clone(lanes.entry(kind).or_insert_with(new))
    }
}

impl<T> Lane<T> {
    fn join(&self, names: Vec<String>) -> Arc<Round<T>> {
        let mut gathering = self.gathering.lock();
        let round = gathering
            .get_or_insert_with(|| Arc::new(Round { asked: Mutex::default(), answer: OnceCell::new() }));
        round.asked.lock().push(names);
        Arc::clone(round)
    }

    /// Lets nobody else join the round, and returns its names.
    fn close(&self, round: &Arc<Round<T>>) -> Vec<String> {
        self.gathering.lock().take_if(|open| Arc::ptr_eq(open, round));
        BTreeSet::from_iter(round.asked.lock().concat()).into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{join, poll};
    use tokio::sync::Notify;

    async fn ask(rounds: &Rounds<String>, name: &str) -> Result<String, ReadFailure> {
        let read = |names: Vec<String>| async move {
            if names.iter().any(|name| name == "bad") {
                Err(ReadFailure::Malformed)
            } else {
                Ok(names.concat())
            }
        };
        rounds.read(String::new(), &[name], read).await
    }

    // proves: B-2
    #[tokio::test]
    async fn nobody_gets_the_answer_of_a_read_that_had_begun() {
        let (rounds, begun, may_end) = (Rounds::default(), Notify::new(), Notify::new());
        let first = rounds.read(String::new(), &["a"], |_| async {
            begun.notify_one();
            may_end.notified().await;
            Ok("old".to_owned())
        });
        let later = async {
            begun.notified().await;
            may_end.notify_one();
            join!(ask(&rounds, "a"), ask(&rounds, "b"))
        };
        assert_eq!(join!(first, later), (Ok("old".into()), (Ok("ab".into()), Ok("ab".into()))));
    }

    #[tokio::test]
    async fn an_asker_that_fails_or_leaves_harms_no_other() {
        let rounds = Rounds::default();
        assert_eq!(
            join!(ask(&rounds, "a"), ask(&rounds, "bad")),
            (Ok("a".into()), Err(ReadFailure::Malformed))
        );
        let (mut leaving, mut staying) = (Box::pin(ask(&rounds, "a")), Box::pin(ask(&rounds, "b")));
        assert!(poll!(&mut leaving).is_pending() && poll!(&mut staying).is_pending());
        drop(leaving);
        assert_eq!(staying.await, Ok("ab".into()));
    }
}
