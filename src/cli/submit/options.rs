//! The options of every command that creates a ClusterPublication.

use crate::api::ClusterRef;
use crate::cli::access::Access;
use crate::cli::output::Format;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use std::time::Duration;

const HEADING: &str = "Scheduling";

#[derive(Debug, Default, Args)]
#[group(skip)]
pub(in crate::cli) struct Options {
    /// Namespace of the ClusterPublication. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    pub output: Format,
    /// On a terminal, show every step and the whole status instead of a summary.
    #[arg(short, long)]
    pub verbose: bool,
    /// Id of this run. A repeat with the same id resumes its publication.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new(), help_heading = HEADING)]
    pub invocation_id: Option<String>,
    /// Name of the ClusterPublication, or of the CronJob with --schedule. Defaults to the target's name and a hash.
    #[arg(long, value_parser = object_name, help_heading = HEADING)]
    pub name: Option<String>,
    /// Fail the publication if the operator has sent nothing this long after it was created, such as 6h.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = HEADING)]
    pub deadline: Option<Duration>,
    /// Stop following after this long, with exit code 2. The publication continues.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = HEADING)]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub access: Access,
}

/// Names go into URLs, so they are checked before the API server sees them.
fn object_name(text: &str) -> Result<String, String> {
    let plain = text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-.".contains(&b));
    if plain && text.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        return Ok(text.to_owned());
    }
    Err("a Kubernetes name has lower-case letters, digits, '-' and '.'".to_owned())
}

pub(in crate::cli) fn cluster(text: &str) -> Result<ClusterRef, String> {
    let (namespace, name) = text.split_once('/').map_or((None, text), |(space, name)| (Some(space), name));
    Ok(ClusterRef { name: object_name(name)?, namespace: namespace.map(object_name).transpose()? })
}

/// Reads `90s`, `30m`, `24h` or `7d`. A bare number is seconds.
pub(in crate::cli) fn duration(text: &str) -> Result<Duration, String> {
    let units = [("s", 1), ("m", 60), ("h", 3_600), ("d", 86_400), ("", 1)];
    let seconds = |(unit, seconds): (&str, u64)| {
        Some(u64::from(text.strip_suffix(unit)?.parse::<u32>().ok()?) * seconds)
    };
    let read = units.into_iter().find_map(seconds);
    read.map(Duration::from_secs).ok_or_else(|| "write a duration as 90s, 30m, 24h or 7d".to_owned())
}
