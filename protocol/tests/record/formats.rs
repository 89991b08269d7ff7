//! Record format 2 and the upgrade fence. The `format2-*` files of `corpus/record` pin the stored text of each phase.

use crate::support::build::{self, binding_in_format, in_format, intent, inventory, record_in};
use crate::support::run::{one, until_quiet};
use crate::support::world::{Execution, World};
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::driver::{End, Memory};
use publication_protocol::record::{RawRow, Record, RecordError, StoredRecord, VersionedRow};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::limits::{RECORD_BYTES_MAX, RECORD_V2_BYTES_MAX};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::evidence;
use serde_json::{Value, json};

fn with_payload(row: RawRow, payload: String) -> RawRow {
    RawRow { payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(), payload, ..row }
}

type Edit = fn(&mut Value);

/// The row of a COMMITTED record in format 2, with its payload changed.
fn edited(edit: Edit) -> RawRow {
    let row = record_in(Phase::Committed, 2).encode();
    let mut payload: Value = serde_json::from_str(&row.payload).expect("JSON");
    edit(&mut payload);
    with_payload(row, payload.to_string())
}

fn retained() -> Value {
    json!({"operation": "0".repeat(64), "name": build::RETIRED, "untilMs": 9, "identities": [0, 0]})
}

fn written_formats(world: &World) -> Vec<u32> {
    let format = |row: &VersionedRow| Record::decode(&row.row).expect("a record").payload.schema;
    world.lock().stored.iter().map(format).collect()
}

fn unfenced_world() -> World {
    let world = World::new(2, true);
    world.lock().binding[0].row = binding_in_format(1, 2).encode();
    world
}

fn fence(world: &World) {
    let mut inner = world.lock();
    let found = inner.binding.last().expect("a binding row");
    if let Some(mutation) = ControlTableBinding::of(&inventory(2)).upgrade(found) {
        inner.apply(&mutation);
    }
}

// proves: C-9, O-1
#[test]
fn format_2_stores_each_generation_once_and_an_identity_for_each_member() {
    let payload = |record: Record| serde_json::from_str::<Value>(&record.encode().payload).expect("JSON");
    let replacing = payload(record_in(Phase::Completed, 64));
    let generations = [build::generation(build::OLD), build::generation(build::NEW)];
    assert_eq!(replacing["generations"], json!(generations));
    assert_eq!(
        [&replacing["predecessor"], &replacing["desired"]],
        [&json!(vec![0; 64]), &json!(vec![1; 64])]
    );
    let first = payload(build::prepared(2, false));
    assert_eq!([&first["predecessor"], &first["desired"]], [&json!([null, null]), &json!([0, 0])]);
}

// proves: C-9, J-1
#[test]
fn the_format_changes_no_receipt_and_no_evidence_digest() {
    for phase in Phase::ALL {
        let [old, new] = [1, 2].map(|format| {
            let row = in_format(format, record_in(phase, 2)).encode();
            let record = Record::decode(&row).expect("a record");
            let receipt = record.account_digest();
            let stored = StoredRecord { record, version: 3 };
            (receipt, evidence::digest(&stored, evidence::queue_digest(None), &build::admissible(2)))
        });
        assert_eq!(old, new, "{phase}");
    }
}

// proves: C-9, O-1
#[test]
fn a_row_that_this_operator_cannot_write_back_is_left_alone() {
    let newer: [(&str, Edit); 4] = [
        ("a target that one member lacks", |p| p["predecessor"] = json!([0, null])),
        ("another action", |p| p["steps"][0]["action"] = json!("replacePartition")),
        ("another field of a step", |p| p["steps"][0]["member"] = json!(1)),
        ("another field", |p| p["checks"] = json!([])),
    ];
    for (what, edit) in newer {
        let row = edited(edit);
        assert_eq!(Record::decode(&row), Err(RecordError::UnknownVersion(2)), "{what}");
        let world = World::new(2, true);
        world.lock().stored.push(VersionedRow { row, version: 0 });
        let report = until_quiet(&world, &intent());
        let finding = &report.findings[0];
        assert_eq!((report.end, finding.code), (End::Stalled, ErrorCode::AuthorityMalformed), "{what}");
        assert!(finding.message.contains("upgrade the operator"), "{what}: {}", finding.message);
        assert_eq!((world.counts().mutations, world.counts().sends), (0, 0), "{what}");
    }
}

