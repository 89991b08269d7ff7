use super::*;
use crate::admission::absence::Absence;
use crate::admission::checks::{ContentAnswer, ReplicaContent};
use crate::authority::control_table::ControlTableSeen;
use crate::authority::read::AuthorityRead;
use crate::observation::generation::GenerationIdentity;
use crate::record::{Record, Retained};

/// The table to restore has a UUID of its own on each replica.
fn restored_on(at: u32) -> GenerationIdentity {
    GenerationIdentity { uuid: generation(20 + at).uuid, ..generation(20) }
}

fn record() -> Record {
    let mut record = prepared(3);
    let identities = (1..=3).map(|at| Some(restored_on(at))).collect();
    record.extension.retained = vec![Retained { identities, ..retained(1) }];
    record
}

/// The third of three replicas does not respond.
fn absence(record: &Record) -> Result<Absence, &'static str> {
    let control_table = ControlTableSeen::of("p", record.payload.root, &inventory(3));
    let read = AuthorityRead {
        rows: [1, 2].map(|at| (server(at), None)).into(),
        control_tables: [1, 2].map(|at| (server(at), control_table.clone())).into(),
        failures: failures(1),
    };
    Absence::of(record, &record.extension.retained[0], &Terms::default(), &read)
}

fn answer(answered: usize, failed: usize) -> ReplicasAnswer {
    let mut answer = ReplicasAnswer { failures: failures(failed), ..admissible(3) };
    answer.replicas.truncate(answered);
    for (at, replica) in (1..).zip(&mut answer.replicas) {
        replica.tables.insert(CANDIDATE.into(), fact(restored_on(at), at));
    }
    answer
}

// proves: X-4
#[test]
fn a_table_that_was_placed_is_not_restored_without_a_replica() {
    let mut record = record();
    record.extension.retained[0].placed = true;
    assert_eq!(absence(&record), Err("the table has a TablePlacement"));
}

// proves: X-4
#[test]
fn failures_are_excused_only_if_exactly_the_other_replicas_have_answered() {
    let absence = absence(&record()).unwrap();
    for (answered, failed, left) in [(2, 1, 0), (2, 2, 2), (1, 1, 1)] {
        let mut replicas = answer(answered, failed);
        let each = replicas.replicas.iter().map(|its| (its.server_uuid.clone(), ReplicaContent::default()));
        let mut contents = ContentAnswer { replicas: each.collect(), failures: failures(failed) };
        absence.narrow_replicas(&mut replicas);
        absence.narrow_contents(&mut contents);
        assert_eq!((replicas.failures.len(), contents.failures.len()), (left, left), "{answered} answered");
    }
}

// proves: X-4
#[test]
fn an_absent_replica_must_still_be_listed_under_its_host_and_port() {
    for (host, port) in [("h4", 9000), ("h3", 9001)] {
        let mut replicas = answer(2, 1);
        let row = &mut replicas.replicas[1].view[2];
        (row.host, row.port) = (host.into(), port);
        let before = replicas.clone();
        absence(&record()).unwrap().narrow_replicas(&mut replicas);
        assert_eq!(replicas, before);
    }
}

// proves: X-4
#[test]
fn an_absent_replica_is_bound_to_its_own_uuid_of_the_retained_table() {
    let (record, mut replicas) = (record(), answer(2, 1));
    let absence = absence(&record).unwrap();
    absence.narrow_replicas(&mut replicas);
    let bound = absence.bind(admitted(&replicas).unwrap(), &record).unwrap();
    let desired: Vec<_> = bound.by_replica.into_iter().map(|own| own.desired).collect();
    assert_eq!(desired, [1, 2, 3].map(restored_on));
}
