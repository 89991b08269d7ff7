//! docs/reference/cli.md is the help of every command. `make crds` writes it anew.

use super::generated::{assert_page_is, printed};
use publication_operator::cli::called::Called;
use std::fmt::Write;

const HEAD: &str = "# Command line

Generated from the help of the commands by `make crds`. Do not edit.

`publication-operator COMMAND --help` prints the same text for the version that you have installed.
[How the commands behave](commands.md) adds what the help does not say, and [Output](output.md) lists the JSON fields.
Every command also works [as a kubectl plugin](commands.md#as-a-kubectl-plugin) and
[in the operator's pod](commands.md#in-the-operators-pod).
";

#[test]
fn the_page_is_generated_from_the_help() {
    let mut page = format!("{HEAD}\n```text\n{}\n```\n", printed(&["--help"]));
    let program = Called::Operator.command();
    let mut names: Vec<&str> = program.get_subcommands().map(clap::Command::get_name).collect();
    names.sort_unstable();
    for name in names {
        let help = printed(&[name, "--help"]);
        write!(page, "\n## {name}\n\n```text\n{help}\n```\n").unwrap();
    }
    assert_page_is("cli.md", &page);
}
