//! Reads the Kubernetes objects of a plan, with the caller's rights or the operator's, and connects to the servers.

use super::assemble::Seen;
use super::examine::Examiner;
use super::manifest;
use crate::api::{
    ClusterPublication, ConditionType, Outcome, PlanMode, PublicationCluster, RowExpectation, is_true,
};
use crate::cluster_access::checks::Runner;
use crate::cluster_access::credentials::{Asker, connect, connect_as_caller};
use crate::cluster_access::{self, admitted, names, no_cluster, not_going, root, terms};
use crate::kubernetes::scope::Scope;
use crate::presentation::note::{CHECK_KUBECONFIG, Level, Note};
use crate::presentation::text::causes;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, ResourceExt};
use publication_protocol::admission::Terms;
use publication_protocol::admission::references::introduce;
use publication_protocol::driver::intent::Intent;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::identity::{Random, RootId};
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use tokio::sync::Mutex;

/// Who looks, and how far.
#[derive(Clone, Copy)]
pub(crate) struct Look<'a> {
    pub(crate) client: Result<&'a Client, &'a str>,
    /// The client is the operator's, which works in these namespaces. The author may see only what `spec.access` opens.
    pub(crate) operator: Option<&'a Scope>,
    pub(crate) mode: PlanMode,
    /// Plans that are made side by side run their checks in turn, because each check may take much of a server's memory.
    pub(crate) scan_turn: &'a Mutex<()>,
}

/// Reads everything about an object; a finding ends only what depends on it.
pub(super) async fn gather(
    look: Look<'_>,
    mut object: ClusterPublication,
    set: &[ClusterPublication],
) -> Seen {
    let before_load = look.mode == PlanMode::BeforeLoad;
    if before_load {
        // Admission goes on only from a candidate that has its rows, so it is asked for any number.
        object.spec.rows = RowExpectation { exact: None, min: Some(0), max: None, ..object.spec.rows };
        object.spec.admission_deadline_seconds = None;
        // It will be a new object. Another run with the same id may take its name meanwhile.
        (object.metadata.creation_timestamp, object.status) = (Some(Time(Timestamp::now())), None);
    }
    let spec = object.spec.clone();
    let publication = format!("{}/{}", object.namespace().unwrap_or_default(), object.name_any());
    let mut seen =
        Seen { publication, tables: Some([spec.database, spec.target, spec.candidate]), ..Seen::default() };
    seen.rows = cluster_access::rows(&object).ok();
    let wrong = [manifest::check(&object), terms::check(&object)].concat();
    if !wrong.is_empty() {
        seen.notes.extend(wrong.iter().map(|finding| Note::of(finding, false)));
        return seen;
    }
    let client = match look.client {
        Ok(client) => client,
        Err(why) => {
            seen.notes.push(unread("the Kubernetes API", why));
            return seen;
        }
    };
    if !object.is_of_set() && !before_load {
        live(client, &mut object, &mut seen).await;
    }
    let blocked = object.status.as_ref().filter(|status| status.outcome == Some(Outcome::Blocked));
    seen.stopped = blocked.and_then(|status| status.error.clone());
    let Some((cluster, mut terms)) = cluster(client, look.operator, &object, set, &mut seen).await else {
        return seen;
    };
    if before_load {
        terms.allow_empty_shards = true;
        terms.partitions.may_be_empty.clone_from(&terms.partitions.list);
    }
    among(&mut terms, &object, set, &cluster);
    if let Some(examiner) =
        examiner((client, look), &object, cluster, terms, !set.is_empty(), &mut seen).await
    {
        examiner.examine(&mut seen, look.scan_turn).await;
    }
    seen
}

/// U-2: tells a table of a set about the others. One whose spec is wrong is reported in its own plan.
fn among(
    own: &mut Terms,
    object: &ClusterPublication,
    set: &[ClusterPublication],
    cluster: &PublicationCluster,
) {
    let asked = |table: &ClusterPublication| {
        names(table, &cluster.spec.cluster_name).ok().zip(terms::terms(table, cluster, &[]).ok())
    };
    let Some((names, _)) = asked(object) else { return };
    let mut others: Vec<_> = set.iter().filter_map(asked).collect();
    let others = others.iter_mut().map(|(names, terms)| (&*names, terms));
    introduce(&mut others.chain([(&names, own)]).collect::<Vec<_>>());
}

