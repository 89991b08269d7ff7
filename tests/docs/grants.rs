//! docs/reference/grants.md is what `grants` prints for each feature. `make crds` writes it anew.

use super::generated::{assert_page_is, printed, without_rule_ids};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

const HEAD: &str = "# Grants

Generated from the output of `publication-operator grants` by `make crds`. Do not edit.

Run [`grants`](cli.md#grants) to get these statements with your own names. In this example, authors publish in the
database `shop`, and the control database is `publication`. The operator's user is `publisher`, the `checkUser` is
`checker`, and the `rebuildUser` is `rebuilder`.

Every PublicationCluster needs the first section. Each later section shows what one field of the PublicationCluster,
or one option of `grants`, adds. Keep the `SHOW` grants on `*.*`. With narrower ones, ClickHouse hides views and
dictionaries from the operator and gives no error.
";

/// The optional fields of a PublicationCluster that need grants, each with the options of `grants` that need the field.
const FIELDS: [(&str, &[&str]); 4] = [
    ("checkUser", &[]),
    ("rebuildUser", &["--rebuild-creates", "--backfill", "--rebalance", "--replicate"]),
    ("holdWriters", &[]),
    ("sqlRequests", &["--dbt"]),
];

/// A PublicationCluster with one of `FIELDS`, or with none.
fn cluster_with(field: Option<&str>) -> Value {
    let mut spec = json!({
        "clusterName": "main", "controlDatabase": "publication",
        "members": [{"endpoint": "https://ch-1.ch:8443"}],
        "auth": {"secretRef": {"name": "publisher"}},
        "access": [{"databases": [{"name": "shop"}]}],
        "declare": {"noRetryingProxy": true},
    });
    match field {
        None => {}
        Some(key @ "checkUser") => spec["access"][0][key] = json!({"secretRef": {"name": "checker"}}),
        Some(key @ "rebuildUser") => spec["access"][0][key] = json!({"secretRef": {"name": "rebuilder"}}),
        Some(key @ "holdWriters") => spec["access"][0][key] = json!({"workload": "writers"}),
        Some(key @ "sqlRequests") => {
            spec["access"][0][key] = json!({"table": "shop_requests", "namespace": "platform"});
        }
        Some(other) => panic!("{other} has no example"),
    }
    json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationCluster",
        "metadata": {"name": "analytics", "namespace": "platform"}, "spec": spec,
    })
}

/// Answers one request as the Kubernetes API would. Each Secret has its own name as the user name.
fn answer(mut stream: &TcpStream, cluster: &Value) {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let path = head.first().and_then(|line| line.split([' ', '?']).nth(1)).unwrap_or_default();
    let body = match path.split_once("/secrets/") {
        Some((_, name)) => {
            let user = k8s_openapi::ByteString(name.as_bytes().to_vec());
            let data = json!({"username": user, "password": user});
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": data})
        }
        None => cluster.clone(),
    };
    write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}").unwrap();
}

/// Runs `grants` against a stand-in for the Kubernetes API.
fn grants(field: Option<&str>, options: &[&str]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let cluster = cluster_with(field);
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            answer(&stream.unwrap(), &cluster);
        }
    });
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "one",
        "clusters": [{"name": "one", "cluster": {"server": server}}],
        "users": [{"name": "one", "user": {}}],
        "contexts": [{"name": "one", "context": {"cluster": "one", "user": "one"}}],
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), kubeconfig.to_string()).unwrap();
    let command = ["grants", "--cluster=platform/analytics", "--kubeconfig", file.path().to_str().unwrap()];
    printed(&[command.as_slice(), options].concat())
}

/// A section with the statements of `after` that `before` lacks.
fn section(heading: &str, before: &str, after: &str) -> String {
    let added: Vec<&str> = after.split("\n\n").filter(|statement| !before.contains(statement)).collect();
    assert!(!added.is_empty(), "{heading} adds no statement");
    format!("\n## {heading}\n\n```sql\n{}\n```\n", added.join("\n\n"))
}

#[test]
fn the_page_is_generated_from_the_command() {
    let always = grants(None, &[]);
    let mut page = HEAD.to_owned() + &section("Always", "", &always);
    for option in ["--partitions", "--placement"] {
        page += &section(&format!("With `{option}`"), &always, &grants(None, &[option]));
    }
    for (field, options) in FIELDS {
        let with_field = grants(Some(field), &[]);
        page += &section(&format!("With `{field}`"), &always, &with_field);
        for &option in options {
            let heading = format!("With `{field}` and `{option}`");
            page += &section(&heading, &with_field, &grants(Some(field), &[option]));
        }
    }
    assert_page_is("grants.md", &without_rule_ids(&page));
}
