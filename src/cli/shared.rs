//! The options that several commands have. Each is declared here once, and a field takes it as in `#[arg(yes_option())]`.
//!
//! A doc comment on the field replaces the help, for a command that has more to say.

use crate::api::ClusterRef;
use clap::Arg;
use clap::builder::{ValueParser, ValueParserFactory};
use std::time::Duration;

pub(super) trait SharedOptions {
    fn cluster_option(self) -> Self;
    fn namespace_option(self) -> Self;
    fn output_option(self) -> Self;
    fn verbose_option(self) -> Self;
    fn yes_option(self) -> Self;
    fn dry_run_option(self) -> Self;
    fn timeout_option(self) -> Self;
}

impl SharedOptions for Arg {
    fn cluster_option(self) -> Self {
        let help = "The PublicationCluster, which is a Kubernetes object. Defaults to that of the table's earlier publications, or to the only one that fits";
        with_help(self, help).long("cluster").value_name("[NAMESPACE/]NAME")
    }

    fn namespace_option(self) -> Self {
        let help = "The Kubernetes namespace. Defaults to that of the kubeconfig context";
        with_help(self, help).short('n').long("namespace")
    }

    fn output_option(self) -> Self {
        with_help(self, "Output format").short('o').long("output").required(false).default_value("table")
    }

    fn verbose_option(self) -> Self {
        with_help(self, "Show every step and every detail instead of a summary").short('v').long("verbose")
    }

    fn yes_option(self) -> Self {
        with_help(self, "Skip the confirmation").short('y').long("yes")
    }

    fn dry_run_option(self) -> Self {
        with_help(self, "Show what would happen, and change nothing").long("dry-run")
    }

    fn timeout_option(self) -> Self {
        let help = "Stop waiting after this long, such as 10m, with exit code 2. The operator continues";
        with_help(self, help).long("timeout").value_name("DURATION")
    }
}

impl ValueParserFactory for ClusterRef {
    type Parser = ValueParser;

    fn value_parser() -> ValueParser {
        ValueParser::new(cluster)
    }
}

fn with_help(arg: Arg, help: &'static str) -> Arg {
    if arg.get_help().is_some() { arg } else { arg.help(help) }
}

/// Names go into URLs, so they are checked before the API server sees them.
pub(super) fn object_name(text: &str) -> Result<String, String> {
    let plain = text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-.".contains(&b));
    if plain && text.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Ok(text.to_owned());
    }
    Err("a Kubernetes name has lower-case letters, digits, '-' and '.'".to_owned())
}

fn cluster(text: &str) -> Result<ClusterRef, String> {
    let (namespace, name) = text.split_once('/').map_or((None, text), |(space, name)| (Some(space), name));
    Ok(ClusterRef { name: object_name(name)?, namespace: namespace.map(object_name).transpose()? })
}

/// Reads `90s`, `30m`, `24h` or `7d`. A bare number is seconds.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let units = [("s", 1), ("m", 60), ("h", 3_600), ("d", 86_400), ("", 1)];
    let seconds = |(unit, seconds): (&str, u64)| {
        Some(u64::from(text.strip_suffix(unit)?.parse::<u32>().ok()?) * seconds)
    };
    let read = units.into_iter().find_map(seconds);
    read.map(Duration::from_secs).ok_or_else(|| "write a duration as 90s, 30m, 24h or 7d".to_owned())
}
