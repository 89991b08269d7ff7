//! A new rebuild: creates the candidate and a suspended TableRebuild, shows what the operator has found, and asks.

use super::cancel::{UUIDS_ANNOTATION, cancel};
use super::find::Scene;
use super::follow::{POLL, current, is_suspended, problem};
use crate::api::{self, Rebalance, TableRebuild, TableRebuildStatus};
use crate::cli::confirm;
use crate::cli::output::size;
use crate::cli::publish::{self, discard};
use crate::cli::submit::{Stop, labelled, note};
use crate::cli::target::{published, uuid};
use crate::kubernetes::writes::strict_post;
use crate::loader::{Candidate, Redesign, Route, Session, Target, distributed_over};
use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use publication_protocol::identity::{CANDIDATE_INFIX, Names};
use serde_json::{Value, json};
use std::io::stderr;
use std::time::{Duration, Instant};

/// How long the operator may take to begin, and to finish its checks.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(120));

/// Returns the running rebuild. Whatever stops it earlier removes the object and the candidate.
pub(super) async fn start(scene: &Scene<'_>, checks: Vec<Value>) -> Result<TableRebuild, Stop> {
    let (args, table) = (scene.args, &scene.table);
    let session = &args.connection.session_for("the candidate is created")?;
    let random = format!("{:016x}", rand::random::<u64>());
    let name = format!("{}{CANDIDATE_INFIX}{}_{random}", table.target, Timestamp::now().strftime("%Y%m%d"));
    Names::of_either("cluster", &table.database, &table.target, &name)
        .map_err(|why| Stop::Refused(why.to_string()))?;
    let mut manifest = manifest(scene, &name, &random[..8], checks);
    if args.rebalance {
        manifest["spec"]["rebalance"] = json!(scene.unless_interrupted(distributed(scene, session)).await?);
    }
    let text = args.definition.as_deref().map(|file| publish::read("--definition", file)).transpose()?;
    let (target, definition) = scene
        .unless_interrupted(async {
            post(scene, &manifest, "&dryRun=All").await?;
            design(scene, session, text.as_deref()).await
        })
        .await?;
    let candidate = Candidate::new(session, &target, &Route::Local, &name);
    let made = async {
        // Not interrupted: the CREATE could otherwise reach the servers after the DROP.
        candidate.create_as(&definition).await?;
        let new = scene.unless_interrupted(scene.read(session, &name)).await?;
        let difference = compare(scene, &target, &new)?;
        manifest["metadata"]["annotations"] =
            json!({UUIDS_ANNOTATION: Vec::from_iter(new.uuids()).join(",")});
        // Even if its answer is lost, a suspended rebuild does not use the candidate.
        let object = post(scene, &manifest, "").await.inspect_err(|stop| {
            if matches!(stop, Stop::Unknown(_)) {
                note(&format!(
                    "If the TableRebuild was created, remove it with `{} --cancel`.",
                    scene.command()
                ));
            }
        })?;
        Ok::<_, Stop>((object, difference, new.has_ttl_from_a_dictionary()))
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
        note(&survey(&checked(scene, &object).await?, &object));
        consent(scene).await
    };
    if let Err(stop) = scene.unless_interrupted(agreed).await {
        if let Err(Stop::Refused(why) | Stop::Unknown(why)) = cancel(scene, &object).await {
            note(&format!(
                "warning: {why}. Remove the suspended rebuild with `{} --cancel`.",
                scene.command()
            ));
        }
        return Err(stop);
    }
    let running = super::patch(scene, &object, &json!({"suspend": false})).await;
    running
        .inspect_err(|_| note(&format!("The rebuild may still be suspended: {} --resume", scene.command())))
}

fn manifest(scene: &Scene<'_>, candidate: &str, suffix: &str, checks: Vec<Value>) -> Value {
    let (args, table) = (scene.args, &scene.table);
    let mut spec = args.controls(&TableRebuild::new("", api::TableRebuildSpec::default()));
    let fixed = [
        ("clusterRef", json!(table.cluster_ref())),
        ("database", json!(table.database)),
        ("target", json!(table.target)),
        ("candidate", json!(candidate)),
        ("suspend", json!(true)),
        ("dropColumns", json!(args.drop_column)),
        ("columns", json!((!args.set.is_empty()).then(|| Value::from_iter(args.set.clone())))),
        ("checks", Value::Array(checks)),
        ("retain", json!(args.retain.map(|retain| json!({"seconds": retain.as_secs()})))),
    ];
    if let Some(spec) = spec.as_object_mut() {
        spec.extend(fixed.map(|(field, value)| (field.to_owned(), value)));
        // The operator writes no empty list, and the API server would take that for a change.
        spec.retain(|_, value| !value.is_null() && *value != json!([]));
    }
    json!({
        "apiVersion": TableRebuild::api_version(&()),
        "kind": TableRebuild::kind(&()),
        "metadata": {"name": labelled(&table.target, &format!("rebuild-{suffix}"))},
        "spec": spec,
    })
}

