//! Checks `distributeBy`: each row of the candidate must be on the shard where a Distributed table would have put it. Rule P-5.
//!
//! [`Distribution::of`] judges the definitions and says what to scan, and [`Distribution::judge`] judges the scans.

mod facts;

pub use crate::sql::sharding_key::ShardingKey;
pub use facts::{Layout, LayoutAnswer, LayoutAsk, Scan, ScanAnswer, Scanned};

use crate::admission::Terms;
use crate::observation::failure::{ReadFailure, Silence};
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::{read_failure, read_failures};
use crate::sql::distributed::Distributed;
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::TableName;
use crate::sql::table::column::Column;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies::SAME_VIEW;
use crate::types::rule::Rule;
use crate::types::server_error::TIMEOUT_EXCEEDED;
use crate::types::text::amount;

const FIX_TABLE: &str = "Create that Distributed table over the target on every replica, with a supported sharding key (docs/guides/shards.md), or create a new object with another `spec.distributeBy`.";
const FIX_COLUMN: &str = "Give the candidate the columns of the sharding key as stored columns, with the types that the Distributed table has.";
const FIX_ROWS: &str = "Empty the candidate on every shard, and load it through a Distributed table that has the same cluster and sharding key.";
const GRANT: &str = "distributeBy reads system.parts and system.macros. Run the statements that `publication-operator grants` prints.";
const TOO_SLOW: &str = "The operator retries. If the scan never ends in time, publish with a new object that has no `spec.distributeBy`.";

/// The Distributed engine accepts no other type of key.
const KEY_TYPES: [&str; 9] =
    ["Bool", "Int8", "Int16", "Int32", "Int64", "UInt8", "UInt16", "UInt32", "UInt64"];

/// What to read, if the publication asks for the proof.
pub fn ask(names: &Names, terms: &Terms) -> Option<LayoutAsk> {
    Some(LayoutAsk {
        cluster: names.cluster.clone(),
        database: names.database.clone(),
        distributed: terms.distribute_by.clone()?,
        candidate: names.candidate.clone(),
    })
}

/// Where the candidate's rows belong.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Distribution {
    distributed: String,
    /// Each with the name of its replica.
    scans: Vec<(String, Scan)>,
    version: Digest,
}

impl Distribution {
    /// Judges the Distributed table and the candidate's columns on every replica.
    pub fn of(
        names: &Names,
        ask: &LayoutAsk,
        inventory: &Inventory,
        answer: &LayoutAnswer,
    ) -> Result<Self, Finding> {
        if let Some(unread) = read_failures(&answer.failures) {
            let denied = answer.failures.iter().any(|(_, failure)| *failure == ReadFailure::AccessDenied);
            return Err(if denied { unread.remedied(GRANT) } else { unread });
        }
        let mut replicas = Vec::new();
        for replica in &inventory.replicas {
            let name = inventory.name_of(replica);
            let layout = answer.replicas.get(&replica.server_uuid);
            let layout = layout.ok_or_else(|| read_failure(&name, ReadFailure::Unavailable))?;
            let key = key_on(names, &ask.distributed, layout, &name)?;
            replicas.push(Seen { replica, name, layout, key });
        }
        agree(&ask.distributed, &replicas)?;

        let mut version = Canonical::new("distribution/v1");
        let mut scans = Vec::new();
        // The replicas of a shard have converged (B-8), so the first stands for all.
        for shard in replicas.chunk_by(|a, b| a.replica.shard == b.replica.shard) {
            let Seen { name, layout, .. } = &shard[0];
            let scan = shard[0].scan(names)?;
            let contents = (layout.tables.get(&names.candidate), &layout.versions);
            version = version.text(&format!("{scan:?}{contents:?}"));
            scans.push((name.clone(), scan));
        }
        Ok(Self { distributed: ask.distributed.clone(), scans, version: version.digest() })
    }

    /// One for each shard.
    pub fn scans(&self) -> Vec<Scan> {
        self.scans.iter().map(|(_, scan)| scan.clone()).collect()
    }

