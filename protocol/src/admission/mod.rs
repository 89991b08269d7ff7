//! The checks that a publication must pass before it changes anything. [`crate::admission::revalidation`] checks again just
//! before the statement is sent. Rules B-1 to B-8.

pub mod absence;
pub mod activity;
pub mod age;
pub mod checks;
mod convergence;
pub mod deletions;
pub mod distribution;
mod layout;
pub mod leftover;
pub mod lost_inserts;
pub(crate) mod new_table;
pub mod partitions;
pub mod placed;
pub mod preflight;
pub(crate) mod rebuild;
pub mod references;
pub mod retention;
pub mod revalidation;
pub mod rollups;
mod terms;
pub mod writes;

use crate::observation::database::{LAZY_TABLES, ReplicatedDatabase, is_replicated};
use crate::observation::generation::{GenerationIdentity, NotAGeneration, TableFact};
use crate::observation::inventory::{Inventory, InventoryError, Replica, ReplicaView};
use crate::observation::no_generation::no_generation;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use crate::record::{Checked, ReplicaTables};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RowExpectation, is_inner_table};
use crate::types::remedies;
use crate::types::rule::Rule;
use convergence::{allows_empty_shards, empty_shards};
use layout::{Layout, Side};
use std::collections::BTreeSet;

pub use crate::observation::unread::{read_failure, read_failures};
pub use convergence::unhealthy;
pub(crate) use convergence::{failing_queue, is_behind};
pub use terms::Terms;

/// What PREPARED binds, replica by replica (P-3).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Admitted {
    /// The replicas.
    pub inventory: Inventory,
    /// What the target is now on the first replica; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the candidate is there.
    pub desired: GenerationIdentity,
    /// Rows of the candidate.
    pub row_count: u64,
    /// Each replica's tables, in the order of the inventory.
    pub by_replica: Vec<ReplicaTables>,
    /// V-4: the replicas that do not hold a placed target. The driver adds them.
    pub(crate) others: crate::observation::others::Others,
    /// P-2: shards in which the candidate has no rows, unless the author allows that. Preflight looks at the target there.
    pub empty_shards: Vec<u32>,
    /// P-6: the database, if it is `Replicated`. The driver adds it, because finding it takes a read of Keeper.
    pub(crate) database: Option<ReplicatedDatabase>,
    /// what becomes of the old table.
    pub retention: crate::record::Retention,
    /// the checks that it has passed, and its approval.
    pub checked: Option<Box<Checked>>,
    /// U-1, U-2: its references. The driver adds them, because that takes reads of other tables.
    pub(crate) assessed: Option<Box<references::Assessment>>,
    /// T-2: the partitions to replace. The driver adds them, because judging them takes another read.
    pub(crate) partial: Option<Box<crate::record::Partial>>,
    /// what the two tables hold. None if it was not read, and the record then keeps its list.
    pub(crate) loads: Option<Vec<crate::record::Load>>,
    /// the candidates that the swap overtakes. None keeps the record's notes.
    pub(crate) overtaken: Option<crate::record::Overtaken>,
    /// G-7: how far the writes to them have come. The last check reads that again.
    pub(crate) watch: Option<Box<crate::record::Watch>>,
}

impl Admitted {
    /// With nothing but the tables and the rows. None if there is no replica.
    pub fn of(inventory: Inventory, by_replica: Vec<ReplicaTables>, row_count: u64) -> Option<Self> {
        let ReplicaTables { predecessor, desired } = by_replica.first()?.clone();
        Some(Self {
            inventory,
            predecessor,
            desired,
            row_count,
            by_replica,
            others: crate::observation::others::Others::default(),
            empty_shards: Vec::new(),
            database: None,
            retention: crate::record::Retention::default(),
            checked: None,
            assessed: None,
            partial: None,
            loads: None,
            overtaken: None,
            watch: None,
        })
    }

