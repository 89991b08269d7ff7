//! The two tables of a rebuild on one server, and the replicas that copy them.

use super::failure::done;
use super::port::RebuildPort;
use super::stop::{Step, Stop, waits};
use crate::authority::local::{LocalOutcome, SyncAsk};
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Both, Ends, Server, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::rebuild::backfill::prefix;
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::{Rebuild, Route};
use crate::sql::marks::Mark;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use crate::types::server_error::TIMEOUT_EXCEEDED;

const SYNC_SECONDS: u64 = 10;

#[derive(Debug, Clone, Copy)]
pub(super) struct Pair<'a> {
    pub(super) server: &'a Server,
    pub(super) tables: Both<&'a Table>,
}

impl<'a> Pair<'a> {
    /// On every server.
    pub(super) fn all(names: &Names, snapshot: &'a TableSnapshot) -> Result<Vec<Self>, Finding> {
        read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
        let on = |server: &'a Server| {
            let table = |field: &str, name: &str, code: ErrorCode| {
                let message = format!(
                    "{field}: {name} does not exist on {}; a rebuild needs both tables on every replica",
                    server.label
                );
                server.table(&names.database, name).ok_or_else(|| Rule::Y1.blocks(code, message))
            };
            let old = table("target", &names.target, ErrorCode::TargetInvalid)?;
            let new = table("candidate", &names.candidate, ErrorCode::CandidateInvalid)?;
            Ok(Self { server, tables: Both { old, new } })
        };
        snapshot.servers.iter().map(on).collect()
    }

    /// The first server of each replica group, which copies its rows.
    pub(super) fn first_of_groups(all: &[Self]) -> Vec<Self> {
        let is_first =
            |(at, pair): &(usize, &Self)| all[..*at].iter().all(|other| other.group() != pair.group());
        all.iter().enumerate().filter(is_first).map(|(_, pair)| *pair).collect()
    }

    /// The same in the order of the record's groups, if the tables are still the recorded ones.
    pub(super) fn copiers(record: &Rebuild, snapshot: &'a TableSnapshot) -> Step<Vec<Self>> {
        let changed = |what: &str| {
            let message = format!(
                "{what} during the rebuild; the target is as it was, so start again with a new candidate"
            );
            Stop::Fail(Rule::Y3.blocks(ErrorCode::IdentityDrift, message))
        };
        let pairs = Self::all(&record.names, snapshot)?;
        let is_new = |pair: &Self| record.groups.iter().all(|group| group.tables != pair.group());
        let was_recreated = |Pair { tables, .. }: &Self| {
            snapshot.was_recreated(&tables.old.name, &record.uuids.old)
                || snapshot.was_recreated(&tables.new.name, &record.uuids.new)
        };
        if pairs.iter().any(is_new) || pairs.first().is_some_and(was_recreated) {
            return Err(changed("the target or the candidate was replaced, or a shard was added,"));
        }
        if pairs.iter().any(|pair| pair.tables.map(Table::definition) != record.definitions) {
            return Err(changed(
                "a column, index, projection, constraint, key or TTL of the target or the candidate changed",
            ));
        }
        let first =
            record.groups.iter().map(|group| pairs.iter().find(|pair| pair.group() == group.tables).copied());
        first.collect::<Option<_>>().ok_or_else(|| changed("a shard was removed"))
    }

    pub(super) fn group(&self) -> Both<String> {
        self.tables.map(|table| self.server.group_of(table))
    }

    pub(super) fn target(&self) -> (&'a Server, &'a Table) {
        (self.server, self.tables.old)
    }

    /// The target and the sources of a backfill, each once.
    pub(super) fn sources(&self, record: &Rebuild) -> Vec<(&'a Server, &'a Table)> {
        let is_source = |table: &&Table| record.routes().iter().any(|it| it.source == table.name);
        let sources = self.server.tables.iter().filter(is_source).map(|table| (self.server, table));
        sources.chain([self.target()]).collect()
    }

    pub(super) fn candidate(&self) -> (&'a Server, &'a Table) {
        (self.server, self.tables.new)
    }

    /// Y-3: after the switch, an ATTACH would find no such part, and the rows would expire with the old table.
    pub(super) fn detached_parts(&self) -> Option<Finding> {
        let id = self.tables.old.detached_partition.as_ref()?;
        let message = format!(
            "target: it has detached parts on {}, such as those of partition {id}, and they would stay with the old table",
            self.server.label
        );
        Some(Rule::Y3.blocks(ErrorCode::TargetInvalid, message).remedied(
            "system.detached_parts lists them. Run ALTER TABLE … ATTACH PARTITION ID, or DROP DETACHED PARTITION ID on each replica, and the rebuild continues.",
        ))
    }

    /// Y-3: the switch must not undo a setting or a comment that the target has got since the start.
    pub(super) fn keeps_options(&self, record: &Rebuild) -> Result<(), Finding> {
        let Both { old, new } = self.tables;
        let mut unequal = old.unequal_options(new);
        if record.remembered(self.server, new, Mark::Hold) == Mark::Hold.value_in(&old.engine_full) {
            unequal.remove(Mark::Hold.setting());
        }
        unequal.difference(&record.unequal_options).next().map_or(Ok(()), |option| {
            let Names { target, candidate, .. } = &record.names;
            let message = format!(
                "{option} has changed on {}, and now differs between {target} and {candidate}; run the same ALTER on both, and the rebuild continues",
                self.server.label
            );
            Err(Rule::Y3.blocks(ErrorCode::IdentityDrift, message))
        })
    }
}

