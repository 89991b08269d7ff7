//! Y-14: reads where the rows of a rebalance belong, and what refuses it.

use super::scene::{Scene, listed};
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::distribution::LayoutAsk;
use crate::admission::inventory;
use crate::driver::examination::admission_ask;
use crate::driver::ports::Catalog;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Description, RebuildPort};
use crate::observation::unread::read_failures;
use crate::rebuild::Risk;
use crate::rebuild::method::Method;
use crate::rebuild::rebalance::{Neighbours, Sharding, refused};
use crate::record::rebuild::Rebalancing;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

const MIXED_READS: &str = "the shards switch at different moments, and a Distributed query in between counts moved rows twice or not at all";

/// Adds the sharding to the method, and each server's share to the description.
pub(super) async fn extend(
    scene: &Scene<'_, impl RebuildPort>,
    distributed: &TableName,
    described: &mut Description,
    method: &mut Method,
) -> Result<Rebalancing, Finding> {
    let Scene { port, request, .. } = scene;
    let names = &request.names;
    let copiers = Pair::first_of_groups(&scene.pairs()?);
    request.check_access("rebalance.distributed", distributed)?;
    // The publication's admission judges internal_replication.
    let inventory = inventory(&names.cluster, true, &port.catalog().members(&admission_ask(names)).await)?;
    let ask = LayoutAsk {
        cluster: names.cluster.clone(),
        database: distributed.database.clone(),
        distributed: distributed.table.clone(),
        candidate: names.candidate.clone(),
    };
    let layouts = port.catalog().layouts(&ask).await;
    read_failures(&layouts.failures).map_or(Ok(()), Err)?;
    let sharding = Sharding::of(distributed, &method.mapping.old.name, &inventory, &layouts)?;
    if let Some(why) = sharding.objection(method, &described.others.pop().unwrap_or_default(), copiers.len())
    {
        return Err(refused(distributed, why));
    }
    if !request.accepted.contains(&Risk::MixedReads) {
        let message = format!("rebalance: {MIXED_READS}; add MixedReads to spec.accept");
        return Err(Rule::Y14.blocks(ErrorCode::DependentsPresent, message));
    }
    sharding.share_out(&mut described.storage, &Vec::from_iter(copiers.iter().map(|it| &it.server.uuid)));
    let design = sharding.digest(&copiers.iter().map(|it| (it.group().old, &it.server.uuid)).collect());
    let warnings = warnings(&sharding, &scene.inlets, &scene.activity);
    sharding.extend(method, request.accepted.contains(&Risk::Deduplication));
    method.warnings.extend(warnings);
    Ok(Rebalancing { design, unswitched_ms: 0, switched_ms: None })
}

fn warnings(sharding: &Sharding, inlets: &Inlets, activity: &ActivityAnswer) -> Vec<String> {
    let Neighbours { misrouting, alike } = sharding.neighbours(inlets, activity);
    let fed = inlets.fed_by_end();
    let all = [
        Some(MIXED_READS.to_owned()),
        listed("inserts through these tables still follow another sharding key", &misrouting),
        listed("local joins with these tables are wrong until you rebalance them too", &alike),
        listed("views feed these tables, whose rows stay on their shards until a backfill", &fed),
    ];
    all.into_iter().flatten().collect()
}
