//! Keeps the connection of a long statement busy: the server adds a line to the head of its answer at each interval.

/// Enough for about eight hours at an interval of 15 seconds.
pub(super) const HEADERS_MAX: usize = 2_000;
pub(super) const HEAD_BYTES_MAX: usize = 512 * 1024;

pub(in crate::clickhouse) fn settings(interval_ms: u64) -> [(&'static str, String); 2] {
    [
        ("send_progress_in_http_headers", "1".to_owned()),
        ("http_headers_progress_interval_ms", interval_ms.to_string()),
    ]
}