// proves: C-9, O-1
#[test]
fn tables_that_differ_by_member_are_read_and_written_back() {
    let record = record_in(Phase::Completed, 2);
    let extension = Record::decode(&record.encode()).expect("a record").extension;
    assert!(extension.is_empty());
    let mut row = record.encode();
    row.payload = row.payload.replace(r#""desired":[1,1]"#, r#""desired":[1,0]"#);
    row.payload_sha256 =
        publication_protocol::types::canonical::Digest::of_bytes(row.payload.as_bytes()).to_string();
    let record = Record::decode(&row).expect("a record");
    let desired: Vec<_> = record.extension.by_replica.iter().map(|tables| tables.desired.clone()).collect();
    assert_eq!(desired, [build::generation(build::NEW), build::generation(build::OLD)]);
    assert_eq!(record.encode(), row);
}

// proves: C-9, O-1
#[test]
fn identities_that_do_not_fit_the_members_are_malformed() {
    let malformed: [(&str, Edit); 6] = [
        ("generations", |p| p["desired"] = json!([1])),
        ("generations", |p| p["predecessor"] = json!([0, 0, 0])),
        ("generations", |p| p["desired"] = json!([2, 2])),
        ("generations", |p| {
            p["retained"] = json!([retained()]);
            p["retained"][0]["identities"] = json!([0, 2]);
        }),
        ("retained", |p| p["retained"] = json!(vec![retained(); 5])),
        ("payload", |p| p["desired"] = json!([1, null])),
    ];
    for (part, edit) in malformed {
        assert_eq!(Record::decode(&edited(edit)), Err(RecordError::Malformed(part)));
    }
    // A write would drop a generation that nothing refers to.
    let row = record_in(Phase::Committed, 2).encode();
    let unused = json!(build::generation(build::ALIEN));
    let payload = row.payload.replace("],\"predecessor\"", &format!(",{unused}],\"predecessor\""));
    let refused = Err(RecordError::Malformed("payload (not canonical)"));
    assert_eq!(Record::decode(&with_payload(row, payload)), refused);
}

// proves: C-9, O-1
#[test]
fn each_format_has_its_own_size_limit() {
    for (format, limit) in [(1, RECORD_BYTES_MAX), (2, RECORD_V2_BYTES_MAX)] {
        let mut record = in_format(format, record_in(Phase::Committed, 2));
        let room = limit - record.encode().payload.len();
        record.payload.owner.name.push_str(&"n".repeat(room));
        assert_eq!(Record::decode(&record.encode()).as_ref(), Ok(&record));
        record.payload.owner.name.push('n');
        let error = Record::decode(&record.encode()).expect_err("one byte too long");
        assert_eq!(error, RecordError::Oversized(limit + 1));
        assert!(error.to_string().contains(&format!("at most {limit} allowed")), "{error}");
    }
}

// proves: B-5, O-2
#[test]
fn the_fence_upgrades_only_an_older_row_of_the_same_binding() {
    let world = unfenced_world();
    let (binding, old) = (ControlTableBinding::of(&inventory(2)), world.lock().binding[0].clone());
    assert_eq!(binding.matches(&old.row), Ok(()));
    assert!(!ControlTableBinding::is_current_format(&old.row));
    assert_eq!(ControlTableBinding::of(&inventory(3)).upgrade(&old), None, "other servers");
    assert_eq!(ControlTableBinding { cluster: "other".into(), ..binding.clone() }.upgrade(&old), None);
    assert_eq!(binding.upgrade(&VersionedRow { row: binding_in_format(3, 2).encode(), version: 0 }), None);

    let mutation = binding.upgrade(&old).expect("an upgrade");
    // The second one is a late copy, which no longer matches the version.
    world.lock().apply(&mutation);
    world.lock().apply(&mutation);
    let new = VersionedRow { row: binding_in_format(2, 2).encode(), version: 1 };
    assert_eq!(world.lock().binding, [old, new.clone()]);
    assert!(ControlTableBinding::is_current_format(&new.row));
    assert_eq!(binding.upgrade(&new), None);
}

// proves: O-1, O-2
#[test]
fn an_operation_begins_only_behind_the_fence() {
    let world = unfenced_world();
    let report = one(&world, &intent(), Memory::default()).expect("no crash");
    assert_eq!((report.end, report.findings[0].rule, world.counts().mutations), (End::Waiting, "O-2", 0));

    fence(&world);
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    assert_eq!(written_formats(&world), [2; 5]);
}

// proves: C-9, O-1
#[test]
fn an_operation_that_began_in_format_1_ends_in_format_2() {
    let world = World::new(2, true);
    world.lock().execution = Execution::Manual;
    let _ = one(&world, &build::unguarded_intent(), Memory::default());
    assert_eq!(world.phase(), Some(Phase::InProgress));
    for stored in &mut world.lock().stored {
        stored.row = in_format(1, Record::decode(&stored.row).expect("a record")).encode();
    }
    world.lock().binding[0].row = binding_in_format(1, 2).encode();
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    assert_eq!(until_quiet(&world, &intent()).end, End::Succeeded);
    assert_eq!((written_formats(&world), world.publications()), (vec![1, 1, 1, 2, 2, 2], 1));
}
