//! C-9: the record's codec: strict, bounded, versioned.

use crate::support::build::{CANDIDATE, account, dispatched, in_format, prepared, record_in};
use publication_protocol::observation::queue::Receipt;
use publication_protocol::record::{RawRow, Recent, Record, RecordError};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::Action;
use publication_protocol::types::limits::{
    CLEANUP_EPOCHS_MAX, FENCED_NAMES_MAX, RECENT_OPERATIONS_MAX, RECORD_BYTES_MAX, RECORD_V2_BYTES_MAX,
};
use publication_protocol::types::phase::Phase;

// proves: C-9
#[test]
fn a_record_of_every_phase_is_read_as_it_was_written() {
    for phase in Phase::ALL {
        for (format, replicas) in [(1, 2), (1, 64), (2, 2), (2, 64)] {
            let record = in_format(format, record_in(phase, replicas));
            assert_eq!(Record::decode(&record.encode()), Ok(record));
        }
    }
    let absent = prepared(2, false);
    assert_eq!(Record::decode(&absent.encode()), Ok(absent));
}

fn with_payload(payload: String) -> RawRow {
    let sha = Digest::of_bytes(payload.as_bytes()).to_string();
    RawRow { payload, payload_sha256: sha, ..record_in(Phase::Committed, 2).encode() }
}

// proves: C-9, O03
#[test]
fn payloads_that_are_not_ours_are_refused() {
    let row = in_format(1, record_in(Phase::Committed, 2)).encode();
    let edited = |from: &str, to: &str| {
        assert!(row.payload.contains(from), "{from}");
        Record::decode(&with_payload(row.payload.replacen(from, to, 1)))
    };
    assert_eq!(edited("\"schema\":1", "\"schema\":3"), Err(RecordError::UnknownVersion(3)));
    assert_eq!(edited("\"schema\":1", "\"schema\":2"), Err(RecordError::Malformed("payload")));
    assert_eq!(edited("\"schema\":1,", ""), Err(RecordError::Malformed("schema")));
    assert_eq!(edited("\"rowCount\":10", "\"rowCount\":-1"), Err(RecordError::Malformed("payload")));
    assert_eq!(
        edited("\"rowCount\":10", "\"rowCount\":10,\"more\":1"),
        Err(RecordError::Malformed("payload"))
    );
    assert_eq!(edited("\"target\":\"t\"", "\"target\":\"u\""), Err(RecordError::Malformed("target_key")));
    assert_eq!(edited("t__pub_1\"}", "t\"}"), Err(RecordError::Malformed("names")));
    assert_eq!(edited("\"host\":\"h1\"", "\"host\":\"h9\""), Err(RecordError::Malformed("inventory")));
    assert_eq!(Record::decode(&with_payload(String::new())), Err(RecordError::Malformed("payload")));
    assert_eq!(Record::decode(&with_payload("{".into())), Err(RecordError::Malformed("payload")));
    let truncated = RawRow { payload: row.payload[..row.payload.len() - 1].into(), ..row.clone() };
    assert_eq!(Record::decode(&truncated), Err(RecordError::DigestMismatch));
    let most = " ".repeat(RECORD_BYTES_MAX);
    assert_eq!(Record::decode(&with_payload(most)), Err(RecordError::Malformed("payload")));
    let big = " ".repeat(RECORD_BYTES_MAX + 1);
    assert_eq!(Record::decode(&with_payload(big)), Err(RecordError::Oversized(RECORD_BYTES_MAX + 1)));
}

// proves: C-9
#[test]
fn a_payload_in_another_spelling_is_refused() {
    for format in [1, 2] {
        other_spellings_are_refused(in_format(format, record_in(Phase::Completed, 2)).encode());
    }
}

fn other_spellings_are_refused(row: RawRow) {
    let spelt = |from: &str, to: &str| {
        assert!(row.payload.contains(from), "{from}");
        Record::decode(&RawRow {
            target_key: row.target_key.clone(),
            phase: row.phase.clone(),
            dispatch_epoch: 3,
            ..with_payload(row.payload.replacen(from, to, 1))
        })
    };
    let refused = Err(RecordError::Malformed("payload (not canonical)"));
    assert_eq!(spelt("{", "{ "), refused, "space");
    assert_eq!(
        spelt("\"rowCount\":10", "\"rowCount\":9,\"rowCount\":10"),
        Err(RecordError::Malformed("payload")),
        "twice"
    );
    assert_eq!(spelt("\"atMs\":2,", "\"atMs\":2,\"cleared\":false,"), refused, "a default, said");
    assert_eq!(spelt("\"preparedMs\"", "\"earlierVerdicts\":[],\"preparedMs\""), refused, "nothing, said");
    // Readers of other versions would drop it at their next write.
    assert_eq!(spelt("\"codes\":{", "\"more\":1,\"codes\":{"), refused, "an unknown field");
    assert_eq!(Record::decode(&row).map(|r| r.encode()), Ok(row));
}

