//! The SQL of a rebuild. This file has its reads of the system tables and the statements that touch no row, and the submodules
//! have the rest. Section Y of the protocol.
//!
//! A row or a tuple that is read into a struct of the protocol has the fields of that struct, in their order.

mod blocks;
pub(in crate::clickhouse) mod copies;
pub(in crate::clickhouse) mod expiry;
mod filter;
mod hashes;
pub(in crate::clickhouse) mod history;
pub(in crate::clickhouse) mod keys;
pub(in crate::clickhouse) mod logged;
mod lookup;
pub(in crate::clickhouse) mod merged;
pub(in crate::clickhouse) mod past;
mod pieces;
pub(in crate::clickhouse) mod questions;
pub(in crate::clickhouse) mod ranges;
pub(in crate::clickhouse) mod rollup;
pub(in crate::clickhouse) mod rows;
mod shards;
mod source;
pub(in crate::clickhouse) mod storage;
pub(in crate::clickhouse) mod sums;
pub(in crate::clickhouse) mod views;

pub(crate) use blocks::late_rows;
pub(in crate::clickhouse) use pieces::policies;

use pieces::{FOUND, among, pairs};

use super::{Inner, OWN_DATABASES, Sql, literal, literals, table};
use publication_protocol::driver::rebuild::port::{NewTable, QUERY_PREFIX};
use publication_protocol::observation::rebuild::SnapshotRequest;
use publication_protocol::rebuild::candidate::redesign::deduplication::WINDOWS;
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;

/// The fields of a `Part`.
const PART: &str = "name, partition_id, min_block_number, max_block_number, rows, data_uncompressed_bytes, \
    cityHash64(hash_of_all_files), toUInt64(delete_ttl_info_max), toBool(has_lightweight_delete), toBool(level), \
    toUInt64(arrayMin(arrayFilter(it -> it > 0, arrayPushBack(rows_where_ttl_info.min, delete_ttl_info_min))))";
/// A query of the comparison first counts the stored rows, which takes no time.
const ROWS_READ: &str = "toUInt64(read_rows - if(position(query, 'AS __our_stored') > 0, least(read_rows, intDiv(total_rows_approx, 2)), 0))";
const MUTATION_ID: &str = "toUInt64OrZero(extract(mutation_id, '[0-9]+'))";
/// It rises with each mutation of a table, and is 0 for those of a rebuild.
fn mutation_number() -> String {
    format!("if(position(command, '{QUERY_PREFIX}') = 0, {MUTATION_ID} + 1, 0)")
}

/// One row, with the clock and with the id and the rows of each running statement of a rebuild.
pub(in crate::clickhouse) fn running(target: &TableName) -> Inner {
    Inner::new(format!(
        "SELECT toUInt64(toUnixTimestamp64Milli(now64())), groupArray((initial_query_id, \
             if(query_kind = 'Select' AND is_initial_query AND position(query, {}) > 0, {ROWS_READ}, written_rows))) \
             FROM system.processes WHERE startsWith(initial_query_id, '{QUERY_PREFIX}')",
        literal(&table(target))
    ))
}

/// Which of the reads of a [`snapshot`] lists the parts.
pub(in crate::clickhouse) const READ_OF_PARTS: u8 = 4;

/// The clock with the running statements, the tables, their databases' engines and their Keeper paths. With `parts_of`, also parts and
/// mutations, and on request the parts that a user has detached.
pub(in crate::clickhouse) fn snapshot(ask: &SnapshotRequest) -> Vec<Inner> {
    let (database, target) = (literal(&ask.target.database), &ask.target.table);
    let all = || ask.others.iter().chain(&ask.sources).chain([&ask.target]);
    let databases = literals(all().map(|name| name.database.as_str()));
    let is_derived = format!("startsWith(name, {})", literal(&format!("{target}__")));
    let or_sources =
        if ask.sources.is_empty() { String::new() } else { format!(" OR {}", among("table", &ask.sources)) };
    let mut reads = vec![
        running(&ask.target).text(),
        // Without a condition on the name alone, the server would print the definition of every table in these databases.
        format!(
            "SELECT database, name, toString(uuid), engine, engine_full, create_table_query FROM system.tables \
             WHERE database IN ({databases}) AND (name IN ({}) OR {is_derived}) \
             AND ((database, name) IN ({}) OR (database = {database} AND {is_derived}))",
            literals(all().map(|name| name.table.as_str())),
            pairs(all()),
        ),
        format!("SELECT name FROM system.databases WHERE name IN ({databases}) AND engine = 'Replicated'"),
        format!(
            "SELECT database, table, if(zookeeper_name = 'default', '', concat(zookeeper_name, ':')) || zookeeper_path \
             FROM system.replicas WHERE database = {database} AND startsWith(table, {}){or_sources}",
            literal(target)
        ),
    ];
    debug_assert_eq!(reads.len(), usize::from(READ_OF_PARTS));
    if !ask.parts_of.is_empty() {
        let own = ask.parts_of.iter().map(|it| TableName { table: it.clone(), ..ask.target.clone() });
        let these = among("table", &Vec::from_iter(own.chain(ask.sources.clone())));
        reads.push(format!(
            "SELECT database, table, data_version, ({PART}) FROM system.parts WHERE {these} AND active"
        ));
        reads.push(format!(
            "SELECT database, table, min(is_done), max({}), \
             minIf((mutation_id, toUInt32OrZero(extract(latest_fail_reason, 'Code: ([0-9]+)'))), NOT is_done AND latest_fail_reason != '') \
             FROM system.mutations WHERE {these} GROUP BY database, table",
            mutation_number()
        ));
        if ask.with_detached {
            reads.push(format!(
                "SELECT database, table, ifNull(partition_id, '') FROM system.detached_parts WHERE {these} AND reason = '' LIMIT 1 BY database, table"
            ));
        }
    }
    reads.into_iter().map(Inner::new).collect()
}

