//! The checks that a publication must pass before it replaces partitions of the target. Rules T-1 and T-2.

mod structure;
pub(crate) mod ttl;

use super::{Admitted, Terms, read_failures};
use crate::authority::read::AuthorityRead;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::partitions::{Answering, unsettled};
use crate::record::{Group, Guard, Mark, Partial, PartialStep, ReplicaTables, Retained};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RowExpectation};
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub use crate::observation::partitions::{
    PartedTable, PartitionAnswer, PartitionAsk, Parts, ReplicaPartitions, TableLog,
};

/// Partitions in one publication.
pub const PARTITIONS_MAX: usize = 256;
/// Characters of a partition id.
pub(crate) const PARTITION_ID_MAX: usize = 64;
/// C-9: partitions times replica groups. The record has a mark for each.
const MARKS_MAX: usize = 1_024;
/// Ids that a message lists.
const SHOWN_MAX: usize = 5;

const ALTER_THE_TWIN: &str = "The target was altered after these partitions were retained. Run the same ALTER on the retained table that the message names, on every replica.";
const SAME_STRUCTURE: &str = "Create the candidate with CREATE TABLE … AS the target, or use `publish --partition`. To change the structure, publish the whole table.";
const COPYABLE: &str = "Publish the whole table once with {uuid} in its Keeper path, or with a disk from the server's configuration. Only with targetWrites: Allow and retain.seconds: 0 do partitions need no such table.";
const LIST_OR_DROP: &str = "Add these ids to partitions, or drop these partitions from the candidate.";
const COMPARE_IDS: &str = "Compare with SELECT DISTINCT _partition_id FROM the table. To empty a partition, list it in emptyPartitions too.";
const EMPTY_SHARD: &str = "Load this shard. If the partition is meant to be empty there, set rows.allowEmptyShards (--allow-empty-shards).";

/// What a publication asks for. The default is the whole table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct PartitionTerms {
    /// `partitions`.
    pub list: Vec<String>,
    /// `emptyPartitions`.
    pub may_be_empty: Vec<String>,
}

impl PartitionTerms {
    /// Whether only some partitions are replaced.
    pub fn apply(&self) -> bool {
        !self.list.is_empty()
    }

    /// T-1: what the two lists and the candidate's name can have wrong by themselves.
    pub fn faults(&self, names: &Names) -> Vec<Finding> {
        let mut faults = Vec::new();
        let Names { target, .. } = names;
        if self.apply() && !names.is_partial() {
            faults.push(format!("candidate: with partitions, it must be named {target}__part_SUFFIX"));
        } else if !self.apply() && names.is_partial() {
            faults.push("partitions: list the partition ids that a '__part_' candidate replaces".to_owned());
        }
        if self.list.len() > PARTITIONS_MAX {
            faults.push(format!("partitions: at most {PARTITIONS_MAX} are allowed; split the publication"));
        }
        let mut seen = BTreeSet::new();
        for id in &self.list {
            if !is_partition_id(id) {
                faults.push(format!(
                    "partitions: '{id}' is not a partition id of {target}; an id has 1 to {PARTITION_ID_MAX} lower-case letters, digits and dashes, as in the _partition_id column"
                ));
            } else if !seen.insert(id) {
                faults.push(format!("partitions: {id} is listed twice"));
            }
        }
        let unlisted = self.may_be_empty.iter().filter(|id| !self.list.contains(id));
        faults.extend(unlisted.map(|id| format!("emptyPartitions: {id} must be listed in partitions too")));
        faults.into_iter().map(|message| Rule::T1.blocks(ErrorCode::SpecInvalid, message)).collect()
    }

    /// T-5: a twin is restored only as the partitions that it holds, and a whole table only as a whole.
    pub(crate) fn cannot_restore(&self, kept: &Retained) -> Option<Finding> {
        let same = BTreeSet::from_iter(&self.list) == BTreeSet::from_iter(&kept.partitions);
        let message = match kept.partitions.as_slice() {
            _ if same => return None,
            [] => format!("partitions: {} is a whole table; restore it without partitions", kept.name),
            ids => format!("partitions: {} holds only {}; list exactly those", kept.name, shown(ids)),
        };
        Some(Rule::T5.blocks(ErrorCode::GenerationNotRetained, message))
    }
}

fn is_partition_id(id: &str) -> bool {
    let clean = id.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'z' | b'-'));
    clean && (1..=PARTITION_ID_MAX).contains(&id.len())
}

