//! Checks and plans a rebalance, which copies each row to the shard that a Distributed table selects for it (Y-14).

use crate::admission::activity::ReplicaActivity;
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::scaled;
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::comparison::criteria::Criteria;
use crate::rebuild::comparison::identity::Scan;
use crate::rebuild::method::sharding::Sharding;
use crate::rebuild::method::{Method, Pass};
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::expression::{bare, reads};
use crate::rebuild::table::side::{Family, Side, Structure};
use crate::record::rebuild::Destination;
use crate::sql::parse::{TableName, Token, render, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::walk::{split_list, split_parenthesised};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Says what the risk of that name is.
pub const MIXED_READS: &str = "the shards switch at different moments, and a Distributed query in between counts moved rows twice or not at all";

pub(crate) fn refused(distributed: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("rebalance.distributed: {}.{} {why}", distributed.database, distributed.table);
    Rule::Y14.blocks(ErrorCode::TargetInvalid, message)
}

/// Finds a server that lacks a view which another server runs for inserts into one of these tables.
pub(crate) fn server_without_a_view<'a>(
    servers: &'a [ReplicaActivity],
    tables: &BTreeSet<TableName>,
) -> Option<(&'a ServerUuid, &'a TableName)> {
    let mut wanted =
        servers.iter().flat_map(|server| &server.triggers).filter(|(source, _)| tables.contains(source));
    wanted.find_map(|trigger| {
        let lacking = servers.iter().find(|server| !server.triggers.contains(trigger))?;
        Some((&lacking.server_uuid, &trigger.1))
    })
}

/// Without a Distributed table, only rows that readers add up may go to any shard. `keyed` has the Distributed tables over the target
/// that have a sharding key.
pub(crate) fn check_keyless(table: &Side, keyed: &BTreeSet<TableName>) -> Result<(), Finding> {
    let why = match keyed.first() {
        Some(other) => format!("{}.{} has a sharding key for the target; name it here", other.database, other.table),
        None if matches!(table.family, Family::Summing | Family::Aggregating) => return Ok(()),
        None => "no Distributed table with a sharding key is over the target, and only a Summing or Aggregating table can move without one; create it on every server".to_owned(),
    };
    Err(Rule::Y14.blocks(ErrorCode::TargetInvalid, format!("rebalance.distributed: {why}")))
}

/// Fails if an update could reach another shard than its row after the rebalance. `misrouting` has the Distributed tables over the
/// target whose sharding key is not that of `distributed`.
pub(crate) fn check_routes(
    table: &Side,
    distributed: &TableName,
    misrouting: &BTreeSet<TableName>,
) -> Result<(), Finding> {
    let takes_updates = table.family == Family::Replacing || table.sign().is_some();
    let Some(other) = misrouting.first().filter(|_| takes_updates) else { return Ok(()) };
    let message = format!(
        "rebalance: {}.{} has another sharding key than {}, so an update or a delete that is inserted through it would miss its row; create it again with the same key, or without one if it is only read",
        other.database, other.table, distributed.table
    );
    Err(Rule::Y14.blocks(ErrorCode::DependentsPresent, message))
}

impl Sharding {
    /// Replaces each server's table size in `storage` by the size that it will have after the rebalance: its shard's weighted share of
    /// the total. `copiers` has one server of each shard.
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
            // Readers add up the rows of all shards and partitions, so these engines may also be sharded at random or by the partition
            // key.
            Family::Summing | Family::Aggregating => {
                is_function_of(new, key, &[with_hashed_columns(new), new.identity()].concat())
            }
            _ => self.key.is_some() && is_function_of(new, key, &with_hashed_columns(new)),
        };
        if mapping.old.family != new.family || !method.scans.is_empty() || method.unit == Unit::Partition {
            return Some("is over a table whose engine, keys or version would change too; do that in a separate rebuild".into());
        }
        let why = "can send the rows of one key to different shards, where they never merge; shard by columns of the sorting key";
        (!keeps_keys_together).then(|| why.to_owned())
    }

    /// Turns `method` into a rebalance.
    pub(crate) fn extend(self, method: &mut Method, deduplicates: bool) {
        method.pool_keys(deduplicates);
        method.destination = Destination::ByKey(self);
        if method.mapping.old.family == Family::Collapsing {
            method.pass = Pass::Staying { after: Box::new(Method { pass: Pass::Moving, ..method.clone() }) };
            method.scans.clear();
        }
    }
}

