//! Which target is repaired: that of a ClusterPublication, a table of a set, or one that is named directly.

use super::Args;
use crate::api::{ClusterPublication, PublicationSet};
use crate::cli::access::stated;
use crate::cli::clusters;
use crate::cli::failure::Failure;
use crate::cli::inspect::Cluster;
use crate::cli::named::{self, Named};
use crate::cli::target::{Table, qualified, split};
use kube::{Client, ResourceExt};
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::record::Record;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use publication_protocol::verdict::Inspection;

pub(super) struct Subject {
    pub(super) cluster: Cluster,
    pub(super) stored: RecordName,
    /// The object, if the command named one.
    publication: Option<ClusterPublication>,
}

impl Subject {
    pub(super) async fn of(args: &Args) -> Result<Self, Failure> {
        let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
        let publication = match (&args.name, &args.database) {
            (Some(name), None) => publication(&client, &namespace, name).await?,
            _ => None,
        };
        let given = args.cluster.as_ref().map(|cluster| qualified(cluster, &namespace));
        let table = match &publication {
            Some(object) => Table::of(object),
            None => table(args, &client, given.clone()).await?,
        };
        if given.is_some_and(|given| given != table.cluster) {
            return Err(format!("--cluster: this publication is on {}", table.cluster).into());
        }
        let cluster = table.cluster_ref();
        let cluster = Cluster::connect(client, cluster.namespace_or(&namespace), &cluster.name).await?;
        Ok(Self { stored: cluster.record_name(&table.database, &table.target)?, cluster, publication })
    }

    /// The record, the queue and every replica.
    pub(super) async fn look(&self) -> Result<Inspection, Finding> {
        self.cluster.look(&self.stored).await?.ok_or_else(|| {
            let RecordName { database, target, .. } = &self.stored;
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

async fn table(args: &Args, client: &Client, cluster: Option<String>) -> Result<Table, Failure> {
    let (database, target) = match args.database.clone().zip(args.target.clone()) {
        Some(names) => names,
        None => split(args.name.as_deref().unwrap_or_default(), args.database.as_deref())?,
    };
    let cluster = match cluster {
        Some(cluster) => cluster,
        None => {
            let namespace = stated(args.namespace.as_ref());
            clusters::for_platform(client, namespace.as_deref(), Some(&database), Some(&target)).await?
        }
    };
    Ok(Table { cluster, database, target })
}

/// Gives None if the name is that of a table.
async fn publication(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<ClusterPublication>, Failure> {
    let (found, may_be_a_table) = (named::find(client, namespace, name).await, named::may_be_a_table(name));
    // The verdict role may not read publications.
    let found = if may_be_a_table { named::unless_unavailable(found) } else { found };
    match found? {
        Some(Named::Publication(object)) => Ok(Some(*object)),
        Some(Named::Set(set)) => Ok(Some(table_to_repair(&set).ok_or_else(|| {
            format!("set/{} has finished or has not started, so there is nothing to repair", set.name_any())
        })?)),
        None if may_be_a_table => Ok(None),
        None => Err(format!(
            "there is no ClusterPublication {namespace}/{name}, and no such PublicationSet. Use -n to choose the namespace. \
             If it was deleted, name its table as DATABASE.TABLE"
        )
        .into()),
    }
}

/// S-4: a verdict names one record. A revert of any table reverts the set, and a finish is for the one that is blocked.
fn table_to_repair(set: &PublicationSet) -> Option<ClusterPublication> {
    let open = set.tables().into_iter().filter(|table| table.holds_record() && !table.is_finished());
    let blocked =
        |table: &ClusterPublication| table.status.as_ref().is_some_and(|status| status.outcome.is_some());
    open.min_by_key(|table| !blocked(table))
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
