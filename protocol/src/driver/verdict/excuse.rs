//! whether an `AllowUnreachable` verdict has taken effect. The rollback stores it when it takes the record.

use super::{Outcome, RecordName, wait};
use crate::driver::Memory;
use crate::driver::ports::ControlTable;
use crate::record::StoredRecord;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// Reads the record on the replicas that respond, and writes nothing. `has_ended`: the rollback's object has its outcome.
pub async fn pass_excuse(
    name: &RecordName,
    (uid, has_ended): (&str, bool),
    memory: &mut Memory,
    control: &impl ControlTable,
) -> Outcome {
    let read = control.read_all(&name.key()).await;
    let newest = read.rows.iter().filter_map(|(_, row)| row.as_ref()).max_by_key(|row| row.version);
    match newest.and_then(|row| StoredRecord::decode(row).ok()) {
        Some(stored) if stored.record.extension.absent.as_ref().is_some_and(|it| it.verdict == uid) => {
            Outcome::Applied(Box::new(stored))
        }
        Some(_) if has_ended => {
            Outcome::Refused(Rule::X4.blocks(ErrorCode::VerdictStale, "the rollback has ended"))
        }
        _ => {
            let message = "the rollback has not started with this verdict; its status says what it waits for";
            wait(Rule::X4.waits(ErrorCode::VerdictStale, message), memory)
        }
    }
}
