//! Finds the views of a backfill, and what refuses them (Y-12).

use super::rebalance::try_sharding;
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::driver::rebuild::failure::refused as failed;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{ChecksumOf, Description, Queries, Rows, Tables, TextOf};
use crate::driver::rebuild::reader::{NOT_DETERMINISTIC, Reader};
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::survey::scene::Scene;
use crate::observation::rebuild::{Server, SnapshotRequest, Table};
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::{Chunk, Ranges};
use crate::rebuild::chunks::sources;
use crate::rebuild::comparison::division::Keys;
use crate::rebuild::method::Method;
use crate::rebuild::table::query;
use crate::rebuild::table::side::Structure;
use crate::rebuild::variants::backfill::{Backfill, View, all_at_once, check_text, refused};
use crate::record::rebuild::Route;
use crate::sql::distributed::Distributed;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, QueryError, SYNTAX_ERROR};
use std::collections::BTreeSet;

/// The pause copies a remainder for each.
const VIEWS_MAX: usize = 16;

/// The views that write to the target. A view whose way a backfill cannot follow adds a refusal instead.
pub(in crate::driver::rebuild::survey) fn routes(
    request: &Request,
    inlets: &Inlets,
    activity: &ActivityAnswer,
    refusals: &mut Vec<Finding>,
) -> Result<Vec<Route>, Finding> {
    if !request.flow.origin.runs_views() {
        return Ok(Vec::new());
    }
    let forwarders = Vec::from_iter(activity.replicas.iter().flat_map(|it| &it.forwarders));
    let stores = |table: &TableName| forwarders.iter().all(|it| it.name != *table);
    let mut routes = Vec::new();
    let views = forwarders.iter().filter(|it| it.clause.starts_with("CREATE MATERIALIZED VIEW"));
    for view in BTreeSet::from_iter(views.map(|it| &it.name)) {
        if inlets.reached_from(view, stores).iter().any(|it| inlets.is_end(it)) {
            match route(view, request, inlets, activity) {
                Ok(route) => routes.push(route),
                Err(why) => refusals.push(why),
            }
        }
    }
    if routes.is_empty() {
        all_at_once(refusals.clone())?;
    }
    let message = match routes.len() {
        0 => "backfill: no materialized view writes to the target; first create one with TO, on every server"
            .to_owned(),
        1..=VIEWS_MAX => return Ok(routes),
        views => format!(
            "backfill: {views} views write to the target, and the limit is {VIEWS_MAX}; combine some of them"
        ),
    };
    Err(Rule::Y12.blocks(ErrorCode::TargetInvalid, message))
}

fn route(
    view: &TableName,
    request: &Request,
    inlets: &Inlets,
    activity: &ActivityAnswer,
) -> Result<Route, Finding> {
    request.check_access("backfill", view)?;
    let through = inlets.after(view).find(|it| !inlets.is_end(it));
    if let Some(table) = through {
        let mut forwarders = activity.replicas.iter().flat_map(|it| &it.forwarders);
        let is_distributed =
            forwarders.any(|it| it.name == *table && Distributed::of_engine(&it.clause).is_some());
        if !is_distributed || inlets.after(view).count() > 1 {
            let why = "it writes through a Buffer table or the like, or not the same way on every server; let it write to the local table";
            return Err(refused(view, why));
        }
        request.check_access("backfill", table)?;
    }
    let mut triggers = activity.replicas.iter().flat_map(|it| &it.triggers);
    let (source, _) = triggers.find(|(_, fired)| fired == view).ok_or_else(|| {
        refused(view, "no insert fires it; a refreshable view needs SYSTEM REFRESH VIEW instead")
    })?;
    request.check_access("backfill", source)?;
    Ok(Route { view: view.clone(), source: source.clone(), through: through.cloned() })
}

