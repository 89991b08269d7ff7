//! Which cases a run plays, and on which server lines.

use publication_e2e::cluster::Lane;

/// The lines on which this run plays the case.
///
/// By default that is 25.8, and 24.8 too for the scenarios; slow variants are left out unless a filter has `named` them.
/// `E2E_FULL=1` plays every case on both lines, and `E2E_LINE` on the one that it names.
pub fn lines(case: &str, external: bool, named: bool) -> Vec<Lane> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty() && value != "0");
    let both = [Lane::V25_8, Lane::V24_8];
    if external && !ON_FOREIGN_SERVERS.contains(&case) {
        Vec::new()
    } else if external || Lane::own_binary().is_some() {
        vec![Lane::V25_8]
    } else if let Some(line) = variable("E2E_LINE") {
        vec![both.into_iter().find(|lane| lane.name() == line).expect("E2E_LINE is 25.8 or 24.8")]
    } else if variable("E2E_FULL").is_some() || ON_BOTH_LINES.contains(&case) {
        both.to_vec()
    } else if FULL_ONLY.contains(&case) && !named {
        Vec::new()
    } else {
        vec![Lane::V25_8]
    }
}

/// `E2E_SHARE=2/4` plays every fourth case, from the second on.
pub fn share() -> (usize, usize) {
    let Some(text) = std::env::var("E2E_SHARE").ok().filter(|text| !text.is_empty()) else { return (1, 1) };
    let numbers = text.split_once('/').and_then(|(share, of)| Some((share.parse().ok()?, of.parse().ok()?)));
    numbers.filter(|(share, of)| (1..=*of).contains(share)).expect("E2E_SHARE is like 2/4")
}

/// Names in the lists below that no case has.
pub fn unknown(cases: &[&str]) -> Vec<&'static str> {
    [ON_BOTH_LINES, FULL_ONLY, ON_FOREIGN_SERVERS]
        .concat()
        .into_iter()
        .filter(|name| !cases.contains(name))
        .collect()
}

/// S01 to S13 (S06 and S08 are in `tests/clickhouse_live`), and what only 24.8 shows.
const ON_BOTH_LINES: &[&str] = &[
    "existing_target",
    "absent_target",
    "exchange_answer_lost",
    "member_killed",
    "one_member_fails",
    "two_operators_one_object",
    "dispatching_answer_lost",
    "exchange_sent_twice",
    "refusal_115_comes_before_the_queue_and_201_after",
    "cleanup_answers_lost",
    "candidate_replaced_after_prepared",
    "authority_foreign_facade_on_one_member",
    "no_doubtful_evidence_reaches_cleanup",
    "profile_grants_on_prefixes",
];

