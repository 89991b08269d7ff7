//! The compare-and-swap over the port. A publication's driver makes the same two calls one by one, for the model.

use super::ports::ControlTable;
use crate::authority::{Mutation, Now, PendingCas, Unverified, Verified, Write};
use crate::record::{StoredRecord, VersionedRow};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;

/// Writes a target's record over the version `from`, or creates it.
pub(super) async fn write(
    control: &impl ControlTable,
    server: &ServerUuid,
    from: Option<&StoredRecord>,
    next: impl Into<Write>,
    now: Now,
) -> Result<Verified, Unverified> {
    let (cas, mutation) = PendingCas::new(from, next, None, server.clone(), now);
    let row = write_row(control, server, &mutation).await?;
    cas.verify(Some((server.clone(), Some(row))))
}

/// Sends the write of any row once, and reads it back from the same server (C-3).
pub(super) async fn write_row(
    control: &impl ControlTable,
    server: &ServerUuid,
    mutation: &Mutation,
) -> Result<VersionedRow, Unverified> {
    let (Mutation::Insert(row) | Mutation::Update { row, .. }) = mutation;
    control.mutate(server, mutation).await.acknowledged()?;
    mutation.expected_on(server.clone()).check(control.read_exact(server, &row.target_key).await)
}

/// None if the transport has broken C-4, so that the operator must halt. Anything else is worth another attempt.
pub(super) fn reason_to_wait(why: Unverified) -> Option<Finding> {
    match why {
        Unverified::NotSentOnce => None,
        Unverified::Conflict => Some(conflict()),
        Unverified::Refused => {
            let message = "ClickHouse refused the write to the control table; check the grants and settings of the operator's user";
            Some(Rule::C4.waits(ErrorCode::AccessDenied, message))
        }
        Unverified::Unknown => {
            let message = "the Keeper write got no response; the operator will re-read the record";
            Some(Rule::C7.waits(ErrorCode::CasOutcomeUnknown, message))
        }
    }
}

pub(super) fn conflict() -> Finding {
    Rule::C5.waits(ErrorCode::CasConflict, "the Keeper record has changed; retrying")
}
