//! The `inspect` command shows a table's Keeper record, its replicas and its DDL queue entries, which are the evidence for a
//! PublicationVerdict. It only reads.

mod gather;
pub mod report;
pub mod screen;
pub mod unknown;

pub use gather::Found;
pub(super) use gather::{Cluster, find};

use super::access::{Access, stated};
use super::clusters;
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::named::table_of;
use super::output::{Format, tell};
use super::shared::SharedOptions;
use super::target::TableArgs;
use clap::Args as ClapArgs;
use report::Report;
use std::process::ExitCode;

/// Which PublicationCluster.
#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct At {
    /// The PublicationCluster, which is a Kubernetes object. Needed only if several fit. A NAMESPACE here counts instead of --namespace.
    #[arg(cluster_option(), default_value = "", hide_default_value = true)]
    pub(super) cluster: String,
    /// Namespace of the PublicationCluster, or one that may use it. With --cluster NAME, it is the cluster's own, and defaults to that of the kubeconfig context.
    #[arg(namespace_option())]
    pub(super) namespace: Option<String>,
    #[command(flatten)]
    pub(super) access: Access,
}

impl At {
    /// Finds the cluster if the command line names none. `table` is the database and the table that the command is about.
    pub(super) async fn completed(&self, table: Option<(&str, &str)>) -> Result<Self, Failure> {
        let mut at = self.clone();
        if at.cluster.is_empty() {
            let (client, _) = at.access.connect(None).await?;
            let (database, target) = table.unzip();
            at.cluster = clusters::for_platform(&client, self.home().as_deref(), database, target).await?;
        }
        Ok(at)
    }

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
pub(crate) struct Args {
    #[command(flatten)]
    at: At,
    #[command(flatten)]
    table: TableArgs,
    #[arg(output_option())]
    output: Format,
}

/// Prints the report.
pub(super) fn main(args: &Args) -> ExitCode {
    let (database, target) = match table_of(args.table.written(), &args.at.access, args.at.namespace.as_ref())
    {
        Ok(names) => names,
        Err(code) => return code,
    };
    let told = block_on(async {
        let report = report(&args.at, &database, &target).await?;
        tell(&report, args.output, screen::table)
    });
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

async fn report(at: &At, database: &str, target: &str) -> Result<Report, Failure> {
    let cluster = Cluster::open(&at.completed(Some((database, target))).await?).await?;
    let found = find(&cluster, database, target).await?;
    Ok(report::of(cluster.name(), database, target, &found))
}
