//! The status of a TableRebuild, as a pure function of the old one and a pass.

use super::{dictionaries, progress, ready};
use crate::api::{
    ConditionType, MESSAGE_BYTES_MAX, Outcome, REBUILD_CHANGE_BYTES_MAX, REBUILD_CHANGES_MAX,
    REBUILD_COPIES_MAX, REBUILD_WRITERS_MAX, RebuildComparison, RebuildPhase, TableRebuild,
    TableRebuildStatus,
};
use crate::clickhouse::rebuild::late_rows as late_rows_query;
use crate::kubernetes::conditions::{Conditions, cut};
use crate::kubernetes::findings::error_status;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use publication_protocol::driver::rebuild::{Report, View, ignored_replicate};
use publication_protocol::record::rebuild::{Ending, Stage};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use std::cmp::Reverse;

/// The schema allows no more.
const WARNINGS_MAX: usize = 16;
/// A message has room for the mutations of so many shards.
const SHARDS_NAMED: usize = 8;

/// None while a rebuild that has switched waits for its publication (N-9).
fn ending<'a>(view: &'a View, report: &Report) -> Option<&'a Ending> {
    let ending = view.record.as_ref().filter(|record| record.stage == Stage::Ended)?.ending.as_ref();
    ending.filter(|_| !(matches!(report, Report::Again(..)) && dictionaries::has_switched(view)))
}

/// What the rebuild waits for, or why it has failed.
pub(super) fn finding(view: &View, report: &Report) -> Option<Finding> {
    match (ending(view, report), report) {
        (Some(_), _) => view.failure().map(|mut why| {
            if !view.late_mutations.is_empty() {
                let places = view.late_mutations[..view.late_mutations.len().min(SHARDS_NAMED)].join(", ");
                why.message += &format!("; the new table lacks what system.mutations lists for it {places}");
            }
            why
        }),
        (None, Report::Again(_, why)) => why.clone(),
        (None, Report::Over) => Ending::Cancelled.finding(),
        (None, Report::Taken(other)) => {
            let message = format!(
                "target: TableRebuild {}/{} is rebuilding it; wait for its end or cancel it, and then create this object again",
                other.owner.namespace, other.owner.name
            );
            Some(Rule::Y3.blocks(ErrorCode::AuthorityConflict, message))
        }
        (None, Report::Refused(why)) => Some(why.clone()),
        (None, Report::Halted) => {
            Some(Rule::C4.blocks(ErrorCode::InternalInvariant, "the operator has halted"))
        }
    }
}

