//! Y-12: the tables that the copy reads. In a backfill these are the sources of the views, and the target's kept partitions.

use super::pair::{Pair, on, prefixed, sync_all};
use super::port::RebuildPort;
use super::stop::{Step, Stop};
use crate::observation::rebuild::{Ends, Part, Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::backfill::{prefix_of, query};
use crate::rebuild::chunk::committed;
use crate::record::rebuild::{Backfilling, Rebuild, Route};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub(super) fn ask(names: &Names, routes: &[Route]) -> SnapshotRequest {
    SnapshotRequest {
        others: routes.iter().map(|it| it.view.clone()).collect(),
        sources: routes.iter().map(|it| it.source.clone()).collect(),
        ..SnapshotRequest::of(names)
    }
}

/// A look in which the target has the parts that are to be copied.
pub(super) async fn snapshot(port: &impl RebuildPort, record: &Rebuild) -> Step<TableSnapshot> {
    as_copied(record, port.snapshot(&ask(&record.names, record.routes())).await)
}

pub(super) fn as_copied(record: &Rebuild, mut snapshot: TableSnapshot) -> Step<TableSnapshot> {
    let Some(backfill) = &record.backfill else { return Ok(snapshot) };
    // A server that is silent, or has no tables yet, is waited for.
    Pair::all(&record.names, &snapshot)?;
    let was_recreated = |it: &Route| snapshot.was_recreated(&it.source, &backfill.source_uuids);
    if design(&backfill.routes, &snapshot) != backfill.design
        || (!backfill.source_uuids.is_empty() && backfill.routes.iter().any(was_recreated))
    {
        return Err(changed());
    }
    let target = SnapshotRequest::of(&record.names).target;
    for server in &mut snapshot.servers {
        if let Some(at) = server.tables.iter().position(|it| it.name == target) {
            server.tables[at] = together(backfill, server, &server.tables[at]);
        }
    }
    Ok(snapshot)
}

/// For each group, where the views' sources end once its copier has every committed row.
pub(super) async fn ends(port: &impl RebuildPort, record: &Rebuild, copiers: &[Pair<'_>]) -> Step<Vec<Ends>> {
    sync_all(port, record, copiers).await?;
    let snapshot = snapshot(port, record).await?;
    let of_sources = |pair: &Pair<'_>| {
        committed(pair.tables.old, &Ends::new())
            .into_iter()
            .filter(|(id, _)| !prefix_of(id).is_empty())
            .collect()
    };
    Ok(Pair::copiers(record, &snapshot)?.iter().map(of_sources).collect())
}

pub(super) fn changed() -> Stop {
    let message = "a view or its source changed during the backfill; the target is as it was, so start again with a new candidate";
    Stop::Fail(Rule::Y12.blocks(ErrorCode::IdentityDrift, message))
}

pub(super) fn design(routes: &[Route], snapshot: &TableSnapshot) -> Digest {
    let of = |route: &Route, server: &Server| {
        let source = server.named(&route.source)?;
        let query = query::text_of(&server.named(&route.view)?.create_query)?;
        Some(format!("{} {} {query}", source.definition(), server.group_of(source)))
    };
    let each =
        routes.iter().flat_map(|route| BTreeSet::from_iter(snapshot.servers.iter().map(|it| of(route, it))));
    each.fold(Canonical::new("backfill/v1"), |all, it| all.text(&it.unwrap_or_default())).digest()
}

pub(super) fn together(backfill: &Backfilling, server: &Server, target: &Table) -> Table {
    let mut all = Table { parts: Vec::new(), ..target.clone() };
    for (prefix, table) in on(&backfill.routes, server, target) {
        let renamed = |part: &Part| Part { partition: format!("{prefix}{}", part.partition), ..part.clone() };
        all.parts.extend(table.parts.iter().map(renamed));
        all.ends.extend(prefixed(&prefix, &table.ends));
        all.mutations.extend(prefixed(&prefix, &table.mutations));
        all.mutating |= table.mutating;
        all.has_patches |= table.may_have_patches();
    }
    let is_copied = |id: &String| !prefix_of(id).is_empty() || backfill.kept.contains(id);
    all.parts.retain(|part| is_copied(&part.partition));
    all.parts.sort_by(|one, other| one.partition.cmp(&other.partition));
    all.ends.retain(|id, _| is_copied(id));
    all
}
