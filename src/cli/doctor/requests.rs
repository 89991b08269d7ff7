//! W-1: for each `sqlRequests` entry, its namespace, its table on every replica and the operator's grants on it.

use super::judge::{Seen, named, plain};
use crate::api::{AccessRule, ConditionType, PublicationCluster};
use crate::cli::request_grants::{OPERATOR, entries};
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::checkup::keeper_paths;
use crate::clickhouse::sql::requests::PATH_PREFIX;
use crate::cluster_access::examination::replica_of;
use crate::presentation::note::{Level, Note};
use futures::future::join_all;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, ResourceExt};
use publication_protocol::admission::preflight::Grant;
use publication_protocol::admission::preflight::grants::holds;
use publication_protocol::observation::unread::read_failure;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const CHECK: &str = "SQL requests";

/// What one replica showed.
struct Shown<'a> {
    name: String,
    /// None if they could not be read, which has its own check.
    grants: Option<&'a [Grant]>,
    /// Of the tables in the control database.
    paths: BTreeMap<String, Option<String>>,
}

/// Reads nothing for a cluster without `sqlRequests`.
pub(super) async fn checks(
    client: &Client,
    connection: &Connection,
    object: &PublicationCluster,
    seen: &Seen,
) -> Vec<Note> {
    if entries(object).next().is_none() {
        return Vec::new();
    }
    let (replicas, mut notes) = replicas(connection, seen).await;
    let whole = replicas.len() == seen.probes.len() && replicas.iter().all(|it| it.grants.is_some());
    for (entry, table, space) in entries(object) {
        notes.extend(namespace(client, object, entry, &table.table, space).await);
        let found = on_replicas(&table, &replicas);
        if found.is_empty() && whole {
            let TableName { database, table } = table;
            let message =
                format!("{database}.{table} is the same on every replica, and the user has the grants");
            notes.push(plain(Level::Ok, CHECK, Rule::W1.id(), message, None));
        }
        notes.extend(found);
    }
    if notes.iter().all(|note| note.level >= Level::Warn) {
        notes.extend(reported(object));
    }
    notes
}

/// The replicas that answer. One that did not answer the probe has its own check.
async fn replicas<'a>(connection: &Connection, seen: &'a Seen) -> (Vec<Shown<'a>>, Vec<Note>) {
    let answering = connection.endpoints().iter().zip(&seen.probes);
    let answering = answering.filter_map(|(endpoint, probe)| Some((endpoint, probe.answer.as_ref().ok()?)));
    let reads = answering.map(|(endpoint, server)| async move {
        (endpoint, server, keeper_paths(connection, endpoint, &server.server_uuid).await)
    });
    let (mut replicas, mut unread) = (Vec::new(), Vec::new());
    for (endpoint, server, paths) in join_all(reads).await {
        let mut grants = seen.checkup.iter().flat_map(|checkup| checkup.grants.iter().flatten());
        let grants = grants.find(|(of, _)| *of == server.server_uuid).map(|(_, grants)| grants.as_slice());
        match paths {
            Ok(paths) => replicas.push(Shown { name: replica_of(server), grants, paths }),
            Err(failure) => unread.push(named(CHECK, &read_failure(endpoint.label(), failure), true)),
        }
    }
    (replicas, unread)
}

fn blocked(code: ErrorCode, message: String, remedy: String) -> Note {
    Note { remedy: Some(remedy), ..named(CHECK, &Rule::W1.blocks(code, message), false) }
}

fn on_replicas(table: &TableName, replicas: &[Shown<'_>]) -> Vec<Note> {
    const DROP: &str =
        "Choose another sqlRequests.table, or drop that table so that the operator creates its own.";
    let shown = format!("{}.{}", table.database, table.table);
    let (mut notes, mut paths) = (Vec::new(), BTreeSet::new());
    for Shown { name, grants, paths: tables } in replicas {
        let lacks = |right, groups| grants.is_some_and(|grants| !holds(grants, right, groups, table));
        let missing = OPERATOR.iter().filter(|(right, groups, _)| lacks(right, groups));
        let missing = missing.map(|(right, ..)| *right).collect::<Vec<_>>().join(", ");
        if !missing.is_empty() {
            let message = format!("on {name} the operator's user lacks {missing} on {shown}");
            let remedy = format!(
                "Run this there. `grants` prints it together with the authors' role.\n\nGRANT {missing} ON {} TO <user>",
                crate::clickhouse::sql::table(table)
            );
            notes.push(blocked(ErrorCode::AccessDenied, message, remedy));
        }
        match tables.get(&table.table) {
            Some(Some(path)) if path.starts_with(PATH_PREFIX) => drop(paths.insert(path)),
            Some(_) => {
                let message = format!("on {name} {shown} is not the operator's request table");
                notes.push(blocked(ErrorCode::AuthorityConflict, message, DROP.to_owned()));
            }
            None if missing.is_empty() => {
                let remedy = "Wait for the operator to create it. If nothing changes, check that the cluster is not suspended, and read the message of its Ready condition.";
                let message = format!("{shown} does not exist on {name}");
                notes.push(plain(Level::Wait, CHECK, Rule::W1.id(), message, Some(remedy)));
            }
            None => {}
        }
    }
    if paths.len() > 1 {
        let message = format!("{shown} has different Keeper paths, so the replicas do not share its rows");
        notes.push(blocked(ErrorCode::AuthorityConflict, message, DROP.to_owned()));
    }
    notes
}

async fn namespace(
    client: &Client,
    object: &PublicationCluster,
    entry: &AccessRule,
    table: &str,
    name: &str,
) -> Option<Note> {
    let allows = |labels| entry.namespaces.matches(&object.namespace().unwrap_or_default(), name, labels);
    let denied = || {
        let message = format!("the access entry of {table} does not allow namespace {name}");
        let remedy = "Change sqlRequests.namespace, the entry's namespaces, or the labels of that namespace.";
        blocked(ErrorCode::ReferenceDenied, message, remedy.to_owned())
    };
    match Api::<Namespace>::all(client.clone()).get_metadata_opt(name).await {
        Ok(Some(found)) => (!allows(found.labels())).then(denied),
        Ok(None) => Some(blocked(
            ErrorCode::ReferenceNotFound,
            format!("namespace {name} does not exist, so the requests in {table} cannot be published"),
            format!("Run `kubectl create namespace {name}`, or change sqlRequests.namespace."),
        )),
        Err(_) if !entry.namespaces.needs_labels() && !allows(&BTreeMap::new()) => Some(denied()),
        // The chart's platform role may not read namespaces, and must still be able to get a healthy verdict.
        Err(_) => {
            let message = format!("cannot read namespace {name}, so doctor did not check it for {table}");
            let remedy = "Run doctor as a user who may get that namespace.";
            Some(plain(Level::Warn, CHECK, Rule::W1.id(), message, Some(remedy)))
        }
    }
}

/// Only the operator knows which namespaces it watches, and whether a request table is another PublicationCluster's.
fn reported(object: &PublicationCluster) -> Option<Note> {
    let conditions = &object.status.as_ref()?.conditions;
    let trouble = &conditions
        .iter()
        .find(|condition| condition.type_ == ConditionType::RequestsBlocked.as_str())?
        .message;
    let remedy = "Do what the message says. If you have just done so, run doctor again in a moment.";
    Some(plain(Level::Wait, CHECK, Rule::W1.id(), format!("the operator reports: {trouble}"), Some(remedy)))
}