impl Method {
    /// Adds the checks for rows with the same key on different servers, which will merge once they are in one table (Y-11).
    pub(super) fn pool_keys(&mut self, deduplicates: bool) {
        let (mapping, new) = (&self.mapping, &self.mapping.new);
        let identity = Both { old: vec!["_shard_num".to_owned()], new: self.criteria.identity.old.clone() };
        let version = mapping.on_old(new.version().or(new.sign()).map_or("0", |it| it));
        match (new.family, deduplicates) {
            (Family::Plain, _) => {}
            (Family::Summing | Family::Aggregating, _) => {
                self.criteria = Criteria::of(mapping, true, true);
                self.scans.extend(Scan::of_narrow_sums(mapping, identity.clone()));
                if let Some(names) = new.arbitrary_columns().filter(|_| !deduplicates) {
                    let old = names.into_iter().map(|it| mapping.on_old(&identifier(it))).collect();
                    self.scans.push(Scan::Joined { identity: Both { old, ..identity } });
                }
            }
            // The rows of a VersionedCollapsingMergeTree cancel each other in any order.
            (Family::Replacing, true) | (Family::VersionedCollapsing, _) => {
                self.criteria.regroups = true;
                self.scans.push(Scan::Tied { identity, version });
            }
            (Family::Replacing, false) => {
                let warning = "the rebalance fails if an update has gone to another shard than its row, unless you accept Deduplication";
                self.warnings.push(warning.to_owned());
                self.scans.push(Scan::Joined { identity });
            }
            (Family::Collapsing, _) => {
                let (mut values, sign) =
                    (mapping.old.columns.clone(), mapping.old.sign().and_then(|it| bare(it)));
                values.retain(|it| !deduplicates && it.is_ordinary() && Some(&it.name) != sign.as_ref());
                self.criteria.regroups = true;
                self.scans.push(Scan::Unchained { identity, sign: version, values });
            }
        }
    }
}

/// Whether rows that agree in these elements agree in the expression, which may also be a call with such arguments.
fn is_function_of(table: &Side, expression: &str, elements: &[String]) -> bool {
    let Some(tokens) = tokenize(expression) else { return false };
    let has_such_arguments = || match tokens.split_first().and_then(|(_, rest)| split_parenthesised(rest)) {
        Some((arguments, [])) => {
            split_list(arguments).into_iter().all(|it| is_function_of(table, &render(it), elements))
        }
        _ => false,
    };
    table.follows_from(expression, elements)
        || elements.iter().any(|element| tokenize(element).as_ref() == Some(&tokens))
        || (matches!(tokens.first(), Some(Token::Word(_))) && has_such_arguments())
}

/// Gives the sorting key's elements, plus the argument of each element that is a hash of 64 bits or more. Such a hash stands for its
/// argument, because rows whose hashes collide were never meant to replace each other.
fn with_hashed_columns(table: &Side) -> Vec<String> {
    const HASHES: [&str; 7] =
        ["cityHash64", "farmHash64", "intHash64", "murmurHash3_64", "sipHash64", "sipHash128", "xxHash64"];
    let hashed = table.sorting_key.iter().filter_map(|element| {
        let (function, argument) = element.strip_suffix(')')?.split_once('(')?;
        HASHES.contains(&function.trim()).then(|| argument.trim().to_owned())
    });
    hashed.chain(table.sorting_key.iter().cloned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-14
    #[test]
    fn every_server_needs_the_views_of_the_moved_rows() {
        let table = |name: &str| TableName { database: "db".into(), table: name.into() };
        let server = |number: u8, sources: &[&str]| ReplicaActivity {
            triggers: sources
                .iter()
                .map(|source| (table(source), table(&format!("{source}_view"))))
                .collect(),
            ..ReplicaActivity::idle(
                ServerUuid::parse(&format!("00000000-0000-0000-0000-00000000000{number}")).unwrap(),
            )
        };
        let servers = [server(1, &["events", "daily", "topic"]), server(2, &["events"])];
        assert_eq!(server_without_a_view(&servers, &[table("events")].into()), None);
        assert_eq!(
            server_without_a_view(&servers, &[table("events"), table("daily")].into()),
            Some((&servers[1].server_uuid, &table("daily_view")))
        );
    }
}
