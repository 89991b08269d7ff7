//! ClickHouse error codes as messages show them. Messages never quote the server's own text, which can contain row values.

use std::collections::BTreeSet;

/// `ClickHouse error 241 (MEMORY_LIMIT_EXCEEDED)`, or the number alone if the code is not a common one.
pub(crate) fn server_error(code: u32) -> String {
    match error_name(code) {
        Some(name) => format!("ClickHouse error {code} ({name})"),
        None => format!("ClickHouse error {code}"),
    }
}

/// `code 241 is MEMORY_LIMIT_EXCEEDED`, once for each common code, for the end of a message that lists codes by replica.
pub(crate) fn error_names(codes: impl IntoIterator<Item = u32>) -> impl Iterator<Item = String> {
    let codes: BTreeSet<u32> = codes.into_iter().collect();
    codes.into_iter().filter_map(|code| Some(format!("code {code} is {}", error_name(code)?)))
}

/// What `errorCodeToName` returns, for the errors that reads and DDL commonly meet.
fn error_name(code: u32) -> Option<&'static str> {
    Some(match code {
        16 => "NO_SUCH_COLUMN_IN_TABLE",
        36 => "BAD_ARGUMENTS",
        46 => "UNKNOWN_FUNCTION",
        47 => "UNKNOWN_IDENTIFIER",
        48 => "NOT_IMPLEMENTED",
        57 => "TABLE_ALREADY_EXISTS",
        60 => "UNKNOWN_TABLE",
        62 => "SYNTAX_ERROR",
        70 => "CANNOT_CONVERT_TYPE",
        76 => "CANNOT_OPEN_FILE",
        81 => "UNKNOWN_DATABASE",
        115 => "UNKNOWN_SETTING",
        122 => "INCOMPATIBLE_COLUMNS",
        159 => "TIMEOUT_EXCEEDED",
        164 => "READONLY",
        198 => "DNS_ERROR",
        201 => "QUOTA_EXCEEDED",
        202 => "TOO_MANY_SIMULTANEOUS_QUERIES",
        209 => "SOCKET_TIMEOUT",
        210 => "NETWORK_ERROR",
        225 => "NO_ZOOKEEPER",
        236 => "ABORTED",
        241 => "MEMORY_LIMIT_EXCEEDED",
        242 => "TABLE_IS_READ_ONLY",
        243 => "NOT_ENOUGH_SPACE",
        253 => "REPLICA_ALREADY_EXISTS",
        279 => "ALL_CONNECTION_TRIES_FAILED",
        341 => "UNFINISHED",
        344 => "SUPPORT_IS_DISABLED",
        349 => "CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN",
        359 => "TABLE_SIZE_EXCEEDS_MAX_DROP_SIZE_LIMIT",
        392 => "QUERY_IS_PROHIBITED",
        394 => "QUERY_WAS_CANCELLED",
        439 => "CANNOT_SCHEDULE_TASK",
        452 => "SETTING_CONSTRAINT_VIOLATION",
        473 => "DEADLOCK_AVOIDED",
        492 => "ACCESS_ENTITY_NOT_FOUND",
        497 => "ACCESS_DENIED",
        516 => "AUTHENTICATION_FAILED",
        519 => "NO_REMOTE_SHARD_AVAILABLE",
        521 => "ATOMIC_RENAME_FAIL",
        529 => "NOT_A_LEADER",
        630 => "HAVE_DEPENDENT_OBJECTS",
        668 => "INVALID_STATE",
        999 => "KEEPER_EXCEPTION",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_code_has_its_name_and_any_other_only_its_number() {
        assert_eq!(server_error(241), "ClickHouse error 241 (MEMORY_LIMIT_EXCEEDED)");
        assert_eq!(server_error(123_456), "ClickHouse error 123456");
        let names: Vec<String> = error_names([0, 60, 123_456, 60]).collect();
        assert_eq!(names, ["code 60 is UNKNOWN_TABLE"]);
    }
}
