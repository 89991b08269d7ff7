//! B-6 (m), F-2: when the loss of the records in Keeper may be accepted.
#![allow(clippy::panic)]

use crate::support::build::{intent, now, queue_row, random, record_in, root};
use crate::support::ports::Worker;
use crate::support::world::World;
use futures::executor::block_on;
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::loss::{
    Borne, Relying, accepted, check_no_other_lost_root, is_lost, may_end,
};
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{Names, RootId};
use publication_protocol::types::limits::{RECENT_OPERATIONS_MAX, STALE_READ_MS_MAX};
use publication_protocol::types::phase::Phase;
use std::collections::BTreeSet;

fn relying() -> Relying {
    let names = Names::new("c", "db", "orders", "orders__pub_1").expect("good names");
    Relying { object: "shop/orders".into(), names }
}

fn borne(database: &str, table: &str) -> Borne {
    let table = TableName { database: database.into(), table: table.into() };
    Borne { replica: "replica 2 (h2:9000)".into(), table }
}

fn refused(result: Result<(), Finding>) -> String {
    let finding = result.expect_err("refused");
    assert_eq!(
        (finding.code, finding.severity, finding.rule),
        (ErrorCode::AuthorityLost, Severity::Block, "B-6")
    );
    finding.message
}

fn row(code: Option<u32>) -> QueueRow {
    let record = record_in(Phase::Dispatching, 2);
    queue_row(&record, record.last_dispatch().expect("a dispatch"), 1, code)
}

// proves: B-6
#[test]
fn only_the_lost_root_is_accepted() {
    let lost = BTreeSet::from([root()]);
    assert_eq!(accepted(&root().to_string(), &lost), Ok(root()));
    let other = RootId::draw(&random(3));
    for field in [String::new(), other.to_string(), root().to_string().to_uppercase(), "yes".into()] {
        let message = refused(accepted(&field, &lost).map(|_| ()));
        assert!(message.contains(&root().to_string()), "names what to accept: {message}");
    }
    // Without any root there is nothing to accept, and an empty field accepts nothing.
    assert!(accepted("", &BTreeSet::new()).is_err());
}

/// Every root that something unresolved rests on is named in turn; none of them leaves the platform without an exit.
// proves: B-6
#[test]
fn each_lost_root_is_given_up_by_its_own_name() {
    let (own, older) = (root(), RootId::draw(&random(3)));
    let lost = BTreeSet::from([own, older]);
    let left = |root, others: &[(String, RootId)]| check_no_other_lost_root(root, Some(own), others);
    let older_object = [("shop/orders".to_owned(), older)];
    // The cluster's own root first, then the older one: or the other way round.
    assert_eq!(accepted(&own.to_string(), &lost), Ok(own));
    let next = refused(left(own, &older_object));
    assert!(next.contains("shop/orders") && next.contains(&older.to_string()), "{next}");
    assert_eq!(accepted(&older.to_string(), &lost), Ok(older));
    assert!(refused(left(older, &[])).contains(&own.to_string()), "nobody accepted the cluster's own");
    assert_eq!(left(own, &[]), Ok(()));
    assert_eq!(check_no_other_lost_root(older, None, &[]), Ok(()), "the cluster's object was made anew");
}

// proves: B-6
#[test]
fn nothing_ends_while_a_statement_of_ours_may_still_run() {
    assert_eq!(may_end(&[relying()], &[], &[]), Ok(()));
    assert_eq!(may_end(&[relying()], &[row(Some(0)), row(Some(48))], &[]), Ok(()));
    let raw = |status: &str, code, text| QueueRow {
        status: Some(status.into()),
        exception_code: code,
        exception_text: text,
        ..row(None)
    };
    let unfinished = [
        row(None),
        QueueRow { status: None, ..row(Some(0)) },
        raw("Removing", None, ExceptionText::Null),
        raw("Finished", None, ExceptionText::Null),
        raw("Unheard", Some(0), ExceptionText::Empty),
    ];
    for open in unfinished {
        let message = refused(may_end(&[relying()], &[row(Some(0)), open.clone()], &[]));
        assert!(message.contains(&open.entry), "{message}");
        // Nobody relies on it: the control table's own CREATE may be under way just as well.
        refused(may_end(&[], std::slice::from_ref(&open), &[]));
        // Somebody else's entry is none of our business.
        for token in ["", "chpub12:x", "other"] {
            let foreign = QueueRow { token: token.into(), ..open.clone() };
            assert_eq!(may_end(&[relying()], &[foreign], &[]), Ok(()));
        }
    }
}

