//! One reconcile of a TableRebuild: resolve, run the protocol's pass, and report.

use super::report::Reporter;
use super::{Context, dictionaries, ended, leftovers, orphan};
use crate::api::tracking::{is_hook, is_tracked};
use crate::api::{ClusterPublication, ConditionType, Outcome, REBUILD_FINALIZER, TableRebuild};
use crate::clickhouse::rebuild::Servers;
use crate::cluster_access::credentials::{Asker, connect};
use crate::cluster_access::{no_cluster, rebuild};
use crate::controller::log;
use crate::controller::prune::mentions::mark_pruned;
use crate::controller::shared::Wakeups;
use crate::kubernetes::finalizer::{Finalizer, Guarded, has_finalizer, set_finalizer};
use crate::kubernetes::refused::refusal;
use crate::kubernetes::result;
use crate::kubernetes::writes::{MANAGER, Version, strict_post};
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use kube::{Resource, ResourceExt};
use publication_protocol::driver::rebuild::{Memory, Readiness, Report, View, Wish, pass};
use publication_protocol::record::rebuild::Stage;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;

const UNRESOLVED_MS: u64 = 2_000;
/// A stopping operator tries so many more passes to end its pause. Then the switch needs the next leader.
const PASSES_AFTER_STOP: u32 = 4;

impl Guarded for TableRebuild {
    const FINALIZER: &'static str = REBUILD_FINALIZER;
}

pub(super) async fn reconcile(object: Arc<TableRebuild>, ctx: Arc<Context>) -> kube::Result<Action> {
    let span = tracing::error_span!(parent: None, "rebuild", namespace = object.namespace(), object = object.name_any());
    let done = reconciled(&object, &ctx).instrument(span).await;
    let is_gone =
        ctx.rebuilds.get(&ObjectRef::from_obj(object.as_ref())).is_none_or(|now| now.uid() != object.uid());
    if is_gone {
        forget(&object, &ctx);
    }
    done.inspect_err(log::failed)
}

async fn reconciled(object: &TableRebuild, ctx: &Context) -> kube::Result<Action> {
    let (shared, uid) = (&ctx.shared, object.uid().unwrap_or_default());
    // A rebuild that is woken as it ends must not run again on the cache's older object.
    if !shared.caches.ready.is_ready() || shared.stop.is_set() || shared.caches.written.is_ahead_of(object) {
        return Ok(shared.caches.retry());
    }
    if result::restore(&shared.client, object, &shared.caches.written).await? {
        return Ok(shared.caches.retry());
    }
    let reporter = Reporter::new(object, ctx);
    // The settings of a restored rebuild that had ended are another object's to restore.
    if reporter.has_ended() && (!has_finalizer(object) || result::has_result(object)) {
        return after_the_end(object, ctx, &reporter).await;
    }
    if !has_finalizer(object) {
        return begin(object, ctx, &reporter).await.map(|()| Action::await_change());
    }
    let mut memory = ctx.memory.remove(&uid);
    let mut passes_after_stop = 0;
    // A pause is followed to its end even if somebody removes the object by force.
    let report = loop {
        if ctx.is_over.get(&uid) {
            break Report::Over;
        }
        let report = run(object, ctx, &reporter, &mut memory)
            .await
            .unwrap_or_else(|why| Report::Again(UNRESOLVED_MS, Some(why)));
        passes_after_stop += u32::from(shared.stop.is_set());
        let goes_on = memory.view.record.as_ref().is_some_and(|record| match passes_after_stop {
            0 => record.stage.may_pause(),
            1..=PASSES_AFTER_STOP => record.paused_ms.is_some(),
            _ => false,
        });
        match &report {
            Report::Again(ms, _) if goes_on => {
                let _ = futures::join!(
                    reporter.show(&memory.view, &report),
                    tokio::time::sleep(Duration::from_millis(*ms))
                );
            }
            _ => break report,
        }
    };
    let view = memory.view.clone();
    ctx.memory.set(&uid, memory);
    ctx.is_over.set(&uid, report == Report::Over);
    let report = dictionaries::awaited(object, ctx, &view, &report).unwrap_or(report);
    if report == Report::Halted {
        shared.halt();
    }
    // An old table that has expired during its audit was kept until now (Y-8).
    if report == Report::Over && !object.spec.suspend {
        let target = (object.spec.database.clone(), object.spec.table().clone());
        shared.agenda.look_after(rebuild::cluster_of(object), target, 0);
    }
    let no_cluster = shared.caches.clusters.get(&rebuild::cluster_of(object)).is_none();
    let goes_on =
        matches!(report, Report::Again(..)) && !(no_cluster && object.metadata.deletion_timestamp.is_some());
    let created = if goes_on { ensure_publication(object, ctx, &view).await } else { Ok(()) };
    let refused = created.as_ref().err().and_then(|error| refusal("its ClusterPublication", error));
    reporter.show(&view, &refused.map_or_else(|| report.clone(), |why| Report::Again(0, Some(why)))).await?;
    match report {
        Report::Again(ms, _) if goes_on => created.map(|()| Action::requeue(Duration::from_millis(ms))),
        Report::Halted => Ok(Action::await_change()),
        _ => {
            let api: kube::Api<TableRebuild> =
                kube::Api::namespaced(shared.client.clone(), &object.namespace().unwrap_or_default());
            let mut action = Action::await_change();
            if let Some(latest) = api.get_opt(&object.name_any()).await?.filter(|it| it.uid() == object.uid())
            {
                if no_cluster {
                    leftovers::announce(&ctx.recorder, &latest).await;
                }
                action = ended::let_go(&latest, ctx).await?;
            }
            forget(object, ctx);
            Ok(action)
        }
    }
}

