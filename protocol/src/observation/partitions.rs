//! T: what the replicas report about the partitions of the target, the source and the twin.

use super::failure::ReadFailure;
use super::inventory::{Inventory, Replica};
use super::unread::read_failures;
use crate::sql::elements::Element;
use crate::sql::engine::EngineName;
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::{fingerprint, table_elements, tokenize};
use crate::sql::table::ttl::Ttl;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::rule::Rule;
use std::collections::BTreeMap;

/// What to read of every replica, each at its own endpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct PartitionAsk {
    /// Database of the tables.
    pub database: String,
    /// The live table. Only its listed partitions are read.
    pub target: String,
    /// The table with the new partitions.
    pub source: String,
    pub twin: Option<String>,
    /// The listed partitions.
    pub partitions: Vec<String>,
    /// How the `log_comment` of the operation's statements begins, if running ones are to be counted.
    pub running: Option<String>,
    /// T-4: the Keeper path of the target, for each replica that is to read its log.
    pub logs: BTreeMap<ServerUuid, String>,
    /// T-4: the source's name before it was renamed. A log entry may have either name.
    pub former_source: Option<String>,
    /// T-4: whether to look for parts that the target shares with the source.
    pub links: bool,
    /// T-2: whether to read [`PartedTable::zones`].
    pub zones: bool,
    /// Whether to read [`ReplicaPartitions::mutations`].
    pub mutations: bool,
    /// Whether to read [`ReplicaPartitions::outdated`].
    pub outdated: bool,
    /// T-2: whether to read [`ReplicaPartitions::deadlines`], which scans the columns of the TTLs in the source.
    pub deadlines: bool,
    /// T-6: how long ago a pause of the target began, if [`ReplicaPartitions::has_lost_an_insert`] is to be read.
    pub pause_age_seconds: Option<u64>,
}

impl PartitionAsk {
    /// The parts of both tables.
    pub fn new(names: &Names, partitions: &[String]) -> Self {
        Self {
            database: names.database.clone(),
            target: names.target.clone(),
            source: names.candidate.clone(),
            partitions: partitions.to_vec(),
            zones: true,
            ..Self::default()
        }
    }
}

/// The active parts of one partition that have rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Parts {
    /// Without FINAL.
    pub rows: u64,
    /// On disk.
    pub bytes: u64,
    /// The lowest block number. Only a drop or a replacement raises it.
    pub lowest: i64,
    /// The highest block number or mutation version.
    pub highest: i64,
    /// The same without the mutations.
    pub highest_block: i64,
    /// A mutation has not reached all of them.
    pub mutating: bool,
    /// A lightweight update of them exists only as a patch part.
    pub patched: bool,
}

/// One table on one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct PartedTable {
    /// Name of its engine.
    pub engine: String,
    /// Its engine clause, with keys and settings.
    pub engine_full: String,
    pub storage_policy: String,
    /// Partition key, sorting key and primary key.
    pub keys: [String; 3],
    /// Name and type of each column.
    pub columns: Vec<(String, String)>,
    /// Name and time zone of each column that a key may depend on, and whose type names no zone.
    pub zones: Vec<(String, String)>,
    /// By id. A partition without rows is left out.
    pub partitions: BTreeMap<String, Parts>,
    /// Digest of its elements and sampling key. Unlike the stored schema digest, it ignores redundant parentheses.
    pub(crate) elements: Option<Digest>,
    /// What that digest covers, by name.
    pub(crate) named_elements: Vec<Element>,
    /// The TTLs that delete rows or clear a column.
    pub(crate) ttls: Vec<Ttl>,
}

impl PartedTable {
    /// Notes what `create_table_query` and `sampling_key` say.
    pub fn define(&mut self, create_query: &str, sampling_key: &str) {
        self.elements = table_elements(create_query).zip(tokenize(sampling_key)).map(|(elements, key)| {
            let [elements, key] = [elements, key].map(|tokens| fingerprint(&without_redundant(&tokens)));
            Canonical::new("elements").text(&elements).text(&key).digest()
        });
        self.named_elements = Element::all_in(create_query, sampling_key);
        self.ttls = Ttl::all_in(create_query);
    }

    /// The TTLs whose deadline the parts of a source must have.
    pub fn ttls_with_deadline(&self) -> Vec<&Ttl> {
        self.ttls.iter().filter(|ttl| ttl.has_deadline()).collect()
    }

    /// Whether a merge can combine rows.
    pub(crate) fn merges_rows(&self) -> bool {
        self.engine.merges_rows()
    }

    pub(crate) fn rows(&self, partition: &str) -> u64 {
        self.partitions.get(partition).map_or(0, |parts| parts.rows)
    }

    /// merges do not change it.
    pub(crate) fn version(&self) -> Digest {
        let add = |version: Canonical, (id, parts): (&String, &Parts)| {
            let rows = if self.merges_rows() { 0 } else { parts.rows };
            version.text(id).text(&format!("{}-{}", parts.lowest, parts.highest)).number(rows)
        };
        self.partitions.iter().fold(Canonical::new("partitions/v1"), add).digest()
    }
}

