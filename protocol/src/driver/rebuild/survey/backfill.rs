//! Y-12: finds the views of a backfill, and what refuses them.

use super::scene::{Scene, listed};
use super::writers::Writers;
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::driver::rebuild::failure::refused as failed;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Description, Question, RebuildPort};
use crate::driver::rebuild::query_log::SurveyedLogs;
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::{Server, SnapshotRequest, Table};
use crate::rebuild::backfill::history::History;
use crate::rebuild::backfill::{Backfill, View, check_text, query, refused};
use crate::rebuild::method::Method;
use crate::rebuild::storage::Storage;
use crate::rebuild::{Risk, sources};
use crate::record::rebuild::Route;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError;
use std::collections::BTreeSet;

/// The pause copies a remainder for each.
const VIEWS_MAX: usize = 16;
const KEEP_TOO: &str =
    "To keep the present values of some partitions, list them in spec.backfill.keepPartitions as well.";

/// The views that write to the target.
pub(super) fn routes(
    request: &Request,
    inlets: &Inlets,
    activity: &ActivityAnswer,
) -> Result<Vec<Route>, Finding> {
    if !request.variant.runs_views() {
        return Ok(Vec::new());
    }
    let forwarders = Vec::from_iter(activity.members.iter().flat_map(|it| &it.forwarders));
    let stores = |table: &TableName| forwarders.iter().all(|it| it.name != *table);
    let mut routes = BTreeSet::new();
    let views = forwarders.iter().filter(|it| it.clause.starts_with("CREATE MATERIALIZED VIEW"));
    for view in views.map(|it| &it.name) {
        if !inlets.reached_from(view, stores).iter().any(|it| inlets.is_end(it)) {
            continue;
        }
        request.check_access("backfill", view)?;
        if !inlets.after(view).any(|it| inlets.is_end(it)) {
            let why = "it writes through a Distributed or Buffer table; let it write to the local table";
            return Err(refused(view, why));
        }
        let mut triggers = activity.members.iter().flat_map(|it| &it.triggers);
        let (source, _) = triggers.find(|(_, fired)| fired == view).ok_or_else(|| {
            refused(view, "no insert fires it; a refreshable view needs SYSTEM REFRESH VIEW instead")
        })?;
        request.check_access("backfill", source)?;
        routes.insert(Route { view: view.clone(), source: source.clone() });
    }
    let message = match routes.len() {
        0 => "backfill: no materialized view writes to the target; first create one with TO, on every server"
            .to_owned(),
        1..=VIEWS_MAX => return Ok(routes.into_iter().collect()),
        views => format!(
            "backfill: {views} views write to the target, and the limit is {VIEWS_MAX}; combine some of them"
        ),
    };
    Err(Rule::Y12.blocks(ErrorCode::TargetInvalid, message))
}

/// Adds the views to the method.
pub(super) async fn extend(
    scene: &Scene<'_, impl RebuildPort>,
    writers: &Writers<'_>,
    described: &mut Description,
    method: &mut Method,
) -> Result<(), Finding> {
    let (port, request, pairs) = (scene.port, scene.request, scene.pairs()?);
    let server = pairs[0].server;
    let reader = Reader { port, method, server };
    let own_zone = reader.ask(Question::OwnZone).await.map_err(|it| reader.refused(it))?;
    let mut views = Vec::new();
    for (route, structure) in scene.variant.routes().iter().zip(&described.others) {
        let (text, source) = everywhere(route, &pairs)?;
        check_text(route, text, &method.mapping.old.name)?;
        let output = port.output(&server.uuid, text).await.map_err(|it| unusable(&route.view, server, it))?;
        let mut zones = writers.zones_of(&route.view, &scene.inlets);
        zones.extend(own_zone.iter().map(|it| it.partition.clone()));
        views.push(View { route, text, source, structure, output, zones });
    }
    let backfill = Backfill {
        kept: &request.variant.backfill().cloned().unwrap_or_default(),
        aggregates: &described.aggregates,
        deduplicates: request.accepted.contains(&Risk::Deduplication),
    };
    backfill.extend(method, &views)?;
    described.storage.values_mut().for_each(Storage::allow_for_growth);
    let columns =
        guarded_history(request, method).map(|it| it.uncompared.join(", ")).filter(|it| !it.is_empty());
    method.warnings.extend(columns.map(|it| format!("the history of these columns is not compared: {it}")));
    let unfired = "views that read the table are not fired, so these may need a backfill next";
    method.warnings.extend(listed(unfired, &scene.inlets.fed_by_end()));
    Ok(())
}

/// The other tables that the views read, also through a plain view or a Distributed table.
pub(super) async fn lookups(scene: &Scene<'_, impl RebuildPort>) -> Result<Vec<TableName>, Finding> {
    let (port, names) = (scene.port, &scene.request.names);
    let own = sources::request(names, scene.variant.routes());
    let mut readers = Vec::from_iter(scene.snapshot.among(&own.others).iter().map(|(_, it)| (*it).clone()));
    let mut seen = BTreeSet::from_iter([own.others, own.sources, vec![own.target]].concat());
    let mut found = BTreeSet::new();
    loop {
        let named = readers.iter().flat_map(|it| query::tables(&it.create_query));
        let ask = SnapshotRequest::without_parts(names, named.filter(|it| seen.insert(it.clone())).collect());
        if ask.others.is_empty() {
            return Ok(found.into_iter().collect());
        }
        let snapshot = port.snapshot(&ask).await.whole()?;
        readers = snapshot.among(&ask.others).iter().map(|(_, it)| (*it).clone()).collect();
        found.extend(readers.iter().map(|it| it.name.clone()));
        readers.retain(|it| !it.engine.ends_with("MergeTree"));
    }
}

