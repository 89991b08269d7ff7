//! The names that an import gives to its tables.

use crate::api::IMPORT_INFIX;

/// No publication accepts a name with this suffix, and `prune` does not take it for a candidate's.
const WORKING_SUFFIX: &str = "__pub__import";
const UUID_DIGITS: usize = 8;

pub(in crate::import) fn working(table: &str) -> String {
    format!("{table}{WORKING_SUFFIX}")
}

/// Gives the table whose working table has this name.
pub(in crate::import) fn of_working(name: &str) -> Option<&str> {
    name.strip_suffix(WORKING_SUFFIX)
}

/// The name repeats the start of the working table's UUID, because after an EXCHANGE it belongs to the old table.
pub(in crate::import) fn candidate(table: &str, uuid: &str, random: u32) -> String {
    format!("{table}{IMPORT_INFIX}{uuid:.UUID_DIGITS$}{random:08x}")
}

/// Gives the table whose working table was renamed to this candidate.
pub(in crate::import) fn of_candidate<'a>(name: &'a str, uuid: &str) -> Option<&'a str> {
    Some(name.rsplit_once(&format!("{IMPORT_INFIX}{uuid:.UUID_DIGITS$}"))?.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::types::identity::{Names, is_derived};

    #[test]
    fn a_working_table_cannot_be_published_and_an_old_table_is_never_taken_for_one() {
        assert!(is_derived(&working("t")) && Names::of_either("c", "d", "t", &working("t")).is_err());
        let name = candidate("t", "0123abcd-0000", 7);
        assert!(Names::new("c", "d", "t", &name).is_ok());
        assert_eq!(of_candidate(&name, "0123abcd-0000"), Some("t"));
        assert_eq!(of_candidate(&name, "ffffffff-0000"), None);
    }
}
