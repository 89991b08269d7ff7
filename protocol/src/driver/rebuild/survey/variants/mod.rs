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
use crate::driver::rebuild::port::{Description, Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::Storage;
use crate::record::rebuild::{Destination, Flow, Origin, StoredSharding, StoredViews};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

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
    Ok(Flow { origin, destination })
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
