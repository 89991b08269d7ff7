//! docs/reference/rules.md: every rule that exists, that a finding cites, or that a page of an error code names has its line;
//! what a line names is there.
#![allow(clippy::panic, clippy::unwrap_used)]

use crate::checkout::{root, rust_files};
use publication_operator::cli::explain::explain;
use publication_operator::cli::rules::{all, find};
use publication_operator::presentation::pages;
use publication_protocol::types::code::ErrorCode;
use std::collections::BTreeSet;

fn ids() -> BTreeSet<&'static str> {
    all().iter().map(|rule| rule.id).collect()
}

/// The protocol states a rule as `- **B-7** …`. E, F and H are its tables.
#[test]
fn every_rule_of_the_protocol_has_one_line() {
    let pages = std::fs::read_dir(root().join("docs/protocol")).unwrap();
    let protocol =
        String::from_iter(pages.map(|page| std::fs::read_to_string(page.unwrap().path()).unwrap()));
    let bold = protocol.lines().filter_map(|line| Some(line.strip_prefix("- **")?.split_once("**")?.0));
    let mut stated = Vec::from_iter(bold.filter(is_id).chain(["E", "F", "H", "api"]));
    let mut listed = Vec::from_iter(all().iter().map(|rule| rule.id));
    stated.sort_unstable();
    listed.sort_unstable();
    assert_eq!(listed, stated);
    assert_eq!(listed.len(), ids().len(), "two rules have the same id");
}

/// Whether it looks like `B-7`.
pub fn is_id(text: &&str) -> bool {
    let (section, number) = text.split_once('-').unwrap_or((text, ""));
    section.len() == 1
        && section.chars().all(|c| c.is_ascii_uppercase())
        && !number.is_empty()
        && number.chars().all(|c| c.is_ascii_digit())
}

#[test]
fn every_rule_that_a_finding_cites_has_a_line() {
    let (ids, mut seen) = (ids(), BTreeSet::new());
    for path in ["src", "protocol/src"].into_iter().flat_map(rust_files) {
        let text = std::fs::read_to_string(&path).unwrap();
        for id in text.split('"').filter(is_id) {
            assert!(ids.contains(id), "{}: {id} has no line in docs/reference/rules.md", path.display());
            seen.insert(id.to_owned());
        }
    }
    assert!(seen.len() > 20, "found only {seen:?}");
}

#[test]
fn every_rule_that_a_page_names_has_a_line_and_every_code_of_a_line_names_the_rule() {
    let named = |code: ErrorCode| -> Vec<String> {
        let line = pages::page(code).lines().find_map(|line| line.strip_prefix("Rules: ")).unwrap();
        let mut found: Vec<String> = Vec::new();
        for part in line.split([',', ';']).map(str::trim) {
            match part.split_once(" to ") {
                None => found.push(part.to_owned()),
                Some((from, to)) => {
                    let number = |id: &str| id[2..].parse::<u32>().unwrap();
                    found.extend((number(from)..=number(to)).map(|n| format!("{}-{n}", &from[..1])));
                }
            }
        }
        found
    };
    for code in ErrorCode::ALL {
        for id in named(*code) {
            let rule = find(&id).unwrap_or_else(|| panic!("{code}: {id} has no line"));
            assert!(rule.codes.contains(&code.as_str()), "{code} is missing in the line of {id}");
        }
    }
    for rule in all() {
        for code in &rule.codes {
            let code = pages::find(code).unwrap_or_else(|| panic!("{}: {code} is no code", rule.id));
            assert!(
                named(code).iter().any(|id| id == rule.id),
                "the page of {code} does not name {}",
                rule.id
            );
        }
    }
}

#[test]
fn every_file_that_a_line_names_is_there() {
    for rule in all() {
        assert!(!rule.enforced.is_empty() && rule.demands.ends_with('.'), "{}", rule.id);
        for file in &rule.enforced {
            assert!(root().join(file).is_file(), "{}: {file}", rule.id);
        }
        assert!(explain(rule.id).unwrap().page.unwrap().contains(rule.enforced[0]));
    }
}
