//! Checks whether a server has the disk space for the copy, and can drop the old table later (Y-19).

use crate::admission::preflight::versions::line;
use crate::observation::rebuild::Both;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::scaled;
use crate::sql::quoting::identifier;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use std::collections::BTreeMap;

const MUTATES_PLAIN_REWRITABLE_FROM: (u32, u32) = (26, 11);
/// The copy must have written this much before its size is used to estimate how well the new table compresses.
pub(crate) const MEASURED_BYTES_MIN: u64 = 1 << 20;
/// A volume that reports this much free space is object storage, and counts as unlimited.
const ENDLESS_BYTES: u64 = 1 << 62;

/// One server's volumes and limits, and the space that the two tables take there. Sizes are bytes on disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Storage {
    pub server: String,
    pub version: String,
    pub policies: Both<String>,
    /// The volumes of the new table's storage policy, in their order.
    pub volumes: Vec<Volume>,
    /// The table is in a `Replicated` database, which would run a MOVE PARTITION on every server, and stall on one that cannot do it.
    pub shares_moves: bool,
    pub target_bytes: u64,
    /// The server's `max_table_size_to_drop`, or 0 for no limit.
    pub drop_bytes_max: u64,
    /// The server's defaults for the settings that limit a table's parts.
    pub part_limits: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Volume {
    pub name: String,
    pub free: u64,
    pub total: u64,
    /// By `move_factor`, the server moves parts to the next volume while less than this is free.
    pub kept_free: u64,
    pub used: Both<u64>,
    /// The bytes that will soon be free again: the new table's parts that are outdated, or that a TTL moves to another volume.
    pub leaving: u64,
    /// The size of the new table's freshly copied parts, which will merge when the copy next allows merges.
    pub unmerged: u64,
    /// What each partition of either table stores on this volume. This is filled only if the policy has several volumes, or one with
    /// `prefer_not_to_merge`.
    pub partitions: Both<BTreeMap<String, Stored>>,
    /// The volume has `prefer_not_to_merge`.
    pub avoids_merges: bool,
    /// One of the volume's disks has the metadata type `plain_rewritable`.
    pub is_plain_rewritable: bool,
}

/// What one partition has on one volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stored {
    pub rows: u64,
    pub bytes: u64,
    pub uncompressed_bytes: u64,
}

/// How much space the rest of the copy will probably need on one volume, including a reserve for other tables.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Forecast {
    pub volume: String,
    pub server: String,
    /// The free bytes, or `None` for object storage, which has no limit.
    pub free: Option<u64>,
    pub needed: u64,
}

impl Forecast {
    pub(crate) fn room_left(&self) -> i128 {
        i128::from(self.free.unwrap_or(u64::MAX)) - i128::from(self.needed)
    }

    pub(crate) fn warning(&self) -> Option<String> {
        let [needed, free] = in_gibibytes(self.needed, self.free.filter(|free| *free < self.needed)?);
        Some(format!(
            "the new table may not fit: it needs about {needed} on volume {} of {}, and {free} are free; the copy stops before the disk is full",
            self.volume, self.server,
        ))
    }
}

impl Storage {
    /// Fails if the new table is on a disk that cannot run mutations. After any interruption, the copy needs one to delete its
    /// unverified rows.
    pub(crate) fn check_mutations(&self) -> Result<(), Finding> {
        if line(&self.version) >= Some(MUTATES_PLAIN_REWRITABLE_FROM)
            || !self.volumes.iter().any(|it| it.is_plain_rewritable)
        {
            return Ok(());
        }
        let message = format!(
            "candidate: it is on a plain_rewritable disk of {}, where ClickHouse before 26.11 cannot run the copy's DELETE; use another disk, or upgrade",
            self.server
        );
        Err(Rule::Y2.blocks(ErrorCode::CandidateInvalid, message))
    }

    pub(crate) fn candidate_bytes(&self) -> u64 {
        self.volumes.iter().map(|it| it.used.new).sum()
    }

    /// Gives the volumes that copied rows can land on: the first, and each later one that the new table already uses, as it may through
    /// a TTL.
    pub(crate) fn volumes_in_use(&self) -> impl Iterator<Item = &Volume> {
        self.volumes.iter().enumerate().filter(|(at, it)| *at == 0 || it.used.new > 0).map(|(_, it)| it)
    }

    /// Gives the space that the copy leaves free for other tables: a tenth of the volume, but at most a fifth of the table. The cap
    /// lets a small table be rebuilt on a disk that is nearly full.
    fn reserve(&self, volume: &Volume) -> u64 {
        let reserve = (volume.total / 10).min(self.target_bytes.max(self.candidate_bytes()) / 5);
        // Stay below what `move_factor` keeps free. Otherwise the copy would wait for space that the server sees no reason to free.
        if volume.kept_free > 0 { reserve.min(volume.kept_free / 2) } else { reserve }
    }

