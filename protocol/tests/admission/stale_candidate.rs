//! a candidate that was created before the live table.
#![allow(clippy::unwrap_used)]

use crate::support::build::{self, CANDIDATE, NEW, OLD, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::world::World;
use futures::executor::block_on;
use publication_protocol::admission::Terms;
use publication_protocol::admission::age::{Creation, Creations};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{End, ObjectState, Report, Tracker};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::VersionedRow;
use publication_protocol::types::code::ErrorCode;

/// Servers that tell these creation times.
pub struct Dated<F>(pub Worker, pub F);

impl<F: Fn() -> Creations + Sync> FakeCatalog for Dated<F> {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.0.replicas(ask).await
    }
    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.0.preflight(ask).await
    }
    async fn creations(&self, _: &str, names: &[&str]) -> Creations {
        let named = names.iter().filter_map(|name| self.0.world.at(name)[0]);
        let named = Vec::from_iter(named.map(|table| build::generation(table).uuid.to_string()));
        let mut answer = self.1();
        answer.writes.retain(|write| named.contains(&write.uuid));
        answer
    }
}

catalog_port!(Dated<F>, F: Fn() -> Creations + Sync);

/// Each row has a generation, its second and its Keeper transaction.
pub fn created(rows: &[(u64, i64, Option<i64>)]) -> Creations {
    let creation = |&(table, seconds, transaction): &(u64, i64, Option<i64>)| Creation {
        seconds,
        transaction,
        uuid: build::generation(table).uuid.to_string(),
        nodes_late_seconds: Some(0),
    };
    Creations { tables: rows.iter().map(creation).collect(), ..Creations::default() }
}

fn pass(world: &World, refuses: bool, creations: impl Fn() -> Creations + Sync) -> Report {
    let (worker, catalog) = (Worker::new(world), Dated(Worker::new(world), creations));
    let ports =
        Ports { control: &worker, catalog: &catalog, ddl: &worker, owners: &worker, environment: &worker };
    let mut terms = Terms::unguarded();
    terms.refuses_stale = refuses;
    let request = Request {
        object: &ObjectState::default(),
        intent: Intent { terms, ..build::intent() },
        inputs_digest: String::new(),
    };
    block_on(reconcile(request, &mut Tracker::default(), &ports, || None, |_| {})).report
}

// proves: X-5
#[test]
fn a_candidate_that_is_older_than_the_live_table_fails_and_writes_nothing() {
    for (what, rows, is_stale) in [
        ("newer", vec![(OLD, 10, Some(1)), (NEW, 20, Some(2))], false),
        ("older", vec![(OLD, 20, Some(2)), (NEW, 10, Some(1))], true),
        ("older within one second", vec![(OLD, 10, Some(2)), (NEW, 10, Some(1))], true),
        ("newer, and Keeper's clock was set back", vec![(OLD, 20, Some(1)), (NEW, 10, Some(2))], false),
        ("older than a plain target", vec![(OLD, 20, None), (NEW, 10, Some(1))], true),
        ("as old as a plain target", vec![(OLD, 10, None), (NEW, 10, Some(1))], false),
        (
            "newer, except on a new shard",
            vec![(OLD, 10, None), (NEW, 20, None), (NEW, 30, None), (OLD, 40, None)],
            false,
        ),
        (
            "older, except on a new shard",
            vec![(NEW, 10, None), (OLD, 20, None), (OLD, 30, None), (NEW, 40, None)],
            true,
        ),
    ] {
        let world = World::new(2, true);
        let report = pass(&world, true, || created(&rows));
        if is_stale {
            let said = (report.end, report.findings[0].code, report.findings[0].rule, report.converged);
            assert_eq!(said, (End::Failed, ErrorCode::Superseded, "X-5", false), "{what}");
            assert_eq!((world.counts().mutations, world.at(TARGET)), (0, vec![Some(OLD); 2]), "{what}");
            pass(&world, false, || created(&rows));
        }
        assert_eq!(world.at(TARGET), [Some(NEW); 2], "{what}");
    }
}

// proves: X-5, C-15
#[test]
fn nodes_that_were_made_again_do_not_make_a_candidate_newer() {
    for (what, restored, candidate_seconds, late, end) in [
        ("a restored candidate", 1, 30, 6, End::Stalled),
        ("within the tolerance", 1, 30, 5, End::Succeeded),
        ("a candidate from before the target's restore", 0, 10, 6, End::Stalled),
        ("a fresh candidate", 0, 30, 6, End::Succeeded),
    ] {
        let mut answer = created(&[(OLD, 20, Some(20)), (NEW, candidate_seconds, Some(candidate_seconds))]);
        answer.tables[restored].nodes_late_seconds = Some(late);
        assert_eq!(pass(&World::new(2, true), true, || answer.clone()).end, end, "{what}");
    }
}

// proves: X-5
#[test]
fn an_age_that_is_not_known_publishes_nothing_and_fails_nothing() {
    let failures = vec![("h2:9000".to_owned(), ReadFailure::Unavailable)];
    let of_one = Creations { failures, ..created(&[(OLD, 10, None), (NEW, 20, None)]) };
    for answer in [of_one, created(&[(OLD, 10, None), (build::ALIEN, 20, None)])] {
        let world = World::new(2, true);
        assert_eq!((pass(&world, true, || answer.clone()).end, world.counts().mutations), (End::Waiting, 0));
    }
    let first = World::new(2, false);
    assert_eq!(pass(&first, true, Creations::default).end, End::Succeeded, "there is no live table");
}

// proves: X-5
#[test]
fn a_swap_by_another_operator_does_not_make_its_own_candidate_stale() {
    let world = World::new(2, true);
    for replica in &mut world.lock().replicas {
        replica.tables.extend([(TARGET.to_owned(), NEW), (CANDIDATE.to_owned(), OLD)]);
    }
    // The record was read before that operator took it.
    let taken = || {
        let row = build::record_in(publication_protocol::types::phase::Phase::InProgress, 2).encode();
        world.lock().stored.push(VersionedRow { row, version: 2 });
        created(&[(OLD, 10, Some(1)), (NEW, 20, Some(2))])
    };
    assert_eq!(pass(&world, true, taken).end, End::Waiting);
}
