//! With a ClickHouse login, the command creates the candidate itself, and names it in the TableRebuild.

use super::cancel::UUIDS_ANNOTATION;
use super::follow::in_lines;
use super::subject::Subject;
use crate::api::{Rebalance, RebuildDefinition, RetainedStatus, TableRebuild};
use crate::author::Session;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::printed::no_way_back;
use crate::cli::submit::DRY_RUN;
use crate::cli::target::{Table, Wanted, published, uuid};
use crate::cluster_access::rebuild::redesign;
use crate::loader::{Candidate, Route, Target, distributed_tables, routings};
use k8s_openapi::jiff::Timestamp;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::types::identity::{CANDIDATE_INFIX, Names};
use serde_json::{Value, json};

/// Creates the candidate and then the object. It leaves neither if it fails, or if the table has this definition already.
pub(super) async fn create(
    subject: &Subject<'_>,
    mut manifest: Value,
    definition: RebuildDefinition,
) -> Result<Option<TableRebuild>, Stop> {
    let Subject { args, kube, table, .. } = subject;
    let session = &args.connection.session_for("the candidate is created")?;
    let today = Timestamp::now().strftime("%Y%m%d");
    let name = format!("{}{CANDIDATE_INFIX}{today}_{:016x}", table.target, rand::random::<u64>());
    Names::of_either("cluster", &table.database, &table.target, &name)
        .map_err(|why| Stop::Refused(why.to_string()))?;
    manifest["spec"]["candidate"] = json!(name);
    if args.rebalance {
        manifest["spec"]["rebalance"] = json!(kube.unless_interrupted(distributed(subject, session)).await?);
    }
    let undoes_queries = args.undo && replaced(subject)?.views_changed;
    if undoes_queries {
        manifest["spec"]["backfill"] = json!({"undo": true});
    }
    let (target, definition) = kube
        .unless_interrupted(async {
            kube.post::<TableRebuild>(&manifest, DRY_RUN).await?;
            design(subject, session, definition).await
        })
        .await?;
    let candidate = Candidate::new(session, &target, &Route::Local, &name);
    let made = async {
        // A signal does not interrupt the CREATE, which could otherwise reach the servers after the DROP.
        candidate.create_as(&definition, args.undo).await?;
        let new = kube.unless_interrupted(subject.read(session, &name)).await?;
        if undoes_queries {
            // The views compute every column again.
            manifest["spec"]["dropColumns"] = json!(target.columns_lost_in(&new));
            let queries = "the views get the queries that they had before".to_owned();
            show_changes(subject, &[target.difference(&new)?, vec![queries]].concat());
        } else if args.keeps_values()
            && target.is_already(session, &new, &args.definition.drop_column).await?
        {
            if args.undo {
                not_undone(subject, &new)?.iter().for_each(|line| note(&format!("{line}.")));
            }
            return Ok(None);
        } else {
            show_changes(subject, &compare(subject, &target, &new)?);
        }
        if new.has_ttl_from_a_dictionary() {
            note("warning: the TTL reads a dictionary, so the rebuildUser needs the grant dictGet on it.");
        }
        manifest["metadata"]["annotations"][UUIDS_ANNOTATION] = json!(Vec::from_iter(new.uuids()).join(","));
        // Even if its answer is lost, a suspended rebuild does not use the candidate.
        post(subject, &manifest).await.map(Some)
    }
    .await;
    if !matches!(made, Ok(Some(_)))
        && let Err(Stop::Refused(why) | Stop::Unknown(why)) = candidate.discard().await.map_err(Stop::from)
    {
        note(&format!("warning: {why}. Drop {} yourself if it remains.", candidate.shown()));
    }
    made
}

pub(super) async fn post(subject: &Subject<'_>, manifest: &Value) -> Result<TableRebuild, Stop> {
    let posted = subject.kube.post(manifest, "").await.map_err(Stop::from);
    if let Err(Stop::Unknown(_)) = posted {
        note(&format!("If the TableRebuild was created, remove it with `{} --cancel`.", subject.command()));
    }
    posted
}

pub(super) fn show_changes(subject: &Subject<'_>, changes: &[String]) {
    let values = subject.args.set.iter().map(|(column, value)| format!("copied rows get {column} = {value}"));
    let lines = Vec::from_iter(changes.iter().cloned().chain(values));
    if !lines.is_empty() {
        note(&format!(
            "Rebuilding {} changes its definition:\n  {}",
            subject.table.name(),
            lines.join("\n  ")
        ));
    }
}

/// Reads the target, and gives it with the definition of its candidate.
async fn design(
    subject: &Subject<'_>,
    session: &Session,
    definition: RebuildDefinition,
) -> Result<(Target, String), Stop> {
    let (args, shown) = (subject.args, subject.table.name());
    let target = subject.read(session, &subject.table.target).await?;
    if target.is_missing() {
        let missing = format!("{shown} does not exist, or your user has no grant on it");
        return Err(Stop::Refused(target.name_instead(session).await?.map_or(missing, |it| in_lines(&it))));
    }
    if !target.lacking().is_empty() {
        let lacking = target.lacking().join(", ");
        return Err(Stop::Refused(format!(
            "{shown} is not on {lacking}, and a rebuild needs it on every replica. `doctor --print-fix` prints what a new server lacks"
        )));
    }
    // With --if-changed, an earlier run may have dropped the columns, and may have failed after its switch.
    if args.if_changed {
        target.check_audits(session).await?;
    } else {
        check_dropped(subject, &target)?;
    }
    let sql = if args.undo {
        target.redesigned_like(session, &replaced(subject)?.table).await?
    } else {
        target.redesigned(session, &redesign(definition), &args.definition.drop_column).await?
    };
    Ok((target, sql))
}

