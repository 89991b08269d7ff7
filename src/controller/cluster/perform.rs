//! Perform: makes the calls of the bootstrap state machine against ClickHouse and the API server. Nothing is decided here.

use super::Context;
use super::observe::Replicas;
use super::resolve::Resolved;
use super::status::{Examined, Observed, project};
use crate::api::{ClusterPublication, PublicationSet};
use crate::clickhouse::catalog::probe::{ServerProbe, probe};
use crate::clickhouse::{Authority, BootstrapOutcome, Connection, DistributedDdl, ReplicaCatalog};
use crate::cluster_access;
use crate::cluster_access::examination::{control_is_replicated, control_table_facts};
use crate::controller::publication::reconcile::end_lost;
use crate::controller::set_cache::is_forbidden;
use crate::environment::{System, now};
use crate::kubernetes::listed::Listed;
use crate::kubernetes::writes::apply_status_over;
use crate::telemetry::metered::{Cas, Dispatched, Metered};
use kube::api::ListParams;
use kube::core::NamespaceResourceScope;
use kube::{Resource, ResourceExt};
use publication_protocol::authority::control_table::ControlTableFact;
use publication_protocol::driver::bootstrap::{
    ClusterPort, CreateOutcome, Progress, Publication, TableSearch, TablesFound, pass,
};
use publication_protocol::observation::database::LogEntries;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::Inventory;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{Action, CorrelationToken, RootId, ServerUuid};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// Objects in one page of a list.
const PAGE_SIZE: u32 = 50;

/// Runs one pass of the state machine. Returns how far it got, and why the cluster is not ready.
pub(super) async fn bootstrap(
    cluster: &Resolved<'_>,
    observed: &Observed,
    replicas: &Replicas,
    ctx: &Context,
) -> (Progress, Option<Finding>) {
    let shared = &ctx.shared;
    let (task, memory) = (cluster.task(replicas), ctx.remembered.get(&cluster.uid).bootstrap);
    let (connection, inventory) = (Arc::clone(&replicas.connection), replicas.inventory.clone());
    let control = Metered::new(Authority::new(Arc::clone(&connection)), &shared.metrics);
    let ddl = DistributedDdl::new(Arc::clone(&connection), Arc::new(now))
        .with_control_replicas(control_is_replicated(&replicas.servers).then(|| inventory.clone()));
    let port = Port { ctx, cluster, observed, connection, inventory, ddl, listed: Mutex::default() };

    let report = pass(task, memory, &port, &control, &System, || shared.stop.is_set()).await;

    if report.halt {
        shared.halt();
    }
    control.judge(|_| if report.write_verified { Cas::Verified } else { Cas::Unknown });
    shared.metrics.scanned(port.ddl.scans());
    ctx.remembered.update(&cluster.uid, |remembered| remembered.bootstrap = report.memory);
    let queue = shared.queues.of(cluster.object);
    if report.finding.is_none() && queue.needs_probe() {
        match queue.probe(&port.connection).await {
            Ok(path) => tracing::info!(path, "DDL evidence is read through system.zookeeper"),
            Err(why) => tracing::info!(?why, "DDL evidence is read from system.distributed_ddl_queue"),
        }
    }
    (report.progress, report.finding)
}

struct Port<'a> {
    ctx: &'a Context,
    cluster: &'a Resolved<'a>,
    observed: &'a Observed,
    connection: Arc<Connection>,
    inventory: Inventory,
    ddl: DistributedDdl,
    /// The publications as they were listed, by UID. A status is written only over that version.
    listed: Mutex<HashMap<String, Arc<ClusterPublication>>>,
}

