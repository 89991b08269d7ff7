//! Today's driver takes over every stored version of every record.

use super::records::records;
use super::servers::{Servers, Tables};
use super::{stored, text};
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::Accepted;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::publisher::{Ports, drive};
use publication_protocol::driver::{Driver, End, Memory, Report};
use publication_protocol::record::{Record, StoredRecord};
use publication_protocol::sql::parse::Ddl;
use publication_protocol::types::limits::Deadlines;
use publication_protocol::types::phase::Phase;

const PASSES_MAX: usize = 10;

fn intent(current: &StoredRecord) -> Intent {
    let stored = current.record.payload.clone();
    Intent {
        operation: current.record.operation,
        root: stored.root,
        names: stored.names,
        rows: stored.rows,
        plan: stored.plan_digest,
        owner: stored.owner,
        declared_internal_replication: false,
        accepted: Accepted::default(),
        terms: Terms::unguarded(),
        deadlines: Deadlines { statement_timeout_ms: 10_000 },
        deleted: false,
        deadline_passed: false,
        delay_round_ms: 0,
        suspended: false,
        behind: None,
        witnessed: Some((stored.root, current.version)),
        changed: false,
        replaces: None,
        publishes: None,
        denied: None,
    }
}

async fn resume(stored: &StoredRecord, servers: &Servers) -> Report {
    let ports =
        Ports { control: servers, catalog: servers, ddl: servers, owners: servers, environment: servers };
    let mut report =
        drive(&mut Driver::new(intent(stored), Memory::default()), &ports, || false, |_| {}).await;
    for _ in 0..PASSES_MAX {
        if report.end == End::Waiting {
            report = drive(&mut Driver::new(intent(stored), report.memory), &ports, || false, |_| {}).await;
        }
    }
    report
}

// proves: C-9, D-2, O-1
#[tokio::test]
async fn every_phase_is_finished_without_a_second_exchange() {
    let mut ends = Vec::new();
    for current in records() {
        let (phase, stored) = (current.record.phase, &current.record.payload);
        let what = format!("{} in {phase} at version {}", stored.names.candidate, current.version);
        let servers = Servers::of(&current);
        let report = resume(&current, &servers).await;
        let state = servers.state();

        let publishes = |ddl: &&Ddl| match ddl {
            Ddl::Rename { to, .. } => to.table == stored.names.target,
            other => matches!(other, Ddl::Exchange { .. }),
        };
        assert_eq!(
            state.sent.iter().filter(publishes).count(),
            usize::from(stored.dispatches.is_empty()),
            "{what}"
        );
        for written in &state.rows[1..] {
            let Record { operation, payload, .. } = Record::decode(&written.row).unwrap();
            let kept = (operation, payload.plan_digest, payload.schema);
            assert_eq!(kept, (current.record.operation, stored.plan_digest, 2), "{what}");
        }

        let is_partial =
            stored.dispatches.iter().flat_map(|d| &d.receipt).any(|receipt| !receipt.is_success());
        let end = match phase {
            Phase::Completed => End::Succeeded,
            Phase::Abandoned => End::Failed,
            _ if is_partial => End::Stalled,
            _ => End::Succeeded,
        };
        assert_eq!(report.end, end, "{what}: {:?}", report.findings);
        if matches!(phase, Phase::Completed | Phase::Abandoned) || is_partial {
            assert_eq!((state.sent.len(), state.rows.len()), (0, 1), "{what}");
        } else {
            let published = Tables::from([(stored.names.target.clone(), stored.desired.clone())]);
            assert!(state.tables.iter().all(|tables| *tables == published), "{what}: {:?}", state.tables);
            assert_eq!(state.rows.last().unwrap().row.phase, "COMPLETED", "{what}");
        }
        ends.push(end);
    }
    let count = |end: End| ends.iter().filter(|found| **found == end).count();
    assert_eq!([End::Succeeded, End::Failed, End::Stalled].map(count), [50, 3, 1]);
}

/// A verdict that was written before the upgrade quotes the digest that the release showed.
// proves: J-1, O-1
#[tokio::test]
async fn a_blocked_operation_keeps_its_evidence_digest() {
    let objects = stored("clusterpublications");
    let mut statuses = objects.iter().map(|object| &object["status"]);
    let shown = statuses.find(|status| status["error"]["code"] == "PARTIAL_TERMINAL").unwrap();
    let is_shown = |current: &StoredRecord| {
        shown["operationId"] == current.record.operation.to_string()
            && shown["authorityVersion"] == current.version
    };
    let current = records().into_iter().find(is_shown).unwrap();
    let report = resume(&current, &Servers::of(&current)).await;
    assert_eq!(report.evidence.unwrap().to_string(), text(&shown["evidenceDigest"]));
}
