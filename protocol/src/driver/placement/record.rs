//! Decides when a round writes the record and what it writes, and makes the compare-and-swap (V-1).

use super::Request;
use super::look::Held;
use crate::authority::control_table::behind_the_fence;
use crate::authority::local::{LocalOrder, LocalPermit};
use crate::authority::{Now, Unverified, Write};
use crate::driver::cas;
use crate::driver::intent::{check_size, too_many_fences};
use crate::driver::ports::ControlTable;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Replica;
use crate::placement::{Round, Situation, Survey};
use crate::record::{Extension, Owner, Placement, Record, ReplicaTables, Transition};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RETIRED_INFIX, Random};
use crate::types::limits::{Deadlines, FENCED_NAMES_MAX, RETAINED_MAX};
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// A write that a round needs.
#[derive(Debug)]
pub(super) struct Change {
    pub(super) operation: Digest,
    pub(super) transition: Transition,
    placement: Option<Placement>,
    /// None = as before.
    owner: Option<Owner>,
    phase: Phase,
}

impl Change {
    /// None if the record says everything already, or if a transition would only hold up publications.
    pub(super) fn of(
        held: &Held,
        owner: Option<&Owner>,
        operation: Digest,
        now: &Situation<'_>,
        round: &Round,
    ) -> Option<Self> {
        let stored = held.placement();
        let finalizes = round.finalized && now.survey.subject.candidate.is_none();
        let sends = !round.send.is_empty();
        // The pin of a table that was dropped would otherwise refuse every Rebound that removes its replica.
        let unpins = held.open().is_none() && round.hindered && !sends && now.may_unpin(stored);
        let placement = match finalizes {
            true => now.placement(),
            false => stored.map(|stored| Placement { pinned: stored.pinned && !unpins, ..stored.clone() }),
        };
        let needed = match held.open() {
            Some(open) => {
                let is_owned = owner.is_none_or(|owner| held.is_open_for(owner));
                round.done || sends || !is_owned || open != now.transition || placement.as_ref() != stored
            }
            None if round.done || unpins => placement.as_ref() != stored,
            None => !round.hindered && (sends || now.survey.has_leftovers() || now.departs_from(stored)),
        };
        needed.then(|| Self {
            operation,
            transition: Transition {
                round: now.transition.round + u64::from(sends),
                ..now.transition.clone()
            },
            placement,
            owner: owner.cloned(),
            phase: if round.done || unpins { Phase::Completed } else { Phase::Committed },
        })
    }

    pub(super) fn record(
        &self,
        held: &Held,
        request: &Request,
        survey: &Survey<'_>,
        now: Now,
        random: &Random,
    ) -> Result<Record, Finding> {
        let tables = bound_tables(held, survey)?;
        let open = held.stored.as_ref().filter(|_| held.open().is_some());
        let mut record = match open {
            Some(stored) => stored.record.clone(),
            None => self.first(held, request, (survey, &tables[0].desired), now, random)?,
        };
        if let Some(stored) = &held.stored {
            record.extension.realign(&stored.record.payload.inventory, survey.inventory);
        }
        record.phase = self.phase;
        record.payload.owner = self.owner.clone().unwrap_or_else(|| record.payload.owner.clone());
        record.payload.inventory = survey.inventory.clone();
        record.payload.inventory_digest = survey.inventory.digest();
        record.payload.updated_ms = now.wall_ms;
        record.bind(tables);
        let nonce = Some(Digest::of_bytes(&random.0));
        record.extension.transition = Some(Box::new(Transition { nonce, ..self.transition.clone() }));
        if open.is_none() {
            let largest = Placement { holders: survey.inventory.replicas.clone(), ..Placement::default() };
            record.extension.placement = Some(Box::new(largest));
            check_size(&record)?;
        }
        record.extension.placement = self.placement.clone().map(Box::new);
        Ok(record)
    }

    /// The transition's first record, with all that outlives the operation before it.
    fn first(
        &self,
        held: &Held,
        Request { stored: name, owner, .. }: &Request,
        (survey, desired): (&Survey<'_>, &GenerationIdentity),
        now: Now,
        random: &Random,
    ) -> Result<Record, Finding> {
        let last = held.stored.as_ref();
        let fenced = last.map(|stored| stored.record.fences()).unwrap_or_default();
        // A transition fences no name itself, so it needs no free place.
        if fenced.len() > FENCED_NAMES_MAX {
            return Err(too_many_fences(fenced.len()));
        }
        let retained = last.map(|stored| stored.record.generations()).unwrap_or_default();
        if retained.len() > RETAINED_MAX {
            return Err(
                Rule::R5.waits(ErrorCode::AuthorityConflict, "the oldest retained table expires first")
            );
        }
        // No table has this name, and later operations do not remember it.
        let candidate = format!("{}{RETIRED_INFIX}", name.target);
        // A transition queues no statement, so its record stores no timeout.
        let deadlines = Deadlines { statement_timeout_ms: 0 };
        let intent = name.intent(owner.clone(), deadlines).for_move(self.operation, candidate);
        behind_the_fence(&held.control_tables)?;
        let first = intent.first_record(last, survey.inventory.clone(), desired.clone(), now, random);
        let transition = Some(Box::new(self.transition.clone()));
        let references = last.map(|stored| stored.record.references_after()).unwrap_or_default();
        let spans = last.map(|stored| stored.record.spans()).unwrap_or_default();
        let loads = last.map(|stored| stored.record.extension.loads.clone()).unwrap_or_default();
        let overtaken = last.map(|stored| stored.record.extension.overtaken.clone()).unwrap_or_default();
        let extension =
            Extension { retained, transition, references, spans, loads, overtaken, ..Extension::default() };
        Ok(Record { extension, ..first })
    }
}

/// The live table on each replica. One without it keeps the identity that it had, or gets that of its shard.
fn bound_tables(held: &Held, survey: &Survey<'_>) -> Result<Vec<ReplicaTables>, Finding> {
    let replicas = &survey.inventory.replicas;
    let before = |replica: &Replica| {
        let record = &held.stored.as_ref()?.record;
        let ReplicaTables { predecessor, desired } = record.tables_of(&replica.server_uuid);
        Some(
            predecessor
                .filter(|_| matches!(record.phase, Phase::Released | Phase::Abandoned))
                .unwrap_or(desired),
        )
    };
    let anywhere = replicas.iter().find_map(|replica| survey.identities(replica)[1]);
    let of = |replica: &Replica| {
        let is_target = survey.subject.candidate.is_none();
        let [own, in_shard] = survey.identities(replica).map(|found| found.filter(|_| is_target));
        let kept = before(replica).filter(|old| in_shard.is_none_or(|table| table.replicates_with(old)));
        let desired = own.cloned().or(kept).or_else(|| in_shard.or(anywhere).cloned())?;
        Some(ReplicaTables { predecessor: None, desired })
    };
    let tables = replicas.iter().map(of).collect::<Option<Vec<_>>>().filter(|tables| !tables.is_empty());
    tables.ok_or_else(|| Rule::V1.blocks(ErrorCode::TargetInvalid, "table: no replica has it"))
}

impl Held {
    /// Only a verified write gives permits (C-2, C-3, C-6).
    pub(super) async fn write(
        &mut self,
        record: Record,
        orders: Vec<LocalOrder>,
        control: &impl ControlTable,
        now: Now,
    ) -> Result<Vec<LocalPermit>, Unverified> {
        let write = Write { record, orders };
        let written = cas::write(control, &self.server, self.stored.as_ref(), write, now).await?;
        self.stored = Some(written.stored);
        Ok(written.local)
    }
}
