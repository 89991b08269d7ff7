//! Leader election: one operator pod works while the others stand by (docs/operations/deployment.md). Publications stay safe even
//! if two pods lead at once.

pub(crate) mod election;
mod lease;

use crate::environment::now;
use election::{Election, Next, Seen, Timing};
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{BoxFuture, Shared};
use kube::Client;
use lease::LeaseObject;
use publication_protocol::driver::ports::Environment;
use publication_protocol::types::identity::Random;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// How to take part in an election.
#[derive(Debug, Clone)]
pub struct Candidacy {
    /// The client's own when there is none.
    pub namespace: Option<String>,
    /// Name of the Lease.
    pub lease: String,
    /// How long a holder that says nothing keeps it.
    pub lease_seconds: u32,
    /// The beginning of our name in it; what follows is random, for a restarted process is another one.
    pub pod: String,
}

/// Until when this process may begin something, on the clock that counts suspension.
#[derive(Debug)]
pub(crate) struct Term {
    until: AtomicU64,
    /// So many rebuilds have paused inserts.
    pauses: watch::Sender<usize>,
}

/// While there is one, the leader keeps its lease short.
#[derive(Debug)]
pub(crate) struct Pause(Arc<Term>);

impl Drop for Pause {
    fn drop(&mut self) {
        self.0.pauses.send_modify(|count| *count -= 1);
    }
}

impl Term {
    fn until(ms: u64) -> Arc<Self> {
        Arc::new(Self { until: AtomicU64::new(ms), pauses: watch::Sender::new(0) })
    }

    /// Nobody is elected: everybody works.
    pub(crate) fn unlimited() -> Arc<Self> {
        Self::until(u64::MAX)
    }

    pub(crate) fn is_over(&self) -> bool {
        now().boot_ms >= self.until.load(Ordering::SeqCst)
    }

    pub(crate) fn pause(self: &Arc<Self>) -> Pause {
        self.pauses.send_modify(|count| *count += 1);
        Pause(Arc::clone(self))
    }
}

/// A process that wants to lead.
#[derive(Debug)]
pub(crate) struct Candidate {
    election: Election,
    lease: LeaseObject,
    me: String,
    term: Arc<Term>,
    /// The last trouble, said once.
    trouble: Option<String>,
}

impl Candidate {
    pub(crate) fn new(client: &Client, candidacy: &Candidacy) -> Self {
        let Random(bytes) = crate::environment::System.random();
        let suffix: String = bytes.iter().take(4).map(|byte| format!("{byte:02x}")).collect();
        let me = format!("{}_{suffix}", candidacy.pod);
        let namespace = candidacy.namespace.clone().unwrap_or_else(|| client.default_namespace().to_owned());
        let (lease, seconds) = (candidacy.lease.as_str(), candidacy.lease_seconds);
        tracing::info!(%namespace, lease, me, "standing by until elected");
        Self {
            election: Election::new(me.clone(), Timing::of_lease(seconds)),
            lease: LeaseObject::new(client.clone(), &namespace, lease, &me),
            me,
            term: Term::until(0),
            trouble: None,
        }
    }

    /// Returns when this process leads.
    pub(crate) async fn elected(&mut self) {
        while self.election.until().is_none() {
            match self.election.next(now().boot_ms) {
                Next::Wait { ms } => tokio::time::sleep(Duration::from_millis(ms)).await,
                next => self.call(next).await,
            }
        }
        tracing::info!(me = self.me, "leading");
    }

    /// Renews the lease until it is lost, or given back.
    pub(crate) fn keep(mut self) -> Held {
        let (term, (lose, lost), (give_back, mut over)) =
            (Arc::clone(&self.term), oneshot::channel(), oneshot::channel());
        let renewing = tokio::spawn(async move {
            let mut pauses = self.term.pauses.subscribe();
            loop {
                self.election.follow_pause(now().boot_ms, *pauses.borrow_and_update() > 0);
                self.show_the_term();
                match self.election.next(now().boot_ms) {
                    Next::Wait { ms } => {
                        tokio::select! {
                            () = tokio::time::sleep(Duration::from_millis(ms)) => {}
                            _ = pauses.changed() => {}
                            // Dropped means the same: nothing is under way any more.
                            _ = &mut over => return self.release().await,
                        }
                    }
                    Next::Lost => {
                        self.term.until.store(0, Ordering::SeqCst);
                        let _ = lose.send(());
                        return;
                    }
                    next => self.call(next).await,
                }
            }
        });
        let lost = async move {
            // Without a loser there was no loss.
            if lost.await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        Held { term, lost: lost.boxed().shared(), give_back, renewing }
    }

    async fn call(&mut self, next: Next) {
        let (asked_at, timing) = (now().boot_ms, self.election.timing());
        let within = Duration::from_millis(timing.renew_ms / 2);
        let answer = tokio::time::timeout(within, perform(&self.lease, &next, timing.lease_ms)).await;
        let at = now().boot_ms;
        match answer {
            Ok(Ok(found)) => {
                self.trouble = None;
                match (next, found) {
                    (Next::Read, found) => self.election.saw(at, found),
                    (_, Some(seen)) => self.election.wrote(asked_at, at, seen),
                    (_, None) => self.election.failed(at, false),
                }
            }
            // Somebody was faster.
            Ok(Err(kube::Error::Api(status))) if matches!(status.code, 404 | 409) => {
                self.election.failed(at, true);
            }
            Ok(Err(error)) => self.failed(at, error.to_string()),
            Err(_) => self.failed(at, "the request to the API server timed out".to_owned()),
        }
        self.show_the_term();
    }

    fn show_the_term(&self) {
        if let Some(until) = self.election.until() {
            self.term.until.store(until, Ordering::SeqCst);
        }
    }

    fn failed(&mut self, at: u64, trouble: String) {
        self.election.failed(at, false);
        if self.trouble.as_ref() != Some(&trouble) {
            tracing::warn!(error = trouble, "the Lease cannot be read or written; retrying");
            self.trouble = Some(trouble);
        }
    }

    async fn release(&mut self) {
        let Some(over) = self.election.release(now().boot_ms) else { return };
        let within = Duration::from_millis(self.election.timing().renew_ms / 2);
        match tokio::time::timeout(within, self.lease.release(over)).await {
            Ok(Ok(_)) => tracing::info!("released the Lease"),
            _ => tracing::warn!("could not release the Lease; the next leader must wait until it expires"),
        }
    }
}

async fn perform(lease: &LeaseObject, next: &Next, lease_ms: u64) -> kube::Result<Option<Seen>> {
    match next {
        Next::Create => lease.create(lease_ms).await.map(Some),
        Next::Write { over, transitions, renews } => {
            lease.write(over, *transitions, *renews, lease_ms).await.map(Some)
        }
        Next::Read | Next::Wait { .. } | Next::Lost => lease.read().await,
    }
}

/// A lease that is renewed in the background.
pub(crate) struct Held {
    pub(crate) term: Arc<Term>,
    /// Comes to pass when it is lost.
    pub(crate) lost: Shared<BoxFuture<'static, ()>>,
    give_back: oneshot::Sender<()>,
    renewing: JoinHandle<()>,
}

impl Held {
    /// To be called when nothing is under way any more.
    pub(crate) async fn give_back(self) {
        let _ = self.give_back.send(());
        let _ = self.renewing.await;
    }
}