pub(in crate::controller) fn project(
    object: &TableRebuild,
    old: Option<&TableRebuildStatus>,
    (view, report): (&View, &Report),
    now: Time,
) -> TableRebuildStatus {
    let (generation, old) = (object.metadata.generation, old.cloned().unwrap_or_default());
    if old.completion_time.is_some() {
        let mut conditions = old.conditions.clone();
        conditions.iter_mut().for_each(|it| it.observed_generation = generation);
        return TableRebuildStatus { observed_generation: generation, conditions, ..old };
    }
    let record = view.record.as_ref();
    // An operator that did not know `replicate` has stored such a record, and ended it as unchanged.
    let has_ignored_the_spec = object.spec.replicate.is_some() && record.is_some_and(|it| !it.replicates);
    let why = finding(view, report).or(has_ignored_the_spec.then(ignored_replicate));
    let has_ended = ending(view, report).is_some()
        || matches!(report, Report::Over | Report::Taken(_) | Report::Refused(_));
    let phase = match record.map(|record| record.stage) {
        _ if has_ended => RebuildPhase::Completed,
        // The record could not be read.
        None => old.phase.unwrap_or_default(),
        // A rebuild that ends without a pause restores its settings in this stage too.
        Some(Stage::Lifting) if record.is_some_and(|it| it.paused_ms.is_none()) => {
            old.phase.unwrap_or_default()
        }
        Some(Stage::Pending) => RebuildPhase::Pending,
        Some(stage) if stage.may_pause() || stage == Stage::Ended => RebuildPhase::Switching,
        Some(_) if view.is_proving => RebuildPhase::Verifying,
        Some(Stage::Proved) => RebuildPhase::CaughtUp,
        Some(_) => RebuildPhase::Copying,
    };
    let number = |value: u64| i64::try_from(value).ok();
    let mut status =
        TableRebuildStatus { observed_generation: generation, phase: Some(phase), ..old.clone() };
    // A new process has no figures until it has looked at the parts.
    if view.bytes > 0 || old.rows_copied.is_none() {
        (status.rows_copied, status.rows_left) = (number(view.rows_copied), number(view.rows_left));
        (status.bytes_copied, status.bytes_left) =
            (number(view.bytes.saturating_sub(view.bytes_left)), number(view.bytes_left));
        let shown = view.writers.iter().take(REBUILD_WRITERS_MAX);
        status.writers = shown.map(|writer| cut(writer, MESSAGE_BYTES_MAX)).collect();
    }
    if !view.warnings.is_empty() {
        status.workload.clone_from(&view.workload);
        status.warnings =
            view.warnings.iter().take(WARNINGS_MAX).map(|warning| cut(warning, MESSAGE_BYTES_MAX)).collect();
    }
    if !view.copies.is_empty() {
        status.copies =
            view.copies.iter().take(REBUILD_COPIES_MAX).map(|line| cut(line, MESSAGE_BYTES_MAX)).collect();
    }
    if !view.changes.is_empty() {
        let (shown, more) = view.changes.split_at(view.changes.len().min(REBUILD_CHANGES_MAX - 1));
        status.changes = shown.iter().map(|line| cut(line, REBUILD_CHANGE_BYTES_MAX)).collect();
        status.changes.extend((!more.is_empty()).then(|| format!("and {} more", more.len())));
    }
    if let Some(refused) = &view.refused_inserts {
        let mut most = Vec::from_iter(refused);
        most.sort_by_key(|(_, count)| Reverse(**count));
        most.truncate(REBUILD_WRITERS_MAX);
        status.refused_inserts =
            most.into_iter().filter_map(|(user, count)| Some((user.clone(), number(*count)?))).collect();
    }
    let lag = |since_ms: u64| Some((now.0.as_millisecond() - number(since_ms)?).max(0) / 1_000);
    status.lag_seconds = view.caught_up_ms.filter(|_| !has_ended).and_then(lag);
    if let Some(record) = record {
        status.publication = record.has_begun().then(|| record.publication.clone());
        status.candidate = (object.spec.candidate.is_none() && record.converted_view().is_none())
            .then(|| record.names.candidate.clone());
        status.filtered = record.is_filtered;
        status.replicated = record.replicates;
        status.rows_left_behind = record.rows_left_behind.and_then(number);
        status.paused_since =
            record.paused_ms.and_then(|ms| Timestamp::from_second(number(ms / 1_000)?).ok()).map(Time);
        status.closed_workload = record.closed_workload().map(str::to_owned);
        status.pause_milliseconds = record.pauses_ms.iter().copied().filter_map(number).collect();
        status.mixed_reads_milliseconds = record.mixed_reads_ms().and_then(number);
        status.comparison = record.comparison.as_ref().and_then(|compared| {
            Some(RebuildComparison {
                rows: number(compared.rows)?,
                rows_left_out: number(compared.rows_left_out)?,
                rows_expiring: number(compared.rows_expiring).filter(|rows| *rows > 0),
                columns_left_out: compared
                    .columns_left_out
                    .iter()
                    .map(|it| cut(it, MESSAGE_BYTES_MAX))
                    .collect(),
                query_log_missing: record.query_log_missing,
            })
        });
        if let Some(Ending::Switched { old_table, late_rows }) = &record.ending {
            (status.retained_table, status.late_rows) = (Some(old_table.clone()), late_rows.and_then(number));
            let table = TableName { database: record.names.database.clone(), table: old_table.clone() };
            let queries = record
                .late_blocks
                .iter()
                .map(|(server, blocks)| (server.clone(), late_rows_query(&table, blocks)));
            status.late_rows_queries = queries.collect();
        }
    }
    status.completion_time = has_ended.then(|| now.clone());
    status.outcome = match &why {
        None => has_ended.then_some(Outcome::Succeeded),
        Some(_) if has_ended => Some(Outcome::Failed),
        Some(why) => (why.severity == Severity::Block).then_some(Outcome::Blocked),
    };
    status.error = why.as_ref().map(error_status);
    status.error_details =
        why.as_ref().map(|it| it.message.clone()).filter(|it| it.len() > MESSAGE_BYTES_MAX);
    progress::update(&mut status, view, object.spec.suspend);
    let (reason, message) = ready::explain(&object.spec, &status, view, why.as_ref());
    let mut conditions = Conditions::new(&old.conditions, generation, now);
    let is_ready = status.outcome == Some(Outcome::Succeeded);
    conditions.set(ConditionType::Ready, is_ready, reason, &message);
    if !is_ready {
        let kind = if status.outcome.is_some() { ConditionType::Stalled } else { ConditionType::Reconciling };
        conditions.set(kind, true, reason, &message);
    }
    status.conditions = conditions.finish();
    status
}
