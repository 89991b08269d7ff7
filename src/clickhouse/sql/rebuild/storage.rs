//! Builds the SQL that reads disks and volumes, and that shows which partitions and rows the candidate will have (Y-19).

use super::blocks::{KEEPS_OFFSETS, WITH_DELETED_ROWS};
use super::expiry::has_expired;
use super::filter::{is_copied, matches, prewhere};
use super::pieces::among;
use super::ranges::in_partitions;
use crate::clickhouse::sql::{Inner, Sql, literal, literals, table};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::space::crowding::PART_LIMITS;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::Names;
use std::collections::BTreeSet;

/// A partition with fewer parts than these may never merge.
const PARTS_THAT_MERGE: u32 = 8;
const GRANULE_ROWS: u32 = 8_192;
const DROP_LIMIT: &str = "name = 'max_table_size_to_drop'";

fn both(names: &Names, column: &str) -> String {
    format!(
        "database = {} AND {column} IN ({})",
        literal(&names.database),
        literals([names.target.as_str(), &names.candidate])
    )
}

/// What both tables have on each disk, the disks, the tables' policies, all volumes, the profile's and the server's limit on a DROP, and
/// those on parts.
pub(in crate::clickhouse) fn reads(names: &Names) -> [Inner; 7] {
    [
        format!(
            "SELECT table, disk_name, sum(stored), sum(leaving), sumIf(unmerged, parts >= {PARTS_THAT_MERGE}) FROM \
             (SELECT table, disk_name, countIf(active) AS parts, sumIf(bytes_on_disk, active) AS stored, \
             sumIf(bytes_on_disk, active AND level = 0) AS unmerged, \
             sumIf(bytes_on_disk, NOT active OR (notEmpty(move_ttl_info.max) AND arrayMin(move_ttl_info.max) <= now())) AS leaving \
             FROM system.parts WHERE {} GROUP BY table, disk_name, partition_id) GROUP BY table, disk_name",
            both(names, "table")
        ),
        "SELECT name, unreserved_space, total_space, toString(metadata_type) FROM system.disks".to_owned(),
        format!("SELECT name, storage_policy FROM system.tables WHERE {}", both(names, "name")),
        "SELECT policy_name, volume_priority, volume_name, disks, toUInt64(move_factor * 1000), toBool(prefer_not_to_merge) FROM system.storage_policies".to_owned(),
        format!("SELECT toUInt64OrZero(value) FROM system.settings WHERE {DROP_LIMIT} AND changed"),
        format!("SELECT toUInt64OrZero(value) FROM system.server_settings WHERE {DROP_LIMIT}"),
        format!("SELECT name, toUInt64OrZero(value) FROM system.merge_tree_settings WHERE name IN ({})", literals(PART_LIMITS)),
    ]
    .map(Inner::new)
}

/// What each partition of both tables has on each disk.
pub(in crate::clickhouse) fn partitions(names: &Names) -> Inner {
    Inner::new(format!(
        "SELECT table, disk_name, partition_id, sum(rows), sum(bytes_on_disk), sum(data_uncompressed_bytes) FROM system.parts \
         WHERE {} AND active AND rows > 0 GROUP BY table, disk_name, partition_id",
        both(names, "table")
    ))
}

/// A row if a MOVE PARTITION would go through the log of a `Replicated` database to other servers. That is so if the database has
/// several shards, or if the table is not replicated.
pub(in crate::clickhouse) fn shared_moves(names: &Names) -> Inner {
    let database = literal(&names.database);
    Inner::new(format!(
        "SELECT cluster FROM system.clusters WHERE cluster = {database} \
         AND cluster IN (SELECT name FROM system.databases WHERE engine = 'Replicated') \
         AND (shard_num > 1 OR replica_num > 1 AND cluster NOT IN (SELECT database FROM system.replicas WHERE {}))",
        both(names, "table")
    ))
}

