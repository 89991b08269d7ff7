//! `backfill`, `rebalance` and `replicate` are `rebuild` with one change implied.

use super::subject::Subject;
use super::{Args, EXIT_CODES, act, database, has_ended};
use crate::api::TableRebuildSpec;
use crate::cli::exit;
use crate::cli::failure::Stop;
use kube::ResourceExt;
use std::process::ExitCode;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Task {
    Backfill,
    Rebalance,
    Replicate,
}

/// Gives the name of the command that starts a rebuild of this kind.
pub(in crate::cli) fn command_of(spec: &TableRebuildSpec) -> &'static str {
    match spec {
        _ if spec.backfill.is_some() => Task::Backfill.name(),
        _ if spec.rebalance.is_some() => Task::Rebalance.name(),
        _ if spec.replicate.is_some() => Task::Replicate.name(),
        _ => "rebuild",
    }
}

impl Task {
    fn name(self) -> &'static str {
        match self {
            Self::Backfill => "backfill",
            Self::Rebalance => "rebalance",
            Self::Replicate => "replicate",
        }
    }

    pub(in crate::cli) fn exit_codes(self) -> String {
        let guide = match self {
            Self::Backfill => "docs/guides/rollups.md",
            Self::Rebalance => "docs/guides/shards.md",
            Self::Replicate => "docs/guides/replicate.md",
        };
        EXIT_CODES.replace("docs/guides/rebuild.md", guide)
    }

    pub(in crate::cli) fn main(self, args: Args) -> ExitCode {
        exit::run(async {
            match self {
                Self::Replicate if args.database.is_none() && !args.target.contains('.') => {
                    database::replicate(args).await
                }
                Self::Rebalance if database::is_database(&args).await? => database::rebalance(args).await,
                _ if !args.skip.is_empty() => {
                    Err(Stop::Refused("--skip is only for a whole database".to_owned()))
                }
                _ => self.run(args).await,
            }
        })
    }

    /// Starts a rebuild of this kind, unless the command line means the one that the table has.
    async fn run(self, mut args: Args) -> Result<u8, Stop> {
        let controls = args.needs_a_rebuild();
        let has_terms = args.has_change() || args.dry_run || args.approval.is_some() || args.retain.is_some();
        self.imply(&mut args, !controls);
        let checks = args.validated_checks()?;
        let Subject { kube, table, latest, rebuilds, publications, offered_risks, .. } =
            Subject::find(&args).await?;
        let (kind, name, namespace) = (self.name(), table.name(), kube.namespace());
        match &latest {
            // A pause must end whatever has caused it.
            _ if args.needs_no_object() => {}
            Some(last) if command_of(&last.spec) == kind => {
                let follows = !has_ended(last) && !has_terms && checks.is_empty();
                self.imply(&mut args, !controls && !follows);
            }
            Some(last) if controls => {
                let (other, command) = (last.name_any(), command_of(&last.spec));
                return Err(Stop::Refused(format!(
                    "TableRebuild {other} of {name} is not a {kind}. Use the command `{command}` for it"
                )));
            }
            None if controls => {
                return Err(Stop::Refused(format!("namespace {namespace} has no {kind} of {name}")));
            }
            _ => {}
        }
        // The command that has started the rebuild may be repeated with its limits, and must then wait for the outcome too.
        act(
            &Subject { args: &args, kube, table, latest, rebuilds, publications, offered_risks },
            checks,
            !args.suspend,
        )
        .await
    }

    fn imply(self, args: &mut Args, starts: bool) {
        match self {
            Self::Backfill => args.backfill = starts,
            Self::Rebalance => args.rebalance = starts,
            Self::Replicate => args.replicate = starts,
        }
    }
}
