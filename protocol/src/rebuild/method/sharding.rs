//! Reads from a Distributed table which shard each row belongs on (Y-14).

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::distribution::{Layout, LayoutAnswer};
use crate::observation::inventory::Inventory;
use crate::rebuild::table::expression::objection;
use crate::rebuild::table::side::Structure;
use crate::sql::distributed::Distributed;
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::{TableName, Token, render, tokenize};
use crate::sql::varying::Varying;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::ServerUuid;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How a Distributed table assigns rows to shards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sharding {
    pub cluster: String,
    /// The sharding key, or `None` if it is random. The copy then shards by a hash of the row, or of its keys if the engine merges
    /// rows, so that each row's shard can be verified.
    pub key: Option<String>,
    /// The weight of each shard, in the order of the shards.
    pub weights: Vec<u64>,
    /// For each server, the index of its shard in `weights`.
    shards: BTreeMap<ServerUuid, usize>,
}

impl Sharding {
    /// Reads the sharding of the Distributed table. It must be the same on all servers, because a client may insert on any. An error is
    /// the rest of a sentence that begins with the table's name.
    pub(crate) fn of(
        distributed: &TableName,
        target: &TableName,
        inventory: &Inventory,
        layouts: &LayoutAnswer,
    ) -> Result<Self, String> {
        let mut found = BTreeSet::new();
        let mut shards = BTreeMap::new();
        for replica in &inventory.replicas {
            let layout = layouts.replicas.get(&replica.server_uuid).cloned().unwrap_or_default();
            let key = key_on(&layout, distributed, target, &inventory.cluster).map_err(|why| {
                let remedy = "every server needs a Distributed table with a sharding key over the target";
                format!("{why} on {}; {remedy}", inventory.name_of(replica))
            })?;
            found.insert((key, Vec::from_iter(layout.weights.values().copied().map(u64::from))));
            shards.insert(replica.server_uuid.clone(), layout.weights.range(..replica.shard).count());
        }
        let (key, weights) = found
            .pop_first()
            .filter(|_| found.is_empty())
            .ok_or("has different sharding keys or weights on the servers; make them equal")?;
        if weights.iter().all(|it| *it == 0) {
            return Err("has no shard with a weight; give one a weight".into());
        }
        Ok(Self { cluster: inventory.cluster.clone(), key, weights, shards })
    }

    pub fn total_weight(&self) -> u64 {
        self.weights.iter().sum()
    }

    /// A row belongs on this server if its sharding key, modulo the total weight, is in this range.
    pub(crate) fn remainders(&self, server: &ServerUuid) -> Range<u64> {
        let before = |shard: usize| self.weights.iter().take(shard).sum();
        self.shards.get(server).map_or(0..0, |shard| before(*shard)..before(shard + 1))
    }

    /// The `_shard_num` of a server.
    pub(crate) fn shard_of(&self, server: &ServerUuid) -> u64 {
        self.shards.get(server).map_or(0, |shard| *shard as u64 + 1)
    }

    /// Gives a digest that changes if rows would go to other shards. `copiers` has one server of each shard, under the name of its
    /// replica group, so adding or removing a replica does not change the digest.
    pub(crate) fn digest(&self, copiers: &BTreeMap<String, &ServerUuid>) -> Digest {
        let start = Canonical::new("rebalance/v1").text(self.key.as_deref().unwrap_or_default());
        let each = copiers.values().map(|server| self.remainders(server));
        each.fold(start, |all, own| all.number(own.start).number(own.end)).digest()
    }

    /// Says why the copy cannot route rows as the Distributed table does, if it cannot. `forwarded` describes that table, and `groups`
    /// is the number of replica sets that the local table has.
    pub(crate) fn routing_objection(&self, forwarded: &Structure, groups: usize) -> Option<String> {
        if groups != self.weights.len() {
            return Some(
                "is over a table that is not replicated shard by shard; give each shard its own Keeper path"
                    .into(),
            );
        }
        let why = objection(self.key.as_deref()?, &forwarded.columns)?;
        Some(format!("has an unusable sharding key: {why}; choose another key"))
    }

    /// Finds the Distributed tables that shard the target's rows by another key, and the other tables that are sharded by the same key.
    pub(crate) fn neighbours(&self, inlets: &Inlets, activity: &ActivityAnswer) -> Neighbours {
        let mut all = Neighbours::default();
        for forwarder in activity.replicas.iter().flat_map(|it| &it.forwarders) {
            let Some(Distributed { local, key: Some(key), .. }) = Distributed::of_engine(&forwarder.clause)
            else {
                continue;
            };
            let is_alike = deterministic(&key) == self.key;
            if inlets.is_end(&local) && !is_alike {
                all.misrouting.insert(forwarder.name.clone());
            } else if !inlets.is_end(&local) && is_alike && self.key.is_some() {
                all.alike.insert(local);
            }
        }
        all
    }
}

#[derive(Debug, Default)]
pub(crate) struct Neighbours {
    pub(crate) misrouting: BTreeSet<TableName>,
    pub(crate) alike: BTreeSet<TableName>,
}

fn key_on(
    layout: &Layout,
    name: &TableName,
    target: &TableName,
    cluster: &str,
) -> Result<Option<String>, String> {
    // The rows of a table without a sharding key go by a hash.
    if name == target {
        return Ok(None);
    }
    let (_, create) = layout.tables.get(&name.table).ok_or("is missing")?;
    if layout.weights.len() == 1 {
        return Distributed::any_key_over(create, target, cluster, &layout.macros).map(|_| None);
    }
    Ok(deterministic(&Distributed::key_over(create, target, cluster, &layout.macros)?))
}

/// Whether this sharding key gives a row the same shard each time.
pub fn is_deterministic(key: &str) -> bool {
    tokenize(key).and_then(|key| deterministic(&key)).is_some()
}

/// Gives the sharding key as SQL, or `None` if it is random.
fn deterministic(key: &[Token]) -> Option<String> {
    let key = without_redundant(key);
    let is_random = |it: &Token| matches!(it, Token::Word(name) if Varying::SpreadsRows.applies_to(name));
    // A key with a number, such as `rand() % 2`, does not count as random, because it may be meant to reach only some shards.
    let has_number = key.iter().any(|it| matches!(it, Token::Number(_)));
    (has_number || !key.iter().any(is_random)).then(|| render(&key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_digest_of_a_sharding_never_changes() {
        let server = ServerUuid::parse("00000000-0000-0000-0000-000000000001").expect("a UUID");
        let sharding = Sharding {
            cluster: "main".into(),
            key: deterministic(&tokenize("cityHash64(id)").expect("tokens")),
            weights: vec![1, 2],
            shards: [(server.clone(), 1)].into(),
        };
        assert_eq!(
            sharding.digest(&[("/t".to_owned(), &server)].into()).to_string(),
            "292f807a7488b76b80a7f064d65158f284bf564cbf807c4ec72a6c5c3564ff01"
        );
    }
}
