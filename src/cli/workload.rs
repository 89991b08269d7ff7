//! Y-17: the statements that set up `holdWriters`, for `grants` and `init`. None of them replaces anything.

use super::grant_statement::{Statement, grant, reason};
use crate::api::PublicationCluster;
use publication_protocol::rebuild::writers::workload::{Scheduler, WORKLOAD_RIGHTS};
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeSet;

const ROOT: &str = "all_queries";
/// No server reaches these limits. They exist so that closing the workload only has to change a number.
const LIMITS: &str =
    "max_concurrent_queries = 1000000, max_queries_per_second = 1000000, max_burst_queries = 1000000";

/// Parses the value of `--hold-writers`.
pub(super) fn name(text: &str) -> Result<String, &'static str> {
    let is_plain = text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    if !is_plain || text.len() > 63 || !text.starts_with(char::is_alphabetic) {
        return Err("use at most 63 letters, digits and underscores, a letter first");
    }
    if ["default", ROOT].contains(&text) {
        return Err("name a workload that only the writers have");
    }
    Ok(text.to_owned())
}

fn resource(on_cluster: &str) -> String {
    format!("CREATE RESOURCE IF NOT EXISTS query_slots{on_cluster} (QUERY)")
}

fn root(on_cluster: &str) -> String {
    format!("CREATE WORKLOAD IF NOT EXISTS {ROOT}{on_cluster}")
}

fn leaf(name: &str, on_cluster: &str, root: &str) -> String {
    format!(
        "CREATE WORKLOAD IF NOT EXISTS {}{on_cluster} IN {} SETTINGS {LIMITS}",
        identifier(name),
        identifier(root)
    )
}

pub(super) fn rights(operator: &str) -> Statement {
    grant(&WORKLOAD_RIGHTS.map(|(right, why)| reason(right, Rule::Y17, why)), "*.*", Some(operator))
}

/// Everything for the workloads that the object names. `grants` asks no server, so notes say what to leave out.
pub(super) fn for_object(object: &PublicationCluster, operator: &str) -> Vec<Statement> {
    let held = object.spec.access.iter().filter_map(|it| it.hold_writers.as_ref());
    let names = BTreeSet::from_iter(held.map(|it| &it.workload));
    if names.is_empty() {
        return Vec::new();
    }
    let noted = |sql, note| Statement { sql, rights: Vec::new(), note: Some(note) };
    let mut all = vec![
        rights(operator),
        noted(
            resource(""),
            "Leave this out if system.resources has a QUERY resource. With throw_on_unknown_workload, first give every user a workload.",
        ),
        noted(root(""), "Leave this out if system.workloads has a root, and name that root below."),
    ];
    let join = "Put each writer into this workload: ALTER USER … MODIFY SETTING workload = '…'. For a user that is defined in XML, add <workload>…</workload> to a profile that only the writers have. Then restart the client.";
    all.extend(names.iter().map(|name| noted(leaf(name, "", ROOT), join)));
    all
}

/// The statements that add what these servers lack, or why a person has to decide.
pub(super) fn missing(servers: &[Scheduler], name: &str, on_cluster: &str) -> Result<Vec<String>, String> {
    if let Some(why) = servers.iter().find_map(|it| it.misfit(name)) {
        return Err(format!("{}. {}", why.message, why.remedy.unwrap_or_default()));
    }
    let by_hand = |why: &str, statement: String| {
        format!("--hold-writers: {why}. Decide on that, and run this yourself:\n\n{statement}")
    };
    let mut statements = Vec::new();
    for server in servers.iter().filter(|it| !it.has_query_resource) {
        let mut others = server.workloads.iter().filter(|it| it.name != name);
        if server.refuses_unknown_workloads
            || others
                .any(|it| it.create_query.contains("_queries =") || it.create_query.contains("max_queries_"))
        {
            let why = "a resource for queries would put throw_on_unknown_workload, or the query limits of your workloads, into effect";
            return Err(by_hand(why, resource(on_cluster)));
        }
        statements = vec![resource(on_cluster)];
    }
    if servers.iter().all(|it| it.workload(name).is_some()) {
        return Ok(statements);
    }
    let roots = Vec::from_iter(servers.iter().map(|server| {
        let roots = server.workloads.iter().filter(|it| it.parent.is_empty());
        roots.min_by_key(|it| it.name != ROOT).map_or(ROOT, |it| it.name.as_str())
    }));
    let parent = roots.first().copied().unwrap_or(ROOT);
    let leaf = leaf(name, on_cluster, parent);
    if roots.iter().any(|it| *it != parent) {
        return Err(by_hand("the servers have different root workloads", leaf));
    }
    if parent != ROOT && !servers.iter().all(|it| it.has_children(parent)) {
        return Err(by_hand(
            "queries may use your only workload, which they cannot once it has another in it",
            leaf,
        ));
    }
    if servers.iter().any(|it| it.workloads.is_empty()) {
        statements.push(root(on_cluster));
    }
    statements.push(leaf);
    Ok(statements)
}

#[cfg(test)]
mod tests {
    use super::*;
    use publication_protocol::rebuild::writers::workload::Workload;

    #[test]
    fn of_several_roots_the_own_one_is_taken() {
        let workloads =
            ["adhoc", ROOT].map(|name| Workload { name: name.into(), ..Workload::default() }).into();
        let server = Scheduler {
            version: "26.11.1".into(),
            workloads,
            has_query_resource: true,
            ..Scheduler::default()
        };
        assert_eq!(missing(&[server], "writers", ""), Ok(vec![leaf("writers", "", ROOT)]));
    }
}
