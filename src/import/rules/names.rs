//! The names that an import gives to its tables.

use crate::api::IMPORT_INFIX;
use publication_protocol::types::canonical::Canonical;
use uuid::Uuid;

/// No publication accepts a name with this suffix, and `prune` does not take it for a candidate's.
const WORKING_SUFFIX: &str = "__pub__import";
const UUID_DIGITS: usize = 8;
const BATCH_INFIX: &str = "__part_import_";

pub(in crate::import) fn working(table: &str) -> String {
    format!("{table}{WORKING_SUFFIX}")
}

/// Gives the table whose working table has this name.
pub(in crate::import) fn of_working(name: &str) -> Option<&str> {
    name.strip_suffix(WORKING_SUFFIX)
}

/// Each shard has its own, because a Replicated database sends an ATTACH to all shards.
pub(in crate::import) fn slice(table: &str, shard: u32, index: usize) -> String {
    format!("{table}{WORKING_SUFFIX}_{shard}_{index}")
}

pub(in crate::import) fn is_slice(name: &str) -> bool {
    let numbers = name.rsplit_once(WORKING_SUFFIX).map_or("", |(_, numbers)| numbers);
    matches!(Vec::from_iter(numbers.split('_').map(str::parse::<u32>))[..], [Err(_), Ok(_), Ok(_)])
}

/// The name repeats the start of the working table's UUID, because after an EXCHANGE it belongs to the old table.
pub(in crate::import) fn candidate(table: &str, uuid: &str, random: u32) -> String {
    format!("{table}{IMPORT_INFIX}{uuid:.UUID_DIGITS$}{random:08x}")
}

/// Gives the table whose working table was renamed to this candidate.
pub(in crate::import) fn of_candidate<'a>(name: &'a str, uuid: &str) -> Option<&'a str> {
    Some(name.rsplit_once(&format!("{IMPORT_INFIX}{uuid:.UUID_DIGITS$}"))?.0)
}

/// Gives the name of a candidate with some partitions of an inner table.
pub(in crate::import) fn batch(inner_table: &str, random: u64) -> String {
    format!("{inner_table}{BATCH_INFIX}{random:016x}")
}

pub(in crate::import) fn is_batch(name: &str) -> bool {
    name.starts_with(".inner") && name.contains(BATCH_INFIX)
}

/// Gives the UUID of a table that an import creates. Its first half is random, and the second tells who has created it, and from what.
/// Unlike a comment, it leaves with the empty table in the swap.
pub(in crate::import) fn uuid(random: u64, definition: &str) -> String {
    let mark = |text: &str| {
        let digest = Canonical::new("import-created/v1").number(random).text(text).digest();
        digest.bytes()[..4].iter().fold(0, |mark, byte| mark << 8 | u64::from(*byte))
    };
    Uuid::from_u64_pair(random, mark("") << 32 | mark(definition)).to_string()
}

/// Whether an import has created the table with this UUID.
pub(in crate::import) fn is_created(table_uuid: &str) -> bool {
    let creator = ..table_uuid.len().saturating_sub(UUID_DIGITS);
    with_definition(table_uuid, "").is_some_and(|it| it.get(creator) == table_uuid.get(creator))
}

/// Whether it has done so from another definition.
pub(in crate::import) fn is_outdated(table_uuid: &str, definition: &str) -> bool {
    is_created(table_uuid) && with_definition(table_uuid, definition).is_some_and(|it| it != table_uuid)
}

fn with_definition(table_uuid: &str, definition: &str) -> Option<String> {
    Some(uuid(table_uuid.parse::<Uuid>().ok()?.as_u64_pair().0, definition))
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

    #[test]
    fn a_uuid_shows_a_changed_definition_only_for_our_own_tables() {
        assert!(is_outdated(&uuid(7, "a"), "b") && !is_outdated(&uuid(7, "a"), "a"));
        assert!(!is_outdated("cafc300a-c893-4078-b9e7-1df5b85e0a1e", "b"));
    }
}
