//! D-1: right before the dispatch, the members are read again and judged against what PREPARED bound.

use crate::admission::{admit, read_failures};
use crate::observation::members::MembersAnswer;
use crate::record::Record;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::remedies;
use crate::types::rule::Rule;

/// D-1: whether everything still holds as PREPARED bound it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Revalidation {
    /// It does.
    Holds,
    /// It does not: release, and admit anew.
    Changed(Finding),
    /// A member cannot be read: wait (C-10).
    Unreadable(Finding),
}

impl Revalidation {
    /// Adds the worst finding of [`crate::admission::activity::judge`]. A writer or a forbidding profile may last for hours, so the slot
    /// is released; a replica that did not answer is waited for.
    pub(crate) fn and(self, activity: Option<Finding>) -> Self {
        match (self, activity) {
            (Self::Holds, Some(finding)) if finding.is_about(Rule::B2) => Self::Unreadable(finding),
            (Self::Holds, Some(finding)) => Self::Changed(finding),
            (judged, _) => judged,
        }
    }
}

/// D-1.
pub fn revalidate(
    record: &Record,
    declared_internal_replication: bool,
    answer: &MembersAnswer,
) -> Revalidation {
    if let Some(finding) = read_failures(&answer.failures) {
        return Revalidation::Unreadable(finding);
    }
    let p = &record.payload;
    match admit(&p.names, p.rows, declared_internal_replication, answer) {
        // C-10: a member that did not answer is waited for, with or without a failure to show for it.
        Err(findings) => match findings.into_iter().next() {
            Some(finding) if finding.is_about(Rule::B2) => Revalidation::Unreadable(finding),
            Some(finding) => Revalidation::Changed(finding),
            None => changed("candidate: can no longer be checked"),
        },
        Ok(bound) if bound.inventory.digest() != p.inventory_digest => {
            changed("members: the set of replicas changed after the publication was admitted")
        }
        Ok(bound) if bound.predecessor != p.predecessor => {
            changed("target: the table changed after the publication was admitted")
        }
        Ok(bound) if bound.desired != p.desired => {
            changed("candidate: the table changed after the publication was admitted")
        }
        Ok(bound) => extra_replica(bound.inventory.members.len(), answer)
            .map_or(Revalidation::Holds, Revalidation::Changed),
    }
}

/// K08.
fn extra_replica(members: usize, answer: &MembersAnswer) -> Option<Finding> {
    let found = answer.members.iter().filter_map(|m| m.health.as_ref()).map(|h| h.total_replicas).max()?;
    (found > members as u64).then(|| {
        let message = format!("candidate: {found} replicas in Keeper, the cluster has {members}");
        Rule::D1.waits(ErrorCode::CandidateInvalid, message).remedied(remedies::EXTRA_REPLICA)
    })
}

fn changed(message: &str) -> Revalidation {
    Revalidation::Changed(Rule::D1.waits(ErrorCode::IdentityDrift, message))
}