/// An object that exists already: its identity and age are the operation's.
async fn live(client: &Client, object: &mut ClusterPublication, seen: &mut Seen) {
    let namespace = object.namespace().unwrap_or_default();
    let api: Api<ClusterPublication> = Api::namespaced(client.clone(), &namespace);
    let found = match object.metadata.name.clone().filter(|name| !name.is_empty()) {
        Some(name) => api.get_opt(&name).await.unwrap_or_else(|error| {
            seen.notes.push(unread(&format!("ClusterPublication {namespace}/{name}"), &said(&error)));
            None
        }),
        None => None,
    };
    // What a file says of these is of the object that it was exported from, and that may be gone.
    object.metadata.uid = None;
    object.status = None;
    match found {
        Some(found) if found.spec == object.spec => {
            *object = found;
        }
        Some(_) => {
            // What is planned is made after it, under another name.
            object.metadata.creation_timestamp = Some(Time(Timestamp::now()));
            let message = "metadata.name: a ClusterPublication with this name already exists with a different spec, and specs are immutable. Choose another name";
            seen.notes.push(Note::of(&Rule::Api.blocks(ErrorCode::SpecInvalid, message), false));
        }
        // What is created later is newer than everything that was published.
        None => object.metadata.creation_timestamp = Some(Time(Timestamp::now())),
    }
}

async fn cluster(
    client: &Client,
    operator: Option<&Scope>,
    object: &ClusterPublication,
    set: &[ClusterPublication],
    seen: &mut Seen,
) -> Option<(PublicationCluster, Terms)> {
    let own = object.namespace().unwrap_or_default();
    let reference = &object.spec.cluster_ref;
    let namespace = reference.namespace_or(&own);
    if let Some(Err(finding)) = operator.map(|scope| scope.covers(namespace, &reference.name)) {
        seen.notes.push(Note::of(&finding, false));
        return None;
    }
    let api: Api<PublicationCluster> = Api::namespaced(client.clone(), namespace);
    let found = match api.get_opt(&reference.name).await {
        Ok(Some(found)) => found,
        Ok(None) => {
            seen.notes.push(Note::of(&no_cluster(namespace, &reference.name), false));
            return None;
        }
        Err(error) => {
            let what = format!("PublicationCluster {namespace}/{} (spec.clusterRef)", reference.name);
            seen.notes.push(unread(&what, &said(&error)));
            return None;
        }
    };
    let mut entries = admitted(client, object, &found).await;
    // A reference makes one table's plan read another's candidate, so the whole set must be allowed.
    for table in set {
        if operator.is_some() && entries.is_ok() {
            entries = admitted(client, table, &found).await.and(entries);
        }
    }
    if let Err(finding) = &entries {
        seen.notes.push(Note::of(finding, finding.severity == Severity::Wait));
        if operator.is_some() {
            return None;
        }
    }
    let entries = entries.unwrap_or_default();
    seen.cluster = Some(format!("{namespace}/{} ({})", reference.name, found.spec.cluster_name));
    let terms = terms::terms(object, &found, &entries).unwrap_or_else(|finding| {
        seen.notes.push(Note::of(&finding, false));
        Terms::unguarded()
    });
    seen.notes.extend(not_going(object, &found).err().map(|finding| Note::of(&finding, false)));
    seen.notes.extend(suspended(&found).into_iter().chain(not_ready(&found)));
    Some((found, terms))
}