pub(in crate::clickhouse) fn move_partition(name: &TableName, partition: &str, volume: &str) -> Sql {
    Sql(format!(
        "ALTER TABLE {} MOVE PARTITION ID {} TO VOLUME {}",
        table(name),
        literal(partition),
        literal(volume)
    ))
}

/// Gives the fields of an `Outlook`.
pub(in crate::clickhouse) fn outlook(method: &Method, step: u64) -> Sql {
    let elements = method.new_partition_key();
    let id = match Vec::from_iter(elements.iter().map(|element| format!("max({element})"))).join(", ") {
        last if last.is_empty() => "'all'".to_owned(),
        last => format!("ifNull(partitionId({last}), '')"),
    };
    let key = [elements, vec!["0".to_owned()]].concat().join(", ");
    Sql(format!(
        "SELECT __our_partitions, __our_id_bytes, toUInt64(least(1000, ifNull(intDivOrZero(1000 * {step} * __our_count, \
         (SELECT sum(total_rows) FROM system.tables WHERE {})), 1000))) AS __our_kept \
         FROM (SELECT toUInt64(uniq(tuple(tuple({key})))) AS __our_partitions, CAST(length({id}), 'UInt64') AS __our_id_bytes, \
         count() AS __our_count FROM {})",
        among("name", std::slice::from_ref(&method.mapping.old.name)),
        sample(method, step, is_copied(method), "")
    ))
}

/// Gives each new partition with its rows from other old ones. It groups rows by the key first, because computing an id is slow.
pub(in crate::clickhouse) fn successors(method: &Method, of: &BTreeSet<String>, step: u64) -> Sql {
    let key = method.new_partition_key();
    let names = Vec::from_iter((0..key.len()).map(|at| format!("__our_in{at}")));
    let selected = String::from_iter(key.iter().zip(&names).map(|(it, name)| format!(", {it} AS {name}")));
    let (id, grouping) = match names.join(", ") {
        names if names.is_empty() => ("'all'".to_owned(), String::new()),
        names => (format!("ifNull(partitionId({names}), '')"), format!(" GROUP BY {names}")),
    };
    Sql(format!(
        "SELECT CAST({id}, 'String') AS __our_partition, toUInt64(__our_all - __our_own) AS __our_others FROM \
         (SELECT count() AS __our_all, countIf({}) AS __our_own{selected} FROM {}) WHERE __our_own > 0 LIMIT 20000",
        in_partitions(Some(of)),
        sample(method, step, is_copied(method), &grouping)
    ))
}

/// Gives the fields of `Losses`.
pub(in crate::clickhouse) fn losses(method: &Method, step: u64, now_seconds: u64) -> Sql {
    let matches = matches(method).unwrap_or_else(|| "1".to_owned());
    let is_null =
        method.filter.as_ref().map_or_else(|| "0".to_owned(), |filter| format!("isNull(({filter}))"));
    let expired = method.criteria.own_expiry.clone().map(|rules| has_expired(&rules, now_seconds));
    Sql(format!(
        "SELECT count(), countIf(NOT {matches} AND NOT {is_null}), countIf({is_null}), countIf({matches} AND {} AND NOT {}) FROM {}",
        expired.new,
        expired.old,
        sample(method, step, None, "")
    ))
}

/// Selects the rows that meet the condition, in one of `step` granules. The server reads no column of the others.
fn sample(method: &Method, step: u64, condition: Option<String>, clauses: &str) -> String {
    let is_sampled = format!("intDiv(_part_offset, {GRANULE_ROWS}) % {step} = 0");
    let undeleted = method.skips_deleted_rows.then(|| "_row_exists".to_owned());
    format!(
        "{}{} WHERE {KEEPS_OFFSETS} AND ({}){clauses}{}",
        table(&method.mapping.old.name),
        prewhere([Some(is_sampled), undeleted]),
        condition.unwrap_or_else(|| "1".to_owned()),
        if method.skips_deleted_rows { WITH_DELETED_ROWS } else { "" },
    )
}
