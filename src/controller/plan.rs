//! The controller of `PublicationPlan`. It has its own watch, so a missing CRD or right stops nothing else.

use super::shared::Shared;
use crate::api::{PLAN_BYTES_MAX, PublicationPlan, PublicationPlanStatus};
use crate::environment::kube_now;
use crate::kubernetes::writes::write_status;
use crate::planner::report::Verdict;
use crate::planner::{Answer, Look, answer, time_limit};
use kube::api::DeleteParams;
use kube::runtime::controller::Action;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;

/// Whoever asked has read the answer by then, or has gone.
const KEPT: Duration = Duration::from_secs(30);
/// A command takes an operator that does not begin its plan for a stopped one. So many plans are begun, and wait for their turn.
pub(super) const BEGUN_MAX: u16 = 256;
static TURNS: Semaphore = Semaphore::const_new(super::running::CONCURRENCY as usize);

pub(super) async fn reconcile(plan: Arc<PublicationPlan>, shared: Arc<Shared>) -> kube::Result<Action> {
    match answer_or_delete(&plan, &shared).await {
        // Whoever asked has deleted it.
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(Action::await_change()),
        done => done.inspect_err(super::log::failed),
    }
}

async fn answer_or_delete(plan: &PublicationPlan, shared: &Shared) -> kube::Result<Action> {
    let client = &shared.client;
    if plan.status.as_ref().is_some_and(|status| status.verdict.is_some()) {
        let api = Api::<PublicationPlan>::namespaced(client.clone(), &plan.namespace().unwrap_or_default());
        api.delete(&plan.name_any(), &DeleteParams::default()).await?;
        return Ok(Action::await_change());
    }
    // It tells whoever waits that an operator is there.
    let begun = PublicationPlanStatus { start_time: Some(kube_now()), ..PublicationPlanStatus::default() };
    write_status(client, plan, &begun, None).await?;
    let (mode, scan_turn) = (plan.spec.mode.unwrap_or_default(), &Mutex::new(()));
    let look = Look { client: Ok(client), operator: Some(&shared.scope), mode, scan_turn };
    let (verdict, report, text) = match Box::pin(bounded(look, plan)).await {
        Ok((verdict, report, text)) => (verdict, Some(report), text),
        Err(why) => (Verdict::Unknown, None, why.to_owned()),
    };
    let verdict = json!(verdict).as_str().map(str::to_owned);
    write_status(client, plan, &PublicationPlanStatus { verdict, report, text: Some(text), ..begun }, None)
        .await?;
    Ok(Action::requeue(KEPT))
}

async fn bounded(look: Look<'_>, plan: &PublicationPlan) -> Result<(Verdict, String, String), &'static str> {
    // Not YAML, whose aliases can blow a small text up.
    let manifest: Value =
        serde_json::from_str(&plan.spec.manifest).map_err(|_| "spec.manifest is not JSON")?;
    let in_turn = async {
        let _turn = TURNS.acquire().await;
        answer(look, "spec.manifest", &manifest, plan.namespace()).await
    };
    let answer = timeout(time_limit(look.mode), in_turn).await;
    let Answer { verdict, report, text } =
        answer.map_err(|_| "the plan took too long. If the checks are slow, pass --skip-checks")?;
    let report = serde_json::to_string(&report).unwrap_or_default();
    if report.len().max(text.len()) > PLAN_BYTES_MAX {
        return Err("the report is too large for a PublicationPlan. Plan fewer tables at once");
    }
    Ok((verdict, report, text))
}
