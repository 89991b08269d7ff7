//! Reads for `plan`, with the caller's rights or the operator's: Kubernetes objects, then the ports that an admission reads. No port
//! that writes is ever built here.

use super::assemble::Seen;
use super::manifest;
use crate::api::{
    ConditionType, ExtendedCluster, ExtendedPublication, Outcome, PlanMode, RowExpectation, is_true,
};
use crate::cli::audit::AuditView;
use crate::cli::note::{CHECK_KUBECONFIG, Level, Note};
use crate::cli::output::causes;
use crate::clickhouse::{Authority, Connection, MemberCatalog};
use crate::cluster_access::credentials::{connect, connect_as_caller};
use crate::cluster_access::{self, accepted, admitted, no_cluster, not_going, root, terms};
use crate::kubernetes::scope::Scope;
use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Client, ResourceExt};
use publication_protocol::activity::{self, ActivityAnswer};
use publication_protocol::admission::{Terms, admit_with, read_failure};
use publication_protocol::canonical::Digest;
use publication_protocol::code::ErrorCode;
use publication_protocol::database::{DatabaseAsk, LogEntries, is_replicated};
use publication_protocol::driver::{
    Review, Standing, admission_ask, review_with, where_placed, where_retained,
};
use publication_protocol::finding::{Finding, Severity};
use publication_protocol::identity::Names;
use publication_protocol::intent::Intent;
use publication_protocol::phase::Phase;
use publication_protocol::ports::{Catalog, ControlTable, MembersAnswer};
use publication_protocol::preflight::{PreflightAsk, Subject};
use publication_protocol::record::{Others, Owner};
use publication_protocol::rule::Rule;
use std::sync::Arc;

/// Who looks, and how far.
#[derive(Clone, Copy)]
pub(super) struct Look<'a> {
    pub(super) client: Result<&'a Client, &'a str>,
    /// The client is the operator's, which works in these namespaces. The author may see only what `spec.access` opens.
    pub(super) operator: Option<&'a Scope>,
    pub(super) mode: PlanMode,
}

/// Reads everything about an object; a finding ends only what depends on it.
pub(super) async fn gather(
    look: Look<'_>,
    mut object: ExtendedPublication,
    set: &[ExtendedPublication],
    audit: &mut AuditView,
) -> (Seen, Terms) {
    let before_load = look.mode == PlanMode::BeforeLoad;
    if before_load {
        // Admission goes on only from a candidate that has its rows, so it is asked for any number.
        object.spec.rows = RowExpectation { exact: None, min: Some(0), max: None };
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
        return (seen, Terms::default());
    }
    let client = match look.client {
        Ok(client) => client,
        Err(why) => {
            seen.notes.push(unread("the Kubernetes API", why));
            return (seen, Terms::default());
        }
    };
    if !object.is_of_set() && !before_load {
        live(client, &mut object, &mut seen).await;
    }
    let blocked = object.status.as_ref().filter(|status| status.outcome == Some(Outcome::Blocked));
    seen.stopped = blocked.and_then(|status| status.error.clone());
    if let Some((cluster, mut terms)) = cluster(client, look.operator, &object, set, &mut seen).await {
        if before_load {
            terms.allow_empty_shards = true;
            terms.partitions.may_be_empty.clone_from(&terms.partitions.list);
        }
        super::references::among(&mut terms, &object, set, &cluster);
        members((client, look), &object, &cluster, &mut terms, &mut seen, audit).await;
        super::checks::add(client, &cluster, &terms.checks, &mut seen, (look.mode, audit)).await;
        return (seen, terms);
    }
    (seen, Terms::default())
}

/// An object that exists already: its identity and age are the operation's.
async fn live(client: &Client, object: &mut ExtendedPublication, seen: &mut Seen) {
    let namespace = object.namespace().unwrap_or_default();
    let api: Api<ExtendedPublication> = Api::namespaced(client.clone(), &namespace);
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
        Some(found) if found.spec == object.spec && found.additions() == object.additions() => {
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
    object: &ExtendedPublication,
    set: &[ExtendedPublication],
    seen: &mut Seen,
) -> Option<(ExtendedCluster, Terms)> {
    let own = object.namespace().unwrap_or_default();
    let reference = &object.spec.cluster_ref;
    let namespace = reference.namespace_or(&own);
    if let Some(Err(finding)) = operator.map(|scope| scope.covers(namespace, &reference.name)) {
        seen.notes.push(Note::of(&finding, false));
        return None;
    }
    let api: Api<ExtendedCluster> = Api::namespaced(client.clone(), namespace);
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
        Terms::default()
    });
    seen.notes.extend(not_going(object, &found).err().map(|finding| Note::of(&finding, false)));
    seen.notes.extend(suspended(&found).into_iter().chain(not_ready(&found)));
    Some((found, terms))
}

