//! Whether the servers show the operator's user the definitions of other databases. Only newer ones need a grant for that.

use super::judge::{named, plain};
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::checkup::empty_definitions;
use crate::presentation::note::{Level, Note};
use publication_protocol::admission::preflight::hidden::hidden_definitions;
use publication_protocol::types::rule::Rule;

const CHECK: &str = "definitions";

/// No note if all are shown. If only the server's own views are hidden, nothing is blocked yet.
pub(super) async fn check(connection: &Connection) -> Option<Note> {
    let empty = empty_definitions(connection).await;
    let of_users = empty.iter().filter(|(_, is_built_in)| !is_built_in).map(|(name, _)| name);
    if let Some(finding) = hidden_definitions(of_users) {
        return Some(named(CHECK, &finding, false));
    }
    let message = "ClickHouse hides definitions from the operator's user, so a view in another database would block every publication";
    let remedy = "Run on every replica: GRANT SHOW COLUMNS ON *.* TO <user>";
    (!empty.is_empty()).then(|| plain(Level::Warn, CHECK, Rule::B4.id(), message.to_owned(), Some(remedy)))
}
