//! What an object says about how far it has come, and about its relation to other objects.

use super::{
    ClusterPublication, ClusterPublicationStatus, ConditionType, ORPHAN_ANNOTATION, Outcome, Phase,
    PublicationCluster, REQUEST_TABLE_LABEL, WITHDRAWN_LABEL, Word,
};
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RootId;

impl ClusterPublicationStatus {
    /// Whether the new rows went live. That also holds for one that has failed with `LATE_WRITES`, and for the other tables of its set.
    pub(crate) fn is_published(&self) -> bool {
        self.outcome == Some(Outcome::Succeeded)
            || (self.outcome == Some(Outcome::Failed)
                && (self.is_in(Phase::Completed) || self.has_late_writes()))
    }

    pub(crate) fn has_late_writes(&self) -> bool {
        self.error.as_ref().is_some_and(|error| error.code == ErrorCode::LateWrites.as_str())
    }

    pub(crate) fn is_in(&self, phase: Phase) -> bool {
        self.phase.as_deref() == Some(phase.as_str())
    }

    /// C-14: the status shows a witness and no release after it. The operation was dispatched, or may be about to be.
    pub(crate) fn holds_record(&self) -> bool {
        self.authority_version.is_some() && !self.is_in(Phase::Released)
    }
}

impl ClusterPublication {
    /// See [`ClusterPublicationStatus::holds_record`].
    pub(crate) fn holds_record(&self) -> bool {
        self.status.as_ref().is_some_and(ClusterPublicationStatus::holds_record)
    }

    /// The annotation which says that a prune has dropped the candidate. A set can have one for each table.
    pub(crate) fn pruned_annotation(&self) -> String {
        let table = Canonical::new("pruned").text(&self.spec.database).text(&self.spec.candidate);
        format!("{}/pruned-{}", super::GROUP, table.digest().short())
    }

    /// The table whose row requested this object, if it was requested from SQL.
    pub(crate) fn request_table(&self) -> Option<&str> {
        self.labels().get(REQUEST_TABLE_LABEL).map(String::as_str)
    }

    /// Whether somebody has asked for the object's deletion.
    pub(crate) fn is_deleted(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    /// Whether the publication is no longer wanted. The protocol treats a withdrawn request like a deleted object.
    pub(crate) fn is_called_off(&self) -> bool {
        self.is_deleted() || (self.request_table().is_some() && self.labels().contains_key(WITHDRAWN_LABEL))
    }

    /// The deadline ended the object, and a record that it may have prepared is not known to be released.
    pub(crate) fn is_release_pending(&self) -> bool {
        self.status.iter().flat_map(|status| &status.conditions).any(|c| {
            c.type_ == ConditionType::SlotAcquired.as_str() && c.reason == Word::ReleasePending.as_str()
        })
    }

    /// Whether nothing is read or written for the object any more.
    pub(crate) fn is_finished(&self) -> bool {
        let outcome = self.status.as_ref().and_then(|status| status.outcome);
        matches!(outcome, Some(Outcome::Succeeded | Outcome::Failed)) && !self.is_release_pending()
    }

    /// Admission has refused the candidate, and still looks at it.
    pub(crate) fn has_invalid_candidate(&self) -> bool {
        let error = self.status.as_ref().and_then(|status| status.error.as_ref());
        let code = ErrorCode::CandidateInvalid.as_str();
        !self.is_finished() && !self.holds_record() && error.is_some_and(|error| error.code == code)
    }

    /// C-14: the root under which the object has shown a version. None means that nothing was ever dispatched.
    pub(crate) fn witnessed_root(&self) -> Option<RootId> {
        let status = self.status.as_ref()?;
        status.authority_version?;
        RootId::try_from(status.control_table_root.clone()?).ok()
    }

    /// The PublicationCluster that the object names.
    pub(crate) fn cluster_ref(&self) -> ObjectRef<PublicationCluster> {
        let reference = &self.spec.cluster_ref;
        ObjectRef::new(&reference.name).within(reference.namespace_or(&self.namespace().unwrap_or_default()))
    }

    /// Whether the object names this cluster.
    pub(crate) fn is_of(&self, cluster: &PublicationCluster) -> bool {
        let reference = &self.spec.cluster_ref;
        reference.name == cluster.name_any()
            && reference.namespace_or(&self.namespace().unwrap_or_default())
                == cluster.namespace().unwrap_or_default()
    }

    /// Whether both objects replace the same table.
    pub(crate) fn has_target_of(&self, other: &Self) -> bool {
        self.cluster_ref() == other.cluster_ref()
            && self.spec.database == other.spec.database
            && self.spec.target == other.spec.target
    }

    /// Y-3: whether it belongs to a rebuild that is running, for which other changes of the target wait.
    pub(crate) fn is_rebuilding(&self) -> bool {
        let has_swapped = self.status.as_ref().is_some_and(|status| status.is_in(Phase::Completed));
        self.spec.rebuild.is_some() && !self.is_finished() && !self.is_deleted() && !has_swapped
    }

    /// Whether it has failed and left its candidate unused. After an EXCHANGE, and in a rollback, the candidate's name may hold
    /// a table that was live. A REPLACE PARTITION only reads its candidate.
    pub(crate) fn has_left_its_candidate(&self) -> bool {
        let Some(status) = self.status.as_ref().filter(|_| self.is_finished()) else { return false };
        let may_have_swapped = status.dispatch_time.is_some() && self.spec.partitions.is_empty();
        !status.is_published() && !may_have_swapped && self.spec.restore.is_none()
    }
}

impl PublicationCluster {
    /// Whether the platform gave up this operation by listing its id in the orphan annotation.
    pub(crate) fn has_given_up(&self, operation: &str) -> bool {
        let listed = self.annotations().get(ORPHAN_ANNOTATION);
        listed.is_some_and(|list| list.split(',').any(|id| id.trim() == operation))
    }

    /// whether the operator accepts other replicas without a verdict.
    pub(crate) fn follows_membership(&self) -> bool {
        self.spec.membership == Some(super::Membership::Follow)
    }

    /// whether the operator finishes an interrupted swap without a verdict.
    pub(crate) fn repairs_automatically(&self) -> bool {
        self.spec.recovery == Some(super::Recovery::Automatic)
    }
}

/// The record's phase as `status.phase`, events, logs and metrics show it.
pub(crate) fn phase_name(phase: publication_protocol::types::phase::Phase) -> String {
    phase
        .as_str()
        .split('_')
        .map(|word| {
            let (first, rest) = word.split_at(1);
            format!("{first}{}", rest.to_lowercase())
        })
        .collect()
}
