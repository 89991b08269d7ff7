//! docs/reference/cli.md is the help of every command. `make crds` writes it anew.

use super::generated::{assert_page_is, printed};
use publication_operator::cli::called::Called;
use std::collections::BTreeMap;
use std::fmt::Write;

const HEAD: &str = "# Command line

Generated from the help of the commands by `make crds`. Do not edit.

`publication-operator COMMAND --help` prints the full text for the version that you have installed. Here, an option that several commands
share is described at the first of them. Every command also takes `--kubeconfig` and `--context`.
[How the commands behave](commands.md) adds what the help does not say, and [Output](output.md) lists the JSON fields.
Every command also works [as a kubectl plugin](commands.md#as-a-kubectl-plugin) and
[in the operator's pod](commands.md#in-the-operators-pod).
";

/// The page has these options once, at the top.
const COMMON: [&str; 4] = ["Kubernetes:", "--kubeconfig <FILE>", "--context <NAME>", "-h, --help"];

/// Each option with its description is one block. So is each line that is not indented, with the lines below it.
fn blocks(help: &str) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for line in help.lines() {
        let is_head = line.starts_with(|first| first != ' ')
            || ["  -", "      --"].iter().any(|start| line.starts_with(start));
        match all.last_mut() {
            Some(block) if !is_head => *block += &format!("{line}\n"),
            _ => all.push(format!("{line}\n")),
        }
    }
    all
}

#[test]
fn the_page_is_generated_from_the_help() {
    let mut page = format!("{HEAD}\n```text\n{}\n```\n", printed(&["--help"]));
    let program = Called::Operator.command();
    let mut names: Vec<&str> = program.get_subcommands().map(clap::Command::get_name).collect();
    names.sort_unstable();
    let mut first_use = BTreeMap::new();
    for name in names {
        let mut text = String::new();
        for block in blocks(&printed(&[name, "--help"])) {
            let head = block.lines().next().unwrap();
            match first_use.get(&block) {
                _ if COMMON.contains(&head.trim()) => {}
                Some(first) if head.starts_with(' ') => {
                    write!(text, "{head}\n          As for `{first}`\n\n").unwrap();
                }
                _ => text += &block,
            }
            first_use.entry(block).or_insert(name);
        }
        write!(page, "\n## {name}\n\n```text\n{}\n```\n", text.trim_end()).unwrap();
    }
    assert_page_is("cli.md", &page);
}
