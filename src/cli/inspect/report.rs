//! What `inspect` says, as data. Tokens and fences stay between record and queue: they are shown by digest, or not.

use super::Found;
use super::unknown::{WithoutRecord, bearers};
use crate::presentation::label::Label;
use publication_protocol::observation::generation::{NotAGeneration, TableFact};
use publication_protocol::observation::queue::{HostResult, QueueView};
use publication_protocol::observation::replicas::ReplicaAnswer;
use publication_protocol::record::{Dispatch, Record, ReplicaTables};
use publication_protocol::strategy::exchange::replica::{ReplicaState, observe};
use publication_protocol::verdict::Inspection;
use serde::Serialize;
use std::collections::BTreeMap;

/// One record.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Namespace and name of the PublicationCluster.
    pub cluster: String,
    pub database: String,
    pub target: String,
    /// None: nothing was ever published there.
    #[serde(rename = "slot")]
    pub stored: Option<StoredRecord>,
    /// What the replicas say of the name where there is no record, and so no fence.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "withoutSlot")]
    pub without_record: Option<WithoutRecord>,
}

/// The record, and what was found with it.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredRecord {
    pub phase: String,
    /// Operation that holds the record.
    pub operation: String,
    /// `_version` of the row.
    pub version: u64,
    /// Dispatches so far.
    pub epoch: u64,
    /// Namespace, name and UID of the object that asked for it.
    pub owner: String,
    /// UID of that object's Kubernetes cluster.
    pub kubernetes_cluster: String,
    /// Candidate's name.
    pub candidate: String,
    /// UUID of the table that was there before.
    pub predecessor: Option<String>,
    /// UUID of the table to publish.
    pub desired: String,
    /// Every dispatch.
    pub dispatches: Vec<Sent>,
    /// Names that a late statement might still move.
    pub fences: Vec<Fenced>,
    /// Every bound replica, and servers that are none.
    #[serde(rename = "members")]
    pub replicas: Vec<Seen>,
    /// Digest of the bound inventory.
    pub inventory_digest: String,
    /// How the cluster differs from the bound inventory.
    pub drift: Option<String>,
    /// Digest of the inventory as it is now, for Rebound.
    pub inventory_now: Option<String>,
    /// Verdicts that took effect.
    pub verdicts: Vec<String>,
    /// The last operations, oldest first.
    pub recent: Vec<Recent>,
    /// J-1: what a verdict must name.
    pub evidence_digest: String,
}

/// A dispatch.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Sent {
    pub epoch: u64,
    /// publish, retire or drop.
    pub action: String,
    /// The name that it moves or drops.
    pub from: String,
    /// The name that it gives.
    pub to: Option<String>,
    /// Entry in the queue.
    pub entry: Option<String>,
    /// What is known of it, and from where.
    pub result: String,
    /// By replica.
    pub hosts: BTreeMap<String, String>,
}

/// A fence.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Fenced {
    pub name: String,
    /// Operation of the dispatch that is not accounted for.
    pub operation: String,
    pub epoch: u64,
    /// Rows of its entry in the queue: entry, host, status.
    pub queue: Vec<String>,
}

/// A replica.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Seen {
    /// How it is named.
    #[serde(rename = "member")]
    pub replica: String,
    /// State, or why it has none.
    pub state: String,
    /// What each name is there.
    pub tables: BTreeMap<String, String>,
}

/// An earlier operation.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Recent {
    pub operation: String,
    /// Candidate's name.
    pub candidate: String,
    /// How it ended.
    pub ending: String,
    /// `_version` of its last record.
    pub version: u64,
}

/// The report of what was read.
pub fn of(cluster: String, database: &str, target: &str, found: &Found) -> Report {
    let (stored, without_record) = match found {
        Found::StoredRecord(seen) => (Some(stored(seen)), None),
        Found::NoRecord(answer) => (None, Some(bearers(target, answer))),
    };
    Report { cluster, database: database.to_owned(), target: target.to_owned(), stored, without_record }
}

