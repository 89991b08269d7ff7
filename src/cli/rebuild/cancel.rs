//! Deletes a TableRebuild, and drops its candidate if that is certain to be unused.

use super::follow::POLL_MS;
use super::subject::Subject;
use crate::api::{ClusterPublication, TableRebuild};
use crate::cli::exit::NOT_FINISHED;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::printed::shell_word;
use crate::cluster_access::rebuild::{candidate, flow, publication};
use crate::kubernetes::result::is_restored;
use crate::loader::{Candidate, Route};
use crate::wait::Wait;
use kube::ResourceExt;
use kube::api::{DeleteParams, Preconditions};
use std::time::Duration;

/// The UUIDs of the candidate that this command has created. After an EXCHANGE its name holds a table with another.
pub(super) const UUIDS_ANNOTATION: &str = "clickhouse.dpone.dev/candidate-uuids";
const PATIENCE: Duration = Duration::from_secs(60);

/// Only `--cancel` says what it has removed, so that a refusal begins with its cause.
pub(super) async fn cancel(subject: &Subject<'_>, object: &TableRebuild) -> Result<u8, Stop> {
    let (name, table) = (object.name_any(), &subject.table);
    let switched = || {
        let mut why = format!("{} has been switched already", table.name());
        if !flow(&object.spec).has_work_of_its_own() {
            why += &format!(". To go back, run `{} --undo`", subject.command());
        }
        Err(Stop::Refused(why))
    };
    if object.status.as_ref().is_some_and(|status| status.retained_table.is_some()) {
        return switched();
    }
    match subject.kube.api::<TableRebuild>().delete(&name, &only(object.uid())).await {
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {}
        deleted => drop(deleted?),
    }
    let gone = async {
        let mut wait = Wait::every_ms(POLL_MS);
        while subject.again(object).await?.is_some() {
            if wait.times_out(subject.args.timeout.filter(|_| subject.args.cancel).unwrap_or(PATIENCE)).await
            {
                return Ok(false);
            }
        }
        Ok::<_, Stop>(true)
    };
    // The cleanup after a signal must not end by that signal.
    let is_gone =
        if subject.args.cancel { subject.kube.unless_interrupted(gone).await? } else { gone.await? };
    let keep = |why: &str| {
        note(&format!(
            "Keeping {}.{}: {why}. If it is unused, `publication-operator prune --cluster {} --database {}` drops it.",
            table.database,
            candidate(object),
            table.cluster,
            shell_word(&table.database)
        ));
    };
    if !is_gone {
        keep("the operator has not ended the rebuild yet");
        note(&format!("If no operator runs and inserts are paused, run `{} --lift`.", subject.command()));
        return Ok(NOT_FINISHED);
    }
    if subject.args.cancel {
        note(&format!("Deleted TableRebuild {name}."));
    }
    // Its candidate belongs to the earlier object, whose switch may be under way.
    if is_restored(object) && object.status.as_ref().is_none_or(|status| status.publication.is_none()) {
        note(&format!(
            "It was restored from a backup, and had not taken the table. If its earlier Kubernetes cluster is lost, `{} --abandon` frees the table.",
            subject.command()
        ));
        return Ok(0);
    }
    match drop_candidate(subject, object).await {
        Ok(true) => {}
        Ok(false) => return switched(),
        Err(Stop::Refused(why) | Stop::Unknown(why)) => {
            keep(&why);
            if subject.args.dry_run {
                return Ok(NOT_FINISHED);
            }
        }
    }
    Ok(0)
}

/// False if the publication has switched the tables.
async fn drop_candidate(subject: &Subject<'_>, object: &TableRebuild) -> Result<bool, Stop> {
    let doubt = |why: &str| Stop::Unknown(why.to_owned());
    let api = subject.kube.api::<ClusterPublication>();
    let (name, mut wait) = (publication(object).name_any(), Wait::every_ms(POLL_MS));
    let failed = loop {
        match api.get_opt(&name).await? {
            None => break None,
            Some(it) if it.has_left_its_candidate() => break Some(it),
            Some(it) if !crate::cli::target::published(std::slice::from_ref(&it)).is_empty() => {
                return Ok(false);
            }
            Some(it) if it.is_finished() || wait.times_out(PATIENCE).await => {
                return Err(doubt(&format!("ClusterPublication {name} may have switched the tables")));
            }
            Some(_) => {}
        }
    };
    // The operator has dropped a candidate that it had created.
    if let Some(candidate) = &object.spec.candidate {
        let own = object
            .annotations()
            .get(UUIDS_ANNOTATION)
            .ok_or_else(|| doubt("this command did not create it"))?;
        let session = subject.args.connection.session_for("it is dropped")?;
        let found = subject.read(&session, candidate).await?;
        if !found.is_missing() {
            if !found.uuids().iter().all(|uuid| own.split(',').any(|own| own == *uuid)) {
                return Err(doubt("the name holds another table now"));
            }
            let table = Candidate::new(&session, &found, &Route::Local, candidate);
            table.discard().await?;
            if subject.args.cancel {
                note(&format!("Dropped {}.", table.shown()));
            }
        }
    }
    // `tables` would show it as the table's last outcome, with a leftover candidate.
    if let Some(failed) = failed {
        let _ = api.delete(&name, &only(failed.uid())).await;
    }
    Ok(true)
}

pub(super) fn only(uid: Option<String>) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions { uid, resource_version: None })
}
