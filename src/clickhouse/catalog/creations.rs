//! reads when a target and its candidate were created and last written to.

use crate::clickhouse::sql::creations as sql;
use crate::clickhouse::stack::Stack;
use crate::clickhouse::transport::Endpoint;
use crate::clickhouse::transport::connection::Connection;
use publication_protocol::admission::age::{Creation, Creations};
use publication_protocol::admission::writes::{LastWrite, MutationEnd, Numbering};
use publication_protocol::observation::failure::ReadFailure;
use serde::Deserialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Instant;

/// X-5 refuses most older ones anyway, and each takes room in the record.
const SIBLINGS_MAX: usize = 100;

#[derive(Deserialize)]
struct Defined {
    name: String,
    uuid: String,
    seconds: i64,
    server_started: i64,
}

#[derive(Deserialize)]
struct Partition {
    table: String,
    id: String,
    block: i64,
    /// The time of the oldest part that has this block.
    seconds: i64,
    oldest_active_seconds: Option<i64>,
    part_block: i64,
    rows: u64,
    outdated_rows: u64,
}

/// The mutations of a partition.
#[derive(Deserialize)]
struct Mutation {
    table: String,
    /// Empty for a plain table, whose mutations have one number for all partitions.
    partition: String,
    /// The number and the time of the last unfinished one, or 0.
    block: i64,
    seconds: i64,
    /// The id of the last finished one, or empty. The ids of a replicated table sort by age.
    last_done: String,
}

#[derive(Deserialize)]
struct Node {
    parent: String,
    name: String,
    /// For an entry of the replication log: the partition from which it may remove rows without a block number.
    cut: String,
    created_seconds: i64,
    created_by: i64,
    /// The entries of one partition are read as one node. This is the first of them.
    first_created_by: i64,
    children_changed_by: i64,
    changed_by: i64,
    has_lost_children: bool,
    /// For entries of the replication log: by how many seconds Keeper's clock was ahead of each replica that wrote one.
    keeper_ahead: BTreeMap<String, i64>,
}

#[derive(Deserialize)]
struct ReplicaRow {
    table: String,
    path: String,
    ensemble: String,
    name: String,
    replica_path: String,
}

/// What one replica shows of one table.
struct Table<'a> {
    uuid: String,
    server: String,
    defined_seconds: i64,
    server_started: i64,
    /// The same on the replicas that share its rows.
    group: String,
    is_replicated: bool,
    partitions: Vec<&'a Partition>,
    mutations: Vec<&'a Mutation>,
    /// Empty for a plain table.
    replica: &'a str,
    /// The nodes of all tables, or none if this one is not in the default ensemble.
    nodes: &'a [Node],
    /// By how many seconds Keeper's clock is ahead of this replica's, at most.
    keeper_ahead: Option<i64>,
}

