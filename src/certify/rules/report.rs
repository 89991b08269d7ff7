//! The report of a run: its results, and what they hold for. It has no secret, and no row of a user's table.

use super::rows::Server;
use super::verdict::{Conclusion, Tried};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use serde::{Serialize, Serializer};
use serde_json::Value;
use std::collections::BTreeMap;

/// What the login may not read is written as `"unknown"`.
#[derive(Debug, Clone)]
pub(crate) struct Known<T>(pub Option<T>);

impl<T: Serialize> Serialize for Known<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            Some(value) => value.serialize(serializer),
            None => serializer.serialize_str("unknown"),
        }
    }
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub result: Conclusion,
    pub start_time: Time,
    pub seconds: u64,
    pub features: Vec<Tried>,
    /// What could not be removed, and why.
    pub leftovers: Vec<String>,
    pub environment: Environment,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Environment {
    pub command_version: &'static str,
    pub command_commit: Known<&'static str>,
    pub operator_version: Known<String>,
    pub kubernetes_version: Known<String>,
    /// It is NAMESPACE/NAME.
    pub publication_cluster: String,
    /// These are the fields of its spec that decide what the operator does.
    pub publication_cluster_settings: Known<BTreeMap<&'static str, Value>>,
    pub cluster: String,
    pub database: String,
    pub servers: Vec<Described>,
    pub grants: Grants,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Described {
    #[serde(flatten)]
    pub server: Server,
    pub keeper: Known<Keeper>,
    /// These are the values for the login. The operator's user may have another profile.
    pub settings: Known<BTreeMap<String, String>>,
    pub merge_tree_settings: Known<BTreeMap<String, String>>,
    pub server_settings: Known<BTreeMap<String, String>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Keeper {
    pub kind: &'static str,
    pub feature_flags: Vec<String>,
}

impl Keeper {
    /// SQL does not show a Keeper's version, but only ClickHouse Keeper has feature flags.
    pub(crate) fn with(feature_flags: Vec<String>) -> Self {
        Self { kind: if feature_flags.is_empty() { "ZooKeeper" } else { "ClickHouse Keeper" }, feature_flags }
    }
}

/// Each is what `SHOW GRANTS` gives on the server of the URL.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Grants {
    pub login: Known<Vec<String>>,
    pub operator: Known<Vec<String>>,
    pub rebuild_users: Known<Vec<String>>,
}