    /// P-1: the replica groups of the candidate.
    pub fn groups(&self) -> Vec<Vec<&Replica>> {
        self.inventory.groups(self.by_replica.iter().map(|tables| &tables.desired))
    }
}

/// Judges the facts of one admission. All findings are given, worst first; `Ok` only when there is none.
pub fn admit(
    names: &Names,
    rows: RowExpectation,
    declared_internal_replication: bool,
    terms: &Terms,
    answer: &ReplicasAnswer,
) -> Result<Admitted, Vec<Finding>> {
    let inventory = inventory(&names.cluster, declared_internal_replication, answer).map_err(|f| vec![f])?;
    let mut judge = Judge { names, terms, inventory: &inventory, answer, findings: Vec::new() };
    judge.complete();
    if !judge.findings.is_empty() {
        return Err(judge.findings);
    }
    judge.databases();
    judge.inner_table();
    let target = judge.target();
    let candidate = judge.candidate(target.as_ref());
    let groups = candidate.as_ref().map_or_else(|| inventory.shards(), Layout::groups);
    // Without a candidate nobody knows whether the shards' counts add up or are copies.
    let row_count = match candidate.is_some() || groups.len() == 1 {
        _ if terms.is_filling() => Some(0),
        true => judge.convergence(rows, &groups),
        false => None,
    };
    let mut findings = judge.findings;
    let is_empty = answer.replicas.iter().all(|replica| replica.count == Some(0));
    let lacks_only_rows =
        !rows.admits(0) && findings.iter().all(|finding| finding.code == ErrorCode::RowCountMismatch);
    if terms.retention.restores.is_some() && is_empty && lacks_only_rows {
        return Err(vec![retention::emptied(names)]);
    }
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    let (Some(candidate), Some(row_count), true) = (candidate, row_count, findings.is_empty()) else {
        return Err(findings);
    };
    let tables = |(at, desired): (usize, &&GenerationIdentity)| ReplicaTables {
        predecessor: target.as_ref().map(|target| target.identities[at].clone()),
        desired: (*desired).clone(),
    };
    let by_replica: Vec<ReplicaTables> = candidate.identities.iter().enumerate().map(tables).collect();
    let admitted = Admitted::of(inventory.clone(), by_replica, row_count).ok_or(findings)?;
    // T-2 asks the same of each partition.
    let empty_shards = if allows_empty_shards(rows, terms) || terms.partitions.apply() {
        Vec::new()
    } else {
        empty_shards(&groups, answer)
    };
    Ok(Admitted { empty_shards, retention: terms.retention.clone(), ..admitted })
}

/// B-1, B-2: the inventory that all replicas agree on, from a complete answer only.
pub fn inventory(cluster: &str, declared: bool, answer: &ReplicasAnswer) -> Result<Inventory, Finding> {
    if let Some(finding) = read_failures(&answer.failures) {
        return Err(finding);
    }
    let views: Vec<ReplicaView> = answer
        .replicas
        .iter()
        .map(|m| ReplicaView { server_uuid: m.server_uuid.clone(), rows: m.view.clone() })
        .collect();
    Inventory::agree(cluster, &views, declared).map_err(|error| {
        let topology = error.is_topology() || matches!(error, InventoryError::UnknownCluster(_));
        let code = if topology { ErrorCode::UnsupportedTopology } else { ErrorCode::IncompleteInventory };
        Finding::block(code, error.rule(), error.to_string()).remedied(error.remedy())
    })
}

struct Judge<'a> {
    names: &'a Names,
    terms: &'a Terms,
    inventory: &'a Inventory,
    answer: &'a ReplicasAnswer,
    findings: Vec<Finding>,
}

