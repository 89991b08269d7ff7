//! X-6, G-7: whether rows were written to the live table, or to the old one, that a publication would discard.

use super::age::{Creation, Creations, cannot_tell};
use super::{Terms, read_failures};
use crate::observation::generation::GenerationIdentity;
use crate::observation::parts::written_partition;
use crate::record::{Load, OldTable, Overtaken, Positions, Record, ReplicaTables, Retained, Swap, Watch};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const STOP_WRITERS: &str = "To change a table that takes inserts, use `rebuild`. Otherwise stop its writers and build a new candidate. To drop what they have written so far, create a new publication with discardWrites: true (--discard-writes).";
const UNDO: &str = "To keep those rows, run `rebuild --undo`. To go back without them, create a new rollback with discardWrites: true (--hide-new-rows).";
const HIDE: &str = "To go back without those rows, create a new rollback with discardWrites: true (--hide-new-rows). They stay in the table that it retains.";
const AWAIT_MUTATION: &str = "Wait until system.mutations shows it as done on every replica, or kill it, and then load a new candidate. If this one does not come from the rows of the live table, create a new publication with discardWrites: true (--discard-writes).";
const LOAD_AGAIN: &str = "Load a new candidate, so that it sees the rows that are live now. If the load does not read the target, create the publication again with accept: [OverlappingLoads] (--accept OverlappingLoads).";
const LOAD_AFTER_THE_REBUILD: &str = "Create a new candidate from the rebuilt table, and load it again.";
const TIE: &str = "A table without replication has times in whole seconds. Build a new candidate, and create it at least a second after the last write. If that write came first, set discardWrites: true (--discard-writes).";

/// The last write to one partition, as one replica tells it. Merges and fetches are no writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct LastWrite {
    /// The table's UUID.
    pub uuid: String,
    /// The UUID of the server that tells it.
    pub server: String,
    /// The same on the replicas that share these rows.
    pub group: String,
    /// The partition's id.
    pub partition: String,
    /// The Keeper transaction, for a table in the default ensemble. ZooKeeper tells the one that committed the write, and
    /// ClickHouse Keeper the earlier one that gave it a block number.
    pub transaction: Option<i64>,
    /// The transaction that last added parts or dropped the partition, while the replication log has its entry. The log is cleaned, so no digest has this.
    pub commit: Option<i64>,
    /// Up to this transaction, a statement that takes no block number may have removed rows. The replication log has its entry, or begins there.
    pub unnumbered: Option<i64>,
    /// The highest block number or mutation version, also of a mutation that has yet to change a part.
    pub block: i64,
    /// The Unix time of the oldest part that has this block, or else of that mutation. The write was no later.
    pub seconds: i64,
    /// The highest block number, which no mutation raises.
    pub part_block: i64,
    /// An active part has rows.
    pub has_rows: bool,
    /// A part with rows is no longer active, and the server has yet to remove it.
    pub has_outdated_rows: bool,
    /// A mutation of the partition has not finished.
    pub is_mutating: bool,
    /// Keeper tells this if the table's last finished mutation covers the partition.
    pub mutation_end: Option<MutationEnd>,
    pub numbering: Numbering,
    /// The Unix time at which the server started.
    pub server_started: i64,
}

/// When a replica finished a mutation. That can be hours after the mutation took its block number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MutationEnd {
    pub transaction: i64,
    /// The transaction that added the replica. A new one notes the mutations that it copies as finished.
    pub replica_since: i64,
}

/// What orders the writes to a table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Numbering {
    /// A plain table numbers the blocks of all partitions together.
    #[default]
    Plain,
    /// Keeper's transactions do, since the one that created the table's nodes. They start again after a restore (C-15).
    Transactions { since: i64 },
    /// An auxiliary Keeper shows no transactions, and numbers the blocks of each partition apart.
    ByPartition,
}

impl LastWrite {
    fn position(&self) -> i64 {
        self.transaction.unwrap_or(self.block)
    }

    /// Names the replica group. New nodes in Keeper give another name, so all their writes count as later ones.
    fn position_key(&self) -> String {
        let since = if let Numbering::Transactions { since } = self.numbering { since } else { 0 };
        Canonical::new("position/v1").text(&self.group).number(since.cast_unsigned()).digest().short()
    }

    /// Names the time of a plain table's newest part among its positions.
    fn time_key(&self) -> Option<String> {
        (self.numbering == Numbering::Plain).then(|| format!("{}-time", self.position_key()))
    }

    /// A server that starts goes on from the highest block number on its disk, so after a deletion it gives out a number again.
    fn may_reuse_a_number_of(&self, before: &Positions) -> bool {
        let newest = self.time_key().and_then(|key| before.get(&key));
        newest.is_some_and(|newest| self.server_started >= *newest && self.seconds > *newest)
    }

