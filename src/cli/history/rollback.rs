//! `rollback TARGET`: creates the ClusterPublication that restores a retained table, and follows it.

use super::unreachable::Verdicts;
use super::{Which, gather};
use crate::api::{ClusterPublication, PublicationRisk, Restore, Retain};
use crate::author::Session;
use crate::cli::display::watch::{Followed, Shown};
use crate::cli::exit::{self, BLOCKED, REFUSED};
use crate::cli::failure::Stop;
use crate::cli::login::Connection;
use crate::cli::named;
use crate::cli::output::note;
use crate::cli::printed::no_way_back;
use crate::cli::printed::shell_word;
use crate::cli::publish::{Place, adjust};
use crate::cli::risks;
use crate::cli::shared::{SharedOptions, duration};
use crate::cli::submit::{Options, Rows, Spec, Submission};
use crate::cli::target::Table;
use crate::loader::{Adjustment, Reversal, Target};
use clap::Args as ClapArgs;
use clap::builder::{NonEmptyStringValueParser, TypedValueParser};
use kube::ResourceExt;
use kube::api::{DeleteParams, Preconditions};
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX};
use publication_protocol::types::rule::Rule;
use publication_protocol::types::text::amount;
use std::process::ExitCode;
use std::time::Duration;

#[derive(Debug, ClapArgs)]
pub(in crate::cli) struct Args {
    #[command(flatten)]
    pub(super) which: Which,
    /// Restore the table that this operation replaced: an id from `history`, or its beginning. Defaults to the last publication.
    #[arg(long, value_name = "OPERATION", value_parser = operation)]
    pub(super) to: Option<String>,
    /// How long the table that the rollback replaces is kept, such as 7d. Defaults to the platform's default, or a day.
    #[arg(long, value_name = "DURATION", value_parser = retention)]
    pub(super) retain: Option<Duration>,
    /// Restore the table on the replicas that respond, and exit with 0 once they serve it. Needs the verdict role.
    #[arg(long)]
    allow_unreachable: bool,
    /// Restore the table although it lacks the rows that were written since it was replaced.
    #[arg(long)]
    pub(super) hide_new_rows: bool,
    /// A risk that would otherwise block the rollback.
    #[arg(long, value_name = "RISK", value_delimiter = ',', value_parser = risks::parser(&["StaleViews", "LostHistory", "RecomputedValues", "OtherBatches", "Deduplication"]).try_map(|risk| risk.parse::<PublicationRisk>()))]
    pub(super) accept: Vec<PublicationRisk>,
    /// Restore the table although it has no rows, for example because its TTL has deleted them.
    #[arg(long)]
    pub(super) allow_empty: bool,
    /// Give the target's Distributed tables the columns of the restored table, under your ClickHouse login.
    #[arg(long, conflicts_with = "allow_unreachable")]
    pub(super) evolve: bool,
    /// Show the rows that would be replaced, and restore nothing.
    #[arg(dry_run_option(), conflicts_with = "allow_unreachable")]
    pub(super) dry_run: bool,
    /// Id of this run. A repeat with the same id resumes its rollback instead of undoing it.
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub(super) invocation_id: Option<String>,
    /// Fail the rollback if the operator has not swapped the tables this long after it was created.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    deadline: Option<Duration>,
    #[arg(timeout_option(), value_parser = duration)]
    timeout: Option<Duration>,
    #[arg(verbose_option())]
    verbose: bool,
    #[command(flatten)]
    connection: Connection,
}

fn operation(text: &str) -> Result<String, String> {
    let hex = text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
    if hex && (1..=64).contains(&text.len()) {
        return Ok(text.to_owned());
    }
    Err("an operation id has up to 64 lower-case hex digits; see the REPLACED BY column of history"
        .to_owned())
}

