//! The `requestedAt` annotation: one retry of a failed DROP for each request, also over restarts of the operator.

use crate::case::{Case, case};
use crate::stage::{SOON, SPACE, Stage, expect};
use crate::swap::answers::only_retired_names_are_dropped;
use publication_e2e::Result;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] =
    &[case("requested_at_survives_restarts", 2, |s| Box::pin(survives_restarts(s))).dropping()];

async fn request(s: &Stage, at: &str) -> Result<()> {
    let patch = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": at}}});
    s.env.control_plane.merge_patch(Kind::Publication, SPACE, &s.name(), &patch).await
}

/// Waits until the request is acknowledged and the object has this outcome.
async fn handled(s: &Stage, at: &str, outcome: &str) -> Result<()> {
    let is = |o: &Value| o["status"]["lastHandledRequestedAt"] == at && o["status"]["outcome"] == outcome;
    let object = s.status(&format!("{at} handled, {outcome}"), is).await?;
    expect("acceptedRetry", &object["status"]["acceptedRetry"], &Value::Null)
}

// proves: G-4
async fn survives_restarts(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.fail_next(StatementKind::Drop, &[1])?;
    s.env.publish(&s.publication(5)).await?;
    let object = s.blocked("CLEANUP_BLOCKED").await?;
    expect("rule", &object["status"]["error"]["rule"], &json!("G-4"))?;
    s.queued_one_swap().await?;

    // The operator dies after the retry has failed on the servers, and before it can acknowledge the request.
    s.env.fail_next(StatementKind::Drop, &[1])?;
    let stored = s.env.rule(s.fault_of_cas(Fault::HoldAnswer, "DROP_PENDING"))?;
    request(s, "first").await?;
    stored.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    stored.release();
    s.expect_entries(1, 1, 2).await?;
    let object = s.env.publication(SPACE, &s.name()).await?;
    expect("acknowledged", &object["status"]["lastHandledRequestedAt"], &Value::Null)?;
    s.env.operator(0)?.restart().await?;
    handled(s, "first", "Blocked").await?;
    s.forget().await?;
    s.expect_entries(1, 1, 2).await?;

    // A request is made while no operator runs.
    s.env.operator(0)?.kill9().await?;
    request(s, "second").await?;
    s.env.operator(0)?.restart().await?;
    handled(s, "second", "Succeeded").await?;
    s.published(5).await?;
    s.expect_entries(1, 1, 3).await?;
    only_retired_names_are_dropped(s).await?;
    check_one_shot(&s.env.records())
}
