//! B-1, B-2, A-5: the expected replicas of a cluster, and agreement among them.

use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::ServerUuid;
use crate::types::limits::REPLICAS_MAX;
use crate::types::remedies;
use crate::types::rule::Rule;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

mod shards;
mod views;
pub(crate) use shards::place;
pub use shards::{replica_label, row_name};
use views::{Row, differs, label, shape, unanswered, who};

/// One expected replica.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Replica {
    /// `system.clusters.shard_num`.
    pub shard: u32,
    /// `system.clusters.replica_num`.
    #[serde(rename = "replica")]
    pub number: u32,
    /// `system.clusters.host_name`: also the join key with the DDL queue.
    pub host: String,
    /// Native port.
    pub port: u16,
    /// `serverUUID()`: rows are attributed by it, never by order.
    pub server_uuid: ServerUuid,
}

/// How a replica of a cluster of one shard is named to people.
pub fn replica_host_name(host: &str, port: u16, replica: u32) -> String {
    format!("{host}:{port} (replica {replica})")
}

impl Replica {
    /// How it is named to people. It cannot know whether shard 1 is the only one, so prefer [`Inventory::name_of`].
    pub fn name(&self) -> String {
        replica_label(&self.host, self.port, (self.shard > 1).then_some(self.shard), self.number)
    }

    /// Host and native port: what names it in the DDL queue.
    pub fn endpoint(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

/// The replicas of a cluster, ordered by shard and replica number.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Inventory {
    /// Cluster name.
    pub cluster: String,
    /// All of them.
    #[serde(rename = "members")]
    pub replicas: Vec<Replica>,
}

/// One row of one replica's `system.clusters`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterRow {
    /// Shard number.
    pub shard: u32,
    /// Replica number.
    pub replica: u32,
    /// Host name as configured.
    pub host: String,
    /// Native port.
    pub port: u16,
    /// Whether the replica takes this row for itself.
    pub is_local: bool,
    /// None where the server's version lacks the column.
    pub internal_replication: Option<bool>,
}

/// P-7: with `accept.internalReplicationOff`, a view is judged as if the setting were on. It only decides how Distributed
/// tables insert, and no statement of the operator depends on it.
pub fn accept_internal_replication_off(view: &mut [ClusterRow]) {
    view.iter_mut().for_each(|row| row.internal_replication = Some(true));
}

/// What one server that answered says of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplicaView {
    /// Who answered.
    pub server_uuid: ServerUuid,
    /// Its `system.clusters`, this cluster only.
    pub rows: Vec<ClusterRow>,
}

