//! Holds our list of the settings that change what a definition means against the changes that the newest engine knows of.

use super::Live;
use publication_protocol::admission::preflight::server_settings::former_value;

/// A setting with one of these words in its name is about speed, limits, permissions, formats or other systems.
const OTHER_TOPICS: &str = "optimize plan parallel replicas distributed cache index indexes statistics prefetch threads bytes rows size timeout retry \
    retries max min limit ratio compression concurrency join joins aggregation aggregator s3 azure iceberg lake catalog catalogs \
    datalake hive parquet arrow orc csv output http backup ai promql mysql mongodb explain log allow validate throw merge_tree \
    partition partitions top_k vector compile deduplicate insert pruning read_in_order network pushdown";
/// One with any of these words is looked at all the same.
const SUSPECT: &str = "function functions legacy behavior argument compatibility json";
/// These decide how a client's input is parsed, which no definition shows.
const OF_INPUT: &str = "input_format_column_name_matching_mode input_format_json_ignore_unnecessary_fields \
    input_format_json_infer_array_of_dynamic_from_array_of_different_types input_format_json_infer_incomplete_types_as_strings \
    input_format_json_max_depth input_format_json_read_arrays_as_strings input_format_json_read_bools_as_strings \
    input_format_json_read_numbers_as_strings input_format_json_try_infer_named_tuples_from_objects \
    input_format_json_try_infer_numbers_from_strings input_format_parquet_enable_json_parsing \
    input_format_try_infer_datetimes_only_datetime64 input_format_try_infer_exponent_floats schema_inference_make_columns_nullable \
    type_json_allow_duplicated_key_with_literal_and_nested_object type_json_use_partial_match_to_skip_paths_by_regexp";
/// These change no value of an expression in a definition, except that some turn an error into a value, or a value into an error.
const HARMLESS: &str = "ai_function_allow_insecure_endpoint ai_function_max_api_calls_per_query ai_function_max_concurrent_requests_per_thread \
    ai_function_max_input_tokens_per_query ai_function_max_output_tokens_per_query ai_function_max_retries allow_ai_functions \
    allow_deprecated_error_prone_window_functions allow_deprecated_snowflake_conversion_functions allow_experimental_json_type \
    allow_minmax_index_for_json allow_not_comparable_types_in_comparison_functions \
    analyzer_compatibility_allow_compound_identifiers_in_unflatten_nested apply_settings_from_server \
    apply_string_filters_during_scan check_conversion_from_numbers_to_enum check_query_single_value_result \
    cluster_function_process_archive_on_multiple_nodes correlated_subqueries_substitute_equivalent_expressions \
    correlated_subqueries_use_in_memory_buffer create_table_empty_primary_key_by_default default_table_engine enable_alp_codec \
    enable_dynamic_type enable_json_type enable_kusto_dialect enable_lazy_columns_replication enable_lightweight_update \
    enable_nullable_tuple_type enable_parsing_to_custom_serialization enable_positional_arguments_for_projections \
    enable_prql_dialect enable_qbit_type enable_robin_hood_hash_under_memory_pressure enable_shared_storage_snapshot_in_query \
    enable_time_time64_type enable_url_encoding enable_variant_type enable_vertical_final execute_exists_as_scalar_subquery \
    function_base58_max_input_size functions_h3_default_if_invalid group_by_unwrap_nested_tuples \
    implicit_merge_of_aggregate_function_states legacy_array_join_function_nondeterministic_evaluation \
    legacy_join_size_limits_trigger_spilling load_marks_asynchronously materialized_views_populate_atomically \
    optimize_functions_to_subcolumns optimize_injective_functions_in_group_by optimize_injective_functions_in_limit_by \
    optimize_limit_by_function_keys optimize_redundant_distinct_in_aggregate_functions optimize_rewrite_regexp_functions \
    optimize_syntax_fuse_functions output_format_json_pretty_print output_format_pretty_named_tuples_as_json \
    push_external_roles_in_interserver_queries query_plan_lower_array_join_function query_plan_push_down_volume_reducing_functions \
    query_plan_reuse_storage_ordering_for_window_functions serialize_string_in_memory_with_zero_byte \
    short_circuit_function_evaluation_for_nulls short_circuit_function_evaluation_reorder_arguments \
    show_processlist_include_internal split_parts_ranges_into_intersecting_and_non_intersecting_final sql_security_view_isolation \
    truncate_removes_parts_immediately use_json_alias_for_old_object_type use_variant_as_common_type \
    use_variant_default_implementation_for_comparisons";

/// Gives each setting whose default has changed since 23.8, with the value that it had before.
const CHANGES: &str = "SELECT change.1 AS name, argMin(change.2, release) \
    FROM (SELECT arrayMap(it -> toUInt32(it), splitByChar('.', version)) AS release, arrayJoin(changes) AS change \
    FROM system.settings_changes WHERE type != 'MergeTree') WHERE release > [23, 8] AND change.2 != change.3 GROUP BY name ORDER BY name";

// proves: B-4
#[tokio::test(flavor = "multi_thread")]
async fn each_changed_default_is_compared_or_known_to_be_harmless() {
    let live = Live::engine("ch-26-settings").await;
    let changes = live.cluster.rows(0, CHANGES).await.unwrap();
    assert!(changes.iter().any(|row| row[0] == "geotoh3_argument_order"), "{changes:?}");
    let mut undecided = Vec::new();
    for row in &changes {
        let (name, before) = (row[0].as_str(), row[1].as_str());
        let has =
            |words: &str| words.split(' ').any(|word| format!("_{name}_").contains(&format!("_{word}_")));
        let is_listed = OF_INPUT.split(' ').chain(HARMLESS.split(' ')).any(|it| it == name);
        match former_value(name) {
            Some(ours) => assert_eq!(ours, before, "the former value of {name}"),
            None if is_listed || (has(OTHER_TOPICS) && !has(SUSPECT)) => {}
            None => undecided.push(name),
        }
    }
    assert!(
        undecided.is_empty(),
        "add each to OF_FUNCTIONS in server_settings.rs, or to a list here: {undecided:?}"
    );
}