fn stored(seen: &Inspection) -> StoredRecord {
    let record = &seen.stored.record;
    let p = &record.payload;
    let (states, drift) = observe(record, &seen.replicas);
    let recent = p.recent.iter().map(|r| Recent {
        operation: r.operation.to_string(),
        candidate: r.candidate.clone(),
        ending: format!("{:?}", r.ending),
        version: r.final_version,
    });
    StoredRecord {
        phase: record.phase.to_string(),
        operation: record.operation.to_string(),
        version: seen.stored.version,
        epoch: record.epoch,
        owner: format!("{}/{} ({})", p.owner.namespace, p.owner.name, p.owner.uid),
        kubernetes_cluster: p.owner.kube_uid.clone(),
        candidate: p.names.candidate.clone(),
        predecessor: p.predecessor.as_ref().map(|g| g.uuid.to_string()),
        desired: p.desired.uuid.to_string(),
        dispatches: p.dispatches.iter().map(|d| sent(record, d, seen)).collect(),
        fences: fences(seen),
        replicas: replicas(seen, &states),
        inventory_digest: record.cluster().digest().to_string(),
        drift: drift.map(|d| d.0),
        inventory_now: seen.inventory.as_ref().ok().map(|i| i.digest().to_string()),
        verdicts: p.verdicts.iter().map(|v| format!("{} ({})", v.decision, v.uid)).collect(),
        recent: recent.collect(),
        evidence_digest: seen.digest().to_string(),
    }
}

fn sent(record: &Record, dispatch: &Dispatch, seen: &Inspection) -> Sent {
    let name = |server: &publication_protocol::types::identity::ServerUuid| {
        let inventory = &record.payload.inventory;
        inventory.by_uuid(server).map_or_else(|| server.to_string(), |replica| inventory.name_of(replica))
    };
    let view = seen.rows.as_deref().map(|rows| record.queue_view(dispatch, rows));
    let codes = |codes: &BTreeMap<_, u32>| {
        codes.iter().map(|(server, code)| (name(server), ended(*code))).collect::<BTreeMap<_, _>>()
    };
    let (result, hosts) = match (&dispatch.receipt, view) {
        (Some(receipt), _) => {
            let kind = if receipt.is_success() { "success" } else { "failure" };
            let kind = if receipt.folded.is_some() { "terminal, digest only" } else { kind };
            (format!("receipt stored: {kind}"), codes(&receipt.codes))
        }
        (None, _) if record.phase.is_final() => (Label::NoResult.into(), BTreeMap::new()),
        (None, _) if record.is_partial() && record.phase.is_dispatched() => {
            ("REPLACE PARTITION has no queue entry".to_owned(), BTreeMap::new())
        }
        (None, None) => ("the queue cannot be read".to_owned(), BTreeMap::new()),
        (None, Some(QueueView::Terminal { receipt, .. })) => {
            ("queue: terminal".to_owned(), codes(&receipt.codes))
        }
        (None, Some(QueueView::InProgress { hosts, .. })) => {
            let hosts = hosts.iter().map(|(server, result)| (name(server), word(*result))).collect();
            ("queue: in progress".to_owned(), hosts)
        }
        (None, Some(QueueView::Unknown(doubt))) => (format!("queue: unknown ({doubt:?})"), BTreeMap::new()),
    };
    Sent {
        epoch: dispatch.epoch,
        action: dispatch.action.as_str().to_owned(),
        from: dispatch.from.clone(),
        to: dispatch.to.clone(),
        entry: dispatch.entry.as_ref().map(|b| b.entry.clone()),
        result,
        hosts,
    }
}

fn ended(code: u32) -> String {
    if code == 0 { "done".to_owned() } else { format!("failed with code {code}") }
}

fn word(result: HostResult) -> String {
    match result {
        HostResult::InProgress => "unfinished".to_owned(),
        HostResult::TerminalSuccess => ended(0),
        HostResult::TerminalFailure(code) => ended(code),
        HostResult::Unknown => "unknown".to_owned(),
    }
}

