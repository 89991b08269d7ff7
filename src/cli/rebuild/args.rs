//! The command lines of `rebuild`, `backfill`, `rebalance` and `replicate`. The last three become the [`Args`] of the first.

use crate::api::{ApprovalPolicy, ClusterRef, RebuildRisk};
use crate::cli::access::Access;
use crate::cli::login::Connection;
use crate::cli::output::Format;
use crate::cli::publish::{self, Checks};
use crate::cli::risks;
use crate::cli::shared::{SharedOptions, duration};
use clap::builder::{NonEmptyStringValueParser as Text, PossibleValuesParser, TypedValueParser};
use clap::{ArgGroup, ValueHint};
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::time::Duration;
use strum::VariantNames;

const CHANGE: &str = "The new definition";
const QUERY: &str = "The new query";
const PACE: &str = "For a new or a running rebuild";
const CONTROL: &str = "For a running rebuild";

#[derive(Debug, clap::Args)]
#[command(
    mut_arg("dry_run", |arg| arg.requires("change")),
    mut_arg("approval", |arg| arg.requires("change")),
    mut_arg("retain", |arg| arg.requires("change"))
)]
pub(in crate::cli) struct Args {
    #[command(flatten)]
    pub(super) definition: Definition,
    /// Go back to the definition, and to the views' queries, from before the last rebuild. The rows that arrived since are kept.
    #[arg(long, conflicts_with_all = ["order_by", "partition_by", "engine", "definition", "where", "to_table"], group = "change", help_heading = CHANGE)]
    pub(super) undo: bool,
    /// The value of a column of the new table, as SQL over the old row, such as 'user_id=uid'. Repeatable.
    #[arg(long, value_name = "COLUMN=SQL", value_parser = assignment, group = "change", help_heading = CHANGE)]
    pub(super) set: Vec<(String, String)>,
    /// Copy only the rows that match, such as "at >= '2026-01-01'". Needs --accept LostHistory.
    #[arg(id = "where", long = "where", value_name = "SQL", value_parser = Text::new(), group = "change", help_heading = CHANGE)]
    pub(super) filter: Option<String>,
    /// Succeed without a copy if the table has this definition already, and follow an equal rebuild that is running.
    #[arg(long, requires = "change", conflicts_with_all = ["set", "undo"], help_heading = CHANGE)]
    pub(super) if_changed: bool,
    #[command(flatten)]
    pub(super) common: Common,
    /// For a running backfill: more partitions that it keeps as they are, by their ids.
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = Text::new(), group = "pace", help_heading = CONTROL)]
    pub(super) keep_partitions: Vec<String>,
    /// A command for a whole database has shown the preview already.
    #[arg(skip)]
    pub(super) is_previewed: bool,
    // Only `backfill`, `rebalance` and `replicate` set the rest.
    #[arg(skip)]
    pub(super) skip: Vec<String>,
    #[arg(skip)]
    pub(super) query: NewQuery,
    #[arg(skip)]
    pub(super) backfill: bool,
    #[arg(skip)]
    pub(super) rebalance: bool,
    #[arg(skip)]
    pub(super) replicate: bool,
}

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct Backfill {
    /// Partitions that stay as they are, by their ids. A running backfill adds them to its list.
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = Text::new(), group = "pace")]
    keep_partitions: Vec<String>,
    /// Read only the rows of the sources that match, such as "at >= '2026-01-01'".
    #[arg(id = "where", long = "where", value_name = "SQL", value_parser = Text::new(), group = "change")]
    filter: Option<String>,
    #[command(flatten)]
    query: NewQuery,
    /// Succeed without a copy if the view has this query and the table this definition, and follow an equal backfill that is running.
    #[arg(long, requires = "new_query", help_heading = QUERY)]
    if_changed: bool,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    definition: Definition,
}

