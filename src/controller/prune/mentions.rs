//! which tables the publications, the sets and the requests from SQL name.
//!
//! Objects are listed from the API server. A cache may lack the newest, and lacks those that do not decode.

use crate::api::{ClusterPublication, PublicationCluster, PublicationSet};
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::leftovers::requested;
use crate::cluster_access::created_ms;
use crate::controller::shared::Shared;
use crate::environment::now;
use crate::kubernetes::listed::Listed;
use k8s_openapi::NamespaceResourceScope;
use kube::api::{Api, ApiResource, DynamicObject, ListParams, Patch, PatchParams};
use kube::{Resource, ResourceExt};
use publication_protocol::admission::leftover::Mention;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Names;
use publication_protocol::types::rule::Rule;
use serde_json::json;
use std::fmt::Debug;

const PAGE_SIZE: u32 = 200;

/// Objects of every PublicationCluster count, because two of them may lead to the same servers.
pub(super) async fn read(
    shared: &Shared,
    (cluster, connection): (&PublicationCluster, &Connection),
    database: &str,
) -> Result<Vec<Mention>, Finding> {
    let mut mentions = Vec::new();
    for requests in cluster.spec.access.iter().filter_map(|entry| entry.sql_requests.as_ref()) {
        let by = format!("a request in {}", requests.table);
        let tables = requested(connection, &requests.table).await?.into_iter();
        mentions.extend(tables.map(|table| Mention { by: by.clone(), table, failed_age_seconds: None }));
    }
    let mut add = |kind: &str, object: &ClusterPublication| {
        if object.spec.database == database {
            let by = format!("{kind} {}/{}", object.namespace().unwrap_or_default(), object.name_any());
            let (target, candidate) = (object.spec.target.clone(), object.spec.candidate.clone());
            mentions.push(Mention { by: by.clone(), table: target, failed_age_seconds: None });
            mentions.push(Mention { by, table: candidate, failed_age_seconds: failed_age_seconds(object) });
        }
    };
    each(shared, |object: ClusterPublication| add("publication", &object)).await?;
    each(shared, |set: PublicationSet| set.tables().iter().for_each(|table| add("set", table))).await?;
    Ok(mentions)
}

/// Tells the failed publications of this candidate, so that `tables` stops counting it. Nothing else depends on that.
pub(in crate::controller) async fn mark_pruned(shared: &Shared, cluster: &PublicationCluster, names: &Names) {
    for object in shared.caches.tables() {
        let is_it = object.spec.database == names.database && object.spec.candidate == names.candidate;
        if !is_it || !object.is_of(cluster) {
            continue;
        }
        let kind = if object.is_of_set() {
            ApiResource::erase::<PublicationSet>(&())
        } else {
            ApiResource::erase::<ClusterPublication>(&())
        };
        let api = Api::<DynamicObject>::namespaced_with(
            shared.client.clone(),
            &object.namespace().unwrap_or_default(),
            &kind,
        );
        let mark =
            Patch::Merge(json!({"metadata": {"annotations": {object.pruned_annotation(): names.candidate}}}));
        if let Err(error) = api.patch(&object.name_any(), &PatchParams::default(), &mark).await {
            tracing::debug!(%error, "the operator could not mark a candidate as pruned");
        }
    }
}

fn failed_age_seconds(object: &ClusterPublication) -> Option<u64> {
    object.has_left_its_candidate().then(|| now().wall_ms.saturating_sub(created_ms(object)) / 1_000)
}

async fn each<K>(shared: &Shared, mut visit: impl FnMut(K)) -> Result<(), Finding>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
        + serde::de::DeserializeOwned
        + Clone
        + Debug,
{
    let unread = |_| {
        let message = format!("the operator could not list the {}", K::plural(&()));
        Rule::R8.waits(ErrorCode::EndpointUnavailable, message)
    };
    for api in shared.scope.apis::<Listed<K>>(&shared.client) {
        let mut params = ListParams::default().limit(PAGE_SIZE);
        loop {
            let page = api.list(&params).await.map_err(unread)?;
            for listed in page.items {
                let name = format!("{}/{}", listed.namespace().unwrap_or_default(), listed.name_any());
                visit(listed.object.ok_or_else(|| {
                    let message = format!("{} {name} does not decode, and may name any table", K::kind(&()));
                    Rule::R8.blocks(ErrorCode::SpecInvalid, message)
                })?);
            }
            params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
            if params.continue_token.is_none() {
                break;
            }
        }
    }
    Ok(())
}
