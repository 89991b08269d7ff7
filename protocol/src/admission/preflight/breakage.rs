//! N-5, P-4: whether a dependent of the target works as before with the candidate in its place.

use super::columns::{gains_aggregate, holds, uuids_as_text};
use super::usage::{Selection, Usage, names_in};
use super::{Definition, ReplicaFacts};
use crate::observation::rebuild::Both;
use crate::sql::engine::EngineName;
use crate::sql::parse::tokenize;
use crate::sql::table::column::{Column, Readable};
use crate::types::identity::Names;

/// Target and candidate on one replica.
pub(super) struct Swap<'a> {
    tables: [&'a Definition; 2],
    old: Vec<Column>,
    new: Vec<Column>,
    is_rebuild: bool,
}

impl<'a> Swap<'a> {
    /// None if there are no two tables to compare.
    pub(super) fn of(names: &Names, facts: &'a ReplicaFacts, is_rebuild: bool) -> Option<Self> {
        let find = |table: &String| {
            let mut tables = facts.definitions.iter().filter(|its| its.engine.is_merge_tree());
            tables.find(|its| its.name.database == names.database && its.name.table == *table)
        };
        let (old, new) = (find(&names.target)?, find(&names.candidate)?);
        Some(Self {
            tables: [old, new],
            old: Column::all_of(&old.create_query)?,
            new: Column::all_of(&new.create_query)?,
            is_rebuild,
        })
    }

    /// What the candidate does to a reader. ClickHouse casts a column to the type that the reader declares, without an error
    /// if the value does not fit.
    pub(super) fn against_reader(&self, usage: &Usage<'_>) -> Option<String> {
        let Selection { named, starred, whole_rows } = usage.selection();
        let accepted = self.left_to_the_rebuild(usage.of);
        let lost = self.lost(|old, new| {
            let needs = match old.readable() {
                Readable::Never => return false,
                Readable::Always if whole_rows || starred.contains(&old.name) => Readable::Always,
                // The columns of a Nested are called `nested.column`.
                _ if named.contains(&old.name) || old.name.split('.').all(|part| named.contains(part)) => {
                    Readable::ByName
                }
                _ => return false,
            };
            let is_accepted = accepted.contains(&old.name);
            new.is_none_or(|new| {
                new.readable() < needs || !fits(old, new, |kept| is_accepted || holds(kept, new), usage)
            })
        });
        let visible = |columns: &'_ [Column]| -> Vec<String> {
            columns
                .iter()
                .filter(|its| its.readable() == Readable::Always)
                .map(|its| its.name.clone())
                .collect()
        };
        let merges = |table: &Definition| table.engine.merges_rows();
        let samples = |table: &Definition| table.create_query.contains(" SAMPLE BY ");
        let [old, new] = self.tables;
        let other = if whole_rows && visible(&self.old) != visible(&self.new) {
            Some("adds or moves a column that its * would read")
        } else if usage.has("FINAL") && merges(old) && !merges(new) {
            Some("has an engine without FINAL")
        } else {
            (usage.has("SAMPLE") && samples(old) && !samples(new)).then_some("has no SAMPLE BY")
        };
        lost.or(other.map(str::to_owned))
    }

    /// The same for what inserts the columns that it declares.
    pub(super) fn against_writer(&self, usage: &Usage<'_>) -> Option<String> {
        self.lost(|old, new| {
            old.readable() != Readable::ByName
                && usage.declared.iter().any(|its| its.name == old.name)
                && new.is_none_or(|new| {
                    new.readable() == Readable::ByName
                        || !fits(old, new, |kept| holds(new, kept) || gains_aggregate(old, new), usage)
                })
        })
    }

    /// The same for the filter of a row policy, which has no types of its own.
    pub(super) fn against_filter(&self, filter: &str) -> Option<String> {
        let named = names_in(&tokenize(filter)?);
        let works =
            |old, new: &Column| new.readable() != Readable::Never && (holds(old, new) || holds(new, old));
        self.lost(|old, new| named.contains(&old.name) && !new.is_some_and(|new| works(old, new)))
    }

    /// Y-9: this reader cannot change these columns first. The rebuild's survey asks for `ChangedColumns` instead.
    fn left_to_the_rebuild(&self, reader: &Definition) -> Vec<String> {
        if !self.is_rebuild || !reader.engine.is_distributed() {
            return Vec::new();
        }
        let [old, new] = self.tables.map(|it| it.create_query.as_str());
        uuids_as_text(&reader.create_query, Both { old, new })
    }

    /// `breaks` gets each column of the target, and the candidate's of that name.
    fn lost<'s>(&'s self, breaks: impl Fn(&'s Column, Option<&'s Column>) -> bool) -> Option<String> {
        let mut lost =
            self.old.iter().filter(|old| breaks(old, self.new.iter().find(|new| new.name == old.name)));
        let first = &lost.next()?.name;
        Some(match lost.count() {
            0 => format!("drops or changes column {first}"),
            more => format!("drops or changes column {first} and {more} more"),
        })
    }
}

/// Whether the type stays, or `converts` without loss with the type that the dependent has for the column.
fn fits(old: &Column, new: &Column, converts: impl Fn(&Column) -> bool, usage: &Usage<'_>) -> bool {
    old.has_type_of(new) || converts(usage.declared.iter().find(|its| its.name == old.name).unwrap_or(old))
}
