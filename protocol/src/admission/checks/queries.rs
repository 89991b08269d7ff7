//! the queries of each check, and what their answers add up to.

use super::columns::{different, incompatible, named};
use super::content::{Content, ContentAsk, Group, TableContent};
use super::{Check, Test};
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::Replica;
use crate::record::CheckKind;
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::types::canonical::Digest;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// A table as a check reads it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Source {
    pub table: TableName,
    /// Its engine merges rows, so it is read with FINAL.
    pub merged: bool,
    /// further rows that belong to the table as it will be.
    pub rest: Option<Rest>,
}

/// The rows of the target that a publication of partitions leaves as they are.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Rest {
    /// The live table.
    pub target: TableName,
    /// The ids of the partitions that do not count.
    pub replaced: Vec<String>,
}

impl Source {
    pub fn new(table: TableName, merged: bool) -> Self {
        Self { table, merged, rest: None }
    }

    /// The target as it will be when this table has replaced these partitions. Without any, it is this table.
    #[must_use]
    pub fn over(self, target: &str, partitions: &[String]) -> Self {
        let target = TableName { database: self.table.database.clone(), table: target.to_owned() };
        Self {
            rest: (!partitions.is_empty()).then(|| Rest { target, replaced: partitions.to_vec() }),
            ..self
        }
    }
}

/// What one query computes inside ClickHouse. Its answer is one [`Reading`], whatever the size of the table.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Scan {
    /// The rows that repeat a key in these columns: on this server, or on all shards of this cluster.
    Duplicates(Source, Vec<String>, Option<String>),
    /// The rows with a NULL in one of these columns.
    Nulls(Source, Vec<String>),
    /// Only the number of rows.
    Rows(Source),
    /// A sum of hashes of these columns.
    Checksum(Source, Vec<Column>),
    /// the rows that an author's query returns, given the checked table and the target's name.
    Sql(String, TableName, String),
    /// U-1, U-2: the rows without a parent.
    Orphans(Box<super::Orphans>),
}

/// One query, for one server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Query {
    /// Where it runs.
    pub server: ServerUuid,
    /// That replica, for people.
    pub replica: String,
    /// What it computes.
    pub scan: Scan,
}

/// The queries of one check.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Job {
    /// Name of the check.
    pub name: String,
    /// What it tests.
    pub kind: CheckKind,
    /// They may run at the same time.
    pub queries: Vec<Query>,
}

/// The answer to one query: the rows that it read, and what it computed.
pub type Reading = (u64, u64);

/// The answers to a job's queries, in their order.
pub type Measurement = Result<Vec<Reading>, Unmeasured>;

/// Why a job has no answers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Unmeasured {
    /// A query failed on this replica.
    Query(String, ReadFailure),
    /// there is no user to run it as.
    User(Finding),
}

/// The measurements for one content version.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Measured {
    /// [`super::Audit::binding`], as it was read before the first query began.
    pub binding: Digest,
    /// By name of the check.
    pub by_check: BTreeMap<String, Measurement>,
}

impl Measured {
    /// Nothing yet.
    pub fn new(binding: Digest) -> Self {
        Self { binding, by_check: BTreeMap::new() }
    }
}

/// One check, and the content that it is to judge.
pub(super) struct Planned<'a> {
    pub(super) check: &'a Check,
    pub(super) content: &'a Content<'a>,
    pub(super) ask: &'a ContentAsk,
    pub(super) cluster: &'a str,
}