/// A part stays listed for some minutes after a merge has replaced it (Y-12).
pub(in crate::clickhouse) fn parts(table: &TableName, names: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT {PART} FROM system.parts WHERE {} AND name IN ({})",
        among("table", std::slice::from_ref(table)),
        literals(names.iter().copied().chain([""]))
    ))
}

/// Those of these columns that some part does not store. A patch has only the columns that it changes (Y-1).
pub(in crate::clickhouse) fn unstored_columns(table: &TableName, columns: &[&str]) -> Inner {
    let columns = literals(columns.iter().copied());
    Inner::new(format!(
        "SELECT missing FROM (SELECT DISTINCT arrayJoin(arrayFilter(it -> NOT has(stored, it), [{columns}])) AS missing \
         FROM (SELECT groupArrayIf(column, column IN ({columns})) AS stored FROM system.parts_columns \
         WHERE {} AND active AND rows > 0 AND NOT startsWith(partition_id, 'patch-') GROUP BY name))",
        among("table", std::slice::from_ref(table))
    ))
}

/// The fields of a `Refresh` (Y-9).
pub(in crate::clickhouse) fn refreshes(views: &[TableName]) -> Inner {
    Inner::new(format!(
        "SELECT database, view, toString(status), toUInt64(greatest(ifNull(next_refresh_time - now(), 0), 0)) FROM system.view_refreshes WHERE {}",
        among("view", views)
    ))
}

/// The rows of patches that `total_rows` counts, as it does on 25.8.
pub(in crate::clickhouse) fn counted_patch_rows(table: &TableName) -> Inner {
    let tables = std::slice::from_ref(table);
    Inner::new(format!(
        "SELECT toUInt64(least(patched, greatest(toInt64(total - stored), 0))) FROM (SELECT sum(rows) - patched AS stored, \
         sumIf(rows, startsWith(partition_id, 'patch-')) AS patched, ifNull((SELECT sum(total_rows) FROM system.tables WHERE {}), 0) AS total \
         FROM system.parts WHERE {} AND active)",
        among("name", tables),
        among("table", tables)
    ))
}

pub(in crate::clickhouse) fn finished_mutations(name: &TableName) -> Inner {
    // A command that is not text cannot be repeated.
    Inner::new(format!(
        "SELECT if(isValidUTF8(command), command, ''), mapFromArrays(block_numbers.partition_id, block_numbers.number), {}, \
         {MUTATION_ID}, toUInt64(create_time) FROM system.mutations \
         WHERE database = {} AND table = {} AND is_done",
        mutation_number(),
        literal(&name.database),
        literal(&name.table)
    ))
}

/// Columns and keys of all these tables, which of these settings the server has with their values, its deduplication windows, the settings
/// that decide what a definition means, the row policies that could apply, and for a backfill the aggregate functions.
pub(in crate::clickhouse) fn describe(all: &[TableName], settings: &[&str]) -> Vec<Inner> {
    let settings = literals(settings.iter().copied().chain([logged::IGNORES_VIEW_ERRORS]));
    let mut reads = vec![
        Inner::new(format!(
            "SELECT database, table, position, (name, type, default_kind, default_expression) FROM system.columns WHERE {}",
            among("table", all)
        )),
        Inner::new(format!(
            "SELECT database, name, sorting_key, partition_key FROM system.tables WHERE {}",
            among("name", all)
        )),
        Inner::new(format!(
            "SELECT name, value FROM (SELECT name, value FROM system.settings WHERE name IN ({settings}) \
             UNION ALL SELECT name, value FROM system.merge_tree_settings WHERE name IN ({}))",
            literals(WINDOWS)
        )),
        super::server_settings::all(),
        policies(all),
    ];
    // The list is slow to read.
    reads.extend(
        (all.len() > 2)
            .then(|| Inner::new("SELECT lower(name) FROM system.functions WHERE is_aggregate".to_owned())),
    );
    reads
}

