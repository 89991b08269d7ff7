//! Y-2: how far the copy has come in one replica group.

use super::compared::{Contents, Ledger, is_zero};
use crate::observation::parts::{Ends, Part, Parts, RowsId};
use crate::observation::rebuild::Both;
use crate::types::canonical::Digest;
use crate::types::identity::ServerUuid;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The replicas that share their rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Group {
    /// What identifies the group's target and its candidate.
    pub(crate) tables: Both<String>,
    /// By partition of the target.
    pub(crate) copied: BTreeMap<String, Watermark>,
    /// A statement that may still run.
    pub(crate) open: Option<Open>,
    pub(crate) sealed: Option<Seal>,
    /// None in a record of release 0.1.2.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) proved: Option<Proved>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sliced: Option<Sliced>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) checkpoint: Option<Checkpoint>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bulk: Option<Bulk>,
    /// A backfill has one from its first chunk on, unless release 0.1.3 has copied that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ledger: Option<Ledger>,
    /// If the target has a TTL, the candidate has the effects of its mutations up to this number, also on rows that have expired.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) followed_mutation: u64,
}

impl Group {
    pub(crate) fn watermark(&self, id: &str) -> Watermark {
        self.copied.get(id).copied().unwrap_or_default()
    }

    /// The blocks of the candidate that no proof covers.
    pub(crate) fn unproved(&self, new: &Parts) -> BTreeMap<String, Range<u64>> {
        new.blocks_from(self.proved.as_ref().map_or(&Ends::new(), |it| &it.ends))
    }

    /// The copy agrees with the target as it is now.
    pub(crate) fn accept_target(&mut self, old: &Parts) {
        self.copied.iter_mut().for_each(|(id, watermark)| watermark.accept(old, id));
    }

    /// The unproved blocks of this candidate have passed their proof.
    pub(crate) fn accept_chunk(&mut self, new: &Parts) {
        let added = self.unproved(new);
        if let Some(bulk) = &mut self.bulk {
            for (id, blocks) in added {
                bulk.candidate_ends.entry(id).or_insert(blocks.start);
            }
        }
        self.accept_candidate(new);
    }

    /// Every row of this candidate is proved.
    pub(crate) fn accept_candidate(&mut self, new: &Parts) {
        // After a restart, a table that is not replicated can use the block numbers of removed parts again.
        for (id, end) in self.bulk.iter_mut().flat_map(|it| &mut it.candidate_ends) {
            *end = new.ends.get(id).copied().unwrap_or(0).min(*end);
        }
        self.proved = Some(Proved {
            ends: new.ends.clone(),
            rows: new.rows(),
            blocks: new.ends.iter().map(|(id, end)| new.blocks_below(id, *end)).sum(),
            foreign_mutation: new.foreign_mutation,
            ..Proved::default()
        });
    }
}

/// The copied part of one partition of the target. It is stored as a list, because a record can have thousands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "Vec<u64>", into = "Vec<u64>")]
pub(crate) struct Watermark {
    /// The first block that is not copied.
    pub(crate) end: u64,
    /// The stored rows below it.
    pub(crate) rows: u64,
    /// How many block numbers the parts cover below it. Only a lost part lowers that.
    pub(crate) blocks: u64,
    /// The copy has the effects of the mutations up to this block.
    pub(crate) mutation: u64,
    /// The copy rests on a repeated DELETE.
    pub(crate) is_inferred: bool,
    /// Y-11: the keys are scanned below this block, as they are below `end`.
    pub(crate) scanned: u64,
    pub(crate) tail: Tail,
}

/// Y-3: what a watermark has gained since the [`Bulk`]. These differences take less room than a second watermark.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct Tail {
    /// How far its end has moved.
    pub(crate) length: u64,
    pub(crate) rows: u64,
    /// How many of these block numbers no part covers.
    gaps: u64,
}

impl Watermark {
    pub(crate) fn at_the_end(table: &Parts) -> BTreeMap<String, Self> {
        let each = table.partitions().into_iter();
        each.map(|(id, it)| (id.to_owned(), Self { end: it.end, rows: it.rows, ..Self::default() })).collect()
    }

    /// The copy agrees with the target as it is now.
    pub(crate) fn accept(&mut self, old: &Parts, id: &str) {
        let first_block = old.of(id).first().map(|part| part.min_block);
        self.blocks = old.blocks_below(id, self.end);
        let in_the_bulk = old.blocks_below(id, self.end - self.tail.length);
        self.tail.gaps = self.tail.length.saturating_sub(self.blocks - in_the_bulk);
        self.mutation = old.mutations.get(id).copied().max(first_block).unwrap_or(0).max(self.mutation);
        if self.scanned <= self.end {
            self.scanned = 0;
        }
    }

