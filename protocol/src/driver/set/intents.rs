//! What a table's driver is asked for when no object says it: after the commit (S-4), and for a guest (U-3).

use crate::admission::Terms;
use crate::admission::checks::CheckTerms;
use crate::admission::partitions::PartitionTerms;
use crate::driver::intent::Intent;
use crate::record::{Extension, Owner, Record};
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::{CANDIDATE_INFIX, Names, Random, RowExpectation};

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
