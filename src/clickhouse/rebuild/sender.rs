//! Sends a rebuild's statements, each once, with its settings and as the right user.

use super::pinned;
use super::rebuilder::{LONG, query_error};
use crate::clickhouse::ddl::local::{FLUSH_WAIT, flush_logs, outcome};
use crate::clickhouse::ddl::partitions::{permissions, settings_of_a_copy};
use crate::clickhouse::sql::rebuild::{self as sql, rows};
use crate::clickhouse::sql::{Sql, identity, workload};
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::settings;
use crate::environment::now;
use futures::future::join_all;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::driver::rebuild::port::{Change, NewTable, Order, Statement};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::identity::ServerUuid;
use publication_protocol::types::server_error::*;
use std::time::Duration;

/// An ALTER that waits for a lock holds up a pause.
const ALTER_WAIT: Duration = Duration::from_secs(10);

/// A server gives these errors before it changes anything, if the session does not allow a part of the table's definition.
const DEFINITION_REFUSED: [u32; 4] =
    [SUPPORT_IS_DISABLED, ILLEGAL_COLUMN, BAD_ARGUMENTS, SUSPICIOUS_TYPE_FOR_LOW_CARDINALITY];

pub(super) struct Sender<'a> {
    /// The operator's user changes settings and drops candidates.
    pub(super) connection: &'a Connection,
    /// The `rebuildUser` sends whatever reads or writes rows.
    pub(super) user: Option<&'a Connection>,
}

