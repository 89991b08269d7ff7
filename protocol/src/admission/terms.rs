//! The part of an intent that admission judges by: what the author and the platform demand or allow.

use super::checks::CheckTerms;

/// Empty terms are the plain swap of a whole table, without checks, guards or retention.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Terms {
    /// P-5: `distributeBy.table`.
    pub distribute_by: Option<String>,
    /// B-7: the schema digest that the target had when the candidate was copied from it.
    pub copied_from: Option<String>,
    /// P-2: `rows.allowEmptyShards`.
    pub allow_empty_shards: bool,
    /// P-3: `accept.unreplicatedTargets`.
    pub unreplicated_targets: bool,
    /// `retain` or the platform's default, and `restore`.
    pub retention: crate::record::Retention,
    /// checks and approval.
    pub checks: CheckTerms,
    /// U-3: other tables whose records are held while this one is published.
    pub guests: Vec<crate::sql::parse::TableName>,
    /// `recovery: Automatic`.
    pub automatic_repair: bool,
    /// U-1, U-2: `references`.
    pub references: super::references::ReferenceTerms,
    /// T-1: `partitions` and `emptyPartitions`.
    pub partitions: super::partitions::PartitionTerms,
    /// N-10: `accept: [StaleViews]`.
    pub accepts_stale_views: bool,
    /// `staleCandidates: Refuse`.
    pub refuses_stale: bool,
    /// `targetWrites: Refuse`.
    pub refuses_writes: bool,
    /// `discardWrites`.
    pub discards_writes: bool,
    /// H-2: `invocationId`, from which the operation's id in another Kubernetes cluster follows.
    pub invocation: Option<String>,
    /// the `AllowUnreachable` verdicts that name this rollback.
    pub excuses: Vec<super::absence::Excuse>,
    /// Y-6: `rebuild`.
    pub(crate) rebuild: Option<super::rebuild::Gate>,
}

impl Terms {
    /// Whether the operator looks out for writes to the old rows. A rebuild pauses its writers instead (X-6, G-7, T-6).
    pub(crate) fn watches_writes(&self) -> bool {
        self.refuses_writes && self.rebuild.is_none()
    }
}
