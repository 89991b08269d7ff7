//! Turns Kubernetes objects into what the protocol needs: access rules, the control table's root in Keeper, table names and a
//! connection. The controllers and the commands share this code, so that `plan` says what the operator would do.

pub(crate) mod checks;
pub(crate) mod credentials;
#[cfg(test)]
mod digest_tests;
pub(crate) mod discovery;
pub(crate) mod examination;
pub(crate) mod owner;
pub(crate) mod placement;
pub(crate) mod rebuild;
mod references;
#[cfg(test)]
mod released_tests;
pub(crate) mod repair;
pub(crate) mod retention;
pub(crate) mod rollups;
pub(crate) mod set;
pub(crate) mod status;
pub(crate) mod terms;

use crate::api::{self, AccessRule, ClusterPublication, ConditionType, PublicationCluster, is_true};
use credentials::deadlines;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, ResourceExt};
use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::admission::preflight::{Accepted, DependentKind};
use publication_protocol::driver::intent::Intent;
use publication_protocol::record::Owner;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{
    Invocation, NameError, Names, PARTITION_INFIX, RootId, RowExpectation, TableUuid, operation_id,
    plan_digest,
};
use publication_protocol::types::remedies::SEE_CLUSTER;
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// Longest `spec.invocationId`: in characters as the schema counts them, and in bytes.
const INVOCATION_CHARS_MAX: usize = 256;
const INVOCATION_BYTES_MAX: usize = 512;

/// The platform lets this object publish there. Returns every access entry that admits it.
pub(crate) async fn admitted<'a>(
    client: &Client,
    object: &ClusterPublication,
    cluster: &'a PublicationCluster,
) -> Result<Vec<&'a AccessRule>, Finding> {
    let own = object.namespace().unwrap_or_default();
    let namespace = cluster.namespace().unwrap_or_default();
    let database = &object.spec.database;
    let rules = &cluster.spec.access;
    let labels = selected_labels(client, cluster, &own).await?;
    let admitting =
        Vec::from_iter(rules.iter().filter(|rule| rule.admits(&namespace, &own, &labels, database)));
    // What was sent is carried through, also when the request table is no longer configured.
    let sent =
        object.status.as_ref().is_some_and(|status| status.holds_record() && status.dispatch_time.is_some());
    let counts = |rule: &&AccessRule| sent || is_own_entry(object, rule);
    if admitting.iter().any(counts) {
        references::permitted(object, |other| {
            rules.iter().filter(counts).any(|rule| rule.admits(&namespace, &own, &labels, other))
        })?;
        return Ok(admitting);
    }
    Err(not_admitted(cluster, &own, database))
}

/// The platform lets this namespace publish to the database, under any access entry.
pub(crate) async fn ensure_access(
    client: &Client,
    cluster: &PublicationCluster,
    own: &str,
    database: &str,
) -> Result<(), Finding> {
    let (namespace, labels) =
        (cluster.namespace().unwrap_or_default(), selected_labels(client, cluster, own).await?);
    let admits = cluster.spec.access.iter().any(|rule| rule.admits(&namespace, own, &labels, database));
    if admits { Ok(()) } else { Err(not_admitted(cluster, own, database)) }
}

/// The labels of the namespace, if an access entry selects by them.
async fn selected_labels(
    client: &Client,
    cluster: &PublicationCluster,
    namespace: &str,
) -> Result<BTreeMap<String, String>, Finding> {
    match cluster.spec.access.iter().any(|rule| rule.namespaces.needs_labels()) {
        true => labels(client, namespace).await,
        false => Ok(BTreeMap::new()),
    }
}

fn not_admitted(cluster: &PublicationCluster, own: &str, database: &str) -> Finding {
    let message = format!(
        "clusterRef: {}/{} does not let namespace {own} publish database {database}; the platform grants it in spec.access",
        cluster.namespace().unwrap_or_default(),
        cluster.name_any()
    );
    Rule::Api.blocks(ErrorCode::ReferenceDenied, message)
}

/// W-2: a request from SQL has the rights and defaults of its table's access entry only. Other objects have those of any entry.
fn is_own_entry(object: &ClusterPublication, entry: &AccessRule) -> bool {
    let requests = entry.sql_requests.as_ref();
    object.request_table().is_none_or(|table| requests.is_some_and(|requests| requests.table == table))
}

/// What is said of a reference to nothing.
pub(crate) fn no_cluster(namespace: &str, name: &str) -> Finding {
    let message = format!("clusterRef: PublicationCluster {namespace}/{name} does not exist");
    Rule::Api.blocks(ErrorCode::ReferenceNotFound, message).remedied(
        "Name a Kubernetes object with its namespace, and not a cluster of system.clusters. `kubectl get publicationclusters -A` lists them.",
    )
}

