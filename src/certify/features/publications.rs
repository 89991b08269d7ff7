//! Publications that must succeed.

use crate::certify::objects::Kind;
use crate::certify::rules::rows::{Load, NEW, OLD, Placed};
use crate::certify::rules::verdict::Step;
use crate::certify::trial::{Trial, USUAL, both, fresh_name};
use crate::loader::Design;
use publication_protocol::types::identity::{CANDIDATE_INFIX, PARTITION_INFIX};
use serde_json::{Value, json};

/// The target does not exist, so the operator renames the candidate.
pub(super) async fn first(trial: &Trial<'_>) -> Step {
    let missing = trial.designed(&trial.target, USUAL).await?;
    let spec = trial.load(&missing, &trial.target, CANDIDATE_INFIX, &NEW).await?;
    trial.publish(spec, &trial.placed(&NEW)).await.map(drop)
}

/// The target exists, so the operator exchanges the tables, after checks that pass.
pub(super) async fn second(trial: &Trial<'_>) -> Step {
    trial.live(&trial.target, USUAL).await?;
    let mut spec = trial.candidate(&trial.target, &NEW).await?;
    spec["checks"] = json!([{"name": "ids", "unique": ["id"]}, {"name": "replicas", "replicasAgree": true}]);
    trial.publish(spec, &trial.placed(&NEW)).await.map(drop)
}

pub(super) async fn rollback(trial: &Trial<'_>) -> Step {
    trial.live(&trial.target, USUAL).await?;
    there_and_back(trial, async |_| Ok(())).await
}

/// Publishes new rows and rolls them back. After each of the two, `judge` gets the rows that are live.
pub(super) async fn there_and_back(trial: &Trial<'_>, judge: impl AsyncFn(&Placed) -> Step) -> Step {
    let mut spec = trial.candidate(&trial.target, &NEW).await?;
    spec["retain"] = trial.retention();
    let status = trial.publish(spec.clone(), &trial.placed(&NEW)).await?;
    judge(&trial.placed(&NEW)).await?;
    spec["restore"] = json!({"operationId": status.operation_id});
    spec["candidate"] = json!(fresh_name(&trial.target, CANDIDATE_INFIX));
    spec["rows"]["exact"] = json!(OLD.count());
    trial.publish(spec, &trial.placed(&OLD)).await?;
    judge(&trial.placed(&OLD)).await
}

/// Of three partitions, the second is replaced. On 24.8 a sharded Replicated database takes only one at a time.
const NEW_PARTITION: Load = Load { ids: 110..190, ..NEW };

/// Creates the target, and a candidate for its partition with the ids from 100 to 199.
pub(super) async fn new_partition(trial: &Trial<'_>) -> Step<Value> {
    trial.live(&trial.target, Design { partition_by: Some("intDiv(id, 100)"), ..USUAL }).await?;

    let mut spec =
        trial.load(&trial.read(&trial.target).await?, &trial.target, PARTITION_INFIX, &NEW_PARTITION).await?;
    spec["partitions"] = json!(["1"]);
    Ok(spec)
}

pub(super) async fn partitions(trial: &Trial<'_>) -> Step {
    let spec = new_partition(trial).await?;
    let kept = OLD.rows().into_iter().filter(|(id, _)| id / 100 != 1);
    trial.publish(spec, &Placed::by_key(&trial.servers.all, kept.chain(NEW_PARTITION.rows()))).await.map(drop)
}

pub(super) async fn set(trial: &Trial<'_>) -> Step {
    let tables = [(trial.target.clone(), NEW), (trial.feature.name("other"), Load { version: 3, ..NEW })];
    let mut specs = Vec::new();
    for (table, load) in &tables {
        trial.live(table, USUAL).await?;
        specs.push(trial.candidate(table, load).await?);
    }
    let object = trial.submit(Kind::PublicationSet, json!({"tables": specs})).await?;
    let mut judged = trial.follow(&object, |_| false).await?.succeeded();
    for (table, load) in &tables {
        judged = both(judged, trial.has(table, &trial.placed(load))).await;
    }
    judged
}
