//! N-4: what the published table must show on every replica before the old one is removed.
//!
//! The table takes inserts, merges and mutations from the moment it is published, so its queue may never be empty. The last
//! check before dispatch proved that every replica had all its data and no lost part. Cleanup only asks whether it broke since.

use crate::observation::replicas::{Health, ReplicasAnswer};
use crate::record::Record;
use crate::strategy::exchange::classify::Classification;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::remedies::KEPT_UNTIL_HEALTHY;
use crate::types::rule::Rule;

/// Whether a cleanup statement may be sent; `None` when the health of some replica could not be read.
pub(crate) fn healthy(record: &Record, answer: &ReplicasAnswer) -> Option<bool> {
    if answer.replicas.len() != record.payload.inventory.replicas.len() || !answer.failures.is_empty() {
        return None;
    }
    answer
        .replicas
        .iter()
        .try_fold(true, |all, replica| Some(fault(replica.health.as_ref()?).is_none() && all))
}

/// One finding for each replica that holds back the next cleanup statement.
pub(crate) fn unfit(record: &Record, class: Classification, answer: &ReplicasAnswer) -> Vec<Finding> {
    if class != Classification::Cleanup {
        return Vec::new();
    }
    let findings = record.payload.inventory.replicas.iter().filter_map(|replica| {
        let its = answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?;
        let fault =
            its.health.as_ref().map_or_else(|| Some("no row in system.replicas".to_owned()), fault)?;
        let message = format!(
            "the old table is kept until the new one is healthy: {}: {fault}",
            record.payload.inventory.name_of(replica)
        );
        Some(Rule::N4.waits(ErrorCode::CleanupBlocked, message).remedied(KEPT_UNTIL_HEALTHY))
    });
    findings.collect()
}

fn fault(health: &Health) -> Option<String> {
    let checks = [
        (health.readonly, "is_readonly = 1".to_owned()),
        (health.session_expired, "is_session_expired = 1".to_owned()),
        // `lost_part_count` comes from Keeper, and reads 0 when that request failed.
        (health.keeper_exception, "zookeeper_exception is set".to_owned()),
        (health.lost_parts > 0, format!("lost_part_count = {}", health.lost_parts)),
    ];
    checks.into_iter().find_map(|(bad, field)| bad.then_some(field))
}