pub(in crate::cli) fn main(args: &Args) -> ExitCode {
    exit::run(async {
        let which = &args.which;
        if let Some(set) = named::set_name(&which.target).filter(|_| which.database.is_none()) {
            if args.allow_unreachable {
                let why = "the rollback of a set needs every replica; bring the replica back, or remove it (docs/operations/replicas.md)";
                return Err(Stop::Refused(why.to_owned()));
            }
            return super::set::rollback(args, set).await;
        }
        let history = gather::history(which).await?;
        let table = &history.table;
        let options = args.options();
        let cluster_ref = Some(table.cluster_ref());
        let spec = Spec { cluster_ref, retain: args.retain.map(Retain::of), ..rollback_of(table) };
        let asked = ["rollback", args.to.as_deref().unwrap_or_default()];
        let submission = Submission::new(&options, spec, &asked).await?;
        let verdicts = match args.allow_unreachable {
            true => Some(Verdicts::new(&submission, table).await?),
            false => None,
        };
        let object = if let Some(earlier) = submission.earlier().await? {
            if args.evolve {
                return resume_with_distributed_tables(args, &submission, table, &earlier).await;
            }
            earlier
        } else {
            let (operation, restored) = history.restorable(args.to.as_deref()).map_err(Stop::Refused)?;
            let partitions = history.partitions_of(&operation).map_err(Stop::Refused)?;
            if let Some(old) = history.before_a_rebuild(&operation) {
                let hidden = submission
                    .unless_interrupted(async { Ok(hidden(args, &submission, table, old).await) })
                    .await?;
                if !args.hide_new_rows {
                    let advice = submission.unless_interrupted(how_to_keep(&submission, table, old)).await?;
                    return Err(Stop::Refused(format!(
                        "{hidden}.\n{advice}. To roll back without them, pass --hide-new-rows"
                    )));
                }
                note(&format!("warning: {hidden}."));
            }
            note(&format!("{} {} back to {restored}.", args.verb(), table.name()));
            let mut spec = restore(submission.spec.clone(), &operation, partitions);
            spec.discard_writes |= args.hide_new_rows;
            // No backfill can run without a replica, so the status only names those that must follow (N-10).
            spec.accept =
                if args.allow_unreachable { vec![PublicationRisk::StaleViews] } else { args.accept.clone() };
            args.expect_rows(&mut spec);
            if args.evolve {
                let unknown = || {
                    Stop::Refused("--evolve: the history does not list that table. Pass --live".to_owned())
                };
                let old = history.replaced_by(&operation).ok_or_else(unknown)?;
                return with_distributed_tables(args, &submission, table, old, &spec).await;
            }
            if args.dry_run {
                return submission.dry_run(&spec, &[]).await;
            }
            submission.create(&spec, &[]).await?
        };
        match verdicts {
            Some(verdicts) => verdicts.follow(&object).await,
            None => follow(&submission, &object).await,
        }
    })
}

/// Follows a rollback, and deletes one whose rollups need a risk. No edit can add that, and it must not run at some later time (N-10, Z-4).
pub(super) async fn follow<K: Followed>(submission: &Submission<'_, K>, object: &K) -> Result<u8, Stop> {
    let code = submission.show(object).await?;
    if code != BLOCKED {
        return Ok(code);
    }
    let (api, name) = (submission.api::<K>(), object.name_any());
    let blocked = api.get(&name).await?;
    let tables = blocked.publications().into_iter().filter_map(|table| table.status?.error?.rule);
    let mut rules = tables.chain(blocked.shown().whole().error.clone().and_then(|error| error.rule));
    if !rules.any(|rule| [Rule::N10.id(), Rule::Z4.id()].contains(&rule.as_str())) {
        return Ok(submission.leave(code));
    }
    let unchanged = Preconditions { resource_version: blocked.resource_version(), uid: None };
    api.delete(&name, &DeleteParams::default().preconditions(unchanged)).await?;
    Err(Stop::Refused(format!(
        "{name} was deleted, so nothing is rolled back. Repeat the command with --accept and the risk that the message names, or with --accept StaleViews"
    )))
}

/// The rollback to `old`, between the statements that keep the Distributed tables in step.
async fn with_distributed_tables(
    args: &Args,
    submission: &Submission<'_>,
    table: &Table,
    old: &str,
    spec: &Spec,
) -> Result<u8, Stop> {
    let session = args.connection.session_for("--evolve alters tables")?;
    let live = read(args, submission, &session, table, &table.target).await?;
    let Reversal { before, if_restored, if_refused } = Reversal::of(&session, &live, old).await?;
    if args.dry_run {
        return submission.dry_run(spec, &before).await;
    }
    submission.ask_before_alter(spec, &before).await?;
    adjust(&session, &live, &before).await?;
    let ended = async { follow(submission, &submission.create(spec, &[]).await?).await }.await;
    match ended {
        Ok(0) => adjust(&session, &live, &if_restored).await?,
        Ok(REFUSED) if submission.is_published().await => adjust(&session, &live, &if_restored).await?,
        Ok(REFUSED) | Err(Stop::Refused(_)) => adjust(&session, &live, &if_refused).await?,
        _ => if_restored
            .iter()
            .for_each(|it| note(&format!("When the rollback has succeeded, run {}", it.sql))),
    }
    ended
}

/// The earlier run may have ended before the rollback, so the Distributed tables may lack columns of the table that is live now.
async fn resume_with_distributed_tables(
    args: &Args,
    submission: &Submission<'_>,
    table: &Table,
    earlier: &ClusterPublication,
) -> Result<u8, Stop> {
    let session = args.connection.session_for("--evolve alters tables")?;
    let code = submission.follow(earlier).await?;
    if matches!(code, 0 | REFUSED) {
        let live = read(args, submission, &session, table, &table.target).await?;
        adjust(&session, &live, &Adjustment::new_columns(&session, &live).await?).await?;
    }
    Ok(code)
}

