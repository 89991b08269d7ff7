//! Every stable error code has its page, in the same form; every command in it parses.
#![allow(clippy::panic, clippy::unwrap_used)]

use clap::CommandFactory;
use publication_operator::cli::Cli;
use publication_operator::presentation::pages::{HEADINGS, closest, find, meaning, page, remedy};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::remedies;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

fn docs() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("docs")
}

fn files(folder: &str) -> BTreeSet<String> {
    let entries = std::fs::read_dir(docs().join(folder)).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

/// Section I of the protocol.
#[test]
fn every_code_has_a_page_and_every_page_a_code() {
    let wanted: BTreeSet<String> = ErrorCode::ALL.iter().map(|code| format!("{code}.md")).collect();
    assert_eq!(files("errors"), wanted);
    let index = std::fs::read_to_string(docs().join("README.md")).unwrap();
    for code in ErrorCode::ALL {
        assert!(
            index.contains(&format!("- [{code}](errors/{code}.md)\n")),
            "{code} is not in docs/README.md"
        );
    }
}

#[test]
fn every_page_has_the_same_form() {
    for code in ErrorCode::ALL {
        let page = page(*code);
        assert!(page.starts_with(&format!("# {code}\n\nRules: ")), "{code}: title and rules");
        let found: Vec<&str> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
        assert_eq!(found, HEADINGS, "{code}");
        let lines = page.lines().count();
        assert!((15..=40).contains(&lines), "{code}: {lines} lines");
        for text in [meaning(*code), remedy(*code)] {
            assert!(text.ends_with('.') && text.len() > 15 && !text.contains("]("), "{code}: {text}");
        }
        assert!(page.lines().all(|line| line.chars().count() <= 130), "{code}: a long line");
    }
}

/// The page and the remedy on the screens are one text; and no page has a table dropped that readers may use (K27).
#[test]
fn the_page_of_the_target_says_what_the_screens_say() {
    let page = page(ErrorCode::TargetInvalid).split_whitespace().collect::<Vec<_>>().join(" ");
    for remedy in [
        remedies::DATABASE,
        remedies::TARGET_KIND,
        remedies::TARGET_MISSING,
        remedies::TARGET_DIFFERS,
        remedies::TARGET_UUIDS,
        remedies::TARGET_PATH,
    ] {
        assert!(page.contains(remedy), "{remedy}");
    }
    let told = remedy(ErrorCode::TargetInvalid);
    assert!(told.starts_with("Make the target") && !told.contains("drop"), "{told}");
    assert!(!page.contains("drop it everywhere"), "{page}");
}

/// `publication-operator …` as the pages and the index write it, with the placeholders as they are.
fn commands(text: &str) -> Vec<Vec<String>> {
    let mut commands = Vec::new();
    let mut code = false;
    for line in text.lines() {
        code ^= line.starts_with("```");
        if code && line.starts_with("publication-operator ") {
            commands.push(line.split_whitespace().map(str::to_owned).collect());
        }
    }
    commands
}

#[test]
fn every_command_of_ours_in_the_pages_parses() {
    let mut seen = 0;
    for code in ErrorCode::ALL {
        for command in commands(page(*code)) {
            Cli::command().try_get_matches_from(&command).unwrap_or_else(|e| panic!("{code}: {e}"));
            seen += 1;
        }
    }
    assert!(seen > 10, "{seen} commands");
}

#[test]
fn codes_are_found_in_every_spelling_and_near_ones_are_named() {
    for name in ["PARTIAL_TERMINAL", "PartialTerminal", "partial-terminal", "partial terminal"] {
        assert_eq!(find(name), Some(ErrorCode::PartialTerminal), "{name}");
    }
    assert_eq!(find("PARTIAL"), None);
    let near = |name: &str| closest(name, ErrorCode::ALL.iter().map(|code| code.as_str()));
    assert_eq!(near("PARTIAL_TERMINATE").first(), Some(&"PARTIAL_TERMINAL"));
    assert_eq!(near("cas"), ["CAS_CONFLICT", "CAS_OUTCOME_UNKNOWN"]);
    assert!(near("xyzzy").is_empty() && near("").is_empty());
}

/// The ids of the project's own cases tell nobody anything.
#[test]
fn pages_for_users_name_no_internal_case() {
    let is_case = |word: &str| {
        let number = word.strip_prefix('K').unwrap_or_default();
        number.len() == 2 && number.chars().all(|c| c.is_ascii_digit())
    };
    let mut pages = vec![docs().join("README.md"), docs().join("../README.md")];
    for folder in ["errors", "getting-started", "guides", "operations", "reference"] {
        pages.extend(files(folder).into_iter().map(|name| docs().join(folder).join(name)));
    }
    for path in pages {
        let text = std::fs::read_to_string(&path).unwrap();
        let case = text.split(|c: char| !c.is_ascii_alphanumeric()).find(|word| is_case(word));
        assert_eq!(case, None, "{}", path.display());
    }
}

/// Users copy this file or its folder, so it cannot be a link.
#[test]
fn the_lone_dbt_macro_is_a_copy_of_the_one_in_the_package() {
    let [lone, packaged] = ["dbt", "dbt-package"]
        .map(|folder| docs().join(format!("../examples/{folder}/macros/publication.sql")));
    assert!(!lone.is_symlink());
    assert_eq!(std::fs::read_to_string(lone).unwrap(), std::fs::read_to_string(packaged).unwrap());
}
