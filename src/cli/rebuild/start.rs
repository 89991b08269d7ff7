//! A new rebuild: creates the candidate and a suspended TableRebuild, shows what the operator has found, and asks.

use super::cancel::{UUIDS_ANNOTATION, cancel};
use super::follow::{POLL, current, is_suspended, problem};
use super::spec;
use super::subject::Subject;
use crate::api::{Rebalance, TableRebuild, TableRebuildStatus};
use crate::cli::confirm;
use crate::cli::output::size;
use crate::cli::publish::{self, discard};
use crate::cli::submit::{DRY_RUN, Stop, labelled, note};
use crate::cli::target::{Table, Wanted, published, uuid};
use crate::loader::{Candidate, Redesign, Route, Session, Target, distributed_over};
use k8s_openapi::jiff::Timestamp;
use publication_protocol::identity::{CANDIDATE_INFIX, Names};
use serde_json::{Value, json};
use std::io::stderr;
use std::time::{Duration, Instant};

/// How long the operator may take to begin, and to finish its checks.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(120));

/// Returns the running rebuild. Whatever stops it earlier removes the object and the candidate.
pub(super) async fn start(subject: &Subject<'_>, checks: Vec<Value>) -> Result<TableRebuild, Stop> {
    let Subject { args, kube, table, .. } = subject;
    let command = subject.command();
    let session = &args.connection.session_for("the candidate is created")?;
    let random = format!("{:016x}", rand::random::<u64>());
    let name = format!("{}{CANDIDATE_INFIX}{}_{random}", table.target, Timestamp::now().strftime("%Y%m%d"));
    Names::of_either("cluster", &table.database, &table.target, &name)
        .map_err(|why| Stop::Refused(why.to_string()))?;
    let mut spec = spec::new(subject, &name);
    if args.rebalance {
        spec.rebalance = Some(kube.unless_interrupted(distributed(subject, session)).await?);
    }
    let object_name = labelled(&table.target, &format!("rebuild-{random:.8}"));
    let mut manifest = json!(TableRebuild::new(&object_name, spec));
    // The checks of a file stay as they are written, so that the API server refuses a misspelt field.
    if !checks.is_empty() {
        manifest["spec"]["checks"] = Value::Array(checks);
    }
    let text = args.definition.as_deref().map(|file| publish::read("--definition", file)).transpose()?;
    let (target, definition) = kube
        .unless_interrupted(async {
            kube.post::<TableRebuild>(&manifest, DRY_RUN).await?;
            design(subject, session, text.as_deref()).await
        })
        .await?;
    let candidate = Candidate::new(session, &target, &Route::Local, &name);
    let made = async {
        // A signal does not interrupt the CREATE, which could otherwise reach the servers after the DROP.
        candidate.create_as(&definition).await?;
        let new = kube.unless_interrupted(subject.read(session, &name)).await?;
        let difference = compare(subject, &target, &new)?;
        manifest["metadata"]["annotations"] =
            json!({UUIDS_ANNOTATION: Vec::from_iter(new.uuids()).join(",")});
        // Even if its answer is lost, a suspended rebuild does not use the candidate.
        let posted = kube.post::<TableRebuild>(&manifest, "").await.map_err(Stop::from);
        if let Err(Stop::Unknown(_)) = posted {
            note(&format!("If the TableRebuild was created, remove it with `{command} --cancel`."));
        }
        Ok::<_, Stop>((posted?, difference, new.has_ttl_from_a_dictionary()))
    };
    let (object, difference, reads_a_dictionary) = match made.await {
        Ok(made) => made,
        Err(stop) => {
            discard(&candidate).await;
            return Err(stop);
        }
    };
    if !difference.is_empty() {
        note(&format!("Rebuilding {} changes its definition:\n  {}", table.name(), difference.join("\n  ")));
    }
    if reads_a_dictionary {
        note("warning: the TTL reads a dictionary, so the rebuildUser needs the grant dictGet on it.");
    }
    if let Some(Rebalance { distributed, .. }) = &object.spec.rebalance {
        note(&format!("Each row of {} goes to the shard that {distributed} selects.", table.name()));
    }
    let agreed = async {
        note(&survey(&checked(subject, &object).await?, &object));
        consent(subject).await
    };
    if let Err(stop) = kube.unless_interrupted(agreed).await {
        if let Err(Stop::Refused(why) | Stop::Unknown(why)) = cancel(subject, &object).await {
            note(&format!("warning: {why}. Remove the suspended rebuild with `{command} --cancel`."));
        }
        return Err(stop);
    }
    let running = subject.patch(&object, &json!({"suspend": false})).await;
    running.inspect_err(|_| note(&format!("The rebuild may still be suspended: {command} --resume")))
}

