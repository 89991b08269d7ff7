//! What a server leaves out of its system tables without an error.

use crate::support::facts::{SECOND, granted, judged, one, says, table};
use publication_protocol::admission::preflight::hidden::FILTERED_SYSTEM_TABLE;
use publication_protocol::admission::preflight::{Definition, DependentKind, Grant};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;

fn undefined(database: &str, name: &str, engine: &str) -> Definition {
    Definition { name: table(database, name), engine: engine.into(), create_query: String::new() }
}

// proves: B-4, B-9
#[test]
fn an_empty_definition_blocks_whatever_is_accepted() {
    let all = [DependentKind::View, DependentKind::MaterializedView, DependentKind::Dictionary];
    for engine in ["View", "MaterializedView", "Dictionary", "Distributed", "Buffer", "Merge", "Proxy"] {
        let found =
            one(judged(true, &all, |it| it.replicas[1].definitions.push(undefined("in", "x", engine))));
        assert_eq!((found.severity, found.code), (Severity::Block, ErrorCode::AccessDenied), "{engine}");
        says(&found, &["in.x", "GRANT SHOW COLUMNS ON *.* TO <user>"]);
    }
}

// proves: B-4, N-2
#[test]
fn show_users_is_required_where_it_shows_queued_inserts() {
    for (version, is_required) in [
        ("24.8.4.13", false),
        ("25.8.19.1", false),
        ("25.8.20.6", true),
        ("25.11.1.1", false),
        ("26.3.1.1", true),
    ] {
        for is_revoked in [false, true] {
            let mut found = judged(true, &[], |answer| {
                answer.replicas.iter_mut().for_each(|its| its.server_version = version.into());
                let revoke = Grant { revoked: true, ..granted("SHOW USERS") };
                answer.replicas[1].grants.extend(is_revoked.then_some(revoke));
            });
            assert_eq!(found.len(), usize::from(is_required && is_revoked), "{version}: {found:?}");
            if let Some(finding) = found.pop() {
                assert_eq!(finding.severity, Severity::Block);
                says(&finding, &[SECOND, "GRANT SHOW USERS ON *.* TO <user>"]);
            }
        }
    }
}

// proves: B-4, N-2
#[test]
fn a_row_policy_on_a_system_table_blocks() {
    let filtered = undefined("system", "processes", FILTERED_SYSTEM_TABLE);
    let accepted = [DependentKind::RowPolicy];
    let found = one(judged(true, &accepted, |it| it.replicas[1].definitions.push(filtered.clone())));
    assert_eq!(found.severity, Severity::Block);
    says(&found, &[SECOND, "system.processes", "exempt that user"]);
}
