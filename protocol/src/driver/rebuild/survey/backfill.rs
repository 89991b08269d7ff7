//! Y-12: finds the views of a backfill, and what refuses them.

use super::listed;
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::driver::rebuild::determinism::{NOT_DETERMINISTIC, try_function};
use crate::driver::rebuild::failure::refused as failed;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Description, Effort, Keys, Question, RebuildPort};
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::Risk;
use crate::rebuild::backfill::{Backfill, View, check_text, query, refused};
use crate::rebuild::chunk::{Chunk, Ranges};
use crate::rebuild::method::Method;
use crate::rebuild::writers::Writer;
use crate::record::rebuild::Route;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::Code;
use crate::types::server_error::{QueryError, SYNTAX_ERROR};
use std::collections::BTreeSet;

/// The pause copies a remainder for each.
const VIEWS_MAX: usize = 16;

/// The views that write to the target.
pub(super) fn routes(
    request: &Request,
    inlets: &Inlets,
    activity: &ActivityAnswer,
) -> Result<Vec<Route>, Finding> {
    let forwarders = Vec::from_iter(activity.members.iter().flat_map(|it| &it.forwarders));
    let stores = |table: &TableName| forwarders.iter().all(|it| it.name != *table);
    let mut routes = BTreeSet::new();
    for view in
        forwarders.iter().filter(|it| it.clause.starts_with("CREATE MATERIALIZED VIEW")).map(|it| &it.name)
    {
        if !inlets.reached_from(view, stores).iter().any(|it| inlets.is_end(it)) {
            continue;
        }
        request.check_access("backfill", view)?;
        if !inlets.after(view).any(|it| inlets.is_end(it)) {
            return Err(refused(
                view,
                "it writes through a Distributed or Buffer table; let it write to the local table",
            ));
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
    port: &impl RebuildPort,
    request: &Request,
    routes: &[Route],
    pairs: &[Pair<'_>],
    described: &Description,
    method: &mut Method,
) -> Result<(), Finding> {
    let server = pairs[0].server;
    let mut views = Vec::new();
    for (route, structure) in routes.iter().zip(&described.others) {
        let (text, source) = everywhere(route, pairs)?;
        check_text(route, text, &method.mapping.old.name)?;
        let output =
            port.output(&server.uuid, text).await.map_err(|error| unusable(&route.view, server, error))?;
        views.push(View { route, text, source, structure, output });
    }
    let backfill = Backfill {
        kept: &request.backfill.clone().unwrap_or_default(),
        aggregates: &described.aggregates,
        deduplicates: request.accepted.contains(&Risk::Deduplication),
    };
    backfill.extend(method, &views)
}

/// The other tables that the views read, also through a plain view or a Distributed table.
pub(super) async fn lookups(
    port: &impl RebuildPort,
    names: &Names,
    routes: &[Route],
    snapshot: &TableSnapshot,
) -> Result<Vec<TableName>, Finding> {
    let tables = |snapshot: &TableSnapshot, names: &[TableName]| {
        Vec::from_iter(snapshot.among(names).into_iter().map(|(_, table)| table.clone()))
    };
    let mut readers = tables(snapshot, &Vec::from_iter(routes.iter().map(|it| it.view.clone())));
    let mut seen = BTreeSet::from_iter(routes.iter().flat_map(|it| [it.view.clone(), it.source.clone()]));
    seen.insert(SnapshotRequest::of(names).target);
    let mut found = BTreeSet::new();
    loop {
        let named = readers.iter().flat_map(|it| query::tables(&it.create_query));
        let others = Vec::from_iter(named.filter(|name| seen.insert(name.clone())));
        if others.is_empty() {
            return Ok(found.into_iter().collect());
        }
        let ask = SnapshotRequest::without_parts(names, others);
        let snapshot = port.snapshot(&ask).await.whole()?;
        readers = tables(&snapshot, &ask.others);
        found.extend(readers.iter().map(|it| it.name.clone()));
        readers.retain(|it| !it.engine.ends_with("MergeTree"));
    }
}

/// A view runs in the time zone of each insert, and the backfill in that of the `rebuildUser`.
pub(super) async fn note_zones(
    port: &impl RebuildPort,
    server: &Server,
    inlets: &Inlets,
    writers: &[(Writer, String)],
    method: &mut Method,
) -> Result<(), Finding> {
    let own = port.ask(method, &server.uuid, Question::OwnZone, Effort::default()).await;
    let own = own.map_err(|error| failed("a query", &server.label, error))?;
    for feed in method.views.iter_mut().filter_map(|it| it.feed.as_mut()) {
        let fires_it = |writer: &Writer| {
            inlets
                .entered_by(&writer.query)
                .is_some_and(|into| inlets.reached_from(into, |_| false).contains(&feed.view))
        };
        let of_writers = writers.iter().filter(|(writer, _)| fires_it(writer)).map(|(_, zone)| zone.clone());
        let zones = BTreeSet::from_iter(of_writers.chain(own.iter().map(|it| it.partition.clone())));
        if zones.len() > 1 {
            feed.zones = zones;
        }
    }
    Ok(())
}

/// A warning about the columns in which the comparison would not see a loss.
pub(super) fn uncompared(method: &Method) -> Option<String> {
    let columns = &method.history.as_ref()?.uncompared;
    (!columns.is_empty())
        .then(|| format!("the history of these columns is not compared: {}", columns.join(", ")))
}

/// Y-13: a source must not have lost rows that such a column may have counted. If the table also has a sum, this only holds back the
/// pause, because the comparison can then name the partitions to keep.
pub(super) async fn check_losses(
    port: &impl RebuildPort,
    request: &Request,
    method: &Method,
    ask: &SnapshotRequest,
    copiers: &[Pair<'_>],
) -> Result<Option<Finding>, Finding> {
    let Some(history) = method.history.as_ref().filter(|_| request.guards_history()) else { return Ok(None) };
    if history.uncompared.is_empty() || (history.has_sum && !history.kept.is_empty()) {
        return Ok(None);
    }
    let replaces_rows =
        |pair: &&Pair<'_>| pair.tables.old.parts.iter().any(|it| !history.kept.contains(&it.partition));
    for Pair { server, tables } in copiers.iter().filter(replaces_rows) {
        for (own, feed) in method.views.iter().filter_map(|it| Some((it, it.feed.as_ref()?))) {
            let name = &own.mapping.old.name;
            let Some(source) = server.named(name) else { continue };
            let past = port.past(&server.uuid, &feed.view, source, tables.old).await?;
            // A partition that Keeper has listed has a part on some replica by now.
            let snapshot = port.snapshot(ask).await.whole()?;
            let replicas = snapshot.servers.iter().filter_map(|it| {
                it.named(name).filter(|table| it.group_of(table) == server.group_of(source))
            });
            let Some(sign) = past.sign(&Vec::from_iter(replicas), &feed.expiry, server.now_seconds) else {
                continue;
            };
            let message = format!(
                "backfill: {} has lost rows through {sign}; add LostHistory to spec.accept if these columns may lose what they have counted of them: {}",
                name.table,
                history.uncompared.join(", ")
            );
            let why = Rule::Y13.blocks(ErrorCode::RowCountMismatch, message);
            return if history.has_sum { Ok(Some(why)) } else { Err(why) };
        }
    }
    Ok(None)
}

pub(super) fn warning(inlets: &Inlets) -> Option<String> {
    listed("views that read the table are not fired, so these may need a backfill next", &inlets.fed_by_end())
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
            let why = format!(
                "it or its source differs on {}; run the same ALTER on every server",
                pair.server.label
            );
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

/// Each view's query must run over a chunk, and give a row the same result at any time.
pub(super) async fn try_views(
    port: &impl RebuildPort,
    method: &Method,
    server: &Server,
) -> Result<(), Finding> {
    for (own, feed) in method.views.iter().filter_map(|it| Some((it, it.feed.as_ref()?))) {
        let ask = |question: Question| port.ask(own, &server.uuid, question, Effort::default());
        for function in &feed.functions {
            match try_function(port, own, &server.uuid, function).await {
                Err(NOT_DETERMINISTIC) => {
                    let why = format!(
                        "it or a default of the target calls {function}(), which gives old rows another value today; take that value from a column of the source"
                    );
                    return Err(refused(&feed.view, why));
                }
                // A keyword, or a function with a syntax of its own.
                Ok(()) | Err(Code(SYNTAX_ERROR)) => {}
                Err(error) => return Err(unusable(&feed.view, server, error)),
            }
        }
        ask(Question::Source(Chunk::default())).await.map_err(|error| unusable(&feed.view, server, error))?;
    }
    Ok(())
}

/// Y-13: over no rows, so that the backfill does not learn after its copy that this cannot run.
pub(super) async fn try_comparison(
    port: &impl RebuildPort,
    method: &Method,
    server: &Server,
) -> Result<(), Finding> {
    let question = Question::Lost { ranges: Ranges::new(), keys: Keys::OfNewRows, now_seconds: 0 };
    let Err(error) = port.ask(method, &server.uuid, question, Effort::default()).await else { return Ok(()) };
    if error.is_transient() {
        return Err(failed("a query", &server.label, error));
    }
    let message = format!(
        "backfill: the candidate cannot be compared with the target ({error}); keep the types of its keys and totals, or add LostHistory to spec.accept"
    );
    Err(Rule::Y13.blocks(ErrorCode::RowCountMismatch, message))
}

fn unusable(view: &TableName, server: &Server, error: QueryError) -> Finding {
    if error.is_transient() {
        return failed("a query", &server.label, error);
    }
    let why = format!(
        "its query fails on {} with {error}; the rebuildUser needs SELECT or dictGet on all that it reads, and it may use no PREWHERE or virtual column",
        server.label
    );
    refused(view, why)
}