async fn post(scene: &Scene<'_>, manifest: &Value, parameters: &str) -> Result<TableRebuild, Stop> {
    let request = strict_post(&TableRebuild::url_path(&(), Some(&scene.namespace)), parameters, manifest)
        .map_err(|_| Stop::Refused(format!("{:?} is not the name of a namespace", scene.namespace)))?;
    Ok(scene.client.request(request).await?)
}

/// The target, and the definition of its candidate.
async fn design(
    scene: &Scene<'_>,
    session: &Session,
    definition: Option<&str>,
) -> Result<(Target, String), Stop> {
    let (args, shown) = (scene.args, scene.table.name());
    let target = scene.read(session, &scene.table.target).await?;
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
        like: args.undo.then(|| replaced_table(scene)).transpose()?,
        dropped: &args.drop_column,
    };
    let sql = redesign.sql(session, &target).await?;
    Ok((target, sql))
}

/// Y-14: the Distributed table that the command names, or else the only one over the target.
async fn distributed(scene: &Scene<'_>, session: &Session) -> Result<Rebalance, Stop> {
    let (table, given) = (&scene.table, &scene.args.target);
    let all = distributed_over(session, &table.database, &table.target).await?;
    let shown = |(database, name): &(String, String)| format!("{database}.{name}");
    let is_named = |it: &&(String, String)| {
        (it.1 == *given || shown(it) == *given) && scene.args.database.iter().all(|given| *given == it.0)
    };
    let named = Vec::from_iter(all.iter().filter(is_named).cloned());
    match (named.as_slice(), all.as_slice()) {
        ([(database, name)], _) | (_, [(database, name)]) => Ok(Rebalance {
            distributed: name.clone(),
            database: (*database != table.database).then(|| database.clone()),
        }),
        (_, []) => Err(Stop::Refused(format!(
            "--rebalance: no Distributed table is over {}. Create one with the sharding key that the rows are to follow",
            table.name()
        ))),
        _ => Err(Stop::Refused(format!(
            "--rebalance: several Distributed tables are over {}. Name one of them instead: {}",
            table.name(),
            Vec::from_iter(all.iter().map(shown)).join(", ")
        ))),
    }
}

/// Y-10: the table that the live one has replaced in a rebuild.
fn replaced_table<'a>(scene: &'a Scene<'_>) -> Result<&'a str, Stop> {
    let all = published(&scene.publications);
    let found = all.last().and_then(|(_, last)| {
        let (_, rebuild) =
            all.iter().rfind(|(it, its)| it.additions().rebuild.is_some() && uuid(its) == uuid(last))?;
        last.retained.iter().find(|kept| Some(&kept.operation_id) == rebuild.operation_id.as_ref())
    });
    found.map(|kept| kept.table.as_str()).ok_or_else(|| {
        Stop::Refused(format!(
            "--undo: no rebuild in namespace {} made the present {} and still retains its old table. Pass the old definition as --definition",
            scene.namespace,
            scene.table.name()
        ))
    })
}

/// How the candidate differs, unless it cannot be what was meant.
fn compare(scene: &Scene<'_>, old: &Target, new: &Target) -> Result<Vec<String>, Stop> {
    let (args, mut difference) = (scene.args, old.difference(new)?);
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
async fn checked(scene: &Scene<'_>, object: &TableRebuild) -> Result<TableRebuildStatus, Stop> {
    let begun = Instant::now();
    loop {
        let now = scene
            .again(object)
            .await?
            .ok_or_else(|| Stop::Refused("the TableRebuild was deleted".to_owned()))?;
        match current(&now) {
            // Each of the two always has a warning. An operator that does not know them would only copy the table.
            Some(status)
                if is_suspended(status)
                    && status.warnings.is_empty()
                    && (scene.args.backfill || scene.args.rebalance) =>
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

async fn consent(scene: &Scene<'_>) -> Result<(), Stop> {
    if scene.args.yes {
        return Ok(());
    }
    let (question, instead) = ("Type yes to start the rebuild: ", "Pass --yes to start the rebuild");
    let consent = confirm::yes(stderr(), scene.args.output, question, instead).await;
    consent.map_err(|why| Stop::Refused(format!("{why}. Nothing was rebuilt")))
}
