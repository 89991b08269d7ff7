use super::control_table::ControlTableBinding;
use super::local::{Local, LocalOrder};
use super::*;
use crate::admission::samples::{self, digest, inventory, now, prepared, server, table_name};
use crate::record::{Destination, Extension, Move, Partial, PartialStep};
use crate::types::phase::Phase;
use crate::types::remedies;

fn verified(write: impl Into<Write>, statement: Option<Statement>) -> Verified {
    let (cas, mutation) = PendingCas::new(None, write, statement, server(1), now(0));
    let Mutation::Insert(row) = mutation else { panic!("{mutation:?}") };
    cas.verify(Some((server(1), Some(VersionedRow { row, version: 0 })))).unwrap()
}

// proves: C-4, C-5, C-7
#[test]
fn only_a_write_that_was_sent_once_and_acknowledged_is_read_back() {
    let after = |outcome, transport_calls| MutationAnswer { outcome, transport_calls }.acknowledged();
    assert_eq!(after(MutationOutcome::Acknowledged, 1), Ok(()));
    assert_eq!(after(MutationOutcome::Acknowledged, 2), Err(Unverified::NotSentOnce));
    assert_eq!(after(MutationOutcome::Conflict, 1), Err(Unverified::Conflict));
    assert_eq!(after(MutationOutcome::Refused, 1), Err(Unverified::Refused));
    assert_eq!(after(MutationOutcome::Unknown, 1), Err(Unverified::Unknown));
}

// proves: G-3
#[test]
fn the_size_limit_is_lifted_only_for_the_drop_of_a_partition_source_or_a_retained_table() {
    let partial = Partial {
        partitions: vec!["202701".into()],
        retain_seconds: None,
        twin: None,
        second_twin: None,
        reverts: false,
        stage: PartialStep::Idle,
        groups: Vec::new(),
        repeats: 0,
        error: None,
        nonce: None,
        guard: None,
    };
    let of_partitions = Extension { partial: Some(Box::new(partial)), ..Extension::default() };
    let mut of_expiry = Extension::default();
    of_expiry.retention.moves = Some(Move { generation: digest(1), to: Destination::Dropped });
    for (extension, lifts) in [(Extension::default(), false), (of_partitions, true), (of_expiry, true)] {
        let mut record = Record { extension, ..prepared(2) };
        samples::dispatch(&mut record, Phase::Dispatching, Action::Publish);
        for (phase, action, expected) in
            [(Phase::RetireDispatching, Action::Retire, false), (Phase::DropDispatching, Action::Drop, lifts)]
        {
            samples::account(&mut record, 0);
            samples::dispatch(&mut record, phase, action);
            let statement = record.last_dispatch().map(|last| record.statement(last));
            let permit = verified(record.clone(), statement).permit.unwrap();
            assert_eq!(permit.lifts_drop_limit(), expected, "{action:?} with {:?}", record.extension);
        }
    }
}

// proves: C-12
#[test]
fn a_permit_for_one_server_expires() {
    let record = prepared(2);
    let order = LocalOrder {
        server: server(2),
        statement: Local::DropGuard(table_name("t__pub_key_1")),
        token: CorrelationToken::draw(
            record.operation,
            Action::Publish,
            1,
            &crate::types::identity::Random([1; 32]),
        ),
    };
    for (age, is_in_time) in [(DISPATCH_PERMIT_MS_MAX, true), (DISPATCH_PERMIT_MS_MAX + 1, false)] {
        let write = Write { record: record.clone(), orders: vec![order.clone()] };
        assert_eq!(verified(write, None).local.pop().unwrap().redeem(now(age)), is_in_time);
    }
}

// proves: O-2
#[test]
fn an_upgrade_writes_the_current_format_whichever_format_the_binding_has() {
    let old = ControlTableBinding { schema: 1, ..ControlTableBinding::of(&inventory(2)) };
    let upgrade = old.upgrade(&VersionedRow { row: old.encode(), version: 0 });
    let Some(Mutation::Update { row, .. }) = upgrade else { panic!("{upgrade:?}") };
    assert!(ControlTableBinding::is_current_format(&row));
}

// proves: B-5
#[test]
fn a_cluster_that_shares_no_server_with_the_binding_is_taken_for_a_clone() {
    let own = ControlTableBinding::of(&inventory(2));
    for (bound, remedy) in [([1, 3], remedies::REBOUND), ([3, 4], remedies::CLONE)] {
        let row = ControlTableBinding { servers: bound.map(server).into(), ..own.clone() }.encode();
        assert_eq!(own.matches(&row).unwrap_err().remedy, Some(remedy));
    }
}