impl Table<'_> {
    fn children(&self, of: &str) -> impl Iterator<Item = &Node> {
        let parent = format!("{}{of}", self.group);
        self.nodes.iter().filter(move |it| it.parent == parent)
    }

    /// Keeper keeps the creation of a replicated table's nodes through every ALTER. Any other table is at least as old as its
    /// definition and its oldest part.
    fn creation(&self) -> Creation {
        let node = self.children("").find(|it| it.name == "replicas");
        let parts = self.partitions.iter().filter_map(|it| it.oldest_active_seconds);
        Creation {
            seconds: node.map_or_else(|| parts.fold(self.defined_seconds, i64::min), |it| it.created_seconds),
            transaction: node.map(|it| it.created_by),
            uuid: self.uuid.clone(),
            nodes_late_seconds: node
                .zip(self.keeper_ahead)
                .map(|(node, ahead)| node.created_seconds - ahead - self.defined_seconds),
        }
    }

    /// A replica writes the id of each mutation that it has finished to its node `mutation_pointer`.
    fn last_mutation_end(&self) -> Option<MutationEnd> {
        let below = format!("/replicas/{}", self.replica);
        let pointer = self.children(&below).find(|node| node.name == "mutation_pointer")?;
        Some(MutationEnd { transaction: pointer.changed_by, replica_since: pointer.created_by })
    }

    /// The transaction of the oldest entry of the replication log, if older ones were removed.
    fn log_start(&self) -> Option<i64> {
        self.children("").find(|node| node.name == "log" && node.has_lost_children)?;
        self.children("/log").map(|entry| entry.first_created_by).min()
    }

    /// Whatever changes the rows of a partition first creates a child of its node in `block_numbers`, and Keeper remembers the last
    /// such transaction. Merges and fetches create none. ClickHouse Keeper does not note when that child is removed, which is the
    /// commit. The same transaction creates an entry in the replication log, so those entries count too.
    fn writes(&self) -> Vec<LastWrite> {
        let parts = BTreeMap::from_iter(self.partitions.iter().map(|it| (&it.id, it)));
        let commits = BTreeMap::from_iter(self.children("/log").map(|it| (&it.name, it.created_by)));
        let cuts = BTreeMap::from_iter(self.children("/log").map(|entry| (&entry.cut, entry.created_by)));
        let log_start = self.log_start();
        let mut transactions = BTreeMap::from_iter(parts.keys().map(|id| (*id, None)));
        transactions
            .extend(self.children("/block_numbers").map(|it| (&it.name, Some(it.children_changed_by))));
        let numbering = match self.creation().transaction {
            Some(since) => Numbering::Transactions { since },
            None if self.is_replicated => Numbering::ByPartition,
            None => Numbering::Plain,
        };
        let mutations = BTreeMap::from_iter(self.mutations.iter().map(|its| (its.partition.as_str(), *its)));
        let mutations_of = |id: &str| mutations.get(id).or(mutations.get("")).copied();
        let last_done = self.mutations.iter().map(|its| &its.last_done).max().filter(|id| !id.is_empty());
        let end = self.last_mutation_end();
        let write = |(id, transaction): (&String, Option<i64>)| LastWrite {
            uuid: self.uuid.clone(),
            server: self.server.clone(),
            group: self.group.clone(),
            partition: id.clone(),
            transaction: transaction.filter(|it| *it > 0),
            commit: commits.get(id).copied(),
            unnumbered: cuts.get(id).copied().max(log_start),
            block: parts.get(id).map_or(-1, |it| it.block),
            seconds: parts.get(id).map_or(0, |it| it.seconds),
            part_block: parts.get(id).map_or(-1, |it| it.part_block),
            has_rows: parts.get(id).is_some_and(|part| part.rows > 0),
            has_outdated_rows: parts
                .get(id)
                .is_some_and(|part| part.outdated_rows > 0 && !id.starts_with("patch-")),
            is_mutating: mutations_of(id).is_some_and(|its| its.block > 0),
            mutation_end: end
                .filter(|_| mutations_of(id).is_some_and(|its| Some(&its.last_done) == last_done)),
            numbering,
            server_started: self.server_started,
        };
        transactions.into_iter().map(write).filter(|it| it.transaction.is_some() || it.block >= 0).collect()
    }
}

pub(super) async fn read(connection: &Connection, database: &str, tables: &[&str]) -> Creations {
    let one = |endpoint| async move {
        let found = Tables::read(connection, endpoint, database, tables).await?;
        Ok(found.last_writes(connection, endpoint).await?.0)
    };
    let (replicas, failures) = connection.at_each(one).await;
    of_all(replicas, failures)
}

pub(super) fn of_all(replicas: Vec<Creations>, failures: Vec<(String, ReadFailure)>) -> Creations {
    let mut all = Creations { failures, ..Creations::default() };
    for replica in replicas {
        all.tables.extend(replica.tables);
        all.writes.extend(replica.writes);
        all.siblings.extend(replica.siblings);
    }
    all
}

