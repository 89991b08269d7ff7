//! What the object says by itself.

use super::judge::{Told, plain};
use crate::api::{ConditionType, PublicationCluster, StaleCandidates, TargetWrites, is_true};
use crate::presentation::note::{Level, Note};

/// Repeated requests defeat the protocol, and no catalog shows who repeats them.
const NO_PROXY: &str = "Make sure that nothing between the operator and ClickHouse retries requests: no mesh sidecar on the \
     operator's pod (the chart turns injection off) or on the ClickHouse pods, and no load balancer or proxy with retries. Then set \
     spec.declare.noRetryingProxy to true.";

pub(super) fn judge(object: &PublicationCluster, told: &mut Told) {
    told.checks.push(examined(object));
    if object.metadata.deletion_timestamp.is_some() {
        let evidence = "the PublicationCluster is being deleted. It accepts no new publications and is removed when the running ones finish";
        let remedy = Some(
            "Wait until it is removed and apply it again, or publish through another PublicationCluster.",
        );
        told.checks.push(plain(Level::Block, "object", "api", evidence.to_owned(), remedy));
    }
    let spec = &object.spec;
    if spec.suspend {
        let evidence = "spec.suspend is true, so the operator starts no new publications".to_owned();
        let remedy = Some("Set spec.suspend to false when the maintenance is finished.");
        told.checks.push(plain(Level::Warn, "object", "api", evidence, remedy));
    }
    if spec.target_writes == Some(TargetWrites::Allow) {
        let evidence =
            "spec.targetWrites is Allow, so a publication drops the rows that were written to its target"
                .to_owned();
        let remedy = Some(
            "Remove the field. A publication that is meant to drop such rows can say discardWrites: true.",
        );
        told.checks.push(plain(Level::Warn, "object", "X-6", evidence, remedy));
    }
    if spec.stale_candidates == Some(StaleCandidates::Allow) {
        let evidence = "spec.staleCandidates is Allow, so an old candidate can replace newer rows".to_owned();
        told.checks.push(plain(Level::Warn, "object", "X-5", evidence, Some("Remove the field.")));
    }
    if spec.access.is_empty() {
        let evidence = "spec.access is empty, so no namespace may publish to this cluster".to_owned();
        let remedy = Some("In spec.access, list the namespaces and the databases that they may publish to.");
        told.checks.push(plain(Level::Warn, "object", "api", evidence, remedy));
    }
    told.checks.push(if spec.declare.no_retrying_proxy {
        let evidence = "declared in spec.declare.noRetryingProxy; the operator cannot verify it".to_owned();
        plain(Level::Ok, "no retrying proxy", "C-4", evidence, None)
    } else {
        let evidence =
            "spec.declare.noRetryingProxy is not set. A sidecar or proxy that retries a request would send a \
                        statement twice, and the operator could not prevent it"
                .to_owned();
        plain(Level::Warn, "no retrying proxy", "C-4", evidence, Some(NO_PROXY))
    });
}

fn examined(object: &PublicationCluster) -> Note {
    let status = object.status.clone().unwrap_or_default();
    let ready = status.conditions.iter().find(|c| c.type_ == ConditionType::Ready.as_str());
    match ready {
        Some(ready) if status.observed_generation == object.metadata.generation => {
            if ready.status == "True" {
                let evidence = "the operator has checked the current spec and reports Ready".to_owned();
                return plain(Level::Ok, "object", "api", evidence, None);
            }
            let evidence = format!("the operator's last check reported {}: {}", ready.reason, ready.message);
            let remedy = "Compare this with the other findings; the operator retries automatically. If they show no problem, check that the operator can read the Secret and reach the replicas.";
            let stalled = is_true(&status.conditions, ConditionType::Stalled);
            plain(if stalled { Level::Wait } else { Level::Warn }, "object", "api", evidence, Some(remedy))
        }
        _ => {
            let evidence = "the operator has not checked the current spec yet".to_owned();
            let remedy = "Run doctor again in a moment. If nothing changes, check that the operator is running and watches this namespace.";
            plain(Level::Wait, "object", "api", evidence, Some(remedy))
        }
    }
}
