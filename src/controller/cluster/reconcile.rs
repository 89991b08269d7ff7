//! One reconciliation of a PublicationCluster: probe, facade, status.

use super::Context;
use super::attempts::{Lives, lives};
use super::bootstrap;
use super::context::Remembered;
use super::creation::Creation;
use super::guard::InUse;
use super::loss::{Accepted, Loss};
use crate::api::{
    ClusterPublication, ConditionType, MemberStatus, PublicationCluster, PublicationClusterStatus, Reason,
    Word,
};
use crate::clickhouse::MemberCatalog;
use crate::clickhouse::catalog::probe::{EndpointProbe, ServerProbe, probe};
use crate::cluster_access::credentials::connect;
use crate::cluster_access::examination::{
    among_members, capabilities, inventory_of, reach, was_complete, was_proved,
};
use crate::cluster_access::is_keeper_outage;
use crate::cluster_access::told;
use crate::controller::log;
use crate::environment::kube_now;
use crate::environment::now;
use crate::kubernetes::conditions::{Conditions, cut, is_true};
use crate::kubernetes::room::{Room, fitted};
use crate::kubernetes::writes::{Finalizer, Version, apply_status_over, has_finalizer, set_finalizer};
use futures::TryFutureExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use publication_protocol::admission::read_failures;
use publication_protocol::facade::FacadeMemory;
use publication_protocol::finding::{Finding, Severity};
use publication_protocol::identity::RootId;
use publication_protocol::limits::STALLED_REOBSERVE_MS;
use publication_protocol::ports::Catalog;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

/// How often a cluster that is going is asked whether it is free; the caches know.
const USERS_AGAIN: Duration = Duration::from_secs(2);
/// The same where each look is an examination, because the last one failed.
const EXAMINED_AGAIN_MAX: Duration = Duration::from_secs(10);
/// The longest pause during a Keeper outage. Its end changes the status, which wakes the publications.
const KEEPER_AGAIN_MAX: Duration = Duration::from_secs(5);

/// How often a cluster is examined that publications are bound to otherwise.
const USERS_LOOK: Duration = Duration::from_secs(30);

/// As the schema has them: a server may say anything.
const HOST_BYTES_MAX: usize = 256;
const VERSION_BYTES_MAX: usize = 64;

/// What an examination found, complete or not.
#[derive(Default)]
pub(crate) struct Examined {
    pub(crate) members: Vec<MemberStatus>,
    pub(crate) inventory_digest: Option<String>,
    pub(crate) root: Option<RootId>,
    pub(crate) facade_ready: bool,
    /// The facade is on every member, and bound: from now on its absence is a loss (B-6).
    pub(crate) complete: bool,
    pub(crate) in_use: InUse,
    /// The root was drawn in this examination: nothing was in use under it yet (B-6).
    pub(crate) drawn: bool,
    /// Since when the servers are up.
    pub(crate) lives: Lives,
    /// What `FacadeReady` says beside that it is: of a loss that the platform accepts.
    pub(crate) loss: Option<Accepted>,
}

/// Reconciles one object: probed on change, and again with backoff until it is ready.
pub(crate) async fn reconcile(cluster: Arc<PublicationCluster>, ctx: Arc<Context>) -> kube::Result<Action> {
    let span = log::cluster(&cluster);
    reconciled(cluster, ctx).inspect_err(log::failed).instrument(span).await
}

