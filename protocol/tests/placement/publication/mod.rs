//! V-4: publications, verdicts, expiry and drift of a table that only some replicas hold, over the real drivers.

mod bed;

use crate::support::build::{self, ALIEN, NEW, OLD, TARGET};
use crate::support::facts::says;
use crate::support::ports::Worker;
use crate::support::run::until_end;
use crate::support::world::{Execution, Fault, ReplicaSim};
use bed::*;
use futures::executor::block_on;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::driver::drift::{Difference, Published};
use publication_protocol::driver::ports::{Catalog, ControlTable};
use publication_protocol::driver::verdict::Outcome;
use publication_protocol::driver::{End, Tracker, admission_ask, review};
use publication_protocol::observation::generation::TableFact;
use publication_protocol::receipt::{Document, Scene, of};
use publication_protocol::record::Retention;
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Decision;

const DAY_MS: u64 = 86_400_000;
const THIRD: &str = "h3:9000 (replica 3)";

/// Of a table with a holder, a surplus copy and another replica.
pub fn receipt() -> Document {
    let world = placed(&[1, 3], &Retention::default());
    place(&world, &[1], &[3]);
    let report = publish(&world);
    let scene = Scene::of_report(&report, "platform/analytics".into(), "0.1.0", world.lock().now.wall_ms);
    of(scene.expect("a record"), None)
}

// proves: V-4
#[test]
fn a_placed_table_is_replaced_on_its_holders_whichever_answer_is_lost() {
    for holders in [&[1, 2][..], &[3]] {
        let wanted: Vec<_> = (1..=3).map(|n| Vec::from_iter(holders.contains(&n).then_some(NEWER))).collect();
        let world = placed(holders, &Retention::default());
        let before = world.lock().calls;
        assert_eq!((publish(&world).end, tables(&world)), (End::Succeeded, wanted.clone()));
        let record = stored(&world);
        assert_eq!(record.payload.inventory.replicas.len(), holders.len());
        assert_eq!(record.cluster(), build::inventory(3));

        let calls = world.lock().calls;
        for call in before..calls {
            let world = placed(holders, &Retention::default());
            world.lock().faults.insert(call, Fault::LostAfter);
            let report = publish(&world);
            assert!(world.publications() <= 2, "call {call}");
            assert!(report.end != End::Succeeded || tables(&world) == wanted, "call {call}");
            assert_eq!(
                tables(&world).concat().iter().filter(|table| **table == NEWER).count(),
                holders.len()
            );
        }
    }
}

// proves: V-4
#[test]
fn a_copy_that_the_placement_does_not_know_blocks_admission() {
    let world = placed(&[1, 2], &Retention::default());
    put(&world, TARGET, NEW, &[1, 2, 3]);
    let report = publish(&world);
    assert_eq!((report.end, report.findings[0].rule, world.publications()), (End::Stalled, "V-4", 1));
    says(&report.findings[0], &[THIRD, "its placement does not know"]);
}

// proves: V-4
#[test]
fn a_surplus_copy_that_still_serves_is_replaced_too() {
    let world = placed(&[1], &Retention::default());
    place(&world, &[1], &[3]);
    says(&publish(&world).findings[0], &["is missing on", THIRD, "not reclaimed yet"]);
    put(&world, SECOND, NEWER, &[1, 3]);
    let report = pass(&world, &intent(SECOND), &Retention::default(), &mut Tracker::default());
    assert_eq!((report.end, tables(&world)), (End::Succeeded, vec![vec![NEWER], vec![], vec![NEWER]]));
    says(&report.warnings[0], &[THIRD, "not reclaimed yet"]);
}

// proves: V-4
#[test]
fn nothing_is_dispatched_until_the_candidate_is_on_exactly_the_holders() {
    let world = placed(&[1, 2], &Retention::default());
    put(&world, SECOND, NEWER, &[1]);
    says(&publish(&world).findings[0], &["is missing on h2:9000"]);

    // This catalog cannot read copies, so the reclaim never ends.
    put(&world, SECOND, NEWER, &[1, 2, 3]);
    assert_ne!(publish(&world).end, End::Succeeded);
    assert_eq!(world.publications(), 1);

    let (intent, catalog) = (intent(SECOND), Counted(Worker::new(&world)));
    let read = block_on(catalog.0.read_all(&intent.key().to_string()));
    let answer = block_on(catalog.replicas(&admission_ask(&intent.names)));
    let planned = review(&intent, &read, None, &answer, None);
    assert_eq!(planned.findings.iter().map(|finding| finding.severity).collect::<Vec<_>>(), [Severity::Warn]);
    says(&planned.findings[0], &["reclaims its copy on", THIRD]);
}

// proves: V-4, N-2
#[test]
fn a_writer_on_another_member_holds_the_publication_back() {
    let world = placed(&[1, 2], &Retention::default());
    world.lock().replicas[2].writing.insert(SECOND.into(), 0);
    says(&publish(&world).findings[0], &["still being written", THIRD]);
}

// proves: V-4, D-1
#[test]
fn a_copy_that_appears_after_admission_releases_the_record() {
    let world = placed(&[1, 2], &Retention::default());
    let once = || pass(&world, &intent(SECOND), &Retention::default(), &mut Tracker::default());
    world.lock().witness_refused = true;
    once();
    assert_eq!(world.phase(), Some(Phase::Prepared));
    world.lock().witness_refused = false;
    put(&world, SECOND, NEWER, &[1, 2, 3]);
    says(&once().findings[0], &[SECOND, THIRD]);
    assert_eq!((world.phase(), world.publications()), (Some(Phase::Released), 1));
}

