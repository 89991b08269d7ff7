//! Says what the options ask for, and refuses those that do not go together.

use super::args::{Args, Definition};
use crate::api::{RebuildRisk, TableRebuild, ViewQuery};
use crate::cli::failure::Stop;
use crate::cli::output::Format;
use crate::cli::publish;
use serde_json::Value;
use std::collections::BTreeSet;

impl Args {
    /// Gives `spec.checks`, unless the options contradict each other.
    pub(super) fn validated_checks(&self) -> Result<Vec<Value>, Stop> {
        let checks = self.checks.list()?;
        if !checks.is_empty() && !self.has_change() {
            return Err(Stop::Refused("checks can be given only when a rebuild starts".to_owned()));
        }
        let mut assigned = BTreeSet::new();
        if let Some((column, _)) = self.set.iter().find(|(column, _)| !assigned.insert(column)) {
            return Err(Stop::Refused(format!("--set: the column {column:?} is given twice")));
        }
        Ok(checks)
    }

    pub(super) fn check_kept_partitions(&self, latest: Option<&TableRebuild>) -> Result<(), Stop> {
        let follows_a_backfill = !self.has_change() && latest.is_some_and(|it| it.spec.backfill.is_some());
        if self.keep_partitions.is_empty() || self.backfill || follows_a_backfill {
            return Ok(());
        }
        Err(Stop::Refused("--keep-partitions is only for a backfill".to_owned()))
    }

    /// Refuses the options that `replicate` and `rebalance` take only for one table.
    pub(super) fn check_for_database(&self) -> Result<(), Stop> {
        let of_clients = [RebuildRisk::LostInserts, RebuildRisk::RepeatedInserts, RebuildRisk::MixedReads];
        // After the weights have changed, updates reach other shards than their rows in every Replacing table alike.
        let is_for_all = |risk: &RebuildRisk| {
            of_clients.contains(risk) || (self.rebalance && *risk == RebuildRisk::Deduplication)
        };
        let what = if !self.accept.iter().all(is_for_all) {
            "a risk about rows is accepted"
        } else if self.needs_a_rebuild() || self.manual || self.no_wait {
            "a rebuild is controlled or left running"
        } else if self.to_table.is_some() {
            "a view gets a table"
        } else if self.has_definition() || !self.set.is_empty() {
            "the definition is changed"
        } else if (self.replicate && self.output != Format::Table) || !self.checks.list()?.is_empty() {
            "--output and checks are given"
        } else {
            return Ok(());
        };
        Err(Stop::Refused(format!("{what} for one table at a time: write it as DATABASE.TABLE")))
    }

    /// Whether an option is only for a rebuild that exists already.
    pub(super) fn needs_a_rebuild(&self) -> bool {
        self.suspend || self.resume || self.switch || self.cancel || self.needs_no_object()
    }

    /// Whether the command works from the Keeper record alone.
    pub(super) fn needs_no_object(&self) -> bool {
        self.lift || self.abandon
    }

    fn has_definition(&self) -> bool {
        let Definition { order_by, partition_by, engine, file, drop_column } = &self.definition;
        order_by.is_some()
            || partition_by.is_some()
            || engine.is_some()
            || file.is_some()
            || !drop_column.is_empty()
    }

    pub(super) fn has_change(&self) -> bool {
        self.has_definition()
            || self.has_query()
            || self.to_table.is_some()
            || self.undo
            || self.replicate
            || !self.keeps_values()
    }

    pub(super) fn has_query(&self) -> bool {
        self.query.sql.is_some() || self.query.query_file.is_some()
    }

    /// Gives `spec.backfill.views`.
    pub(super) fn read_queries(&self) -> Result<Vec<ViewQuery>, Stop> {
        let file = self.query.query_file.as_deref().map(|file| publish::read("--query-file", file));
        let query = file.transpose()?.or(self.query.sql.clone());
        Ok(Vec::from_iter(query.map(|query| ViewQuery { name: self.query.view.clone(), query })))
    }

    /// Whether the rebuild changes nothing but the definition.
    pub(super) fn keeps_values(&self) -> bool {
        self.set.is_empty() && self.filter.is_none() && !self.backfill && !self.rebalance
    }

    /// Whether an option sets a field that can change while the rebuild runs.
    pub(super) fn has_control(&self) -> bool {
        let has_limit = self.max_pause.is_some()
            || self.max_bytes_per_second.is_some()
            || self.max_chunk_rows.is_some()
            || self.max_threads.is_some();
        let has_list = !self.accept.is_empty() || !self.keep_partitions.is_empty();
        has_limit || has_list || self.manual || self.switch || self.suspend || self.resume
    }
}
