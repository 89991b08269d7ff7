//! Sends statements to single servers, each at most once.

use super::DistributedDdl;
use crate::clickhouse::sql::rebuild::logged;
use crate::clickhouse::sql::{Sql, local as sql};
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::error::read_failure;
use crate::clickhouse::transport::{Answer, Endpoint, OneShot, settings};
use futures::future::join_all;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::local::Local;
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::{BAD_ARGUMENTS, SYNTAX_ERROR};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// How much longer than the server's own wait its answer may take.
const SYNC_GRACE: Duration = Duration::from_secs(5);
/// The server itself gives up a flush after this time.
pub(in crate::clickhouse) const FLUSH_WAIT: Duration = Duration::from_secs(180);

impl DistributedDdl {
    /// Servers are addressed side by side. One server's statements go in order, and stop at the first that is not done.
    pub(super) async fn send_each(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        let mut outcomes = vec![LocalOutcome::NotSent; permits.len()];
        let mut by_server: BTreeMap<ServerUuid, Vec<(usize, LocalPermit)>> = BTreeMap::new();
        for (at, permit) in permits.into_iter().enumerate() {
            by_server.entry(permit.order().server.clone()).or_default().push((at, permit));
        }
        let sent = join_all(by_server.into_values().map(|permits| self.send_in_order(permits))).await;
        sent.into_iter().flatten().for_each(|(at, outcome)| outcomes[at] = outcome);
        outcomes
    }

    async fn send_in_order(&self, permits: Vec<(usize, LocalPermit)>) -> Vec<(usize, LocalOutcome)> {
        let mut sent = Vec::new();
        for (at, permit) in permits {
            let outcome = self.send_one(permit).await;
            sent.push((at, outcome));
            if outcome != LocalOutcome::Done {
                break;
            }
        }
        sent
    }

    /// C-6: the SQL, the token and the server all come from the permit.
    async fn send_one(&self, permit: LocalPermit) -> LocalOutcome {
        let order = permit.order().clone();
        let endpoint = self.connection.endpoint_of(&order.server).await;
        let Some(endpoint) = endpoint else { return LocalOutcome::NotSent };
        let statement = sql::statement(&order.statement);
        // Admission has applied this limit to partitions that are not kept.
        let replaces = matches!(order.statement, Local::ReplacePartitions { .. });
        let lifted = self.lifted(endpoint, replaces.then_some("max_partition_size_to_drop")).await;
        let Ok(own) = super::partitions::settings(&self.connection, endpoint, &order.statement).await else {
            return LocalOutcome::NotSent;
        };
        let timeouts = self.connection.timeouts();
        let mut all: Vec<(&str, String)> = settings::distributed(&order.token, timeouts.ddl_wait);
        all.extend(own.iter().map(|(name, value)| (name.as_str(), value.clone())));
        all.extend(lifted.map(|limit| (limit, "0".to_owned())));
        let clock = Arc::clone(&self.clock);
        let gate = Box::new(move || permit.redeem(clock()));
        outcome(&self.connection.one_shot(endpoint, &statement, all, timeouts.ddl_send, Some(gate)).await.0)
    }
}

pub(in crate::clickhouse) async fn sync(connection: &Connection, ask: &SyncAsk) -> LocalOutcome {
    let Some(endpoint) = connection.endpoint_of(&ask.server).await else { return LocalOutcome::NotSent };
    let (statement, wait) = (sql::sync_replica(&ask.table), Duration::from_secs(ask.wait_seconds));
    outcome(&connection.one_shot(endpoint, &statement, settings::sync(wait), wait + SYNC_GRACE, None).await.0)
}

/// A server keeps the last seconds of its logs in memory. `logs` has their names, with commas.
pub(in crate::clickhouse) async fn flush_logs(
    connection: &Connection,
    endpoint: &Endpoint,
    logs: &str,
) -> LocalOutcome {
    let flush = |statement: Sql| async move {
        outcome(
            &connection.one_shot(endpoint, &statement, settings::plain_statement(), FLUSH_WAIT, None).await.0,
        )
    };
    match flush(logged::flush(logs)).await {
        // 24.8 cannot flush a single log, and a server refuses one that it does not write.
        LocalOutcome::Failed(SYNTAX_ERROR | BAD_ARGUMENTS) => flush(logged::flush_all_logs()).await,
        other => other,
    }
}

/// creates a replica of a table. That needs no permit: it publishes nothing, and its UUID makes a second one fail.
pub(crate) async fn create_replica(
    connection: &Connection,
    server: &ServerUuid,
    create: &Local,
) -> Result<(), ReadFailure> {
    let statement = matches!(create, Local::CreateReplica(..)).then(|| sql::statement(create));
    let (statement, endpoint) =
        statement.zip(connection.endpoint_of(server).await).ok_or(ReadFailure::Unavailable)?;
    let id = settings::mutation(format!("chpub1-replica-{:032x}", rand::random::<u128>()));
    match connection.one_shot(endpoint, &statement, id, connection.timeouts().mutation, None).await.0.answer {
        Answer::Done { .. } => Ok(()),
        Answer::Exception(error) => Err(read_failure(error)),
        Answer::NotSent | Answer::Broken => Err(ReadFailure::Unavailable),
    }
}

pub(in crate::clickhouse) fn outcome(sent: &OneShot) -> LocalOutcome {
    match (sent.calls, sent.answer) {
        (1, Answer::Done { .. }) => LocalOutcome::Done,
        (1, Answer::Exception(error)) => LocalOutcome::Failed(error.code),
        (1, Answer::Broken) => LocalOutcome::Unknown,
        (1, Answer::NotSent) => LocalOutcome::NotSent,
        _ => LocalOutcome::OneShotViolation,
    }
}
