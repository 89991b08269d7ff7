//! How a server was set up, as `init` and `doctor` need it. Rows are not attributed to a server, so the endpoint may be a
//! load balancer.

use crate::clickhouse::rows::{ClusterViewRow, DefinitionRow, KnownClusterRow, NameRow, SettingRow};
use crate::clickhouse::sql::{Inner, Sql, cluster_rows, show_grants, survey};
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::preflight::Definition;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::inventory::ClusterRow;
use std::collections::{BTreeMap, BTreeSet};

/// Settings that name an HTTP port: the usual one, and the official operator's composable protocol.
const HTTP_PORTS: [&str; 2] = ["http_port", "protocols.http.port"];
const HTTPS_PORTS: [&str; 2] = ["https_port", "protocols.http-secure.port"];

/// The Altinity operator adds these arrangements of the same servers to the user's own cluster.
pub(crate) const GENERATED_CLUSTERS: [&str; 3] = ["all-replicated", "all-sharded", "all-clusters"];

/// A cluster in `system.clusters`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KnownCluster {
    pub(crate) name: String,
    /// A Replicated database made it, not `remote_servers`.
    pub(crate) of_database: bool,
    /// By shard and replica.
    pub(crate) rows: Vec<ClusterRow>,
}

/// What tells one installer from another.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Marks {
    pub(crate) macros: BTreeMap<String, String>,
    /// Users and grants are stored in Keeper, so one server creates them for all.
    pub(crate) users_replicated: bool,
}

/// What a server has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Survey {
    pub(crate) clusters: Vec<KnownCluster>,
    pub(crate) marks: Marks,
    /// Those that can be published in, sorted.
    pub(crate) databases: Vec<String>,
    pub(crate) may_grant: bool,
    pub(crate) has_keeper: bool,
    pub(crate) has_keeper_map_table: bool,
}

/// One endpoint to read from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Surveyor<'a> {
    pub(crate) connection: &'a Connection,
    pub(crate) endpoint: &'a Endpoint,
}

impl Surveyor<'_> {
    pub(crate) async fn survey(self) -> Result<Survey, ReadFailure> {
        let clusters = self.connection.read_any(self.endpoint, &survey::clusters().here()).await?;
        let mut databases = self.names(survey::databases()).await?;
        databases.sort();
        Ok(Survey {
            clusters: known(clusters),
            marks: self.marks().await?,
            databases,
            may_grant: !self.names(survey::grant_option()).await?.is_empty(),
            has_keeper: !self.names(survey::keeper()).await?.is_empty(),
            has_keeper_map_table: !self.names(survey::keeper_map()).await?.is_empty(),
        })
    }

    /// the rows of the connection's cluster, by shard and replica.
    pub(crate) async fn cluster(self) -> Result<Vec<ClusterRow>, ReadFailure> {
        let read = cluster_rows(self.connection.cluster()).here();
        let found: Vec<ClusterViewRow> = self.connection.read_any(self.endpoint, &read).await?;
        let mut rows: Vec<ClusterRow> = found.iter().map(super::replicas::cluster_row).collect();
        rows.sort();
        Ok(rows)
    }

    /// each database with its engine, and each MergeTree table with its database.
    pub(crate) async fn contents(
        self,
    ) -> Result<(BTreeMap<String, String>, BTreeSet<(String, String)>), ReadFailure> {
        let databases = self.pairs(survey::engines().here()).await?;
        Ok((
            databases.into_iter().collect(),
            self.pairs(survey::tables().here()).await?.into_iter().collect(),
        ))
    }

    /// all that the `Atomic` databases have. MergeTree tables and queues come without their CREATE.
    pub(crate) async fn objects(self) -> Result<Vec<Definition>, ReadFailure> {
        let rows: Vec<DefinitionRow> =
            self.connection.read_any(self.endpoint, &survey::objects().here()).await?;
        Ok(rows.into_iter().map(super::preflight::definition).collect())
    }

    /// the CREATE of each object that is in no database.
    pub(crate) async fn globals(self) -> Result<Vec<String>, ReadFailure> {
        let mut all = Vec::new();
        for read in survey::globals() {
            all.extend(self.connection.read_any::<String>(self.endpoint, &read).await?);
        }
        Ok(all)
    }

    /// the statements that give a user its grants.
    pub(crate) async fn grants(self, user: &str) -> Result<Vec<String>, ReadFailure> {
        self.connection.read_any(self.endpoint, &show_grants(&[user].into())).await
    }

    pub(crate) async fn marks(self) -> Result<Marks, ReadFailure> {
        let macros = self.pairs(survey::macros().here()).await?;
        let users_replicated = self.names(survey::user_storage()).await? == ["replicated"];
        Ok(Marks { macros: macros.into_iter().collect(), users_replicated })
    }

    /// Pairs of a native port and an HTTP port, as far as servers report them: this server's, then those of the
    /// cluster's replicas if they can be asked through it.
    pub(crate) async fn http_ports(self, cluster: &str, tls: bool) -> Vec<(u16, u16)> {
        for setting in if tls { HTTPS_PORTS } else { HTTP_PORTS } {
            let read = survey::port(setting);
            let Ok(own) = self.pairs(read.here()).await else { continue };
            let all = self.pairs(read.everywhere(cluster)).await.unwrap_or_default();
            let ports = |(native, http): (String, String)| native.parse().ok().zip(http.parse().ok());
            return own.into_iter().chain(all).filter_map(ports).collect();
        }
        Vec::new()
    }

    async fn names(self, read: Inner) -> Result<Vec<String>, ReadFailure> {
        let rows: Vec<NameRow> = self.connection.read_any(self.endpoint, &read.here()).await?;
        Ok(rows.into_iter().map(|row| row.name).collect())
    }

    async fn pairs(self, read: Sql) -> Result<Vec<(String, String)>, ReadFailure> {
        let rows: Vec<SettingRow> = self.connection.read_any(self.endpoint, &read).await?;
        Ok(rows.into_iter().map(|row| (row.name, row.value)).collect())
    }
}

/// A database may have the name of a configured cluster. `ON CLUSTER` then means the configured one.
fn known(rows: Vec<KnownClusterRow>) -> Vec<KnownCluster> {
    let mut grouped: BTreeMap<(String, bool), Vec<ClusterRow>> = BTreeMap::new();
    for row in rows {
        grouped.entry((row.cluster, row.of_database != 0)).or_default().push(ClusterRow {
            shard: row.shard_num,
            replica: row.replica_num,
            host: row.host_name,
            port: row.port,
            is_local: row.is_local != 0,
            internal_replication: Some(row.internal_replication != 0),
        });
    }
    let cluster = |((name, of_database), mut rows): ((String, bool), Vec<ClusterRow>)| {
        rows.sort();
        KnownCluster { name, of_database, rows }
    };
    let mut clusters: Vec<KnownCluster> = grouped.into_iter().map(cluster).collect();
    clusters.dedup_by(|later, earlier| later.name == earlier.name);
    clusters
}
