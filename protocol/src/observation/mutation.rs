//! Y-3, Y-15: the finished mutations of a table, as `system.mutations` shows them to a rebuild.

use super::parts::{Ends, Part};
use crate::sql::parse::tokenize;
use serde::Deserialize;

/// One command of a mutation. It may have row values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Mutation {
    pub command: String,
    /// It applies below these blocks. A table that is not replicated has one for all partitions, under an empty id.
    /// Newer servers leave out the partitions whose rows cannot match.
    pub blocks: Ends,
    /// What it has raised `Parts::last_mutation` to.
    pub number: u64,
    /// The number in its `mutation_id`. A replicated table counts its mutations from 0.
    pub id: u64,
    pub created_seconds: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Delete<'a> {
    pub(crate) condition: &'a str,
    /// It only masks the rows.
    pub(crate) is_lightweight: bool,
    /// It has an `IN PARTITION`.
    pub(crate) is_confined: bool,
}

impl Mutation {
    pub(crate) fn block(&self, id: &str) -> Option<u64> {
        self.blocks.get(id).or(self.blocks.get("")).copied()
    }

    /// Some versions print brackets around each command.
    fn text(&self) -> &str {
        let inside = self.command.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        inside.unwrap_or(&self.command)
    }

    /// Whether it is an UPDATE or a DELETE.
    pub(crate) fn changes_rows(&self) -> bool {
        ["UPDATE ", "DELETE "].iter().any(|verb| self.text().starts_with(verb))
    }

    /// Whether it is a DELETE, also one whose condition is unknown. A command that is not text arrives empty.
    pub(crate) fn may_delete(&self) -> bool {
        self.command.is_empty()
            || ["UPDATE _row_exists ", "DELETE "].iter().any(|it| self.text().starts_with(it))
    }

    pub(crate) fn deletes(&self) -> Option<Delete<'_>> {
        let masking = self.text().strip_prefix("UPDATE _row_exists = 0 ");
        let (partition, condition) = masking.or(self.text().strip_prefix("DELETE "))?.split_once("WHERE ")?;
        let is_confined = partition.starts_with("IN PARTITION ") && tokenize(partition).is_some();
        let is_lightweight = masking.is_some();
        (is_confined || partition.is_empty()).then_some(Delete { condition, is_lightweight, is_confined })
    }
}

/// Whether only lightweight DELETEs have changed a part since it had this data version. `finished` must list every mutation
/// since then, because one that was killed or forgotten may have changed any value.
pub(crate) fn is_only_masked(part: &Part, since_version: u64, finished: &[Mutation]) -> bool {
    let mut newest_first = Vec::from_iter(finished);
    newest_first.sort_by_key(|it| std::cmp::Reverse(it.id));
    let mut later_id = None;
    for mutation in &newest_first {
        let block = mutation.block(&part.partition);
        match later_id {
            // The list may have changed since the part was seen.
            None if block != Some(part.data_version()) => continue,
            Some(later) if mutation.id + 1 < later => return false,
            _ => later_id = Some(mutation.id),
        }
        match block {
            Some(block) if block <= since_version => return true,
            Some(_) if !mutation.deletes().is_some_and(|it| it.is_lightweight) => return false,
            _ => {}
        }
    }
    later_id == Some(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observation::parts::PartFacts;

    const MASK: &str = "UPDATE _row_exists = 0 WHERE id = 1";
    const UPDATE: &str = "UPDATE amount = 0 WHERE id = 1";

    #[test]
    fn a_delete_shows_its_condition_and_its_kind() {
        for (command, wanted) in [
            ("DELETE WHERE id = 1", Some(("id = 1", false, false))),
            ("(UPDATE _row_exists = 0 WHERE id = 1)", Some(("id = 1", true, false))),
            ("(DELETE IN PARTITION 202601 WHERE id = 1)", Some(("id = 1", false, true))),
            ("DELETE IN PARTITION 'a WHERE b' WHERE id = 1", None),
            ("UPDATE _row_exists = 0 + id WHERE id = 1", None),
            (UPDATE, None),
        ] {
            let mutation = Mutation { command: command.into(), ..Mutation::default() };
            let found = mutation.deletes().map(|it| (it.condition, it.is_lightweight, it.is_confined));
            assert_eq!(found, wanted, "{command}");
        }
    }

    // proves: Y-15
    #[test]
    fn a_part_is_only_masked_if_no_mutation_since_is_missing_or_of_another_kind() {
        let part =
            PartFacts { name: "all_1_5_1_30".into(), partition: "all".into(), ..PartFacts::default() }.into();
        for (listed, wanted) in [
            (&[(0, 20, MASK), (1, 30, MASK)][..], true),
            (&[(7, 10, UPDATE), (8, 30, MASK), (9, 40, UPDATE)], true),
            (&[(7, 10, MASK), (9, 30, MASK)], false),
            (&[(1, 30, MASK)], false),
            (&[(0, 20, UPDATE), (1, 30, MASK)], false),
            (&[(0, 30, MASK), (0, 30, UPDATE)], false),
            (&[(0, 20, MASK)], false),
            (&[], false),
        ] {
            let finished = Vec::from_iter(listed.iter().map(|&(id, block, command)| Mutation {
                id,
                command: command.into(),
                blocks: [("all".into(), block)].into(),
                ..Mutation::default()
            }));
            assert_eq!(is_only_masked(&part, 10, &finished), wanted, "{listed:?}");
        }
    }
}
