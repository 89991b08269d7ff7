//! Y-15: the contents of the two tables are compared, so a change that nothing else notices is still followed.

mod builds;
mod harmless;
mod hidden;
mod items;
mod large;
mod left_out;
mod live;
mod report;
mod types;
mod unlogged;
mod updates;

use crate::case::{Case, case};
use crate::shapes::ONE_SERVER;
use large::Moment;
use unlogged::Part;

pub const CASES: &[Case] = &[
    case("rebuild_compared_after_a_deduplication", ONE_SERVER, |s| Box::pin(hidden::deduplication(s)))
        .by_default(),
    case("rebuild_compared_after_a_row_policy", ONE_SERVER, |s| Box::pin(hidden::row_policy(s))),
    case("rebuild_compared_after_an_earlier_attach", ONE_SERVER, |s| Box::pin(hidden::earlier_attach(s))),
    case("rebuild_compared_after_a_second_verb", ONE_SERVER, |s| Box::pin(hidden::second_verb(s))),
    case("rebuild_compared_after_an_expired_log_entry", ONE_SERVER, |s| Box::pin(hidden::expired_entry(s))),
    case("rebuild_compared_after_overlapping_updates", ONE_SERVER, |s| Box::pin(updates::overlapping(s))),
    case("rebuild_compared_after_a_forgotten_mutation", ONE_SERVER, |s| Box::pin(updates::forgotten(s))),
    case("rebuild_compared_after_changed_items", ONE_SERVER, |s| Box::pin(items::changed(s))),
    case("rebuild_types_of_json_values_stay", ONE_SERVER, |s| Box::pin(types::converted(s))),
    case("rebuild_types_of_json_values_are_compared", ONE_SERVER, |s| Box::pin(types::unguarded(s))),
    case("rebuild_compared_with_its_own_block_numbers", ONE_SERVER, |s| {
        Box::pin(harmless::own_block_numbers(s))
    }),
    case("rebuild_compared_with_a_kill_of_no_mutation", ONE_SERVER, |s| Box::pin(harmless::idle_kill(s))),
    case("rebuild_compared_with_merged_sums", ONE_SERVER, |s| {
        Box::pin(harmless::merged_candidate(s, &harmless::SUMS))
    }),
    case("rebuild_compared_with_merged_states", ONE_SERVER, |s| {
        Box::pin(harmless::merged_candidate(s, &harmless::STATES))
    }),
    case("rebuild_compared_large_after_the_copy", ONE_SERVER, |s| {
        Box::pin(large::dropped_part(s, Moment::AfterTheCopy))
    }),
    case("rebuild_compared_large_before_the_pause", ONE_SERVER, |s| {
        Box::pin(large::dropped_part(s, Moment::BeforeThePause))
    }),
    case("rebuild_compared_reports_expiring_rows", ONE_SERVER, |s| Box::pin(report::expiring_rows(s))),
    case("rebuild_compared_reports_an_unsummed_column", ONE_SERVER, |s| Box::pin(report::unsummed_column(s))),
    case("rebuild_compared_reports_a_difference", ONE_SERVER, |s| Box::pin(report::difference(s))),
    case("rebuild_compared_reports_in_the_command", ONE_SERVER, |s| Box::pin(report::command(s))),
    case("rebuild_compared_without_a_log_audits_a_replaced_part", ONE_SERVER, |s| {
        Box::pin(unlogged::hidden_part(s, Part::Replaced))
    }),
    case("rebuild_compared_without_a_log_audits_a_dropped_part", ONE_SERVER, |s| {
        Box::pin(unlogged::hidden_part(s, Part::Dropped))
    }),
    case("rebuild_compared_without_a_log_or_a_grant", ONE_SERVER, |s| Box::pin(unlogged::unreadable(s))),
    case("rebuild_uncompared_rows_have_checksums", ONE_SERVER, |s| Box::pin(left_out::expiring_rows(s))),
    case("rebuild_audit_after_an_expiry", ONE_SERVER, |s| Box::pin(left_out::expiry_before_the_audit(s))),
    case("rebuild_undo_names_converted_columns", ONE_SERVER, |s| Box::pin(report::undo_of_a_conversion(s))),
    case("rebuild_uncompared_column_follows_the_log", ONE_SERVER, |s| Box::pin(left_out::dropped_part(s))),
    case("rebuild_compared_without_a_log_says_so", ONE_SERVER, |s| Box::pin(unlogged::merge(s))),
];
