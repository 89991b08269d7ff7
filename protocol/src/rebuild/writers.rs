//! Y-4, Y-9: the tables through which rows reach the target, and what a pause does to their writers.

use super::Risk;
use crate::admission::activity::{ActivityAnswer, Inlets, RunningQuery};
use crate::admission::preflight::rights::DatabaseScope;
use crate::observation::rebuild::Look;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// Engines that store nothing for good, and whose inserts the operator can wait for.
const PASSING: [&str; 7] =
    ["MaterializedView", "Null", "Distributed", "Buffer", "Alias", "Proxy", "StorageProxy"];
const FEEDERS_MAX: usize = 64;

/// Recent inserts that are alike, from the query log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Writer {
    pub query: RunningQuery,
    /// Asynchronous, with `wait_for_async_insert = 0`.
    pub unwaited: bool,
    pub ignores_view_errors: bool,
    /// A Distributed table would queue the rows of every shard, also its own.
    pub queues_all_shards: bool,
}

/// The ways into a target, with the engine of each table on them.
#[derive(Debug)]
pub(crate) struct Inflow {
    inlets: Inlets,
    engines: BTreeMap<TableName, String>,
}

impl Inflow {
    /// `look` has the tables of `inlets`.
    pub(crate) fn new(inlets: Inlets, look: &Look) -> Self {
        let tables = look.servers.iter().flat_map(|server| &server.tables).filter(|it| inlets.has(&it.name));
        Self { engines: tables.map(|it| (it.name.clone(), it.engine.clone())).collect(), inlets }
    }

    fn is(&self, table: &TableName, engine: &str) -> bool {
        self.engines.get(table).is_some_and(|its| its.ends_with(engine))
    }

    /// The stored tables that feed the target, the farthest level first.
    pub(crate) fn feeders(&self, allowed: &[DatabaseScope]) -> Result<Vec<Vec<(String, String)>>, Finding> {
        let mut levels: BTreeMap<usize, Vec<(String, String)>> = BTreeMap::new();
        for (name, distance) in self.inlets.distances() {
            let TableName { database, table } = name.clone();
            if distance == 0 || !self.is(name, "MergeTree") {
                continue;
            }
            let covers = |scope: &DatabaseScope| match scope {
                DatabaseScope::Name(own) => *own == database,
                DatabaseScope::Prefix(start) => database.starts_with(start),
            };
            if !allowed.iter().any(covers) {
                let message = format!(
                    "target: {database}.{table} feeds it and has to be paused too, but this namespace has no access to {database} with a rebuildUser; the platform grants that in spec.access"
                );
                return Err(Rule::Y4.blocks(ErrorCode::ReferenceDenied, message));
            }
            levels.entry(distance).or_default().push((database, table));
        }
        if levels.values().map(Vec::len).sum::<usize>() > FEEDERS_MAX {
            let message =
                format!("target: more than {FEEDERS_MAX} tables feed it; detach some of their views");
            return Err(Rule::Y4.blocks(ErrorCode::DependentsPresent, message));
        }
        Ok(levels.into_values().rev().collect())
    }

    /// A table such as Kafka or Memory, which has no pause and whose inserts no process list shows.
    pub(crate) fn unpausable(&self) -> Option<Finding> {
        let (TableName { database, table }, engine) = self.engines.iter().find(|(name, engine)| {
            name.table.starts_with(".inner")
                || !(engine.ends_with("MergeTree") || PASSING.contains(&engine.as_str()))
        })?;
        let message = format!(
            "target: {database}.{table} ({engine}) feeds it and cannot be paused; use cutover: Manual, and detach its view for the switch"
        );
        Some(Rule::Y9.blocks(ErrorCode::DependentsPresent, message))
    }

    pub(crate) fn has_buffer(&self) -> bool {
        self.engines.values().any(|engine| engine == "Buffer")
    }

    /// Each writer with what it will notice, and the first whose risk is not accepted. `writers` is none without a query log.
    pub(crate) fn judge(
        &self,
        writers: Option<&[Writer]>,
        sharded: bool,
        accepted: &BTreeSet<Risk>,
    ) -> (Vec<String>, Option<Finding>) {
        let mut seen = BTreeSet::new();
        for writer in writers.unwrap_or_default() {
            if let Some(into) = self.inlets.entered_by(&writer.query) {
                let (risk, effect) = self.effect(writer, into, sharded);
                let user = if writer.query.user.is_empty() { "the server" } else { &writer.query.user };
                // The server only passes on rows of the other writers.
                if risk.is_some() || !writer.query.user.is_empty() {
                    seen.insert((risk, format!("{user} into {}.{}: {effect}", into.database, into.table)));
                }
            }
        }
        if writers.is_none() {
            let unknown = "unknown, because a server has no system.query_log: an insert that does not wait could be lost";
            seen.insert((Some(Risk::LostInserts), unknown.to_owned()));
        }
        let against = seen.iter().find_map(|(risk, writer)| {
            let risk = risk.filter(|risk| !accepted.contains(risk))?;
            let message = format!("writers: {writer}; change that, or add {risk} to spec.accept");
            Some(Rule::Y9.blocks(ErrorCode::DependentsPresent, message))
        });
        (seen.into_iter().rev().map(|(_, writer)| writer).collect(), against)
    }

    fn effect(&self, writer: &Writer, into: &TableName, sharded: bool) -> (Option<Risk>, &'static str) {
        // A stored table refuses the insert before anything behind it gets a row.
        let reached = self.inlets.reached_from(into, |table| self.is(table, "MergeTree"));
        let reaches = |engine: &str| reached.iter().any(|table| self.is(table, engine));
        let forks = reached.iter().any(|table| self.is(table, "Null") && self.inlets.views_of(table) > 1);
        if writer.unwaited && !self.is(into, "Buffer") {
            (Some(Risk::LostInserts), "with wait_for_async_insert = 0, inserts of the pause are lost")
        } else if writer.ignores_view_errors && !self.inlets.is_end(into) {
            (Some(Risk::LostInserts), "with materialized_views_ignore_errors, rows of the pause are lost")
        } else if forks {
            (Some(Risk::RepeatedInserts), "a retry can double rows behind the second view of a Null table")
        } else if sharded && reaches("Distributed") && !writer.queues_all_shards {
            let effect = "a retry can double one shard's rows, unless inserts run in the background with prefer_localhost_replica = 0";
            (Some(Risk::RepeatedInserts), effect)
        } else if self.is(into, "Buffer") || (self.is(into, "Distributed") && writer.queues_all_shards) {
            (None, "its rows arrive after the pause")
        } else {
            (None, "gets error 252 during the pause, and must retry")
        }
    }
}

/// A view of the candidate's name would get every copied row.
pub(crate) fn fires_view(candidate: &TableName, activity: &ActivityAnswer) -> Option<Finding> {
    let mut triggers = activity.members.iter().flat_map(|its| &its.triggers);
    let (_, TableName { database, table }) = triggers.find(|(source, _)| source == candidate)?;
    let message = format!(
        "candidate: materialized view {database}.{table} reads it, and would get every copied row; drop the view"
    );
    Some(Rule::Y1.blocks(ErrorCode::DependentsPresent, message))
}
