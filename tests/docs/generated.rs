//! What the generated pages of docs/reference/ share. `make crds` runs the tests whose names have `is_generated_from`.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// Fails unless the page has exactly this text. With `UPDATE_CRDS`, writes the page first.
pub fn assert_page_is(name: &str, text: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference").join(name);
    if env::var_os("UPDATE_CRDS").is_some() {
        fs::write(&file, text).unwrap();
    }
    let found = fs::read_to_string(&file).unwrap_or_default();
    assert!(found == text, "docs/reference/{name} is stale: run `make crds`");
}

/// Leaves out each ` (B-9)`, because the rules of the protocol are for contributors.
pub fn without_rule_ids(text: &str) -> String {
    let mut pieces = text.split(" (");
    let mut kept = pieces.next().unwrap().to_owned();
    for piece in pieces {
        match piece.split_once(')').filter(|(id, _)| super::rules::is_id(id)) {
            Some((_, rest)) => kept += rest,
            None => kept += &format!(" ({piece}"),
        }
    }
    kept
}

/// What the binary prints, without spaces at the ends of lines. It gets no variables, because the help shows their values.
pub fn printed(args: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_publication-operator"));
    let output = command.args(args).env_clear().env("HOME", "/nonexistent").output().unwrap();
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}