/// Reads the target, and gives it with the definition of its candidate.
async fn design(
    subject: &Subject<'_>,
    session: &Session,
    definition: Option<&str>,
) -> Result<(Target, String), Stop> {
    let (args, shown) = (subject.args, subject.table.name());
    let target = subject.read(session, &subject.table.target).await?;
    if target.is_missing() {
        return Err(Stop::Refused(format!(
            "{shown} does not exist, or your user has no grant on it. If it is a materialized view, name its TO table instead"
        )));
    }
    if !target.lacking().is_empty() {
        let lacking = target.lacking().join(", ");
        return Err(Stop::Refused(format!(
            "{shown} is not on {lacking}, and a rebuild needs it on every replica"
        )));
    }
    let redesign = Redesign {
        order_by: args.order_by.as_deref(),
        partition_by: args.partition_by.as_deref(),
        engine: args.engine.as_deref(),
        definition,
        like: args.undo.then(|| replaced_table(subject)).transpose()?,
        dropped: &args.drop_column,
    };
    let sql = redesign.sql(session, &target).await?;
    Ok((target, sql))
}

/// Y-14: Finds the Distributed table that the command names, or else the only one over the target.
async fn distributed(subject: &Subject<'_>, session: &Session) -> Result<Rebalance, Stop> {
    let Subject { args, table, .. } = subject;
    let over = distributed_over(session, &table.database, &table.target).await?.into_iter();
    let all = Vec::from_iter(over.map(|(database, target)| Table { database, target, ..table.clone() }));
    let wanted = Wanted { name: &args.target, database: args.database.as_deref(), cluster: None };
    let named = Vec::from_iter(all.iter().filter(|it| wanted.matches(it)).cloned());
    match (named.as_slice(), all.as_slice()) {
        ([only], _) | (_, [only]) => Ok(Rebalance {
            distributed: only.target.clone(),
            database: (only.database != table.database).then(|| only.database.clone()),
        }),
        (_, []) => Err(Stop::Refused(format!(
            "--rebalance: no Distributed table is over {}. Create one with the sharding key that the rows are to follow",
            table.name()
        ))),
        _ => Err(Stop::Refused(format!(
            "--rebalance: several Distributed tables are over {}. Name one of them instead: {}",
            table.name(),
            Vec::from_iter(all.iter().map(Table::name)).join(", ")
        ))),
    }
}

/// Y-10: the table that the live one has replaced in a rebuild.
fn replaced_table<'a>(subject: &'a Subject<'_>) -> Result<&'a str, Stop> {
    let all = published(&subject.publications);
    let found = all.last().and_then(|(_, last)| {
        let (_, rebuild) =
            all.iter().rfind(|(it, its)| it.additions().rebuild.is_some() && uuid(its) == uuid(last))?;
        last.retained.iter().find(|kept| Some(&kept.operation_id) == rebuild.operation_id.as_ref())
    });
    found.map(|kept| kept.table.as_str()).ok_or_else(|| {
        Stop::Refused(format!(
            "--undo: no rebuild in namespace {} made the present {} and still retains its old table. Pass the old definition as --definition",
            subject.kube.namespace(),
            subject.table.name()
        ))
    })
}

