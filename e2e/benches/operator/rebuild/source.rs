//! The loaded table, whose parts the measured tables share.

use std::ops::Range;
use std::time::Instant;

use futures::{StreamExt, TryStreamExt, stream};
use publication_e2e::{Environment, Result};

use super::long;
use super::shape::{OLD_KEY, PARTITION_SECONDS, Shape};
use crate::bed::DATABASE;

pub const SOURCE: &str = "source";
/// The rows' times run from 2026-01-01 until shortly before the writers' clock.
const TIMES: Range<u64> = 1_767_225_600..1_773_925_600;
const FEBRUARY_AND_MARCH: [u64; 2] = [1_769_904_000, 1_772_323_200];
const INSERTS_AT_ONCE: usize = 3;

/// A table with the old key that merges the writers' parts, but not the loaded ones.
pub async fn create(env: &Environment, shape: Shape, table: &str) -> Result<()> {
    shape.create(env, table, OLD_KEY).await?;
    let limit = "max_bytes_to_merge_at_max_space_in_pool = 2000000";
    env.cluster.sql_everywhere(&format!("ALTER TABLE {DATABASE}.{table} MODIFY SETTING {limit}")).await
}

/// Loads the first shard. An INSERT into a merging engine gives its parts level 1, so they count as merged without OPTIMIZE.
pub async fn load(env: &Environment, shape: Shape, rows: u64) -> Result<()> {
    let begun = Instant::now();
    create(env, shape, SOURCE).await?;
    let mut borders = vec![TIMES.start];
    if shape == Shape::Partitioned {
        let first = TIMES.start.next_multiple_of(PARTITION_SECONDS);
        borders.extend((first..TIMES.end).step_by(PARTITION_SECONDS as usize));
    } else {
        borders.extend(FEBRUARY_AND_MARCH);
    }
    borders.push(TIMES.end);
    let inserts: Vec<_> =
        borders.windows(2).map(|it| load_partition(env, shape, rows, it[0]..it[1])).collect();
    stream::iter(inserts).buffer_unordered(INSERTS_AT_ONCE).try_collect::<()>().await?;
    let size = format!(
        "SELECT formatReadableDecimalSize(sum(data_uncompressed_bytes)) FROM system.parts WHERE table = '{SOURCE}' AND active"
    );
    println!(
        "  loaded {rows} rows of {shape:?}, {}, in {:.0?}",
        long(env, &size).await?.trim(),
        begun.elapsed()
    );
    Ok(())
}

/// The rows come in key order, so the server neither sorts nor splits a block.
async fn load_partition(
    env: &Environment,
    shape: Shape,
    rows: u64,
    Range { start, end }: Range<u64>,
) -> Result<()> {
    let id_at = |time: u64| rows * (time - TIMES.start) / (TIMES.end - TIMES.start);
    let (first, count, seconds) = (id_at(start), id_at(end) - id_at(start), end - start);
    let block_rows = if shape.is_wide() { 500_000 } else { 40_000_000 };
    let insert = format!(
        "INSERT INTO {DATABASE}.{SOURCE} (id, user_id, at) SETTINGS max_threads = 1, insert_deduplicate = 0, \
         min_insert_block_size_rows = {block_rows}, min_insert_block_size_bytes = 1000000000 \
         SELECT number, intHash32(number) % 100000, toDateTime({start} + number * 7919 % {seconds}) FROM numbers({first}, {count})"
    );
    long(env, &insert).await.map(drop)
}

/// Gives this table hard links to the loaded parts, if there are any.
pub async fn attach_to(env: &Environment, table: &str) -> Result<()> {
    let partitions = format!(
        "SELECT DISTINCT partition_id FROM system.parts WHERE database = '{DATABASE}' AND table = '{SOURCE}' AND active"
    );
    for id in long(env, &partitions).await?.lines() {
        long(env, &format!("ALTER TABLE {table} ATTACH PARTITION ID '{id}' FROM {DATABASE}.{SOURCE}"))
            .await?;
    }
    Ok(())
}