/// Why views give no inventory (B-1, B-2); each names what to look at.
#[derive(Debug, Clone, PartialEq, Eq, Hash, thiserror::Error)]
pub enum InventoryError {
    /// No server knows the cluster.
    #[error(
        "no replica has the cluster {0} in system.clusters; check clusterName and remote_servers. If the cluster was renamed, keep this name there beside the new one"
    )]
    UnknownCluster(String),
    /// Too many shards.
    #[error("clusterName: {0} shards (shard_num) in remote_servers; at most {REPLICAS_MAX} are supported")]
    Shards(usize),
    /// Too many replicas, over all shards.
    #[error("clusterName: {0} replicas in remote_servers; at most {REPLICAS_MAX} are supported")]
    Replicas(usize),
    /// Two rows share their place or their endpoint.
    #[error("clusterName: {0} is listed twice in remote_servers, by number or by endpoint; list it once")]
    DuplicateReplica(String),
    /// Replicas would be written one by one.
    #[error(
        "clusterName: internal_replication is off for {0}; set it to true in remote_servers, or set accept.internalReplicationOff"
    )]
    InternalReplication(String),
    /// The same, as far as anybody can tell.
    #[error(
        "declare.internalReplication: this ClickHouse version does not show internal_replication; check that it is true in remote_servers, then set this field"
    )]
    InternalReplicationNotShown,
    /// A server's view differs from the others'.
    #[error("{server} has a different system.clusters than {other}: {differs}")]
    ViewsDiffer {
        /// Which, as far as the views tell.
        server: String,
        /// A server to compare with.
        other: String,
        /// The rows that only one of them has.
        differs: String,
    },
    /// A server knows itself not at all, or as several rows: it would never pick up its queue entry.
    #[error(
        "{server} has {count} is_local rows in system.clusters, expected one; check the host names and ports in remote_servers"
    )]
    NotExactlyOneLocal {
        /// Which, as far as the views tell.
        server: String,
        /// How many rows.
        count: usize,
    },
    /// One server answered for two replicas.
    #[error("{server} responded twice: two rows or endpoints reach the same server{missing}")]
    SameServerTwice {
        /// Which, as far as the views tell.
        server: String,
        /// Rows that no server takes for its own, if any.
        missing: String,
    },
    /// Two servers take one row for theirs.
    #[error("two servers have is_local = 1 for {row}: {one} and {other}{missing}")]
    OneRowTwice {
        row: String,
        /// By UUID.
        one: String,
        /// By UUID.
        other: String,
        /// Rows that no server takes for its own, if any.
        missing: String,
    },
    /// Somebody is missing.
    #[error("{answered} of {expected} replicas responded{missing}")]
    Incomplete {
        /// Rows in system.clusters.
        expected: usize,
        /// Distinct servers.
        answered: usize,
        /// Rows that no server takes for its own, if any.
        missing: String,
    },
}

impl InventoryError {
    /// Whether the shape is unsupported (against: incomplete).
    pub(crate) fn is_topology(&self) -> bool {
        matches!(
            self,
            Self::Shards(_)
                | Self::Replicas(_)
                | Self::DuplicateReplica(_)
                | Self::InternalReplication(_)
                | Self::InternalReplicationNotShown
        )
    }

    /// The rule that is broken; the texts do not name it.
    pub fn rule(&self) -> &'static str {
        match self {
            Self::SameServerTwice { .. } | Self::OneRowTwice { .. } | Self::Incomplete { .. } => {
                Rule::B2.id()
            }
            _ => Rule::B1.id(),
        }
    }

    /// What a person does, where the page of the code does not say it.
    pub fn remedy(&self) -> Option<&'static str> {
        match self {
            Self::InternalReplication(_) | Self::InternalReplicationNotShown => {
                Some(remedies::INTERNAL_REPLICATION)
            }
            Self::ViewsDiffer { .. } => Some(remedies::SAME_VIEW),
            Self::NotExactlyOneLocal { .. } | Self::OneRowTwice { .. } => Some(remedies::IS_LOCAL),
            Self::Incomplete { .. } => Some(remedies::REPLICA_MISSING),
            _ => None,
        }
    }
}

impl Inventory {
    /// Forms the inventory that every replica's own view agrees on (B-1, B-2).
    ///
    /// `declared_internal_replication` counts only where the catalog lacks the column.
    pub fn agree(
        cluster: &str,
        views: &[ReplicaView],
        declared_internal_replication: bool,
    ) -> Result<Self, InventoryError> {
        let mut by_server = BTreeMap::new();
        for view in views {
            if by_server.insert(&view.server_uuid, shape(&view.rows)).is_some() {
                let (server, missing) = (who(views, &view.server_uuid), unanswered(views));
                return Err(InventoryError::SameServerTwice { server, missing });
            }
        }
        // A server that knows nothing of the cluster is named, not taken for the standard.
        let Some((known, rows)) = by_server.iter().find(|(_, rows)| !rows.is_empty()) else {
            return Err(InventoryError::UnknownCluster(cluster.to_owned()));
        };
        if let Some((server, other)) = by_server.iter().find(|(_, other)| *other != rows) {
            let differs = differs(other, rows);
            return Err(InventoryError::ViewsDiffer {
                server: who(views, server),
                other: who(views, known),
                differs,
            });
        }
        check_shape(rows, declared_internal_replication)?;
        if by_server.len() != rows.len() {
            return Err(InventoryError::Incomplete {
                expected: rows.len(),
                answered: by_server.len(),
                missing: unanswered(views),
            });
        }
        Self::attribute(cluster, views)
    }