#[derive(Debug, Default, clap::Args)]
#[group(skip)]
#[command(group = ArgGroup::new("new_query").args(["sql", "query_file"]).conflicts_with("where"))]
pub(in crate::cli) struct NewQuery {
    /// The view's new SELECT, over the same source. The table is computed with it, and the view gets it at the switch.
    #[arg(id = "sql", long = "query", value_name = "SQL", value_parser = Text::new(), group = "change", help_heading = QUERY)]
    pub(super) sql: Option<String>,
    /// A file with that SELECT; `-` reads standard input.
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, group = "change", help_heading = QUERY)]
    pub(super) query_file: Option<PathBuf>,
    /// The view that gets it, if several write to the table.
    #[arg(long, value_name = "NAME", value_parser = Text::new(), requires = "new_query", help_heading = QUERY)]
    pub(super) view: Option<String>,
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("target", |arg| arg.value_name("DATABASE[.TABLE]").help(
    "The table, or a database for all its tables. Write 'DATABASE.*' if a table has the same name. A Distributed table stands for its local table"
)))]
pub(in crate::cli) struct Rebalance {
    #[command(flatten)]
    common: Common,
    /// For a database: a table that stays where it is. Repeat it, or separate tables with commas.
    #[arg(long, value_name = "TABLE", value_delimiter = ',', value_parser = Text::new())]
    skip: Vec<String>,
    #[command(flatten)]
    definition: Definition,
    /// The value of a column of the new table, as SQL over the old row, such as 'user_id=uid'. Repeatable.
    #[arg(long, value_name = "COLUMN=SQL", value_parser = assignment, group = "change", help_heading = CHANGE)]
    set: Vec<(String, String)>,
}

#[derive(Debug, clap::Args)]
#[command(mut_arg("target", |arg| arg.value_name("DATABASE[.TABLE]").help(
    "The table, or a database for all its plain tables. Listing those needs a ClickHouse login"
)))]
pub(in crate::cli) struct Replicate {
    #[command(flatten)]
    common: Common,
}

#[derive(Debug, Default, clap::Args)]
#[group(skip)]
pub(in crate::cli) struct Definition {
    /// The new sorting key, such as '(user_id, at)'.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), group = "change", help_heading = CHANGE)]
    pub(super) order_by: Option<String>,
    /// The new partition key, such as 'toYYYYMM(at)'. 'tuple()' stands for none.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), group = "change", help_heading = CHANGE)]
    pub(super) partition_by: Option<String>,
    /// The new engine, such as 'ReplacingMergeTree(version)'. It is replicated if the table is, or if its name says so.
    #[arg(long, value_name = "SQL", value_parser = Text::new(), group = "change", help_heading = CHANGE)]
    pub(super) engine: Option<String>,
    /// A file with the whole new CREATE TABLE, also as a goose or dbmate migration; `-` reads standard input. The new table gets its own name and Keeper path.
    #[arg(id = "definition", long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with_all = ["order_by", "partition_by", "engine"], group = "change", help_heading = CHANGE)]
    pub(super) file: Option<PathBuf>,
    /// A column that the new table does not have. Repeatable.
    #[arg(long, value_name = "NAME", group = "change", help_heading = CHANGE)]
    pub(super) drop_column: Vec<String>,
}