fn guarded_history<'a>(request: &Request, method: &'a Method) -> Option<&'a History> {
    method.variant.backfill().filter(|_| request.guards_history()).map(|it| &it.history)
}

/// Y-13: finds a loss of history that the comparison of totals could miss. As far as that comparison can still name the partitions
/// to keep, the loss only holds back the pause.
pub(super) async fn check_history(
    scene: &Scene<'_, impl RebuildPort>,
    logs: &mut SurveyedLogs,
    writers: &Writers<'_>,
    method: &Method,
) -> Result<Option<Finding>, Finding> {
    let Scene { port, request, .. } = scene;
    let Some(history) = guarded_history(request, method) else { return Ok(None) };
    let logged = writers.logged.as_ref().filter(|_| history.kept.is_empty());
    let direct_insert = logged.and_then(|it| writers.inflow.past_the_views(it));
    if history.uncompared.is_empty() || (history.has_sum && !history.kept.is_empty()) {
        return Ok(direct_insert);
    }
    let ask = sources::request(&request.names, scene.variant.routes());
    let replaces_rows =
        |pair: &Pair<'_>| pair.tables.old.parts.list.iter().any(|it| !history.kept.contains(&it.partition));
    let copiers = Pair::first_of_groups(&scene.pairs()?);
    for Pair { server, tables } in copiers.into_iter().filter(replaces_rows) {
        if tables.old.keeper_path.is_none() && !logs.created_seconds.contains_key(&server.uuid) {
            let seconds = port.logged_creation(&server.uuid, &tables.old.name).await?;
            logs.created_seconds.insert(server.uuid.clone(), seconds);
        }
        for (own, feed) in method.feeds() {
            let Some(source) = server.named(&own.mapping.old.name) else { continue };
            let mut past = port.past(&server.uuid, &feed.view, source, tables.old).await?;
            past.target_seconds =
                logs.created_seconds.get(&server.uuid).copied().unwrap_or(past.target_seconds);
            // A partition that Keeper has listed has a part on some replica by now.
            let snapshot = port.snapshot(&ask).await.whole()?;
            let mut replicas = snapshot.among(std::slice::from_ref(&source.name));
            replicas.retain(|(its, table)| its.group_of(table) == server.group_of(source));
            let replicas = Vec::from_iter(replicas.into_iter().map(|(_, table)| table));
            let Some(sign) = past.sign(&replicas, &feed.expiry, server.now_seconds()) else { continue };
            let message = format!(
                "backfill: {} has lost rows through {sign}; add LostHistory to spec.accept if these columns may lose what they have counted of them: {}",
                source.name.table,
                history.uncompared.join(", ")
            );
            let why = Rule::Y13.blocks(ErrorCode::RowCountMismatch, message).remedied(KEEP_TOO);
            return if history.has_sum { Ok(direct_insert.or(Some(why))) } else { Err(why) };
        }
    }
    Ok(direct_insert)
}

/// The query and the source, if all servers agree in them.
fn everywhere<'a>(route: &Route, pairs: &[Pair<'a>]) -> Result<(&'a str, &'a Table), Finding> {
    let Route { view, source: name } = route;
    let on = |server: &'a Server| {
        let text = server.named(view).and_then(|it| query::text_of(&it.create_query));
        let missing = format!("it or its source is missing on {}; create both on every server", server.label);
        text.zip(server.named(name)).ok_or_else(|| refused(view, missing))
    };
    let (text, source) = on(pairs[0].server)?;
    if source.engine.trim_start_matches("Replicated") != "MergeTree" {
        let why = format!(
            "its source {} is a {} table, which does not keep the inserted rows; let the view read a plain MergeTree",
            name.table, source.engine
        );
        return Err(refused(view, why));
    }
    let mut groups = BTreeSet::new();
    for pair in pairs {
        let (own_text, own) = on(pair.server)?;
        if own_text != text || own.definition() != source.definition() {
            let on = &pair.server.label;
            let why = format!("it or its source differs on {on}; run the same ALTER on every server");
            return Err(refused(view, why));
        }
        groups.insert((pair.group().old, pair.server.group_of(own)));
    }
    let (of_target, of_source): (BTreeSet<_>, BTreeSet<_>) = groups.iter().cloned().unzip();
    if of_target.len() != groups.len() || of_source.len() != groups.len() {
        return Err(refused(view, "its source must replicate between the same servers as the target"));
    }
    Ok((text, source))
}

pub(super) fn unusable(view: &TableName, server: &Server, error: QueryError) -> Finding {
    if error.is_transient() {
        return failed("a query", &server.label, error);
    }
    let why = format!(
        "its query fails on {} with {error}; the rebuildUser needs SELECT or dictGet on all that it reads, and it may use no PREWHERE or virtual column",
        server.label
    );
    refused(view, why)
}
