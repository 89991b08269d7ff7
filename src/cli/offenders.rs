//! For a failed check, the query that finds its rows. A person runs it, because a status holds neither SQL nor values.

use crate::api::{Check, ClusterPublication};
use kube::{Api, Client};
use publication_protocol::sql::quoting::{identifier, literal};

/// A section for each `unique` and `notNull` check that found rows; empty if there is none or the object cannot be read.
/// `shards` is the cluster, if the candidate is known to be sharded.
pub(super) async fn queries(client: &Client, namespace: &str, name: &str, shards: Option<&str>) -> String {
    let Ok(object) = Api::<ClusterPublication>::namespaced(client.clone(), namespace).get(name).await else {
        return String::new();
    };
    let results = object.status.iter().flat_map(|status| &status.checks);
    let failed = results.filter(|result| result.result == "Failed");
    let checks = failed.filter_map(|result| object.spec.checks.iter().find(|it| it.name == result.name));
    let place = if shards.is_some() { "" } else { " in one shard" };
    let section = |check: &Check| {
        Some(format!(
            "\nTo find the rows that fail the check {}{place}:\n  {}\n",
            check.name,
            query(&object, check, shards)?
        ))
    };
    checks.filter_map(section).collect()
}

/// Reads what the operator's check reads: with partitions, the table as it will be.
fn query(object: &ClusterPublication, check: &Check, shards: Option<&str>) -> Option<String> {
    let table = |name: &str| match shards {
        Some(cluster) => {
            format!("cluster({})", [cluster, &object.spec.database, name].map(literal).join(", "))
        }
        None => format!("{}.{}", identifier(&object.spec.database), identifier(name)),
    };
    let columns = check.unique.as_ref().or(check.not_null.as_ref())?;
    let columns: Vec<String> = columns.iter().map(|column| identifier(column)).collect();
    let key = columns.join(", ");
    let (candidate, target) = (table(&object.spec.candidate), table(&object.spec.target));
    let replaced: Vec<String> = object.spec.partitions.iter().map(|id| literal(&id.0)).collect();
    let kept = (!replaced.is_empty())
        .then(|| format!("{target} WHERE _partition_id NOT IN ({})", replaced.join(", ")));
    let nulls = format!("{} IS NULL", columns.join(" IS NULL OR "));
    let select = match (check.unique.is_some(), kept) {
        (true, kept) => {
            let rows = kept
                .map(|kept| format!("(SELECT {key} FROM {candidate} UNION ALL SELECT {key} FROM {kept})"));
            format!(
                "SELECT {key}, count() FROM {} GROUP BY {key} HAVING count() > 1",
                rows.unwrap_or(candidate)
            )
        }
        (false, None) => format!("SELECT * FROM {candidate} WHERE {nulls}"),
        (false, Some(kept)) => {
            format!(
                "SELECT * FROM (SELECT * FROM {candidate} WHERE {nulls} UNION ALL SELECT * FROM {kept} AND ({nulls}))"
            )
        }
    };
    // The setting adds FINAL only where the engine merges rows.
    Some(format!("{select} LIMIT 100 SETTINGS final = 1"))
}
