//! ClickHouse's error codes by name, and how messages show them. Messages never quote the server's own text, which can contain
//! row values.

use std::collections::BTreeSet;
use std::fmt;

/// A rebuild's copy fails with this code plus a column's place among the inserted ones, if a value does not fit its new type.
pub const MISFIT: u32 = 20_000;
/// A backfill's copy fails with this code if a total does not fit its type.
pub(crate) const OVERFLOW: u32 = 19_999;

/// Why a query or a statement has not succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryError {
    NoAnswer,
    /// The server has answered with this error code.
    Code(u32),
}

impl QueryError {
    /// Whether the same statement may succeed later, because a server was busy, starting or stopping, or could not reach another.
    pub fn is_transient(self) -> bool {
        self == Self::NoAnswer || self.is_among(TRANSIENT)
    }

    /// Whether the same rows would cause it again, as text that does not parse or a number out of range does.
    pub(crate) fn is_about_a_row(self) -> bool {
        matches!(self, Self::Code(OVERFLOW | MISFIT..)) || self.is_among(ABOUT_A_ROW)
    }

    pub(crate) fn is_among(self, codes: &[u32]) -> bool {
        matches!(self, Self::Code(code) if codes.contains(&code))
    }
}

impl fmt::Display for QueryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoAnswer => f.write_str("no answer"),
            Self::Code(code) => f.write_str(&server_error(*code)),
        }
    }
}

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

/// Defines a constant for each code, a list for each group that has a name, and `error_name`.
macro_rules! codes {
    ($($group:tt { $($name:ident = $code:literal,)* })*) => {
        $($(pub const $name: u32 = $code;)* const $group: &[u32] = &[$($code),*];)*
        fn error_name(code: u32) -> Option<&'static str> {
            match code {
                $($($code => Some(stringify!($name)),)*)*
                _ => None,
            }
        }
    };
}

