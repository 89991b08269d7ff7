//! Builds the SQL that samples the plain copies on all replicas, and that reads the servers' configuration (Y-21).

use super::blocks::{KEEPS_OFFSETS, WITH_DELETED_ROWS};
use super::hashes::{key_values, of_columns};
use super::shards::{on_every_replica, shard_of};
use crate::clickhouse::sql::preflight::uses_tables;
use crate::clickhouse::sql::{Inner, OWN_DATABASES, Sql, has_engine, identifier, literal};
use publication_protocol::rebuild::candidate::redesign::deduplication::PLAIN_WINDOW;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::copies::Copies;
use publication_protocol::rebuild::variants::replicate::shared::{Probe, RUN_ROWS, Sameness};
use publication_protocol::sql::table::class::EngineClass;

/// The fields of a `Seat`, the macros, the deduplication window of a plain table, the tables that can show another table, and the fields of a `Mirror`.
pub(in crate::clickhouse) fn configuration() -> [Inner; 5] {
    [
        "SELECT cluster, shard_num, toBool(internal_replication) FROM system.clusters WHERE is_local"
            .to_owned(),
        "SELECT macro, substitution FROM system.macros".to_owned(),
        format!("SELECT value FROM system.merge_tree_settings WHERE name = {}", literal(PLAIN_WINDOW)),
        format!(
            "SELECT toValidUTF8(database), toValidUTF8(name), engine, toValidUTF8(create_table_query) FROM system.tables \
             WHERE {OWN_DATABASES} AND ({} OR {})",
            uses_tables(),
            has_engine(&[EngineClass::Alias, EngineClass::Remote])
        ),
        "SELECT toValidUTF8(name), toValidUTF8(engine_full) FROM system.databases WHERE engine IN ('Remote', 'RemoteSecure', 'Cluster')"
            .to_owned(),
    ]
    .map(Inner::new)
}

/// The fields of a `Listed`, for all databases or for one. A view of any database can fill a table of that one, so all views are listed.
/// The server prints only the definitions that are needed. The shard is joined, because the initiator of a query over all replicas
/// may evaluate a scalar subquery itself.
pub(crate) fn listed_tables(cluster: &str, database: Option<&str>) -> Inner {
    let in_database = database.map_or_else(|| "1".to_owned(), |it| format!("database = {}", literal(it)));
    Inner::new(format!(
        "SELECT ifNull(c.shard, 0) AS shard, ifNull(r.path, '') AS keeper_path, \
         tuple(toValidUTF8(t.db), toValidUTF8(t.listed), t.id, if(t.kind = 'TableProxy', ifNull(d.unloaded, ''), t.kind), '', \
         if(t.kind = 'MaterializedView', ifNull(d.text, ''), '')) AS listed_table \
         FROM (SELECT 0 AS dummy, database AS db, name AS listed, toString(uuid) AS id, engine AS kind \
         FROM system.tables WHERE {OWN_DATABASES} AND ({in_database} OR engine = 'MaterializedView')) AS t \
         LEFT JOIN (SELECT database AS db, name AS listed, extract(engine_full, '^[A-Za-z]+') AS unloaded, toValidUTF8(create_table_query) AS text \
         FROM system.tables WHERE {OWN_DATABASES} AND engine IN ('MaterializedView', 'TableProxy')) AS d ON t.db = d.db AND t.listed = d.listed \
         LEFT JOIN (SELECT database AS db, table AS listed, toValidUTF8(concat(zookeeper_name, ':', zookeeper_path)) AS path \
         FROM system.replicas WHERE {in_database}) AS r ON t.db = r.db AND t.listed = r.listed \
         LEFT JOIN (SELECT 0 AS dummy, min(shard_num) AS shard FROM system.clusters WHERE cluster = {} AND is_local) AS c ON t.dummy = c.dummy",
        literal(cluster)
    ))
}

/// Gives the `_shard_num` of each copy, and the fields of its `Overlap`.
/// The sample only chooses what to look for, so it may have deleted rows.
pub(in crate::clickhouse) fn overlaps(
    method: &Method,
    Probe { copies: all, stride, key, sameness, days, .. }: &Probe,
) -> Sql {
    let copies = on_every_replica(all, &method.mapping.old.name);
    let settings = if method.skips_deleted_rows { WITH_DELETED_ROWS } else { "" };
    let is_sampled = |value: &str| {
        format!(
            "({value}) GLOBAL IN (SELECT {value} FROM {copies} PREWHERE _part_offset % {stride} < {RUN_ROWS} WHERE {KEEPS_OFFSETS}{settings})"
        )
    };
    let (row, totals, count) = match sameness {
        Sameness::Columns(columns) if columns.is_empty() => {
            ("materialize(0)".to_owned(), "0".to_owned(), "count()")
        }
        Sameness::Columns(columns) => (of_columns(columns), "0".to_owned(), "count()"),
        Sameness::Key(elements) => {
            (format!("cityHash64({})", key_values(method, elements)), "0".to_owned(), "count()")
        }
        Sameness::Totals { identity, sums } => {
            let each = sums.iter().map(|it| {
                // The last digits of a sum of floats depend on the order of its merges.
                format!(
                    ", {}({}({}))",
                    if it.error > 0 { "toFloat32" } else { "" },
                    it.function,
                    identifier(&it.column.name)
                )
            });
            let totals = format!("cityHash64(toString(tuple(0{})))", String::from_iter(each));
            (format!("cityHash64({})", key_values(method, identity)), totals, "toUInt64(1)")
        }
    };
    let days = if days.is_empty() { "0".to_owned() } else { format!("sum({})", of_columns(days)) };
    let by_index = if key.is_empty() { "1".to_owned() } else { is_sampled(&key.join(", ")) };
    let of_each_copy = format!(
        "SELECT _shard_num AS __our_copy, {row} AS __our_row, {totals} AS __our_totals, ({count}, {days}) AS __our_count FROM {copies} WHERE {by_index} AND {} GROUP BY __our_copy, __our_row",
        is_sampled(&row)
    );
    Sql(format!(
        "SELECT toUInt64(__our_on), sum(__our_own.1), sumIf(__our_own.1, length(__our_counts) > 1), sumIf(__our_own.1, countEqual(__our_counts, __our_own) > 1) \
         FROM (SELECT groupArray(__our_copy) AS __our_copies, groupArray(__our_count) AS __our_counts FROM ({of_each_copy}) GROUP BY __our_row, __our_totals, {}) \
         ARRAY JOIN __our_copies AS __our_on, __our_counts AS __our_own GROUP BY __our_on",
        shard_of(all, "__our_copy")
    ))
}

/// Gives the `_shard_num` of each copy, and the fields of the `Sum` of its keys and versions. FINAL merges each partition by itself.
pub(in crate::clickhouse) fn newest_rows(method: &Method, all: &Copies) -> Sql {
    let table = &method.mapping.old;
    let elements = Vec::from_iter(method.criteria.identity.old.iter().chain(table.version()).cloned());
    Sql(format!(
        "SELECT toUInt64(_shard_num) AS __our_copy, count(), sum(cityHash64({})) FROM {} FINAL GROUP BY __our_copy",
        key_values(method, &elements),
        on_every_replica(all, &table.name)
    ))
}
