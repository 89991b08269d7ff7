//! The `rebuild`, `backfill`, `rebalance` and `replicate` commands start, follow and control the TableRebuild of a table.
//!
//! `args` has their options, and `subject` finds the table. With a new definition, `start` creates the object, whose fields come from `spec`. If there is a
//! ClickHouse login, it first creates the `candidate`. Without a definition, the options change, `cancel` or `lift` the table's last
//! rebuild. Then `follow` shows its progress. `options` refuses what does not go together (Y-1 to Y-23).

mod args;
mod cancel;
mod candidate;
mod check;
mod database;
mod figures;
mod follow;
mod lift;
mod migration;
mod options;
mod queries;
mod spec;
mod start;
mod subject;
pub(super) mod tasks;

pub(super) use follow::{document, heading, overview, progress};

pub(super) use args::{Args, Backfill, Rebalance, Replicate};

use super::exit;
use super::failure::Stop;
use super::output::note;
use super::target::has_ended;
use kube::ResourceExt;
use serde_json::{Value, json};
use std::process::ExitCode;
use subject::Subject;

pub(super) const EXIT_CODES: &str = "Exit code: 0 Succeeded or done as asked, 1 Failed, refused or not confirmed, 2 not finished yet, 3 could not tell or interrupted, 4 Blocked. See docs/guides/rebuild.md.";

pub(super) fn main(args: &Args) -> ExitCode {
    exit::run(rebuild(args))
}

async fn rebuild(args: &Args) -> Result<u8, Stop> {
    let checks = args.validated_checks()?;
    act(&Subject::find(args).await?, checks, args.resume || args.switch).await
}

/// `follows_a_patch` says whether the command goes on to follow a running rebuild whose spec it has changed.
async fn act(subject: &Subject<'_>, checks: Vec<Value>, follows_a_patch: bool) -> Result<u8, Stop> {
    let args = subject.args;
    if args.needs_no_object() {
        return subject.kube.unless_interrupted(lift::lift(subject)).await;
    }
    let (name, command) = (subject.table.name(), subject.command());
    args.check_kept_partitions(subject.latest.as_ref())?;
    let mut object = match (&subject.latest, args.has_change()) {
        (_, true) => match start::start(subject, checks).await? {
            Some(object) if args.dry_run => return follow::could_start(subject, &object),
            Some(object) => object,
            None => return follow::unchanged(subject),
        },
        (Some(object), false) => object.clone(),
        (None, false) => {
            return Err(Stop::Refused(format!(
                "namespace {} has no rebuild of {name}. To start one, pass --order-by, --partition-by, --engine, --definition or --where",
                subject.kube.namespace()
            )));
        }
    };
    if args.cancel {
        let code = cancel::cancel(subject, &object).await?;
        return follow::tell_object(subject, &object).map(|()| code);
    }
    let mut follows = !args.no_wait;
    if !args.has_change() && args.has_control() {
        if has_ended(&object) {
            return Err(Stop::Refused(format!("the rebuild of {name} has ended. `{command}` shows how")));
        }
        let fields = spec::changes(args, &object.spec);
        object = subject.patch(&object, &fields).await?;
        if fields != json!({}) {
            note(&format!("Changed TableRebuild {}: {fields}", object.name_any()));
        }
        follows &= follows_a_patch;
    }
    if follows || has_ended(&object) {
        return follow::follow(subject, object).await;
    }
    note(&format!("To follow the rebuild: {command}"));
    follow::tell_object(subject, &object).map(|()| 0)
}