/// `partition a`, or `partitions a, b and 3 more`.
pub fn shown<T: AsRef<str>>(ids: &[T]) -> String {
    let first: Vec<&str> = ids.iter().take(SHOWN_MAX).map(AsRef::as_ref).collect();
    match ids.len() {
        1 => format!("partition {}", first[0]),
        ..=SHOWN_MAX => format!("partitions {}", first.join(", ")),
        all => format!("partitions {} and {} more", first.join(", "), all - SHOWN_MAX),
    }
}

/// What the group's replicas hold of a partition of the target now.
pub(crate) fn mark(replicas: &[Answering<'_>], partition: &str) -> Mark {
    let held = || replicas.iter().filter_map(|(_, its)| its.target.partitions.get(partition));
    let rows = held().map(|parts| parts.rows).max().unwrap_or(0);
    Mark { block: held().map(|parts| parts.highest).max(), rows, replaced: false }
}

/// A digest of the highest block numbers of these partitions in each group. Merges do not change it, nor does the order of the list.
pub(crate) fn highest_blocks<'a>(partitions: &[String], groups: impl Iterator<Item = &'a [Mark]>) -> Digest {
    let of_group =
        |marks: &'a [Mark]| BTreeSet::from_iter(partitions.iter().zip(marks.iter().map(|mark| mark.block)));
    let add = |all: Canonical, (id, block): (&String, Option<i64>)| {
        all.text(id).number(block.unwrap_or(-1).cast_unsigned())
    };
    groups.flat_map(of_group).fold(Canonical::new("highest-blocks/v1"), add).digest()
}

/// The kinds of the mutations that these partitions have got, if nothing else has raised their block numbers from `before`.
pub(crate) fn mutations_since(
    before: Digest,
    partitions: &[String],
    admitted: &Admitted,
    answer: &PartitionAnswer,
) -> BTreeSet<String> {
    let groups = admitted.inventory.groups(admitted.by_replica.iter().map(|tables| &tables.desired));
    let (mut kinds, mut blocks) = (BTreeSet::new(), Vec::new());
    for replicas in answer.by_group(&admitted.inventory, &groups).unwrap_or_default() {
        let mut marks = Vec::new();
        for id in partitions {
            let held = replicas.iter().filter_map(|(_, its)| its.target.partitions.get(id));
            let block = held.map(|parts| parts.highest_block).max();
            let later = replicas.iter().flat_map(|(_, its)| &its.mutations).filter(|(of, number, _)| {
                (of.is_empty() || of == id) && block.is_some_and(|block| *number > block)
            });
            kinds.extend(later.map(|(.., kind)| kind.clone()));
            marks.push(Mark { block, ..Mark::default() });
        }
        blocks.push(marks);
    }
    if highest_blocks(partitions, blocks.iter().map(Vec::as_slice)) == before {
        kinds
    } else {
        BTreeSet::new()
    }
}

/// T-1: a table that is a target itself would be dropped as a source. `read` is of the record under the candidate's name.
pub(crate) fn is_a_target(names: &Names, read: &AuthorityRead) -> Option<Finding> {
    if read.rows.iter().any(|(_, row)| row.is_some()) {
        let message = format!(
            "candidate: {} is the target of other publications, so it cannot be a candidate; choose another suffix",
            names.candidate
        );
        return Some(Rule::T1.blocks(ErrorCode::CandidateInvalid, message));
    }
    read_failures(&read.failures)
}

/// The tables of a publication that replaces partitions.
#[derive(Debug, Clone, Copy)]
pub struct Subject<'a> {
    pub(crate) names: &'a Names,
    pub(crate) rows: RowExpectation,
    pub(crate) terms: &'a Terms,
    pub(crate) inventory: &'a Inventory,
    pub(crate) by_replica: &'a [ReplicaTables],
    pub(crate) replicated_database: bool,
    /// S-4: the operation gets a twin even without `retain`.
    pub(crate) in_set: bool,
}

