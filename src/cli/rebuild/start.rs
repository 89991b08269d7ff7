//! Starts a rebuild. It creates a suspended TableRebuild, shows what the operator has found, and asks.

use super::cancel::{cancel, only};
use super::follow::{POLL_MS, current, is_suspended, is_unchanged, problem};
use super::subject::Subject;
use super::{candidate, figures, has_ended, migration, queries, spec};
use crate::api::{Check, Rebalance, RebuildDefinition, TableRebuild, TableRebuildSpec, TableRebuildStatus};
use crate::cli::confirm;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::submit::{check_no_secret, labelled};
use crate::cluster_access::rebuild::flow;
use crate::wait::Wait;
use kube::ResourceExt;
use publication_protocol::types::canonical::Canonical;
use serde_json::{Value, json};
use std::io::stderr;
use std::time::Duration;

/// How long the operator may take to begin, and to finish its checks.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(120));
/// A digest of the definition that the command was given. A spec that names a candidate does not show it.
const DEFINITION_ANNOTATION: &str = "clickhouse.dpone.dev/definition";
/// The command was given `--yes`, so it asks nobody before it resumes the rebuild.
const CONFIRMED_ANNOTATION: &str = "clickhouse.dpone.dev/confirmed";

/// Returns the rebuild to follow, or None if the table has this definition already. A dry run returns what it has seen.
pub(super) async fn start(subject: &Subject<'_>, checks: Vec<Value>) -> Result<Option<TableRebuild>, Stop> {
    let Subject { args, table, .. } = subject;
    let definition = RebuildDefinition {
        order_by: args.definition.order_by.clone(),
        partition_by: args.definition.partition_by.clone(),
        engine: args.definition.engine.clone(),
        sql: args.definition.file.as_deref().map(migration::read).transpose()?,
    };
    let spec = spec::new(subject, args.read_queries()?);
    if let Some(running) = subject.latest.as_ref().filter(|it| !has_ended(it)) {
        return join(subject, running, (&spec, &definition), checks).await.map(Some);
    }
    let name = labelled(&table.target, &format!("rebuild-{:08x}", rand::random::<u32>()));
    let mut manifest = json!(TableRebuild::new(&name, spec));
    if !args.undo {
        manifest["metadata"]["annotations"] = json!({DEFINITION_ANNOTATION: digest(&definition)});
    }
    if args.yes && !args.dry_run {
        manifest["metadata"]["annotations"][CONFIRMED_ANNOTATION] = json!("true");
    }
    // The checks of a file stay as they are written, so that the API server refuses a misspelt field.
    if !checks.is_empty() {
        manifest["spec"]["checks"] = Value::Array(checks);
    }
    check_no_secret(
        &manifest["spec"]["backfill"],
        "Move that part into a dictionary, or into the DEFAULT of a column",
    )?;
    check_no_secret(
        &manifest["spec"],
        "Compute the value in the DEFAULT of a new column instead, and pass the table as --definition",
    )?;
    let changes_a_view = args.has_query() || args.to_table.is_some();
    // The operator defines the candidate of `replicate`, and for a change of a view. Only ClickHouse knows the old definition for an undo, and the Distributed table for a rebalance.
    let object = if args.replicate {
        Some(candidate::post(subject, &manifest).await?)
    } else if (args.connection.has_login() || args.undo || args.rebalance) && !changes_a_view {
        candidate::create(subject, manifest, definition).await?
    } else {
        manifest["spec"]["definition"] = json!(definition);
        if args.rebalance {
            let session = args.connection.session_for("the Distributed table is found")?;
            manifest["spec"]["rebalance"] = json!(candidate::distributed(subject, &session).await?);
        }
        check_no_secret(
            &manifest["spec"],
            "Set CLICKHOUSE_URL and CLICKHOUSE_USER, so that the command creates the table itself",
        )?;
        Some(candidate::post(subject, &manifest).await?)
    };
    let Some(object) = object else { return Ok(None) };
    ask_and_resume(subject, &object).await
}

