//! The reads that run as the `rebuildUser`, because they see rows or evaluate an author's expressions.

use super::answers::OutputRow;
use super::{description, pinned};
use crate::clickhouse::rows::Read;
use crate::clickhouse::sql::Sql;
use crate::clickhouse::sql::rebuild as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use crate::clickhouse::transport::long::QueryLimits;
use clickhouse::{RowOwned, RowRead};
use publication_protocol::driver::rebuild::port::{Description, Effort, QUERY_PREFIX};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::chunks::threads::Allowance;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::identity::{Names, ServerUuid};
use publication_protocol::types::server_error::*;
use std::collections::BTreeSet;
use std::time::Duration;

/// No copy or comparison is expected to take longer.
pub(super) const LONG: Duration = Duration::from_secs(7 * 86_400);
/// A read of settings needs no longer.
const SHORT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy)]
pub(super) struct Rebuilder<'a> {
    /// The operator's connection finds the servers, and reads their system tables.
    pub(super) connection: &'a Connection,
    pub(super) user: Option<&'a Connection>,
    pub(super) memory_bytes: u64,
}

impl Rebuilder<'_> {
    pub(super) async fn output(&self, server: &ServerUuid, query: &str) -> Result<Vec<Column>, QueryError> {
        let endpoint = self.connection.endpoint_of(server).await.ok_or(QueryError::NoAnswer)?;
        let user = self.user.ok_or(query_error(ReadFailure::Credentials))?;
        let limits = QueryLimits { time: LONG, memory_bytes: self.memory_bytes };
        let rows = user.read_long(endpoint, &sql::output(query), limits, pinned::describing()).await;
        let column = |OutputRow { name, data_type }| Column { name, data_type, ..Column::default() };
        Ok(rows.map_err(query_error)?.into_iter().map(column).collect())
    }

    pub(super) async fn describe_at(
        &self,
        endpoint: &Endpoint,
        names: &Names,
        others: &[TableName],
    ) -> Result<Description, ReadFailure> {
        let both = Both { old: &names.target, new: &names.candidate }
            .map(|it| TableName { database: names.database.clone(), table: it.clone() });
        let all = [&[both.old.clone(), both.new.clone()], others].concat();
        let reads = sql::describe(&all, &pinned::newer_names());
        let mut stack = Stack::read(self.connection, endpoint, &reads).await?;
        let mut found = description::of(&mut stack, &both, others)?;
        found.allowances.extend(self.allowance_at(endpoint).await);
        let policies: Vec<(String, String)> = stack.rows()?;
        found.aggregates = stack.rows()?.into_iter().map(|(name,)| name).collect();
        found.filtered = self.filtered_at(endpoint, &policies, &[&[both.old], others].concat()).await?;
        Ok(found)
    }

    /// The tables of which the `rebuildUser` does not see all rows. `policies` has the database and the table of each row policy.
    pub(super) async fn filtered_at(
        &self,
        endpoint: &Endpoint,
        policies: &[(String, String)],
        tables: &[TableName],
    ) -> Result<BTreeSet<TableName>, ReadFailure> {
        let mut found = BTreeSet::new();
        for name in tables {
            let mut hides_rows = policies.iter().any(|(database, table)| {
                *database == name.database && (table.is_empty() || *table == name.table)
            });
            if !hides_rows {
                continue;
            }
            // An insert or a merge between the two counts looks the same, but not several times in a row.
            for _ in 0..5 {
                let mut stack =
                    Stack::read(self.connection, endpoint, &[sql::counted_patch_rows(name)]).await?;
                let (patch_rows,) = stack.rows()?.pop().unwrap_or_default();
                let (query, unmasked) = (sql::hidden_rows(name, patch_rows), [("apply_deleted_mask", "0")]);
                if self.read_rows::<u64>(endpoint, &query, 0, Effort::default(), &unmasked).await?.is_empty()
                {
                    hides_rows = false;
                    break;
                }
            }
            found.extend(hides_rows.then(|| name.clone()));
        }
        Ok(found)
    }

    /// There is none if the `rebuildUser` cannot run a query, which its next one reports.
    async fn allowance_at(&self, endpoint: &Endpoint) -> Option<Allowance> {
        let (limits, (name, value)) = (QueryLimits { time: SHORT, memory_bytes: 0 }, pinned::WITH_SETTINGS);
        let (user, query) = (self.user?, sql::allowance());
        let rows = user.read_long(endpoint, &query, limits, vec![(name, value.to_owned())]).await.ok()?;
        Some(description::allowance(&rows, self.memory_bytes))
    }

    pub(super) async fn read_rows<T: RowOwned + RowRead + Read>(
        &self,
        endpoint: &Endpoint,
        query: &Sql,
        threads: u64,
        effort: Effort,
        more: &[(&'static str, &str)],
    ) -> Result<Vec<T>, ReadFailure> {
        let mut all = pinned::reading(threads, effort);
        all.push(("query_id", format!("{QUERY_PREFIX}{:032x}", rand::random::<u128>())));
        // A scan groups twice.
        let bytes = self.memory_bytes >> (2 + effort.halvings.min(4));
        all.push(("max_bytes_before_external_group_by", bytes.to_string()));
        all.extend(more.iter().map(|(name, value)| (*name, (*value).to_owned())));
        let limits = QueryLimits { time: LONG, memory_bytes: self.memory_bytes };
        let user = self.user.ok_or(ReadFailure::Credentials)?;
        user.read_long(endpoint, query, limits, all).await
    }
}

pub(super) fn query_error(failure: ReadFailure) -> QueryError {
    match failure {
        ReadFailure::NoAnswer(Silence::Server(code)) | ReadFailure::Lacks(code) => QueryError::Code(code),
        ReadFailure::NoTable => QueryError::Code(UNKNOWN_TABLE),
        ReadFailure::Forbidden => QueryError::Code(SETTING_CONSTRAINT_VIOLATION),
        ReadFailure::AccessDenied => QueryError::Code(ACCESS_DENIED),
        ReadFailure::Credentials => QueryError::Code(AUTHENTICATION_FAILED),
        _ => QueryError::NoAnswer,
    }
}
