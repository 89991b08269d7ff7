//! Refuses a rebuild because of the servers' settings: those in which they differ, and those that keep them from fetching new parts
//! (Y-1, Y-2).

use crate::admission::preflight::server_settings::{Difference, Settings};
use crate::driver::rebuild::pair::Pair;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::method::Method;
use crate::rebuild::space::crowding::check_fetches;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::side::Side;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// Compares the replicas of each candidate. If rows move between the shards, it compares all servers.
pub(super) fn check_alike(
    pairs: &[Pair<'_>],
    settings: &BTreeMap<ServerUuid, Settings>,
    method: &Method,
) -> Result<(), Finding> {
    let crosses_shards = method.each().any(|it| it.destination.crosses_shards());
    for first in Pair::first_of_candidates(pairs) {
        let peers = pairs.iter().filter(|it| crosses_shards || it.group().new == first.group().new);
        let servers = peers.filter_map(|it| Some((it.server.label.as_str(), settings.get(&it.server.uuid)?)));
        for difference in Difference::all(&Vec::from_iter(servers)) {
            let part = difference.dependent_part(&first.tables.new.create_query);
            let step = || method.each().find_map(|it| dependent_step(&difference, it));
            if let Some(subject) = part.map(|it| format!("candidate: its {it}")).or_else(step) {
                let refusal = Rule::Y1.blocks(ErrorCode::CapabilityMissing, difference.message(&subject));
                return Err(difference.remedied(refusal));
            }
        }
    }
    Ok(())
}

/// Names what the copy computes with this setting, besides the new table's own expressions.
fn dependent_step(difference: &Difference, method: &Method) -> Option<String> {
    let Mapping { old, new, inserted } = &method.mapping;
    let decides = |expression: &str, table: &Side| difference.decides(expression, &table.zones());
    let key = method.destination.sharding().and_then(|it| it.key.as_ref());
    if key.is_some_and(|key| decides(key, new)) {
        return Some("the sharding key".to_owned());
    }
    // The comparison computes a row's old partition on the shard that the row has moved to.
    if method.destination.crosses_shards()
        && method.reads_the_target()
        && decides(&method.criteria.old_partition_key.old.join(", "), old)
    {
        return Some("target: its PARTITION BY".to_owned());
    }
    if method.filter.as_ref().is_some_and(|filter| decides(filter, old)) {
        return Some("where: the filter".to_owned());
    }
    if let Some(feed) = method.feed() {
        return decides(&feed.query.over(""), old).then(|| format!("backfill: the view {}", feed.view.table));
    }
    let converted = inserted.iter().find(|it| decides(&it.value(), old))?;
    Some(format!("candidate: the value of column {}", converted.column.name))
}

/// A table without a second replica fetches nothing.
pub(super) fn check_all_fetches(
    pairs: &[Pair<'_>],
    storage: &BTreeMap<ServerUuid, Storage>,
) -> Result<(), Finding> {
    for pair in pairs {
        let Some(storage) = storage.get(&pair.server.uuid) else { continue };
        let others = || pairs.iter().filter(|it| it.server.uuid != pair.server.uuid);
        if others().any(|it| it.group().old == pair.group().old) {
            check_fetches(storage, pair.tables.old)?;
        }
        if others().any(|it| it.group().new == pair.group().new) {
            check_fetches(storage, pair.tables.new)?;
        }
    }
    Ok(())
}