impl Planned<'_> {
    /// Why a column that the check names cannot be read. R-3: an ALIAS is an author's expression.
    pub(super) fn unusable_column(&self) -> Option<String> {
        let (Test::Unique(names) | Test::NotNull(names)) = &self.check.test else { return None };
        names.iter().find_map(|name| match named(&self.content.first.table.columns, name) {
            Some(column) if column.is_stored() => None,
            Some(column) if !column.is_ephemeral() => {
                Some(format!("{} is not stored; use an sql check for an ALIAS column", identifier(name)))
            }
            _ => Some(format!("the candidate has no column {}", identifier(name))),
        })
    }

    /// Whether the check would read a table of which the operator's user sees only a part.
    pub(super) fn is_filtered(&self) -> bool {
        let hides = |group: &Group<'_>| group.first.1.table.rows < group.first.1.rows_in_parts;
        self.check.kind() != CheckKind::Schema && !self.content.grows && self.content.groups.iter().any(hides)
    }

    /// Empty if the catalog alone decides the check.
    pub(super) fn queries(&self) -> Vec<Query> {
        let (first, groups) = (self.content.first, &self.content.groups);
        let table = self.source(&self.ask.table, &first.table);
        let future = table.clone().over(&self.ask.target, &self.ask.partitions);
        let on = |replica: &Replica, scan: &Scan| Query {
            server: replica.server_uuid.clone(),
            replica: self.content.inventory.name_of(replica),
            scan: scan.clone(),
        };
        let on_each_group =
            |scan: Scan| groups.iter().map(|group| on(group.first.0, &scan)).collect::<Vec<_>>();
        match (&self.check.test, &first.target) {
            (Test::Unique(columns), _) => {
                let cluster = (groups.len() > 1).then(|| self.cluster.to_owned());
                let scan = Scan::Duplicates(future, columns.clone(), cluster);
                groups.iter().take(1).map(|group| on(group.first.0, &scan)).collect()
            }
            (Test::NotNull(columns), _) => on_each_group(Scan::Nulls(future, columns.clone())),
            (Test::MaxShrinkPercent(_), Some(target)) => {
                let live = Scan::Rows(self.source(&self.ask.target, target));
                let copies = groups.iter().flat_map(Group::copies).map(|replica| on(replica, &live));
                on_each_group(Scan::Rows(future)).into_iter().chain(copies).collect()
            }
            (Test::ReplicasAgree, _) => {
                let stored = first.table.columns.iter().filter(|column| column.is_stored());
                let scan = Scan::Checksum(table, stored.cloned().collect());
                self.replicated().flat_map(Group::replicas).map(|replica| on(replica, &scan)).collect()
            }
            (Test::Sql(text), _) => {
                let sql = Scan::Sql(text.clone(), table.table.clone(), self.ask.target.clone());
                // Shows whether the checkUser sees every row.
                [on_each_group(sql), on_each_group(Scan::Rows(Source { merged: false, ..table }))].concat()
            }
            (Test::MaxShrinkPercent(_), None) | (Test::Compatible | Test::Identical, _) => Vec::new(),
        }
    }

    /// How much the check found, from the answers to [`Self::queries`].
    pub(super) fn count(&self, readings: &[Reading]) -> u64 {
        let first = self.content.first;
        match (&self.check.test, &first.target) {
            (Test::Unique(_) | Test::NotNull(_) | Test::Sql(_), _) => sum(readings, |(_, found)| found),
            (Test::MaxShrinkPercent(percent), Some(target)) => {
                let mut rows = readings.iter().map(|(rows, _)| *rows);
                let new = rows.by_ref().take(self.content.groups.len()).fold(0, u64::saturating_add);
                let of_group = |group: &Group<'_>| {
                    let copies = rows.by_ref().take(group.copies().count());
                    // The rows of several copies may merge, so only as many as the largest one has are expected.
                    copies.fold(0, if target.merges_rows() { u64::max } else { u64::saturating_add })
                };
                let old = self.content.groups.iter().map(of_group).fold(0, u64::saturating_add);
                let lost = old.saturating_sub(new);
                if u128::from(lost) * 100 > u128::from(old) * u128::from(*percent) { lost } else { 0 }
            }
            (Test::Compatible, Some(target)) => incompatible(&target.columns, &first.table.columns) as u64,
            (Test::Identical, Some(target)) => different(&target.columns, &first.table.columns) as u64,
            (Test::MaxShrinkPercent(_) | Test::Compatible | Test::Identical, None) => 0,
            (Test::ReplicasAgree, _) => {
                let mut readings = readings.iter();
                let outside_majority = |group: &Group<'_>| {
                    let its: Vec<_> = readings.by_ref().take(1 + group.others.len()).collect();
                    let alike = its.iter().map(|one| its.iter().filter(|other| *other == one).count());
                    (its.len() - alike.max().unwrap_or(0)) as u64
                };
                self.replicated().map(outside_majority).sum()
            }
        }
    }

    /// The rows that a scan read and the rows that the table has, if they differ. A row policy or a wrong cluster definition
    /// would hide rows from it.
    pub(super) fn missed_rows(&self, readings: &[Reading]) -> Option<(u64, u64)> {
        let stored = self.content.total(|replica| replica.table.rows);
        let read = |readings: &[Reading]| sum(readings, |(rows, _)| rows);
        let (read, missed) = match self.check.test {
            Test::Unique(_) | Test::NotNull(_) if !self.content.first.table.merges_rows() => {
                let read = read(readings);
                // The target's other partitions may change at any time.
                (read, if self.ask.partitions.is_empty() { read != stored } else { read < stored })
            }
            Test::Sql(_) => {
                // Merges may have removed rows since they were counted.
                let read = read(&readings[readings.len() / 2..]);
                (read, read < stored)
            }
            _ => return None,
        };
        (missed && !self.content.grows).then_some((read, stored))
    }

    fn replicated(&self) -> impl Iterator<Item = &Group<'_>> {
        self.content.groups.iter().filter(|group| !group.others.is_empty())
    }

    fn source(&self, name: &str, table: &TableContent) -> Source {
        let name = TableName { database: self.ask.database.clone(), table: name.to_owned() };
        Source::new(name, table.merges_rows())
    }
}

fn sum(readings: &[Reading], part: impl Fn(Reading) -> u64) -> u64 {
    readings.iter().copied().map(part).fold(0, u64::saturating_add)
}