impl<'a> Judge<'a> {
    /// By replica, not as the answers came: each look says the same of the same facts.
    fn replicas(&self) -> impl Iterator<Item = (String, &'a ReplicaAnswer)> + use<'a> {
        let (inventory, answers) = (self.inventory, &self.answer.replicas);
        inventory.replicas.iter().filter_map(move |replica| {
            let its = answers.iter().find(|answer| answer.server_uuid == replica.server_uuid)?;
            Some((inventory.name_of(replica), its))
        })
    }

    /// B-2: an answer that does not speak of every name is no evidence that the name is free.
    fn complete(&mut self) {
        for (replica, answer) in self.replicas() {
            for name in [&self.names.target, &self.names.candidate] {
                if !answer.tables.contains_key(name) {
                    let message = format!("{replica} returned no information about table {name}");
                    self.findings.push(Rule::B2.waits(ErrorCode::EndpointUnavailable, message));
                }
            }
        }
    }

    fn databases(&mut self) {
        for (replica, answer) in self.replicas() {
            let engine = answer.database_engine.as_deref();
            if engine != Some("Atomic") && !is_replicated(self.answer) {
                self.findings.push(unsuitable_database(&self.names.database, &replica, engine));
            }
        }
    }

    /// B-7: a view finds its inner table by the UUID, which leaves with the old table. Partitions are replaced in place.
    fn inner_table(&mut self) {
        let target = &self.names.target;
        if is_inner_table(target) && !self.terms.partitions.apply() {
            let message = format!(
                "target: {target} is the inner table of a materialized view, which would lose it in the swap, and then fail every insert into its source"
            );
            self.findings
                .push(Rule::B7.blocks(ErrorCode::TargetInvalid, message).remedied(remedies::INNER_TABLE));
        }
    }

    /// B-7: absent on all replicas, or one table on all.
    fn target(&mut self) -> Option<Layout<'a>> {
        let facts: Vec<(String, &TableFact)> = self.facts(&self.names.target);
        if facts.iter().all(|(_, fact)| **fact == TableFact::Absent) {
            return None;
        }
        // The target is renamed too, by the exchange and again by the retire step.
        for (replica, fact) in &facts {
            if let Some(macros) = refused_macro(fact) {
                let message = format!(
                    "target: its Keeper path on {replica} contains {macros}, so ClickHouse refuses to rename it; a path with {{uuid}} can be renamed"
                );
                let finding = Rule::B7.blocks(ErrorCode::TargetInvalid, message);
                self.findings.push(finding.remedied(remedies::TARGET_PATH));
            }
        }
        let target = self.one_table(&facts, Side::Target, &self.names.target)?;
        // Servers of different versions may print one table in two ways, so one match is enough.
        let altered =
            |copied: &String| target.identities.iter().all(|it| it.schema_digest.to_string() != *copied);
        if self.terms.copied_from.as_ref().is_some_and(altered) {
            let message = format!(
                "target: the structure of {} changed after the candidate was copied from it, and the publication would undo that",
                self.names.target
            );
            let finding = Rule::B7.blocks(ErrorCode::TargetInvalid, message);
            self.findings.push(finding.remedied(remedies::TARGET_ALTERED));
        }
        Some(target)
    }

    /// B-7: one table on all replicas, and another than the target.
    fn candidate(&mut self, target: Option<&Layout<'a>>) -> Option<Layout<'a>> {
        let facts = self.facts(&self.names.candidate);
        let desired = self.one_table(&facts, Side::Candidate, &self.names.candidate)?;
        self.findings.extend(target.into_iter().flat_map(|target| desired.against(target, self.terms)));
        let mut block = |message: String, remedy: Option<&'static str>| {
            let finding = Rule::B7.blocks(ErrorCode::CandidateInvalid, message);
            self.findings.push(finding.remedied(remedy));
        };
        let mut keeper_names = BTreeSet::new();
        for (replica, fact) in &facts {
            if let TableFact::Generation { identity, replica_name, .. } = fact
                && identity.is_replicated()
                && !keeper_names.insert((&identity.zookeeper_name, &identity.zookeeper_path, replica_name))
            {
                block(
                    format!("candidate: its replica name on {replica} is also used by another replica"),
                    Some(remedies::REPLICA_NAME),
                );
            }
            if let Some(renames) = refused_macro(fact) {
                block(
                    format!(
                        "candidate: its Keeper path on {replica} contains {renames}, so ClickHouse refuses to rename it; use {{uuid}}"
                    ),
                    None,
                );
            }
        }
        Some(desired)
    }

