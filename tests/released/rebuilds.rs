//! The rows in which releases 0.1.2 and 0.1.3 kept a rebuild's progress.

use super::records::raw;
use super::{BACKFILLS, REBUILDS, assert_keeps, stored_by, text};
use publication_protocol::record::RawRow;
use publication_protocol::unstable::rebuild::Rebuild;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Each row with what it opens as.
fn opened(release: &str) -> Vec<(RawRow, Rebuild)> {
    let open = |row: RawRow| {
        let rebuild = Rebuild::decode(&row).unwrap_or_else(|error| panic!("{error:?}: {row:?}"));
        assert_eq!(<&str>::from(rebuild.stage), row.phase);
        (row, rebuild)
    };
    // The turn row only says which rebuild may pause.
    stored_by(release, "rebuilds")
        .iter()
        .map(raw)
        .filter(|row| row.phase != "REBUILD_TURN")
        .map(open)
        .collect()
}

// proves: O-1
#[test]
fn a_rebuild_in_any_stage_opens_and_keeps_every_field() {
    let mut stages = BTreeSet::new();
    for (row, rebuild) in opened(REBUILDS) {
        let stored = serde_json::from_str(&row.payload).unwrap();
        assert_keeps(&row.phase, &stored, &serde_json::to_value(rebuild).unwrap());
        stages.insert(row.phase);
    }
    assert_eq!(stages.len(), 7, "{stages:?}");
}

// proves: O-1, Y-12, Y-14
#[test]
fn a_rebuild_backfill_or_rebalance_in_any_stage_is_written_back_unchanged() {
    let mut by_kind: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (row, rebuild) in opened(BACKFILLS) {
        assert_eq!(serde_json::to_string(&rebuild).unwrap(), row.payload);
        let stored: Value = serde_json::from_str(&row.payload).unwrap();
        let kind = ["backfill", "rebalance"].into_iter().find(|kind| stored[kind].is_object());
        by_kind.entry(kind.unwrap_or("rebuild")).or_default().push(stored);
    }
    assert_eq!(Vec::from_iter(by_kind.keys().copied()), ["backfill", "rebalance", "rebuild"]);
    for (kind, records) in by_kind {
        let stages: BTreeSet<&str> = records.iter().map(|record| text(&record["stage"])).collect();
        assert_eq!(stages.len(), 7, "{kind}: {stages:?}");
        let groups = Vec::from_iter(records.iter().flat_map(|record| record["groups"].as_array().unwrap()));
        for part in ["open", "sliced", "proved", "sealed"] {
            assert!(groups.iter().any(|group| group[part].is_object()), "no {kind} has `{part}`");
        }
    }
}
