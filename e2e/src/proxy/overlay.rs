//! Rows that no server can be made to show. The proxy replaces a table's name in each read with a subquery over that
//! table, and the real server executes the result.

use crate::cluster::literal;
use crate::evidence::QUEUE_IN_KEEPER;

/// Stands for the condition that selects the servers on which the overlay applies.
const HERE: &str = "{here}";

/// Conditions and values are SQL over the table's columns.
#[derive(Debug, Clone)]
pub struct Overlay {
    table: String,
    source: String,
    here: String,
}

impl Overlay {
    /// `system.<table>` as it is, on every server.
    pub fn system(table: &str) -> Self {
        Self::table(&format!("system.{table}"), "*")
    }

    /// Any table, spelled as the reads spell it. `columns` may add virtual ones to `*`.
    pub fn table(table: &str, columns: &str) -> Self {
        Self {
            table: table.to_owned(),
            source: format!("(SELECT {columns} FROM {table})"),
            here: "1".to_owned(),
        }
    }

    /// Only on the server with this UUID, whichever endpoint the read came through.
    pub fn on(self, server_uuid: &str) -> Self {
        Self { here: format!("toString(serverUUID()) = {}", literal(server_uuid)), ..self }
    }

    pub fn hide(self, rows: &str) -> Self {
        let source = format!("(SELECT * FROM {} WHERE NOT {})", self.source, matching(rows));
        Self { source, ..self }
    }

    /// Gives these columns other values in the matching rows.
    pub fn change(self, rows: &str, columns: &[(&str, &str)]) -> Self {
        self.replace_marked(&matching(rows), columns)
    }

    /// Adds a copy of each matching row, with other values in these columns.
    pub fn copy(self, rows: &str, columns: &[(&str, &str)]) -> Self {
        self.replace_marked(&format!("arrayJoin(if({}, [0, 1], [0]))", matching(rows)), columns)
    }

    fn replace_marked(self, mark: &str, columns: &[(&str, &str)]) -> Self {
        let replace = |(name, value): &(&str, &str)| {
            format!(" REPLACE (if(marked, CAST({value}, toTypeName({name})), {name}) AS {name})")
        };
        let replaced: String = columns.iter().map(replace).collect();
        let source = format!(
            "(SELECT * EXCEPT (marked){replaced} FROM (SELECT *, {mark} AS marked FROM {}))",
            self.source
        );
        Self { source, ..self }
    }

    pub(super) fn rewrite(&self, query: &str) -> String {
        let source = self.source.replace(HERE, &self.here);
        // The operator reads the queue's table only if it cannot read the queue in Keeper.
        if self.table == "system.distributed_ddl_queue" && query.contains(QUEUE_IN_KEEPER) {
            return query.replace("FROM system.zookeeper ", "FROM system.no_zookeeper ");
        }
        query.replace(&format!("FROM {} ", self.table), &format!("FROM {source} "))
    }
}

fn matching(rows: &str) -> String {
    format!("ifNull({HERE} AND ({rows}), 0)")
}