    fn is_tie(&self, created: &Creation) -> bool {
        self.transaction.zip(created.transaction).is_none() && self.seconds == created.seconds
    }

    /// Whether a load that began at that time can have read rows which a mutation had yet to change.
    fn was_mutating_after(&self, created: &Creation) -> bool {
        let spans =
            |(end, created): (MutationEnd, i64)| end.replica_since < created && created < end.transaction;
        self.is_mutating || self.mutation_end.zip(created.transaction).is_some_and(spans)
    }

    fn follows(&self, created: &Creation) -> bool {
        match self.transaction.max(self.commit).zip(created.transaction) {
            Some((written, created)) => written > created,
            None => self.seconds >= created.seconds,
        }
    }
}

/// Which writes a publication must not discard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProtectedSince {
    /// Those since the candidate was created. With `OverlappingLoads`, another publication's swap is none.
    Candidate { may_overlap: bool },
    /// Those since the live table was published.
    Publication,
    /// Those since the switch of the rebuild with this operation id.
    Rebuild(Digest),
}

impl ProtectedSince {
    pub(crate) fn by(terms: &Terms, generations: &[Retained]) -> Option<Self> {
        if !terms.watches_writes() || terms.discards_writes {
            return None;
        }
        let Some(restored) = terms.retention.restores else {
            return Some(Self::Candidate { may_overlap: terms.accepts_overlapping_loads });
        };
        let mut since = generations.iter().skip_while(|kept| kept.operation != restored);
        let rebuilt = since.find(|kept| kept.rebuilt).map(|kept| Self::Rebuild(kept.operation));
        // The partitions of a twin are judged by their block numbers, in [`twin_hides_writes`].
        rebuilt.or((!terms.partitions.apply()).then_some(Self::Publication))
    }
}

/// The last writes to the two tables of a publication.
pub(crate) struct Writes<'a> {
    /// When the candidate was created.
    pub(crate) created: &'a Creation,
    /// If so, `created` is later than the candidate's creation.
    candidate_has_new_nodes: bool,
    /// The live table of each replica that has one.
    old: Vec<GenerationIdentity>,
    new: Vec<GenerationIdentity>,
    siblings: &'a BTreeSet<String>,
    overtaken: Overtaken,
    live: Vec<&'a LastWrite>,
    candidate: Vec<&'a LastWrite>,
    /// The publication that has made the live table what it still is.
    published: Option<&'a Load>,
    /// The positions of the live table when it was published, unless its block numbers no longer tell.
    published_at: Option<&'a Positions>,
}

impl<'a> Writes<'a> {
    pub(crate) fn of(
        tables: &[ReplicaTables],
        record: Option<&'a Record>,
        answer: &'a Creations,
    ) -> Result<Self, Finding> {
        read_failures(&answer.failures).map_or(Ok(()), Err)?;
        let old = Vec::from_iter(tables.iter().filter_map(|own| own.predecessor.clone()));
        let new = Vec::from_iter(tables.iter().map(|own| own.desired.clone()));
        let created = answer.tables.iter().filter(|it| is_among(&it.uuid, &new)).min().ok_or_else(|| {
            let message = "candidate: no replica could tell when it was created; retrying";
            Rule::X6.waits(ErrorCode::CandidateNotConverged, message)
        })?;
        let live = last_writes(answer, &old);
        let reuses_numbers = |record: &&Record| {
            let before = record.live_positions();
            before.is_some_and(|before| live.iter().any(|write| write.may_reuse_a_number_of(before)))
        };
        let comparable = record.filter(|record| !reuses_numbers(record));
        let mut loads = comparable.iter().flat_map(|record| &record.extension.loads);
        Ok(Self {
            created,
            candidate_has_new_nodes: answer.has_new_nodes(|uuid| is_among(uuid, &new)),
            siblings: &answer.siblings,
            overtaken: record.map(|record| record.extension.overtaken.clone()).unwrap_or_default(),
            candidate: last_writes(answer, &new),
            published: loads.find(|load| load.version == version(&live)),
            published_at: comparable.and_then(Record::live_positions),
            live,
            old,
            new,
        })
    }

    /// Whether nothing has taken a block number of the live table since it was published.
    pub(crate) fn is_as_published(&self) -> bool {
        self.published.is_some()
    }

    /// The record's notes, with those of this swap.
    pub(crate) fn overtaken(&self, swap: Swap) -> Overtaken {
        let mut notes = self.overtaken.of(&self.old, self.siblings);
        notes.note(swap, &self.new, self.siblings);
        notes
    }

