//! The `doctor` command runs the operator's checks on a PublicationCluster. It only reads ClickHouse, unless it is asked for a self-test.

mod cluster;
mod copies;
mod databases;
mod definitions;
mod evidence;
mod fix;
mod gather;
mod globals;
pub mod judge;
mod logs;
mod marks;
pub mod report;
mod requests;
pub mod screen;
pub mod selftest;
mod servers;
mod settings;
pub(super) mod shards;
mod tables;
mod users;
mod views;
mod workload;

use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::inspect::At;
use super::output::{Format, put, tell};
use super::shared::SharedOptions;
use clap::Args as ClapArgs;
use std::process::ExitCode;

/// Arguments.
#[derive(Debug, ClapArgs)]
pub(crate) struct Args {
    #[command(flatten)]
    at: At,
    #[arg(output_option())]
    output: Format,
    /// Also list the replicas, the checks that have passed, and the rule of each finding.
    #[arg(verbose_option())]
    verbose: bool,
    /// Test compare-and-swap and EXCHANGE on scratch tables in the control database, then drop those tables.
    #[arg(long)]
    self_test: bool,
    /// Print the SQL that gives each server the operator's users, and the databases, tables, views and dictionaries that it lacks. Runs nothing.
    #[arg(long, conflicts_with_all = ["self_test", "output"])]
    print_fix: bool,
}

/// Prints the report; the exit code says healthy (0), blocked (1), waiting (2), could not tell (3).
pub(super) fn main(args: &Args) -> ExitCode {
    let told = block_on(async {
        let at = args.at.completed(None).await?;
        if args.print_fix {
            put(&fix::script(&at).await?)?;
            return Ok(0);
        }
        let report = examine(&at, args.self_test).await;
        tell(&report, args.output, if args.verbose { screen::table } else { screen::summary })?;
        Ok::<_, Failure>(report.verdict.exit_code())
    });
    told.map_or_else(|error| could_not_tell(&error), ExitCode::from)
}

pub(super) async fn examine(at: &At, self_test: bool) -> report::Report {
    judge::report(&gather::gather(at, self_test).await)
}
