//! SQL of the queue of distributed statements (D-3, B-6).

use super::{SERVER, Sql, literal, literals};
use publication_protocol::types::identity::{Action, CorrelationToken, TOKEN_PREFIX};

/// D-3, from one scan, behind a row that says who answers. A text that the server cannot parse has no cluster: an
/// entry of ours that is there must not pass for one that is not.
pub fn queue(cluster: &str, tokens: &[CorrelationToken]) -> Sql {
    entries(&format!(
        "cluster IN ({}) AND settings['log_comment'] IN ({})",
        literals([cluster, ""]),
        literals(tokens.iter().map(CorrelationToken::as_str))
    ))
}

/// B-6: every entry of ours, whatever became of it; those without a cluster as in [`queue`].
pub fn all_ours(cluster: &str) -> Sql {
    ours(cluster, "")
}

/// B-6: those of control tables alone. Entries of publications may be very many, and are of no account to a control table.
pub fn bootstraps(cluster: &str) -> Sql {
    let of_a_control_table = format!(":{}:", Action::Bootstrap.as_str());
    ours(cluster, &format!(" AND position(settings['log_comment'], {}) > 0", literal(&of_a_control_table)))
}

fn ours(cluster: &str, and: &str) -> Sql {
    entries(&format!(
        "cluster IN ({}) AND startsWith(settings['log_comment'], {}){and}",
        literals([cluster, ""]),
        literal(&format!("{TOKEN_PREFIX}:"))
    ))
}

/// The exception's text never leaves the server.
fn entries(which: &str) -> Sql {
    Sql(format!(
        "SELECT {SERVER}, '' AS entry, '' AS token, '' AS cluster, '' AS query, CAST(NULL AS Nullable(String)) AS host, \
         CAST(NULL AS Nullable(UInt16)) AS port, CAST(NULL AS Nullable(String)) AS status, \
         CAST(NULL AS Nullable(Int64)) AS exception_code, toUInt8(0) AS exception_text \
         UNION ALL SELECT {SERVER}, entry, settings['log_comment'] AS token, cluster, query, host, port, \
         CAST(status AS Nullable(String)) AS status, CAST(exception_code AS Nullable(Int64)) AS exception_code, \
         toUInt8(multiIf(isNull(exception_text), 0, assumeNotNull(exception_text) = '', 1, 2)) AS exception_text \
         FROM system.distributed_ddl_queue WHERE {which}"
    ))
}