/// Adds the views to the method, and what stands against them to the refusals. It gives the digests of their shardings.
/// `zones_of` gives the time zones of the inserts that fire a view.
pub(in crate::driver::rebuild::survey) async fn add_views(
    scene: &Scene<'_, impl Tables + Rows>,
    zones_of: impl Fn(&TableName) -> BTreeSet<String>,
    lookups: &[TableName],
    described: &Description,
    method: &mut Method,
    refusals: &mut Vec<Finding>,
) -> Result<Vec<Digest>, Finding> {
    let (port, request, routes) = (scene.port, scene.request, scene.flow.origin.routes());
    let server = scene.pairs()?[0].server;
    let reader = Reader { port, method, server };
    let own_zone = reader.ask().text(TextOf::OwnZone).await.map_err(|it| reader.refused(it))?;
    let kept = &request.flow.origin.views().cloned().unwrap_or_default();
    let has_rows = scene.pairs()?.iter().any(|it| replaces_rows(it, kept));
    let replaced = method.mapping.old.stored_columns().into_iter().filter(|_| has_rows);
    let mut backfill = Backfill {
        kept,
        replaced: replaced.map(|it| it.name.clone()).collect(),
        aggregates: &described.aggregates,
        accepted: &request.accepted,
        lookups,
        refusals: Vec::new(),
    };
    let (mut views, mut distributed) = (Vec::new(), described.others.iter().skip(routes.len()));
    for (route, structure) in routes.iter().zip(&described.others) {
        let mut zones = zones_of(&route.view);
        zones.extend(own_zone.clone());
        let forwarded = route.through.as_ref().and_then(|_| distributed.next());
        match read_view(scene, route, structure, forwarded, zones).await {
            Ok(view) => views.push(view),
            Err(why) if why.severity == Severity::Block => backfill.refusals.push(why),
            Err(why) => return Err(why),
        }
    }
    backfill.extend(method, &views);
    refusals.extend(backfill.refusals);
    if !request.accepted.contains(&Risk::RecomputedValues) && was_edited(scene, kept).await? {
        let message = "backfill: the table has had an UPDATE or a DELETE, which the rows from its views would undo; list the partitions that have rows in spec.backfill.keepPartitions (--keep-partitions), or add RecomputedValues to spec.accept and repeat the statement afterwards";
        refusals.push(
            Rule::Y12.blocks(ErrorCode::TargetInvalid, message).unless_accepted(Risk::RecomputedValues),
        );
    }
    method.each().filter_map(|it| it.destination.sharding()).map(|it| scene.digest_of(it)).collect()
}

/// Whether this server's target has rows outside of the kept partitions.
fn replaces_rows(pair: &Pair<'_>, kept: &Partitions) -> bool {
    pair.tables.old.parts.list.iter().any(|part| !kept.contains(&part.partition))
}

