//! What is said of reads that failed: codes and kinds, never bytes of an answer.

use crate::observation::failure::{ReadFailure, Silence};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::server_error::{ALL_CONNECTION_TRIES_FAILED, NETWORK_ERROR, SOCKET_TIMEOUT, server_error};
use std::cmp::Reverse;

/// All that failed, as one finding with the heaviest first; none = all answered.
pub fn read_failures(failures: &[(String, ReadFailure)]) -> Option<Finding> {
    let mut kinds: Vec<(ReadFailure, Vec<&str>)> = Vec::new();
    for (replica, failure) in failures {
        match kinds.iter_mut().find(|(known, _)| known == failure) {
            Some((_, replicas)) => replicas.push(replica),
            None => kinds.push((*failure, vec![replica])),
        }
    }
    let mut findings: Vec<Finding> =
        kinds.into_iter().map(|(failure, replicas)| read_failure(&some_of(replicas), failure)).collect();
    // What somebody must act on is not hidden behind what may pass.
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let messages: Vec<&str> = findings.iter().map(|finding| finding.message.as_str()).collect();
    let (message, first) = (messages.join("; "), findings.first()?);
    Some(Finding::new(first.severity, first.code, first.rule, message).retelling(first))
}

fn some_of(mut replicas: Vec<&str>) -> String {
    const NAMED_MAX: usize = 8;
    let more = replicas.len().saturating_sub(NAMED_MAX);
    replicas.truncate(NAMED_MAX);
    let and = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{and}", replicas.join(", "))
}

/// The public code of a failed read.
pub fn read_failure(endpoint: &str, failure: ReadFailure) -> Finding {
    use ErrorCode::{AccessDenied, AuthorityUnavailable, CapabilityMissing, EndpointUnavailable};
    use Severity::{Block, Wait};
    let (severity, code, rule, what) = match failure {
        ReadFailure::Unavailable => (
            Wait,
            EndpointUnavailable,
            Rule::B2,
            "no usable response; check the endpoint, its TLS settings and the replica".to_owned(),
        ),
        ReadFailure::NoAnswer(silence) => (Wait, EndpointUnavailable, Rule::B2, silent(silence)),
        ReadFailure::Credentials => (
            Block,
            AccessDenied,
            Rule::B2,
            "ClickHouse refused the user or password; check the Secret of auth.secretRef".to_owned(),
        ),
        ReadFailure::AccessDenied => {
            (Block, AccessDenied, Rule::B2, "the operator's user lacks a privilege; grant it on every replica".to_owned())
        }
        ReadFailure::BetweenReplicas => (
            Block,
            AccessDenied,
            Rule::B2,
            "the user cannot query the other replicas: it lacks REMOTE, or they reject the login; check <secret> in remote_servers"
                .to_owned(),
        ),
        ReadFailure::Forbidden => (
            Block,
            AccessDenied,
            Rule::B2,
            "the user's profile forbids a setting that the operator sends; allow it on every replica".to_owned(),
        ),
        ReadFailure::SETTINGS_DROPPED => (
            Block,
            CapabilityMissing,
            Rule::B11,
            "a proxy drops the settings in the URL, as chproxy does, and no write is safe without them; list each server's own HTTP port".to_owned(),
        ),
        ReadFailure::Lacks(code) => (
            Block,
            CapabilityMissing,
            Rule::B4,
            format!("the server lacks a column, function or setting that the operator needs: {}", server_error(code)),
        ),
        ReadFailure::NoTable => (
            Block,
            AuthorityUnavailable,
            Rule::B5,
            "the control table is missing; `publication-operator doctor` shows on which replica".to_owned(),
        ),
        ReadFailure::UnknownCluster => (
            Block,
            ErrorCode::UnsupportedTopology,
            Rule::B1,
            "the server does not know the cluster; check clusterName and the server's remote_servers".to_owned(),
        ),
        ReadFailure::Malformed => {
            (Block, EndpointUnavailable, Rule::B2, "the response cannot be decoded; check that the endpoint is ClickHouse".to_owned())
        }
        ReadFailure::NotText(of) => (
            Block,
            EndpointUnavailable,
            Rule::B2,
            format!(
                "a name or text in {of} is not UTF-8; find it with isValidUTF8, then rename or change that object"
            ),
        ),
        ReadFailure::KeeperUnavailable => {
            (Wait, AuthorityUnavailable, Rule::B5, "the server cannot reach Keeper".to_owned())
        }
        ReadFailure::NotActivated => (
            Wait,
            AuthorityUnavailable,
            Rule::B5,
            "the server cannot activate the control table (error 668): Keeper was down at server start, or lost its data (see docs/operations/recovery.md, AUTHORITY_LOST)".to_owned(),
        ),
        ReadFailure::WrongServer => (
            Block,
            ErrorCode::IncompleteInventory,
            Rule::B2,
            "the endpoint reaches a different server than before; list one URL per server, no load balancer".to_owned(),
        ),
        ReadFailure::SameServer(at) => (
            Block,
            ErrorCode::IncompleteInventory,
            Rule::B2,
            format!("the endpoint reaches the same server as members[{at}].endpoint; list one URL per server, no load balancer"),
        ),
    };
    let field = if failure.is_silence() { "endpoint " } else { "" };
    let finding = Finding::new(severity, code, rule.id(), format!("{field}{endpoint}: {what}"));
    let cause = (failure == ReadFailure::KeeperUnavailable).then_some(FindingCause::KeeperOutage);
    finding.remedied(remedy(failure)).because(cause)
}

