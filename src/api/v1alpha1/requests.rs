//! Publications that authors request with an INSERT.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

/// The request table of an access entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct SqlRequests {
    /// Name of the request table in the control database. Each access entry needs its own.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[A-Za-z]([A-Za-z0-9_]*[A-Za-z0-9])?$"))]
    #[x_kube(validation = Rule::new("self != 'publication_authority'").message(
        "sqlRequests.table: publication_authority is the control table (W-1): choose another name"
    ))]
    pub table: String,
    /// Namespace in which the operator creates the publications. This access entry must allow it.
    #[schemars(length(min = 1, max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: String,
}