    /// Covers everything that the scans depend on: the key, the weights, and the candidate with its contents. It is only
    /// compared within one process.
    pub(crate) fn version(&self) -> Digest {
        self.version
    }

    /// One finding for each shard that was not proved right, worst first.
    pub fn judge(&self, answer: &ScanAnswer) -> Vec<Finding> {
        let of = |(replica, scan): &(String, Scan)| match answer
            .get(&scan.server)
            .unwrap_or(&Err(ReadFailure::Unavailable))
        {
            Ok(scanned) => self.misplaced(replica, scanned),
            Err(failure) => Some(unscanned(replica, *failure)),
        };
        let mut findings: Vec<Finding> = self.scans.iter().filter_map(of).collect();
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        findings
    }

    fn misplaced(&self, replica: &str, scanned: &Scanned) -> Option<Finding> {
        let Scanned { key_type, rows, misplaced } = scanned;
        if !KEY_TYPES.contains(&key_type.as_str()) {
            let what = format!("has a sharding key of type {key_type}, not an integer of up to 64 bits,");
            return Some(unusable(&self.distributed, &what, replica));
        }
        (*misplaced > 0).then(|| {
            let message = format!(
                "distributeBy: {misplaced} of {} of the candidate on {replica} belong to another shard, by the sharding key of {}",
                amount(rows, "row"),
                self.distributed
            );
            Rule::P5.blocks(ErrorCode::CandidateInvalid, message).remedied(FIX_ROWS)
        })
    }
}

struct Seen<'a> {
    replica: &'a Replica,
    name: String,
    layout: &'a Layout,
    key: ShardingKey,
}

impl Seen<'_> {
    /// Each shard has as many remainders as its weight, in the order of the shards.
    fn scan(&self, names: &Names) -> Result<Scan, Finding> {
        let (weights, shard) = (&self.layout.weights, self.replica.shard);
        let up_to = |last: u32| weights.range(..=last).map(|(_, weight)| u64::from(*weight)).sum::<u64>();
        let (end, total_weight) = (up_to(shard), up_to(u32::MAX));
        let Some(own) = weights.get(&shard).filter(|_| total_weight > 0) else {
            let message = format!("distributeBy: system.clusters on {} gives no shard a weight", self.name);
            return Err(Rule::P5.blocks(ErrorCode::TargetInvalid, message).remedied(SAME_VIEW));
        };
        Ok(Scan {
            server: self.replica.server_uuid.clone(),
            table: TableName { database: names.database.clone(), table: names.candidate.clone() },
            key: self.key.clone(),
            total_weight,
            remainders: end - u64::from(*own)..end,
        })
    }
}