// All four commands have these.
#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(
    group = ArgGroup::new("change").multiple(true),
    group = ArgGroup::new("control").multiple(true).args(["suspend", "resume", "switch", "cancel", "lift", "abandon"]).conflicts_with("change"),
    group = ArgGroup::new("pace").multiple(true).args(["accept", "max_pause", "max_bytes_per_second", "max_chunk_rows", "max_threads", "manual", "suspend", "resume", "switch"]),
)]
pub(in crate::cli) struct Common {
    /// The table. With a ClickHouse login, a unique name is enough, and a Distributed table stands for its local table.
    #[arg(value_name = "DATABASE.TABLE")]
    pub(super) target: String,
    /// Database of the table. Needed only if either name has a dot.
    #[arg(long, value_name = "NAME")]
    pub(super) database: Option<String>,
    /// For a materialized view without TO: the name of a new table that first gets its rows, and becomes its TO table.
    #[arg(long, value_name = "NAME", value_parser = Text::new(), group = "change")]
    pub(super) to_table: Option<String>,
    #[arg(cluster_option())]
    pub(super) cluster: Option<ClusterRef>,
    #[arg(namespace_option())]
    pub(super) namespace: Option<String>,
    /// Output format. json and yaml never prompt, so a new rebuild needs --yes.
    #[arg(output_option())]
    pub(super) output: Format,
    #[arg(yes_option())]
    pub(super) yes: bool,
    /// Show the preview or the refusal, and leave nothing behind. Exits with 0 if the rebuild could start.
    #[arg(dry_run_option(), conflicts_with = "control")]
    pub(super) dry_run: bool,
    /// Exit once the rebuild runs, instead of following it.
    #[arg(long, conflicts_with_all = ["timeout", "cancel", "lift", "abandon"])]
    pub(super) no_wait: bool,
    #[arg(timeout_option(), value_parser = duration)]
    pub(super) timeout: Option<Duration>,
    /// A risk that would otherwise block the rebuild. Repeat it, or separate risks with commas.
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = risks::parser(RebuildRisk::VARIANTS).try_map(|risk| serde_json::from_value::<RebuildRisk>(risk.into())), help_heading = PACE)]
    pub(super) accept: Vec<RebuildRisk>,
    /// Let inserts in again and try later, if the switch has not begun this long after they were paused. Defaults to 10s.
    #[arg(long, value_name = "DURATION", value_parser = pause, help_heading = PACE)]
    pub(super) max_pause: Option<i64>,
    /// Limit the uncompressed bytes that the copy, the scans and the comparison read on each shard, such as 100Mi. `none` removes the limit.
    #[arg(long, value_name = "BYTES", value_parser = rate, help_heading = PACE)]
    pub(super) max_bytes_per_second: Option<u64>,
    /// Copy about this many rows at most with one statement.
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u32).range(1..), help_heading = PACE)]
    pub(super) max_chunk_rows: Option<u32>,
    /// The threads of each statement of the copy, the scans and the comparison. Defaults to 4.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1024), help_heading = PACE)]
    pub(super) max_threads: Option<u32>,
    /// Stay caught up, and switch only after --switch.
    #[arg(long, conflicts_with = "switch", help_heading = PACE)]
    pub(super) manual: bool,
    /// Send no further statement until --resume.
    #[arg(long, conflicts_with = "resume", help_heading = CONTROL)]
    pub(super) suspend: bool,
    /// Continue a suspended rebuild, and follow it.
    #[arg(long, help_heading = CONTROL)]
    pub(super) resume: bool,
    /// Let a rebuild with --manual switch, and follow it.
    #[arg(long, help_heading = CONTROL)]
    pub(super) switch: bool,
    /// End the rebuild, and drop its candidate unless the tables were switched.
    #[arg(long, conflicts_with_all = ["pace", "lift"], help_heading = CONTROL)]
    pub(super) cancel: bool,
    /// Let inserts in again while no operator runs. Needs the PublicationCluster's Secret.
    #[arg(long, conflicts_with = "pace", help_heading = CONTROL)]
    pub(super) lift: bool,
    /// End a rebuild whose Kubernetes cluster is lost, and free the table. A switch that has begun is finished and audited first. Needs the PublicationCluster's Secret.
    #[arg(long, conflicts_with_all = ["pace", "cancel", "lift"], help_heading = CONTROL)]
    pub(super) abandon: bool,
    #[command(flatten)]
    pub(super) checks: Checks,
    /// When a person must approve the switch.
    #[arg(long, value_name = "WHEN", value_parser = PossibleValuesParser::new(["None", "Required", "OnWarning"]).try_map(|when| serde_json::from_value::<ApprovalPolicy>(when.into())), conflicts_with = "control", help_heading = publish::CHECKS)]
    pub(super) approval: Option<ApprovalPolicy>,
    /// Keep the old table this long, such as 7d. Defaults to the platform's default, or a day.
    #[arg(long, value_name = "DURATION", value_parser = duration, conflicts_with = "control", help_heading = publish::CHECKS)]
    pub(super) retain: Option<Duration>,
    #[command(flatten)]
    pub(super) connection: Connection,
    #[command(flatten)]
    pub(super) access: Access,
}

impl Deref for Args {
    type Target = Common;

    fn deref(&self) -> &Common {
        &self.common
    }
}

impl DerefMut for Args {
    fn deref_mut(&mut self) -> &mut Common {
        &mut self.common
    }
}

impl From<Replicate> for Args {
    fn from(Replicate { common }: Replicate) -> Self {
        Self::without_change(common)
    }
}

impl From<Backfill> for Args {
    fn from(Backfill { keep_partitions, filter, query, if_changed, common, definition }: Backfill) -> Self {
        Self { keep_partitions, filter, query, if_changed, definition, ..Self::without_change(common) }
    }
}

impl From<Rebalance> for Args {
    fn from(Rebalance { common, skip, definition, set }: Rebalance) -> Self {
        Self { definition, set, skip, ..Self::without_change(common) }
    }
}

impl Args {
    fn without_change(common: Common) -> Self {
        Self {
            common,
            definition: Definition::default(),
            undo: false,
            set: Vec::new(),
            filter: None,
            if_changed: false,
            keep_partitions: Vec::new(),
            is_previewed: false,
            skip: Vec::new(),
            query: NewQuery::default(),
            backfill: false,
            rebalance: false,
            replicate: false,
        }
    }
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
