//! Ports that count what goes through them. Nothing is decided here.

use super::metrics::Metrics;
use parking_lot::Mutex;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::authority::{DispatchPermit, Mutation, MutationAnswer, MutationOutcome};
use publication_protocol::driver::ports::{ControlTable, Ddl, Order, SendOutcome};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::record::VersionedRow;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use strum::{EnumCount, VariantArray};

/// C-5: what became of a compare-and-swap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, EnumCount, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Cas {
    Verified,
    Conflict,
    Refused,
    Unknown,
    Violation,
}

impl Cas {
    pub(crate) const ALL: [Self; Self::COUNT] = *Self::VARIANTS.first_chunk().expect("COUNT variants");

    pub(crate) fn as_str(self) -> &'static str {
        self.into()
    }
}

/// What came back of a distributed statement; the queue tells what became of it (D-3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, EnumCount, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Dispatched {
    Answered,
    Unknown,
    NotSent,
    Violation,
}

impl Dispatched {
    pub(crate) const ALL: [Self; Self::COUNT] = *Self::VARIANTS.first_chunk().expect("COUNT variants");

    pub(crate) fn as_str(self) -> &'static str {
        self.into()
    }

    fn of(outcome: &SendOutcome) -> Self {
        match outcome {
            SendOutcome::Answered => Self::Answered,
            SendOutcome::Unknown => Self::Unknown,
            SendOutcome::NotSent(_) => Self::NotSent,
            SendOutcome::OneShotViolation => Self::Violation,
        }
    }
}

/// A port of one pass.
pub(crate) struct Metered<'a, P> {
    port: P,
    metrics: &'a Metrics,
    answers: Mutex<Vec<MutationAnswer>>,
}

impl<'a, P> Metered<'a, P> {
    pub(crate) fn new(port: P, metrics: &'a Metrics) -> Self {
        Self { port, metrics, answers: Mutex::default() }
    }
}

impl<P> Metered<'_, P> {
    /// Counts the writes of the pass. `last`: what it made of the last of so many, where the server acknowledged it.
    pub(crate) fn judge(&self, last: impl FnOnce(usize) -> Cas) {
        let answers = std::mem::take(&mut *self.answers.lock());
        for outcome in judged(&answers, last(answers.len())) {
            self.metrics.swapped(outcome);
        }
    }
}

/// An acknowledgement proves nothing, but whoever wrote once more had proved it: a pass ends with the first failure.
fn judged(answers: &[MutationAnswer], last: Cas) -> Vec<Cas> {
    let one = |(at, answer): (usize, &MutationAnswer)| match answer.outcome {
        _ if answer.transport_calls != 1 => Cas::Violation,
        MutationOutcome::Conflict => Cas::Conflict,
        MutationOutcome::Refused => Cas::Refused,
        MutationOutcome::Unknown => Cas::Unknown,
        MutationOutcome::Acknowledged if at + 1 < answers.len() => Cas::Verified,
        MutationOutcome::Acknowledged => last,
    };
    answers.iter().enumerate().map(one).collect()
}

impl<P: ControlTable + Sync> ControlTable for Metered<'_, P> {
    async fn read_all(&self, key: &str) -> AuthorityRead {
        self.port.read_all(key).await
    }

    async fn read_exact(&self, server: &ServerUuid, key: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        self.port.read_exact(server, key).await
    }

    async fn mutate(&self, server: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        let answer = self.port.mutate(server, mutation).await;
        self.answers.lock().push(answer);
        answer
    }
}