// proves: C-9, O03
#[test]
fn columns_that_contradict_the_payload_are_refused() {
    let spoilt = |phase: Phase, spoil: fn(&mut RawRow)| {
        let mut row = record_in(phase, 2).encode();
        spoil(&mut row);
        Record::decode(&row).expect_err("refused")
    };
    let committed = |spoil| spoilt(Phase::Committed, spoil);
    assert_eq!(committed(|r| r.operation_id = "x".into()), RecordError::Malformed("operation_id"));
    assert_eq!(committed(|r| r.fence_token = "x".into()), RecordError::Malformed("fence_token"));
    assert_eq!(committed(|r| r.phase = "x".into()), RecordError::Malformed("phase"));
    assert_eq!(committed(|r| r.target_key = "x".into()), RecordError::Malformed("target_key"));
    assert_eq!(committed(|r| r.dispatch_epoch = 0), RecordError::Malformed("dispatches"));
    assert_eq!(committed(|r| r.dispatch_epoch = 2), RecordError::Malformed("dispatches"));
    // The phase column is outside the payload's digest: a phase that the dispatches contradict is malformed.
    for phase in ["PREPARED", "RETIRE_DISPATCHING", "RETIRE_PENDING", "DROP_DISPATCHING", "DROP_PENDING"] {
        let mut row = record_in(Phase::Committed, 2).encode();
        row.phase = phase.into();
        assert_eq!(Record::decode(&row), Err(RecordError::Malformed("dispatches")), "{phase}");
    }
    for phase in ["DISPATCHING", "IN_PROGRESS", "COMMITTED", "COMPLETED", "ABANDONED"] {
        let mut row = record_in(Phase::Prepared, 2).encode();
        row.phase = phase.into();
        assert_eq!(Record::decode(&row), Err(RecordError::Malformed("dispatches")), "{phase}");
    }
}

// proves: C-9
#[test]
fn lists_may_be_full_and_no_longer() {
    let one = record_in(Phase::Dispatching, 2);
    let fence = one.fences().pop().expect("the candidate's name");
    let recent = record_in(Phase::Completed, 2).recent_with_self(1).pop().expect("itself");
    let read = |fences: usize, operations: usize| {
        let mut record = one.clone();
        record.payload.fenced = vec![fence.clone(); fences];
        record.payload.recent = vec![recent.clone(); operations];
        Record::decode(&record.encode()).map(|_| ())
    };
    assert_eq!(read(FENCED_NAMES_MAX, RECENT_OPERATIONS_MAX), Ok(()));
    let refused = Err(RecordError::Malformed("fenced or recent"));
    assert_eq!(read(FENCED_NAMES_MAX + 1, 0), refused);
    assert_eq!(read(0, RECENT_OPERATIONS_MAX + 1), refused);
}

// proves: C-10, H-3, B-7
#[test]
fn of_its_releases_an_operation_lists_one_and_others_stay() {
    let own = record_in(Phase::Released, 2);
    let released = own.recent_with_self(3).pop().expect("itself");
    let completed = record_in(Phase::Completed, 2).recent_with_self(2).pop().expect("itself");
    let others = Recent { operation: Digest::of_bytes(b"another"), ..released.clone() };
    let mut again = own.clone();
    again.payload.recent = vec![others.clone(), released.clone(), completed.clone()];
    let last = Recent { final_version: 9, ..released };
    assert_eq!(again.recent_with_self(9), [others, completed, last]);
}

/// Every list as full as the protocol lets it become, every receipt complete.
fn full(replicas: u32) -> Record {
    let mut record = account(dispatched(
        prepared(replicas, true),
        Phase::Dispatching,
        Action::Publish,
        CANDIDATE,
        Some("t"),
    ));
    for n in 1..=CLEANUP_EPOCHS_MAX {
        let to = format!("t__retired_{n:016x}");
        record = account(dispatched(record, Phase::RetirePending, Action::Retire, CANDIDATE, Some(&to)));
    }
    let last = record.payload.dispatches.len() - 2;
    for old in record.payload.dispatches[1..last].iter_mut() {
        old.receipt.iter_mut().for_each(Receipt::fold);
    }
    let recent = record.recent_with_self(u64::MAX).pop().expect("itself");
    record.payload.recent = vec![recent; 64];
    record
}

// proves: C-9
#[test]
fn the_worst_case_of_64_members_fits_and_bounds_a_full_record() {
    // A change of these changes which clusters are admitted.
    for (replicas, bytes) in [(2, 53_490), (64, 69_844)] {
        let worst = prepared(replicas, true).worst_case_bytes();
        assert!(worst <= RECORD_V2_BYTES_MAX, "{replicas} members: {worst} bytes");
        assert_eq!(worst, bytes, "{replicas} members");
        let full = full(replicas).encode().payload.len();
        assert!(full <= worst, "{replicas} members: {full} of {worst} bytes");
    }
}

// proves: C-9
#[test]
fn what_could_outgrow_the_limit_is_refused_at_admission() {
    use publication_protocol::driver::Memory;
    use publication_protocol::types::code::ErrorCode;
    let world = crate::support::world::World::new(64, true);
    world.lock().host_prefix = "a-very-long-host-name.".repeat(120);
    let report = crate::support::run::one(&world, &crate::support::build::intent(), Memory::default())
        .expect("no crash");
    assert_eq!((report.findings[0].code, report.findings[0].rule), (ErrorCode::UnsupportedTopology, "C-9"));
    assert_eq!(world.counts().mutations, 0);
}

// proves: C-9, D-6
#[test]
fn a_folded_receipt_is_accounted_and_is_no_success() {
    let mut record = record_in(Phase::Completed, 2);
    let receipt = record.payload.dispatches[0].receipt.as_mut().expect("a receipt");
    let (before, codes) = (receipt.clone(), receipt.codes.len());
    receipt.fold();
    let once = receipt.clone();
    receipt.fold();
    assert_eq!((&once, codes), (&*receipt, 2), "folding again changes nothing");
    assert!(before.is_success() && !once.is_success(), "a digest proves no code");
    assert!(record.payload.dispatches[0].is_accounted());
}