    /// What the record keeps. Either table may be live when the operation has ended.
    pub(crate) fn loads(&self, rebuild: Option<Digest>) -> Vec<Load> {
        let own = Load { version: version(&self.candidate), rebuild };
        [own].into_iter().chain(self.published.cloned()).collect()
    }

    pub(crate) fn watch(&self) -> Watch {
        let mut new = positions(&self.candidate);
        for (key, write) in self.candidate.iter().filter_map(|write| Some((write.time_key()?, write))) {
            let newest = new.entry(key).or_default();
            *newest = write.seconds.max(*newest);
        }
        Watch { old: positions(&self.live), new, looked: false }
    }

    /// `partitions` is empty for a whole table.
    pub(crate) fn judge(
        &self,
        protected: ProtectedSince,
        names: &Names,
        partitions: &[String],
    ) -> Result<(), Finding> {
        let (what, remedy) = match protected {
            ProtectedSince::Candidate { may_overlap } => {
                self.check_swaps(may_overlap, names, partitions)?;
                return self.check_writes(names, partitions);
            }
            ProtectedSince::Publication if self.published.is_none() => match self.published_at {
                Some(before) if !has_moved(before, &positions(&self.live)) => return Ok(()),
                Some(_) => {
                    ("was written to since it was published, and a rollback would hide that".to_owned(), HIDE)
                }
                None => (CANNOT_TELL.to_owned(), HIDE),
            },
            ProtectedSince::Rebuild(rebuild) if !self.is_as_rebuilt(rebuild) => {
                ("may have rows from after its rebuild".to_owned(), UNDO)
            }
            ProtectedSince::Publication | ProtectedSince::Rebuild(_) => return Ok(()),
        };
        Err(refusal(&names.target, &what, remedy))
    }

    /// Refuses a candidate that is older than the swap which made the live table live.
    fn check_swaps(&self, may_overlap: bool, names: &Names, partitions: &[String]) -> Result<(), Finding> {
        let Names { target, candidate, .. } = names;
        let noted = self.new.iter().find_map(|own| self.overtaken.by(&self.old, own.uuid.as_str()));
        // A table that had another name at the swap is not noted, but Keeper may show that the live one was loaded after its creation.
        let is_ordered = |write: &&LastWrite| write.transaction.and(self.created.transaction).is_some();
        let loaded_later = self.is_plain_load() && self.later_writes(partitions).iter().any(is_ordered);
        let refusal = |by: &str| {
            let message = format!(
                "target: {by} has replaced {target} since {candidate} was created, so the candidate may lack its rows"
            );
            Rule::X6.blocks(ErrorCode::Superseded, message)
        };
        match noted.or(loaded_later.then_some(Swap::Publication)) {
            Some(Swap::Rebuild) => Err(refusal("a rebuild").remedied(LOAD_AFTER_THE_REBUILD)),
            Some(Swap::Publication) if !may_overlap => Err(refusal("another publication or a rollback")
                .remedied(LOAD_AGAIN)
                .unless_accepted(Risk::OverlappingLoads)),
            Some(Swap::Publication) | None => Ok(()),
        }
    }

    /// Whether the live table holds just what a publication has loaded. A rebuild's copy has the rows of writers.
    fn is_plain_load(&self) -> bool {
        self.published.is_some_and(|load| load.rebuild.is_none())
    }

    fn check_writes(&self, names: &Names, partitions: &[String]) -> Result<(), Finding> {
        let Names { target, candidate, .. } = names;
        if self.is_plain_load() {
            return Ok(());
        }
        if self.candidate_has_new_nodes {
            let question = format!("whether {target} was written to after the candidate was created");
            return Err(cannot_tell(Rule::X6, candidate, &question));
        }
        let (what, remedy) = match self.later_writes(partitions).as_slice() {
            [] if self.replaced(partitions).any(|write| write.was_mutating_after(self.created)) => (
                format!(
                    "had an unfinished mutation when {candidate} was created, so the candidate may undo it"
                ),
                AWAIT_MUTATION,
            ),
            [] => return Ok(()),
            later if later.iter().all(|write| write.is_tie(self.created)) => (
                format!(
                    "was written to in the same second in which {candidate} was created, so the operator cannot tell which came first"
                ),
                TIE,
            ),
            _ => (format!("was written to after {candidate} was created"), STOP_WRITERS),
        };
        Err(refusal(target, &what, remedy))
    }

    pub(crate) fn is_as_rebuilt(&self, rebuild: Digest) -> bool {
        self.published.is_some_and(|load| load.rebuild == Some(rebuild))
    }

    fn replaced(&self, partitions: &[String]) -> impl Iterator<Item = &LastWrite> {
        self.live.iter().copied().filter(|write| is_replaced(written_partition(&write.partition), partitions))
    }

