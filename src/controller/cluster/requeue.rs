//! When a PublicationCluster is reconciled again without a change to it.

use super::resolve::Resolved;
use crate::api::{ConditionType, PublicationClusterStatus, is_true};
use kube::runtime::controller::Action;
use publication_protocol::driver::bootstrap::is_keeper_outage;
use publication_protocol::types::finding::Finding;
use std::time::Duration;

/// How often the caches are asked whether a deleted cluster is still in use.
pub(super) const WHILE_DELETION_IS_BLOCKED: Duration = Duration::from_secs(2);
/// The longest backoff of a deleted cluster that is not ready.
const DELETED_BACKOFF_MAX: Duration = Duration::from_secs(10);
/// The longest backoff during a Keeper outage. Its end changes the status, which wakes the publications.
const KEEPER_BACKOFF_MAX: Duration = Duration::from_secs(5);
/// the longest backoff under `membership: Follow`, or while a server is new. Nothing says when an installer has finished.
const FOLLOWING_BACKOFF_MAX: Duration = Duration::from_secs(5);
/// How often a ready cluster is examined while its status may become outdated without an event.
const WHILE_UNSETTLED: Duration = Duration::from_secs(30);

/// `failures` counts the reconciles in a row that left something to retry.
pub(super) fn after(
    cluster: &Resolved<'_>,
    status: &PublicationClusterStatus,
    finding: Option<&Finding>,
    failures: u32,
    has_new_server: bool,
) -> Action {
    let backoff = Duration::from_millis((500_u64 << failures.min(7)).min(60_000));
    let follows = cluster.object.follows_membership() || has_new_server;
    let backoff = if follows { backoff.min(FOLLOWING_BACKOFF_MAX) } else { backoff };
    let deletion_is_blocked = cluster.in_use.blocks_deletion();
    Action::requeue(match finding {
        Some(_) if deletion_is_blocked => backoff.min(DELETED_BACKOFF_MAX),
        Some(finding) if is_keeper_outage(finding) => backoff.min(KEEPER_BACKOFF_MAX),
        Some(_) => backoff,
        None if failures > 0 => backoff,
        None if deletion_is_blocked => WHILE_DELETION_IS_BLOCKED,
        // This condition ends with the publications that it names, and they do not change this object.
        None if is_true(&status.conditions, ConditionType::RepointingBlocked) => WHILE_UNSETTLED,
        None if cluster.cache_is_behind || follows => WHILE_UNSETTLED,
        None => return Action::await_change(),
    })
}
