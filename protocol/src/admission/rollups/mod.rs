//! What a publication knows of the rollups that follow it, which are the tables that materialized views fill from its target. Section Z.
//!
//! Computing a rollup may take hours, so no pass does it. A pass that has admitted its tables gives a [`Job`], the caller runs that with
//! `driver::rebuild::rollups`, and brings the result to a later pass. That one publishes the tables and their rollups as one set.

mod binding;
mod job;

pub use binding::Binding;
pub use job::{Computed, Content, Filled, Job, Link, Replaced, may_drop};
pub(crate) use job::{links, operation, order};

use super::preflight::rights::DatabaseScope;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeSet;
use std::sync::Arc;

/// After so many results that were outdated before their set could commit, the publication is blocked.
const TRIES: u32 = 3;
/// A table without replication has times in whole seconds, so its next candidate must not be created sooner.
const AGAIN_MS: u64 = 1_000;
/// A refused computation is repeated after this long, or after [`REFUSED_FACTOR`] times as long as it took.
const REFUSED_MS: u64 = 5_000;
const REFUSED_FACTOR: u64 = 10;

const LEAVE_IT_STALE: &str = "StaleViews leaves the rollup as it is, so afterwards run `backfill --accept RecomputedValues,LostHistory` on it. If you remove the cause instead, this publication goes on by itself.";
const KEEP_WRITERS_APART: &str = "Partition the rollup like its source, so that inserts into other partitions do not reach the replaced ones. Or accept StaleViews, and afterwards run `backfill --accept RecomputedValues,LostHistory` on it.";

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct RollupTerms {
    /// The Secret of the `rebuildUser`.
    pub user: String,
    /// Where the `rebuildUser` may compute rollups for this publication. It is empty if there is no such user.
    pub databases: Vec<DatabaseScope>,
    /// The databases for which the platform demands more of an approval than this publication needs.
    pub need_approval: Vec<DatabaseScope>,
    /// The risks in `spec.accept`.
    pub accepted: BTreeSet<Risk>,
    /// The rollups that the object's status lists, each with its candidate.
    pub shown: Vec<(TableName, String)>,
    pub computation: Computation,
    /// How many results were outdated before the set could commit.
    pub outdated: u32,
    /// This table is itself a rollup that follows.
    pub(crate) is_rollup: bool,
}

/// How far the caller is with the job of an earlier pass.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Computation {
    /// A job may start. If the last one was refused, the status goes on saying so.
    Due(Option<Finding>),
    /// A job runs, or its repeat is not due yet.
    Awaited(Finding),
    Done(Arc<Computed>),
}

impl Default for Computation {
    fn default() -> Self {
        Self::Due(None)
    }
}

/// What the publication waits for while a job runs.
pub fn computing(step: &str) -> Finding {
    Rule::Z2.waits(ErrorCode::CandidateNotConverged, format!("rollups: {step}"))
}

/// The rollups have to be computed again (Z-5).
pub(crate) fn outdated(why: impl std::fmt::Display) -> Finding {
    Rule::Z5.waits(ErrorCode::CandidateNotConverged, format!("rollups: {why}"))
}

/// Z-1: this rollup cannot follow, so the publication would leave it stale.
pub(crate) fn cannot_follow(rollup: &TableName, why: impl std::fmt::Display) -> Finding {
    let message = format!("rollups: {} cannot follow: {why}", shown(rollup));
    let refusal = Rule::N10.blocks(ErrorCode::DependentsPresent, message);
    refusal.remedied(LEAVE_IT_STALE).unless_accepted(Risk::StaleViews)
}

pub(crate) fn shown(TableName { database, table }: &TableName) -> String {
    format!("{database}.{table}")
}

/// Takes a job that gave no usable result. Gives what the status says until the next job, and how long to wait for that.
pub fn setback(why: Finding, outdated: &mut u32, took_ms: u64) -> (Finding, u64) {
    *outdated += u32::from(why.is_about(Rule::Z5));
    let refused_ms = REFUSED_MS.max(took_ms * REFUSED_FACTOR);
    if why.is_about(Rule::Z5) && *outdated >= TRIES {
        let message = format!("{}; that has happened {TRIES} times", why.message);
        let refusal = Rule::N10.blocks(ErrorCode::DependentsPresent, message);
        return (refusal.remedied(KEEP_WRITERS_APART).unless_accepted(Risk::StaleViews), refused_ms);
    }
    let pause_ms = if why.severity == Severity::Block { refused_ms } else { AGAIN_MS };
    (why, pause_ms)
}
