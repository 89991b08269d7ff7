//! Checks who is writing to the candidate or the target right now, and whether the operator's own session may run DDL.
//! Rules N-2, N-3 and B-4.
//!
//! Both can change at any moment, so they are read at admission and again at the last check before dispatch. They are read
//! *before* health and row count: an INSERT that ended in between would otherwise be missing from both.

mod destination;
mod facts;
mod feeders;
mod inlets;
mod profile;
mod under_way;
mod writers;

pub(crate) use destination::{after_destination, altered};
pub use facts::{
    ActivityAnswer, BackgroundWrite, Forwarder, QueryProgress, QueuedInsert, ReplicaActivity, RunningQuery,
};
pub(crate) use feeders::feeders;
pub(crate) use inlets::Inlets;
pub use profile::{DDL_SETTINGS, ddl_forbidden};
pub(crate) use under_way::{Drain, Write, Writer, under_way};
pub(crate) use writers::running_change;

use crate::admission::preflight::hidden::hidden_definitions;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::read_failures;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use std::cmp::Reverse;

/// All findings, worst first. A replica that could not be read is never taken to be idle (B-2).
pub fn judge(names: &Names, inventory: &Inventory, answer: &ActivityAnswer) -> Vec<Finding> {
    if let Some(unread) = read_failures(&answer.failures) {
        return vec![unread];
    }
    // D-1 refuses endpoints that do not reach exactly the replicas, so no replica goes unasked.
    let its = |replica: &Replica| answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid);
    let replicas: Vec<(String, &ReplicaActivity)> = inventory
        .replicas
        .iter()
        .filter_map(|replica| Some((inventory.name_of(replica), its(replica)?)))
        .collect();
    let mut findings = writers::findings(names, &replicas);
    findings.extend(replicas.iter().filter_map(|(replica, its)| ddl_forbidden(replica, &its.settings)));
    findings.extend(hidden_definitions(replicas.iter().flat_map(|(_, its)| &its.hidden)));
    findings.sort_by_key(|finding| Reverse(finding.severity));
    findings
}
