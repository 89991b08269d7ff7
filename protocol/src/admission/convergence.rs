//! B-8, P-2: every replica has all the data of its group, and the groups together have the expected rows.

use super::{Judge, Terms};
use crate::observation::generation::TableFact;
use crate::observation::inventory::Replica;
use crate::observation::replicas::{Health, ReplicasAnswer};
use crate::observation::replication_queue::QueueError;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::RowExpectation;
use crate::types::remedies;
use crate::types::rule::Rule;
use crate::types::text::amount;

impl Judge<'_> {
    /// The rows of the candidate, whose replica groups these are.
    pub(super) fn convergence(&mut self, rows: RowExpectation, groups: &[Vec<&Replica>]) -> Option<u64> {
        // With one group, each replica's count is the table's, and the finding can name the replica that is off.
        let whole = (groups.len() == 1).then_some(rows);
        let counts: Vec<Option<u64>> = groups.iter().map(|group| self.group_rows(group, whole)).collect();
        let counts: Vec<u64> = counts.into_iter().collect::<Option<_>>()?;
        let sum = counts.iter().fold(0_u64, |sum, count| sum.saturating_add(*count));
        if !rows.admits(sum) {
            // The smallest first, because a status cuts a long message.
            let mut each: Vec<(u64, &Replica)> =
                counts.into_iter().zip(groups.iter().map(|g| g[0])).collect();
            each.sort();
            let each: Vec<String> = each
                .iter()
                .map(|(count, replica)| format!("{count} on {}", self.inventory.name_of(replica)))
                .collect();
            let message = format!(
                "rows: {sum} counted over all shards, expected {}: {}",
                describe(rows),
                each.join(", ")
            );
            self.findings
                .push(Rule::P2.waits(ErrorCode::RowCountMismatch, message).remedied(remedies::SHARD_ROWS));
        }
        Some(sum)
    }

    fn group_rows(&mut self, group: &[&Replica], whole: Option<RowExpectation>) -> Option<u64> {
        let expected = group.len() as u64;
        let mut counts: Vec<(u64, String)> = Vec::new();
        for (replica, answer) in self.replicas() {
            if group.iter().all(|its| its.server_uuid != answer.server_uuid) {
                continue;
            }
            // A candidate that is missing is said by B-7; one that is there must have both health and count.
            let candidate = answer.tables.get(&self.names.candidate).and_then(TableFact::identity);
            if candidate.is_some_and(|it| !it.is_replicated() && expected > 1) {
                // So is a plain table on several replicas, for which no waiting helps.
                continue;
            }
            if candidate.is_some() && (answer.health.is_none() || answer.count.is_none()) {
                let message = format!("candidate: health or row count cannot be read on {replica}");
                self.findings.push(Rule::B8.waits(ErrorCode::CandidateNotConverged, message));
            }
            let Some(health) = &answer.health else { continue };
            // Too few may still come. One too many is somebody else's or nobody's any more, which no waiting mends:
            // preflight says whose, D-1 looks again.
            let own = Health {
                total_replicas: health.total_replicas.min(expected),
                active_replicas: health.active_replicas.min(expected),
                ..health.clone()
            };
            if let Some(field) = unhealthy(&own, expected) {
                let lost = field.starts_with("lost_part_count").then_some(remedies::LOST_PARTS);
                let message = format!("candidate: {field} on {replica}");
                let finding = Rule::B8.waits(ErrorCode::CandidateNotConverged, message);
                self.findings.push(finding.remedied(lost));
            }
            match (answer.count, whole) {
                (Some(count), Some(rows)) if !rows.admits(count) => {
                    let message = format!("rows: {count} counted on {replica}, expected {}", describe(rows));
                    self.findings.push(Rule::B8.waits(ErrorCode::RowCountMismatch, message));
                }
                (Some(count), _) => counts.push((count, replica)),
                (None, _) => {}
            }
        }
        if counts.iter().any(|(count, _)| *count != counts[0].0) {
            let each: Vec<String> =
                counts.iter().map(|(count, replica)| format!("{count} on {replica}")).collect();
            let message = format!("candidate: replicas have different row counts: {}", each.join(", "));
            self.findings.push(Rule::B8.waits(ErrorCode::CandidateNotConverged, message));
            return None;
        }
        counts.first().map(|(count, _)| *count)
    }
}

/// Whether the finding says that a replica of the candidate is behind or unhealthy. Its replication queue may say why.
pub(crate) fn is_behind(finding: &Finding) -> bool {
    finding.is_about(Rule::B8) && finding.code == ErrorCode::CandidateNotConverged
}

/// Says why a replica stays behind.
pub(crate) fn failing_queue(error: &QueueError) -> Finding {
    let message = format!("candidate: {}", error.message());
    Rule::B8.waits(ErrorCode::CandidateNotConverged, message).remedied(error.remedy())
}

/// P-2: the shards in which the candidate has no rows. A table of one group has none: `rows` speaks of that very count.
pub(super) fn empty_shards(groups: &[Vec<&Replica>], answer: &ReplicasAnswer) -> Vec<u32> {
    let is_empty = |replica: &&Replica| {
        answer.replicas.iter().any(|its| its.server_uuid == replica.server_uuid && its.count == Some(0))
    };
    let empty = groups.iter().filter(|group| groups.len() > 1 && group.iter().all(is_empty));
    empty.map(|group| group[0].shard).collect()
}

/// P-2: whether the author has said that a shard may lose all its rows.
pub(super) fn allows_empty_shards(rows: RowExpectation, terms: &Terms) -> bool {
    terms.allow_empty_shards || rows == RowExpectation::Exact(0)
}

fn describe(rows: RowExpectation) -> String {
    match rows {
        RowExpectation::Exact(exact) => format!("exactly {exact}"),
        RowExpectation::Between { min, max: Some(max) } => format!("{min} to {max}"),
        RowExpectation::Between { min, max: None } => format!("at least {min}"),
    }
}

/// B-8: the first field that is not as a healthy replica has it.
pub fn unhealthy(h: &Health, replicas: u64) -> Option<String> {
    let checks = [
        (h.readonly, "is_readonly = 1".to_owned()),
        (h.session_expired, "is_session_expired = 1".to_owned()),
        (h.keeper_exception, "zookeeper_exception is set".to_owned()),
        (h.queue_size > 0, format!("queue_size = {}", h.queue_size)),
        (h.lost_parts > 0, format!("lost_part_count = {}", h.lost_parts)),
        (h.parts_to_check > 0, format!("parts_to_check = {}", h.parts_to_check)),
        (h.unfinished_mutations > 0, amount(h.unfinished_mutations, "unfinished mutation")),
        (h.total_replicas != replicas, format!("total_replicas = {} of {replicas}", h.total_replicas)),
        (h.active_replicas != replicas, format!("active_replicas = {} of {replicas}", h.active_replicas)),
        (
            h.log_pointer <= h.log_max_index && h.log_max_index > 0,
            format!("log_pointer = {} behind {}", h.log_pointer, h.log_max_index),
        ),
    ];
    checks.into_iter().find(|(bad, _)| *bad).map(|(_, field)| field)
}