/// Whether a server still shows that somebody has updated or deleted rows of a table that the backfill fills anew. The comparison
/// takes a deleted key for a new one, and does not read a key again after an UPDATE.
async fn was_edited(scene: &Scene<'_, impl Tables + Rows>, kept: &Partitions) -> Result<bool, Finding> {
    for pair in scene.pairs()?.iter().filter(|pair| replaces_rows(pair, kept)) {
        let table = pair.tables.old;
        if table.parts.has_patches {
            return Ok(true);
        }
        if table.parts.foreign_mutation > 0 {
            let finished = scene.port.finished_mutations(&pair.server.uuid, &table.name).await?;
            if finished.iter().any(|mutation| mutation.changes_rows() || mutation.may_delete()) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// `structure` describes the view's source, and `forwarded` its Distributed table.
async fn read_view<'a>(
    scene: &'a Scene<'_, impl Tables + Rows>,
    route: &'a Route,
    structure: &'a Structure,
    forwarded: Option<&'a Structure>,
    zones: BTreeSet<String>,
) -> Result<View<'a>, Finding> {
    let pairs = scene.pairs()?;
    let (text, source) = everywhere(route, &pairs)?;
    let text = scene.change_of(&route.view).map_or(text, |change| &change.new);
    let Pair { server, tables } = pairs[0];
    check_text(route, text, &tables.old.name)?;
    let output =
        scene.port.output(&server.uuid, text).await.map_err(|it| unusable(&route.view, server, it))?;
    let mut through = None;
    if let Some((name, forwarded)) = route.through.as_ref().zip(forwarded) {
        let refuse =
            |why: String| refused(&route.view, format!("it writes through {}, which {why}", name.table));
        let sharding = scene.sharding(name, refuse).await?;
        if let Some(why) = sharding.routing_objection(forwarded, Pair::first_of_groups(&pairs).len()) {
            return Err(refuse(why));
        }
        through = Some((forwarded.columns.as_slice(), sharding));
    }
    Ok(View { route, text, source, structure, output, through, zones })
}

/// Gives a refusal for each function of a view that does not give a row the same result at any time.
async fn unsteady_functions(reader: &Reader<'_, impl Rows>) -> Result<Vec<Finding>, Finding> {
    let mut refusals = Vec::new();
    for (_, feed) in reader.method.feeds() {
        for function in &feed.functions {
            match reader.try_function(function).await {
                Err(NOT_DETERMINISTIC) => refusals.push(refused(
                    &feed.view,
                    format!(
                        "it or a default of the target calls {function}(), which gives old rows another value today; take that value from a column of the source"
                    ),
                )),
                // This is a keyword, or a function with a syntax of its own.
                Ok(()) | Err(QueryError::Code(SYNTAX_ERROR)) => {}
                Err(error) => return Err(unusable(&feed.view, reader.server, error)),
            }
        }
    }
    Ok(refusals)
}

/// The tables that any view reads besides its own source, also through a plain view or a Distributed table.
pub(in crate::driver::rebuild::survey) async fn lookups(
    scene: &Scene<'_, impl Tables>,
) -> Result<Vec<TableName>, Finding> {
    let (port, names) = (scene.port, &scene.request.names);
    let own = sources::request(names, scene.flow.origin.routes());
    let mut readers = Vec::from_iter(scene.snapshot.among(&own.others).iter().map(|(_, it)| (*it).clone()));
    let mut seen = BTreeSet::from_iter([own.others, vec![own.target]].concat());
    seen.extend(scene.flow.origin.routes().iter().filter_map(|it| it.through.clone()));
    let mut found = BTreeSet::new();
    let joined_by = |reader: &Table| {
        let source = scene.flow.origin.routes().iter().find(|it| it.view == reader.name).map(|it| &it.source);
        let new = scene.change_of(&reader.name).map(|change| query::tables(&change.new)).unwrap_or_default();
        (&query::tables(&reader.create_query) | &new).into_iter().filter(move |it| Some(it) != source)
    };
    loop {
        let named = readers.iter().flat_map(joined_by);
        let ask = SnapshotRequest::without_parts(names, named.filter(|it| seen.insert(it.clone())).collect());
        if ask.others.is_empty() {
            return Ok(found.into_iter().collect());
        }
        let snapshot = port.snapshot(&ask).await.whole()?;
        readers = snapshot.among(&ask.others).iter().map(|(_, it)| (*it).clone()).collect();
        found.extend(readers.iter().map(|it| it.name.clone()));
        readers.retain(|it| !it.engine.is_merge_tree());
    }
}

/// The query and the source, if all servers agree in them.
fn everywhere<'a>(route: &Route, pairs: &[Pair<'a>]) -> Result<(&'a str, &'a Table), Finding> {
    let Route { view, source: name, .. } = route;
    let on = |server: &'a Server| {
        let text = server.named(view).and_then(|it| query::text_of(&it.create_query));
        let missing = format!("it or its source is missing on {}; create both on every server", server.label);
        text.zip(server.named(name)).ok_or_else(|| refused(view, missing))
    };
    let (text, source) = on(pairs[0].server)?;
    if !source.engine.is_merge_tree() {
        let why = format!(
            "its source {} is a {} table, which does not keep the inserted rows; let the view read a local MergeTree table that has them",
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

fn unusable(view: &TableName, server: &Server, error: QueryError) -> Finding {
    if error.is_transient() {
        return failed("a query", &server.label, error);
    }
    let hint = if error == QueryError::Code(ACCESS_DENIED) {
        "the rebuildUser needs SELECT or dictGet on all that it reads"
    } else {
        "it must run over a subquery of its source, so it may use no PREWHERE or virtual column"
    };
    refused(view, format!("its query fails on {} with {error}; {hint}", server.label))
}

/// Each view's query must run over a chunk, and give a row the same result at any time (Y-12).
pub(in crate::driver::rebuild::survey) async fn refusals_of_views(
    reader: &Reader<'_, impl Tables + Rows>,
) -> Result<Vec<Finding>, Finding> {
    let mut refusals = unsteady_functions(reader).await?;
    for (method, feed) in reader.method.feeds() {
        let own = Reader { method, ..*reader };
        let answer = own.ask().checksum(ChecksumOf::Source(Chunk::default())).await;
        refusals.extend(answer.err().map(|it| unusable(&feed.view, own.server, it)));
        if method.destination.crosses_shards() {
            let refuse = |why: &str| refused(&feed.view, format!("its Distributed table {why}"));
            refusals.extend(try_sharding(&own, refuse).await.err());
        }
    }
    let transient = refusals.iter().find(|it| it.severity != Severity::Block).cloned();
    transient.map_or(Ok(refusals), Err)
}

/// The keys and values of the target must be comparable with those of the candidate (Y-13).
pub(super) async fn try_comparison(reader: &Reader<'_, impl Rows>) -> Result<(), Finding> {
    let Err(error) = reader.ask().differing_keys(Ranges::new(), Keys::OfNewRows, 0, None).await else {
        return Ok(());
    };
    if error.is_transient() {
        return Err(reader.refused(error));
    }
    let message = format!(
        "backfill: the candidate cannot be compared with the target ({error}); keep the types of its keys and values, or add LostHistory and RecomputedValues to spec.accept"
    );
    let refusal = Rule::Y13.blocks(ErrorCode::RowCountMismatch, message);
    Err(refusal.unless_accepted(Risk::LostHistory).unless_accepted(Risk::RecomputedValues))
}
