//! check results and the change of the table, in the shape and within the bounds of a status.

use super::conditions::cut;
use super::room::Room;
use crate::api::{ChangeStatus, CheckStatus};
use publication_protocol::admission::checks::Change;
use publication_protocol::admission::references::ReferenceResult;
use publication_protocol::record::{CheckOutcome, CheckResult};
use std::collections::BTreeMap;

/// One row for each check. `not_run` says why a check could not run.
pub(crate) fn checks(
    results: &[CheckResult],
    not_run: &BTreeMap<String, String>,
    room: Room,
) -> Vec<CheckStatus> {
    let row = |check: &CheckResult| CheckStatus {
        name: check.name.clone(),
        result: <&str>::from(check.result).to_owned(),
        count: (check.count > 0).then(|| signed(check.count)),
        message: not_run
            .get(&check.name)
            .cloned()
            .or_else(|| check.found())
            .map(|text| line(&text, room.replica)),
    };
    results.iter().map(row).collect()
}

/// U-1, U-2: one row for each reference, as far as there is room. Those that did not pass come first.
pub(crate) fn references(results: &[ReferenceResult], room: Room) -> Vec<CheckStatus> {
    let mut results: Vec<_> = results.iter().collect();
    results.sort_by_key(|it| matches!(it.result, None | Some(CheckOutcome::Passed)));
    let row = |it: &ReferenceResult| CheckStatus {
        name: it.name.clone(),
        result: it.result.map_or("Skipped", <&str>::from).to_owned(),
        count: (it.count > 0).then(|| signed(it.count)),
        message: Some(line(&it.message, room.replica)),
    };
    results.into_iter().take(room.condition / 64).map(row).collect()
}

/// Long lists of columns are cut, and their rest is counted.
pub(crate) fn change(change: &Change, room: Room) -> ChangeStatus {
    // 16 with all room, 2 with the least.
    let listed = room.condition / 64;
    let list = |columns: &[String]| {
        let shown = if columns.len() > listed { listed - 1 } else { listed };
        let more = (columns.len() > shown).then(|| format!("and {} more", columns.len() - shown));
        columns.iter().take(shown).map(|column| line(column, room.replica.min(128))).chain(more).collect()
    };
    ChangeStatus {
        rows: signed(change.rows),
        previous_rows: change.previous_rows.map(signed),
        added_columns: list(&change.added),
        removed_columns: list(&change.removed),
        changed_columns: list(&change.changed),
    }
}

/// A column's name can be anything.
fn line(text: &str, bytes_max: usize) -> String {
    cut(&publication_protocol::types::text::printable(text, 4 * bytes_max), bytes_max)
}

fn signed(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}