/// A command has created this rebuild for its preview, and nobody has changed it since.
pub(super) fn is_unconfirmed(rebuild: &TableRebuild) -> bool {
    let is_untouched =
        rebuild.metadata.generation == Some(1) || rebuild.metadata.deletion_timestamp.is_some();
    rebuild.spec.suspend && is_untouched && rebuild.annotations().contains_key(DEFINITION_ANNOTATION)
}

fn digest(definition: &RebuildDefinition) -> String {
    Canonical::new("rebuild-definition").text(&json!(definition).to_string()).digest().to_string()
}

/// With `--if-changed`, a running rebuild stands for the new one if it makes the same change on the same terms.
async fn join(
    subject: &Subject<'_>,
    running: &TableRebuild,
    (own, definition): (&TableRebuildSpec, &RebuildDefinition),
    checks: Vec<Value>,
) -> Result<TableRebuild, Stop> {
    let (spec, name) = (&running.spec, running.name_any());
    let is_of_this_command = running.annotations().get(DEFINITION_ANNOTATION) == Some(&digest(definition));
    let is_equal = (is_of_this_command || spec.definition.as_ref() == Some(definition))
        && spec.drop_columns == subject.args.definition.drop_column
        && spec.filter == subject.args.filter
        && spec.columns.is_empty()
        && (spec.queries(), &spec.to_table) == (own.queries(), &own.to_table)
        && flow(spec) == flow(own);
    if !(subject.args.if_changed && is_equal) {
        return Err(Stop::Refused(format!(
            "TableRebuild {name} is rebuilding {} already. Follow it with `{}`, or add --cancel to that",
            subject.table.name(),
            subject.command()
        )));
    }
    let (already, command) =
        (format!("TableRebuild {name} is making this change already"), subject.command());
    if let Some(field) = other_term(spec, own, checks) {
        return Err(Stop::Refused(format!(
            "{already}, but differs in spec.{field}. Follow it with `{command}`, or add --cancel to that"
        )));
    }
    // An equal command with --yes has not got past its preview, perhaps because its pod was killed. Nobody has changed its object.
    let is_retry = is_of_this_command
        && subject.args.yes
        && running.annotations().contains_key(CONFIRMED_ANNOTATION)
        && running.metadata.generation == Some(1);
    if spec.suspend && !is_retry {
        return Err(Stop::Refused(format!(
            "{already}, but is suspended or not confirmed yet. Continue it with `{command} --resume`, or remove it with --cancel"
        )));
    }
    note(&format!("{already}."));
    if spec.suspend && !subject.args.dry_run {
        subject.patch(running, &json!({"suspend": false})).await
    } else {
        Ok(running.clone())
    }
}

/// Names a field in which the running rebuild protects the data differently than this command would.
fn other_term(
    running: &TableRebuildSpec,
    own: &TableRebuildSpec,
    checks: Vec<Value>,
) -> Option<&'static str> {
    let checks = serde_json::from_value::<Vec<Check>>(Value::Array(checks));
    let mut risks = running.accept.iter().chain(&own.accept);
    let terms = [
        ("accept", risks.all(|it| running.accept.contains(it) && own.accept.contains(it))),
        ("checks", checks.is_ok_and(|it| it == running.checks)),
        ("approval", running.approval == own.approval),
        ("retain", running.retain == own.retain),
        ("cutover", own.cutover.is_none() || running.cutover == own.cutover),
    ];
    terms.into_iter().find(|(_, is_equal)| !is_equal).map(|(field, _)| field)
}

