//! Answers one request: lists the candidates, or has the pinned ones dropped one after the other.

use super::mentions::mark_pruned;
use super::site::Site;
use crate::api::{
    PRUNE_REASON_BYTES_MAX, PRUNE_TABLES_MAX, PinnedTable, PruneState, PrunedTable, PublicationPrune,
    PublicationPruneStatus,
};
use crate::controller::log;
use crate::controller::shared::Shared;
use crate::environment::kube_now;
use crate::kubernetes::conditions::cut;
use crate::kubernetes::result;
use crate::kubernetes::writes::write_status;
use kube::ResourceExt;
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::admission::leftover::Leftover;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a request waits without progress, for a record that is held or for a move to end.
const PATIENCE: Duration = Duration::from_secs(60);
/// A pause doubles between these.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

pub(in crate::controller) async fn reconcile(
    request: Arc<PublicationPrune>,
    shared: Arc<Shared>,
) -> kube::Result<Action> {
    if let Some(status) = request.status.as_ref().filter(|status| status.completion_time.is_some()) {
        return result::keep(&shared.client, request.as_ref(), status).await.map(|()| Action::await_change());
    }
    if !shared.caches.ready.is_ready() {
        return Ok(shared.caches.retry());
    }
    match answer(&request, &shared).await {
        // Whoever asked has deleted it, which calls off the tables that are left.
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(Action::await_change()),
        done => done.inspect_err(log::failed).map(|()| Action::await_change()),
    }
}

async fn answer(request: &PublicationPrune, shared: &Shared) -> kube::Result<()> {
    if result::restore(&shared.client, request, &shared.caches.written).await? {
        return Ok(());
    }
    let mut status = request.status.clone().unwrap_or_default();
    status.start_time.get_or_insert_with(kube_now);
    write_status(&shared.client, request, &status, None).await?;
    if request.spec.drop.is_empty() {
        status.error = list(request, shared, &mut status).await.err().map(|why| reason(&why));
    }
    let mut until = Instant::now() + PATIENCE;
    for pinned in request.spec.drop.iter().skip(status.tables.len()) {
        let table = prune(request, shared, pinned, until).await;
        if table.state == PruneState::Dropped {
            until = Instant::now() + PATIENCE;
        }
        status.tables.push(table);
        write_status(&shared.client, request, &status, None).await?;
    }
    status.completion_time = Some(kube_now());
    write_status(&shared.client, request, &status, None).await?;
    result::keep(&shared.client, request, &status).await
}

async fn list(
    request: &PublicationPrune,
    shared: &Shared,
    status: &mut PublicationPruneStatus,
) -> Result<(), Finding> {
    let site = Site::read(shared, request).await?;
    let (pruner, mut tables) = (site.pruner(shared, request), Vec::new());
    // Tables that are kept must not crowd the others out of the answer.
    let mut unused = 0;
    for table in &site.tables {
        if unused == PRUNE_TABLES_MAX {
            break;
        }
        let why = pruner.examine(table, &site.mentions).await.err();
        unused += usize::from(why.is_none());
        let state = if why.is_none() { PruneState::Unused } else { PruneState::Kept };
        tables.push(shown(table, state, why.as_ref().map(reason)));
    }
    tables.sort_by_key(|table| table.state != PruneState::Unused);
    tables.truncate(PRUNE_TABLES_MAX);
    status.omitted = i64::try_from(site.tables.len() - tables.len()).ok().filter(|more| *more > 0);
    status.tables = tables;
    Ok(())
}

/// Tries again while the obstacle may pass by itself.
async fn prune(
    request: &PublicationPrune,
    shared: &Shared,
    pinned: &PinnedTable,
    until: Instant,
) -> PrunedTable {
    let mut pause = PAUSE.0;
    loop {
        match attempt(request, shared, pinned).await {
            Ok(table) => return table,
            Err(why) if why.severity == Severity::Wait && Instant::now() < until => sleep(pause).await,
            Err(why) => return unseen(pinned, PruneState::Kept, Some(reason(&why))),
        }
        pause = (pause * 2).min(PAUSE.1);
    }
}

async fn attempt(
    request: &PublicationPrune,
    shared: &Shared,
    pinned: &PinnedTable,
) -> Result<PrunedTable, Finding> {
    let site = Site::read(shared, request).await?;
    let Some(table) = site.tables.iter().find(|table| table.names.candidate == pinned.name) else {
        return Ok(unseen(pinned, PruneState::Gone, None));
    };
    let table = Leftover { uuids: pinned.uuids.iter().cloned().collect(), ..table.clone() };
    let (pruner, names) = (site.pruner(shared, request), &table.names);
    let wake_upkeep = || {
        let target = (names.database.clone(), names.target.clone());
        shared.agenda.look_at(ObjectRef::from_obj(site.cluster.as_ref()), target, 0, false);
    };
    let prunable = pruner.examine(&table, &site.mentions).await.inspect_err(|why| {
        // The holder may be a move that an earlier leader began after this process had listed the records.
        if why.is_about(Rule::C8) {
            wake_upkeep();
        }
    })?;
    if site.cluster.spec.suspend || site.cluster.metadata.deletion_timestamp.is_some() {
        let message = "the PublicationCluster is suspended or is being deleted";
        return Err(Rule::R8.blocks(ErrorCode::ReferenceDenied, message));
    }
    if shared.stop.is_set() {
        return Err(Rule::R8.waits(ErrorCode::AuthorityUnavailable, "the operator is stopping or has halted"));
    }
    let operation = prunable.operation();
    let taken = pruner.take(&prunable).await;
    wake_upkeep();
    match taken {
        Ok(()) => {}
        // The write may have landed, and the record tells.
        Err(Some(why)) if why.code == ErrorCode::CasOutcomeUnknown => {}
        Err(Some(why)) => return Err(why),
        Err(None) => shared.halt(),
    }
    let (namespace, object) = (request.namespace(), request.name_any());
    tracing::info!(namespace, object, database = names.database, table = names.candidate, %operation, "pruning a candidate");
    let (until, mut pause) = (Instant::now() + PATIENCE, PAUSE.0);
    while Instant::now() < until {
        match pruner.has_dropped(&prunable).await {
            Some(true) => {
                mark_pruned(shared, &site.cluster, names).await;
                return Ok(shown(&table, PruneState::Dropped, None));
            }
            Some(false) => {
                return Err(Rule::C5.waits(ErrorCode::CasConflict, "another operation took the record first"));
            }
            None => sleep(pause).await,
        }
        pause = (pause * 5 / 4).min(PAUSE.1);
    }
    wake_upkeep();
    let why =
        "the drop has not ended yet; see ExpiryBlocked of the PublicationCluster, or list the table again";
    Ok(shown(&table, PruneState::Dropping, Some(why.to_owned())))
}

fn reason(finding: &Finding) -> String {
    cut(&finding.message, PRUNE_REASON_BYTES_MAX)
}

fn shown(table: &Leftover, state: PruneState, reason: Option<String>) -> PrunedTable {
    PrunedTable {
        name: table.names.candidate.clone(),
        uuids: table.uuids.iter().cloned().collect(),
        bytes: table.bytes.try_into().ok(),
        age_seconds: table.idle_seconds.try_into().ok(),
        state,
        reason,
    }
}

fn unseen(pinned: &PinnedTable, state: PruneState, reason: Option<String>) -> PrunedTable {
    let PinnedTable { name, uuids } = pinned.clone();
    PrunedTable { name, uuids, bytes: None, age_seconds: None, state, reason }
}
