//! What a table's driver is asked for when no object says it: after the commit (S-4), for a guest (U-3), and for a rollup (Z-2).

use crate::admission::Terms;
use crate::admission::checks::CheckTerms;
use crate::admission::partitions::PartitionTerms;
use crate::admission::preflight::DependentKind;
use crate::admission::rollups::{self, Content, Filled, RollupTerms};
use crate::driver::intent::Intent;
use crate::record::{Extension, Owner, Record, Retention};
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::{CANDIDATE_INFIX, Names, Random, RowExpectation, plan_digest};

/// The surroundings of `like`, for another table and nothing that an object's spec or status says.
pub(super) fn about(like: &Intent, table: &TableName) -> Intent {
    let TableName { database, table: target } = table.clone();
    Intent {
        names: Names { database, target, ..like.names.clone() },
        terms: Terms::unguarded(),
        behind: None,
        witnessed: None,
        replaces: None,
        publishes: None,
        ..like.clone()
    }
}

/// Deletion, the deadline and lost access no longer stop a table whose set has committed.
pub(super) fn recorded(like: &Intent, record: &Record) -> Intent {
    let payload = &record.payload;
    Intent {
        operation: record.operation,
        names: payload.names.clone(),
        rows: payload.rows,
        plan: payload.plan_digest,
        owner: payload.owner.clone(),
        terms: recorded_terms(&record.extension),
        deleted: false,
        deadline_passed: false,
        denied: None,
        witnessed: like.witnessed.filter(|_| like.operation == record.operation),
        ..like.clone()
    }
}

/// Admission has judged the layout, and the last check compares the tables with those that it bound.
fn recorded_terms(extension: &Extension) -> Terms {
    let list = extension.partial.as_ref().map(|partial| partial.partitions.clone()).unwrap_or_default();
    Terms {
        automatic_repair: true,
        partitions: PartitionTerms { may_be_empty: list.clone(), list },
        allow_empty_shards: true,
        unreplicated_targets: true,
        retention: extension.retention.clone(),
        checks: CheckTerms { bound: extension.checked.is_some(), ..CheckTerms::default() },
        accepts_stale_views: true,
        ..Terms::unguarded()
    }
}

/// A guest has an operation of its own in each attempt, and a candidate name that no table ever gets.
pub(super) fn guest(like: &Intent, set: Digest, table: &TableName, random: &Random) -> Intent {
    let mut intent = about(like, table);
    let operation =
        Canonical::new("guest/v1").bytes(set.bytes()).bytes(intent.key().bytes()).bytes(&random.0).digest();
    intent.names.candidate = format!("{}{CANDIDATE_INFIX}{}", table.table, &operation.short()[..8]);
    Intent {
        operation,
        plan: operation,
        rows: RowExpectation::Between { min: 0, max: None },
        // No publication of the guest supersedes the set.
        owner: Owner { created_ms: u64::MAX, ..like.owner.clone() },
        ..intent
    }
}

/// A rollup is kept for as long as the first table, and may be empty anywhere. No option waives a write to it, because its other
/// sources would keep the rows.
pub(super) fn rollup(like: &Intent, set: Digest, Filled { names, partitions, content }: &Filled) -> Intent {
    let (name, rows) = (names.target_name(), RowExpectation::Between { min: 0, max: None });
    let restores = if let Content::Restored(operation) = content { Some(*operation) } else { None };
    let mut accepted = like.accepted.clone();
    accepted.dependents.insert(DependentKind::MaterializedView);
    Intent {
        operation: rollups::operation(set, &name),
        names: names.clone(),
        rows,
        plan: plan_digest(&names.candidate, rows),
        // It supersedes no publication of the rollup itself.
        owner: Owner { created_ms: 0, ..like.owner.clone() },
        accepted,
        terms: Terms {
            allow_empty_shards: true,
            unreplicated_targets: like.terms.unreplicated_targets,
            retention: Retention { restores, ..like.terms.retention.clone() },
            partitions: PartitionTerms { list: partitions.clone(), may_be_empty: partitions.clone() },
            // The job has followed its views already.
            accepts_stale_views: true,
            rollups: RollupTerms { is_rollup: true, ..RollupTerms::default() },
            ..Terms::default()
        },
        ..about(like, &name)
    }
}
