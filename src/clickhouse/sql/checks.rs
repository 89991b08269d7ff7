//! SQL of: the content version, and each check as a query that returns one row.

use super::{SERVER, Sql, identifier, literal, literals, table};
use publication_protocol::admission::checks::{ContentAsk, Scan, Source};
use std::collections::BTreeSet;

/// An alias hides a column of the same name, so these are names that no table has.
const ROWS: &str = "__publication_rows";
const FOUND: &str = "__publication_found";
const COPIES: &str = "__publication_copies";

/// An insert or an attached part raises a partition's highest block number, and a mutation raises its data version above
/// that. A merge changes neither the greater of the two nor the lowest block number. No Keeper request is made.
///
/// The rows in parts are summed after the count, so that a merge in between cannot make rows seem hidden.
pub(in crate::clickhouse) fn content(ask: &ContentAsk) -> Sql {
    let (database, name) = (literal(&ask.database), literal(&ask.table));
    let both = literals([ask.table.as_str(), ask.target.as_str()]);
    // No table has an empty name.
    let words = literals(ask.words.iter().map(String::as_str).chain([""]));
    let hash = |tuple: &str| format!("hex(sipHash128(toString(arraySort(groupArray({tuple})))))");
    let (kept_rows, kept_blocks) = kept(ask);
    Sql(format!(
        "WITH [{words}] AS words SELECT {SERVER}, \
         (SELECT groupArray((name, toString(uuid), engine, ifNull(total_rows, 0))) FROM system.tables \
         WHERE database = {database} AND name IN ({both})) AS found_tables, \
         (SELECT groupArray((table, position, name, type, default_kind)) FROM system.columns \
         WHERE database = {database} AND table IN ({both})) AS found_columns, \
         ifNull((SELECT any(concat(zookeeper_name, ':', zookeeper_path)) FROM system.replicas \
         WHERE database = {database} AND table = {name}), '') AS keeper_path, \
         ifNull((SELECT {} FROM (SELECT partition_id, min(min_block_number) AS lowest, \
         greatest(max(max_block_number), toInt64(max(data_version))) AS highest FROM system.parts \
         WHERE database = {database} AND table = {name} AND active AND rows > 0 GROUP BY partition_id)), '') AS content_version, \
         ifNull((SELECT {} FROM system.tables WHERE (database = {database} OR has(words, database)) \
         AND database != 'system' AND has(words, name) \
         AND NOT (database = {database} AND name IN ({both}))), ''){kept_blocks} AS other_tables, \
         ifNull((SELECT count() FROM {}.{}), 0) AS counted, \
         ifNull((SELECT if(countIf(has_lightweight_delete != 0 OR startsWith(partition_id, 'patch-')) = 0, sum(rows), 0) \
         FROM system.parts WHERE database = {database} AND table = {name} AND active), 0) AS rows_in_parts, {kept_rows} AS kept_rows",
        hash("(partition_id, lowest, highest)"),
        hash("(database, name, uuid)"),
        identifier(&ask.database),
        identifier(&ask.table),
    ))
}

/// The engine is empty if there is no such table.
pub(in crate::clickhouse) fn engine(ask: &ContentAsk) -> Sql {
    let (database, name) = (literal(&ask.database), literal(&ask.table));
    Sql(format!(
        "SELECT {SERVER}, ifNull((SELECT any(engine) FROM system.tables WHERE database = {database} AND name = {name}), '') AS found_engine"
    ))
}

/// T-1: the rows of the target's other partitions, and what is appended to the hash of the other tables for them.
fn kept(ask: &ContentAsk) -> (String, String) {
    if ask.partitions.is_empty() {
        return ("toUInt64(0)".to_owned(), String::new());
    }
    let parts = format!(
        "system.parts WHERE database = {} AND table = {} AND active AND rows > 0 AND partition_id NOT IN ({})",
        literal(&ask.database),
        literal(&ask.target),
        literals(ask.partitions.iter().map(String::as_str))
    );
    let blocks = format!(
        " || ifNull((SELECT hex(sipHash128(toString(arraySort(groupArray((partition_id, lowest)))))) \
         FROM (SELECT partition_id, min(min_block_number) AS lowest FROM {parts} GROUP BY partition_id)), '')"
    );
    (
        format!("ifNull((SELECT sum(rows) FROM {parts}), 0)"),
        if ask.compares_partitions { blocks } else { String::new() },
    )
}

