//! The read that shows whether a table still has the parts that it had at some time (C-15).

use super::{Inner, literal};
use publication_protocol::sql::parse::TableName;

/// The fields of a `Remains`. A replicated table numbers the blocks of each partition from 0, and a plain one all its blocks from 1.
/// A merge keeps the lowest number of its parts, and a restore gives new numbers. A restored part has the time 0 until its server restarts.
pub(crate) fn remains(TableName { database, table }: &TableName, then_seconds: i64) -> Inner {
    let (database, table) = (literal(database), literal(table));
    Inner::new(format!(
        "SELECT if(r.path = '', toString(serverUUID()), r.path) AS copy, p.total AS row_count, toBool(p.any_older) AS has_older_part, \
         toBool(if(r.path = '', p.lowest > 1 AND NOT p.any_older, p.any_gap)) AS has_gap, toBool(t.expires OR p.any_mutated) AS may_lose_parts \
         FROM (SELECT sum(stored) AS total, min(first_block) AS lowest, max(older) AS any_older, max(mutated) AS any_mutated, \
         max(first_block > 0 AND NOT older) AS any_gap FROM (SELECT sum(rows) AS stored, min(min_block_number) AS first_block, \
         max(toInt64(modification_time) BETWEEN 1 AND {then_seconds}) AS older, max(data_version > min_block_number) AS mutated FROM system.parts \
         WHERE database = {database} AND table = {table} AND active AND rows > 0 AND NOT startsWith(partition_id, 'patch-') GROUP BY partition_id)) AS p \
         CROSS JOIN (SELECT max(position(engine_full, ' TTL ') > 0) AS expires FROM system.tables WHERE database = {database} AND name = {table}) AS t \
         CROSS JOIN (SELECT max(zookeeper_path) AS path FROM system.replicas WHERE database = {database} AND table = {table}) AS r"
    ))
}