/// How the candidate differs, unless it cannot be what was meant.
fn compare(subject: &Subject<'_>, old: &Target, new: &Target) -> Result<Vec<String>, Stop> {
    let (args, mut difference) = (subject.args, old.difference(new)?);
    difference.extend(args.set.iter().map(|(column, value)| format!("copied rows get {column} = {value}")));
    if difference.is_empty() && !args.backfill && !args.rebalance {
        let remedy = if args.undo {
            ". To undo a backfill or a rebalance, restore the view, the sharding key or the weights, and run it again"
        } else {
            ""
        };
        return Err(Stop::Refused(format!("{} has this definition already{remedy}", old.shown())));
    }
    let lost = old.columns_lost_in(new);
    // An EPHEMERAL column may pass its values on, which the operator judges.
    if let Some(column) =
        lost.iter().find(|lost| !new.has_column(lost) && !args.drop_column.iter().any(|it| it == *lost))
    {
        return Err(Stop::Refused(format!(
            "the new definition does not store the column {column:?}. If its values may be lost, name it with --drop-column. To rename it, also add --set NEW_NAME={column}"
        )));
    }
    if let Some(column) = args.drop_column.iter().find(|it| !lost.contains(&it.as_str())) {
        return Err(Stop::Refused(format!(
            "--drop-column: the new definition still has the column {column:?}"
        )));
    }
    if let Some((option, column)) = args.checks.columns().find(|(_, column)| !new.has_column(column)) {
        return Err(Stop::Refused(format!("{option}: the new definition has no column {column:?}")));
    }
    let mut back = new.columns_lost_in(old);
    back.retain(|column| args.set.iter().all(|(set, _)| set != column));
    if args.undo && !back.is_empty() {
        difference.push(format!(
            "These columns come back with defaults only, not their old values: {}",
            back.join(", ")
        ));
    }
    Ok(difference)
}

/// The status once the operator has found nothing against the rebuild.
async fn checked(subject: &Subject<'_>, object: &TableRebuild) -> Result<TableRebuildStatus, Stop> {
    let begun = Instant::now();
    loop {
        let now = subject
            .again(object)
            .await?
            .ok_or_else(|| Stop::Refused("the TableRebuild was deleted".to_owned()))?;
        match current(&now) {
            // Each of the two always has a warning. An operator that does not know them would only copy the table.
            Some(status)
                if is_suspended(status)
                    && status.warnings.is_empty()
                    && (subject.args.backfill || subject.args.rebalance) =>
            {
                return Err(Stop::Refused("the operator is too old for this option; upgrade it".to_owned()));
            }
            Some(status) if is_suspended(status) => return Ok(status.clone()),
            Some(status) if status.outcome.is_some() => {
                let writers: String =
                    status.writers.iter().map(|writer| format!("\nWriter: {writer}")).collect();
                return Err(Stop::Refused(format!(
                    "the operator refuses this rebuild: {}{writers}",
                    problem(status)
                )));
            }
            Some(status) if begun.elapsed() > PATIENCE.1 => {
                return Err(Stop::Unknown(format!(
                    "the operator could not check the rebuild: {}",
                    problem(status)
                )));
            }
            None if begun.elapsed() > PATIENCE.0 => {
                let why = "the operator is stopped, busy or too old, or may not watch TableRebuilds";
                return Err(Stop::Unknown(why.to_owned()));
            }
            _ => tokio::time::sleep(POLL).await,
        }
    }
}

fn survey(status: &TableRebuildStatus, object: &TableRebuild) -> String {
    let (rows, bytes) = (status.rows_left.unwrap_or(0), size(status.bytes_left.unwrap_or(0)));
    let writers = if status.writers.is_empty() { "none".to_owned() } else { status.writers.join("\n  ") };
    let warnings: String = status.warnings.iter().map(|it| ["warning: ", it, ".\n"].concat()).collect();
    format!(
        "{warnings}To copy: {rows} rows, {bytes} uncompressed.\nWriters of the last hour:\n  {writers}\n\
         Inserts are paused for the switch. If it has not begun after {} s, they are let in again.",
        object.spec.max_pause_seconds.unwrap_or(10)
    )
}

async fn consent(subject: &Subject<'_>) -> Result<(), Stop> {
    if subject.args.yes {
        return Ok(());
    }
    let (question, instead) = ("Type yes to start the rebuild: ", "Pass --yes to start the rebuild");
    let consent = confirm::yes(stderr(), subject.args.output, question, instead).await;
    consent.map_err(|why| Stop::Refused(format!("{why}. Nothing was rebuilt")))
}
