//! Finds the sharding keys that the Distributed tables of any database give a table (Y-14).

use super::reads::listed;
use crate::author::{Result, Session};
use publication_protocol::sql::engine::{Engine, EngineName};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::listed::ListedTable;
use std::collections::BTreeMap;

/// A Distributed table with its sharding key.
pub(crate) struct Routing {
    pub name: TableName,
    pub key: String,
}

pub(crate) async fn distributed_tables(session: &Session) -> Result<Vec<ListedTable>> {
    listed(session, "engine = 'Distributed'").await
}

/// Gives the first Distributed table over `table` for each sharding key.
pub(crate) fn routings(listed: &[ListedTable], table: &TableName) -> Vec<Routing> {
    let mut by_key = BTreeMap::new();
    for over in
        listed.iter().filter(|it| it.engine.is_distributed() && it.destination().as_ref() == Some(table))
    {
        if let Some(key) = Engine::parse(&over.engine_full).arguments.get(3) {
            by_key.entry(key.clone()).or_insert_with(|| over.full_name());
        }
    }
    by_key.into_iter().map(|(key, name)| Routing { name, key }).collect()
}
