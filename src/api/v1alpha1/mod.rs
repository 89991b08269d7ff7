//! Version `v1alpha1` of all kinds.

mod access;
mod approval;
mod checks;
mod cluster;
mod common;
mod distribution;
mod membership;
mod partitions;
mod placement;
mod plan;
mod prune;
mod publication;
mod publication_status;
mod rebuild;
mod rebuild_progress;
mod references;
mod repair;
mod requests;
mod retention;
mod rollups;
mod rules;
mod set;
mod verdict;

pub use access::{AccessRule, DatabasePattern, HoldWriters, NamespaceFrom, NamespacePolicy};
pub use approval::{
    PublicationApproval, PublicationApprovalSpec, PublicationApprovalStatus, PublicationKind, PublicationRef,
};
pub use checks::{
    ApprovalPolicy, ChangeStatus, Check, CheckLimits, CheckSeverity, CheckStatus, CheckUser, SchemaCheck,
};
pub use cluster::{
    Accept, Auth, CaRef, CaRefKind, ClusterError, ClusterReplicaStatus, Declare, DependentKind, History,
    PublicationCluster, PublicationClusterSpec, PublicationClusterStatus, Replica, StaleCandidates,
    TargetWrites, Tls,
};
pub(crate) use common::MESSAGE_BYTES_MAX;
pub use common::{ErrorStatus, LocalClusterRef, SecretRef};
pub use distribution::DistributeBy;
pub use membership::{Discovery, Membership};
pub use partitions::PartitionId;
pub(crate) use placement::{RECLAIM_ANNOTATION, TRANSITION_FINALIZER};
pub use placement::{Reclaim, TablePlacement, TablePlacementSpec, TablePlacementStatus};
pub(crate) use plan::{
    PLAN_BYTES_MAX, PlanMode, PublicationPlan, PublicationPlanSpec, PublicationPlanStatus,
};
pub(crate) use prune::{
    PRUNE_REASON_BYTES_MAX, PRUNE_TABLES_MAX, PinnedTable, PruneState, PrunedTable, PublicationPrune,
    PublicationPruneSpec, PublicationPruneStatus,
};
pub use publication::{
    ClusterPublication, ClusterPublicationSpec, ClusterRef, PublicationRisk, RowExpectation,
};
pub use publication_status::{
    AcceptedRetryStatus, ClusterPublicationStatus, GenerationStatus, Outcome, ReplicaStatementStatus,
    ReplicaStatus, StatementStatus, WaitedForStatus,
};
pub(crate) use rebuild::{
    Backfill, Cutover, REBUILD_CHANGE_BYTES_MAX, REBUILD_CHANGES_MAX, REBUILD_COPIES_MAX, REBUILD_FINALIZER,
    REBUILD_VOLUMES_MAX, REBUILD_WRITERS_MAX, Rebalance, RebuildComparison, RebuildDefinition, RebuildPhase,
    RebuildRef, RebuildRisk, Replicate, TableRebuild, TableRebuildSpec, TableRebuildStatus, ViewQuery,
};
pub(crate) use rebuild_progress::{RebuildProgress, RebuildSize, RebuildStep, RebuildVolume};
pub use references::Reference;
pub use repair::{Recovery, RepairStatus};
pub use requests::SqlRequests;
pub(crate) use retention::RETAIN_SECONDS_MAX;
pub use retention::{Restore, Retain, RetainedStatus};
pub use rollups::RollupStatus;
pub use set::{PublicationSet, PublicationSetSpec, PublicationSetStatus, SetTable, SetTableStatus};
pub use verdict::{Decision, PublicationVerdict, PublicationVerdictSpec, PublicationVerdictStatus};
