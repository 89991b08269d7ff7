//! The survey of a rollup that follows a publication. It is that of a backfill from the table into itself, without the writers (Z-1).

use super::scene::Scene;
use super::{describe, read_scene, servers, variants};
use crate::driver::intent::invariant;
use crate::driver::rebuild::failure::hidden_rows;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::Server;
use crate::rebuild::chunks::chunk::Size;
use crate::rebuild::chunks::memory::Writing;
use crate::rebuild::chunks::threads;
use crate::rebuild::method::Method;
use crate::rebuild::method::history::Difference;
use crate::rebuild::rollup::Rollup;
use crate::record::rebuild::Route;
use crate::sql::engine::EngineName;
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeSet;
use strum::VariantArray;

pub(in crate::driver::rebuild) struct SurveyedRollup {
    pub(in crate::driver::rebuild) rollup: Rollup,
    pub(in crate::driver::rebuild) routes: Vec<Route>,
    /// The tables that its views read besides their sources.
    pub(in crate::driver::rebuild) lookups: Vec<TableName>,
    /// One server of each replica group, without its tables.
    pub(in crate::driver::rebuild) copiers: Vec<Server>,
}

/// The request names the rollup both as its target and as its candidate.
pub(in crate::driver::rebuild) async fn survey_rollup(
    port: &(impl Tables + Rows),
    request: &Request,
) -> Result<SurveyedRollup, Finding> {
    let refused = |why: &str| Rule::Y12.blocks(ErrorCode::TargetInvalid, why);
    let mut refusals = Vec::new();
    let scene = read_scene(port, request, &mut refusals).await?;
    let (pairs, routes) = (scene.pairs()?, scene.flow.origin.routes());
    let first = pairs.first().ok_or_else(invariant)?;
    if !first.tables.old.engine.is_merge_tree() {
        return Err(refused(&format!(
            "it is a {} table; let the view write to a local MergeTree table",
            first.tables.old.engine
        )));
    }
    if let Some(through) = routes.iter().find_map(|route| route.through.as_ref()) {
        return Err(refused(&format!(
            "a view writes to it through {}; let it write to the local table",
            through.table
        )));
    }
    // A mark hides the table's own value of its setting, which the candidate must get.
    if pairs.iter().any(|pair| Mark::VARIANTS.iter().any(|mark| pair.tables.old.has(*mark))) {
        let message =
            format!("waiting for the rebuild or publication that is changing {}", request.names.target);
        return Err(Rule::Z2.waits(ErrorCode::AuthorityConflict, message));
    }
    surveyed(&scene, refusals).await
}

/// The target of a backfill with the views that it has now. No risk of those counts, because only their results are compared (Y-22).
pub(in crate::driver::rebuild) async fn survey_old_views(
    port: &(impl Tables + Rows),
    request: &Request,
) -> Result<SurveyedRollup, Finding> {
    let risks = [Risk::LostHistory, Risk::RecomputedValues, Risk::OtherBatches, Risk::Deduplication];
    let request = Request {
        names: Names { candidate: request.names.target.clone(), ..request.names.clone() },
        queries: Vec::new(),
        dropped_columns: Vec::new(),
        accepted: risks.into(),
        ..request.clone()
    };
    let mut refusals = Vec::new();
    let scene = read_scene(port, &request, &mut refusals).await?;
    let mut old = surveyed(&scene, refusals).await?;
    old.rollup.method.look_for(Difference::Expiring);
    Ok(old)
}

async fn surveyed(
    scene: &Scene<'_, impl Tables + Rows>,
    mut refusals: Vec<Finding>,
) -> Result<SurveyedRollup, Finding> {
    let (port, request) = (scene.port, scene.request);
    let (pairs, routes) = (scene.pairs()?, scene.flow.origin.routes().to_vec());
    let first = pairs.first().ok_or_else(invariant)?;
    let lookups = variants::lookups(scene).await?;
    let described = describe(scene, &lookups).await?;
    let mut method = Method::of(first.tables, &described.structures, request.terms())?;
    variants::add_views(scene, |_| BTreeSet::new(), &lookups, &described, &mut method, &mut refusals).await?;
    let sources = routes.iter().filter_map(|route| first.server.named(&route.source));
    let size = Size::of(sources.flat_map(|source| &source.parts.list));
    let (threads, _) = threads::choose(None, &described.allowances, size.bytes);
    method.adapt_to(&described.profiles, &described.newer_settings, threads);
    let writing =
        Writing::within(threads::memory_limit(&described.allowances), threads, &method.mapping.new, size);
    method.plan_the_copy(writing, &BTreeSet::new());
    refusals.extend(described.filtered.first().map(hidden_rows));
    refusals.extend(servers::check_alike(&pairs, &described.settings, &method).err());
    refusals
        .extend(variants::refusals_of_views(&Reader { port, method: &method, server: first.server }).await?);
    variants::all_at_once(refusals)?;
    let copier = |pair: &Pair<'_>| Server { tables: Vec::new(), ..pair.server.clone() };
    let copiers = Pair::first_of_groups(&pairs).iter().map(copier).collect();
    Ok(SurveyedRollup { rollup: Rollup::of(method), routes, lookups, copiers })
}