// The names are those that `errorCodeToName` returns.
codes! {
    TRANSIENT {
        ATTEMPT_TO_READ_AFTER_EOF = 32,
        TIMEOUT_EXCEEDED = 159,
        TOO_MANY_SIMULTANEOUS_QUERIES = 202,
        SOCKET_TIMEOUT = 209,
        NETWORK_ERROR = 210,
        QUERY_WITH_SAME_ID_IS_ALREADY_RUNNING = 216,
        NO_ZOOKEEPER = 225,
        ABORTED = 236,
        MEMORY_LIMIT_EXCEEDED = 241,
        TABLE_IS_READ_ONLY = 242,
        TOO_MANY_PARTS = 252,
        ALL_CONNECTION_TRIES_FAILED = 279,
        UNKNOWN_STATUS_OF_INSERT = 319,
        UNFINISHED = 341,
        INCONSISTENT_CLUSTER_DEFINITION = 371,
        QUERY_WAS_CANCELLED = 394,
        CANNOT_SCHEDULE_TASK = 439,
        DEADLOCK_AVOIDED = 473,
        S3_ERROR = 499,
        CANNOT_ASSIGN_ALTER = 517,
        NO_REMOTE_SHARD_AVAILABLE = 519,
        NOT_A_LEADER = 529,
        DATABASE_REPLICATION_FAILED = 571,
        NOT_INITIALIZED = 667,
        TOO_MANY_MUTATIONS = 692,
        ASYNC_LOAD_WAIT_FAILED = 722,
        KEEPER_EXCEPTION = 999,
    }
    ABOUT_A_ROW {
        CANNOT_PARSE_TEXT = 6,
        CANNOT_PARSE_QUOTED_STRING = 26,
        CANNOT_PARSE_INPUT_ASSERTION_FAILED = 27,
        BAD_ARGUMENTS = 36,
        CANNOT_PARSE_DATE = 38,
        CANNOT_PARSE_DATETIME = 41,
        ILLEGAL_TYPE_OF_ARGUMENT = 43,
        NOT_IMPLEMENTED = 48,
        TYPE_MISMATCH = 53,
        ARGUMENT_OUT_OF_BOUND = 69,
        CANNOT_CONVERT_TYPE = 70,
        CANNOT_PARSE_NUMBER = 72,
        INCORRECT_DATA = 117,
        CANNOT_READ_ARRAY_FROM_TEXT = 130,
        TOO_LARGE_STRING_SIZE = 131,
        ILLEGAL_DIVISION = 153,
        CANNOT_INSERT_NULL_IN_ORDINARY_COLUMN = 349,
        CANNOT_PARSE_UUID = 376,
        FUNCTION_THROW_IF_VALUE_IS_NON_ZERO = 395,
        DECIMAL_OVERFLOW = 407,
        CANNOT_PARSE_BOOL = 467,
        VIOLATED_CONSTRAINT = 469,
        CANNOT_PARSE_IPV4 = 675,
        CANNOT_PARSE_IPV6 = 676,
        UNKNOWN_ELEMENT_OF_ENUM = 691,
    }
    _ {
        NO_SUCH_COLUMN_IN_TABLE = 16,
        CHECKSUM_DOESNT_MATCH = 40,
        ILLEGAL_COLUMN = 44,
        UNKNOWN_FUNCTION = 46,
        UNKNOWN_IDENTIFIER = 47,
        LOGICAL_ERROR = 49,
        UNKNOWN_TYPE = 50,
        TABLE_ALREADY_EXISTS = 57,
        UNKNOWN_TABLE = 60,
        SYNTAX_ERROR = 62,
        CANNOT_WRITE_TO_FILE_DESCRIPTOR = 75,
        CANNOT_OPEN_FILE = 76,
        INCORRECT_QUERY = 80,
        UNKNOWN_DATABASE = 81,
        RECEIVED_ERROR_FROM_REMOTE_IO_SERVER = 86,
        UNKNOWN_SETTING = 115,
        INCOMPATIBLE_COLUMNS = 122,
        TOO_MANY_ROWS = 158,
        TOO_SLOW = 160,
        READONLY = 164,
        BAD_GET = 170,
        UNKNOWN_USER = 192,
        WRONG_PASSWORD = 193,
        REQUIRED_PASSWORD = 194,
        DNS_ERROR = 198,
        QUOTA_EXCEEDED = 201,
        TABLE_IS_DROPPED = 218,
        NO_REPLICA_HAS_PART = 234,
        NOT_ENOUGH_SPACE = 243,
        INVALID_PARTITION_VALUE = 248,
        REPLICA_ALREADY_EXISTS = 253,
        TABLE_WAS_NOT_DROPPED = 305,
        TOO_MANY_BYTES = 307,
        SUPPORT_IS_DISABLED = 344,
        TABLE_SIZE_EXCEEDS_MAX_DROP_SIZE_LIMIT = 359,
        PART_IS_TEMPORARILY_LOCKED = 384,
        CANNOT_GET_CREATE_TABLE_QUERY = 390,
        QUERY_IS_PROHIBITED = 392,
        TOO_MANY_ROWS_OR_BYTES = 396,
        SETTING_CONSTRAINT_VIOLATION = 452,
        SUSPICIOUS_TYPE_FOR_LOW_CARDINALITY = 455,
        UNKNOWN_QUERY_PARAMETER = 456,
        UNKNOWN_DISK = 479,
        ACCESS_ENTITY_NOT_FOUND = 492,
        ACCESS_DENIED = 497,
        AUTHENTICATION_FAILED = 516,
        ATOMIC_RENAME_FAIL = 521,
        HAVE_DEPENDENT_OBJECTS = 630,
        INVALID_STATE = 668,
        CLUSTER_DOESNT_EXIST = 701,
        QUERY_CACHE_USED_WITH_NONDETERMINISTIC_FUNCTIONS = 704,
        TABLE_UUID_MISMATCH = 741,
        SERVER_OVERLOADED = 745,
        POCO_EXCEPTION = 1000,
        QUERY_SLOT_ACQUISITION_TIMEOUT = 1019,
    }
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
