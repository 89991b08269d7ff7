//! says before a load that the operator will need a log which a server lacks. It needs the logs only if the candidate has rows
//! in a partition that is empty in a plain live table.

use super::PARTITIONS_FROM_DATA;
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::logs;
use publication_protocol::driver::intent::Intent;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Names;
use publication_protocol::types::rule::Rule;

/// The id of the only partition of a table without a partition key.
const WHOLE_TABLE: &str = "all";

/// It blocks if any load would be refused, and warns if that depends on the rows.
pub(super) async fn finding(
    connection: &Connection,
    intent: &Intent,
    holders: &ReplicasAnswer,
) -> Option<Finding> {
    let (Names { database, target, .. }, terms) = (&intent.names, &intent.terms);
    let live = holders.replicas.first()?.tables.get(target)?.identity()?;
    if !live.zookeeper_path.is_empty() || !terms.refuses_writes || terms.discards_writes {
        return None;
    }
    let missing = logs::missing(connection).await?;
    let filled = logs::filled_partitions(connection, database, target).await?;
    let listed = Vec::from_iter(terms.partitions.list.iter().filter(|id| *id != PARTITIONS_FROM_DATA));
    let why = format!(
        "target: {missing}, so the operator cannot tell whether rows of {target} are deleted during the load"
    );
    let finding = if filled.is_empty() || listed.iter().any(|id| !filled.contains(*id)) {
        Rule::X6.blocks(ErrorCode::CapabilityMissing, why)
    } else if listed.is_empty() && !filled.contains(WHOLE_TABLE) {
        Rule::X6.warns(
            ErrorCode::CapabilityMissing,
            format!("{why}, and will block a load that adds a partition"),
        )
    } else {
        return None;
    };
    Some(finding.remedied(logs::TURN_ON))
}
