//! the read that tells when tables were created.

use super::{Inner, SERVER, literal, literals};

/// Keeper keeps the creation of a replicated table's nodes through every ALTER, and `system.zookeeper` shows the default
/// ensemble only. Any other table is at least as old as its definition and its oldest part, and has the transaction 0.
pub(in crate::clickhouse) fn creations(database: &str, tables: &[&str]) -> Inner {
    let among = |column: &str| {
        format!("database = {} AND {column} IN ({})", literal(database), literals(tables.iter().copied()))
    };
    let replicas = format!("FROM system.replicas WHERE {} AND zookeeper_name = 'default'", among("table"));
    Inner(format!(
        "SELECT {SERVER}, id, toInt64(if(max(zxid) > 0, maxIf(at, zxid > 0), min(at))) AS seconds, max(zxid) AS created_by \
         FROM (SELECT name AS owner, toInt64(metadata_modification_time) AS at, toInt64(0) AS zxid FROM system.tables WHERE {names} \
         UNION ALL SELECT table, toInt64(modification_time), toInt64(0) FROM system.parts WHERE {parts} AND active \
         UNION ALL SELECT table, toInt64(ctime), toInt64(czxid) FROM (SELECT path, ctime, czxid FROM system.zookeeper \
         WHERE path IN (SELECT zookeeper_path {replicas} UNION ALL SELECT '/') AND name = 'replicas') AS nodes \
         INNER JOIN (SELECT table, zookeeper_path {replicas}) AS paths ON path = zookeeper_path) AS times \
         INNER JOIN (SELECT name, toString(uuid) AS id FROM system.tables WHERE {names}) AS ids ON owner = name GROUP BY id",
        names = among("name"),
        parts = among("table"),
    ))
}
