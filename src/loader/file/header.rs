//! Matches the names in a file to the target's columns. No column of either is left out without a word.

use super::{Column, Field, Target, refused};
use crate::author::Result;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::table::column::DefaultKind;

pub(super) struct Header {
    table: String,
    /// Those that an INSERT can fill.
    pub columns: Vec<Column>,
    ignored: Vec<String>,
    /// The names of `--ignore-column` that the file has not shown.
    unseen: Vec<String>,
    matched: Vec<String>,
    pub warnings: Vec<String>,
}

impl Header {
    pub(super) fn new(target: &Target, ignored: &[String]) -> Self {
        let columns = target.columns.iter().filter(|column| !column.is_alias()).cloned().collect();
        let (unseen, ignored) = (ignored.to_vec(), ignored.iter().map(|name| plain(name)).collect());
        Self { table: target.shown(), columns, ignored, unseen, matched: Vec::new(), warnings: Vec::new() }
    }

    /// The column with this name, or else the only one whose name differs in letter case and spaces.
    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        let mut alike = self.columns.iter().filter(|column| plain(&column.name) == plain(name));
        let only = alike.next().filter(|_| alike.next().is_none());
        self.columns.iter().find(|column| column.name == name).or(only)
    }

    pub(super) fn ignores(&self, name: &str) -> bool {
        self.ignored.contains(&plain(name))
    }

    /// Where the file's column of this name goes. None if the author leaves it out. `place` is where the name stands.
    pub(super) fn take(&mut self, name: &str, place: &str) -> Result<Option<Column>> {
        self.unseen.retain(|ignored| plain(ignored) != plain(name));
        if self.ignores(name) {
            return Ok(None);
        }
        let Some(column) = self.column(name).cloned() else {
            return Err(refused(format!(
                "{place} names the column {}, but {}. Rename it, or leave it out with --ignore-column",
                identifier(name),
                self.takes()
            )));
        };
        if self.matched.contains(&column.name) {
            return Err(refused(format!("{place} names the column {} twice", identifier(&column.name))));
        }
        self.matched.push(column.name.clone());
        Ok(Some(column))
    }

    pub(super) fn takes(&self) -> String {
        let known: Vec<String> = self.columns.iter().map(|column| identifier(&column.name)).collect();
        format!("{} takes {}", self.table, known.join(", "))
    }

    pub(super) fn check_complete(&mut self, fields: &[Field]) -> Result<()> {
        let loaded: Vec<&Column> = fields.iter().filter_map(|field| field.column.as_ref()).collect();
        for column in self.columns.iter().filter(|column| !loaded.contains(column)) {
            let missing =
                format!("the file does not give the column {} of {}", identifier(&column.name), self.table);
            match column.kind {
                DefaultKind::None => {
                    return Err(refused(format!("{missing}, which has no DEFAULT. Add it to the file")));
                }
                DefaultKind::Materialized => {}
                _ => self.warnings.push(format!("{missing}, so it gets its default")),
            }
        }
        for name in self.unseen.iter().filter(|name| !name.is_empty()) {
            self.warnings
                .push(format!("--ignore-column names {}, which the file does not have", identifier(name)));
        }
        if loaded.is_empty() {
            Err(refused(format!("it gives no column, but {}", self.takes())))
        } else {
            Ok(())
        }
    }
}

fn plain(name: &str) -> String {
    name.trim().to_lowercase().replace([' ', '-'], "_")
}
