//! Y-2: whether a server has room for the copy, and can drop the old table later.

use crate::admission::preflight::versions::line;
use crate::observation::rebuild::Both;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

const MUTATES_PLAIN_REWRITABLE_FROM: (u32, u32) = (26, 11);

/// Of one server. Bytes are those on disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Storage {
    pub server: String,
    pub version: String,
    /// Of the candidate's storage policy, in their order.
    pub volumes: Vec<Volume>,
    pub target_bytes: u64,
    /// `max_table_size_to_drop`, or 0.
    pub drop_bytes_max: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Volume {
    pub name: String,
    pub free: u64,
    pub used: Both<u64>,
    /// One of its disks has the metadata type `plain_rewritable`.
    pub is_plain_rewritable: bool,
}

impl Storage {
    /// After any interruption, the copy deletes its unproved rows with a mutation.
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

    /// Each volume needs room for what the target has on it, and the first also for what the target has on other disks.
    pub(crate) fn check_room(&self) -> Result<(), Finding> {
        let mut elsewhere = self.target_bytes.saturating_sub(self.volumes.iter().map(|it| it.used.old).sum());
        let uncopied =
            with_margin(self.target_bytes).saturating_sub(self.volumes.iter().map(|it| it.used.new).sum());
        for Volume { name, free, used, .. } in &self.volumes {
            let share = with_margin(used.old + std::mem::take(&mut elsewhere));
            let needed = share.saturating_sub(used.new).min(uncopied);
            if needed > *free {
                let message = format!(
                    "candidate: the copy needs about {needed} more bytes on volume {name} of {}, and {free} are free; add disk space",
                    self.server
                );
                return Err(Rule::Y2.blocks(ErrorCode::CapabilityMissing, message));
            }
        }
        Ok(())
    }

    /// The size of a backfill's result is unknown, so the margin follows the candidate as it grows.
    pub(crate) fn allow_for_growth(&mut self) {
        self.target_bytes = self.target_bytes.max(self.volumes.iter().map(|it| it.used.new).sum());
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

/// Another order may compress worse, and merges need room.
fn with_margin(bytes: u64) -> u64 {
    bytes + bytes / 5
}
