//! W-4: removes finished rows and objects, so that neither piles up.

use super::Served;
use super::object::{self, Requested};
use crate::api::Outcome;
use crate::clickhouse::requests::RequestRow;
use crate::clickhouse::sql::requests::ROWS_MAX;
use crate::cluster_access::created_ms;
use crate::controller::log;
use crate::controller::shared::Shared;
use crate::environment::kube_now;
use kube::ResourceExt;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::time::Duration;

const ROW_SECONDS: i64 = 3_600;
/// Every poll reads the whole table from Keeper, so rows beyond the newest ones go sooner.
const ROWS_KEPT: usize = 50;
const SURPLUS_ROW_SECONDS: i64 = 60;
/// The least time that a client has to read its outcome. It applies when a table is more than half full.
const READ_SECONDS: i64 = 10;

const FAILED_OBJECT_SECONDS: i64 = 86_400;
/// For each request table.
const OBJECTS_KEPT: usize = ROWS_MAX;
/// An object without a row is left alone this long, because a replica can read an old state of Keeper.
const STALE_READ_SECONDS: i64 = 30;
const OBJECTS_EVERY: Duration = Duration::from_secs(5);

/// The rows of one table that are due.
pub(super) fn expired_rows<'a>(rows: &[&'a RequestRow]) -> Vec<&'a RequestRow> {
    let surplus_seconds = if rows.len() > ROWS_MAX / 2 { READ_SECONDS } else { SURPLUS_ROW_SECONDS };
    let mut finished: Vec<_> = rows.iter().copied().filter(|row| !row.open).collect();
    finished.sort_by_key(|row| row.age);
    let is_due = |(newer, row): &(usize, &RequestRow)| {
        row.age >= if *newer < ROWS_KEPT { ROW_SECONDS } else { surplus_seconds }
    };
    finished.into_iter().enumerate().filter(is_due).map(|(_, row)| row).collect()
}

/// Lets go of the objects whose rows have their outcome or are gone. That waits a moment, because a client's UPDATE can write
/// back the row as it was just before the outcome.
pub(super) async fn release_answered(served: &Served, table: &str, rows: &[&RequestRow]) {
    let mut held = Requested::cached(&served.shared);
    held.retain(|it| it.is_held() && it.table() == table && it.whole.is_of(&served.cluster));
    if held.is_empty() {
        return;
    }
    let (cluster, now) = (served.reference(), kube_now().0.as_second());
    let rows: HashMap<String, _> = rows.iter().map(|row| (object::name(&cluster, row), row)).collect();
    for object in held {
        let created = i64::try_from(created_ms(&object.whole) / 1000).unwrap_or(now);
        let answered = match rows.get(&object.whole.name_any()) {
            Some(row) if row.open => object.is_abandoned(),
            Some(row) => row.age >= READ_SECONDS,
            None => now - created >= STALE_READ_SECONDS,
        };
        if answered {
            let_go(&served.shared, &object).await;
        }
    }
}

/// Nobody waits for this object. If it still runs, it is withdrawn first.
async fn let_go(shared: &Shared, object: &Requested) {
    let result = match object.whole.is_finished() || object.is_abandoned() {
        true => object.release(&shared.client).await,
        false => object.withdraw(&shared.client).await,
    };
    log_failure(result);
}

fn log_failure(result: kube::Result<()>) {
    match result {
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {}
        Err(error) => log::failed(&error),
        Ok(()) => {}
    }
}

/// The work that needs no request table, and so goes on when a table or its cluster is gone.
pub(super) async fn of_objects(shared: &Shared) {
    loop {
        tokio::time::sleep(OBJECTS_EVERY).await;
        if !shared.caches.ready.is_ready() || shared.stop.is_set() {
            continue;
        }
        let (objects, now) = (Requested::cached(shared), kube_now().0.as_second());
        for object in objects.iter().filter(|object| object.is_held()) {
            // A row that could not be written for so long has no client any more.
            let overdue = ended(object).is_some_and(|at| now - at >= ROW_SECONDS);
            if overdue || shared.caches.clusters.get(&object.whole.cluster_ref()).is_none() {
                let_go(shared, object).await;
            }
        }
        for object in expired_objects(objects, now) {
            log_failure(object.delete(&shared.client).await);
        }
    }
}

fn ended(object: &Requested) -> Option<i64> {
    let status = object.whole.status.as_ref().filter(|_| object.whole.is_finished())?;
    Some(status.completion_time.as_ref()?.0.as_second())
}

/// `history` removes succeeded objects by age. This bounds their number, and removes failed ones, which no Git repository would
/// create again.
fn expired_objects(mut objects: Vec<Requested>, now: i64) -> Vec<Requested> {
    objects.retain(|object| ended(object).is_some() && !object.whole.is_deleted());
    objects.sort_by_key(|object| Reverse(ended(object)));
    let (mut of_table, mut of_target) = (HashMap::new(), HashMap::new());
    objects.retain(|object| {
        let (cluster, table) = (object.whole.cluster_ref(), object.table().to_owned());
        let nth = *of_table
            .entry((cluster.clone(), object.namespace(), table))
            .and_modify(|n| *n += 1)
            .or_insert(1);
        let failed = object.whole.status.as_ref().is_some_and(|it| it.outcome == Some(Outcome::Failed));
        // `history` and `rollback` read the statuses of a target's last publication, and of those that retained a table.
        let mut needed = false;
        for table in object.tables.iter().filter(|_| !failed) {
            let Some(status) = &table.status else { continue };
            let target = (cluster.clone(), table.spec.database.clone(), table.spec.target.clone());
            let retained = status.retained.iter().filter(|kept| kept.until.0.as_second() > now);
            let listed: &mut Vec<String> = of_target.entry(target).or_insert_with(|| {
                needed |= retained.clone().next().is_some();
                retained.map(|kept| kept.operation_id.clone()).collect()
            });
            needed |= status.operation_id.as_ref().is_some_and(|own| listed.contains(own));
        }
        let old = failed && ended(object).is_some_and(|at| now - at >= FAILED_OBJECT_SECONDS);
        !object.is_held() && !needed && (old || nth > OBJECTS_KEPT)
    });
    objects
}
