//! X-6, G-7: whether rows were written to the live table, or to the old one, that a publication would discard.

use super::age::{Creation, Creations, cannot_tell};
use super::deletions::{Filled, Place};
use super::{Terms, read_failures};
use crate::observation::generation::GenerationIdentity;
use crate::observation::parts::written_partition;
use crate::record::{Load, OldTable, Positions, Record, ReplicaTables, Retained, Watch};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const STOP_WRITERS: &str = "To change a table that takes inserts, use `rebuild`. Otherwise stop its writers and build a new candidate. To drop what they have written so far, create a new publication with discardWrites: true (--discard-writes).";
const UNDO: &str = "To keep those rows, run `rebuild --undo`. To go back without them, create a new rollback with discardWrites: true (--hide-new-rows).";
const HIDE: &str = "To go back without those rows, create a new rollback with discardWrites: true (--hide-new-rows). They stay in the table that it retains.";
const AWAIT_MUTATION: &str = "Wait until system.mutations shows it as done on every replica, or kill it, and then load a new candidate. If this one does not come from the rows of the live table, create a new publication with discardWrites: true (--discard-writes).";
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
    Candidate,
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
        let Some(restored) = terms.retention.restores else { return Some(Self::Candidate) };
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
    live: Vec<&'a LastWrite>,
    candidate: Vec<&'a LastWrite>,
    /// The publication that has made the live table what it still is.
    published: Option<&'a Load>,
    /// The positions of the live table when it was published.
    published_at: Option<&'a Positions>,
}

impl<'a> Writes<'a> {
    pub(crate) fn of(
        tables: &[ReplicaTables],
        record: Option<&'a Record>,
        answer: &'a Creations,
    ) -> Result<Self, Finding> {
        read_failures(&answer.failures).map_or(Ok(()), Err)?;
        let old: Vec<_> = tables.iter().filter_map(|own| own.predecessor.as_ref()).collect();
        let new: Vec<_> = tables.iter().map(|own| &own.desired).collect();
        let created = answer.tables.iter().filter(|it| is_among(&it.uuid, &new)).min().ok_or_else(|| {
            let message = "candidate: no replica could tell when it was created; retrying";
            Rule::X6.waits(ErrorCode::CandidateNotConverged, message)
        })?;
        let live = last_writes(answer, &old);
        let mut loads = record.iter().flat_map(|record| &record.extension.loads);
        let (published, published_at) =
            (loads.find(|load| load.version == version(&live)), record.and_then(Record::live_positions));
        let candidate_has_new_nodes = answer.has_new_nodes(|uuid| is_among(uuid, &new));
        Ok(Self {
            created,
            candidate_has_new_nodes,
            live,
            candidate: last_writes(answer, &new),
            published,
            published_at,
        })
    }

    /// What the record keeps. Either table may be live when the operation has ended.
    pub(crate) fn loads(&self, rebuild: Option<Digest>) -> Vec<Load> {
        let own = Load { version: version(&self.candidate), rebuild };
        [own].into_iter().chain(self.published.cloned()).collect()
    }

    pub(crate) fn watch(&self) -> Watch {
        Watch { old: positions(&self.live), new: positions(&self.candidate), looked: false }
    }

    /// `partitions` is empty for a whole table.
    pub(crate) fn judge(
        &self,
        protected: ProtectedSince,
        names: &Names,
        partitions: &[String],
    ) -> Result<(), Finding> {
        let Names { target, candidate, .. } = names;
        let (what, remedy) = match protected {
            // The load of an overlapping refresh is meant to be replaced. A rebuild's copy has the rows of writers.
            ProtectedSince::Candidate
                if partitions.is_empty() && self.published.is_some_and(|load| load.rebuild.is_none()) =>
            {
                return Ok(());
            }
            ProtectedSince::Candidate if self.candidate_has_new_nodes => {
                let question = format!("whether {target} was written to after the candidate was created");
                return Err(cannot_tell(Rule::X6, candidate, &question));
            }
            ProtectedSince::Candidate => match self.later_writes(partitions).as_slice() {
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
            },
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
) -> Option<Finding> {
    let hides = terms.watches_writes() && !terms.discards_writes && twin.keeping.replaced_by != Some(now);
    hides.then(|| refusal(target, CANNOT_TELL, HIDE))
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

/// None if there is no live table, if Keeper orders its deletions and the creation of the candidate,
/// or if the candidate has rows only where the live table has some.
pub(crate) fn maybe_deleted<'a>(
    tables: &[ReplicaTables],
    answer: &'a Creations,
    replaced: &'a [String],
) -> Option<Filled<'a>> {
    let old: Vec<_> = tables.iter().filter_map(|own| own.predecessor.as_ref()).collect();
    let new: Vec<_> = tables.iter().map(|own| &own.desired).collect();
    if old.is_empty() || answer.tables.iter().all(|it| it.transaction.is_some()) {
        return None;
    }
    let places = |tables: &[&GenerationIdentity], counts: fn(&LastWrite) -> bool| {
        let writes = answer.writes.iter().filter(|write| {
            counts(write) && is_among(&write.uuid, tables) && is_replaced(&write.partition, replaced)
        });
        writes.map(|write| Place { server: &write.server, partition: &write.partition }).collect()
    };
    let filled = Filled {
        live: places(&old, |write| write.has_rows),
        outdated: places(&old, |write| write.has_outdated_rows),
        candidate: places(&new, |write| write.has_rows),
        replaced,
    };
    let is_lacking = filled.lacking().next().is_some();
    is_lacking.then_some(filled)
}

fn is_among(uuid: &str, tables: &[&GenerationIdentity]) -> bool {
    tables.iter().any(|table| table.uuid.as_str() == uuid)
}

fn last_writes<'a>(answer: &'a Creations, tables: &[&GenerationIdentity]) -> Vec<&'a LastWrite> {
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
