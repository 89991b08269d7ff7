//! Finds the replica that copies the rows of each group, and checks that its tables are still the recorded ones (Y-2, Y-3).

use super::pair::{Pair, sync_all};
use super::port::{Statements, Tables};
use super::run::Run;
use super::stop::{Step, Stop};
use crate::admission::inventory;
use crate::driver::examination::admission_ask;
use crate::driver::ports::Catalog;
use crate::observation::inventory::Inventory;
use crate::observation::parts::{Ends, Parts};
use crate::observation::rebuild::{Both, Server, Table, TableSnapshot};
use crate::observation::replicas::ReplicasAsk;
use crate::rebuild::chunks::chunk::committed;
use crate::rebuild::chunks::sources::{Source, design, prefix_of};
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::method::Method;
use crate::rebuild::method::copies::Copies;
use crate::record::rebuild::{Group, Origin, Rebuild, Route, StoredViews};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::rule::Rule;
use std::sync::LazyLock;

/// The first replica of a group, as one snapshot shows it.
#[derive(Debug)]
pub(super) struct Copier<'a> {
    pub(super) server: &'a Server,
    pub(super) tables: Both<&'a Table>,
    /// The parts that it has to copy. In a backfill, most of them belong to the sources of the views.
    pub(super) source: Parts,
    /// Of the groups that share a candidate, only the first owns it. For the others, [`Self::parts`] shows an empty one (Y-21).
    pub(super) owns_candidate: bool,
}

static NO_PARTS: LazyLock<Parts> = LazyLock::new(Parts::default);

impl<'a> Copier<'a> {
    /// Gives one for each group of the record, in that order. It fails the rebuild if a table has been replaced or altered.
    pub(super) fn all(record: &Rebuild, snapshot: &'a TableSnapshot) -> Step<Vec<Self>> {
        let pairs = Pair::all(&record.names, snapshot)?;
        check_views(record, snapshot)?;
        let is_new = |pair: &Pair<'_>| record.groups.iter().all(|group| group.tables != pair.group());
        let was_recreated = |Pair { tables, .. }: &Pair<'_>| {
            snapshot.was_recreated(&tables.old.name, &record.uuids.old)
                || snapshot.was_recreated(&tables.new.name, &record.uuids.new)
        };
        if pairs.iter().any(is_new) || pairs.first().is_some_and(was_recreated) {
            let what = "the target or the candidate was replaced, or a shard or a plain copy was added, during the rebuild";
            return Err(changed(Rule::Y3, what));
        }
        if pairs.iter().any(|pair| pair.tables.map(Table::definition) != record.definitions) {
            let what = "a column, index, projection, constraint, key or TTL of the target or the candidate changed during the rebuild";
            return Err(changed(Rule::Y3, what));
        }
        let first = |group: &Group| {
            let Pair { server, tables } = *pairs.iter().find(|pair| pair.group() == group.tables)?;
            let source = Source::parts(&Source::all(&record.flow, server, tables.old));
            let owner = record.groups.iter().find(|it| it.tables.new == group.tables.new)?;
            Some(Self { server, tables, source, owns_candidate: owner.tables == group.tables })
        };
        let all: Option<Vec<Self>> = record.groups.iter().map(first).collect();
        all.ok_or_else(|| changed(Rule::Y3, "a shard or a plain copy was removed during the rebuild"))
    }

    pub(super) fn pair(&self) -> Pair<'a> {
        Pair { server: self.server, tables: self.tables }
    }

    /// The parts that are to be copied, and those of the candidate.
    pub(super) fn parts(&self) -> Both<&Parts> {
        Both { old: &self.source, new: if self.owns_candidate { &self.tables.new.parts } else { &NO_PARTS } }
    }
}

pub(super) const VIEW_CHANGED: &str = "a view or its source changed during the backfill";

fn check_views(record: &Rebuild, snapshot: &TableSnapshot) -> Step<()> {
    let StoredViews { routes, design: recorded, source_uuids, .. } = match &record.flow.origin {
        Origin::Views(views) => views,
        Origin::Target | Origin::Copies => return Ok(()),
    };
    let was_recreated =
        |it: &Route| !source_uuids.is_empty() && snapshot.was_recreated(&it.source, source_uuids);
    let is_same = design(routes, snapshot) == *recorded && !routes.iter().any(was_recreated);
    if is_same { Ok(()) } else { Err(changed(Rule::Y12, VIEW_CHANGED)) }
}

/// Fails the rebuild, because what it has copied so far belongs to other tables.
pub(super) fn changed(rule: Rule, what: &str) -> Stop {
    let message = format!("{what}; the target is as it was, so start again with a new candidate");
    Stop::Fail(rule.blocks(ErrorCode::IdentityDrift, message))
}

/// Reads which shard each server belongs to. The publication's admission judges `internal_replication`.
pub(super) async fn replicas(port: &impl Tables, names: &Names) -> Result<Inventory, Finding> {
    let ask = ReplicasAsk { health_of: None, count_of: None, ..admission_ask(names) };
    inventory(&names.cluster, true, &port.catalog().replicas(&ask).await)
}

/// Gives each server's shard, and the rows that the snapshot shows of its target (Y-21).
pub(super) async fn copies(
    port: &impl Tables,
    names: &Names,
    snapshot: &TableSnapshot,
) -> Result<Copies, Finding> {
    let rows_on = |uuid: &ServerUuid| {
        let server = snapshot.servers.iter().find(|it| it.uuid == *uuid);
        server.and_then(|it| it.table(&names.database, &names.target)).map_or(0, |it| it.parts.rows())
    };
    Ok(Copies::of(&replicas(port, names).await?, rows_on))
}

/// Gives each copier the lowest block that an insert has not committed yet, in each partition of its sources.
pub(super) async fn uncommitted(run: &Run<'_, impl Tables>, copiers: &[Copier<'_>]) -> Step<Vec<Ends>> {
    let mut paths = Vec::new();
    let mut owners = Vec::new();
    for (at, Copier { server, tables, .. }) in copiers.iter().enumerate() {
        for source in Source::all(&run.record.flow, server, tables.old) {
            // A table that is not replicated numbers a block as it commits it.
            let Some(path) = &source.table.keeper_path else { continue };
            paths.push((server.uuid.clone(), path.clone()));
            owners.push((at, source));
        }
    }
    let mut all = vec![Ends::new(); copiers.len()];
    for ((at, source), found) in owners.into_iter().zip(run.port.uncommitted(&paths).await?) {
        all[at].extend(source.keyed(&found));
    }
    Ok(all)
}

/// Says for each copier where the sources of the views end, once it has fetched every committed row.
/// It leaves out the sources that may have tails, because only a pause copies all of those.
pub(super) async fn ends_of_views(
    run: &Run<'_, impl Statements>,
    method: &Method,
    copiers: &[Copier<'_>],
) -> Step<Vec<Ends>> {
    sync_all(run.port, &run.record, &Vec::from_iter(copiers.iter().map(Copier::pair))).await?;
    let snapshot = run.snapshot().await;
    let of_views = |copier: &Copier<'_>| {
        let ends = committed(&copier.source, &Ends::new());
        ends.into_iter()
            .filter(|(key, _)| !prefix_of(key).is_empty() && method.of_partition(key).unit == Unit::Block)
            .collect()
    };
    Ok(Copier::all(&run.record, &snapshot)?.iter().map(of_views).collect())
}
