//! B: what must hold before a slot is taken (B-1..B-8), and again before the dispatch ([`crate::admission::revalidation`]).

pub mod activity;
pub mod preflight;
pub mod revalidation;
mod terms;

use crate::observation::generation::{GenerationIdentity, NotAGeneration, Part, TableFact};
use crate::observation::inventory::{Inventory, InventoryError, MemberView};
use crate::observation::members::{Health, MemberAnswer, MembersAnswer};
use crate::observation::no_generation::no_generation;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RowExpectation};
use crate::types::remedies;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub use crate::observation::unread::{read_failure, read_failures};
pub use terms::Terms;

/// What PREPARED binds.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Bound {
    /// The members.
    pub inventory: Inventory,
    /// What the target is now; none = absent.
    pub predecessor: Option<GenerationIdentity>,
    /// What the candidate is.
    pub desired: GenerationIdentity,
    /// Rows of the candidate.
    pub row_count: u64,
}

/// Judges the facts of one admission. All findings are given, worst first; `Ok` only when there is none.
///
/// # Errors
/// The findings.
pub fn admit(
    names: &Names,
    rows: RowExpectation,
    declared_internal_replication: bool,
    answer: &MembersAnswer,
) -> Result<Bound, Vec<Finding>> {
    let inventory = inventory(&names.cluster, declared_internal_replication, answer).map_err(|f| vec![f])?;
    let mut judge = Judge { names, inventory: &inventory, answer, findings: Vec::new() };
    judge.complete();
    if !judge.findings.is_empty() {
        return Err(judge.findings);
    }
    judge.databases();
    let predecessor = judge.target();
    let desired = judge.candidate(predecessor.as_ref());
    let row_count = judge.convergence(rows);
    let mut findings = judge.findings;
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    match (desired, row_count) {
        (Some(desired), Some(row_count)) if findings.is_empty() => {
            Ok(Bound { inventory, predecessor, desired, row_count })
        }
        _ => Err(findings),
    }
}

/// B-1, B-2: the inventory that all members agree on, from a complete answer only.
///
/// # Errors
/// The finding that stands against it.
pub fn inventory(cluster: &str, declared: bool, answer: &MembersAnswer) -> Result<Inventory, Finding> {
    if let Some(finding) = read_failures(&answer.failures) {
        return Err(finding);
    }
    let views: Vec<MemberView> = answer
        .members
        .iter()
        .map(|m| MemberView { server_uuid: m.server_uuid.clone(), rows: m.view.clone() })
        .collect();
    Inventory::agree(cluster, &views, declared).map_err(|error| {
        let topology = error.is_topology() || matches!(error, InventoryError::UnknownCluster(_));
        let code = if topology { ErrorCode::UnsupportedTopology } else { ErrorCode::IncompleteInventory };
        Finding::block(code, error.rule(), error.to_string()).remedied(error.remedy())
    })
}

struct Judge<'a> {
    names: &'a Names,
    inventory: &'a Inventory,
    answer: &'a MembersAnswer,
    findings: Vec<Finding>,
}

