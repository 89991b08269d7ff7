//! One reference with the tables on both sides: whether they fit together, its scan, and what that is bound to.

use super::shown;
use super::survey::{Link, Survey};
use super::table::{Table, Unusable};
use crate::admission::checks::{Keys, Orphans};
use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::types::canonical::{Canonical, Digest};

/// Integers that `Int128` can hold, so that any two of them can be compared.
const INTEGERS: [&str; 8] = ["Int8", "Int16", "Int32", "Int64", "UInt8", "UInt16", "UInt32", "UInt64"];

/// A table as it will be when the operation has published.
struct Side<'a> {
    candidate: Option<Table<'a>>,
    /// The live table, if any of its rows stay.
    live: Option<Table<'a>>,
    /// The partitions of the live table that go.
    replaced: &'a [String],
}

impl<'a> Side<'a> {
    fn of(survey: &'a Survey, table: &TableName) -> Result<Self, Unusable> {
        let replaced = survey.partitions_of(table);
        let Some(name) = survey.candidate_of(table) else {
            return Ok(Self { candidate: None, live: survey.table(table)?, replaced });
        };
        let missing = || Unusable::Wrong(format!("the candidate {} does not exist", shown(&name)));
        let candidate = Some(survey.table(&name)?.ok_or_else(missing)?);
        Ok(Self { candidate, live: if replaced.is_empty() { None } else { survey.table(table)? }, replaced })
    }

    fn tables(&self) -> impl Iterator<Item = &Table<'a>> {
        self.candidate.iter().chain(&self.live)
    }

    fn keys(&self, cluster: &str, columns: &[String]) -> Vec<Keys> {
        let new = self.candidate.iter().map(|table| table.keys(cluster, columns.to_vec(), &[]));
        new.chain(self.live.iter().map(|table| table.keys(cluster, columns.to_vec(), self.replaced)))
            .collect()
    }
}

/// what a scan's result is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Binding {
    /// The reference, each table's identity and last publication, and the content of the candidates.
    pub(super) tables: Digest,
    /// The content of the live tables.
    pub(super) live: Digest,
}

/// A reference whose tables fit together.
pub(super) struct Resolved {
    pub(super) binding: Binding,
    /// None if nothing is to be scanned.
    pub(super) scan: Option<Orphans>,
    /// How many rows the scan must read of the child, if that is known.
    pub(super) child_rows: Option<u64>,
    /// A table whose replicas have different parts.
    pub(super) lagging: Option<String>,
    /// A table of which the operator's user sees only a part.
    pub(super) filtered: Option<String>,
}

impl Survey {
    pub(super) fn table(&self, name: &TableName) -> Result<Option<Table<'_>>, Unusable> {
        let unread = || Unusable::Wrong(format!("{} was not read", shown(name)));
        Table::of(name.clone(), &self.inventory, self.contents.get(name).ok_or_else(unread)?)
    }

    pub(super) fn resolve(&self, link: Link<'_>) -> Result<Resolved, Unusable> {
        let reference = link.reference;
        let (child, parent) = (Side::of(self, link.child)?, Side::of(self, &reference.parent)?);
        if parent.tables().next().is_none() {
            return Err(Unusable::Wrong(format!("the table {} does not exist", shown(&reference.parent))));
        }
        // U-2: a row that is an orphan already does not count against the parent.
        let before = match (link.outgoing, self.table(&reference.parent)) {
            (false, Err(unread @ Unusable::Unread(_))) => return Err(unread),
            (false, Ok(live)) => live,
            _ => None,
        };
        let before = before.filter(|live| child.tables().all(|its| widened(link, its, live).is_ok()));
        let mut widen = vec![false; reference.columns.len()];
        for (one, other) in
            child.tables().flat_map(|its| parent.tables().chain(&before).map(move |p| (its, p)))
        {
            let differ = widened(link, one, other).map_err(Unusable::Wrong)?;
            widen.iter_mut().zip(differ).for_each(|(any, differs)| *any |= differs);
        }
        let (columns, referenced): (Vec<_>, Vec<_>) = reference.columns.iter().cloned().unzip();
        // A child that somebody has dropped has no rows.
        let scans = child.tables().next().is_some() && (reference.validate || !link.outgoing);
        let scan = scans.then(|| Orphans {
            child: child.keys(&self.cluster, &columns),
            parent: parent.keys(&self.cluster, &referenced),
            before: before.as_ref().map(|live| live.keys(&self.cluster, referenced.clone(), &[])),
            widen,
        });
        let all = || child.tables().chain(parent.tables()).chain(&before);
        let name = |table: &Table<'_>| shown(&table.name);
        let candidates = child.candidate.iter().chain(&parent.candidate);
        let tables = all().fold(self.bind(link), |binding, table| table.bind_identity(binding));
        let live = child.live.iter().chain(&parent.live).chain(&before).filter(|_| scans);
        Ok(Resolved {
            binding: Binding {
                tables: candidates.fold(tables, |binding, table| table.bind_content(binding)).digest(),
                live: live
                    .fold(Canonical::new("live/v1"), |binding, table| table.bind_content(binding))
                    .digest(),
            },
            scan,
            child_rows: child.tables().next().filter(|_| child.replaced.is_empty()).and_then(Table::rows),
            lagging: all().find(|table| !table.is_converged()).map(name),
            filtered: all().find(|table| table.is_filtered()).map(name),
        })
    }

    fn bind(&self, link: Link<'_>) -> Canonical {
        // Strings and lists always serialise.
        let declared = serde_json::to_string(&(link.child, link.reference)).unwrap_or_default();
        let start = Canonical::new("reference/v1").bytes(self.inventory.digest().bytes()).text(&declared);
        [link.child, &link.reference.parent].into_iter().fold(start, |binding, table| {
            let last = self.standing_of(table).and_then(|standing| standing.last);
            binding.maybe(last.map(|operation| operation.to_string()).as_deref())
        })
    }
}

/// For each pair of columns, whether they are integers of different types. Any other difference is refused.
fn widened(link: Link<'_>, child: &Table<'_>, parent: &Table<'_>) -> Result<Vec<bool>, String> {
    let pair = |(column, referenced): &(String, String)| {
        let (one, other) = (child.key_type(column)?, parent.key_type(referenced)?);
        if one == other || (INTEGERS.contains(&one) && INTEGERS.contains(&other)) {
            return Ok(one != other);
        }
        Err(format!(
            "column {} of {} is {one}, and column {} of {} is {other}; they need the same type",
            identifier(column),
            shown(&child.name),
            identifier(referenced),
            shown(&parent.name),
        ))
    };
    link.reference.columns.iter().map(pair).collect()
}
