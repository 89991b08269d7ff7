//! Manifests and Kubernetes names as people save and type them. Without a cluster, a plan that was read ends with 3.

use serde_json::{Value, json};
use std::process::Command;

const ORDERS: &str = include_str!("../../config/samples/author.yaml");
const SET: &str = include_str!("../../config/samples/author-set.yaml");
const PLACEMENT: &str = include_str!("../../config/samples/placement.yaml");

fn run(args: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_publication-operator"));
    let output = command.args(args).env_clear().env("HOME", "/nonexistent").output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn plan(bytes: impl AsRef<[u8]>) -> (Option<i32>, Value) {
    let work = tempfile::tempdir().unwrap();
    let file = work.path().join("manifest");
    std::fs::write(&file, bytes).unwrap();
    let (code, said) = run(&["plan", "-o", "json", "-f", file.to_str().unwrap()]);
    (code, serde_json::from_str(&said).unwrap_or(said.into()))
}

fn object(text: &str) -> Value {
    serde_yaml::from_str(text).unwrap()
}

#[test]
fn one_publication_has_one_plan_however_it_is_saved() {
    let plain = plan(ORDERS);
    assert_eq!((plain.0, &plain.1["target"]), (Some(3), &json!("shop.orders")));
    let marked = format!("\u{feff}{}", ORDERS.replace('\n', "\r\n"));
    let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
    let forms = [
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
        marked.clone().into(),
        format!("---\n---\n{ORDERS}---\n# nothing\n").into(),
        format!("{:#}", object(ORDERS)).replace("  ", "\t").into(),
        json!({"kind": "List", "items": [{"kind": "Namespace"}, object(ORDERS)]}).to_string().into(),
        ORDERS.replace("1482233", "1482233.0").into(),
        ORDERS.replace("  database: shop", "  <<: {database: shop, target: other}").into(),
    ];
    for form in forms {
        assert_eq!(plan(&form), plain, "{}", String::from_utf8_lossy(&form));
    }
}

#[test]
fn several_objects_have_a_plan_each_and_the_worst_verdict() {
    let (one, set) = (object(ORDERS), object(SET));
    let wanted = json!({"verdict": "unknown", "plans": [plan(ORDERS).1, plan(SET).1]});
    let list = json!({"kind": "List", "items": [one, set]});
    for text in [format!("{ORDERS}---\n{SET}"), format!("{one}\n{set}\n"), list.to_string()] {
        assert_eq!(plan(&text), (Some(3), wanted.clone()), "{text}");
    }
    let (code, report) = plan(format!("{ORDERS}---\n{}", ORDERS.replace("database:", "databse:")));
    assert_eq!((code, &report["plans"][1]["verdict"]), (Some(1), &json!("blocked")));
    assert_eq!(plan(format!("{SET}---\n{{")).0, Some(1), "kubectl would not apply a torn file either");
}

#[test]
fn the_last_line_counts_the_objects_with_the_worst_verdict() {
    let work = tempfile::tempdir().unwrap();
    let (file, misspelt) = (work.path().join("manifest"), ORDERS.replace("database:", "databse:"));
    std::fs::write(&file, format!("{misspelt}---\n{ORDERS}---\n{misspelt}")).unwrap();
    let (code, said) = run(&["plan", "-f", file.to_str().unwrap()]);
    assert_eq!((code, said.lines().last()), (Some(1), Some("2 of 3 objects: Blocked (exit code 1)")));
}

#[test]
fn names_that_the_api_server_refuses_are_refused() {
    for sample in [ORDERS, SET, PLACEMENT] {
        let long = "a".repeat(254);
        let names = ["QF_v1", "größe", "a..b", "a-", "", &long].map(|name| ("metadata.name", json!(name)));
        let others = [
            ("metadata.name", Value::Null),
            ("metadata.namespace", json!("läden")),
            ("metadata.namespace", json!("a.b")),
            ("spec.clusterRef.name", json!("分析")),
        ];
        for (field, name) in names.into_iter().chain(others) {
            let mut manifest = object(sample);
            *field.split('.').fold(&mut manifest, |value, key| &mut value[key]) = name;
            let (code, report) = plan(manifest.to_string());
            let message = report["findings"][0]["message"].as_str().unwrap_or_default();
            assert!(code == Some(1) && message.starts_with(field), "{manifest}: {report}");
        }
    }
    let mut generated = object(ORDERS);
    generated["metadata"] = json!({"generateName": "orders-"});
    assert_eq!(plan(generated.to_string()).0, Some(3));
}

#[test]
fn a_name_that_is_not_ascii_is_blamed_on_its_field() {
    for (line, field) in [
        ("status größe", "NAME"),
        ("status set/a%b", "NAME"),
        ("-n läden status a", "--namespace"),
        ("approve größe", "NAME"),
        ("repair größe --finish", "NAME"),
        ("reclaim größe", "NAME"),
        ("receipt a --platform-namespace läden", "--platform-namespace"),
        ("doctor --cluster größe", "--cluster"),
        ("grants --cluster größe", "--cluster"),
        ("inspect --cluster größe --database größe --target größe", "--cluster"),
        ("history größe.größe -n läden", "--namespace"),
        ("rollback a.b -n läden", "--namespace"),
        ("plan -f - -n läden", "--namespace"),
        ("publish --cluster a --database a --target a --query a -n läden", "--namespace"),
    ] {
        let (code, said) = run(&line.split(' ').collect::<Vec<_>>());
        assert!(code == Some(1) && said.starts_with(&format!("error: {field}: ")), "{line}: {said}");
    }
    let table =
        "adjudicate --cluster a --database a --target a --decision NameCleared --name größe --reason a";
    assert_eq!(run(&table.split(' ').collect::<Vec<_>>()).0, Some(3), "a table may have any name");
}
