//! The publication of a [standalone rebuild](crate::controller::StandaloneRebuild). Its status stays in memory.

use super::delay_rounds::DelayRounds;
use super::input::Input;
use super::resolve::{Operation, Resolved};
use super::{perform, report, status};
use crate::api::{ClusterPublication, PublicationCluster};
use crate::clickhouse::{Authority, Connection, DistributedDdl, ReplicaCatalog};
use crate::cluster_access::intent;
use crate::cluster_access::terms::terms;
use crate::environment::{System, kube_now, now};
use publication_protocol::driver::Tracker;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::{ControlTable, Environment, Owners};
use publication_protocol::driver::publisher::Ports;
use publication_protocol::driver::rebuild::Request;
use publication_protocol::record::Owner;
use publication_protocol::record::rebuild::rebuild_key;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use std::sync::Arc;

#[derive(Debug)]
pub(in crate::controller) struct Publication {
    pub(in crate::controller) object: ClusterPublication,
    tracker: Tracker,
}

impl Publication {
    pub(in crate::controller) fn new(mut object: ClusterPublication) -> Self {
        object.metadata.uid = object.metadata.name.clone();
        Self { object, tracker: Tracker::default() }
    }

    /// Runs one pass of the driver, unless the publication has ended.
    pub(in crate::controller) async fn pass(
        &mut self,
        cluster: &Arc<PublicationCluster>,
        connection: &Arc<Connection>,
        rebuild: &Request,
    ) -> Result<(), Finding> {
        if self.object.is_finished() {
            return Ok(());
        }
        let input = Input::new(Arc::new(self.object.clone()), &Arc::default(), now().wall_ms);
        let operation = Operation {
            cluster: Arc::clone(cluster),
            intent: Intent {
                terms: terms(&self.object, cluster, &Vec::from_iter(&cluster.spec.access))?,
                ..intent(&rebuild.owner.kube_uid, &self.object, cluster, rebuild.root, input.begun_ms)?
            },
        };
        let ports = Ports {
            control: &Authority::new(Arc::clone(connection)),
            catalog: &ReplicaCatalog::new(Arc::clone(connection)),
            ddl: &DistributedDdl::new(Arc::clone(connection), Arc::new(now)),
            owners: &OnlyOwner,
            environment: &System,
        };
        let mut request = perform::request(&input, &operation, &DelayRounds::default());
        let record = ports.control.read_all(&rebuild_key(rebuild.root, &rebuild.names)).await;
        let conclusion =
            match request.intent.terms.read_rebuild(&operation.intent.owner, &rebuild.names, &record) {
                Ok(()) => reconcile(request, &mut self.tracker, &ports, || None, |_| {}).await,
                Err(why) => self.tracker.not_connected(&input.state, why, now(), &System.random()),
            };
        let resolved = Resolved { operation: Ok(operation), cluster_unexamined: false };
        if !report::is_no_news(&input, &resolved, &conclusion) {
            let facts = report::facts(&input, resolved.intent(), &conclusion);
            self.object.status = Some(status::project(&input.status, &facts, &kube_now()));
        }
        Ok(())
    }
}

/// No other process can take over the publication, so nobody needs a witness, and no owner is ever known to be gone.
struct OnlyOwner;

impl Owners for OnlyOwner {
    async fn witness(&self, _root: RootId, _version: u64) -> bool {
        true
    }

    async fn owner_gone(&self, _owner: &Owner) -> Option<bool> {
        None
    }
}
