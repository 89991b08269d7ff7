//! The controller of `PublicationPlan`. It has its own watch, so a missing CRD or right stops nothing else.

use super::running::{CONCURRENCY, caught, retry, told};
use super::shared::Shared;
use crate::api::{PublicationPlan, PublicationPlanStatus};
use crate::environment::kube_now;
use crate::kubernetes::scope::Scope;
use crate::kubernetes::undecodable::Undecodable;
use crate::kubernetes::watch::changes;
use crate::kubernetes::writes::write_status;
use futures::StreamExt;
use futures::future::BoxFuture;
use kube::api::DeleteParams;
use kube::runtime::controller::{Action, Config};
use kube::runtime::{Controller, predicates, reflector};
use kube::{Api, Client, ResourceExt};
use std::sync::Arc;
use std::time::Duration;

/// Whoever asked has read the answer by then, or has gone.
const KEPT: Duration = Duration::from_secs(30);

/// The code of the `plan` command, which is a layer above the controllers.
pub(crate) type Planner =
    for<'a> fn(&'a Client, &'a Scope, &'a PublicationPlan) -> BoxFuture<'a, PublicationPlanStatus>;

/// Runs until `stop`. A plan writes nothing, so none is waited for.
pub(super) async fn run(shared: Arc<Shared>, planner: Option<Planner>, stop: impl Future<Output = ()>) {
    let Some(planner) = planner else { return };
    let (plans, writer) = reflector::store();
    let (at, undecodable) = ((&shared.client, &shared.scope), Undecodable::new(&shared.client));
    let stream = changes(at, writer, undecodable, || {}, predicates::generation::<PublicationPlan>);
    let answering = Controller::for_stream(stream, plans)
        .with_config(Config::default().concurrency(CONCURRENCY))
        .run(
            move |plan, shared| caught(reconcile(plan, shared, planner)),
            |plan, error, shared| retry(plan.as_ref(), error, &shared),
            Arc::clone(&shared),
        )
        .for_each(told);
    tokio::select! {
        () = answering => {}
        () = stop => {}
    }
}

async fn reconcile(
    plan: Arc<PublicationPlan>,
    shared: Arc<Shared>,
    planner: Planner,
) -> kube::Result<Action> {
    match answer_or_delete(&plan, &shared, planner).await {
        // Whoever asked has deleted it.
        Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => Ok(Action::await_change()),
        done => done.inspect_err(super::log::failed),
    }
}

async fn answer_or_delete(plan: &PublicationPlan, shared: &Shared, planner: Planner) -> kube::Result<Action> {
    let client = &shared.client;
    if plan.status.as_ref().is_some_and(|status| status.verdict.is_some()) {
        let api = Api::<PublicationPlan>::namespaced(client.clone(), &plan.namespace().unwrap_or_default());
        api.delete(&plan.name_any(), &DeleteParams::default()).await?;
        return Ok(Action::await_change());
    }
    // It tells whoever waits that an operator is there.
    let begun = PublicationPlanStatus { start_time: Some(kube_now()), ..PublicationPlanStatus::default() };
    write_status(client, plan, &begun, None).await?;
    let answer = planner(client, &shared.scope, plan).await;
    write_status(client, plan, &PublicationPlanStatus { start_time: begun.start_time, ..answer }, None)
        .await?;
    Ok(Action::requeue(KEPT))
}
