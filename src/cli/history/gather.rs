//! Finds the target among the namespace's publications, and reads its history from their status or from Keeper.

use super::Which;
use super::report::{History, Source};
use crate::api::{ClusterPublication, ClusterRef};
use crate::cli::clusters;
use crate::cli::failure::Stop;
use crate::cli::inspect::{At, Cluster, Found, find};
use crate::cli::output::note;
use crate::cli::remains::{Comparison, Fate, published_by};
use crate::cli::target::{Table, Wanted, published, qualified, rows, uuid};
use crate::clickhouse::catalog::remains;
use crate::cluster_access::retention::retained;
use crate::environment::kube_now;
use publication_protocol::record::Ending;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::phase::Phase;

pub(super) async fn history(which: &Which) -> Result<History, Stop> {
    let (client, namespace) = which.access.connect(which.namespace.as_ref()).await?;
    let mut objects = crate::cli::named::all(&client, Some(&namespace)).await?;
    let cluster = which.cluster.as_ref().map(|cluster| qualified(cluster, &namespace));
    let wanted = Wanted { name: &which.target, database: which.database.as_deref(), cluster };
    objects.retain(|object| wanted.matches(&Table::of(object)));
    let published = wanted.only(objects.iter().map(Table::of).collect())?;
    let table = match (published, wanted.as_written()) {
        (Some(table), _) => table,
        // The Keeper record can be read also if the namespace has no publication of the table.
        (None, Some((database, target))) if which.live => {
            let cluster = match wanted.cluster {
                Some(cluster) => cluster,
                None => clusters::for_author(&client, &namespace, &database, Some(&target)).await?,
            };
            Table { cluster, database, target }
        }
        _ => {
            return Err(Stop::Refused(format!(
                "namespace {namespace} has no ClusterPublication of {}. Check the table's name, and the namespace in -n. \
                 If its publications were deleted from Kubernetes, --live finds them in Keeper. To roll back a set, write set/NAME",
                which.target
            )));
        }
    };
    let is_swapping = |it: &&ClusterPublication| {
        it.holds_record()
            && !it.is_finished()
            && it.status.as_ref().is_some_and(|status| status.dispatch_time.is_some())
    };
    if let Some(object) = objects.iter().find(is_swapping).map(crate::cli::named::shown) {
        note(&format!(
            "{object} is unfinished and may have swapped the tables already. The history is that from before it."
        ));
    }
    if which.live {
        return of_record(which, table, &objects).await;
    }
    History::of_status(table, &objects, &kube_now()).map_err(Stop::Refused)
}

async fn of_record(which: &Which, table: Table, objects: &[ClusterPublication]) -> Result<History, Stop> {
    let ClusterRef { name, namespace } = table.cluster_ref();
    let cluster = Cluster::open(&At { cluster: name, namespace, access: which.access.clone() }).await?;
    let Found::StoredRecord(seen) = find(&cluster, &table.database, &table.target).await? else {
        return Err(Stop::Refused(format!("{} has never been published on {}", table.name(), table.cluster)));
    };
    let record = &seen.stored.record;
    let ended =
        if record.phase.is_final() { record.recent_with_self(0) } else { record.payload.recent.clone() };
    let last = ended.iter().rev().find(|recent| recent.ending == Ending::Completed);
    let mut last = last.map(|recent| recent.operation.to_string());
    // After a restore, the record can be older than the table, or the table older than the record (C-15).
    let its_table = if record.phase == Phase::Completed && !record.is_move() {
        Some(record.payload.desired.uuid.as_str())
    } else {
        let mut statuses = objects.iter().flat_map(|object| &object.status);
        statuses.find(|status| last.is_some() && status.operation_id == last).and_then(uuid)
    };
    let mut live = seen.replicas.replicas.iter().filter_map(|it| it.tables.get(&table.target)?.identity());
    if record.phase.is_final() && its_table.is_some_and(|own| live.all(|it| it.uuid.as_str() != own)) {
        note(&format!(
            "warning: {} is not the table of the last publication in its Keeper record. One of the two was restored or replaced, see docs/operations/restores.md.",
            table.name()
        ));
        last = None;
    }
    if last.is_some() && record.phase.is_final() {
        let published = published(objects);
        let (seconds, rows) = match published.iter().position(|(_, its)| its.operation_id == last) {
            Some(at) => (published_by(published[at].1), rows(&published[..=at])),
            None => ((record.payload.updated_ms / 1_000).cast_signed(), None),
        };
        let name = TableName { database: table.database.clone(), table: table.target.clone() };
        let servers = remains::read(&cluster.connection, &name, seconds).await;
        if let Some(changed) = servers.map(|it| Comparison::of(&it, rows)).filter(|it| it.fate != Fate::Kept)
        {
            note(&format!("warning: {}, see docs/operations/restores.md.", changed.doubt(&table.name())));
        }
    }
    Ok(History::new(table, Source::Keeper, last, &retained(record), objects, &kube_now()))
}
