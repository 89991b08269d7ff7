//! Reads with the caller's rights: the PublicationCluster, its Secret, then the ports of a verdict. No port is asked to
//! write.

use super::At;
use crate::api::PublicationCluster;
use crate::cli::failure::Failure;
use crate::clickhouse::{Authority, Connection, DistributedDdl, ReplicaCatalog, ReplicaProcesses, records};
use crate::cluster_access::credentials::{connect_as_caller, deadlines};
use crate::cluster_access::no_cluster;
use crate::environment::{System, now};
use kube::{Api, Client, ResourceExt};
use publication_protocol::driver::Memory;
use publication_protocol::driver::ports::Catalog;
use publication_protocol::driver::verdict::{
    ClusterInspection, ClusterName, Ports, RecordName, inspect, look_at_cluster,
};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk, Scope};
use publication_protocol::record::StoredRecord;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::rule::Rule;
use publication_protocol::verdict::Inspection;
use std::sync::Arc;

/// The operator may write the record while we read the replicas.
const LOOKS_MAX: usize = 3;

/// A PublicationCluster and a connection to its replicas.
pub(in crate::cli) struct Cluster {
    pub(in crate::cli) client: Client,
    pub(in crate::cli) object: PublicationCluster,
    pub(in crate::cli) connection: Arc<Connection>,
}

impl Cluster {
    pub(in crate::cli) async fn open(at: &At) -> Result<Self, Failure> {
        let (client, namespace) = at.access.connect(at.home().as_ref()).await?;
        Self::connect(client, &namespace, at.name()).await
    }

    pub(in crate::cli) async fn connect(
        client: Client,
        namespace: &str,
        name: &str,
    ) -> Result<Self, Failure> {
        let api: Api<PublicationCluster> = Api::namespaced(client.clone(), namespace);
        let object = api.get_opt(name).await?.ok_or_else(|| told(&no_cluster(namespace, name)))?;
        let connection = Arc::new(connect_as_caller(&client, &object).await.map_err(|f| told(&f))?);
        Ok(Self { client, object, connection })
    }

    /// Namespace and name.
    pub(in crate::cli) fn name(&self) -> String {
        format!("{}/{}", self.namespace(), self.object.name_any())
    }

    pub(in crate::cli) fn namespace(&self) -> String {
        self.object.namespace().unwrap_or_default()
    }

    fn ports(&self) -> Owned {
        Owned {
            control: Authority::new(Arc::clone(&self.connection)),
            catalog: self.catalog(),
            ddl: DistributedDdl::new(Arc::clone(&self.connection), Arc::new(now)),
            processes: ReplicaProcesses::new(Arc::clone(&self.connection)),
        }
    }

    pub(in crate::cli) fn catalog(&self) -> ReplicaCatalog {
        ReplicaCatalog::new(Arc::clone(&self.connection))
    }

    pub(in crate::cli) fn record_name(&self, database: &str, target: &str) -> Result<RecordName, Failure> {
        let spec = &self.object.spec;
        Ok(RecordName {
            root: self.root()?,
            cluster: spec.cluster_name.clone(),
            database: database.to_owned(),
            target: target.to_owned(),
            declared_internal_replication: spec.declare.internal_replication,
        })
    }

    /// Everything that a verdict rests on. None if there is no record.
    pub(in crate::cli) async fn look(&self, stored: &RecordName) -> Result<Option<Inspection>, Finding> {
        let look = async || {
            inspect(stored, deadlines(&self.object), &mut Memory::default(), &self.ports().lend()).await
        };
        for _ in 1..LOOKS_MAX {
            match look().await {
                Err(finding) if finding.code == ErrorCode::CasConflict || finding.is_about(Rule::C13) => {}
                seen => return seen.map_err(as_final),
            }
        }
        look().await.map_err(as_final)
    }

    /// The record alone, from any replica.
    pub(in crate::cli) async fn record(&self, stored: &RecordName) -> Result<StoredRecord, Failure> {
        let mut found = None;
        let keep = |stored| found = Some(stored);
        records::read(&self.connection, &[stored.key().as_str()], keep).await.map_err(|f| told(&f))?;
        Ok(found.ok_or("the Keeper record is gone or cannot be decoded")?)
    }

    /// J-4 without a record.
    pub(in crate::cli) async fn binding(&self) -> Result<ClusterInspection, Failure> {
        let spec = &self.object.spec;
        let name = ClusterName {
            root: self.root()?,
            cluster: &spec.cluster_name,
            declared_internal_replication: spec.declare.internal_replication,
        };
        let owned = self.ports();
        look_at_cluster(name, &owned.lend()).await.map_err(|f| told(&as_final(f)))
    }

    pub(in crate::cli) fn root(&self) -> Result<RootId, Failure> {
        let root = self.object.status.as_ref().and_then(|s| s.control_table_root.clone());
        let root = root.and_then(|root| RootId::try_from(root).ok());
        Ok(root.ok_or_else(|| format!("PublicationCluster {} has no control table yet (status.facadeRoot is empty). Run doctor to see why", self.name()))?)
    }
}

struct Owned {
    control: Authority,
    catalog: ReplicaCatalog,
    ddl: DistributedDdl,
    processes: ReplicaProcesses,
}

impl Owned {
    fn lend(&self) -> Ports<'_, Authority, ReplicaCatalog, DistributedDdl, ReplicaProcesses, System> {
        Ports {
            control: &self.control,
            catalog: &self.catalog,
            ddl: &self.ddl,
            processes: &self.processes,
            environment: &System,
        }
    }
}

/// What there is under a target's name.
#[derive(Debug, Clone)]
pub enum Found {
    /// A record, with everything that a verdict rests on.
    StoredRecord(Box<Inspection>),
    /// Nothing was ever published there; what bears the name on each replica.
    NoRecord(ReplicasAnswer),
}

/// Everything that is known under a target's name.
pub(in crate::cli) async fn find(cluster: &Cluster, database: &str, target: &str) -> Result<Found, Failure> {
    let name = cluster.record_name(database, target)?;
    if let Some(seen) = cluster.look(&name).await.map_err(|f| told(&f))? {
        return Ok(Found::StoredRecord(Box::new(seen)));
    }
    let ask = ReplicasAsk {
        scope: Scope::Each,
        cluster: name.cluster,
        database: name.database,
        names: vec![name.target],
        health_of: None,
        count_of: None,
    };
    Ok(Found::NoRecord(cluster.catalog().replicas(&ask).await))
}

/// Findings are worded for the operator, which tries again by itself. A command ends instead.
fn as_final(mut finding: Finding) -> Finding {
    if let Some(found) = finding.retried.take() {
        finding.message = format!("{found}; run the command again");
    }
    finding
}

fn told(finding: &Finding) -> Failure {
    format!("{}: {} ({})", finding.code.as_str(), finding.message, finding.rule).into()
}
