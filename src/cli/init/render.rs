//! The two outputs of `init`: a manifest and an SQL script. Everything else in them is a comment.

use super::Account;
use super::choice::size;
use super::setup::Setup;
use crate::cli::grant_statement::drop_repeated_engines;
use crate::cli::password::create_user;
use crate::cli::printed::as_typed;
use crate::cli::{grants, request_grants};
use crate::presentation::text::{screen, wrapped};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;

const WIDTH: usize = 110;

const CERTIFY: &str =
    "Once the cluster is ready, `certify DATABASE` tries the operator on it (docs/guides/certify.md).";

/// The PublicationCluster, after the steps that come before it.
pub(super) fn manifest(setup: &Setup<'_>) -> String {
    let Setup { args, cluster, .. } = setup;
    let head = format!("The ClickHouse cluster {}: {}.", cluster.name, size(cluster));
    let sql = statements(setup, &[]).join("\n");
    let mut steps = vec![
        format!("1. Run this SQL on one server. `init --sql` prints it with the password's hash.\n\n{sql}"),
        format!(
            "2. Store the login, then apply this file. If the PublicationCluster exists, add only the entry of `access` to it, because this file would replace its others.\n\n{}",
            as_typed(&commands(setup).join("\n"))
        ),
    ];
    steps.extend(setup.keeper_map.iter().map(|how| {
        format!("3. Only if the cluster then reports that keeper_map_path_prefix is missing, which no query can tell before. {how}")
    }));
    steps.push(CERTIFY.to_owned());
    let mut lines = vec![
        "apiVersion: clickhouse.dpone.dev/v1alpha1".to_owned(),
        "kind: PublicationCluster".to_owned(),
        "metadata:".to_owned(),
        format!("  name: {}", quoted(&args.name)),
    ];
    lines.extend(setup.namespace.iter().map(|namespace| format!("  namespace: {}", quoted(namespace))));
    lines.push("spec:".to_owned());
    lines.extend(spec(setup).iter().map(|line| format!("  {line}")));
    let steps = steps.iter().map(|step| comment("# ", step)).collect::<Vec<_>>().join("#\n");
    format!("{}#\n{}{steps}{}\n", comment("# ", &head), notes("# ", setup), lines.join("\n"))
}

fn spec(setup: &Setup<'_>) -> Vec<String> {
    let args = setup.args;
    let mut lines = vec![
        format!("clusterName: {}", quoted(&setup.cluster.name)),
        format!("controlDatabase: {}", quoted(&setup.control_database)),
    ];
    if let Some((endpoint, template)) = &setup.discovery {
        lines.push("discovery:".to_owned());
        lines.extend([
            format!("  endpoint: {}", quoted(endpoint)),
            format!("  memberUrl: {}", quoted(template)),
        ]);
    } else {
        lines.push("members:".to_owned());
        for replica in &setup.replicas {
            let doubt = if replica.server.is_ok() { "" } else { " # not verified" };
            lines.push(format!("  - endpoint: {}{doubt}", quoted(&replica.address.to_string())));
        }
    }
    lines.extend(["membership: Follow", "recovery: Automatic"].map(str::to_owned));
    let reference = |suffix: &str| format!("{{name: {}}}", quoted(&format!("{}{suffix}", args.secret)));
    lines.extend(["auth:".to_owned(), format!("  secretRef: {}", reference(""))]);
    if args.connection.ca_file.is_some() || args.client_cert.is_some() {
        lines.push("tls:".to_owned());
        lines.extend(args.connection.ca_file.iter().map(|_| format!("  caRef: {}", reference("-ca"))));
        lines.extend(
            args.client_cert.iter().map(|_| format!("  clientCertificateRef: {}", reference("-tls"))),
        );
    }
    lines.extend(["access:", "  - databases:"].map(str::to_owned));
    lines.extend(setup.databases.iter().map(|name| format!("      - name: {}", quoted(name))));
    if !args.authors.is_empty() {
        let names: Vec<String> = args.authors.iter().map(|name| quoted(name)).collect();
        lines.extend(
            ["    namespaces:", "      from: Selector", "      selector:", "        matchExpressions:"]
                .map(str::to_owned),
        );
        lines.push(format!(
            "          - {{key: kubernetes.io/metadata.name, operator: In, values: [{}]}}",
            names.join(", ")
        ));
    }
    if args.rebuilds {
        lines.push(format!("    rebuildUser: {{secretRef: {{name: {}}}}}", quoted(&args.rebuilder_secret)));
    }
    if let Some(workload) = &args.hold_writers {
        lines.push(format!("    holdWriters: {{workload: {}}}", quoted(workload)));
    }
    if let Some((table, namespace)) = args.requests() {
        lines.push(format!(
            "    sqlRequests: {{table: {}, namespace: {}}}",
            quoted(table),
            quoted(&namespace)
        ));
    }
    lines.extend(["accept:", "  dependents: [View, MaterializedView, Dictionary]"].map(str::to_owned));
    if setup.internal_replication_off {
        lines.push("  internalReplicationOff: true".to_owned());
    }
    if args.no_retrying_proxy {
        lines.push("declare: {noRetryingProxy: true}".to_owned());
    } else {
        lines.push("# Add this if no proxy or service mesh retries the operator's requests:".to_owned());
        lines.push("# declare: {noRetryingProxy: true}".to_owned());
    }
    lines
}

