//! `grants`: what it prints. tests/docs/grants.rs keeps the manual the same.
#![allow(clippy::panic, clippy::unwrap_used)]

use publication_operator::api::PublicationCluster;
use publication_operator::cli::grants::{Report, report, table};
use publication_operator::cli::output::{Format, render};
use serde_json::{Value, json};

fn of(databases: &Value, user: &str) -> Report {
    let object: PublicationCluster = serde_json::from_value(json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "PublicationCluster",
        "metadata": {"name": "analytics", "namespace": "platform"},
        "spec": {
            "clusterName": "main", "controlDatabase": "publication",
            "members": [{"endpoint": "https://ch-1.ch:8443"}, {"endpoint": "https://ch-2.ch:8443"}],
            "auth": {"secretRef": {"name": "ch-publisher"}},
            "access": [{"databases": databases}],
            "declare": {"noRetryingProxy": true},
        },
    }))
    .unwrap();
    report("platform/analytics".into(), &object, user.into())
}

// proves: B-4
#[test]
fn statements_for_people_and_for_programs() {
    let report = of(&json!([{"name": "shop"}, {"prefix": "mart_"}, {"name": "shop"}]), "o'x`y");
    insta::assert_snapshot!("table", render(&report, Format::Table, table).unwrap());
    insta::assert_snapshot!("json", render(&report, Format::Json, table).unwrap());
    insta::assert_snapshot!("yaml", render(&report, Format::Yaml, table).unwrap());
    let turned = of(&json!([{"prefix": "mart_"}, {"name": "shop"}]), "o'x`y");
    assert_eq!(report, turned, "whatever the order in the object");
}

/// The order of reading is that of the list; a line break in a comment would be SQL.
// proves: B-4
#[test]
fn every_line_is_a_comment_or_a_grant() {
    let text = render(&of(&json!([{"name": "shop"}]), "x\nDROP TABLE y"), Format::Table, table).unwrap();
    for line in text.lines().filter(|line| !line.is_empty()) {
        assert!(line.starts_with("-- ") || (line.starts_with("GRANT ") && line.ends_with(';')), "{line}");
    }
}
