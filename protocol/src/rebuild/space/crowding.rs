//! Checks whether the new table has so many parts that it would delay or refuse inserts (Y-19), and whether
//! replicas fetch new parts at once (Y-2).

use super::storage::{Storage, start_merges};
use crate::observation::rebuild::Table;
use crate::rebuild::chunks::chunk::{Size, scaled};
use crate::record::rebuild::Stage;
use crate::sql::marks::settings;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// The settings of a table that limit its parts.
pub const PART_LIMITS: [&str; 5] = [DELAY, THROW, LARGE_PART, TOTAL, FETCHED_LEVEL];
const DELAY: &str = "parts_to_delay_insert";
const THROW: &str = "parts_to_throw_insert";
const LARGE_PART: &str = "max_avg_part_size_for_too_many_parts";
const TOTAL: &str = "max_parts_in_total";
const FETCHED_LEVEL: &str = "replicated_fetches_min_part_level";
/// The copy writes parts of up to this size.
const NEW_PART: Size = Size { rows: 1 << 20, bytes: 128 << 20 };

/// Gives the table's own value of a part limit, or else the server's default. The value 0 turns a limit off.
fn limit(storage: &Storage, table: &Table, name: &str) -> u64 {
    let own = settings(&table.engine_full).get(name).and_then(|it| it.trim_matches('\'').parse().ok());
    own.or(storage.part_limits.get(name).copied()).filter(|it| *it > 0).unwrap_or(u64::MAX)
}

fn limit_of_a_partition(storage: &Storage, table: &Table) -> u64 {
    limit(storage, table, DELAY).min(limit(storage, table, THROW))
}

/// From 26.4, a replica can put off fetching unmerged parts, by default for five minutes and at most for ever. The copy holds the
/// merges, and waits for every replica before each chunk and in the pause.
pub(crate) fn check_fetches(storage: &Storage, table: &Table) -> Result<(), Finding> {
    let level = limit(storage, table, FETCHED_LEVEL);
    if level == u64::MAX {
        return Ok(());
    }
    let message = format!(
        "{} has {FETCHED_LEVEL} = {level} on {}, so that replica would not fetch new parts in time; \
         set it to 0 until the switch, for both tables or in the server's merge_tree settings",
        table.name.table, storage.server
    );
    Err(Rule::Y2.blocks(ErrorCode::CapabilityMissing, message))
}

/// Fails if the new table has nearly as many parts as its limits allow. While inserts are paused, it fails only at the limit itself.
/// The copy's INSERTs ignore the limit per partition, so that limit counts only once the copy has caught up.
pub(crate) fn check(storage: &Storage, candidate: &Table, stage: Stage) -> Result<(), Finding> {
    let all = &candidate.parts.list;
    let (all_bytes, large_bytes) = (Size::of(all.iter()).bytes, limit(storage, candidate, LARGE_PART));
    let partitions = all.chunk_by(|one, next| one.partition == next.partition);
    // ClickHouse does not limit the parts of a partition whose average part exceeds `max_avg_part_size_for_too_many_parts`.
    let limited = partitions.clone().filter(|parts| {
        let on_disk = scaled(Size::of(parts.iter()).bytes, storage.candidate_bytes(), all_bytes);
        stage != Stage::Copying && on_disk / (parts.len() as u64) < large_bytes
    });
    for (place, parts, fewest, most) in [
        (
            "a partition",
            limited.map(<[_]>::len).max().unwrap_or(0),
            1,
            limit_of_a_partition(storage, candidate),
        ),
        ("all", all.len(), partitions.count(), limit(storage, candidate, TOTAL)),
    ] {
        if parts as u64 >= most || (parts > fewest && parts as u64 >= nearly(most) && stage != Stage::Paused)
        {
            let unmerged = storage.volumes.iter().find(|it| it.avoids_merges && it.used.new > 0);
            let remedy = unmerged
                .map_or("let them merge, or raise that limit on both tables".to_owned(), |it| {
                    start_merges(storage, it)
                });
            let message = format!(
                "candidate: it has {parts} parts in {place} on {}, and delays or refuses inserts from {most} on; {remedy}",
                storage.server
            );
            return Err(Rule::Y19.blocks(ErrorCode::CandidateNotConverged, message));
        }
    }
    Ok(())
}

/// Gives 80% of a part limit. The rest is room for the parts that are copied while inserts are paused, and for the first inserts after
/// the switch.
fn nearly(limit: u64) -> u64 {
    scaled(limit, 4, 5)
}

/// Fails if the copy would leave too many parts on a volume with `prefer_not_to_merge`. `per_mille` is the number of rows in a new
/// partition for each 1,000 in an old one.
pub(crate) fn foresee(
    storage: &Storage,
    candidate: &Table,
    max_chunk_rows: Option<u64>,
    per_mille: u64,
) -> Result<(), Finding> {
    let part_rows = NEW_PART.rows.min(max_chunk_rows.unwrap_or(u64::MAX));
    for volume in storage.volumes.iter().filter(|it| it.avoids_merges) {
        let each = volume
            .partitions
            .old
            .values()
            .map(|it| it.rows.div_ceil(part_rows).max(it.uncompressed_bytes / NEW_PART.bytes));
        for (place, parts, most) in [
            (
                "a partition",
                scaled(each.clone().max().unwrap_or(0), per_mille, 1_000),
                limit_of_a_partition(storage, candidate),
            ),
            ("it", each.sum(), limit(storage, candidate, TOTAL)),
        ] {
            if parts > 1 && parts >= nearly(most) {
                let message = format!(
                    "candidate: {place} would get about {parts} parts, and inserts suffer from {most} on; {}",
                    start_merges(storage, volume)
                );
                return Err(Rule::Y19.blocks(ErrorCode::CapabilityMissing, message));
            }
        }
    }
    Ok(())
}
