//! Status of a PublicationSet: each table's row is that of a publication, and the conditions sum them up. It decides nothing.

use crate::api::{
    ClusterPublicationStatus, ConditionType, Outcome, PublicationSet, PublicationSetStatus, SetTableStatus,
    Word, is_true,
};
use crate::controller::publication::status::{self, Facts};
use crate::kubernetes::conditions::joined;
use crate::kubernetes::room::{Room, bytes};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use publication_protocol::driver::Report;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::RootId;

/// Above this size the rows list only the replicas that have something to say.
const ROWS_BYTES_MAX: usize = 256 * 1024;
const REPLICAS_KEPT: usize = 4;

/// Conditions that say how far the tables have come.
const STAGES: [ConditionType; 6] = [
    ConditionType::Admitted,
    ConditionType::CandidateConverged,
    ConditionType::SlotAcquired,
    ConditionType::Dispatched,
    ConditionType::ReplicasCommitted,
    ConditionType::CleanedUp,
];
/// Reasons that say less than any other of the same condition.
const PLAIN: [Word; 3] = [Word::Admitted, Word::Published, Word::Progressing];

/// The whole new status. `tables` are in the order of the spec.
pub(crate) fn project(
    set: &PublicationSet,
    whole: &Facts<'_>,
    tables: &[Facts<'_>],
    approval_digest: Option<Digest>,
    now: &Time,
) -> PublicationSetStatus {
    let old = set.status.clone().unwrap_or_default();
    let mut rows = rows(set);
    for (row, facts) in rows.iter_mut().zip(tables) {
        row.status = status::project(&row.status, facts, now);
    }
    // The set has no record of its own to show.
    let report = Report { stored: None, ..whole.report.clone() };
    let summary =
        status::project(&old.summary(), &Facts { report: &report, audit: None, ..whole.clone() }, now);
    let mut new = assembled(summary, rows, &old);
    let started = new.tables.iter().any(|row| row.status.holds_record());
    if started && !whole.release_pending {
        let quiet = report.findings.is_empty() && report.held.is_none();
        sum_up(&mut new, &old, quiet, now);
    }
    let mut own = tables.iter().filter(|facts| facts.report.stored.is_some());
    let accepted = own.find_map(|facts| facts.extension.set.as_ref()?.commit.as_ref()?.approval.as_ref());
    // A pass that read no table leaves the digest as it was.
    let unread = tables.iter().all(|facts| facts.audit.is_none());
    let still = started || (unread && new.tables.iter().all(|row| row.status.approval_digest.is_some()));
    let digest = accepted.map(|approval| approval.digest).or(approval_digest);
    PublicationSetStatus {
        approval_digest: digest.map(|digest| digest.to_string()).or(old.approval_digest.filter(|_| still)),
        approved_by: accepted.map(|approval| approval.name.clone()).or(old.approved_by),
        ..new
    }
}

/// What the status shows before the set commits (C-14). The first table's row has the version of its record.
pub(super) fn witness(
    set: &PublicationSet,
    (operation, root, version): (&str, RootId, u64),
    now: &Time,
) -> PublicationSetStatus {
    let old = set.status.clone().unwrap_or_default();
    let facts = (set.metadata.generation, operation, root, version);
    let mut rows = rows(set);
    for row in &mut rows {
        (row.status.outcome, row.status.error) = (None, None);
    }
    if let Some(first) = rows.first_mut() {
        first.status = status::witness(&first.status, facts, now);
    }
    assembled(status::witness(&old.summary(), facts, now), rows, &old)
}

/// The rows as they are, one for each table of the spec.
fn rows(set: &PublicationSet) -> Vec<SetTableStatus> {
    let shown = |at: usize| Some(set.status.as_ref()?.tables.get(at)?.status.clone());
    let tables = set.spec.tables.iter().enumerate();
    tables
        .map(|(at, table)| SetTableStatus {
            database: table.database.clone(),
            target: table.target.clone(),
            status: shown(at).unwrap_or_default(),
        })
        .collect()
}

fn assembled(
    summary: ClusterPublicationStatus,
    mut tables: Vec<SetTableStatus>,
    old: &PublicationSetStatus,
) -> PublicationSetStatus {
    if bytes(&tables) > ROWS_BYTES_MAX {
        for replicas in tables.iter_mut().map(|row| &mut row.status.replicas) {
            replicas.retain(|replica| replica.message.is_some() || replica.exception_code.is_some());
            replicas.truncate(REPLICAS_KEPT);
        }
    }
    if bytes(&tables) > ROWS_BYTES_MAX {
        tables.iter_mut().for_each(|row| status::partitions::fit_lists(&mut row.status, false));
    }
    let rows = || tables.iter().map(|row| &row.status);
    let new = rows().filter(|row| {
        (row.outcome != Some(Outcome::Failed) || row.is_published())
            && is_true(&row.conditions, ConditionType::ReplicasCommitted)
    });
    PublicationSetStatus {
        observed_generation: summary.observed_generation,
        outcome: summary.outcome,
        tables_committed: Some(format!("{}/{}", new.count(), tables.len())),
        approval_digest: old.approval_digest.clone(),
        approved_by: old.approved_by.clone(),
        error: summary.error,
        waited_for: summary.waited_for,
        start_time: rows().filter_map(|row| row.start_time.clone()).chain(summary.start_time).min(),
        dispatch_time: rows().filter_map(|row| row.dispatch_time.clone()).min(),
        completion_time: summary.completion_time,
        conditions: summary.conditions,
        rollups: summary.rollups,
        tables,
    }
}

/// Once the set has started, the tables tell how far it is. `quiet`: the set has no reason of its own to give.
fn sum_up(new: &mut PublicationSetStatus, old: &PublicationSetStatus, quiet: bool, now: &Time) {
    for own in &mut new.conditions {
        let Some(summed) = summed(&new.tables, &own.type_) else { continue };
        let is_stage = STAGES.iter().any(|stage| stage.as_str() == own.type_);
        if is_stage || (quiet && summed.status == own.status) {
            let before = old.conditions.iter().find(|c| c.type_ == own.type_ && c.status == summed.status);
            let since = before.map_or_else(|| now.clone(), |c| c.last_transition_time.clone());
            *own = Condition {
                last_transition_time: since,
                observed_generation: own.observed_generation,
                ..summed
            };
        }
    }
}

/// The condition of the tables that are furthest behind, with their names.
fn summed(rows: &[SetTableStatus], kind: &str) -> Option<Condition> {
    let all =
        || rows.iter().filter_map(|row| Some((row, row.status.conditions.iter().find(|c| c.type_ == kind)?)));
    let status =
        ["False", "Unknown", "True"].into_iter().find(|status| all().any(|(_, c)| c.status == *status))?;
    let mut behind: Vec<_> = all().filter(|(_, c)| c.status == status).collect();
    behind.sort_by_key(|(_, c)| PLAIN.iter().any(|word| word.as_str() == c.reason));
    let (_, first) = behind.first()?;
    let alike = behind.len() == rows.len() && behind.iter().all(|(_, c)| c.message == first.message);
    let named = |(row, c): &(&SetTableStatus, &Condition)| match alike {
        true => format!("every table: {}", c.message),
        false => format!("{}.{}: {}", row.database, row.target, c.message),
    };
    let mut messages: Vec<String> = behind.iter().filter(|(_, c)| !c.message.is_empty()).map(named).collect();
    messages.dedup();
    let messages: Vec<&str> = messages.iter().map(String::as_str).collect();
    Some(Condition { message: joined(&messages, "; ", Room::FULL.condition), ..(*first).clone() })
}

#[cfg(test)]
#[path = "status_tests.rs"]
mod tests;
