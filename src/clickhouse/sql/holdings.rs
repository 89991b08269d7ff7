//! The reads that show whether a server still keeps rows (Y-14).

use super::{Inner, OWN_DATABASES, literal, literals};
use publication_protocol::sql::table::class::EngineClass;

const NAME: &str = "toValidUTF8(database), toValidUTF8(table)";

pub(in crate::clickhouse) fn members(cluster: &str) -> Inner {
    Inner::new(format!(
        "SELECT shard_num, replica_num, shard_weight, toUInt8(is_local) FROM system.clusters WHERE cluster = {}",
        literal(cluster)
    ))
}

/// Each replicated table with its Keeper path, and whether it has fetched all inserts. None of these columns asks Keeper.
pub(in crate::clickhouse) fn replicas() -> Inner {
    Inner::new(format!(
        "SELECT {NAME}, toValidUTF8(concat(zookeeper_name, ':', zookeeper_path)), \
         toUInt8(NOT is_readonly AND inserts_in_queue = 0 AND absolute_delay = 0) FROM system.replicas"
    ))
}

/// The tables that have rows, or do not say. An engine that we do not know may keep rows too.
pub(in crate::clickhouse) fn with_rows() -> Inner {
    Inner::new(format!(
        "SELECT toValidUTF8(database), toValidUTF8(name) FROM system.tables WHERE {OWN_DATABASES} AND database != 'system' \
         AND engine NOT IN ({}) AND coalesce(total_rows, total_bytes, 1) > 0",
        literals(EngineClass::names_without_rows())
    ))
}

/// The queues of Distributed tables that are not empty, each with the name of its folder.
pub(in crate::clickhouse) fn queues() -> Inner {
    Inner::new(format!(
        "SELECT {NAME}, extract(data_path, '(shard[0-9]+_)[^/]*/?$') FROM system.distribution_queue \
         WHERE data_files + broken_data_files > 0"
    ))
}

pub(in crate::clickhouse) fn detached_parts() -> Inner {
    Inner::new(format!(
        "SELECT {NAME} FROM system.detached_parts WHERE database != 'system' GROUP BY database, table"
    ))
}

pub(in crate::clickhouse) fn detached_tables() -> Inner {
    Inner::new(format!("SELECT {NAME} FROM system.detached_tables WHERE database != 'system'"))
}

pub(in crate::clickhouse) fn waiting() -> Inner {
    Inner::new(format!("SELECT {NAME} FROM system.asynchronous_inserts"))
}
