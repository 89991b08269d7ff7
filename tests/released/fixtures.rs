//! Reads `tests/fixtures`, here and in `e2e/tests/live/released`.

use super::root;
use serde_json::Value;

pub const FIRST: &str = "0.1.0";
pub const FEATURES: &str = "0.1.1";
pub const REBUILDS: &str = "0.1.2";
pub const BACKFILLS: &str = "0.1.3";
pub const LEDGERS: &str = "0.1.4";
pub const TAILS: &str = "0.1.5";
pub const UNIONS: &str = "0.1.6";
pub const IMPORTS: &str = "0.1.7";
pub const GUARDS: &str = "0.2.0";

pub fn fixture(name: &str) -> String {
    fixture_of(FIRST, name)
}

fn fixture_of(release: &str, name: &str) -> String {
    let path = root().join("tests/fixtures").join(release).join(name);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub fn stored(name: &str) -> Vec<Value> {
    stored_by(FIRST, name)
}

pub fn stored_by(release: &str, name: &str) -> Vec<Value> {
    let lines = fixture_of(release, &format!("{name}.jsonl"));
    assert!(!lines.is_empty(), "{name}");
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("not a string: {value}"))
}

/// Everything in `old` is in `new`, which may have more fields.
pub fn assert_keeps(path: &str, old: &Value, new: &Value) {
    match (old, new) {
        (Value::Object(fields), Value::Object(_)) => {
            fields.iter().for_each(|(key, old)| assert_keeps(&format!("{path}.{key}"), old, &new[key]));
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            old.iter().zip(new).for_each(|(old, new)| assert_keeps(&format!("{path}[]"), old, new));
        }
        _ => assert_eq!(old, new, "{path}"),
    }
}