    /// Gives the free space beyond the reserve for other tables, on the fullest volume that the copy writes to.
    pub(crate) fn spare(&self) -> u64 {
        self.volumes_in_use().map(|it| it.free.saturating_sub(self.reserve(it))).min().unwrap_or(u64::MAX)
    }

    /// Fails if writing `bytes` to the volume would use up space that is reserved for other tables. The error is only a wait if the
    /// server is about to free enough space.
    pub(crate) fn check_room(&self, what: &str, volume: &Volume, bytes: u64) -> Result<(), Finding> {
        let (Volume { name, free, .. }, server) = (volume, &self.server);
        let needed = bytes + self.reserve(volume);
        if bytes == 0 || needed <= *free {
            return Ok(());
        }
        // Do not wait for parts to leave the last of several volumes, because no TTL moves them any further.
        let is_last = self.volumes.len() > 1 && self.volumes.last() == Some(volume);
        let is_making_room = needed <= volume.kept_free || (needed <= free + volume.leaving && !is_last);
        let [needed, free] = in_gibibytes(needed, *free);
        if is_making_room {
            let message = format!(
                "waiting for room on volume {name} of {server}, which is moving or removing parts: {what} needs {needed}, and {free} are free"
            );
            return Err(Rule::Y19.waits(ErrorCode::CandidateNotConverged, message));
        }
        let message = format!(
            "candidate: {what} needs {needed} on volume {name} of {server}, with a reserve for other tables, and {free} are free; make room, and the rebuild continues"
        );
        Err(Rule::Y19.blocks(ErrorCode::CapabilityMissing, message))
    }

    /// Gives an error if the first volume has no space even for the start of the copy, and the server is not freeing any.
    pub(crate) fn objection_to_the_start(&self) -> Option<Finding> {
        self.check_room("the copy", self.volumes.first()?, 1)
            .err()
            .filter(|it| it.severity == Severity::Block)
    }

    /// Estimates the space that a new table of `final_bytes` still needs on each volume. With `keeps_tiers` it is spread over the
    /// volumes like the old table, and otherwise it goes to the first.
    pub(crate) fn forecast(&self, final_bytes: u64, keeps_tiers: bool) -> Vec<Forecast> {
        let cold = |volume: &Volume| {
            if keeps_tiers { scaled(final_bytes, volume.used.old, self.target_bytes) } else { 0 }
        };
        let hot = final_bytes.saturating_sub(self.volumes.iter().skip(1).map(cold).sum());
        let (mut all, mut passed_on) = (Vec::new(), 0);
        for (at, volume) in self.volumes.iter().enumerate() {
            let share = if at == 0 { hot } else { cold(volume) };
            let growth = (share + passed_on).saturating_sub(volume.used.new);
            let needed = if growth > 0 { growth + self.reserve(volume) } else { 0 };
            passed_on = if volume.kept_free > 0 { needed.saturating_sub(volume.free) } else { 0 };
            all.push(Forecast {
                volume: volume.name.clone(),
                server: self.server.clone(),
                free: Some(volume.free).filter(|it| *it < ENDLESS_BYTES),
                needed: needed - passed_on,
            });
        }
        all
    }

    /// Whether the copy should put rows on the same volumes as in the old table. That needs the same storage policy and TTL moves in
    /// both tables, and servers that can each move partitions on their own.
    pub(crate) fn keeps_tiers(&self, mapping: &Mapping) -> bool {
        self.policies.old == self.policies.new && mapping.old.moves == mapping.new.moves && !self.shares_moves
    }

    /// Gives the old table's partitions that have at least three quarters of their rows on this volume, on these servers together. Not
    /// all rows need be there, because late inserts land on the first volume.
    pub(crate) fn partitions_on(servers: &[&Self], volume: &str) -> Partitions {
        let mut balance: BTreeMap<&String, i128> = BTreeMap::new();
        for own in servers.iter().flat_map(|it| &it.volumes) {
            for (id, stored) in &own.partitions.old {
                *balance.entry(id).or_default() +=
                    i128::from(stored.rows) * if own.name == volume { 1 } else { -3 };
            }
        }
        balance.into_iter().filter(|(_, balance)| *balance >= 0).map(|(id, _)| id.clone()).collect()
    }

    /// Plans the MOVE PARTITIONs of the new table. `homes` has the index of the volume on which each partition belongs, and a partition
    /// moves if it has parts on an earlier one. If it does not fit on a volume that `move_factor` empties, it goes to the next.
    pub(crate) fn moves(&self, homes: BTreeMap<String, usize>) -> Result<Vec<(String, &Volume)>, Finding> {
        let (mut moves, mut planned) = (Vec::new(), vec![0; self.volumes.len()]);
        for (id, home) in homes {
            let bytes_before = |at: usize| -> u64 {
                self.volumes[..at].iter().filter_map(|it| it.partitions.new.get(&id)).map(|it| it.bytes).sum()
            };
            for (at, volume) in self.volumes.iter().enumerate().skip(home).filter(|_| bytes_before(home) > 0)
            {
                let has_room =
                    self.check_room("the move of cold rows", volume, planned[at] + bytes_before(at));
                if has_room.is_ok() || volume.kept_free == 0 {
                    has_room?;
                    planned[at] += bytes_before(at);
                    moves.push((id.clone(), volume));
                    break;
                }
            }
        }
        Ok(moves)
    }