// proves: V-4, G-2
#[test]
fn cleanup_waits_for_the_other_members_and_spares_what_they_have() {
    let world = placed(&[1, 2], &Retention::default());
    let retires = world.entries("retire");
    let report = exchanged_on(&world, &[1, 2]);
    assert_eq!(
        (report.class, world.entries("retire")),
        (Some(Classification::CommittedPendingReceipt), retires)
    );
    says(&report.findings[0], &[THIRD, "must finish the statement too"]);

    // A CREATE was waiting in that replica's queue.
    world.lock().replicas[2].tables.insert(SECOND.into(), ALIEN);
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    let report = publish(&world);
    assert_eq!((report.end, world.entries("retire")), (End::Stalled, retires));
    says(&report.findings[0], &[THIRD, SECOND]);

    world.lock().replicas[2].tables.clear();
    assert_eq!(
        (publish(&world).end, tables(&world)),
        (End::Succeeded, vec![vec![NEWER], vec![NEWER], vec![]])
    );
}

// proves: V-4, Q-3
#[test]
fn a_partial_swap_is_repaired_on_the_holders() {
    let world = placed(&[1, 3], &Retention::default());
    world.lock().replicas[2].refuses.insert("publish", 241);
    assert_eq!(publish(&world).findings[0].code, ErrorCode::PartialTerminal);
    let (mut terms, mut tracker) = (build::terms(), Tracker::default());
    terms.automatic_repair = true;
    let report = until_end(&world, || pass_under(&world, &intent(SECOND), terms.clone(), &mut tracker));
    assert_eq!((report.end, tables(&world)), (End::Succeeded, vec![vec![NEWER], vec![], vec![NEWER]]));
}

// proves: V-4, J-1, J-2
#[test]
fn a_verdict_judges_the_holders() {
    let world = placed(&[1, 2], &Retention::default());
    world.lock().replicas[..2].iter_mut().for_each(|replica| _ = replica.refuses.insert("publish", 241));
    let report = publish(&world);
    assert_eq!(report.findings[0].code, ErrorCode::FailedUnchanged);
    assert!(matches!(decide(&world, Decision::NotApplied, Some(&report)), Outcome::Applied(_)));
    assert_eq!(world.phase(), Some(Phase::Abandoned));
}

// proves: V-4, J-4
#[test]
fn a_member_that_joins_in_the_middle_is_no_holder() {
    let world = placed(&[1, 2], &Retention::default());
    exchanged_on(&world, &[1]);
    world.lock().replicas.push(ReplicaSim::new(4, Default::default()));
    world.lock().execution = Execution::AtOnce;
    world.lock().execute_all();
    assert_eq!(publish(&world).end, End::Stalled);

    let cluster = build::inventory(4);
    assert!(matches!(decide(&world, Decision::Rebound(cluster.digest()), None), Outcome::Applied(_)));
    assert_eq!(
        ControlTableBinding::of(&cluster).matches(&world.lock().binding.last().expect("a binding").row),
        Ok(())
    );
    assert_eq!(publish(&world).end, End::Succeeded);
    assert_eq!(tables(&world), [vec![NEWER], vec![NEWER], vec![], vec![]]);
}

// proves: V-4, R-5
#[test]
fn a_retained_table_expires_on_its_former_holders() {
    let for_a_day = Retention::asked(Some(86_400), None);
    let world = placed(&[1], &for_a_day);
    assert_eq!(run(&world, &intent(SECOND), &for_a_day).end, End::Succeeded);
    place(&world, &[3], &[]);
    put(&world, "t__pub_3", 4, &[3]);
    assert_eq!(run(&world, &intent("t__pub_3"), &Retention::default()).end, End::Succeeded);
    assert_eq!(tables(&world).concat().len(), 5, "{:?}", tables(&world));

    // Without its target a retained table may be the last copy.
    world.advance(2 * DAY_MS);
    put(&world, TARGET, 4, &[]);
    assert_eq!(keep_up(&world).findings[0].code, ErrorCode::UnsafeCleanupIdentity);
    put(&world, TARGET, 4, &[3]);
    assert_eq!((keep_up(&world).end, tables(&world)), (End::Succeeded, vec![vec![], vec![], vec![4]]));
}

// proves: V-4, R-6
#[test]
fn a_placed_table_is_rolled_back() {
    let world = placed(&[2, 3], &Retention::default());
    assert_eq!(run(&world, &intent(SECOND), &Retention::asked(Some(60), None)).end, End::Succeeded);
    let undo = Retention::asked(None, Some(intent(SECOND).operation));
    assert_eq!(run(&world, &intent("t__pub_back"), &undo).end, End::Succeeded);
    assert_eq!(tables(&world), [vec![], vec![NEW, NEWER], vec![NEW, NEWER]]);
}

// proves: V-4, R-7
#[test]
fn only_a_holder_can_miss_the_table() {
    let world = placed(&[1, 2], &Retention::default());
    publish(&world);
    let record = stored(&world);
    let published = Published::of(&record).expect("published");
    let differences = |found: &[(u32, Option<u64>)]| {
        let fact = |(n, table): &(u32, Option<u64>)| {
            (build::server(*n), table.map_or(TableFact::Absent, |table| build::fact(table, *n)))
        };
        published.differences(&found.iter().map(fact).collect::<Vec<_>>())
    };
    let live = Some(NEWER);
    assert_eq!(differences(&[(1, live), (2, live), (3, None), (4, None)]), []);
    assert_eq!(differences(&[(1, live), (2, None), (3, None)]), [(build::server(2), Difference::Missing)]);
    assert_eq!(differences(&[(1, live), (3, None), (4, None)]), [(build::server(2), Difference::Missing)]);
    assert_eq!(
        differences(&[(1, live), (2, live), (3, Some(OLD))]),
        [(build::server(3), Difference::Replaced)]
    );
}
