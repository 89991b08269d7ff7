//! says before a load that the operator will need a log which a server lacks. It needs the logs for every plain live table.

use crate::clickhouse::Connection;
use crate::clickhouse::catalog::logs;
use publication_protocol::driver::intent::Intent;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

pub(super) async fn finding(
    connection: &Connection,
    intent: &Intent,
    holders: &ReplicasAnswer,
) -> Option<Finding> {
    let (target, terms) = (&intent.names.target, &intent.terms);
    let live = holders.replicas.first()?.tables.get(target)?.identity()?;
    if !live.zookeeper_path.is_empty() || !terms.refuses_writes || terms.discards_writes {
        return None;
    }
    let missing = logs::missing(connection).await?;
    let why = format!(
        "target: {missing}, so the operator cannot tell whether rows of {target} are deleted during the load"
    );
    Some(Rule::X6.blocks(ErrorCode::CapabilityMissing, why).remedied(logs::TURN_ON))
}
