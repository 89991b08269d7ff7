//! Decides for each rollup whether it is restored or computed, and finds all that refuses it before a table is created (Z-1, Z-6).

use super::candidates::record_of;
use crate::admission::rollups::{Job, cannot_follow, shown};
use crate::driver::rebuild::port::{Rows, Statements};
use crate::driver::rebuild::request::{Readiness, Request, Wish};
use crate::driver::rebuild::survey::{SurveyedRollup, survey_rollup};
use crate::rebuild::candidate::redesign::Redesign;
use crate::rebuild::table::query;
use crate::record::Retained;
use crate::record::rebuild::{Flow, Origin};
use crate::sql::parse::TableName;
use crate::sql::table::graph::reachable;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::Names;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use futures_util::future::{join_all, try_join_all};
use std::collections::BTreeSet;

const GRANT_IT: &str = "StaleViews leaves the rollup as it is. If the platform team runs what `grants --rollups` prints instead, this publication goes on by itself.";

pub(super) struct Plan {
    /// One for each rollup of the job.
    pub(super) tasks: Vec<Task>,
    /// The rollups of which the set itself replaces some partitions.
    pub(super) named: Vec<SurveyedRollup>,
}

pub(super) enum Task {
    Restore(Retained),
    Compute(Box<SurveyedRollup>),
}

impl Task {
    pub(super) fn surveyed(&self) -> Option<&SurveyedRollup> {
        if let Self::Compute(surveyed) = self { Some(surveyed) } else { None }
    }
}

/// Finds what would refuse a job. It only reads, and runs no view over any row.
pub async fn preview(port: &(impl Statements + Rows), job: &Job) -> Result<(), Finding> {
    Plan::of(port, job).await.map(drop)
}

impl Plan {
    pub(super) async fn of(port: &(impl Statements + Rows), job: &Job) -> Result<Self, Finding> {
        let mut reads = Vec::new();
        for names in &job.rollups {
            reads.push(restorable(port, job, names));
        }
        let (mut computed, mut planned) = (BTreeSet::new(), Vec::new());
        for (names, kept) in job.rollups.iter().zip(try_join_all(reads).await?) {
            let name = names.target_name();
            let has_new_source =
                job.links.iter().any(|link| link.rollup == name && computed.contains(&link.source));
            let kept = kept.filter(|_| !has_new_source);
            computed.extend(kept.is_none().then_some(name));
            planned.push(async move {
                match kept {
                    Some(kept) => Ok(Task::Restore(kept)),
                    None => survey(port, job, names).await.map(Box::new).map(Task::Compute),
                }
            });
        }
        // The refusal is that of the first rollup, whichever survey ends first.
        let tasks = join_all(planned).await.into_iter().collect::<Result<_, _>>()?;
        let mut named = Vec::new();
        for table in job.tables.iter().filter(|table| !table.partitions.is_empty()) {
            if job.links.iter().any(|link| link.rollup == table.names.target_name()) {
                named.push(survey(port, job, &table.names).await?);
            }
        }
        Ok(Self { tasks, named })
    }
}

/// Gives the retained table that a rollback can restore. It fails if the publication may not replace this rollup at all.
async fn restorable(port: &impl Statements, job: &Job, names: &Names) -> Result<Option<Retained>, Finding> {
    let name = names.target_name();
    if !job.databases.iter().any(|scope| scope.covers(&name.database)) {
        return Err(cannot_follow(&name, "its database is not in the access entry that has the rebuildUser"));
    }
    let is_other_database = job.tables.iter().all(|table| table.names.database != name.database);
    if is_other_database && job.need_approval.iter().any(|scope| scope.covers(&name.database)) {
        return Err(cannot_follow(&name, "its database needs an approval; set spec.approval to Required"));
    }
    let Some(stored) = record_of(port, (job.root, &names.cluster), &name).await? else { return Ok(None) };
    let extension = &stored.record.extension;
    if extension.placement.is_some() || !extension.references.is_default() {
        return Err(cannot_follow(&name, "it has a TablePlacement or references"));
    }
    Ok(job.restorable(names, &stored))
}

async fn survey(
    port: &(impl Statements + Rows),
    job: &Job,
    names: &Names,
) -> Result<SurveyedRollup, Finding> {
    let name = names.target_name();
    let itself = Names { candidate: names.target.clone(), ..names.clone() };
    let surveyed = survey_rollup(port, &request(job, itself)).await.map_err(|why| refusal(&name, why))?;
    // A view gets the new rows of a table that it joins only where it names that table, and if they are there before it runs.
    let named = |table: &TableName| {
        let texts = surveyed.rollup.method.feeds().map(|(_, feed)| feed.query.over(""));
        texts.flat_map(|text| query::tables(&text)).any(|other| other == *table)
    };
    let is_asked = |table: &TableName| job.tables.iter().any(|own| own.names.target_name() == *table);
    let follows = |table: &TableName| job.rollups.iter().any(|own| own.target_name() == *table);
    match surveyed.lookups.iter().find(|table| if is_asked(table) { !named(table) } else { follows(table) }) {
        Some(table) => Err(cannot_follow(
            &name,
            format!("a view looks up rows of {}, which changes with it", shown(table)),
        )),
        None => Ok(surveyed),
    }
}

/// The risks that the tables which feed this rollup accept.
pub(super) fn accepted(job: &Job, rollup: &TableName) -> BTreeSet<Risk> {
    let sources = reachable([rollup.clone()], |table| {
        job.links.iter().filter(|link| link.rollup == *table).map(|link| link.source.clone()).collect()
    });
    let feeding = job.tables.iter().filter(|table| sources.contains(&table.names.target_name()));
    feeding.flat_map(|table| table.accepted.iter().copied()).collect()
}

/// What a backfill of the rollup would be asked for. The comparison takes the place of its risks for history and values (Z-4).
pub(super) fn request(job: &Job, names: Names) -> Request {
    let mut accepted = accepted(job, &names.target_name());
    accepted.extend([Risk::LostHistory, Risk::RecomputedValues]);
    Request {
        root: job.root,
        names,
        owner: job.owner.clone(),
        generation: 0,
        wish: Wish::Run,
        publication: String::new(),
        readiness: Readiness::Ready,
        recreated_as: None,
        databases: job.databases.clone(),
        workload: None,
        definition: Some(Redesign::default()),
        dropped_columns: Vec::new(),
        expressions: [].into(),
        accepted,
        max_pause_ms: 0,
        bytes_per_second: None,
        max_chunk_rows: None,
        max_threads: None,
        filter: None,
        queries: Vec::new(),
        undoes_queries: false,
        inner_view: None,
        manual: true,
        only_compares: false,
        threshold_halvings: 0,
        flow: Flow { origin: Origin::Views(BTreeSet::new()), ..Flow::PLAIN },
    }
}

/// Says what a finding of a backfill's rules means for the publication.
pub(super) fn refusal(rollup: &TableName, why: Finding) -> Finding {
    let reason = why.message.trim_start_matches("backfill: ");
    let named = format!("rollups: {}: {reason}", shown(rollup));
    match (why.severity, why.code) {
        (Severity::Block, ErrorCode::AccessDenied) => {
            Rule::N10.blocks(why.code, named).remedied(GRANT_IT).unless_accepted(Risk::StaleViews)
        }
        (Severity::Block, _) => {
            why.risks.iter().copied().fold(cannot_follow(rollup, reason), Finding::unless_accepted)
        }
        (Severity::Wait | Severity::Warn, _) => Finding { message: named, ..why },
    }
}
