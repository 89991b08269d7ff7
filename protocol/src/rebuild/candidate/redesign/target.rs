//! Explains to an author why a table cannot be rebuilt as it is, and what to do instead, before anything is created (Y-16).

use super::on_every_server;
use crate::observation::rebuild::Table;
use crate::sql::engine::EngineName;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::sql::refreshable::Refreshable;
use crate::sql::table::graph::destination;
use crate::types::identity::RETIRED_INFIX;

impl Table {
    pub(crate) fn is_retired_from(&self, target: &str) -> bool {
        self.name.table.starts_with(&format!("{target}{RETIRED_INFIX}"))
    }

    /// Objects if this is the retired old table of an earlier rebuild whose check after the switch (the audit) has not passed. Such a
    /// table still has the rebuild's `enable_block_number_column` setting. Without this objection, a repeated rebuild would report
    /// success although rows may be missing (Y-8).
    pub fn failed_audit(&self, target: &str, cluster: &str) -> Option<String> {
        let mark = Mark::OF_AN_UNAUDITED_TABLE.into_iter().find(|mark| self.has(*mark))?;
        self.is_retired_from(target).then(|| {
            format!(
                "an earlier rebuild has not passed its audit, so its old table may have rows or changes that {target} lacks. \
                 Repeat them on {target}, and then run: ALTER TABLE {} RESET SETTING {};",
                on_every_server(self, cluster),
                mark.setting()
            )
        })
    }

    /// If this is a materialized view or a Distributed table, tells the author which table to rebuild instead.
    pub fn name_instead(&self) -> Option<String> {
        let own = &self.name.table;
        let to = destination(&self.create_query)
            .map(|TableName { database, table }| format!("{database}.{table}"));
        if self.engine.is_distributed() {
            return Some(format!("{own} is a Distributed table; name its local table {} instead", to?));
        }
        if !self.engine.is_materialized_view() {
            return None;
        }
        if Refreshable::of(&self.create_query).is_some() {
            return Some(format!("{own} is a refreshable view; fill it with SYSTEM REFRESH VIEW instead"));
        }
        match to {
            Some(to) => Some(format!("{own} is a materialized view; name its TO table {to} instead")),
            None => Some(format!(
                "{own} is a materialized view without TO, whose inner table cannot be replaced; give it a table of its own with toTable (--to-table {own}_data)"
            )),
        }
    }
}
