//! Simulates a rebuild, a backfill, a rebalance or a union, and its publication, over tables that take inserts.
//! `SEEDS` sets the size, as in `simulation.rs`.
#![allow(clippy::unwrap_used, clippy::panic)]

mod changes;
mod clients;
mod conversions;
mod copies;
mod operator;
mod oracle;
mod port;
mod queries;
mod run;
mod servers;
mod table;
mod task;
mod unions;
mod workload;

use crate::support::many_runs::number;
use publication_protocol::record::rebuild::Stage;
use publication_protocol::sql::marks::Mark;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::risk::Risk;
use publication_protocol::types::rule::Rule;
use task::Task;

// proves: Y-2, Y-3, Y-4, Y-6, Y-7, Y-8, Y-15
#[test]
fn seeded_rebuilds_keep_every_row_and_lift_every_pause() {
    run::play(Task::Rebuild, number("SEEDS").map_or(30, |seeds| seeds.div_ceil(4)));
}

/// The other tasks share most of their steps with a plain rebuild.
fn fewer_seeds() -> u64 {
    number("SEEDS").map_or(4, |seeds| seeds.div_ceil(20).max(4))
}

// proves: Y-12, Y-13, Y-15
#[test]
fn seeded_backfills_give_each_result_once_and_guard_the_history() {
    run::play(Task::Backfill, fewer_seeds());
}

// proves: Y-12, Y-13, Y-15
#[test]
fn seeded_backfills_through_a_queue_give_each_result_once() {
    run::play(Task::ForwardedBackfill, fewer_seeds());
}

// proves: Y-22
#[test]
fn seeded_view_changes_never_pair_a_table_with_the_other_query() {
    run::play(Task::ViewChange, fewer_seeds());
}

// proves: Y-22
#[test]
fn a_view_change_asks_before_it_drops_a_row_that_its_source_has_lost() {
    for stage in [Stage::Pending, Stage::Paused] {
        assert!(
            changes::delete_from_the_source(Task::ViewChange, stage).contains("lost history"),
            "{stage:?}"
        );
    }
}

// proves: Y-23
#[test]
fn seeded_conversions_leave_one_view_with_each_row_once() {
    run::play(Task::Conversion, number("SEEDS").map_or(30, |seeds| seeds.div_ceil(4)));
}

// proves: Y-23
#[test]
fn a_conversion_follows_or_reports_a_dropped_part() {
    let met = changes::drop_a_part_of_the_inner_table();
    assert!(met.contains("switched") && met.contains("failed audit"), "{met:?}");
}

// proves: Y-7, Y-23
#[test]
fn a_conversion_survives_a_crash_at_each_step() {
    run::crash_at_each_step(Task::Conversion, 0, if number("SEEDS").is_some() { 1 } else { 40 });
}

// proves: Y-14, Y-15
#[test]
fn seeded_rebalances_put_each_row_on_its_shard() {
    run::play(Task::Rebalance, fewer_seeds());
}

// proves: Y-15, Y-21
#[test]
fn seeded_unions_give_every_replica_each_row_of_every_copy_once() {
    run::play(Task::Union, fewer_seeds());
}

// proves: Y-15, Y-21
#[test]
fn seeded_unions_keep_each_row_on_its_shard() {
    run::play(Task::ShardedUnion, fewer_seeds());
}

// proves: Y-17
#[test]
fn seeded_rebuilds_with_held_writers_refuse_no_insert() {
    run::play(Task::HeldRebuild, fewer_seeds());
}

// proves: Y-7, Y-12, Y-14
#[test]
fn backfills_and_rebalances_survive_a_crash() {
    for task in [Task::Backfill, Task::ForwardedBackfill, Task::ViewChange, Task::Rebalance] {
        run::crash_at_each_step(task, 0, if number("SEEDS").is_some() { 50 } else { 3_000 });
    }
}

// proves: Y-2, Y-7
#[test]
fn a_rebuild_survives_a_crash_at_each_step() {
    run::crash_at_each_step(Task::Rebuild, 0, if number("SEEDS").is_some() { 1 } else { 200 });
}

// proves: Y-7, Y-21
#[test]
fn a_union_survives_a_crash_at_each_step() {
    let every = number("SEEDS").map_or(200, |seeds| if seeds < 20_000 { 4 } else { 1 });
    run::crash_at_each_step(Task::Union, unions::short_seed(), every);
}