impl<'a> Judge<'a> {
    /// By replica, not as the answers came: each look says the same of the same facts.
    fn members(&self) -> impl Iterator<Item = (String, &'a MemberAnswer)> + use<'a> {
        let answers = &self.answer.members;
        self.inventory.members.iter().filter_map(move |member| {
            let its = answers.iter().find(|answer| answer.server_uuid == member.server_uuid)?;
            Some((member.name(), its))
        })
    }

    /// B-2: an answer that does not speak of every name is no evidence that the name is free.
    fn complete(&mut self) {
        for (member, answer) in self.members() {
            for name in [&self.names.target, &self.names.candidate] {
                if !answer.tables.contains_key(name) {
                    let message = format!("{member} returned no information about table {name}");
                    self.findings.push(Rule::B2.waits(ErrorCode::EndpointUnavailable, message));
                }
            }
        }
    }

    /// B-3.
    fn databases(&mut self) {
        for (member, answer) in self.members() {
            let engine = answer.database_engine.as_deref();
            if engine != Some("Atomic") {
                let found = engine.map_or("does not exist".to_owned(), |e| format!("has the engine {e}"));
                let message = format!(
                    "database: {} {found} on {member}; it must be Atomic on every replica",
                    self.names.database
                );
                let finding = Rule::B3.blocks(ErrorCode::TargetInvalid, message);
                self.findings.push(finding.remedied(remedies::DATABASE));
            }
        }
    }

    /// B-7: absent on all members, or one identity on all.
    fn target(&mut self) -> Option<GenerationIdentity> {
        let facts: Vec<(String, &TableFact)> = self.facts(&self.names.target);
        if facts.iter().all(|(_, fact)| **fact == TableFact::Absent) {
            return None;
        }
        // K04: the target is renamed too, by the exchange and again by the retire step.
        for (member, fact) in &facts {
            if let Some(macros) = refused_macro(fact) {
                let message = format!(
                    "target: its Keeper path on {member} contains {macros}, so ClickHouse refuses to rename it; a path with {{uuid}} can be renamed"
                );
                let finding = Rule::B7.blocks(ErrorCode::TargetInvalid, message);
                self.findings.push(finding.remedied(remedies::TARGET_PATH));
            }
        }
        self.one_identity(&facts, "target", &self.names.target, ErrorCode::TargetInvalid)
    }

    /// B-7: present on all with one identity, unlike the target's.
    fn candidate(&mut self, predecessor: Option<&GenerationIdentity>) -> Option<GenerationIdentity> {
        let facts = self.facts(&self.names.candidate);
        let desired =
            self.one_identity(&facts, "candidate", &self.names.candidate, ErrorCode::CandidateInvalid)?;
        let mut block = |message: String, remedy: Option<&'static str>| {
            let finding = Rule::B7.blocks(ErrorCode::CandidateInvalid, message);
            self.findings.push(finding.remedied(remedy));
        };
        if let Some(old) = predecessor {
            if old.uuid == desired.uuid {
                block(
                    "candidate: is the target itself (same UUID)".into(),
                    Some(remedies::CANDIDATE_IS_TARGET),
                );
            }
            if (&old.zookeeper_name, &old.zookeeper_path)
                == (&desired.zookeeper_name, &desired.zookeeper_path)
            {
                block("candidate: has the target's replication path; give it its own path, preferably with {uuid}".into(), None);
            }
        }
        let mut replicas = BTreeSet::new();
        for (member, fact) in &facts {
            if let TableFact::Generation { replica_name, .. } = fact
                && !replicas.insert(replica_name)
            {
                block(
                    format!("candidate: its replica name on {member} is also used by another replica"),
                    Some(remedies::REPLICA_NAME),
                );
            }
            if let Some(renames) = refused_macro(fact) {
                block(
                    format!(
                        "candidate: its Keeper path on {member} contains {renames}, so ClickHouse refuses to rename it; use {{uuid}}"
                    ),
                    None,
                );
            }
        }
        Some(desired)
    }

    fn facts(&self, name: &str) -> Vec<(String, &'a TableFact)> {
        self.members()
            .map(|(member, answer)| (member, answer.tables.get(name).unwrap_or(&TableFact::Absent)))
            .collect()
    }

    fn one_identity(
        &mut self,
        facts: &[(String, &TableFact)],
        field: &str,
        name: &str,
        code: ErrorCode,
    ) -> Option<GenerationIdentity> {
        let before = self.findings.len();
        let target = code == ErrorCode::TargetInvalid;
        for (member, fact) in facts {
            let (found, remedy) = match fact {
                TableFact::Generation { .. } => continue,
                TableFact::Absent => ("is missing".to_owned(), target.then_some(remedies::TARGET_MISSING)),
                TableFact::Other(other) => (why_no_generation(other), no_generation(target, other)),
            };
            let message = format!("{field}: {name} {found} on {member}");
            self.findings.push(Rule::B7.blocks(code, message).remedied(remedy));
        }
        if self.findings.len() > before {
            return None;
        }
        let first = facts.first().and_then(|(_, fact)| fact.identity())?;
        let other = facts
            .iter()
            .find_map(|(member, fact)| Some((member, fact.identity()?)).filter(|(_, i)| *i != first));
        if let Some((member, other)) = other {
            let message = format!(
                "{field}: {name} is not the same table on {member} as on {}: {}",
                facts[0].0,
                who_has_what(facts, first)
            );
            let remedy = match first.differs_in(other).as_slice() {
                [Part::Uuid] if target => remedies::TARGET_UUIDS,
                _ if target => remedies::TARGET_DIFFERS,
                _ => remedies::CANDIDATE_DIFFERS,
            };
            self.findings.push(Rule::B7.blocks(code, message).remedied(remedy));
            return None;
        }
        Some(first.clone())
    }

