//! What the controller asks of a pass.

use super::stop::waits;
use crate::admission::preflight::rights::DatabaseScope;
use crate::rebuild::candidate::redesign::Redesign;
use crate::rebuild::method::Terms;
use crate::rebuild::method::history::Difference;
use crate::record::Owner;
use crate::record::rebuild::{Flow, WantedQuery};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RootId};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// What a TableRebuild and its surroundings ask for.
#[derive(Debug, Clone)]
pub struct Request {
    pub root: RootId,
    pub names: Names,
    pub owner: Owner,
    pub generation: i64,
    pub wish: Wish,
    /// The name of the rebuild's ClusterPublication.
    pub publication: String,
    pub readiness: Readiness,
    /// The digest by which earlier successes are listed, if a GitOps tool or a restore may have created the object again (Y-20).
    pub recreated_as: Option<Digest>,
    /// Where the owner's namespace may publish.
    pub databases: Vec<DatabaseScope>,
    /// The workload that `holdWriters` of the access entry names.
    pub workload: Option<String>,
    /// The rebuild creates its candidate from this. It is `None` if the spec names a candidate.
    pub definition: Option<Redesign>,
    pub dropped_columns: Vec<String>,
    /// The expression for each column in `spec.columns`.
    pub expressions: BTreeMap<String, String>,
    pub accepted: BTreeSet<Risk>,
    pub max_pause_ms: u64,
    pub bytes_per_second: Option<u64>,
    pub max_chunk_rows: Option<u64>,
    pub max_threads: Option<u64>,
    /// The condition in `spec.where`.
    pub filter: Option<String>,
    /// The new queries of a backfill's views (Y-22).
    pub queries: Vec<WantedQuery>,
    /// They are instead those that the views had before the last rebuild, which the record has.
    pub undoes_queries: bool,
    /// This view has no `TO`, and first gets the target as its table (Y-23).
    pub inner_view: Option<TableName>,
    /// The spec has `cutover: Manual`, so no pause begins.
    pub manual: bool,
    /// Only tests set this. Nothing but the comparison then notices that copied rows have changed.
    pub only_compares: bool,
    /// Only tests set this. The sizes from which a table counts as large are halved so often.
    pub threshold_halvings: u32,
    /// Views come with the partitions to keep, and a sharding key with the name of its Distributed table. Only the survey finds out
    /// whether a shard has several copies to unite.
    pub flow: Flow<BTreeSet<String>, TableName>,
}

impl Request {
    /// Gives this number of rows or bytes, unless a test has lowered it.
    pub(super) fn threshold(&self, size: u64) -> u64 {
        (size >> self.threshold_halvings).max(1)
    }

    /// Whether a backfill must compare the target with the candidate before it replaces any row.
    pub(super) fn guards_history(&self) -> bool {
        self.may_not_lose_values() && self.queries.is_empty()
    }

    /// Whether it must compare the target with its present views instead, because the candidate is meant to differ (Y-22).
    pub(super) fn guards_old_views(&self) -> bool {
        self.may_not_lose_values() && !self.queries.is_empty()
    }

    fn may_not_lose_values(&self) -> bool {
        self.flow.origin.replaces_the_targets_rows() && !Difference::refused(&self.accepted).is_empty()
    }

    /// Whether the spec asks for nothing but a table for its view.
    pub(super) fn only_converts(&self) -> bool {
        self.definition == Some(Redesign::default())
            && self.flow == Flow::PLAIN
            && self.filter.is_none()
            && self.dropped_columns.is_empty()
    }

    /// Whether the new table may have other rows or values than the old one.
    pub(super) fn changes_rows(&self) -> bool {
        let risks = [Risk::Deduplication, Risk::LostHistory, Risk::RepeatedRows];
        self.flow.origin.replaces_the_targets_rows()
            || self.filter.is_some()
            || !self.expressions.is_empty()
            || risks.iter().any(|risk| self.accepted.contains(risk))
    }

    /// Whether the last rows may be copied without a scan of their keys (Y-11).
    pub(super) fn skips_last_scans(&self) -> bool {
        self.accepted.contains(&Risk::UncheckedKeys)
    }

    pub(super) fn terms(&self) -> Terms<'_> {
        Terms {
            dropped: &self.dropped_columns,
            expressions: &self.expressions,
            deduplicates: self.accepted.contains(&Risk::Deduplication),
            runs_views: self.flow.origin.runs_views(),
        }
    }

    /// It fails unless the namespace may use this table. `field` is the part of the spec that needs it.
    pub(super) fn check_access(&self, field: &str, name: &TableName) -> Result<(), Finding> {
        let TableName { database, table } = name;
        if self.databases.iter().any(|scope| scope.covers(database)) {
            return Ok(());
        }
        let message = format!(
            "{field}: it needs {database}.{table}, but this namespace has no access to {database} with a rebuildUser; the platform grants that in spec.access"
        );
        Err(Rule::Y1.blocks(ErrorCode::ReferenceDenied, message))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wish {
    Run,
    /// Takes the record and surveys the tables, but sends nothing new.
    Suspend,
    /// Only ends a pause.
    Lift,
    /// Restores the settings and ends the rebuild, unless it has been switched.
    Cancel,
}

/// How far the publication's admission has come. The publication checks everything itself, so this only avoids useless work.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// It has not passed the stages that need no rows.
    Objects(Finding),
    /// It waits for the copy.
    Admissible,
    /// It waits for the pause.
    Ready,
    Failed(Finding),
}

impl Readiness {
    /// From the cause and the error in the status of a publication that has not failed.
    pub fn of(cause: Option<FindingCause>, error: Option<Finding>) -> Self {
        let unreported = waits(Rule::Y4, "waiting for the publication's admission");
        match cause {
            Some(FindingCause::AwaitsCopy) => Self::Admissible,
            Some(FindingCause::AwaitsPause) => Self::Ready,
            _ => Self::Objects(error.unwrap_or(unreported)),
        }
    }
}
