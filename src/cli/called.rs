//! The name that the binary was called by: its own, or as a plugin of kubectl (`kubectl-publication` on PATH).

use clap::Command;
use std::ffi::OsStr;
use std::path::Path;
use std::sync::OnceLock;

pub(super) const OPERATOR: &str = "publication-operator";
pub(super) const PLUGIN: &str = "kubectl publication";
const PLUGIN_FILE: &str = "kubectl-publication";
/// The program that kubectl asks how words behind `kubectl publication` go on.
const COMPLETER_FILE: &str = "kubectl_complete-publication";

/// Who calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Called {
    /// By its own name, or by any that says nothing.
    Operator,
    /// `kubectl publication`.
    Plugin,
    /// kubectl, for completions.
    Completer,
}

static NOW: OnceLock<Called> = OnceLock::new();

/// As this process was called.
pub fn now() -> Called {
    NOW.get().copied().unwrap_or(Called::Operator)
}

impl Called {
    /// By the first word of the command line. kubectl gives a plugin the path that it found.
    pub fn by(first: Option<&OsStr>) -> Self {
        let name = first.and_then(|path| Path::new(path).file_name()).and_then(OsStr::to_str);
        match name {
            Some(PLUGIN_FILE) => Self::Plugin,
            Some(COMPLETER_FILE) => Self::Completer,
            _ => Self::Operator,
        }
    }

    /// Once, at the start of the process.
    pub(super) fn remember(self) {
        let _ = NOW.set(self);
    }

    /// As it is typed.
    pub fn name(self) -> &'static str {
        match self {
            Self::Operator => OPERATOR,
            Self::Plugin | Self::Completer => PLUGIN,
        }
    }

    /// The program's file, where a shell completes its name.
    pub fn file(self) -> &'static str {
        match self {
            Self::Operator => OPERATOR,
            Self::Plugin | Self::Completer => PLUGIN_FILE,
        }
    }

    /// Puts this name before each command of `program` that the text mentions.
    pub(super) fn renamed_in(self, text: &str, program: &Command) -> String {
        if self == Self::Operator {
            return text.to_owned();
        }
        let known: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
        let mut out = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find(OPERATOR) {
            let (before, after) = (&rest[..at], &rest[at + OPERATOR.len()..]);
            let apart = before.chars().next_back().is_none_or(|c| c.is_whitespace() || "`'(".contains(c));
            let next: &str = after
                .split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
                .find(|w| !w.is_empty())
                .unwrap_or("");
            let typed = after.starts_with(char::is_whitespace) && after.trim_start().starts_with(next);
            out.push_str(before);
            out.push_str(if apart && typed && known.contains(&next) { self.name() } else { OPERATOR });
            rest = after;
        }
        out.push_str(rest);
        out
    }
}
