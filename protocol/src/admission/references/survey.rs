//! What is read before references are judged: the other tables' records, and then the tables on both sides.

use super::{CHILDREN_MAX, Publishing, shown};
use crate::admission::Terms;
use crate::admission::checks::{ContentAnswer, ContentAsk};
use crate::observation::inventory::Inventory;
use crate::record::{Ending, Record, Reference, References};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// What a table's record says. The default is that of a table that was never published.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Standing {
    pub(super) references: References,
    /// the last operation that may have changed the table.
    pub(super) last: Option<Digest>,
    /// The present name of each retained generation.
    retained: BTreeMap<Digest, String>,
    /// Who has dispatched a statement and not finished. The replicas may have different tables meanwhile.
    changed_by: Option<String>,
}

impl Standing {
    pub(crate) fn of(record: &Record) -> Self {
        let history = record.recent_with_self(0);
        let owner = &record.payload.owner;
        let under_way = !record.phase.is_final() && record.phase != Phase::Prepared;
        Self {
            references: record.references_after(),
            last: history.iter().rev().find(|it| it.ending != Ending::Released).map(|it| it.operation),
            retained: record.generations().into_iter().map(|it| (it.operation, it.name)).collect(),
            changed_by: under_way.then(|| {
                let operation = record.operation.short();
                format!("{}/{} (operation {operation}, {})", owner.namespace, owner.name, record.phase)
            }),
        }
    }
}

/// The next thing to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Read {
    Record(TableName),
    Contents(ContentAsk),
}

/// One reference that the operation could break.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link<'a> {
    pub(super) child: &'a TableName,
    pub(super) reference: &'a Reference,
    /// The operation publishes the child. Otherwise it publishes the parent, under a live child.
    pub(super) outgoing: bool,
}

/// The facts about one publication's references, as far as they have been read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Survey {
    pub(super) cluster: String,
    pub(super) inventory: Inventory,
    pub(super) own: Publishing,
    pub(in crate::admission) siblings: Vec<Publishing>,
    /// Of the target, with what the publication declares.
    pub(super) standing: Standing,
    pub(super) records: BTreeMap<TableName, Standing>,
    pub(super) contents: BTreeMap<TableName, ContentAnswer>,
}

impl Survey {
    /// `standing` is that of the target.
    pub(crate) fn new(names: &Names, terms: &Terms, inventory: &Inventory, mut standing: Standing) -> Self {
        let declared = terms.references.declared.clone();
        standing.references.declared = declared.filter(|list| *list != standing.references.standing);
        Self {
            cluster: names.cluster.clone(),
            inventory: inventory.clone(),
            own: Publishing::of(names, terms),
            siblings: terms.references.siblings.clone(),
            standing,
            records: BTreeMap::new(),
            contents: BTreeMap::new(),
        }
    }

    /// None when everything is read. That is at once for a table without references that nobody refers to.
    ///
    /// Records come first, so that a later survey sees an operation that swapped a table and put it back in between.
    pub(crate) fn next(&self) -> Option<Read> {
        let parents = self.standing.references.wanted().iter().map(|reference| &reference.parent);
        let mut others = parents.chain(self.live_children());
        if let Some(unread) = others.find(|table| !self.records.contains_key(*table)) {
            return Some(Read::Record(unread.clone()));
        }
        let unread = self.tables().into_iter().find(|table| !self.contents.contains_key(table))?;
        Some(Read::Contents(ContentAsk::of(unread)))
    }

    /// The answer to [`Read::Record`].
    pub(crate) fn record_read(&mut self, standing: Standing) -> Result<(), Finding> {
        let Some(Read::Record(table)) = self.next() else { return Ok(()) };
        if let Some(holder) = &standing.changed_by {
            let message = format!("references: the Keeper record of {} is held by {holder}", shown(&table));
            return Err(Rule::U3.waits(ErrorCode::AuthorityConflict, message));
        }
        self.records.insert(table, standing);
        Ok(())
    }

    pub(crate) fn contents_read(&mut self, answer: ContentAnswer) {
        if let Some(Read::Contents(ask)) = self.next() {
            self.contents.insert(TableName { database: ask.database, table: ask.table }, answer);
        }
    }

    /// A child in the same set is checked by its own survey, against this candidate.
    fn live_children(&self) -> impl Iterator<Item = &TableName> {
        self.standing.references.children.iter().filter(|child| self.publishing(child).is_none())
    }

    pub(super) fn publishing(&self, table: &TableName) -> Option<&Publishing> {
        [&self.own].into_iter().chain(&self.siblings).find(|it| it.table == *table)
    }

    pub(super) fn standing_of(&self, table: &TableName) -> Option<&Standing> {
        if *table == self.own.table { Some(&self.standing) } else { self.records.get(table) }
    }

    pub(super) fn links(&self) -> Vec<Link<'_>> {
        let own = &self.own.table;
        let wanted = self.standing.references.wanted().iter();
        let mut links: Vec<_> =
            wanted.map(|reference| Link { child: own, reference, outgoing: true }).collect();
        for child in self.live_children() {
            let declared = self.records.get(child).into_iter().flat_map(|it| &it.references.standing);
            let to_own = declared.filter(|reference| reference.parent == *own);
            links.extend(to_own.map(|reference| Link { child, reference, outgoing: false }));
        }
        links
    }

    /// The table that will replace this one, under the name that it has now.
    pub(super) fn candidate_of(&self, table: &TableName) -> Option<TableName> {
        let publishing = self.publishing(table)?;
        let retained = publishing.restores.and_then(|it| self.standing_of(table)?.retained.get(&it));
        Some(TableName { table: retained.unwrap_or(&publishing.candidate).clone(), ..table.clone() })
    }

    /// The partitions that are replaced, if the live table keeps its others.
    pub(super) fn partitions_of(&self, table: &TableName) -> &[String] {
        self.publishing(table).map_or(&[], |publishing| &publishing.partitions)
    }

    fn tables(&self) -> BTreeSet<TableName> {
        let mut all = BTreeSet::new();
        for link in self.links() {
            for table in [link.child, &link.reference.parent] {
                let candidate = self.candidate_of(table);
                if candidate.is_none() || !link.outgoing || !self.partitions_of(table).is_empty() {
                    all.insert(table.clone());
                }
                all.extend(candidate);
            }
        }
        all
    }

    /// What the target's record will hold, apart from the scans. A child whose own record no longer refers here is forgotten.
    pub(super) fn references(&self) -> References {
        let links = self.links();
        let mut references = self.standing.references.clone();
        let refers = |child: &TableName| links.iter().any(|link| link.child == child);
        references.children.retain(|child| self.publishing(child).is_some() || refers(child));
        // A missing table may only be detached, so it keeps its place until the list is full.
        if references.children.len() >= CHILDREN_MAX {
            references.children.retain(|child| {
                !(self.contents.contains_key(child) && matches!(self.table(child), Ok(None)))
            });
        }
        for sibling in self.siblings.iter().filter(|sibling| sibling.parents.contains(&self.own.table)) {
            references.list_child(&sibling.table);
        }
        references
    }
}