impl<'a> Subject<'a> {
    /// Of what admission has bound.
    pub fn new(
        (names, rows): (&'a Names, RowExpectation),
        terms: &'a Terms,
        admitted: &'a Admitted,
        replicated_database: bool,
    ) -> Self {
        let (inventory, by_replica) = (&admitted.inventory, admitted.by_replica.as_slice());
        Self { names, rows, terms, inventory, by_replica, replicated_database, in_set: false }
    }

    /// T-2: what the record will hold.
    pub fn judge(&self, answer: &PartitionAnswer) -> Result<Partial, Vec<Finding>> {
        let groups = self.inventory.groups(self.by_replica.iter().map(|tables| &tables.desired));
        self.topology(&groups).map_or(Ok(()), |finding| Err(vec![finding]))?;
        let groups = answer.by_group(self.inventory, &groups).map_err(|finding| vec![finding])?;
        let replicas: Vec<Answering<'_>> = groups.iter().flatten().copied().collect();
        // The ids of tables with different partition keys say nothing.
        self.structure(&replicas).map_or(Ok(()), |finding| Err(vec![finding]))?;
        let mut findings = self.lists(&replicas);
        findings.extend(replicas.iter().filter_map(|replica| self.unfit(*replica)));
        findings.extend(replicas.iter().find_map(|replica| self.uncopyable(*replica)));
        if findings.is_empty() {
            findings.extend(groups.iter().filter_map(|group| self.unloaded(group)));
        }
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        if !findings.is_empty() {
            return Err(findings);
        }
        let partitions = self.terms.partitions.list.clone();
        let group = |replicas: &Vec<Answering<'_>>| {
            let (server, its) = replicas.first()?;
            let marks = partitions.iter().map(|id| mark(replicas, id)).collect();
            Some(Group { shard: server.shard, source: its.source.version(), log_index: 0, marks })
        };
        let groups = groups.iter().filter_map(group).collect();
        Ok(Partial {
            partitions,
            retain_seconds: self.retain_seconds(),
            twin: None,
            reverts: false,
            second_twin: None,
            stage: PartialStep::Idle,
            groups,
            repeats: 0,
            error: None,
            guard: self.terms.watches_writes().then(Guard::default),
            nonce: None,
        })
    }

    /// A set can be reverted until it has ended (S-4), and late writes need a place (T-6).
    fn retain_seconds(&self) -> Option<u64> {
        self.terms.retention.seconds.or((self.in_set || self.terms.watches_writes()).then_some(0))
    }

    fn topology(&self, groups: &[Vec<&Replica>]) -> Option<Finding> {
        let target = &self.names.target;
        let marks = groups.len() * self.terms.partitions.list.len();
        let (code, message) = if self.by_replica.iter().any(|tables| tables.predecessor.is_none()) {
            (
                ErrorCode::TargetInvalid,
                format!("target: {target} does not exist; create it, or publish it whole first"),
            )
        } else if self.replicated_database && self.inventory.is_sharded() && groups.len() == 1 {
            let why = "a Replicated database would replace its partitions once for each shard; publish the whole table";
            (
                ErrorCode::UnsupportedTopology,
                format!("target: {target} is replicated across shards, and {why}"),
            )
        } else if marks > MARKS_MAX {
            let most = MARKS_MAX / groups.len();
            let message = format!(
                "partitions: with {} shards at most {most} are allowed; split the publication",
                groups.len()
            );
            (ErrorCode::UnsupportedTopology, message)
        } else {
            return None;
        };
        Some(Rule::T2.blocks(code, message))
    }

