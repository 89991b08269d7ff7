//! One reconcile of a PublicationApproval: compares it with its publication's status, and writes its own.

use super::publication_of;
use crate::api::{
    ClusterPublicationStatus, ConditionType, Outcome, PublicationApproval, PublicationApprovalStatus, Word,
    is_true,
};
use crate::controller::shared::Shared;
use crate::environment::kube_now;
use crate::kubernetes::conditions::Conditions;
use crate::kubernetes::writes::write_status;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use publication_protocol::types::code::ErrorCode;
use std::sync::Arc;

/// Reconciles one approval.
pub(crate) async fn reconcile(
    approval: Arc<PublicationApproval>,
    shared: Arc<Shared>,
) -> kube::Result<Action> {
    let caches = &shared.caches;
    let publication = publication_of(&approval, &shared);
    let is_behind = caches.written.is_ahead_of(approval.as_ref())
        || publication.as_ref().is_some_and(|object| caches.written.is_ahead_of(object.as_ref()));
    let set = caches.sets.get(&approval.namespace().unwrap_or_default(), &approval.spec.publication_ref.name);
    if !caches.ready.is_ready()
        || is_behind
        || set.is_some_and(|set| caches.written.is_ahead_of(set.as_ref()))
    {
        return Ok(caches.retry());
    }
    let shown = publication.map(|object| object.status.clone().unwrap_or_default());
    let status = project(&approval, shown.as_ref());
    if approval.status.as_ref() != Some(&status) {
        let written =
            write_status(&shared.client, approval.as_ref(), &status, approval.resource_version()).await;
        caches.written.note(&written.inspect_err(crate::controller::log::failed)?);
    }
    Ok(Action::await_change())
}

/// `publication` is the status of the publication, if that exists.
fn project(
    approval: &PublicationApproval,
    publication: Option<&ClusterPublicationStatus>,
) -> PublicationApprovalStatus {
    const KIND: ConditionType = ConditionType::Accepted;
    let old = approval.status.clone().unwrap_or_default().conditions;
    let generation = approval.metadata.generation;
    let mut c = Conditions::new(&old, generation, kube_now());
    let name = &approval.spec.publication_ref.name;
    let is_checking = |status: &ClusterPublicationStatus| {
        let running = |error: &crate::api::ErrorStatus| error.code == ErrorCode::ChecksRunning.as_str();
        status.conditions.is_empty() || status.error.as_ref().is_some_and(running)
    };
    match publication.map(|status| (status, &status.approval_digest)) {
        None if is_true(&old, KIND) => c.keep(KIND),
        None => {
            let kind = approval.spec.publication_ref.kind.unwrap_or_default();
            let message = format!("publicationRef: there is no {kind} {name} in this namespace");
            c.set(KIND, false, ErrorCode::ReferenceNotFound, &message);
        }
        Some((_, Some(digest))) if *digest == approval.spec.approval_digest => {
            c.set(
                KIND,
                true,
                Word::Accepted,
                "the digest matches the publication's tables and check results",
            );
        }
        Some((_, Some(_))) => {
            let message =
                format!("approvalDigest: {name} has another digest now; review it and approve again");
            c.set(KIND, false, Word::Stale, &message);
        }
        Some((status, None)) if is_checking(status) => {
            c.unknown(KIND, Word::Waiting, "the publication's checks have not finished");
        }
        Some((_, None)) => c.set(KIND, false, Word::Stale, &format!("{name} is not waiting for an approval")),
    }
    let mut conditions = c.finish();
    // Helm and Flux take an object for ready unless it has one of these two conditions.
    let has_succeeded = publication.is_some_and(|it| it.outcome == Some(Outcome::Succeeded));
    if let Some(own) = conditions.first().filter(|it| it.status != "True" && !has_succeeded) {
        let is_stale = own.reason == Word::Stale.as_str();
        let kind = if is_stale { ConditionType::Stalled } else { ConditionType::Reconciling };
        conditions.push(Condition {
            type_: kind.as_str().to_owned(),
            status: "True".to_owned(),
            ..own.clone()
        });
    }
    PublicationApprovalStatus { observed_generation: generation, conditions }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    // proves: R-4
    #[test]
    fn an_approval_says_whether_it_matches() {
        let spec = json!({"publicationRef": {"name": "orders"}, "approvalDigest": "a"});
        let mut approval = PublicationApproval::new("x", serde_json::from_value(spec).unwrap());
        let mut after = |status: Value| {
            let status: Option<ClusterPublicationStatus> = serde_json::from_value(status).unwrap();
            let own = project(&approval, status.as_ref());
            let said = format!("{} {}", own.conditions[0].status, own.conditions[0].reason);
            approval.status = Some(own);
            said
        };
        assert_eq!(after(Value::Null), "False ReferenceNotFound");
        assert_eq!(after(json!({"error": {"code": "CHECKS_RUNNING"}})), "Unknown Waiting");
        assert_eq!(after(json!({"approvalDigest": "b"})), "False Stale");
        assert_eq!(after(json!({"approvalDigest": "a"})), "True Accepted");
        assert_eq!(after(Value::Null), "True Accepted", "the publication was deleted afterwards");
    }
}
