//! Y-11: a scan of new rows searches one table for keys of the other, which its primary index may not find. A *lookup* searches
//! each table only by its own sorting key. If it finds nothing, the scan is not needed. Otherwise the scan decides.

use super::identity::{Scan, Value};
use super::mapping::Mapping;
use super::method::Method;
use super::narrow_sum::NarrowSum;
use crate::observation::rebuild::Both;
use crate::sql::quoting::identifier;

#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lookup {
    /// The candidate merges the rows that agree in these values.
    pub identity: Vec<Value>,
    pub search: Search,
}

/// What a lookup searches for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Search {
    /// This scan groups by the candidate's identity, and finds a row wherever the scan that it stands for would.
    InCandidate(Scan),
    /// The new rows and the candidate's rows of one identity together overflow one of these sums.
    Overflow(Both<Vec<NarrowSum>>),
    /// The target has another value of the element for a new row's old key. Or a merge may have removed such a row, and neither
    /// table has a copied row that shows the same value.
    OtherValue { key: Vec<Value>, element: Value },
    /// This scan reads only the candidate's identities that the target still has for these old keys. The others have cancelled out.
    AmongUncancelled { key: Vec<Value>, scan: Scan },
}

impl Lookup {
    /// There is none if the scan is as cheap, or if only the scan can tell.
    pub(crate) fn of(scan: &Scan, method: &Method) -> Option<Self> {
        let (mapping, Both { old, new }) = (&method.mapping, method.criteria.identity.clone());
        // The primary index finds no key that may have a NULL.
        if is_narrowed(scan, method) || method.has_nullable_key() || !method.is_of_a_rebuild() {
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
            // The next two take the target's word for the copied rows, so it must still have all that the candidate keeps.
            _ if method.criteria.outlives_target => return None,
            Scan::Split { key, element } => Search::OtherValue { key: key.clone(), element: element.clone() },
            Scan::Uncancelled { key, .. } => {
                Search::AmongUncancelled { key: key.clone(), scan: scan.clone() }
            }
            _ => return None,
        };
        Some(Self { identity, search })
    }
}

/// Whether a few new rows that are all fine can make this scan read the keys of all rows.
pub(crate) fn may_read_all_keys(scan: &Scan, method: &Method) -> bool {
    let Mapping { old, .. } = &method.mapping;
    match scan {
        Scan::Hidden { .. } => false,
        _ if is_narrowed(scan, method) => method.has_nullable_key(),
        // To their lookups, an update can look like a row of another old key.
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

/// Whether the sorting key of the table that the scan searches begins with all elements of the other table's.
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

/// If the candidate's rows do not show their old identity, they get one that no row of the target has.
fn old_identity(mapping: &Mapping, elements: &[String]) -> Value {
    let old = format!("tuple({})", elements.join(", "));
    match mapping.on_new(&old).filter(|_| mapping.old.merges_rows()) {
        Some(new) => Value { old, new },
        None => Value { old: format!("bitOr(sipHash64({old}), 1)"), new: "toUInt64(0)".to_owned() },
    }
}
