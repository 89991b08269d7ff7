//! One reconciliation of a PublicationVerdict (J): it is judged, stored or refused, and never sends a statement.
//! A repair that it orders is carried out by the publication's controller, or else by the upkeep.

use super::Context;
use super::asked::{Asked, Named, asked};
use super::rebound::{Objections, objections};
use crate::api::{
    ClusterPublication, ConditionType, PublicationCluster, PublicationVerdict, PublicationVerdictStatus, Word,
};
use crate::clickhouse::{Authority, DistributedDdl, ReplicaCatalog, ReplicaProcesses};
use crate::cluster_access::credentials::{connect, deadlines};
use crate::cluster_access::{no_cluster, root};
use crate::controller::log;
use crate::controller::shared::Shared;
use crate::environment::kube_now;
use crate::environment::{System, now};
use crate::kubernetes::conditions::{Conditions, is_true};
use crate::kubernetes::result;
use crate::kubernetes::writes::write_status;
use crate::telemetry::metered::{Cas, Metered};
use futures::TryFutureExt;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::placement::{Finalize, finalize};
use publication_protocol::driver::upkeep::Upkeep;
use publication_protocol::driver::verdict::excuse::pass_excuse;
use publication_protocol::driver::verdict::{
    ClusterName, Outcome, Ports, RecordName, pass, pass_over_cluster, pass_repair, wait,
};
use publication_protocol::driver::{Memory, Requeue};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use publication_protocol::verdict::Verdict;
use publication_protocol::verdict::repair::RepairVerdict;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// What one pass made of a verdict.
struct Judged {
    outcome: Outcome,
    /// The status shows it if the verdict has taken effect.
    warning: Option<&'static str>,
}

impl From<Outcome> for Judged {
    fn from(outcome: Outcome) -> Self {
        Self { outcome, warning: None }
    }
}

pub(crate) async fn reconcile(object: Arc<PublicationVerdict>, ctx: Arc<Context>) -> kube::Result<Action> {
    let span = log::verdict(&object);
    reconciled(object, ctx).inspect_err(log::failed).instrument(span).await
}

async fn reconciled(object: Arc<PublicationVerdict>, ctx: Arc<Context>) -> kube::Result<Action> {
    // An empty cache would say that there is no such cluster, and nobody to wake.
    let Shared { client, caches, .. } = ctx.shared.as_ref();
    if !caches.ready.is_ready() || caches.written.is_ahead_of(object.as_ref()) {
        return Ok(caches.retry());
    }
    if result::restore(client, object.as_ref(), &caches.written).await? {
        return Ok(Action::await_change());
    }
    let uid = object.uid().unwrap_or_default();
    let status = object.status.clone().unwrap_or_default();
    if is_settled(&status) || object.metadata.deletion_timestamp.is_some() {
        ctx.remembered.remove(&uid);
        return result::keep(client, object.as_ref(), &status).await.map(|()| Action::await_change());
    }
    // The verdict cannot be changed, so only what is wrong with itself refuses it for good.
    let Judged { outcome, warning } = match asked(&object) {
        Err(finding) => Outcome::Refused(finding).into(),
        Ok(asked) => consider(&object, asked, &ctx, &uid).await,
    };
    if let Outcome::Applied(stored) = &outcome {
        let (namespace, name) = (object.namespace().unwrap_or_default(), &object.spec.cluster_ref.name);
        if !stored.record.is_move() {
            ctx.shared.receipts.keep_of_stored((&namespace, name), stored).await;
        }
        let (cluster, names) = (ObjectRef::new(name).within(&namespace), &stored.record.payload.names);
        let target = (names.database.clone(), names.target.clone());
        if stored.record.extension.retains() {
            ctx.shared.agenda.look_at(cluster, target, 0, true);
        } else if Upkeep::new(Vec::new()).due_ms(&stored.record).is_some() {
            ctx.shared.agenda.look_after(cluster, target, 0);
        }
    }
    // Before the status: a write that fails must not lose it.
    if let Outcome::Halted = &outcome {
        ctx.shared.halt();
    }
    let new = project(&object, &outcome, warning);
    if new != status {
        match &outcome {
            Outcome::Applied(_) | Outcome::AppliedEarlier | Outcome::Bound => {
                log::settled(None, "the verdict has taken effect");
            }
            Outcome::Refused(finding) | Outcome::Waiting(finding, _) => log::settled(Some(finding), ""),
            Outcome::Halted => {}
        }
        caches.written.note(&write_status(client, object.as_ref(), &new, object.resource_version()).await?);
    }
    if !matches!(outcome, Outcome::Waiting(..)) {
        ctx.remembered.remove(&uid);
    }
    match outcome {
        Outcome::Waiting(_, Requeue::AfterMs(ms)) => Ok(Action::requeue(Duration::from_millis(ms))),
        Outcome::Waiting(..) => Ok(Action::requeue(Duration::from_secs(1))),
        // After the status: as often as it is repeated, a failed DROP would be sent again (G-4).
        Outcome::Applied(_) | Outcome::AppliedEarlier | Outcome::Bound => {
            wake(&object, &ctx);
            result::keep(client, object.as_ref(), &new).await.map(|()| Action::await_change())
        }
        Outcome::Refused(_) => {
            result::keep(client, object.as_ref(), &new).await.map(|()| Action::await_change())
        }
        Outcome::Halted => Ok(Action::await_change()),
    }
}

