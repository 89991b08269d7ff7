//! The grants for one `sqlRequests` entry: the operator's on the request table, and a role for its authors.

use super::grant_statement::{Reason, Statement, grant, on_each};
use crate::api::{AccessRule, PublicationCluster};
use crate::clickhouse::sql;
use crate::cluster_access::scope;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::rule::Rule;

/// The operator's rights on a request table: each with the groups that include it, and what it is for.
pub(super) const OPERATOR: [(&str, &[&str], &str); 4] = [
    ("SELECT", &[], "the operator reads the requests"),
    ("ALTER UPDATE", &["ALTER TABLE", "ALTER"], "the operator answers a request"),
    ("ALTER DELETE", &["ALTER TABLE", "ALTER"], "the operator removes finished requests"),
    ("CREATE TABLE", &["CREATE"], "the operator creates the request table"),
];

/// Rights, what they are held on, and what they are for. Without an object, they are for each database of the entry.
type Rights = (&'static str, Option<&'static str>, &'static str);

const ENGINE: &str = "needed where table_engines_require_grant is on; add the other engines of your tables, but never KeeperMap";

const AUTHOR: [Rights; 4] = [
    ("SELECT, INSERT, CREATE TABLE, DROP TABLE", None, "authors build candidates"),
    (
        "CLUSTER",
        Some("*.*"),
        "authors create candidates ON CLUSTER, which also lets them copy any table; not needed in Replicated databases",
    ),
    ("TABLE ENGINE", Some("ReplicatedMergeTree"), ENGINE),
    ("TABLE ENGINE", Some("MergeTree"), "the same, for tables without replicas"),
];

const DBT: [Rights; 11] = [
    ("CREATE DATABASE, CREATE VIEW, DROP VIEW, ALTER VIEW", None, "dbt builds schemas and views"),
    ("CREATE DICTIONARY, DROP DICTIONARY, dictGet", None, "dbt builds and reads dictionaries"),
    ("ALTER TABLE, TRUNCATE, SYSTEM SYNC REPLICA", None, "dbt changes seeds and incremental models in place"),
    ("OPTIMIZE", None, "hooks merge a model's rows"),
    ("CREATE TEMPORARY TABLE", Some("*.*"), "dbt runs unit tests"),
    (
        "REMOTE",
        Some("*.*"),
        "dbt reads all replicas; without a cluster secret it does so as the user in remote_servers",
    ),
    ("SELECT", Some("system.clusters"), "dbt finds the shards"),
    ("SELECT", Some("system.parts"), "dbt finds the partitions that it replaces"),
    ("SELECT", Some("system.replicas"), "dbt waits until a model's sources are replicated"),
    ("TABLE ENGINE", Some("Distributed"), "dbt loads the shards"),
    ("TABLE ENGINE", Some("Memory"), "the engine of dbt's temporary tables"),
];

/// Each access entry with `sqlRequests`, with its table and namespace.
pub(super) fn entries(object: &PublicationCluster) -> impl Iterator<Item = (&AccessRule, TableName, &str)> {
    object.spec.access.iter().filter_map(|entry| {
        let requests = entry.sql_requests.as_ref()?;
        let table =
            TableName { database: object.spec.control_database.clone(), table: requests.table.clone() };
        Some((entry, table, requests.namespace.as_str()))
    })
}

pub(super) fn role(table: &str) -> String {
    format!("{table}_author")
}

/// In the order in which they must run.
pub(super) fn of(entry: &AccessRule, table: &TableName, operator: &str, dbt: bool) -> Vec<Statement> {
    let reason = |right, why| Reason { right, rule: Rule::W1.id(), why };
    let plain = |sql, note| Statement { sql, rights: Vec::new(), note: Some(note) };
    let role = role(&table.table);
    let mut all = vec![
        grant(&OPERATOR.map(|(right, _, why)| reason(right, why)), &sql::table(table), Some(operator)),
        plain(
            format!("CREATE ROLE IF NOT EXISTS {}", identifier(&role)),
            "Grant this role to each user who may publish through that request table.",
        ),
    ];
    let rights = || AUTHOR.iter().chain(DBT.iter().filter(|_| dbt));
    let databases: Vec<_> = entry.databases.iter().filter_map(scope).collect();
    for &(right, _, why) in rights().filter(|(_, on, _)| on.is_none()) {
        all.extend(on_each(&databases, Some(&role), &[reason(right, why)]));
    }
    for database in [table.database.as_str(), "system"] {
        if entry.databases.iter().any(|pattern| pattern.matches(database)) {
            all.push(plain(
                format!("REVOKE ALL ON {}.* FROM {}", identifier(database), identifier(&role)),
                "The access entry matches this database too, and authors must have no rights in it.",
            ));
        }
    }
    all.extend(rights().filter_map(|&(right, on, why)| Some(grant(&[reason(right, why)], on?, Some(&role)))));
    let requests = [
        reason("SELECT", "authors read the outcome"),
        reason("INSERT(id, spec)", "authors request a publication"),
        reason("ALTER UPDATE(withdraw)", "authors withdraw a request"),
    ];
    all.push(grant(&requests, &sql::table(table), Some(&role)));
    all
}
