//! The settings with which a statement has the same result whatever the login's profile says.
//!
//! Every statement has [`all_or_nothing`] in its URL. A read that other servers take part in has [`FIRST`] or [`clause`] in its SQL,
//! because a server does not pass on a setting of the URL that has its default value. Limits that throw an error are the
//! platform's to set, and are not here.

use publication_protocol::sql::quoting::literal;

const WHOLE: &[(&str, &str)] = &[
    ("wait_end_of_query", "1"),
    ("http_write_exception_in_output_format", "0"),
    ("limit", "0"),
    ("offset", "0"),
    ("skip_unavailable_shards", "0"),
    ("use_query_cache", "0"),
    ("distributed_ddl_output_mode", "throw"),
    ("distributed_ddl_task_timeout", "60"),
];
pub(super) const AS_JSON: &[(&str, &str)] = &[
    ("default_format", "JSONEachRow"),
    ("output_format_json_quote_64bit_integers", "0"),
    ("output_format_json_array_of_rows", "0"),
    ("extremes", "0"),
];
/// For our own reads. The author's query keeps what the profile says.
pub(crate) const PLAIN_AGGREGATES: &[(&str, &str)] =
    &[("aggregate_functions_null_for_empty", "0"), ("empty_result_for_aggregation_by_empty_set", "0")];

/// A source of `import` or `diff` may be too old for these settings of [`WHOLE`] and [`THROWING`].
pub(super) const RECENT: [&str; 2] = ["http_write_exception_in_output_format", "timeout_overflow_mode_leaf"];

/// These are enough to read system tables.
pub(crate) const FIRST: &str = "limit = 0, offset = 0, additional_table_filters = {}, additional_result_filter = '', \
    aggregate_functions_null_for_empty = 0, empty_result_for_aggregation_by_empty_set = 0, prefer_column_name_to_alias = 0, \
    connections_with_failover_max_tries = 1, use_query_cache = 0, output_format_json_quote_64bit_integers = 0";

const OFF: &[&str] = &[
    // These decide which rows are read.
    "final",
    "extremes",
    "skip_unavailable_shards",
    "apply_mutations_on_fly",
    "do_not_merge_across_partitions_select_final",
    "enable_automatic_decision_for_merging_across_partitions_for_final",
    "optimize_move_to_prewhere_if_final",
    "select_sequential_consistency",
    "allow_experimental_parallel_reading_from_replicas",
    "parallel_replicas_count",
    "parallel_replica_offset",
    "distributed_group_by_no_merge",
    "max_replica_delay_for_distributed_queries",
    "use_hedged_requests",
    "partial_result_on_first_cancel",
    "implicit_transaction",
    // A view may read a queue, whose messages would then be lost.
    "stream_like_engine_allow_direct_select",
    // A second opinion reads the columns themselves.
    "use_query_condition_cache",
    "use_skip_indexes",
    "optimize_use_projections",
    "optimize_use_implicit_projections",
    "optimize_using_constraints",
    "optimize_functions_to_subcolumns",
    "force_primary_key",
    "force_index_by_date",
    "force_optimize_projection",
    "force_optimize_skip_unused_shards",
    // These decide what an expression means.
    "transform_null_in",
    "cast_keep_nullable",
    "group_by_use_nulls",
    "join_use_nulls",
    "enable_named_columns_in_function_tuple",
    // These decide the text of a definition.
    "format_display_secrets_in_show_and_select",
    "show_table_uuid_in_table_create_query_if_not_nil",
    // These decide the text of a value.
    "output_format_decimal_trailing_zeros",
    "output_format_json_quote_64bit_floats",
    "output_format_json_quote_decimals",
    "output_format_json_escape_forward_slashes",
    "output_format_json_named_tuples_as_objects",
    "output_format_json_skip_null_value_in_named_tuples",
    "output_format_json_map_as_array_of_tuples",
    "output_format_json_validate_utf8",
    "output_format_json_array_of_rows",
    "output_format_values_escape_quote_with_quote",
    "date_time_64_output_format_cut_trailing_zeros_align_to_groups_of_thousands",
];
const ON: &[&str] = &[
    "apply_deleted_mask",
    "apply_patch_parts",
    "optimize_trivial_count_query",
    "output_format_json_quote_denormals",
];
const THROWING: &[&str] = &[
    "timeout_overflow_mode",
    "timeout_overflow_mode_leaf",
    "read_overflow_mode",
    "read_overflow_mode_leaf",
    "result_overflow_mode",
    "group_by_overflow_mode",
    "sort_overflow_mode",
    "set_overflow_mode",
    "join_overflow_mode",
    "distinct_overflow_mode",
    "transfer_overflow_mode",
];
const OTHERS: &[(&str, &str)] = &[
    ("session_timezone", "''"),
    ("force_optimize_projection_name", "''"),
    // A time inside another value is then written in UTC, in which no hour is repeated.
    ("date_time_output_format", "'iso'"),
    ("bool_true_representation", "'true'"),
    ("bool_false_representation", "'false'"),
];

/// With these, a statement does all of its work or fails.
pub(super) fn all_or_nothing<'a>() -> impl Iterator<Item = (&'a str, &'a str)> {
    WHOLE.iter().copied().chain(THROWING.iter().map(|name| (*name, "throw")))
}

fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    let with = |names: &'static [&'static str], value| names.iter().map(move |name| (*name, value));
    with(OFF, "0").chain(with(ON, "1")).chain(with(THROWING, "'throw'")).chain(OTHERS.iter().copied())
}

/// Lists the names as SQL literals.
pub(super) fn names() -> String {
    Vec::from_iter(all().map(|(name, _)| literal(name))).join(", ")
}

/// What each read of rows may take of its server.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Limits {
    pub threads: Option<u32>,
    pub bytes_per_second: Option<u64>,
}

/// A server refuses a setting that it does not know.
pub(super) fn clause(is_known: impl Fn(&str) -> bool, limits: Limits) -> String {
    let known = all().filter(|(name, _)| is_known(name)).map(|(name, value)| format!(", {name} = {value}"));
    let threads = limits.threads.map(|count| format!(", max_threads = {count}, max_final_threads = {count}"));
    let speed = limits.bytes_per_second.map(|bytes| {
        format!(", max_execution_speed_bytes = {bytes}, timeout_before_checking_execution_speed = 0")
    });
    format!("{FIRST}{}", String::from_iter(known.chain(threads).chain(speed)))
}
