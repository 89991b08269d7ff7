//! the statements that give a server the operator's user, and each `checkUser` and `rebuildUser`.

use crate::api::PublicationCluster;
use crate::cli::grants;
use crate::cli::password::create_user;
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::survey::Surveyor;
use crate::cluster_access::credentials::{Asker, connect_check_user, login_as_caller};
use kube::Client;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::types::finding::Finding;
use std::collections::BTreeSet;

/// Gives each statement with the server that must run it.
pub(super) async fn lacking(
    client: &Client,
    cluster: &PublicationCluster,
    connection: &Connection,
) -> Result<Vec<(String, String)>, Finding> {
    let login =
        login_as_caller(client, cluster, &cluster.spec.auth.secret_ref.name, "auth.secretRef").await?;
    let usual = grants::report(String::new(), cluster, login.0.clone()).statements;
    let usual = usual.into_iter().chain(grants::for_following(&login.0)).map(|grant| grant.sql);
    let mut all = of_user(connection, &login, usual.collect()).await;
    let secrets = cluster.spec.access.iter().flat_map(|entry| {
        let of_checks = entry.check_user.iter().map(|it| &it.secret_ref.name);
        of_checks.chain(entry.rebuild_user.iter().map(|it| &it.secret_ref.name))
    });
    // A Secret that cannot be used has its own finding wherever it is needed.
    for secret in BTreeSet::from_iter(secrets) {
        if let Ok(login) = login_as_caller(client, cluster, secret, "access").await
            && let Ok(connection) = connect_check_user(client, cluster, secret, Asker::Caller).await
        {
            all.extend(of_user(&connection, &login, Vec::new()).await);
        }
    }
    Ok(all)
}

/// The user gets the grants that it has on another server, or else `grants`.
async fn of_user(
    connection: &Connection,
    (user, password): &(String, String),
    mut grants: Vec<String>,
) -> Vec<(String, String)> {
    let mut servers = Vec::new();
    for endpoint in connection.endpoints() {
        match (Surveyor { connection, endpoint }).grants(user).await {
            Err(ReadFailure::Credentials) => servers.push(endpoint.label()),
            // A role may be missing on the new server, so the usual grants are better than one.
            Ok(shown)
                if grants.is_empty() || (!shown.is_empty() && shown.iter().all(|it| it.contains(" ON "))) =>
            {
                grants = shown;
            }
            Ok(_) | Err(_) => {}
        }
    }
    let statements = [vec![create_user(user, "", Some(password))], grants].concat();
    servers
        .into_iter()
        .flat_map(|server| statements.iter().map(|it| (server.to_owned(), it.clone())))
        .collect()
}