/// Adds the finalizer, or shows why the API server refuses that.
async fn begin(object: &TableRebuild, ctx: &Context, reporter: &Reporter<'_>) -> kube::Result<()> {
    if object.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let version = Version::of(object, &ctx.shared.caches.written);
    let added = set_finalizer(&ctx.shared.client, object, Finalizer::Begin, &version).await;
    if let Some(why) = added.as_ref().err().and_then(|error| refusal("the finalizer", error)) {
        reporter.show(&View::default(), &Report::Again(0, Some(why))).await?;
    }
    added
}

/// Some fields of the spec can still change. Whoever waits for the object must then see that its final status stands.
async fn after_the_end(
    object: &TableRebuild,
    ctx: &Context,
    reporter: &Reporter<'_>,
) -> kube::Result<Action> {
    if object.status.as_ref().is_some_and(|it| it.observed_generation != object.metadata.generation) {
        reporter.show(&View::default(), &Report::Over).await?;
        forget(object, ctx);
        return Ok(ctx.shared.caches.retry());
    }
    ended::let_go(object, ctx).await
}

fn forget(object: &TableRebuild, ctx: &Context) {
    let uid = object.uid().unwrap_or_default();
    ctx.memory.remove(&uid);
    ctx.announced.remove(&uid);
    ctx.is_over.remove(&uid);
    ctx.rivals.remove(&uid);
    ctx.shared.metrics.rebuild_progress.show(&object.metadata, None);
    ctx.shared.metrics.rebuilds.changed(ctx.shown.remove(&uid).as_ref(), None);
}

/// One pass. It fails if no server can be asked.
async fn run(
    object: &TableRebuild,
    ctx: &Context,
    reporter: &Reporter<'_>,
    memory: &mut Memory,
) -> Result<Report, Finding> {
    let (shared, reference) = (&ctx.shared, rebuild::cluster_of(object));
    let namespace = reference.namespace.as_deref().unwrap_or_default();
    let is_over = reporter.has_ended() || object.metadata.deletion_timestamp.is_some();
    shared.scope.covers(namespace, &reference.name)?;
    let cluster =
        shared.caches.clusters.get(&reference).ok_or_else(|| no_cluster(namespace, &reference.name))?;
    let mut request = match rebuild::request(object, &cluster, &shared.kube_uid) {
        // With invalid names, or without a control table, it cannot have begun.
        Err(_) if is_over => return Ok(Report::Over),
        request => request?,
    };
    let may_be_recreated = (is_tracked(object) && !is_hook(object)) || result::is_restored(object);
    request.recreated_as = may_be_recreated.then(|| rebuild::digest(object));
    let publication = ObjectRef::new(&request.publication).within(&request.owner.namespace);
    request.readiness = readiness(shared.caches.publications.get(&publication).as_deref());
    // By itself, a publication that its preflight has blocked looks again only after minutes, while the copy has to keep up.
    // So does one that waits for the copy, and the pass that ended the copy may have lost the answer to its write.
    let is_due = match &request.readiness {
        Readiness::Objects(why) => {
            (why.is_about(Rule::B9) || why.is_about(Rule::B12)) && why.severity == Severity::Block
        }
        Readiness::Admissible => memory.view.record.as_ref().is_some_and(|it| it.stage == Stage::Proved),
        Readiness::Ready | Readiness::Failed(_) => false,
    };
    if is_due {
        shared.wake.publication_named(publication.clone());
    }

    let now = || ctx.rebuilds.get(&ObjectRef::from_obj(object)).filter(|now| now.uid() == object.uid());
    let is_suspended = || shared.caches.clusters.get(&reference).is_none_or(|cluster| cluster.spec.suspend);
    let is_interrupted = || {
        shared.stop.is_set()
            || is_suspended()
            || now().is_none_or(|now| now.metadata.generation != object.metadata.generation)
    };
    let announce = |view: &View| {
        if reporter.note(view) {
            shared.wake.publication_named(publication.clone());
        }
    };
    let shows_the_pause = || reporter.shows_the_pause();
    let mut servers = Servers::new(Arc::new(connect(&shared.client, &cluster).await?.for_a_pass()));
    servers.published = Some(shared.wake.switching.subscribe().into());
    servers.announce = &announce;
    servers.shows_the_pause = &shows_the_pause;
    servers.is_interrupted = &is_interrupted;
    let permitted =
        rebuild::permit((&shared.client, Asker::Operator), (object, &cluster), &mut request, &mut servers)
            .await;
    memory.view.workload.clone_from(&request.workload);
    let held = permitted.err().or_else(|| dictionaries::earlier_rebuild(object, ctx)).or_else(|| {
        is_suspended()
            .then(|| Rule::Y7.waits(ErrorCode::ReferenceDenied, "the PublicationCluster is suspended"))
    });
    request.wish = match (is_over, &held, object.spec.suspend) {
        (true, ..) => Wish::Cancel,
        (false, Some(_), _) => Wish::Lift,
        (false, None, true) => Wish::Suspend,
        (false, None, false) => Wish::Run,
    };
    reporter.note(&memory.view);
    // A statement may run for hours. Without its answer, the next pass decides from the data.
    let is_called_off = || {
        shared.stop.is_set()
            || (!is_over && now().is_none_or(|now| now.metadata.deletion_timestamp.is_some()))
    };
    let report =
        reporter.during((&servers, &request.names), is_called_off, pass(&servers, &request, memory)).await;
    if std::mem::take(&mut memory.view.has_dropped_candidate) {
        mark_pruned(shared, &cluster, &request.names).await;
    }
    Ok(match report {
        Some(Report::Again(ms, why)) => Report::Again(ms, why.or(held)),
        Some(Report::Taken(other)) if orphan::is_gone(shared, &other.owner).await == Some(true) => {
            let cancel = rebuild::from_record(&other, request.root, Wish::Cancel);
            match pass(&servers, &cancel, &mut Memory::default()).await {
                Report::Again(ms, why) => Report::Again(ms, why),
                _ => Report::Again(0, None),
            }
        }
        Some(Report::Taken(other)) if other.owner.kube_uid != shared.kube_uid => {
            orphan::held_elsewhere(&request, &other)
        }
        // The other one may yet end without a copy.
        Some(Report::Taken(other)) if !other.has_begun() => {
            let (namespace, name) = (&other.owner.namespace, &other.owner.name);
            let message =
                format!("waiting for TableRebuild {namespace}/{name} of this table to start or to end");
            Report::Again(UNRESOLVED_MS, Some(Rule::Y3.waits(ErrorCode::AuthorityConflict, message)))
        }
        Some(report) => report,
        None => Report::Again(0, None),
    })
}

