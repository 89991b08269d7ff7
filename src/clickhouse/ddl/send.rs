//! D-2: sends distributed statements, each at most once.

use super::DistributedDdl;
use crate::clickhouse::rows::ColumnRow;
use crate::clickhouse::sql::{self, Scratch, ScratchStep};
use crate::clickhouse::transport::permit::{Held, PermitGate};
use crate::clickhouse::transport::wire::Gate;
use crate::clickhouse::transport::{Answer, Endpoint, OneShot, settings};
use publication_protocol::authority::DispatchPermit;
use publication_protocol::authority::refusal::{ErrorResponse, Refusal};
use publication_protocol::driver::ports::SendOutcome;
use publication_protocol::types::identity::{CorrelationToken, RootId, ServerUuid};
use std::sync::Arc;
use std::time::Instant;

/// What became of a statement that needs no permit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BootstrapOutcome {
    /// An answer arrived; the server's code if it was an exception. Queue and catalogs tell.
    Answered(Option<u32>),
    /// No answer: queue and catalogs tell.
    Unknown,
    /// No byte was written.
    NotSent,
    /// C-4 was broken.
    OneShotViolation,
}

impl DistributedDdl {
    /// C-6: the SQL, the token and the server all come from the permit.
    pub(super) async fn send_permitted(&self, permit: DispatchPermit) -> (SendOutcome, Option<Refusal>) {
        let Some(statement) = sql::statement(permit.statement()) else {
            return (SendOutcome::NotSent(permit), None);
        };
        let Some(endpoint) = self.connection.endpoint_of(permit.server()).await else {
            return (SendOutcome::NotSent(permit), None);
        };
        let token = permit.token().clone();
        // A server looks for the results only every 50 ms or more. A `Replicated` database has a log instead of the queue.
        let is_polled = !permit.statement().cluster.is_empty()
            && self.keeper.as_ref().is_some_and(|queue| queue.can_be_polled());
        let lifted =
            self.lifted(endpoint, permit.lifts_drop_limit().then_some("max_table_size_to_drop")).await;
        let permit = match permit.redeem((self.clock)()) {
            // Too old already: not even a connection is made.
            Err(late) => return (SendOutcome::NotSent(late), None),
            Ok(in_time) => in_time.not_sent(),
        };
        let _sending = self.keeper.as_ref().map(|queue| queue.expect_entry());
        let gate = PermitGate::new(permit, Arc::clone(&self.clock));
        let mut zeroed = Vec::from_iter(lifted);
        if is_polled {
            zeroed.push("distributed_ddl_task_timeout");
        }
        let (sent, response) = self.submit(endpoint, &statement, &token, Some(gate.ask()), &zeroed).await;
        if is_polled && matches!(sent.answer, Answer::Done { .. }) {
            self.running.lock().push((token, Instant::now() + self.connection.timeouts().ddl_wait));
        }
        let held = gate.take();
        let outcome = match (sent.calls, sent.answer, held) {
            (1, Answer::Exception(_), Held::Redeemed(redeemed)) => {
                return (
                    SendOutcome::Answered,
                    response.and_then(|response| Refusal::new(redeemed, response)),
                );
            }
            (1, Answer::NotSent, Held::Kept(permit)) => SendOutcome::NotSent(permit),
            (1, Answer::NotSent, Held::Redeemed(redeemed)) => SendOutcome::NotSent(redeemed.not_sent()),
            (1, Answer::Done { .. } | Answer::Exception(_), _) => SendOutcome::Answered,
            (1, Answer::Broken | Answer::NotSent, _) => SendOutcome::Unknown,
            _ => SendOutcome::OneShotViolation,
        };
        (outcome, None)
    }

    /// B-6: the control table's CREATE, once. Repeating it with the same root is harmless, so there is no permit.
    pub async fn bootstrap(
        &self,
        server: &ServerUuid,
        root: RootId,
        token: &CorrelationToken,
    ) -> BootstrapOutcome {
        let statement =
            sql::create_control_table(self.connection.control_database(), self.control_cluster(), root);
        self.without_permit(server, &statement, token).await
    }

    /// A step of a self-test, once: it touches tables of its own and nothing else, so there is no permit.
    pub async fn scratch(
        &self,
        server: &ServerUuid,
        scratch: &Scratch,
        step: ScratchStep,
        token: &CorrelationToken,
    ) -> BootstrapOutcome {
        self.without_permit(server, &scratch.sql(step), token).await
    }

    async fn without_permit(
        &self,
        server: &ServerUuid,
        statement: &sql::Sql,
        token: &CorrelationToken,
    ) -> BootstrapOutcome {
        let Some(endpoint) = self.connection.endpoint_of(server).await else {
            return BootstrapOutcome::NotSent;
        };
        let (sent, _) = self.submit(endpoint, statement, token, None, &[]).await;
        match (sent.calls, sent.answer) {
            (1, Answer::Done { .. }) => BootstrapOutcome::Answered(None),
            (1, Answer::Exception(error)) => BootstrapOutcome::Answered(Some(error.code)),
            (1, Answer::Broken) => BootstrapOutcome::Unknown,
            (1, Answer::NotSent) => BootstrapOutcome::NotSent,
            _ => BootstrapOutcome::OneShotViolation,
        }
    }

    /// G-3: the size limit, unless the user's profile forbids lifting it. The server would then refuse a statement of any size.
    pub(super) async fn lifted(
        &self,
        endpoint: &Endpoint,
        limit: Option<&'static str>,
    ) -> Option<&'static str> {
        let pinned =
            self.connection.read_any::<ColumnRow>(endpoint, &sql::aftermath::pinned(limit?).here()).await;
        limit.filter(|_| pinned.is_ok_and(|rows| rows.is_empty()))
    }

    async fn submit(
        &self,
        endpoint: &Endpoint,
        statement: &sql::Sql,
        token: &CorrelationToken,
        gate: Option<Gate>,
        zeroed: &[&'static str],
    ) -> (OneShot, Option<ErrorResponse>) {
        let timeouts = self.connection.timeouts();
        let mut settings = settings::distributed(token, timeouts.ddl_wait);
        settings.retain(|(name, _)| !zeroed.contains(name));
        settings.extend(zeroed.iter().map(|name| (*name, "0".to_owned())));
        self.connection.one_shot(endpoint, statement, settings, timeouts.ddl_send, gate).await
    }
}
