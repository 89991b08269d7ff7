//! The part of an intent that admission judges by: what the author and the platform demand or allow.

use super::checks::CheckTerms;
use super::partitions::PartitionTerms;
use super::references::ReferenceTerms;
use super::rollups::RollupTerms;
use crate::record::Retention;

/// The default is what a publication gets if neither it nor its PublicationCluster sets an option.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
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
    pub retention: Retention,
    /// checks and approval.
    pub checks: CheckTerms,
    /// U-3: other tables whose records are held while this one is published.
    pub guests: Vec<crate::sql::parse::TableName>,
    /// `recovery: Automatic`.
    pub automatic_repair: bool,
    /// U-1, U-2: `references`.
    pub references: ReferenceTerms,
    /// T-1: `partitions` and `emptyPartitions`.
    pub partitions: PartitionTerms,
    /// N-10: `accept: [StaleViews]`.
    pub accepts_stale_views: bool,
    /// Z-1: the rollups that follow instead.
    pub rollups: RollupTerms,
    /// `accept: [OverlappingLoads]`.
    pub accepts_overlapping_loads: bool,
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

impl Default for Terms {
    fn default() -> Self {
        Self {
            retention: Retention::asked(None, None),
            refuses_stale: true,
            refuses_writes: true,
            ..Self::unguarded()
        }
    }
}

impl Terms {
    /// The plain swap of a whole table, without checks, guards or retention.
    ///
    /// These are the terms of work that no spec asks for, and that follows the record: a guest, a verdict, a repair or the upkeep.
    pub fn unguarded() -> Self {
        Self {
            distribute_by: None,
            copied_from: None,
            allow_empty_shards: false,
            unreplicated_targets: false,
            retention: Retention::default(),
            checks: CheckTerms::default(),
            guests: Vec::new(),
            automatic_repair: false,
            references: ReferenceTerms::default(),
            partitions: PartitionTerms::default(),
            accepts_stale_views: false,
            rollups: RollupTerms::default(),
            accepts_overlapping_loads: false,
            refuses_stale: false,
            refuses_writes: false,
            discards_writes: false,
            invocation: None,
            excuses: Vec::new(),
            rebuild: None,
        }
    }

    /// Whether the operator looks out for writes to the old rows. A rebuild pauses its writers instead (X-6, G-7, T-6).
    pub(crate) fn watches_writes(&self) -> bool {
        self.refuses_writes && self.rebuild.is_none()
    }
}