/// Connects to the servers, and reads the target's Keeper record if the cluster has a control table.
async fn examiner(
    (client, look): (&Client, Look<'_>),
    object: &ClusterPublication,
    cluster: PublicationCluster,
    terms: Terms,
    in_set: bool,
    seen: &mut Seen,
) -> Option<Examiner> {
    let refuse = |finding: Finding| seen.notes.push(Note::of(&finding, false));
    names(object, &cluster.spec.cluster_name).map_err(refuse).ok()?;
    let connection = match look.operator {
        Some(_) => connect(client, &cluster).await,
        None => connect_as_caller(client, &cluster).await,
    };
    // What the caller may not read, the operator may.
    let unread = |finding: Finding| {
        let own = finding.severity == Severity::Wait || finding.code == ErrorCode::ReferenceDenied;
        seen.notes.push(Note::of(&finding, own));
    };
    let connection = Arc::new(connection.map_err(unread).ok()?.for_a_pass());
    let root = root(&cluster).map_err(|finding| seen.notes.push(Note::of(&finding, false))).ok();
    let intent = intent(client, object, (&cluster, root), seen).await;
    let intent = intent.map_err(|finding| seen.notes.push(Note::of(&finding, false))).ok()?;
    let (client, cluster, sql_user) = (client.clone(), Arc::new(cluster), terms.checks.sql_user.clone());
    let runner = Runner { client, cluster, connection, sql_user, asker: Asker::Caller };
    let mut examiner = Examiner::new(Intent { terms, ..intent }, in_set, look.mode, runner);
    if root.is_some() {
        examiner.read_record().await;
    }
    Some(examiner)
}

async fn intent(
    client: &Client,
    object: &ClusterPublication,
    (cluster, root): (&PublicationCluster, Option<RootId>),
    seen: &mut Seen,
) -> Result<Intent, Finding> {
    let Some(root) = root else {
        // No record is read, so neither the root nor the operation's id matters.
        return cluster_access::intent("", object, cluster, RootId::draw(&Random([0; 32])), 0);
    };
    let system = Api::<Namespace>::all(client.clone()).get_metadata("kube-system").await;
    let kube_uid = system.ok().and_then(|system| system.uid());
    if kube_uid.is_none() {
        let message = "cannot read the UID of the kube-system namespace, so plan did not check whether a newer publication already ran";
        seen.notes.push(plain(Level::Warn, message));
    }
    let now_ms = u64::try_from(Timestamp::now().as_millisecond()).unwrap_or(0);
    let mut intent =
        cluster_access::intent(kube_uid.as_deref().unwrap_or_default(), object, cluster, root, now_ms)?;
    if kube_uid.is_none() {
        // The UID is a part of the operation's identity: what the record knows of another one would seem lost.
        let shown = object.status.as_ref().and_then(|status| status.operation_id.clone());
        match shown.and_then(|shown| Digest::try_from(shown).ok()) {
            Some(operation) => intent.operation = operation,
            None => intent.witnessed = None,
        }
    }
    if kube_uid.is_some() && (object.uid().is_some() || object.spec.invocation_id.is_some()) {
        seen.operation = Some(intent.operation.to_string());
    }
    Ok(intent)
}

fn suspended(cluster: &PublicationCluster) -> Option<Note> {
    let message = "the PublicationCluster is suspended. The operator starts no new publications until its spec.suspend is set to false";
    cluster.spec.suspend.then(|| plain(Level::Wait, message))
}

/// Trouble of the cluster that does not keep its control table from being used.
fn not_ready(cluster: &PublicationCluster) -> Option<Note> {
    let conditions = &cluster.status.as_ref()?.conditions;
    let not =
        |kind: ConditionType| conditions.iter().find(|c| c.type_ == kind.as_str() && c.status == "False");
    // Without a control table the operator itself says why.
    let ready = not(ConditionType::Ready).filter(|_| not(ConditionType::FacadeReady).is_none())?;
    let message = format!("the PublicationCluster is not ready: {}", ready.message);
    // The operator cannot use it, whatever the caller can.
    Some(plain(if is_true(conditions, ConditionType::Stalled) { Level::Wait } else { Level::Warn }, &message))
}

pub(super) fn unread(what: &str, why: &str) -> Note {
    Note {
        remedy: Some(CHECK_KUBECONFIG.to_owned()),
        ..plain(Level::Unknown, &format!("cannot read {what}: {why}"))
    }
}

/// What has no public code.
fn plain(level: Level, message: &str) -> Note {
    Note::plain(level, "api", message.to_owned())
}

/// Kubernetes' own words; they quote nothing but what was asked for.
pub(crate) fn said(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        _ => causes(error),
    }
}