impl ClusterPort for Port<'_> {
    async fn find_tables(&self, search: &TableSearch) -> TablesFound {
        let names: Vec<&str> = search.names.iter().map(String::as_str).collect();
        let targets: Vec<&str> = search.retired_of.iter().map(String::as_str).collect();
        ReplicaCatalog::new(Arc::clone(&self.connection)).borne(&search.database, &names, &targets).await
    }

    async fn probe_control_tables(&self) -> Vec<ControlTableFact> {
        let probes = probe(&self.connection).await;
        let servers: Vec<ServerProbe> = probes.into_iter().filter_map(|probe| probe.answer.ok()).collect();
        control_table_facts(self.connection.control_database(), &servers)
    }

    async fn save_root(&self, progress: &Progress, finding: &Finding) -> bool {
        let Resolved { object, version, in_use, .. } = self.cluster;
        let examined = Examined {
            observed: self.observed.clone(),
            progress: progress.clone(),
            in_use: in_use.clone(),
            ..Examined::default()
        };
        let status = project(object, &examined, Some(finding));
        apply_status_over(&self.ctx.shared.client, *object, &status, version).await.is_ok()
    }

    async fn create(&self, server: &ServerUuid, root: RootId, token: &CorrelationToken) -> CreateOutcome {
        let (outcome, counted) = match self.ddl.bootstrap(server, root, token).await {
            BootstrapOutcome::Answered(code) => (CreateOutcome::Answered(code), Dispatched::Answered),
            BootstrapOutcome::Unknown => (CreateOutcome::Unknown, Dispatched::Unknown),
            BootstrapOutcome::NotSent => (CreateOutcome::NotSent, Dispatched::NotSent),
            BootstrapOutcome::OneShotViolation => (CreateOutcome::OneShotViolation, Dispatched::Violation),
        };
        self.ctx.shared.metrics.dispatched(Action::Bootstrap, counted);
        outcome
    }

    async fn scan_creates(&self) -> Result<Vec<QueueRow>, ReadFailure> {
        self.ddl.bootstraps().await
    }

    async fn scan_entry(&self, token: &CorrelationToken) -> Result<Vec<QueueRow>, ReadFailure> {
        self.ddl.control_entry(token).await
    }

    async fn scan_all(&self) -> Result<Vec<QueueRow>, ReadFailure> {
        let mut rows = self.ddl.all_ours().await?;
        // P-6: a statement in a Replicated database is only in that database's log.
        let listed = self.listed.lock().await;
        let unfinished = listed.values().filter(|object| !object.is_finished());
        let databases: BTreeSet<&str> = unfinished.map(|object| object.spec.database.as_str()).collect();
        for database in databases {
            rows.extend(self.ddl.logged(database, LogEntries::Ours, &self.inventory).await?);
        }
        Ok(rows)
    }

    async fn pause(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    async fn list_publications(&self) -> Option<Vec<Publication>> {
        let (mut publications, mut listed) = (Vec::new(), HashMap::new());
        for object in self.list().await? {
            let Some(root) = object.witnessed_root() else { continue };
            let (kube_uid, uid) = (&self.ctx.shared.kube_uid, object.uid().unwrap_or_default());
            publications.push(Publication {
                uid: uid.clone(),
                name: full_name(&object),
                root,
                finished: object.is_finished(),
                intent: cluster_access::intent(kube_uid, &object, self.cluster.object, root, now().wall_ms),
            });
            listed.insert(uid, Arc::new(object));
        }
        *self.listed.lock().await = listed;
        Some(publications)
    }

    async fn fail_publication(&self, uid: &str, finding: Finding) -> bool {
        let Some(object) = self.listed.lock().await.remove(uid) else { return false };
        let written = end_lost(&object, &self.ctx.publications, finding).await.is_ok();
        if written {
            tracing::warn!(
                publication = full_name(&object),
                operation = object.status.as_ref().and_then(|status| status.operation_id.as_deref()),
                "the publication failed because the platform accepted the loss of its record"
            );
        }
        written
    }
}

impl Port<'_> {
    /// The cluster's publications, from the API server. `None` if a request fails or an object does not decode.
    async fn list(&self) -> Option<Vec<ClusterPublication>> {
        let mut found = self.list_as(|object: ClusterPublication| vec![object]).await.ok()??;
        match self.list_as(|set: PublicationSet| set.tables()).await {
            // An operator that may not list sets has not run any.
            Err(error) if is_forbidden(&error) && self.ctx.shared.caches.sets.store.is_empty() => {}
            tables => found.extend(tables.ok()??),
        }
        Some(found)
    }

    async fn list_as<K>(
        &self,
        publications: impl Fn(K) -> Vec<ClusterPublication>,
    ) -> kube::Result<Option<Vec<ClusterPublication>>>
    where
        K: serde::de::DeserializeOwned
            + Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + std::fmt::Debug,
    {
        let shared = &self.ctx.shared;
        let mut found = Vec::new();
        for api in shared.scope.apis::<Listed<K>>(&shared.client) {
            let mut params = ListParams::default().limit(PAGE_SIZE);
            loop {
                let page = api.list(&params).await?;
                for listed in page.items {
                    let Some(object) = listed.object else { return Ok(None) };
                    found.extend(publications(object).into_iter().filter(|p| p.is_of(self.cluster.object)));
                }
                match page.metadata.continue_.filter(|token| !token.is_empty()) {
                    Some(token) => params = params.continue_token(&token),
                    None => break,
                }
            }
        }
        Ok(Some(found))
    }
}

fn full_name(object: &ClusterPublication) -> String {
    format!("{}/{}", object.namespace().unwrap_or_default(), object.name_any())
}
