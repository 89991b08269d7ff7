//! Creates the PublicationCluster. One that exists keeps its spec, and gains only what `--database`, `--rebuilds`, `--hold-writers` and `--sql-requests` ask for.

use super::Stop;
use super::object::{Home, Object};
use super::server::Server;
use crate::api::{AccessRule, ConditionType, PublicationCluster};
use crate::cli::failure::Failure;
use crate::cli::init::render;
use crate::cli::init::setup::Setup;
use crate::cli::output::put;
use crate::presentation::text::screen;
use crate::wait::Wait;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};
use std::time::Duration;

/// The operator looks at a refused cluster again within a minute.
const READY_WITHIN: Duration = Duration::from_secs(180);
const UNSEEN_AFTER: Duration = Duration::from_secs(10);

fn api(home: &Home) -> Api<PublicationCluster> {
    Api::namespaced(home.client.clone(), &home.namespace)
}

/// The object to write. If it exists, its access entry decides which databases the setup has.
pub(super) async fn wanted(home: &Home, setup: &mut Setup<'_>, servers: &[Server]) -> Result<Object, Stop> {
    let listed = api(home).list(&ListParams::default().limit(1)).await;
    if matches!(listed, Err(kube::Error::Api(status)) if status.code == 404) {
        let why = "Kubernetes does not know PublicationClusters. Install the operator's chart first.";
        return Err(Stop::Refused(why.to_owned()));
    }
    let spec = serde_yaml::from_str::<Value>(&render::manifest(setup))?["spec"].take();
    let mut cluster = home.object::<PublicationCluster>(&setup.args.name, json!({ "spec": spec })).await?;
    if cluster.is_new() {
        return Ok(cluster);
    }
    if !has_one_of(&cluster, servers).await? {
        return Err(Stop::Refused(format!("the {cluster} is for other servers. Choose another --name.")));
    }
    for (field, option) in [
        ("clusterName", "--clickhouse-cluster"),
        ("controlDatabase", "--control-database"),
        ("auth", "--secret"),
    ] {
        if cluster.fields()["spec"][field] != spec[field] {
            return Err(differs(&cluster, field, option));
        }
    }
    let asked: AccessRule = serde_json::from_value(spec["access"][0].clone())?;
    let is_meant = |entry: &AccessRule| {
        let has_the_databases = entry.databases.len() == asked.databases.len()
            && asked.databases.iter().all(|database| entry.databases.contains(database));
        entry.namespaces == asked.namespaces && (has_the_databases || setup.args.databases.is_empty())
    };
    let entries: Option<Vec<AccessRule>> =
        serde_json::from_value(cluster.fields()["spec"]["access"].clone())?;
    let entries = entries.unwrap_or_default();
    if let Some(at) = entries.iter().position(is_meant) {
        setup.object.spec.access = vec![entries[at].clone()];
        extend_entry(&mut cluster, at, &spec["access"][0])?;
    } else if entries.iter().any(|entry| entry.namespaces == asked.namespaces) {
        // In an existing entry, the databases would also open to its SQL requests and to its users of checks and rebuilds.
        cluster.add(format!("an access entry for {}", setup.args.databases.join(", ")), |fields| {
            fields["spec"]["access"]
                .as_array_mut()
                .into_iter()
                .for_each(|all| all.push(spec["access"][0].clone()));
        });
    } else {
        return Err(Stop::Refused(format!(
            "the {cluster} exists, and its access does not agree with --allow-namespace. \
             To give a further team access, add this entry to its spec.access, and run the command again:\n\n- {}",
            spec["access"][0]
        )));
    }
    if setup.args.rebuilds {
        accept_views(&mut cluster);
    }
    Ok(cluster)
}

fn differs(cluster: &Object, field: &str, options: &str) -> Stop {
    Stop::Refused(format!(
        "the {cluster} exists, and its {field} does not agree with {options}. Change the command or the object."
    ))
}

/// It is also true while the operator has reached no server.
async fn has_one_of(cluster: &Object, servers: &[Server]) -> Result<bool, Stop> {
    let replicas = cluster.fields()["status"]["members"].as_array().into_iter().flatten();
    let known: Vec<&str> = replicas.filter_map(|replica| replica["serverUuid"].as_str()).collect();
    for server in servers {
        if known.contains(&server.run("SELECT serverUUID()").await?.as_str()) {
            return Ok(true);
        }
    }
    Ok(known.is_empty())
}

fn extend_entry(cluster: &mut Object, at: usize, asked: &Value) -> Result<(), Stop> {
    for (field, option) in [
        ("rebuildUser", "--rebuilder-secret"),
        ("holdWriters", "--hold-writers"),
        ("sqlRequests", "--sql-requests"),
    ] {
        let Some(value) = asked.get(field) else { continue };
        let path = format!("access[{at}].{field}");
        match cluster.fields()["spec"]["access"][at].get(field) {
            None => cluster.add(path, |fields| fields["spec"]["access"][at][field] = value.clone()),
            Some(stored) if stored == value => {}
            Some(_) => return Err(differs(cluster, &path, option)),
        }
    }
    Ok(())
}

/// A backfill has a materialized view, and a rebalance has a Distributed table, which counts as a view.
fn accept_views(cluster: &mut Object) {
    for kind in ["View", "MaterializedView"] {
        let mut kinds =
            cluster.fields()["spec"]["accept"]["dependents"].as_array().cloned().unwrap_or_default();
        if !kinds.contains(&json!(kind)) {
            kinds.push(json!(kind));
            cluster.add(format!("{kind} to accept.dependents"), |fields| {
                fields["spec"]["accept"]["dependents"] = json!(kinds);
            });
        }
    }
}

/// Waits for `Ready`, and prints each reason that the operator gives meanwhile.
pub(super) async fn becomes_ready(home: &Home, name: &str) -> Result<bool, Failure> {
    let (mut wait, mut said) = (Wait::every_ms(500), String::new());
    while wait.elapsed() < READY_WITHIN {
        let cluster = api(home).get(name).await?;
        let ready = cluster.status.iter().flat_map(|status| &status.conditions).find(|it| {
            it.type_ == ConditionType::Ready.as_str() && it.observed_generation == cluster.metadata.generation
        });
        match ready {
            Some(ready) if ready.status == "True" => return Ok(true),
            Some(ready) if ready.message != said => {
                put(&screen(&format!("  {}: {}\n", ready.reason, ready.message)))?;
                said.clone_from(&ready.message);
            }
            None if said.is_empty() && wait.elapsed() > UNSEEN_AFTER => {
                said = "  The operator has not seen it yet. Check that it runs, and that it watches this namespace.\n".to_owned();
                put(&said)?;
            }
            _ => {}
        }
        wait.pause().await;
    }
    Ok(false)
}
