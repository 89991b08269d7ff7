//! How rows reach the shard that readers of the Distributed table expect them on.

use super::Target;
use super::distributed::{self, Distributed};
use super::target::{groups, layout};
use crate::author::{Error, Result, Session};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Route {
    /// Every server replicates the same rows.
    Local,
    /// By the cluster and the sharding key of a Distributed table.
    Sharded {
        cluster: String,
        key: String,
        /// Without `internal_replication`, a routed INSERT writes to each replica of a shard.
        to_every_replica: bool,
    },
}

impl Route {
    /// Uses the `chosen` Distributed table, or those over the target if they agree, or else `new_key`.
    pub(crate) async fn find(
        session: &Session,
        target: &Target,
        chosen: Option<&str>,
        new_key: Option<&str>,
    ) -> Result<Self> {
        let (shown, shards) = (target.shown(), groups(&target.replicas).len());
        let mut tables = distributed::over(session, target).await?;
        if let Some(key) = new_key.filter(|_| chosen.is_none() && tables.iter().all(|it| it.key.is_none())) {
            tables.push(Distributed::planned(target, key)?);
        }
        tables.retain(|table| chosen.is_none_or(|chosen| chosen == table.name));
        let routes: Vec<_> =
            tables.into_iter().filter_map(|it| Some((it.name, it.cluster, it.key?))).collect();
        let (name, cluster, key) = match (routes.first(), chosen) {
            (None, Some(chosen)) => {
                return Err(Error::Refused(format!(
                    "{}.{chosen} is not a Distributed table with a sharding key over {shown}",
                    target.database
                )));
            }
            _ if shards == 1 => return Ok(Self::Local),
            (None, None) => {
                return Err(Error::Refused(format!(
                    "{shown} has {shards} shards, and no Distributed table in its database says which rows go where. Pass --sharding-key to create one"
                )));
            }
            (Some(first), _) => first.clone(),
        };
        if let Some((other, ..)) = routes.iter().find(|route| (&route.1, &route.2) != (&cluster, &key)) {
            return Err(Error::Refused(format!(
                "the Distributed tables {name} and {other} route the rows of {shown} differently. Choose one with --distribute-by"
            )));
        }
        let layout = layout(session, &cluster).await?;
        if layout.shards != shards {
            return Err(Error::Refused(format!(
                "the Distributed table {name} writes to {} shard(s), but {shown} has {shards}. Choose another with --distribute-by",
                layout.shards
            )));
        }
        let to_every_replica = layout.internal_replication_off != 0;
        if to_every_replica && layout.internal_replication_on != 0 {
            return Err(Error::Refused(format!(
                "the cluster {cluster} of the Distributed table {name} has internal_replication on in some shards and off in others. Set it alike in remote_servers, or load a candidate yourself and pass --candidate"
            )));
        }
        if to_every_replica && !target.others.is_empty() {
            return Err(Error::Refused(format!(
                "{shown} is on only some replicas, but the cluster {cluster} of the Distributed table {name} has internal_replication off. Turn it on, or load a candidate yourself and pass --candidate"
            )));
        }
        Ok(Self::Sharded { cluster, key, to_every_replica })
    }
}
