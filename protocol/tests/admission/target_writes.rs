//! X-6: writes to the live table, over the real driver.
#![allow(clippy::unwrap_used)]

use crate::admission::stale_candidate::{Dated, created};
use crate::retention::{intent, put, world};
use crate::support::build::{self, ALIEN, CANDIDATE, NEW, OLD, TARGET};
use crate::support::ports::Worker;
use crate::support::run::until_end;
use crate::support::world::World;
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::writes::{LastWrite, MutationEnd, Numbering};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{End, ObjectState, Tracker};
use publication_protocol::record::Retention;
use publication_protocol::types::canonical::Digest;

/// Both candidates were created in this second, and by this transaction.
const CREATED: i64 = 20;

fn write(table: u64, transaction: Option<i64>, block: i64, seconds: i64) -> LastWrite {
    let uuid = build::generation(table).uuid.to_string();
    LastWrite {
        group: uuid.clone(),
        uuid,
        partition: "all".into(),
        transaction,
        block,
        seconds,
        part_block: block,
        has_rows: true,
        numbering: transaction.map_or(Numbering::Plain, |_| Numbering::Transactions { since: 0 }),
        ..LastWrite::default()
    }
}

fn refusing() -> Terms {
    let mut terms = Terms::unguarded();
    terms.refuses_writes = true;
    terms
}

fn mutated(replica_since: i64, transaction: i64) -> LastWrite {
    LastWrite {
        mutation_end: Some(MutationEnd { transaction, replica_since }),
        ..write(OLD, Some(18), 1, 18)
    }
}

fn publish(world: &World, candidate: &str, terms: &Terms, writes: impl Fn() -> Vec<LastWrite> + Sync) -> End {
    let intent = intent(candidate);
    let worker = Worker { uid: intent.owner.uid.clone(), ..Worker::new(world) };
    let tables =
        created(&[(OLD, 1, Some(1)), (NEW, CREATED, Some(CREATED)), (ALIEN, CREATED, Some(CREATED))]);
    let catalog = Dated(worker.clone(), || Creations { writes: writes(), ..tables.clone() });
    let ports =
        Ports { control: &worker, catalog: &catalog, ddl: &worker, owners: &worker, environment: &worker };
    let mut tracker = Tracker::default();
    let report = until_end(world, || {
        let intent = Intent { witnessed: world.lock().witnesses.get(&worker.uid).copied(), ..intent.clone() };
        let request = Request {
            object: &ObjectState::default(),
            intent: Intent { terms: terms.clone(), ..intent },
            inputs_digest: String::new(),
        };
        block_on(reconcile(request, &mut tracker, &ports, || None, |_| {})).report
    });
    assert!(report.findings.iter().all(|finding| finding.rule == "X-6"), "{:?}", report.findings);
    report.end
}

// proves: X-6
#[test]
fn a_write_after_the_candidate_was_created_fails_the_publication() {
    let mut discarding = refusing();
    discarding.discards_writes = true;
    for (what, writes, end) in [
        ("earlier, and merged later", vec![write(OLD, Some(19), 1, 30)], End::Succeeded),
        (
            "later, which one replica knows",
            vec![write(OLD, Some(21), 2, 19), write(OLD, Some(19), 1, 19)],
            End::Failed,
        ),
        (
            "earlier, and fetched later",
            vec![write(OLD, None, 1, 19), write(OLD, None, 1, 30)],
            End::Succeeded,
        ),
        (
            "numbered earlier and committed later, as ClickHouse Keeper tells it",
            vec![LastWrite { commit: Some(21), ..write(OLD, Some(19), 1, 19) }, write(OLD, Some(19), 1, 19)],
            End::Failed,
        ),
        (
            "committed earlier",
            vec![LastWrite { commit: Some(19), ..write(OLD, Some(18), 1, 30) }],
            End::Succeeded,
        ),
        (
            "a mutation that is not done",
            vec![LastWrite { is_mutating: true, ..write(OLD, Some(19), 1, 19) }],
            End::Failed,
        ),
        ("a mutation that ended later on one replica", vec![mutated(1, 21), mutated(1, 19)], End::Failed),
        ("a mutation that ended earlier", vec![mutated(1, 19)], End::Succeeded),
        ("a mutation that a new replica has copied", vec![mutated(22, 23)], End::Succeeded),
        ("in the same second", vec![write(OLD, None, 1, CREATED)], End::Failed),
        ("to the candidate", vec![write(NEW, Some(21), 1, 21)], End::Succeeded),
    ] {
        let refused = world();
        assert_eq!(publish(&refused, CANDIDATE, &refusing(), || writes.clone()), end, "{what}");
        assert_eq!(refused.counts().mutations == 0, end == End::Failed, "{what}");
        for terms in [&discarding, &Terms::unguarded()] {
            assert_eq!(publish(&world(), CANDIDATE, terms, || writes.clone()), End::Succeeded, "{what}");
        }
    }
}

// proves: X-6
#[test]
fn a_write_after_admission_is_seen_by_the_last_check() {
    let world = world();
    let writes = || Vec::from_iter(world.phase().map(|_| write(OLD, Some(21), 1, 21)));
    assert_eq!(publish(&world, CANDIDATE, &refusing(), writes), End::Failed);
    assert_eq!(world.at(TARGET), [Some(OLD); 2]);
}

// proves: X-6
#[test]
fn the_load_of_an_overlapping_refresh_is_replaced_only_if_that_is_accepted() {
    let mut overlapping = refusing();
    overlapping.accepts_overlapping_loads = true;
    for (last, terms, live) in [(25, &overlapping, ALIEN), (26, &overlapping, NEW), (25, &refusing(), NEW)] {
        let world = world();
        put(&world, "t__pub_other", ALIEN);
        // The entry has left the replication log before the second refresh.
        let logged = LastWrite { commit: Some(26), ..write(NEW, Some(25), 1, 25) };
        publish(&world, CANDIDATE, &refusing(), || vec![logged.clone()]);
        publish(&world, "t__pub_other", terms, || vec![write(NEW, Some(last), 1, 25)]);
        assert_eq!(world.at(TARGET), [Some(live); 2]);
    }
}
// proves: X-6
#[test]
fn a_rollback_past_a_rebuild_is_refused_although_the_last_table_has_no_write() {
    for (is_rebuild, live) in [(false, OLD), (true, ALIEN)] {
        let (world, mut terms) = (world(), refusing());
        terms.retention = Retention::asked(Some(86_400), None);
        publish(&world, CANDIDATE, &terms, Vec::new);
        if is_rebuild {
            let mut inner = world.lock();
            let row = &mut inner.stored.last_mut().unwrap().row;
            let rebuild = format!(r#""rebuild":{{"uid":"u","proof":"{}"}},"loads""#, Digest::of_bytes(b""));
            row.payload = row.payload.replace(r#""loads""#, &rebuild);
            row.payload_sha256 = Digest::of_bytes(row.payload.as_bytes()).to_string();
        }
        put(&world, "t__pub_other", ALIEN);
        publish(&world, "t__pub_other", &terms, Vec::new);
        terms.retention = Retention::asked(None, Some(intent(CANDIDATE).operation));
        publish(&world, "t__pub_back", &terms, Vec::new);
        assert_eq!(world.at(TARGET), [Some(live); 2]);
    }
}
