//! The two tables of a rebuild on one server, and how to wait until replicas have all their rows.

use super::failure::done;
use super::port::Tables;
use super::stop::waits;
use crate::authority::local::{LocalOutcome, SyncAsk};
use crate::driver::ports::Catalog;
use crate::observation::rebuild::{Both, Server, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::rebuild::changes::Partitions;
use crate::record::rebuild::Rebuild;
use crate::sql::marks::Mark;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::server_error::TIMEOUT_EXCEEDED;

const SYNC_SECONDS: u64 = 10;

#[derive(Debug, Clone, Copy)]
pub(super) struct Pair<'a> {
    pub(super) server: &'a Server,
    pub(super) tables: Both<&'a Table>,
}

impl<'a> Pair<'a> {
    /// It fails unless every server has answered, and has both tables.
    pub(super) fn all(names: &Names, snapshot: &'a TableSnapshot) -> Result<Vec<Self>, Finding> {
        read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
        let on = |server: &'a Server| {
            let (old, new) =
                (table_on(server, names, &names.target)?, table_on(server, names, &names.candidate)?);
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

    /// The first server of each set that shares a candidate. Only in a union are those fewer than the groups.
    pub(super) fn first_of_candidates(all: &[Self]) -> Vec<Self> {
        let is_first = |(at, pair): &(usize, &Self)| {
            all[..*at].iter().all(|other| other.group().new != pair.group().new)
        };
        all.iter().enumerate().filter(is_first).map(|(_, pair)| *pair).collect()
    }

    pub(super) fn group(&self) -> Both<String> {
        self.tables.map(|table| self.server.group_of(table))
    }

    /// The target and the sources of a backfill, each once.
    pub(super) fn sources(&self, record: &Rebuild) -> Vec<(&'a Server, &'a Table)> {
        let names = record.flow.origin.sources();
        let is_source = |table: &&Table| names.contains(&table.name);
        let sources = self.server.tables.iter().filter(is_source).map(|table| (self.server, table));
        sources.chain([(self.server, self.tables.old)]).collect()
    }

    pub(super) fn candidate(&self) -> (&'a Server, &'a Table) {
        (self.server, self.tables.new)
    }

    /// After the switch, an ATTACH would find no such part, and the rows would expire with the old table (Y-3).
    pub(super) fn detached_parts(&self) -> Option<Finding> {
        let id = self.tables.old.detached_partition.as_ref()?;
        let message = format!(
            "target: it has detached parts on {}, such as those of partition {id}, and they would stay with the old table",
            self.server.label
        );
        Some(Rule::Y3.blocks(ErrorCode::TargetInvalid, message).remedied(
            "system.detached_parts lists them. Run ALTER TABLE … ATTACH PARTITION ID, or DROP DETACHED PARTITION ID on each replica. A running rebuild then continues.",
        ))
    }

    /// The switch must not undo a setting or a comment that the target has got since the start (Y-3).
    pub(super) fn keeps_options(&self, record: &Rebuild) -> Result<(), Finding> {
        let Both { old, new } = self.tables;
        // The rebuild of a table that the target feeds pauses the target too, which hides its own value of that setting.
        if old.has(Mark::Pause) && !new.has(Mark::Pause) {
            let message = format!(
                "waiting for another rebuild, which has paused the inserts into {} on {}",
                old.name.table, self.server.label
            );
            return Err(waits(Rule::Y4, message));
        }
        let mut unequal = old.unequal_options(new);
        for mark in [Mark::Hold, Mark::Numbering, Mark::Compact] {
            let own = self.tables.map(|table| {
                if table.has(mark) {
                    record.remembered(self.server, table, mark)
                } else {
                    mark.value_in(&table.engine_full)
                }
            });
            if own.old == own.new {
                unequal.remove(mark.setting());
            }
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

/// The target or the candidate.
pub(super) fn table_on<'a>(server: &'a Server, names: &Names, name: &str) -> Result<&'a Table, Finding> {
    server.table(&names.database, name).ok_or_else(|| {
        let (field, code) = if name == names.target {
            ("target", ErrorCode::TargetInvalid)
        } else {
            ("candidate", ErrorCode::CandidateInvalid)
        };
        let message = format!(
            "{field}: {name} does not exist on {}; a rebuild needs both tables on every replica",
            server.label
        );
        Rule::Y1
            .blocks(code, message)
            .remedied(names.repeats_database().then_some(remedies::WITHOUT_DATABASE))
    })
}

/// Waits until these replicas have all that is committed.
pub(super) async fn sync(port: &impl Tables, mut tables: Vec<(&Server, &Table)>) -> Result<(), Finding> {
    tables.retain(|(_, table)| table.keeper_path.is_some());
    let asks = tables.iter().map(|(server, table)| SyncAsk {
        server: server.uuid.clone(),
        table: table.name.clone(),
        wait_seconds: SYNC_SECONDS,
    });
    let outcomes = port.catalog().sync(&Vec::from_iter(asks)).await;
    for ((server, table), outcome) in tables.iter().zip(outcomes) {
        if outcome == LocalOutcome::Failed(TIMEOUT_EXCEEDED) {
            let errors = port.catalog().queue_errors(&table.name).await;
            let (server, table) = (&server.label, &table.name.table);
            let why = errors.first().map(|error| format!("; {}", error.message())).unwrap_or_default();
            let message = format!(
                "waiting for {server}, which is behind: it has not fetched all parts of {table}{why}"
            );
            return Err(waits(Rule::Y4, message));
        }
        done(&format!("SYSTEM SYNC REPLICA {}", table.name.table), &server.label, outcome)?;
    }
    Ok(())
}

pub(super) async fn sync_all(
    port: &impl Tables,
    record: &Rebuild,
    pairs: &[Pair<'_>],
) -> Result<(), Finding> {
    let sources = pairs.iter().flat_map(|pair| pair.sources(record));
    sync(port, sources.chain(pairs.iter().map(Pair::candidate)).collect()).await
}

/// A mistyped id would keep nothing, so the target must have each of these partitions (Y-13).
pub(super) fn check_kept(kept: &Partitions, pairs: &[Pair<'_>]) -> Result<(), Finding> {
    let unknown = kept.iter().find(|id| pairs.iter().all(|it| it.tables.old.parts.of(id).is_empty()));
    unknown.map_or(Ok(()), |id| {
        let message = format!("backfill.keepPartitions: the target has no partition {id}; give the partition_id from system.parts");
        Err(Rule::Y13.blocks(ErrorCode::SpecInvalid, message))
    })
}
