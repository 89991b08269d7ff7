//! docs/reference/cli.md has every command with its options and exit codes, and its commands are ones that are read.
#![allow(clippy::panic, clippy::unwrap_used)]

use clap::Command;
use publication_operator::cli::called::Called;
use publication_operator::cli::explain::explain;
use std::collections::BTreeSet;

const PAGE: &str = include_str!("../../docs/reference/cli.md");

fn section(name: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("\n## {name}\n")).unwrap_or_else(|| panic!("no section {name}"));
    rest.split("\n## ").next().unwrap()
}

fn commands() -> Vec<Command> {
    Called::Operator.command().get_subcommands().cloned().collect()
}

#[test]
fn every_command_has_its_section_with_options_and_exit_codes() {
    let for_all = section("Options of every command");
    for command in commands() {
        let text = section(command.get_name());
        // These sections say only how they differ from that of `rebuild`.
        let shared = if ["backfill", "rebalance", "replicate"].contains(&command.get_name()) {
            section("rebuild")
        } else {
            ""
        };
        for option in command.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(|arg| arg.get_long()) {
            let named = |text: &str| text.contains(&format!("--{option}"));
            let known = named(text) || named(shared) || named(for_all) || option == "output";
            assert!(known, "{}: --{option} is not in docs/reference/cli.md", command.get_name());
        }
        let help = command.get_after_long_help().unwrap().to_string();
        let codes = help.split(" See docs/").next().unwrap();
        assert!(text.contains(codes), "{}: {codes:?} is not in docs/reference/cli.md", command.get_name());
    }
}

#[test]
fn there_is_no_section_of_a_command_that_is_not_there() {
    let names: BTreeSet<String> = commands().iter().map(|command| command.get_name().to_owned()).collect();
    let sections = PAGE.lines().filter_map(|line| line.strip_prefix("## "));
    for name in sections.filter(|name| !name.contains(' ') && name.chars().all(|c| !c.is_uppercase())) {
        assert!(names.contains(name), "{name}");
    }
}

#[test]
fn what_explain_prints_is_on_the_page() {
    let printed = explain("WorkerStopped").unwrap().page.unwrap();
    assert!(
        PAGE.contains(&format!("$ kubectl publication explain WorkerStopped\n{printed}```\n")),
        "{printed}"
    );
}

#[test]
fn commands_of_the_page_are_read() {
    let mut seen = 0;
    let mut code = false;
    for line in PAGE.lines() {
        code ^= line.starts_with("```");
        let Some(typed) = line.strip_prefix("$ ").filter(|_| code) else { continue };
        let words: Vec<&str> = typed.split(" |").next().unwrap().split_whitespace().collect();
        let (called, words) = match words.as_slice() {
            ["kubectl", "publication", rest @ ..] => (Called::Plugin, rest),
            ["publication-operator", rest @ ..] => (Called::Operator, rest),
            _ => continue,
        };
        let words = std::iter::once("x").chain(words.iter().copied()).map(Into::into);
        called.parse(words).unwrap_or_else(|error| panic!("{typed}: {error}"));
        seen += 1;
    }
    assert!(seen >= 4, "{seen} commands");
}