/// Starts a pass of the rebuild as soon as the cache shows that its publication waits for it, or has ended.
pub(in crate::controller) fn wake_if_awaited(publication: &ClusterPublication, wake: &Wakeups) {
    if let Some(rebuild) = &publication.spec.rebuild
        && (publication.is_finished()
            || matches!(readiness(Some(publication)), Readiness::Admissible | Readiness::Ready))
    {
        wake.rebuild(ObjectRef::new(&rebuild.name).within(&publication.namespace().unwrap_or_default()));
    }
}

pub(super) fn readiness(publication: Option<&ClusterPublication>) -> Readiness {
    let Some(status) = publication.and_then(|it| it.status.as_ref()) else {
        return Readiness::of(None, None);
    };
    let ready = status.conditions.iter().find(|it| it.type_ == ConditionType::Ready.as_str());
    let error = status.error.as_ref().and_then(|error| {
        let code = ErrorCode::ALL.iter().copied().find(|code| code.as_str() == error.code)?;
        let rule: Rule = error.rule.as_ref()?.parse().ok()?;
        let severity = if status.outcome.is_some() { Severity::Block } else { Severity::Wait };
        Some(Finding::new(severity, code, rule.id(), ready.map_or(&error.message, |it| &it.message)))
    });
    match error {
        Some(why)
            if status.outcome == Some(Outcome::Failed)
                && !publication.is_some_and(ClusterPublication::is_deleted) =>
        {
            Readiness::Failed(why)
        }
        error => Readiness::of(status.cause.as_ref().and_then(|cause| cause.parse().ok()), error),
    }
}

/// Creates the publication as soon as the record names it, and again if somebody has deleted it.
async fn ensure_publication(object: &TableRebuild, ctx: &Context, view: &View) -> kube::Result<()> {
    let (shared, publication) = (&ctx.shared, rebuild::publication(object));
    let is_open = view
        .record
        .as_ref()
        .is_some_and(|it| it.has_begun() && it.ending.is_none() && it.stage != Stage::Ended);
    if !is_open || shared.caches.publications.get(&ObjectRef::from_obj(&publication)).is_some() {
        return Ok(());
    }
    // The publication of an earlier rebuild holds this one up until it has seen that its rebuild is over.
    for other in shared.caches.publications.state() {
        if other.is_rebuilding() && other.has_target_of(&publication) {
            shared.wake.publication(&other);
        }
    }
    let path = ClusterPublication::url_path(&(), publication.namespace().as_deref());
    let body = serde_json::to_value(&publication).map_err(kube::Error::SerdeError)?;
    let post =
        strict_post(&path, &format!("&fieldManager={MANAGER}"), &body).map_err(kube::Error::HttpError)?;
    match shared.client.request::<serde_json::Value>(post).await {
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        created => created.map(drop),
    }
}
