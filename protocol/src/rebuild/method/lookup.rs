//! Cheap queries that can spare a full check of the keys (a [`Scan`]) for newly inserted rows (Y-11).
//!
//! A scan searches one table for the keys of the other, which its primary index may not find. A *lookup* searches each table only by
//! its own sorting key. If the lookup finds nothing, the scan is not needed. Otherwise the scan decides.

use super::Method;
use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::comparison::identity::{Scan, Value};
use crate::rebuild::table::narrow_sum::NarrowSum;
use crate::sql::quoting::identifier;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lookup {
    /// The new table's sorting key and partition key. It merges the rows that agree in these values.
    pub identity: Vec<Value>,
    pub search: Search,
}

/// What a lookup searches for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Search {
    /// Runs this substitute scan, which groups by the new table's keys and so can use its primary index. It finds a row wherever the
    /// original scan would.
    InCandidate(Scan),
    /// Finds a key for which the rows to copy and those already in the new table together overflow one of these sums.
    Overflow(Both<Vec<NarrowSum>>),
    /// Finds a row to copy for whose old `key` the old table has another value of `element`. It also reports a row if a merge may have
    /// removed that other value, and no copied row in either table confirms the row's own value.
    OtherValue { key: Vec<Value>, element: Value },
    /// Runs the scan only on those keys of the new table for which the old table still has rows with these old keys. All other rows
    /// have already cancelled out.
    AmongUncancelled { key: Vec<Value>, scan: Scan },
}

impl Lookup {
    /// Gives the lookup to run before this scan, or `None` if the scan is just as cheap or no lookup can stand in for it.
    pub(crate) fn of(scan: &Scan, method: &Method) -> Option<Self> {
        let (mapping, Both { old, new }) = (&method.mapping, method.criteria.identity.clone());
        // A lookup is of no use for a Nullable key, which the primary index does not find.
        if is_narrowed(scan, method) || method.has_nullable_key() || !method.keeps_rows_in_place() {
            return None;
        }
        let identity = Vec::from_iter(old.into_iter().zip(new).map(|(old, new)| Value { old, new }));
        let search = match scan {
            Scan::Joined { identity: Both { old, .. } } => Search::InCandidate(Scan::Split {
                key: identity.clone(),
                element: old_identity(mapping, old),
            }),
            Scan::Tied { version, .. } => {
                let new = mapping.new.version().map_or("0", |it| it).to_owned();
                let version = Value { old: version.clone(), new };
                Search::InCandidate(Scan::Unordered { key: identity.clone(), version })
            }
            Scan::Overflows { sums, .. } => {
                let new = NarrowSum::all(&mapping.new, |it| identifier(&it.name));
                Search::Overflow(Both { old: sums.clone(), new })
            }
            // The next two lookups infer from the old table what was copied. That fails if its TTL deletes rows that the new table
            // keeps.
            _ if method.criteria.outlives_target => return None,
            // A copied row with the same new keys confirms nothing in a table that merges no rows.
            Scan::Split { .. } if !mapping.new.merges_rows() => return None,
            Scan::Split { key, element } => Search::OtherValue { key: key.clone(), element: element.clone() },
            Scan::Uncancelled { key, .. } => {
                Search::AmongUncancelled { key: key.clone(), scan: scan.clone() }
            }
            _ => return None,
        };
        Some(Self { identity, search })
    }
}

/// Whether this scan may have to read the keys of the whole table, even to check only a few new rows that are all fine.
pub(crate) fn may_read_all_keys(scan: &Scan, method: &Method) -> bool {
    let Mapping { old, .. } = &method.mapping;
    match scan {
        Scan::Hidden { .. } => false,
        _ if is_narrowed(scan, method) => method.has_nullable_key(),
        // In the next two cases, the cheap lookup can mistake an ordinary update for a collision of keys, and then the full scan runs.
        Scan::Tied { .. } if old.merges_rows() => true,
        Scan::Joined { identity }
            if old.merges_rows() && method.mapping.on_new(&identity.old.join(", ")).is_none() =>
        {
            true
        }
        Scan::Split { .. } => true,
        _ => Lookup::of(scan, method).is_none(),
    }
}

/// Whether the primary index already narrows this scan, because the searched table's sorting key begins with all elements of the other
/// table's.
fn is_narrowed(scan: &Scan, method: &Method) -> bool {
    let Mapping { old, new, .. } = &method.mapping;
    let (searched, other) = match scan {
        Scan::Joined { .. } | Scan::Tied { .. } | Scan::Overflows { .. } => (old, new),
        Scan::Split { .. } | Scan::Uncancelled { .. } => (new, old),
        _ => return true,
    };
    let leading = searched.sorting_key.iter().take_while(|it| other.sorting_key.contains(it));
    leading.count() == other.sorting_key.len()
}

/// Gives a row's old keys as one value, as SQL over each table. If they cannot be computed from the new table, its rows get a value
/// that no row of the old table has.
fn old_identity(mapping: &Mapping, elements: &[String]) -> Value {
    let old = format!("tuple({})", elements.join(", "));
    match mapping.on_new(&old).filter(|_| mapping.old.merges_rows()) {
        Some(new) => Value { old, new },
        None => Value { old: format!("bitOr(sipHash64({old}), 1)"), new: "toUInt64(0)".to_owned() },
    }
}
