use super::*;
use crate::admission::activity::{ActivityAnswer, ReplicaActivity};
use crate::admission::leftover::Leftover;
use crate::admission::placed::in_force;
use crate::admission::retention::{check_undivided, forgotten, is_below, restored};
use crate::admission::writes::ProtectedSince;
use crate::observation::generation::GenerationIdentity;
use crate::record::{Retained, Retention, StoredRecord};
use crate::types::identity::Names;
use crate::types::limits::RETAINED_MAX;
use crate::types::phase::Phase;

// proves
#[test]
fn zero_seconds_drop_the_old_table_except_in_a_rollback() {
    assert_eq!(Retention::asked(Some(0), None).seconds, None);
    assert_eq!(Retention::asked(Some(1), None).seconds, Some(1));
    assert_eq!(Retention::asked(Some(0), Some(digest(1))).seconds, Some(86_400));
}

// proves
#[test]
fn a_publication_waits_for_one_generation_too_many_and_never_takes_the_name_of_one() {
    let judged = |all: &[Retained]| restored(&names(), &Retention::default(), all).err().map(|it| it.code);
    let all: Vec<_> = (1..).map(retained).take(RETAINED_MAX + 1).collect();
    assert_eq!(judged(&all[..RETAINED_MAX]), None);
    assert_eq!(judged(&all), Some(ErrorCode::AuthorityConflict));
    assert_eq!(
        judged(&[Retained { name: CANDIDATE.into(), ..retained(1) }]),
        Some(ErrorCode::CandidateNameSpent)
    );
}

// proves: Y-21
#[test]
fn only_plain_copies_that_were_united_cannot_be_restored() {
    for (table, replicas, rows_moved, is_refused) in [
        (plain(OLD), 2, true, true),
        (plain(OLD), 2, false, false),
        (plain(OLD), 1, true, false),
        (generation(OLD), 2, true, false),
    ] {
        let kept = Retained { identities: vec![Some(table); replicas as usize], rows_moved, ..retained(1) };
        assert_eq!(check_undivided(&kept, &inventory(replicas)).is_err(), is_refused, "{kept:?}");
    }
}

// proves: G-3
#[test]
fn a_keeper_path_is_below_another_only_after_a_slash() {
    let at = |path: &str| GenerationIdentity { zookeeper_path: path.into(), ..generation(NEW) };
    for (kept, table, expected) in
        [("/t/1", "/t/1/new", true), ("/t/1", "/t/10", false), ("/t/1", "/t/1", false), ("", "/t/1", false)]
    {
        let old = Retained { identities: vec![Some(at(kept))], ..retained(1) };
        assert_eq!(is_below(&at(table), &old), expected, "{table} and {kept}");
    }
}

// proves: R-5
#[test]
fn a_retired_table_is_forgotten_unless_it_is_retained_or_an_operation_may_be_using_it() {
    let (listed, unlisted) = (retained(7).name, retained(8).name);
    for (phase, candidate, table, is_forgotten) in [
        (Phase::Abandoned, CANDIDATE, listed.as_str(), false),
        (Phase::Abandoned, CANDIDATE, &unlisted, true),
        (Phase::Abandoned, CANDIDATE, RETIRED, true),
        (Phase::RetirePending, CANDIDATE, RETIRED, false),
        (Phase::RetirePending, CANDIDATE, &unlisted, true),
        (Phase::RetirePending, "t__part_1", &unlisted, false),
    ] {
        let mut record = prepared(2);
        record.payload.names = Names::of_either("c", "db", TARGET, candidate).unwrap();
        record.extension.retained = vec![retained(7)];
        dispatch(&mut record, phase, crate::types::identity::Action::Publish);
        dispatch(&mut record, phase, crate::types::identity::Action::Retire);
        let found = forgotten(&record, table);
        assert_eq!(found.is_some(), is_forgotten, "{table} in {phase} of {candidate}");
    }
}

// proves: V-4
#[test]
fn a_rollback_goes_by_a_placement_only_if_its_own_generation_was_placed() {
    let mut stored = StoredRecord { record: prepared(2), version: 0 };
    stored.record.extension.retained = vec![Retained { placed: true, ..retained(1) }, retained(2)];
    assert!(in_force(Some(&stored), Some(digest(1))).is_some());
    assert!(in_force(Some(&stored), Some(digest(2))).is_none());
}

// proves: X-6
#[test]
fn a_rollback_over_a_rebuild_protects_the_writes_since_that_rebuild() {
    let all = [retained(1), Retained { rebuilt: true, ..retained(2) }, retained(3)];
    let since = Some(ProtectedSince::Rebuild(digest(2)));
    for (restores, expected) in [(1, since), (2, since), (3, Some(ProtectedSince::Publication))] {
        let retention = Retention::asked(None, Some(digest(restores)));
        assert_eq!(ProtectedSince::by(&Terms { retention, ..Terms::default() }, &all), expected);
    }
}

fn leftover(table: &str, idle_seconds: u64) -> Leftover {
    let names = Leftover::names_of("c", "db", table).unwrap();
    Leftover { names, uuids: [].into(), bytes: 1, age_seconds: idle_seconds, idle_seconds }
}

// proves: R-8
#[test]
fn a_table_that_no_object_names_is_pruned_after_an_hour_unless_it_may_be_an_ordinary_one() {
    for (table, idle_seconds, is_unwanted) in [
        (CANDIDATE, 3_599, false),
        (CANDIDATE, 3_600, true),
        ("t__part_20270104_0123456789abcdef", 3_600, true),
        ("t__part_2027_0123456789abcdef", 3_600, false),
        ("t__part_20270104_customerinvoices", 3_600, false),
    ] {
        assert_eq!(leftover(table, idle_seconds).check_unwanted(&[], 0).is_ok(), is_unwanted, "{table}");
    }
}

// proves: R-8
#[test]
fn a_leftover_with_a_writer_is_kept_and_one_that_cannot_be_read_is_waited_for() {
    let judged = |answer: &ActivityAnswer| leftover(CANDIDATE, 3_600).check_idle(&inventory(1), answer);
    let mut answer =
        ActivityAnswer { replicas: vec![ReplicaActivity::idle(server(1))], failures: Vec::new() };
    assert_eq!(judged(&answer), Ok(()));
    answer.replicas[0].just_written.push(table_name(CANDIDATE));
    assert!(judged(&answer).unwrap_err().is_about(Rule::R8));
    answer.failures = failures(1);
    assert_eq!(judged(&answer).err(), crate::admission::read_failures(&answer.failures));
}
