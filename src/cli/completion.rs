//! `completion SHELL` prints a script for the shell; `kubectl_complete-publication` answers kubectl's own completion.

pub(crate) use super::completion_args::Args;

use super::called::{self, Called};
use super::exit::ended;
use super::output::put;
use clap::{Arg, Command, ValueHint};
use clap_complete::Shell;
use std::ffi::OsString;
use std::process::ExitCode;

/// Prints the script.
pub(super) fn main(args: &Args) -> ExitCode {
    ended(put(&script(args.shell, called::now())).map(drop).map_err(Into::into), ExitCode::FAILURE)
}

/// The script for a name of the program. For bash it is written for another name and then bound to this one: with a hyphen
/// in the name it would lose the options of every command (clap-rs/clap#6421).
pub fn script(shell: Shell, called: Called) -> String {
    let file = called.file();
    let name = if shell == Shell::Bash { file.replace('-', "_") } else { file.to_owned() };
    let mut written = Vec::new();
    clap_complete::generate(shell, &mut called.command(), name.as_str(), &mut written);
    String::from_utf8_lossy(&written).replace(&format!(" {name}\n"), &format!(" {file}\n"))
}

/// Answers kubectl: lines of a value and what it is, and then whether files come into question.
pub(super) fn answer(words: &[OsString]) -> ExitCode {
    let words: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    ended(put(&candidates(&words)).map(drop).map_err(Into::into), ExitCode::FAILURE)
}

/// What may stand for the last word, as kubectl (cobra) reads it.
pub fn candidates(words: &[String]) -> String {
    const ANYTHING: u8 = 0;
    const NO_FILES: u8 = 4;
    let mut command = Called::Completer.command();
    command.build();
    let (last, before) = words.split_last().map_or(("", &[][..]), |(last, before)| (last.as_str(), before));
    let place = Place::after(&command, before);
    let (found, files) = place.offers(last);
    let lines: String = found.iter().map(|(value, about)| format!("{value}\t{about}\n")).collect();
    format!("{lines}:{}\n", if files { ANYTHING } else { NO_FILES })
}

type Offer = (String, String);

/// Where the last word stands.
struct Place<'a> {
    command: &'a Command,
    /// The option whose value it is.
    option: Option<&'a Arg>,
    /// Positional words before it.
    taken: usize,
    /// Behind `--`.
    plain: bool,
}

impl<'a> Place<'a> {
    fn after(command: &'a Command, words: &[String]) -> Self {
        let mut place = Place { command, option: None, taken: 0, plain: false };
        for word in words {
            if place.option.take().is_some() {
                continue;
            }
            match place.command.find_subcommand(word) {
                _ if place.plain => place.taken += 1,
                Some(found) => place.command = found,
                None if word == "--" => place.plain = true,
                None if word.starts_with('-') => {
                    place.option = option(place.command, word).filter(|_| !word.contains('='));
                }
                None => place.taken += 1,
            }
        }
        place
    }

    fn offers(&self, last: &str) -> (Vec<Offer>, bool) {
        if let Some(option) = self.option {
            return values(option, last);
        }
        if !self.plain && last.starts_with('-') {
            return match last.split_once('=') {
                Some((name, value)) => {
                    option(self.command, name).map(|arg| values(arg, value)).unwrap_or_default()
                }
                None => (options(self.command, last), false),
            };
        }
        let visible = self.command.get_subcommands().filter(|sub| !sub.is_hide_set() && !self.plain);
        let mut found: Vec<Offer> = visible
            .filter(|sub| sub.get_name().starts_with(last))
            .map(|sub| (sub.get_name().to_owned(), sub.get_about().map(first_line).unwrap_or_default()))
            .collect();
        let (of_place, files) =
            self.command.get_positionals().nth(self.taken).map(|arg| values(arg, last)).unwrap_or_default();
        found.extend(of_place);
        (found, files)
    }
}

/// The option that a word names, if it takes a value.
fn option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    let name = word.split('=').next().unwrap_or_default();
    let named = |arg: &&Arg| match name.strip_prefix("--") {
        Some(long) => arg.get_long() == Some(long),
        None => arg.get_short().is_some_and(|short| name == format!("-{short}")),
    };
    command.get_arguments().filter(|arg| arg.get_action().takes_values()).find(named)
}

fn options(command: &Command, last: &str) -> Vec<Offer> {
    let shown = command.get_arguments().filter(|arg| !arg.is_hide_set());
    let named = shown.filter_map(|arg| Some((format!("--{}", arg.get_long()?), arg)));
    named
        .filter(|(name, _)| name.starts_with(last))
        .map(|(name, arg)| (name, arg.get_help().map(first_line).unwrap_or_default()))
        .collect()
}

fn values(arg: &Arg, last: &str) -> (Vec<Offer>, bool) {
    let known: Vec<Offer> = arg
        .get_possible_values()
        .iter()
        .filter(|value| value.get_name().starts_with(last))
        .map(|value| (value.get_name().to_owned(), value.get_help().map(first_line).unwrap_or_default()))
        .collect();
    let path = matches!(arg.get_value_hint(), ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath);
    (known, path)
}

/// Anything else would be taken for further values.
fn first_line(text: &clap::builder::StyledStr) -> String {
    text.to_string().lines().next().unwrap_or_default().replace('\t', " ")
}