// proves: Y-21
#[test]
fn a_union_refuses_copies_that_share_rows() {
    assert!(unions::restore_a_backup(None).contains("switched"));
}

// proves: Y-21
#[test]
fn a_copy_that_gets_its_first_rows_in_the_pause_is_compared_with_the_others() {
    let met = unions::restore_a_backup(Some(Stage::Paused));
    assert!(met.contains("backed out") && met.contains("switched"), "{met:?}");
}

// proves: Y-21
#[test]
fn a_row_that_a_second_copy_gets_after_the_last_sample_is_found() {
    let met = unions::repeat_a_row_in_the_pause();
    assert!(met.contains("backed out") && met.contains("switched"), "{met:?}");
}

// proves: Y-3, Y-8, Y-21
#[test]
fn a_union_follows_and_audits_a_copy_that_does_not_own_the_candidate() {
    let met = unions::delete_a_row(Stage::Paused);
    assert!(met.contains("copied again") && met.contains("switched"), "{met:?}");
    assert!(unions::delete_a_row(Stage::Lifting).contains("failed audit"));
}

// proves: Y-3, Y-7, Y-21
#[test]
fn a_failed_union_leaves_each_copy_its_rows_and_settings() {
    for stage in [Stage::Copying, Stage::Paused] {
        assert!(unions::add_an_index(stage).contains("failed"), "{stage:?}");
    }
}

#[test]
fn a_failed_rebuild_keeps_the_remedy_and_the_risks_of_its_finding() {
    let mut why =
        Rule::Y1.blocks(ErrorCode::CandidateInvalid, "a row does not fit").remedied("Widen the column.");
    why.risks.insert(Risk::LostHistory);
    let mut run = run::Run::new(Task::Rebuild, 1);
    run.objects.fail_the_publication(why.clone());
    assert!((0..run::STEPS).any(|_| run.step().unwrap()), "{:?}", run.objects);
    assert_eq!(run.objects.failure, Some(why));
}

// proves: Y-7
#[test]
fn a_rebuild_may_be_abandoned_although_its_operator_is_alive() {
    run::abandon_at_each_step(if number("SEEDS").is_some() { 3 } else { 200 });
}

// proves: Y-3, Y-8
#[test]
fn a_dropped_part_is_noticed_although_a_merge_hides_it() {
    assert!(changes::hide_a_dropped_part(Stage::Copying).contains("switched"));
    assert!(changes::hide_a_dropped_part(Stage::Sealed).contains("failed audit"));
}

// proves: Y-8
#[test]
fn a_comment_during_the_pause_fails_the_audit() {
    let met = changes::alter_the_target(Stage::Paused, |table| table.comment = " COMMENT 'late'");
    assert!(met.contains("failed audit"));
}

// proves: Y-15
#[test]
fn a_part_that_is_replaced_as_the_pause_begins_is_copied_again() {
    assert!(changes::replace_a_part(Task::Rebuild, 16).contains("copied again"));
    assert!(changes::replace_a_part(Task::Backfill, 2).contains("copied again"));
}

// proves: Y-13
#[test]
fn a_backfill_asks_before_it_drops_a_row_that_its_source_has_lost() {
    assert!(changes::delete_from_the_source(Task::Backfill, Stage::Paused).contains("lost history"));
    assert!(
        changes::delete_from_the_source(Task::ForwardedBackfill, Stage::Pending).contains("lost history")
    );
}

/// After the EXCHANGE, an ALTER that was sent to the candidate finds the old table under that name.
// proves: Y-8
#[test]
fn a_late_hold_on_merges_passes_the_audit() {
    let met = changes::alter_the_target(Stage::Lifting, |table| {
        table.replicas[1].settings.insert(Mark::Hold, Mark::Hold.value().to_owned());
    });
    assert!(met.contains("switched"));
}

// proves: Y-3
#[test]
fn setbacks_add_up_over_restarts_unless_the_rebuild_waits_for_a_person() {
    let ending = format!("{:?}", changes::keep_mutating(30, false));
    assert!(ending.contains("did not catch up in 10 tries"), "{ending}");
    assert_eq!(changes::keep_mutating(15, true), None);
}
