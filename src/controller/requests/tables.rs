//! W-1: creates the request tables on each replica, and knows on which replicas they can be used.

use super::{Served, Table};
use crate::api::PublicationCluster;
use crate::clickhouse::requests::RequestTables;
use crate::clickhouse::sql::requests::PATH_PREFIX;
use crate::cluster_access::credentials::connect;
use crate::cluster_access::{labels, root};
use crate::controller::shared::Shared;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::unread::read_failure;
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::Notify;

/// The pause between two inspections of a replica whose tables are usable.
const INSPECT_EVERY: Duration = Duration::from_secs(60);
/// The pause after a problem doubles between these.
const RETRY: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(10));

/// The result of a replica's last inspection.
#[derive(Default)]
struct Inspection {
    server: Option<RequestTables>,
    usable: Vec<String>,
    /// By table. `None` before the first inspection.
    trouble: Option<BTreeMap<String, Finding>>,
}

/// The replicas of one cluster, in the order of the spec.
pub(super) struct Replicas {
    known: Mutex<Vec<Inspection>>,
    inspect: Vec<Notify>,
}

impl Replicas {
    pub(super) fn new(replicas: usize) -> Self {
        let (known, inspect) = (0..replicas).map(|_| (Inspection::default(), Notify::new())).unzip();
        Self { known: Mutex::new(known), inspect }
    }

    /// The first of the replicas with the most usable tables, and those tables.
    pub(super) fn best(&self) -> Option<(usize, RequestTables, Vec<String>)> {
        let known = self.known.lock();
        let usable = known.iter().enumerate().filter(|(_, replica)| !replica.usable.is_empty());
        let (server, replica) = usable.rev().max_by_key(|(_, replica)| replica.usable.len())?;
        Some((server, replica.server.clone()?, replica.usable.clone()))
    }

    /// Leaves the replica out until it has been inspected again.
    pub(super) fn failed(&self, replica: usize) {
        self.known.lock()[replica].usable.clear();
        self.inspect[replica].notify_one();
    }

    /// How many tables have a problem on some replica.
    pub(super) fn unusable(&self) -> usize {
        let known = self.known.lock();
        let trouble = known.iter().flat_map(|replica| replica.trouble.iter().flatten());
        trouble.map(|(table, _)| table).collect::<BTreeSet<_>>().len()
    }
}

/// Keeps inspecting one replica. Each has its own loop, so that one that hangs delays no other.
pub(super) async fn maintain(served: &Served, server: usize) {
    let mut retry = RETRY.0;
    loop {
        let replica = inspect(served, server).await;
        let healthy = replica.trouble.as_ref().is_some_and(BTreeMap::is_empty);
        {
            let mut known = served.replicas.known.lock();
            known[server] = replica;
            // The cluster's own check reports a replica that is down.
            let mut trouble = known.iter().flat_map(|replica| replica.trouble.iter().flatten());
            let worst = trouble.find(|(_, finding)| finding.is_about(Rule::W1)).map(|(_, it)| it.clone());
            if worst.is_some() || known.iter().all(|replica| replica.trouble.is_some()) {
                report(&served.shared, &served.cluster, worst);
            }
        }
        retry = if healthy { RETRY.0 } else { (retry * 2).min(RETRY.1) };
        tokio::time::sleep(retry).await;
        if healthy {
            let _ = tokio::time::timeout(INSPECT_EVERY, served.replicas.inspect[server].notified()).await;
        }
    }
}

/// Has the cluster's controller show a new problem, or its end, in the message of `Ready`.
pub(super) fn report(shared: &Shared, cluster: &PublicationCluster, trouble: Option<Finding>) {
    let uid = cluster.uid().unwrap_or_default();
    if shared.agenda.request_trouble.get(&uid) == trouble {
        return;
    }
    if let Some(Finding { code, rule, message, .. }) = &trouble {
        tracing::warn!(code = code.as_str(), rule, reason = message, "a request table cannot be used");
    }
    match trouble {
        Some(_) => shared.agenda.request_trouble.set(&uid, trouble),
        None => drop(shared.agenda.request_trouble.remove(&uid)),
    }
    shared.wake.cluster(ObjectRef::from_obj(cluster));
}

