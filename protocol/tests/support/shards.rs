//! Several shards, with tables that were created host by host: a UUID for each replica, and a Keeper path for each shard.
//!
//! A shape is the number of replicas of each shard. Replicas are numbered from 1, shard by shard.

use super::build::{admissible, healthy, server};
use super::world::World;
use publication_protocol::admission::preflight::PreflightAnswer;
use publication_protocol::observation::generation::{GenerationIdentity, TableFact};
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::identity::{ServerUuid, TableUuid};

pub const TWO_BY_TWO: &[u32] = &[2, 2];

/// Shard and replica number of every replica.
fn places(shape: &[u32]) -> Vec<(u32, u32)> {
    (1..)
        .zip(shape)
        .flat_map(|(shard, replicas)| (1..=*replicas).map(move |replica| (shard, replica)))
        .collect()
}

fn number(of: &ServerUuid) -> u32 {
    (1..).find(|n| server(*n) == *of).expect("a member")
}

/// The UUID that a generation has on this replica.
pub fn own_uuid(generation: &TableUuid, replica: u32) -> TableUuid {
    TableUuid::parse(&generation.as_str().replacen("-0000-", &format!("-{replica:04}-"), 1)).expect("a UUID")
}

/// Turns the answers of one shard into those of this shape. The shards have ten rows in all.
pub fn spread(shape: &[u32], answer: &mut ReplicasAnswer) {
    let places = places(shape);
    for server in &mut answer.replicas {
        let at = number(&server.server_uuid);
        let (shard, replica) = places[at as usize - 1];
        for (row, place) in server.view.iter_mut().zip(&places) {
            (row.shard, row.replica) = *place;
        }
        for fact in server.tables.values_mut() {
            let TableFact::Generation { identity, replica_name, .. } = fact else { continue };
            identity.uuid = own_uuid(&identity.uuid, at);
            identity.zookeeper_path.push_str(&format!("/{shard}"));
            *replica_name = format!("r{replica}");
        }
        let replicas = healthy(shape[shard as usize - 1]).total_replicas;
        server
            .health
            .iter_mut()
            .for_each(|its| (its.total_replicas, its.active_replicas) = (replicas, replicas));
        let (each, rest) = (10 / shape.len() as u64, 10 % shape.len() as u64);
        server.count = server.count.map(|_| if shard == 1 { each + rest } else { each });
    }
}

/// The same for preflight.
pub fn spread_facts(shape: &[u32], answer: &mut PreflightAnswer) {
    for server in &mut answer.replicas {
        let (shard, replica) = places(shape)[number(&server.server_uuid) as usize - 1];
        let replicas = shape[shard as usize - 1];
        for set in &mut server.replicas {
            (set.own, set.total) = (format!("r{replica}"), replicas.into());
            set.names = (1..=replicas).map(|n| format!("r{n}")).collect();
        }
    }
}

/// Everybody healthy, before a publication over an existing target.
pub fn sharded(shape: &[u32]) -> ReplicasAnswer {
    let mut answer = admissible(shape.iter().sum());
    spread(shape, &mut answer);
    answer
}

pub fn sharded_world(shape: &'static [u32], existing: bool) -> World {
    let world = World::new(shape.iter().sum(), existing);
    world.lock().shards = Some(shape);
    world
}

/// Changes a table on these replicas, counted from 0.
pub fn alter(
    answer: &mut ReplicasAnswer,
    replicas: &[usize],
    name: &str,
    change: impl Fn(&mut GenerationIdentity),
) {
    for at in replicas {
        match answer.replicas[*at].tables.get_mut(name) {
            Some(TableFact::Generation { identity, .. }) => change(identity),
            other => panic!("{name} is {other:?}"),
        }
    }
}