/// The limits in the profile of the user that runs it. A row has a setting, its maximum and its value (Y-2).
pub(in crate::clickhouse) fn allowance() -> Sql {
    Sql("SELECT if(readonly AND name != 'max_memory_usage', 'fixed', name) AS __our_name, toUInt64OrZero(ifNull(max, '')) AS __our_max, \
         toUInt64OrZero(extract(if(name = 'max_memory_usage', value, default), '[0-9]+')) AS __our_value FROM system.settings \
         WHERE name IN ('max_threads', 'max_insert_threads', 'max_final_threads', 'max_memory_usage')"
        .to_owned())
}

/// The fields of a `Dictionary`. Its times have whole seconds, so one that was loaded just now counts as loaded again (Y-1).
pub(in crate::clickhouse) fn dictionary(name: &TableName) -> Inner {
    Inner::new(format!(
        "SELECT type, cityHash64(toString(uuid), last_successful_update_time, if(last_successful_update_time + 2 > now(), rand64(), 0)) \
         FROM system.dictionaries WHERE {}",
        among("name", std::slice::from_ref(name))
    ))
}

/// As the user that copies: a row if it sees fewer rows than the parts have. A merge during the query can cause one too, and so does
/// a table that does not state its rows. A Distributed table has those of its local tables, which are asked too.
pub(in crate::clickhouse) fn hidden_rows(target: &TableName, patch_rows: u64) -> Sql {
    Sql(format!(
        "SELECT {} FROM system.tables WHERE database = {} AND name = {} AND engine != 'Distributed' \
         AND ifNull(total_rows > (SELECT count() FROM {}) + {patch_rows}, 1)",
        FOUND,
        literal(&target.database),
        literal(&target.table),
        table(target)
    ))
}

pub(in crate::clickhouse) fn paused_tables() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name) FROM system.tables \
         WHERE {OWN_DATABASES} AND endsWith(engine, 'MergeTree') AND position(engine_full, {}) > 0",
        literal(&Mark::Pause.text())
    ))
}

/// The running and the queued merges of these tables (Y-2).
pub(in crate::clickhouse) fn merges(tables: &[TableName]) -> Inner {
    let merging = among("table", tables);
    Inner::new(format!(
        "SELECT merge FROM (SELECT concat(table, '/', result_part_name) AS merge FROM system.merges WHERE {merging} AND NOT is_mutation \
         UNION ALL SELECT concat(table, '/', new_part_name) AS merge FROM system.replication_queue WHERE {merging} AND type = 'MERGE_PARTS')"
    ))
}

pub(in crate::clickhouse) fn merging_parts(name: &TableName) -> Inner {
    Inner::new(format!(
        "SELECT partition_id, parts FROM (SELECT partition_id, toUInt32(sum(num_parts - 1)) AS parts FROM system.merges \
         WHERE {} AND NOT is_mutation GROUP BY partition_id)",
        among("table", std::slice::from_ref(name))
    ))
}

pub(in crate::clickhouse) fn start_merge(name: &TableName) -> Sql {
    Sql(format!("OPTIMIZE TABLE {}", table(name)))
}

pub(in crate::clickhouse) fn output(query: &str) -> Sql {
    Sql(format!("DESCRIBE ({query})"))
}

pub(in crate::clickhouse) fn flush(distributed: &TableName) -> Sql {
    Sql(format!("SYSTEM FLUSH DISTRIBUTED {}", table(distributed)))
}

pub(in crate::clickhouse) fn create(new: &NewTable) -> Sql {
    let uuid = new.uuid.as_ref().map(|uuid| format!(" UUID {}", literal(uuid))).unwrap_or_default();
    let kind = if new.is_view { "MATERIALIZED VIEW" } else { "TABLE" };
    Sql(format!("CREATE {kind} IF NOT EXISTS {}{uuid} {}", table(&new.name), new.definition))
}

pub(in crate::clickhouse) fn drop_candidate(name: &TableName) -> Sql {
    Sql(format!("DROP TABLE IF EXISTS {} SETTINGS max_table_size_to_drop = 0", table(name)))
}

/// An insert holds an ephemeral node for its block until it commits. This gives the lowest block of each partition, and a node that is not
/// understood holds back its whole partition (Y-2).
pub(in crate::clickhouse) fn uncommitted(keeper_path: &str) -> Inner {
    let blocks = literal(&format!("{}/block_numbers", keeper_path.trim_end_matches('/')));
    Inner::new(format!(
        "SELECT splitByChar('/', path)[-1] AS id, min(toUInt64OrZero(replaceOne(name, 'block-', ''))) FROM system.zookeeper WHERE path IN \
         (SELECT concat(path, '/', name) FROM system.zookeeper WHERE path = {blocks} AND numChildren > 0) GROUP BY id"
    ))
}

pub(in crate::clickhouse) fn set(name: &TableName, mark: Mark, value: &str) -> Sql {
    Sql(format!("ALTER TABLE {} MODIFY SETTING {} = {value}", table(name), mark.setting()))
}

pub(in crate::clickhouse) fn reset(name: &TableName, marks: &[Mark]) -> Sql {
    let settings = Vec::from_iter(marks.iter().map(|mark| mark.setting())).join(", ");
    Sql(format!("ALTER TABLE {} RESET SETTING {settings}", table(name)))
}