    /// Warns if rows on the old table's later (cold) volumes will end up on the first volume, or in many small parts.
    pub(crate) fn tier_warning(&self, mapping: &Mapping, mixes_tiers: bool) -> Option<String> {
        let first = self.volumes.first().filter(|it| it.used.old < self.target_bytes)?;
        let rows = if self.shares_moves {
            "a MOVE PARTITION could stall this Replicated database, so all rows"
        } else if !self.keeps_tiers(mapping) {
            "the definition changes the storage policy or the moves, so all rows"
        } else if mixes_tiers {
            "cold rows that share a new partition with hot ones"
        } else {
            let unmerged = self.volumes.iter().find(|it| it.avoids_merges && it.used.old > 0)?;
            return Some(format!("cold rows will be in many small parts: {}", start_merges(self, unmerged)));
        };
        Some(format!("{rows} will be on volume {}, unless a TTL moves them", first.name))
    }

    pub(crate) fn drop_warning(&self) -> Option<String> {
        (1..self.target_bytes).contains(&self.drop_bytes_max).then(|| {
            format!(
                "the old table will not expire, because it is larger than max_table_size_to_drop ({} bytes on {}); raise that setting, or drop the table yourself",
                self.drop_bytes_max, self.server
            )
        })
    }
}

pub(super) fn start_merges(storage: &Storage, volume: &Volume) -> String {
    format!(
        "their volume has prefer_not_to_merge, so run SYSTEM START MERGES ON VOLUME {}.{} on every replica, and STOP once they have merged",
        identifier(&storage.policies.new),
        identifier(&volume.name)
    )
}

/// Formats the needed and the free space in GiB. Only the need is rounded up, so that a shortage never looks like a fit.
fn in_gibibytes(needed: u64, free: u64) -> [String; 2] {
    let (digits, steps): (usize, u128) = if needed < 1 << 30 { (3, 1_000) } else { (1, 10) };
    let both = [(u128::from(needed) * steps).div_ceil(1 << 30), (u128::from(free) * steps) >> 30];
    both.map(|it| format!("{}.{:0digits$} GiB", it / steps, it % steps))
}

/// Adds 20% to an estimated size, because the next rows may compress worse.
pub(crate) fn with_margin(bytes: u64) -> u64 {
    bytes + bytes / 5
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-19
    #[test]
    fn a_partition_leaves_every_earlier_volume_and_passes_a_full_one_that_drains() {
        let volume = |name: &str, free, kept_free, ids: &[&str]| {
            let new =
                ids.iter().map(|id| ((*id).to_owned(), Stored { bytes: 10, ..Stored::default() })).collect();
            Volume {
                name: name.into(),
                free,
                kept_free,
                partitions: Both { old: BTreeMap::new(), new },
                ..Volume::default()
            }
        };
        let volumes = vec![
            volume("hot", 0, 5, &["a", "b"]),
            volume("warm", 15, 5, &["c", "d"]),
            volume("cold", 20, 0, &[]),
        ];
        let mut storage = Storage { volumes, ..Storage::default() };
        let homes =
            BTreeMap::from([("a", 1), ("b", 1), ("c", 1), ("d", 2)].map(|(id, at)| (id.to_owned(), at)));
        let moves =
            storage.moves(homes.clone()).unwrap().into_iter().map(|(id, to)| format!("{id} {}", to.name));
        assert_eq!(Vec::from_iter(moves), ["a warm", "b cold", "d cold"]);
        storage.volumes[2].free = 19;
        assert!(storage.moves(homes).unwrap_err().message.contains("volume cold"));
    }

    // proves: Y-19
    #[test]
    fn the_reserve_blocks_unless_the_server_is_making_room() {
        let hot = Volume { name: "hot".into(), free: 110 << 30, total: 1_000 << 30, ..Volume::default() };
        for (volume, table_bytes, verdict) in [
            (hot.clone(), 5_000 << 30, Some(Severity::Block)),
            (hot.clone(), 50 << 30, None),
            (Volume { kept_free: 100 << 30, ..hot.clone() }, 5_000 << 30, None),
            (Volume { kept_free: 300 << 30, ..hot.clone() }, 5_000 << 30, Some(Severity::Wait)),
            (Volume { leaving: 10 << 30, ..hot.clone() }, 5_000 << 30, Some(Severity::Wait)),
        ] {
            let storage = Storage { target_bytes: table_bytes, ..Storage::default() };
            let why = storage.check_room("the copy", &volume, 20 << 30).err();
            assert_eq!(why.as_ref().map(|it| it.severity), verdict, "{volume:?}");
            assert!(
                why.is_none_or(|it| it.message.contains("120.0 GiB") && it.message.contains("110.0 GiB"))
            );
        }
    }
}
