//! The rows in which releases 0.1.2 to 0.2.0 kept a rebuild's progress.

use super::records::raw;
use super::{BACKFILLS, GUARDS, IMPORTS, LEDGERS, REBUILDS, TAILS, UNIONS, assert_keeps, stored_by, text};
use publication_protocol::record::RawRow;
use publication_protocol::record::rebuild::Rebuild;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Each row with what it opens as.
fn opened(release: &str) -> Vec<(RawRow, Rebuild)> {
    let open = |row: RawRow| {
        let rebuild = Rebuild::decode(&row).unwrap_or_else(|error| panic!("{error:?}: {row:?}"));
        assert_eq!(<&str>::from(rebuild.stage), row.phase);
        (row, rebuild)
    };
    // The turn row only says which rebuild may pause, and the other one lists past rebuilds.
    stored_by(release, "rebuilds")
        .iter()
        .map(raw)
        .filter(|row| !["REBUILD_TURN", "REBUILD_SUCCEEDED"].contains(&row.phase.as_str()))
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

/// Writes each record back, and returns the records of each kind. Every kind must occur in all stages.
fn written_back(release: &str) -> BTreeMap<&'static str, Vec<Value>> {
    let mut by_kind: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (row, rebuild) in opened(release) {
        assert_eq!(serde_json::to_string(&rebuild).unwrap(), row.payload);
        let stored: Value = serde_json::from_str(&row.payload).unwrap();
        let kind = ["backfill", "rebalance"].into_iter().find(|kind| stored[kind].is_object());
        by_kind.entry(kind.unwrap_or("rebuild")).or_default().push(stored);
    }
    assert_eq!(Vec::from_iter(by_kind.keys().copied()), ["backfill", "rebalance", "rebuild"]);
    for (kind, records) in &by_kind {
        let stages: BTreeSet<&str> = records.iter().map(|record| text(&record["stage"])).collect();
        assert_eq!(stages.len(), 7, "{kind}: {stages:?}");
    }
    by_kind
}

// proves: O-1, Y-12, Y-14
#[test]
fn a_rebuild_backfill_or_rebalance_in_any_stage_is_written_back_unchanged() {
    for (kind, records) in written_back(BACKFILLS) {
        let groups = Vec::from_iter(records.iter().flat_map(|record| record["groups"].as_array().unwrap()));
        for part in ["open", "sliced", "proved", "sealed"] {
            assert!(groups.iter().any(|group| group[part].is_object()), "no {kind} has `{part}`");
        }
    }
}

/// For each pair, some record of that kind has that field.
fn assert_occur(by_kind: &BTreeMap<&str, Vec<Value>>, fields: &[(&str, &str)]) {
    for (kind, field) in fields {
        let has_it = |record: &Value| record.pointer(field).is_some_and(|value| !value.is_null());
        assert!(by_kind[kind].iter().any(has_it), "no {kind} has {field}");
    }
}

// proves: O-1, Y-15, Y-16, Y-17
#[test]
fn a_ledger_a_seal_a_definition_and_a_closed_workload_are_written_back_unchanged() {
    let fields = [
        ("backfill", "/groups/0/ledger/fed"),
        ("backfill", "/groups/0/sliced/ledger"),
        ("backfill", "/groups/0/checkpoint/ledger"),
        ("backfill", "/groups/0/sealed/target"),
        ("backfill", "/backfill/sourceUuids"),
        ("rebuild", "/groups/0/sealed/contents/sum"),
        ("rebuild", "/comparison"),
        ("rebuild", "/creation/definition"),
        ("rebuild", "/ownsCandidate"),
        ("rebuild", "/held/rates"),
        ("rebalance", "/comparison"),
    ];
    assert_occur(&written_back(LEDGERS), &fields);
}

// proves: O-1, Y-1, Y-3, Y-18
#[test]
fn tails_a_filter_and_the_hash_of_a_dictionary_are_written_back_unchanged() {
    let by_kind = written_back(TAILS);
    let fields = [
        ("rebalance", "/groups/0/bulk/candidateEnds"),
        ("rebalance", "/groups/0/proved/voidTails"),
        ("backfill", "/groups/0/bulk/ledger"),
        ("rebuild", "/isFiltered"),
        ("rebuild", "/rowsLeftBehind"),
        ("rebuild", "/dictionaries"),
        ("rebuild", "/setbacks"),
        ("rebuild", "/unscanned"),
        ("rebuild", "/comparison/rowsExpiring"),
        ("rebuild", "/groups/0/sealed/expiring"),
        ("rebuild", "/groups/0/sealed/contents/revision"),
    ];
    assert_occur(&by_kind, &fields);
    // A partition's tail follows the six numbers that earlier releases stored.
    let partitions =
        by_kind["rebalance"].iter().filter_map(|record| record["groups"][0]["copied"].as_object());
    assert!(partitions.flatten().any(|(_, numbers)| numbers.as_array().unwrap().len() > 6));
}

// proves: O-1, Y-21
#[test]
fn a_union_of_copies_in_any_stage_is_written_back_unchanged() {
    let mut stages = BTreeSet::new();
    for (row, rebuild) in opened(UNIONS) {
        assert_eq!(serde_json::to_string(&rebuild).unwrap(), row.payload);
        let kept = serde_json::to_value(rebuild).unwrap();
        if kept["replicates"] == true && kept["union"] == true {
            assert_eq!(kept["groups"].as_array().unwrap().len(), 2, "one group for each copy: {row:?}");
            stages.insert(row.phase);
        }
    }
    assert_eq!(stages.len(), 7, "{stages:?}");
}

// proves: O-1
#[test]
fn a_rebuild_or_backfill_since_0_1_7_in_any_stage_is_written_back_unchanged() {
    for release in [IMPORTS, GUARDS] {
        let mut stages = BTreeSet::new();
        for (row, rebuild) in opened(release) {
            assert_eq!(serde_json::to_string(&rebuild).unwrap(), row.payload);
            stages.insert((row.payload.contains(r#""backfill":"#), row.phase));
        }
        assert_eq!(stages.len(), 2 * 7, "{release}: {stages:?}");
    }
}

/// Only since 0.1.5 may a record be longer than ClickHouse's default `max_query_size`.
// proves: O-1, Y-2
#[test]
fn a_large_record_opens_with_all_its_partitions() {
    let (row, rebuild) = opened(TAILS).into_iter().max_by_key(|(row, _)| row.payload.len()).unwrap();
    assert!(row.payload.len() > 256 << 10, "{}", row.payload.len());
    let kept = serde_json::to_value(rebuild).unwrap();
    assert_eq!(kept["groups"][0]["copied"].as_object().unwrap().len(), 5_500);
}

/// The next operator must know which workload to open, and whether the candidate may not exist yet.
// proves: O-1, Y-16, Y-17
#[test]
fn a_closed_workload_and_an_unfinished_creation_are_recognised() {
    let rebuilds = opened(LEDGERS);
    let closed: BTreeSet<&str> = rebuilds.iter().filter_map(|(_, it)| it.closed_workload()).collect();
    assert_eq!(closed, ["writers"].into());
    for (row, rebuild) in &rebuilds {
        assert_eq!(rebuild.has_begun(), !row.payload.contains(r#""creation":"#), "{row:?}");
    }
}