async fn reconciled(cluster: Arc<PublicationCluster>, ctx: Arc<Context>) -> kube::Result<Action> {
    // B-6 asks whether a publication ever showed a root: an empty cache would say no.
    if !ctx.shared.caches.ready.is_ready() || ctx.shared.caches.written.is_ahead_of(cluster.as_ref()) {
        return Ok(ctx.shared.caches.retry());
    }
    // The cache is behind for longer: what stands may be an earlier failure of ours that it has not shown yet.
    let behind = ctx.shared.caches.written.is_newer_than(cluster.as_ref());
    let version = Version::of(cluster.as_ref(), &ctx.shared.caches.written);
    // One look for all that follows: a witness that comes meanwhile is in use, not given up.
    let publications = ctx.shared.caches.publications.state();
    let in_use = InUse::of(&cluster, &publications);
    if let Some(action) = guarded(&cluster, &ctx, (&in_use, &publications), &version).await? {
        return Ok(action);
    }
    let mut examined = Examined { in_use, ..Examined::default() };
    let result = examine(&cluster, &ctx, &version, &mut examined).await;
    let uid = cluster.uid().unwrap_or_default();
    let mut remembered: Remembered = ctx.remembered.get(&uid);
    let settled = result.is_ok() && !examined.loss.as_ref().is_some_and(Accepted::is_open);
    remembered.memory.attempt = if settled { 0 } else { remembered.memory.attempt.saturating_add(1) };
    let backoff = Duration::from_millis((500_u64 << remembered.memory.attempt.min(7)).min(60_000));
    remembered.examined_ms = Some(now().boot_ms);
    ctx.remembered.set(&uid, remembered);
    let guards = result.is_ok() || !examined.in_use.is_free();
    if guards && cluster.metadata.deletion_timestamp.is_none() && !has_finalizer(cluster.as_ref()) {
        // Before the status says that something can be published on it; what was never ready or in use may go at once.
        set_finalizer(&ctx.shared.client, cluster.as_ref(), Finalizer::Add, &version).await?;
    }
    let new = project(&cluster, &examined, result.as_ref().err());
    if Some(&new) != cluster.status.as_ref() {
        log::settled(result.as_ref().err(), "ready for publications");
        apply_status_over(&ctx.shared.client, cluster.as_ref(), &new, &version).await?;
    }
    Ok(match result {
        Err(_) if examined.in_use.deletion().is_some() => Action::requeue(backoff.min(EXAMINED_AGAIN_MAX)),
        Err(finding) if is_keeper_outage(&finding) => Action::requeue(backoff.min(KEEPER_AGAIN_MAX)),
        Err(_) => Action::requeue(backoff),
        Ok(()) if !settled => Action::requeue(backoff),
        Ok(()) if examined.in_use.deletion().is_some() => Action::requeue(USERS_AGAIN),
        // It ends with the publications that it names, and those are no change of this object.
        Ok(()) if is_true(&new.conditions, ConditionType::RepointingBlocked) => Action::requeue(USERS_LOOK),
        Ok(()) if behind => Action::requeue(USERS_LOOK),
        Ok(()) => Action::await_change(),
    })
}

/// Somebody replaced it without its finalizer, which it had before it was ready: it must be looked at.
pub(crate) fn lost_its_guard(cluster: &PublicationCluster) -> bool {
    let ready = |status: &PublicationClusterStatus| is_true(&status.conditions, ConditionType::Ready);
    cluster.metadata.deletion_timestamp.is_none()
        && !has_finalizer(cluster)
        && cluster.status.as_ref().is_some_and(ready)
}

/// api: held back while unresolved publications use it; what they need of it goes on as before. Some = nothing to examine.
async fn guarded(
    cluster: &PublicationCluster,
    ctx: &Context,
    (in_use, publications): (&InUse, &[Arc<ClusterPublication>]),
    version: &Version,
) -> kube::Result<Option<Action>> {
    let deleted = cluster.metadata.deletion_timestamp.is_some();
    let guarded = has_finalizer(cluster);
    if deleted && (in_use.is_free() || !guarded) {
        if guarded {
            // A witness that the cache shows is counted in `in_use`, or was given up.
            for publication in publications.iter().filter(|p| p.is_of(cluster) && p.holds_slot()) {
                ctx.shared.claims.give_back(&publication.uid().unwrap_or_default());
            }
            let there = || ctx.shared.caches.publications.state().iter().filter_map(|p| p.uid()).collect();
            ctx.shared.claims.keep(there);
            if !ctx.shared.claims.let_go(&cluster.uid().unwrap_or_default()) {
                return Ok(Some(Action::requeue(USERS_AGAIN)));
            }
            set_finalizer(&ctx.shared.client, cluster, Finalizer::Remove, version).await?;
        }
        ctx.remembered.remove(&cluster.uid().unwrap_or_default());
        return Ok(Some(Action::await_change()));
    }
    // While it is held back the caches alone are looked at, as long as they say the same; but the publications that hold it
    // need its facade, which only an examination puts back.
    let examined_ms = ctx.remembered.get(&cluster.uid().unwrap_or_default()).examined_ms;
    let stands = |text: &String| is_shown(cluster, text) && is_fresh(examined_ms, now().boot_ms);
    Ok(in_use.deletion().filter(stands).map(|_| Action::requeue(USERS_AGAIN)))
}

