//! Finds the tables that must follow a rebalanced one, and says whether they can (Y-14).

use crate::admission::activity::Inlets;
use crate::driver::rebuild::port::Tables;
use crate::driver::rebuild::survey::scene::{Scene, listed};
use crate::observation::rebuild::{Both, SnapshotRequest, Table};
use crate::rebuild::method::sharding::{Neighbours, Sharding};
use crate::rebuild::method::{Method, Terms};
use crate::rebuild::table::side::{Family, Side, Structure};
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::table::class::EngineClass;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::text::amount;
use std::collections::{BTreeMap, BTreeSet};

/// The status has room for 16 warnings.
const LINES_MAX: usize = 9;
const JUDGED_MAX: usize = 64;
pub(super) const WRONG_JOINS: &str = "local joins with these tables are wrong until you rebalance them too";

pub(super) async fn warnings(
    scene: &Scene<'_, impl Tables>,
    sharding: &Sharding,
    neighbours: &Neighbours,
) -> Vec<String> {
    let mut all = Vec::from_iter(listed(
        "inserts through these tables still follow another sharding key",
        &neighbours.misrouting,
    ));
    all.extend(listed(WRONG_JOINS, &neighbours.alike));
    let mut followers = &neighbours.alike | &fed(scene);
    if sharding.weights.contains(&0) {
        followers.extend(
            neighbours.sharded.keys().filter(|it| it.database == scene.request.names.database).cloned(),
        );
    }
    followers.retain(|it| !scene.inlets.is_end(it));
    if followers.is_empty() {
        return all;
    }
    let mut judged = Vec::from_iter(followers.iter().take(JUDGED_MAX).cloned());
    // More tables lead into a view's target than into its source, so sources come first.
    judged.sort_by_cached_key(|it| Inlets::of(it.clone(), &scene.activity.replicas).tables().count());
    let lines = judge(scene, neighbours, &judged).await;
    let lines = lines
        .unwrap_or_else(|why| vec![format!("the tables that must follow were not judged: {}", why.message)]);
    let more = lines.len().saturating_sub(LINES_MAX) + followers.len() - judged.len();
    all.extend(lines.into_iter().take(LINES_MAX));
    all.extend((more > 0).then(|| format!("{} must follow", amount(more, "more table"))));
    all
}

/// The tables that views fill on the shard of the target's rows, also through other tables.
fn fed<P>(scene: &Scene<'_, P>) -> BTreeSet<TableName> {
    let replicas = &scene.activity.replicas;
    let forwards =
        |table: &TableName| replicas.iter().flat_map(|it| &it.forwarders).any(|it| it.name == *table);
    let (mut found, mut open) = (BTreeSet::new(), scene.inlets.fed_by_end());
    while let Some(table) = open.pop_first().filter(|_| found.len() < JUDGED_MAX) {
        if found.insert(table.clone()) && !forwards(&table) {
            open.extend(Inlets::of(table, replicas).fed_by_end());
        }
    }
    found
}

/// Gives a line for each table that would be refused, and then the command for each other one.
async fn judge(
    scene: &Scene<'_, impl Tables>,
    neighbours: &Neighbours,
    followers: &[TableName],
) -> Result<Vec<String>, Finding> {
    let Scene { port, request, .. } = scene;
    let ask = SnapshotRequest {
        sources: followers.to_vec(),
        ..SnapshotRequest::without_parts(&request.names, Vec::new())
    };
    let snapshot = port.snapshot(&ask).await.whole()?;
    let distributed = followers.iter().filter_map(|it| Some(&neighbours.sharded.get(it)?.0));
    let mut names = Vec::from_iter(followers.iter().chain(distributed).cloned());
    names.retain(|it| request.check_access("rebalance", it).is_ok());
    let structures =
        BTreeMap::from_iter(names.iter().zip(port.describe(&request.names, &names).await?.others));
    let (mut refusals, mut commands) = (Vec::new(), Vec::new());
    for name in followers {
        let replicas = snapshot.among(std::slice::from_ref(name));
        let groups = BTreeSet::from_iter(replicas.iter().map(|(server, it)| server.group_of(it))).len();
        // A table with one replica group has all its rows on every shard.
        let has_to_move = |table: &Table| {
            use EngineClass::{Buffer, Distributed, Kafka, Null};
            groups > 1 && !matches!(table.engine.class(), Null | Distributed | Buffer | Kafka)
        };
        let Some((_, table)) = replicas.first().filter(|(_, it)| has_to_move(it)) else { continue };
        let shown = format!("{}.{}", name.database, name.table);
        match movable(table, neighbours, &structures, groups) {
            Err(why) => refusals.push(format!("{shown} must follow, and would be refused: {why}")),
            Ok(side) => {
                let mut risks =
                    &request.accepted & &[Risk::MixedReads, Risk::LostInserts, Risk::RepeatedInserts].into();
                risks.extend((side.family == Family::Replacing).then_some(Risk::Deduplication));
                let risks = Vec::from_iter(risks.iter().map(Risk::to_string)).join(",");
                let caveat = match side.family {
                    Family::Collapsing => {
                        ", and only if its cancelling rows repeat the values of their states"
                    }
                    _ if side.arbitrary_columns().is_some() => {
                        ", and only if the rows of a key agree in the columns that are not summed"
                    }
                    _ => "",
                };
                commands
                    .push(format!("next, unless it has moved{caveat}: rebalance {shown} --accept {risks}"));
            }
        }
    }
    Ok([refusals, commands].concat())
}

/// It fails if the table's definition stands against a rebalance.
fn movable(
    table: &Table,
    neighbours: &Neighbours,
    structures: &BTreeMap<&TableName, Structure>,
    groups: usize,
) -> Result<Side, String> {
    let structure =
        |name: &TableName| structures.get(name).ok_or("this namespace has no access to its database");
    if table.engine.is_materialized_view() {
        return Err("it is a view without TO; give it a table with --to-table".into());
    }
    let own = structure(&table.name)?;
    let terms = Terms { dropped: &[], expressions: &BTreeMap::new(), deduplicates: false, runs_views: false };
    let method =
        Method::of(Both { old: table, new: table }, &Both { old: own.clone(), new: own.clone() }, terms)
            .map_err(|why| why.message)?;
    let (distributed, sharding) = neighbours
        .sharded
        .get(&table.name)
        .ok_or("no Distributed table with a sharding key is over it; create one")?;
    match sharding.objection(&method, structure(distributed)?, groups) {
        Some(why) => Err(format!("{} {why}", distributed.table)),
        None => Ok(method.mapping.old),
    }
}
