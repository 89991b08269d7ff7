//! The `history` command lists the old tables that a target retains, and `rollback` restores one of them.

mod gather;
mod report;
pub(super) mod rollback;
mod set;
mod unreachable;

use super::access::Access;
use super::exit;
use super::failure::Stop;
use super::output::{Format, tell};
use super::shared::SharedOptions;
use crate::api::ClusterRef;
use clap::Args as ClapArgs;
use std::process::ExitCode;

/// Which target, and where its history is read.
#[derive(Debug, ClapArgs)]
#[group(skip)]
struct Which {
    /// The table. Its name alone is enough if it is unique. `rollback` also takes set/NAME, for all tables of a PublicationSet.
    #[arg(value_name = "DATABASE.TABLE")]
    target: String,
    /// Database of the table. Needed only if the name can mean several tables.
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    #[arg(cluster_option())]
    cluster: Option<ClusterRef>,
    /// Read the Keeper record instead of the publications' status. Needs the PublicationCluster's Secret.
    #[arg(long)]
    live: bool,
    #[arg(namespace_option())]
    namespace: Option<String>,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Args {
    #[command(flatten)]
    which: Which,
}

pub(super) fn main(Args { which }: &Args) -> ExitCode {
    exit::run(async {
        let history = gather::history(which).await?;
        tell(&history, which.output, report::table).map_err(Stop::from)?;
        Ok(0)
    })
}