/// A cluster that is going takes nothing new; what was dispatched there is carried through.
pub(crate) fn not_going(object: &ClusterPublication, cluster: &PublicationCluster) -> Result<(), Finding> {
    if cluster.metadata.deletion_timestamp.is_none() || object.holds_record() {
        return Ok(());
    }
    let message = format!(
        "clusterRef: PublicationCluster {}/{} is being deleted and takes no new publications",
        cluster.namespace().unwrap_or_default(),
        cluster.name_any()
    );
    Err(Rule::Api.blocks(ErrorCode::ReferenceNotFound, message))
}

pub(crate) async fn labels(client: &Client, namespace: &str) -> Result<BTreeMap<String, String>, Finding> {
    let api: Api<Namespace> = Api::all(client.clone());
    match api.get_metadata_opt(namespace).await {
        Ok(found) => Ok(found.and_then(|n| n.metadata.labels).unwrap_or_default()),
        Err(_) => {
            let message = format!("clusterRef: the labels of namespace {namespace} cannot be read");
            Err(Rule::Api.waits(ErrorCode::ReferenceDenied, message))
        }
    }
}

/// What `spec.access` lets be published, each once.
pub(crate) fn scopes(cluster: &PublicationCluster) -> Vec<DatabaseScope> {
    let patterns = cluster.spec.access.iter().flat_map(|rule| &rule.databases);
    patterns.filter_map(scope).collect::<BTreeSet<_>>().into_iter().collect()
}

pub(crate) fn scope(pattern: &api::DatabasePattern) -> Option<DatabaseScope> {
    match (&pattern.name, &pattern.prefix) {
        (Some(name), _) => Some(DatabaseScope::Name(name.clone())),
        (None, Some(prefix)) => Some(DatabaseScope::Prefix(prefix.clone())),
        (None, None) => None,
    }
}

/// Root of a cluster whose control table is ready; otherwise what stands against it.
pub(crate) fn root(cluster: &PublicationCluster) -> Result<RootId, Finding> {
    let status = cluster.status.clone().unwrap_or_default();
    // What a probe said of another spec says nothing of this one: its replicas may be another cluster's.
    if status.observed_generation != cluster.metadata.generation {
        return Err(unprobed(cluster));
    }
    let root = status.control_table_root.clone().and_then(|root| RootId::try_from(root).ok());
    match root {
        Some(root) if is_true(&status.conditions, ConditionType::FacadeReady) => Ok(root),
        _ => Err(not_ready(cluster)),
    }
}

/// The cluster's own trouble is the publication's: same code, rule and words, and it is waited for alike.
fn not_ready(cluster: &PublicationCluster) -> Finding {
    match cluster.status.as_ref().and_then(status::finding) {
        Some(Finding { severity, code, rule, message, .. }) => {
            let words = format!("PublicationCluster {}: {message}", cluster.name_any());
            Finding::new(severity, code, rule, words).remedied(SEE_CLUSTER)
        }
        None => unprobed(cluster),
    }
}

fn unprobed(cluster: &PublicationCluster) -> Finding {
    let message =
        format!("PublicationCluster {} has not been probed yet with its current spec", cluster.name_any());
    Rule::B5.waits(ErrorCode::AuthorityUnavailable, message)
}

/// the names of an object.
pub(crate) fn names(object: &ClusterPublication, cluster_name: &str) -> Result<Names, Finding> {
    let spec = &object.spec;
    Names::of_either(cluster_name, &spec.database, &spec.target, &spec.candidate).map_err(|error| {
        if error == NameError::NotACandidate && spec.candidate.starts_with(&format!("{}{PARTITION_INFIX}", spec.target)) {
            let message = "candidate: the suffix after `__part_` must begin with a letter or digit, and must not contain `__part_`, `__pub_` or `__retired_`";
            return Rule::T1.blocks(ErrorCode::SpecInvalid, message);
        }
        let code = match error {
            NameError::TooLong { .. } => ErrorCode::NameTooLong,
            _ => ErrorCode::SpecInvalid,
        };
        Rule::A8.blocks(code, error.to_string())
    })
}

fn is_invocation(id: &str) -> bool {
    let fits = id.len() <= INVOCATION_BYTES_MAX && id.chars().count() <= INVOCATION_CHARS_MAX;
    fits && !id.is_empty() && !id.chars().any(char::is_control)
}

