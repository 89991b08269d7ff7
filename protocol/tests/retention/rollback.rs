//! rollbacks to a retained table.

use super::*;
use publication_protocol::driver::intent::Intent;

// proves: R-6
#[test]
fn a_rollback_and_its_rollback_copy_and_drop_nothing() {
    let (world, first) = retaining();
    let back = intent(BACK);
    let report = run(&world, &back, &restoring(first));
    assert_eq!(
        report.passed,
        [Phase::Prepared, Phase::Dispatching, Phase::RetireDispatching, Phase::Completed]
    );
    assert_tables(&world, OLD, &[NEW]);
    let again = run(&world, &intent("t__pub_again"), &restoring(first));
    assert_eq!(code(&again), (End::Failed, Some(ErrorCode::GenerationNotRetained)));
    assert_eq!(run(&world, &intent("t__pub_forth"), &restoring(back.operation)).end, End::Succeeded);
    assert_tables(&world, NEW, &[OLD]);
    assert_eq!(world.entries("drop"), 0);
}

// proves: R-6
#[test]
fn a_rollback_needs_no_healthy_target_and_no_target_at_all() {
    let (world, first) = retaining();
    world.lock().replicas.iter_mut().for_each(|replica| _ = replica.tables.remove(TARGET));
    assert_eq!(run(&world, &intent(BACK), &restoring(first)).end, End::Succeeded);
    assert_tables(&world, OLD, &[]);
}

// proves: R-6
#[test]
fn a_rollback_moves_nothing_but_the_recorded_table_and_only_to_a_free_name() {
    let (world, first) = retaining();
    let name = listed(&world).remove(0);
    put(&world, &name, ALIEN);
    let report = run(&world, &intent(BACK), &restoring(first));
    assert_eq!(code(&report), (End::Stalled, Some(ErrorCode::GenerationNotRetained)));
    put(&world, &name, OLD);
    put(&world, BACK, ALIEN);
    let report = run(&world, &intent(BACK), &restoring(first));
    assert_eq!(code(&report), (End::Stalled, Some(ErrorCode::CandidateInvalid)));
    let report = run(&world, &intent(CANDIDATE), &restoring(first));
    assert_eq!(code(&report), (End::Stalled, Some(ErrorCode::CandidateNameSpent)));
    assert_eq!(world.lock().queue.len(), 2);
}

/// A rollback that has renamed its table and is PREPARED, but cannot write its status.
fn prepared_rollback() -> (World, Digest) {
    let (world, first) = retaining();
    world.lock().witness_refused = true;
    pass(&world, &intent(BACK), &restoring(first), &mut Tracker::default());
    assert_eq!((record(&world).phase, world.at(BACK)), (Phase::Prepared, vec![Some(OLD); 2]));
    world.lock().witness_refused = false;
    (world, first)
}

// proves: R-5, C-11
#[test]
fn an_expiry_waits_for_a_rollback_that_holds_the_record() {
    let (world, _) = prepared_rollback();
    world.advance(DAY_MS);
    assert_eq!(code(&keep_up(&world, &[BACK])), (End::Waiting, Some(ErrorCode::AuthorityConflict)));
    assert_eq!(world.at(BACK), [Some(OLD); 2]);
    world.lock().watch = Some(Box::new(Unjudged { owners_gone: true }));
    keep_up(&world, &[]);
    assert_tables(&world, NEW, &[]);
}

// proves: R-6
#[test]
fn a_rollback_that_gives_up_moves_its_table_to_a_fresh_name_first() {
    for deleted in [true, false] {
        let (world, first) = prepared_rollback();
        let over = Intent { deleted, deadline_passed: !deleted, ..intent(BACK) };
        let end = run(&world, &over, &restoring(first)).end;
        assert_eq!(end, if deleted { End::Gone } else { End::Failed });
        assert_tables(&world, NEW, &[OLD]);
        assert!(listed(&world)[0].contains("__retired_"));
        let same_name = build::intent_of("another", intent(BACK).names);
        assert_eq!(code(&run(&world, &same_name, &restoring(first))).1, Some(ErrorCode::CandidateNameSpent));
        assert_eq!(run(&world, &intent("t__pub_next"), &restoring(first)).end, End::Succeeded);
    }
}

// proves: R-6
#[test]
fn a_table_that_a_rollback_left_behind_is_neither_published_nor_lost() {
    let (world, first) = prepared_rollback();
    let denied = Some(publication_protocol::types::rule::Rule::Api.blocks(ErrorCode::ReferenceDenied, "x"));
    run(&world, &Intent { denied, ..intent(BACK) }, &restoring(first));
    let plain = build::intent_of("plain", intent(BACK).names);
    assert_eq!(code(&run(&world, &plain, &Retention::default())).1, Some(ErrorCode::CandidateNameSpent));
    world.advance(60_000);
    keep_up(&world, &[BACK]);
    assert_eq!(listed(&world), [BACK]);
    keep_up(&world, &[]);
    assert_ne!(listed(&world), [BACK]);
    assert_tables(&world, NEW, &[OLD]);
}

// proves: R-6
#[test]
fn a_superseded_rollback_moves_its_table_back_and_fails() {
    let (world, first) = prepared_rollback();
    let denied = Some(publication_protocol::types::rule::Rule::Api.blocks(ErrorCode::ReferenceDenied, "x"));
    run(&world, &Intent { denied, ..intent(BACK) }, &restoring(first));
    let mut newer = intent("t__pub_3");
    newer.owner.created_ms += 1;
    put(&world, "t__pub_3", 3);
    assert_eq!(run(&world, &newer, &Retention::default()).end, End::Succeeded);
    let report = run(&world, &intent(BACK), &restoring(first));
    assert_eq!(code(&report), (End::Failed, Some(ErrorCode::Superseded)));
    assert_ne!(listed(&world), [BACK]);
    assert_tables(&world, 3, &[OLD]);
}
