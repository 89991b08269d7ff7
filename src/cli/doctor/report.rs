//! The report of `doctor`: its shape, as programs read it.

use crate::presentation::note::{Level, Note};
use serde::Serialize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    /// The cluster holds no publication up.
    Healthy,
    /// Somebody must change something.
    Blocked,
    /// It may become healthy by itself.
    Waiting,
    /// Something could not be read.
    Unknown,
}

impl Verdict {
    /// The exit code of the command: as `plan` has them.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Healthy => 0,
            Self::Blocked => 1,
            Self::Waiting => 2,
            Self::Unknown => 3,
        }
    }

    pub(super) fn of(checks: &[Note]) -> Self {
        match checks.iter().map(|check| check.level).min() {
            Some(Level::Block) => Self::Blocked,
            Some(Level::Unknown) => Self::Unknown,
            Some(Level::Wait) => Self::Waiting,
            Some(Level::Warn | Level::Ok) => Self::Healthy,
            None => Self::Unknown,
        }
    }
}

/// What one endpoint showed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReplicaView {
    /// How it is named to people; the endpoint of one that did not answer.
    #[serde(rename = "member")]
    pub replica: String,
    /// Host and port of `spec.members`.
    pub endpoint: String,
    /// `serverUUID()`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Engine of the control database, or that there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_database: Option<String>,
    /// Root id of its control table, or what it is instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "facade")]
    pub control_table: Option<String>,
}

/// One statement of the self-test.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    pub sql: String,
    /// The replica that it was sent to, once.
    pub sent_to: String,
    /// What came of it.
    pub outcome: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub verdict: Verdict,
    /// Namespace and name of the PublicationCluster.
    pub cluster: String,
    /// Its name in `system.clusters`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_name: Option<String>,
    /// Where the control table is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub control_database: Option<String>,
    /// One for each endpoint.
    #[serde(rename = "members")]
    pub replicas: Vec<ReplicaView>,
    /// What was looked at, heaviest first; what is alike on several replicas is one.
    pub checks: Vec<Note>,
    /// What could not be looked at because of the others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unchecked: Vec<&'static str>,
    /// What the self-test ran, in this order; none = it was not asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub self_test: Option<Vec<Step>>,
}
