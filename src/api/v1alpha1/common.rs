//! Shapes that more than one kind uses.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Longest free text in a status, in bytes; the schema's `maxLength` counts characters, so writers cut.
pub(crate) const MESSAGE_BYTES_MAX: usize = 256;

/// What the API server accepts as an object's name. Others would change the address of a request for it.
pub(super) const OBJECT_NAME: &str = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$";

/// A Secret in the namespace of the object that names it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253), regex(pattern = OBJECT_NAME))]
    pub name: String,
}

/// A PublicationCluster in the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LocalClusterRef {
    /// Name of the PublicationCluster.
    #[schemars(length(min = 1, max = 253), regex(pattern = OBJECT_NAME))]
    pub name: String,
}

/// A stable, documented error.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ErrorStatus {
    /// Stable error code in UPPER_SNAKE; each code has a documentation page.
    #[schemars(length(min = 1, max = 64))]
    pub code: String,
    /// Id of the rule that is not met, such as `B-2`. `publication-operator explain` describes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub rule: Option<String>,
    /// What happened. Never contains credentials, queries, row values or server messages.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 256))]
    pub message: String,
    /// What to do, if this case needs other advice than the documentation page of the code gives.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub remedy: Option<String>,
    /// Tells apart errors that share a code and a rule, such as `ExtraReplica` or `PauseTooShort`. Most errors have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub cause: Option<String>,
    /// The risks that the message or the remedy offers for `spec.accept` of a TableRebuild that has not ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 64)))]
    pub risks: Vec<String>,
}
