//! Y-18: the SQL of a filter. No index may judge it, because servers skip matching rows for some conditions, such as `NOT match(…)`.
//! It stands in PREWHERE instead, so that only its own columns are read where no row matches.

use publication_protocol::rebuild::method::Method;

/// It is 1 for a row that matches, and otherwise 0.
pub(super) fn matches(method: &Method) -> Option<String> {
    method.filter.as_ref().map(|filter| format!("ifNull(({filter}) != 0, 0)"))
}

/// The server's indexes do not look into `identity`.
pub(super) fn is_copied(method: &Method) -> Option<String> {
    matches(method).map(|matches| format!("identity({matches})"))
}

/// The comparison hides the filter in another way. If a server's indexes saw through either, the two tables would differ.
pub(super) fn is_compared(method: &Method) -> Option<String> {
    matches(method).map(|matches| format!("arraySum([{matches}]) > 0"))
}

/// The clause with a space before it, or nothing if there is no condition.
pub(super) fn prewhere(conditions: impl IntoIterator<Item = Option<String>>) -> String {
    let all = Vec::from_iter(conditions.into_iter().flatten());
    if all.is_empty() { String::new() } else { format!(" PREWHERE {}", all.join(" AND ")) }
}
