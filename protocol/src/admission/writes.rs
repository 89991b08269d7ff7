//! whether a publication would discard rows that were written to the live table.

use super::age::{Creation, Creations, cannot_tell};
use super::{Terms, read_failures};
use crate::observation::generation::GenerationIdentity;
use crate::record::{Load, ReplicaTables, Retained};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const STOP_WRITERS: &str = "To change a table that takes inserts, use `rebuild`. Otherwise stop its writers and build a new candidate. To drop what they wrote, create a new publication with discardWrites: true (--discard-writes).";
const UNDO: &str = "To keep those rows, run `rebuild --undo`. To go back without them, create a new rollback with discardWrites: true (--hide-new-rows).";

/// The last write to one partition, as one replica tells it. Merges and fetches are no writes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LastWrite {
    /// The table's UUID.
    pub uuid: String,
    /// The same on the replicas that share these rows.
    pub group: String,
    /// The partition's id.
    pub partition: String,
    /// The Keeper transaction, for a table in the default ensemble. ZooKeeper tells the one that committed the write, and
    /// ClickHouse Keeper the earlier one that gave it a block number.
    pub transaction: Option<i64>,
    /// The transaction that last added parts, while the replication log has its entry. The log is cleaned, so no digest has this.
    pub commit: Option<i64>,
    /// The highest block number or mutation version.
    pub block: i64,
    /// The Unix time of the oldest part that has this block. The write was no later.
    pub seconds: i64,
}

impl LastWrite {
    fn position(&self) -> i64 {
        self.transaction.unwrap_or(self.block)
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
pub(crate) enum Protected {
    SinceCandidate,
    /// Those since the switch of the rebuild with this operation id.
    SinceRebuild(Digest),
}

impl Protected {
    pub(crate) fn by(terms: &Terms, generations: &[Retained]) -> Option<Self> {
        if !terms.refuses_writes || terms.discards_writes || terms.rebuild.is_some() {
            return None;
        }
        let Some(restored) = terms.retention.restores else { return Some(Self::SinceCandidate) };
        let mut since = generations.iter().skip_while(|kept| kept.operation != restored);
        since.find(|kept| kept.rebuilt).map(|kept| Self::SinceRebuild(kept.operation))
    }
}

/// The last writes to the two tables of a publication.
pub(crate) struct Writes<'a> {
    created: &'a Creation,
    /// If so, `created` is later than the candidate's creation.
    candidate_has_new_nodes: bool,
    live: Vec<&'a LastWrite>,
    candidate: Vec<&'a LastWrite>,
    /// The publication that has made the live table what it still is.
    published: Option<&'a Load>,
}

impl<'a> Writes<'a> {
    pub(crate) fn of(
        tables: &[ReplicaTables],
        loads: &'a [Load],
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
        let published = loads.iter().find(|load| load.version == version(&live));
        let candidate_has_new_nodes = answer.has_new_nodes(|uuid| is_among(uuid, &new));
        Ok(Self { created, candidate_has_new_nodes, live, candidate: last_writes(answer, &new), published })
    }

    /// What the record keeps. Either table may be live when the operation has ended.
    pub(crate) fn loads(&self, rebuild: Option<Digest>) -> Vec<Load> {
        let own = Load { version: version(&self.candidate), rebuild };
        [own].into_iter().chain(self.published.cloned()).collect()
    }

    /// `partitions` is empty for a whole table.
    pub(crate) fn judge(
        &self,
        protected: Protected,
        names: &Names,
        partitions: &[String],
    ) -> Result<(), Finding> {
        let Names { target, candidate, .. } = names;
        let (what, remedy) = match protected {
            // The load of an overlapping refresh is meant to be replaced. A rebuild's copy has the rows of writers.
            Protected::SinceCandidate
                if partitions.is_empty() && self.published.is_some_and(|load| load.rebuild.is_none()) =>
            {
                return Ok(());
            }
            Protected::SinceCandidate if self.candidate_has_new_nodes => {
                let question = format!("whether {target} was written to after the candidate was created");
                return Err(cannot_tell(Rule::X6, candidate, &question));
            }
            Protected::SinceCandidate if self.has_later_write(partitions) => {
                (format!("was written to after {candidate} was created"), STOP_WRITERS)
            }
            Protected::SinceRebuild(rebuild) if !self.is_as_rebuilt(rebuild) => {
                ("may have rows from after its rebuild".to_owned(), UNDO)
            }
            _ => return Ok(()),
        };
        let message = format!(
            "target: {target} {what}, and targetWrites is Refuse; keep the new rows with `rebuild`, or set discardWrites: true"
        );
        Err(Rule::X6.blocks(ErrorCode::Superseded, message).remedied(remedy))
    }

    fn is_as_rebuilt(&self, rebuild: Digest) -> bool {
        self.published.is_some_and(|load| load.rebuild == Some(rebuild))
    }

    fn has_later_write(&self, partitions: &[String]) -> bool {
        let is_whole = partitions.is_empty();
        let mut replaced = self.live.iter().filter(|it| is_whole || partitions.contains(&it.partition));
        replaced.any(|write| write.follows(self.created))
    }
}

/// A write that N-3 has seen in flight would reach the old table unnoticed.
pub(crate) fn in_flight(writer: Finding) -> Finding {
    Rule::X6.waits(ErrorCode::DependentsPresent, writer.message).remedied(STOP_WRITERS)
}

fn is_among(uuid: &str, tables: &[&GenerationIdentity]) -> bool {
    tables.iter().any(|table| table.uuid.as_str() == uuid)
}

/// One for each partition of each group. The replica that had the write first counts, because the others fetched it.
fn last_writes<'a>(answer: &'a Creations, tables: &[&GenerationIdentity]) -> Vec<&'a LastWrite> {
    let mut all: Vec<_> = answer.writes.iter().filter(|it| is_among(&it.uuid, tables)).collect();
    all.sort_by_key(|it| (it.position(), it.commit, it.block, Reverse(it.seconds)));
    let last: BTreeMap<_, _> = all.into_iter().map(|it| ((&it.group, &it.partition), it)).collect();
    last.into_values().collect()
}

fn version(writes: &[&LastWrite]) -> Digest {
    let add = |all: Canonical, it: &&LastWrite| {
        all.text(&it.group).text(&it.partition).number(it.position().cast_unsigned())
    };
    writes.iter().fold(Canonical::new("writes/v1"), add).digest()
}
