//! Reads where the rows of a rebalance belong, and what refuses it (Y-14).

use crate::driver::rebuild::failure;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{ChecksumOf, Description, Queries, Rows, Tables};
use crate::driver::rebuild::reader::{NOT_DETERMINISTIC, Reader};
use crate::driver::rebuild::survey::scene::{Scene, listed};
use crate::observation::rebuild::SnapshotRequest;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::variants::rebalance::{
    MIXED_READS, check_keyless, check_routes, refused, server_without_a_view,
};
use crate::record::rebuild::StoredSharding;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError;
use std::collections::BTreeMap;

const CREATE_VIEWS: &str = "Create it on every server; `doctor --print-fix` prints the statement. If that server has had inserts already, run `backfill` on the view's table.";
const WRONG_JOINS: &str = "local joins with these tables are wrong until they are rebalanced too";

/// Adds the sharding to the method, and each server's share to its storage. `distributed` is the target if the spec names no table.
pub(super) async fn extend(
    scene: &Scene<'_, impl Tables + Rows>,
    distributed: &TableName,
    described: &mut Description,
    storage: &mut BTreeMap<ServerUuid, Storage>,
    method: &mut Method,
) -> Result<StoredSharding, Finding> {
    let request = scene.request;
    let copiers = Pair::first_of_groups(&scene.pairs()?);
    request.check_access("rebalance.distributed", distributed)?;
    let sharding = scene.sharding(distributed, |why| refused(distributed, why)).await?;
    let beside = sharding.neighbours(&scene.inlets, &scene.activity);
    if *distributed == request.names.target_name() {
        check_keyless(&method.mapping.old, &beside.misrouting)?;
    }
    if let Some(why) = sharding.objection(method, &described.others.pop().unwrap_or_default(), copiers.len())
    {
        return Err(refused(distributed, why));
    }
    check_routes(&method.mapping.new, distributed, &beside.misrouting)?;
    check_views(scene)?;
    if !request.accepted.contains(&Risk::MixedReads) {
        let joins = listed(WRONG_JOINS, &beside.alike).map(|it| format!(", and {it}"));
        let message =
            format!("rebalance: {MIXED_READS}{}; add MixedReads to spec.accept", joins.unwrap_or_default());
        return Err(Rule::Y14
            .blocks(ErrorCode::DependentsPresent, message)
            .unless_accepted(Risk::MixedReads));
    }
    sharding.share_out(storage, &Vec::from_iter(copiers.iter().map(|it| &it.server.uuid)));
    let design = scene.digest_of(&sharding)?;
    sharding.extend(method, request.accepted.contains(&Risk::Deduplication));
    method.warnings.push(MIXED_READS.to_owned());
    method
        .warnings
        .extend(listed("inserts through these tables still follow another sharding key", &beside.misrouting));
    method.warnings.extend(listed(WRONG_JOINS, &beside.alike));
    Ok(StoredSharding { design, unswitched_ms: 0, switched_ms: None })
}

/// A server that gets rows of the target must run all its views, and theirs. Otherwise their tables miss its inserts (Y-14).
fn check_views<P>(scene: &Scene<'_, P>) -> Result<(), Finding> {
    let filled = scene.inlets.graph.filled_by(&SnapshotRequest::of(&scene.request.names).target);
    let Some((server, view)) = server_without_a_view(&scene.activity.replicas, &filled) else {
        return Ok(());
    };
    let named = scene.snapshot.servers.iter().find(|named| named.uuid == *server);
    let message = format!(
        "rebalance: the materialized view {}.{} is missing on {}, so its table would lack the rows that are inserted there",
        view.database,
        view.table,
        named.map_or(server.as_str(), |named| &named.label)
    );
    Err(Rule::Y14.blocks(ErrorCode::DependentsPresent, message).remedied(CREATE_VIEWS))
}

/// The sharding key must be deterministic, and the `rebuildUser` must reach the other shards (Y-14).
pub(super) async fn try_sharding(
    reader: &Reader<'_, impl Tables + Rows>,
    refuse: impl Fn(&str) -> Finding,
) -> Result<(), Finding> {
    let why = "has a sharding key that is neither deterministic nor rand(); choose another key";
    let unusable = |error: QueryError| match error {
        NOT_DETERMINISTIC => refuse(why),
        _ => failure::refused("a query over all shards", &reader.server.label, error),
    };
    if let Some(key) = reader.method.destination.sharding().and_then(|it| it.key.as_ref()) {
        reader.try_expression(key).await.map_err(unusable)?;
    }
    reader.ask().checksum(ChecksumOf::Shards).await.map(drop).map_err(unusable)
}
