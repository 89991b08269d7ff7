//! The options of every command that creates a ClusterPublication.

use crate::cli::access::Access;
use crate::cli::output::Format;
use crate::cli::shared::{SharedOptions, duration, object_name};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use std::time::Duration;

const HEADING: &str = "Scheduling";

#[derive(Debug, Default, Args)]
#[group(skip)]
pub(in crate::cli) struct Options {
    #[arg(namespace_option())]
    pub namespace: Option<String>,
    #[arg(output_option())]
    pub output: Format,
    #[arg(verbose_option())]
    pub verbose: bool,
    /// Show the rows that would be replaced and the results of the checks, and publish nothing. A query or a file is loaded into a candidate, which is dropped again.
    #[arg(dry_run_option(), conflicts_with = "scheduled")]
    pub dry_run: bool,
    /// Id of this run. A repeat with the same id resumes its publication.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new(), help_heading = HEADING)]
    pub invocation_id: Option<String>,
    /// Name of the ClusterPublication, or of the CronJob with --schedule. Defaults to the target's name and a hash.
    #[arg(long, value_parser = object_name, help_heading = HEADING)]
    pub name: Option<String>,
    /// Fail the publication if the operator has sent nothing this long after it was created, such as 6h.
    #[arg(long, value_name = "DURATION", value_parser = duration, help_heading = HEADING)]
    pub deadline: Option<Duration>,
    #[arg(timeout_option(), value_parser = duration, help_heading = HEADING)]
    pub timeout: Option<Duration>,
    #[command(flatten)]
    pub access: Access,
}
