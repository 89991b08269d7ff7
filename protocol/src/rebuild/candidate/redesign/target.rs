//! Explains to an author why a table cannot be rebuilt as it is, and what to do instead, before anything is created (Y-16).

use super::on_every_server;
use crate::observation::rebuild::Table;
use crate::sql::engine::{Engine, EngineName};
use crate::sql::lexer::{from_first_bracket, outer_parts};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::sql::quoting::{identifier, literal};
use crate::sql::refreshable::Refreshable;
use crate::sql::shape::Shape;
use crate::sql::table::graph::destination;
use crate::types::identity::RETIRED_INFIX;

/// A message includes a table's definition only up to this size, because a longer message would be cut off.
const DEFINITION_BYTES_MAX: usize = 2_200;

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
    pub fn name_instead(&self, cluster: &str) -> Option<String> {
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
            None => self.steps_to_a_table(from_first_bracket(&self.create_query)?, cluster),
        }
    }

    /// Gives the steps that replace a materialized view without TO by one with its own table. The old view gets every insert until the
    /// last step. A status must not show the view's query, so one step has the server print that statement.
    fn steps_to_a_table(&self, definition: &str, cluster: &str) -> Option<String> {
        let (database, own) = (&self.name.database, &self.name.table);
        let quoted =
            |suffix: &str| format!("{}.{}", identifier(database), identifier(&format!("{own}{suffix}")));
        let everywhere = |suffix: &str| {
            let mut sibling = self.clone();
            sibling.name.table += suffix;
            on_every_server(&sibling, cluster)
        };
        let start_of = |words: &[&str]| {
            outer_parts(definition)
                .into_iter()
                .find(|it| words.contains(&&definition[it.clone()]))
                .map(|it| it.start)
        };
        let (storage, security) =
            definition[..start_of(&["AS"])?].split_at(start_of(&["DEFINER", "SQL", "AS"])?);
        let (view, table) = (quoted(""), quoted("_data"));
        let create_table = match with_own_path(storage.trim_end()) {
            Some(storage) => format!("CREATE TABLE {} {storage};", everywhere("_data")),
            None => format!(
                "Create the MergeTree table {table} on every server, with the view's columns and keys and its own Keeper path."
            ),
        };
        let create_view =
            format!("CREATE MATERIALIZED VIEW {} TO {table} {security}AS ", everywhere("_feed"));
        let (first, each_copy) = if Shape::parse(storage).is_some_and(|it| !it.is_replicated) {
            (
                " If a shard has several replicas, first replicate that table and the view's source.",
                " Every replica has its own rows in the old view, so repeat that INSERT on the others.",
            )
        } else {
            ("", "")
        };
        Some(format!(
            "{own} is a materialized view without TO, and its inner table cannot be replaced. These steps give it a table while inserts continue: \
             (1) {create_table} \
             (2) Run the statement that this prints: SELECT {} || as_select FROM system.tables WHERE database = {} AND name = {} FORMAT TSVRaw; \
             (3) Backfill {database}.{own}_data.{first} \
             (4) Compare the two, because only the old view has the history that its source has lost. To copy that, run this on one replica \
             of each shard, with a condition for keys that get no more inserts: \
             ALTER TABLE {table} DELETE WHERE <old keys> SETTINGS mutations_sync = 2; \
             INSERT INTO {table} SELECT * FROM {view} WHERE <old keys> SETTINGS insert_deduplicate = 0;{each_copy} \
             (5) Repeat on the new table any ALTER that the inner table has got, and move the readers. Only then drop the old view",
            literal(&create_view),
            literal(database),
            literal(own)
        ))
    }
}

/// Gives the definition of a view's inner table, with a Keeper path that suits another table. Gives `None` if it is too long for a
/// message, or has a hidden secret.
fn with_own_path(storage: &str) -> Option<String> {
    let engine =
        outer_parts(storage).into_iter().find_map(|it| storage[it.start..].strip_prefix("ENGINE = "))?;
    let sql = Shape::parse(storage)?.sql_beside(&Engine::parse(engine), false);
    (sql.len() <= DEFINITION_BYTES_MAX && !sql.contains("'[HIDDEN]'")).then_some(sql)
}
