//! Checks the foreign keys that are declared between published tables. Rules U-1 and U-2.
//!
//! A [`Survey`] says which records and tables to read, and judges them. As with checks, no pass runs an orphan scan: the
//! [`Assessment`] lists the scans as jobs, and the caller brings their results to a later pass.

mod judge;
mod link;
mod measured;
mod survey;
mod table;

pub use judge::{Assessment, ReferenceResult};
pub(crate) use survey::{Read, Standing, Survey};

use super::Terms;
use crate::record::Reference;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::identity::Names;

/// References that one table may declare.
pub const REFERENCES_MAX: usize = 8;
/// Columns of one reference.
pub const KEY_COLUMNS_MAX: usize = 8;
/// Tables that may refer to one table.
pub const CHILDREN_MAX: usize = 32;

/// What a publication asks about references.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ReferenceTerms {
    /// `spec.references`. None keeps the stored list.
    pub declared: Option<Vec<Reference>>,
    /// The other tables of its set.
    pub(in crate::admission) siblings: Vec<Publishing>,
    /// For a guest: the tables of the set that will refer to it.
    pub(crate) new_children: Vec<TableName>,
}

/// A table that the operation publishes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in crate::admission) struct Publishing {
    pub(in crate::admission) table: TableName,
    candidate: String,
    /// the candidate is the generation that this operation replaced, under the name that it has now.
    restores: Option<Digest>,
    /// T-1: only these partitions are replaced. Empty for the whole table.
    pub(in crate::admission) partitions: Vec<String>,
    /// The tables that its `spec.references` names.
    parents: Vec<TableName>,
}

impl Publishing {
    fn of(names: &Names, terms: &Terms) -> Self {
        Self {
            table: TableName { database: names.database.clone(), table: names.target.clone() },
            candidate: names.candidate.clone(),
            restores: terms.retention.restores,
            partitions: terms.partitions.list.clone(),
            parents: terms.references.declared.iter().flatten().map(|it| it.parent.clone()).collect(),
        }
    }
}

/// U-2: tells each table of a set about the others, so that their candidates are checked against each other.
pub fn introduce(tables: &mut [(&Names, &mut Terms)]) {
    let all: Vec<_> = tables.iter().map(|(names, terms)| Publishing::of(names, terms)).collect();
    for (own, (_, terms)) in all.iter().zip(tables) {
        terms.references.siblings = all.iter().filter(|other| other.table != own.table).cloned().collect();
    }
}

fn shown(name: &TableName) -> String {
    format!("{}.{}", name.database, name.table)
}

#[cfg(test)]
mod tests;