impl Sender<'_> {
    pub(super) async fn flush_logs(&self) -> Vec<(String, LocalOutcome)> {
        join_all(self.connection.endpoints().iter().map(|endpoint| async move {
            (endpoint.label().to_owned(), flush_logs(self.connection, endpoint, "query_log").await)
        }))
        .await
    }

    async fn settings_to_create(
        &self,
        new: &NewTable,
        server: &ServerUuid,
    ) -> Result<Vec<(String, String)>, ReadFailure> {
        let user = self.user.ok_or(ReadFailure::Credentials)?;
        let endpoint = self.connection.endpoint_of(server).await.ok_or(ReadFailure::Unavailable)?;
        Ok(pinned::creating(new, settings_of_a_copy(user, endpoint, &new.target, new.uuid.is_none()).await?))
    }

    /// Sends a statement that needs no permit, because it does no harm at any time.
    pub(super) async fn send_harmless(
        &self,
        server: &ServerUuid,
        statement: Sql,
        settings: Vec<(&str, String)>,
    ) -> LocalOutcome {
        let Some(endpoint) = self.connection.endpoint_of(server).await else { return LocalOutcome::NotSent };
        outcome(&self.connection.one_shot(endpoint, &statement, settings, FLUSH_WAIT, None).await.0)
    }

    /// An ALTER checks the whole definition again. If the server refuses it, it is sent once more with the settings that allow
    /// experimental indexes, types and codecs.
    pub(super) async fn send_allowed(&self, order: &Order) -> LocalOutcome {
        let outcome = self.send_one(order, &[]).await;
        let is_refused = matches!(outcome, LocalOutcome::Failed(code) if DEFINITION_REFUSED.contains(&code));
        if is_refused
            && matches!(
                order.statement,
                Statement::Set { .. } | Statement::Reset { .. } | Statement::ModifyQuery { .. }
            )
            && let Some(endpoint) = self.connection.endpoint_of(&order.server).await
            && let Ok(allowing) = permissions(self.connection, endpoint).await
        {
            return self.send_one(order, &allowing).await;
        }
        outcome
    }

    async fn send_one(&self, order: &Order, allowing: &[String]) -> LocalOutcome {
        let (user, timeouts) = (self.user, self.connection.timeouts());
        let creating;
        let mut all: Vec<(&str, String)> = settings::read(LONG, timeouts.ddl_wait);
        all.push(("query_id", order.query_id.clone()));
        let altering = || {
            let allowed = allowing.iter().map(|name| (name.as_str(), "1".to_owned()));
            [vec![("query_id", order.query_id.clone())], pinned::altering(), allowed.collect()].concat()
        };
        let (connection, statement, limit) = match &order.statement {
            Statement::Set { table, mark, value } => {
                all = altering();
                (Some(self.connection), sql::set(table, *mark, value), ALTER_WAIT)
            }
            Statement::Reset { table, marks } => {
                all = altering();
                (Some(self.connection), sql::reset(table, marks), ALTER_WAIT)
            }
            Statement::Rows { method, change: Change::Copy { chunk, effort }, until_seconds } => {
                all.extend(pinned::copying(method, chunk, *effort, &order.server));
                (user, rows::copy(method, chunk, *until_seconds), LONG)
            }
            Statement::Rows { method, change: Change::Delete(deletion), until_seconds } => {
                all.extend(pinned::deleting());
                (user, rows::delete(method, deletion, &order.server, *until_seconds), timeouts.mutation)
            }
            Statement::Rows { method, change: Change::Mask(deletion), until_seconds } => {
                all.extend(pinned::masking(method, &order.server));
                (user, rows::mask(method, deletion, &order.server, *until_seconds), timeouts.mutation)
            }
            Statement::Fill { scope, candidate, rows } => {
                all.extend(pinned::filling(&scope.rollup.method, &order.server));
                (user, sql::rollup::fill(scope, candidate, rows), LONG)
            }
            Statement::Create(new) => {
                creating = match self.settings_to_create(new, &order.server).await.map_err(query_error) {
                    Ok(settings) => settings,
                    Err(QueryError::Code(code)) => return LocalOutcome::Failed(code),
                    Err(_) => return LocalOutcome::NotSent,
                };
                all.extend(creating.iter().map(|(name, value)| (name.as_str(), value.clone())));
                (user, sql::create(new), timeouts.mutation)
            }
            Statement::Drop(table) => (Some(self.connection), sql::drop_candidate(table), timeouts.mutation),
            Statement::ModifyQuery { view, query } => {
                all = altering();
                (Some(self.connection), sql::views::modify_query(view, query), ALTER_WAIT)
            }
            Statement::Link { table, from, partitions } => {
                all.extend(pinned::linking());
                (user, sql::views::link(table, from.as_ref(), partitions), timeouts.mutation)
            }
            Statement::Exchange(one, other) => {
                all = [altering(), pinned::renaming()].concat();
                (Some(self.connection), sql::views::exchange(one, other), ALTER_WAIT)
            }
            Statement::Rename { from, to } => {
                all = [altering(), pinned::renaming()].concat();
                (Some(self.connection), sql::views::rename(from, to), ALTER_WAIT)
            }
            Statement::Workload(definition) => {
                (Some(self.connection), workload::replace(definition), ALTER_WAIT)
            }
            Statement::Move { table, partition, volume } => {
                all.push(("alter_move_to_space_execute_async", "0".to_owned()));
                (user, sql::storage::move_partition(table, partition, volume), LONG)
            }
            Statement::Merge(table) => {
                all.push(("alter_sync", "0".to_owned()));
                (user, sql::start_merge(table), ALTER_WAIT)
            }
            Statement::Flush(table) => (user, sql::flush(table), FLUSH_WAIT),
            // Unlike KILL QUERY, taking over the query's id needs no grant.
            Statement::Kill(query_id) => {
                all = vec![("query_id", query_id.clone()), ("replace_running_query", "1".to_owned())];
                (user, identity().here(), ALTER_WAIT)
            }
        };
        let Some((connection, endpoint)) = connection.zip(self.connection.endpoint_of(&order.server).await)
        else {
            return LocalOutcome::NotSent;
        };
        let by_ms = order.by_ms;
        let gate = Box::new(move || now().boot_ms <= by_ms);
        outcome(&connection.one_shot(endpoint, &statement, all, limit, Some(gate)).await.0)
    }
}
