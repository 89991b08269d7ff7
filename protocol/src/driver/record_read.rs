//! Judges what the replicas have answered when each of them read a Keeper record (C-9, C-13, F-2).

use super::Memory;
use crate::authority::Now;
use crate::authority::control_table::{ControlTableSeen, still_there, under_root};
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::observation::unread::read_failures;
use crate::record::{StoredRecord, VersionedRow};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::limits::{RECENT_OPERATIONS_MAX, STALE_READ_MS_MAX};
use crate::types::rule::Rule;

/// The record, as far as the replicas agree on it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct StoredRead {
    /// The decoded record; none = no row.
    pub(crate) stored: Option<StoredRecord>,
    /// A server that answered: the one to write to.
    pub(crate) server: ServerUuid,
    /// A replica that did not answer, if any.
    pub(crate) missing: Option<Finding>,
    /// The control table at every replica that answered, each under the root of the intent (B-5).
    pub(crate) control_tables: Vec<(ServerUuid, ControlTableSeen)>,
}

/// Judges a read. `stale_ms` = for how long replicas have disagreed.
pub(crate) fn read_record(
    intent: &Intent,
    read: &AuthorityRead,
    stale_ms: u64,
) -> Result<StoredRead, Finding> {
    let missing = read_failures(&read.failures);
    still_there(intent.root, read)?;
    let Some((server, first)) = read.rows.first() else {
        return Err(missing.unwrap_or_else(|| unavailable("no replica responded")));
    };
    let newest = read.rows.iter().map(|(_, row)| row.as_ref().map(|r| r.version)).max().flatten();
    let (root, shown) = match intent.witnessed {
        Some((root, shown)) => (Some(root), Some(shown)),
        None => (None, None),
    };
    if root.is_some_and(|root| root != intent.root) {
        return Err(lost("the control table's root differs from status.facadeRoot"));
    }
    under_root(intent.root, read)?;
    // F-2 says every replica: one that did not answer may hold the newer record.
    if newest < shown
        && let Some(missing) = missing
    {
        return Err(missing);
    }
    // A lost row must be seen on every replica, and a lower version must last (B-6, F-2).
    if shown.is_some() && newest.is_none() {
        return Err(lost("the Keeper record of this publication is gone"));
    }
    if newest < shown {
        return Err(stale_or(stale_ms, || {
            lost(
                "the Keeper record is older than status.authorityVersion on every replica, so Keeper may have been restored",
            )
        }));
    }
    if read.rows.iter().any(|(_, row)| row != first) {
        return Err(stale_or(stale_ms, || {
            unavailable(
                "replicas keep returning different versions of the Keeper record; check their Keeper connections",
            )
        }));
    }
    let stored = first.as_ref().map(decode).transpose()?;
    if let (Some(stored), Some(shown)) = (&stored, shown) {
        listed(intent, stored, shown)?;
    }
    Ok(StoredRead { stored, server: server.clone(), missing, control_tables: read.control_tables.clone() })
}

/// [`read_record`] for a reader that remembers since when the replicas disagree.
pub(crate) fn read_record_at(
    intent: &Intent,
    read: &AuthorityRead,
    memory: &mut Memory,
    now: Now,
) -> Result<StoredRead, Finding> {
    let since = memory.stale_since.take().unwrap_or(now.boot_ms);
    read_record(intent, read, now.boot_ms.saturating_sub(since)).inspect_err(|finding| {
        let lasts = finding.is_about(Rule::C13) || finding.code == ErrorCode::AuthorityLost;
        memory.stale_since = lasts.then_some(since);
    })
}

/// Whether this read shows that the authority over the intent's operation is lost (F-2).
pub(crate) fn lost_authority(intent: &Intent, read: &AuthorityRead, stale_ms: u64) -> Result<bool, Finding> {
    match read_record(intent, read, stale_ms) {
        // A replica that did not answer may hold the newer record.
        Ok(found) => found.missing.map_or(Ok(false), Err),
        Err(finding) if finding.code == ErrorCode::AuthorityLost => Ok(true),
        Err(finding) => Err(finding),
    }
}

fn decode(row: &VersionedRow) -> Result<StoredRecord, Finding> {
    StoredRecord::decode(row).map_err(|error| {
        // A row is restored by its key, under its version.
        let (key, version) = (&row.row.target_key, row.version);
        let message = format!(
            "target_key {key}, _version {version}: {error}; the operator will not overwrite this Keeper record, see docs/operations/recovery.md"
        );
        Rule::C9.blocks(ErrorCode::AuthorityMalformed, message)
    })
}

/// An operation that took the record is either there or listed, unless the list no longer reaches back (F-2).
fn listed(intent: &Intent, stored: &StoredRecord, shown: u64) -> Result<(), Finding> {
    let recent = &stored.record.payload.recent;
    let known =
        stored.record.operation == intent.operation || recent.iter().any(|r| r.operation == intent.operation);
    let reaches_back = recent.len() < RECENT_OPERATIONS_MAX
        || recent.first().is_some_and(|oldest| oldest.final_version <= shown);
    if known || !reaches_back {
        Ok(())
    } else {
        Err(lost("the Keeper record's history does not list this operation"))
    }
}

/// Re-read within bounds, then block (C-13).
fn stale_or(stale_ms: u64, then: impl FnOnce() -> Finding) -> Finding {
    if stale_ms > STALE_READ_MS_MAX {
        then()
    } else {
        Rule::C13.waits(
            ErrorCode::AuthorityUnavailable,
            "replicas returned different versions of the Keeper record; retrying",
        )
    }
}

fn lost(what: &str) -> Finding {
    Rule::F2.blocks(
        ErrorCode::AuthorityLost,
        format!("{what}; the operator has stopped, see docs/operations/recovery.md"),
    )
}

fn unavailable(what: &str) -> Finding {
    Rule::C13.blocks(ErrorCode::AuthorityUnavailable, what)
}
