//! Publications while clients insert into the target. The operator must report the late rows, and keep every one (G-7, T-6).

use super::publications;
use crate::api::TargetWrites;
use crate::certify::objects::Kind;
use crate::certify::rules::rows::NEW;
use crate::certify::rules::status::Status;
use crate::certify::rules::verdict::{Difference, Step, Verdict};
use crate::certify::trial::{Trial, USUAL, both};
use futures::future::try_join_all;
use publication_protocol::sql::quoting::literal;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::RETIRED_INFIX;
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeSet;

/// Every row of the writers has this id, which is in the partition that is replaced. Their values tell them apart.
const ID: u64 = 199;
const FIRST_VALUE: u64 = 1_000;
/// Each writer's inserts take so long, so that one of them is always running.
const INSERT_SECONDS: [f32; 2] = [0.3, 0.5];

pub(super) async fn table(trial: &Trial<'_>) -> Step {
    trial.live(&trial.target, USUAL).await?;
    race(trial, trial.candidate(&trial.target, &NEW).await?).await
}

pub(super) async fn partition(trial: &Trial<'_>) -> Step {
    race(trial, publications::new_partition(trial).await?).await
}

/// `discardWrites` lets the publication begin. It waives no write after the last check.
async fn race(trial: &Trial<'_>, mut spec: Value) -> Step {
    let platform = trial.bench.objects.platform().await;
    if platform.as_ref().is_some_and(|it| it.spec.target_writes == Some(TargetWrites::Allow)) {
        return Err(Verdict::skipped("the PublicationCluster has targetWrites: Allow"));
    }
    spec["discardWrites"] = json!(true);
    let (next, has_ended) = (Cell::new(FIRST_VALUE), Cell::new(false));
    let write = async |seconds: f32| -> Step {
        while !has_ended.get() {
            trial.servers.insert_slowly(&trial.target, (ID, next.replace(next.get() + 1)), seconds).await?;
        }
        Ok(())
    };
    let publish = async || -> Step<Status> {
        trial.follow(&trial.submit(Kind::ClusterPublication, spec.clone()).await?, |_| false).await
    };
    let (written, status) = futures::join!(try_join_all(INSERT_SECONDS.map(write)), async {
        let status = publish().await;
        has_ended.set(true);
        status
    });
    let status = status?;
    if platform.is_none() && status.succeeded().is_ok() {
        return Err(Verdict::skipped(
            "no late write was reported, as with targetWrites: Allow. You may not read the PublicationCluster, so check whether it has that value",
        ));
    }
    // With `targetWrites: Allow`, the old table may be dropped under an insert, so this error counts only now.
    written?;
    both(status.refused(ErrorCode::LateWrites), trial.soon(async || has_all(trial, next.get()).await)).await
}

/// Each value below `end` is in the target or in its old table.
async fn has_all(trial: &Trial<'_>, end: u64) -> Step {
    let tables = format!("^{}({RETIRED_INFIX}.*)?$", trial.target);
    let source = format!("merge({}, {})", literal(&trial.servers.database), literal(&tables));
    let each = trial.servers.ask::<u64>("certify_value", &source).await?;
    let found = BTreeSet::from_iter(each.into_iter().flat_map(|(_, values)| values));
    let lost = (FIRST_VALUE..end).filter(|value| !found.contains(value)).count();
    Verdict::unless_any(Vec::from_iter((lost > 0).then(|| Difference {
        server: None,
        expected: "every acknowledged row in the target or in its old table".to_owned(),
        found: format!("{lost} of them in neither"),
    })))
}
