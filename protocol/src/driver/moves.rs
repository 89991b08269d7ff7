//! what a move writes to take the record, and what must hold before it does.

use crate::admission::retention::{Holding, holding, is_below};
use crate::authority::Now;
use crate::driver::intent::{Intent, check_size, invariant, too_many_fences};
use crate::observation::database::ReplicatedDatabase;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::replicas::ReplicasAnswer;
use crate::record::{Destination, Extension, Move, Record, ReplicaTables, Retained, StoredRecord};
use crate::strategy;
use crate::strategy::exchange::classify::Classification;
use crate::types::canonical::Canonical;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Random;
use crate::types::limits::{FENCED_NAMES_MAX, RETAINED_MAX};
use crate::types::phase::{Actor, Phase, edge};
use crate::types::remedies;
use crate::types::rule::Rule;

/// A move that is about to take the record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct PlannedMove {
    /// The record that it replaces.
    pub(crate) over: StoredRecord,
    pub(crate) generation: Retained,
    pub(crate) to: Destination,
    /// the record does not list the table. Its identities were just read, in the order of the present inventory.
    pub(crate) leftover: bool,
}

impl PlannedMove {
    /// The names that every replica is asked about.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names = vec![self.over.record.payload.names.target.clone(), self.generation.name.clone()];
        if let Destination::Candidate(name) = &self.to {
            names.push(name.clone());
        }
        names
    }

    /// The move's first record. It is COMPLETED at once if no replica has the generation any more.
    ///
    /// Whatever would keep the move from finishing is found here, before it holds up publications.
    pub(crate) fn record(
        &self,
        intent: &Intent,
        (inventory, database): (Inventory, Option<ReplicatedDatabase>),
        answer: &ReplicasAnswer,
        (now, random): (Now, &Random),
    ) -> Result<Record, Finding> {
        let StoredRecord { record: last, version } = &self.over;
        edge(Actor::Taker, last.phase, Phase::Prepared).ok_or_else(invariant)?;
        let fenced = last.fences();
        if fenced.len() >= FENCED_NAMES_MAX {
            return Err(too_many_fences(fenced.len()));
        }
        let found = self.found(&inventory, answer)?;
        let exists = found.is_some();
        // P-6: a statement for the one engine must not reach a database with the other.
        if exists && !self.leftover && database.is_some() != last.extension.database.is_some() {
            let message = format!(
                "{} is kept, because its database has another engine now; drop it yourself",
                self.generation.name
            );
            return Err(Rule::R5.blocks(ErrorCode::UnsafeCleanupIdentity, message));
        }
        let recorded = self.generation.identities.iter().flatten().next().unwrap_or(&last.payload.desired);
        let old = found.unwrap_or_else(|| vec![recorded.clone(); inventory.replicas.len()]);
        let live = self.live(&inventory, answer, exists)?.unwrap_or_else(|| old.clone());
        let tables = old
            .into_iter()
            .zip(live)
            .map(|(old, live)| ReplicaTables { predecessor: Some(old), desired: live });
        let tables: Vec<ReplicaTables> = tables.collect();

        let to = if exists { self.to.clone() } else { Destination::Dropped };
        let mut extension = Extension { database, ..last.inheritance(&inventory) };
        let retained = &mut extension.retained;
        retained.retain(|kept| to != Destination::Dropped || kept.operation != self.generation.operation);
        if retained.len() > RETAINED_MAX {
            return Err(invariant());
        }
        extension.retention.moves = Some(Move { generation: self.generation.operation, to });
        let operation =
            Canonical::new("move/v1").bytes(last.key().bytes()).number(*version).bytes(&random.0).digest();
        let intent = intent.for_move(operation, self.generation.name.clone());
        let first =
            intent.first_record(Some(&self.over), inventory, last.payload.desired.clone(), now, random);
        let phase = if exists { Phase::Committed } else { Phase::Completed };
        let mut record = Record { phase, extension, ..first };
        record.bind(tables);
        if exists {
            check_size(&record)?;
        }
        if exists && self.to == Destination::Dropped {
            let unfit = strategy::cleanup_findings(&record, Classification::Cleanup, answer);
            unfit.into_iter().next().map_or(Ok(()), Err)?;
        }
        Ok(record)
    }

    /// The generation's identity on each replica, as it is printed now. None if no replica has it.
    fn found(
        &self,
        inventory: &Inventory,
        answer: &ReplicasAnswer,
    ) -> Result<Option<Vec<GenerationIdentity>>, Finding> {
        let kept = &self.generation;
        let recorded = if self.leftover { inventory } else { &self.over.record.payload.inventory };
        let (mut found, mut foreign) = (Vec::new(), None);
        for replica in &inventory.replicas {
            let name = inventory.name_of(replica);
            let silent = || {
                let message = format!("{name} returned no information about table {}", kept.name);
                Rule::B2.waits(ErrorCode::EndpointUnavailable, message)
            };
            let holds = holding(kept, recorded, &replica.server_uuid, answer).ok_or_else(silent)?;
            found.push(if let Holding::Generation(identity) = holds { Some(identity) } else { None });
            if let Destination::Candidate(new) = &self.to
                && fact(answer, replica, new) != Some(&TableFact::Absent)
            {
                let message = format!(
                    "candidate: {new} exists on {name}; a rollback needs a name that no table has, so choose another"
                );
                return Err(Rule::R6
                    .blocks(ErrorCode::CandidateInvalid, message)
                    .remedied(remedies::FRESH_NAME));
            }
            if holds == Holding::AnotherTable {
                foreign = Some(name);
            }
        }
        let Some(any) = found.iter().flatten().next().copied() else { return Ok(None) };
        if let Some(replica) = foreign {
            let message =
                format!("{} on {replica} is not the table that was retained; rename it there", kept.name);
            return Err(Rule::R5.blocks(ErrorCode::UnsafeCleanupIdentity, message));
        }
        // A replica without the table is bound to another replica's identity, and counts as cleaned.
        Ok(Some(found.into_iter().map(|identity| identity.unwrap_or(any).clone()).collect()))
    }

    /// The target on each replica. Only a move that drops nothing can do without one (G-2).
    fn live(
        &self,
        inventory: &Inventory,
        answer: &ReplicasAnswer,
        exists: bool,
    ) -> Result<Option<Vec<GenerationIdentity>>, Finding> {
        let (target, kept) = (&self.over.record.payload.names.target, &self.generation);
        let drops = exists && self.to == Destination::Dropped;
        let peers = |of: &Replica| {
            let shard = of.shard;
            let replicas = inventory.replicas.iter().filter(move |replica| replica.shard == shard);
            replicas.filter_map(|replica| fact(answer, replica, target)?.identity())
        };
        let mut live = Vec::new();
        for replica in &inventory.replicas {
            let identity = fact(answer, replica, target).and_then(TableFact::identity);
            let why = match identity {
                None => "is missing or is not a MergeTree table",
                Some(table) if kept.identities.iter().flatten().any(|old| old.same_table(table)) => {
                    "is that same table"
                }
                Some(table) if is_below(table, kept) => "has a replication path below that table's",
                // X-3 is about to replace it.
                Some(table) if peers(replica).any(|it| it.is_replicated() && !it.replicates_with(table)) => {
                    "is not the table that the other replicas have"
                }
                Some(table) => {
                    live.push(table.clone());
                    continue;
                }
            };
            if !drops {
                return Ok(None);
            }
            let message = format!(
                "{} is kept, because on {} the target {target} {why}",
                kept.name,
                inventory.name_of(replica)
            );
            return Err(Rule::R5.blocks(ErrorCode::UnsafeCleanupIdentity, message));
        }
        Ok(Some(live))
    }
}

fn fact<'a>(answer: &'a ReplicasAnswer, replica: &Replica, name: &str) -> Option<&'a TableFact> {
    answer.replicas.iter().find(|its| its.server_uuid == replica.server_uuid)?.tables.get(name)
}
