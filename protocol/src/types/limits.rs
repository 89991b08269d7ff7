//! M: the protocol's constants, in one place.

/// C-12: a permit older than this is refused.
pub const DISPATCH_PERMIT_MS_MAX: u64 = 10_000;
/// Added to the cluster's statement timeout to give the send deadline.
pub(crate) const SEND_SLACK_MS: u64 = 30_000;
/// Added to permit and send deadline to give the visibility wait (D-5).
pub(crate) const VISIBILITY_SLACK_MS: u64 = 5_000;
/// C-13: how long a replica may answer with an older record before it blocks.
pub const STALE_READ_MS_MAX: u64 = 30_000;
/// F-3: how long an unreachable replica is only waited for.
pub const UNOBSERVED_GRACE_MS: u64 = 60_000;
/// F: a statement that is in the queue for longer than this does not progress. It only touches catalogs: a server runs one
/// in well below a second, and the statement's own answer has waited 5 s for it before the first look.
pub const STATEMENT_EXPECTED_MS: u64 = 10_000;
/// B-6: a control table's CREATE that failed is sent again after this, if nothing changed before. The queue keeps an entry for a
/// week and has room for a thousand.
pub const BOOTSTRAP_AGAIN_MS: u64 = 3_600_000;
/// How often a stalled operation is observed again.
pub const STALLED_REOBSERVE_MS: u64 = 600_000;
/// G-4: cleanup dispatches of one operation.
pub const CLEANUP_EPOCHS_MAX: u64 = 8;
/// F-3: a cleanup step that failed on a replica is sent again after this, doubled each time: all epochs last ten minutes.
pub(crate) const RETIRE_AGAIN_MS: u64 = 5_000;
/// how often one order tries to change a target.
pub(crate) const REPAIR_ATTEMPTS_MAX: usize = 3;
/// the pause before the second attempt. The third follows after four times as long.
pub(crate) const REPAIR_AGAIN_MS: u64 = 5_000;
/// repair steps that a record can hold, over all orders.
pub(crate) const REPAIR_STEPS_MAX: usize = 24;
/// the longest time between two looks at an operation that is being repaired, or would be automatically.
pub(crate) const REPAIR_REOBSERVE_MS: u64 = 10_000;
/// C-9: the size limit of a record in format 1, and of the binding row.
pub const RECORD_BYTES_MAX: usize = 65_536;
/// C-9: the size limit of a record in format 2. The statement that writes it must fit ClickHouse's default
/// `max_query_size` of 256 KiB.
pub const RECORD_V2_BYTES_MAX: usize = 224 * 1024;
/// Y-2: the size limit of a rebuild's record. ZooKeeper takes a request of up to 1 MB.
pub(crate) const REBUILD_RECORD_BYTES_MAX: usize = 900_000;
/// replaced generations that a target can retain.
pub const RETAINED_MAX: usize = 4;
/// how long an old table is kept if nobody says otherwise.
pub(crate) const RETAIN_SECONDS_DEFAULT: u64 = 86_400;
/// how long a retained table keeps the candidate name of a rollback that is not known to be running.
pub(crate) const STAGED_GRACE_MS: u64 = 15_000;
/// C: operations remembered by a record.
pub const RECENT_OPERATIONS_MAX: usize = 64;
/// Of these, the last ones keep the digest of their receipt.
pub(crate) const RECENT_RECEIPTS_MAX: usize = 16;
/// C-9: fenced names a record can carry.
pub const FENCED_NAMES_MAX: usize = 8;
/// Name of a DDL entry: `query-` and ten digits. A longer one is no server's, and has no place in a record.
pub const ENTRY_BYTES_MAX: usize = 32;
/// Verdicts that a record remembers.
pub const VERDICTS_MAX: usize = 8;
pub const TOKEN_BYTES_MAX: usize = 200;
/// Names in manifests.
pub const NAME_BYTES_MAX: usize = 200;
/// A dropped table's metadata file is `<db>.<table>.<uuid>.sql` and may have 255 bytes.
pub(crate) const ESCAPED_NAME_BYTES_MAX: usize = 255 - 1 - 1 - 36 - 4;
/// S-1: tables that one set publishes.
pub(crate) const SET_TABLES_MAX: usize = 32;
/// S-1: records that one set holds, those of its guests included.
pub(crate) const SET_RECORDS_MAX: usize = 64;
/// S-3: how long an undecided set is watched before anybody may abort it.
pub const SET_STANDSTILL_MS: u64 = 60_000;
/// Replicas of a cluster, over all its shards.
pub const REPLICAS_MAX: usize = 64;

/// Deadlines that depend on the cluster's statement timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Deadlines {
    /// The cluster's statement timeout.
    pub statement_timeout_ms: u64,
}

impl Deadlines {
    /// M: after this, a statement that was being sent is given up by its sender.
    pub fn send_deadline_ms(self) -> u64 {
        self.statement_timeout_ms.saturating_add(SEND_SLACK_MS)
    }

    /// D-5: only after this does a missing entry count as missing.
    pub fn visibility_wait_ms(self) -> u64 {
        self.send_deadline_ms().saturating_add(DISPATCH_PERMIT_MS_MAX + VISIBILITY_SLACK_MS)
    }

    /// D-5: those of a statement that was sent under this timeout, whatever the cluster's is now: somebody may have
    /// lowered it meanwhile. Records of before it was kept have the cluster's alone.
    pub(crate) fn of_sent(self, timeout_ms: Option<u64>) -> Self {
        match timeout_ms {
            Some(statement_timeout_ms) => Self { statement_timeout_ms },
            None => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: D-5, C-12
    #[test]
    fn the_visibility_wait_exceeds_permit_plus_send_deadline() {
        let deadlines = Deadlines { statement_timeout_ms: 180_000 };
        assert_eq!(deadlines.send_deadline_ms(), 210_000);
        assert_eq!(deadlines.visibility_wait_ms(), 225_000);
        assert!(deadlines.visibility_wait_ms() > DISPATCH_PERMIT_MS_MAX + deadlines.send_deadline_ms());
    }

    // proves: D-5
    #[test]
    fn a_timeout_that_no_cluster_has_waits_for_ever() {
        let today = Deadlines { statement_timeout_ms: 1_000 };
        assert_eq!(today.of_sent(Some(u64::MAX)).visibility_wait_ms(), u64::MAX);
        assert_eq!(today.of_sent(None), today);
    }

    #[test]
    fn constants_are_those_of_the_contract() {
        assert_eq!(
            [
                DISPATCH_PERMIT_MS_MAX,
                STALE_READ_MS_MAX,
                UNOBSERVED_GRACE_MS,
                STALLED_REOBSERVE_MS,
                CLEANUP_EPOCHS_MAX
            ],
            [10_000, 30_000, 60_000, 600_000, 8]
        );
        assert_eq!([RECORD_BYTES_MAX, RECENT_OPERATIONS_MAX, FENCED_NAMES_MAX], [65_536, 64, 8]);
    }
}
