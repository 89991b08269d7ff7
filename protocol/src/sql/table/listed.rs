//! A row of `system.tables`.

use super::graph::destination;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::refreshable::Refreshable;

/// A table, a view or a dictionary. A query may leave out the fields that its caller does not need.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(default)]
pub struct ListedTable {
    pub database: String,
    pub name: String,
    pub uuid: String,
    pub engine: String,
    pub engine_full: String,
    pub create_table_query: String,
    pub as_select: String,
    pub sorting_key: String,
    pub partition_key: String,
}

impl ListedTable {
    pub const FIELDS: &str = "database, name, uuid, engine, engine_full, create_table_query, as_select, sorting_key, partition_key";

    pub fn full_name(&self) -> TableName {
        TableName { database: self.database.clone(), table: self.name.clone() }
    }

    /// The table to which it passes its rows.
    pub fn destination(&self) -> Option<TableName> {
        destination(&self.create_table_query)
    }

    pub fn is_materialized_view(&self) -> bool {
        self.engine.is_materialized_view()
    }

    pub fn refreshable(&self) -> Option<Refreshable> {
        self.is_materialized_view().then(|| Refreshable::of(&self.create_table_query))?
    }

    /// Gives the table of this database whose rows each refresh of this view replaces. Without TO, that is the view itself.
    pub fn replaced_table(&self, database: &str) -> Option<String> {
        match self.refreshable().filter(|refresh| !refresh.appends)?.to {
            Some(to) => (to.database == database).then_some(to.table),
            None => Some(self.name.clone()),
        }
    }
}