/// Slow variants of features that keep another case in the default run.
const FULL_ONLY: &[&str] = &[
    "three_members",
    "target_replaced_after_prepared",
    "distribution_doctor_on_one_server",
    "installers_bitnami",
    "repair_automatic_on_shards",
    "replicated_server_killed",
    "shards_answer_lost",
    "shards_operator_killed",
    "retain_expiry_blocked",
    "retain_on_shards",
    "sql_requests_when_the_platform_changes",
    "sql_requests_with_two_operators",
    "sets_killed_at_every_step",
    "sets_in_a_sharded_replicated_database",
    "sets_on_shards",
    "sets_finish_without_their_object",
    "a_lagging_operator_takes_nothing_back",
    "admission_kinds",
    "all_workers_paused",
    "asking_is_optional_for_operator_and_author",
    "checks_follow_the_tables_that_they_read",
    "checks_that_are_slow_hold_up_nobody",
    "checks_wait_for_approval_without_holding_up_others",
    "cluster_and_publication_applied_together",
    "deadline_when_prepared_and_unreachable",
    "dispatching_redirected",
    "exchange_answer_truncated",
    "exchange_answered_241_without_effect",
    "exchange_answered_341",
    "exchange_answered_500",
    "exchange_redirected",
    "facade_refused_by_the_servers",
    "given_up_cluster_goes_before_its_publication",
    "keeper_restored_from_an_old_backup",
    "killed_at_every_boundary",
    "namespace_goes_at_every_standstill",
    "namespace_goes_at_every_statement",
    "namespace_goes_with_its_cluster_in_use",
    "new_cluster_object_over_a_facade",
    "no_doubtful_evidence_reaches_the_drop",
    "one_of_three_fails",
    "one_of_three_killed",
    "placement_keeps_what_only_one_replica_has",
    "placement_of_a_lost_holder",
    "placement_of_a_rebuilt_replica",
    "placement_of_a_replica_that_cannot_load",
    "placement_on_shards",
    "placement_operator_killed_at_every_step",
    "placement_operator_killed_while_the_count_changes",
    "placement_server_killed_at_every_step",
    "placement_server_killed_while_the_count_changes",
    "placement_under_a_distributed_table",
    "placed_candidate_is_dropped_during_its_reclaim",
    "placed_roll_back_after_the_return_to_every_replica",
    "placed_in_a_set_and_repaired",
    "placed_on_shards",
    "placed_reclaim_outlives_its_publication",
    "partitions_in_a_replicated_database",
    "partitions_in_a_sharded_replicated_database",
    "partitions_lost_answer_on_one_server",
    "partitions_on_shards",
    "partitions_with_lightweight_updates_on_one_server",
    "plan_lists_what_is_sent_in_a_replicated_database",
    "plan_lists_what_is_sent_on_shards",
    "publish_checks_the_cluster_first",
    "publish_in_a_replicated_database",
    "publish_on_one_server",
    "receipt_of_a_verdict",
    "repair_automatic_after_a_held_replica",
    "repair_automatic_of_a_first_publication",
    "repair_automatic_without_the_object",
    "repair_command_after_a_blocked_repair",
    "repair_command_after_a_failure_everywhere",
    "repair_command_after_a_lost_statement",
    "repair_command_after_a_replica_went_back",
    "repair_command_blocked_without_the_object",
    "repair_command_overrides_a_changed_table",
    "repair_command_reverts_a_first_publication",
    "references_clear_a_dead_claim",
    "references_judge_partitions",
    "references_see_every_shard",
    "replicated_initiator_lags",
    "replicated_log_trimmed",
    "retire_arrives_late",
    "setkind_after_an_upgrade_and_on_a_deleted_cluster",
    "shards_of_one_replica",
    "shards_partial_swap_and_verdict",
    "shards_replica_held",
    "shards_server_killed",
    "shards_uneven",
    "stuck_dead_member_is_named",
    "stuck_host_that_is_not_local_is_named",
    "stuck_keeper_is_named",
    "stuck_running_statement_is_named",
    "stuck_worker_is_named",
    "ten_publications_in_a_row",
    "two_clusters_on_one_keeper",
    "two_operators_bootstrap",
    "verdict_absent_target",
    "verdict_member_replaced",
    "verdict_partial_reverted",
    "verdict_retire_sent_twice",
    "verdict_unsafe_identity",
    "verdict_without_object",
    "watched_namespace_deleted_too_early",
    "way_out_of_a_member_that_is_ahead",
    "way_out_of_a_queue_that_proves_nothing",
    "way_out_of_a_success_that_moved_nothing",
    "way_out_of_a_table_that_fits_no_state",
    "way_out_of_an_entry_that_changed",
    "way_out_of_the_epoch_limit",
    "way_out_of_the_fence_limit",
];

/// For servers that are not ours (`E2E_CLUSTER`): none of these stops or reconfigures a server or Keeper.
const ON_FOREIGN_SERVERS: &[&str] = &[
    "worker_paused",
    "worker_holds_the_entry",
    "all_workers_paused",
    "one_member_fails",
    "all_members_fail",
    "member_reverts_before_cleanup",
    "member_reverts_during_cleanup",
    "every_drift_blocks_before_mutation",
    "no_doubtful_evidence_reaches_cleanup",
    // It drops the control table of a member.
    "authority_foreign_facade_on_one_member",
    "existing_target",
    "absent_target",
    "empty_candidate",
    "exchange_answer_lost",
    "exchange_answer_truncated",
    "exchange_answered_500",
    "exchange_then_a_refused_status_write",
    "exchange_cut_before_sent",
    "exchange_answered_503",
    "exchange_redirected",
    "exchange_sent_twice",
    "prepared_answer_lost",
    "dispatching_answer_lost",
    "dispatching_answered_503",
    "dispatching_redirected",
    "cleanup_answers_lost",
    "candidate_replaced_after_prepared",
    "target_replaced_after_prepared",
    "candidate_emptied_after_prepared",
    "target_appears_after_prepared",
    "exchange_arrives_late",
    "retire_arrives_late",
    "two_operators_one_object",
    "killed_at_every_boundary",
    "late_effects_of_a_killed_operator",
    "a_permit_outlived_by_a_pause",
    "sigterm_while_dispatching",
    "same_invocation_again",
    "ten_publications_in_a_row",
];
