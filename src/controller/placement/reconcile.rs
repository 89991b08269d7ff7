//! One reconcile of a TablePlacement: a pass of the driver, between the writes of its finalizer.

use super::{Context, cluster_of, status};
use crate::api::{PublicationCluster, RECLAIM_ANNOTATION, TRANSITION_FINALIZER, TablePlacement};
use crate::clickhouse::{Authority, DistributedDdl, ReplicaCatalog};
use crate::cluster_access::credentials::connect;
use crate::cluster_access::no_cluster;
use crate::cluster_access::placement::request;
use crate::controller::log;
use crate::environment::{System, kube_now, now};
use crate::kubernetes::refused::refusal;
use crate::kubernetes::writes::write_status;
use crate::telemetry::metered::{Cas, Metered};
use futures::TryFutureExt;
use kube::api::{Patch, PatchParams};
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use kube::{Api, ResourceExt};
use publication_protocol::driver::placement::{self, Outcome, Ports, Remembered, State};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

pub(super) async fn reconcile(object: Arc<TablePlacement>, ctx: Arc<Context>) -> kube::Result<Action> {
    let (namespace, name) = (object.namespace(), object.name_any());
    let span = tracing::error_span!(parent: None, "placement", namespace, object = name);
    reconciled(&object, &ctx).inspect_err(log::failed).instrument(span).await
}

async fn reconciled(object: &TablePlacement, ctx: &Context) -> kube::Result<Action> {
    let (shared, caches) = (&ctx.shared, &ctx.shared.caches);
    if !caches.ready.is_ready() || caches.written.is_ahead_of(object) {
        return Ok(caches.retry());
    }
    let deleted = object.metadata.deletion_timestamp.is_some();
    if deleted && !object.is_held() {
        return Ok(Action::await_change());
    }
    let mut outcome = pass(object, ctx, object.is_held()).await;
    let mut latest = object.clone();
    // Without its object nobody would end the transition, and publications would wait for ever.
    if !object.is_held() && (outcome.state == State::WouldOpen || outcome.open == Some(true)) {
        latest = match patch(ctx, &latest, true, false).await {
            Ok(latest) => latest,
            Err(error) => {
                if let Some(why) = refusal("the finalizer", &error) {
                    let outcome = Outcome::unstarted(why, &mut Remembered::default());
                    write_status(
                        &shared.client,
                        object,
                        &status::project(object, &outcome, kube_now()),
                        None,
                    )
                    .await?;
                }
                return Err(error);
            }
        };
        outcome = pass(object, ctx, true).await;
    }
    if outcome.state == State::Halted {
        shared.halt();
    }
    let no_cluster = caches.clusters.get(&cluster_of(object)).is_none();
    if deleted && (outcome.open == Some(false) || no_cluster) {
        ctx.remembered.remove(&object.uid().unwrap_or_default());
        return patch(ctx, &latest, false, false).await.map(|_| Action::await_change());
    }
    if outcome.state == State::Held && is_outdated(object, ctx) {
        return Ok(caches.retry());
    }
    let new = status::project(object, &outcome, kube_now());
    if object.status.as_ref() != Some(&new) {
        let said =
            |status: &crate::api::TablePlacementStatus| (status.conditions.clone(), status.holders.clone());
        if object.status.as_ref().map(said) != Some(said(&new)) {
            log::settled(outcome.findings.first(), &status::summary(&outcome));
        }
        latest = write_status(&shared.client, object, &new, None).await?;
        caches.written.note(&latest);
    }
    let asked = |object: &TablePlacement| object.annotations().get(RECLAIM_ANNOTATION).cloned();
    let reclaimed = outcome.state == State::Settled && new.surplus.is_empty();
    let answered = reclaimed && asked(object).is_some() && asked(object) == asked(&latest);
    let held = latest.is_held() && outcome.open != Some(false);
    if answered || held != latest.is_held() {
        patch(ctx, &latest, held, answered).await?;
    }
    Ok(Action::requeue(Duration::from_millis(outcome.requeue_ms)))
}

/// Sets our finalizer, and removes a reclaim request that is `answered`. A list of finalizers is replaced as a whole, so this
/// writes only over the version that it was given.
async fn patch(
    ctx: &Context,
    object: &TablePlacement,
    held: bool,
    answered: bool,
) -> kube::Result<TablePlacement> {
    let others = object.finalizers().iter().map(String::as_str).filter(|it| *it != TRANSITION_FINALIZER);
    let finalizers: Vec<&str> = others.chain(held.then_some(TRANSITION_FINALIZER)).collect();
    let mut metadata = json!({"finalizers": finalizers, "resourceVersion": object.resource_version()});
    if answered {
        metadata["annotations"] = json!({RECLAIM_ANNOTATION: null});
    }
    let api: Api<TablePlacement> =
        Api::namespaced(ctx.shared.client.clone(), &object.namespace().unwrap_or_default());
    let patch = Patch::Merge(json!({ "metadata": metadata }));
    let written = api.patch(&object.name_any(), &PatchParams::default(), &patch).await?;
    ctx.shared.caches.written.note(&written);
    Ok(written)
}