    /// The watermark at the end of the bulk. What the record knows of the partition's mutations and scans stays.
    pub(crate) fn without_tail(self) -> Self {
        let Tail { length, rows, gaps } = self.tail;
        Self {
            end: self.end - length,
            rows: self.rows.saturating_sub(rows),
            blocks: (self.blocks + gaps).saturating_sub(length),
            scanned: if length > 0 { self.scanned.max(self.end) } else { self.scanned },
            tail: Tail::default(),
            ..self
        }
    }
}

impl From<Watermark> for Vec<u64> {
    fn from(it: Watermark) -> Self {
        let mut list = vec![it.end, it.rows, it.blocks, it.mutation, it.is_inferred.into(), it.scanned];
        list.extend([it.tail.length, it.tail.rows, it.tail.gaps]);
        while list.len() > 2 && list.last() == Some(&0) {
            list.pop();
        }
        list
    }
}

impl TryFrom<Vec<u64>> for Watermark {
    type Error = &'static str;

    fn try_from(mut list: Vec<u64>) -> Result<Self, Self::Error> {
        list.resize(list.len().max(9), 0);
        let [end, rows, blocks, mutation, inferred, scanned, length, tail_rows, gaps] = list[..] else {
            return Err("too many numbers");
        };
        if length > end {
            return Err("a tail is longer than its partition");
        }
        let tail = Tail { length, rows: tail_rows, gaps };
        Ok(Self { end, rows, blocks, mutation, is_inferred: inferred != 0, scanned, tail })
    }
}

/// The proved part of the candidate. Whatever else it has is deleted before the next chunk.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Proved {
    pub(crate) ends: Ends,
    /// Merges never raise this number, and never lower the next.
    pub(crate) rows: u64,
    pub(crate) blocks: u64,
    pub(crate) foreign_mutation: u64,
    /// Partitions of the target whose rows no longer count.
    pub(crate) void: BTreeSet<String>,
    /// Partitions of the target whose rows count only as far as they belong to the [`Bulk`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) void_tails: BTreeSet<String>,
    /// The rebuild's own DELETE may empty parts.
    pub(crate) is_deleting: bool,
}

/// A part that is copied up to an offset. Its partition's watermark is past it already.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Sliced {
    pub(crate) partition: String,
    pub(crate) part: RowsId,
    pub(crate) offset: u64,
    /// The watermark before the first slice, and where the partitions that the slices went to ended then.
    pub(crate) before: Watermark,
    pub(crate) candidate_ends: Ends,
    /// The ledger before the first slice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ledger: Option<Ledger>,
}

impl Sliced {
    pub(crate) fn new(part: &Part, before: Watermark, ledger: Option<Ledger>) -> Self {
        Self {
            partition: part.partition.clone(),
            part: part.rows_id(),
            offset: 0,
            before,
            candidate_ends: Ends::new(),
            ledger,
        }
    }

    pub(crate) fn part_in<'a>(&self, old: &'a Parts) -> Option<&'a Part> {
        old.of(&self.partition).iter().find(|part| part.rows_id() == self.part)
    }
}

/// Y-3: a group before its first chunk of tails. The candidate has not merged since, so the later chunks can still be deleted.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Bulk {
    /// It has only the partitions of the candidate that have got rows since.
    pub(crate) candidate_ends: Ends,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ledger: Option<Ledger>,
}

/// Y-14: a group before any group began its present slices. The blocks of a candidate do not show whose slices they have.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Checkpoint {
    pub(crate) copied: BTreeMap<String, Watermark>,
    pub(crate) candidate_ends: Ends,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ledger: Option<Ledger>,
}

/// The target and the candidate at the end of the last pause.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Seal {
    pub(crate) versions: Both<Digest>,
    /// Stored rows. The target's include those that a lightweight DELETE hides.
    pub(crate) rows: Both<u64>,
    /// Of the target's partitions, in the order of their ids.
    pub(crate) gaps: Vec<u64>,
    /// Where the target ended, if the watermarks are those of a backfill's sources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) target: Option<BTreeMap<String, Watermark>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) contents: Option<Contents>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) expiring: Vec<ExpiringPart>,
}

/// A part of the sealed target that its TTL may drop before the audit.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ExpiringPart {
    pub(crate) partition: String,
    pub(crate) part: RowsId,
    /// The highest mutation of its partition, if that has one.
    pub(crate) mutation: Option<u64>,
    pub(crate) expires_seconds: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Open {
    pub(crate) server: ServerUuid,
    pub(crate) query_id: String,
    /// By that server's clock. The statement does nothing if it starts later.
    pub(crate) until_seconds: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) work: Option<ReleasedWork>,
}

/// What release 0.1.2 has stored of an open statement.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) enum ReleasedWork {
    Copy { to: BTreeMap<String, Watermark>, before: Digest },
    Wipe(Option<BTreeSet<String>>),
}