fn check_dropped(subject: &Subject<'_>, target: &Target) -> Result<(), Stop> {
    subject.args.definition.drop_column.iter().find(|name| !target.has_column(name)).map_or(Ok(()), |name| {
        Err(Stop::Refused(format!("--drop-column: {} has no column {}", target.shown(), identifier(name))))
    })
}

/// Y-14: Finds the Distributed table that the command names, or else one with the target's only sharding key. If there is no key, the
/// operator decides whether the table can move.
pub(super) async fn distributed(subject: &Subject<'_>, session: &Session) -> Result<Rebalance, Stop> {
    let Subject { args, table, .. } = subject;
    let target = TableName { database: table.database.clone(), table: table.target.clone() };
    let in_cluster = |name: TableName| Table { database: name.database, target: name.table, ..table.clone() };
    let wanted = Wanted { name: &args.target, database: args.database.as_deref(), cluster: None };
    let listed = distributed_tables(session).await?;
    let over = listed.iter().filter(|it| it.destination().as_ref() == Some(&target));
    let mut found = Vec::from_iter(over.map(|it| in_cluster(it.full_name())).filter(|it| wanted.matches(it)));
    if found.len() != 1 {
        found = routings(&listed, &target).into_iter().map(|it| in_cluster(it.name)).collect();
    }
    if found.len() > 1 {
        return Err(Stop::Refused(format!(
            "Distributed tables with different sharding keys are over {}. Name one of them instead: {}",
            table.name(),
            Vec::from_iter(found.iter().map(Table::name)).join(", ")
        )));
    }
    let (database, distributed) = found.pop().map(|it| (it.database, it.target)).unzip();
    Ok(Rebalance { distributed, database: database.filter(|it| *it != table.database) })
}

/// Y-10: the table that the live one has replaced in a rebuild.
fn replaced<'a>(subject: &'a Subject<'_>) -> Result<&'a RetainedStatus, Stop> {
    let all = published(&subject.publications);
    let found = all.last().and_then(|(_, last)| {
        let (_, rebuild) =
            all.iter().rfind(|(it, its)| it.spec.rebuild.is_some() && uuid(its) == uuid(last))?;
        last.retained.iter().find(|kept| Some(&kept.operation_id) == rebuild.operation_id.as_ref())
    });
    let mut statuses = subject.rebuilds.iter().flat_map(|it| &it.status).filter(|it| !it.copies.is_empty());
    if found.is_some_and(|kept| statuses.any(|it| it.retained_table.as_ref() == Some(&kept.table))) {
        return Err(Stop::Refused(format!("--undo: {}", no_way_back(&subject.table.name()))));
    }
    found.ok_or_else(|| {
        Stop::Refused(format!(
            "--undo: no rebuild in namespace {} made the present {} and still retains its old table. Pass the old definition as --definition",
            subject.kube.namespace(),
            subject.table.name()
        ))
    })
}

/// An undo copies the present values, also those that the last rebuild has computed, and only the present rows.
fn not_undone(subject: &Subject<'_>, restored: &Target) -> Result<Vec<String>, Stop> {
    let replaced = replaced(subject)?.table.as_str();
    let has_replaced_it = |it: &&TableRebuild| {
        it.status.iter().any(|status| status.retained_table.as_deref() == Some(replaced))
    };
    let Some(last) = subject.rebuilds.iter().find(has_replaced_it) else {
        return Ok(vec![
            "The last TableRebuild is gone. If it had --set, those values stay converted".to_owned(),
            "If it had --where, --undo cannot bring back the rows that it left behind".to_owned(),
        ]);
    };
    let mut columns = Vec::from_iter(last.spec.columns.keys().map(String::as_str));
    columns.retain(|column| {
        restored.has_column(column) && subject.args.set.iter().all(|(set, _)| set != column)
    });
    let converted = (!columns.is_empty()).then(|| {
        format!(
            "These columns keep the values that --set gave them, unless you convert them back with --set: {}",
            columns.join(", ")
        )
    });
    let left_behind = last.spec.filter.is_some().then(|| {
        format!("--undo cannot bring back the rows that --where left behind. They are in {replaced} until it expires")
    });
    Ok(converted.into_iter().chain(left_behind).collect())
}

/// How the candidate differs, unless it cannot be what was meant.
fn compare(subject: &Subject<'_>, old: &Target, new: &Target) -> Result<Vec<String>, Stop> {
    let (args, mut difference) = (subject.args, old.difference(new)?);
    check_dropped(subject, old)?;
    let lost = old.columns_lost_in(new);
    // An EPHEMERAL column may pass its values on, which the operator judges.
    if let Some(column) = lost
        .iter()
        .find(|lost| !new.has_column(lost) && !args.definition.drop_column.iter().any(|it| it == *lost))
    {
        return Err(Stop::Refused(format!(
            "the new definition does not store the column {column:?}. If its values may be lost, name it with --drop-column. To rename it, also add --set NEW_NAME={column}"
        )));
    }
    if let Some(column) = args.definition.drop_column.iter().find(|it| !lost.contains(&it.as_str())) {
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
    if args.undo {
        difference.extend(not_undone(subject, new)?);
    }
    if args.keeps_values() {
        difference.extend(old.alter_instead(new)?);
    }
    Ok(difference)
}
