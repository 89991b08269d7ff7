//! Which target is repaired: that of a ClusterPublication, a table of a set, or one that is named directly.

use super::Args;
use crate::api::{ClusterPublication, ExtendedPublication, ExtendedSet};
use crate::cli::Failure;
use crate::cli::inspect::Cluster;
use crate::cli::named::{self, Named};
use kube::{Client, ResourceExt};
use publication_protocol::adjudicate::SlotName;
use publication_protocol::code::ErrorCode;
use publication_protocol::finding::Finding;
use publication_protocol::record::{Extension, Record};
use publication_protocol::rule::Rule;
use publication_protocol::verdict::Afresh;

/// The operator may write the record while we read the replicas.
const LOOKS_MAX: usize = 3;

pub(super) struct Subject {
    pub(super) cluster: Cluster,
    pub(super) slot: SlotName,
    /// The object, if the command named one.
    publication: Option<ClusterPublication>,
}

impl Subject {
    pub(super) async fn of(args: &Args) -> Result<Self, Failure> {
        let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
        let publication = match &args.name {
            Some(name) => Some(publication(&client, &namespace, name).await?),
            None => None,
        };
        let (cluster, database, target) = match (&publication, &args.cluster, &args.database, &args.target) {
            (Some(ClusterPublication { spec, .. }), ..) => (&spec.cluster_ref, &spec.database, &spec.target),
            (None, Some(cluster), Some(database), Some(target)) => (cluster, database, target),
            _ => {
                return Err(
                    "give the name of a ClusterPublication, or --cluster, --database and --target".into()
                );
            }
        };
        let cluster = Cluster::connect(client, cluster.namespace_or(&namespace), &cluster.name).await?;
        Ok(Self { slot: cluster.slot(database, target)?, cluster, publication })
    }

    /// The record, the queue and every replica.
    pub(super) async fn look(&self) -> Result<(Afresh, Extension), Finding> {
        let mut seen = self.cluster.look(&self.slot).await;
        for _ in 1..LOOKS_MAX {
            if seen.as_ref().is_err_and(|finding| finding.code == ErrorCode::CasConflict) {
                seen = self.cluster.look(&self.slot).await;
            }
        }
        seen?.ok_or_else(|| {
            let SlotName { database, target, .. } = &self.slot;
            refusal(format!("{database}.{target} has no Keeper record, so there is nothing to repair"))
        })
    }

    /// The name of one publication must not repair another.
    pub(super) fn is_held_by(&self, record: &Record) -> Result<(), Finding> {
        let Some(publication) = &self.publication else { return Ok(()) };
        let operation = publication.status.as_ref().and_then(|status| status.operation_id.as_ref());
        if operation == Some(&record.operation.to_string()) {
            return Ok(());
        }
        let owner = &record.payload.owner;
        Err(refusal(format!(
            "the target's Keeper record belongs to {}/{}, not to this publication",
            owner.namespace, owner.name
        )))
    }
}

async fn publication(client: &Client, namespace: &str, name: &str) -> Result<ClusterPublication, Failure> {
    match named::find(client, namespace, name).await? {
        Some(Named::Publication(object)) => Ok(*object),
        Some(Named::Set(set)) => Ok(table_to_repair(&set).ok_or_else(|| {
            format!("set/{} has finished or has not started, so there is nothing to repair", set.name_any())
        })?),
        None => Err(format!(
            "there is no ClusterPublication {namespace}/{name}, and no such PublicationSet. Use -n to choose the namespace. \
             If it was deleted, use --cluster, --database and --target"
        )
        .into()),
    }
}

/// S-4: a verdict names one record. A revert of any table reverts the set, and a finish is for the one that is blocked.
fn table_to_repair(set: &ExtendedSet) -> Option<ClusterPublication> {
    let open = set.tables().into_iter().filter(|table| table.holds_slot() && !table.is_finished());
    let blocked =
        |table: &ClusterPublication| table.status.as_ref().is_some_and(|status| status.outcome.is_some());
    open.map(ExtendedPublication::into_released).min_by_key(|table| !blocked(table))
}

fn refusal(message: String) -> Finding {
    Rule::J1.blocks(ErrorCode::VerdictStale, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::set_tables::tests::set;
    use serde_json::{Value, json};

    #[test]
    fn of_a_set_the_blocked_table_is_repaired() {
        let chosen = |outcome: Value| {
            let row = |target: &str, outcome: &Value| json!({"database": "shop", "target": target, "authorityVersion": 3, "outcome": outcome});
            let status =
                json!({"outcome": outcome, "tables": [row("orders", &Value::Null), row("items", &outcome)]});
            table_to_repair(&set(&json!({}), &status)).map(|table| table.spec.target)
        };
        assert_eq!(chosen("Blocked".into()).as_deref(), Some("items"));
        assert_eq!(chosen(Value::Null).as_deref(), Some("orders"));
        assert_eq!(chosen("Succeeded".into()), None);
    }
}