/// A reader may use the Distributed table of any replica, so all of them must select the same shard.
fn agree(distributed: &str, replicas: &[Seen<'_>]) -> Result<(), Finding> {
    let Some((first, others)) = replicas.split_first() else { return Ok(()) };
    if let Some(other) = others.iter().find(|other| other.key != first.key) {
        let what = format!("has one sharding key on {} and another", first.name);
        return Err(unusable(distributed, &what, &other.name));
    }
    if let Some(other) = others.iter().find(|other| other.layout.weights != first.layout.weights) {
        let message =
            format!("distributeBy: the shards have other weights on {} than on {}", other.name, first.name);
        return Err(Rule::P5.blocks(ErrorCode::TargetInvalid, message).remedied(SAME_VIEW));
    }
    Ok(())
}

/// The sharding key, if this replica's table is a Distributed table over the target and the candidate has the key's columns.
fn key_on(names: &Names, distributed: &str, layout: &Layout, replica: &str) -> Result<ShardingKey, Finding> {
    let refuse = |what: &str| unusable(distributed, what, replica);
    let (_, create) = layout.tables.get(distributed).ok_or_else(|| refuse("is missing"))?;
    let target = TableName { database: names.database.clone(), table: names.target.clone() };
    let key = Distributed::key_over(create, &target, &names.cluster, &layout.macros)
        .map_err(|what| refuse(&what))?;
    let key = ShardingKey::parse(&without_redundant(&key))
        .map_err(|why| refuse(&format!("has a sharding key that {why},")))?;

    let candidate = layout.tables.get(&names.candidate).and_then(|(_, create)| Column::all_of(create));
    let (candidate, own) = (candidate.unwrap_or_default(), Column::all_of(create).unwrap_or_default());
    for name in key.columns() {
        // Another type hashes differently. An ALIAS is more of the author's SQL, which the operator's user would evaluate.
        let stored = |columns: &[Column]| {
            columns.iter().find(|column| column.name == *name && column.is_stored()).cloned()
        };
        let wanted = stored(&own)
            .ok_or_else(|| refuse(&format!("has a sharding key whose {name} is not a stored column")))?;
        if !stored(&candidate).is_some_and(|column| column.has_type_of(&wanted)) {
            let message = format!(
                "distributeBy: the candidate on {replica} does not store column {name} with the type that it has in {distributed}"
            );
            return Err(Rule::P5.blocks(ErrorCode::CandidateInvalid, message).remedied(FIX_COLUMN));
        }
    }
    Ok(key)
}

fn unusable(distributed: &str, what: &str, replica: &str) -> Finding {
    let message = format!("distributeBy.table: {distributed} {what} on {replica}");
    Rule::P5.blocks(ErrorCode::TargetInvalid, message).remedied(FIX_TABLE)
}

fn unscanned(replica: &str, failure: ReadFailure) -> Finding {
    let waits = |what: &str| {
        Rule::P5.waits(
            ErrorCode::CandidateInvalid,
            format!("distributeBy: the scan of the candidate on {replica} {what}"),
        )
    };
    match failure {
        ReadFailure::NoAnswer(Silence::TimedOut | Silence::Server(TIMEOUT_EXCEEDED)) => {
            waits("did not end in time").remedied(TOO_SLOW)
        }
        ReadFailure::NoTable => waits("found no such table"),
        other => read_failure(replica, other),
    }
}

/// D-1: the scans no longer prove anything.
pub(crate) fn outdated() -> Finding {
    let message = "distributeBy: the candidate, sharding key or weights may have changed since the rows were checked; checking again";
    Rule::P5.waits(ErrorCode::CandidateInvalid, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::checks::tests::{inventory, names, server};

    fn of(answer: &LayoutAnswer) -> Result<Distribution, Finding> {
        let terms = Terms { distribute_by: Some("all".into()), ..Terms::default() };
        Distribution::of(&names("t"), &ask(&names("t"), &terms).unwrap(), &inventory(&[1]), answer)
    }

    // proves: P-5
    #[test]
    fn only_a_denied_read_is_answered_with_the_grants() {
        for (failure, remedy) in [(ReadFailure::AccessDenied, Some(GRANT)), (ReadFailure::Unavailable, None)]
        {
            let answer = LayoutAnswer { failures: vec![("h1".into(), failure)], ..LayoutAnswer::default() };
            assert_eq!(of(&answer).unwrap_err().remedy, remedy);
        }
    }

    // proves: P-5
    #[test]
    fn a_cluster_whose_weights_are_all_zero_is_refused() {
        for (weight, refusal) in [(0, Some(ErrorCode::TargetInvalid)), (1, None)] {
            let mut layout = Layout::default();
            for (name, engine) in [("all", "Distributed('c', 'db', 't', id)"), ("t__pub_1", "MergeTree")] {
                let create = format!("CREATE TABLE db.{name} (`id` Int32) ENGINE = {engine}");
                layout.tables.insert(name.into(), (format!("uuid of {name}"), create));
            }
            layout.weights.insert(1, weight);
            let answer = LayoutAnswer { replicas: [(server(1), layout)].into(), ..LayoutAnswer::default() };
            assert_eq!(of(&answer).err().map(|finding| finding.code), refusal);
        }
    }
}
