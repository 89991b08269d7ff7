//! What `init` and `doctor` read about how a server was set up.

use super::{Inner, OWN_DATABASES, SERVER, Sql, has_engine};
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass::{Kafka, OtherQueue};

/// The rows of every cluster.
pub(crate) fn clusters() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, cluster, shard_num, replica_num, host_name, port, is_local, internal_replication, \
         toUInt8(database_replica_name != '') AS of_database FROM system.clusters"
    ))
}

/// Macros by name.
pub(crate) fn macros() -> Inner {
    Inner::new(format!("SELECT {SERVER}, macro AS name, substitution AS value FROM system.macros"))
}

/// The databases that can be published in.
pub(crate) fn databases() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.databases WHERE engine IN ('Atomic', 'Replicated') AND name != 'system'"
    ))
}

/// The same with their engines, as a CREATE gives them.
pub(crate) fn engines() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name, engine_full AS value FROM system.databases WHERE engine IN ('Atomic', 'Replicated')"
    ))
}

/// Database and name of every MergeTree table. A view's inner table comes with its view.
pub(crate) fn tables() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database AS name, value FROM (SELECT database, name AS value FROM system.tables \
         WHERE {OWN_DATABASES} AND endsWith(engine, 'MergeTree') AND NOT startsWith(name, '.'))"
    ))
}

/// Every table, view and dictionary, with the CREATE of all but MergeTree tables and queues. Only that of a view with a replicated
/// inner table has the UUIDs, on which its Keeper path may depend.
pub(crate) fn objects() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, database, name, engine, shown AS create_table_query FROM (SELECT database, name, engine, \
         multiIf(endsWith(engine, 'MergeTree') OR {}, '', create_table_query LIKE '% ENGINE = Replicated%', create_table_query, \
         replaceRegexpAll(create_table_query, concat(' UUID .', toString(uuid), '.( TO INNER UUID [^ ]+)?'), '')) AS shown \
         FROM system.tables WHERE database IN (SELECT name FROM system.databases WHERE engine = 'Atomic' AND name != 'system') \
         SETTINGS show_table_uuid_in_table_create_query_if_not_nil = 1)",
        has_engine(&[Kafka, OtherQueue])
    ))
}

/// The CREATE of each SQL function, resource and workload, and that of each row policy. 24.8 has no workloads.
pub(crate) fn globals() -> [Sql; 2] {
    [
        "SELECT create_query FROM merge('system', '^(functions|resources|workloads)$') WHERE create_query != '' ORDER BY _table, name",
        "SHOW CREATE ROW POLICIES",
    ]
    .map(|text| Sql(text.to_owned()))
}

/// The kind of storage that CREATE USER writes to: the first one that is not a configuration file or LDAP.
pub(crate) fn user_storage() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, type AS name FROM system.user_directories \
         WHERE type IN ('local_directory', 'replicated', 'memory') ORDER BY precedence LIMIT 1"
    ))
}

/// A row if the session's user may pass on any right.
pub(crate) fn grant_option() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toString(access_type) AS name FROM system.grants WHERE grant_option \
         AND (user_name = currentUser() OR role_name IN (SELECT role_name FROM system.enabled_roles)) LIMIT 1"
    ))
}

/// A row if the server has a Keeper: `system.zookeeper` exists only then.
pub(crate) fn keeper() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.tables WHERE database = 'system' AND name = 'zookeeper'"
    ))
}

/// A row if any KeeperMap table exists. No system table shows `keeper_map_path_prefix`, but the engine needs it.
pub(crate) fn keeper_map() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, name FROM system.tables WHERE {OWN_DATABASES} AND engine = 'KeeperMap' LIMIT 1"
    ))
}

/// The native port, and the port of this setting. The query fails if the server does not listen on that.
pub(crate) fn port(setting: &str) -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toString(tcpPort()) AS name, toString(getServerPort({})) AS value",
        literal(setting)
    ))
}

/// Each replicated table. None of these columns asks Keeper.
pub(crate) fn replicas() -> Inner {
    Inner::new(format!(
        "SELECT {SERVER}, toValidUTF8(database) AS db, toValidUTF8(table) AS name, toValidUTF8(zookeeper_path) AS path, \
         toUInt8(is_readonly) AS read_only FROM system.replicas"
    ))
}
