//! Y-17: for each `holdWriters` entry, whether a rebuild could close its workload, and whether that is open now.

use super::judge::{named, plain};
use crate::api::PublicationCluster;
use crate::clickhouse::Connection;
use crate::clickhouse::workload::schedulers;
use crate::cluster_access::credentials::{Asker, connect_rebuild_user};
use crate::presentation::note::{Level, Note};
use kube::Client;
use publication_protocol::rebuild::writers::workload::{Scheduler, Workload};
use publication_protocol::types::rule::Rule;

const CHECK: &str = "waiting writers";
const OPEN_IT: &str = "A rebuild opens it after its switch. If no operator runs, use `rebuild DATABASE.TABLE --lift`. If no rebuild is switching, give it its own max_queries_per_second and max_burst_queries again.";

/// Reads nothing for a cluster without `holdWriters`.
pub(super) async fn checks(
    client: &Client,
    connection: &Connection,
    object: &PublicationCluster,
) -> Vec<Note> {
    let mut notes = Vec::new();
    for (at, entry) in object.spec.access.iter().enumerate() {
        let Some(held) = &entry.hold_writers else { continue };
        let Some(login) = &entry.rebuild_user else {
            let message =
                format!("access[{at}].holdWriters has no effect, because the entry has no rebuildUser");
            notes.push(plain(Level::Warn, CHECK, Rule::Y17.id(), message, Some("Add one to this entry.")));
            continue;
        };
        let read = async {
            let rebuilder =
                connect_rebuild_user(client, object, &login.secret_ref.name, Asker::Caller).await?;
            schedulers(connection, Some(&rebuilder)).await
        };
        match read.await {
            Ok(servers) => notes.extend(judge(&servers, &held.workload)),
            Err(why) => notes.push(named(CHECK, &why, true)),
        }
    }
    notes
}

fn judge(servers: &[Scheduler], name: &str) -> Vec<Note> {
    let mut notes = Vec::new();
    for found in servers {
        notes.extend(found.objection(name).map(|why| named(CHECK, &why, false)));
        if found.workload(name).is_some_and(Workload::is_closed) {
            let message = format!("on {} the workload {name} is closed, so its queries wait", found.server);
            notes.push(plain(Level::Wait, CHECK, Rule::Y17.id(), message, Some(OPEN_IT)));
        }
    }
    if notes.is_empty() {
        let message = format!("the workload {name} is open on every replica, and a rebuild can close it");
        notes.push(plain(Level::Ok, CHECK, Rule::Y17.id(), message, None));
    }
    notes
}
