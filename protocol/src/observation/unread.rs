//! What is said of reads that failed: codes and kinds, never bytes of an answer.

use crate::observation::failure::{ReadFailure, Silence};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::remedies;
use crate::types::rule::Rule;
use std::cmp::Reverse;

/// All that failed, as one finding with the heaviest first; none = all answered.
pub fn read_failures(failures: &[(String, ReadFailure)]) -> Option<Finding> {
    let mut kinds: Vec<(ReadFailure, Vec<&str>)> = Vec::new();
    for (member, failure) in failures {
        match kinds.iter_mut().find(|(known, _)| known == failure) {
            Some((_, members)) => members.push(member),
            None => kinds.push((*failure, vec![member])),
        }
    }
    let mut findings: Vec<Finding> =
        kinds.into_iter().map(|(failure, members)| read_failure(&some_of(members), failure)).collect();
    // What somebody must act on is not hidden behind what may pass.
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let messages: Vec<&str> = findings.iter().map(|finding| finding.message.as_str()).collect();
    let (message, first) = (messages.join("; "), findings.first()?);
    Some(Finding { remedy: first.remedy, ..Finding::new(first.severity, first.code, first.rule, message) })
}

fn some_of(mut members: Vec<&str>) -> String {
    const NAMED_MAX: usize = 8;
    let more = members.len().saturating_sub(NAMED_MAX);
    members.truncate(NAMED_MAX);
    let and = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{and}", members.join(", "))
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
            "no usable answer; check the endpoint, its TLS settings and the member".to_owned(),
        ),
        ReadFailure::NoAnswer(silence) => (Wait, EndpointUnavailable, Rule::B2, silent(silence)),
        ReadFailure::Credentials => (
            Block,
            AccessDenied,
            Rule::B2,
            "user or password refused; check the Secret of auth.secretRef".to_owned(),
        ),
        ReadFailure::AccessDenied => {
            (Block, AccessDenied, Rule::B2, "the user lacks a right; grant it on every member".to_owned())
        }
        ReadFailure::BetweenMembers => (
            Block,
            AccessDenied,
            Rule::B2,
            "may not ask the other members (REMOTE), or asks them as a user whom they refuse; see <secret> in remote_servers"
                .to_owned(),
        ),
        ReadFailure::Forbidden => (
            Block,
            AccessDenied,
            Rule::B2,
            "the user's profile forbids a setting that reads send; allow it on every member".to_owned(),
        ),
        ReadFailure::Lacks(code) => (
            Block,
            CapabilityMissing,
            Rule::B4,
            format!("lacks a column, function or setting that the operator reads (code {code})"),
        ),
        ReadFailure::NoTable => (
            Block,
            AuthorityUnavailable,
            Rule::B5,
            "the facade is missing; `publication-operator doctor` says which member lacks it".to_owned(),
        ),
        ReadFailure::UnknownCluster => (
            Block,
            ErrorCode::UnsupportedTopology,
            Rule::B1,
            "the server does not know the cluster; check clusterName, and remote_servers there".to_owned(),
        ),
        ReadFailure::Malformed => {
            (Block, EndpointUnavailable, Rule::B2, "the answer does not decode; is it ClickHouse?".to_owned())
        }
        ReadFailure::NotText(of) => (
            Block,
            EndpointUnavailable,
            Rule::B2,
            format!(
                "answers with a text of {of} that is not UTF-8; find it with isValidUTF8 and rename or change what has it"
            ),
        ),
        ReadFailure::KeeperUnavailable => {
            (Wait, AuthorityUnavailable, Rule::B5, "Keeper does not answer the server".to_owned())
        }
        ReadFailure::NotActivated => (
            Wait,
            AuthorityUnavailable,
            Rule::B5,
            "cannot activate the facade (code 668): Keeper was away at its start, or came back without it (then see docs/operations/recovery.md, AUTHORITY_LOST)".to_owned(),
        ),
        ReadFailure::WrongServer => (
            Block,
            ErrorCode::IncompleteInventory,
            Rule::B2,
            "reaches another server than before; list one URL per server, no load balancer".to_owned(),
        ),
        ReadFailure::SameServer(at) => (
            Block,
            ErrorCode::IncompleteInventory,
            Rule::B2,
            format!("reaches the server of members[{at}].endpoint; list one URL per server, no load balancer"),
        ),
    };
    let field = if failure.is_silence() { "members[].endpoint " } else { "" };
    let finding = Finding::new(severity, code, rule.id(), format!("{field}{endpoint}: {what}"));
    Finding { remedy: remedy(failure), ..finding }
}

fn remedy(failure: ReadFailure) -> Option<&'static str> {
    match failure {
        ReadFailure::BetweenMembers => Some(remedies::BETWEEN_MEMBERS),
        ReadFailure::Forbidden => Some(remedies::PROFILE),
        ReadFailure::KeeperUnavailable => Some(remedies::KEEPER_OUTAGE),
        ReadFailure::Lacks(_) => Some(remedies::SERVER_LACKS),
        _ => None,
    }
}

fn silent(silence: Silence) -> String {
    let text = match silence {
        Silence::Refused => "the connection is refused; check the port, and that the member runs",
        Silence::NoWay => "no connection; check the host name, and the way to it",
        Silence::TimedOut => "no answer in time; check the member, and the network on the way to it",
        Silence::Certificate => {
            "its certificate is not trusted, or is another host's; check tls.caRef and the host name"
        }
        Silence::CertificateTime => {
            "its certificate has expired, or is not valid yet; renew it, and see the clocks of both sides"
        }
        Silence::NotTls => "the port does not speak TLS; use http://, or the port of HTTPS",
        Silence::Handshake => {
            "it refuses the TLS connection; check tls.clientCertificateRef, and the member's TLS settings"
        }
        Silence::OnlyTls => "the port speaks TLS only; use https://, or the port of plain HTTP",
        Silence::Closed => {
            "it closes the connection without an answer; is it ClickHouse's HTTP port, and not for https:// only?"
        }
        Silence::NotHttp => "the answer is no HTTP; use ClickHouse's HTTP port",
        Silence::Cut => "the answer breaks off; check what is between the operator and the member",
        Silence::NotClickHouse(status @ 300..400) => {
            return format!(
                "redirects (HTTP {status}), which is not followed; list the URL of the server itself"
            );
        }
        Silence::NotClickHouse(status) => {
            return format!(
                "HTTP {status} with no answer of ClickHouse; check that the URL is of its HTTP port, with no proxy before it"
            );
        }
        // NETWORK_ERROR, SOCKET_TIMEOUT, ALL_CONNECTION_TRIES_FAILED.
        Silence::Server(code @ (209 | 210 | 279)) => {
            return format!(
                "cannot reach another member (code {code}); check the members and the network between them"
            );
        }
        Silence::Server(code) => {
            return format!(
                "ClickHouse answers with error {code}, which may pass; see that member's log if it does not"
            );
        }
    };
    text.to_owned()
}
