//! What the releases stored (`tests/fixtures`) still works.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod crds;
mod features;
mod objects;
mod receipts;
mod records;
mod resume;
mod servers;
mod upgrade;
mod words;

use serde_json::Value;
use std::path::Path;

const FIRST: &str = "0.1.0";
const FEATURES: &str = "0.1.1";

fn fixture(name: &str) -> String {
    fixture_of(FIRST, name)
}

fn fixture_of(release: &str, name: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(release).join(name);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn stored(name: &str) -> Vec<Value> {
    stored_by(FIRST, name)
}

fn stored_by(release: &str, name: &str) -> Vec<Value> {
    let lines = fixture_of(release, &format!("{name}.jsonl"));
    assert!(!lines.is_empty(), "{name}");
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("not a string: {value}"))
}
