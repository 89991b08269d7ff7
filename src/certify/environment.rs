//! Reads what the results hold for. No read here can fail a run: what the login may not see is unknown.

use super::objects::Objects;
use super::rules::report::{Described, Environment, Grants, Keeper, Known};
use super::servers::Servers;
use crate::api::PublicationCluster;
use crate::cluster_access::credentials::{check_user_as_caller, user_as_caller};
use crate::receipts;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use publication_protocol::admission::preflight::server_settings::{SESSION_ZONE, TUPLE_SUMS, of_profiles};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::types::canonical::Digest;
use serde_json::json;
use std::collections::BTreeMap;

/// Only listed settings enter a report, because others can have a secret. A server leaves out those that it does not know.
const OF_PROFILES: &[&str] = &[
    SESSION_ZONE,
    "allow_experimental_analyzer",
    "async_insert",
    "compatibility",
    "distributed_ddl_entry_format_version",
    "distributed_foreground_insert",
    "final",
    "insert_quorum",
    "insert_quorum_parallel",
    "log_queries",
    "materialized_views_ignore_errors",
    "max_insert_threads",
    "prefer_localhost_replica",
    "select_sequential_consistency",
    "wait_for_async_insert",
];
const OF_MERGE_TREE: &[&str] = &[
    TUPLE_SUMS,
    "allow_remote_fs_zero_copy_replication",
    "enable_block_number_column",
    "max_parts_in_total",
    "min_replicated_logs_to_keep",
    "old_parts_lifetime",
    "replicated_deduplication_window",
    "replicated_fetches_min_part_level",
    "storage_policy",
];
const OF_SERVERS: &[&str] = &[
    "database_atomic_delay_before_drop_table_sec",
    "default_replica_name",
    "default_replica_path",
    "dictionaries_lazy_load",
    "distributed_ddl.pool_size",
    "max_table_size_to_drop",
];
const OF_THE_PLATFORM: [&str; 7] = [
    "accept",
    "declare",
    "membership",
    "recovery",
    "staleCandidates",
    "statementTimeoutSeconds",
    "targetWrites",
];

/// `operation` is a publication of this run.
pub(super) async fn read(servers: &Servers, objects: &Objects, operation: Option<&String>) -> Environment {
    let platform = objects.platform().await;
    let of_platform = |cluster: &PublicationCluster| {
        let spec = &json!(cluster)["spec"];
        OF_THE_PLATFORM.into_iter().filter_map(|field| Some((field, spec.get(field)?.clone()))).collect()
    };
    Environment {
        command_version: env!("CARGO_PKG_VERSION"),
        command_commit: Known(option_env!("PUBLICATION_COMMIT").filter(|it| !it.is_empty())),
        operator_version: Known(operator_version(objects, operation).await),
        kubernetes_version: Known(objects.client.apiserver_version().await.ok().map(|it| it.git_version)),
        publication_cluster: objects.shown_cluster(),
        publication_cluster_settings: Known(platform.as_ref().map(of_platform)),
        cluster: servers.cluster.clone(),
        database: servers.database.clone(),
        servers: described(servers).await,
        grants: Grants {
            login: Known(grants(servers, "CURRENT_USER").await),
            operator: Known(operator_grants(servers, objects, platform.as_ref()).await),
            rebuild_users: Known(rebuild_grants(servers, objects, platform.as_ref()).await),
        },
    }
}

/// Only a receipt says which operator has done the work.
async fn operator_version(objects: &Objects, operation: Option<&String>) -> Option<String> {
    let name = receipts::name(&Digest::try_from(operation?.clone()).ok()?);
    let stored =
        Api::<ConfigMap>::namespaced(objects.client.clone(), objects.home()).get(&name).await.ok()?;
    Some(receipts::document(&stored)?.operator_version.clone())
}

async fn described(servers: &Servers) -> Vec<Described> {
    let flags = "CAST(enabled_feature_flags, 'Array(String)')";
    let keepers =
        servers.ask::<Vec<String>>(flags, "system.zookeeper_connection WHERE name = 'default'").await.ok();
    let profiles = settings(servers, "settings", OF_PROFILES.iter().copied().chain(of_profiles())).await;
    let merge_tree = settings(servers, "merge_tree_settings", OF_MERGE_TREE.iter().copied()).await;
    let own = settings(servers, "server_settings", OF_SERVERS.iter().copied()).await;
    let each = servers.all.iter().enumerate().map(|(at, server)| Described {
        server: server.clone(),
        keeper: Known(keepers.as_ref().and_then(|all| all[at].1.first().cloned().map(Keeper::with))),
        settings: Known(profiles.get(at).cloned()),
        merge_tree_settings: Known(merge_tree.get(at).cloned()),
        server_settings: Known(own.get(at).cloned()),
    });
    each.collect()
}

/// Gives one map for each server, or none at all.
async fn settings(
    servers: &Servers,
    table: &str,
    names: impl Iterator<Item = &str>,
) -> Vec<BTreeMap<String, String>> {
    let source = format!("system.{table} WHERE name IN ({})", Vec::from_iter(names.map(literal)).join(", "));
    let each = servers.ask::<(String, String)>("(name, value)", &source).await.unwrap_or_default();
    each.into_iter().map(|(_, settings)| BTreeMap::from_iter(settings)).collect()
}

async fn grants(servers: &Servers, user: &str) -> Option<Vec<String>> {
    let sql = format!("SHOW GRANTS FOR {user} FORMAT JSONCompactEachRow");
    Some(servers.session.rows::<Vec<String>>(&sql, &[]).await.ok()?.concat())
}

async fn operator_grants(
    servers: &Servers,
    objects: &Objects,
    platform: Option<&PublicationCluster>,
) -> Option<Vec<String>> {
    grants(servers, &identifier(&user_as_caller(&objects.client, platform?).await.ok()?)).await
}

async fn rebuild_grants(
    servers: &Servers,
    objects: &Objects,
    platform: Option<&PublicationCluster>,
) -> Option<Vec<String>> {
    let (platform, mut all) = (platform?, Vec::new());
    for entry in &platform.spec.access {
        let has_database = entry.databases.iter().any(|it| it.matches(&servers.database));
        if let Some(login) = entry.rebuild_user.as_ref().filter(|_| has_database) {
            let user = check_user_as_caller(&objects.client, platform, &login.secret_ref.name).await.ok()?;
            all.extend(grants(servers, &identifier(&user)).await?);
        }
    }
    Some(all)
}
