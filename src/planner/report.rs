//! The report of `plan`: its shape, as programs read it.

use super::shards::Shards;
use crate::presentation::audit::AuditView;
use crate::presentation::note::Note;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    /// Nothing stands against it.
    Admissible,
    /// This operation was performed already; it would not be performed again.
    Done,
    /// Somebody must change something.
    Blocked,
    /// It may become admissible by itself.
    Waiting,
    /// Something could not be read.
    Unknown,
}

impl Verdict {
    /// Of several together.
    pub(super) fn worst(all: &[Self]) -> Self {
        let worst_first = [Self::Blocked, Self::Unknown, Self::Waiting, Self::Admissible];
        worst_first.into_iter().find(|verdict| all.contains(verdict)).unwrap_or(Self::Done)
    }

    /// The exit code of the command.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Admissible | Self::Done => 0,
            Self::Blocked => 1,
            Self::Waiting => 2,
            Self::Unknown => 3,
        }
    }
}

/// A generation under a name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Generation {
    /// In a word: `absent`, the UUID, or what it is instead.
    pub is: String,
    /// Digest of its identity.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
}

/// What one replica answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplicaView {
    /// Replica number inside its shard; none = not told.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica: Option<u32>,
    /// Host and native port as in `system.clusters`, or the endpoint of one that did not answer.
    pub host: String,
    /// `serverUUID()`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Under the target's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<Generation>,
    /// Under the candidate's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub candidate: Option<Generation>,
    /// Rows of the candidate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows: Option<u64>,
    /// Health of the candidate: `healthy`, or the first field that is not.
    pub health: String,
}

impl ReplicaView {
    /// How it is named to people on a cluster of one shard.
    pub fn name(&self) -> String {
        match self.replica {
            Some(replica) => format!("{} (replica {replica})", self.host),
            None => self.host.clone(),
        }
    }
}

/// The target's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordView {
    /// `free`, `held`, `underWay`, `over` or `unread`.
    pub standing: &'static str,
    /// A replica did not answer: what is said of the record is no evidence yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    /// Namespace and name of that operation's object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// Version of the record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
}

/// One statement, each sent once, in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StatementView {
    /// `publish`, `retire` or `drop`.
    pub step: &'static str,
    pub sql: String,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub verdict: Verdict,
    /// Namespace and name of the object; the file, where none can be read from it.
    pub publication: String,
    /// Namespace and name of the PublicationCluster, with the cluster's own name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Database and name; none = the manifest cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// Database and name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub candidate: Option<String>,
    /// Expected rows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rows: Option<String>,
    /// A-2; none while no object and no `invocationId` identify the run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "slot")]
    pub stored: Option<RecordView>,
    /// By shard and replica number.
    #[serde(rename = "members")]
    pub replicas: Vec<ReplicaView>,
    /// Heaviest first; what is alike on several replicas is one.
    pub findings: Vec<Note>,
    /// What would run.
    pub statements: Vec<StatementView>,
    #[serde(skip_serializing_if = "Shards::is_empty")]
    pub(super) shards: Shards,
    #[serde(flatten)]
    pub(super) audit: AuditView,
}