    fn later_writes(&self, partitions: &[String]) -> Vec<&LastWrite> {
        self.replaced(partitions).filter(|write| write.follows(self.created)).collect()
    }
}

const CANNOT_TELL: &str = "may have been written to since it was published, and a rollback would hide that";

fn refusal(target: &str, what: &str, remedy: &'static str) -> Finding {
    let message = format!("target: {target} {what}; to go on anyway, set discardWrites: true");
    Rule::X6.blocks(ErrorCode::Superseded, message).remedied(remedy)
}

/// Refuses the rollback of partitions, unless they have the block numbers that their publication has left.
pub(crate) fn twin_hides_writes(
    terms: &Terms,
    twin: &Retained,
    target: &str,
    now: Digest,
    mutations: &[String],
) -> Option<Finding> {
    const ALTERED: &str = "system.mutations has their text. If the retained table has got the same change, or you do not need it, roll back with --hide-new-rows.";
    let hides = terms.watches_writes() && !terms.discards_writes && twin.keeping.replaced_by != Some(now);
    let altered = format!(
        "has got no insert into these partitions since they were published, but a rollback would undo its ALTER: {}",
        mutations.join(", ")
    );
    let (what, remedy) = if mutations.is_empty() { (CANNOT_TELL, HIDE) } else { (altered.as_str(), ALTERED) };
    hides.then(|| refusal(target, what, remedy))
}

/// A write that N-3 has seen in flight would reach the old table.
pub(crate) fn in_flight(writer: Finding) -> Finding {
    Rule::X6.waits(ErrorCode::DependentsPresent, writer.message).remedied(STOP_WRITERS)
}

/// Compares the old table with its positions at the last check. `answer` is about that table only (G-7).
pub(crate) fn look_into(before: &Positions, answer: &Creations) -> OldTable {
    if has_moved(before, &positions(&furthest(answer.writes.iter().collect()))) {
        OldTable::Written
    } else if answer.writes.iter().any(|write| write.has_rows) {
        OldTable::Untouched
    } else {
        OldTable::Empty
    }
}

/// The same before an expiry. Only a new part counts there, so that an erasure does not keep the table (G-7).
pub(crate) fn has_new_part(before: &Positions, answer: &Creations) -> bool {
    let without_mutations = |write: &LastWrite| LastWrite {
        transaction: write.transaction.filter(|_| write.part_block == write.block),
        block: write.part_block,
        ..write.clone()
    };
    let parts = Vec::from_iter(answer.writes.iter().filter(|it| it.has_rows).map(without_mutations));
    has_moved(before, &positions(&furthest(parts.iter().collect())))
}

/// Takes one write for each partition of each group.
fn positions(writes: &[&LastWrite]) -> Positions {
    let mut all = Positions::new();
    for write in writes {
        let position = all.entry(write.position_key()).or_default();
        *position = match write.numbering {
            Numbering::Plain => write.block.max(*position),
            Numbering::Transactions { .. } => write.transaction.max(write.commit).unwrap_or(0).max(*position),
            Numbering::ByPartition => *position + write.block + 1,
        };
    }
    all
}

fn has_moved(before: &Positions, now: &Positions) -> bool {
    now.iter().any(|(group, position)| before.get(group) < Some(position))
}

pub(super) fn is_replaced(id: &str, partitions: &[String]) -> bool {
    partitions.is_empty() || partitions.iter().any(|listed| listed == id)
}

pub(super) fn is_among(uuid: &str, tables: &[GenerationIdentity]) -> bool {
    tables.iter().any(|table| table.uuid.as_str() == uuid)
}

fn last_writes<'a>(answer: &'a Creations, tables: &[GenerationIdentity]) -> Vec<&'a LastWrite> {
    furthest(answer.writes.iter().filter(|it| is_among(&it.uuid, tables)).collect())
}

/// One for each partition of each group. The replica that had the write first counts, because the others fetched it.
fn furthest(mut all: Vec<&LastWrite>) -> Vec<&LastWrite> {
    all.sort_by_key(|it| {
        (it.position(), it.commit, it.block, it.is_mutating, it.mutation_end, Reverse(it.seconds))
    });
    let last: BTreeMap<_, _> = all.into_iter().map(|it| ((&it.group, &it.partition), it)).collect();
    last.into_values().collect()
}

fn version(writes: &[&LastWrite]) -> Digest {
    let add = |all: Canonical, it: &&LastWrite| {
        all.text(&it.group).text(&it.partition).number(it.position().cast_unsigned())
    };
    writes.iter().fold(Canonical::new("writes/v1"), add).digest()
}
