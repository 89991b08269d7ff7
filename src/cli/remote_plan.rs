//! A plan by the operator, for an author who may not read the platform's Secret: the asking end of a PublicationPlan.

use crate::api::{
    ClusterRef, PlanMode, PublicationCluster, PublicationPlan, PublicationPlanSpec, PublicationPlanStatus,
};
use crate::cluster_access::credentials::connect_as_caller;
use crate::planner::{Answer, said, time_limit};
use crate::wait::Wait;
use kube::api::{DeleteParams, PostParams};
use kube::{Api, Client};
use publication_protocol::types::code::ErrorCode;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;

/// For one request to the API server, and for the operator to begin.
const PATIENCE: Duration = Duration::from_secs(10);

/// Whether the caller lacks the right to read the manifest's PublicationCluster or its Secret.
pub(super) async fn is_denied(client: &Client, namespace: &str, manifest: &Value) -> bool {
    let Ok(cluster) = ClusterRef::deserialize(&manifest["spec"]["clusterRef"]) else { return false };
    let api = Api::<PublicationCluster>::namespaced(client.clone(), cluster.namespace_or(namespace));
    match api.get(&cluster.name).await {
        Ok(found) => {
            connect_as_caller(client, &found).await.is_err_and(|why| why.code == ErrorCode::ReferenceDenied)
        }
        Err(error) => matches!(error, kube::Error::Api(status) if status.code == 403),
    }
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unanswered {
    #[error("it does not answer. Check that it runs, and that it watches the namespace {0}")]
    NoOperator(String),
    #[error("{0}")]
    Other(String),
}

impl From<&str> for Unanswered {
    fn from(why: &str) -> Self {
        Self::Other(why.to_owned())
    }
}

/// Asks for the plan of nothing, which a running operator begins at once.
pub(super) async fn ping(client: &Client, namespace: &str) -> Result<(), Unanswered> {
    let spec = PublicationPlanSpec { manifest: "{}".to_owned(), mode: None };
    with_plan(client, namespace, spec, async |_, _| Ok(())).await
}

pub(super) async fn ask(
    client: &Client,
    namespace: &str,
    manifest: &Value,
    mode: PlanMode,
) -> Result<Answer, Unanswered> {
    // The rest may be large, as in a manifest that was exported.
    let [version, kind, metadata, spec] =
        ["apiVersion", "kind", "metadata", "spec"].map(|key| &manifest[key]);
    let metadata = json!({"name": metadata["name"], "generateName": metadata["generateName"]});
    let manifest =
        json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}).to_string();
    let ended = async |api: &Api<PublicationPlan>, name: &str| {
        let ended =
            timeout(time_limit(mode) + PATIENCE, until(api, name, |status| status.verdict.is_some())).await;
        ended.map_err(|_| "it did not finish in time")?
    };
    let PublicationPlanStatus { verdict, report, text, .. } =
        with_plan(client, namespace, PublicationPlanSpec { manifest, mode: Some(mode) }, ended).await?;
    let text = text.unwrap_or_default();
    match (serde_json::from_value(json!(verdict)), report.and_then(|it| serde_json::from_str(&it).ok())) {
        (Ok(verdict), Some(report)) => Ok(Answer { verdict, report, text }),
        _ => Err(Unanswered::Other(text)),
    }
}

/// Creates the object, runs `once_begun` when the operator has seen it, and deletes it.
async fn with_plan<T>(
    client: &Client,
    namespace: &str,
    spec: PublicationPlanSpec,
    once_begun: impl AsyncFnOnce(&Api<PublicationPlan>, &str) -> Result<T, Unanswered>,
) -> Result<T, Unanswered> {
    let (api, name) =
        (Api::namespaced(client.clone(), namespace), format!("plan-{:016x}", rand::random::<u64>()));
    let created =
        timeout(PATIENCE, api.create(&PostParams::default(), &PublicationPlan::new(&name, spec))).await;
    created.map_err(|_| "the API server did not respond")?.map_err(|error| match &error {
        kube::Error::Api(status) if status.code == 404 => "the PublicationPlan CRD is not installed".into(),
        _ => Unanswered::Other(said(&error)),
    })?;
    let answered = async {
        let begun = timeout(PATIENCE, until(&api, &name, |status| status.start_time.is_some())).await;
        begun.map_err(|_| Unanswered::NoOperator(namespace.to_owned()))??;
        once_begun(&api, &name).await
    };
    let answer = answered.await;
    // What is left, the operator deletes.
    let _ = timeout(PATIENCE, api.delete(&name, &DeleteParams::default())).await;
    answer
}

async fn until(
    api: &Api<PublicationPlan>,
    name: &str,
    holds: impl Fn(&PublicationPlanStatus) -> bool,
) -> Result<PublicationPlanStatus, Unanswered> {
    let mut wait = Wait::every_ms(20).slowing_to(Duration::from_secs(1));
    loop {
        if let Some(status) =
            api.get(name).await.map_err(|error| Unanswered::Other(said(&error)))?.status.filter(&holds)
        {
            return Ok(status);
        }
        wait.pause().await;
    }
}
