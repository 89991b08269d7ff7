//! Makes a command in our output act on the same objects as the command that printed it.
//!
//! Messages name commands without `--context`, `--kubeconfig` or `--cluster`, and many of them come from the operator, which
//! cannot know these options. So they are added here, just before a text is shown.

use super::called::{self, OPERATOR, PLUGIN};
use super::help;
use clap::{ArgMatches, Command};
use std::sync::OnceLock;

const KUBECTL: &str = "kubectl";
/// These words tell a command of kubectl from a sentence about it.
const KUBECTL_WORDS: [&str; 10] =
    ["-n", "annotate", "apply", "create", "delete", "describe", "edit", "get", "logs", "patch"];

static TYPED: OnceLock<Typed> = OnceLock::new();

/// The options of this process that say where a command acts.
#[derive(Debug, Default)]
struct Typed {
    /// It tells which commands exist, and which options each of them takes.
    program: Command,
    kubeconfig: Option<String>,
    context: Option<String>,
    /// It has its namespace if the command line gave one.
    cluster: Option<String>,
    /// It is set only in a command for authors, because `-n` names the platform's namespace in several others.
    namespace: Option<String>,
}

/// An option for a printed command. It is left out if it has no value, or the command has it already.
struct Addition<'a> {
    option: &'static str,
    value: Option<&'a str>,
    /// The option goes before this end of the text.
    before: &'a str,
}

/// Call it once, at the start of the process. `program` must not have parsed anything, because clap then gives the global
/// options to every command.
pub(super) fn remember(program: Command, line: &ArgMatches) {
    let _ = TYPED.set(Typed::of(program, line));
}

/// The text with each command in it as this person has to type it.
pub(super) fn as_typed(text: &str) -> String {
    TYPED.get_or_init(Typed::default).added_to(&as_called(text))
}

/// The text with each command in it under the name that this process was called by. It adds no options.
pub(super) fn as_called(text: &str) -> String {
    called::now().renamed_in(text, &TYPED.get_or_init(Typed::default).program)
}

pub(super) fn shell_word(text: &str) -> String {
    match text.chars().all(|c| c.is_alphanumeric() || "_-./:@".contains(c)) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

impl Typed {
    fn of(program: Command, line: &ArgMatches) -> Self {
        let Some((command, given)) = line.subcommand() else { return Self { program, ..Self::default() } };
        let value = |option: &str| {
            let value = given.try_get_raw(option).ok()??.next()?;
            (!value.is_empty()).then(|| value.to_string_lossy().into_owned())
        };
        let namespace = value("namespace");
        let cluster = value("cluster").map(|cluster| match &namespace {
            Some(namespace) if !cluster.contains('/') => format!("{namespace}/{cluster}"),
            _ => cluster,
        });
        Self {
            program,
            kubeconfig: value("kubeconfig"),
            context: value("context"),
            cluster,
            namespace: namespace.filter(|_| help::FOR_AUTHORS.contains(&command)),
        }
    }

    fn added_to(&self, text: &str) -> String {
        let ends_a_word = |c: char| c.is_whitespace() || "`'(".contains(c);
        let starts = text.match_indices(ends_a_word).map(|(at, end)| at + end.len());
        let (mut completed, mut copied) = (String::new(), 0);
        for start in std::iter::once(0).chain(starts) {
            let Some(additions) = self.additions(&text[start..]) else { continue };
            for Addition { option, value, before } in additions {
                let present = before.split(['`', '\n']).next().unwrap_or_default();
                if let Some(value) = value.filter(|_| !present.split(' ').any(|word| word == option)) {
                    let at = text.len() - before.len();
                    completed += &format!("{} {option} {}", &text[copied..at], shell_word(value));
                    copied = at;
                }
            }
        }
        completed + &text[copied..]
    }

    /// The options for the command that begins the text. None if no command does, or it does not use Kubernetes.
    fn additions<'a>(&'a self, text: &'a str) -> Option<Vec<Addition<'a>>> {
        let addition =
            |option, value: &'a Option<String>, before| Addition { option, value: value.as_deref(), before };
        let after_program =
            [OPERATOR, PLUGIN, KUBECTL].iter().find_map(|program| text.strip_prefix(program))?;
        let (name, after_name) = next_word(after_program)?;
        let mut additions = vec![
            addition("--kubeconfig", &self.kubeconfig, after_program),
            addition("--context", &self.context, after_program),
        ];
        if text.strip_prefix(KUBECTL) == Some(after_program) {
            return KUBECTL_WORDS.contains(&name).then_some(additions);
        }
        let command = self.program.find_subcommand(name)?;
        let takes = |option: &str| command.get_arguments().any(|it| it.get_id() == option);
        if help::FOR_AUTHORS.contains(&name) {
            additions.push(addition("-n", &self.namespace, after_program));
        }
        if takes("cluster") {
            additions.push(addition("--cluster", &self.cluster, after_name));
        }
        takes("context").then_some(additions)
    }
}

/// The word after the white space that begins the text, and what follows that word.
fn next_word(text: &str) -> Option<(&str, &str)> {
    let text = text.strip_prefix(char::is_whitespace)?.trim_start();
    Some(text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric() && c != '-').unwrap_or(text.len())))
}

/// Y-21: why a table whose copies were united cannot get its old tables back.
pub(super) fn no_way_back(table: &str) -> String {
    format!(
        "replicate has united the copies of {table}, and its rows cannot be divided among the servers again, so there is no way back"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::parser::Cli;
    use clap::CommandFactory;

    fn printed_by(line: &[&str], text: &str) -> String {
        Typed::of(Cli::command(), &Cli::command().get_matches_from([&[OPERATOR], line].concat()))
            .added_to(text)
    }

    #[test]
    fn each_command_gets_the_options_that_it_takes_and_lacks() {
        let line =
            ["--context", "it's", "rebuild", "t", "--cluster", "c", "-n", "shop", "--kubeconfig", "/k"];
        let access = r"--kubeconfig /k --context 'it'\''s'";
        for (text, completed) in [
            (
                "publication-operator rebuild t -n x --undo",
                "publication-operator @ rebuild --cluster shop/c t -n x --undo",
            ),
            (
                "`publication-operator\n  history t` with -n",
                "`publication-operator @ -n shop\n  history --cluster shop/c t` with -n",
            ),
            ("(publication-operator grants --cluster d)", "(publication-operator @ grants --cluster d)"),
            (
                "`kubectl publication reclaim`, `kubectl get t`",
                "`kubectl publication @ reclaim`, `kubectl @ get t`",
            ),
        ] {
            assert_eq!(printed_by(&line, text), completed.replace('@', access));
        }
        for same in [
            "publication-operator explain B-7",
            "publication-operator is a name, and kubectl another",
            "deploy/publication-operator status",
            "publication-operators plan",
        ] {
            assert_eq!(printed_by(&line, same), same);
        }
    }

    #[test]
    fn neither_the_namespace_of_the_platform_nor_an_empty_option_is_passed_on() {
        let line = ["doctor", "--cluster", "c", "-n", "platform", "--context", ""];
        assert_eq!(
            printed_by(&line, "`publication-operator grants`, `publication-operator status p`"),
            "`publication-operator grants --cluster platform/c`, `publication-operator status p`"
        );
    }
}
