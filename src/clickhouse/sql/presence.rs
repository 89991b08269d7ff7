//! The read that shows which servers are active in Keeper (J-4).

use super::{SERVER, Sql, control_table, literal};

/// Where DDL workers register by default. Those of 24.8 do not.
const DDL_WORKERS: &str = "/clickhouse/task_queue/replicas";
/// Each server of a shard has all its tables, so a sample is enough.
const TABLES_MAX: usize = 100;

/// The values of the ephemeral nodes of DDL workers, and of the replicas of the tables that the Keeper records name.
pub(in crate::clickhouse) fn active_nodes(control_database: &str) -> Sql {
    Sql(format!(
        "SELECT DISTINCT {SERVER}, toValidUTF8(value) AS marker FROM system.zookeeper \
         WHERE name IN ('active', 'is_active') AND path IN (SELECT concat(path, '/', name) FROM system.zookeeper WHERE path IN (\
         SELECT {} UNION ALL SELECT * FROM (SELECT DISTINCT concat(arrayJoin(extractAll(payload, {})), '/replicas') FROM {} LIMIT {TABLES_MAX})))",
        literal(DDL_WORKERS),
        literal(r#""zookeeperPath":"(/[^"\\]*[^"\\/])/?""#),
        control_table(control_database),
    ))
}
