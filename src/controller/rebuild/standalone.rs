//! Runs a TableRebuild and its publication without Kubernetes, for the case files in `e2e/rebuilds/`.

use super::reconcile::readiness;
use super::status;
use crate::api::{PublicationCluster, TableRebuild, TableRebuildStatus};
use crate::clickhouse::rebuild::Servers;
use crate::clickhouse::{Connection, ConnectionSpec};
use crate::cluster_access::{checks, rebuild, scopes};
use crate::controller::publication::standalone::Publication;
use crate::environment::kube_now;
use publication_protocol::driver::rebuild::{Memory, Readiness, Report, View, Wish, pass};
use publication_protocol::record::rebuild::Stage;
use publication_protocol::types::finding::Finding;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// How soon a publication looks again while the rebuild waits for its EXCHANGE.
const SWITCH_POLL: Duration = Duration::from_millis(20);

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// One rebuild that has access to every database of its cluster. It runs no checks and gets no approval.
#[derive(Debug)]
pub struct StandaloneRebuild {
    cluster: Arc<PublicationCluster>,
    operator: ConnectionSpec,
    rebuild_user: ConnectionSpec,
    memory: Memory,
    status: Option<TableRebuildStatus>,
    publication: Option<Publication>,
}

impl StandaloneRebuild {
    /// The status of the cluster must have its `facadeRoot`.
    pub fn new(cluster: PublicationCluster, operator: ConnectionSpec, rebuild_user: ConnectionSpec) -> Self {
        let cluster = Arc::new(cluster);
        Self { cluster, operator, rebuild_user, memory: Memory::default(), status: None, publication: None }
    }

    /// Runs one pass for this TableRebuild. Gives its status, and how long the controller would wait before the next pass.
    pub async fn pass(&mut self, object: Value) -> Result<(Value, Duration), Failure> {
        let object: TableRebuild = serde_json::from_value(object)?;
        let connection = Arc::new(Connection::new(self.operator.clone())?.for_a_pass());
        let user = Connection::new(self.rebuild_user.clone())?;
        let report = self.run(&object, &connection, user).await.map_err(|why| why.message)?;
        let status = status::project(&object, self.status.as_ref(), (&self.memory.view, &report), kube_now());
        let wait_ms = if let Report::Again(ms, _) = report { ms } else { 0 };
        Ok((serde_json::to_value(self.status.insert(status))?, Duration::from_millis(wait_ms)))
    }

    async fn run(
        &mut self,
        object: &TableRebuild,
        connection: &Arc<Connection>,
        user: Connection,
    ) -> Result<Report, Finding> {
        let Self { cluster, memory, publication, .. } = self;
        let publication = publication.get_or_insert_with(|| Publication::new(rebuild::publication(object)));
        let mut request = rebuild::request(object, cluster, "standalone")?;
        request.databases = scopes(cluster);
        request.readiness = readiness(Some(&publication.object));
        request.wish = if object.metadata.deletion_timestamp.is_some() { Wish::Cancel } else { Wish::Run };

        let (sealed, ended) = (Notify::new(), Notify::new());
        let announce = |view: &View| {
            if view.record.as_ref().is_some_and(|record| record.stage == Stage::Sealed) {
                sealed.notify_one();
            }
        };
        let mut servers = Servers::new(Arc::clone(connection));
        servers.user = Some(user);
        servers.memory_bytes = checks::limits(cluster).memory_bytes;
        servers.announce = &announce;
        servers.shows_the_pause = &|| true;
        let rebuilding = async {
            let report = pass(&servers, &request, memory).await;
            ended.notify_one();
            Ok(report)
        };
        // A pass that has sealed the tables waits for the EXCHANGE, so the publication runs beside it from then on.
        let switching = async {
            loop {
                tokio::select! {
                    biased;
                    () = ended.notified() => return Ok::<_, Finding>(()),
                    () = sealed.notified() => publication.pass(cluster, connection, &request).await?,
                }
                tokio::time::sleep(SWITCH_POLL).await;
                sealed.notify_one();
            }
        };
        let (report, ()) = futures::try_join!(Box::pin(rebuilding), Box::pin(switching))?;

        let open = memory.view.record.as_ref().filter(|it| it.has_begun() && it.stage != Stage::Ended);
        if open.is_some_and(|record| is_due(record.stage, &request.readiness)) {
            Box::pin(publication.pass(cluster, connection, &request)).await?;
        }
        Ok(report)
    }
}

/// A publication that waits for the copy or for the pause has nothing to do until the rebuild gets there.
fn is_due(stage: Stage, readiness: &Readiness) -> bool {
    match readiness {
        Readiness::Admissible => stage == Stage::Proved || stage.may_pause(),
        Readiness::Ready => stage.may_pause(),
        Readiness::Objects(_) | Readiness::Failed(_) => true,
    }
}
