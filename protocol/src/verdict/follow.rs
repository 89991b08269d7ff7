//! the changes of the cluster that the operator accepts without a verdict.
//!
//! The binding row names servers but no shards, so a second reserved row lists the last inventories.

use super::{Decision, Inspection, OPERATOR_UID, Verdict};
use crate::authority::control_table::ControlTableBinding;
use crate::authority::{Mutation, Now};
use crate::observation::inventory::{Inventory, Replica};
use crate::record::{RawRow, Record, VersionedRow};
use crate::types::canonical::Digest;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// Key of the reserved row.
pub const MEMBERSHIP_KEY: &str = "membership";
/// So many of the largest inventories fit one statement.
const NOTED_MAX: usize = 6;
/// How long a server counts as new.
const NEW_FOR_MS: u64 = 86_400_000;

/// The inventories that the operator has followed, or that a verdict has added servers to, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Followed(Vec<Noted>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Noted {
    at_ms: u64,
    inventory: Inventory,
}

impl Followed {
    /// A row that does not decode says nothing, so a server that leaves then needs a verdict.
    pub(crate) fn of(row: Option<&VersionedRow>) -> Self {
        row.and_then(|found| serde_json::from_str(&found.row.payload).ok()).unwrap_or_default()
    }

    /// When this server joined, if that was within the last day.
    pub fn joined_ms(&self, server: &ServerUuid, now: Now) -> Option<u64> {
        let has = |noted: &Noted| noted.inventory.by_uuid(server).is_some();
        let joined = self.0.windows(2).rfind(|pair| !has(&pair[0]) && has(&pair[1]))?[1].at_ms;
        (now.wall_ms < joined.saturating_add(NEW_FOR_MS)).then_some(joined)
    }

    fn encode(&self) -> RawRow {
        let payload = serde_json::to_string(self).unwrap_or_default();
        RawRow {
            target_key: MEMBERSHIP_KEY.to_owned(),
            operation_id: String::new(),
            fence_token: String::new(),
            phase: "MEMBERSHIP".to_owned(),
            dispatch_epoch: 0,
            payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
            payload,
        }
    }
}

/// The next write that binds the control table to `inventory`, from the two rows that all its servers have read. None if it
/// is bound.
///
/// The inventory is noted first. That every server then reads the note proves that they share one Keeper.
pub(crate) fn next_write(
    binding: &VersionedRow,
    noted: Option<&VersionedRow>,
    inventory: &Inventory,
    now: Now,
) -> Result<Option<Mutation>, Finding> {
    let (mut followed, wanted) = (Followed::of(noted), ControlTableBinding::of(inventory));
    let is_bound = |it: &Noted| ControlTableBinding::of(&it.inventory).matches(&binding.row).is_ok();
    let bound = followed.0.iter().rposition(is_bound);
    let rebinding = match wanted.matches(&binding.row) {
        Ok(()) => None,
        Err(other) if other.code != ErrorCode::IncompleteInventory => return Err(other),
        // These servers may be a clone, which must not be told to apply a verdict.
        Err(other) if wanted.strangers(&binding.row).is_some() => {
            return Err(other.because(FindingCause::ReplicasChanged));
        }
        Err(_) => {
            match bound {
                Some(at) => keeps_shards(&followed.0[at].inventory, inventory)?,
                None if wanted.includes(&binding.row) => {}
                None => return Err(needs_verdict("a server has left since before membership was Follow")),
            }
            Some(Mutation::over(Some(binding), wanted.encode()))
        }
    };
    if followed.0.last().is_some_and(|last| last.inventory == *inventory) {
        return Ok(rebinding);
    }
    if followed.0.len() >= NOTED_MAX {
        followed.0.remove(usize::from(bound == Some(0)));
    }
    followed.0.push(Noted { at_ms: now.wall_ms, inventory: inventory.clone() });
    Ok(Some(Mutation::over(noted, followed.encode())))
}

/// the write that notes the servers which a `Rebound` verdict adds to `binding`. None if it adds none, or keeps none.
pub(crate) fn note_arrivals(
    binding: &VersionedRow,
    noted: Option<&VersionedRow>,
    inventory: &Inventory,
    now: Now,
) -> Option<Mutation> {
    let bound = ControlTableBinding::servers_of(&binding.row);
    let mut stayed = inventory.clone();
    stayed.replicas.retain(|replica| bound.contains(&replica.server_uuid));
    if stayed.replicas.is_empty() || stayed == *inventory {
        return None;
    }
    let mut followed = Followed::of(noted);
    let is_bound = |noted: &Noted| ControlTableBinding::of(&noted.inventory).servers == bound;
    // Under `membership: Pinned`, nothing has noted the servers before this change.
    let before = (!followed.0.last().is_some_and(is_bound)).then_some(stayed);
    followed.0.extend(
        before
            .into_iter()
            .chain([inventory.clone()])
            .map(|inventory| Noted { at_ms: now.wall_ms, inventory }),
    );
    followed.0.drain(..followed.0.len().saturating_sub(NOTED_MAX));
    Some(Mutation::over(noted, followed.encode()))
}

/// Each shard keeps a server, which has its rows, and no server moves to another shard.
fn keeps_shards(before: &Inventory, now: &Inventory) -> Result<(), Finding> {
    let mut taken = BTreeSet::new();
    for shard in before.shards() {
        let place = |replica: &&Replica| Some(now.by_uuid(&replica.server_uuid)?.shard);
        let places = Vec::from_iter(shard.iter().filter_map(place).collect::<BTreeSet<u32>>());
        let what = match places.as_slice() {
            [place] if taken.insert(*place) => continue,
            [] => "has no server left, so its rows are gone",
            _ => "was split or merged",
        };
        return Err(needs_verdict(&format!("the shard of {} {what}", before.name_of(shard[0]))));
    }
    Ok(())
}

fn needs_verdict(why: &str) -> Finding {
    let message = format!("membership: {why}. If that is meant, apply a Rebound verdict");
    Rule::X2.blocks(ErrorCode::IncompleteInventory, message).because(FindingCause::ReplicasChanged)
}

/// Whether the record cannot end, or lose its fences, until it has this inventory. A transition follows the cluster by itself.
pub fn is_behind(record: &Record, inventory: &Inventory) -> bool {
    let is_open = !record.phase.is_final() || !record.fences().is_empty();
    is_open && record.open_transition().is_none() && record.cluster() != *inventory
}

/// The record as a `Rebound` verdict would leave it. `bound` is the inventory that the control table is bound to.
pub(crate) fn rebound(afresh: &Inspection, bound: &Inventory, now: Now) -> Result<Record, Finding> {
    let record = &afresh.stored.record;
    if record.phase == Phase::Prepared && record.extension.set.is_none() {
        return Err(Rule::X2.waits(ErrorCode::IncompleteInventory, "the publication will be admitted again"));
    }
    let (uid, decision) = (OPERATOR_UID.to_owned(), Decision::Rebound(bound.digest()));
    let verdict = Verdict { uid, operation: record.operation, decision, evidence: afresh.digest() };
    super::judge(&verdict, afresh, now)
}