/// Waits until these replicas have all that is committed.
pub(super) async fn sync(port: &impl RebuildPort, mut tables: Vec<(&Server, &Table)>) -> Result<(), Finding> {
    tables.retain(|(_, table)| table.keeper_path.is_some());
    let asks = tables.iter().map(|(server, table)| SyncAsk {
        server: server.uuid.clone(),
        table: table.name.clone(),
        wait_seconds: SYNC_SECONDS,
    });
    let outcomes = port.catalog().sync(&Vec::from_iter(asks)).await;
    for ((server, table), outcome) in tables.iter().zip(outcomes) {
        if outcome == LocalOutcome::Failed(TIMEOUT_EXCEEDED) {
            let message = format!(
                "waiting for {}, which is behind: it has not fetched all parts of {}",
                server.label, table.name.table
            );
            return Err(waits(Rule::Y4, message));
        }
        done(&format!("SYSTEM SYNC REPLICA {}", table.name.table), &server.label, outcome)?;
    }
    Ok(())
}

pub(super) async fn sync_all(
    port: &impl RebuildPort,
    record: &Rebuild,
    pairs: &[Pair<'_>],
) -> Result<(), Finding> {
    let sources = pairs.iter().flat_map(|pair| pair.sources(record));
    sync(port, sources.chain(pairs.iter().map(Pair::candidate)).collect()).await
}

/// The lowest uncommitted block of each partition of the target and of the sources, for each pair.
pub(super) async fn uncommitted(
    port: &impl RebuildPort,
    record: &Rebuild,
    pairs: &[Pair<'_>],
) -> Result<Vec<Ends>, Finding> {
    let mut paths = Vec::new();
    let mut owners = Vec::new();
    for (at, pair) in pairs.iter().enumerate() {
        for (prefix, table) in on(record.routes(), pair.server, pair.tables.old) {
            // A table that is not replicated numbers a block as it commits it.
            let Some(path) = &table.keeper_path else { continue };
            paths.push((pair.server.uuid.clone(), path.clone()));
            owners.push((at, prefix));
        }
    }
    let mut all = vec![Ends::new(); pairs.len()];
    for ((at, prefix), found) in owners.into_iter().zip(port.uncommitted(&paths).await?) {
        all[at].extend(prefixed(&prefix, &found));
    }
    Ok(all)
}

/// The target and the source of each view, with the prefixes of their partitions.
pub(super) fn on<'a>(routes: &[Route], server: &'a Server, target: &'a Table) -> Vec<(String, &'a Table)> {
    let sources =
        routes.iter().enumerate().filter_map(|(at, it)| Some((prefix(at), server.named(&it.source)?)));
    [(String::new(), target)].into_iter().chain(sources).collect()
}

pub(super) fn prefixed(prefix: &str, ends: &Ends) -> Ends {
    ends.iter().map(|(id, end)| (format!("{prefix}{id}"), *end)).collect()
}

/// Y-13: a mistyped id would keep nothing, so the target must have each of these partitions.
pub(super) fn check_kept(kept: &Partitions, pairs: &[Pair<'_>]) -> Result<(), Finding> {
    let unknown = kept.iter().find(|id| pairs.iter().all(|it| it.tables.old.parts_of(id).is_empty()));
    unknown.map_or(Ok(()), |id| {
        let message = format!("backfill.keepPartitions: the target has no partition {id}; give the partition_id from system.parts");
        Err(Rule::Y13.blocks(ErrorCode::SpecInvalid, message))
    })
}
