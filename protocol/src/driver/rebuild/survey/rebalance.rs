//! Y-14: reads where the rows of a rebalance belong, and what refuses it.

use super::neighbours;
use super::scene::Scene;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Description, RebuildPort};
use crate::rebuild::method::Method;
use crate::rebuild::risk::Risk;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::variants::rebalance::refused;
use crate::record::rebuild::Rebalancing;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

const MIXED_READS: &str = "the shards switch at different moments, and a Distributed query in between counts moved rows twice or not at all";

/// Adds the sharding to the method, and each server's share to its storage.
pub(super) async fn extend(
    scene: &Scene<'_, impl RebuildPort>,
    distributed: &TableName,
    described: &mut Description,
    storage: &mut BTreeMap<ServerUuid, Storage>,
    method: &mut Method,
) -> Result<Rebalancing, Finding> {
    let request = scene.request;
    let copiers = Pair::first_of_groups(&scene.pairs()?);
    request.check_access("rebalance.distributed", distributed)?;
    let sharding = scene.sharding(distributed, |why| refused(distributed, why)).await?;
    if let Some(why) = sharding.objection(method, &described.others.pop().unwrap_or_default(), copiers.len())
    {
        return Err(refused(distributed, why));
    }
    if !request.accepted.contains(&Risk::MixedReads) {
        let message = format!("rebalance: {MIXED_READS}; add MixedReads to spec.accept");
        return Err(Rule::Y14.blocks(ErrorCode::DependentsPresent, message));
    }
    sharding.share_out(storage, &Vec::from_iter(copiers.iter().map(|it| &it.server.uuid)));
    let design = scene.digest_of(&sharding)?;
    let warnings = neighbours::warnings(scene, &sharding).await;
    sharding.extend(method, request.accepted.contains(&Risk::Deduplication));
    method.warnings.push(MIXED_READS.to_owned());
    method.warnings.extend(warnings);
    Ok(Rebalancing { design, unswitched_ms: 0, switched_ms: None })
}
