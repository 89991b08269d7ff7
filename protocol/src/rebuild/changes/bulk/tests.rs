//! Tests the order in which the copy takes the bulk and the tails.

use super::*;
use crate::observation::parts::PartFacts;
use crate::rebuild::changes::set_checkpoint;
use serde_json::json;

/// Builds a table in which each partition has one part between each two neighbouring `borders`, with 1,000 rows for each block.
fn table(ids: &[String], borders: &[u64]) -> Parts {
    let mut table = Parts::default();
    for id in ids {
        for pair in borders.windows(2) {
            let (min_block, max_block, rows) = (pair[0], pair[1] - 1, (pair[1] - pair[0]) * 1_000);
            table.add(
                PartFacts { partition: id.clone(), min_block, max_block, rows, ..PartFacts::default() },
                min_block,
            );
        }
    }
    table
}

fn copy(group: &mut Group, source: &Parts, candidate: &Parts) {
    Chunk::all(group, &source.ends).commit(group, source, candidate);
    group.accept_chunk(candidate);
}

/// Builds the progress of a copy that has taken blocks up to 9,000 of each partition as its bulk, and then those up to 9,050 as its
/// tail.
fn with_tails(ids: &[String]) -> Group {
    let mut group = Group::default();
    copy(&mut group, &table(ids, &[0, 9_000]), &table(ids, &[0, 20]));
    begin_tails(std::slice::from_mut(&mut group));
    copy(&mut group, &table(ids, &[0, 9_000, 9_050]), &table(ids, &[0, 20, 21]));
    group
}

fn record_of(groups: &[Group]) -> Rebuild {
    let digest = "0".repeat(64);
    let stored = json!({
        "owner": {"kubeUid": "k", "namespace": "shop", "name": "events", "uid": "u", "createdMs": 0},
        "names": {"cluster": "main", "database": "shop", "target": "events", "candidate": "events__pub_new"},
        "publication": "events", "stage": "Copying", "definitions": [digest, digest], "uuids": [[], []], "counted": false,
        "groups": groups, "corrections": 0, "replaced": [], "feeders": [], "pausesMs": [], "attempts": [1, 0],
    });
    serde_json::from_str(&stored.to_string()).unwrap()
}

fn ids(count: usize, length: usize) -> Vec<String> {
    (0..count).map(|at| format!("{at:0length$}")).collect()
}

// proves: Y-3
#[test]
fn the_record_has_room_for_the_tails_of_ten_thousand_partitions() {
    let groups = [with_tails(&ids(10_000, 10))];
    let mut record = record_of(&groups);
    make_room(&mut record);
    assert!(record.groups == groups);
    assert!(serde_json::to_string(&record).unwrap().len() <= REBUILD_RECORD_BYTES_MAX);
}

// proves: Y-3
#[test]
fn only_the_tails_that_do_not_fit_count_as_bulk() {
    let hashes = ids(2_150, 32);
    let mut record = record_of(&vec![with_tails(&hashes); 3]);
    make_room(&mut record);
    assert!(serde_json::to_string(&record).unwrap().len() <= REBUILD_RECORD_BYTES_MAX);
    begin_tails(&mut record.groups);
    undo_all_tails(&mut record.groups);
    let candidate = table(&hashes, &[0, 20, 21]);
    let left = record.groups.iter().map(|it| (it.watermark(&hashes[0]).end, it.unproved(&candidate).len()));
    assert_eq!(Vec::from_iter(left), [(9_050, 0), (9_000, 2_150), (9_000, 2_150)]);
}

// proves: Y-3, Y-14
#[test]
fn linked_groups_and_both_passes_go_back_together() {
    let method = Method { unit: Unit::Part, old_partition: Some("'all'".into()), ..Method::default() };
    let keys = ["all".to_owned(), moving("all")];
    let (merged, new) = (table(&keys, &[0, 9_000, 9_051]), table(&keys, &[0, 20, 21]));
    let undo = |borders_of_the_other: &[u64]| {
        let (mut groups, other) = (vec![with_tails(&keys); 2], table(&keys, borders_of_the_other));
        set_checkpoint(&mut groups);
        let tables = [&merged, &other].map(|old| Both { old, new: &new });
        (undo_mixed_tails(&mut groups, &method, &tables), groups)
    };
    assert_eq!(undo(&[0, 9_050]).0, Partitions::from(["all".to_owned()]));

    let (in_the_bulk, mut groups) = undo(&[0, 9_000, 9_050]);
    assert!(in_the_bulk.is_empty());
    for group in &groups {
        assert!(group.copied.values().all(|it| (it.end, it.blocks, it.rows) == (9_000, 9_000, 9_000_000)));
        assert!(group.checkpoint.is_none() && group.proved.as_ref().unwrap().void_tails.contains("all"));
    }
    // The tails' rows are still in the new table and wait for their DELETE, so they must stay unverified.
    give_up_tails(&mut groups);
    assert!(groups.iter().all(|it| it.unproved(&new)["all"] == (20..21)));
}
