//! T: reads the partitions of each replica. Numbers only: the protocol judges.

use crate::clickhouse::ddl::partitions::{all_know, names};
use crate::clickhouse::rows::rows;
use crate::clickhouse::sql::partitions as sql;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::partitions::{
    PartedTable, PartitionAnswer, PartitionAsk, Parts, ReplicaPartitions, TableLog,
};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::identity::ServerUuid;
use std::collections::BTreeSet;

/// Name, engine, `engine_full`, storage policy, three keys, and the definition with the sampling key.
type FoundTable = (String, String, String, String, String, String, String, (String, String));

rows! {
    /// [`sql::parts`]
    PartsRow of "the partitions of the target and the candidate" {
        found_tables: Vec<FoundTable>,
        found_columns: Vec<(String, String, String, u8, u8, u8)>,
        found_parts: Vec<(String, String, u64, u64, i64, (i64, i64), u8)>,
        mutating: Vec<(String, String)>,
        fixed_granules: u64,
        unwritable: u64,
        queued_ranges: u64,
        drop_bytes_max: u64,
        target_parts: u64,
        running: u64,
        links: Vec<(String, i64, u64)>,
        outdated: Vec<(String, i64)>,
        mutations: Vec<(String, i64, String)>,
    }
    /// [`sql::log`]
    LogRow of "the target's replication log" {
        entries: Vec<u64>,
        replacements: Vec<(u64, String, u8)>,
        additions: Vec<(u64, String)>,
    }
}

impl PartsRow {
    /// The columns of both tables whose time zone a key may depend on, itself or through a computed column.
    fn zoned_columns(&self, ask: &PartitionAsk) -> Vec<String> {
        let of = |table: &str| self.found_columns.iter().filter(|(of, ..)| of == table).collect::<Vec<_>>();
        let (target, source) = (of(&ask.target), of(&ask.source));
        let any = target.iter().any(|(.., in_key, computed)| *in_key != 0 && *computed != 0);
        let shared =
            |name: &String| source.iter().any(|(_, its, _, zoneless, ..)| its == name && *zoneless != 0);
        let wanted = target.iter().filter(|(_, name, _, zoneless, in_key, _)| {
            *zoneless != 0 && (any || *in_key != 0) && shared(name)
        });
        wanted.map(|(_, name, ..)| name.clone()).collect()
    }

    fn definition(&self, table: &str) -> &str {
        self.found_tables.iter().find(|(name, ..)| name == table).map_or("", |(.., (create, _))| create)
    }

    fn table(&self, wanted: &str) -> Option<PartedTable> {
        let (_, engine, full, policy, partition_key, sorting_key, primary_key, (create, sampling_key)) =
            self.found_tables.iter().find(|(name, ..)| name == wanted)?.clone();
        let mut table = PartedTable::default();
        table.define(&create, &sampling_key);
        (table.engine, table.engine_full, table.storage_policy, table.keys) =
            (engine, full, policy, [partition_key, sorting_key, primary_key]);
        let columns = self.found_columns.iter().filter(|(of, ..)| of == wanted).cloned();
        table.columns = columns.map(|(_, name, data_type, ..)| (name, data_type)).collect();
        for (_, id, rows, bytes, lowest, (highest, highest_block), patched) in
            self.found_parts.iter().filter(|(of, ..)| of == wanted).cloned()
        {
            let mut parts = Parts::default();
            (parts.rows, parts.bytes, parts.lowest, parts.highest) = (rows, bytes, lowest, highest);
            parts.mutating = self.mutating.iter().any(|(of, its)| of == wanted && *its == id);
            (parts.patched, parts.highest_block) = (patched != 0, highest_block);
            table.partitions.insert(id, parts);
        }
        Some(table)
    }
}

