//! Tells the user how many partitions the new table will have, and whether it will fit. It refuses only more partitions than an undo
//! could copy (Y-19).

use super::partitions_max;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Losses, Queries, Rows};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::driver::rebuild::tiers::Successors;
use crate::driver::rebuild::view::View;
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::scaled;
use crate::rebuild::method::Method;
use crate::rebuild::space::storage::{Forecast, MEASURED_BYTES_MIN, Storage};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::server_error::QueryError;
use std::collections::BTreeMap;

/// A sample of the target has about this many rows.
const SAMPLE_ROWS: u64 = 16 << 20;
/// More partitions than these slow down inserts, queries and the start of a server.
const MANY_PARTITIONS: u64 = 1_000;
const CHECK_THE_KEY: &str = "check that PARTITION BY lacks no function such as toYYYYMM";

/// What a sample of the largest shard shows. One process takes it once.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sample {
    partitions: Both<u64>,
    /// The length of a new partition's id, if the partition key changes.
    id_bytes: u64,
    /// So many of a thousand rows match the filter.
    kept_per_mille: u64,
    /// Some cold rows share their new partition with hot ones.
    mixes_tiers: bool,
    pub(super) losses: Losses,
}

impl Sample {
    pub(super) async fn take(
        port: &impl Rows,
        request: &Request,
        method: &Method,
        Pair { server, tables }: &Pair<'_>,
        storage: Option<&Storage>,
    ) -> Result<Self, QueryError> {
        let (reader, old) = (Reader { port, method, server }, tables.old.parts.partitions().len() as u64);
        let step = tables.old.parts.rows().div_ceil(request.threshold(SAMPLE_ROWS)).max(1);
        let mut sample = Self {
            partitions: Both { old, new: old },
            id_bytes: 0,
            kept_per_mille: 1_000,
            mixes_tiers: false,
            losses: Losses::sample(&reader, step).await?,
        };
        if !method.keeps_partitions() || method.filter.is_some() {
            let found = reader.ask().outlook(step).await?;
            (sample.partitions.new, sample.kept_per_mille) = (found.partitions, found.kept_per_mille);
            sample.id_bytes = found.id_bytes;
        }
        let Some(storage) = storage else { return Ok(sample) };
        for volume in storage.volumes.iter().skip(1) {
            let cold = Storage::partitions_on(&[storage], &volume.name);
            sample.mixes_tiers |= cold.len() < volume.partitions.old.len()
                || Successors::of(&reader, &cold, step).await?.are_mixed;
        }
        Ok(sample)
    }

    /// How many rows a new partition has for a thousand in an old one.
    pub(super) fn partition_per_mille(self) -> u64 {
        scaled(self.kept_per_mille, self.partitions.old, self.partitions.new)
    }

    fn warning(self) -> Option<String> {
        let Both { old, new } = self.partitions;
        (new > MANY_PARTITIONS && new >= 10 * old).then(|| format!(
            "the new table will have about {new} partitions in place of {old}, which is enough to slow down inserts and queries; {CHECK_THE_KEY}"
        ))
    }
}

/// Fails if no later rebuild could follow the new table's partitions. The sample can miss some, so those that are copied count too.
pub(super) fn check_undo(
    request: &Request,
    method: &Method,
    sample: Option<Sample>,
    copiers: &[Pair<'_>],
) -> Result<(), Finding> {
    if request.accepted.contains(&Risk::ManyPartitions) || method.runs_views() || method.keeps_partitions() {
        return Ok(());
    }
    let (sampled, id_bytes) = sample.map_or((0, 0), |sample| (sample.partitions.new, sample.id_bytes));
    let copied =
        Vec::from_iter(copiers.iter().flat_map(|pair| pair.tables.new.parts.partitions().into_keys()));
    let partitions = copied.len().max(sampled as usize * copiers.len());
    let limit = partitions_max(copied.iter().map(|id| id.len()).fold(id_bytes as usize, usize::max));
    if partitions <= limit {
        return Ok(());
    }
    let message = format!(
        "candidate: it will have about {partitions} partitions over all shards, and --undo or another rebuild can copy only {limit}; {CHECK_THE_KEY}, or add ManyPartitions to spec.accept"
    );
    Err(Rule::Y19.blocks(ErrorCode::UnsupportedTopology, message).unless_accepted(Risk::ManyPartitions))
}

/// Gives the view its partitions and volumes, and the warnings about them.
pub(super) fn show(
    view: &mut View,
    method: &Method,
    sample: Option<Sample>,
    servers: &BTreeMap<ServerUuid, Storage>,
) {
    // A backfill may add any number of partitions.
    view.partitions = sample.filter(|_| !method.runs_views()).map(|it| it.partitions);
    view.warnings.extend(sample.and_then(Sample::warning));
    let mixes_tiers = sample.is_none_or(|it| it.mixes_tiers);
    view.warnings.extend(servers.values().find_map(|it| it.tier_warning(&method.mapping, mixes_tiers)));

    let copied = view.bytes.saturating_sub(view.bytes_left);
    let mut tightest: Vec<Forecast> = Vec::new();
    for storage in servers.values() {
        let final_bytes =
            if storage.candidate_bytes() > 0 && copied >= MEASURED_BYTES_MIN && method.filter.is_none() {
                scaled(storage.candidate_bytes(), view.bytes, copied)
            } else {
                scaled(storage.target_bytes, sample.map_or(1_000, |it| it.kept_per_mille), 1_000)
            };
        for own in storage.forecast(final_bytes, storage.keeps_tiers(&method.mapping)) {
            match tightest.iter_mut().find(|it| it.volume == own.volume) {
                Some(other) if own.room_left() < other.room_left() => *other = own,
                Some(_) => {}
                None => tightest.push(own),
            }
        }
    }
    view.warnings.extend(tightest.iter().filter_map(Forecast::warning));
    view.volumes = tightest;
}
