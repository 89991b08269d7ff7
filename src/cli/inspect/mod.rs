//! `publication-operator inspect`: one slot with everything that a verdict would rest on. Reads only.

mod gather;
pub mod report;
pub mod screen;
pub mod unknown;

pub use gather::Found;
pub(super) use gather::{Cluster, find};

use super::access::{Access, stated};
use super::output::{Format, could_not_tell, tell};
use crate::cli::block_on;
use clap::Args as ClapArgs;
use report::Report;
use std::process::ExitCode;

/// Which PublicationCluster.
#[derive(Debug, Clone, ClapArgs)]
pub struct At {
    /// The PublicationCluster. A NAMESPACE here counts instead of --namespace.
    #[arg(long, value_name = "[NAMESPACE/]NAME")]
    pub(super) cluster: String,
    /// Namespace of the PublicationCluster. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    pub(super) namespace: Option<String>,
    #[command(flatten)]
    pub(super) access: Access,
}

impl At {
    pub(super) fn name(&self) -> &str {
        self.cluster.split_once('/').map_or(&self.cluster, |(_, name)| name)
    }

    /// None if the command line gives none.
    pub(super) fn home(&self) -> Option<String> {
        let own = self.cluster.split_once('/').map(|(namespace, _)| namespace.to_owned());
        stated(own.as_ref()).or_else(|| stated(self.namespace.as_ref()))
    }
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
    let told = block_on(async {
        let report = report(args).await?;
        tell(&report, args.output, screen::table)
    });
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

async fn report(args: &Args) -> Result<Report, Failure> {
    let cluster = Cluster::open(&args.at).await?;
    let (found, extension) = find(&cluster, &args.database, &args.target).await?;
    Ok(report::of_extended(cluster.name(), &args.database, &args.target, &found, &extension))
}