/// what identifies the run that asks.
pub(crate) fn invocation(object: &ClusterPublication) -> Result<Invocation, Finding> {
    match &object.spec.invocation_id {
        Some(id) if !is_invocation(id) => {
            let message = format!(
                "invocationId: must have 1 to {INVOCATION_CHARS_MAX} characters in at most {INVOCATION_BYTES_MAX} bytes, and no control characters"
            );
            Err(Rule::A2.blocks(ErrorCode::SpecInvalid, message))
        }
        Some(id) => Ok(Invocation::Given(id.clone())),
        None => Ok(Invocation::Object(object.uid().unwrap_or_default())),
    }
}

/// the operation that an object asks for.
pub(crate) fn intent(
    kube_uid: &str,
    object: &ClusterPublication,
    cluster: &PublicationCluster,
    root: RootId,
    now_ms: u64,
) -> Result<Intent, Finding> {
    let spec = &object.spec;
    let names = names(object, &cluster.spec.cluster_name)?;
    let rows = match object.spec.rebuild {
        Some(_) => RowExpectation::Between { min: 0, max: None },
        None => rows(object)?,
    };
    let plan = api::digests::whole_plan(plan_digest(&spec.candidate, rows), spec);
    let invocation = invocation(object)?;
    let namespace = object.namespace().unwrap_or_default();
    let created_ms = created_ms(object);
    let status = object.status.clone().unwrap_or_default();
    let shown_root = status.control_table_root.and_then(|root| RootId::try_from(root).ok());
    let shown_version = status.authority_version.and_then(|v| u64::try_from(v).ok());
    let uid = object.uid().unwrap_or_default();
    Ok(Intent {
        operation: operation_id(kube_uid, &namespace, &invocation, plan, root, &names),
        root,
        names,
        rows,
        plan,
        owner: Owner { kube_uid: kube_uid.to_owned(), namespace, name: object.name_any(), uid, created_ms },
        declared_internal_replication: cluster.spec.declare.internal_replication,
        accepted: accepted(&cluster.spec.accept),
        terms: publication_protocol::admission::Terms::unguarded(),
        deadlines: deadlines(cluster),
        deleted: object.is_called_off(),
        deadline_passed: deadline_passed(object, now_ms),
        suspended: cluster.spec.suspend,
        behind: None,
        witnessed: shown_root.zip(shown_version),
        changed: false,
        replaces: status.predecessor.and_then(|old| TableUuid::parse(&old.uuid)),
        publishes: status.desired.and_then(|new| TableUuid::parse(&new.uuid)),
        denied: None,
        delay_round_ms: 0,
    })
}

/// B-4, B-9: the platform's words, as the protocol's.
pub(crate) fn accepted(accept: &api::Accept) -> Accepted {
    Accepted {
        dependents: accept.dependents.iter().map(|kind| dependent(*kind)).collect(),
        untested_versions: accept.untested_versions.iter().cloned().collect(),
    }
}

fn dependent(kind: api::DependentKind) -> DependentKind {
    match kind {
        api::DependentKind::MaterializedView => DependentKind::MaterializedView,
        api::DependentKind::View => DependentKind::View,
        api::DependentKind::Dictionary => DependentKind::Dictionary,
        api::DependentKind::RowPolicy => DependentKind::RowPolicy,
        api::DependentKind::ColumnGrant => DependentKind::ColumnGrant,
    }
}

/// When `admissionDeadlineSeconds` is over, wall clock.
pub(crate) fn deadline_ms(object: &ClusterPublication) -> Option<u64> {
    let seconds = object.spec.admission_deadline_seconds.and_then(|s| u64::try_from(s).ok());
    seconds.map(|s| created_ms(object) + s * 1000)
}

/// `admissionDeadlineSeconds` is over.
pub(crate) fn deadline_passed(object: &ClusterPublication, now_ms: u64) -> bool {
    object.is_release_pending() || deadline_ms(object).is_some_and(|at| now_ms > at)
}

pub(crate) fn rows(object: &ClusterPublication) -> Result<RowExpectation, Finding> {
    let bounds = object.spec.rows.bounds().ok_or_else(|| {
        let message = "rows: give exact, or min and max with min <= max, none negative";
        Rule::A2.blocks(ErrorCode::SpecInvalid, message)
    })?;
    Ok(match (object.spec.rows.exact.is_some(), bounds) {
        (true, (exact, _)) => RowExpectation::Exact(exact),
        (false, (min, max)) => RowExpectation::Between { min, max },
    })
}

/// Creation time, wall clock; 0 for what was never created.
pub(crate) fn created_ms(object: &ClusterPublication) -> u64 {
    let created = object.creation_timestamp().map_or(0, |t| t.0.as_millisecond());
    u64::try_from(created).unwrap_or(0)
}
