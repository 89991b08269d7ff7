//! What the servers say of the plain copies that a union starts from. The world itself knows only replicated tables.

use super::queries::Answering;
use super::servers::number_of;
use super::task::{Task, shard_of_server};
use crate::support::build::{OLD, server};
use crate::support::world::Inner;
use publication_protocol::admission::preflight::PreflightAnswer;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::rebuild::Table;
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::variants::replicate::shared::Overlap;
use publication_protocol::types::server_error::ALL_CONNECTION_TRIES_FAILED;
use std::collections::{BTreeMap, BTreeSet};

/// The candidate of a union must state its window, and each copy was created on its own server.
pub fn adapt_table(task: Task, number: u64, at: usize, table: &mut Table) {
    let (from, to) = if task.is_plain(number) {
        table.engine = "MergeTree".into();
        table.uuid = format!("{number}-{at}");
        (format!("ReplicatedMergeTree('{}', 'r')", table.keeper_path.take().unwrap()), "MergeTree")
    } else if task.is_union() {
        ("SETTINGS".to_owned(), "SETTINGS replicated_deduplication_window = 0,")
    } else {
        return;
    };
    table.engine_full = table.engine_full.replace(&from, to);
    table.create_query = table.create_query.replace(&from, to);
}

/// A copy has no row in `system.replicas`.
pub fn adapt_replicas(task: Task, mut answer: ReplicasAnswer) -> ReplicasAnswer {
    for fact in answer.replicas.iter_mut().flat_map(|replica| replica.tables.values_mut()) {
        if let TableFact::Generation { identity, replica_name, path_macros } = fact
            && task.is_union()
            && identity.uuid.as_str().ends_with(&format!("-{OLD:012}"))
        {
            identity.zookeeper_name.clear();
            identity.zookeeper_path.clear();
            replica_name.clear();
            path_macros.clear();
        }
    }
    answer
}

/// Keeper lists no replicas of a copy.
pub fn adapt_preflight(task: Task, world: &Inner, mut answer: PreflightAnswer) -> PreflightAnswer {
    for facts in &mut answer.replicas {
        let replica = world.replicas.iter().find(|it| server(it.number) == facts.server_uuid).unwrap();
        facts.replicas.retain(|set| replica.tables.get(&set.table).is_none_or(|it| !task.is_plain(*it)));
    }
    answer
}

/// The rows of each server's copy. One query reads them all.
fn copies(queries: &Answering<'_>) -> Result<Vec<BTreeSet<u64>>, u32> {
    let Answering { world, tables, method, .. } = queries;
    let mut copies = Vec::new();
    for (at, replica) in world.replicas.iter().enumerate() {
        if !replica.up {
            return Err(ALL_CONNECTION_TRIES_FAILED);
        }
        let number = number_of(world, at, &method.mapping.old.name)?;
        copies.push(BTreeSet::from_iter(tables.replica(number, at).ids(None)));
    }
    Ok(copies)
}

fn is_on_a_peer(copies: &[BTreeSet<u64>], at: usize, id: u64) -> bool {
    let mut peers = (0..copies.len()).filter(|it| *it != at && shard_of_server(*it) == shard_of_server(at));
    peers.any(|peer| copies[peer].contains(&id))
}

/// Whether another copy has one of this server's new rows, or with a share of the keys, any row of any server.
pub fn share_a_row(queries: &Answering<'_>, new_rows: &[u64], keys: &Keys) -> Result<bool, u32> {
    let copies = &copies(queries)?;
    if keys.is_share() {
        return Ok(copies
            .iter()
            .enumerate()
            .any(|(at, ids)| ids.iter().any(|id| is_on_a_peer(copies, at, *id))));
    }
    Ok(new_rows.iter().any(|id| is_on_a_peer(copies, queries.at, *id)))
}

/// The tables are so small that the sample has all their rows.
pub fn overlaps(queries: &Answering<'_>) -> Result<BTreeMap<u64, Overlap>, u32> {
    let copies = copies(queries)?;
    let sample = |(at, ids): (usize, &BTreeSet<u64>)| {
        let mirrored = ids.iter().filter(|id| is_on_a_peer(&copies, at, **id)).count();
        (
            at as u64 + 1,
            Overlap { sampled: ids.len() as u64, shared: mirrored as u64, mirrored: mirrored as u64 },
        )
    };
    Ok(copies.iter().enumerate().map(sample).collect())
}
