//! What `system.query_log` shows about the clients that insert rows (Y-9).

use crate::admission::activity::RunningQuery;

/// One kind of recent insert from `system.query_log`. Inserts with the same user, client, statement and settings count as one writer.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Writer {
    pub query: RunningQuery,
    /// The inserts are asynchronous, with `wait_for_async_insert = 0`.
    pub unwaited: bool,
    pub ignores_view_errors: bool,
    /// With these settings, a Distributed table queues the rows for every shard in the background, even those for the local one.
    pub queues_all_shards: bool,
    /// The inserts have `input_format_skip_unknown_fields = 0`.
    pub refuses_unknown_fields: bool,
    /// The inserts' `session_timezone`, or else the time zone of the server.
    pub zone: String,
    /// The inserts' `workload` setting, or an empty string if they have none.
    pub workload: String,
    /// The inserts have a `max_execution_time`, which includes the time spent waiting in a workload.
    pub has_time_limit: bool,
    /// The inserts have `timeout_overflow_mode = 'break'`, so one that times out reports success without storing its rows.
    pub breaks_off: bool,
    /// The inserts have a `workload_admission_timeout_ms`.
    pub has_admission_limit: bool,
    /// The lower of the inserts' `max_concurrent_queries_for_user` and `max_concurrent_queries_for_all_users`, or 0 for no limit.
    pub queries_max: u64,
    /// The name that the client gives itself.
    pub client: String,
    /// The client is a driver of the native protocol, which encodes values in the types that the server names.
    pub is_native_driver: bool,
    /// A table has dropped one of the inserts as a repeat.
    pub was_deduplicated: bool,
    /// The inserts have an `insert_deduplication_token`, or are asynchronous with `async_insert_deduplicate`, whose repeats older
    /// servers do not log.
    pub asks_for_deduplication: bool,
    /// The inserts have `deduplicate_blocks_in_dependent_materialized_views`.
    pub deduplicates_in_views: bool,
    #[serde(skip)]
    pub seen: Seen,
}

/// One kind of logged insert that a pause or a switch has refused.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct RefusedInserts {
    pub query: RunningQuery,
    /// No client got the error, so nobody sends the rows again.
    pub are_lost: bool,
    pub count: u64,
}

/// When the first and the last insert of a writer were logged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Seen {
    pub(crate) first_ms: u64,
    pub(crate) last_ms: u64,
}
