//! Q: a record's repair as the status and the `repair` command show it.

use crate::api::RepairStatus;
use publication_protocol::record::Extension;

pub(crate) fn repair_status(extension: &Extension) -> Option<RepairStatus> {
    let repair = extension.repair.as_ref()?;
    // The table of a reverted rollback is retained again, and does not stay under that name.
    let is_left = repair.is_reverted() && extension.retention.restores.is_none();
    Some(RepairStatus {
        direction: repair.direction.as_str().to_owned(),
        ordered_by: repair.ordered_by.as_str().to_owned(),
        done: repair.proved_ms.is_some(),
        new_table: repair.home().filter(|_| is_left).map(str::to_owned),
    })
}