fn is_settled(status: &PublicationVerdictStatus) -> bool {
    is_true(&status.conditions, ConditionType::Applied) || is_true(&status.conditions, ConditionType::Refused)
}

/// What stands between the verdict and its evidence, the PublicationCluster's own mistakes included, is waited out.
async fn consider(object: &PublicationVerdict, asked: Asked, ctx: &Context, uid: &str) -> Judged {
    let mut memory = ctx.remembered.get(uid);
    let outcome = match judged(object, asked, ctx, &mut memory).await {
        Ok(outcome) => outcome,
        Err(finding) => wait(finding, &mut memory).into(),
    };
    ctx.remembered.set(uid, memory);
    outcome
}

async fn judged(
    object: &PublicationVerdict,
    asked: Asked,
    ctx: &Context,
    memory: &mut Memory,
) -> Result<Judged, Finding> {
    let namespace = object.namespace().unwrap_or_default();
    let name = &object.spec.cluster_ref.name;
    let cluster = ctx
        .shared
        .caches
        .clusters
        .get(&ObjectRef::new(name).within(&namespace))
        .ok_or_else(|| no_cluster(&namespace, name))?;
    let connection = Arc::new(connect(&ctx.shared.client, &cluster).await?);
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(now));
    let control = Metered::new(Authority::new(Arc::clone(&connection)), &ctx.shared.metrics);
    let ports = Ports {
        control: &control,
        catalog: &ReplicaCatalog::new(Arc::clone(&connection)),
        ddl: &ddl,
        processes: &ReplicaProcesses::new(Arc::clone(&connection)),
        environment: &System,
    };
    let declared = cluster.spec.declare.internal_replication;
    let root = shown_root(&cluster)?;
    let stored = |named: &Named| RecordName {
        root,
        cluster: cluster.spec.cluster_name.clone(),
        database: named.database.clone(),
        target: named.target.clone(),
        declared_internal_replication: declared,
    };
    let uid = object.uid().unwrap_or_default();
    let name =
        ClusterName { root, cluster: &cluster.spec.cluster_name, declared_internal_replication: declared };
    let Objections { refusal, warning } = objections(&asked, name, &connection, &ports).await?;
    if let Some(refusal) = refusal {
        return Ok(Outcome::Refused(refusal).into());
    }
    let outcome = match asked {
        Asked::Finalize(named) => {
            let verdict = Finalize::new(uid, named.operation, named.evidence);
            let ports = (ports.control, ports.catalog, ports.environment);
            finalize(&stored(&named), &verdict, memory, ports).await
        }
        Asked::StoredRecord(named, decision) => {
            let verdict = Verdict { uid, operation: named.operation, decision, evidence: named.evidence };
            let target = (named.database.clone(), named.target.clone());
            let waits = ctx.shared.served_waits.of(ObjectRef::from_obj(cluster.as_ref()), target);
            pass(&stored(&named), &verdict, deadlines(&cluster), memory, &waits, &ports).await
        }
        Asked::Repair(named, direction) => {
            let verdict = RepairVerdict::new(uid, named.operation, direction, named.evidence);
            pass_repair(&stored(&named), &verdict, deadlines(&cluster), memory, &ports).await
        }
        Asked::Excuse(named) => {
            let mut rollbacks = ctx.shared.caches.publications.state();
            rollbacks.retain(|it| {
                it.status.as_ref().is_some_and(|it| it.operation_id == object.spec.operation_id)
            });
            // The rollback reads the verdict from the cache.
            rollbacks.iter().for_each(|rollback| ctx.shared.wake.publication(rollback));
            let has_ended = rollbacks.iter().any(|rollback| rollback.is_finished());
            pass_excuse(&stored(&named), (&uid, has_ended), memory, &control).await
        }
        Asked::Binding { inventory, evidence } => {
            pass_over_cluster(name, (inventory, evidence), memory, &ports).await
        }
    };
    ctx.shared.metrics.scanned(ddl.scans());
    control.judge(|_| last_write(&outcome));
    Ok(Judged { outcome, warning })
}

/// J: the root that the status shows, ready or not: a verdict may be what makes it ready again (J-4).
fn shown_root(cluster: &PublicationCluster) -> Result<RootId, Finding> {
    let shown = cluster.status.as_ref().and_then(|s| s.control_table_root.clone());
    // Without one the reason is the cluster's own.
    shown.and_then(|shown| RootId::try_from(shown).ok()).map_or_else(|| root(cluster), Ok)
}

