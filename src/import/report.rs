//! What an import has done. `-o json` prints these types, so their fields are a promise.

use super::rules::by_hand::ByHand;
use crate::diff;
use serde::Serialize;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) enum Ending {
    Planned,
    Copied,
    Finished,
    Cancelled,
    #[default]
    Stopped,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub result: Ending,
    pub errors: Vec<String>,
    pub warnings: Vec<String>,
    /// This many of them were shown before the end.
    #[serde(skip)]
    pub told_warnings: usize,
    /// In a dry run, these would be created.
    pub created: Vec<String>,
    pub by_hand: Vec<ByHand>,
    pub tables: Vec<TableReport>,
    /// It is the command that checks a finished import.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub diff: Option<String>,
    /// It is how long the writers were stopped, or before that how long the changed partitions took.
    pub pause_seconds: f64,
    /// It is how long the writers would have to stop, as the run expected before that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub estimated_pause_seconds: Option<f64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) enum State {
    #[default]
    Planned,
    /// Its rows are in its working table.
    Copied,
    Published,
    /// The table of the new cluster had the source's rows, or neither had any.
    AlreadyThere,
    /// Its working table was dropped.
    Dropped,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TableReport {
    pub table: String,
    pub state: State,
    /// The source stores these rows, of which merges may combine some.
    pub rows: u64,
    pub bytes: u64,
    pub partitions: usize,
    pub copied_partitions: usize,
    pub compared_partitions: usize,
    /// A row counts each time that this run has copied it.
    pub copied_rows: u64,
    pub copied_rows_in_pause: u64,
    /// The source still shows these rows, but the TTL deletes them from the new table.
    pub expired_rows: u64,
    /// These columns seemed to differ, but another order of merges would explain that.
    pub not_compared: BTreeSet<String>,
    /// Its sums of floats are equal only apart from their rounding.
    #[serde(skip)]
    pub is_rounded: bool,
    /// This pass has copied rows of it that are newer than its first copy.
    #[serde(skip)]
    pub is_repeated: bool,
    /// It is how long its changed partitions took.
    pub seconds: f64,
    /// It is the `diff` of a partition that differed twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<diff::TableReport>,
}

impl TableReport {
    pub(super) fn of(table: &str) -> Self {
        Self { table: table.to_owned(), ..Self::default() }
    }
}
