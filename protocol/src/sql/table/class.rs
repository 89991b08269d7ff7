//! The classes of table engines. To add an engine, put its name into [`ENGINES`].

/// What a table with some engine does with rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EngineClass {
    /// Any engine of the family, replicated or not.
    MergeTree,
    Log,
    /// It keeps rows in the memory or the key-value store of one server.
    Local,
    /// It keeps rows in a file that other programs can read and write too.
    File,
    Join,
    Set,
    /// All servers read the same rows from Keeper.
    KeeperMap,
    Kafka,
    /// A queue other than Kafka. No system table shows its inserts.
    OtherQueue,
    View,
    MaterializedView,
    LiveView,
    WindowView,
    Dictionary,
    Merge,
    Null,
    Buffer,
    Distributed,
    Alias,
    /// A table that was created `AS` a table function, such as `remote(…)`.
    Proxy,
    Remote,
    /// The server or a script computes its rows, perhaps from other tables.
    Computed,
    /// Its rows are in another system.
    External,
    /// It may do anything, so each caller decides what is safe.
    Unknown,
}

use EngineClass::*;

const ENGINES: [(EngineClass, &str); 22] = [
    (Log, "Log TinyLog StripeLog"),
    (Local, "Memory EmbeddedRocksDB"),
    (File, "File SQLite DeltaLakeLocal IcebergLocal PaimonLocal"),
    (Join, "Join"),
    (Set, "Set"),
    (KeeperMap, "KeeperMap"),
    (Kafka, "Kafka"),
    (OtherQueue, "RabbitMQ NATS Pulsar S3Queue AzureQueue FileLog"),
    (View, "View"),
    (MaterializedView, "MaterializedView"),
    (LiveView, "LiveView"),
    (WindowView, "WindowView"),
    (Dictionary, "Dictionary"),
    (Merge, "Merge"),
    (Null, "Null"),
    (Buffer, "Buffer"),
    (Distributed, "Distributed"),
    (Alias, "Alias"),
    (Proxy, "Proxy StorageProxy"),
    (Remote, "Remote RemoteSecure"),
    (Computed, "Loop GenerateRandom FuzzJSON FuzzQuery Obfuscate Executable ExecutablePool"),
    (
        External,
        "URL S3 GCS OSS COSN HDFS Hive Azure AzureBlobStorage Iceberg IcebergS3 IcebergAzure IcebergHDFS DeltaLake DeltaLakeS3 \
         DeltaLakeAzure Hudi Paimon PaimonS3 PaimonAzure PaimonHDFS MySQL PostgreSQL MaterializedPostgreSQL ExternalDistributed \
         MongoDB Redis ODBC JDBC MSSQL Oracle BigQuery Elasticsearch YTsaurus ArrowFlight",
    ),
];

impl EngineClass {
    /// The definition of such a table names the table to which it passes its rows.
    pub const FORWARDING: [Self; 5] = [Alias, Buffer, Distributed, MaterializedView, Proxy];

    /// Such a table keeps rows on its server, or may do so.
    pub const KEEPING_ROWS: [Self; 7] = [MergeTree, Log, Local, File, Join, Set, Unknown];

    /// The names of the engines whose tables lose nothing with their server.
    pub fn names_without_rows() -> impl Iterator<Item = &'static str> {
        let classes =
            ENGINES.iter().filter(|(class, _)| *class != Buffer && !Self::KEEPING_ROWS.contains(class));
        classes.flat_map(|(_, names)| names.split_whitespace())
    }

    /// Takes the name in `system.tables.engine`.
    pub fn of(engine: &str) -> Self {
        if engine.ends_with("MergeTree") {
            return MergeTree;
        }
        match ENGINES.iter().find(|(_, names)| names.split(' ').any(|name| name == engine)) {
            Some((class, _)) => *class,
            None if engine.starts_with("System") => Computed,
            None => Unknown,
        }
    }

    /// The names of the engines of these classes, for a query. `MergeTree` and `Unknown` have no list.
    pub fn names(classes: &[Self]) -> Vec<&'static str> {
        let entries = classes.iter().filter_map(|wanted| ENGINES.iter().find(|(class, _)| class == wanted));
        entries.flat_map(|(_, names)| names.split(' ')).collect()
    }

    /// A SELECT takes the messages out of such a table.
    pub fn is_queue(self) -> bool {
        matches!(self, Kafka | OtherQueue)
    }

    /// Whether the cluster itself has, or may have, rows of such a table.
    pub fn may_store_rows(self) -> bool {
        matches!(self, MergeTree | Log | Local | File | Join | Set | KeeperMap | WindowView | Unknown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_has_one_class_and_only_its_whole_name_counts() {
        for (class, _) in ENGINES {
            for name in EngineClass::names(&[class]) {
                assert_eq!(EngineClass::of(name), class, "{name}");
            }
        }
        let others = ["ReplicatedSummingMergeTree", "SystemParts", "S3OfTheFuture", "TableProxy", ""];
        assert_eq!(others.map(EngineClass::of), [MergeTree, Computed, Unknown, Unknown, Unknown]);
    }
}
