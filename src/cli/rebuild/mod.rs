//! The `rebuild`, `backfill`, `rebalance` and `replicate` commands start, follow and control the TableRebuild of a table.
//!
//! `subject` finds the table. With a new definition, `start` creates the object, whose fields come from `spec`. If there is a
//! ClickHouse login, it first creates the `candidate`. Without a definition, the options change, `cancel` or `lift` the table's last
//! rebuild. Then `follow` shows its progress. `options` refuses what does not go together (Y-1 to Y-21).

mod cancel;
mod candidate;
mod check;
mod database;
mod figures;
mod follow;
mod lift;
mod migration;
mod options;
mod spec;
mod start;
mod subject;
pub(super) mod tasks;

pub(super) use follow::{document, heading, overview, progress};

use super::access::Access;
use super::exit;
use super::failure::Stop;
use super::output::{Format, note};
use super::publish::{self, Checks, Connection};
use super::submit::{self, duration};
use super::target::has_ended;
use crate::api::{ApprovalPolicy, ClusterRef, RebuildRisk};
use clap::builder::{NonEmptyStringValueParser as Text, PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, ValueHint};
use kube::ResourceExt;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use strum::VariantNames;
use subject::Subject;
use tasks::conflicts_of;

pub(super) const EXIT_CODES: &str = "Exit code: 0 Succeeded or done as asked, 1 Failed, refused or not confirmed, 2 not finished yet, 3 could not tell or interrupted, 4 Blocked. See docs/guides/rebuild.md.";

const CHANGE: &str = "The new definition";
const PACE: &str = "For a new or a running rebuild";
const CONTROL: &str = "For a running rebuild";

