//! D-1: right before the dispatch, the replicas are read again and judged against what PREPARED bound.

use crate::admission::layout::whole;
use crate::admission::{Admitted, Terms, admit};
use crate::observation::replicas::ReplicasAnswer;
use crate::observation::unread::read_failures;
use crate::record::{Record, ReplicaTables};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::text::amount;

/// D-1: whether everything still holds as PREPARED bound it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Revalidation {
    /// It does.
    Holds,
    /// It does not: release, and admit anew.
    Changed(Finding),
    /// A replica cannot be read: wait (C-10).
    Unreadable(Finding),
}

impl Revalidation {
    /// Adds the worst finding of [`crate::admission::activity::judge`]. A writer or a forbidding profile may last for hours, so the record
    /// is released; a replica that did not answer is waited for.
    pub(crate) fn and(self, activity: Option<Finding>) -> Self {
        match (self, activity) {
            (Self::Holds, Some(finding)) if finding.is_about(Rule::B2) => Self::Unreadable(finding),
            (Self::Holds, Some(finding)) => Self::Changed(finding),
            (judged, _) => judged,
        }
    }
}

/// Admits the tables again, and compares them with those that the record binds (D-1).
pub fn revalidate(
    record: &Record,
    declared_internal_replication: bool,
    terms: &Terms,
    answer: &ReplicasAnswer,
) -> Revalidation {
    if let Some(finding) = read_failures(&answer.failures) {
        return Revalidation::Unreadable(finding);
    }
    let p = &record.payload;
    let recorded = record.tables();
    let differs = |now: &Admitted, differs: fn(&ReplicaTables, &ReplicaTables) -> bool| {
        now.by_replica.iter().zip(&recorded).any(|(now, then)| differs(now, then))
    };
    match admit(&p.names, p.rows, declared_internal_replication, terms, answer) {
        // C-10: a replica that did not answer is waited for, with or without a failure to show for it.
        Err(findings) => match findings.into_iter().next() {
            Some(finding) if finding.is_about(Rule::B2) => Revalidation::Unreadable(finding),
            Some(finding) => Revalidation::Changed(finding),
            None => changed("candidate: can no longer be checked"),
        },
        Ok(bound) if bound.inventory.digest() != p.inventory_digest => {
            changed("members: the set of replicas changed after the publication was admitted")
        }
        Ok(bound) if differs(&bound, |now, then| now.predecessor != then.predecessor) => {
            changed("target: the table changed after the publication was admitted")
        }
        Ok(bound) if differs(&bound, |now, then| now.desired != then.desired) => {
            changed("candidate: the table changed after the publication was admitted")
        }
        // P-2: only preflight reads the target's size, so a shard that may have been emptied since is admitted anew.
        Ok(bound) if !bound.empty_shards.is_empty() && bound.row_count != p.row_count => {
            let message =
                "rows: the candidate's row count changed after it was admitted, and a shard is empty";
            Revalidation::Changed(Rule::P2.waits(ErrorCode::RowCountMismatch, message))
        }
        Ok(bound) => extra_replica(&bound, answer).map_or(Revalidation::Holds, Revalidation::Changed),
    }
}

fn extra_replica(admitted: &Admitted, answer: &ReplicasAnswer) -> Option<Finding> {
    let groups = admitted.groups();
    groups.iter().find_map(|group| {
        let own = answer
            .replicas
            .iter()
            .filter(|its| group.iter().any(|replica| replica.server_uuid == its.server_uuid));
        let found = own.filter_map(|its| its.health.as_ref()).map(|health| health.total_replicas).max()?;
        (found > group.len() as u64).then(|| {
            let message = format!(
                "candidate: {} in Keeper, {} has {}",
                amount(found, "replica"),
                whole(&groups, group),
                group.len()
            );
            Rule::D1.waits(ErrorCode::CandidateInvalid, message).because(FindingCause::ExtraReplica)
        })
    })
}

fn changed(message: &str) -> Revalidation {
    Revalidation::Changed(Rule::D1.waits(ErrorCode::IdentityDrift, message))
}