fn fences(seen: &Inspection) -> Vec<Fenced> {
    let rows = seen.rows.as_deref().unwrap_or_default();
    let record = &seen.stored.record;
    let fence = |fence: publication_protocol::record::Fence| {
        let own = rows.iter().filter(|row| row.token == fence.token.as_str());
        let queue = own.map(|row| {
            let host = row.host.as_deref().unwrap_or("?");
            let known = row.port.and_then(|port| record.payload.inventory.by_endpoint(host, port));
            let host =
                known.map_or_else(|| host.to_owned(), |replica| record.payload.inventory.name_of(replica));
            format!("{} on {host}: {}", row.entry, row.status.as_deref().unwrap_or("no status"))
        });
        Fenced {
            name: fence.name.clone(),
            operation: fence.operation.short(),
            epoch: fence.epoch,
            queue: queue.collect(),
        }
    };
    // Before the end every open epoch would be one: that is what `dispatches` shows.
    let fences = if record.phase.is_final() { record.fences() } else { record.payload.fenced.clone() };
    fences.into_iter().map(fence).collect()
}

fn replicas(
    seen: &Inspection,
    states: &BTreeMap<publication_protocol::types::identity::ServerUuid, ReplicaState>,
) -> Vec<Seen> {
    let record = &seen.stored.record;
    let inventory = &record.payload.inventory;
    let cluster = record.cluster();
    let others = record.extension.placement.as_ref().filter(|_| record.open_transition().is_none());
    let others = others.map(|placement| placement.others_in(&cluster)).unwrap_or_default();
    let mut all: Vec<Seen> = others
        .holders(inventory)
        .replicas
        .iter()
        .map(|replica| {
            let answer = seen.replicas.replicas.iter().find(|a| a.server_uuid == replica.server_uuid);
            Seen {
                replica: inventory.name_of(replica),
                state: match states.get(&replica.server_uuid).unwrap_or(&ReplicaState::Unobserved) {
                    // F: of an operation that is over the tables need not tell anything any more.
                    seen if record.phase.is_final() && *seen != ReplicaState::Unobserved => {
                        Label::Responds.into()
                    }
                    seen => state(seen),
                },
                tables: answer.map(|a| tables(record, a)).unwrap_or_default(),
            }
        })
        .collect();
    all.extend(others.replicas().iter().map(|replica| {
        let answer = seen.replicas.replicas.iter().find(|a| a.server_uuid == replica.server_uuid);
        let mut tables = answer.map(|a| tables(record, a)).unwrap_or_default();
        // In a move, a holder speaks for the others about the target.
        tables.retain(|name, what| {
            what != "absent" && !(record.is_move() && *name == record.payload.names.target)
        });
        Seen { replica: cluster.name_of(replica), state: "not a holder".to_owned(), tables }
    }));
    let strangers = seen.replicas.replicas.iter().filter(|a| cluster.by_uuid(&a.server_uuid).is_none());
    all.extend(strangers.map(|answer| Seen {
        replica: format!("server {}", answer.server_uuid),
        state: Label::NotRecorded.into(),
        tables: tables(record, answer),
    }));
    all
}

fn state(state: &ReplicaState) -> String {
    match state {
        ReplicaState::Unknown(mismatch) => format!("Unknown ({}: {:?})", mismatch.name, mismatch.found),
        other => other.as_str().to_owned(),
    }
}

fn tables(record: &Record, answer: &ReplicaAnswer) -> BTreeMap<String, String> {
    let own = record.tables_of(&answer.server_uuid);
    record
        .table_names()
        .into_iter()
        .map(|name| (name.clone(), what(&own, answer.tables.get(&name))))
        .collect()
}

fn what(own: &ReplicaTables, fact: Option<&TableFact>) -> String {
    let (old, desired) = (own.predecessor.as_ref(), &own.desired);
    match fact {
        None => Label::NotReported.into(),
        Some(TableFact::Absent) => "absent".to_owned(),
        Some(TableFact::Other(NotAGeneration::Engine(engine))) => format!("a {engine}"),
        Some(TableFact::Other(_)) => Label::NotReplicated.into(),
        Some(TableFact::Generation { identity, .. }) => {
            let known = [
                (Some(desired), Label::NewTable, Label::NewTableReprinted),
                (old, Label::OldTable, Label::OldTableReprinted),
            ];
            let found = known.into_iter().find(|(k, ..)| k.is_some_and(|k| k.same_table(identity)));
            match found {
                Some((known, same, _)) if known == Some(identity) => same.into(),
                Some((.., reprinted)) => reprinted.into(),
                None => format!("another table ({})", identity.uuid),
            }
        }
    }
}