async fn inspect(served: &Served, replica: usize) -> Inspection {
    let connected = connect(&served.shared.client, &served.cluster).await;
    let server = connected.ok().and_then(|connection| RequestTables::at(connection, replica));
    let before = served.replicas.known.lock()[replica].usable.clone();
    let Some(server) = server else {
        // Clients still get answers while the Secret cannot be read.
        let server = served.replicas.known.lock()[replica].server.clone();
        return Inspection { server, usable: before, trouble: None };
    };
    let (mut usable, mut trouble) = (Vec::new(), BTreeMap::new());
    for (name, table) in &served.tables {
        let mut result = prepare(served, &server, (name, table), before.contains(name)).await;
        if result.is_ok() {
            usable.push(name.clone());
            // Its rows are then answered with this finding.
            result = admits_namespace(served, name, table).await;
        }
        trouble.extend(result.err().filter(|_| table.entry.is_some()).map(|finding| (name.clone(), finding)));
    }
    Inspection { server: Some(server), usable, trouble: Some(trouble) }
}

/// The Keeper path belongs to one PublicationCluster, so that no second operator or object answers the same rows.
fn path(served: &Served, table: &str) -> String {
    let root = served.cluster.status.as_ref().and_then(|status| status.control_table_root.as_deref());
    let cluster = served.reference();
    let owner = Canonical::new("request-table/v1").text(&served.shared.kube_uid).maybe(root);
    format!(
        "{PATH_PREFIX}{}",
        owner.maybe(cluster.namespace.as_deref()).text(&cluster.name).text(table).digest()
    )
}

async fn prepare(
    served: &Served,
    server: &RequestTables,
    (name, table): (&str, &Table),
    tried: bool,
) -> Result<(), Finding> {
    let (cluster, path) = (&served.cluster, path(served, name));
    let (full_name, replica) = (format!("{}.{name}", cluster.spec.control_database), server.endpoint.label());
    let unusable = |code, why: &str| {
        Rule::W1
            .blocks(code, format!("sqlRequests: the table {full_name} cannot be used on {replica}: {why}"))
    };
    let failed = |failure| match (failure, read_failure(replica, failure)) {
        (ReadFailure::AccessDenied, _) => unusable(
            ErrorCode::AccessDenied,
            "the operator's user needs SELECT, CREATE TABLE, ALTER UPDATE and ALTER DELETE on it; `publication-operator grants` prints the statement",
        ),
        (ReadFailure::NoAnswer(Silence::Server(_)), finding) => unusable(finding.code, &finding.message),
        (_, finding) if finding.severity == Severity::Block => unusable(finding.code, &finding.message),
        (_, finding) => finding,
    };
    let mut found = server.has_path(name, &path).await.map_err(failed)?;
    if found.is_none() && table.entry.is_some() && !cluster.spec.suspend && !served.shared.stop.is_set() {
        // Endpoints that were not examined yet may reach another cluster.
        root(cluster)?;
        server.create(name, &path).await.map_err(failed)?;
        found = server.has_path(name, &path).await.map_err(failed)?;
    }
    match found {
        Some(true) if tried => Ok(()),
        Some(true) => server.try_out(name).await.map_err(failed),
        Some(false) => Err(unusable(
            ErrorCode::AuthorityConflict,
            "the operator did not create it for this PublicationCluster; choose another sqlRequests.table, or drop that table",
        )),
        None => Err(unusable(
            ErrorCode::AuthorityUnavailable,
            "it does not exist yet, and the operator creates none while the cluster is suspended",
        )),
    }
}

/// Whether the table's access entry allows its namespace. A CRD rule can see neither the cluster's namespace nor labels.
pub(super) async fn admits_namespace(served: &Served, name: &str, table: &Table) -> Result<(), Finding> {
    let (cluster, namespace) = (&served.cluster, &table.namespace);
    let denied =
        |why: String| Err(Rule::W1.blocks(ErrorCode::ReferenceDenied, format!("sqlRequests: {why}")));
    let Some(rule) = table.entry.and_then(|at| cluster.spec.access.get(at)) else {
        return denied(format!("the platform has removed the table {name} from the PublicationCluster"));
    };
    if !served.shared.scope.holds(namespace) {
        return denied(format!(
            "the operator does not watch namespace {namespace} of the table {name}; add it to watchNamespaces, or change sqlRequests.namespace"
        ));
    }
    let labels = match rule.namespaces.needs_labels() {
        true => labels(&served.shared.client, namespace).await?,
        false => BTreeMap::new(),
    };
    if rule.namespaces.matches(&cluster.namespace().unwrap_or_default(), namespace, &labels) {
        return Ok(());
    }
    denied(format!(
        "the access entry of the table {name} does not allow namespace {namespace}; change its namespaces, or sqlRequests.namespace"
    ))
}