    /// B-8.
    fn convergence(&mut self, rows: RowExpectation) -> Option<u64> {
        let expected = self.inventory.members.len() as u64;
        let mut counts: Vec<(u64, String)> = Vec::new();
        for (member, answer) in self.members() {
            // A candidate that is missing is said by B-7; one that is there must have both health and count.
            let there =
                answer.tables.get(&self.names.candidate).is_some_and(|fact| fact.identity().is_some());
            if there && (answer.health.is_none() || answer.count.is_none()) {
                let message = format!("candidate: health or row count cannot be read on {member}");
                self.findings.push(Rule::B8.waits(ErrorCode::CandidateNotConverged, message));
            }
            let Some(health) = &answer.health else { continue };
            // K08: too few may still come. One too many is somebody else's or nobody's any more, which no waiting mends:
            // preflight says whose, D-1 looks again.
            let own = Health {
                total_replicas: health.total_replicas.min(expected),
                active_replicas: health.active_replicas.min(expected),
                ..health.clone()
            };
            if let Some(field) = unhealthy(&own, expected) {
                let lost = field.starts_with("lost_part_count").then_some(remedies::LOST_PARTS);
                let message = format!("candidate: {field} on {member}");
                let finding = Rule::B8.waits(ErrorCode::CandidateNotConverged, message);
                self.findings.push(finding.remedied(lost));
            }
            match answer.count {
                Some(count) if !rows.admits(count) => {
                    let message = format!("rows: {count} counted on {member}, expected {}", describe(rows));
                    self.findings.push(Rule::B8.waits(ErrorCode::RowCountMismatch, message));
                }
                Some(count) => counts.push((count, member)),
                None => {}
            }
        }
        if counts.iter().any(|(count, _)| *count != counts[0].0) {
            let each: Vec<String> =
                counts.iter().map(|(count, member)| format!("{count} on {member}")).collect();
            let message = format!("candidate: replicas have different row counts: {}", each.join(", "));
            self.findings.push(Rule::B8.waits(ErrorCode::CandidateNotConverged, message));
        }
        counts.iter().map(|(count, _)| *count).min()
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

/// K27: what differs, and who has which, for a person who has to put it right. Texts of definitions are not shown.
fn who_has_what(facts: &[(String, &TableFact)], first: &GenerationIdentity) -> String {
    let identities = || facts.iter().filter_map(|(member, fact)| Some((member, fact.identity()?)));
    let mut parts: BTreeSet<Part> = identities().flat_map(|(_, other)| first.differs_in(other)).collect();
    if parts.contains(&Part::Uuid) {
        // It follows the UUID, as a rule.
        parts.remove(&Part::Path);
    }
    let each = |value: fn(&GenerationIdentity) -> &str| -> String {
        let each = identities().map(|(member, identity)| format!("{} on {member}", value(identity)));
        each.collect::<Vec<_>>().join(", ")
    };
    let told = parts.iter().map(|part| match part {
        Part::Uuid => format!("UUID {}", each(|i| i.uuid.as_str())),
        Part::Ensemble => format!("zookeeper_name {}", each(|i| &i.zookeeper_name)),
        Part::Path => format!("zookeeper_path {}", each(|i| &i.zookeeper_path)),
        Part::Engine => "its engine_full differs".to_owned(),
        Part::Schema => "its columns, keys, indices, projections or constraints differ".to_owned(),
    });
    told.collect::<Vec<_>>().join("; ")
}

/// K04: a macro in the path argument that makes the server refuse every rename.
fn refused_macro(fact: &TableFact) -> Option<&str> {
    let TableFact::Generation { path_macros, .. } = fact else { return None };
    path_macros.iter().map(String::as_str).find(|m| matches!(*m, "{table}" | "{database}"))
}

fn describe(rows: RowExpectation) -> String {
    match rows {
        RowExpectation::Exact(exact) => format!("exactly {exact}"),
        RowExpectation::Between { min, max: Some(max) } => format!("{min} to {max}"),
        RowExpectation::Between { min, max: None } => format!("at least {min}"),
    }
}

/// B-8: the first field that is not as a healthy replica has it.
pub fn unhealthy(h: &Health, members: u64) -> Option<String> {
    let checks = [
        (h.readonly, "is_readonly = 1".to_owned()),
        (h.session_expired, "is_session_expired = 1".to_owned()),
        (h.keeper_exception, "zookeeper_exception is set".to_owned()),
        (h.queue_size > 0, format!("queue_size = {}", h.queue_size)),
        (h.lost_parts > 0, format!("lost_part_count = {}", h.lost_parts)),
        (h.parts_to_check > 0, format!("parts_to_check = {}", h.parts_to_check)),
        (h.unfinished_mutations > 0, format!("{} unfinished mutations", h.unfinished_mutations)),
        (h.total_replicas != members, format!("total_replicas = {} of {members}", h.total_replicas)),
        (h.active_replicas != members, format!("active_replicas = {} of {members}", h.active_replicas)),
        (
            h.log_pointer <= h.log_max_index && h.log_max_index > 0,
            format!("log_pointer = {} behind {}", h.log_pointer, h.log_max_index),
        ),
    ];
    checks.into_iter().find(|(bad, _)| *bad).map(|(_, field)| field)
}
