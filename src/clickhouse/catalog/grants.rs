//! Reads what any user may do on one server, with its default roles (Y-22, Y-23).

use super::{prefixes, preflight};
use crate::clickhouse::rows::GrantRow;
use crate::clickhouse::sql::grants_of;
use crate::clickhouse::sql::rebuild::views::default_roles;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::preflight::Grant;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::sql::table::graph::reachable;

/// Without a user, it reads the operator's own.
pub(in crate::clickhouse) async fn of(
    connection: &Connection,
    endpoint: &Endpoint,
    user: Option<&str>,
) -> Result<Vec<Grant>, ReadFailure> {
    let identity = crate::clickhouse::sql::identity;
    let granted: Vec<(String, String, String)> =
        Stack::read(connection, endpoint, &[default_roles(), identity()]).await?.rows()?;
    let direct = granted.iter().filter(|(to, ..)| Some(to.as_str()) == user).map(|(.., role)| role.clone());
    let roles = reachable(direct, |outer: &String| {
        granted.iter().filter(|(_, to, _)| to == outer).map(|(.., role)| role.clone()).collect()
    });
    let rows: Vec<GrantRow> =
        Stack::read(connection, endpoint, &[grants_of(user, &roles), identity()]).await?.rows()?;
    let mut grants = Vec::from_iter(rows.into_iter().map(preflight::grant));
    prefixes::mark(connection, endpoint, &mut grants, |_| true).await?;
    Ok(grants)
}
