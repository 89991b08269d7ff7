//! B-4: server versions. Judged by the probe of a cluster, and again at each admission: a replica may have been
//! upgraded, or replaced, since.

use super::ReplicaFacts;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// First and last release line between the two engines that the project's tests run on, as year and month.
const TESTED: [(u32, u32); 2] = [(24, 8), (26, 11)];

const NEWER: &str =
    "Run `certify DATABASE`. If it passes, add the version to accept.untestedVersions to end this warning.";

pub(crate) fn line(version: &str) -> Option<(u32, u32)> {
    let mut parts = version.split('.').map(str::parse::<u32>);
    Some((parts.next()?.ok()?, parts.next()?.ok()?))
}

/// Whether the platform named the version, or a line that it is of.
fn is_accepted(version: &str, accepted: &BTreeSet<String>) -> bool {
    accepted.iter().any(|named| {
        version.strip_prefix(named.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    })
}

/// A version that is too old or unreadable blocks. A newer one only warns: what it must have is asked of the server itself.
pub fn untested(version: &str, replica: &str, accepted: &BTreeSet<String>) -> Option<Finding> {
    let (line, [oldest, newest]) = (line(version), TESTED);
    if line.is_some_and(|line| (oldest..=newest).contains(&line)) || is_accepted(version, accepted) {
        return None;
    }
    if line > Some(newest) {
        let message = format!("server version {version} on {replica} is newer than the tested ones");
        return Some(Rule::B4.warns(ErrorCode::CapabilityMissing, message).remedied(NEWER));
    }
    let message = format!(
        "server version {version} on {replica} was not tested; to use it anyway, add it to accept.untestedVersions"
    );
    Some(Rule::B4.blocks(ErrorCode::CapabilityMissing, message))
}

/// Servers that are being upgraded may print one table in two ways (J-5), so it is said; it holds nothing back.
pub fn mixed<'a>(servers: impl IntoIterator<Item = (&'a str, &'a str)>) -> Option<Finding> {
    let servers: Vec<(&str, &str)> = servers.into_iter().collect();
    let versions: BTreeSet<&str> = servers.iter().map(|(_, version)| *version).collect();
    (versions.len() > 1).then(|| {
        let each: Vec<String> =
            servers.iter().map(|(replica, version)| format!("{version} on {replica}")).collect();
        let message = format!("server versions differ: {}", each.join(", "));
        Rule::B4.warns(ErrorCode::CapabilityMissing, message).remedied(crate::types::remedies::VERSIONS)
    })
}

/// Of the replicas of an admission.
pub(super) fn findings(replicas: &[(String, &ReplicaFacts)], accepted: &BTreeSet<String>) -> Vec<Finding> {
    let each = replicas.iter().map(|(replica, facts)| (replica.as_str(), facts.server_version.as_str()));
    each.clone()
        .filter_map(|(replica, version)| untested(version, replica, accepted))
        .chain(mixed(each))
        .collect()
}
