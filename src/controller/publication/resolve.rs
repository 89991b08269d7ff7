//! Resolve: from the object to its PublicationCluster and to the operation that it asks for. No query goes to ClickHouse.

use super::input::Input;
use super::scheduling::turns;
use super::{Context, log};
use crate::api::PublicationCluster;
use crate::cluster_access::terms::terms;
use crate::cluster_access::{self, admitted, no_cluster, not_going};
use crate::controller::shared::Shared;
use kube::{Api, ResourceExt};
use publication_protocol::admission::Terms;
use publication_protocol::driver::intent::Intent;
use publication_protocol::types::finding::{Finding, Severity};
use std::sync::Arc;

/// An operation, and the cluster to run it on.
pub(super) struct Operation {
    pub(super) cluster: Arc<PublicationCluster>,
    pub(super) intent: Intent,
}

/// The result of [`resolve`].
pub(super) struct Resolved {
    /// The operation, or why the object has none now.
    pub(super) operation: Result<Operation, Finding>,
    /// The cluster's spec has changed, and its controller has not examined it yet.
    pub(super) cluster_unexamined: bool,
}

impl Resolved {
    pub(super) fn intent(&self) -> Option<&Intent> {
        self.operation.as_ref().ok().map(|operation| &operation.intent)
    }
}

pub(super) async fn resolve(input: &Input, ctx: &Context) -> Resolved {
    match permitted_cluster(input, &ctx.shared).await {
        Ok(permitted) => {
            let cluster = &permitted.cluster;
            let examined = cluster.status.as_ref().and_then(|status| status.observed_generation);
            let cluster_unexamined = examined != cluster.metadata.generation;
            Resolved { operation: operation(input, ctx, permitted), cluster_unexamined }
        }
        Err(finding) => Resolved { operation: Err(finding), cluster_unexamined: false },
    }
}

struct Permitted {
    cluster: Arc<PublicationCluster>,
    denied: Option<Finding>,
    terms: Terms,
}

/// The cluster, if it lets the object publish. C-10: an object that has lost its access still gets the cluster, with the
/// finding, to release a prepared record that others would wait for.
async fn permitted_cluster(input: &Input, shared: &Shared) -> Result<Permitted, Finding> {
    let cluster = cluster(input, shared).await?;
    let (entries, denied) = match admitted(&shared.client, &input.object, &cluster).await {
        Ok(entries) => (entries, None),
        Err(denied) if denied.severity == Severity::Block && input.prepared => (Vec::new(), Some(denied)),
        Err(finding) => return Err(finding),
    };
    let terms = terms(&input.object, &cluster, &entries)?;
    Ok(Permitted { cluster, denied, terms })
}

async fn cluster(input: &Input, shared: &Shared) -> Result<Arc<PublicationCluster>, Finding> {
    let (namespace, name) = (input.cluster.namespace.as_deref().unwrap_or_default(), &input.cluster.name);
    shared.scope.covers(namespace, name)?;
    if let Some(cached) = shared.caches.clusters.get(&input.cluster) {
        return Ok(cached);
    }
    // Two watches have no common order, so the cache may lack a cluster that was applied together with the object.
    let api: Api<PublicationCluster> = Api::namespaced(shared.client.clone(), namespace);
    // If the GET fails, the cache's answer stands.
    let found = api.get_opt(name).await.unwrap_or_default();
    // An invalid name such as `a?` becomes part of the URL and returns the object `a`.
    let found = found.filter(|cluster| cluster.name_any() == *name);
    found.map(Arc::new).ok_or_else(|| no_cluster(namespace, name))
}

/// the operation that the object asks for, with its place in the queue.
fn operation(
    input: &Input,
    ctx: &Context,
    Permitted { cluster, denied, mut terms }: Permitted,
) -> Result<Operation, Finding> {
    let object = &input.object;
    // A table of a set has started when any has.
    if !input.state.holds_record {
        not_going(object, &cluster)?;
    }
    let root = cluster_access::root(&cluster)?;
    let intent = cluster_access::intent(&ctx.shared.kube_uid, object, &cluster, root, input.begun_ms)?;
    log::identify(object, &intent.operation.to_string());
    // A set may need an approval because of another table.
    if terms.checks.apply() || object.is_of_set() {
        terms.checks.approvals = crate::controller::approval::of(object, &ctx.shared);
        terms.checks.approvals_unread = !ctx.shared.caches.approvals_ready.is_ready();
    }
    if terms.retention.restores.is_some() {
        terms.excuses = super::excuses::of(&intent, &cluster, &ctx.shared);
    }
    // Stored references cause scans too, whatever the spec says.
    terms.checks.measured = ctx.check_runs.measured(&input.uid, terms.checks.sql_user.as_deref());
    Ok(Operation { cluster, intent: Intent { behind: turns::behind(ctx, object), denied, terms, ..intent } })
}