/// T-2: REPLACE PARTITION copies parts as they are, so the copy would lack what has not been written into them yet.
pub(crate) fn unsettled(names: &Names, name: &str, table: &PartedTable, replica: &str) -> Option<Finding> {
    const APPLY: &str = "Run ALTER TABLE … APPLY PATCHES on that table. The publication then continues.";
    const AWAIT: &str = "The publication continues when it has finished. If system.mutations shows that it fails, run KILL MUTATION.";
    // X-6 counts both as a write to the target.
    const APPLY_AND_LOAD: &str = "Run ALTER TABLE … APPLY PATCHES on that table. That counts as a write, so load a new candidate afterwards, unless this publication has discardWrites: true.";
    const AWAIT_AND_LOAD: &str = "Wait until it has finished, and load a new candidate afterwards, unless this publication has discardWrites: true. If system.mutations shows that it fails, run KILL MUTATION.";
    let (id, parts) = table.partitions.iter().find(|(_, parts)| parts.mutating || parts.patched)?;
    let (field, code, after_mutation, after_patch) = match name == names.target {
        true => ("target", ErrorCode::TargetInvalid, AWAIT_AND_LOAD, APPLY_AND_LOAD),
        false => ("candidate", ErrorCode::CandidateNotConverged, AWAIT, APPLY),
    };
    let (what, remedy) = match parts.mutating {
        true => ("an unfinished mutation", after_mutation),
        false => ("a lightweight update that needs APPLY PATCHES", after_patch),
    };
    let message = format!("{field}: partition {id} of {name} has {what} on {replica}");
    Some(Rule::T2.waits(code, message).remedied(remedy))
}

/// When the first and the last row of a part expire, in seconds since 1970. 0 stands for never.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Expiry {
    /// The earliest.
    pub first: i64,
    /// The latest.
    pub last: i64,
}

/// One part of the source under one TTL of the target.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartDeadline {
    /// Its name.
    pub part: String,
    /// None for the TTL of the rows.
    pub column: Option<String>,
    /// The TTL gives a day, not a time.
    pub is_date: bool,
    /// What the TTL gives for the rows.
    pub due: Expiry,
    /// What the part stores. None if the server did not list the part.
    pub stored: Option<Expiry>,
}

/// What the target's replication log in Keeper still holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct TableLog {
    /// The number of every entry.
    pub entries: Vec<u64>,
    /// The REPLACE_RANGE entries: number, partition id, and whether the entry names the source.
    pub replacements: Vec<(u64, String, bool)>,
    /// The entries that add a part: number and partition id.
    pub additions: Vec<(u64, String)>,
}

/// What one replica answered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ReplicaPartitions {
    /// The live table.
    pub target: PartedTable,
    /// The table with the new partitions.
    pub source: PartedTable,
    pub twin: PartedTable,
    /// The target's engine clause, with a Keeper path that depends on the new table's UUID. Empty if the target's own will do.
    pub twin_engine: String,
    /// `index_granularity_bytes` is 0 for a table that does not set it.
    pub fixed_granules: bool,
    /// The target has no active part, in any partition.
    pub target_is_empty: bool,
    /// The target's replica is read-only, or has no Keeper session.
    pub readonly: bool,
    /// REPLACE_RANGE entries in the target's replication queue.
    pub queued_ranges: u64,
    /// `max_partition_size_to_drop` as it holds for the user; 0 = no limit.
    pub drop_bytes_max: u64,
    /// See [`PartitionAsk::running`].
    pub running: u64,
    /// See [`PartitionAsk::logs`].
    pub log: Option<TableLog>,
    /// Parts of the target, outdated ones too, with the files of a part of the source: partition id, block number and rows.
    pub links: Vec<(String, i64, u64)>,
    /// For each listed partition of the target, the lowest block number of its inactive parts that have rows and are still on disk.
    pub outdated: BTreeMap<String, i64>,
    /// The target's mutations: partition id, which is empty for a plain table, block number, and the first words of the command.
    pub mutations: Vec<(String, i64, String)>,
    /// See [`PartitionAsk::deadlines`].
    pub deadlines: Vec<PartDeadline>,
    /// The pause has refused an insert that nobody repeats, or it may have and the server has no query log.
    pub has_lost_an_insert: bool,
}

impl ReplicaPartitions {
    /// Whether this partition of the target has inactive parts that no active part covers.
    pub(crate) fn has_replaced_parts_on_disk(&self, partition: &str) -> bool {
        let active = self.target.partitions.get(partition);
        self.outdated.get(partition).is_some_and(|block| active.is_none_or(|parts| *block < parts.lowest))
    }
}

/// What all replicas answered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct PartitionAnswer {
    /// Every answer.
    pub replicas: Vec<(ServerUuid, ReplicaPartitions)>,
    /// Endpoints that gave none, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// A replica with its answer.
pub(crate) type Answering<'a> = (&'a Replica, &'a ReplicaPartitions);

impl PartitionAnswer {
    /// B-2: the answers of these groups, if every replica gave one.
    pub(crate) fn by_group<'a>(
        &'a self,
        inventory: &Inventory,
        groups: &[Vec<&'a Replica>],
    ) -> Result<Vec<Vec<Answering<'a>>>, Finding> {
        read_failures(&self.failures).map_or(Ok(()), Err)?;
        let replica = |node: &&'a Replica| {
            let found = self.replicas.iter().find(|(server, _)| *server == node.server_uuid);
            found.map(|(_, its)| (*node, its)).ok_or_else(|| {
                let message = format!("{} returned no information about partitions", inventory.name_of(node));
                Rule::B2.waits(ErrorCode::EndpointUnavailable, message)
            })
        };
        groups.iter().map(|group| group.iter().map(replica).collect()).collect()
    }
}