    fn facts(&self, name: &str) -> Vec<(String, &'a TableFact)> {
        self.replicas()
            .map(|(replica, answer)| (replica, answer.tables.get(name).unwrap_or(&TableFact::Absent)))
            .collect()
    }

    fn one_table(
        &mut self,
        facts: &[(String, &'a TableFact)],
        side: Side,
        name: &'a str,
    ) -> Option<Layout<'a>> {
        let (field, code, target) = (side.field(), side.code(), side == Side::Target);
        let is_on_some = facts.iter().any(|(_, fact)| fact.identity().is_some());
        let if_missing = target.then_some(remedies::TARGET_MISSING);
        for (replica, fact) in facts {
            let (found, remedy) = match fact {
                TableFact::Generation { .. } => continue,
                TableFact::Absent if !is_on_some && self.names.repeats_database() => (
                    "is missing, and spec.target begins with the database,".to_owned(),
                    Some(remedies::WITHOUT_DATABASE),
                ),
                TableFact::Absent => ("is missing".to_owned(), if_missing),
                TableFact::Other(other) => (why_no_generation(other), no_generation(target, other)),
            };
            let message = format!("{field}: {name} {found} on {replica}");
            let distributed = target && matches!(fact, TableFact::Other(other) if other.is_distributed());
            let rule = if distributed { Rule::P4 } else { Rule::B7 };
            let is_on_others = !target && is_on_some && **fact == TableFact::Absent;
            let cause = is_on_others.then_some(FindingCause::CandidateOnSomeReplicas);
            self.findings.push(rule.blocks(code, message).remedied(remedy).because(cause));
        }
        let identities = facts.iter().map(|&(_, fact)| fact.identity()).collect::<Option<_>>()?;
        let layout = Layout { side, name, inventory: self.inventory, identities };
        let faults = layout.faults(self.terms);
        let layout = faults.is_empty().then_some(layout);
        self.findings.extend(faults);
        layout
    }
}

fn why_no_generation(found: &NotAGeneration) -> String {
    match found {
        NotAGeneration::Engine(engine) => format!("is a {engine}, not a Replicated*MergeTree table,"),
        NotAGeneration::Unparseable => "has a definition that cannot be read".to_owned(),
        NotAGeneration::NoUuid => "has no UUID".to_owned(),
        NotAGeneration::NotInReplicas => "is not in system.replicas".to_owned(),
    }
}

/// A macro in the path argument that makes the server refuse every rename.
fn refused_macro(fact: &TableFact) -> Option<&str> {
    let TableFact::Generation { path_macros, .. } = fact else { return None };
    path_macros.iter().map(String::as_str).find(|m| matches!(*m, "{table}" | "{database}"))
}

/// Objects to a replica that lacks the database, or has it with this engine (B-3).
pub(crate) fn unsuitable_database(database: &str, replica: &str, engine: Option<&str>) -> Finding {
    let (why, remedy) = match engine {
        None => (format!("does not exist on {replica}; create it on every replica"), remedies::DATABASE),
        Some(engine) if engine.ends_with(LAZY_TABLES) => (
            format!(
                "has the setting lazy_load_tables on {replica}, which hides the keys and parts of unused tables"
            ),
            remedies::LAZY_DATABASE,
        ),
        Some(engine) => (
            format!(
                "has the engine {engine} on {replica}; it must be Atomic on every replica, or Replicated on every replica"
            ),
            remedies::DATABASE,
        ),
    };
    Rule::B3.blocks(ErrorCode::TargetInvalid, format!("database: {database} {why}")).remedied(remedy)
}

#[cfg(test)]
pub(crate) mod samples;
#[cfg(test)]
mod tests;
