//! J: the evidence that a verdict must name: the record without timestamps, every replica's identities under every name
//! of the operation, and what the queue says. No volatile health, so that it holds still while a person decides.

use crate::observation::generation::TableFact;
use crate::observation::inventory::ClusterRow;
use crate::observation::queue::{HostResult, QueueRow, host_result};
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::record::repair::is_fresh_name;
use crate::record::{Record, StoredRecord, VersionedRow};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::CorrelationToken;
use std::collections::{BTreeMap, BTreeSet};

/// What a scan must ask for: open dispatches; on a final record the dispatches that fence a name.
pub fn tokens(record: &Record) -> Vec<CorrelationToken> {
    if record.phase.is_final() {
        record.fences().into_iter().map(|fence| fence.token).collect()
    } else {
        record.open_tokens()
    }
}

/// What the queue says, order and volatile columns apart. `None` = it could not be read.
pub fn queue_digest(rows: Option<&[QueueRow]>) -> Digest {
    let digest = Canonical::new("queue-evidence/v1");
    let Some(rows) = rows else { return digest.text("unreadable").digest() };
    let ordered: BTreeSet<&QueueRow> = rows.iter().collect();
    ordered
        .into_iter()
        .fold(digest.number(rows.len() as u64), |digest, row| {
            let result = host_result(row.status.as_deref(), row.exception_code, row.exception_text);
            digest
                .text(&row.token)
                .text(&row.entry)
                .text(&row.cluster)
                .text(&row.query)
                .maybe(row.host.as_deref())
                .number(row.port.unwrap_or(0).into())
                .text(&result_text(result))
        })
        .digest()
}

fn result_text(result: HostResult) -> String {
    match result {
        HostResult::InProgress => "in progress".into(),
        HostResult::TerminalSuccess => "success".into(),
        HostResult::TerminalFailure(code) => format!("failure {code}"),
        HostResult::Unknown => "unknown".into(),
    }
}

/// The evidence digest (J-1). The record's version and fence stand for its extension.
pub fn digest(stored: &StoredRecord, queue: Digest, answer: &ReplicasAnswer) -> Digest {
    let record = &stored.record;
    let mut digest = record_digest(stored).bytes(queue.bytes());
    // By identity, never by order; a server that answers twice counts twice.
    let mut answers: Vec<&ReplicaAnswer> = answer.replicas.iter().collect();
    answers.sort();
    digest = digest.number(answers.len() as u64);
    for replica in answers {
        digest = place(digest, replica);
        // whoever reads the evidence asks for the names of a repair too.
        let is_repairs = |(name, fact): &(&String, &TableFact)| {
            **fact != TableFact::Absent && is_fresh_name(&record.payload.names.target, name)
        };
        let repairs = replica.tables.iter().filter(is_repairs).map(|(name, _)| name.clone());
        for name in record.all_names().into_iter().chain(repairs) {
            digest = digest.text(&name).text(&fact_text(&replica.tables, &name));
        }
    }
    digest.number(answer.failures.len() as u64).digest()
}

/// J-4, where no record is named: the binding row and every replica's own view of the cluster.
pub fn cluster_digest(binding: &VersionedRow, answer: &ReplicasAnswer) -> Digest {
    let start =
        Canonical::new("cluster-evidence/v1").number(binding.version).text(&binding.row.payload_sha256);
    let ordered: BTreeSet<&ReplicaAnswer> = answer.replicas.iter().collect();
    ordered.into_iter().fold(start, place).number(answer.failures.len() as u64).digest()
}

/// Who answered, and what it takes for the cluster; the order of its rows apart.
fn place(digest: Canonical, replica: &ReplicaAnswer) -> Canonical {
    let ordered: BTreeSet<&ClusterRow> = replica.view.iter().collect();
    let start = digest.text(replica.server_uuid.as_str()).number(replica.view.len() as u64);
    ordered.into_iter().fold(start, |digest, row| {
        digest.text(&format!("{}/{}/{}:{}/{}", row.shard, row.replica, row.host, row.port, row.is_local))
    })
}

fn fact_text(tables: &BTreeMap<String, TableFact>, name: &str) -> String {
    match tables.get(name) {
        // Not the same as absent: a replica that did not say is no evidence (B-2).
        None => "unsaid".into(),
        Some(TableFact::Absent) => "absent".into(),
        Some(TableFact::Generation { identity, .. }) => identity.digest().to_string(),
        Some(TableFact::Other(other)) => format!("{other:?}"),
    }
}

fn record_digest(stored: &StoredRecord) -> Canonical {
    let (record, p) = (&stored.record, &stored.record.payload);
    let mut digest = Canonical::new("evidence/v1")
        .number(stored.version)
        .text(&record.operation.to_string())
        .text(&record.fence.to_string())
        .text(record.phase.as_str())
        .number(record.epoch)
        .bytes(p.inventory_digest.bytes())
        .maybe(p.predecessor.as_ref().map(|g| g.digest().to_string()).as_deref())
        .bytes(p.desired.digest().bytes())
        .number(p.dispatches.len() as u64);
    for dispatch in &p.dispatches {
        digest = digest
            .number(dispatch.epoch)
            .text(dispatch.token.as_str())
            .text(&dispatch.from)
            .maybe(dispatch.to.as_deref())
            .maybe(dispatch.entry.as_ref().map(|b| format!("{} {}", b.entry, b.query_digest)).as_deref())
            .maybe(dispatch.receipt.as_ref().map(|r| format!("{:?} {:?}", r.codes, r.folded)).as_deref());
    }
    for fence in record.fences() {
        digest = digest.text(&fence.name).number(fence.epoch).text(fence.token.as_str());
    }
    digest
}