// proves: B-6
#[test]
fn nothing_ends_while_a_late_statement_could_move_a_table() {
    for name in [
        "orders__pub_1",
        "orders__retired_0123456789abcdef",
        "orders__retired_",
        "orders__pub_fix_0123456789abcdef",
    ] {
        let message = refused(may_end(&[relying()], &[], &[borne("db", name)]));
        for part in [&format!("db.{name}")[..], "shop/orders", "replica 2", "unused names"] {
            assert!(message.contains(part), "{part} in {message}");
        }
    }
    let harmless = [
        borne("db", "orders"),
        borne("db", "orders__pub_2"),
        borne("db", "orders_private"),
        borne("db", "orders2__retired_0123456789abcdef"),
        borne("other", "orders__pub_1"),
    ];
    assert_eq!(may_end(&[relying()], &[], &harmless), Ok(()));
    assert_eq!(may_end(&[], &[], &[borne("db", "orders__pub_1")]), Ok(()), "of nobody that is given up");
    // Long lists are cut, and say so.
    let many: Vec<Borne> = (0..9).map(|n| borne("db", &format!("orders__retired_{n}"))).collect();
    assert!(refused(may_end(&[relying()], &[], &many)).contains("and 6 more"));
}

// proves: F-2
#[test]
fn a_full_history_is_believed_as_far_as_it_reaches() {
    let shown = Intent { witnessed: Some((root(), 5)), ..intent() };
    let lost = |listed: usize, oldest: u64| {
        let mut record = record_in(Phase::Completed, 2);
        record.operation = Digest::of_bytes(b"another");
        let recent = record.recent_with_self(oldest).pop().expect("itself");
        record.payload.recent = vec![recent; listed];
        let world = World::new(2, true);
        world.lock().stored.push(VersionedRow { row: record.encode(), version: 900 });
        is_lost(&shown, &read(&world), now(1), &mut None)
    };
    assert_eq!(lost(RECENT_OPERATIONS_MAX, 6), Ok(false), "it may have been listed before");
    assert_eq!(lost(RECENT_OPERATIONS_MAX, 5), Ok(true));
    assert_eq!(lost(RECENT_OPERATIONS_MAX - 1, 6), Ok(true), "nothing was dropped from the list yet");
}

fn read(world: &World) -> AuthorityRead {
    block_on(Worker::new(world).read_all(&intent().key().to_string()))
}

fn holding(phase: Phase, version: u64) -> World {
    let world = World::new(2, true);
    world.lock().stored.push(VersionedRow { row: record_in(phase, 2).encode(), version });
    world
}

// proves: F-2, B-6, C-13
#[test]
fn with_the_facade_there_only_what_is_lost_ends() {
    let shown = Intent { witnessed: Some((root(), 5)), ..intent() };
    let look =
        |world: &World, at: u64, since: &mut Option<u64>| is_lost(&shown, &read(world), now(at), since);
    // In flight, and as new as it was shown: it is not given up, whatever the platform accepts.
    let mut since = None;
    assert_eq!(look(&holding(Phase::InProgress, 5), 1, &mut since), Ok(false));
    assert_eq!(since, None);
    // The row is gone, or the control table is another one.
    let empty = World::new(2, true);
    assert_eq!(look(&empty, 1, &mut since), Ok(true));
    let moved = Intent { root: RootId::draw(&random(3)), ..shown.clone() };
    assert_eq!(is_lost(&moved, &read(&empty), now(1), &mut since), Ok(true));
    assert_eq!(since, None);
    // Older than shown: only when it stays so, and on every replica.
    let older = holding(Phase::Prepared, 4);
    let waits = look(&older, 1_000, &mut since).expect_err("may be a stale read");
    assert_eq!((waits.severity, waits.rule), (Severity::Wait, "C-13"));
    assert!(look(&older, 1_000 + STALE_READ_MS_MAX, &mut since).is_err());
    assert_eq!(look(&older, 1_001 + STALE_READ_MS_MAX, &mut since), Ok(true));
    assert_eq!(look(&older, 1_002 + STALE_READ_MS_MAX, &mut since), Ok(true));
    // A row that does not decode may be read again as well.
    let malformed = holding(Phase::Prepared, 5);
    malformed.lock().stored.last_mut().expect("a row").row.payload.push('x');
    let waits = look(&malformed, 1, &mut None).expect_err("says nothing");
    assert_eq!((waits.code, waits.severity), (ErrorCode::AuthorityMalformed, Severity::Wait));
    older.lock().replicas[1].up = false;
    let silent = look(&older, 2_000 + STALE_READ_MS_MAX, &mut since).expect_err("may hold the newer record");
    assert_eq!((silent.severity, since), (Severity::Wait, None));
}
