//! The settings that bound and disarm each kind of call. A server refuses one that it does not know (115), so all of them exist on
//! every supported version, unless their comment says otherwise.

use publication_protocol::types::identity::CorrelationToken;
use std::time::Duration;

type Settings = Vec<(&'static str, String)>;

fn seconds(duration: Duration) -> String {
    duration.as_secs().max(1).to_string()
}

/// For the rows of a [`crate::clickhouse::stack::Stack`]. An author's check keeps the profile's value.
pub(super) const JSON_NUMBERS: (&str, &str) = ("output_format_json_quote_64bit_integers", "0");

/// No profile is likely to have this value, so a query that sees it knows that its settings have arrived (B-11).
pub(crate) const CANARY: (&str, &str) = ("handshake_timeout_ms", "999");

/// From 26.8. With these the server answers when the statement has ended, and in the format that was asked for.
pub(crate) const PLAIN_ANSWERS: &[(&str, &str)] =
    &[("run_query_in_background", "0"), ("framing_output_format", "None")];

/// From 25.3. The cache skips the rows in which an earlier query with the same condition has found nothing, even if that query
/// saw only some of them, as with SAMPLE, a row policy or a lightweight DELETE.
pub(crate) const NO_CONDITION_CACHE: (&str, &str) = ("use_query_condition_cache", "0");

/// Profile settings that would change the rows, the types or the meaning of a query, each with the server's default. Limits
/// that throw (memory, rows read, concurrent queries) are the platform's to set, and are not in here.
const PLAIN_QUERY: &[(&str, &str)] = &[
    // Which rows come back.
    ("limit", "0"),
    ("offset", "0"),
    ("additional_table_filters", "{}"),
    ("additional_result_filter", ""),
    ("extremes", "0"),
    // What `count()` counts.
    ("final", "0"),
    ("apply_deleted_mask", "1"),
    ("select_sequential_consistency", "0"),
    // Types, and how they are sent.
    ("aggregate_functions_null_for_empty", "0"),
    ("output_format_binary_encode_types_in_binary_format", "0"),
    ("output_format_native_encode_types_in_binary_format", "0"),
    ("input_format_native_decode_types_in_binary_format", "0"),
    // What an expression means.
    ("prefer_column_name_to_alias", "0"),
    ("transform_null_in", "0"),
    // Demands for an index, which a count of the whole table cannot meet.
    ("force_primary_key", "0"),
    ("force_index_by_date", "0"),
    ("force_optimize_projection", "0"),
    ("force_optimize_projection_name", ""),
];

/// The same for every kind of statement, DDL included.
const PLAIN_STATEMENT: &[(&str, &str)] = &[
    ("implicit_transaction", "0"),
    ("data_type_default_nullable", "0"),
    ("ignore_drop_queries_probability", "0"),
];

fn pinned(settings: &'static [(&'static str, &'static str)]) -> impl Iterator<Item = (&'static str, String)> {
    settings.iter().map(|(name, value)| (*name, (*value).to_owned()))
}

/// B-2: all replicas or none, and none of them holds a read up. It carries what writes are sent with as well, where it has
/// no effect: a profile that refuses one of those refuses the first read, and nothing is half done (B-4).
pub(in crate::clickhouse) fn read(limit: Duration, ddl_wait: Duration) -> Settings {
    let own = [
        ("skip_unavailable_shards", "0".into()),
        ("use_hedged_requests", "0".into()),
        ("connections_with_failover_max_tries", "1".into()),
        ("connect_timeout_with_failover_ms", "500".into()),
        ("connect_timeout_with_failover_secure_ms", "1000".into()),
        ("receive_timeout", seconds(limit)),
        ("max_execution_time", seconds(limit)),
        // Else a server without Keeper would try on for longer than the read may take.
        ("keeper_max_retries", "0".into()),
        // Whatever the user's profile says: no part for the whole, nothing from a cache, no other replica's rows.
        ("timeout_overflow_mode", "throw".into()),
        ("timeout_overflow_mode_leaf", "throw".into()),
        ("read_overflow_mode", "throw".into()),
        ("read_overflow_mode_leaf", "throw".into()),
        ("result_overflow_mode", "throw".into()),
        ("group_by_overflow_mode", "throw".into()),
        ("sort_overflow_mode", "throw".into()),
        ("set_overflow_mode", "throw".into()),
        ("join_overflow_mode", "throw".into()),
        ("distinct_overflow_mode", "throw".into()),
        ("transfer_overflow_mode", "throw".into()),
        ("use_query_cache", "0".into()),
        ("allow_experimental_parallel_reading_from_replicas", "0".into()),
        ("empty_result_for_aggregation_by_empty_set", "0".into()),
        // 24.8 gives tuples the names of their columns, later lines do not.
        ("enable_named_columns_in_function_tuple", "0".into()),
        // One printed form of a table.
        ("show_table_uuid_in_table_create_query_if_not_nil", "0".into()),
        ("format_display_secrets_in_show_and_select", "0".into()),
    ];
    own.into_iter()
        .chain(strict())
        .chain(pinned(PLAIN_QUERY))
        .chain(pinned(PLAIN_STATEMENT))
        .chain(awaited(ddl_wait))
        .collect()
}

/// C-4: strict, and no retry on the server's side either (one's own committed write would come back as a conflict).
pub(in crate::clickhouse) fn mutation(query_id: String) -> Settings {
    let own = [("query_id", query_id), ("keeper_max_retries", "0".into())];
    own.into_iter().chain(strict()).chain(pinned(PLAIN_QUERY)).chain(pinned(PLAIN_STATEMENT)).collect()
}

fn strict() -> Settings {
    vec![
        (CANARY.0, CANARY.1.into()),
        ("keeper_map_strict_mode", "1".into()),
        ("insert_keeper_max_retries", "0".into()),
        ("insert_keeper_fault_injection_probability", "0".into()),
        // A batched INSERT would be acknowledged for what others wrote.
        ("async_insert", "0".into()),
    ]
}

pub(in crate::clickhouse) fn distributed(token: &CorrelationToken, wait: Duration) -> Settings {
    let own = [
        ("query_id", token.query_id()),
        ("log_comment", token.as_str().to_owned()),
        ("skip_unavailable_shards", "0".into()),
    ];
    own.into_iter().chain(awaited(wait)).chain(pinned(PLAIN_STATEMENT)).collect()
}

/// `SYSTEM SYNC REPLICA` waits for as long as `receive_timeout` says.
pub(in crate::clickhouse) fn sync(wait: Duration) -> Settings {
    [("receive_timeout", seconds(wait))].into_iter().chain(plain_statement()).collect()
}

pub(in crate::clickhouse) fn plain_statement() -> Settings {
    pinned(PLAIN_STATEMENT).collect()
}

pub(in crate::clickhouse) fn awaited(wait: Duration) -> Settings {
    vec![
        ("distributed_ddl_output_mode", "throw".into()),
        ("distributed_ddl_task_timeout", seconds(wait)),
        // Each host runs the entry as a query of its own: a full server would refuse it for good, and alone.
        ("queue_max_wait_ms", "10000".into()),
        // No profile may turn a DROP into DROP … SYNC.
        ("database_atomic_wait_for_drop_and_detach_synchronously", "0".into()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::types::identity::{Action, Random};

    // proves: B-4
    #[test]
    fn what_a_profile_refuses_of_a_write_is_refused_of_a_read_before() {
        let wait = Duration::from_secs(5);
        let digest = publication_protocol::types::canonical::Canonical::new("t").digest();
        let token = CorrelationToken::draw(digest, Action::Publish, 0, &Random([1; 32]));
        let reads = read(Duration::from_secs(15), wait);
        let mut writes = [mutation("q".into()), distributed(&token, wait)].concat();
        // The one names the request, the other is what the queue is asked for.
        writes.retain(|(name, _)| !matches!(*name, "query_id" | "log_comment"));
        let missing: Vec<_> = writes.iter().filter(|setting| !reads.contains(setting)).collect();
        assert!(missing.is_empty(), "{missing:?}");
    }
}