impl<P: Ddl + Sync> Ddl for Metered<'_, P> {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        let (kind, epoch) = (permit.action(), permit.epoch());
        tracing::info!(kind = kind.as_str(), epoch, "sending a statement");
        let (outcome, refusal) = self.port.send(permit, order).await;
        let answer = Dispatched::of(&outcome);
        tracing::info!(
            kind = kind.as_str(),
            epoch,
            answer = answer.as_str(),
            "the request has ended; the DDL queue will show the statement's result"
        );
        self.metrics.dispatched(kind, answer);
        (outcome, refusal)
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        if permits.is_empty() {
            return Vec::new();
        }
        tracing::info!(statements = permits.len(), "sending statements to single replicas");
        let outcomes = self.port.send_local(permits).await;
        tracing::info!(?outcomes, "the requests have ended");
        outcomes
    }

    async fn scan_on(
        &self,
        server: &ServerUuid,
        cluster: &str,
        tokens: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        self.port.scan_on(server, cluster, tokens).await
    }

    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        self.port.scan(cluster, tokens).await
    }

    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.port.backlog(cluster).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::census::tests::{census, sample};

    struct Answers(Mutex<Vec<MutationAnswer>>);

    impl ControlTable for Answers {
        async fn read_all(&self, _: &str) -> AuthorityRead {
            AuthorityRead::default()
        }

        async fn read_exact(&self, _: &ServerUuid, _: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
            None
        }

        async fn mutate(&self, _: &ServerUuid, _: &Mutation) -> MutationAnswer {
            self.0.lock().remove(0)
        }
    }

    /// What a pass adds to the counters whose writes were answered so.
    async fn counted(answers: &[(MutationOutcome, u32)], last: Cas) -> Vec<String> {
        let metrics = Metrics::new(census(&[]));
        let answer = |(outcome, transport_calls): &(MutationOutcome, u32)| MutationAnswer {
            outcome: *outcome,
            transport_calls: *transport_calls,
        };
        let control = Metered::new(Answers(Mutex::new(answers.iter().map(answer).collect())), &metrics);
        let row = crate::build::prepared(2, true).encode();
        for _ in answers {
            let server = crate::build::server(1);
            control.mutate(&server, &Mutation::Insert(row.clone())).await;
        }
        control.judge(|writes| {
            assert_eq!(writes, answers.len());
            last
        });
        sample(&metrics.render(), &["publication_cas_total", "publication_one_shot_violations_total"])
    }

    // proves: C-5, C-4
    #[tokio::test]
    async fn every_write_is_counted_by_what_it_proved() {
        use MutationOutcome::{Acknowledged, Conflict, Refused, Unknown};
        let cas = |outcome: &str, n: u32| format!("publication_cas_total{{outcome=\"{outcome}\"}} {n}");
        let acknowledged = (Acknowledged, 1);
        let three = counted(&[acknowledged, acknowledged, acknowledged], Cas::Verified).await;
        assert_eq!(three, [cas("verified", 3)]);
        // C-3: a stale predicate is acknowledged all the same.
        let stale = counted(&[acknowledged, acknowledged], Cas::Conflict).await;
        assert_eq!(stale, [cas("conflict", 1), cas("verified", 1)]);
        // C-7: whatever a later read shows.
        let lost = counted(&[acknowledged, (Unknown, 1)], Cas::Unknown).await;
        assert_eq!(lost, [cas("unknown", 1), cas("verified", 1)]);
        assert_eq!(counted(&[(Conflict, 1)], Cas::Unknown).await, [cas("conflict", 1)]);
        assert_eq!(counted(&[(Refused, 1)], Cas::Unknown).await, [cas("refused", 1)]);
        for calls in [0, 2] {
            let twice = counted(&[(Acknowledged, calls)], Cas::Verified).await;
            let violations = "publication_one_shot_violations_total 1".to_owned();
            assert_eq!(twice, [cas("violation", 1), violations]);
        }
    }

    // proves: C-4
    #[test]
    fn a_statement_that_was_not_sent_once_is_a_violation() {
        let metrics = Metrics::new(census(&[]));
        for outcome in [SendOutcome::Answered, SendOutcome::Unknown, SendOutcome::OneShotViolation] {
            metrics
                .dispatched(publication_protocol::types::identity::Action::Publish, Dispatched::of(&outcome));
        }
        let dispatched =
            |answer| format!("publication_dispatches_total{{kind=\"publish\",answer=\"{answer}\"}} 1");
        let mut wanted = ["answered", "unknown", "violation"].map(dispatched).to_vec();
        wanted.push("publication_one_shot_violations_total 1".to_owned());
        let names = ["publication_dispatches_total", "publication_one_shot_violations_total"];
        assert_eq!(sample(&metrics.render(), &names), wanted);
    }
}
