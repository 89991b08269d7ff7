//! Preflight over facts of replicas: server versions.
#![allow(clippy::panic)]

use crate::support::facts::{SECOND, judged, judged_with, one, says};
use publication_protocol::admission::preflight::{Accepted, PreflightAnswer};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;

const FIRST: &str = "h1:9000 (replica 1)";

fn both(version: &'static str) -> impl Fn(&mut PreflightAnswer) {
    move |a| a.replicas.iter_mut().for_each(|m| m.server_version = version.into())
}

// proves: B-4
#[test]
fn mixed_versions_are_said_and_hold_nothing_back() {
    let mixed = one(judged(true, &[], |a| a.replicas[1].server_version = "25.9".into()));
    assert_eq!((mixed.severity, mixed.rule), (Severity::Warn, "B-4"));
    says(&mixed, &["25.8 on h1:9000 (replica 1)", "25.9 on h2:9000 (replica 2)"]);
}

// proves: B-4
#[test]
fn a_version_below_the_minimum_blocks_each_admission() {
    for tested in ["24.8", "24.8.4.1", "25.12.1", "26.9.2.1", "26.11.99"] {
        assert_eq!(judged(true, &[], both(tested)), vec![], "{tested}");
    }
    for untested in ["24.7.9", "23.12", "25", "", "x.y", "-25.8", "25.x"] {
        let found = judged(true, &[], both(untested));
        assert_eq!(found.len(), 2, "on each member: {found:?}");
        for (finding, replica) in found.iter().zip([FIRST, SECOND]) {
            let told = (finding.code, finding.severity, finding.rule);
            assert_eq!(told, (ErrorCode::CapabilityMissing, Severity::Block, "B-4"), "{untested}");
            says(finding, &[&format!("server version {untested} on {replica}"), "accept.untestedVersions"]);
        }
    }
}

// proves: B-4
#[test]
fn a_member_that_was_upgraded_beyond_the_range_only_warns() {
    let found = judged(true, &[], |a| a.replicas[1].server_version = "27.1.1.1".into());
    let told: Vec<(Severity, &str)> = found.iter().map(|f| (f.severity, f.message.as_str())).collect();
    let [(Severity::Warn, newer), (Severity::Warn, mixed)] = told[..] else { panic!("{found:?}") };
    assert!(newer.contains(SECOND) && !newer.contains(FIRST), "{newer}");
    assert!(mixed.starts_with("server versions differ: "), "{mixed}");
}

/// By a line, or by a longer part of the version; never by the beginning of a number.
// proves: B-4
#[test]
fn the_platform_may_accept_a_version_by_name() {
    let cases = [
        ("27.10", "27.10.1.1", true),
        ("27.10.1", "27.10.1.1", true),
        ("27.10.1.1", "27.10.1.1", true),
        ("27.1", "27.10.1.1", false),
        ("27.10.2", "27.10.1.1", false),
        ("27.10.1.1.1", "27.10.1.1", false),
        ("23.8", "27.10.1.1", false),
    ];
    for (named, version, suffices) in cases {
        let accepted = Accepted { untested_versions: [named.to_owned()].into(), ..Accepted::default() };
        let found = judged_with(true, &accepted, both(version));
        assert_eq!(found.is_empty(), suffices, "{named} for {version}: {found:?}");
    }
}
