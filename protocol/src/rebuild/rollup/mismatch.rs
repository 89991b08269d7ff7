//! How the keys of a rollup differ from what its views give, and when that is certain although clients insert (Z-4).

use crate::types::risk::Risk;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::FromRepr, serde::Serialize)]
#[repr(u8)]
pub enum Mismatch {
    /// The views give nothing for the key.
    OnlyStored = 1,
    /// The views give a lower total than the stored one.
    Lower,
    /// They give a higher total, or another value.
    Different,
    /// The rollup lacks the key.
    OnlyComputed,
    /// Only values differ that depend on the order of the inserts.
    Unordered,
    /// The key differs, and a TTL has deleted some of its source rows.
    Expired,
}

impl Mismatch {
    /// The risk with which a publication may replace such a key.
    pub fn risk(self) -> Risk {
        match self {
            Self::OnlyStored | Self::Lower | Self::Expired => Risk::LostHistory,
            Self::Different | Self::OnlyComputed | Self::Unordered => Risk::RecomputedValues,
        }
    }
}

/// The keys of one partition that differ in one way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatches {
    pub partition: String,
    pub kind: Mismatch,
    pub keys: u64,
    /// Those with the lowest hashes, so that two reads take the same ones.
    pub samples: Vec<Sample>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Sample {
    pub key_hash: u64,
    /// A hash of what is stored and of what is computed.
    pub values_hash: u64,
    /// It is empty unless the query asks for it.
    pub key: String,
}

/// Divides the result of a second read into what is certain and what is not. A running insert reaches the source and the rollup at
/// different moments, so a difference is certain only if both reads show the same values for a key.
pub fn confirmed(first: &[Mismatches], second: Vec<Mismatches>) -> (Vec<Mismatches>, Vec<Mismatches>) {
    let seen = BTreeSet::from_iter(first.iter().flat_map(|earlier| &earlier.samples));
    let (mut certain, mut unsure) = (Vec::new(), Vec::new());
    for mut group in second {
        let changed = Vec::from_iter(group.samples.extract_if(.., |sample| !seen.contains(sample)));
        if group.samples.is_empty() {
            unsure.push(Mismatches { samples: changed, ..group });
        } else {
            group.keys -= changed.len() as u64;
            certain.push(group);
        }
    }
    (united(certain), united(unsure))
}

/// Leaves out the keys that an earlier read has found equal, because only a running insert can make those differ now. Keys are told
/// apart only if the samples have all that differ in a partition.
pub(crate) fn still_differing(earlier: &[Mismatches], mut now: Vec<Mismatches>) -> Vec<Mismatches> {
    let is_whole = |group: &Mismatches| group.keys == group.samples.len() as u64;
    now.retain_mut(|group| {
        let before = Vec::from_iter(earlier.iter().filter(|other| other.partition == group.partition));
        if is_whole(group) && before.iter().all(|other| is_whole(other)) {
            let hashes = BTreeSet::from_iter(
                before.iter().flat_map(|other| &other.samples).map(|sample| sample.key_hash),
            );
            group.samples.retain(|sample| hashes.contains(&sample.key_hash));
            group.keys = group.samples.len() as u64;
        }
        !before.is_empty() && group.keys > 0
    });
    now
}

/// Each shard and each slice has groups of its own.
fn united(mut groups: Vec<Mismatches>) -> Vec<Mismatches> {
    groups.sort_by_key(|group| (group.partition.clone(), group.kind));
    groups.dedup_by(|next, group| {
        let is_same = (&next.partition, next.kind) == (&group.partition, group.kind);
        if is_same {
            group.keys += next.keys;
            group.samples.append(&mut next.samples);
        }
        is_same
    });
    groups
}