/// Whether an examination by this process still stands for what it saw.
fn is_fresh(examined_ms: Option<u64>, now_ms: u64) -> bool {
    examined_ms.is_some_and(|at| now_ms.saturating_sub(at) < STALLED_REOBSERVE_MS)
}

fn is_shown(cluster: &PublicationCluster, deletion: &str) -> bool {
    let status = cluster.status.clone().unwrap_or_default();
    let shown = status.conditions.iter().find(|c| c.type_ == ConditionType::DeletionBlocked.as_str());
    status.observed_generation == cluster.metadata.generation
        && is_true(&status.conditions, ConditionType::Ready)
        && shown.is_some_and(|c| c.message == deletion)
}

/// B-1..B-6 as far as a cluster alone can show them.
async fn examine(
    cluster: &PublicationCluster,
    ctx: &Context,
    version: &Version,
    examined: &mut Examined,
) -> Result<(), Finding> {
    let known = cluster.status.as_ref().and_then(|s| s.facade_root.clone());
    examined.root = known.and_then(|root| RootId::try_from(root).ok());
    let connection = Arc::new(connect(&ctx.shared.client, cluster).await?);
    let asked = now();
    let probes = probe(&connection).await;
    examined.members = members(&probes);
    let servers = answered(&probes)?;
    examined.lives = lives(&servers, asked.boot_ms, now().boot_ms);
    let direct = inventory_of(cluster, &servers)?;
    let through = MemberCatalog::new(Arc::clone(&connection)).members(&reach(cluster)).await;
    among_members(cluster, &direct, &through)?;
    examined.inventory_digest = Some(direct.digest().to_string());
    if let Some(finding) = capabilities(cluster, &servers).into_iter().next() {
        return Err(finding);
    }
    let memory = FacadeMemory { root: examined.root, was_ready: was_ready(cluster, ctx, examined.root) };
    let known = (cluster, version);
    let root = bootstrap::facade(ctx, known, &connection, &direct, &servers, memory, examined).await?;
    examined.root = Some(root);
    let loss = Loss { ctx, cluster, connection: &connection, inventory: &direct };
    examined.loss = loss.end_lost(root).await;
    let given_up = cluster.spec.accept_authority_loss == root.to_string()
        && !examined.loss.as_ref().is_some_and(Accepted::is_open);
    let fresh = !memory.was_ready || examined.drawn;
    bootstrap::binding(ctx, &connection, &direct, root, fresh || given_up).await?;
    examined.complete = true;
    // B-4: once for each object. What is in flight already needs the facade more than the proof.
    let shown = cluster.status.as_ref().is_some_and(was_proved) || !examined.in_use.is_free();
    if !shown {
        let lives = &examined.lives;
        Creation { ctx, cluster, connection: &connection, inventory: &direct, lives, root }.shown().await?;
    }
    examined.facade_ready = true;
    Ok(())
}

fn answered(probes: &[EndpointProbe]) -> Result<Vec<ServerProbe>, Finding> {
    let failed = |probe: &EndpointProbe| Some((probe.label.clone(), probe.answer.as_ref().err().copied()?));
    let failures: Vec<_> = probes.iter().filter_map(failed).collect();
    match read_failures(&failures) {
        Some(finding) => Err(finding),
        None => Ok(probes.iter().filter_map(|probe| probe.answer.clone().ok()).collect()),
    }
}

/// B-6 (m): the root was in use, by this object's own word or by a publication's. One that was drawn since, because the
/// loss of another was accepted, was shown by none.
fn was_ready(cluster: &PublicationCluster, ctx: &Context, root: Option<RootId>) -> bool {
    let shown = |o: &Arc<ClusterPublication>| {
        o.is_of(cluster) && o.witnessed_root().is_some_and(|shown| root.is_none_or(|root| root == shown))
    };
    cluster.status.as_ref().is_some_and(was_complete)
        || ctx.shared.caches.publications.state().iter().any(shown)
}

