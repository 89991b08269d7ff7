//! G-3: which statement a dispatch stands for, and that an inconsistent dispatch stands for none.

use crate::support::build::{
    CANDIDATE, RETIRED, TARGET, dispatched, names, prepared, queue_row, record_in, render,
};
use publication_protocol::observation::queue::{QueueDoubt, QueueView};
use publication_protocol::record::{Record, RecordError};
use publication_protocol::sql::parse::Ddl;
use publication_protocol::strategy::planned_statements;
use publication_protocol::types::identity::Action;
use publication_protocol::types::phase::Phase;

const NEVER_GIVEN: &str = "t__retired_00000000000000ff";

/// Records that are sound except for the dispatch at `AT`. It follows a retire and precedes a DROP.
fn with_inconsistent_dispatch() -> Vec<Record> {
    const LATER: &str = "t__retired_0000000000000002";
    let cases = [
        (Action::Retire, CANDIDATE, None),
        (Action::Retire, RETIRED, None),
        (Action::Retire, TARGET, Some(NEVER_GIVEN)),
        (Action::Retire, RETIRED, Some(TARGET)),
        (Action::Retire, RETIRED, Some("other__retired_0000000000000001")),
        (Action::Bootstrap, RETIRED, None),
        (Action::Drop, TARGET, None),
        (Action::Drop, CANDIDATE, None),
        (Action::Drop, NEVER_GIVEN, None),
        (Action::Drop, LATER, None),
        (Action::Drop, RETIRED, Some(NEVER_GIVEN)),
    ];
    let record = |(action, from, to)| {
        let record = dispatched(record_in(Phase::RetirePending, 2), Phase::RetirePending, action, from, to);
        let record = dispatched(record, Phase::RetirePending, Action::Retire, RETIRED, Some(LATER));
        dispatched(record, Phase::DropPending, Action::Drop, LATER, None)
    };
    let sound = record((Action::Drop, RETIRED, None));
    assert_eq!(Record::decode(&sound.encode()), Ok(sound));
    cases.map(record).to_vec()
}

const AT: usize = 2;

// proves: C-9, G-3
#[test]
fn a_record_with_an_inconsistent_dispatch_is_malformed() {
    let publish = |from, to| dispatched(prepared(2, true), Phase::Dispatching, Action::Publish, from, to);
    let publishes =
        [publish(CANDIDATE, None), publish("other", Some(TARGET)), publish(CANDIDATE, Some("other"))];
    for record in with_inconsistent_dispatch().into_iter().chain(publishes) {
        let refused = Record::decode(&record.encode()).err();
        assert_eq!(refused, Some(RecordError::Malformed("dispatches")), "{:?}", record.payload.dispatches);
    }
}

// proves: G-3
#[test]
fn an_inconsistent_dispatch_yields_no_drop_and_matches_no_queue_entry() {
    for record in with_inconsistent_dispatch() {
        let dispatch = &record.payload.dispatches[AT];
        assert!(matches!(record.statement(dispatch).ddl, Ddl::CreateIfNotExists { .. }), "{dispatch:?}");
        let rows = [1, 2].map(|replica| queue_row(&record, dispatch, replica, Some(0)));
        assert_eq!(record.queue_view(dispatch, &rows), QueueView::Unknown(QueueDoubt::ForeignStatement));
    }
}

// proves: G-3
#[test]
fn the_target_is_not_dropped_even_if_a_retire_claims_to_have_given_its_name() {
    let record = record_in(Phase::Committed, 2);
    let record = dispatched(record, Phase::RetirePending, Action::Retire, CANDIDATE, Some(TARGET));
    let record = dispatched(record, Phase::DropPending, Action::Drop, TARGET, None);
    let statement = record.statement(record.last_dispatch().expect("a dispatch"));
    assert!(matches!(statement.ddl, Ddl::CreateIfNotExists { .. }), "{statement:?}");
}

#[test]
fn the_plan_has_the_statements_that_a_publication_sends() {
    let first = dispatched(prepared(2, false), Phase::Completed, Action::Publish, CANDIDATE, Some(TARGET));
    for (record, target_exists) in [(record_in(Phase::Completed, 2), true), (first, false)] {
        let sent: Vec<_> =
            record.payload.dispatches.iter().map(|d| (d.action, render(&record.statement(d)))).collect();
        let planned: Vec<_> = planned_statements(&names(), target_exists)
            .iter()
            .map(|(action, statement)| (*action, render(statement).replace("t__retired_<random>", RETIRED)))
            .collect();
        assert_eq!(planned, sent);
    }
}
