//! Why a check could not run, for people. The server's own text is never repeated: it may quote a row.

use super::queries::{Scan, Unmeasured};
use crate::observation::failure::{ReadFailure, Silence};
use crate::observation::unread::read_failure;
use crate::types::finding::Severity;
use crate::types::server_error::*;

const OVER_TIME: &str = "it ran longer than the PublicationCluster's checks.timeoutSeconds";
const OVER_MEMORY: &str =
    "it needed more than the PublicationCluster's checks.maxMemoryBytes, or than the server had";
const BETWEEN_SHARDS: &str =
    "it must compare the rows of all shards, and this server cannot query the other shards";

/// Whether a check waits for a connection between servers. Only time tells a restart from a wrong address.
pub(crate) fn lacks_connection(why: &Unmeasured, scan: Option<&Scan>) -> bool {
    let Unmeasured::Query(_, ReadFailure::NoAnswer(Silence::Server(code))) = why else { return false };
    let of_connections = [
        ATTEMPT_TO_READ_AFTER_EOF,
        DNS_ERROR,
        SOCKET_TIMEOUT,
        NETWORK_ERROR,
        ALL_CONNECTION_TRIES_FAILED,
        NO_REMOTE_SHARD_AVAILABLE,
    ];
    of_connections.contains(code) && (reads_other_shards(scan) || matches!(scan, Some(Scan::Sql(..))))
}

fn reads_other_shards(scan: Option<&Scan>) -> bool {
    matches!(scan, Some(Scan::Duplicates(_, _, Some(_))))
        || matches!(scan, Some(Scan::Orphans(it)) if it.child.iter().chain(&it.parent).any(|keys| keys.cluster.is_some()))
}

/// The reason, and whether it may pass by itself.
pub(crate) fn explain(why: &Unmeasured, scan: Option<&Scan>) -> (Severity, String) {
    let (replica, failure) = match why {
        Unmeasured::User(finding) => return (finding.severity, finding.message.clone()),
        Unmeasured::Query(replica, failure) => (replica, *failure),
    };
    let sql = matches!(scan, Some(Scan::Sql(..)));
    let reason = match failure {
        ReadFailure::NoAnswer(Silence::TimedOut | Silence::Server(TIMEOUT_EXCEEDED | TOO_SLOW)) => {
            OVER_TIME.to_owned()
        }
        ReadFailure::NoAnswer(Silence::Server(MEMORY_LIMIT_EXCEEDED)) => OVER_MEMORY.to_owned(),
        ReadFailure::Credentials | ReadFailure::AccessDenied | ReadFailure::BetweenReplicas
            if reads_other_shards(scan) =>
        {
            BETWEEN_SHARDS.to_owned()
        }
        ReadFailure::NoAnswer(Silence::Server(code)) if lacks_connection(why, scan) => {
            let why = "this server cannot reach another one that the query reads";
            return (Severity::Wait, format!("{why}: {} on {replica}", server_error(code)));
        }
        ReadFailure::Lacks(SYNTAX_ERROR) if sql => {
            format!("sql is not one valid SELECT statement: {}", server_error(SYNTAX_ERROR))
        }
        ReadFailure::Lacks(code) => format!("the query names something unknown: {}", server_error(code)),
        ReadFailure::NoTable => "the query names a table or database that does not exist".to_owned(),
        ReadFailure::NoAnswer(Silence::Server(UNKNOWN_QUERY_PARAMETER)) => {
            "sql can use only the parameters {candidate:Identifier} and {target:Identifier}".to_owned()
        }
        ReadFailure::Credentials if sql => "ClickHouse refused the checkUser's name or password".to_owned(),
        ReadFailure::AccessDenied if sql => "the checkUser lacks a grant that the query needs".to_owned(),
        ReadFailure::Forbidden => {
            "the query is not read-only, or the user's profile forbids the settings that limit it".to_owned()
        }
        ReadFailure::NoAnswer(Silence::Server(code)) => {
            let is_busy = matches!(code, TOO_MANY_SIMULTANEOUS_QUERIES | ABORTED | QUERY_WAS_CANCELLED);
            let severity = if is_busy { Severity::Wait } else { Severity::Block };
            return (severity, format!("{} on {replica}", server_error(code)));
        }
        _ => {
            let finding = read_failure(replica, failure);
            return (finding.severity, finding.message);
        }
    };
    (Severity::Block, format!("{reason}, on {replica}"))
}