/// C-5: what a pass made of the last of its writes that the server acknowledged.
fn last_write(outcome: &Outcome) -> Cas {
    match outcome {
        Outcome::Applied(_) | Outcome::AppliedEarlier | Outcome::Bound => Cas::Verified,
        Outcome::Waiting(finding, _) if finding.code == ErrorCode::CasConflict => Cas::Conflict,
        Outcome::Waiting(..) | Outcome::Refused(_) | Outcome::Halted => Cas::Unknown,
    }
}

/// Whoever the verdict concerns looks at the record again now: its own operation, and those that wait for the record, are
/// fenced out of a name, or see another inventory.
fn wake(object: &PublicationVerdict, ctx: &Context) {
    let cluster =
        ObjectRef::new(&object.spec.cluster_ref.name).within(&object.namespace().unwrap_or_default());
    if object.spec.inventory_digest.is_some() {
        ctx.shared.wake.cluster(cluster.clone());
    }
    ctx.shared.wake.placements(cluster);
    for publication in ctx.shared.caches.tables().iter().filter(|p| concerns(object, p)) {
        ctx.shared.wake.after_verdict(publication);
    }
}

fn concerns(object: &PublicationVerdict, publication: &ClusterPublication) -> bool {
    let (own, at) = (publication.namespace().unwrap_or_default(), &publication.spec.cluster_ref);
    let here = Some(at.namespace_or(&own)) == object.namespace().as_deref()
        && at.name == object.spec.cluster_ref.name;
    let same = |asked: &Option<String>, own: &String| asked.as_ref().is_none_or(|asked| asked == own);
    here && !publication.is_finished()
        && same(&object.spec.database, &publication.spec.database)
        && same(&object.spec.target, &publication.spec.target)
}

pub(crate) fn project(
    object: &PublicationVerdict,
    outcome: &Outcome,
    warning: Option<&str>,
) -> PublicationVerdictStatus {
    let warning = warning.map(|warning| format!(". Warning: {warning}")).unwrap_or_default();
    let old = object.status.clone().unwrap_or_default();
    let generation = object.metadata.generation;
    let mut c = Conditions::new(&old.conditions, generation, kube_now());
    match outcome {
        Outcome::Applied(stored) => {
            let message =
                format!("the verdict is stored in version {} of the Keeper record{warning}", stored.version);
            c.set(ConditionType::Applied, true, Word::Stored, &message);
        }
        Outcome::AppliedEarlier => {
            let message =
                "the verdict was stored in the Keeper record, which a later operation has since taken";
            c.set(ConditionType::Applied, true, Word::Stored, message);
        }
        Outcome::Bound => {
            let message = format!("the control table is bound to the new set of replicas{warning}");
            c.set(ConditionType::Applied, true, Word::Stored, &message);
        }
        Outcome::Refused(finding) => {
            let message = format!("{} ({})", finding.message, finding.rule);
            c.set(ConditionType::Refused, true, finding.code, &message);
            c.set(ConditionType::Stalled, true, finding.code, &message);
        }
        Outcome::Waiting(finding, _) => {
            let message = format!("{} ({})", finding.message, finding.rule);
            c.set(ConditionType::Applied, false, finding.code, &message);
            // Helm waits for this. The health check for Argo CD would take a true `Reconciling` for a refusal.
            c.set(ConditionType::Ready, false, finding.code, &message);
        }
        Outcome::Halted => {
            let message = "the operator has halted after a failed safety check (C-4)";
            c.set(ConditionType::Applied, false, ErrorCode::InternalInvariant, message);
            c.set(ConditionType::Ready, false, ErrorCode::InternalInvariant, message);
        }
    }
    PublicationVerdictStatus { observed_generation: generation, conditions: c.finish() }
}

#[cfg(test)]
mod tests {
    use super::super::asked::tests::verdict;
    use super::*;
    use serde_json::{Value, json};

    fn publication(change: &Value) -> ClusterPublication {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
            "metadata": {"name": "p", "namespace": "shop"},
            "spec": {
                "clusterRef": {"name": "analytics", "namespace": "platform"}, "database": "shop",
                "target": "orders", "candidate": "orders__pub_1", "rows": {"exact": 1},
            },
        });
        for (path, value) in change.as_object().into_iter().flatten() {
            *object.pointer_mut(path).unwrap() = value.clone();
        }
        serde_json::from_value(object).unwrap()
    }

    // proves: F-2
    #[test]
    fn a_verdict_wakes_those_of_its_slot_and_a_rebound_of_the_cluster_all_of_them() {
        let own = verdict(&json!({}));
        let cluster = verdict(&json!({"database": null, "target": null, "operationId": null}));
        let same = publication(&json!({}));
        let other_target = publication(&json!({"/spec/target": "items", "/spec/candidate": "items__pub_1"}));
        let elsewhere = publication(&json!({"/spec/clusterRef/namespace": "shop"}));
        let mut over = same.clone();
        over.status = Some(serde_json::from_value(json!({"outcome": "Succeeded"})).unwrap());
        assert_eq!(
            [&same, &other_target, &elsewhere, &over].map(|p| (concerns(&own, p), concerns(&cluster, p))),
            [(true, true), (false, true), (false, false), (false, false)]
        );
    }
}
