//! Publications that the operator must refuse, after which the target must still have its rows.

use crate::api::TargetWrites;
use crate::certify::objects::Kind;
use crate::certify::rules::rows::{Load, NEW, OLD, Placed};
use crate::certify::rules::status::Status;
use crate::certify::rules::verdict::{Step, Verdict};
use crate::certify::trial::{Trial, USUAL, both};
use publication_protocol::types::code::ErrorCode;
use serde_json::{Value, json};

/// Every replica has the whole candidate, so a refusal cannot come from a fetch that is still running.
async fn prepared(trial: &Trial<'_>) -> Step<Value> {
    trial.live(&trial.target, USUAL).await?;
    let spec = trial.candidate(&trial.target, &NEW).await?;
    trial.gets(spec["candidate"].as_str().unwrap_or_default(), &trial.placed(&NEW)).await?;
    Ok(spec)
}

async fn answer(trial: &Trial<'_>, spec: Value, code: ErrorCode) -> Step<Status> {
    trial.follow(&trial.submit(Kind::ClusterPublication, spec).await?, |status| status.has(code)).await
}

async fn is_refused(trial: &Trial<'_>, spec: Value, code: ErrorCode) -> Step {
    let status = answer(trial, spec, code).await?;
    both(status.refused(code), trial.has(&trial.target, &trial.placed(&OLD))).await
}

pub(super) async fn row_count(trial: &Trial<'_>) -> Step {
    let mut spec = prepared(trial).await?;
    spec["rows"]["exact"] = json!(NEW.count() + 1);
    is_refused(trial, spec, ErrorCode::RowCountMismatch).await
}

pub(super) async fn check(trial: &Trial<'_>) -> Step {
    let mut spec = prepared(trial).await?;
    spec["checks"] = json!([{"name": "values", "unique": ["certify_value"]}]);
    is_refused(trial, spec, ErrorCode::CheckFailed).await
}

/// Only the last server gets the write, so the operator has to ask each.
pub(super) async fn later_write(trial: &Trial<'_>) -> Step {
    let platform = trial.bench.objects.platform().await;
    if platform.as_ref().is_some_and(|it| it.spec.target_writes == Some(TargetWrites::Allow)) {
        return Err(Verdict::skipped("the PublicationCluster has targetWrites: Allow"));
    }
    let spec = prepared(trial).await?;
    let (mut rows, written): (Placed, _) = (trial.placed(&OLD), Load { ids: 1000..1001, version: 3 }.rows());
    if let Some(server) = trial.servers.all.last() {
        trial.servers.insert(server, &trial.target, &written).await?;
        rows.add(server.shard, written);
    }
    trial.gets(&trial.target, &rows).await?;
    let status = answer(trial, spec, ErrorCode::Superseded).await?;
    if platform.is_none() && status.succeeded().is_ok() {
        return Err(Verdict::skipped(
            "the write was dropped, as targetWrites: Allow does. You may not read the PublicationCluster, so check whether it has that value",
        ));
    }
    both(status.refused(ErrorCode::Superseded), trial.has(&trial.target, &rows)).await
}