async fn members(
    (client, look): (&Client, Look<'_>),
    object: &ExtendedPublication,
    cluster: &ExtendedCluster,
    terms: &mut Terms,
    seen: &mut Seen,
    audit: &mut AuditView,
) {
    let names = match cluster_access::names(object, &cluster.spec.cluster_name) {
        Ok(names) => names,
        Err(finding) => return seen.notes.push(Note::of(&finding, false)),
    };
    let connection = match look.operator {
        Some(_) => connect(client, cluster).await,
        None => connect_as_caller(client, cluster).await,
    };
    let connection = match connection {
        Ok(connection) => Arc::new(connection),
        // What the caller may not read, the operator may.
        Err(finding) => {
            let own = finding.severity == Severity::Wait || finding.code == ErrorCode::ReferenceDenied;
            return seen.notes.push(Note::of(&finding, own));
        }
    };
    seen.names = Some(names.clone());
    let ask = admission_ask(&names);
    let catalog = MemberCatalog::new(Arc::clone(&connection));
    let intent = match intent(client, object, cluster, seen).await {
        Ok(intent) => intent,
        Err(finding) => {
            seen.notes.push(Note::of(&finding, false));
            let answer = catalog.members(&ask).await;
            unslotted(cluster, terms, &names, (&catalog, look.mode), &answer, seen).await;
            seen.answer = Some(answer);
            return;
        }
    };
    judge(client, &intent, terms, (&connection, look.mode), seen).await;
    if let Some(bound) = seen.review.as_ref().and_then(|review| review.bound.as_ref()) {
        seen.notes.extend(super::distribution::notes(&names, terms, bound, &catalog).await);
    }
    let at = (client, cluster, &connection);
    // U-3, T-5: with the record of another table it runs as a set, whose partitions always get a twin.
    if super::references::add(at, (&intent, terms), seen, (look.mode, audit)).await
        && terms.partitions.apply()
    {
        terms.retention.seconds.get_or_insert(0);
    }
}

/// Without a facade there is no slot, and the rest is judged all the same.
async fn unslotted(
    cluster: &ExtendedCluster,
    terms: &Terms,
    names: &Names,
    (catalog, mode): (&MemberCatalog, PlanMode),
    answer: &MembersAnswer,
    seen: &mut Seen,
) {
    let declared = cluster.spec.declare.internal_replication;
    let judged = seen.rows.map(|rows| admit_with(names, rows, declared, terms, answer));
    let mut findings = judged.and_then(Result::err).unwrap_or_default();
    if !answer.failures.is_empty() {
        // Told by `unread`, for each endpoint.
        findings.clear();
    }
    preflight(names, declared, (catalog, mode), (answer, Others::default()), seen).await;
    if let (Some(subject), Some(facts)) = (&seen.subject, &seen.facts) {
        let subject = seen.rows.map_or_else(|| subject.clone(), |rows| subject.clone().under(rows, terms));
        findings.extend(subject.judge(names, &accepted(&cluster.spec.accept), facts));
    }
    seen.notes.extend(findings.iter().map(|finding| Note::of(finding, false)));
}

/// The slot first, then the members, then preflight: as a pass reads them, but for the queue's backlog, which only
/// `plan` asks for; and a pass ends at the first thing that stands against it.
async fn judge(
    client: &Client,
    intent: &Intent,
    terms: &Terms,
    (connection, mode): (&Arc<Connection>, PlanMode),
    seen: &mut Seen,
) {
    let read = Authority::new(Arc::clone(connection)).read_all(&intent.key().to_string()).await;
    let (intent, against) = &where_retained(intent, terms, &read);
    seen.names = Some(intent.names.clone());
    seen.notes.extend(against.iter().map(|finding| Note::of(finding, false)));
    let catalog = MemberCatalog::new(Arc::clone(connection));
    let answer = catalog.members(&admission_ask(&intent.names)).await;
    let first = review_with(intent, terms, &read, None, &answer, None);
    let gone = match orphan(intent, &first) {
        Some(owner) => gone(client, &owner).await,
        None => None,
    };
    let mut holders = answer.clone();
    let others = where_placed(intent, terms, &read, &mut holders).others;
    // There is nothing to admit any more.
    if !matches!(first.standing, Standing::Over(_) | Standing::UnderWay) {
        preflight(
            &intent.names,
            intent.declared_internal_replication,
            (&catalog, mode),
            (&holders, others),
            seen,
        )
        .await;
        let control = Authority::new(Arc::clone(connection));
        seen.notes.extend(super::partitions::notes((intent, terms), &answer, &control, &catalog).await);
    }
    seen.review = Some(review_with(intent, terms, &read, gone, &answer, seen.facts.as_ref()));
    seen.read = Some(read);
    seen.answer = Some(holders);
}

async fn preflight(
    names: &Names,
    declared: bool,
    (catalog, mode): (&MemberCatalog, PlanMode),
    (answer, others): (&MembersAnswer, Others),
    seen: &mut Seen,
) {
    seen.subject = Subject::seen(names, declared, answer).map(|subject| subject.beside(others));
    if let Some(subject) = &seen.subject {
        let replicated = is_replicated(answer);
        // The queue is slow to read, and will be another after a load.
        let backlog = mode != PlanMode::BeforeLoad;
        let mut facts =
            catalog.preflight(&PreflightAsk { backlog: backlog && !replicated, ..subject.ask(names) }).await;
        if replicated {
            let database = catalog.database(&DatabaseAsk::new(&names.database, LogEntries::Unfinished)).await;
            if backlog {
                facts.backlog = database.backlog(&subject.inventory).unwrap_or_default();
            }
            let against = database.admit(&format!("database: {}", names.database), &subject.inventory).err();
            seen.notes.extend(against.iter().flatten().map(|finding| Note::of(finding, false)));
        }
        seen.facts = Some(facts);
        let ActivityAnswer { members, failures } = catalog.activity().await;
        // One note for each endpoint, as for every other read.
        for (endpoint, failure) in failures {
            let finding = read_failure(&endpoint, failure);
            seen.notes.push(Note::of(&finding, finding.severity == Severity::Wait));
        }
        let findings =
            activity::judge(names, &subject.cluster(), &ActivityAnswer { members, failures: Vec::new() });
        seen.notes.extend(findings.iter().map(|finding| Note::of(finding, false)));
    }
}

async fn intent(
    client: &Client,
    object: &ExtendedPublication,
    cluster: &ExtendedCluster,
    seen: &mut Seen,
) -> Result<Intent, Finding> {
    let root = root(cluster)?;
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
        // The UID is a part of the operation's identity: what the slot knows of another one would seem lost.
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

/// C-11: the owner to ask for, if the slot is only PREPARED.
fn orphan(intent: &Intent, shown: &Review) -> Option<Owner> {
    let record = &shown.slot.as_ref()?.record;
    let owner = &record.payload.owner;
    let ours = owner.kube_uid == intent.owner.kube_uid;
    (shown.standing == Standing::Held && record.phase == Phase::Prepared && ours).then(|| owner.clone())
}

async fn gone(client: &Client, owner: &Owner) -> Option<bool> {
    Some(cluster_access::owner::find(client, owner).await.ok()?.is_none())
}

fn suspended(cluster: &ExtendedCluster) -> Option<Note> {
    let message = "the PublicationCluster is suspended. The operator starts no new publications until its spec.suspend is set to false";
    cluster.spec.suspend.then(|| plain(Level::Wait, message))
}

/// Trouble of the cluster that does not keep its facade from being used.
fn not_ready(cluster: &ExtendedCluster) -> Option<Note> {
    let conditions = &cluster.status.as_ref()?.conditions;
    let not =
        |kind: ConditionType| conditions.iter().find(|c| c.type_ == kind.as_str() && c.status == "False");
    // Without a facade the operator itself says why.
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
pub(super) fn said(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        _ => causes(error),
    }
}