/// What one replica shows of the tables that a write does not change.
pub(super) struct Tables<'a> {
    database: &'a str,
    names: &'a [&'a str],
    defined: Vec<Defined>,
    /// They are named like candidates of the same target, and may include the candidate itself.
    siblings: Vec<Defined>,
    replicas: Vec<ReplicaRow>,
}

impl<'a> Tables<'a> {
    pub(super) async fn read(
        connection: &Connection,
        endpoint: &Endpoint,
        database: &'a str,
        names: &'a [&'a str],
    ) -> Result<Self, ReadFailure> {
        let mut stack = Stack::read(connection, endpoint, &sql::of_tables(database, names)).await?;
        Ok(Self { database, names, defined: stack.rows()?, siblings: stack.rows()?, replicas: stack.rows()? })
    }

    /// Reads the rest. Also gives the time at which that request was sent.
    pub(super) async fn last_writes(
        self,
        connection: &Connection,
        endpoint: &Endpoint,
    ) -> Result<(Creations, Instant), ReadFailure> {
        // `system.zookeeper` shows the default ensemble only.
        let shown = self.replicas.iter().filter(|replica| replica.ensemble == "default");
        let paths = Vec::from_iter(shown.flat_map(|ReplicaRow { path, replica_path, .. }| {
            [path.clone(), format!("{path}/block_numbers"), format!("{path}/log"), replica_path.clone()]
        }));
        let mut reads = Vec::from(sql::of_parts(self.database, self.names));
        reads.extend((!paths.is_empty()).then(|| sql::of_nodes(&paths)));
        let stack = Stack::read(connection, endpoint, &reads).await?;
        let sent = stack.sent;
        Ok((of_replica(self, stack)?, sent))
    }
}

fn of_replica(tables: Tables<'_>, mut stack: Stack) -> Result<Creations, ReadFailure> {
    let Tables { names, defined, mut siblings, replicas, .. } = tables;
    let mut partitions: Vec<Partition> = stack.rows()?;
    let mutations: Vec<Mutation> = stack.rows()?;
    for mutation in &mutations {
        let is_pending_in = |partition: &&mut Partition| {
            partition.table == mutation.table
                && (mutation.partition.is_empty() || mutation.partition == partition.id)
                && partition.block < mutation.block
        };
        for partition in partitions.iter_mut().filter(is_pending_in) {
            (partition.block, partition.seconds) = (mutation.block, mutation.seconds);
        }
    }
    let nodes: Vec<Node> = stack.rows()?;
    let own_entries =
        nodes.iter().flat_map(|node| replicas.iter().filter_map(|it| node.keeper_ahead.get(&it.name)));
    let keeper_ahead = own_entries.max().copied();
    siblings.retain(|table| !names.contains(&table.name.as_str()));
    siblings.sort_by_key(|table| Reverse(table.seconds));
    let siblings = siblings.into_iter().take(SIBLINGS_MAX).map(|table| table.uuid).collect();
    let mut found = Creations { siblings, ..Creations::default() };
    for Defined { name, uuid, seconds: defined_seconds, server_started } in defined {
        let replica = replicas.iter().find(|it| it.table == name);
        let table = Table {
            group: replica.map_or_else(|| format!("{}{uuid}", stack.server), |it| it.path.clone()),
            is_replicated: replica.is_some(),
            uuid,
            server: stack.server.to_string(),
            defined_seconds,
            server_started,
            partitions: partitions.iter().filter(|it| it.table == name).collect(),
            mutations: mutations.iter().filter(|mutation| mutation.table == name).collect(),
            replica: replica.map_or("", |replica| &replica.name),
            nodes: if replica.is_some_and(|it| it.ensemble == "default") { &nodes } else { &[] },
            keeper_ahead,
        };
        found.tables.push(table.creation());
        found.writes.extend(table.writes());
    }
    Ok(found)
}
