//! Tells the survey and the copy on which volumes rows are stored (Y-19).

use super::pair::Pair;
use super::port::{Queries, Rows};
use super::reader::Reader;
use crate::observation::rebuild::Both;
use crate::rebuild::changes::Partitions;
use crate::rebuild::space::storage::Storage;
use crate::types::identity::ServerUuid;
use crate::types::server_error::QueryError;
use std::collections::BTreeMap;

/// What becomes of some partitions of the target.
#[derive(Debug, Clone, Default)]
pub(super) struct Successors {
    /// These partitions of the candidate get no other rows.
    pub(super) partitions: Partitions,
    /// Some of the rows share their new partition with others.
    pub(super) are_mixed: bool,
}

impl Successors {
    /// If the partition key changes, it reads that key in one of `step` granules of the target.
    pub(super) async fn of(
        reader: &Reader<'_, impl Rows>,
        old: &Partitions,
        step: u64,
    ) -> Result<Self, QueryError> {
        if old.is_empty() || reader.method.keeps_partitions() {
            return Ok(Self { partitions: old.clone(), are_mixed: false });
        }
        let found = reader.ask().successors(old, step).await?;
        Ok(Self {
            are_mixed: found.iter().any(|it| it.is_mixed),
            partitions: found.into_iter().filter(|it| !it.is_mixed).map(|it| it.partition).collect(),
        })
    }
}

/// The sizes of both tables on one replica of each group.
pub(super) fn disk_bytes(servers: &BTreeMap<ServerUuid, Storage>, pairs: &[Pair<'_>]) -> Both<u64> {
    let of = |pairs: Vec<Pair<'_>>, bytes: fn(&Storage) -> u64| {
        pairs.iter().filter_map(|it| servers.get(&it.server.uuid)).map(bytes).sum()
    };
    Both {
        old: of(Pair::first_of_groups(pairs), |it| it.target_bytes),
        new: of(Pair::first_of_candidates(pairs), Storage::candidate_bytes),
    }
}

/// The disks of every server, and when they were read by the monotonic clock.
#[derive(Debug, Clone)]
pub(super) struct Disks {
    pub(super) servers: BTreeMap<ServerUuid, Storage>,
    pub(super) read_ms: u64,
}