/// Reads the table with this name in the target's database.
async fn read(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
    table: &Table,
    name: &str,
) -> Result<Target, Stop> {
    let (client, namespace) = (submission.client(), submission.namespace());
    let place = Place { client, namespace, cluster: &table.cluster_ref(), database: &table.database };
    place.read(&args.connection, session, name).await
}

/// Y-10: what restoring the table from before a rebuild would hide.
async fn hidden(args: &Args, submission: &Submission<'_>, table: &Table, old: &str) -> String {
    let counted = async {
        let session = args.connection.session_for("they are counted")?;
        let live = read(args, submission, &session, table, &table.target).await?;
        let kept = read(args, submission, &session, table, old).await?;
        if live.is_missing() || kept.is_missing() {
            return Err(Stop::Refused("your user does not see both tables".to_owned()));
        }
        Ok((live.rows(), kept.rows()))
    };
    let count = match counted.await {
        Ok((live, kept)) if live >= kept => {
            format!("about {} ({live} now, {kept} in {old})", amount(live - kept, "row"))
        }
        Ok((live, kept)) => {
            format!("their number is unknown, because rows were also removed ({live} now, {kept} in {old})")
        }
        Err(Stop::Refused(why) | Stop::Unknown(why)) => format!("their number is unknown ({why})"),
    };
    format!("{} was rebuilt, and a rollback hides the rows that were inserted since: {count}", table.name())
}

/// Says how to go back with the new rows, which depends on the kind of rebuild that has replaced `old`.
async fn how_to_keep(submission: &Submission<'_>, table: &Table, old: &str) -> Result<String, Stop> {
    let rebuilds = named::rebuilds(submission.client(), Some(submission.namespace())).await?;
    let rebuild = rebuilds
        .iter()
        .find(|it| it.status.iter().any(|status| status.retained_table.as_deref() == Some(old)));
    if rebuild.iter().flat_map(|it| &it.status).any(|it| !it.copies.is_empty()) {
        return Err(Stop::Refused(no_way_back(&table.name())));
    }
    let which = format!("{} -n {}", shell_word(&table.name()), submission.namespace());
    let undo = format!("run `publication-operator rebuild {which} --undo`");
    Ok(match rebuild.map(|it| &it.spec) {
        Some(spec) if spec.changes_views() => {
            let why = "a rollback has no pause in which to give the views their old queries";
            return Err(Stop::Refused(format!(
                "{} got new queries, and {why}. To go back, {undo}",
                table.name()
            )));
        }
        Some(spec) if spec.backfill.is_some() => {
            format!("To keep them, restore the views, and run `publication-operator backfill {which}`")
        }
        Some(spec) if spec.rebalance.is_some() => format!(
            "To keep them, restore the sharding key or the weights, and run `publication-operator rebalance {which} --accept MixedReads`"
        ),
        Some(_) => format!("To keep them, {undo}"),
        None => format!("To keep them and take back only a change of the definition, {undo}"),
    })
}

impl Args {
    pub(super) fn verb(&self) -> &'static str {
        if self.dry_run { "It would roll" } else { "Rolling" }
    }

    /// A whole table must have a row. Old partitions may be empty, because a publication can add new ones.
    pub(super) fn expect_rows(&self, spec: &mut Spec) {
        if !self.allow_empty && spec.partitions.is_empty() {
            spec.rows = Some(Rows { min: Some(1), ..Rows::ANY });
        }
    }

    pub(super) fn options(&self) -> Options {
        Options {
            namespace: self.which.namespace.clone(),
            output: self.which.output,
            invocation_id: self.invocation_id.clone(),
            verbose: self.verbose,
            dry_run: self.dry_run,
            name: None,
            deadline: self.deadline,
            timeout: self.timeout,
            access: self.which.access.clone(),
        }
    }
}

/// [`Args::expect_rows`] narrows its `rows`.
pub(super) fn rollback_of(table: &Table) -> Spec {
    let Table { database, target, .. } = table.clone();
    Spec { database: Some(database), target: Some(target), rows: Some(Rows::ANY), ..Spec::default() }
}

/// Names what is restored. The candidate's name is shorter than a retired name, so it fits wherever that does.
pub(super) fn restore(mut spec: Spec, operation: &str, partitions: &[String]) -> Spec {
    let infix = if partitions.is_empty() { CANDIDATE_INFIX } else { PARTITION_INFIX };
    spec.candidate = spec
        .target
        .as_ref()
        .map(|target| format!("{target}{infix}back_{:012x}", rand::random::<u64>() >> 16));
    spec.restore = Some(Restore { operation_id: operation.to_owned() });
    spec.partitions = partitions.to_vec();
    spec
}

fn retention(text: &str) -> Result<Duration, String> {
    let kept = duration(text)?;
    if kept.as_secs() == 0 {
        return Err("a rollback keeps the table that it replaces, so give at least 1s".to_owned());
    }
    Ok(kept)
}