fn kubectl_create(setup: &Setup<'_>) -> String {
    match &setup.namespace {
        Some(namespace) => format!("kubectl -n {namespace} create"),
        None => "kubectl create".to_owned(),
    }
}

/// The command that stores a login.
pub(super) fn create_secret(setup: &Setup<'_>, account: &Account<'_>) -> String {
    let Account { user, secret, variable, .. } = account;
    format!(
        "{} secret generic {secret} --from-literal=username={} --from-literal=password=\"${variable}\"",
        kubectl_create(setup),
        word(user)
    )
}

/// The commands that create what the manifest refers to.
fn commands(setup: &Setup<'_>) -> Vec<String> {
    let (args, secret, create) = (setup.args, &setup.args.secret, kubectl_create(setup));
    let path = |file: &std::path::Path| word(&file.to_string_lossy());
    let mut commands: Vec<String> = args.accounts().iter().map(|it| create_secret(setup, it)).collect();
    if let Some(file) = &args.connection.ca_file {
        commands.push(format!("{create} configmap {secret}-ca --from-file=ca.crt={}", path(file)));
    }
    if let (Some(chain), Some(key)) = (&args.client_cert, &args.client_key) {
        commands.push(format!("{create} secret tls {secret}-tls --cert={} --key={}", path(chain), path(key)));
    }
    commands
}

/// The script.
pub(super) fn sql(setup: &Setup<'_>, passwords: &[String]) -> String {
    let statements = statements(setup, passwords);
    let head =
        "Run this on one server. It can be repeated, and does not change the password of an existing user.";
    format!("{}{}{}\n", notes("-- ", setup), comment("-- ", head), statements.join("\n"))
}

/// One line each. The passwords are those of the accounts, and without them the hashes are placeholders.
pub(super) fn statements(setup: &Setup<'_>, passwords: &[String]) -> Vec<String> {
    let on = format!(" ON CLUSTER {}", identifier(&setup.cluster.name));
    let database =
        |name: &String| format!("CREATE DATABASE IF NOT EXISTS {}{on} ENGINE = Atomic;", identifier(name));
    let mut statements: Vec<String> = setup.new_databases.iter().map(database).collect();
    statements.extend(setup.new_workloads.iter().map(|it| format!("{it};")));
    let on = if setup.users_replicated { "" } else { &on };
    for (at, account) in setup.args.accounts().iter().enumerate() {
        statements.push(create_user(account.user, on, passwords.get(at).map(String::as_str)) + ";");
    }
    statements.extend(all_grants(setup).iter().map(|grant| match grant.sql.strip_prefix("GRANT") {
        Some(rest) => format!("GRANT{on}{rest};"),
        None => format!("{}{on};", grant.sql),
    }));
    statements
}

/// The statements for one server that give the users and the authors' role their rights.
pub(super) fn all_grants(setup: &Setup<'_>) -> Vec<grants::Statement> {
    let user = &setup.args.publisher;
    let mut grants = grants::report(String::new(), &setup.object, user.clone()).statements;
    grants.extend(grants::for_following(user));
    if setup.args.partitions || setup.args.rebuilds {
        grants.extend(grants::for_partitions(&setup.object, user));
    }
    if setup.args.rebuilds {
        grants.extend(grants::for_rebuilds(&setup.object, &setup.args.rebuilder, user));
    }
    if setup.args.hold_writers.is_some() {
        grants.push(crate::cli::workload::rights(user));
    }
    for (entry, table) in setup.object.spec.access.iter().zip(&setup.args.sql_requests) {
        let table = TableName { database: setup.control_database.clone(), table: table.clone() };
        grants.extend(request_grants::of(entry, &table, user, setup.args.dbt));
    }
    drop_repeated_engines(&mut grants);
    grants
}

/// Each note as a paragraph, with this mark before every line.
pub(super) fn notes(mark: &str, setup: &Setup<'_>) -> String {
    let note = |(level, text): &(crate::presentation::note::Level, String)| {
        format!("{}{}\n", comment(mark, &format!("{}: {text}", level.word())), mark.trim_end())
    };
    setup.notes.iter().map(note).collect()
}

/// Wraps the first paragraph and indents the rest. No character of a name can end the comment.
pub(super) fn comment(mark: &str, text: &str) -> String {
    let (words, verbatim) = text.split_once("\n\n").unwrap_or((text, ""));
    let lines: Vec<String> = verbatim.lines().map(|line| format!("{mark}    {line}\n")).collect();
    screen(&(wrapped(mark, words, WIDTH) + &lines.concat()))
}

/// A YAML string. It is always quoted, because parsers disagree on what `no` or `1e3` is, and ASCII, because they
/// disagree on what ends a line.
fn quoted(text: &str) -> String {
    let escaped = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        ' '..='~' => c.to_string(),
        _ => format!("\\U{:08X}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escaped).collect::<String>())
}

/// One word for a shell.
fn word(text: &str) -> String {
    let plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./".contains(c));
    if plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_stays_text_in_a_manifest_and_inside_a_comment() {
        for name in
            ["no", "1e3", "a: b # c", "\"\\", "склад🙂", "a\n\nkind: Secret\rb: 1\u{2028}c: 2\u{85}d: 3"]
        {
            let document = format!("{}name: {}\n", comment("# ", name), quoted(name));
            let read: serde_json::Value = serde_yaml::from_str(&document).unwrap();
            assert_eq!(read, serde_json::json!({ "name": name }), "{document}");
        }
    }
}
