//! Refuses the views with `APPEND INCREMENTAL` that would repeat or skip rows. Such a view remembers the last block that it has read,
//! and the copy of a table has other blocks.

use super::object::Object;
use super::plan::Scope;
use super::schema::Schema;
use publication_protocol::types::identity::Names;

impl Schema<'_> {
    /// A new view begins with the first block, so its table must be empty. The error continues a sentence that begins with its name.
    pub(super) fn check_position(&self, view: &Object, scope: &Scope) -> Result<(), String> {
        let to = view.refreshable().filter(|refresh| refresh.is_incremental).and_then(|refresh| refresh.to);
        let Some(to) = to.filter(|_| self.namesake(&view.name).is_none()) else { return Ok(()) };
        let (name, table) = (&view.name, &to.table);
        let is_ours = to.database == self.old_database;
        if is_ours && scope.skipped.contains(table) && !self.namesake(table).is_some_and(Object::has_rows) {
            return Ok(());
        }
        let refill = match is_ours {
            true => format!(
                ". Or leave {table} empty on the new cluster with --skip {table}, and the view fills it from the rows that it reads"
            ),
            false => String::new(),
        };
        Err(format!(
            "has APPEND INCREMENTAL, and no import can carry over how far it has read. So its first refresh would append the rows of {table} again. \
             Pass --skip {name}, and create a view that reads only later rows after the import{refill}"
        ))
    }

    /// Gives a refusal for each such view of the new cluster that reads a table which is still to be published. The operator would
    /// refuse that publication, but only when the writers have stopped.
    pub(super) fn incremental_readers(&self, publications: &[Names]) -> Vec<String> {
        let refusal = |view: &Object| {
            view.refreshable().filter(|refresh| refresh.is_incremental)?;
            let read = view.named_in(&view.as_select, self.database, self.present);
            let table =
                read.iter().find(|table| publications.iter().any(|names| names.target == table.name))?;
            Some(format!(
                "{} reads {} with APPEND INCREMENTAL on the new cluster, and would skip or repeat its imported rows. Drop that view there",
                view.name, table.name
            ))
        };
        self.present.iter().filter_map(refusal).collect()
    }
}
