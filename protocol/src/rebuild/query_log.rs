//! What `system.query_log` shows about the clients that insert rows (Y-9).

use crate::admission::activity::RunningQuery;

/// Recent inserts that are alike, from the query log.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Writer {
    pub query: RunningQuery,
    /// Asynchronous, with `wait_for_async_insert = 0`.
    pub unwaited: bool,
    pub ignores_view_errors: bool,
    /// A Distributed table would queue the rows of every shard, also its own.
    pub queues_all_shards: bool,
    /// `input_format_skip_unknown_fields = 0`.
    pub refuses_unknown_fields: bool,
    /// Its `session_timezone`, or else the zone of the server.
    pub zone: String,
    /// It is empty unless its settings name one.
    pub workload: String,
    /// It has a `max_execution_time`, which includes the wait in a workload.
    pub has_time_limit: bool,
    /// With `timeout_overflow_mode = 'break'`, it then reports success without its rows.
    pub breaks_off: bool,
    /// It has a `workload_admission_timeout_ms`.
    pub has_admission_limit: bool,
    /// The lower of its `max_concurrent_queries_for_user` and `max_concurrent_queries_for_all_users`, or 0.
    pub queries_max: u64,
    /// The name that the client gives itself.
    pub client: String,
    /// It is a driver of the native protocol, which encodes values in the types that the server names.
    pub is_native_driver: bool,
    #[serde(skip)]
    pub seen: Seen,
}

/// When the first and the last of some inserts were logged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize)]
#[non_exhaustive]
pub struct Seen {
    pub(crate) first_ms: u64,
    pub(crate) last_ms: u64,
}
