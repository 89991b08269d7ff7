//! SQL of N-9 and of G-3's limits: what is read and sent after a publication.

use super::{Inner, NAMES, OWN_DATABASES, SERVER, Sql, literal, literals, table};
use publication_protocol::sql::marks::Mark;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::class::EngineClass::{
    self, Buffer, Dictionary, Distributed, Merge, Proxy, View,
};

/// One row, with the dictionaries that hold rows or are getting them. The others read their source when they are first used.
pub(in crate::clickhouse) fn loaded_dictionaries() -> Inner {
    let row = "(database, name, toString(uuid), source, toString(status), toUInt8(last_exception != ''), \
         toUInt64(greatest(now() - loading_start_time, 0)), toUInt64(greatest(now() - last_successful_update_time, 0)))";
    Inner::new(format!("SELECT groupArray({row}) FROM system.dictionaries WHERE status != 'NOT_LOADED'"))
}

/// Everything that can show the rows of another table.
pub(in crate::clickhouse) fn passing_definitions() -> Inner {
    Inner::new(format!(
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

/// The policies on these tables, and whether each hides rows. The filter stays on the server.
pub(in crate::clickhouse) fn policies(database: &str, tables: &[&str]) -> Inner {
    Inner::new(format!(
        "SELECT table, short_name, ifNull(select_filter != '1', 0), apply_to_all, if(apply_to_all, apply_to_except, apply_to_list) \
         FROM system.row_policies WHERE database = {} AND table IN ({NAMES})",
        literal(database)
    ))
    .about("table", tables)
}

/// What a target may retain: the size of each table and of its largest partition, and the tables that a rebuild has not audited.
/// Then the limits on a drop that the user's profile sets, and those of the server.
pub(in crate::clickhouse) fn retained_sizes(database: &str, target: &str) -> [Inner; 4] {
    const LIMITS: &str = "name IN ('max_table_size_to_drop', 'max_partition_size_to_drop')";
    let (database, family) = (literal(database), [format!("{target}__")]);
    let sizes = format!(
        "SELECT table, sum(size), max(size) FROM (SELECT table, sum(bytes_on_disk) AS size FROM system.parts \
         WHERE database = {database} AND multiSearchAny(table, [{NAMES}]) AND isValidUTF8(table) AND active GROUP BY table, partition_id) GROUP BY table"
    );
    let unaudited = format!(
        "SELECT name FROM system.tables WHERE database = {database} AND multiSearchAny(name, [{NAMES}]) AND isValidUTF8(name) \
         AND multiSearchAny(engine_full, [{}])",
        Mark::OF_AN_UNAUDITED_TABLE.map(|mark| literal(&mark.text())).join(", "),
    );
    [
        Inner::new(sizes).about_each("startsWith(table, wanted)", &family),
        Inner::new(unaudited).about_each("startsWith(name, wanted)", &family),
        Inner::new(format!("SELECT name, value FROM system.settings WHERE {LIMITS} AND changed")),
        Inner::new(format!("SELECT name, value FROM system.server_settings WHERE {LIMITS}")),
    ]
}

/// The setting, if a constraint in the user's profile forbids setting it to 0.
pub(in crate::clickhouse) fn pinned(setting: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.settings WHERE name = {} AND (readonly OR ifNull(min, '0') != '0')",
        literal(setting)
    ))
}