pub(super) async fn read(connection: &Connection, ask: &PartitionAsk) -> PartitionAnswer {
    let mut answer = PartitionAnswer::default();
    let (replicas, failures) = connection.at_each(|endpoint| replica(connection, endpoint, ask)).await;
    let settings = BTreeSet::from_iter(replicas.iter().flat_map(|(.., settings)| settings.clone()));
    answer.replicas = replicas.into_iter().map(|(server, its, _)| (server, its)).collect();
    answer.failures = failures;
    for setting in settings {
        if all_know(connection, setting).await {
            for (_, its) in &mut answer.replicas {
                let engine =
                    if its.twin_engine.is_empty() { &its.target.engine_full } else { &its.twin_engine };
                if let Some(allowed) = Engine::parse(engine).with_setting(setting) {
                    its.twin_engine = allowed;
                }
            }
        }
    }
    answer
}

/// It also gives the table settings that a twin needs on a server that knows them.
async fn replica(
    connection: &Connection,
    endpoint: &Endpoint,
    ask: &PartitionAsk,
) -> Result<(ServerUuid, ReplicaPartitions, Vec<&'static str>), ReadFailure> {
    let (server, rows) = connection.read::<PartsRow>(endpoint, &sql::parts(ask)).await?;
    let [row] = <[_; 1]>::try_from(rows).map_err(|_| ReadFailure::Malformed)?;
    let mut its = ReplicaPartitions {
        target: row.table(&ask.target).unwrap_or_default(),
        source: row.table(&ask.source).unwrap_or_default(),
        twin: ask.twin.as_ref().and_then(|twin| row.table(twin)).unwrap_or_default(),
        ..ReplicaPartitions::default()
    };
    let engine = Engine::parse(&its.target.engine_full);
    its.twin_engine =
        Some(engine.with_fresh_path()).filter(|it| Engine::parse(it) != engine).unwrap_or_default();
    let settings = engine.settings_for_a_copy(row.definition(&ask.target));
    its.fixed_granules = row.fixed_granules > 0;
    its.target_is_empty = row.target_parts == 0;
    let zoned = row.zoned_columns(ask);
    if ask.zones && !zoned.is_empty() {
        for (name, table) in [(&ask.target, &mut its.target), (&ask.source, &mut its.source)] {
            let name = TableName { database: ask.database.clone(), table: name.clone() };
            let zones = names(connection, endpoint, &sql::zones(&name, &zoned)).await?;
            table.zones = zoned.iter().cloned().zip(zones).collect();
        }
    }
    (its.readonly, its.queued_ranges, its.drop_bytes_max) =
        (row.unwritable > 0, row.queued_ranges, row.drop_bytes_max);
    (its.running, its.links, its.mutations) = (row.running, row.links, row.mutations);
    its.outdated = row.outdated.into_iter().collect();
    if ask.deadlines && !its.source.partitions.is_empty() {
        let source = TableName { database: ask.database.clone(), table: ask.source.clone() };
        its.deadlines =
            super::deadlines::read(connection, endpoint, &source, &its.target.ttls_with_deadline()).await?;
    }
    if let Some(age_seconds) = ask.pause_age_seconds {
        let target = TableName { database: ask.database.clone(), table: ask.target.clone() };
        its.has_lost_an_insert =
            super::pause::has_lost_an_insert(connection, endpoint, &target, age_seconds).await?;
    }
    if let Some(path) = ask.logs.get(&server) {
        its.log = log(connection, endpoint, path, ask).await;
    }
    Ok((server, its, settings))
}

/// A log that cannot be read proves nothing, and the parts may still decide.
async fn log(
    connection: &Connection,
    endpoint: &Endpoint,
    path: &str,
    ask: &PartitionAsk,
) -> Option<TableLog> {
    let row = connection.read::<LogRow>(endpoint, &sql::log(path, ask)).await.ok()?.1.pop()?;
    let log = TableLog {
        entries: row.entries,
        additions: row.additions,
        replacements: row.replacements.into_iter().map(|(entry, id, own)| (entry, id, own != 0)).collect(),
    };
    Some(log)
}
