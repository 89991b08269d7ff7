//! The command line of a CronJob's pod: the options that were given, without those that only make sense on this machine.

use crate::cli::failure::Stop;
use crate::cli::publish::{Args, read};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, FromArgMatches, ValueHint};
use std::collections::BTreeMap;
use std::path::Path;

/// The variable that has the name of the pod's Job.
pub(super) const JOB_VARIABLE: &str = "JOB_NAME";
/// Where the pod has [`PodCommand::files`].
pub(super) const DIRECTORY: &str = "/etc/publish";
const NOT_PASSED_ON: [&str; 16] = [
    "author-role",
    "cluster",
    "context",
    "database",
    "image",
    "kubeconfig",
    "name",
    "namespace",
    "output",
    "password-file",
    "password-secret",
    "query",
    "query-file",
    "schedule",
    "target",
    "verbose",
];
const COPIED_FILES: [&str; 2] = ["ca-file", "checks-file"];
/// Linux limits an argument to 128 KiB, and `kubectl apply` keeps the whole CronJob in an annotation of at most 256 KiB.
const TEXT_BYTES_MAX: usize = 100_000;

/// The options as they were typed, so that a new option of `publish` reaches the pods without a change here. It must be the
/// first field of [`Args`], because clap removes each value that it has read.
#[derive(Debug)]
pub(in crate::cli::publish) struct CommandLine(ArgMatches);

impl FromArgMatches for CommandLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.clone()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0 = matches.clone();
        Ok(())
    }
}

impl clap::Args for CommandLine {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

pub(super) struct PodCommand {
    /// As a container's `args`.
    pub args: Vec<String>,
    /// The text of each, by its name.
    pub files: BTreeMap<String, String>,
}

impl PodCommand {
    pub(super) fn new(Args { line: CommandLine(matches), to, .. }: &Args, query: &str) -> Result<Self, Stop> {
        let args = vec!["publish".into(), "--from-job".into(), format!("--invocation-id=$({JOB_VARIABLE})")];
        let mut command = Self { args, files: BTreeMap::new() };
        // A pod may not list PublicationClusters, and its image may be too old to read DATABASE.TABLE.
        let home = to.cluster.namespace.as_ref().map(|namespace| format!("{namespace}/")).unwrap_or_default();
        command.push("target", &to.target);
        command.push("cluster", &(home + &to.cluster.name));
        command.push("database", &to.database);
        for option in <Args as clap::Args>::augment_args(Command::new("publish")).get_arguments() {
            command.pass_on(option, matches)?;
        }
        command.push("query", query);
        if query.len() + command.files.values().map(String::len).sum::<usize>() > TEXT_BYTES_MAX {
            return Err(Stop::Refused(format!(
                "--schedule: the query, --checks-file and --ca-file may have {TEXT_BYTES_MAX} bytes together. Move a long query into a view"
            )));
        }
        Ok(command)
    }

    fn pass_on(&mut self, option: &Arg, matches: &ArgMatches) -> Result<(), Stop> {
        let (id, name) = (option.get_id().as_str(), option.get_long().unwrap_or_default());
        let is_given = matches.value_source(id).is_some_and(|source| source != ValueSource::DefaultValue);
        if !is_given || option.is_positional() || NOT_PASSED_ON.contains(&name) {
            return Ok(());
        }
        if !option.get_action().takes_values() {
            self.args.push(format!("--{name}"));
            return Ok(());
        }
        for value in matches.get_raw(id).into_iter().flatten() {
            if COPIED_FILES.contains(&name) {
                self.copy(name, Path::new(value))?;
            } else if option.get_value_hint() == ValueHint::FilePath {
                return Err(Stop::Refused(format!("--schedule: a pod cannot read --{name}. Use a query")));
            } else {
                self.push(name, &value.to_string_lossy());
            }
        }
        Ok(())
    }

    fn copy(&mut self, name: &str, file: &Path) -> Result<(), Stop> {
        // It has been read once already, and a pipe would be empty now.
        if !file.is_file() {
            return Err(Stop::Refused(format!("--schedule: --{name} must be a regular file. Save it first")));
        }
        let text = read(&format!("--{name}"), file)?;
        if text.contains("PRIVATE KEY-----") {
            return Err(Stop::Refused(format!(
                "--{name} has a private key, which would be printed. Pass a file without it"
            )));
        }
        self.files.insert(name.to_owned(), text);
        self.push(name, &format!("{DIRECTORY}/{name}"));
        Ok(())
    }

    /// The kubelet replaces `$(NAME)` with a variable such as the password, and `$$` with `$`.
    fn push(&mut self, name: &str, value: &str) {
        self.args.push(format!("--{name}={}", value.replace('$', "$$")));
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.args.iter().find_map(|arg| arg.strip_prefix(&format!("--{name}=")))
    }
}
