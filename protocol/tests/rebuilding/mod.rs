//! Y: a rebuild and its publication, over replicated tables that take inserts. `SEEDS` sets the size, as in `simulation.rs`.
#![allow(clippy::unwrap_used, clippy::panic)]

mod operator;
mod port;
mod run;
mod servers;
mod table;

use crate::support::proof::number;
use publication_protocol::unstable::rebuild::{Mark, Stage};

// proves: Y-2, Y-3, Y-4, Y-6, Y-7, Y-8, Y-15
#[test]
fn seeded_rebuilds_keep_every_row_and_lift_every_pause() {
    run::play(number("SEEDS").map_or(30, |seeds| seeds.div_ceil(4)));
}

// proves: Y-2, Y-7
#[test]
fn a_rebuild_survives_a_crash_at_each_step() {
    run::crash_at_each_step(if number("SEEDS").is_some() { 1 } else { 100 });
}

// proves: Y-3, Y-8
#[test]
fn a_dropped_part_is_noticed_although_a_merge_hides_it() {
    assert!(run::hide_a_dropped_part(Stage::Copying).contains("switched"));
    assert!(run::hide_a_dropped_part(Stage::Sealed).contains("failed audit"));
}

// proves: Y-8
#[test]
fn a_comment_during_the_pause_fails_the_audit() {
    let met = run::alter_the_target(Stage::Paused, |table| table.comment = " COMMENT 'late'");
    assert!(met.contains("failed audit"));
}

// proves: Y-15
#[test]
fn a_part_that_is_replaced_as_the_pause_begins_is_copied_again() {
    assert!(run::replace_a_part().contains("copied again"));
}

/// After the EXCHANGE, an ALTER that was sent to the candidate finds the old table under that name.
// proves: Y-8
#[test]
fn a_late_hold_on_merges_passes_the_audit() {
    let met = run::alter_the_target(Stage::Lifting, |table| {
        table.replicas[1].settings.insert(Mark::Hold, Mark::Hold.value().to_owned());
    });
    assert!(met.contains("switched"));
}