#[derive(Debug, clap::Args)]
#[command(
    group = ArgGroup::new("change").multiple(true).args(["order_by", "partition_by", "engine", "definition", "drop_column", "set", "where", "undo"]),
    group = ArgGroup::new("control").multiple(true).args(["suspend", "resume", "switch", "cancel", "lift", "abandon"]).conflicts_with("change"),
    group = ArgGroup::new("pace").multiple(true).args(["accept", "keep_partitions", "max_pause", "max_bytes_per_second", "max_chunk_rows", "max_threads", "manual", "suspend", "resume", "switch"]),
    mut_args = Connection::always,
)]
pub(super) struct Args {
    /// The table. With a ClickHouse login, a unique name is enough, and a Distributed table stands for its local table.
    #[arg(value_name = "DATABASE.TABLE")]
    target: String,
    /// Database of the table. Needed only if either name has a dot.
    #[arg(long, value_name = "NAME")]
    database: Option<String>,
    /// The PublicationCluster. Defaults to that of the table's earlier publications, or to the only one that the namespace may use.
    #[arg(long, value_name = "[NAMESPACE/]NAME", value_parser = submit::cluster)]
    cluster: Option<ClusterRef>,
    /// Namespace of the TableRebuild. Defaults to the namespace of the kubeconfig context.
    #[arg(short, long)]
    namespace: Option<String>,
    /// Output format. json and yaml never prompt, so a new rebuild needs --yes.
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Skip the confirmation.
    #[arg(long)]
    yes: bool,
    /// Show the preview or the refusal, and leave nothing behind. Exits with 0 if the rebuild could start.
    #[arg(long, requires = "change", conflicts_with = "control")]
    dry_run: bool,
    /// Exit once the rebuild runs, instead of following it.
    #[arg(long, conflicts_with_all = ["timeout", "cancel", "lift", "abandon"])]
    no_wait: bool,
    /// Stop waiting after this long, with exit code 2. The rebuild continues.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    timeout: Option<Duration>,
    /// The new sorting key, such as '(user_id, at)'.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), help_heading = CHANGE)]
    order_by: Option<String>,
    /// The new partition key, such as 'toYYYYMM(at)'. 'tuple()' stands for none.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), help_heading = CHANGE)]
    partition_by: Option<String>,
    /// The new engine, such as 'ReplacingMergeTree(version)'. It is replicated if the table is, or if its name says so.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), help_heading = CHANGE)]
    engine: Option<String>,
    /// A file with the whole new CREATE TABLE, also as a goose or dbmate migration; `-` reads standard input. The new table gets its own name and Keeper path.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with_all = conflicts_of("definition"), help_heading = CHANGE)]
    definition: Option<PathBuf>,
    /// Go back to the definition from before the last rebuild. The rows that arrived since are kept.
    #[arg(long, conflicts_with_all = conflicts_of("undo"), help_heading = CHANGE)]
    undo: bool,
    /// Succeed without a copy if the table has this definition already, and follow an equal rebuild that is running.
    #[arg(long, requires = "change", conflicts_with_all = conflicts_of("if_changed"), help_heading = CHANGE)]
    if_changed: bool,
    /// A column that the new table does not have. Repeatable.
    #[arg(long, value_name = "NAME", help_heading = CHANGE)]
    drop_column: Vec<String>,
    /// The value of a column of the new table, as SQL over the old row, such as 'user_id=uid'. Repeatable.
    #[arg(long, value_name = "COLUMN=SQL", value_parser = assignment, help_heading = CHANGE)]
    set: Vec<(String, String)>,
    /// Copy only the rows that match, such as "at >= '2026-01-01'". Needs --accept LostHistory, except in a backfill.
    #[arg(id = "where", long = "where", value_name = "SQL", value_parser = Text::new(), conflicts_with_all = conflicts_of("where"), help_heading = CHANGE)]
    filter: Option<String>,
    /// Partitions that a backfill keeps as they are, by their ids. A running backfill adds them to its list.
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = Text::new(), hide = true, help_heading = PACE)]
    keep_partitions: Vec<String>,
    // Only the commands of these names set the next three.
    #[arg(skip)]
    backfill: bool,
    #[arg(skip)]
    rebalance: bool,
    #[arg(skip)]
    replicate: bool,
    /// A risk that would otherwise block the rebuild. Repeat it, or separate risks with commas.
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = PossibleValuesParser::new(RebuildRisk::VARIANTS).try_map(|risk| serde_json::from_value::<RebuildRisk>(risk.into())), help_heading = PACE)]
    accept: Vec<RebuildRisk>,
    /// Let inserts in again and try later, if the switch has not begun this long after they were paused. Defaults to 10s.
    #[arg(long, value_name = "DURATION", value_parser = pause, help_heading = PACE)]
    max_pause: Option<i64>,
    /// Limit the uncompressed bytes that the copy, the scans and the comparison read on each shard, such as 100Mi. `none` removes the limit.
    #[arg(long, value_name = "BYTES", value_parser = rate, help_heading = PACE)]
    max_bytes_per_second: Option<u64>,
    /// Copy about this many rows at most with one statement.
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u32).range(1..), help_heading = PACE)]
    max_chunk_rows: Option<u32>,
    /// The threads of each statement of the copy, the scans and the comparison. Defaults to 4.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1024), help_heading = PACE)]
    max_threads: Option<u32>,
    /// Stay caught up, and switch only after --switch.
    #[arg(long, conflicts_with = "switch", help_heading = PACE)]
    manual: bool,
    /// Send no further statement until --resume.
    #[arg(long, conflicts_with = "resume", help_heading = CONTROL)]
    suspend: bool,
    /// Continue a suspended rebuild, and follow it.
    #[arg(long, help_heading = CONTROL)]
    resume: bool,
    /// Let a rebuild with --manual switch, and follow it.
    #[arg(long, help_heading = CONTROL)]
    switch: bool,
    /// End the rebuild, and drop its candidate unless the tables were switched.
    #[arg(long, conflicts_with_all = ["pace", "lift"], help_heading = CONTROL)]
    cancel: bool,
    /// Let inserts in again while no operator runs. Needs the PublicationCluster's Secret.
    #[arg(long, conflicts_with = "pace", help_heading = CONTROL)]
    lift: bool,
    /// End a rebuild whose Kubernetes cluster is lost, and free the table. A switch that has begun is finished and audited first. Needs the PublicationCluster's Secret.
    #[arg(long, conflicts_with_all = ["pace", "cancel", "lift"], help_heading = CONTROL)]
    abandon: bool,
    #[command(flatten)]
    checks: Checks,
    /// When a person must approve the switch.
    #[arg(long, value_name = "WHEN", value_parser = PossibleValuesParser::new(["None", "Required", "OnWarning"]).try_map(|when| serde_json::from_value::<ApprovalPolicy>(when.into())), requires = "change", conflicts_with = "control", help_heading = publish::CHECKS)]
    approval: Option<ApprovalPolicy>,
    /// Keep the old table this long, such as 7d. Defaults to the platform's default, or a day.
    #[arg(long, value_name = "DURATION", value_parser = duration, requires = "change", conflicts_with = "control", help_heading = publish::CHECKS)]
    retain: Option<Duration>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    access: Access,
}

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

fn assignment(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=').map(|(column, value)| (column.trim(), value.trim())) {
        None | Some(("", _) | (_, "")) => Err("write COLUMN=SQL, such as 'ended=ifNull(ended, 0)'"),
        Some((column, value)) => Ok((column.to_owned(), value.to_owned())),
    }
}

fn pause(text: &str) -> Result<i64, String> {
    let seconds = duration(text)?.as_secs().cast_signed();
    (1..=600).contains(&seconds).then_some(seconds).ok_or_else(|| "give 1s to 10m".to_owned())
}

/// 0 stands for no limit.
fn rate(text: &str) -> Result<u64, String> {
    if text == "none" { Ok(0) } else { publish::bytes(text) }
}
