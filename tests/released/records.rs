//! Rows of the control table.

use super::{fixture, stored, text};
use publication_operator::clickhouse::catalog::probe::ControlTableDefinition;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::record::{RawRow, Record, StoredRecord};
use publication_protocol::types::phase::Phase;
use serde_json::Value;
use std::collections::BTreeSet;

pub fn raw(row: &Value) -> RawRow {
    let column = |name: &str| text(&row[name]).to_owned();
    RawRow {
        target_key: column("target_key"),
        operation_id: column("operation_id"),
        fence_token: column("fence_token"),
        phase: column("phase"),
        dispatch_epoch: row["dispatch_epoch"].as_u64().unwrap(),
        payload: column("payload"),
        payload_sha256: column("payload_sha256"),
    }
}

fn opened(row: &Value) -> StoredRecord {
    let record = Record::decode(&raw(row)).unwrap_or_else(|error| panic!("{error}: {row}"));
    StoredRecord { record, version: row["_version"].as_u64().unwrap() }
}

pub fn records() -> Vec<StoredRecord> {
    stored("records").iter().map(opened).collect()
}

/// `encode` computes the target key anew, so this also shows that the keys are unchanged.
// proves: A-1, C-9
#[test]
fn a_record_in_any_phase_opens_and_is_written_back_unchanged() {
    let mut phases = BTreeSet::new();
    for row in stored("records") {
        let record = opened(&row).record;
        assert_eq!(record.encode(), raw(&row));
        assert_eq!(record.payload.receipt, Some(record.account_digest()), "{row}");
        phases.insert(record.phase);
    }
    assert_eq!(phases.len(), 11, "{phases:?}");
}

#[test]
fn the_next_operation_inherits_the_same_history_fences_and_verdicts() {
    let records = records();
    let mut targets = Vec::new();
    for next in records.iter().filter(|stored| stored.record.phase == Phase::Prepared && stored.version > 0) {
        let precedes = |stored: &&StoredRecord| {
            stored.record.key() == next.record.key() && stored.version + 1 == next.version
        };
        let StoredRecord { record, version } = records.iter().find(precedes).unwrap();
        let inherited = &next.record.payload;
        assert_eq!(record.recent_with_self(*version), inherited.recent);
        assert_eq!(record.fences(), inherited.fenced);
        assert_eq!(record.settled_verdicts(), inherited.earlier_verdicts);
        targets.push((inherited.names.target.as_str(), inherited.fenced.len()));
    }
    assert_eq!(targets, [("orders", 0), ("lost", 1), ("released", 0)]);
}

// proves: B-5
#[test]
fn the_binding_row_binds_its_servers_and_no_others() {
    let (records, rows) = (records(), stored("bindings"));
    let binding =
        |current: Option<&StoredRecord>| ControlTableBinding::of(&current.unwrap().record.payload.inventory);
    let (three, two) = (binding(records.first()), binding(records.last()));
    assert_eq!(three.matches(&raw(&rows[0])), Ok(()));
    assert_eq!(two.matches(&raw(&rows[1])), Ok(()));
    assert!(two.matches(&raw(&rows[0])).is_err());
}

#[test]
fn the_control_table_is_recognised() {
    let table =
        ControlTableDefinition::read("publication", &fixture("control-table.sql")).as_fact("publication");
    assert_eq!((table.root, table.schema_matches), (Some(records()[0].record.payload.root), true));
}
