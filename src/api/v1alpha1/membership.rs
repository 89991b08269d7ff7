//! how the operator finds the replicas, and what it does when they change.

use super::rules;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Where the replicas are listed, and how each is reached.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct Discovery {
    /// URL of any server of the cluster, or of a Service over them, as `https://HOST:PORT`. It is only asked for the list.
    #[schemars(length(min = 1, max = 512))]
    #[x_kube(validation = rules::endpoint::scheme())]
    #[x_kube(validation = rules::endpoint::userinfo())]
    #[x_kube(validation = rules::endpoint::query_or_fragment())]
    #[x_kube(validation = rules::endpoint::host_and_port())]
    pub endpoint: String,
    /// URL of each replica, such as `https://{host}.clickhouse.svc:8443`. `{host}`, `{shard}` and `{replica}` come from `system.clusters`. A host that ends in the domain does not get it twice.
    #[schemars(length(min = 1, max = 512))]
    #[x_kube(validation = Rule::new(
        "self.contains('{') && self.matches('^https?://([{]host[}])?([A-Za-z0-9._-]|[{]shard[}]|[{]replica[}])*(:[1-9][0-9]{0,4})?$')"
    ).message("memberUrl: must be scheme, host and port, and the host must begin with {host} or contain {shard} or {replica} (X-1): write it as https://{host}.DOMAIN:PORT"))]
    #[serde(rename = "memberUrl")]
    pub replica_url: String,
}

/// What happens when a replica is added, replaced or removed. `Pinned` (the default): nothing is published until a `Rebound`
/// verdict. `Follow`: the operator accepts the change by itself, unless a shard has no server left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Membership {
    /// A verdict accepts each change.
    Pinned,
    /// The operator accepts it.
    Follow,
}
