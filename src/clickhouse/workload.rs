//! Reads the workloads of the servers (Y-17).

use super::catalog::checkup::own_grants;
use super::sql::{Inner, workload as sql};
use super::stack::Stack;
use super::transport::Endpoint;
use super::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::rebuild::writers::workload::{Scheduler, Traffic};
use publication_protocol::types::finding::Finding;

/// What one server has, without anything about the operator's users.
pub(crate) async fn scheduler(
    connection: &Connection,
    endpoint: &Endpoint,
) -> Result<Scheduler, ReadFailure> {
    let (_, version) = connection.identify(endpoint).await?;
    let mut found = Scheduler { server: endpoint.label().to_owned(), version, ..Scheduler::default() };
    if found.is_supported() {
        let mut stack = Stack::read(connection, endpoint, &sql::scheduler()).await?;
        found.workloads = stack.rows()?;
        found.has_query_resource = !stack.rows::<(String,)>()?.is_empty();
        found.refuses_unknown_workloads = !stack.rows::<(String,)>()?.is_empty();
        found.groups_of_rights = stack.rows()?.into_iter().collect();
    }
    Ok(found)
}

/// What every server has, and how it treats the operator and the `rebuildUser`.
pub(crate) async fn schedulers(
    operator: &Connection,
    rebuilder: Option<&Connection>,
) -> Result<Vec<Scheduler>, Finding> {
    let read = |endpoint| async move {
        let mut found = scheduler(operator, endpoint).await?;
        found.grants = own_grants(operator, endpoint).await.map_err(|it| it.failure)?.1;
        let is_first = operator.endpoints().first() == Some(endpoint);
        let own = if is_first { sql::own_on_all(operator.cluster()) } else { sql::own() };
        found.own_workloads.extend(names(operator, endpoint, own).await?);
        if let Some(rebuilder) = rebuilder {
            found.own_workloads.extend(names(rebuilder, endpoint, sql::own()).await?);
        }
        Ok(found)
    };
    let (all, failures) = operator.at_each(read).await;
    failures.first().map_or(Ok(all), |(endpoint, failure)| Err(read_failure(endpoint, *failure)))
}

async fn names(
    connection: &Connection,
    endpoint: &Endpoint,
    read: Inner,
) -> Result<Vec<String>, ReadFailure> {
    let rows = Stack::read(connection, endpoint, &[read]).await?.rows()?;
    Ok(rows.into_iter().map(|(name,)| name).collect())
}

pub(super) async fn traffic(
    connection: &Connection,
    endpoint: &Endpoint,
    name: &str,
) -> Result<Traffic, ReadFailure> {
    let mut stack = Stack::read(connection, endpoint, &sql::traffic(name)).await?;
    let workload = stack.rows()?.pop().unwrap_or_default();
    let (is_throttled, is_vacant) = stack.rows()?.pop().unwrap_or_default();
    Ok(Traffic { workload, is_throttled, is_vacant, running: stack.rows()? })
}
