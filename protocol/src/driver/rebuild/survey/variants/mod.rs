//! The part of a survey that depends on where the rows come from and where they go. This file chooses by those two values, and each
//! other file belongs to one variant, and `new_queries` to a backfill.

mod backfill;
pub(super) mod new_queries;
mod rebalance;
mod replicate;

pub(super) use crate::rebuild::variants::backfill::all_at_once;
pub(super) use backfill::{add_views, lookups, refusals_of_views, routes};
pub(super) use replicate::CopyChecks;
pub(in crate::driver::rebuild) use replicate::check_copies;

use super::scene::Scene;
use super::writers::Writers;
use crate::admission::preflight::{Policy, PreflightAsk};
use crate::driver::ports::Catalog;
use crate::driver::rebuild::port::{Description, Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::Server;
use crate::observation::unread::read_failure;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::Storage;
use crate::record::rebuild::{Destination, Flow, Origin, StoredSharding, StoredViews};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::BTreeMap;

const CREATE_POLICIES: &str = "Give every server the same policy, for the same users and roles. `doctor --print-fix` prints the policies that a server lacks.";

/// What the survey has read after the scene.
pub(super) struct Found<'a> {
    pub(super) writers: &'a Writers<'a>,
    pub(super) lookups: &'a [TableName],
    pub(super) described: &'a mut Description,
    pub(super) storage: &'a mut BTreeMap<ServerUuid, Storage>,
}

/// Gives the method its input and its destination, and returns what the record stores of them.
pub(super) async fn extend(
    scene: &Scene<'_, impl Tables + Rows>,
    Found { writers, lookups, described, storage }: Found<'_>,
    method: &mut Method,
    refusals: &mut Vec<Finding>,
) -> Result<Flow<StoredViews, StoredSharding>, Finding> {
    let origin = match &scene.flow.origin {
        Origin::Views(views) => {
            let zones = |view: &TableName| writers.zones_of(view, &scene.inlets);
            let shardings = add_views(scene, zones, lookups, described, method, refusals).await?;
            refusals.extend(new_queries::check(scene, writers, (lookups, described), method).await.err());
            Origin::Views(StoredViews { shardings, ..views.clone() })
        }
        Origin::Copies if replicate::extend(scene, storage, method).await? => Origin::Copies,
        Origin::Copies | Origin::Target => Origin::Target,
    };
    let destination = match &scene.flow.destination {
        Destination::SameShard => Destination::SameShard,
        Destination::ByKey(distributed) => {
            Destination::ByKey(rebalance::extend(scene, distributed, described, storage, method).await?)
        }
    };
    if origin.unites_copies() {
        check_policies(scene, Rule::Y21, "replicate").await?;
    } else if destination.crosses_shards() {
        check_policies(scene, Rule::Y14, "rebalance").await?;
    }
    Ok(Flow { origin, destination })
}

/// Rows that reach another server must be hidden there from the same users.
async fn check_policies(scene: &Scene<'_, impl Tables>, rule: Rule, field: &str) -> Result<(), Finding> {
    let names = &scene.request.names;
    let answer = scene.port.catalog().preflight(&PreflightAsk::of(names, String::new(), None)).await;
    if let Some(read) = answer.failures.first() {
        return Err(read_failure(&read.endpoint, read.failure));
    }
    let on_target = |policy: &&Policy| policy.table != names.candidate;
    for policy in answer.replicas.iter().flat_map(|facts| &facts.policies).filter(on_target) {
        let has_it = |server: &&Server| {
            let own = answer.replicas.iter().filter(|facts| facts.server_uuid == server.uuid);
            own.flat_map(|facts| &facts.policies).filter(on_target).any(|own| own.effect == policy.effect)
        };
        if let Some(server) = scene.snapshot.servers.iter().find(|server| !has_it(server)) {
            let message = format!(
                "{field}: the row policy {} is missing or differs on {}, so users could read rows there that it hides elsewhere",
                policy.name, server.label
            );
            return Err(rule.blocks(ErrorCode::DependentsPresent, message).remedied(CREATE_POLICIES));
        }
    }
    Ok(())
}

/// Runs the queries that only some variants have, over no rows.
pub(super) async fn try_queries(
    reader: &Reader<'_, impl Tables + Rows>,
    request: &Request,
) -> Result<(), Finding> {
    match request.flow.origin {
        Origin::Views(_) => all_at_once(refusals_of_views(reader).await?)?,
        Origin::Target | Origin::Copies => {}
    }
    match &request.flow.destination {
        Destination::ByKey(distributed) => {
            let refuse = |why: &str| crate::rebuild::variants::rebalance::refused(distributed, why);
            rebalance::try_sharding(reader, refuse).await?;
        }
        Destination::SameShard => {}
    }
    if request.guards_history() {
        backfill::try_comparison(reader).await?;
    }
    Ok(())
}