/// The query of a check.
pub(in crate::clickhouse) fn scan(scan: &Scan) -> Sql {
    let over = |found: &str, from: &str| format!("SELECT count() AS {ROWS}, {found} AS {FOUND} FROM {from}");
    let inner = match scan {
        Scan::Duplicates(source, columns, cluster) => duplicates(source, columns, cluster.as_deref()),
        Scan::Nulls(source, columns) => {
            let nulls: Vec<_> =
                columns.iter().map(|column| format!("isNull({})", identifier(column))).collect();
            over(&format!("countIf({})", nulls.join(" OR ")), &as_it_will_be(source, columns))
        }
        Scan::Rows(source) => over("0", &as_it_will_be(source, &[])),
        Scan::Checksum(source, columns) => {
            let values: Vec<_> =
                columns.iter().map(|it| super::hashable(&identifier(&it.name), &it.data_type)).collect();
            over(&format!("sum(cityHash64({}))", values.join(", ")), &from(source))
        }
        // As a subquery it can only be a SELECT, and none of its values leaves the server. A last comment ends with its line.
        Scan::Sql(text, ..) => over("count()", &format!("(\n{}\n)", text.trim_end().trim_end_matches(';'))),
        Scan::Orphans(orphans) => super::orphans::count(orphans, (ROWS, FOUND)),
    };
    Sql(format!("SELECT {SERVER}, toUInt64({ROWS}) AS scanned, toUInt64({FOUND}) AS found FROM ({inner})"))
}

fn from(source: &Source) -> String {
    format!("{}{}", table(&source.table), if source.merged { " FINAL" } else { "" })
}

/// a FROM operand with at least these columns. With partitions it has the target's other partitions too.
pub(super) fn as_it_will_be(source: &Source, columns: &[String]) -> String {
    let Some(rest) = &source.rest else { return from(source) };
    let columns: BTreeSet<String> = columns.iter().map(|column| identifier(column)).collect();
    let columns = if columns.is_empty() { "1".to_owned() } else { Vec::from_iter(columns).join(", ") };
    format!(
        "(SELECT {columns} FROM {} UNION ALL SELECT {columns} FROM {} WHERE _partition_id NOT IN ({}))",
        from(source),
        from(&Source::new(rest.target.clone(), source.merged)),
        literals(rest.replaced.iter().map(String::as_str))
    )
}

/// V-4: given a table, `cluster` skips the replicas that lack it, which it does not for a `view`. None where only a view will do:
/// `cluster` parses the names once more, and splits them at dots.
pub(super) fn across_shards(cluster: &str, source: &Source) -> Option<String> {
    let names = [source.table.database.as_str(), source.table.table.as_str()];
    let is_plain = |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    (source.rest.is_none() && names.iter().all(is_plain)).then(|| {
        let merged = if source.merged { " FINAL" } else { "" };
        format!("cluster({}, {}){merged}", literal(cluster), literals(names))
    })
}

fn duplicates(source: &Source, columns: &[String], cluster: Option<&str>) -> String {
    let key = columns.iter().map(|column| identifier(column)).collect::<Vec<_>>().join(", ");
    let rows = match cluster {
        Some(cluster) => across_shards(cluster, source).unwrap_or_else(|| {
            let local = as_it_will_be(source, columns);
            format!("cluster({}, view(SELECT {key} FROM {local}))", literal(cluster))
        }),
        None => as_it_will_be(source, columns),
    };
    format!(
        "SELECT sum({COPIES}) AS {ROWS}, sum({COPIES}) - count() AS {FOUND} \
         FROM (SELECT count() AS {COPIES} FROM {rows} GROUP BY {key})"
    )
}
