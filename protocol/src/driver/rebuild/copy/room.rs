//! Tracks the free disk space on every replica, so that no statement of the copy uses the reserve that each volume keeps for
//! other tables (Y-19).

use crate::driver::rebuild::pair::{Pair, sync};
use crate::driver::rebuild::port::Statements;
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::tiers::{Disks, disk_bytes};
use crate::rebuild::chunks::chunk::scaled;
use crate::rebuild::space::crowding;
use crate::rebuild::space::storage::{MEASURED_BYTES_MIN, Storage, Volume, with_margin};
use crate::record::rebuild::Stage;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

/// The disks are read again after this time, or sooner if the copy may have taken an eighth of their room.
const VALID_MS: u64 = 10_000;
/// How long the copy waits for a server to free disk space by itself, before it reports the rebuild as blocked.
const PATIENCE_MS: u64 = 900_000;
/// Chunks shrink when disk space is short, but not below this size.
const CHUNK_BYTES_MIN: u64 = 1 << 20;

#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Room {
    pub(super) servers: BTreeMap<ServerUuid, Storage>,
    /// What the last survey has read. It stands for the first read, if it is recent.
    pub(in crate::driver::rebuild) surveyed: Option<Disks>,
    /// When the disk figures in `servers` were read, by the monotonic clock. `None` if they have to be read again.
    read_ms: Option<u64>,
    /// The most bytes that the copy can have written to one server since the disks were last read.
    taken: u64,
    /// The compression ratio, as bytes on disk for every 1,000 uncompressed bytes that are copied.
    per_mille: u64,
    /// Since when the copy has been waiting for disk space. `None` if the last check found enough.
    short_since_ms: Option<u64>,
}

impl Room {
    /// Reads the free space of all servers, unless the last figures are recent and little has been written since.
    pub(super) async fn update(
        &mut self,
        run: &mut Run<'_, impl Statements>,
        pairs: &[Pair<'_>],
    ) -> Result<(), Finding> {
        let is_recent = self
            .read_ms
            .is_some_and(|at_ms| run.now_ms() < at_ms + VALID_MS || run.record.stage == Stage::Paused);
        if is_recent && self.taken <= self.spare() / 8 {
            return Ok(());
        }
        if self.taken > 0 {
            sync(run.port, pairs.iter().map(Pair::candidate).collect()).await?;
        }
        let is_first = self.servers.is_empty();
        let disks = match self.surveyed.take().filter(|it| is_first && run.now_ms() < it.read_ms + VALID_MS) {
            Some(surveyed) => surveyed,
            None => Disks { servers: run.port.storage(&run.record.names).await?, read_ms: run.now_ms() },
        };
        (self.servers, self.read_ms, self.taken) = (disks.servers, Some(disks.read_ms), 0);
        let on_disk = disk_bytes(&self.servers, pairs);
        let copied = run.view.bytes.saturating_sub(run.view.bytes_left);
        self.per_mille = if copied >= MEASURED_BYTES_MIN && !run.record.is_filtered {
            scaled(on_disk.new, 1_000, copied)
        } else {
            scaled(on_disk.old, 1_000, run.view.bytes.max(MEASURED_BYTES_MIN))
        };
        run.view.disk_bytes = Some(on_disk);
        Ok(())
    }

    pub(super) fn outdate(&mut self) {
        self.read_ms = None;
    }

    /// The free bytes that the copy may still use, on the fullest volume that new rows can be written to.
    /// The volume's reserve is excluded.
    pub(super) fn spare(&self) -> u64 {
        self.servers.values().map(Storage::spare).min().unwrap_or(u64::MAX).saturating_sub(self.taken)
    }

    /// The largest chunk that takes at most half of the usable disk space, even if its rows do not compress.
    pub(super) fn chunk_bytes(&self) -> u64 {
        scaled(self.spare() / 2, 1_000, self.per_mille.max(1_000)).max(CHUNK_BYTES_MIN)
    }

    /// Accounts for the disk space that a copy of this many uncompressed bytes will take.
    /// Fails if a replica does not have that space.
    pub(super) fn take(&mut self, bytes: u64) -> Result<(), Finding> {
        let needed = with_margin(scaled(bytes, self.per_mille, 1_000)).max(1);
        self.check("the copy", |_| needed)?;
        self.taken += needed.max(bytes);
        Ok(())
    }

    /// Fails unless each volume that the candidate uses has room for the bytes that `need` returns for it. `what` names the work
    /// in the message.
    pub(super) fn check(&mut self, what: &str, need: impl Fn(&Volume) -> u64) -> Result<(), Finding> {
        let checked = self.servers.values().try_for_each(|storage| {
            let mut needy = storage.volumes_in_use().filter(|it| need(it) > 0);
            needy.try_for_each(|volume| storage.check_room(what, volume, need(volume) + self.taken))
        });
        let Err(why) = checked else {
            self.short_since_ms = None;
            return Ok(());
        };
        let read_ms = self.read_ms.take();
        self.short_since_ms = self.short_since_ms.or(read_ms);
        if read_ms > self.short_since_ms.map(|it| it + PATIENCE_MS) {
            return Err(Finding { severity: Severity::Block, ..why }
                .remedied("Make room on that volume or on the next, and the rebuild continues."));
        }
        Err(why)
    }

    /// Fails if the candidate has too many parts on any of these servers, so that ClickHouse would soon delay or refuse inserts
    /// into it.
    pub(in crate::driver::rebuild) fn check_parts(
        &self,
        pairs: &[Pair<'_>],
        stage: Stage,
    ) -> Result<(), Finding> {
        let mut each =
            pairs.iter().filter_map(|it| Some((self.servers.get(&it.server.uuid)?, it.tables.new)));
        each.try_for_each(|(storage, candidate)| crowding::check(storage, candidate, stage))
    }
}
