//! Y-14: a rebalance sends each row to the shard that a Distributed table selects.

use super::criteria::Criteria;
use super::expression::{bare, objection, reads};
use super::identity::Scan;
use super::method::{Method, Pass, Unit};
use super::side::{Family, Side, Structure};
use super::storage::Storage;
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::distribution::{Layout, LayoutAnswer};
use crate::observation::inventory::Inventory;
use crate::observation::rebuild::Both;
use crate::rebuild::chunk::scaled;
use crate::record::rebuild::Variant;
use crate::sql::distributed::Distributed;
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::{TableName, Token, render};
use crate::sql::quoting::identifier;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Where rows belong.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sharding {
    pub cluster: String,
    /// None for a random key. A hash of the row, or of its keys if rows merge, takes its place, so that the proof can tell each row's shard.
    pub key: Option<String>,
    /// In the order of the shards.
    pub weights: Vec<u64>,
    /// Each server's place in `weights`.
    shards: BTreeMap<ServerUuid, usize>,
}

pub(crate) fn refused(distributed: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("rebalance.distributed: {}.{} {why}", distributed.database, distributed.table);
    Rule::Y14.blocks(ErrorCode::TargetInvalid, message)
}

impl Sharding {
    /// A writer may use any server, so all must select the same shard. An error continues "the table …".
    pub(crate) fn of(
        distributed: &TableName,
        target: &TableName,
        inventory: &Inventory,
        layouts: &LayoutAnswer,
    ) -> Result<Self, String> {
        let mut found = BTreeSet::new();
        let mut shards = BTreeMap::new();
        for member in &inventory.members {
            let layout = layouts.members.get(&member.server_uuid).cloned().unwrap_or_default();
            let key = key_on(&layout, distributed, target, &inventory.cluster).map_err(|why| {
                let remedy = "every server needs a Distributed table with a sharding key over the target";
                format!("{why} on {}; {remedy}", inventory.name_of(member))
            })?;
            found.insert((key, Vec::from_iter(layout.weights.values().copied().map(u64::from))));
            shards.insert(member.server_uuid.clone(), layout.weights.range(..member.shard).count());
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

    /// A row belongs to this server if its key leaves one of these remainders.
    fn remainders(&self, server: &ServerUuid) -> Range<u64> {
        let before = |shard: usize| self.weights.iter().take(shard).sum();
        self.shards.get(server).map_or(0..0, |shard| before(*shard)..before(shard + 1))
    }

    /// The `_shard_num` of a server.
    pub(crate) fn shard_of(&self, server: &ServerUuid) -> u64 {
        self.shards.get(server).map_or(0, |shard| *shard as u64 + 1)
    }

    /// `copiers` has a server of each replica group, under the group's name. Replicas may come and go.
    pub(crate) fn digest(&self, copiers: &BTreeMap<String, &ServerUuid>) -> Digest {
        let start = Canonical::new("rebalance/v1").text(self.key.as_deref().unwrap_or_default());
        let each = copiers.values().map(|server| self.remainders(server));
        each.fold(start, |all, own| all.number(own.start).number(own.end)).digest()
    }

    /// Gives each server its shard's share of what the `copiers` store together.
    pub(crate) fn share_out(&self, storage: &mut BTreeMap<ServerUuid, Storage>, copiers: &[&ServerUuid]) {
        let sources = Vec::from_iter(copiers.iter().filter_map(|it| storage.get(it).cloned()));
        for (server, own) in storage {
            let Range { start, end } = self.remainders(server);
            let share = |bytes: u64| scaled(bytes, end - start, self.total_weight());
            own.target_bytes = share(sources.iter().map(|it| it.target_bytes).sum());
            for volume in &mut own.volumes {
                let alike = sources.iter().flat_map(|it| &it.volumes).filter(|it| it.name == volume.name);
                volume.used.old = share(alike.map(|it| it.used.old).sum());
            }
        }
    }

    /// Why no statement can send rows as the Distributed table with these columns does, to a table with so many replica groups.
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

    /// Why these tables cannot be rebalanced. `forwarded` describes the Distributed table.
    pub(crate) fn objection(&self, method: &Method, forwarded: &Structure, groups: usize) -> Option<String> {
        let (mapping, key) = (&method.mapping, self.key.as_deref().unwrap_or("0"));
        if self.weights.len() < 2 {
            return Some("has only one shard; add the shard first".into());
        }
        if let Some(why) = self.routing_objection(forwarded, groups) {
            return Some(why);
        }
        for column in reads(key, &forwarded.columns) {
            let copied =
                mapping.inserted(&column.name).filter(|it| it.is_unchanged() && it.column.is_stored());
            if copied.is_none_or(|it| it.column.data_type != column.data_type) {
                return Some(format!(
                    "shards by {}, and another type or value hashes differently; give it the same type in the Distributed and the local tables, where it must not be an ALIAS",
                    column.name
                ));
            }
        }
        let new = &mapping.new;
        let keeps_keys_together = match new.family {
            Family::Plain => true,
            // Readers add up the rows of all shards and partitions, so later rows of a key may go anywhere.
            Family::Summing | Family::Aggregating => {
                new.follows_from(key, &[with_hashed_columns(new), new.identity()].concat())
            }
            _ => self.key.is_some() && new.follows_from(key, &with_hashed_columns(new)),
        };
        if mapping.old.family != new.family || !method.scans.is_empty() || method.unit == Unit::Partition {
            return Some("is over a table whose engine, keys or version would change too; do that in a separate rebuild".into());
        }
        let why = "can send the rows of one key to different shards, where they never merge; shard by columns of the sorting key";
        (!keeps_keys_together).then(|| why.to_owned())
    }

    /// Y-11 across shards: the shard is part of a row's old identity.
    pub(crate) fn extend(self, method: &mut Method, deduplicates: bool) {
        let (mapping, new) = (&method.mapping, &method.mapping.new);
        let identity = Both { old: vec!["_shard_num".to_owned()], new: method.criteria.identity.old.clone() };
        let version = mapping.on_old(new.version().or(new.sign()).map_or("0", |it| it));
        match (new.family, deduplicates) {
            (Family::Plain, _) => {}
            (Family::Summing | Family::Aggregating, _) => {
                method.criteria = Criteria::of(mapping, true, true);
                method.scans.extend(Scan::of_narrow_sums(mapping, identity.clone()));
                if let Some(names) = new.arbitrary_columns().filter(|_| !deduplicates) {
                    let old = names.into_iter().map(|it| mapping.on_old(&identifier(it))).collect();
                    method.scans.push(Scan::Joined { identity: Both { old, ..identity } });
                }
            }
            // The rows of a VersionedCollapsingMergeTree cancel each other in any order.
            (Family::Replacing, true) | (Family::VersionedCollapsing, _) => {
                method.criteria.regroups = true;
                method.scans.push(Scan::Tied { identity, version });
            }
            (Family::Replacing, false) => {
                let warning = "the rebalance fails if an update has gone to another shard than its row, unless you accept Deduplication";
                method.warnings.push(warning.to_owned());
                method.scans.push(Scan::Joined { identity });
            }
            (Family::Collapsing, _) => {
                let (mut values, sign) =
                    (mapping.old.columns.clone(), mapping.old.sign().and_then(|it| bare(it)));
                values.retain(|it| !deduplicates && it.is_ordinary() && Some(&it.name) != sign.as_ref());
                method.criteria.regroups = true;
                method.scans.push(Scan::Unchained { identity, sign: version, values });
            }
        }
        method.variant = Variant::Rebalance(self);
        if method.mapping.old.family == Family::Collapsing {
            method.pass = Pass::Staying { after: Box::new(Method { pass: Pass::Moving, ..method.clone() }) };
            method.scans.clear();
        }
    }

    /// The Distributed tables that send the target's rows elsewhere, and the other tables that are sharded alike.
    pub(crate) fn neighbours(&self, inlets: &Inlets, activity: &ActivityAnswer) -> Neighbours {
        let mut all = Neighbours::default();
        for forwarder in activity.members.iter().flat_map(|it| &it.forwarders) {
            let Some(Distributed { local, key: Some(key), .. }) = Distributed::of_engine(&forwarder.clause)
            else {
                continue;
            };
            let its = Self { key: deterministic(&key), ..self.clone() };
            let is_alike = its.key == self.key;
            if is_alike || !all.sharded.contains_key(&local) {
                all.sharded.insert(local.clone(), (forwarder.name.clone(), its));
            }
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
    /// Every local table that has a Distributed table with a sharding key, with the name and the sharding of that.
    pub(crate) sharded: BTreeMap<TableName, (TableName, Sharding)>,
}

/// The sorting key, and the columns of which it has a wide hash. Rows whose hashes collide were never meant to replace each other.
fn with_hashed_columns(table: &Side) -> Vec<String> {
    const HASHES: [&str; 7] =
        ["cityHash64", "farmHash64", "intHash64", "murmurHash3_64", "sipHash64", "sipHash128", "xxHash64"];
    let hashed = table.sorting_key.iter().filter_map(|element| {
        let (function, argument) = element.strip_suffix(')')?.split_once('(')?;
        HASHES.contains(&function.trim()).then(|| argument.trim().to_owned())
    });
    hashed.chain(table.sorting_key.iter().cloned()).collect()
}

fn key_on(
    layout: &Layout,
    name: &TableName,
    target: &TableName,
    cluster: &str,
) -> Result<Option<String>, String> {
    let (_, create) = layout.tables.get(&name.table).ok_or("is missing")?;
    if layout.weights.len() == 1 {
        return Distributed::any_key_over(create, target, cluster, &layout.macros).map(|_| None);
    }
    Ok(deterministic(&Distributed::key_over(create, target, cluster, &layout.macros)?))
}

/// None for a random key.
fn deterministic(key: &[Token]) -> Option<String> {
    let key = without_redundant(key);
    let is_random =
        |it: &Token| ["rand", "rand32", "rand64", "generateUUIDv4"].iter().any(|name| it.is_word(name));
    // With a number, as in `rand() % 2`, it may be meant to reach only some shards.
    let has_number = key.iter().any(|it| matches!(it, Token::Number(_)));
    (has_number || !key.iter().any(is_random)).then(|| render(&key))
}