    fn structure(&self, replicas: &[Answering<'_>]) -> Option<Finding> {
        let same_schema = self.by_replica.iter().all(|tables| {
            tables
                .predecessor
                .as_ref()
                .is_some_and(|target| target.schema_digest == tables.desired.schema_digest)
        }) || replicas
            .iter()
            .all(|(_, its)| its.target.elements.is_some_and(|it| Some(it) == its.source.elements));
        let rest = || replicas.iter().find_map(|(_, its)| structure::other_element(its));
        // The ids of a twin are the target's own, whatever zone the twin has by now.
        let zone = |its| structure::other_zone(its).filter(|_| self.terms.retention.restores.is_none());
        let Names { target, candidate, .. } = self.names;
        let named = replicas.iter().find_map(|(_, its)| structure::difference(its).or_else(|| zone(its)));
        let other_ttl = replicas.iter().find_map(|(_, its)| ttl::other_ttl(its, target, candidate));
        if named.is_none() && other_ttl.is_some() {
            return other_ttl;
        }
        let what = named.or_else(|| {
            (!same_schema).then(|| rest().unwrap_or_else(|| "their definitions differ".to_owned()))
        })?;
        let message = format!("candidate: {candidate} does not have the structure of {target}: {what}");
        let remedy = if self.terms.retention.restores.is_some() { ALTER_THE_TWIN } else { SAME_STRUCTURE };
        Some(Rule::T2.blocks(ErrorCode::CandidateInvalid, message).remedied(remedy))
    }

    /// The candidate has rows in the listed partitions, and in no other.
    fn lists(&self, replicas: &[Answering<'_>]) -> Vec<Finding> {
        let Names { target, candidate, .. } = self.names;
        let list = &self.terms.partitions.list;
        let loaded: BTreeSet<&String> =
            replicas.iter().flat_map(|(_, its)| its.source.partitions.keys()).collect();
        let outside: Vec<&String> = loaded.iter().copied().filter(|id| !list.contains(id)).collect();
        let (allowed, emptied): (Vec<&String>, Vec<&String>) =
            list.iter().filter(|id| !loaded.contains(id)).partition(|id| self.may_be_empty(id));
        let is_unknown = |id: &&String| replicas.iter().all(|(_, its)| its.target.rows(id) == 0);
        let unknown: Vec<&String> = allowed.into_iter().filter(is_unknown).collect();
        let mut findings = Vec::new();
        let mut refuse = |message: String, remedy: &'static str| {
            findings.push(Rule::T2.blocks(ErrorCode::CandidateInvalid, message).remedied(remedy));
        };
        if !outside.is_empty() {
            let ids = shown(&outside);
            refuse(format!("partitions: {candidate} has rows outside the list, in {ids}"), LIST_OR_DROP);
        }
        if !emptied.is_empty() {
            let ids = shown(&emptied);
            refuse(
                format!("partitions: {candidate} has no rows in {ids}, which would be emptied in {target}"),
                COMPARE_IDS,
            );
        }
        if !unknown.is_empty() && self.terms.retention.restores.is_none() {
            let message = format!(
                "emptyPartitions: neither {target} nor {candidate} has {}; correct the id, or remove it from both lists",
                shown(&unknown)
            );
            findings.push(Rule::T2.blocks(ErrorCode::SpecInvalid, message));
        }
        findings
    }

    /// A twin has no rows where the target had none.
    fn may_be_empty(&self, id: &String) -> bool {
        self.terms.retention.restores.is_some() || self.terms.partitions.may_be_empty.contains(id)
    }

    /// What would make a replica refuse the statement.
    fn unfit(&self, (replica, its): Answering<'_>) -> Option<Finding> {
        let (target, replica, limit) =
            (&self.names.target, self.inventory.name_of(replica), its.drop_bytes_max);
        // The limit of partitions that are retained on purpose is applied when they expire.
        let drops = limit > 0 && !self.terms.retention.is_on_purpose();
        if let Some((id, parts)) =
            its.target.partitions.iter().find(|(_, parts)| drops && parts.bytes > limit)
        {
            let message = format!(
                "target: partition {id} of {target} has {} bytes on {replica}, where max_partition_size_to_drop is {limit}; raise it for the operator's user",
                parts.bytes
            );
            return Some(Rule::T2.blocks(ErrorCode::CapabilityMissing, message));
        }
        its.readonly.then(|| {
            Rule::T2.waits(ErrorCode::TargetInvalid, format!("target: {target} is read-only on {replica}"))
        })
    }

    /// What would keep the target from getting the source's rows, or the twin from getting the target's.
    fn uncopyable(&self, (replica, its): Answering<'_>) -> Option<Finding> {
        let (Names { target, candidate, .. }, replica) = (self.names, self.inventory.name_of(replica));
        let has_twin = self.retain_seconds().is_some();
        if has_twin && its.twin_engine.contains("'[HIDDEN]'") {
            let message = format!(
                "target: the old partitions of {target} cannot be kept: it has a fixed Keeper path, and a disk whose secret ClickHouse hides"
            );
            return Some(Rule::T5.blocks(ErrorCode::TargetInvalid, message).remedied(COPYABLE));
        }
        unsettled(self.names, candidate, &its.source, &replica)
            .or_else(|| unsettled(self.names, target, &its.target, &replica).filter(|_| has_twin))
    }

    /// T-3: every replica has the whole source. P-2: a load that missed a shard must not empty the partition there.
    fn unloaded(&self, group: &[Answering<'_>]) -> Option<Finding> {
        let Names { target, candidate, .. } = self.names;
        let (first, its) = group.first()?;
        let first = self.inventory.name_of(first);
        if let Some((other, _)) =
            group.iter().find(|(_, other)| other.source.version() != its.source.version())
        {
            let other = self.inventory.name_of(other);
            let message =
                format!("candidate: {first} and {other} do not have the same parts of {candidate} yet");
            return Some(Rule::T3.waits(ErrorCode::CandidateNotConverged, message));
        }
        let has_data = |id: &String| group.iter().any(|(_, its)| its.target.rows(id) > 0);
        let is_emptied = |id: &&String| its.source.rows(id) == 0 && has_data(id) && !self.may_be_empty(id);
        let emptied: Vec<&String> = self.terms.partitions.list.iter().filter(is_emptied).collect();
        (!emptied.is_empty() && !super::convergence::allows_empty_shards(self.rows, self.terms)).then(|| {
            let ids = shown(&emptied);
            let message =
                format!("rows: {candidate} has no rows in {ids} on {first}, where {target} has data");
            Rule::P2.waits(ErrorCode::RowCountMismatch, message).remedied(EMPTY_SHARD)
        })
    }
}

#[cfg(test)]
mod tests;