/// Whatever keeps the rebuild from running removes the object and the candidate.
async fn ask_and_resume(subject: &Subject<'_>, object: &TableRebuild) -> Result<Option<TableRebuild>, Stop> {
    let (kube, command) = (&subject.kube, subject.command());
    if let Some(Rebalance { distributed: Some(distributed), .. }) = &object.spec.rebalance {
        note(&format!("Each row of {} goes to the shard that {distributed} selects.", subject.table.name()));
    }
    let previewed = async {
        let status = checked(subject, object).await?;
        if is_unchanged(&status) {
            return Ok(None);
        }
        if object.spec.candidate.is_none() {
            candidate::show_changes(subject, &status.changes);
        }
        queries::show(subject, &object.spec).await;
        if !subject.args.is_previewed {
            note(&figures::preview(&object.spec, &status));
        }
        consent(subject).await.map(|()| Some(status))
    };
    match kube.unless_interrupted(previewed).await {
        Ok(Some(status)) if subject.args.dry_run => match cancel(subject, object).await? {
            0 => Ok(Some(TableRebuild { status: Some(status), ..object.clone() })),
            _ => Err(Stop::Unknown("the rebuild could start, but the dry run is not cleaned up".to_owned())),
        },
        Ok(Some(_)) => {
            let running = subject.patch(object, &json!({"suspend": false})).await.map(Some);
            running.inspect_err(|_| note(&format!("The rebuild may still be suspended: {command} --resume")))
        }
        Ok(None) => {
            // A Job would otherwise leave one object for each deployment.
            let _ = kube.api::<TableRebuild>().delete(&object.name_any(), &only(object.uid())).await;
            Ok(None)
        }
        Err(stop) => {
            if let Err(Stop::Refused(why) | Stop::Unknown(why)) = cancel(subject, object).await {
                note(&format!("warning: {why}. Remove the suspended rebuild with `{command} --cancel`."));
            }
            Err(stop)
        }
    }
}

/// The status once the operator has found nothing against the rebuild, nor against its publication.
async fn checked(subject: &Subject<'_>, object: &TableRebuild) -> Result<TableRebuildStatus, Stop> {
    let mut wait = Wait::every_ms(POLL_MS);
    loop {
        let now = subject
            .again(object)
            .await?
            .ok_or_else(|| Stop::Refused("the TableRebuild was deleted".to_owned()))?;
        match current(&now) {
            // Such an operator would ignore the fields that it does not know, and lacks some refusals.
            Some(status) if status.operator_version.is_none() => {
                return Err(Stop::Refused(
                    "the operator is too old for this command. Upgrade it and its CRDs. Nothing was rebuilt"
                        .to_owned(),
                ));
            }
            // An equal command may have resumed it meanwhile.
            Some(status) if is_suspended(status) || is_unchanged(status) || !now.spec.suspend => {
                return Ok(status.clone());
            }
            Some(status) if status.outcome.is_some() => {
                subject
                    .offered_risks
                    .get_or_init(|| status.error.iter().flat_map(|it| it.risks.clone()).collect());
                let writers =
                    String::from_iter(status.writers.iter().map(|writer| format!("\nWriter: {writer}")));
                let copies = String::from_iter(status.copies.iter().map(|copy| format!("\nCopy on {copy}")));
                return Err(Stop::Refused(format!(
                    "{}{copies}{writers}\nNothing was rebuilt.",
                    problem(status)
                )));
            }
            Some(status) if wait.times_out(PATIENCE.1).await => {
                return Err(Stop::Unknown(format!(
                    "the operator could not check the rebuild: {}",
                    problem(status)
                )));
            }
            None if wait.times_out(PATIENCE.0).await => {
                let why = "the operator is stopped or busy, or may not watch TableRebuilds";
                return Err(Stop::Unknown(why.to_owned()));
            }
            _ => {}
        }
    }
}

async fn consent(subject: &Subject<'_>) -> Result<(), Stop> {
    if subject.args.yes || subject.args.dry_run {
        return Ok(());
    }
    let (question, instead) = ("Type yes to start the rebuild: ", "Pass --yes to start the rebuild");
    let consent = confirm::yes(stderr(), subject.args.output, question, instead).await;
    consent.map_err(|why| Stop::Refused(format!("{why}. Nothing was rebuilt")))
}
