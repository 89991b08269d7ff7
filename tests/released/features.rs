//! What releases 0.1.1 to 0.2.0 stored: records in format 2, with the features of each, and their receipts.

use super::records::raw;
use super::{BACKFILLS, FEATURES, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, stored_by, text};
use publication_operator::receipts::DOCUMENT_KEY;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::receipt::{Document, verify};
use publication_protocol::record::Record;
use std::collections::BTreeSet;

/// Each with its version.
fn records(release: &str) -> Vec<(Record, u64)> {
    let open = |row: &serde_json::Value| {
        let record = Record::decode(&raw(row)).unwrap_or_else(|e| panic!("{e}: {row}"));
        (record, row["_version"].as_u64().unwrap())
    };
    stored_by(release, "records").iter().map(open).collect()
}

/// Writes each record back, and returns the fields of their extensions.
fn written_back(release: &str) -> BTreeSet<String> {
    let mut fields = BTreeSet::new();
    for (row, (record, _)) in stored_by(release, "records").iter().zip(records(release)) {
        assert_eq!(record.encode(), raw(row));
        assert_eq!(record.payload.receipt, Some(record.account_digest()), "{row}");
        fields.extend(serde_json::to_value(record.extension).unwrap().as_object().unwrap().keys().cloned());
    }
    fields
}

// proves: O-1
#[test]
fn a_record_of_any_feature_opens_and_is_written_back_unchanged() {
    let all = "byMember checked database others partial placement references repair retained retention set spans transition";
    assert_eq!(Vec::from_iter(written_back(FEATURES)).join(" "), all);
    assert!(written_back(REBUILDS).contains("rebuild"));
    assert!(written_back(BACKFILLS).contains("loads"));
    assert!(written_back(LEDGERS).contains("rebuild"));
    assert!(written_back(TAILS).contains("rebuild"));
    assert!(written_back(UNIONS).contains("rebuild"));
    assert!(written_back(IMPORTS).contains("set"));
    assert!(written_back(GUARDS).is_superset(&["lateWrites", "partial", "watch"].map(String::from).into()));
}

// proves: B-5, O-2
#[test]
fn the_binding_row_binds_its_servers_and_needs_no_upgrade() {
    let row = raw(&stored_by(FEATURES, "bindings")[0]);
    let (last, _) = records(FEATURES).pop().unwrap();
    assert_eq!(ControlTableBinding::of(&last.cluster()).matches(&row), Ok(()));
    assert!(ControlTableBinding::is_current_format(&row));
}

/// Verifies each receipt, and returns their schemas.
fn verified(release: &str) -> BTreeSet<u32> {
    let (records, mut schemas) = (records(release), BTreeSet::new());
    for map in stored_by(release, "configmaps").iter().filter(|map| map["data"][DOCUMENT_KEY].is_string()) {
        let stored = text(&map["data"][DOCUMENT_KEY]);
        let receipt = Document::parse(stored).unwrap();
        assert_eq!((receipt.to_json().as_str(), verify(&receipt)), (stored, vec![]));
        let of = (receipt.account.operation, receipt.record_version);
        let (record, ..) = records.iter().find(|it| (it.0.operation, it.1) == of).unwrap();
        assert_eq!(record.payload.receipt, Some(receipt.account_digest));
        schemas.insert(receipt.schema);
    }
    schemas
}

#[test]
fn every_receipt_verifies_and_matches_its_record() {
    assert_eq!(verified(FEATURES), [1, 2].into());
    assert!(verified(REBUILDS).contains(&2));
    assert!(verified(BACKFILLS).contains(&2));
    assert!(verified(LEDGERS).contains(&2));
    assert!(verified(TAILS).contains(&2));
    assert!(verified(UNIONS).contains(&2));
    assert!(verified(IMPORTS).contains(&2));
    assert!(verified(GUARDS).contains(&2));
}
