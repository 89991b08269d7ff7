//! `publication-operator inspect`: one slot with everything that a verdict would rest on. Reads only.

mod gather;
pub mod report;
pub mod screen;
pub mod unknown;

pub use gather::Found;
pub(super) use gather::{Cluster, find};

use super::access::Access;
use super::output::{Format, could_not_tell, tell};
use clap::Args as ClapArgs;
use report::Report;
use std::process::ExitCode;

/// Which PublicationCluster.
#[derive(Debug, Clone, ClapArgs)]
pub struct At {
    /// Name of the PublicationCluster.
    #[arg(long)]
    pub(super) cluster: String,
    /// Namespace of the PublicationCluster. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    pub(super) namespace: Option<String>,
    #[command(flatten)]
    pub(super) access: Access,
}

/// Arguments.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(flatten)]
    at: At,
    /// Database of the target table.
    #[arg(long)]
    database: String,
    /// Name of the target table.
    #[arg(long)]
    target: String,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

/// Why nothing can be said.
pub(super) type Failure = Box<dyn std::error::Error>;

/// Prints the report.
pub(super) fn main(args: &Args) -> ExitCode {
    let told = runtime().and_then(|runtime| {
        let report = runtime.block_on(report(args))?;
        tell(&report, args.output, screen::table)
    });
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

pub(super) fn runtime() -> Result<tokio::runtime::Runtime, Failure> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?)
}

async fn report(args: &Args) -> Result<Report, Failure> {
    let cluster = Cluster::open(&args.at).await?;
    let (found, extension) = find(&cluster, &args.database, &args.target).await?;
    Ok(report::of_extended(cluster.name(), &args.database, &args.target, &found, &extension))
}