    fn attribute(cluster: &str, views: &[ReplicaView]) -> Result<Self, InventoryError> {
        let mut replicas: BTreeMap<(u32, u32), Replica> = BTreeMap::new();
        // By server, not as the answers came: each look names the same one.
        let ordered: BTreeMap<&ServerUuid, &ReplicaView> =
            views.iter().map(|v| (&v.server_uuid, v)).collect();
        for view in ordered.into_values() {
            let local: Vec<&ClusterRow> = view.rows.iter().filter(|row| row.is_local).collect();
            let [own] = local.as_slice() else {
                let server = who(views, &view.server_uuid);
                return Err(InventoryError::NotExactlyOneLocal { server, count: local.len() });
            };
            let replica = Replica {
                shard: own.shard,
                number: own.replica,
                host: own.host.clone(),
                port: own.port,
                server_uuid: view.server_uuid.clone(),
            };
            // Two servers that take one row for themselves: the other row's replica never answered.
            if let Some(other) = replicas.insert((own.shard, own.replica), replica) {
                return Err(InventoryError::OneRowTwice {
                    row: row_name(&view.rows, own),
                    one: other.server_uuid.to_string(),
                    other: view.server_uuid.to_string(),
                    missing: unanswered(views),
                });
            }
        }
        Ok(Self { cluster: cluster.to_owned(), replicas: replicas.into_values().collect() })
    }

    /// independent of row order and of resolved addresses.
    pub fn digest(&self) -> Digest {
        let ordered: BTreeSet<&Replica> = self.replicas.iter().collect();
        ordered
            .into_iter()
            .fold(Canonical::new("inventory/v1").text(&self.cluster), |digest, m| {
                digest
                    .number(m.shard.into())
                    .number(m.number.into())
                    .text(&m.host)
                    .number(m.port.into())
                    .text(m.server_uuid.as_str())
            })
            .digest()
    }

    /// The replica with this identity.
    pub fn by_uuid(&self, uuid: &ServerUuid) -> Option<&Replica> {
        self.replicas.iter().find(|m| &m.server_uuid == uuid)
    }

    /// The replica that a queue row is about.
    pub fn by_endpoint(&self, host: &str, port: u16) -> Option<&Replica> {
        self.replicas.iter().find(|m| m.host == host && m.port == port)
    }
}

fn check_shape(rows: &[Row], declared_internal_replication: bool) -> Result<(), InventoryError> {
    let shards: BTreeSet<u32> = rows.iter().map(|r| r.0).collect();
    if shards.len() > REPLICAS_MAX {
        return Err(InventoryError::Shards(shards.len()));
    }
    if rows.len() > REPLICAS_MAX {
        return Err(InventoryError::Replicas(rows.len()));
    }
    let name = |row: &Row| label(row, shards.len() > 1);
    let (mut places, mut endpoints) = (BTreeSet::new(), BTreeSet::new());
    for row @ (shard, replica, host, port, _) in rows {
        if !places.insert((shard, replica)) || !endpoints.insert((host, port)) {
            return Err(InventoryError::DuplicateReplica(name(row)));
        }
    }
    // A shard of one replica has nobody to write twice.
    let replicated = || rows.chunk_by(|a, b| a.0 == b.0).filter(|shard| shard.len() > 1).flatten();
    if let Some(row) = replicated().find(|row| row.4 == Some(false)) {
        return Err(InventoryError::InternalReplication(name(row)));
    }
    if !declared_internal_replication && replicated().any(|row| row.4.is_none()) {
        return Err(InventoryError::InternalReplicationNotShown);
    }
    Ok(())
}
