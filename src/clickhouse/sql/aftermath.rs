//! SQL of N-9 and of G-3's limits: what is read and sent after a publication.

use super::{Inner, OWN_DATABASES, SERVER, Sql, literal, literals, table};
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass::{
    self, Buffer, Dictionary, Distributed, Merge, Proxy, View,
};

/// One row, with the dictionaries that hold rows or are getting them. The others read their source when they are first used.
pub(in crate::clickhouse) fn loaded_dictionaries() -> Inner {
    let row = "(database, name, toString(uuid), source, toString(status), toUInt8(last_exception != ''), \
         toUInt64(greatest(now() - loading_start_time, 0)), toUInt64(greatest(now() - last_successful_update_time, 0)))";
    Inner(format!("SELECT groupArray({row}) FROM system.dictionaries WHERE status != 'NOT_LOADED'"))
}

/// Everything that can show the rows of another table.
pub(in crate::clickhouse) fn passing_definitions() -> Inner {
    Inner(format!(
        "SELECT {SERVER}, database, name, engine, create_table_query FROM system.tables WHERE {OWN_DATABASES} \
         AND engine IN ({})",
        literals(EngineClass::names(&[View, Dictionary, Distributed, Buffer, Merge, Proxy]))
    ))
}

/// The server splits a name at its dots, whatever the quotes, so such a dictionary goes by its UUID.
pub(in crate::clickhouse) fn reload(dictionary: &TableName, uuid: &str) -> Sql {
    let name = match dictionary {
        TableName { database, table } if database.is_empty() => literal(table),
        TableName { database, table } if database.contains('.') || table.contains('.') => literal(uuid),
        _ => table(dictionary),
    };
    Sql(format!("SYSTEM RELOAD DICTIONARY {name}"))
}

/// The policies that hide rows of the target, and have no namesake on the retained table. The filter stays on the server.
pub(in crate::clickhouse) fn uncovered_policies(target: &TableName, retained: &str) -> Inner {
    let on = |table: &str| {
        format!(
            "FROM system.row_policies WHERE database = {} AND table = {}",
            literal(&target.database),
            literal(table)
        )
    };
    Inner(format!(
        "SELECT {SERVER}, short_name, toUInt8(apply_to_all) AS to_all, if(apply_to_all, apply_to_except, apply_to_list) AS listed \
         {} AND select_filter != '1' AND short_name NOT IN (SELECT short_name {})",
        on(&target.table),
        on(retained)
    ))
}

/// A size limit of the user's profile, or else of the server.
fn drop_limit(name: &str) -> String {
    format!(
        "ifNull(coalesce((SELECT toUInt64OrNull(any(value)) FROM system.settings WHERE name = '{name}' AND changed), \
         (SELECT toUInt64OrNull(any(value)) FROM system.server_settings WHERE name = '{name}')), 0)"
    )
}

/// The size of each table that a target may retain and of its largest partition, with the limits that hold for the user.
pub(in crate::clickhouse) fn retained_sizes(database: &str, target: &str) -> Inner {
    Inner(format!(
        "SELECT {SERVER}, table, sum(size) AS whole, {} AS whole_max, max(size) AS largest, {} AS largest_max, \
         toUInt8(table IN (SELECT name FROM system.tables WHERE database = {database} AND startsWith(name, {family}) \
         AND multiSearchAny(engine_full, [{}]))) AS unaudited \
         FROM (SELECT table, sum(bytes_on_disk) AS size FROM system.parts \
         WHERE database = {database} AND startsWith(table, {family}) AND active GROUP BY table, partition_id) GROUP BY table",
        drop_limit("max_table_size_to_drop"),
        drop_limit("max_partition_size_to_drop"),
        Mark::OF_AN_UNAUDITED_TABLE.map(|mark| literal(&mark.text())).join(", "),
        database = literal(database),
        family = literal(&format!("{target}__"))
    ))
}

/// The setting, if a constraint in the user's profile forbids setting it to 0.
pub(in crate::clickhouse) fn pinned(setting: &str) -> Inner {
    Inner(format!(
        "SELECT {SERVER}, name FROM system.settings WHERE name = {} AND (readonly OR ifNull(min, '0') != '0')",
        literal(setting)
    ))
}
