//! G-4: what a person can change to have a failed drop tried again.

use crate::api::{ClusterPublication, ClusterPublicationStatus, PublicationCluster};
use kube::ResourceExt;
use publication_protocol::canonical::Canonical;
use publication_protocol::classify::{Classification, CleanupBlock};
use publication_protocol::code::ErrorCode;
use publication_protocol::driver::Report;

/// A digest of all of it, to be compared, also by the next process.
pub(crate) fn inputs(object: &ClusterPublication, cluster: &PublicationCluster) -> String {
    let all = format!("{:?}/{:?}/{:?}", object.annotations(), object.labels(), cluster.metadata.generation);
    Canonical::new("inputs/v1").text(&all).digest().to_string()
}

/// What the status shows of it: only after a failed drop, and for as long as nothing else is known.
pub(crate) fn shown(
    old: &ClusterPublicationStatus,
    considered: Option<&String>,
    report: &Report,
) -> Option<String> {
    match report.class {
        Some(Classification::CleanupBlocked(CleanupBlock::DropFailed)) => {
            considered.or(old.inputs_digest.as_ref()).cloned()
        }
        // Whether the drop still fails cannot be told now.
        None | Some(Classification::CleanupBlocked(_)) => old.inputs_digest.clone(),
        Some(_) => None,
    }
}

/// Whether a pass could take a change into account. One that could not read everything, or came second, leaves it to the next.
pub(crate) fn considered(report: &Report) -> bool {
    let unread = report.class.is_none_or(|class| class.code().is_some() && class.is_transient());
    !unread
        && report
            .findings
            .iter()
            .all(|finding| finding.code != ErrorCode::CasConflict && finding.rule != "N-7")
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::classify::Cause;
    use publication_protocol::driver::End;
    use publication_protocol::finding::Finding;

    // proves: G-4
    #[test]
    fn a_change_waits_for_a_pass_that_can_judge_the_drop() {
        let report = |class, findings| Report { class, ..Report::of_nothing(End::Stalled, findings) };
        let failed = Some(Classification::CleanupBlocked(CleanupBlock::DropFailed));
        let unread = Some(Classification::CleanupBlocked(CleanupBlock::Evidence(Cause::MemberUnobserved)));
        assert!(considered(&report(failed, vec![])));
        assert!(considered(&report(Some(Classification::Nothing), vec![])));
        assert!(!considered(&report(None, vec![])), "the record could not be read");
        assert!(!considered(&report(unread, vec![])), "a member could not be read");
        let second = Finding::wait(ErrorCode::CasConflict, "C-5", "another worker");
        assert!(!considered(&report(failed, vec![second])));
    }

    /// Somebody labels the object while no operator runs: the next one has to see a change.
    // proves: G-4
    #[test]
    fn a_failed_drop_shows_what_it_was_tried_with() {
        let report = |class| Report { class, ..Report::of_nothing(End::Stalled, vec![]) };
        let failed = report(Some(Classification::CleanupBlocked(CleanupBlock::DropFailed)));
        let old = ClusterPublicationStatus { inputs_digest: Some("1".into()), ..Default::default() };
        assert_eq!(shown(&old, Some(&"2".into()), &failed).as_deref(), Some("2"));
        assert_eq!(shown(&old, None, &failed).as_deref(), Some("1"), "not considered by this process");
        assert_eq!(shown(&old, Some(&"2".into()), &report(None)).as_deref(), Some("1"), "nothing was read");
        assert_eq!(shown(&old, Some(&"2".into()), &report(Some(Classification::Cleanup))), None);
    }
}