fn remedy(failure: ReadFailure) -> Option<&'static str> {
    match failure {
        ReadFailure::BetweenReplicas => Some(remedies::BETWEEN_REPLICAS),
        ReadFailure::Forbidden => Some(remedies::PROFILE),
        ReadFailure::SETTINGS_DROPPED => None,
        ReadFailure::Lacks(_) => Some(remedies::SERVER_LACKS),
        _ => None,
    }
}

fn silent(silence: Silence) -> String {
    let text = match silence {
        Silence::Refused => "the connection is refused; check the port and that the replica is running",
        Silence::NoWay => "no connection; check the host name and the network",
        Silence::TimedOut => "the request timed out; check the replica and the network",
        Silence::Certificate => {
            "its certificate is not trusted, or is for another host; check tls.caRef and the host name"
        }
        Silence::CertificateTime => {
            "its certificate has expired, or is not valid yet; renew it, or check the clocks on both sides"
        }
        Silence::NotTls => "the port does not speak TLS; use http://, or the HTTPS port",
        Silence::Handshake => {
            "the server refuses the TLS connection; check tls.clientCertificateRef and the replica's TLS settings"
        }
        Silence::OnlyTls => "the port speaks TLS only; use https://, or the plain HTTP port",
        Silence::Closed => {
            "the server closed the connection without a response; check that this is ClickHouse's HTTP port, and whether it needs https://"
        }
        Silence::NotHttp => "the response is not HTTP; use ClickHouse's HTTP port",
        Silence::Cut => {
            "the response was cut off; check the network and any proxy between the operator and the replica"
        }
        Silence::NotClickHouse(status @ 300..400) => {
            return format!(
                "the endpoint redirects (HTTP {status}) and the operator follows no redirects; list the URL of the server itself"
            );
        }
        Silence::NotClickHouse(status) => {
            return format!(
                "the HTTP {status} response is not from ClickHouse; use the URL of its HTTP port, with no proxy in front"
            );
        }
        Silence::Server(code @ (SOCKET_TIMEOUT | NETWORK_ERROR | ALL_CONNECTION_TRIES_FAILED)) => {
            return format!(
                "the server cannot reach another replica: {}; check the replicas and the network between them",
                server_error(code)
            );
        }
        Silence::Server(code) => {
            return format!(
                "{}; the operator will retry; if the error persists, check that replica's log",
                server_error(code)
            );
        }
    };
    text.to_owned()
}