/// Whether the object asks for something else by now.
fn is_outdated(object: &TablePlacement, ctx: &Context) -> bool {
    let asks =
        |it: &TablePlacement| (it.reclaim_request(), it.reclaims(), it.metadata.deletion_timestamp.is_some());
    ctx.placements.get(&ObjectRef::from_obj(object)).is_none_or(|now| asks(&now) != asks(object))
}

async fn pass(object: &TablePlacement, ctx: &Context, may_open: bool) -> Outcome {
    let uid = object.uid().unwrap_or_default();
    let mut remembered = ctx.remembered.remove(&uid);
    let outcome = match driven(object, ctx, may_open, &mut remembered).await {
        Ok(outcome) => outcome,
        Err(finding) => Outcome::unstarted(finding, &mut remembered),
    };
    // A settled object may be deleted without another reconcile.
    if outcome.state != State::Settled || !outcome.findings.is_empty() {
        ctx.remembered.set(&uid, remembered);
    }
    outcome
}

async fn driven(
    object: &TablePlacement,
    ctx: &Context,
    may_open: bool,
    remembered: &mut Remembered,
) -> Result<Outcome, Finding> {
    let (shared, reference) = (&ctx.shared, cluster_of(object));
    let missing = || no_cluster(&object.namespace().unwrap_or_default(), &reference.name);
    let cluster = shared.caches.clusters.get(&reference).ok_or_else(missing)?;
    if object.metadata.deletion_timestamp.is_none() {
        is_first(object, &cluster, ctx)?;
        let (spec, publications) = (&object.spec, shared.caches.publications.state());
        let mut rebuilds = publications.iter().filter(|it| it.is_rebuilding() && it.is_of(&cluster));
        if rebuilds.any(|it| (&it.spec.database, &it.spec.target) == (&spec.database, &spec.table)) {
            return Err(
                Rule::Y3.waits(ErrorCode::AuthorityConflict, "waiting for the end of the table's rebuild")
            );
        }
    }
    let mut request = request(object, &cluster, &shared.kube_uid)?;
    request.may_open = may_open;
    let connection = Arc::new(connect(&shared.client, &cluster).await?);
    let control = Metered::new(Authority::new(Arc::clone(&connection)), &shared.metrics);
    let ports = Ports {
        control: &control,
        catalog: &ReplicaCatalog::new(Arc::clone(&connection)),
        ddl: &Metered::new(DistributedDdl::new(connection, Arc::new(now)), &shared.metrics),
        environment: &System,
    };
    let suspended = || shared.caches.clusters.get(&reference).is_none_or(|cluster| cluster.spec.suspend);
    let stopping = || shared.stop.is_set() || suspended() || is_outdated(object, ctx);
    let outcome = placement::pass(&request, remembered, &ports, stopping).await;

    let conflict = outcome.findings.iter().any(|finding| finding.code == ErrorCode::CasConflict);
    control.judge(|writes| match writes == outcome.writes {
        true => Cas::Verified,
        false if conflict => Cas::Conflict,
        false => Cas::Unknown,
    });
    if outcome.writes > 0 && outcome.open == Some(false) {
        wake_others(object, &cluster, ctx);
    }
    Ok(outcome)
}

/// V-1: of two objects for one table the older counts. Two PublicationClusters with one control table are one cluster.
fn is_first(object: &TablePlacement, cluster: &PublicationCluster, ctx: &Context) -> Result<(), Finding> {
    let root = |cluster: &PublicationCluster| {
        cluster.status.as_ref().and_then(|status| status.control_table_root.clone())
    };
    let is_rival = |other: &TablePlacement| {
        let its = || ctx.shared.caches.clusters.get(&cluster_of(other)).and_then(|its| root(&its));
        (&other.spec.database, &other.spec.table) == (&object.spec.database, &object.spec.table)
            && (cluster_of(other) == cluster_of(object)
                || its().is_some_and(|its| Some(its) == root(cluster)))
    };
    let all = ctx.placements.state();
    match all.iter().filter(|other| is_rival(other)).min_by_key(|other| other.rank()) {
        Some(first) if first.uid() != object.uid() => {
            let (namespace, name) = (first.namespace().unwrap_or_default(), first.name_any());
            let message = format!(
                "table: TablePlacement {namespace}/{name} already places it; edit that object and delete this one"
            );
            Err(Rule::V1.blocks(ErrorCode::SpecInvalid, message))
        }
        _ => Ok(()),
    }
}

/// The record is free again for the publications and the expiry that have waited for it.
fn wake_others(object: &TablePlacement, cluster: &PublicationCluster, ctx: &Context) {
    let target = (object.spec.database.clone(), object.spec.table.clone());
    let publications = ctx.shared.caches.tables();
    let waiting = publications.iter().filter(|p| p.is_of(cluster) && !p.is_finished());
    waiting
        .filter(|p| (&p.spec.database, &p.spec.target) == (&target.0, &target.1))
        .for_each(|p| ctx.shared.wake.publication(p));
    ctx.shared.agenda.look_at(cluster_of(object), target, 0, false);
}