fn members(probes: &[EndpointProbe]) -> Vec<MemberStatus> {
    let mut members: Vec<MemberStatus> = probes
        .iter()
        .map(|probe| match &probe.answer {
            Ok(server) => {
                let own = server.view.iter().find(|row| row.is_local);
                MemberStatus {
                    replica: own.map_or(0, |row| row.replica.into()),
                    host: cut(own.map_or(probe.label.as_str(), |row| &row.host), HOST_BYTES_MAX),
                    port: own.map_or_else(|| server.tcp_port.into(), |row| row.port.into()),
                    server_uuid: Some(server.server_uuid.to_string()),
                    server_version: Some(cut(&server.version, VERSION_BYTES_MAX)),
                    reachable: true,
                }
            }
            Err(_) => {
                let (host, port) = probe.label.rsplit_once(':').unwrap_or((&probe.label, "0"));
                MemberStatus {
                    host: host.to_owned(),
                    port: port.parse().unwrap_or(0),
                    reachable: false,
                    ..MemberStatus::default()
                }
            }
        })
        .collect();
    members.sort_by(|a, b| (a.replica, &a.host, a.port).cmp(&(b.replica, &b.host, b.port)));
    members
}

/// Whether it is ready; what stands against it with its rule, and whether that may pass by itself: publications that wait
/// for the cluster say and do the same.
fn against(c: &mut Conditions<'_>, finding: Option<&Finding>, room: Room) {
    let Some(finding) = finding else { return c.set(ConditionType::Ready, true, Word::Admitted, "") };
    let suffix = told::suffix(finding);
    let message = format!("{}{suffix}", cut(&finding.message, room.condition - suffix.len()));
    let kind = match finding.severity {
        Severity::Block => ConditionType::Stalled,
        Severity::Wait | Severity::Warn => ConditionType::Reconciling,
    };
    c.set(ConditionType::Ready, false, finding.code, &message);
    c.set(kind, true, finding.code, &message);
}

/// The whole new status in 32 KiB, a pure function of (old, examined, finding, now).
pub(crate) fn project(
    cluster: &PublicationCluster,
    examined: &Examined,
    finding: Option<&Finding>,
) -> PublicationClusterStatus {
    let now = kube_now();
    fitted(|room| projected(cluster, examined, finding, &now, room))
}

fn projected(
    cluster: &PublicationCluster,
    examined: &Examined,
    finding: Option<&Finding>,
    now: &Time,
    room: Room,
) -> PublicationClusterStatus {
    let old = cluster.status.clone().unwrap_or_default();
    let mut c =
        Conditions::new(&old.conditions, cluster.metadata.generation, now.clone()).within(room.condition);
    let (reason, message): (Reason, &str) =
        finding.map_or((Word::Admitted.into(), ""), |f| (f.code.into(), f.message.as_str()));
    against(&mut c, finding, room);
    let (complete, proved) = (was_complete(&old), was_proved(&old));
    if examined.facade_ready {
        const AGREED: &str = "identical on every member";
        let (reason, message) = examined
            .loss
            .as_ref()
            .map_or((Word::Agreed, AGREED.to_owned()), |loss| (loss.reason(), format!("{AGREED}; {loss}")));
        c.set(ConditionType::FacadeReady, true, reason, &message);
    } else if !examined.complete && (!complete || examined.drawn) {
        // Kept until the facade was complete once: it tells an unfinished bootstrap from a lost authority (B-6).
        c.set(ConditionType::FacadeReady, false, Word::Bootstrapping, message);
    } else if examined.complete
        || finding.is_some_and(|f| matches!(f.rule, "B-5" | "B-6") && !is_keeper_outage(f))
    {
        // Kept likewise until the queue was shown to work (B-4).
        let reason = if proved { reason } else { Word::Unproven.into() };
        c.set(ConditionType::FacadeReady, false, reason, message);
    } else {
        // Nothing new is known of the facade, and publications that are under way must find their root.
        c.keep(ConditionType::FacadeReady);
    }
    examined.in_use.show(&mut c, examined.inventory_digest.as_deref());
    if cluster.spec.suspend {
        c.set(ConditionType::Suspended, true, Word::SpecSuspend, "nothing new is dispatched");
    }
    let mut members = if examined.members.is_empty() { old.members } else { examined.members.clone() };
    for member in &mut members {
        member.host = cut(&member.host, room.host);
    }
    PublicationClusterStatus {
        observed_generation: cluster.metadata.generation,
        facade_root: examined.root.map(|root| root.to_string()).or(old.facade_root),
        members,
        inventory_digest: examined.inventory_digest.clone().or(old.inventory_digest),
        conditions: c.finish(),
    }
}

#[cfg(test)]
#[path = "reconcile_tests.rs"]
mod tests;
